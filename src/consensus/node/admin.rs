//! Operator commands: cluster initialisation, snapshots and log export.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{InitializeError, RaftError};
use openraft::type_config::TypeConfigExt;
use openraft::{AsyncRuntime, ServerState};
use stampede_storage::proto::MemberNode;
use stampede_storage::{CommittedEntry, LedgerStore, LogStore};

use super::Node;
use crate::api::{ExportError, InitError, SnapshotError};
use crate::limits;
use crate::peer_link::{PeerLink, Peers};
use crate::raft::leader_view::Leadership;
use crate::raft::state_machine::committed_entry;
use crate::types::{Member, TypeConfig};

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    /// Initialises a cluster of `members`, which must include this node. Call it once, on one node.
    /// A restored node has its members already ([`Self::restored_members`]), and ignores these.
    ///
    /// # Errors
    /// See [`InitError`].
    pub async fn initialize(&self, members: Vec<MemberNode>) -> Result<(), InitError> {
        if self.restored_members().is_some() {
            return self.start_restored_cluster().await;
        }
        if self.has_lost_data() {
            return Err(InitError::AlreadyInitialized);
        }
        let mut voters = BTreeMap::new();
        for member in members {
            let node_id = member.node_id;
            let member =
                Member { peer_address: member.peer_address, client_address: member.client_address };
            if node_id == 0 || voters.insert(node_id, member).is_some() {
                return Err(InitError::Members(format!(
                    "node id {node_id} is invalid or listed twice"
                )));
            }
        }
        self.inner.raft.initialize(voters).await.map_err(|error| match error {
            RaftError::APIError(InitializeError::NotAllowed(_)) => InitError::AlreadyInitialized,
            RaftError::APIError(error) => InitError::Members(error.to_string()),
            RaftError::Fatal(fatal) => InitError::Stopped(fatal.to_string()),
        })
    }

    pub(crate) fn leadership(&self) -> Leadership<RT> {
        self.inner.leadership.clone()
    }

    /// Builds a snapshot of the currently applied state and returns its log index.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub async fn trigger_snapshot(&self, within: Duration) -> Result<u64, SnapshotError> {
        let deadline = TypeConfig::<RT>::now() + within;
        let Some(applied) = self.inner.ledger.meta().applied else {
            return Err(SnapshotError::NothingApplied);
        };
        loop {
            if let Some(snapshot) = self.status().snapshot
                && snapshot.index >= applied.index
            {
                return Ok(snapshot.index);
            }
            // Trigger repeatedly: openraft ignores the trigger while it builds another snapshot.
            self.inner
                .raft
                .trigger()
                .snapshot()
                .await
                .map_err(|fatal| SnapshotError::Stopped(fatal.to_string()))?;
            let mut changes = self.status_changes();
            let until = deadline.min(TypeConfig::<RT>::now() + limits::SNAPSHOT_TRIGGER_INTERVAL);
            while let Ok(true) = TypeConfig::<RT>::timeout_at(until, changes.changed()).await {
                if self.status().snapshot.is_some_and(|snapshot| snapshot.index >= applied.index) {
                    break;
                }
            }
            if TypeConfig::<RT>::now() >= deadline {
                return Err(SnapshotError::Deadline);
            }
            if self.inner.raft.metrics().borrow_watched().state == ServerState::Shutdown {
                return Err(SnapshotError::Stopped("consensus has stopped".into()));
            }
        }
    }

    /// Returns up to `max` applied entries starting at `from_index`; none if that entry is not
    /// applied yet.
    ///
    /// # Errors
    /// The log was purged past `from_index`, or cannot be read.
    pub async fn export_log(
        &self,
        from_index: u64,
        max: usize,
    ) -> Result<Vec<CommittedEntry>, ExportError> {
        let applied_end = self.inner.ledger.meta().applied.map_or(0, |applied| applied.index + 1);
        let end = applied_end.min(from_index.saturating_add(max as u64));
        let mut exported = Vec::new();
        let mut next = from_index;
        while next < end {
            let first_index = self.inner.log.first_index();
            if next < first_index {
                return Err(ExportError::Purged { first_index });
            }
            let entries = match self.inner.log.read_some(next..end, limits::APPEND_BYTES_MAX).await
            {
                Ok(entries) => entries,
                // The entries were purged during the read.
                Err(_) if next < self.inner.log.first_index() => continue,
                Err(error) => return Err(error.into()),
            };
            if entries.is_empty() {
                break;
            }
            for entry in entries {
                next = entry.log_id.index + 1;
                exported.push(committed_entry(entry)?);
            }
        }
        Ok(exported)
    }
}
