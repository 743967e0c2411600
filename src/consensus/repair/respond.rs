//! Handler of a peer's inspection.

use std::sync::atomic::Ordering;

use openraft::raft::VoteRequest;
use stampede_storage::{LedgerStore as _, LogStore as _};

use super::Repairer;
use super::report::RepairReport;
use crate::api::PeerError;
use crate::proto::{Floor, GivenUp, InspectRequest, InspectResponse, NodeState, RepairPhase};
use crate::replica::gate::Phase;
use crate::types::{NodeTypes, log_id, vote, wire};

impl<T: NodeTypes> Repairer<T> {
    /// A node responds in every state, so that the others can repair it or learn of a fork.
    pub async fn on_inspect(&self, request: InspectRequest) -> Result<InspectResponse, PeerError> {
        let gate = &self.replica.gate;
        gate.check_peer(request.node_id)?;
        if let Some(member) = request.give_up {
            gate.give_up(member);
        }
        // Read the fences before the node's state. The caller then knows that the fenced members
        // can no longer change the reported state.
        let given_up = GivenUp { node_ids: self.replica.log.store().integrity().given_up };
        // The errors can be ignored: on a fork or an old copy, these calls close the gate
        // themselves.
        let _forked = request.fork.map(|fork| gate.record_fork(fork));
        let _is_old_copy = gate.learn_member_records(&request.mark);
        if let Some(node_id) = request.chosen_ledger {
            self.health.divergence.choose(node_id);
        }
        if request.doubts_history {
            self.doubt_history().await.map_err(|error| self.replica.stop_for(error))?;
        }
        if gate.phase() != Phase::Trusted {
            if let Some(minimum_vote) = request.floor
                && minimum_vote.nonce == gate.run.nonce
            {
                self.accept_minimum_vote(minimum_vote).await?;
            }
            if request.history_lost && gate.set_history_lost() {
                tracing::error!(
                    event = "history_lost",
                    "no remaining member has all entries that may have been acknowledged, so the \
                     cluster stays down: see `stampede recover`"
                );
            }
        }
        let applied = self.replica.ledger.meta().applied.map(|applied| applied.index);
        let history = match request.history_index.min(applied) {
            Some(index) => self.history_point(None, index).await,
            None => None,
        };
        let may_discard = request.asks_to_discard
            && self.permit_rebuild(request.node_id, request.committed).await;
        // A node that is about to restart for a repair reports no state, so that the caller does
        // not count it as trusted.
        let state = gate.demanded_repair().is_none().then(|| self.node_state());
        Ok(InspectResponse {
            state,
            mark: gate.member_record(request.node_id),
            fork: gate.fork(),
            history,
            may_discard,
            given_up: Some(given_up),
        })
    }

    /// Makes Raft save a vote in the term of `minimum_vote`, and only then opens the gate. The node
    /// votes for itself without campaigning, so it can vote for no other candidate in that term.
    async fn accept_minimum_vote(&self, minimum_vote: Floor) -> Result<(), PeerError> {
        let position = minimum_vote
            .position
            .ok_or_else(|| PeerError::Refused("the minimum vote has no position".to_owned()))?;
        if self.replica.log.term() < minimum_vote.term {
            let mut own = VoteRequest::new(
                vote(minimum_vote.term, self.replica.id(), false),
                Some(log_id(u64::MAX, 0)),
            );
            // As in a transfer, Raft then grants the vote even while a leader's lease is running.
            own.leadership_transfer_from = self.replica.log.vote();
            self.replica
                .raft
                .vote(own)
                .await
                .map_err(|error| PeerError::Stopped(error.to_string()))?;
        }
        if self.replica.log.term() < minimum_vote.term {
            return Err(PeerError::Refused(
                "the term of the minimum vote is not saved yet".to_owned(),
            ));
        }
        self.replica.gate.start_catching_up(wire::log_id_of(&position));
        Ok(())
    }

    pub(super) fn node_state(&self) -> NodeState {
        let gate = &self.replica.gate;
        let log = &self.replica.log;
        let me = self.replica.id();
        let phase = match gate.phase() {
            Phase::Waiting => RepairPhase::Waiting,
            Phase::CatchingUp(_) => RepairPhase::CatchingUp,
            Phase::Trusted => RepairPhase::None,
        };
        let repair = gate.repair.as_ref().filter(|_| phase != RepairPhase::None);
        let (committed, last) = log.committed_and_last();
        let applied = self.replica.ledger.meta().applied.as_ref().map(wire::log_id_of);
        let last = last.max(applied).as_ref().map(wire::position);
        let terms =
            [log.term(), last.map_or(0, |last| last.term), repair.map_or(0, |repair| repair.term)];
        let acknowledged = gate.member_records().into_iter().map(|record| record.entries);
        let committed_here = committed.max(applied).map_or(0, |at| at.index + 1);
        let (heartbeat, written_heartbeat_ms) = self.own_heartbeat().unwrap_or_default();
        NodeState {
            nonce: gate.run.nonce,
            phase: phase.into(),
            term: terms.into_iter().fold(0, u64::max),
            leader_term: log
                .vote()
                .filter(|vote| vote.committed)
                .map_or(0, |vote| vote.leader_id.term),
            last,
            had_synced: repair.and_then(|repair| repair.synced),
            committed_entries: acknowledged.fold(committed_here, u64::max),
            is_voter: self.voter_sets().iter().any(|voters| voters.contains(&me)),
            leads: self.health.hears_a_majority(),
            is_rebuilding: gate.is_rebuilding(),
            doubts_history: self.replica.doubts_history(),
            heartbeat_ms: self.heartbeat_ms(),
            has_just_rebooted: gate.repair.is_some()
                && !self.has_had_leader.load(Ordering::Relaxed),
            written_heartbeat_ms,
            heartbeat: heartbeat.into(),
        }
    }

    /// Returns the state of this node's repairs. It reports a halt only once the halt is durable,
    /// because an operator may stop the node at once, and `recover` must then find the halt in the
    /// data directory.
    pub fn report(&self) -> RepairReport {
        let durable = self.replica.log.store().integrity();
        RepairReport {
            current: self.replica.gate.current_repair(),
            history: durable.repairs,
            fork: durable.fork,
            given_up: durable.given_up,
        }
    }
}
