//! Invariants that must always hold on every replica, checked after each applied entry and at short
//! intervals.
//!
//! Replicas are compared by content (the entry and the ledger digest at the same index), never by
//! index alone. `oracle.rs` checks the responses that clients received.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use stampede_base::planted;
use stampede_consensus::repair::report::RepairReport;
use stampede_consensus::{NodeStatus, Role};
use stampede_domain::ledger::Edit;
use stampede_domain::{Change, MemoryLedger, invariants};
use stampede_storage::proto::{Repair, RepairCause};
use stampede_storage::{CommittedEntry, EntryBody, LogPosition, StateDigest};

use crate::transitions;
use crate::world::{World, unix_ms};

/// Applied entries between two checks of a whole ledger. More frequent checks would cost more than
/// the run itself.
const APPLIED_PER_FULL_CHECK: u64 = 16;

/// The result on the first replica that applied an index. All others must match it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Applied {
    term: u64,
    entry: [u8; 32],
    digest: StateDigest,
}

#[derive(Default)]
struct State {
    applied: BTreeMap<u64, Applied>,
    leaders: BTreeMap<u64, u64>,
    /// The latest status of each node incarnation.
    previous: BTreeMap<(u64, u64), NodeStatus>,
    /// Snapshot index by node, across restarts: it is durable when reported, so it never goes back.
    snapshots: BTreeMap<u64, u64>,
    /// Term and vote by node, likewise across restarts.
    votes: BTreeMap<u64, (u64, Option<u64>)>,
    /// The nodes whose disks were reverted to a copy.
    reverted: BTreeSet<u64>,
    applies: u64,
}

/// Cheap to clone: clones share the observations.
#[derive(Clone)]
pub struct Checks {
    world: World,
    state: Arc<Mutex<State>>,
}

fn index(position: Option<LogPosition>) -> u64 {
    position.map_or(0, |position| position.index)
}

