//! V19: a damaged replica says so and ends; and no replica refuses what nobody damaged. (Of replicas whose disks were lost,
//! [`super::lost_disks`].)
//!
//! A node that finds its data damaged ends with an exit code of its own. Until it has read what is damaged it takes part as before, so it
//! must have what it had: who votes by a shorter log, or has forgotten its vote, votes with damaged data. What it answered is held to
//! everything else that is judged here: V2, V11 and V13 would name it. A node that is started with what is another's ends, too, with
//! the code for that.

use std::ops::RangeInclusive;

use super::timeline::MS;
use super::{Evidence, Finding, raft};
use crate::history::{FaultStage, ProcessStep, StatusSample};
use crate::scenario::{FaultKind, Hurt};

/// The protocol's own exit codes (`cluster-config/README.md`): what is on the disk is damaged, or does not fit together.
const CORRUPT: i32 = 21;
const UNUSABLE: i32 = 22;
/// Somebody killed it.
const SIGKILL: i32 = 9;
/// What a node knew to be committed so long before it was killed is in its log: a follower hears that from the leader, and may be told
/// before it has written the entry itself.
const WRITTEN_WITHIN_NS: u64 = 1_000 * MS;

pub(super) fn finding() -> Finding {
    Finding::new("V19", "a damaged replica says so and ends; a lost one comes back as a new member")
}

#[must_use]
pub fn damage_is_told(evidence: &Evidence) -> Finding {
    let mut finding = finding();
    let (damaged, mistaken) = (times_of(evidence, Hurt::Damages), times_of(evidence, Hurt::StartsWrongly));
    for event in &evidence.processes {
        let ProcessStep::Exited { code, signal } = event.step else { continue };
        finding.checked += 1;
        let node = event.node;
        let is_then = |(_, hit, times): &&Damaged| *hit == node && times.contains(&event.at_ns);
        if let Some((number, ..)) = mistaken.iter().find(is_then) {
            if code != Some(UNUSABLE) {
                finding.violated(&[], None, || {
                    format!("fault {number}: node {node} was started on a wrong disk or id and did not end with {UNUSABLE}")
                });
            }
            continue;
        }
        match (damaged.iter().find(is_then), code, signal) {
            (Some(_), Some(CORRUPT), _) => {}
            (Some((number, ..)), _, Some(SIGKILL)) => {
                finding.unsure(format!(
                    "fault {number}: node {node} was killed by somebody before it could say that it is damaged"
                ));
            }
            (Some((number, ..)), ..) => {
                let how = code.map_or_else(|| format!("signal {}", signal.unwrap_or(0)), |code| format!("exit code {code}"));
                finding.violated(&[], None, || {
                    format!("fault {number}: node {node} was damaged and ended with {how}, not {CORRUPT}")
                });
            }
            (None, Some(code @ (CORRUPT | UNUSABLE)), _) => {
                finding.violated(&[], None, || {
                    format!("node {node} refused its data with exit code {code}, and nobody had damaged it")
                });
            }
            (None, ..) => {}
        }
    }
    damaged.iter().for_each(|damage| has_what_it_had(evidence, damage, &mut finding));
    finding
}

fn has_what_it_had(evidence: &Evidence, (number, node, times): &Damaged, finding: &mut Finding) {
    let its_own = || evidence.statuses.iter().filter(|sample| sample.node == *node);
    let written_ns = times.start().saturating_sub(WRITTEN_WITHIN_NS);
    let committed =
        its_own().filter(|sample| sample.at_ns <= written_ns).map(|sample| sample.committed_index).max().unwrap_or(0);
    let mut before = its_own().rfind(|sample| sample.at_ns < *times.start());
    for sample in its_own().filter(|sample| times.contains(&sample.at_ns) && sample.role.takes_part()) {
        finding.checked += 1;
        let StatusSample { term, voted_for, last_log_index, .. } = *sample;
        let is_another_vote = before.is_some_and(|before| term < before.term || raft::is_second_vote(before, sample));
        if is_another_vote || last_log_index < committed {
            let had = before.map(|before| (before.term, before.voted_for));
            finding.violated(&[], Some(last_log_index), || {
                format!(
                    "fault {number}: node {node} was damaged, and takes part with a vote for {voted_for} in term {term} and a log up to \
                     {last_log_index}; before, term and vote were {had:?}, and {committed} was committed"
                )
            });
            // Once is enough.
            return;
        }
        before = Some(sample);
    }
}

/// Number of the fault, node, and from when to when its files were damaged, or not its own.
type Damaged = (u32, u16, RangeInclusive<u64>);

