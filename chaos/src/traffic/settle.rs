//! Calls after the heal: fresh writes, and lookups of unknown outcomes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{bail, ensure};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use stampede_chaos_history::{
    Consistency, HistoryClosed, Outcome, Purpose, Request, read_requests,
};
use stampede_chaos_scenario::{Clients, Scenario, Share};

use crate::retry::RetryableCall;
use crate::{Workload, limits, plan};

/// First session id for lookups. Buyers use lower ids, and notifications higher ones.
const FIRST_SESSION: u32 = 1 << 30;

/// Waits until no node can still be processing an abandoned call. If such a call has not taken
/// effect by the next committed write, it never will.
pub async fn wait_out_abandoned_calls(workload: &Workload) {
    workload.client.wait_silent().await;
    let is_any_left = !workload.left_unknown.lock().is_empty();
    if is_any_left {
        tokio::time::sleep(server_deadline(&workload.clients)).await;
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
pub fn resolve_unknowns(
    workload: &Workload,
    bound: Duration,
) -> BoxFuture<'_, Result<(), HistoryClosed>> {
    Box::pin(async move {
        let left = std::mem::take(&mut *workload.left_unknown.lock());
        let questions =
            left.into_iter().filter_map(|request| lookup_for(&request)).zip(FIRST_SESSION..);
        let asking = futures_util::stream::iter(questions)
            .map(|(request, session)| async move {
                workload.until_known(workload.call(session, Purpose::Ask, request)).await.map(drop)
            })
            .buffer_unordered(limits::LOOKUPS_IN_FLIGHT_MAX)
            .fold(Ok(()), |all, one| async move { all.and(one) });
        tokio::time::timeout(bound, asking).await.unwrap_or(Ok(()))
    })
}

/// Returns the request that reveals whether `request` took effect. That is a read if one can show
/// the effect, and otherwise `request` itself as a retry. Returns `None` if there is nothing to
/// resolve, as for a read.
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
        | Request::SetSeriesState { .. }
        | Request::RotateSerialKey { .. }
        | Request::Refund { .. } => Some(request.clone()),
        Request::OpenSeries { .. } | Request::OpenSeriesWithFloor { .. } | read_requests!() => None,
    }
}

/// Places new orders through each node in turn, and pays them. A node must accept its own orders,
/// because failing over would hide a node that never recovers.
pub async fn place_fresh_orders(
    workload: &Arc<Workload>,
    scenario: &Scenario,
    seed: u64,
    epoch_ms: u64,
) -> anyhow::Result<()> {
    let nodes = workload.client.node_ids().count();
    let mut turns: VecDeque<usize> = (0..nodes).collect();
    for number in (scenario.buyers() + 1..).take(limits::FRESH_ORDERS as usize) {
        let now_ms = workload.now_ms(epoch_ms);
        let buyer = workload.with_current_series(plan::buyer(scenario, seed, number, now_ms));
        let place = workload.call(number, Purpose::FreshWrite, buyer.place());
        // A healthy cluster refuses the order if the series is sold out.
        if matches!(
            place_in_turn(workload, &mut turns, place, scenario.bounds.known.get()).await?,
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
            workload.provider.charge(workload, charge),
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

/// Places the order at the next node in `turns`. If that node gives no definite response in the
/// time `within`, it is removed from `turns` and the next node gets the order. It is an error if no
/// node responds, because the look-ups that follow need a fresh write with a known outcome.
async fn place_in_turn(
    workload: &Workload,
    turns: &mut VecDeque<usize>,
    place: RetryableCall,
    within: Duration,
) -> anyhow::Result<Outcome> {
    while let Some(first_node) = turns.pop_front() {
        if let Some(outcome) = workload
            .until_known_there(RetryableCall { first_node, ..place.clone() }, within)
            .await?
        {
            turns.push_back(first_node);
            return Ok(outcome);
        }
    }
    bail!("no node accepted a fresh order after the heal")
}

#[cfg(test)]
mod tests {
    use stampede_chaos_scenario::Span;

    use super::*;
    use crate::tests::{UNUSED_PORT, test_workload};

    #[tokio::test]
    async fn fresh_order_fails_over_to_every_node() {
        let (workload, recorded) = test_workload(&[UNUSED_PORT; 3], |_| {});
        let (mut scenario, _) = Scenario::load("smoke").unwrap();
        scenario.bounds.known = Span::from_millis(100);
        let error = place_fresh_orders(&workload, &scenario, 1, 0).await.unwrap_err();
        assert_eq!(error.to_string(), "no node accepted a fresh order after the heal");
        let mut calls: Vec<_> = recorded
            .read(workload)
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
