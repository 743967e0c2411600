//! V19 for lost disks: a node that has forgotten its votes and acknowledgements never takes part
//! under its old id. It rejoins as a new member, first as a learner, and is a voter at the end. V13
//! checks that it then holds the same data as the others. The same rules apply to a member that an
//! operator gave up.

use std::collections::BTreeSet;

use stampede_chaos_history::{NodeRole, ProcessStep, StatusSample};

use crate::{Evidence, Finding, Invariant};

/// A disk that was lost.
struct Loss {
    fault: u32,
    node: u16,
    /// When its node was killed and the disk wiped.
    lost_ns: u64,
    /// When the next process started, with an empty disk. Every status that was recorded after this
    /// time is from the new process. The old process's exit is no such boundary, because a status
    /// can be recorded late.
    started_ns: u64,
    /// When the node was seen to refuse to take part.
    refused_ns: Option<u64>,
}

/// The lost disks of a run, sorted by time.
pub(crate) struct Losses(Vec<Loss>);

impl Losses {
    /// Includes only losses after which the node was started again.
    pub(crate) fn from_evidence(evidence: &Evidence) -> Self {
        let spans = evidence.spans_of(|kind| kind.action.loses_disk());
        let losses = spans.iter().filter_map(|lost| {
            let is_start = |step| matches!(step, ProcessStep::Started { .. });
            let mut starts = evidence.processes_of(lost.node).filter(|event| is_start(event.step));
            let started = starts.find(|event| event.at_ns >= lost.injected_ns)?;
            Some(Loss {
                fault: lost.fault,
                node: lost.node,
                lost_ns: lost.injected_ns,
                started_ns: started.at_ns,
                refused_ns: lost.effective_ns,
            })
        });
        Self(losses.collect())
    }

    /// Whether a node restarted with an empty disk between two of its samples.
    pub(crate) fn lie_between(&self, before: &StatusSample, after: &StatusSample) -> bool {
        let is_between =
            |loss: &Loss| before.at_ns < loss.started_ns && loss.started_ns <= after.at_ns;
        self.0.iter().any(|loss| loss.node == after.node && is_between(loss))
    }
}

#[must_use]
pub(crate) fn wiped_nodes_rejoin(evidence: &Evidence) -> Finding {
    let mut finding = Finding::of(Invariant::DiskFaults);
    let losses = Losses::from_evidence(evidence);
    for loss in &losses.0 {
        let next =
            losses.0.iter().filter(|other| other.node == loss.node && other.lost_ns > loss.lost_ns);
        let until_ns = next.map(|other| other.lost_ns).min().unwrap_or(u64::MAX);
        let before = || evidence.statuses.iter().filter(|sample| sample.at_ns < loss.started_ns);
        let Some(old) = before().rfind(|sample| sample.node == loss.node).map(StatusSample::member)
        else {
            finding.mark_inconclusive(format!(
                "fault {}: the member id of node {} before it lost its disk is unknown",
                loss.fault, loss.node
            ));
            continue;
        };
        let spent: BTreeSet<u64> = before().map(StatusSample::member).collect();
        let times = loss.started_ns..until_ns;
        let its_own = evidence.samples_of(loss.node).filter(|sample| times.contains(&sample.at_ns));
        rejoins_as_new_member(evidence, loss, &spent, &its_own.collect::<Vec<_>>(), &mut finding);
        old_id_stays_unused(evidence, loss, old, &mut finding);
    }
    finding
}

