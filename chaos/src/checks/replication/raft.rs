//! V16: Raft's safety properties, checked on every status sample.
//!
//! - A term has one leader.
//! - A node's term, vote and snapshot never go back. Its committed, applied and purged indexes go
//!   back only across a restart. All may go back after an injected loss or a reported repair.
//! - purged ≤ snapshot ≤ applied ≤ committed ≤ last.
//! - Committed entries never change. This is checked where an entry was exported more than once;
//!   elsewhere the digests of V13 cover it.

use stampede_chaos_history::cluster::repair::ListedRepair;
use stampede_chaos_history::{NodeRole, Outcome, ProcessEvent, ProcessStep, StatusSample};
use stampede_chaos_scenario::ActionKind;
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::plain::plain;
use stampede_chaos_util::stats::MS;

use super::lost_disks::Losses;
use crate::{Case, Evidence, Finding, Invariant};

fn finding() -> Finding {
    Finding::of(Invariant::RaftSafety)
}

#[must_use]
pub(crate) fn raft_invariants(evidence: &Evidence) -> Finding {
    let mut finding = finding();
    one_leader_per_term(evidence, &mut finding);
    let starts_and_exits = starts_and_exits(&evidence.processes);
    let losses = Losses::from_evidence(evidence);
    let damaged_starts = starts_after_losses(evidence);
    let spans_with = |action| evidence.spans_of(|kind| kind.action == action);
    let late_mounts = spans_with(ActionKind::LateMount);
    let lost_snapshots = spans_with(ActionKind::LostSnapshots);
    let mut before: Map<u16, &StatusSample> = Map::default();
    for sample in &evidence.statuses {
        finding.checked += 1;
        indexes_are_in_order(sample, &mut finding);
        // The node's volume is not mounted yet. Skip the sample, so that the state after the mount
        // is compared with the state before the fault.
        if sample.role == NodeRole::Uninitialized
            && late_mounts.iter().any(|span| span.covers(sample.node, sample.at_ns))
        {
            continue;
        }
        // A node's state starts afresh after a lost disk or a restore, so samples are not compared
        // across either. V19 and V24 check those cases.
        let is_old = |sample: &StatusSample| {
            evidence.loss.as_ref().is_some_and(|loss| loss.is_old(sample.at_ns))
        };
        let kept_its_disk = |before: &&StatusSample| {
            !losses.lie_between(before, sample) && is_old(before) == is_old(sample)
        };
        if let Some(before) = before.insert(sample.node, sample).filter(kept_its_disk) {
            let changes = starts_and_exits.get(&sample.node).map_or(&[][..], Vec::as_slice);
            let next = changes.partition_point(|at_ns| *at_ns < before.at_ns);
            let restarted = changes.get(next).is_some_and(|at_ns| *at_ns <= sample.at_ns)
                || evidence.facts.live.is_some() && uptime_shows_restart(before, sample);
            let is_between = |(node, at_ns): &(u16, u64)| {
                *node == sample.node && (before.at_ns + 1..=sample.at_ns).contains(at_ns)
            };
            // A repair restarts the node without a new process, so only its uptime shows the
            // restart.
            let is_repaired =
                reports_loss(before, sample) && (restarted || uptime_shows_restart(before, sample));
            if !is_repaired && !damaged_starts.iter().any(is_between) {
                let lost_snapshot = restarted
                    && lost_snapshots.iter().any(|span| span.covers(sample.node, sample.at_ns));
                state_is_monotonic(before, sample, restarted, lost_snapshot, &mut finding);
            }
        }
    }
    finding.checked += evidence.log.compared;
    for index in &evidence.log.conflicts {
        finding.violated(&[], Some(*index), || {
            format!("two exports show different entries at index {index}")
        });
    }
    for (index, pair) in (evidence.log.first_index..).zip(evidence.log.outlines().windows(2)) {
        if pair[1].term < pair[0].term {
            finding.violated(&[], Some(index + 1), || {
                format!("the log's term goes back from {} to {}", pair[0].term, pair[1].term)
            });
        }
    }
    if evidence.statuses.is_empty() {
        finding.mark_inconclusive("there was nothing to check: no node was sampled");
    }
    finding
}

