//! The diagnosis of a step that missed the goal: what buyers saw, and the resource that ran out.

use stampede_chaos_history::capacity::{Capacity, Limit, Step};
use stampede_chaos_util::stats::{duration, float, grouped};

use crate::limits;

/// Returns the limit, and its description.
pub(super) fn diagnose(capacity: &Capacity, step: &Step) -> (Limit, String) {
    let goal_ms = float(capacity.p99_goal_ms);
    let (limit, symptom) = symptom(step, goal_ms);
    let symptom = format!("at {} a second, {symptom}", grouped(step.offered_per_s.into()));

    // A faster machine would not lift a quota, or add stock.
    let is_refused = matches!(limit, Limit::Quota | Limit::Stock);
    let cause = resource(step, goal_ms, capacity.shares_cores).or_else(|| queued(step, limit));
    match cause.filter(|_| !is_refused) {
        Some((limit, cause)) => (limit, format!("{cause}; {symptom}")),
        None => (limit, symptom),
    }
}

fn symptom(step: &Step, goal_ms: f64) -> (Limit, String) {
    match step.p99_ms {
        Some(p99_ms) if p99_ms > goal_ms => {
            (Limit::P99, format!("the p99 was {}", duration(p99_ms)))
        }
        Some(_) => {
            let served = grouped(step.served_per_s.into());
            (Limit::Backlog, format!("only {served} a second were served, so the queue grew"))
        }
        None => {
            let commonest = step.failures.iter().max_by_key(|(_, count)| **count);
            let reason = commonest.map_or("", |(reason, _)| reason);
            let (limit, fate) = match reason {
                "OVERLOADED" => (Limit::Shed, "were shed"),
                "ACCOUNT_QUOTA_EXCEEDED" | "PORTAL_QUOTA_EXCEEDED" => (Limit::Quota, "hit a quota"),
                "STOCK_EXHAUSTED" => (Limit::Stock, "found no stock"),
                _ => (Limit::FailedCalls, "failed"),
            };
            let percent = 100.0 * f64::from(step.failed()) / f64::from(step.purchases);
            (limit, format!("{percent:.1} % of the purchases {fate} ({reason})"))
        }
    }
}

/// The tool comes first: if it was late, the step says nothing about the cluster.
fn resource(step: &Step, goal_ms: f64, shares_cores: bool) -> Option<(Limit, String)> {
    let notable_ms = goal_ms / limits::NOTABLE_DELAYS_IN_P99;
    let percent = step.machine_cpu_percent;
    if percent >= limits::CPU_FULL_PERCENT {
        return Some(if shares_cores {
            let cause = format!("the CPU that the tool and the nodes share was {percent} % busy");
            (Limit::SharedCpu, cause)
        } else {
            (Limit::Tool, format!("the tool itself: its machine's CPU was {percent} % busy"))
        });
    }
    if step.tool_lag_ms > notable_ms {
        let lag = duration(step.tool_lag_ms);
        return Some((Limit::Tool, format!("the tool itself: it began purchases {lag} late")));
    }

    let full_share = float(limits::CPU_FULL_PERCENT) / 100.0;
    if let Some(busy) = step.nodes.iter().find(|it| it.cores_used >= full_share * it.threads) {
        let cause = format!("the CPU of node {}: it used {:.1} cores", busy.node, busy.cores_used);
        return Some((Limit::NodeCpu, cause));
    }
    let slow = step.nodes.iter().find(|it| it.slowest_sync_ms > notable_ms)?;
    let sync = duration(slow.slowest_sync_ms);
    Some((Limit::NodeDisk, format!("the disk of node {}: a sync took over {sync}", slow.node)))
}

/// Slow responses fill the tool's connections too, so this comes last. Unless the cluster shed
/// calls, it might have served more over further connections.
fn queued(step: &Step, symptom: Limit) -> Option<(Limit, String)> {
    let cause = format!("the tool itself: {} calls waited for a connection", step.queued_calls);
    let is_notable = 100 * step.queued_calls > u64::from(step.purchases);
    (is_notable && symptom != Limit::Shed).then_some((Limit::Tool, cause))
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::capacity::NodeUsage;

    use super::*;

    #[test]
    fn refusals_outrank_the_tool_which_outranks_the_nodes() {
        let capacity = Capacity { p99_goal_ms: 1_000, ..Capacity::default() };
        let node = NodeUsage { node: 2, cores_used: 1.0, threads: 4.0, slowest_sync_ms: 8.0 };
        let mut step = Step { p99_ms: Some(900.0), nodes: vec![node], ..Step::default() };
        let mut limit_after = |change: fn(&mut Step)| {
            change(&mut step);
            diagnose(&capacity, &step).0
        };

        assert_eq!(limit_after(|_| {}), Limit::Backlog);
        assert_eq!(limit_after(|step| step.p99_ms = Some(1_001.0)), Limit::P99);
        assert_eq!(limit_after(|step| step.p99_ms = None), Limit::FailedCalls);
        assert_eq!(limit_after(|step| step.queued_calls = 1), Limit::Tool);
        assert_eq!(
            limit_after(|step| step.failures = [("OVERLOADED".into(), 9)].into()),
            Limit::Shed
        );
        assert_eq!(limit_after(|step| step.nodes[0].slowest_sync_ms = 262.0), Limit::NodeDisk);
        assert_eq!(limit_after(|step| step.nodes[0].cores_used = 3.7), Limit::NodeCpu);
        assert_eq!(limit_after(|step| step.tool_lag_ms = 201.0), Limit::Tool);
        assert_eq!(
            limit_after(|step| step.failures = [("PORTAL_QUOTA_EXCEEDED".into(), 9)].into()),
            Limit::Quota
        );
    }
}