/// `spent` holds the ids that members had before. `its_own` holds the node's statuses since its
/// restart.
fn rejoins_as_new_member(
    evidence: &Evidence,
    loss: &Loss,
    spent: &BTreeSet<u64>,
    its_own: &[&StatusSample],
    finding: &mut Finding,
) {
    let fault = loss.fault;
    let node = loss.node;
    let mut report = |sample: &StatusSample, text: String| {
        let what = format!("node {node} lost its disk, and {text}");
        finding.violated_in_fault(fault, Some(sample.applied_index), &what);
    };
    let mut checked = 0;
    let mut has_been_learner = false;
    for sample in its_own {
        checked += 1;
        let member = sample.member();
        let role = sample.role;
        has_been_learner |= role == NodeRole::Learner;
        if spent.contains(&member)
            && (role.takes_part() || (sample.voted_for != 0 && sample.term > 0))
        {
            let term = sample.term;
            let voted_for = sample.voted_for;
            report(
                sample,
                format!(
                    "is a {} as member {member} again, in term {term} with a vote for {voted_for}",
                    role.name()
                ),
            );
        } else if role.has_vote() && !has_been_learner {
            report(sample, format!("is a voter as member {member} without having been a learner"));
            // Report this violation only once.
            has_been_learner = true;
        }
    }
    finding.checked += checked;
    match its_own.last() {
        Some(last) if last.role.has_vote() => {}
        _ if evidence.history_is_cut => {
            finding.mark_inconclusive(format!(
                "fault {fault}: the history ends before node {node} was a voter again"
            ));
        }
        last => {
            let role = last.map_or("unresponsive", |last| last.role.name());
            let what =
                format!("node {node} lost its disk, and its final state is {role}, not voter");
            finding.violated_in_fault(fault, None, &what);
        }
    }
}