/// Whether `after` lists a repair for lost data that was not yet finished in `before`. The repair
/// need not be new, because a node may list a repair just before it restarts.
fn reports_loss(before: &StatusSample, after: &StatusSample) -> bool {
    let was_over = |repair: &ListedRepair| {
        before.repair.listed.iter().any(|it| it.is_same(repair) && it.is_finished)
    };
    after.repair.listed.iter().any(|repair| !repair.is_torn_write() && !was_over(repair))
}

/// The nodes and times of the starts on a disk from which a fault had removed writes.
fn starts_after_losses(evidence: &Evidence) -> Vec<(u16, u64)> {
    let losses = evidence.spans_of(|kind| kind.action.loses_writes());
    let starts =
        evidence.processes.iter().filter(|event| matches!(event.step, ProcessStep::Started { .. }));
    let starts = starts.map(|event| (event.node, event.at_ns));
    starts.filter(|(node, at_ns)| losses.iter().any(|span| span.covers(*node, *at_ns))).collect()
}

/// Whether the node's uptime shows a restart between two samples. The tool can miss a restart: on a
/// live cluster, a supervisor may restart a killed node before the tool has seen it exit.
fn uptime_shows_restart(before: &StatusSample, after: &StatusSample) -> bool {
    let uptime_ms = after.uptime_ms.0;
    uptime_ms < before.uptime_ms.0 || uptime_ms <= after.at_ns.saturating_sub(before.at_ns) / MS
}

/// The start and exit times of each node, sorted.
fn starts_and_exits(events: &[ProcessEvent]) -> Map<u16, Vec<u64>> {
    let mut by_node: Map<u16, Vec<u64>> = Map::default();
    for event in events.iter().filter(|event| event.step != ProcessStep::Ready) {
        by_node.entry(event.node).or_default().push(event.at_ns);
    }
    by_node.values_mut().for_each(|times| times.sort_unstable());
    by_node
}

/// The member that leads the sample's term, according to its node.
#[must_use]
pub fn named_leader(sample: &StatusSample) -> Option<u64> {
    let leader = if sample.role == NodeRole::Leader { sample.member() } else { sample.leader };
    (leader != 0 && sample.role != NodeRole::Candidate).then_some(leader)
}

fn one_leader_per_term(evidence: &Evidence, finding: &mut Finding) {
    let mut leaders: Map<u64, u64> = Map::default();
    for sample in &evidence.statuses {
        let Some(leader) = named_leader(sample) else { continue };
        let first = *leaders.entry(sample.term).or_insert(leader);
        if first != leader {
            let node = sample.node;
            let term = sample.term;
            let text =
                format!("term {term} has leaders {first} and {leader} (seen at node {node})");
            finding.violated_at(sample.at_ns, None, text);
        }
    }
}

/// The purged, snapshot, applied, committed and last indexes, unless they are in that order.
#[must_use]
pub fn misordered_indexes(sample: &StatusSample) -> Option<[u64; 5]> {
    let StatusSample {
        purged_index,
        snapshot_index,
        applied_index,
        committed_index,
        last_log_index,
        ..
    } = *sample;
    let order = [purged_index, snapshot_index, applied_index, committed_index, last_log_index];
    (!order.is_sorted()).then_some(order)
}

fn indexes_are_in_order(sample: &StatusSample, finding: &mut Finding) {
    if let Some(order) = misordered_indexes(sample) {
        finding.violated(&[], Some(sample.applied_index), || {
            format!(
                "node {}: the purged, snapshot, applied, committed and last indexes are out of \
                 order: {}",
                sample.node,
                plain(&order)
            )
        });
    }
}

