//! Metrics of the calls to each peer.

use std::fmt;

use stampede_transport::peers::PeerMetrics;

use super::page::Page;
use crate::peer_watch::Findings;

/// `peers` with their names as labels.
pub(super) fn encode(
    page: &mut Page<'_>,
    peers: &[(u64, String)],
    metrics: &PeerMetrics,
) -> fmt::Result {
    let peers: Vec<_> = peers
        .iter()
        .map(|(node_id, name)| (("peer", name.as_str()), metrics.of(*node_id)))
        .collect();
    let ended = peers.iter().flat_map(|(peer, calls)| {
        calls.outcomes().map(|(outcome, count)| ([*peer, ("outcome", outcome)], count))
    });
    page.counters(
        "stampede_raft_peer_calls",
        "Calls to a peer, counting each stream message, by outcome: answered; refused or \
         unreachable (no effect); no_answer",
        ended,
    )?;
    page.latencies_of(
        "stampede_raft_replication_duration_seconds",
        "Leader only: time from sending entries to a peer until they were durable there",
        peers.iter().map(|(peer, calls)| ([*peer], &calls.synced)),
    )
}

pub(super) fn encode_timing(
    page: &mut Page<'_>,
    peers: &[(u64, String)],
    findings: &Findings,
) -> fmt::Result {
    let round_trip =
        |node_id| findings.round_trips.get(node_id).copied().unwrap_or_default().as_secs_f64();
    page.gauges(
        "stampede_raft_peer_round_trip_seconds",
        "Median round trip of the recent probes of a peer; 0 if too few were answered",
        peers.iter().map(|(node_id, name)| ([("peer", name.as_str())], round_trip(node_id))),
    )?;
    page.gauge(
        "stampede_raft_timing_usage_ratio",
        "Measured round trip and sync time, as a share of what the Raft timing (raft.profile) \
         allows; above 1 it is too short",
        findings.timing_usage,
    )
}
