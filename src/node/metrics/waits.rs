//! Metrics of what a node waits for: its stores, or other members.

use stampede_base::build_info;
use stampede_base::metrics::publish::Page;
use stampede_consensus::repair::report::RepairReport;
use stampede_health::Check;

use super::{NodeLabels, SecurityStats, process, publish_identity, security};

/// Publishes the waits of a node whose stores are open.
pub(super) fn publish(page: &mut Page, others: &[(u64, String)], repairs: &RepairReport) {
    publish_stores(page, false);
    let is_awaited = |node_id: &u64| {
        repairs.current.as_ref().is_some_and(|repair| repair.waits_for.contains(node_id))
    };
    page.gauges(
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
    Page::render(|page| {
        publish_stores(page, true);
        publish_identity(page, labels, &build_info::features().join(","), checks);
        stampede_net::security::publish_denials(page, &stats.denials);
        security::publish(page, stats);
        process::publish(page, started_at_ms);
    })
}

fn publish_stores(page: &mut Page, is_waiting: bool) {
    page.gauge(
        "stampede_waiting_for_stores",
        "1 while this node cannot use its stores; it then has no metrics of Raft or of the ledger",
        is_waiting,
    );
}