/// Checks that a node's Raft state does not go back between two samples.
///
/// The committed, applied and purged indexes may go back in a restart, because they are not synced
/// to disk. A term, a vote and a snapshot are on disk before the node reports them, so they must
/// survive a restart.
fn state_is_monotonic(
    before: &StatusSample,
    after: &StatusSample,
    restarted: bool,
    lost_snapshot: bool,
    finding: &mut Finding,
) {
    let node = after.node;
    let mut must_not_fall = vec![("term", before.term, after.term)];
    if !lost_snapshot {
        must_not_fall.push(("snapshot index", before.snapshot_index, after.snapshot_index));
    }
    if !restarted {
        must_not_fall.push(("committed index", before.committed_index, after.committed_index));
        must_not_fall.push(("applied index", before.applied_index, after.applied_index));
        must_not_fall.push(("purged index", before.purged_index, after.purged_index));
    }
    for (name, was, is) in must_not_fall {
        if is < was {
            finding.violated(&[], Some(after.applied_index), || {
                format!("node {node}: {name} went back from {was} to {is}")
            });
        }
    }
    if is_second_vote(before, after) {
        finding.violated(&[], None, || {
            format!(
                "node {node}: in term {} it voted both for {} and for {}",
                after.term, before.voted_for, after.voted_for
            )
        });
    }
}

/// A node that voted for a losing candidate adopts the vote for the term's leader when it learns of
/// it. Any other change within a term is a second vote.
pub(crate) fn is_second_vote(before: &StatusSample, after: &StatusSample) -> bool {
    let took_over = after.voted_for != 0 && after.voted_for == after.leader;
    before.term == after.term
        && before.voted_for != 0
        && after.voted_for != before.voted_for
        && !took_over
}

