//! A node's part in the replay of its log. `raft::replay` says why that runs in the background.

use std::io;
use std::time::Duration;

use openraft::AsyncRuntime;
use openraft::type_config::TypeConfigExt;
use stampede_storage::{LedgerStore, LogStore};

use super::Node;
use crate::api::{ReadError, RetryReason};
use crate::peer_link::{PeerLink, Peers};
use crate::repair::inspect::inspect_all;
use crate::types::TypeConfig;

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    /// Runs the replay, if there is one, and allows elections after it.
    pub(super) fn spawn_replay(
        &self,
        replaying: impl Future<Output = io::Result<()>> + Send + 'static,
    ) {
        let node = self.clone();
        let replay = async move {
            let replayed = replaying.await;
            node.inner.replay.finish();
            // On an error, the state machine has already recorded the cause, so only stop Raft.
            if replayed.is_err() || !node.replayed().await {
                return drop(node.inner.raft.shutdown().await);
            }
            node.inner.gate.started().await;
            // Compare histories with the peers again. The comparison at the start did not cover the
            // entries that were replayed since.
            let _in_time = TypeConfig::<RT>::timeout(
                node.inner.settings.election_timeout_max,
                inspect_all(&node),
            )
            .await;
            node.allow_elections();
        };
        if self.is_replaying() {
            drop(TypeConfig::<RT>::spawn(replay));
        }
    }

    pub fn is_replaying(&self) -> bool {
        self.inner.replay.is_running()
    }

    /// Waits until the ledger has every entry that this node knew to be committed at its start.
    /// Returns false if the node has failed or stopped before that.
    pub async fn replayed(&self) -> bool {
        self.inner.replay.completes(&self.inner.ledger).await
    }

    /// Waits until the replay has ended. Even a stale read must not return older data than this
    /// node returned before its restart.
    pub(super) async fn wait_for_replay(&self, within: Duration) -> Result<(), ReadError> {
        if self.is_replaying() && TypeConfig::<RT>::timeout(within, self.replayed()).await.is_err()
        {
            return Err(ReadError::Retry {
                leader: self.other_leader(),
                reason: RetryReason::NotInTime,
            });
        }
        self.replayed()
            .await
            .then_some(())
            .ok_or_else(|| ReadError::Stopped("the replay of the log has stopped".into()))
    }
}
