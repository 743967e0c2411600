//! Drain state of this node.

use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Debug, Default)]
pub(crate) struct DrainState {
    /// Stays set until the operator undoes the drain or the process exits.
    pub(crate) is_drained: AtomicBool,
    /// Set by a drill. The flag is separate, so that a drill cannot undo an operator's drain.
    pub(crate) is_drained_by_drill: AtomicBool,
    pub(crate) is_stopping: AtomicBool,
}

impl DrainState {
    pub(crate) fn is_local_draining(&self) -> bool {
        [&self.is_drained, &self.is_drained_by_drill, &self.is_stopping]
            .iter()
            .any(|flag| flag.load(Ordering::Relaxed))
    }
}
