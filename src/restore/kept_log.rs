//! Choice of the entries that `recover` keeps from the survivors' logs.
//!
//! A node saves its commit position late. So the entries after that position, the *tail*, may have
//! been acknowledged. They may also have been replaced by a later leader, which gave their serial
//! numbers to other orders.
//!
//! Raft's election rule tells the two cases apart. If a log is at least as up to date as the logs
//! of a majority of the voters, it has every committed entry. No committed entry has then replaced
//! its tail.

use std::collections::{BTreeMap, BTreeSet};

use stampede_base::exit::Failure;
use stampede_storage::audit::AuditBody;
use stampede_storage::offline::{Committed, LogCondition};
use stampede_storage::proto::{Integrity, MemberMark, RepairCause};
use stampede_storage::{LogPosition, Membership};

use super::survivors::{Survivor, Survivors};
use super::trail::Trail;

/// The log of one survivor, up to the last entry to keep.
pub(super) struct KeptLog<'a> {
    pub(super) holder: &'a Survivor,
    /// The state after the last entry to keep.
    pub(super) state: Committed,
    /// The kept records that no survivor knows to be committed.
    pub(super) tail: Vec<Vec<u8>>,
}

impl<'a> KeptLog<'a> {
    /// Keeps only what `holder` knows to be committed.
    pub(super) fn without_tail(holder: &'a Survivor) -> Self {
        Self { holder, state: holder.node.committed.clone(), tail: Vec::new() }
    }

    /// Chooses the most up-to-date log, and keeps its entries up to [`supported_end`].
    pub(super) fn choose(survivors: &'a Survivors) -> Result<Self, Failure> {
        let best = survivors.best();
        let holder = most_up_to_date(survivors)?;
        let log = holder.trail(holder.end());
        // Keep only the committed entries if the log has no tail. Do the same if the log lacks the
        // last committed entry, because a later leader has then replaced its tail.
        if holder.node.last_index() <= best.committed_index()
            || !log.has(best.committed_index(), best.node.committed.meta.audit_head)?
        {
            return Ok(Self::without_tail(best));
        }
        let mut tail = Vec::new();
        for index in best.committed_index() + 1..supported_end(survivors, holder)? {
            tail.push(log.page(index)?.swap_remove(0));
        }
        let state = best.node.committed_after(&tail).map_err(|error| best.failure(&error))?;
        Ok(Self { holder, state, tail })
    }

    pub(super) fn trail(&self) -> Trail<'a> {
        self.holder.trail(self.state.position().index + 1)
    }

    /// Whether a later leader may have replaced the tail. `other` is the position of the first
    /// committed entry, found elsewhere, that is neither in this log nor a continuation of it.
    pub(super) fn is_in_doubt(&self, other: LogPosition) -> bool {
        let last = self.state.position();
        if other.index > last.index {
            // The records between `last` and `other` are missing. The tail is safe only if both
            // have the same term, because a leader never replaces its own entries.
            return other.term != last.term;
        }
        // Only a difference within the tail counts. A history that differs before the tail is the
        // other side of a fork, which the operator discards.
        other.index > last.index - self.tail.len() as u64
    }
}

fn last_term(survivor: &Survivor) -> Result<u64, Failure> {
    let last = survivor.records(survivor.node.last_index()..survivor.end()).next();
    Ok(last.expect("the range has one index")?.position.term)
}

fn most_up_to_date(survivors: &Survivors) -> Result<&Survivor, Failure> {
    let mut most = survivors.best();
    for other in &survivors.all()[1..] {
        if (last_term(other)?, other.end()) > (last_term(most)?, most.end()) {
            most = other;
        }
    }
    Ok(most)
}

/// Returns the index after the last entry of `holder` that is safe to keep. An entry is safe if it
/// is committed, if a majority of the voters holds it, or if a majority could elect `holder`. The
/// voters are those of the membership at that entry.
fn supported_end(survivors: &Survivors, holder: &Survivor) -> Result<u64, Failure> {
    let electors = electors(survivors, holder)?;
    let shared = shared_by_node(survivors, holder)?;
    let committed = &survivors.best().node.committed;
    let mut membership = committed.meta.membership.clone().and_then(|applied| applied.membership);
    let tail = committed.position().index + 1..holder.end();
    let mut end = tail.start;
    for record in holder.records(tail) {
        let record = record?;
        let index = record.position.index;
        if let AuditBody::Membership(changed) = record.body {
            membership = Some(changed);
        }
        let Some(voters) = &membership else { continue };
        let elects = |node_id: u64| electors.contains(&node_id);
        let holds = |node_id: u64| shared.get(&node_id).is_some_and(|until| index < *until);
        // Count the two majorities separately. Adding the nodes that hold the entry to those that
        // could elect `holder` proves nothing, because an old copy of a directory may hold an entry
        // that its node replaced later.
        if is_majority(voters, elects) || is_majority(voters, holds) {
            end = index + 1;
        }
    }
    Ok(end)
}

