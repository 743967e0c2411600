//! V14: from the moment a majority is healthy, writes succeed within one bound and are as quick as before within another.
//! Nor do they stop later for longer than the first (`pauses.rs`), and without room on any disk they are answered within it (`low_disks.rs`).
//!
//! Those bounds are objectives. That a majority is healthy again, and that every node takes a write after the heal, is safety.
//!
//! A window that the next fault or the end of the arrivals cuts below a bound shows nothing of that bound and is not counted:
//! a scenario in which no window can fail a bound is inconclusive. So is a window that fails one while the tool itself was late.

use std::collections::BTreeSet;
use std::ops::Range;

use super::harness_lag::tool_was_late;
use super::timeline::{Acknowledged, Window, arrivals_end, arrivals_start, windows, without_majority};
use super::{low_disks, write_stalls};
use crate::checks::evidence::{Known, Moment};
use crate::checks::replication::corruption::SIGKILL;
use crate::checks::{Evidence, Finding, Invariant};
use crate::history::{Bounds, FaultStage, ProcessStep, Purpose};
use crate::scenario::{FaultKind, Hurt};
use crate::util::stats::MS;
use crate::util::stats::percentile;

/// Width of a latency window.
pub(crate) const WINDOW_NS: u64 = 1_000 * MS;
/// Writes that a window needs for a 99th percentile to mean something.
const WINDOW_WRITES_MIN: usize = 20;

#[must_use]
pub fn bounded_recovery(evidence: &Evidence, writes: &[Acknowledged]) -> Finding {
    let mut finding = Finding::of(Invariant::Recovery);
    let bounds = &evidence.facts.bounds;
    let windows = windows(evidence);
    let arrivals_end_ns = arrivals_end(evidence);
    let quick_ns = quick_ns(evidence, writes);
    let (mut recovering, mut latencies) = (Vec::new(), 0);
    for (at, window) in windows.iter().enumerate() {
        let next_ns = windows.get(at + 1).map_or(u64::MAX, |next| next.fired_ns).min(arrivals_end_ns);
        let Some(healthy_ns) = window.healthy_ns else {
            finding.unsure(format!("fault {}: a majority was never healthy again", window.fault));
            continue;
        };
        // Below a bound, the next fault or the end of the arrivals excuses whatever is seen.
        let leaves = |bound_ms: u64| next_ns.saturating_sub(healthy_ns) >= bound_ms.saturating_mul(MS);
        if leaves(bounds.first_success_ms) {
            recovering.push(healthy_ns..first_success(evidence, writes, window, healthy_ns, &mut finding));
        }
        if leaves(bounds.p99_recovery_ms)
            && let Some(quick_ns) = quick_ns
            && let Some(is_quick) = quick_again(evidence, writes, window.fired_ns, healthy_ns, quick_ns)
        {
            latencies += 1;
            if !is_quick {
                let (quick_ms, bound_ms) = (quick_ns / MS, bounds.p99_recovery_ms);
                let why = format!("p99 was not back at {quick_ms} ms within {bound_ms} ms");
                late(evidence, window.fault, window.fired_ns..due_ns(healthy_ns, bound_ms), &why, &mut finding);
            }
        }
    }
    finding.checked += recovering.len() as u64 + latencies;
    if recovering.is_empty() && !windows.is_empty() {
        finding.unmeasured("no fault left time enough to break bounds.first_success of the scenario");
    }
    if latencies == 0 && !windows.is_empty() {
        finding.unmeasured("no fault left time enough, or writes enough, to break bounds.p99_back of the scenario");
    }
    for (fault, pause) in write_stalls::too_long(evidence, writes, &windows, recovering) {
        let (pause_ms, bound_ms) = ((pause.end - pause.start) / MS, bounds.first_success_ms);
        let why = format!("beside a healthy majority no write succeeded for {pause_ms} ms, the bound is {bound_ms} ms");
        late(evidence, fault, pause.start..due_ns(pause.start, bound_ms), &why, &mut finding);
    }
    low_disks::are_answered(evidence, &windows, &mut finding);
    fresh_writes(evidence, &mut finding);
    finding
}