impl Checks {
    pub fn new(world: World) -> Self {
        Self { world, state: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is not poisoned")
    }

    /// Records that a replica applied `entry`, after which its ledger had `digest`.
    pub fn applied(&self, node_id: u64, entry: &CommittedEntry, digest: StateDigest) {
        let seen = Applied {
            term: entry.position.term,
            entry: *blake3::hash(format!("{:?}", entry.body).as_bytes()).as_bytes(),
            digest,
        };
        let index = entry.position.index;
        if let EntryBody::Commands(batch) = &entry.body
            && batch.proposed_at.0 > unix_ms()
        {
            let ahead_ms = batch.proposed_at.0 - unix_ms();
            self.world.violate(
                "TimeAhead",
                format!(
                    "the timestamp of index {index} is {ahead_ms} ms ahead: orders expire early"
                ),
            );
        }
        let mut state = self.lock();
        let first = state.applied.entry(index).or_insert_with(|| seen.clone()).clone();
        drop(state);
        if (first.term, first.entry) != (seen.term, seen.entry) {
            let detail = format!(
                "n{node_id} applied another entry at index {index}: term {} after term {}",
                seen.term, first.term
            );
            self.world.violate("CommittedEntriesDiffer", detail);
        } else if first.digest != seen.digest {
            self.world.violate(
                "ReplicasDiffer",
                format!("n{node_id} has another digest after index {index}"),
            );
        }
    }

    /// Checks the state transitions of the records that an entry changed. New records are skipped,
    /// because the same entry may advance them further.
    pub fn check_transitions(&self, node_id: u64, edits: &[Edit]) {
        let is_corrected = |name: &_| {
            edits
                .iter()
                .any(|edit| matches!(&edit.after, Change::Correction(it) if it.payment == *name))
        };
        for edit in edits {
            let checked = match (&edit.before, &edit.after) {
                (Some(Change::Payment(before)), _) if is_corrected(&before.name) => Ok(()),
                (Some(Change::Refund(before)), _) if is_corrected(&before.payment) => Ok(()),
                (Some(Change::Payment(before)), Change::PaymentRemoved(_)) => {
                    transitions::payment_never_changed(Some(before), None)
                }
                (Some(Change::Refund(before)), Change::RefundRemoved(_)) => {
                    transitions::refund_only_settled(Some(before), None)
                }
                (Some(Change::Order(before)), Change::Order(after)) => {
                    transitions::order_transition_is_valid(Some(before), Some(after))
                }
                (Some(Change::Payment(before)), Change::Payment(after)) => {
                    transitions::payment_never_changed(Some(before), Some(after))
                }
                (Some(Change::Refund(before)), Change::Refund(after)) => {
                    transitions::refund_only_settled(Some(before), Some(after))
                }
                (Some(Change::Stamping(before)), Change::Stamping(after)) => {
                    transitions::stamping_never_changed(Some(before), Some(after))
                }
                (Some(Change::Seals(before)), Change::Seals(after)) => {
                    transitions::seals_only_grew(Some(before), Some(after))
                }
                (Some(Change::Policy(before)), Change::Policy(after)) => {
                    transitions::policy_never_changed(Some(before), Some(after))
                }
                _ => Ok(()),
            };
            if let Err(violation) = checked {
                self.world.violate("LedgerInvariant", format!("n{node_id}: {violation}"));
            }
        }
    }

    /// Checks a snapshot that a replica installed.
    pub fn installed(&self, node_id: u64, index: u64, digest: StateDigest) {
        let known = self.lock().applied.get(&index).cloned();
        match known {
            Some(applied) if applied.digest == digest => {}
            Some(_) => self.world.violate(
                "ReplicasDiffer",
                format!("n{node_id} installed another state of index {index}"),
            ),
            None => self.world.violate(
                "PhantomSnapshot",
                format!("n{node_id} installed index {index}, which no replica applied"),
            ),
        }
    }

    /// Periodically checks the domain invariants over a replica's whole ledger.
    pub fn check_ledger_periodically(&self, node_id: u64, ledger: &MemoryLedger) {
        let is_due = {
            let mut state = self.lock();
            state.applies += 1;
            state.applies.is_multiple_of(APPLIED_PER_FULL_CHECK)
        };
        if is_due {
            self.ledger(node_id, ledger);
        }
    }

    pub fn ledger(&self, node_id: u64, ledger: &MemoryLedger) {
        for violation in invariants::violations(ledger) {
            self.world.violate("LedgerInvariant", format!("n{node_id}: {violation}"));
        }
    }

    /// Notes that a node's disk has lost data, so that its vote and its snapshot may go back.
    pub fn forget(&self, node_id: u64) {
        self.lock().votes.remove(&node_id);
        self.forget_snapshot(node_id);
    }

    pub fn forget_snapshot(&self, node_id: u64) {
        self.lock().snapshots.remove(&node_id);
    }

    pub fn reverted(&self, node_id: u64) {
        self.forget(node_id);
        self.lock().reverted.insert(node_id);
    }

    /// Checks that a node sees no fault that the run does not inject.
    pub fn repairs(&self, node_id: u64, report: &RepairReport) {
        if let Some(fork) = report.fork {
            self.world.violate("Forked", format!("n{node_id}: {fork:?}"));
        }
        let is_false = |repair: &&Repair| match repair.cause() {
            RepairCause::OldCopy => !self.lock().reverted.contains(&node_id),
            cause => cause == RepairCause::Divergence,
        };
        if let Some(repair) =
            report.history.iter().find(is_false).filter(|_| planted::chosen().is_none())
        {
            self.world.violate("FalseRepair", format!("n{node_id}: {repair:?}"));
        }
    }

    /// Checks one status sample of a node in its current incarnation.
    pub fn status(&self, life: u64, status: &NodeStatus) {
        let node_id = status.node_id;
        let mut found = Vec::new();
        let mut state = self.lock();
        if status.role == Role::Leader {
            let leader = *state.leaders.entry(status.term).or_insert(node_id);
            if leader != node_id {
                found.push((
                    "TwoLeadersInOneTerm",
                    format!("n{leader} and n{node_id} lead in term {}", status.term),
                ));
            }
        }
        if let Some(fatal) = &status.fatal {
            found.push(("NodeStopped", format!("n{node_id} stopped by itself: {fatal}")));
        }
        for member in status.members.iter().filter(|member| member.ledger_differs.is_some()) {
            found.push((
                "FalseDivergence",
                format!("n{node_id} says that the ledger of n{} differs", member.node_id),
            ));
        }
        if status.ledgers_disagree {
            found.push(("FalseDivergence", format!("n{node_id} says that ledgers disagree")));
        }
        let [purged, snapshot, applied, committed] =
            [status.purged, status.snapshot, status.applied, status.committed].map(index);
        let last = status.last_log_index.unwrap_or_default();
        if ![purged, snapshot, applied, committed, last].is_sorted() {
            let detail = format!(
                "purged {purged}, snapshot {snapshot}, applied {applied}, committed {committed}, \
                 last {last}"
            );
            found.push(("LogOrder", format!("n{node_id}: {detail}")));
        }
        if let Some(before) = state.previous.insert((node_id, life), status.clone()) {
            found.extend(went_back(&before, status));
        }
        // A node reports term 0 until it has read its disk.
        if status.term > 0 {
            let earlier = state.votes.insert(node_id, (status.term, status.voted_for));
            found.extend(earlier.and_then(|earlier| vote_went_back(earlier, status)));
        }
        let newest = state.snapshots.entry(node_id).or_default();
        if snapshot < *newest {
            found.push(("WentBack", format!("n{node_id}: snapshot from {newest} to {snapshot}")));
        }
        *newest = snapshot;
        drop(state);
        for (name, detail) in found {
            self.world.violate(name, detail);
        }
    }
}

/// Checks that no position goes back within one incarnation. Across a crash they may: unsynced
/// state is lost, and was never acknowledged. For term and vote, see [`vote_went_back`].
fn went_back(before: &NodeStatus, now: &NodeStatus) -> Vec<(&'static str, String)> {
    let mut found = Vec::new();
    for (what, earlier, later) in [
        ("committed", index(before.committed), index(now.committed)),
        ("applied", index(before.applied), index(now.applied)),
        ("purged", index(before.purged), index(now.purged)),
    ] {
        if later < earlier {
            found.push(("WentBack", format!("n{}: {what} from {earlier} to {later}", now.node_id)));
        }
    }
    found
}

/// Checks term and vote across restarts: a reported vote is durable.
fn vote_went_back(
    (term, voted_for): (u64, Option<u64>),
    now: &NodeStatus,
) -> Option<(&'static str, String)> {
    if now.term < term {
        return Some(("WentBack", format!("n{}: term from {term} to {}", now.node_id, now.term)));
    }
    // A candidate that lost records the winner of its term as its vote; openraft keeps both in one
    // value.
    let follows_the_winner = now.leader.is_some() && now.leader == now.voted_for;
    if now.term == term && voted_for.is_some() && voted_for != now.voted_for && !follows_the_winner
    {
        let detail = format!(
            "n{} voted for {voted_for:?} and {:?} in term {term}",
            now.node_id, now.voted_for
        );
        return Some(("VoteChanged", detail));
    }
    None
}

#[cfg(test)]
mod tests {
    use stampede_domain::FeatureLevel;
    use stampede_testkit::runtime::run_seeded;

