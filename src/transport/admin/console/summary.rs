//! A node's summary of itself, for its own console and for those of its peers.

use std::collections::BTreeMap;

use super::load;
use crate::domain::LedgerView as _;
use crate::limits::CONSOLE_REPAIRS_MAX;
use crate::proto::admin::{NodeDetails, NodeReport};
use crate::proto::raft::{LatencyBucket, SummaryResponse};
use crate::storage::LedgerStore as _;
use crate::transport::admin::status;
use crate::transport::admin::support::Diagnostics;
use crate::transport::ledger_node::ClusterNode;
use crate::transport::metrics::CallMetrics;
use crate::transport::wire::repairs;

/// Reads memory only, so it needs neither a leader nor a working disk.
pub(in crate::transport) fn of(
    node: &ClusterNode,
    calls: &CallMetrics,
    diagnostics: Option<&dyn Diagnostics>,
) -> SummaryResponse {
    let status = node.status();
    let repairs = node.repair_report();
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
