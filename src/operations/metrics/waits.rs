//! Metrics of what a node waits for: its stores, or other members.

use stampede_base::build_info;
use stampede_base::metrics::{Registry, publish};
use stampede_consensus::repair::report::RepairReport;

use super::{NodeLabels, SecurityStats, process, publish_identity, security};
use crate::health::Check;

/// Publishes the waits of a node whose stores are open.
pub(super) fn publish(others: &[(u64, String)], repairs: &RepairReport) {
    publish_stores(false);
    let is_awaited = |node_id: &u64| {
        repairs.current.as_ref().is_some_and(|repair| repair.waits_for.contains(node_id))
    };
    publish::gauges(
        "stampede_repair_waits_for",
        "1 while there is no leader, and this node's repair waits for the peer to respond",
        others.iter().map(|(node_id, label)| ([("peer", label.as_str())], is_awaited(node_id))),
    );
}

/// Renders the page of a node without stores. It omits the metrics of Raft and of the ledger,
/// because zeros would be wrong.
pub(crate) fn page_without_stores(
    labels: &NodeLabels,
    checks: &[Check],
    stats: &SecurityStats,
    started_at_ms: u64,
) -> String {
    Registry::default().render(|| {
        publish_stores(true);
        publish_identity(labels, &build_info::features().join(","), checks);
        stampede_transport::security::publish_denials(&stats.denials);
        security::publish(stats);
        process::publish(started_at_ms);
    })
}

fn publish_stores(is_waiting: bool) {
    publish::gauge(
        "stampede_waiting_for_stores",
        "1 while this node cannot use its stores; it then has no metrics of Raft or of the ledger",
        is_waiting,
    );
}
