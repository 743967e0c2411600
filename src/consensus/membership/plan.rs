//! Planning and safety checks for membership changes. Pure logic, without I/O.
//!
//! A replacement moves from one voter set to another through a joint configuration, which needs a
//! quorum of both. Adding or removing one voter takes a single entry. In both cases, the current
//! and the future voters must each have a reachable quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use stampede_domain::cluster::ClusterRefusal;
use stampede_domain::{FeatureLevel, LevelTooLow};
use stampede_input::endpoint;
use stampede_storage::proto::MemberNode;

use crate::limits;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberChange {
    /// A learner becomes a voter.
    Promote { node_id: u64 },
    /// A voter or learner is removed permanently.
    Remove { node_id: u64 },
    /// A learner becomes a voter and a voter is removed, in one change.
    Replace { old: u64, new: u64 },
}

impl MemberChange {
    pub fn removes(self) -> Option<u64> {
        match self {
            Self::Promote { .. } => None,
            Self::Remove { node_id } => Some(node_id),
            Self::Replace { old, .. } => Some(old),
        }
    }

    pub(crate) fn promotes(self) -> Option<u64> {
        match self {
            Self::Promote { node_id } => Some(node_id),
            Self::Remove { .. } => None,
            Self::Replace { new, .. } => Some(new),
        }
    }
}

impl fmt::Display for MemberChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Promote { node_id } => write!(f, "promoting node {node_id}"),
            Self::Remove { node_id } => write!(f, "removing node {node_id}"),
            Self::Replace { old, new } => write!(f, "replacing node {old} with node {new}"),
        }
    }
}

/// A voter set and its members that the leader can reach. The leader counts as reachable.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Quorum {
    pub voters: Vec<u64>,
    pub heard: Vec<u64>,
}

impl Quorum {
    /// The quorum size: more than half of the voters.
    #[must_use]
    pub fn size(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    #[must_use]
    pub fn holds(&self) -> bool {
        self.heard.len() >= self.size()
    }
}

impl fmt::Display for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let voters = self.voters.len();
        let noun = if voters == 1 { "voter" } else { "voters" };
        let verb = if self.heard.len() == 1 { "is" } else { "are" };
        write!(
            f,
            "{voters} {noun}, quorum {}, of which {} {verb} reachable",
            self.size(),
            self.heard.len()
        )
    }
}

/// The effect of a membership change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberPlan {
    pub change: MemberChange,
    pub before: Quorum,
    pub after: Quorum,
    /// The change has already been made.
    pub is_done: bool,
}

/// Why a change was not made, in order of precedence.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MemberError {
    #[error("this node is not the leader")]
    NotLeader { leader: Option<u64> },
    #[error("a membership change is in progress: {0}")]
    InProgress(String),
    #[error("node {0} is not a member")]
    Unknown(u64),
    #[error("{0}")]
    Full(String),
    #[error(
        "the members' ledgers differ and no majority agrees, so a new voter could outvote the \
         correct one: find the wrong ledgers with `stampede check invariants`, and name the \
         right one with `stampede member choose-ledger`"
    )]
    LedgersDisagree,
    #[error(
        "node {node_id} is {lag} log entries behind; the limit is {}",
        limits::PROMOTE_LAG_ENTRIES_MAX
    )]
    Behind { node_id: u64, lag: u64 },
    #[error("node {0} does not answer the leader")]
    Silent(u64),
    #[error("{0}: refused")]
    QuorumAtRisk(String),
    #[error("{address} is already an address of node {node_id}")]
    AddressInUse { address: String, node_id: u64 },
    #[error(
        "node {node_id} is still running at {address}, and two nodes with one id could vote twice"
    )]
    Running { node_id: u64, address: String },
    #[error(transparent)]
    LevelTooLow(#[from] LevelTooLow),
    #[error("{0}")]
    Token(#[from] ClusterRefusal),
    /// A node lacks a feature level that the change needs, or is not known to have it.
    #[error("{0}")]
    LevelUnsupported(String),
    /// The level is unchanged, but some members may have pledged the new one.
    #[error(
        "{0}: the level is unchanged, but some nodes may already refuse the older program; \
         finalize again"
    )]
    FinalizeIncomplete(String),
    /// The change may have taken effect, or may yet.
    #[error("the change did not complete before the deadline")]
    Deadline,
    /// The change may have taken effect, or may yet.
    #[error("the leader changed during the change")]
    LeaderChanged,
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