/// Checks that the term in a write's response is at least the term of the write's log entry.
#[must_use]
pub(crate) fn response_terms_are_current(case: &Case) -> Finding {
    let mut finding = finding();
    for op in &case.lot.ops {
        for answer in &op.answers {
            let Outcome::Written(written) = &answer.outcome else { continue };
            let receipt = written.receipt;
            let Some(entry) = case.evidence.log.entry(receipt.place.log_index) else { continue };
            finding.checked += 1;
            if receipt.term < entry.term {
                finding.violated(&[op.id()], Some(receipt.place.log_index), || {
                    format!(
                        "the response has term {}, but its entry has term {}",
                        receipt.term, entry.term
                    )
                });
            }
        }
    }
    finding
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{Appended, FaultStage};

    use super::*;
    use crate::fixtures::{found_by, stage, started, status};

    fn sample(term: u64, voted_for: u64, leader: u64) -> StatusSample {
        StatusSample { node: 2, term, voted_for, leader, ..StatusSample::default() }
    }

    fn rival_leaders(statuses: Vec<StatusSample>) -> u64 {
        let evidence = Evidence { statuses, ..Evidence::default() };
        found_by(|finding| one_leader_per_term(&evidence, finding)).violations
    }

    #[test]
    fn vote_changes_within_a_term_only_to_its_leader() {
        let rows = [
            (sample(3, 2, 0), sample(3, 1, 1), 0),
            (sample(3, 2, 0), sample(3, 1, 0), 1),
            (sample(3, 2, 0), sample(3, 0, 0), 1),
            (sample(3, 2, 0), sample(4, 1, 0), 0),
            (sample(3, 2, 2), sample(2, 2, 2), 1),
        ];
        for (before, after, violations) in rows {
            let finding = found_by(|it| state_is_monotonic(&before, &after, true, false, it));
            assert_eq!(finding.violations, violations, "{before:?} {after:?}");
        }
    }

    #[test]
    fn leader_is_identified_by_member_id() {
        let leads = StatusSample { role: NodeRole::Leader, member: Appended(4), ..sample(3, 4, 4) };
        let violations = |leader| {
            rival_leaders(vec![
                leads.clone(),
                StatusSample { node: 1, ..sample(3, leader, leader) },
            ])
        };
        assert_eq!((violations(4), violations(2)), (0, 1));
    }

    #[test]
    fn lost_disk_resets_state_from_the_next_start() {
        let fault = stage(1, "lose-disk-follower", 2, FaultStage::Injected, 100);
        let process = started(2, 150);
        let at = |at_ns, term| StatusSample { at_ns, ..sample(term, 0, 0) };
        let violations = |looks: &[(u64, u64)]| {
            let statuses = looks.iter().map(|(at_ns, term)| at(*at_ns, *term)).collect();
            let faults = vec![fault.clone()];
            let processes = vec![process];
            raft_invariants(&Evidence { faults, processes, statuses, ..Evidence::default() })
                .violations
        };
        assert_eq!(violations(&[(50, 3), (160, 0), (200, 3)]), 0);
        assert_eq!(
            violations(&[(50, 3), (120, 3), (160, 0)]),
            0,
            "sampled before the kill and recorded after it"
        );
        assert_eq!(
            violations(&[(50, 3), (160, 0), (200, 3), (210, 2)]),
            1,
            "it must not lose its new state"
        );
        assert_eq!(violations(&[(50, 3), (120, 2)]), 1);
    }

    #[test]
    fn restart_may_forget_a_purge_but_not_a_snapshot() {
        let at = |snapshot_index, purged_index| StatusSample {
            snapshot_index,
            purged_index,
            ..sample(3, 1, 1)
        };
        for (after, restarted, violations) in [
            (at(6, 5), false, 0),
            (at(6, 3), false, 1),
            (at(6, 3), true, 0),
            (at(5, 4), false, 1),
            (at(5, 4), true, 1),
        ] {
            let finding =
                found_by(|it| state_is_monotonic(&at(6, 4), &after, restarted, false, it));
            assert_eq!(finding.violations, violations, "{after:?}");
        }
    }

    #[test]
    fn indexes_are_ordered() {
        let violations = |purged_index, applied_index| {
            let sample = StatusSample {
                purged_index,
                snapshot_index: 2,
                applied_index,
                committed_index: 3,
                last_log_index: 3,
                ..Default::default()
            };
            found_by(|finding| indexes_are_in_order(&sample, finding)).violations
        };
        assert_eq!([violations(1, 2), violations(1, 4)], [0, 1]);
        assert_eq!(violations(3, 3), 1, "nothing is purged that no snapshot holds");
    }

    #[test]
    fn all_nodes_report_one_leader_per_term() {
        let led = |node, role, term, leader| StatusSample { role, term, leader, ..status(node, 0) };
        use NodeRole::{Candidate, Follower, Leader};
        for (one, two, violations) in [
            (led(1, Leader, 3, 1), led(2, Follower, 3, 1), 0),
            (led(1, Leader, 3, 1), led(2, Follower, 3, 2), 1),
            // A node in the leader role counts as the leader, whatever its leader field says.
            (led(1, Leader, 3, 0), led(2, Leader, 3, 0), 1),
            (led(1, Leader, 3, 1), led(2, Leader, 4, 2), 0),
            (led(1, Leader, 3, 1), led(2, Follower, 3, 0), 0),
            (led(1, Leader, 3, 1), led(2, Candidate, 3, 2), 0),
        ] {
            assert_eq!(
                rival_leaders(vec![one.clone(), two.clone()]),
                violations,
                "{one:?} {two:?}"
            );
        }
    }

    #[test]
    fn applied_index_goes_back_only_across_a_restart() {
        let at = |at_ns, applied_index| StatusSample {
            at_ns,
            applied_index,
            committed_index: 9,
            last_log_index: 9,
            ..sample(3, 1, 1)
        };
        let exited = ProcessStep::Exited { code: None, signal: Some(9) };
        for (at_ns, node, step, violations) in [
            (15, 2, exited, 0),
            (15, 2, ProcessStep::Started { pid: 1 }, 0),
            (10, 2, exited, 0),
            (20, 2, exited, 0),
            (9, 2, exited, 1),
            (21, 2, exited, 1),
            (15, 1, exited, 1),
            (15, 2, ProcessStep::Ready, 1),
        ] {
            let processes = vec![ProcessEvent { at_ns, node, step }];
            let evidence =
                Evidence { statuses: vec![at(10, 8), at(20, 7)], processes, ..Evidence::default() };
            let finding = raft_invariants(&evidence);
            assert_eq!(
                (finding.checked, finding.violations),
                (2, violations),
                "{at_ns} {node} {step:?}"
            );
        }
    }

    #[test]
    fn run_without_samples_is_inconclusive() {
        let log_of = |compared| {
            let mut evidence = Evidence::default();
            evidence.log.compared = compared;
            raft_invariants(&evidence)
        };
        assert_eq!((log_of(5).checked, log_of(5).inconclusive.len()), (5, 1));
    }
}
