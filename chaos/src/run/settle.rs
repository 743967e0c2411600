//! Steps after the heal: make fresh writes, resolve unknown outcomes, wait for replicas to
//! converge, and retry the requests of earlier drills.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use futures_util::StreamExt;
use futures_util::future::join_all;
use tokio::time::Instant;

use crate::client::Transport;
use crate::cluster::live::earlier_runs;
use crate::cluster::{Cluster, Node};
use crate::history::cluster::repair::RepairSample;
use crate::history::{
    Consistency, EarlierRun, HistoryClosed, LiveFacts, Outcome, Purpose, Request, RunFolder,
};
use crate::limits;
use crate::proto::admin::{GetSerialKeysRequest, GetSerialKeysResponse};
use crate::scenario::{Clients, Scenario, Share};
use crate::traffic::retry::RetryableCall;
use crate::traffic::{Workload, operator, plan};

/// First session id for lookups. Buyers use lower ids, and notifications higher ones.
const FIRST_SESSION: u32 = 1 << 30;
/// Polling interval while the replicas converge.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time for the leader to expire an order after its payment window.
const EXPIRY_SLACK: Duration = Duration::from_secs(5);
/// Orders with a longer payment window are left unpaid, without waiting for them to expire.
const WINDOW_AWAITED_MAX: Duration = Duration::from_secs(30);

/// Describes why the cluster accepts no write until an operator recovers it, if a node says so.
pub(super) async fn dead_end(cluster: &Cluster) -> Option<String> {
    let statuses = join_all(cluster.nodes().iter().map(Node::status_patiently)).await;
    let why = statuses.iter().flatten().find_map(|status| RepairSample::of(status).dead_end())?;
    Some(format!(
        "the cluster has stopped, so unknown outcomes were not looked up: a node reports {why}"
    ))
}

/// Waits until no node can still be processing an abandoned call. A call that is absent after one
/// more write then never takes effect.
pub(super) async fn wait_out_abandoned_calls(market: &Workload) {
    market.client.wait_silent().await;
    let is_any_left = !market.left_unknown.lock().is_empty();
    if is_any_left {
        tokio::time::sleep(server_deadline(&market.clients)).await;
    }
}

/// The longest time for which a node keeps processing an abandoned call.
fn server_deadline(clients: &Clients) -> Duration {
    if clients.deadline_on_wire == Share::default() {
        return limits::SERVER_DEADLINE;
    }
    clients.attempt_deadline.get().clamp(limits::SERVER_DEADLINE, limits::SERVER_DEADLINE_MAX)
}

/// Looks up each abandoned request by its id. An outcome that is not resolved within `bound` stays
/// unknown, and the checker reports it.
///
/// # Errors
/// The history can no longer be written.
pub(super) async fn resolve_unknowns(
    market: &Workload,
    bound: Duration,
) -> Result<(), HistoryClosed> {
    let left = std::mem::take(&mut *market.left_unknown.lock());
    let questions =
        left.into_iter().filter_map(|request| lookup_for(&request)).zip(FIRST_SESSION..);
    let asking = futures_util::stream::iter(questions)
        .map(|(request, session)| async move {
            let first_node = usize::try_from(session).unwrap_or_default();
            let way = Transport::Unary { deadline_on_wire: false };
            let intended_ns = market.client.recorder().now_ns();
            market
                .until_known(RetryableCall {
                    session,
                    intended_ns,
                    purpose: Purpose::Ask,
                    request,
                    first_node,
                    way,
                })
                .await
                .map(drop)
        })
        .buffer_unordered(limits::LOOKUPS_IN_FLIGHT_MAX)
        .fold(Ok(()), |all, one| async move { all.and(one) });
    tokio::time::timeout(bound, asking).await.unwrap_or(Ok(()))
}

/// The request that reveals the outcome of `request`: a read, or a retry if no read shows it. A
/// read has no outcome to resolve.
fn lookup_for(request: &Request) -> Option<Request> {
    let consistency = Consistency::Linearizable;
    match request {
        Request::PlaceOrder { order, .. }
        | Request::CancelOrder { order }
        | Request::VoidOrder { order }
        | Request::VoidForSellerFault { order } => {
            Some(Request::GetOrder { order: *order, consistency })
        }
        Request::RecordPayment { payment, .. }
        | Request::SettleRefund { payment, .. }
        | Request::ReversePayment { payment, .. } => {
            Some(Request::GetPayment { payment: payment.clone(), consistency })
        }
        Request::SetPolicy { .. } => Some(Request::GetPolicy),
        Request::StampDocument { .. }
        | Request::CorrectEntry { .. }
        | Request::RedeemReceipt { .. }
        | Request::SetRefundPolicy(_)
        | Request::Document(_)
        | Request::RotateSerialKey { .. }
        | Request::Refund { .. } => Some(request.clone()),
        Request::OpenSeries { .. }
        | Request::OpenSeriesWithFloor { .. }
        | Request::GetOrder { .. }
        | Request::GetPayment { .. }
        | Request::VerifySerial { .. }
        | Request::GetPolicy
        | Request::ListRefundsDue { .. }
        | Request::ListOrders(_)
        | Request::ListPayments(_)
        | Request::Query(_) => None,
    }
}