impl MemberError {
    /// The error for a `node` whose program is too old for the cluster's `level`.
    pub(super) fn outdated(node: &str, supported: FeatureLevel, level: FeatureLevel) -> Self {
        Self::LevelUnsupported(format!(
            "{node} supports only feature level {supported}, but the cluster is at level {level}: \
             install the newer program there"
        ))
    }

    /// Whether a newly elected leader may return this error only because some members have not
    /// responded to it yet.
    pub(super) fn may_be_transient_after_election(&self) -> bool {
        matches!(self, Self::Behind { .. } | Self::Silent(_) | Self::QuorumAtRisk(_))
    }
}

/// The leader's view of the membership when a change is requested.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct MembershipView {
    pub(super) voters: BTreeSet<u64>,
    pub(super) members: BTreeSet<u64>,
    /// Reachable members, including the leader.
    pub(super) reachable: BTreeSet<u64>,
    /// Members whose ledger differs from the majority's (`repair::digests`).
    pub(super) diverged: BTreeSet<u64>,
    /// The ledgers differ and no majority agrees.
    pub(super) ledgers_disagree: bool,
    /// Members whose next entry has been purged from the leader's log.
    pub(super) need_snapshot: BTreeSet<u64>,
    /// For each member, the number of log entries that it is not known to have.
    pub(super) lag: BTreeMap<u64, u64>,
    /// Every id assigned so far is lower than this.
    pub(super) next_node_id: u64,
}

impl MembershipView {
    fn quorum(&self, voters: &BTreeSet<u64>) -> Quorum {
        Quorum {
            voters: voters.iter().copied().collect(),
            heard: voters.intersection(&self.reachable).copied().collect(),
        }
    }

    pub(super) fn plan(&self, change: MemberChange) -> Result<MemberPlan, MemberError> {
        let before = self.voters.clone();
        let mut after = before.clone();
        after.extend(change.promotes());
        if let Some(node_id) = change.removes() {
            after.remove(&node_id);
        }
        // An assigned id that is not a member must have been removed.
        let was_removed = |node_id: u64| {
            !self.members.contains(&node_id) && (1..self.next_node_id).contains(&node_id)
        };
        let known = |node_id: u64| self.members.contains(&node_id);
        if let Some(promoted) = change.promotes().filter(|node_id| !known(*node_id)) {
            return Err(MemberError::Unknown(promoted));
        }
        if let Some(removed) =
            change.removes().filter(|node_id| !known(*node_id) && !was_removed(*node_id))
        {
            return Err(MemberError::Unknown(removed));
        }
        if let MemberChange::Replace { old, new } = change
            && known(old)
        {
            // `new` must be a learner and `old` a voter. Otherwise the replacement would be only a
            // removal, or only a promotion.
            if before.contains(&new) {
                return Err(MemberError::QuorumAtRisk(format!(
                    "{change}, which is already a voter, leaves {}",
                    self.quorum(&after)
                )));
            }
            if !before.contains(&old) {
                return Err(MemberError::QuorumAtRisk(format!(
                    "{change}: node {old} is not a voter"
                )));
            }
        }
        let plan = MemberPlan {
            change,
            before: self.quorum(&before),
            after: self.quorum(&after),
            is_done: after == before && change.removes().is_none_or(|node_id| !known(node_id)),
        };
        if !plan.is_done {
            self.check(&plan)?;
        }
        Ok(plan)
    }