/// Returns, for each node id, the number of entries that the node's log shares with `holder`'s log.
fn shared_by_node(survivors: &Survivors, holder: &Survivor) -> Result<BTreeMap<u64, u64>, Failure> {
    let mut shared = BTreeMap::new();
    for survivor in survivors.all() {
        let until = holder.overlap(survivor)?.shared;
        // Several directories may be copies from the same node.
        let known = shared.entry(survivor.node.identity.node_id).or_insert(until);
        *known = until.max(*known);
    }
    Ok(shared)
}

/// Returns the nodes that could vote for `holder`. A node is left out if it has given up `holder`,
/// or if its log may have lost entries that would have made it refuse the vote. The signs of such a
/// loss are those that a node checks at startup.
fn electors(survivors: &Survivors, holder: &Survivor) -> Result<BTreeSet<u64>, Failure> {
    let term = last_term(holder)?;
    let directories = survivors.directories();
    let mut electors = BTreeSet::new();
    for survivor in survivors.all() {
        let node_id = survivor.node.identity.node_id;
        let Some(integrity) = directories.integrity_in(&survivor.dir) else { continue };
        let is_log_trusted = match survivor.node.log_condition() {
            LogCondition::Whole => true,
            // A missing log mark is harmless only if an older release wrote the directory. Such a
            // release did not record its starts either.
            LogCondition::Unmarked => integrity.starts.is_empty(),
            LogCondition::Torn { term: reached } => reached <= term,
            LogCondition::LostWrites | LogCondition::Unreadable => false,
        };
        let is_old_copy = directories
            .all
            .iter()
            .flat_map(|other| other.node.progress_records())
            .filter(|mark| mark.node_id == node_id)
            .any(|mark| reveals_old_copy(mark, survivor.end(), &integrity.starts));
        if is_log_trusted
            && !is_old_copy
            && !may_have_lost_later_term(integrity, term)
            && !integrity.given_up.contains(&holder.node.identity.node_id)
        {
            electors.insert(node_id);
        }
    }
    Ok(electors)
}

/// Whether a member's directory is an old copy. `mark` is a peer's progress record of the member.
/// The directory is old if that record shows an entry or a start that the directory lacks.
fn reveals_old_copy(mark: &MemberMark, entries: u64, starts: &[u64]) -> bool {
    let would_be_listed = starts.first().is_some_and(|oldest| mark.start > *oldest);
    mark.entries > entries || (would_be_listed && !starts.contains(&mark.start))
}

/// Whether the node may lack an entry that it acknowledged in a term after `term`.
fn may_have_lost_later_term(integrity: &Integrity, term: u64) -> bool {
    if integrity.fork.is_some() {
        return true;
    }
    let Some(repair) = integrity.unfinished() else { return false };
    let continues_another = integrity
        .repairs
        .iter()
        .any(|earlier| earlier.finished_at_ms == Some(repair.started_at_ms));
    let is_only_torn = repair.cause() == RepairCause::TornWrite && !continues_another;
    let had_log_mark = repair.synced.is_some();
    !is_only_torn || !had_log_mark || repair.term > term
}

/// Whether `counts` is true for a majority of each set of voters.
pub(super) fn is_majority(membership: &Membership, counts: impl Fn(u64) -> bool) -> bool {
    membership.voter_sets.iter().all(|set| {
        let counted = set.node_ids.iter().filter(|node_id| counts(**node_id)).count();
        2 * counted > set.node_ids.len()
    })
}

#[cfg(test)]
mod tests {
    use stampede_storage::proto::{Repair, VoterSet};

    use super::*;

    #[test]
    fn joint_membership_needs_both_majorities() {
        let voter_sets =
            vec![VoterSet { node_ids: vec![1, 2, 3] }, VoterSet { node_ids: vec![1, 2, 3, 4] }];
        let joint = Membership { voter_sets, nodes: Vec::new() };
        assert!(is_majority(&joint, |node_id| node_id <= 3));
        assert!(!is_majority(&joint, |node_id| node_id <= 2));
    }

    #[test]
    fn later_entry_or_unlisted_start_reveals_an_old_copy() {
        for (entries, start, expected) in
            [(9, 30, false), (8, 5, false), (10, 30, true), (9, 40, true), (9, 20, true)]
        {
            let mark = MemberMark { node_id: 1, entries, start };
            assert_eq!(reveals_old_copy(&mark, 9, &[10, 30]), expected, "{mark:?}");
        }
    }

    #[test]
    fn node_in_repair_votes_only_after_a_torn_write_in_a_known_term() {
        let torn = Repair {
            cause: RepairCause::TornWrite.into(),
            term: 4,
            synced: Some(LogPosition { term: 4, index: 9 }),
            ..Repair::default()
        };
        let old_copy = Repair { cause: RepairCause::OldCopy.into(), ..torn.clone() };
        let table = [
            (vec![], false),
            (vec![torn.clone()], false),
            (vec![Repair { term: 5, ..torn.clone() }], true),
            (vec![Repair { synced: None, ..torn.clone() }], true),
            (vec![old_copy.clone()], true),
            (vec![old_copy, torn], true),
        ];
        for (repairs, expected) in table {
            let mut integrity = Integrity::default();
            for repair in repairs {
                integrity.begin(repair);
            }
            assert_eq!(may_have_lost_later_term(&integrity, 4), expected, "{integrity:?}");
        }
    }
}
