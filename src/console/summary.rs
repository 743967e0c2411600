//! A node's summary of itself, for its own console and for its peers' consoles.

use std::collections::BTreeMap;

use stampede_api::wire::{repairs, status};
use stampede_consensus::proto::{LatencyBucket, SummaryResponse};
use stampede_domain::LedgerView as _;
use stampede_net::metrics::CallMetrics;
use stampede_peers::ClusterNode;
use stampede_proto::admin::{NodeDetails, NodeReport};
use stampede_storage::LedgerStore as _;

use super::load;
use crate::Diagnostics;
use crate::limits::CONSOLE_REPAIRS_MAX;

/// Reads memory only, so it needs neither a leader nor a working disk.
pub fn node_summary(
    node: &ClusterNode,
    calls: &CallMetrics,
    diagnostics: Option<&dyn Diagnostics>,
) -> SummaryResponse {
    let status = node.status();
    let repairs = node.repair().report();
    let recent = &repairs.history[repairs.history.len().saturating_sub(CONSOLE_REPAIRS_MAX)..];
    let mut report = NodeReport {
        role: status::role(&status).into(),
        term: status.term,
        leader_id: status.leader.filter(|_| status.hears_leader).unwrap_or(0),
        applied_index: status.applied.map_or(0, |applied| applied.index),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        level: status.level.0,
        refuses_new_orders: status.refuses_new_orders,
        repair: repairs.current.as_ref().map(repairs::status),
        repairs: recent.iter().map(repairs::repair).collect(),
        fork: repairs.fork.as_ref().map(repairs::fork),
        ..NodeReport::default()
    };
    if let Some(diagnostics) = diagnostics {
        diagnostics.complete_report(&mut report);
    }
    let mut latencies = BTreeMap::<u64, u64>::new();
    for (bound_us, count) in calls.unary_client_calls().flat_map(|method| method.took().buckets()) {
        *latencies.entry(bound_us).or_default() += count;
    }
    SummaryResponse {
        report: Some(report),
        members: status::members(&status),
        details: diagnostics.map(|diagnostics| NodeDetails {
            node_id: status.node_id,
            shed: load::shed(node, calls),
            load: calls.recent_load.lock().iter().copied().collect(),
            ..diagnostics.details()
        }),
        orders: node.ledger().view().totals().ok().map(|totals| totals.orders()),
        latencies: latencies
            .into_iter()
            .map(|(bound_us, calls)| LatencyBucket { bound_us, calls })
            .collect(),
    }
}
