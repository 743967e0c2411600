//! Holds that keep log entries from being purged while a node catches up by snapshot.
//!
//! Without a hold, the entries after a snapshot could be purged during its transfer, and the node
//! would be sent one snapshot after another for as long as the load lasts. A hold ends when the
//! transfer fails, or when the node has caught up, stalls or needs too much log.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use openraft::{AsyncRuntime, Instant as _};
use parking_lot::Mutex;

use crate::limits;
use crate::types::TypeConfig;

pub(crate) struct CatchUps<RT: AsyncRuntime>(Mutex<BTreeMap<u64, Hold<RT>>>);

struct Hold<RT: AsyncRuntime> {
    /// The first entry that the node needs.
    needed: u64,
    /// Tells whether the snapshot is still being sent: only then can this reference be upgraded.
    transfer: Weak<()>,
    progressed_at: InstantOf<TypeConfig<RT>>,
}

impl<RT: AsyncRuntime> CatchUps<RT> {
    pub(crate) fn new() -> Self {
        Self(Mutex::default())
    }

    /// Keeps the entries from index `needed` on for this node, and runs `transfer`. The hold
    /// outlasts a successful transfer, because the node must then receive those entries.
    pub(crate) async fn hold<T, E>(
        &self,
        node_id: u64,
        needed: u64,
        transfer: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let running = Arc::new(());
        let hold = Hold {
            needed,
            transfer: Arc::downgrade(&running),
            progressed_at: TypeConfig::<RT>::now(),
        };
        self.0.lock().insert(node_id, hold);
        // On a failure, remove only this transfer's hold. A later transfer to the same node may
        // have replaced it by now.
        transfer.await.inspect_err(|_| {
            self.0.lock().retain(|_, hold| hold.transfer.as_ptr() != Arc::as_ptr(&running))
        })
    }

    /// Updates the holds, and returns the oldest log index that any hold still needs.
    ///
    /// A hold that needs an entry before `oldest_allowed` is dropped. `matched_end` returns the
    /// index after a node's last replicated entry, or `None` if this node does not replicate to it.
    pub(crate) fn advance(
        &self,
        oldest_allowed: u64,
        applied_end: u64,
        matched_end: impl Fn(u64) -> Option<u64>,
    ) -> Option<u64> {
        let mut holds = self.0.lock();
        holds.retain(|node_id, hold| {
            let matched_end = matched_end(*node_id);
            let is_sending = hold.transfer.strong_count() > 0;
            if is_sending || matched_end > Some(hold.needed) {
                hold.needed = hold.needed.max(matched_end.unwrap_or(0));
                hold.progressed_at = TypeConfig::<RT>::now();
            }
            if hold.needed < oldest_allowed {
                tracing::warn!(
                    event = "catch_up_outrun",
                    to = node_id,
                    "the log has outgrown a node that is catching up: raise \
                     raft.snapshot_max_rate or raft.log_kept_for_catch_up"
                );
                return false;
            }
            let is_behind = matched_end.is_some_and(|end| end < applied_end);
            is_sending || is_behind && hold.progressed_at.elapsed() < limits::SNAPSHOT_STALL_TIMEOUT
        });
        holds.values().map(|hold| hold.needed).min()
    }
}
