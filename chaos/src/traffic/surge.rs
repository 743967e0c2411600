//! The buyers of `[calls.surge]`. They differ from ordinary buyers only in how they order.
//!
//! Each order is a single call with a deadline, because a node adapts its limit to such calls. On a
//! stream, ten thousand orders could queue before the first is shed. A buyer whose order is shed
//! leaves, so the overload ends when the surge does.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use stampede_chaos_client::Transport;
use stampede_chaos_history::{HistoryClosed, Outcome, Purpose};
use stampede_chaos_scenario::{Scenario, Surge};
use stampede_chaos_util::task_group::TaskGroup;
use tokio::time::{Instant, sleep_until};

use crate::plan::{self, Buyer};
use crate::retry::{RetryableCall, is_known};
use crate::{Workload, buyer, limits};

/// Starts the surge's buyers on schedule. Must be called at the start of the warm-up.
pub(crate) async fn run_arrivals(
    workload: &Arc<Workload>,
    scenario: &Scenario,
    seed: u64,
    epoch_ms: u64,
) {
    let Some(surge) = scenario.surge() else { return };
    let start = Instant::now() + scenario.phases.warm_up.get() + surge.at.get();
    let present = TaskGroup::new(surge.orders.per_second() * limits::SURGE_BACKLOG_S_MAX);

    for (after, number) in surge.arrivals().zip(Surge::BUYERS) {
        let intended = start + after;
        sleep_until(intended).await;
        let Some(permit) = present.enter() else { continue };

        let intended_ns = workload.client.recorder().clock().ns_of(intended.into_std());
        let plan = plan::buyer(scenario, seed, number, epoch_ms + intended_ns / 1_000_000);
        let its_workload = Arc::clone(workload);
        workload.admit_buyer(async move {
            its_workload.note_closed(buy(&its_workload, plan, intended_ns).await);
            drop(permit);
        });
    }
}

async fn buy(workload: &Arc<Workload>, plan: Buyer, intended_ns: u64) -> Result<(), HistoryClosed> {
    let order = RetryableCall {
        session: plan.number,
        intended_ns,
        purpose: Purpose::Traffic,
        request: plan.place(),
        first_node: plan.first_node,
        way: Transport::Unary { deadline_on_wire: true },
    };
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