fn times_of(evidence: &Evidence, hurt: Hurt) -> Vec<Damaged> {
    let is_damage = |kind: &str| FaultKind::named(kind).is_some_and(|kind| kind.hurt() == hurt);
    let of_damage = || evidence.faults.iter().filter(|event| is_damage(&event.kind));
    let begun = of_damage().filter(|event| event.stage == FaultStage::Injected);
    begun
        .map(|begun| {
            let is_its_end = |event: &&crate::history::FaultEvent| {
                event.stage == FaultStage::Healed && (event.fault, event.node) == (begun.fault, begun.node)
            };
            let end_ns = of_damage().find(is_its_end).map_or(u64::MAX, |end| end.at_ns);
            (begun.fault, begun.node, begun.at_ns..=end_ns)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{FaultEvent, NodeRole, ProcessEvent};

    fn event(fault: u32, stage: FaultStage, kind: &str, node: u16, at_ns: u64) -> FaultEvent {
        FaultEvent { at_ns, fault, stage, kind: kind.into(), node, role: NodeRole::Follower, term: 1 }
    }

    /// Broken and unsure: node 2 is damaged from 10 to 20, and another node ends.
    fn judge(node: u16, at_ns: u64, code: Option<i32>, signal: Option<i32>) -> (u64, usize) {
        const FLIP: &str = "flip-log-follower";
        let faults = vec![
            event(4, FaultStage::Injected, "kill-follower", 1, 1),
            event(5, FaultStage::Healed, FLIP, 2, 12),
            event(3, FaultStage::Healed, FLIP, 3, 13),
            event(3, FaultStage::Injected, FLIP, 2, 10),
            event(3, FaultStage::Effective, FLIP, 2, 11),
            event(3, FaultStage::Healed, FLIP, 2, 20),
        ];
        let processes = vec![ProcessEvent { at_ns, node, step: ProcessStep::Exited { code, signal } }];
        let finding = damage_is_told(&Evidence { faults, processes, ..Evidence::default() });
        assert_eq!(finding.checked, 1);
        (finding.violations, finding.inconclusive.len())
    }

    #[test]
    fn who_is_started_with_what_is_anothers_refuses_it() {
        for (code, signal, violations) in [(Some(UNUSABLE), None, 0), (Some(CORRUPT), None, 1), (None, Some(SIGKILL), 1)] {
            let faults = vec![event(1, FaultStage::Injected, "wrong-id-follower", 2, 10)];
            let processes = vec![ProcessEvent { at_ns: 15, node: 2, step: ProcessStep::Exited { code, signal } }];
            assert_eq!(damage_is_told(&Evidence { faults, processes, ..Evidence::default() }).violations, violations);
        }
    }

    #[test]
    fn who_is_damaged_and_takes_part_has_its_vote_and_its_log() {
        let says = |at_ms: u64, term, voted_for, last_log_index| StatusSample {
            at_ns: at_ms * MS,
            node: 2,
            role: NodeRole::Follower,
            term,
            voted_for,
            leader: 1,
            last_log_index,
            committed_index: last_log_index,
            ..StatusSample::default()
        };
        let broken = |sample: StatusSample| {
            let fault = |stage, at_ms: u64| event(3, stage, "flip-log-follower", 2, at_ms * MS);
            let faults = vec![fault(FaultStage::Injected, 5_000), fault(FaultStage::Healed, 6_000)];
            // What was committed last may not have been written yet when it was killed.
            let statuses = vec![says(4_000, 7, 3, 100), says(4_900, 7, 3, 120), sample];
            let finding = damage_is_told(&Evidence { faults, statuses, ..Evidence::default() });
            assert!(finding.checked >= finding.violations, "what is told was looked at");
            finding.violations
        };
        assert_eq!([says(5_500, 7, 3, 100), says(5_500, 7, 1, 120), says(5_500, 8, 2, 130)].map(broken), [0; 3]);
        assert_eq!(broken(says(5_500, 7, 3, 99)), 1, "it forgot an entry");
        assert_eq!(broken(says(5_500, 7, 2, 120)), 1, "it voted again");
        assert_eq!(broken(says(5_500, 6, 3, 120)), 1, "it is in a term that was over");
        assert_eq!(broken(says(5_000, 6, 3, 120)), 1, "from the moment of the damage");
        assert_eq!(broken(StatusSample { role: NodeRole::Shutdown, ..says(5_500, 6, 2, 0) }), 0, "it takes no part");
        assert_eq!(broken(says(6_500, 7, 3, 99)), 0, "it was mended");
    }

    #[test]
    fn a_damaged_node_ends_as_such_and_no_other_does() {
        for (node, at_ns, code, signal, expected) in [
            (2, 15, Some(CORRUPT), None, (0, 0)),
            (2, 10, Some(CORRUPT), None, (0, 0)),
            (2, 20, Some(CORRUPT), None, (0, 0)),
            (2, 15, Some(101), None, (1, 0)),
            (2, 15, Some(UNUSABLE), None, (1, 0)),
            (2, 15, None, Some(6), (1, 0)),
            (2, 15, None, Some(SIGKILL), (0, 1)),
            (2, 9, Some(CORRUPT), None, (1, 0)),
            (2, 21, Some(CORRUPT), None, (1, 0)),
            (1, 15, Some(CORRUPT), None, (1, 0)),
            (1, 15, Some(UNUSABLE), None, (1, 0)),
            (1, 15, Some(0), None, (0, 0)),
            (1, 15, None, Some(SIGKILL), (0, 0)),
        ] {
            assert_eq!(judge(node, at_ns, code, signal), expected, "{node} {at_ns} {code:?} {signal:?}");
        }
    }
}