/// Rotates to the second serial key, if every node has restarted with it. The fresh orders and the
/// scans then show whether the open series have kept the first.
pub(super) async fn rotate_serial_key(market: &Workload, cluster: &Cluster) -> anyhow::Result<()> {
    let Some(GetSerialKeysResponse { keys, members, .. }) = serial_keys(cluster).await? else {
        return Ok(());
    };
    let old = &keys.first().context("the ledger has series, but no serial key")?.key_check;
    let held: Option<Vec<&String>> =
        members.iter().map(|member| member.key_checks.iter().find(|key| *key != old)).collect();
    let Some(new) = held.as_ref().and_then(|held| held.first()) else { return Ok(()) };
    let rotated = tokio::time::timeout(
        limits::FINISH_DEADLINE,
        operator::rotate_serial_key(market, old, new),
    )
    .await;
    Ok(rotated.context("the serial key could not be rotated after the heal")??)
}

/// Asks each node in turn until one responds. Returns `None` if its version cannot rotate keys.
async fn serial_keys(cluster: &Cluster) -> anyhow::Result<Option<GetSerialKeysResponse>> {
    let mut failures = Vec::new();
    for node in cluster.nodes() {
        match tokio::time::timeout(
            limits::ADMIN_DEADLINE,
            node.admin_api().get_serial_keys(GetSerialKeysRequest {}),
        )
        .await
        {
            Ok(Ok(keys)) => return Ok(Some(keys.into_inner())),
            Ok(Err(status)) if status.code() == tonic::Code::Unimplemented => return Ok(None),
            Ok(Err(status)) => failures.push(format!("node {}: {}", node.id(), status.message())),
            Err(_) => failures.push(format!("node {}: timeout", node.id())),
        }
    }
    bail!(
        "the serial key was not rotated, because no node listed its keys after the heal: {}",
        failures.join("; ")
    )
}

/// Places new orders through each node in turn, and pays them. A node must accept its own orders,
/// because failing over would hide a node that never recovers.
pub(super) async fn place_fresh_orders(
    market: &Arc<Workload>,
    scenario: &Scenario,
    seed: u64,
    epoch_ms: u64,
) -> anyhow::Result<()> {
    let nodes = market.client.node_ids().count();
    let mut turns: VecDeque<usize> = (0..nodes).collect();
    for number in (scenario.buyers() + 1..).take(limits::FRESH_ORDERS as usize) {
        let elapsed_ms = market.client.recorder().now_ns() / 1_000_000;
        let buyer =
            market.with_current_series(plan::buyer(scenario, seed, number, epoch_ms + elapsed_ms));
        let place = RetryableCall {
            session: number,
            intended_ns: market.client.recorder().now_ns(),
            purpose: Purpose::FreshWrite,
            request: buyer.place(),
            first_node: 0,
            way: Transport::Unary { deadline_on_wire: false },
        };
        // A healthy cluster refuses the order if the series is sold out.
        if matches!(
            place_in_turn(market, &mut turns, place, scenario.bounds.known.get()).await?,
            Outcome::Refused { .. }
        ) {
            continue;
        }
        let mut charge = buyer.payments[0].clone();
        charge.notice_delay_ms = 0;
        charge.repeat_after_ms = None;
        charge.loss = None;
        charge.overtaken_by = None;
        let answer = tokio::time::timeout(
            scenario.bounds.known.get(),
            market.provider.charge(market, charge),
        )
        .await;
        ensure!(
            matches!(answer, Ok(Ok(Outcome::Written(_)))),
            "a fresh payment did not succeed after the heal: {answer:?}"
        );
    }
    ensure!(
        turns.len() == nodes,
        "only {} of {nodes} nodes accepted their fresh orders after the heal",
        turns.len()
    );
    Ok(())
}

