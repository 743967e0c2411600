//! Peer RPC metrics: outcomes of calls, and replication latency.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use stampede_base::metrics::publish::Page;
use stampede_base::metrics::{Counter, Latencies};
use stampede_consensus::LinkError;

/// Metrics of every peer that this node has called.
#[derive(Debug, Default)]
pub struct PeerMetrics(Mutex<BTreeMap<u64, Arc<PeerCalls>>>);

impl PeerMetrics {
    #[must_use]
    pub fn of(&self, node_id: u64) -> Arc<PeerCalls> {
        self.0.lock().entry(node_id).or_default().clone()
    }
}

/// Metrics of one peer. Each message of a stream counts as a call.
#[derive(Debug, Default)]
pub struct PeerCalls {
    answered: Counter,
    refused: Counter,
    unreachable: Counter,
    no_answer: Counter,
    /// Time from sending entries until the peer reported them durable.
    pub synced: Latencies,
}

impl PeerCalls {
    /// Counts a finished call.
    pub(super) fn count<T>(&self, ended: Result<T, LinkError>) -> Result<T, LinkError> {
        let outcome = match &ended {
            Ok(_) => &self.answered,
            Err(LinkError::Refused(_)) => &self.refused,
            Err(LinkError::Unreachable(_)) => &self.unreachable,
            Err(LinkError::NoAnswer(_)) => &self.no_answer,
        };
        outcome.add(1);
        ended
    }

    /// Returns the counts by outcome, named after the variants of [`LinkError`].
    #[must_use]
    pub fn outcomes(&self) -> [(&'static str, u64); 4] {
        [
            ("answered", self.answered.get()),
            ("refused", self.refused.get()),
            ("unreachable", self.unreachable.get()),
            ("no_answer", self.no_answer.get()),
        ]
    }
}

/// Publishes the metrics of `peers`, each of which is an id with its label.
pub fn publish_calls(page: &mut Page, peers: &[(u64, String)], metrics: &PeerMetrics) {
    let peers: Vec<_> = peers
        .iter()
        .map(|(node_id, name)| (("peer", name.as_str()), metrics.of(*node_id)))
        .collect();
    let ended = peers.iter().flat_map(|(peer, calls)| {
        calls.outcomes().map(|(outcome, count)| ([*peer, ("outcome", outcome)], count))
    });
    page.counters(
        "stampede_raft_peer_calls_total",
        "Calls to a peer, counting each stream message, by outcome: answered; refused or \
         unreachable (no effect); no_answer",
        ended,
    );
    page.latencies_of(
        "stampede_raft_replication_duration_seconds",
        "Leader only: time from sending entries to a peer until they were durable there",
        peers.iter().map(|(peer, calls)| ([*peer], &calls.synced)),
    );
}
