//! V20: the faults took effect, in the state that the scenario requires.
//!
//! A run whose faults had no effect proves nothing. A shortfall here is not a failure of the
//! system, so it makes the run inconclusive.

use std::collections::BTreeMap;

use stampede_chaos_history::{NodeRole, Phase, Purpose, RequiredFault, StatusSample};
use stampede_chaos_scenario::{ActionKind, FaultTarget, Required};
use stampede_chaos_util::hash::Set;
use stampede_chaos_util::words::how_often;

use super::{Evidence, Finding, Invariant, Rule};
use crate::evidence::Fault;

#[must_use]
pub(crate) fn faults_took_effect(evidence: &Evidence) -> Finding {
    let mut finding = Finding::of(Invariant::FaultCoverage);
    // This reason comes first, because it causes most of the others.
    if evidence.history_is_cut {
        let why = "the run did not finish, so only its recorded calls were checked";
        finding.cannot_judge(Rule::FINISHED, why);
    }

    let effective = effective_faults(evidence);
    for required in &evidence.facts.required_faults {
        let count = match required.kind.as_str() {
            Required::SNAPSHOT_INSTALLS => {
                snapshot_installs(&evidence.statuses).len().max(interrupted_installs(&effective))
            }
            _ if !required.rounds.is_empty() => effective_rounds(&effective, &required.rounds),
            _ => effective.iter().filter(|fault| counts_for(fault, required)).count(),
        };
        finding.checked += count as u64;
        if count < required.at_least as usize {
            let role = if required.role.is_empty() {
                String::new()
            } else {
                format!(" on {}", required.role)
            };
            finding.mark_inconclusive(format!(
                "{} took effect {}{role}, but the scenario requires {}",
                required.kind,
                how_often(count),
                required.at_least
            ));
        }
    }
    if effective.is_empty() && !evidence.faults.is_empty() {
        finding.mark_inconclusive("faults were planned, but none took effect");
    }
    for gap in &evidence.gaps {
        // Any stop leaves the log's export incomplete, so that is no problem of the run's own.
        if evidence.log.hole.as_ref() == Some(gap) {
            finding.mark_inconclusive(gap.clone());
        } else {
            finding.cannot_judge(Rule::EVIDENCE, gap.clone());
        }
    }
    if evidence.phase_start(Phase::Heal).is_some()
        && !evidence.moments.iter().any(|summary| summary.purpose == Purpose::FreshWrite)
    {
        finding.mark_inconclusive("no fresh write was tried after the heal");
    }
    if evidence.facts.requires_rest
        && !evidence.moments.iter().any(|call| call.through_rest && call.is_written())
    {
        finding.mark_inconclusive(
            "no write through REST was acknowledged; if the nodes have no REST, remove \
             traffic.shares.through_rest",
        );
    }
    finding
}

/// The faults that took effect, ordered by number. A fault that targets all nodes counts only if it
/// hit them all, because otherwise it is a different fault.
fn effective_faults(evidence: &Evidence) -> Vec<Fault<'_>> {
    let mut faults = evidence.all_faults();
    faults.retain(|fault| {
        let affected = fault.nodes_affected();
        let wants_all = fault.kind.is_some_and(|kind| kind.target == FaultTarget::All);
        let is_whole = evidence.facts.nodes.iter().all(|node| affected.contains(node));
        !affected.is_empty() && (!wants_all || is_whole)
    });
    faults
}

/// Counts the rounds in which every fault took effect. A round lists the faults that fire when a
/// scenario's condition becomes true once.
fn effective_rounds(effective: &[Fault], rounds: &[Vec<u32>]) -> usize {
    let took_effect = |number: &u32| effective.iter().any(|fault| fault.number == *number);
    rounds.iter().filter(|round| round.iter().all(took_effect)).count()
}

fn counts_for(fault: &Fault, required: &RequiredFault) -> bool {
    let in_role = |node| fault.role_of(node).map_or("unknown", NodeRole::name) == required.role;
    **fault.name == *required.kind
        && (required.role.is_empty() || fault.nodes_affected().into_iter().any(in_role))
}

