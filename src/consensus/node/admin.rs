//! Operator commands: cluster initialisation, changes of members, snapshots and log export.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{InitializeError, RaftError};
use openraft::type_config::TypeConfigExt;
use stampede_storage::proto::MemberNode;
use stampede_storage::{CommittedEntry, LedgerStore as _};

use super::Node;
use crate::api::{ExportError, InitError, SnapshotError};
use crate::limits;
use crate::membership::plan::{MemberChange, MemberError, MemberPlan};
use crate::raft::state_machine::committed_entry;
use crate::types::{ConfigOf, Member, NodeTypes};

impl<T: NodeTypes> Node<T> {
    /// Initialises a cluster of `members`, which must include this node. Call it once, on one node.
    /// A restored node [has its members](crate::Replica::restored_members), and ignores these.
    ///
    /// # Errors
    /// See [`InitError`].
    pub async fn initialize(&self, members: Vec<MemberNode>) -> Result<(), InitError> {
        if self.replica().restored_members().is_some() {
            return self.replica().start_restored_cluster().await;
        }
        if self.replica().has_lost_data() {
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
        self.replica().raft.initialize(voters).await.map_err(|error| match error {
            RaftError::APIError(InitializeError::NotAllowed(_)) => InitError::AlreadyInitialized,
            RaftError::APIError(error) => InitError::Members(error.to_string()),
            RaftError::Fatal(fatal) => InitError::Stopped(fatal.to_string()),
        })
    }

    /// On the leader: makes the change, unless it has already been made. With `dry_run`, only
    /// returns the plan. A change that has started completes even if the caller stops waiting.
    ///
    /// # Errors
    /// See [`MemberError`]. A leader that the change would remove first transfers leadership and
    /// returns [`MemberError::NotLeader`]; repeat the request on the new leader.
    pub async fn change_members(
        &self,
        change: MemberChange,
        dry_run: bool,
        within: Duration,
    ) -> Result<MemberPlan, MemberError> {
        let deadline = ConfigOf::<T>::now() + within;
        if change.promotes().is_some() && !self.health().divergence.has_compared() {
            self.repair().compare_digests().await;
        }
        self.membership().change(change, dry_run, deadline).await
    }

    /// Builds a snapshot of the currently applied state and returns its log index.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub async fn trigger_snapshot(&self, within: Duration) -> Result<u64, SnapshotError> {
        let deadline = ConfigOf::<T>::now() + within;
        let Some(applied) = self.ledger().meta().applied else {
            return Err(SnapshotError::NothingApplied);
        };
        loop {
            if let Some(snapshot) = self.status().snapshot
                && snapshot.index >= applied.index
            {
                return Ok(snapshot.index);
            }
            // Trigger repeatedly: openraft ignores the trigger while it builds another snapshot.
            self.replica()
                .raft
                .trigger()
                .snapshot()
                .await
                .map_err(|fatal| SnapshotError::Stopped(fatal.to_string()))?;
            let mut changes = self.status_changes();
            let until = deadline.min(ConfigOf::<T>::now() + limits::SNAPSHOT_TRIGGER_INTERVAL);
            while let Ok(true) = ConfigOf::<T>::timeout_at(until, changes.changed()).await {
                if self.status().snapshot.is_some_and(|snapshot| snapshot.index >= applied.index) {
                    break;
                }
            }
            if ConfigOf::<T>::now() >= deadline {
                return Err(SnapshotError::Deadline);
            }
            if self.replica().raft.metrics().borrow_watched().state == ServerState::Shutdown {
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
        let applied_end = self.ledger().meta().applied.map_or(0, |applied| applied.index + 1);
        let end = applied_end.min(from_index.saturating_add(max as u64));
        let mut exported = Vec::new();
        let mut next = from_index;
        while next < end {
            let first_index = self.replica().log.first_index();
            if next < first_index {
                return Err(ExportError::Purged { first_index });
            }
            let entries =
                match self.replica().log.read_some(next..end, limits::APPEND_BYTES_MAX).await {
                    Ok(entries) => entries,
                    // The entries were purged during the read.
                    Err(_) if next < self.replica().log.first_index() => continue,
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