/// A node that does not accept the order `within` the time loses its turns, and the next node gets
/// the same order. The lookups must follow a fresh write, and this order must not stay unknown.
async fn place_in_turn(
    market: &Workload,
    turns: &mut VecDeque<usize>,
    place: RetryableCall,
    within: Duration,
) -> anyhow::Result<Outcome> {
    while let Some(first_node) = turns.pop_front() {
        if let Some(outcome) =
            market.until_known_there(RetryableCall { first_node, ..place.clone() }, within).await?
        {
            turns.push_back(first_node);
            return Ok(outcome);
        }
    }
    bail!("no node accepted a fresh order after the heal")
}

/// Waits until no order awaits payment and every replica has the same applied index. The log of a
/// live cluster never rests, so there every replica must reach an index that was the highest then.
pub(super) async fn converge(cluster: &Cluster, payment_window: Duration) -> anyhow::Result<()> {
    let start = Instant::now();
    let expiry = if payment_window <= WINDOW_AWAITED_MAX {
        payment_window + EXPIRY_SLACK
    } else {
        Duration::ZERO
    };
    let mut before = None;
    let mut target = None;
    loop {
        let statuses = cluster.statuses().await;
        let positions: Vec<(u64, u64)> = statuses
            .iter()
            .map(|(_, status)| (status.applied_index, status.last_log_index))
            .collect();
        let are_equal = positions.len() == cluster.nodes().len()
            && positions
                .iter()
                .all(|(applied, last)| (applied, last) == (&positions[0].0, applied));
        let waiting: u64 = statuses
            .iter()
            .map(|(_, status)| status.totals.unwrap_or_default().orders_awaiting_payment)
            .sum();
        let is_quiet = waiting == 0 || start.elapsed() > expiry;
        let has_converged = if cluster.live().is_some() {
            let applied = || positions.iter().map(|(applied, _)| *applied);
            is_quiet
                && positions.len() == cluster.nodes().len()
                && applied().min() >= *target.get_or_insert_with(|| applied().max())
        } else {
            // Two equal polls in a row mean that no entry is still in flight.
            are_equal && is_quiet && before.as_ref() == Some(&positions)
        };
        if has_converged {
            return Ok(());
        }
        if start.elapsed() > limits::CONVERGE_DEADLINE {
            bail!("the replicas did not converge: their (applied, last) indexes are {positions:?}");
        }
        before = Some(positions);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Retries the requests of earlier drills, and registers this one for later drills. It comes last,
/// when the restarts of the run have emptied the nodes' caches.
pub(super) async fn revisit_earlier_runs(
    cluster: &Cluster,
    live: LiveFacts,
    seed: u64,
    folder: &RunFolder,
) -> anyhow::Result<()> {
    let runs = earlier_runs::retry(cluster, seed)
        .await
        .context("retrying the requests of earlier drills")?;
    EarlierRun::write_all(&runs, folder).context("writing earlier-runs.json")?;
    earlier_runs::register(cluster, live).await.context("registering this drill for later ones")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Span;
    use crate::traffic::tests::{UNUSED_PORT, test_workload};

    #[tokio::test]
    async fn fresh_order_fails_over_to_every_node() {
        let (market, recorded) = test_workload(&[UNUSED_PORT; 3], |_| {});
        let (mut scenario, _) = Scenario::load("smoke").unwrap();
        scenario.bounds.known = Span::from_millis(100);
        let error = place_fresh_orders(&market, &scenario, 1, 0).await.unwrap_err();
        assert_eq!(error.to_string(), "no node accepted a fresh order after the heal");
        let mut calls: Vec<_> = recorded
            .read(market)
            .await
            .invokes
            .into_iter()
            .map(|call| (call.node, call.request))
            .collect();
        calls.dedup();
        assert_eq!(calls, [1, 2, 3].map(|node| (node, calls[0].1.clone())));
    }

    #[test]
    fn server_deadline_follows_the_deadline_on_the_wire() {
        let (mut scenario, _) = Scenario::load("smoke").unwrap();
        let mut deadline = |attempt_ms, on_wire: &str| {
            scenario.clients.attempt_deadline = Span::from_millis(attempt_ms);
            scenario.clients.deadline_on_wire = Share::try_from(on_wire.to_owned()).unwrap();
            server_deadline(&scenario.clients).as_secs()
        };
        assert_eq!([deadline(400, "0%"), deadline(90_000, "0%")], [5, 5], "it was told nothing");
        assert_eq!(
            [deadline(400, "20%"), deadline(9_000, "20%"), deadline(90_000, "20%")],
            [5, 9, 60]
        );
    }
}
