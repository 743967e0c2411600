//! Replay of the committed log at a start, in the background.
//!
//! A crash loses the entries that were only in the ledger's write buffers. openraft would apply
//! those entries again before it handles any message, and meanwhile the node would be missing from
//! every quorum. So the state machine skips them at first, and applies them once Raft runs. Until
//! the replay ends, the state machine's other work waits. The node votes and appends, but neither
//! campaigns nor serves a read.

use stampede_storage::{LedgerState as _, LedgerStore};
use tokio::sync::Semaphore;

pub(crate) struct Replay {
    /// The index after the last entry to replay, or 0.
    pub(super) end: u64,
    /// Closed once the replay has ended.
    running: Semaphore,
}

impl Replay {
    /// A replay of the entries before `end`.
    pub(crate) fn until(end: u64) -> Self {
        let replay = Self { end, running: Semaphore::new(0) };
        if end == 0 {
            replay.finish();
        }
        replay
    }

    pub(crate) fn is_running(&self) -> bool {
        !self.running.is_closed()
    }

    /// Waits until the replay has ended. Returns false if a failure or a stop has cut it short.
    pub(crate) async fn completes(&self, ledger: &impl LedgerStore) -> bool {
        // There are no permits, so this returns only when the semaphore is closed.
        let _closed = self.running.acquire().await;
        self.end == 0
            || ledger.view().meta().applied.is_some_and(|applied| applied.index + 1 >= self.end)
    }

    pub(crate) fn finish(&self) {
        self.running.close();
    }
}
