//! The load of a capacity search: whole purchases at a fixed rate, one step at a time.
//!
//! Buyers arrive on schedule whatever the cluster does. Each orders one stamp, pays at once, and
//! reads the order. A buyer leaves at the first failed call, because retries would raise the load
//! above the step's rate. The provider has the money, so it retries until it gets a response.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stampede_chaos_client::{Call, CallResult, Gateway, Transport};
use stampede_chaos_history::balancer::ANY_NODE;
use stampede_chaos_history::capacity::Step;
use stampede_chaos_history::{
    Consistency, OrderState, Outcome, Purpose, Read, ReadAnswer, Request,
};
use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::stats::{MS, ms, percentile};
use tokio::time::{Instant, sleep_until};

use crate::balancer::plain_buyer;
use crate::charge::Charge;
use crate::plan::Buyer;
use crate::retry::PendingRequest;
use crate::{Workload, limits};

/// Keeps the buyers' numbers apart from those of the fresh orders after the heal.
const FIRST_BUYER: u32 = 1 << 29;
const NO_RESPONSE: &str = "no response";

/// The buyers of all steps.
pub struct Buyers<'a> {
    pub workload: &'a Arc<Workload>,
    pub scenario: &'a Scenario,
    pub seed: u64,
    pub epoch_ms: u64,
    /// The number of buyers so far.
    pub arrived: u32,
}

/// The purchases of one step. Some may still be in flight.
pub struct Purchases {
    per_s: u32,
    p99: Duration,
    count: u32,
    start_ns: u64,
    end_ns: u64,
    ended: Arc<Mutex<Vec<Purchase>>>,
}

struct Purchase {
    intended_ns: u64,
    begun_ns: u64,
    /// The time at which the buyer saw the stamp, or the reason for the failure.
    result: Result<u64, String>,
}

/// The number of buyers that a step has at most.
#[must_use]
pub fn buyers_in(per_s: u32, length: Duration) -> u32 {
    u32::try_from(u128::from(per_s) * length.as_millis() / 1_000).unwrap_or(u32::MAX)
}

impl Buyers<'_> {
    /// Returns when the last buyer has arrived. That is before `length` is over if so many buyers
    /// wait that the step can no longer meet `p99`.
    pub async fn arrive(&mut self, per_s: u32, length: Duration, p99: Duration) -> Purchases {
        let recorder = self.workload.client.recorder();
        let waiting_max = buyers_in(per_s, (2 * p99).max(length / limits::STEP_PARTS));
        let ended = Arc::<Mutex<Vec<Purchase>>>::default();
        let start = Instant::now();
        let mut count = 0;

        while count < buyers_in(per_s, length)
            && count as usize - ended.lock().len() <= waiting_max as usize
        {
            count += 1;
            let intended = start + Duration::from_secs(count.into()) / per_s;
            sleep_until(intended).await;
            self.admit(recorder.clock().ns_of(intended.into_std()), Arc::clone(&ended));
        }

        let start_ns = recorder.clock().ns_of(start.into_std());
        Purchases { per_s, p99, count, start_ns, end_ns: recorder.now_ns(), ended }
    }

    fn admit(&mut self, intended_ns: u64, ended: Arc<Mutex<Vec<Purchase>>>) {
        self.arrived += 1;
        let number = FIRST_BUYER + self.arrived;
        let buyer = plain_buyer(self.scenario, self.seed, number, self.epoch_ms + intended_ns / MS);

        let workload = Arc::clone(self.workload);
        self.workload.admit_buyer(async move {
            let recorder = workload.client.recorder();
            let begun_ns = recorder.now_ns();
            let result = purchase(&workload, &buyer, intended_ns).await.map(|()| recorder.now_ns());
            ended.lock().push(Purchase { intended_ns, begun_ns, result });
        });
    }
}

/// Returns the reason if the purchase fails.
async fn purchase(workload: &Arc<Workload>, buyer: &Buyer, intended_ns: u64) -> Result<(), String> {
    let first_node = buyer.number as usize;
    let mut charge = Charge { first_node, ..buyer.payments[0].clone() };
    let (node, way) = if workload.client.has_balancer() {
        charge.way = Transport::Webhook(Gateway::Xendit);
        charge.through_balancer = true;
        (ANY_NODE, Transport::Rest { deadline_on_wire: false })
    } else {
        let nodes = workload.nodes_in_use();
        (nodes[first_node % nodes.len()], Transport::Unary { deadline_on_wire: true })
    };
    let call = |request, intended_ns| Call {
        session: buyer.number,
        intended_ns,
        node,
        purpose: Purpose::Traffic,
        request,
        way,
    };

    succeeded(send_once(workload, call(buyer.place(), intended_ns)).await)?;
    succeeded(workload.provider.charge(workload, charge).await.ok())?;

    let get = Request::GetOrder { order: buyer.order, consistency: Consistency::Linearizable };
    let now_ns = workload.client.recorder().now_ns();
    match succeeded(send_once(workload, call(get, now_ns)).await)? {
        Outcome::Read(Read { answer: ReadAnswer::Order(order), .. })
            if order.state == OrderState::Issued =>
        {
            Ok(())
        }
        _ => Err("not issued".to_owned()),
    }
}

