//! Short drills in which disks lose writes, and the nodes repair themselves or exit.

use std::collections::BTreeSet;
use std::path::Path;

use stampede_chaos_history::ProcessStep;
use stampede_chaos_history::cluster::repair::RepairSample;

use crate::scenarios_hold::{base, run_scenario};
use crate::support::run_folder::{process_steps, status_samples};
use crate::support::scenario::ScenarioBuilder;

/// Without snapshots, a purge cannot move the entries to lose out of the log's tail.
fn with_fault(kind: &str, lasts: &str, length: &str) -> ScenarioBuilder {
    base()
        .with("cluster.config.raft.snapshot_after_entries = 100000")
        .phases("1s", length, "3s")
        .required_fault(kind, "100ms", lasts)
}

/// The nodes with such a sample.
fn nodes_with(run: &Path, is_wanted: impl Fn(&RepairSample) -> bool) -> BTreeSet<u16> {
    status_samples(run).filter(|sample| is_wanted(&sample.repair)).map(|it| it.node).collect()
}

fn has_finished(cause: &str) -> impl Fn(&RepairSample) -> bool {
    move |sample| sample.listed.iter().any(|repair| repair.cause == cause && repair.is_finished)
}

#[test]
fn node_with_a_lost_tail_waits_for_the_only_intact_copy() {
    let (_folder, run) = run_scenario(&with_fault("lose-tail-in-outage", "3s", "8s"));
    let repaired = nodes_with(&run, has_finished("lost_writes"));
    assert_eq!(repaired.len(), 1);
    assert!(nodes_with(&run, |sample| sample.waits_for.len() == 1).is_superset(&repaired));
}

#[test]
fn node_on_an_old_disk_waits_for_the_only_intact_copy() {
    let (_folder, run) = run_scenario(&with_fault("old-disk-in-outage", "3s", "8s"));
    let waited =
        nodes_with(&run, |sample| sample.cause == "restart" && sample.waits_for.len() == 1);
    assert_eq!(waited.len(), 1);
}

#[test]
fn cluster_comes_back_after_a_torn_write_on_every_node() {
    let (_folder, run) = run_scenario(&with_fault("tear-page-all", "200ms", "5s"));
    assert_eq!(nodes_with(&run, has_finished("torn_write")), [1, 2, 3].into());
}

#[test]
fn node_exits_on_a_lost_tail_without_automatic_repair() {
    let (_folder, run) = run_scenario(
        &with_fault("lose-tail-follower", "200ms", "5s")
            .with("cluster.config.repair.automatic = false"),
    );
    let is_refusal =
        |step: &ProcessStep| matches!(step, ProcessStep::Exited { code: Some(21), .. });
    assert_eq!(process_steps(&run).filter(is_refusal).count(), 1);
    assert_eq!(nodes_with(&run, |sample| !sample.listed.is_empty()), [].into());
}
