//! Conditions under which an operator may give up absent members, so that the rest of a cluster
//! without a leader ends its repairs without them. Pure logic, without I/O.

use std::collections::BTreeSet;

use super::survey::{RepairDecision, Survey};
use crate::membership::plan::format_ids;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GiveUpPlan {
    pub remaining_voters: BTreeSet<u64>,
    /// The members had been given up before this request.
    pub was_begun: bool,
    /// A leader has removed them since.
    pub is_removed: bool,
}

/// The reason why no member was given up.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GiveUpError {
    #[error("node {0} is not a member")]
    Unknown(u64),
    #[error("node {0} responds, so the cluster does not wait for it")]
    Responds(u64),
    #[error("the cluster has a leader, or can elect one: use `stampede member remove`")]
    NotNeeded,
    #[error("only the voter with the most up-to-date log can decide: send this to node {0}")]
    AskOther(u64),
    #[error(
        "the voters that would remain are no majority: start an absent one, or see `stampede \
         recover`"
    )]
    NoMajority,
    #[error(
        "node {} does not respond either: start it, or name all absent members in one command",
        format_ids(.0)
    )]
    AlsoAbsent(BTreeSet<u64>),
    #[error(
        "the remaining members are known to lack writes that may have been acknowledged: start \
         the absent ones, unless they are given up already, or pass every member's data to \
         `stampede recover`"
    )]
    HistoryLost,
    #[error("the cluster has halted, because it has a second history")]
    Halted,
    /// The members may have been given up.
    #[error("this node's storage has failed: {0}")]
    Storage(String),
}

/// Checks that the repairs can go on without the members in `survey.given_up`: the survey must
/// yield a minimum vote. `silent` has all members that did not respond.
pub(crate) fn check(
    survey: &Survey<'_>,
    silent: &BTreeSet<u64>,
    has_branches: bool,
) -> Result<(), GiveUpError> {
    if let Some(node_id) = survey.given_up.difference(silent).next() {
        return Err(GiveUpError::Responds(*node_id));
    }
    if survey.states.values().any(|state| state.leads) {
        return Err(GiveUpError::NotNeeded);
    }
    // Redirect before the checks below. A node that lags may have an outdated membership, and could
    // refuse wrongly.
    if let Some(best) = survey.best_voter().filter(|best| *best != survey.me) {
        return Err(GiveUpError::AskOther(best));
    }
    if survey.has_trusted_majority() {
        return Err(GiveUpError::NotNeeded);
    }
    if !survey.is_majority(|node_id| !silent.contains(&node_id)) {
        return Err(GiveUpError::NoMajority);
    }
    if silent != survey.given_up {
        return Err(GiveUpError::AlsoAbsent(silent - survey.given_up));
    }
    match survey.decision(has_branches) {
        Some(RepairDecision::MinimumVote(..)) => Ok(()),
        // There is no decision if no remaining voter has a log to continue from.
        Some(RepairDecision::HistoryLost) | None => Err(GiveUpError::HistoryLost),
    }
}

#[cfg(test)]
mod tests {
    use stampede_storage::LogPosition;

    use super::*;
    use crate::proto::{NodeState, RepairPhase};

    const THREE: &[&[u64]] = &[&[1, 2, 3]];

    fn sound(index: u64) -> NodeState {
        let last = Some(LogPosition { term: 2, index });
        NodeState { term: 2, last, is_voter: true, ..NodeState::default() }
    }

    fn torn(index: u64) -> NodeState {
        NodeState { phase: RepairPhase::Waiting.into(), ..sound(index) }
    }

    /// The decision of node 1. The members after those in `states` are silent.
    fn decide(voters: &[&[u64]], states: &[NodeState], named: &[u64]) -> Result<(), GiveUpError> {
        let voter_sets: Vec<BTreeSet<u64>> =
            voters.iter().map(|set| set.iter().copied().collect()).collect();
        let members = voter_sets.iter().flatten().chain(named).copied();
        let silent = members.filter(|node_id| *node_id > states.len() as u64).collect();
        let states = (1..).zip(states.iter().copied()).collect();
        let given_up = named.iter().copied().collect();
        let survey =
            Survey { me: 1, states: &states, voter_sets: &voter_sets, given_up: &given_up };
        check(&survey, &silent, false)
    }

    #[test]
    fn majority_may_give_up_the_voter_or_learner_that_it_waits_for() {
        assert_eq!(decide(THREE, &[torn(5), sound(5)], &[3]), Ok(()));
        assert_eq!(decide(THREE, &[torn(5), torn(4), sound(5)], &[4]), Ok(()));
        assert_eq!(decide(THREE, &[sound(4), torn(5)], &[3]), Err(GiveUpError::AskOther(2)));
    }

    #[test]
    fn member_that_holds_up_nothing_is_not_given_up() {
        assert_eq!(decide(THREE, &[torn(5), sound(5)], &[2]), Err(GiveUpError::Responds(2)));
        assert_eq!(decide(THREE, &[sound(5), sound(5)], &[3]), Err(GiveUpError::NotNeeded));
        let leader = NodeState { leads: true, ..sound(5) };
        assert_eq!(decide(THREE, &[torn(5), leader], &[3]), Err(GiveUpError::NotNeeded));
    }

    #[test]
    fn node_that_lags_does_not_rely_on_its_own_membership() {
        assert_eq!(decide(THREE, &[sound(4), sound(5)], &[3]), Err(GiveUpError::AskOther(2)));
    }

    #[test]
    fn rest_must_respond_and_be_a_majority_of_each_voter_set() {
        assert_eq!(decide(THREE, &[torn(5)], &[2, 3]), Err(GiveUpError::NoMajority));
        let joint: &[&[u64]] = &[&[1, 2, 3], &[1, 3]];
        assert_eq!(decide(joint, &[torn(5), sound(5)], &[3]), Err(GiveUpError::NoMajority));
        let five: &[&[u64]] = &[&[1, 2, 3, 4, 5]];
        let rest = [torn(5), sound(5), sound(5)];
        assert_eq!(decide(five, &rest, &[4]), Err(GiveUpError::AlsoAbsent([5].into())));
        assert_eq!(decide(five, &rest, &[4, 5]), Ok(()));
    }

    #[test]
    fn member_that_may_have_the_only_copy_of_a_known_entry_is_not_given_up() {
        let had_more = NodeState { had_synced: sound(6).last, ..torn(5) };
        assert_eq!(decide(THREE, &[sound(5), had_more], &[3]), Err(GiveUpError::HistoryLost));
        assert_eq!(decide(THREE, &[sound(6), had_more], &[3]), Ok(()));
        let knows_more = NodeState { committed_entries: 7, ..sound(5) };
        assert_eq!(decide(THREE, &[knows_more, torn(5)], &[3]), Err(GiveUpError::HistoryLost));
    }
}
