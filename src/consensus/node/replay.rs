//! A node's part in the replay of its log. `raft::replay` says why that runs in the background.

use std::io;
use std::time::Duration;

use openraft::type_config::TypeConfigExt;

use super::Node;
use crate::api::{ReadError, RetryReason};
use crate::types::{ConfigOf, NodeTypes};

impl<T: NodeTypes> Node<T> {
    /// Runs the replay, if there is one, and allows elections after it.
    pub(super) fn spawn_replay(
        &self,
        replaying: impl Future<Output = io::Result<()>> + Send + 'static,
    ) {
        let node = self.clone();
        let replay = async move {
            let replayed = replaying.await;
            node.replica().replay.finish();
            // On an error, the state machine has already recorded the cause, so only stop Raft.
            if replayed.is_err() || !node.replica().replayed().await {
                return drop(node.replica().raft.shutdown().await);
            }
            node.replica().gate.started().await;
            // Compare histories with the peers again. The comparison at the start did not cover the
            // entries that were replayed since.
            node.repair().inspect_at_start().await;
            node.replica().allow_elections();
        };
        if self.replica().is_replaying() {
            drop(ConfigOf::<T>::spawn(replay));
        }
    }

    /// Waits until the replay has ended. Even a stale read must not return older data than this
    /// node returned before its restart.
    pub(super) async fn wait_for_replay(&self, within: Duration) -> Result<(), ReadError> {
        let replica = self.replica();
        if replica.is_replaying()
            && ConfigOf::<T>::timeout(within, replica.replayed()).await.is_err()
        {
            return Err(ReadError::Retry {
                leader: replica.other_leader(),
                reason: RetryReason::NotInTime,
            });
        }
        replica
            .replayed()
            .await
            .then_some(())
            .ok_or_else(|| ReadError::Stopped("the replay of the log has stopped".into()))
    }
}