    fn check(&self, plan: &MemberPlan) -> Result<(), MemberError> {
        let change = plan.change;
        if plan.after.voters.len() > limits::MEMBERS_MAX {
            let message = format!(
                "{change} leaves {} voters; the limit is {}",
                plan.after.voters.len(),
                limits::MEMBERS_MAX
            );
            return Err(MemberError::Full(message));
        }
        // Only a learner has to catch up first.
        let learner = change.promotes().filter(|node_id| !plan.before.voters.contains(node_id));
        // Promote no learner while the ledgers disagree. It may hold a copy of a wrong ledger,
        // which would then count twice when the voters compare digests.
        if learner.is_some() && self.ledgers_disagree {
            return Err(MemberError::LedgersDisagree);
        }
        let lag =
            learner.map(|node_id| (node_id, self.lag.get(&node_id).copied().unwrap_or(u64::MAX)));
        if let Some((node_id, lag)) = lag.filter(|(_, lag)| *lag > limits::PROMOTE_LAG_ENTRIES_MAX)
        {
            return Err(MemberError::Behind { node_id, lag });
        }
        if let Some(node_id) = learner.filter(|node_id| !self.reachable.contains(node_id)) {
            return Err(MemberError::Silent(node_id));
        }
        if !plan.before.holds() {
            return Err(MemberError::QuorumAtRisk(format!(
                "{change} needs the agreement of {}",
                plan.before
            )));
        }
        // An empty voter set has no quorum.
        if plan.after.voters.is_empty() || !plan.after.holds() {
            return Err(MemberError::QuorumAtRisk(format!("{change} leaves {}", plan.after)));
        }
        // No snapshot is sent while the ledgers disagree, so a voter that needs one answers
        // heartbeats but stores nothing. A change that depends on it would stop all commits.
        let can_commit = |quorum: &Quorum| {
            quorum.heard.iter().filter(|id| !self.need_snapshot.contains(id)).count()
                >= quorum.size()
        };
        if self.ledgers_disagree && !(can_commit(&plan.before) && can_commit(&plan.after)) {
            return Err(MemberError::QuorumAtRisk(format!(
                "{change} depends on node {}, which cannot catch up while the ledgers disagree \
                 and must be removed first",
                format_ids(&self.need_snapshot)
            )));
        }
        // A majority of the new voters must have healthy ledgers, or the correct ledger could no
        // longer be identified.
        let diverged: BTreeSet<u64> = plan
            .after
            .voters
            .iter()
            .copied()
            .filter(|voter| self.diverged.contains(voter))
            .collect();
        let has_healthy_majority = plan.after.voters.len() - diverged.len() >= plan.after.size();
        if !has_healthy_majority || learner.is_some_and(|learner| diverged.contains(&learner)) {
            let voters = plan.after.voters.len();
            let diverged = format_ids(&diverged);
            return Err(MemberError::QuorumAtRisk(format!(
                "{change} leaves {voters} voters, with a diverged ledger on node {diverged}"
            )));
        }
        Ok(())
    }
}

/// Returns `members` with the addresses in `changes`. An empty address stays as it is, and an id
/// that is not a member is ignored.
///
/// # Errors
/// [`MemberError::AddressInUse`] if a changed address would be in use twice.
pub fn with_addresses(
    members: &[MemberNode],
    changes: &[MemberNode],
) -> Result<Vec<MemberNode>, MemberError> {
    let changed = |old: &MemberNode| {
        let Some(new) = changes.iter().find(|new| new.node_id == old.node_id) else {
            return old.clone();
        };
        let either =
            |new: &String, old: &String| if new.is_empty() { old.clone() } else { new.clone() };
        MemberNode {
            node_id: old.node_id,
            peer_address: either(&new.peer_address, &old.peer_address),
            client_address: either(&new.client_address, &old.client_address),
        }
    };
    let addresses = |members: &[MemberNode]| -> Vec<(u64, String)> {
        let both = |node: &MemberNode| {
            [(node.node_id, node.peer_address.clone()), (node.node_id, node.client_address.clone())]
        };
        members.iter().flat_map(both).collect()
    };
    let after: Vec<MemberNode> = members.iter().map(changed).collect();
    let old = addresses(members);
    let new = addresses(&after);
    // Check only the changed addresses. Existing duplicates are allowed, because a new node may
    // have the addresses of the node that it replaces.
    for (slot, (_, address)) in new.iter().enumerate().filter(|(slot, new)| **new != old[*slot]) {
        if let Some((_, (node_id, _))) = new
            .iter()
            .enumerate()
            .find(|(other, (_, used))| *other != slot && endpoint::is_same(used, address))
        {
            return Err(MemberError::AddressInUse { address: address.clone(), node_id: *node_id });
        }
    }
    Ok(after)
}

