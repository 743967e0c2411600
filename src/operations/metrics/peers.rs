//! Metrics of the calls to each peer.

use std::fmt;

use super::page::Page;
use crate::transport::peers::PeerMetrics;

/// `peers` with their names as labels.
pub(super) fn encode(page: &mut Page<'_>, peers: &[(u64, String)], figures: &PeerMetrics) -> fmt::Result {
    let peers: Vec<_> = peers.iter().map(|(node_id, name)| (("peer", name.as_str()), figures.of(*node_id))).collect();
    let ended =
        peers.iter().flat_map(|(peer, calls)| calls.outcomes().map(|(outcome, count)| ([*peer, ("outcome", outcome)], count)));
    page.counters(
        "stampede_raft_peer_calls",
        "Calls to a peer, counting each stream message, by outcome: answered; refused or unreachable (no effect); no_answer",
        ended,
    )?;
    page.latencies_of(
        "stampede_raft_replication_duration_seconds",
        "Leader only: time from sending entries to a peer until they were durable there",
        peers.iter().map(|(peer, calls)| ([*peer], &calls.synced)),
    )
}
