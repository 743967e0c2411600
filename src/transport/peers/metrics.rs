//! How calls to other nodes end, and how long each takes to have entries on its disk.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::consensus::LinkError;
use crate::counters::{Counter, Latencies};

/// Of all peers that were ever called.
#[derive(Debug, Default)]
pub struct PeerFigures(Mutex<BTreeMap<u64, Arc<PeerCalls>>>);

impl PeerFigures {
    #[must_use]
    pub fn of(&self, node_id: u64) -> Arc<PeerCalls> {
        self.0.lock().entry(node_id).or_default().clone()
    }
}

/// Of one peer. Each message of a stream counts as a call.
#[derive(Debug, Default)]
pub struct PeerCalls {
    answered: Counter,
    refused: Counter,
    unreachable: Counter,
    no_answer: Counter,
    /// From when entries were sent until the peer said that they are on its disk.
    pub synced: Latencies,
}

impl PeerCalls {
    /// Counts a call that has ended.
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

    /// By the names of [`LinkError`].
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