/// When it was; `u64::MAX`: never.
fn first_success(evidence: &Evidence, writes: &[Acknowledged], window: &Window, healthy_ns: u64, finding: &mut Finding) -> u64 {
    let bound_ms = evidence.facts.bounds.first_success_ms;
    // The acknowledgement must come after the majority was healthy; the call may be older and have waited.
    let at = writes.partition_point(|write| write.returned_ns < healthy_ns);
    let first_ns = writes[at..].iter().find(|write| write.invoked_ns >= window.fired_ns).map(|write| write.returned_ns);
    let took_ns = first_ns.map_or(u64::MAX, |first_ns| first_ns - healthy_ns);
    if took_ns > bound_ms.saturating_mul(MS) {
        let took = first_ns.map_or("never".into(), |_| format!("after {} ms", took_ns / MS));
        let why = format!("the first write succeeded {took}, the bound is {bound_ms} ms");
        late(evidence, window.fault, window.fired_ns..due_ns(healthy_ns, bound_ms), &why, finding);
    }
    first_ns.unwrap_or(u64::MAX)
}

pub(crate) const fn due_ns(from_ns: u64, bound_ms: u64) -> u64 {
    from_ns.saturating_add(bound_ms.saturating_mul(MS))
}

/// A bound was broken: by the system, if the tool itself was in time `during` it.
fn late(evidence: &Evidence, fault: u32, during: Range<u64>, why: &str, finding: &mut Finding) {
    finding.missed_unless(tool_was_late(evidence, during), &[], format!("fault {fault}: {why}"));
}

/// What counts as back at the baseline. `None`: there were no faults, or too few writes before them.
pub(crate) fn quick_ns(evidence: &Evidence, writes: &[Acknowledged]) -> Option<u64> {
    baseline(evidence, writes).map(|baseline_ns| quick(baseline_ns, &evidence.facts.bounds))
}

/// The 99th percentile from the warm-up to the first fault.
fn baseline(evidence: &Evidence, writes: &[Acknowledged]) -> Option<u64> {
    let first_fault =
        evidence.faults.iter().filter(|event| event.stage == FaultStage::Injected).map(|event| event.at_ns).min()?;
    let from_ns = arrivals_start(evidence);
    p99(writes
        .iter()
        .filter(|write| write.invoked_ns >= from_ns && write.returned_ns < first_fault)
        .map(Acknowledged::latency_ns)
        .collect())
}

#[expect(clippy::cast_precision_loss, clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a latency, scaled")]
fn quick(baseline_ns: u64, bounds: &Bounds) -> u64 {
    ((baseline_ns as f64 * bounds.p99_factor) as u64).max(bounds.p99_floor_ms.saturating_mul(MS))
}

/// Whether the writes that were sent after the fault fired were quick again within the bound. `None`: the rate is too low to say.
fn quick_again(evidence: &Evidence, writes: &[Acknowledged], fired_ns: u64, healthy_ns: u64, quick_ns: u64) -> Option<bool> {
    let bound_ns = evidence.facts.bounds.p99_recovery_ms.saturating_mul(MS);
    let seconds = (healthy_ns..healthy_ns + bound_ns).step_by(usize::try_from(WINDOW_NS).unwrap_or(usize::MAX));
    let at_best = seconds.filter_map(|start_ns| is_quick(evidence, writes, fired_ns, start_ns, quick_ns)).max();
    at_best.or_else(|| was_in_demand(evidence, &(healthy_ns..healthy_ns + bound_ns)).then_some(false))
}

/// Buyers sent twice the new writes that a percentile needs, and had a right to them: if answers are too few then, it is not for lack of calls.
fn was_in_demand(evidence: &Evidence, during: &Range<u64>) -> bool {
    let is_new = |call: &&Moment| call.is_write() && call.purpose == Purpose::Traffic && during.contains(&call.invoked_ns);
    let excused = [without_majority(evidence), write_stalls::without_room(evidence)].concat();
    let had_a_right = |call: &&Moment| !excused.iter().any(|time| time.contains(&call.invoked_ns));
    let sent = evidence.moments.iter().filter(is_new).filter(had_a_right).count() as u64;
    sent >= 2 * WINDOW_WRITES_MIN as u64 * (during.end - during.start).div_ceil(WINDOW_NS)
}

