//! The backup target's part in repairs. `backup::leases` does the reading and writing.
//!
//! The target helps in two ways. Its heartbeat can end a repair while a member is absent
//! (`repair::in_step`). And once a majority of the voters has been in repair, only the target can
//! show that they have not all gone back in time. Every node then *doubts the history*, and
//! proposes nothing until it, or its leader, has compared that history with the target.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use parking_lot::MutexGuard;
use stampede_storage::proto::RepairCause;
use stampede_storage::{LogStore as _, StorageError};

use super::Repairer;
use super::in_step::{InStep, Progress, Tracker};
use crate::limits;
use crate::membership::plan::MemberError;
use crate::proto::{HeartbeatState, InspectRequest, NodeState};
use crate::types::{ConfigOf, NodeTypes};

impl<T: NodeTypes> Repairer<T> {
    /// Returns the contents of the next heartbeat. Only a leader in contact with a majority may
    /// write one, because a deposed leader would replace its successor's with outdated contents.
    pub fn voters_in_step(&self) -> Option<InStep> {
        let term = self.replica.leader_term()?;
        let voters = self.tracker()?.voters().clone();
        let entries = voters.into_iter().map(|node_id| (node_id, self.entries_of(node_id)));
        Some(InStep {
            term,
            written_at_ms: self.replica.time.local_ms(),
            entries: entries.collect(),
        })
    }

    /// Whether this node should write a heartbeat now, for example because a voter has fallen
    /// behind.
    pub fn is_heartbeat_due(&self) -> bool {
        self.own_heartbeat().is_some_and(|(state, _)| state != HeartbeatState::Current)
    }

    /// Records that the target has `written`, and that the next heartbeat is due in `valid_for`.
    pub fn record_heartbeat(&self, written: &InStep, valid_for: Duration) {
        self.in_step.lock().record_write(written, self.replica.uptime() + valid_for);
    }

    /// Returns the number of a request if a repair waits for the heartbeat. Read the heartbeat
    /// after this call, and pass both to [`Self::offer_heartbeat`].
    pub fn wanted_heartbeat(&self) -> Option<u64> {
        let read = self.heartbeat_read.lock();
        read.is_wanted.then_some(read.number)
    }

    pub fn offer_heartbeat(&self, request: u64, found: Option<InStep>) {
        let mut read = self.heartbeat_read.lock();
        if read.number == request {
            read.found = found;
        }
    }

    /// Ends the doubt about the history. The history guard then releases the proposals.
    ///
    /// # Errors
    /// The node's storage has failed.
    pub async fn trust_history(&self) -> Result<(), MemberError> {
        let saved = self.save_doubt(false).await;
        saved.map_err(|error| MemberError::Stopped(self.replica.stop_for(error).to_string()))
    }

    pub(super) async fn doubt_history(&self) -> Result<(), StorageError> {
        if self.has_target() {
            self.save_doubt(true).await?;
            self.replica.hold_proposals(true);
        }
        Ok(())
    }

    async fn save_doubt(&self, is_doubted: bool) -> Result<(), StorageError> {
        if self.replica.doubts_history() == is_doubted {
            return Ok(());
        }
        let store = self.replica.log.store();
        store.update_integrity(move |record| record.is_history_doubted = is_doubted).await
    }

    fn has_target(&self) -> bool {
        self.replica.log.store().repair_policy().has_target
    }

    fn entries_of(&self, node_id: u64) -> u64 {
        self.replica.gate.member_record(node_id).map_or(0, |record| record.entries)
    }

    /// Updates and returns the tracker, if this node leads a majority.
    fn tracker(&self) -> Option<MutexGuard<'_, Tracker>> {
        let term = self
            .replica
            .leader_term()
            .filter(|_| self.has_target() && self.health.hears_a_majority())?;
        let voter_sets = self.voter_sets();
        let progress = {
            let metrics = self.replica.raft.metrics();
            let metrics = metrics.borrow_watched();
            let within = self.replica.settings.election_timeout_max;
            let voters = voter_sets.iter().flatten().copied();
            let heard = voters.filter(|voter| {
                *voter == metrics.id || self.health.hears(&metrics, *voter, within)
            });
            let entries = heard.map(|voter| (voter, self.entries_of(voter))).collect();
            let committed_entries = metrics.local_committed.map_or(0, |at| at.index + 1);
            Progress { term, committed_entries, entries, voter_sets }
        };

        let mut tracker = self.in_step.lock();
        tracker.update(&progress, self.replica.uptime());
        Some(tracker)
    }

    /// On the leader: returns the state of its heartbeat, and the time in it.
    pub(super) fn own_heartbeat(&self) -> Option<(HeartbeatState, u64)> {
        let tracker = self.tracker()?;
        Some((tracker.state(self.replica.uptime()), tracker.written_at_ms))
    }

    /// Returns the value of [`NodeState::heartbeat_ms`]. Evidence of a loss outranks a heartbeat.
    pub(super) fn heartbeat_ms(&self) -> u64 {
        let gate = &self.replica.gate;
        let store = self.replica.log.store();
        let is_harmless = |cause| matches!(cause, RepairCause::Restart | RepairCause::TornWrite);
        let may_be_intact = gate.current_repair().is_none_or(|repair| {
            is_harmless(repair.cause)
                && gate.old_copy().is_none()
                && !store.repair_policy().distrust_restarts
        });
        if may_be_intact { store.integrity().heartbeat_ms } else { 0 }
    }

    /// Stores what the leader says about its heartbeat, and takes over its trust in the history.
    /// Runs until the node stops.
    pub(crate) async fn follow_target_state(self: Arc<Self>) {
        while self.has_target() && self.replica.is_running() {
            if let Some(leader) = self.state_of_leader().await
                && let Err(error) = self.save_target_state(&leader).await
            {
                self.replica.stop_for(error);
                return;
            }
            ConfigOf::<T>::sleep(limits::TARGET_STATE_INTERVAL).await;
        }
    }

    async fn state_of_leader(&self) -> Option<NodeState> {
        let cluster = &self.replica.cluster;
        let leader = cluster.leader().filter(|_| self.health.hears_leader())?;
        let state = if cluster.is_me(leader) {
            self.node_state()
        } else {
            let member = cluster.member(leader)?;
            self.inspect(leader, &member, InspectRequest::default()).await?.state?
        };
        state.leads.then_some(state)
    }

    async fn save_target_state(&self, leader: &NodeState) -> Result<(), StorageError> {
        if !leader.doubts_history && leader.nonce != self.replica.gate.run.nonce {
            self.save_doubt(false).await?;
        }

        let written_ms = match leader.heartbeat() {
            HeartbeatState::Current => leader.written_heartbeat_ms,
            HeartbeatState::Due => return Ok(()),
            HeartbeatState::Overdue => 0,
        };
        let store = self.replica.log.store();
        if store.integrity().heartbeat_ms.abs_diff(written_ms) < limits::HEARTBEAT_SAVE_AFTER_MS {
            return Ok(());
        }
        store.update_integrity(move |record| record.heartbeat_ms = written_ms).await
    }
}
