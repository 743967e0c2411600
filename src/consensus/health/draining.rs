//! Drain state of this node and, as last reported, of its peers.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

#[derive(Debug, Default)]
pub(crate) struct DrainState {
    /// Stays set until the operator undoes the drain or the process exits.
    pub(crate) is_drained: AtomicBool,
    /// Set by a drill. The flag is separate, so that a drill cannot undo an operator's drain.
    pub(crate) is_drained_by_drill: AtomicBool,
    pub(crate) is_stopping: AtomicBool,
    /// The state that each peer reported in its last response.
    peers: Mutex<BTreeMap<u64, bool>>,
}

impl DrainState {
    pub(crate) fn is_local_draining(&self) -> bool {
        [&self.is_drained, &self.is_drained_by_drill, &self.is_stopping]
            .iter()
            .any(|flag| flag.load(Ordering::Relaxed))
    }

    pub(crate) fn record_peer(&self, peer: u64, is_draining: bool) {
        self.peers.lock().insert(peer, is_draining);
    }

    pub(crate) fn is_peer_draining(&self, peer: u64) -> bool {
        self.peers.lock().get(&peer) == Some(&true)
    }
}
