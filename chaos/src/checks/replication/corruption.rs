//! V19: a damaged replica exits only with the matching code, and no replica rejects intact data.
//! `repairs` covers replicas that repair themselves, and [`super::lost_disks`] covers replicas that
//! lost their disk.
//!
//! A node that finds corruption repairs itself, or exits with a dedicated code. Until then it takes
//! part as before, so it must still have its state: a node that votes with a shorter log, or has
//! forgotten its vote, is voting with corrupted data. Its responses are subject to all other
//! checks, so V2, V11 and V13 would report wrong ones.
//!
//! A node that is started with another node's id or data also exits with a dedicated code, and so
//! does a node whose disk fails.

use stampede_chaos_history::cluster::repair::ListedRepair;
use stampede_chaos_history::cluster::{SIGKILL, STORAGE_CORRUPT, STORAGE_IO};
use stampede_chaos_history::{Phase, ProcessEvent, ProcessStep, StatusSample};
use stampede_chaos_scenario::ActionKind;
use stampede_chaos_util::plain::plain;
use stampede_chaos_util::stats::MS;

use super::raft;
use crate::evidence::FaultSpan;
use crate::{Evidence, Finding, Invariant};

/// The node's exit code for data that does not belong to the node (`docs/reference/cli.md`).
pub(super) const UNUSABLE: i32 = 22;
/// After a disk write fails, the work that was already in flight finishes within this time.
const IN_FLIGHT_NS: u64 = 3_000 * MS;
/// If a node knew that an entry was committed at least this long before a kill, its log must have
/// the entry. The margin is needed because a follower may learn the commit index before it has
/// written the entry.
const WRITTEN_WITHIN_NS: u64 = 1_000 * MS;

#[must_use]
pub(crate) fn corruption_is_reported(evidence: &Evidence) -> Finding {
    let mut finding = Finding::of(Invariant::DiskFaults);
    let spans_where =
        |is_wanted: fn(ActionKind) -> bool| evidence.spans_of(|kind| is_wanted(kind.action));
    let spans_with = |action| evidence.spans_of(|kind| kind.action == action);

    let corrupted = spans_where(|action| action.flips_bits() || action == ActionKind::TearPage);
    let shortened = spans_where(|action| action.loses_writes() && !action.reverts_disk());
    let damaged = [&corrupted[..], &shortened].concat();
    let mistaken = spans_where(|action| {
        matches!(action, ActionKind::WrongId | ActionKind::WrongDisk) || action.reverts_disk()
    });
    let without_folder = spans_with(ActionKind::MissingFolder);
    let scan_ns = evidence.phase_start(Phase::Scan).unwrap_or(u64::MAX);
    for event in evidence
        .processes
        .iter()
        .filter(|event| !(evidence.history_is_cut && may_be_teardown(event, &damaged, &mistaken)))
    {
        let ProcessStep::Exited { code, signal } = event.step else { continue };
        finding.checked += 1;
        // The tool stops every node at the end, even one whose fault was never healed.
        if code == Some(0) && event.at_ns >= scan_ns {
            continue;
        }
        let node = event.node;
        let is_then = |span: &&FaultSpan| span.covers(node, event.at_ns);
        if let Some(FaultSpan { fault, .. }) = mistaken.iter().find(is_then) {
            if code != Some(UNUSABLE) {
                let what = format!(
                    "node {node} was started with a wrong disk or id, but did not exit with code \
                     {UNUSABLE}"
                );
                finding.violated_in_fault(*fault, None, &what);
            }
            continue;
        }
        match (damaged.iter().find(is_then), code, signal) {
            (Some(_), Some(STORAGE_CORRUPT), _) => {}
            // A shortened log can look intact until a peer contradicts it, so this exit code is
            // allowed too.
            (Some(_), Some(UNUSABLE), _) if shortened.iter().any(|span| is_then(&span)) => {}
            (Some(FaultSpan { fault, .. }), _, Some(SIGKILL)) => {
                finding.mark_inconclusive(format!(
                    "fault {fault}: node {node} was killed before it could report the corruption"
                ));
            }
            (Some(FaultSpan { fault, .. }), ..) => {
                let how = code.map_or_else(
                    || format!("signal {}", signal.unwrap_or(0)),
                    |code| format!("exit code {code}"),
                );
                let what = format!(
                    "node {node} was corrupted and ended with {how}, not exit code \
                     {STORAGE_CORRUPT}"
                );
                finding.violated_in_fault(*fault, None, &what);
            }
            (None, Some(STORAGE_CORRUPT), _) if without_folder.iter().any(|it| is_then(&it)) => {}
            (None, Some(code @ (STORAGE_CORRUPT | UNUSABLE)), _) => {
                let text = format!(
                    "node {node} rejected its data with exit code {code}, but no fault had \
                     corrupted it"
                );
                finding.violated_at(event.at_ns, None, text);
            }
            (None, ..) => {}
        }
    }
    corrupted.iter().for_each(|damage| keeps_vote_and_log(evidence, damage, &mut finding));
    for failed in spans_with(ActionKind::FailDisk) {
        exits_with_io_code(evidence, &failed, &mut finding);
        stops_applying(evidence, &failed, &mut finding);
    }
    for full in spans_with(ActionKind::FillDisk) {
        exits_with_io_code(evidence, &full, &mut finding);
    }
    finding
}

