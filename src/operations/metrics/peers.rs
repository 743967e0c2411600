//! Metrics of the peer watch's findings.

use stampede_base::metrics::publish::Page;

use crate::peer_watch::Findings;

pub(super) fn publish_timing(page: &mut Page, peers: &[(u64, String)], findings: &Findings) {
    let round_trip =
        |node_id| findings.round_trips.get(node_id).copied().unwrap_or_default().as_secs_f64();
    page.gauges(
        "stampede_raft_peer_round_trip_seconds",
        "Median round trip of the recent probes of a peer; 0 if too few were answered",
        peers.iter().map(|(node_id, name)| ([("peer", name.as_str())], round_trip(node_id))),
    );
    page.gauge(
        "stampede_raft_timing_usage_ratio",
        "Measured round trip and sync time, as a share of what the Raft timing (raft.profile) \
         allows; above 1 it is too short",
        findings.timing_usage,
    );
}