/// Counts the followers that crashed just after switching to a new snapshot. These installs are
/// counted from the faults, because the restarted process does not report the snapshot as
/// installed.
fn interrupted_installs(effective: &[Fault]) -> usize {
    effective.iter().filter(|fault| ActionKind::CrashInstall.is_named(fault.name)).count()
}

/// The snapshots that nodes installed from a peer, as node and index. If two are installed between
/// two samples, the first is missed.
fn snapshot_installs(statuses: &[StatusSample]) -> Set<(u16, u64)> {
    statuses
        .iter()
        .map(|sample| (sample.node, sample.installed_index.0))
        .filter(|(_, index)| *index > 0)
        .collect()
}

/// Counts how often each kind of fault took effect.
#[must_use]
pub(crate) fn faults_by_kind(evidence: &Evidence) -> BTreeMap<String, u64> {
    let mut kinds: BTreeMap<String, u64> = BTreeMap::new();
    for fault in effective_faults(evidence) {
        *kinds.entry(fault.name.to_string()).or_default() += 1;
    }
    kinds
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{Appended, FaultEvent, FaultStage};

    use super::*;
    use crate::evidence::{CallSummary, Known, RequestKind};
    use crate::fixtures::{self, summary};

    #[test]
    fn condition_that_fired_too_rarely_is_inconclusive() {
        let event = |fault, stage| fixtures::stage(fault, "pause-leader", 1, stage, 1);
        let inconclusive = |effective: &[u32], at_least| {
            let rounds = vec![vec![4, 5], vec![6, 7]];
            let kind = "what fires when term >= 2".to_owned();
            let required = RequiredFault { kind, at_least, rounds, ..RequiredFault::default() };
            let mut evidence = Evidence::default();
            evidence.facts.required_faults = vec![required];
            evidence.faults =
                effective.iter().map(|fault| event(*fault, FaultStage::Effective)).collect();
            faults_took_effect(&evidence).reasons()
        };
        assert!(inconclusive(&[4, 5], 1).is_empty() && inconclusive(&[4, 5, 6, 7], 2).is_empty());
        let reasons = inconclusive(&[4, 5, 6], 2);
        assert!(
            reasons[0].contains("when term >= 2 took effect once, but the scenario requires 2"),
            "all of its faults must take effect: {reasons:?}"
        );
        assert!(!inconclusive(&[], 1).is_empty());
    }

    #[test]
    fn install_counts_once_per_node_and_index() {
        let samples = [(2, 0), (2, 400), (2, 400), (3, 400), (2, 0), (2, 900)]
            .map(|(node, index)| installed(node, index));
        assert_eq!(snapshot_installs(&samples), Set::from_iter([(2, 400), (3, 400), (2, 900)]));
    }

    fn installed(node: u16, index: u64) -> StatusSample {
        StatusSample { node, installed_index: Appended(index), ..StatusSample::default() }
    }

    /// Events of several faults. The first killed the leader, which was node 1.
    fn killed(required: RequiredFault) -> Finding {
        let event = |fault, stage, kind: &str, node, role| FaultEvent {
            role,
            ..fixtures::stage(fault, kind, node, stage, 1)
        };
        let leader = NodeRole::Leader;
        let follower = NodeRole::Follower;
        let mut evidence = Evidence::default();
        evidence.facts.nodes = vec![1, 2, 3];
        evidence.facts.required_faults = vec![required];
        evidence.faults = vec![
            event(1, FaultStage::Planned, "kill-leader", 1, follower),
            event(2, FaultStage::Injected, "stop-follower", 1, follower),
            event(1, FaultStage::Injected, "kill-leader", 2, follower),
            event(1, FaultStage::Injected, "kill-leader", 1, leader),
            event(1, FaultStage::Effective, "kill-leader", 1, leader),
            event(3, FaultStage::Effective, "kill-all", 1, leader),
            event(3, FaultStage::Effective, "kill-all", 2, follower),
            event(4, FaultStage::Effective, "power-cut-all", 1, leader),
            event(4, FaultStage::Effective, "power-cut-all", 2, follower),
            event(4, FaultStage::Effective, "power-cut-all", 3, follower),
        ];
        let kinds: Vec<(String, u64)> = faults_by_kind(&evidence).into_iter().collect();
        assert_eq!(kinds, [("kill-leader".into(), 1), ("power-cut-all".into(), 1)]);
        faults_took_effect(&evidence)
    }

    #[test]
    fn fault_counts_by_kind_role_and_targets_hit() {
        for (kind, role, at_least, effective) in [
            ("kill-leader", "leader", 1, 1),
            ("kill-leader", "", 1, 1),
            ("kill-leader", "leader", 2, 1),
            ("kill-leader", "follower", 1, 0),
            ("kill-follower", "", 1, 0),
            ("kill-all", "", 1, 0),
            ("power-cut-all", "", 1, 1),
        ] {
            let required = RequiredFault {
                kind: kind.into(),
                at_least,
                role: role.into(),
                ..RequiredFault::default()
            };
            let finding = killed(required);
            let is_short = effective < at_least;
            assert_eq!(
                (finding.checked, finding.inconclusive.len()),
                (effective.into(), usize::from(is_short)),
                "{kind} {role}"
            );
        }
    }

    #[test]
    fn snapshot_install_can_be_required() {
        let required = RequiredFault {
            kind: Required::SNAPSHOT_INSTALLS.into(),
            at_least: 1,
            ..RequiredFault::default()
        };
        let mut evidence =
            Evidence { statuses: vec![installed(2, 0), installed(2, 400)], ..Evidence::default() };
        evidence.facts.required_faults = vec![required];
        assert!(faults_took_effect(&evidence).inconclusive.is_empty());
        evidence.statuses.pop();
        assert_eq!(faults_took_effect(&evidence).inconclusive.len(), 1);
        for (kind, inconclusive) in [("kill-follower", 1), ("crash-install-follower", 0)] {
            evidence.faults = vec![fixtures::stage(1, kind, 2, FaultStage::Effective, 1)];
            assert_eq!(faults_took_effect(&evidence).inconclusive.len(), inconclusive, "{kind}");
        }
    }

    #[test]
    fn rest_must_be_acknowledged_if_the_scenario_asks_for_it() {
        let reasons = |requires_rest, through_rest, known| {
            let call =
                CallSummary { through_rest, ..summary(RequestKind::NewOrder, known, [1, 2]) };
            let mut evidence = Evidence { moments: vec![call], ..Evidence::default() };
            evidence.facts.requires_rest = requires_rest;
            faults_took_effect(&evidence).inconclusive.len()
        };
        assert_eq!(
            [reasons(true, true, Known::Executed), reasons(false, false, Known::Executed)],
            [0, 0]
        );
        assert_eq!(reasons(true, false, Known::Executed), 1);
        for known in [Known::Nothing, Known::NotDone, Known::Placeless, Known::Read] {
            assert_eq!(reasons(true, true, known), 1, "{known:?}");
        }
    }

    #[test]
    fn fresh_write_must_be_tried_after_the_heal() {
        let reasons = |phase, purpose| {
            let call = summary(RequestKind::NewOrder, Known::Nothing, [1, 2]);
            let moments = vec![CallSummary { purpose, ..call }];
            let evidence = Evidence { phases: vec![(1, phase)], moments, ..Evidence::default() };
            faults_took_effect(&evidence).inconclusive.len()
        };
        assert_eq!(reasons(Phase::Heal, Purpose::FreshWrite), 0);
        assert_eq!(reasons(Phase::Heal, Purpose::Traffic), 1);
        assert_eq!(reasons(Phase::Faults, Purpose::Traffic), 0);
    }
}
