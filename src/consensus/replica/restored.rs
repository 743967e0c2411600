//! First start on a restored ledger.
//!
//! A restore writes one node's data directory, with the new cluster's members and a vote for no
//! node. The other members start empty. The restored node holds no election until `init` has bound
//! all members to the cluster, because an empty node cannot safely be bound once there is a leader.
//! The restored node then wins its first election, and sends them its snapshot.

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use stampede_storage::LedgerStore as _;
use stampede_storage::offline::is_restore_vote;
use stampede_storage::proto::MemberNode;

use super::Replica;
use crate::api::InitError;
use crate::limits;
use crate::types::{ConfigOf, NodeTypes, Vote, wire};

/// Whether this is still the vote that a restore wrote.
pub(crate) fn awaits_init(vote: &Vote) -> bool {
    is_restore_vote(wire::vote_to_wire(vote))
}

impl<T: NodeTypes> Replica<T> {
    /// The members that the restore recorded, if this node holds a restored ledger and still waits
    /// for [`Node::initialize`](crate::Node::initialize).
    #[must_use]
    pub fn restored_members(&self) -> Option<Vec<MemberNode>> {
        if !awaits_init(&self.raft.metrics().borrow_watched().vote) {
            return None;
        }
        Some(self.ledger.meta().membership?.membership?.nodes)
    }

    /// Starts the first election, and returns once this node has voted for itself.
    pub(crate) async fn start_restored_cluster(&self) -> Result<(), InitError> {
        self.raft.runtime_config().elect(true);
        self.raft
            .trigger()
            .elect(false)
            .await
            .map_err(|fatal| InitError::Stopped(fatal.to_string()))?;
        while self.restored_members().is_some() {
            if let Err(fatal) = &self.raft.metrics().borrow_watched().running_state {
                return Err(InitError::Stopped(fatal.to_string()));
            }
            ConfigOf::<T>::sleep(limits::RAFT_POLL_INTERVAL).await;
        }
        Ok(())
    }
}
