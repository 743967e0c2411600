//! V19 for operator mistakes: a node exits only with a code that fits the mistake, and rejoins by
//! itself once the mistake is corrected.
//!
//! A mistake destroys nothing that the node needs, so the other checks excuse no loss.

use stampede_chaos_history::cluster::{
    INVALID_CONFIGURATION, SIGKILL, STORAGE_CORRUPT, STORAGE_IO,
};
use stampede_chaos_history::{Phase, ProcessStep};
use stampede_chaos_scenario::{ActionKind, FaultKind};

use crate::evidence::FaultSpan;
use crate::{Evidence, Finding, Invariant, Rule, Violation};

pub(crate) fn correction_is_enough(evidence: &Evidence) -> Finding {
    check_mistakes(evidence, evidence.phase_start(Phase::Heal).is_some())
}

/// If `faults_ended` is false, the tool may have stopped before it corrected a mistake. A node that
/// did not rejoin is then no violation.
fn check_mistakes(evidence: &Evidence, faults_ended: bool) -> Finding {
    let mut finding = Finding::of(Invariant::DiskFaults);
    for kind in FaultKind::all().filter(|kind| kind.action.is_mistake()) {
        for span @ FaultSpan { fault, node, .. } in evidence.spans_of(|other| other == kind) {
            let violation = |what: &str| {
                let text = format!("fault {fault} ({}): node {node} {what}", kind.name());
                let rule = Rule::of_check(Invariant::DiskFaults.id());
                Violation { fault: Some(fault), ..Violation::of(rule, text) }
            };
            finding.checked += 1;
            if span.healed_ns.is_none() {
                if faults_ended {
                    finding.record(violation("did not rejoin, although the mistake was corrected"));
                }
                continue;
            }
            for event in evidence.processes.iter().filter(|it| span.covers(it.node, it.at_ns)) {
                let ProcessStep::Exited { code, signal } = event.step else { continue };
                let how = match code {
                    Some(code) if explains_exit(kind.action, code) => continue,
                    Some(code) => format!("exit code {code}"),
                    None if signal == Some(SIGKILL) => continue,
                    None => format!("signal {}", signal.unwrap_or(0)),
                };
                let what = format!("ended with {how}, which does not fit the mistake");
                finding.record(violation(&what));
            }
        }
    }
    finding
}

fn explains_exit(mistake: ActionKind, code: i32) -> bool {
    match mistake {
        ActionKind::DeniedFolder | ActionKind::NoSpace | ActionKind::ReadOnly => code == STORAGE_IO,
        // A node that is not allowed to repair itself exits instead of waiting for the folder.
        ActionKind::MissingFolder => code == STORAGE_CORRUPT,
        ActionKind::LateMount => matches!(code, STORAGE_IO | INVALID_CONFIGURATION),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::cluster::repair::ListedRepair;
    use stampede_chaos_history::{FaultStage, NodeRole, StatusSample};

    use super::*;
    use crate::fixtures::{exited, stage};
    use crate::replication::raft::raft_invariants;
    use crate::replication::repairs::repairs_match_faults;

    /// Node 1 has this fault from 100 to 200.
    fn hit_by(kind: &str) -> Evidence {
        let event = |at_ns, step| stage(1, kind, 1, step, at_ns);
        Evidence {
            faults: vec![event(100, FaultStage::Injected), event(200, FaultStage::Healed)],
            processes: vec![exited(1, 110, None, Some(SIGKILL))],
            ..Evidence::default()
        }
    }

    fn follower(at_ns: u64, term: u64, snapshot_index: u64) -> StatusSample {
        StatusSample {
            at_ns,
            node: 1,
            role: NodeRole::Follower,
            term,
            snapshot_index,
            applied_index: 9,
            committed_index: 9,
            last_log_index: 9,
            ..StatusSample::default()
        }
    }

    fn raft_violations(kind: &str, later: &[StatusSample]) -> u64 {
        let mut evidence = hit_by(kind);
        evidence.statuses.push(follower(50, 5, 0));
        evidence.statuses.extend_from_slice(later);
        raft_invariants(&evidence).violations
    }

    #[test]
    fn node_that_never_rejoins_is_a_violation_unless_the_tool_was_stopped() {
        let mut evidence = hit_by("denied-folder-all");
        assert_eq!(check_mistakes(&evidence, true).violations, 0);
        evidence.faults.pop();
        assert_eq!(check_mistakes(&evidence, true).violations, 1);
        assert_eq!(correction_is_enough(&evidence).violations, 0);
    }

    #[test]
    fn exit_code_must_fit_the_mistake() {
        for (kind, code, violations) in [
            ("denied-folder-all", STORAGE_IO, 0),
            ("denied-folder-all", STORAGE_CORRUPT, 1),
            ("missing-folder-all", STORAGE_CORRUPT, 0),
            ("late-mount-all", STORAGE_CORRUPT, 1),
            ("lost-snapshots-all", STORAGE_IO, 1),
        ] {
            let mut evidence = hit_by(kind);
            evidence.processes.push(exited(1, 150, Some(code), None));
            assert_eq!(correction_is_enough(&evidence).violations, violations, "{kind:?} {code}");
        }
    }

    #[test]
    fn only_a_single_node_without_a_folder_may_be_rebuilt() {
        for (kind, violations) in [
            ("missing-folder-leader", 0),
            ("missing-folder-follower", 0),
            ("missing-folder-majority", 1),
            ("denied-folder-leader", 1),
            ("lost-snapshots-leader", 1),
        ] {
            let mut rebuilt = follower(150, 5, 0);
            rebuilt.repair.listed.push(ListedRepair {
                number: 1,
                started_at_ms: 1,
                cause: "corruption".into(),
                is_finished: true,
            });
            let evidence = Evidence { statuses: vec![follower(50, 5, 0), rebuilt], ..hit_by(kind) };
            assert_eq!(repairs_match_faults(&evidence).violations, violations, "{kind:?}");
        }
    }

    #[test]
    fn node_has_its_old_term_after_a_late_mount() {
        let empty = StatusSample { role: NodeRole::Uninitialized, ..follower(150, 0, 0) };
        let back_in = |term| [empty.clone(), follower(190, term, 0)];
        assert_eq!(raft_violations("late-mount-all", &back_in(5)), 0);
        assert_eq!(raft_violations("late-mount-all", &back_in(4)), 1);
        assert_eq!(raft_violations("missing-folder-all", &back_in(5)), 1);
    }

    #[test]
    fn lost_snapshots_excuse_only_the_snapshot_index() {
        let back_in = |term| [follower(60, 5, 7), follower(190, term, 0)];
        assert_eq!(raft_violations("lost-snapshots-all", &back_in(5)), 0);
        assert_eq!(raft_violations("lost-snapshots-all", &back_in(4)), 1);
        assert_eq!(raft_violations("denied-folder-all", &back_in(5)), 1);
    }
}