async fn send_once(workload: &Workload, call: Call) -> Option<Outcome> {
    match PendingRequest::new(workload, call.request.clone()).send(call, None).await {
        Ok(CallResult::Sent(_, outcome)) => Some(outcome),
        unsent => {
            workload.note_closed(unsent.map(drop));
            None
        }
    }
}

/// Returns the node's reason or the HTTP status if the call failed. Other errors are free text.
fn succeeded(outcome: Option<Outcome>) -> Result<Outcome, String> {
    match outcome.ok_or(NO_RESPONSE)? {
        Outcome::Refused { reason, .. }
        | Outcome::NotDone { reason }
        | Outcome::Unknown { why: reason } => {
            let is_code = !reason.contains(char::is_lowercase);
            Err(if is_code { &*reason } else { NO_RESPONSE }.to_owned())
        }
        outcome => Ok(outcome),
    }
}

impl Purchases {
    /// Sums the step up. A purchase that is still in flight counts as failed.
    #[must_use]
    pub fn sum_up(&self) -> Step {
        let ended = self.ended.lock();
        let length_ns = self.end_ns - self.start_ns;
        let p99_goal_ns = u64::try_from(self.p99.as_nanos()).unwrap_or(length_ns);
        let filling_ns = (length_ns / u64::from(limits::STEP_PARTS)).max(p99_goal_ns);
        let counted = self.start_ns + filling_ns.min(length_ns)..self.end_ns;

        let mut latencies_ns = vec![u64::MAX; self.count as usize];
        let mut failures = BTreeMap::new();
        let mut served = 0_u64;
        for (nth, latency_ns) in latencies_ns.iter_mut().enumerate() {
            match ended.get(nth) {
                Some(Purchase { intended_ns, result: Ok(seen_ns), .. }) => {
                    *latency_ns = seen_ns.saturating_sub(*intended_ns);
                    served += u64::from(counted.contains(seen_ns));
                }
                Some(Purchase { result: Err(reason), .. }) => {
                    *failures.entry(reason.clone()).or_default() += 1;
                }
                None => *failures.entry(NO_RESPONSE.to_owned()).or_default() += 1,
            }
        }

        let lags_ns = ended.iter().map(|one| one.begun_ns.saturating_sub(one.intended_ns));
        let p99_ns = p99(latencies_ns).filter(|p99_ns| *p99_ns < u64::MAX);
        let served_per_s = (served * 1_000 * MS).div_ceil((counted.end - counted.start).max(1));
        let served_per_s = u32::try_from(served_per_s).unwrap_or(u32::MAX);
        let is_fast = p99_ns.is_some_and(|p99_ns| p99_ns <= p99_goal_ns);
        let keeps_up = served_per_s >= self.per_s * limits::SERVED_PERCENT_MIN / 100;
        Step {
            offered_per_s: self.per_s,
            served_per_s,
            purchases: self.count,
            p99_ms: p99_ns.map(ms),
            failures,
            is_met: is_fast && keeps_up,
            tool_lag_ms: p99(lags_ns.collect()).map_or(0.0, ms),
            ..Step::default()
        }
    }
}

fn p99(mut times_ns: Vec<u64>) -> Option<u64> {
    times_ns.sort_unstable();
    percentile(&times_ns, 99)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A step of 100 buyers a second for 10 s, with a goal of 3 s. `end` maps an arrival to its
    /// result.
    fn step(end: impl Fn(u64) -> Result<u64, String>) -> Step {
        let purchase =
            |intended_ns| Purchase { intended_ns, begun_ns: intended_ns, result: end(intended_ns) };
        let ended = Arc::new(Mutex::new((0..1_000).map(|nth| purchase(nth * 10 * MS)).collect()));
        let p99 = Duration::from_secs(3);
        Purchases { per_s: 100, p99, count: 1_000, start_ns: 0, end_ns: 10_000 * MS, ended }
            .sum_up()
    }

    #[test]
    fn step_is_met_only_if_it_is_fast_keeps_up_and_hardly_fails() {
        let figures = |step: Step| (step.is_met, step.served_per_s, step.p99_ms, step.failed());
        let failing = |count: u64| {
            step(|at| if at < count * 10 * MS { Err("OVERLOADED".into()) } else { Ok(at + MS) })
        };

        assert_eq!(figures(step(|at| Ok(at + 3_000 * MS))), (true, 100, Some(3_000.0), 0));
        assert_eq!(figures(step(|at| Ok(at + 3_010 * MS))), (false, 100, Some(3_010.0), 0));
        assert_eq!(figures(step(|at| Ok(at + at / 10))), (false, 91, Some(989.0), 0));
        assert_eq!(figures(failing(10)), (true, 100, Some(1.0), 10));
        assert_eq!(figures(failing(11)), (false, 100, None, 11));
    }
}
