//! Operator commands: cluster initialisation, leadership transfer, snapshots and log export.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{InitializeError, RaftError};
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use openraft::{AsyncRuntime, ServerState};
use stampede_storage::proto::MemberNode;
use stampede_storage::{CommittedEntry, LedgerStore, LogStore};

use super::Node;
use crate::api::{ExportError, InitError, MemberStatus, NodeStatus, SnapshotError, TransferError};
use crate::health::leadership::{Leadership, last_ack};
use crate::limits;
use crate::peer_link::{PeerLink, Peers};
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
            RaftError::APIError(error @ InitializeError::NotInMembers(_)) => {
                InitError::Members(error.to_string())
            }
            RaftError::Fatal(fatal) => InitError::Stopped(fatal.to_string()),
        })
    }

    pub(crate) fn leadership(&self) -> Leadership<RT> {
        Leadership::new(self.inner.raft.server_metrics())
    }

    /// Transfers leadership to `to`, or to the most up-to-date voter. Returns the new leader once
    /// it has taken over, or at once if `to` is this node and it leads.
    ///
    /// # Errors
    /// See [`TransferError`].
    pub async fn transfer_leader(
        &self,
        to: Option<u64>,
        within: Duration,
    ) -> Result<u64, TransferError> {
        let me = self.inner.settings.node_id;
        let deadline = TypeConfig::<RT>::now() + within;
        let leadership = self.leadership();
        let Some(term) = leadership.my_term() else {
            return Err(TransferError::NotLeader { leader: leadership.leader() });
        };
        if to == Some(me) {
            return Ok(me);
        }
        let target = self.wait_for_caught_up_voter(to, deadline).await?;
        self.transfer_to(target, term, deadline).await
    }

    /// On the leader of `term`: starts a transfer, and returns the new leader.
    pub(super) async fn transfer_to(
        &self,
        target: u64,
        term: u64,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> Result<u64, TransferError> {
        let me = self.inner.settings.node_id;
        let stopped = |fatal: openraft::errors::Fatal<TypeConfig<RT>>| {
            TransferError::Stopped(fatal.to_string())
        };
        self.inner.raft.trigger().transfer_leader(target).await.map_err(stopped)?;
        tracing::info!(event = "hand_over_begun", term, to = target, "leadership transfer started");
        // From here on this node rejects writes and sends no heartbeats, and openraft cannot undo
        // that within the term. Normally the target wins an election. If it does not, the
        // followers' leases expire and they elect a leader, possibly this node again. The
        // simulation test `lost_transfer_stalls_no_longer_than_a_dead_leader` bounds the pause.
        loop {
            let leadership = self.leadership();
            match leadership.current() {
                Some((leader, _)) if leader != me => return Ok(leader),
                Some((_, new_term)) if new_term > term => return Err(TransferError::Deadline),
                current => {
                    let changed =
                        leadership.wait_for_other_leader(current.map(|(leader, _)| leader));
                    let until = deadline.min(TypeConfig::<RT>::now() + limits::RAFT_POLL_INTERVAL);
                    if let Ok(false) = TypeConfig::<RT>::timeout_at(until, changed).await {
                        return Err(TransferError::Stopped("consensus has stopped".into()));
                    }
                }
            }
            if TypeConfig::<RT>::now() >= deadline {
                return Err(TransferError::Deadline);
            }
        }
    }

    /// Waits until `to`, or any other voter, is nearly caught up. A transfer to a lagging node
    /// would stall all writes.
    async fn wait_for_caught_up_voter(
        &self,
        to: Option<u64>,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> Result<u64, TransferError> {
        loop {
            let status = self.status();
            if !status.leads() {
                return Err(TransferError::NotLeader { leader: status.leader });
            }
            let is_eligible =
                |member: &MemberStatus| member.voter && member.ledger_differs.is_none();
            if let Some(to) = to
                && !status.members.iter().any(|member| member.node_id == to && is_eligible(member))
            {
                return Err(TransferError::NotEligible(to));
            }
            if let Some(to) = self
                .pick_transfer_target(&status, |member| to.is_none_or(|to| member.node_id == to))
            {
                return Ok(to);
            }
            if TypeConfig::<RT>::now() >= deadline {
                return Err(TransferError::Deadline);
            }
            TypeConfig::<RT>::sleep(limits::RAFT_POLL_INTERVAL).await;
        }
    }

    /// On the leader: picks the best transfer target among the other voters. The target must
    /// satisfy `is_wanted`, be nearly caught up, and be reachable. The last check is needed because
    /// even a dead node is caught up in an idle cluster.
    pub(crate) fn pick_transfer_target(
        &self,
        status: &NodeStatus,
        is_wanted: impl Fn(&MemberStatus) -> bool,
    ) -> Option<u64> {
        let last = status.last_log_index.unwrap_or(0);
        let can_lead = |member: &&MemberStatus| {
            let is_near = member.matched.is_some_and(|matched| {
                last.saturating_sub(matched) <= limits::TRANSFER_LAG_ENTRIES_MAX
            });
            member.voter
                && member.node_id != status.node_id
                && member.heard == Some(true)
                && member.ledger_differs.is_none()
                && is_near
        };
        let answered = |member: &MemberStatus| {
            last_ack(&self.inner.raft.metrics().borrow_watched(), member.node_id)
        };
        let wanted = status.members.iter().filter(can_lead).filter(|member| is_wanted(member));
        wanted
            .max_by_key(|member| {
                (Reverse(self.handicap(member.node_id)), member.matched, answered(member))
            })
            .map(|member| member.node_id)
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
