//! The buyers behind a load balancer, which is either simulated or real.
//!
//! Other buyers retry at the next node, which hides a node that is ready but cannot serve. In the
//! simulation, the ready nodes take purchases in turn, and a purchase fails with its first failed
//! call. Behind a real load balancer, buyers retry at its one address, and their gateway never
//! does. The caller probes the nodes, and the checker judges the log.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stampede_chaos_client::{Gateway, Transport};
use stampede_chaos_history::balancer::{Attempt, BalancerLog, FIRST_BUYER};
use stampede_chaos_history::{
    Consistency, HistoryClosed, OrderState, Outcome, ReadAnswer, Request,
};
use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::{Instant, sleep, sleep_until};

use crate::charge::{Charge, payment_name};
use crate::plan::{self, Buyer};
use crate::{Workload, limits};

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
        let probe = Attempt { at_ns, node: Some(node), failure, ..Attempt::default() };
        self.log.lock().probes.push(probe);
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
            let Some(purchases) = scenario.purchases() else {
                return;
            };
            let start = Instant::now();

            for nth in 1_u32.. {
                let after = Duration::from_secs(nth.into()) / purchases.rate.per_second();
                sleep_until(start + after).await;

                let now_ms = workload.now_ms(epoch_ms);
                let buyer = plain_buyer(scenario, seed, FIRST_BUYER + nth, now_ms);
                if scenario.balancer_program().is_some() {
                    self.forward(workload, buyer);
                } else {
                    self.route(workload, buyer);
                }
            }
        })
    }

    /// Logs a new purchase, and returns its row. It counts as failed until it has succeeded.
    fn begin(&self, at_ns: u64, node: Option<u16>, failure: &str) -> usize {
        let failure = Some(failure.into());
        let mut log = self.log.lock();
        log.purchases.push(Attempt { at_ns, node, failure, ..Attempt::default() });
        log.purchases.len() - 1
    }

    /// Starts a purchase through the real load balancer.
    fn forward(self: &Arc<Self>, workload: &Arc<Workload>, buyer: Buyer) {
        let row = self.begin(workload.now_ns(), None, "it never ended");
        let balancer = Arc::clone(self);
        let its_workload = Arc::clone(workload);
        self.admit(workload, row, async move {
            balancer.purchase_over_rest(&its_workload, buyer, row).await
        });
    }

    /// Starts a purchase at the next ready node.
    fn route(self: &Arc<Self>, workload: &Arc<Workload>, buyer: Buyer) {
        let at_ns = workload.now_ns();
        let ready = self.ready.lock().clone();
        let node = ready.iter().copied().nth(buyer.number as usize % ready.len().max(1));
        let failure = if node.is_some() { "it never ended" } else { "no node was ready" };
        let row = self.begin(at_ns, node, failure);

        let Some(first_node) = workload.client.node_ids().position(|id| Some(id) == node) else {
            return;
        };
        let its_workload = Arc::clone(workload);
        let buyer = Buyer { first_node, ..buyer };
        self.admit(workload, row, async move { purchase(&its_workload, buyer).await });
    }

    /// Runs a purchase as a buyer's task, and logs what went wrong, if anything.
    fn admit(
        self: &Arc<Self>,
        workload: &Arc<Workload>,
        row: usize,
        purchase: impl Future<Output = Result<Option<&'static str>, HistoryClosed>> + Send + 'static,
    ) {
        let balancer = Arc::clone(self);
        let its_workload = Arc::clone(workload);
        workload.admit_buyer(async move {
            let result = purchase.await;
            its_workload.note_closed(result.map(|failure| {
                balancer.log.lock().purchases[row].failure = failure.map(str::to_owned);
            }));
        });
    }

    /// Orders, pays by notification, and reads the order. Returns what went wrong, if anything.
    async fn purchase_over_rest(
        &self,
        workload: &Arc<Workload>,
        buyer: Buyer,
        row: usize,
    ) -> Result<Option<&'static str>, HistoryClosed> {
        let way = Transport::Rest { deadline_on_wire: false };
        let send = |request| {
            workload.until_known_through_balancer(workload.buyer_call(&buyer, request, way))
        };

        let Some(Outcome::Written(_)) = send(buyer.place()).await? else {
            return Ok(Some("the order failed"));
        };

        let charge = Charge {
            way: Transport::Webhook(Gateway::Xendit),
            through_balancer: true,
            is_sent_once: true,
            ..buyer.payments[0].clone()
        };
        let paid = workload.provider.charge(workload, charge).await;
        let is_acknowledged = matches!(paid, Ok(Outcome::Written(_)));
        self.log.lock().purchases[row].acknowledged = Some(is_acknowledged);
        if !is_acknowledged {
            return Ok(Some("the notification got no 2xx"));
        }

        let get = Request::GetOrder { order: buyer.order, consistency: Consistency::Linearizable };
        let Some(Outcome::Read(read)) = send(get).await? else {
            return Ok(Some("the read failed"));
        };
        if !matches!(read.answer, ReadAnswer::Order(order) if order.state == OrderState::Issued) {
            return Ok(Some("the order was not issued"));
        }

        let logged = &mut self.log.lock().purchases[row];
        let waited_ns = workload.now_ns() - logged.at_ns;
        logged.waited_ns = Some(waited_ns);
        let is_delayed = Duration::from_nanos(waited_ns) >= workload.clients.attempt_deadline.get();
        Ok(is_delayed.then_some("it took too long"))
    }
}

/// Places an order directly, and waits until the real load balancer finds it. No write may go
/// through it before that, because a wrong route could lead to a real ledger.
///
/// # Errors
/// The order cannot be placed, or is not found in time.
pub async fn check_route(
    workload: &Workload,
    scenario: &Scenario,
    seed: u64,
    epoch_ms: u64,
) -> anyhow::Result<()> {
    let buyer = plain_buyer(scenario, seed, FIRST_BUYER, epoch_ms);
    let way = Transport::Unary { deadline_on_wire: true };
    let placed = workload.until_known(workload.buyer_call(&buyer, buyer.place(), way)).await?;
    ensure!(matches!(placed, Some(Outcome::Written(_))), "the first order failed: {placed:?}");

    let deadline = Deadline::after(limits::BALANCER_ROUTE_DEADLINE);
    loop {
        let found = workload.client.find_through_balancer(buyer.order).await;
        if found.is_ok() || deadline.has_passed() {
            return found.context("reading an order through the load balancer");
        }
        sleep(limits::BALANCER_ROUTE_PAUSE).await;
    }
}

/// A buyer who pays the right amount for one stamp of the first series.
pub(crate) fn plain_buyer(scenario: &Scenario, seed: u64, number: u32, now_ms: u64) -> Buyer {
    let buyer = plan::buyer(scenario, seed, number, now_ms);
    let series = &scenario.traffic.series[0];
    let payment = payment_name(Gateway::Xendit, number, 1, buyer.order);
    Buyer {
        series: plan::code_of(series),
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
    let way = Transport::Unary { deadline_on_wire: true };
    let send = |request| workload.try_once(workload.buyer_call(&buyer, request, way));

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