/// Once the node has refused to take part, its old id neither leads nor gets a vote in any new
/// term. Terms that began before the refusal are exempt, because the node may have started an
/// election before it was killed.
fn old_id_stays_unused(evidence: &Evidence, loss: &Loss, old: u64, finding: &mut Finding) {
    let Some(refused_ns) = loss.refused_ns else { return };
    let before = evidence.statuses.iter().filter(|sample| sample.at_ns < refused_ns);
    let begun = before.map(|sample| sample.term).max().unwrap_or_default();
    for sample in
        evidence.statuses.iter().filter(|sample| sample.at_ns >= refused_ns && sample.term > begun)
    {
        finding.checked += 1;
        if sample.leader == old || sample.voted_for == old {
            let fault = loss.fault;
            let by = sample.node;
            let term = sample.term;
            let what = format!(
                "member {old} lost its disk, but node {by} follows it or votes for it in term \
                 {term}"
            );
            finding.violated_in_fault(fault, Some(sample.applied_index), &what);
        }
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{Appended, FaultEvent, FaultStage};

    use super::*;
    use crate::fixtures::{self, stage, started};

    /// A status of node 3.
    fn status(at_ns: u64, member: u64, role: NodeRole, term: u64) -> StatusSample {
        StatusSample { role, term, member: Appended(member), ..fixtures::status(3, at_ns) }
    }

    fn leads(at_ns: u64, term: u64) -> StatusSample {
        StatusSample {
            node: 1,
            leader: 1,
            voted_for: 1,
            ..status(at_ns, 1, NodeRole::Leader, term)
        }
    }

    /// Node 3 loses its disk at 100, is started at 150, and is seen to refuse at 200.
    fn lost(its_own: &[StatusSample], others: &[StatusSample]) -> Evidence {
        let step = |at_ns, step| stage(1, "lose-disk-follower", 3, step, at_ns);
        let was = [status(50, 3, NodeRole::Follower, 5), leads(60, 5)];
        let mut statuses = [&was[..], its_own, others].concat();
        statuses.sort_by_key(|sample| sample.at_ns);
        Evidence {
            faults: vec![step(100, FaultStage::Injected), step(200, FaultStage::Effective)],
            processes: vec![started(3, 0), started(3, 150), started(3, 300)],
            statuses,
            ..Evidence::default()
        }
    }

    fn correct_rejoin() -> Vec<StatusSample> {
        vec![
            status(160, 3, NodeRole::Uninitialized, 0),
            status(310, 4, NodeRole::Uninitialized, 0),
            status(320, 4, NodeRole::Learner, 5),
            status(400, 4, NodeRole::Follower, 5),
        ]
    }

    #[test]
    fn wiped_node_rejoins_with_new_id_and_becomes_voter() {
        let finding = wiped_nodes_rejoin(&lost(&correct_rejoin(), &[leads(500, 6)]));
        assert_eq!(finding.problems(), (0, 0), "{:?}", finding.shown);
        assert_eq!(finding.checked, 5, "four samples of its own, and one of a later term");
    }

    #[test]
    fn late_status_of_the_old_process_is_ignored() {
        let late = status(140, 3, NodeRole::Follower, 5);
        assert_eq!(
            wiped_nodes_rejoin(&lost(&[vec![late], correct_rejoin()].concat(), &[])).violations,
            0
        );
    }

    #[test]
    fn each_wrong_way_to_rejoin_is_reported() {
        let with = |at: usize, sample: StatusSample| {
            let mut its_own = correct_rejoin();
            its_own[at] = sample;
            its_own
        };
        let voted = StatusSample { voted_for: 1, ..status(160, 3, NodeRole::Uninitialized, 6) };
        for (its_own, expected) in [
            (with(0, status(160, 3, NodeRole::Follower, 5)), "is a follower as member 3 again"),
            (with(0, voted), "with a vote for 1"),
            (with(2, status(320, 1, NodeRole::Learner, 5)), "is a learner as member 1 again"),
            (with(2, status(320, 4, NodeRole::Follower, 5)), "without having been a learner"),
            (with(3, status(400, 4, NodeRole::Learner, 5)), "its final state is learner"),
            (Vec::new(), "its final state is unresponsive"),
        ] {
            let finding = wiped_nodes_rejoin(&lost(&its_own, &[]));
            assert_eq!(finding.violations, 1, "{expected}: {:?}", finding.shown);
            assert!(finding.shown[0].text.contains(expected), "{expected}: {:?}", finding.shown);
        }
    }

    #[test]
    fn old_id_must_not_lead_or_get_votes_in_later_terms() {
        let follows =
            |term, leader, voted_for| StatusSample { leader, voted_for, ..leads(500, term) };
        let violations =
            |sample| wiped_nodes_rejoin(&lost(&correct_rejoin(), &[sample])).violations;
        assert_eq!([violations(follows(6, 3, 1)), violations(follows(6, 0, 3))], [1, 1]);
        assert_eq!(violations(follows(5, 0, 3)), 0, "that term had begun before");
        assert_eq!(
            violations(StatusSample { at_ns: 200, ..follows(6, 3, 1) }),
            1,
            "from the moment of its refusal"
        );
    }

    #[test]
    fn run_without_lost_disks_checks_nothing() {
        let mut evidence = lost(&correct_rejoin(), &[]);
        evidence.faults.clear();
        assert_eq!(wiped_nodes_rejoin(&evidence).checked, 0);
    }

    #[test]
    fn truncated_history_is_inconclusive_about_promotion() {
        let evidence = Evidence { history_is_cut: true, ..lost(&correct_rejoin()[..3], &[]) };
        assert_eq!(wiped_nodes_rejoin(&evidence).problems(), (0, 1));
    }

    #[test]
    fn loss_takes_effect_at_the_nodes_next_start() {
        let mut evidence = lost(
            &[status(150, 4, NodeRole::Learner, 5), status(400, 4, NodeRole::Follower, 5)],
            &[],
        );
        evidence.processes.insert(1, started(2, 110));
        assert_eq!(wiped_nodes_rejoin(&evidence).violations, 0);
        let at = |at_ns| status(at_ns, 4, NodeRole::Learner, 5);
        let losses = Losses::from_evidence(&evidence);
        assert!(losses.lie_between(&at(149), &at(150)));
        assert!(!losses.lie_between(&at(150), &at(151)));
    }

    #[test]
    fn vote_needs_both_a_term_and_a_candidate() {
        for (term, voted_for) in [(5, 0), (0, 3)] {
            let mut its_own = correct_rejoin();
            its_own[0].term = term;
            its_own[0].voted_for = voted_for;
            assert_eq!(
                wiped_nodes_rejoin(&lost(&its_own, &[])).violations,
                0,
                "{term} {voted_for}"
            );
        }
    }

    #[test]
    fn promotion_after_a_second_loss_does_not_count_for_the_first() {
        let its_own = [
            status(160, 4, NodeRole::Learner, 5),
            status(320, 5, NodeRole::Learner, 5),
            status(400, 5, NodeRole::Follower, 5),
        ];
        let mut evidence = lost(&its_own, &[]);
        let again = FaultEvent { at_ns: 250, fault: 2, ..evidence.faults[0].clone() };
        evidence.faults.push(again);
        let found = wiped_nodes_rejoin(&evidence);
        assert!(found.violations == 1 && found.shown[0].text.starts_with("fault 1:"), "{found:?}");
    }
}
