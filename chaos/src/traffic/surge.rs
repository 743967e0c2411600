//! The buyers of `[surge]`. Impatient buyers differ from ordinary ones only in how they order.
//!
//! An impatient buyer's order is a single call with a deadline, because a node adapts its limit to
//! such calls. On a stream, ten thousand orders could queue before the first is shed. The buyer
//! leaves if the order is shed, so the overload ends when the surge does.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use stampede_chaos_client::Transport;
use stampede_chaos_history::{HistoryClosed, Outcome};
use stampede_chaos_scenario::{Scenario, SurgeBuyers};
use stampede_chaos_util::task_group::TaskGroup;
use tokio::time::{Instant, sleep_until};

use crate::plan::{self, Buyer};
use crate::retry::{RetryableCall, is_known};
use crate::{Workload, buyer, limits, spawn_buyer};

/// Starts the surge's buyers on schedule. Must be called at the start of the warm-up.
pub(crate) async fn run_arrivals(
    workload: &Arc<Workload>,
    scenario: &Scenario,
    seed: u64,
    epoch_ms: u64,
) {
    let Some(surge) = scenario.surge else { return };
    let start = Instant::now() + scenario.phases.warm_up.get() + surge.at.get();
    let present = TaskGroup::new(surge.orders.per_second() * limits::SURGE_BACKLOG_S_MAX);
    let scenario = Arc::new(scenario.clone());

    for (after, number) in surge.arrivals().zip(surge.buyers.numbers()) {
        let intended = start + after;
        sleep_until(intended).await;
        let intended_ns = workload.client.recorder().clock().ns_of(intended.into_std());
        let intended_ms = epoch_ms + intended_ns / 1_000_000;
        if surge.buyers == SurgeBuyers::Ordinary {
            spawn_buyer(workload, &scenario, seed, number, intended.into_std(), intended_ms);
            continue;
        }

        let Some(permit) = present.enter() else { continue };
        let plan = plan::buyer(&scenario, seed, number, intended_ms);
        let its_workload = Arc::clone(workload);
        workload.admit_buyer(async move {
            its_workload.note_closed(buy(&its_workload, plan, intended_ns).await);
            drop(permit);
        });
    }
}

async fn buy(workload: &Arc<Workload>, plan: Buyer, intended_ns: u64) -> Result<(), HistoryClosed> {
    let way = Transport::Unary { deadline_on_wire: true };
    let order = RetryableCall { intended_ns, ..workload.buyer_call(&plan, plan.place(), way) };
    let nodes = workload.client.node_ids().collect();
    let attempts_max = workload.clients.attempts_max;

    let placed = workload.retry_until(order, nodes, attempts_max, until_known_or_shed()).await?;
    if !matches!(placed, Some(Outcome::Written(_))) {
        return Ok(());
    }
    buyer::after_order(workload, &plan, intended_ns).await
}

/// Returns the test for an order's last attempt. After an attempt without a response, the order may
/// exist, so the buyer stays even if a retry is shed.
fn until_known_or_shed() -> impl Fn(&Outcome) -> bool {
    let may_exist = AtomicBool::new(false);

    move |outcome| {
        may_exist.fetch_or(matches!(outcome, Outcome::Unknown { .. }), Ordering::Relaxed);
        let is_shed = matches!(outcome, Outcome::NotDone { reason } if **reason == *"OVERLOADED");
        is_known(outcome) || (is_shed && !may_exist.load(Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shed_buyer_leaves_unless_its_order_may_exist() {
        let shed = Outcome::NotDone { reason: "OVERLOADED".into() };
        let no_leader = Outcome::NotDone { reason: "NO_LEADER".into() };
        let unknown = Outcome::Unknown { why: "timeout".into() };

        assert_eq!([&no_leader, &shed].map(until_known_or_shed()), [false, true]);
        assert_eq!([&unknown, &shed].map(until_known_or_shed()), [false, false]);
    }
}
