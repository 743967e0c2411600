//! The gate in front of Raft: decides which messages a node may still act on.
//!
//! Every Raft RPC passes it, in both directions. It closes at once on evidence of an old copy or a
//! fork; `repair` then makes the evidence durable. It also fences the members that an operator
//! has given up.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use stampede_base::planted::{self, DiskBug};
use stampede_base::return_if_planted;
use stampede_storage::proto::{Fork, MemberMark, Repair, RepairCause};
use tokio::sync::Semaphore;

use crate::api::{CurrentRepair, PeerError};
use crate::types::LogId;

/// The identity of one run of a node, which lasts from a start until the process ends.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) node_id: u64,
    /// Random, so that it differs even between two runs on copies of one disk.
    pub(crate) nonce: u64,
    /// The node's recorded starts (`Integrity::starts`), of which the last is this run's. Empty if
    /// the store does not record starts.
    pub(crate) starts: Vec<u64>,
}

impl Run {
    pub(crate) fn start(&self) -> u64 {
        self.starts.last().copied().unwrap_or(0)
    }

    fn has_forgotten(&self, start: u64) -> bool {
        self.starts.first().is_some_and(|oldest| start > *oldest) && !self.starts.contains(&start)
    }
}

/// Tells whether this node's log or ledger reaches the given number of entries, counted from index
/// 0.
pub(crate) type HasEntries = Box<dyn Fn(u64) -> bool + Send + Sync>;

pub(crate) struct Gate {
    pub(crate) run: Run,
    /// The repair that this run began with. A run has at most one.
    pub(crate) repair: Option<Repair>,
    has_entries: HasEntries,
    /// Closed after the first inspection of the peers, which may show that this node has started
    /// from an old copy of its data.
    starting: Semaphore,
    state: Mutex<State>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Waiting,
    /// The node has received its minimum vote, and is catching up to that vote's log position. The
    /// term of the minimum vote is in the node's saved vote.
    CatchingUp(LogId),
    Trusted,
}

struct State {
    phase: Phase,
    records: BTreeMap<u64, MemberMark>,
    /// The highest term of a leader's message that was passed to Raft.
    leader_term: u64,
    /// A repair that needs a restart.
    next_repair: Option<(RepairCause, String)>,
    /// Evidence of an old copy that arrived while the node was already in repair because of a
    /// distrusted start.
    old_copy: Option<String>,
    fork: Option<Fork>,
    given_up: BTreeSet<u64>,
    waits_for: Vec<u64>,
    is_history_lost: bool,
}

fn refused(why: &str) -> Result<(), PeerError> {
    Err(PeerError::Refused(why.to_owned()))
}

impl State {
    /// Fails if this node takes no part in Raft. If the planted `bug` is active, a waiting node
    /// passes the check.
    fn check(&self, bug: DiskBug) -> Result<(), PeerError> {
        match (&self.fork, &self.next_repair) {
            (Some(_), _) => refused("the cluster's history has forked"),
            (_, Some((_, detail))) => refused(detail),
            _ if self.phase == Phase::Waiting && !bug.is_active() => {
                refused("this node may have lost data, and is in repair")
            }
            _ => Ok(()),
        }
    }

    fn merge(&mut self, new: &MemberMark) {
        let known = self.records.entry(new.node_id).or_insert(*new);
        known.entries = known.entries.max(new.entries);
        known.start = known.start.max(new.start);
    }
}

impl Gate {
    pub(crate) fn new(
        run: Run,
        repair: Option<Repair>,
        fork: Option<Fork>,
        given_up: Vec<u64>,
        records: Vec<MemberMark>,
        has_entries: HasEntries,
    ) -> Self {
        let mut state = State {
            phase: if repair.is_some() { Phase::Waiting } else { Phase::Trusted },
            records: records.into_iter().map(|record| (record.node_id, record)).collect(),
            leader_term: 0,
            next_repair: None,
            old_copy: None,
            fork,
            given_up: given_up.into_iter().collect(),
            waits_for: Vec::new(),
            is_history_lost: false,
        };
        state.merge(&MemberMark { node_id: run.node_id, entries: 0, start: run.start() });

        Self { run, repair, has_entries, starting: Semaphore::new(0), state: Mutex::new(state) }
    }

    /// Waits until the first inspection of the peers has ended.
    pub(crate) async fn started(&self) {
        // There are no permits, so this returns only when the semaphore is closed.
        let _closed = self.starting.acquire().await;
    }

    pub(crate) fn end_start(&self) {
        self.starting.close();
    }

    pub(crate) fn phase(&self) -> Phase {
        self.state.lock().phase
    }