/// Of the second from `start_ns` on, by what was answered in it and by what was sent in it: who is kept waiting is among no answers
/// yet. `None` if there are too few answers to say.
pub(crate) fn is_quick(
    evidence: &Evidence,
    writes: &[Acknowledged],
    fired_ns: u64,
    start_ns: u64,
    quick_ns: u64,
) -> Option<bool> {
    let answered_ns = p99_of_window(writes, fired_ns, start_ns)?;
    Some(answered_ns <= quick_ns && p99_of_waits(evidence, start_ns).is_none_or(|waited_ns| waited_ns <= quick_ns))
}

/// How long the writes that were sent in the second from `start_ns` on waited for any answer, at nodes that could give one.
fn p99_of_waits(evidence: &Evidence, start_ns: u64) -> Option<u64> {
    let from = evidence.moments.partition_point(|call| call.invoked_ns < start_ns);
    let sent = evidence.moments[from..].iter().take_while(|call| call.invoked_ns < start_ns + WINDOW_NS);
    let to_running = sent.filter(|call| call.is_write() && !is_kept_from_answering(evidence, call));
    p99(to_running.map(|call| call.ended_ns.saturating_sub(call.invoked_ns)).collect())
}

/// When the call was sent, its node was paused, or had no processor, memory or descriptor for it: it cannot even send it elsewhere.
fn is_kept_from_answering(evidence: &Evidence, call: &Moment) -> bool {
    let before = |stage| {
        evidence
            .faults
            .iter()
            .filter(move |event| (event.node, event.stage) == (call.node, stage) && event.at_ns <= call.invoked_ns)
    };
    let open =
        before(FaultStage::Injected).filter(|fired| !before(FaultStage::Healed).any(|healed| healed.fault == fired.fault));
    open.filter_map(|fired| FaultKind::named(&fired.kind))
        .any(|kind| matches!(kind.hurt(), Hurt::Pauses | Hurt::LimitsCpu | Hurt::LimitsMemory | Hurt::LimitsDescriptors))
}

/// Of what was answered in the second from `start_ns` on. `None` if there are too few to say.
fn p99_of_window(writes: &[Acknowledged], fired_ns: u64, start_ns: u64) -> Option<u64> {
    let from = writes.partition_point(|write| write.returned_ns < start_ns);
    let to = writes.partition_point(|write| write.returned_ns < start_ns + WINDOW_NS);
    // What was sent before, the fault did not touch: its answer was on its way.
    let after = writes[from..to].iter().filter(|write| write.invoked_ns >= fired_ns);
    p99(after.map(Acknowledged::latency_ns).collect())
}

/// `None` if there are too few to say.
fn p99(mut latencies_ns: Vec<u64>) -> Option<u64> {
    if latencies_ns.len() < WINDOW_WRITES_MIN {
        return None;
    }
    latencies_ns.sort_unstable();
    percentile(&latencies_ns, 99)
}

/// After the heal, every node takes writes.
fn fresh_writes(evidence: &Evidence, finding: &mut Finding) {
    let fresh: Vec<&Moment> = evidence.moments.iter().filter(|call| call.purpose == Purpose::FreshWrite).collect();
    finding.checked += fresh.len() as u64;
    for node in fresh.iter().map(|call| call.node).collect::<BTreeSet<_>>() {
        let there = fresh.iter().filter(|call| call.node == node);
        if there.clone().any(|call| matches!(call.known, Known::Executed | Known::Replayed | Known::RefusedThere)) {
            continue;
        }
        if evidence.history_is_cut {
            return finding.unsure("the history ends before a fresh write was answered");
        }
        if there.clone().all(|call| was_killed(evidence, call)) {
            finding.unsure(format!("node {node} had been killed when it was to take a fresh write"));
            continue;
        }
        let ops: Vec<u64> = there.map(|call| call.op.into()).collect();
        finding.violated(&ops, None, || format!("node {node}: no fresh write succeeded after the heal"));
    }
}

/// Its node was gone by SIGKILL, which may be the machine's doing; any other end is its own.
fn was_killed(evidence: &Evidence, call: &Moment) -> bool {
    let last = evidence.processes.iter().rfind(|event| event.node == call.node && event.at_ns <= call.invoked_ns);
    last.is_some_and(|event| matches!(event.step, ProcessStep::Exited { signal: Some(SIGKILL), .. }))
}

#[cfg(test)]
mod tests;
