//! Metrics of the peer watch's findings.

use std::collections::BTreeMap;

use stampede_base::metrics::publish::Page;
use stampede_config::gateway_secrets::SecretFile;
use strum::IntoEnumIterator;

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

pub(super) fn publish_secrets(page: &mut Page, findings: &Findings) {
    let mut by_gateway = BTreeMap::<String, bool>::new();
    for file in SecretFile::iter() {
        let differs = findings.secret_differences.iter().any(|difference| difference.file == file);
        *by_gateway.entry(file.gateway().to_lowercase()).or_default() |= differs;
    }
    page.gauges(
        "stampede_gateway_secrets_differ",
        "1 if this node and the members that respond do not all hold the same secrets for the \
         gateway; `stampede health` names the nodes",
        by_gateway.iter().map(|(gateway, differs)| ([("gateway", gateway.as_str())], *differs)),
    );
}