    /// Whether the node neither votes nor follows.
    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().check(DiskBug::AcknowledgeWhileWaiting).is_err()
    }

    /// Whether the node has yet to catch up after a possible loss.
    pub(crate) fn is_in_repair(&self) -> bool {
        self.repair.is_some() && self.phase() != Phase::Trusted
    }

    /// Whether the ledger was discarded, and is not rebuilt yet.
    pub(crate) fn is_rebuilding(&self) -> bool {
        self.repair.as_ref().is_some_and(|repair| repair.cause().discards_stores())
            && self.is_in_repair()
    }

    /// Fences another member permanently.
    pub(crate) fn give_up(&self, member: u64) {
        if member != self.run.node_id && self.state.lock().given_up.insert(member) {
            tracing::warn!(
                event = "member_given_up",
                member,
                "an operator has given up this member: the cluster goes on without it"
            );
        }
    }

    pub(crate) fn given_up(&self) -> BTreeSet<u64> {
        self.state.lock().given_up.clone()
    }

    /// Checks that this node may exchange messages with `peer`.
    pub(crate) fn check_peer(&self, peer: u64) -> Result<(), PeerError> {
        if self.state.lock().given_up.contains(&peer) {
            return refused(&format!("an operator has given up node {peer}"));
        }
        Ok(())
    }

    /// Checks that this node may ask `peer` for its vote, or replicate to it.
    pub(crate) fn check_send_to(&self, peer: u64) -> Result<(), PeerError> {
        self.check_peer(peer)?;
        self.check_lead()
    }

    /// Checks that this node may take entries or a snapshot from `leader`, which leads in `term`.
    /// Returns the highest term that has passed this check.
    pub(crate) fn check_follow(&self, leader: u64, term: u64) -> Result<u64, PeerError> {
        self.check_peer(leader)?;

        let mut state = self.state.lock();
        state.check(DiskBug::AcknowledgeWhileWaiting)?;

        state.leader_term = state.leader_term.max(term);
        Ok(state.leader_term)
    }

    /// Checks that this node may vote for a candidate whose log ends at `last`.
    pub(crate) fn check_vote(&self, last: Option<LogId>) -> Result<(), PeerError> {
        let state = self.state.lock();
        state.check(DiskBug::VoteWhileWaiting)?;

        match state.phase {
            Phase::CatchingUp(minimum)
                if last < Some(minimum) && !DiskBug::VoteBelowFloor.is_active() =>
            {
                refused("the candidate may lack entries that this node has acknowledged and lost")
            }
            _ => Ok(()),
        }
    }

    /// Checks that this node may campaign and lead.
    pub(crate) fn check_lead(&self) -> Result<(), PeerError> {
        let state = self.state.lock();
        state.check(DiskBug::CampaignInRepair)?;

        if state.phase == Phase::Trusted || DiskBug::CampaignInRepair.is_active() {
            return Ok(());
        }
        refused("this node is in repair")
    }

    /// Lets a node in repair catch up to `position`. The term of the minimum vote must already be
    /// saved.
    pub(crate) fn start_catching_up(&self, position: LogId) {
        let mut state = self.state.lock();
        if state.phase != Phase::Trusted {
            debug_assert!(self.repair.is_some(), "only a run that began with a repair catches up");
            state.phase = Phase::CatchingUp(position);
            state.is_history_lost = false;
        }
    }

    pub(crate) fn finish_repair(&self) {
        let mut state = self.state.lock();
        debug_assert!(self.repair.is_some(), "only a run that began with a repair finishes one");
        debug_assert!(state.phase != Phase::Waiting, "a repair ends only after a minimum vote");

        state.phase = Phase::Trusted;
    }

    pub(crate) fn set_waits_for(&self, members: Vec<u64>) {
        self.state.lock().waits_for = members;
    }

    /// Records that acknowledged writes may be lost. Returns true if this was not known before.
    pub(crate) fn set_history_lost(&self) -> bool {
        !std::mem::replace(&mut self.state.lock().is_history_lost, true)
    }

    pub(crate) fn current_repair(&self) -> Option<CurrentRepair> {
        let state = self.state.lock();
        let repair = self.repair.as_ref().filter(|_| state.phase != Phase::Trusted)?;
        Some(CurrentRepair {
            cause: repair.cause(),
            detail: repair.detail.clone(),
            is_waiting: state.phase == Phase::Waiting,
            waits_for: state.waits_for.clone(),
            is_history_lost: state.is_history_lost,
        })
    }

    /// Closes the gate until the node has restarted for a repair.
    pub(crate) fn demand_repair(&self, cause: RepairCause, detail: String) -> PeerError {
        let mut state = self.state.lock();
        let (_, first_detail) = state.next_repair.get_or_insert((cause, detail));
        PeerError::Stopped(first_detail.clone())
    }

    pub(crate) fn demanded_repair(&self) -> Option<(RepairCause, String)> {
        self.state.lock().next_repair.clone()
    }

    pub(crate) fn old_copy(&self) -> Option<String> {
        self.state.lock().old_copy.clone()
    }

    pub(crate) fn fork(&self) -> Option<Fork> {
        self.state.lock().fork
    }

    /// Closes the gate permanently.
    pub(crate) fn record_fork(&self, fork: Fork) -> Result<(), PeerError> {
        return_if_planted!(DiskBug::IgnoreFork.is_active() || planted::disables_repair(), Ok(()));

        self.state.lock().fork.get_or_insert(fork);
        refused("the cluster's history has forked")
    }

    pub(crate) fn member_record(&self, node_id: u64) -> Option<MemberMark> {
        self.state.lock().records.get(&node_id).copied()
    }

    pub(crate) fn member_records(&self) -> Vec<MemberMark> {
        self.state.lock().records.values().copied().collect()
    }

    pub(crate) fn retain_member_records(&self, is_member: impl Fn(u64) -> bool) {
        self.state.lock().records.retain(|node_id, _| is_member(*node_id));
    }

    /// Merges a progress record into the known ones, without checking it for evidence of a loss.
    pub(crate) fn merge_member_record(&self, record: &MemberMark) {
        self.state.lock().merge(record);
    }

    /// Merges the progress records that a peer has sent.
    ///
    /// # Errors
    /// The peer's record of this node shows that this node runs on an old copy. The gate is closed
    /// then.
    pub(crate) fn learn_member_records<'a>(
        &self,
        records: impl IntoIterator<Item = &'a MemberMark>,
    ) -> Result<(), PeerError> {
        for record in records {
            if let Some(lacks) = self.evidence_of_loss(record) {
                let detail = format!(
                    "{lacks}: its data directory is an older copy, or its disk lost synced writes"
                );
                if self.phase() == Phase::Trusted {
                    return Err(self.demand_repair(RepairCause::OldCopy, detail));
                }

                debug_assert!(
                    self.repair.as_ref().map(Repair::cause) == Some(RepairCause::Restart),
                    "every other repair already assumes a loss"
                );
                self.state.lock().old_copy.get_or_insert(detail);
            }

            self.merge_member_record(record);
        }
        Ok(())
    }

    /// Describes what this node has lost according to a peer's progress record, if anything.
    fn evidence_of_loss(&self, record: &MemberMark) -> Option<String> {
        return_if_planted!(DiskBug::IgnoreMemberMarks.is_active(), None);

        let node_id = self.run.node_id;
        if record.node_id != node_id || planted::disables_repair() {
            return None;
        }

        let own = self.member_record(node_id).unwrap_or_default();
        let is_in_repair = self.phase() != Phase::Trusted;
        let cause = self.repair.as_ref().map(Repair::cause);
        debug_assert!(!is_in_repair || cause.is_some(), "a run without a repair stays trusted");
        if is_in_repair && cause != Some(RepairCause::Restart) {
            return None;
        }

        // Before it installs a snapshot, openraft may truncate entries that this node had
        // acknowledged. Its own progress record still counts those entries, so their absence is
        // no evidence of a loss.
        if record.entries > own.entries && !(self.has_entries)(record.entries) {
            let last = record.entries - 1;
            return Some(format!(
                "this node acknowledged the log up to index {last} but lacks that entry"
            ));
        }

        // If this run has finished a repair, a forgotten start is harmless: the repair has
        // covered whatever earlier runs promised.
        let is_forgotten =
            (is_in_repair || cause.is_none()) && self.run.has_forgotten(record.start);
        is_forgotten
            .then(|| "a peer knows of a start of this node that it has no record of".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_that_is_given_up_is_neither_followed_nor_called() {
        let run = Run { node_id: 1, nonce: 0, starts: Vec::new() };
        let gate = Gate::new(run, None, None, vec![4], Vec::new(), Box::new(|_| true));
        gate.give_up(3);
        for fenced in [3, 4] {
            assert!(gate.check_follow(fenced, 9).is_err());
            assert!(gate.check_send_to(fenced).is_err());
        }
        assert_eq!(gate.check_follow(2, 5).unwrap(), 5);
        assert!(gate.check_send_to(2).is_ok());
    }
}