/// Whether an exit may be due to the teardown. A tool that is stopped during a fault terminates the
/// node, which is not the node's failure.
fn may_be_teardown(event: &ProcessEvent, damaged: &[FaultSpan], mistaken: &[FaultSpan]) -> bool {
    let is_cut_short =
        |span: &FaultSpan| span.covers(event.node, event.at_ns) && span.healed_ns.is_none();
    let was_stopped = matches!(event.step, ProcessStep::Exited { code: None | Some(0), .. });
    (was_stopped && damaged.iter().any(is_cut_short)) || mistaken.iter().any(is_cut_short)
}

/// The event that shows the end of the process which the fault hit. Normally this is its exit. If
/// the process exited before the fault was recorded, it is the start of the next process.
fn end_of_process<'a>(evidence: &'a Evidence, span: &FaultSpan) -> Option<&'a ProcessEvent> {
    let mut events = evidence.processes.iter();
    events.find(|event| span.covers(event.node, event.at_ns) && event.step != ProcessStep::Ready)
}

fn exits_with_io_code(evidence: &Evidence, hit: &FaultSpan, finding: &mut Finding) {
    let FaultSpan { fault, node, .. } = hit;
    let Some(ProcessStep::Exited { code: Some(code), .. }) =
        end_of_process(evidence, hit).map(|event| event.step)
    else {
        return;
    };
    // Besides `STORAGE_IO`, allow a clean stop, which may have an outside cause. Exits with
    // `STORAGE_CORRUPT` and `UNUSABLE` have already been reported.
    if !matches!(code, 0 | STORAGE_IO | STORAGE_CORRUPT | UNUSABLE) {
        let what = format!(
            "node {node} could not write to its disk and exited with code {code}, not {STORAGE_IO}"
        );
        finding.violated_in_fault(*fault, None, &what);
    }
}

