//! V19 for repairs: a node reports each loss of synced data, and reports none that did not happen.
//!
//! Every repair finishes, and the node keeps its id. No node reports a fork or lost history,
//! because every fault leaves an intact copy of each write.

use std::ops::RangeInclusive;

use stampede_chaos_history::cluster::STORAGE_CORRUPT;
use stampede_chaos_history::cluster::repair::ListedRepair;
use stampede_chaos_history::{ProcessStep, StatusSample};
use stampede_chaos_scenario::FaultKind;
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::plain::plain;
use stampede_chaos_util::stats::MS;

use super::corruption::UNUSABLE;
use crate::evidence::FaultSpan;
use crate::{Evidence, Finding, Invariant};

/// A status of a process can be recorded this long after its exit.
const LATE_STATUS_NS: u64 = 1_000 * MS;

/// A repair, at the first sample that lists it.
struct Sighting<'a> {
    repair: &'a ListedRepair,
    node: u16,
    /// The period in which the repair began: from the node's previous status sample to the first
    /// sample that lists the repair.
    times: RangeInclusive<u64>,
}

pub(crate) fn repairs_match_faults(evidence: &Evidence) -> Finding {
    let mut finding = Finding::of(Invariant::DiskFaults);
    let sightings = sightings(evidence);
    for sighting in &sightings {
        finding.checked += 1;
        if !is_explained(evidence, sighting) {
            let node = sighting.node;
            let cause = &sighting.repair.cause;
            let text = format!(
                "node {node} repaired itself because of {cause}, but no fault explains that"
            );
            finding.violated_at(*sighting.times.end(), None, text);
        }
    }
    for kind in FaultKind::all().filter(|kind| kind.action.loses_writes()) {
        for span in evidence.spans_of(|other| other == kind) {
            loss_is_reported(evidence, kind, span, &sightings, &mut finding);
            if kind.action.is_in_outage() {
                names_the_leader(evidence, span, &mut finding);
            }
        }
    }
    for node in &evidence.facts.nodes {
        repairs_finish(evidence, *node, &mut finding);
    }
    finding
}

/// The repairs that began during the run. Repairs in a node's first sample are older, and are left
/// out.
fn sightings(evidence: &Evidence) -> Vec<Sighting<'_>> {
    let mut nodes: Map<u16, (u64, Vec<ListedRepair>)> = Map::default();
    let mut sightings = Vec::new();
    for StatusSample { at_ns, node, repair, .. } in &evidence.statuses {
        let (before_ns, known) =
            nodes.entry(*node).or_insert_with(|| (*at_ns, repair.listed.clone()));
        for listed in &repair.listed {
            if !known.iter().any(|known| known.is_same(listed)) {
                known.push(listed.clone());
                sightings.push(Sighting {
                    repair: listed,
                    node: *node,
                    times: *before_ns..=*at_ns,
                });
            }
        }
        *before_ns = *at_ns;
    }
    sightings
}

fn is_explained(evidence: &Evidence, Sighting { repair, node, times }: &Sighting) -> bool {
    let explains = |kind: FaultKind| match kind.action {
        action if action.flips_bits() => true,
        action if action.is_mistake() => kind.allows_rebuild() && repair.cause == "corruption",
        action if action.reverts_disk() => repair.cause == "old_copy" || repair.is_torn_write(),
        action if action.loses_writes() => repair.cause != "divergence",
        _ => repair.is_torn_write() && kind.ends() && !kind.action.is_orderly(),
    };
    let overlaps = |span: &FaultSpan| {
        span.node == *node
            && span.injected_ns <= *times.end()
            && times.start() <= span.times().end()
    };
    let was_killed = || {
        let then = times.start().saturating_sub(LATE_STATUS_NS)..=*times.end();
        let mut events = evidence.processes_of(*node).filter(|event| then.contains(&event.at_ns));
        events
            .any(|event| matches!(event.step, ProcessStep::Exited { code, .. } if code != Some(0)))
    };
    evidence.spans_of(explains).iter().any(overlaps) || repair.is_torn_write() && was_killed()
}

