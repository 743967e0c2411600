//! The quick tier's drill: the leader is killed under load, and no order is lost or issued twice.

use stampede_chaos_checks::verdict::Verdict;

use crate::scenarios_hold::{base, run_scenario};
use crate::support::run_folder::status_samples;
use crate::support::verdict;

#[test]
fn no_order_is_lost_or_issued_twice_when_the_leader_is_killed() {
    // A busy cluster may be without a leader, so the kill is tried twice and must take effect once.
    let scenario = base()
        .with("traffic.orders = '100/s'")
        .with("cluster.config.raft = { snapshot_after_entries = 100, entries_kept_after_snapshot = 100 }")
        .phases("2s", "6s", "2s")
        .repeated_fault("kill-leader", &["200ms", "3s"], "500ms");

    // This fails unless every safety check is conclusive and holds.
    let (_evidence, run) = run_scenario(&scenario);

    let verdict: Verdict = verdict::read(&run);
    assert!(verdict.leader_kills > 0 && verdict.orders_issued > 0);

    // So the final comparison of the logs had to skip purged entries.
    assert!(status_samples(&run).any(|node| node.purged_index > 0), "no node has purged its log");
}