/// Reports a node that keeps applying new entries after its disk has failed. The node must be seen
/// to do so twice, at least `IN_FLIGHT_NS` apart. Once proves nothing, because an idle or delayed
/// node may learn of the failure only from that write.
fn stops_applying(evidence: &Evidence, hit: &FaultSpan, finding: &mut Finding) {
    let FaultSpan { fault, node, .. } = hit;
    let end_ns = end_of_process(evidence, hit).map_or(*hit.times().end(), |event| event.at_ns);
    let goes_on_after = |at_ns: u64| {
        let then = at_ns.saturating_add(IN_FLIGHT_NS)..end_ns;
        let mut samples = evidence.samples_of(*node).filter(|sample| then.contains(&sample.at_ns));
        let first = samples.next()?;
        let had = first.last_log_index.max(first.applied_index);
        samples
            .find(|sample| sample.applied_index > had)
            .map(|sample| (sample.at_ns, sample.applied_index))
    };
    if let Some((_, index)) =
        goes_on_after(hit.injected_ns).and_then(|(at_ns, _)| goes_on_after(at_ns))
    {
        finding.checked += 1;
        let what = format!(
            "node {node} kept applying new entries, up to {index}, long after its disk had failed"
        );
        finding.violated_in_fault(*fault, Some(index), &what);
    }
}

