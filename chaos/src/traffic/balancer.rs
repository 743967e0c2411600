//! A plain load balancer, and the buyers behind it.
//!
//! Other buyers retry at the next node, which hides a node that is ready but cannot serve. Here the
//! ready nodes take purchases in turn, and a purchase fails with its first failed call. The caller
//! probes the nodes, and the checker judges the log.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stampede_chaos_client::{Gateway, Transport};
use stampede_chaos_history::balancer::{Attempt, BalancerLog};
use stampede_chaos_history::{Consistency, HistoryClosed, Outcome, Purpose, Request};
use stampede_chaos_scenario::Scenario;
use tokio::time::{Instant, sleep_until};

use crate::Workload;
use crate::charge::{Charge, payment_name};
use crate::plan::{self, Buyer};
use crate::retry::RetryableCall;

/// The first buyer's number. It lies between the numbers of the account buyers and the prefill's.
const FIRST_BUYER: u32 = 7 << 25;

#[derive(Default)]
pub struct LoadBalancer {
    /// The nodes whose last probe passed.
    ready: Mutex<BTreeSet<u16>>,
    pub log: Mutex<BalancerLog>,
}

impl LoadBalancer {
    pub fn note_probe(&self, at_ns: u64, node: u16, failure: Option<String>) {
        if failure.is_none() {
            self.ready.lock().insert(node);
        } else {
            self.ready.lock().remove(&node);
        }
        self.log.lock().probes.push(Attempt { at_ns, node: Some(node), failure });
    }

    /// Starts the scenario's purchases on schedule, until the future is dropped.
    pub fn run_arrivals<'a>(
        self: &'a Arc<Self>,
        workload: &'a Arc<Workload>,
        scenario: &'a Scenario,
        seed: u64,
        epoch_ms: u64,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Some(purchases) = scenario.balancer().and_then(|balancer| balancer.purchases)
            else {
                return;
            };
            let start = Instant::now();

            for nth in 1_u32.. {
                let after = Duration::from_secs(nth.into()) / purchases.rate.per_second();
                sleep_until(start + after).await;

                let now_ms = epoch_ms + workload.client.recorder().now_ns() / 1_000_000;
                self.route(workload, plain_buyer(scenario, seed, FIRST_BUYER + nth, now_ms));
            }
        })
    }

    /// Starts a purchase at the next ready node. It counts as failed until it has succeeded.
    fn route(self: &Arc<Self>, workload: &Arc<Workload>, buyer: Buyer) {
        let at_ns = workload.client.recorder().now_ns();
        let ready = self.ready.lock().clone();
        let node = ready.iter().copied().nth(buyer.number as usize % ready.len().max(1));
        let failure = if node.is_some() { "it never ended" } else { "no node was ready" };

        let mut log = self.log.lock();
        let row = log.purchases.len();
        log.purchases.push(Attempt { at_ns, node, failure: Some(failure.into()) });
        drop(log);

        let Some(first_node) = workload.client.node_ids().position(|id| Some(id) == node) else {
            return;
        };
        let balancer = Arc::clone(self);
        let its_workload = Arc::clone(workload);
        let is_admitted = workload.buyers.admit(async move {
            let result = purchase(&its_workload, Buyer { first_node, ..buyer }).await;
            its_workload.note_closed(result.map(|failure| {
                balancer.log.lock().purchases[row].failure = failure.map(str::to_owned);
            }));
        });
        if !is_admitted {
            workload.gauges.shed.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// A buyer who pays the right amount for one stamp of the first series.
fn plain_buyer(scenario: &Scenario, seed: u64, number: u32, now_ms: u64) -> Buyer {
    let buyer = plan::buyer(scenario, seed, number, now_ms);
    let series = &scenario.traffic.series[0];
    let payment = payment_name(Gateway::Xendit, number, 1, buyer.order);
    Buyer {
        series: series.code.as_bytes().try_into().expect("checked: three characters"),
        quantity: 1,
        payments: vec![Charge::plain(payment, buyer.order, series.face_value_idr.into())],
        ..buyer
    }
}

/// Orders, pays, stamps and reads at the buyer's first node. Returns what went wrong, if anything.
async fn purchase(
    workload: &Arc<Workload>,
    buyer: Buyer,
) -> Result<Option<&'static str>, HistoryClosed> {
    let Buyer { order, first_node, .. } = buyer;
    let deadline = Instant::now() + workload.clients.attempt_deadline.get();
    let send = |request| {
        workload.try_once(RetryableCall {
            session: buyer.number,
            intended_ns: workload.client.recorder().now_ns(),
            purpose: Purpose::Traffic,
            request,
            first_node,
            way: Transport::Unary { deadline_on_wire: true },
        })
    };

    let Some(Outcome::Written(_)) = send(buyer.place()).await? else {
        return Ok(Some("the order failed"));
    };

    // The provider has the money, so it must retry elsewhere. That does not save the purchase.
    let attempts = Arc::new(AtomicU32::new(0));
    let charge = Charge { first_node, ..buyer.payments[0].clone() };
    let paid = workload.provider.charge_counting(workload, charge, Arc::clone(&attempts)).await;
    if !matches!(paid, Ok(Outcome::Written(_))) || attempts.load(Ordering::Relaxed) > 1 {
        return Ok(Some("the payment failed"));
    }

    let document = blake3::hash(&order).into();
    let Some(Outcome::Written(_)) = send(Request::StampDocument { order, document }).await? else {
        return Ok(Some("the stamping failed"));
    };

    let consistency = Consistency::Linearizable;
    let Some(Outcome::Read(_)) = send(Request::GetOrder { order, consistency }).await? else {
        return Ok(Some("the read failed"));
    };
    Ok((Instant::now() > deadline).then_some("it took too long"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{UNUSED_PORT, test_workload};

    #[tokio::test]
    async fn purchase_tries_one_ready_node_and_fails_without_any() {
        let (workload, history) = test_workload(&[UNUSED_PORT; 3], |_| {});
        let (scenario, _) = Scenario::load("smoke").unwrap();
        let balancer = Arc::new(LoadBalancer::default());

        balancer.note_probe(0, 2, None);
        balancer.route(&workload, plain_buyer(&scenario, 1, 1, 0));
        balancer.note_probe(0, 2, Some("no response".into()));
        balancer.route(&workload, plain_buyer(&scenario, 1, 2, 0));
        workload.buyers.wait_empty().await;

        let calls = history.read(workload).await.invokes;
        assert_eq!(calls.iter().map(|call| call.node).collect::<Vec<_>>(), [2]);
        let log = balancer.log.lock();
        let failures: Vec<_> = log.purchases.iter().map(|one| one.failure.as_deref()).collect();
        assert_eq!(failures, [Some("the order failed"), Some("no node was ready")]);
    }
}