    use super::*;

    fn status(term: u64, voted_for: u64, leader: Option<u64>) -> NodeStatus {
        NodeStatus {
            node_id: 1,
            role: Role::Follower,
            term,
            voted_for: Some(voted_for),
            leader,
            hears_leader: leader.is_some(),
            last_log_index: None,
            committed: None,
            applied: None,
            snapshot: None,
            purged: None,
            digest: StateDigest::default(),
            level: FeatureLevel::BASE,
            supported_level: FeatureLevel::LATEST,
            members: Vec::new(),
            joint: false,
            removed: false,
            initialized: true,
            leader_committed: None,
            draining: false,
            disk_low: false,
            refuses_new_orders: false,
            awaits_snapshot: false,
            ledgers_disagree: false,
            clocks: None,
            fatal: None,
        }
    }

    fn found(first: &NodeStatus, next: &NodeStatus) -> Vec<&'static str> {
        let world = World::new(0, false);
        let checks = Checks::new(world.clone());
        // A violation is traced at its virtual time.
        run_seeded(0, async {
            checks.status(0, first);
            // The same node after a restart.
            checks.status(1, next);
        });
        world.violations().into_iter().map(|violation| violation.name).collect()
    }

    #[test]
    fn vote_lost_in_a_crash_is_detected() {
        assert_eq!(found(&status(5, 1, None), &status(4, 2, Some(2))), ["WentBack"]);
        assert_eq!(found(&status(5, 1, None), &status(5, 3, None)), ["VoteChanged"]);
        assert!(
            found(&status(5, 1, None), &status(5, 3, Some(3))).is_empty(),
            "it lost, and follows"
        );
        assert!(found(&status(5, 1, None), &status(6, 3, None)).is_empty());
        assert!(
            found(&status(5, 1, None), &NodeStatus { voted_for: None, ..status(0, 0, None) })
                .is_empty(),
            "not read yet"
        );
    }
}