fn keeps_vote_and_log(evidence: &Evidence, hit: &FaultSpan, finding: &mut Finding) {
    let FaultSpan { fault, node, .. } = hit;
    let node_samples = || evidence.samples_of(*node);
    let written_ns = hit.injected_ns.saturating_sub(WRITTEN_WITHIN_NS);
    let committed = node_samples()
        .filter(|sample| sample.at_ns <= written_ns)
        .map(|sample| sample.committed_index)
        .max()
        .unwrap_or(0);
    let mut before = node_samples().rfind(|sample| sample.at_ns < hit.injected_ns);
    let known = before.map_or(&[][..], |before| &before.repair.listed);
    let is_unaware =
        |sample: &&StatusSample| sample.repair.since(known).all(ListedRepair::is_torn_write);
    let then =
        node_samples().filter(|sample| hit.times().contains(&sample.at_ns)).take_while(is_unaware);
    for sample in then.filter(|sample| sample.role.takes_part()) {
        finding.checked += 1;
        let StatusSample { term, voted_for, last_log_index, .. } = *sample;
        let is_another_vote =
            before.is_some_and(|before| term < before.term || raft::is_second_vote(before, sample));
        if is_another_vote || last_log_index < committed {
            let had = before.map(|before| (before.term, before.voted_for));
            let what = format!(
                "corrupted node {node} takes part with a vote for {voted_for} in term {term} and a \
                 log up to {last_log_index}; its earlier term and vote were {}, and {committed} \
                 was committed",
                plain(&had)
            );
            finding.violated_in_fault(*fault, Some(last_log_index), &what);
            // Report each fault only once.
            return;
        }
        before = Some(sample);
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{FaultStage, NodeRole};

    use super::*;
    use crate::fixtures::{exited, stage, started, status};

    /// Counts violations and inconclusive reasons when node 2 is corrupted from 10 to 20 and `node`
    /// exits.
    fn check(node: u16, at_ns: u64, code: Option<i32>, signal: Option<i32>) -> (u64, usize) {
        const FLIP: &str = "flip-log-follower";
        let faults = vec![
            stage(4, "kill-follower", 1, FaultStage::Injected, 1),
            stage(5, FLIP, 2, FaultStage::Healed, 12),
            stage(3, FLIP, 3, FaultStage::Healed, 13),
            stage(3, FLIP, 2, FaultStage::Injected, 10),
            stage(3, FLIP, 2, FaultStage::Effective, 11),
            stage(3, FLIP, 2, FaultStage::Healed, 20),
        ];
        let processes = vec![exited(node, at_ns, code, signal)];
        let finding =
            corruption_is_reported(&Evidence { faults, processes, ..Evidence::default() });
        assert_eq!(finding.checked, 1);
        finding.problems()
    }

    /// Node 2 has this fault from 10 on, and it is never healed.
    fn hit_by(kind: &str, exit: ProcessEvent) -> Evidence {
        let faults = vec![stage(1, kind, 2, FaultStage::Injected, 10)];
        Evidence { faults, processes: vec![exit], ..Evidence::default() }
    }

    fn stopped_during(kind: &str, exit: ProcessEvent) -> Evidence {
        Evidence { history_is_cut: true, ..hit_by(kind, exit) }
    }

    fn count_violations(evidence: &Evidence) -> u64 {
        let finding = corruption_is_reported(evidence);
        assert!(finding.checked >= finding.violations, "every violation counts as checked");
        finding.violations
    }

    #[test]
    fn node_with_a_wrong_id_exits_as_unusable() {
        for (code, signal, violations) in
            [(Some(UNUSABLE), None, 0), (Some(STORAGE_CORRUPT), None, 1), (None, Some(SIGKILL), 1)]
        {
            let evidence = hit_by("wrong-id-follower", exited(2, 15, code, signal));
            assert_eq!(count_violations(&evidence), violations);
        }
    }

    #[test]
    fn corrupted_node_keeps_its_vote_and_log() {
        let says = |at_ms: u64, term, voted_for, last_log_index| StatusSample {
            role: NodeRole::Follower,
            term,
            voted_for,
            leader: 1,
            last_log_index,
            committed_index: last_log_index,
            ..status(2, at_ms * MS)
        };
        let broken = |sample: StatusSample| {
            let fault = |step, at_ms: u64| stage(3, "flip-log-follower", 2, step, at_ms * MS);
            let faults = vec![fault(FaultStage::Injected, 5_000), fault(FaultStage::Healed, 6_000)];
            // The node may have been killed before it wrote the last committed entries.
            let statuses = vec![says(4_000, 7, 3, 100), says(4_900, 7, 3, 120), sample];
            count_violations(&Evidence { faults, statuses, ..Evidence::default() })
        };
        assert_eq!(
            [says(5_500, 7, 3, 100), says(5_500, 7, 1, 120), says(5_500, 8, 2, 130)].map(broken),
            [0; 3]
        );
        assert_eq!(broken(says(5_500, 7, 3, 99)), 1, "it forgot an entry");
        assert_eq!(broken(says(5_500, 7, 2, 120)), 1, "it voted again");
        assert_eq!(broken(says(5_500, 6, 3, 120)), 1, "it is in a term that was over");
        assert_eq!(broken(says(5_000, 6, 3, 120)), 1, "from the moment of the corruption");
        assert_eq!(
            broken(StatusSample { role: NodeRole::Shutdown, ..says(5_500, 6, 2, 0) }),
            0,
            "it takes no part"
        );
        assert_eq!(broken(says(6_500, 7, 3, 99)), 0, "it was repaired");
    }

    #[test]
    fn only_a_corrupted_node_exits_as_corrupt() {
        for (node, at_ns, code, signal, expected) in [
            (2, 15, Some(STORAGE_CORRUPT), None, (0, 0)),
            (2, 10, Some(STORAGE_CORRUPT), None, (0, 0)),
            (2, 20, Some(STORAGE_CORRUPT), None, (0, 0)),
            (2, 15, Some(101), None, (1, 0)),
            (2, 15, Some(UNUSABLE), None, (1, 0)),
            (2, 15, None, Some(6), (1, 0)),
            (2, 15, None, Some(SIGKILL), (0, 1)),
            (2, 9, Some(STORAGE_CORRUPT), None, (1, 0)),
            (2, 21, Some(STORAGE_CORRUPT), None, (1, 0)),
            (1, 15, Some(STORAGE_CORRUPT), None, (1, 0)),
            (1, 15, Some(UNUSABLE), None, (1, 0)),
            (1, 15, Some(0), None, (0, 0)),
            (1, 15, None, Some(SIGKILL), (0, 0)),
        ] {
            assert_eq!(
                check(node, at_ns, code, signal),
                expected,
                "{node} {at_ns} {code:?} {signal:?}"
            );
        }
    }

    #[test]
    fn teardown_of_a_stopped_run_proves_nothing() {
        for (kind, code, signal, violations) in [
            ("wrong-id-follower", None, Some(SIGKILL), 0),
            ("old-disk-follower", Some(STORAGE_IO), None, 0),
            ("kill-follower", Some(STORAGE_CORRUPT), None, 1),
        ] {
            let evidence = stopped_during(kind, exited(2, 15, code, signal));
            assert_eq!(count_violations(&evidence), violations, "{kind}");
        }
    }

    #[test]
    fn truncated_history_excuses_exits_only_during_an_open_fault() {
        for kind in ["flip-log-follower", "wrong-id-follower"] {
            for (history_is_cut, is_healed, violations) in
                [(true, false, 0), (true, true, 1), (false, false, 1)]
            {
                let mut evidence =
                    Evidence { history_is_cut, ..hit_by(kind, exited(2, 15, Some(0), None)) };
                evidence
                    .faults
                    .extend(is_healed.then(|| stage(1, kind, 2, FaultStage::Healed, 20)));
                assert_eq!(
                    count_violations(&evidence),
                    violations,
                    "{kind} {history_is_cut} {is_healed}"
                );
            }
        }
    }

    #[test]
    fn stopped_run_still_requires_the_corruption_code() {
        for (code, violations) in [(STORAGE_CORRUPT, 0), (101, 1)] {
            let evidence = stopped_during("flip-log-follower", exited(2, 15, Some(code), None));
            assert_eq!(count_violations(&evidence), violations, "{code}");
        }
    }

    #[test]
    fn open_wrong_start_excuses_no_other_node_or_earlier_exit() {
        for (node, at_ns) in [(3, 15), (2, 5)] {
            let evidence = stopped_during(
                "wrong-id-follower",
                exited(node, at_ns, Some(STORAGE_CORRUPT), None),
            );
            assert_eq!(count_violations(&evidence), 1, "{node} {at_ns}");
        }
    }

    #[test]
    fn failed_or_full_disk_exits_with_the_io_code() {
        for kind in ["fail-disk-follower", "fill-disk-follower"] {
            for (code, violations) in [
                (Some(STORAGE_IO), 0),
                (None, 0),
                (Some(0), 0),
                (Some(101), 1),
                (Some(STORAGE_CORRUPT), 1),
            ] {
                let evidence = hit_by(kind, exited(2, 15, code, None));
                assert_eq!(count_violations(&evidence), violations, "{kind} {code:?}");
            }
        }
    }

    #[test]
    fn failed_disk_is_not_blamed_for_unrelated_exits() {
        for (node, at_ns) in [(3, 15), (2, 5)] {
            let evidence = hit_by("fail-disk-follower", exited(node, at_ns, Some(101), None));
            assert_eq!(count_violations(&evidence), 0, "{node} {at_ns}");
        }
    }

    #[test]
    fn node_stops_applying_after_its_disk_fails() {
        const SECOND: u64 = 1_000 * MS;
        let broken = |kind: &str, applies_until_s: u64, restart_s: u64| {
            let says = |at_s: u64| {
                let index = at_s.min(applies_until_s);
                let sample = status(2, at_s * SECOND);
                StatusSample { last_log_index: index, applied_index: index, ..sample }
            };
            let faults = vec![stage(1, kind, 2, FaultStage::Injected, 0)];
            let processes = vec![started(2, restart_s * SECOND)];
            let statuses = (0..10).map(says).collect();
            count_violations(&Evidence { faults, processes, statuses, ..Evidence::default() })
        };
        assert_eq!(broken("fail-disk-follower", 10, 11), 1);
        assert_eq!(broken("fail-disk-follower", 5, 11), 0, "the entries may have been in flight");
        assert_eq!(broken("fail-disk-follower", 10, 2), 0, "another process, on a disk that works");
        assert_eq!(
            broken("fill-disk-follower", 10, 11),
            0,
            "it uses space that it allocated earlier"
        );
    }
}