/// Checks that a node which lost synced data repairs itself or exits.
///
/// To an earlier release, a start from an old copy of the disk can look like a normal restart. Such
/// a node must notice the copy only if the leader to which it acknowledged the lost entries still
/// leads.
fn loss_is_reported(
    evidence: &Evidence,
    kind: FaultKind,
    span: FaultSpan,
    sightings: &[Sighting],
    finding: &mut Finding,
) {
    let FaultSpan { fault, node, .. } = span;
    let times = span.times();
    let then = || evidence.statuses.iter().filter(|sample| times.contains(&sample.at_ns));
    let node_samples = || then().filter(|sample| sample.node == node);
    let term = evidence.fault(fault).and_then(|fault| fault.terms().next()).unwrap_or(0);
    let has_same_leader = !kind.action.is_in_outage() && then().all(|sample| sample.term <= term);
    if kind.action.reverts_disk() && evidence.may_trust_copies() && !has_same_leader {
        return;
    }
    let mut events = evidence.processes_of(node).filter(|event| times.contains(&event.at_ns));
    if events.any(|event| {
        matches!(event.step, ProcessStep::Exited { code: Some(STORAGE_CORRUPT | UNUSABLE), .. })
    }) {
        return;
    }
    finding.checked += 1;
    let is_listed = sightings
        .iter()
        .any(|sighting| sighting.node == node && times.contains(sighting.times.end()));
    // A repair whose only cause is the restart is not listed.
    if is_listed
        || kind.action.reverts_disk()
            && node_samples()
                .any(|sample| sample.repair.is_in_progress() || sample.repair.is_logged)
    {
        return;
    }
    if node_samples().next().is_none() || evidence.history_is_cut && span.healed_ns.is_none() {
        return finding.mark_inconclusive(format!(
            "fault {fault}: the history does not show how node {node} came back"
        ));
    }
    let what = format!("node {node} lost synced data, but neither repaired itself nor exited");
    finding.violated_in_fault(fault, None, &what);
}

/// Checks that while the old leader is down, a node in repair lists that leader in `waits_for`.
fn names_the_leader(evidence: &Evidence, span: FaultSpan, finding: &mut Finding) {
    let FaultSpan { fault, node, .. } = span;
    let Some(leader) = evidence.fault(fault).and_then(|it| it.planned_leader()) else { return };
    let mut later = evidence.processes_of(leader).filter(|event| event.at_ns >= span.injected_ns);
    let Some(back) = later.find(|event| matches!(event.step, ProcessStep::Started { .. })) else {
        return;
    };
    let hold = span.injected_ns..back.at_ns;
    let last = evidence.samples_of(node).rfind(|sample| hold.contains(&sample.at_ns));
    let Some(last) = last.filter(|sample| sample.repair.is_in_progress()) else { return };
    let member = evidence
        .samples_of(leader)
        .rfind(|sample| sample.at_ns < hold.end)
        .map_or(leader.into(), StatusSample::member);
    finding.checked += 1;
    if !last.repair.waits_for.contains(&member) {
        let named = &last.repair.waits_for;
        let what =
            format!("node {node} needs member {member}, but says it waits for {}", plain(&named));
        finding.violated_in_fault(fault, None, &what);
    }
}

fn repairs_finish(evidence: &Evidence, node: u16, finding: &mut Finding) {
    if let Some((sample, why)) =
        evidence.samples_of(node).find_map(|sample| Some((sample, sample.repair.dead_end()?)))
    {
        finding.checked += 1;
        let text = format!("node {node} reports {why}");
        return finding.violated_at(sample.at_ns, Some(sample.applied_index), text);
    }
    for (before, after) in evidence.samples_of(node).zip(evidence.samples_of(node).skip(1)) {
        let is_repair = before.repair.is_in_progress()
            || after.repair.since(&before.repair.listed).next().is_some();
        if is_repair && before.member() != after.member() {
            let was = before.member();
            let is = after.member();
            finding.checked += 1;
            finding.violated(&[], None, || {
                format!("node {node} was member {was} before its repair, and is now member {is}")
            });
        }
    }
    if evidence.samples_of(node).next_back().is_some_and(|last| last.repair.is_in_progress()) {
        finding.checked += 1;
        if evidence.history_is_cut {
            return finding
                .mark_inconclusive(format!("the history ends during a repair of node {node}"));
        }
        finding.violated(&[], None, || format!("node {node} never finished its repair"));
    }
}