pub(crate) fn format_ids(voters: &BTreeSet<u64>) -> String {
    voters.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Voters 1 to `voters` and learner 9, of which `heard` are reachable.
    fn facts(voters: u64, heard: &[u64]) -> MembershipView {
        let members: BTreeSet<u64> = (1..=voters).chain([9]).collect();
        MembershipView {
            voters: (1..=voters).collect(),
            members,
            reachable: heard.iter().copied().collect(),
            diverged: BTreeSet::new(),
            ledgers_disagree: false,
            need_snapshot: BTreeSet::new(),
            lag: [(9, 0)].into(),
            next_node_id: 12,
        }
    }

    fn refused(facts: &MembershipView, change: MemberChange) -> String {
        facts.plan(change).expect_err("refused").to_string()
    }

    const REMOVE_2: MemberChange = MemberChange::Remove { node_id: 2 };
    const PROMOTE_9: MemberChange = MemberChange::Promote { node_id: 9 };

    #[test]
    fn change_that_loses_the_quorum_is_rejected_with_the_counts() {
        let table = [
            (
                facts(3, &[1, 2]),
                REMOVE_2,
                "removing node 2 leaves 2 voters, quorum 2, of which 1 is reachable: refused",
            ),
            (
                facts(3, &[1, 9]),
                PROMOTE_9,
                "promoting node 9 needs the agreement of 3 voters, quorum 2, of which 1 is \
                 reachable: refused",
            ),
            (
                facts(1, &[1, 9]),
                MemberChange::Remove { node_id: 1 },
                "removing node 1 leaves 0 voters, quorum 1, of which 0 are reachable: refused",
            ),
            (
                facts(7, &[1, 2, 3, 4, 5, 6, 7, 9]),
                PROMOTE_9,
                "promoting node 9 leaves 8 voters; the limit is 7",
            ),
        ];
        for (facts, change, expected) in table {
            assert_eq!(refused(&facts, change), expected);
        }
    }

    #[test]
    fn addresses_can_be_swapped_but_not_shared() {
        let at = |node_id, peer: &str, client: &str| MemberNode {
            node_id,
            peer_address: peer.into(),
            client_address: client.into(),
        };
        let members = [at(1, "a:1", "a:2"), at(2, "b:1", "b:2")];
        let swapped =
            with_addresses(&members, &[at(1, "b:1", ""), at(2, "a:1", ""), at(3, "a:2", "")]);
        assert_eq!(swapped.unwrap(), [at(1, "b:1", "a:2"), at(2, "a:1", "b:2")]);
        for (address, node_id) in [("b:1", 2), ("b:2", 2), ("a:2", 1)] {
            let refused = with_addresses(&members, &[at(1, address, "")]);
            assert_eq!(
                refused,
                Err(MemberError::AddressInUse { address: address.to_owned(), node_id })
            );
        }
    }

    #[test]
    fn change_that_keeps_the_quorum_is_planned() {
        let plan = facts(3, &[1, 3]).plan(REMOVE_2).unwrap();
        assert_eq!(plan.before.to_string(), "3 voters, quorum 2, of which 2 are reachable");
        assert!(!plan.is_done);
        assert_eq!(plan.after.to_string(), "2 voters, quorum 2, of which 2 are reachable");
        let plan = facts(3, &[1, 3, 9]).plan(MemberChange::Replace { old: 2, new: 9 }).unwrap();
        assert_eq!(plan.after.to_string(), "3 voters, quorum 2, of which 3 are reachable");
        assert_eq!(plan.after.voters, [1, 3, 9]);
        let learner = facts(3, &[1, 2, 3]).plan(MemberChange::Remove { node_id: 9 }).unwrap();
        assert_eq!((learner.before, learner.is_done), (learner.after, false));
    }

    #[test]
    fn diverged_node_is_not_promoted_and_stays_a_minority() {
        let with_diverged =
            |node_id| MembershipView { diverged: [node_id].into(), ..facts(3, &[1, 2, 3, 9]) };
        assert_eq!(
            refused(&with_diverged(9), PROMOTE_9),
            "promoting node 9 leaves 4 voters, with a diverged ledger on node 9: refused"
        );
        assert_eq!(
            refused(&with_diverged(3), REMOVE_2),
            "removing node 2 leaves 2 voters, with a diverged ledger on node 3: refused"
        );
        for change in [REMOVE_2, PROMOTE_9, MemberChange::Replace { old: 2, new: 9 }] {
            with_diverged(2).plan(change).unwrap();
        }
    }

    #[test]
    fn disagreeing_ledgers_allow_removals_but_no_promotion() {
        let facts = MembershipView { ledgers_disagree: true, ..facts(3, &[1, 2, 3, 9]) };
        for change in [PROMOTE_9, MemberChange::Replace { old: 2, new: 9 }] {
            assert_eq!(facts.plan(change), Err(MemberError::LedgersDisagree), "{change}");
        }
        facts.plan(REMOVE_2).unwrap();
    }

    #[test]
    fn replace_needs_a_voter_and_a_learner() {
        let facts = facts(3, &[1, 2, 3, 9]);
        let message = refused(&facts, MemberChange::Replace { old: 3, new: 2 });
        assert_eq!(
            message,
            "replacing node 3 with node 2, which is already a voter, leaves 2 voters, quorum 2, \
             of which 2 are reachable: refused"
        );
        let mut two_learners = facts;
        two_learners.members.insert(8);
        let message = refused(&two_learners, MemberChange::Replace { old: 8, new: 9 });
        assert_eq!(message, "replacing node 8 with node 9: node 8 is not a voter: refused");
    }

    #[test]
    fn lagging_or_unreachable_learner_is_not_promoted() {
        let mut facts = facts(3, &[1, 2, 3, 9]);
        facts.lag = [(9, limits::PROMOTE_LAG_ENTRIES_MAX + 1)].into();
        assert_eq!(
            refused(&facts, PROMOTE_9),
            "node 9 is 1001 log entries behind; the limit is 1000"
        );
        facts.lag = [(9, limits::PROMOTE_LAG_ENTRIES_MAX)].into();
        facts.plan(PROMOTE_9).unwrap();
        facts.lag.clear();
        assert!(refused(&facts, PROMOTE_9).contains("behind"));
        facts.lag = [(9, 0)].into();
        facts.reachable.remove(&9);
        assert_eq!(refused(&facts, PROMOTE_9), "node 9 does not answer the leader");
    }

    #[test]
    fn completed_change_is_a_no_op_and_unknown_node_is_an_error() {
        let facts = facts(3, &[1, 2, 3]);
        let is_done = |change| facts.plan(change).unwrap().is_done;
        assert!(is_done(MemberChange::Remove { node_id: 5 }), "it was removed");
        assert!(is_done(MemberChange::Promote { node_id: 3 }));
        assert!(is_done(MemberChange::Replace { old: 5, new: 3 }));
        for change in [MemberChange::Remove { node_id: 12 }, MemberChange::Promote { node_id: 5 }] {
            assert!(matches!(facts.plan(change), Err(MemberError::Unknown(5 | 12))), "{change}");
        }
    }
}
