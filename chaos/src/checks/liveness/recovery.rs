//! V14: once a majority is healthy, a write must succeed within `bounds.first_success`, and latency
//! must return to normal within `bounds.p99_back`. `bounds.p99` limits the latency meanwhile.
//!
//! The first bound also limits later stalls (`write_stalls.rs`) and the response time while every
//! disk is low (`low_disks.rs`). These bounds are objectives. Two other rules count towards safety:
//! a majority must become healthy again, and every node must accept a write after the heal.
//!
//! A bound is checked only if it expires before the next fault and before the end of the arrivals.
//! If no fault leaves that much time, the result is inconclusive. The result is also inconclusive
//! if a bound was missed while the tool itself was late.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use stampede_chaos_history::cluster::SIGKILL;
use stampede_chaos_history::{Bounds, ProcessStep, Purpose};
use stampede_chaos_scenario::{FaultKind, Mechanism};
use stampede_chaos_util::stats::{MS, percentile};

use super::harness_lag::lag_excuse;
use super::timeline::{
    Acknowledged, Window, arrivals_end, arrivals_start, due_ns, first_write, windows,
    without_majority,
};
use super::{hand_overs, low_disks, surge, write_stalls};
use crate::evidence::{CallSummary, FaultSpan, Known};
use crate::measurement::Objective;
use crate::{Evidence, Finding, Invariant, Rule, Violation};

/// Width of a latency window.
pub(crate) const WINDOW_NS: u64 = 1_000 * MS;
/// The fewest writes that a window needs for a meaningful 99th percentile.
const WINDOW_WRITES_MIN: usize = 20;

#[must_use]
pub(crate) fn bounded_recovery(evidence: &Evidence, writes: &[Acknowledged]) -> Finding {
    let mut finding = Finding::of(Invariant::Recovery);
    let bounds = &evidence.facts.bounds;
    let windows = windows(evidence);
    let mut recovering = Vec::new();
    for (window, next_ns) in with_ends(evidence, &windows) {
        let Some(healthy_ns) = window.healthy_ns else {
            finding.mark_inconclusive(format!(
                "fault {}: a majority was never healthy again",
                window.fault
            ));
            continue;
        };
        if has_room(healthy_ns..next_ns, bounds.first_success_ms) {
            recovering.push(
                healthy_ns..first_success(evidence, writes, window, healthy_ns, &mut finding),
            );
        }
    }

    let latencies = latency_recoveries(evidence, writes);
    for recovery in &latencies {
        let bound_ms = bounds.p99_recovery_ms;
        finding.measurements.time(Objective::P99Back, bound_ms, recovery.took_ns);
        if recovery.took_ns.is_none() {
            let quick_ms = recovery.quick_ns / MS;
            let why = format!("p99 latency did not return to {quick_ms} ms within {bound_ms} ms");
            let miss = Violation::in_fault(Rule::P99_BACK, recovery.fault, &why);
            finding.record_unless(lag_excuse(evidence, recovery.period.clone()), miss);
        }
    }

    finding.checked += (recovering.len() + latencies.len()) as u64;
    if recovering.is_empty() && !windows.is_empty() {
        let why = "no fault left enough time to test the scenario's bounds.first_success";
        finding.cannot_judge(Rule::FIRST_SUCCESS, why);
    }
    if latencies.is_empty() && !windows.is_empty() {
        let why =
            "no fault left enough time or enough writes to test the scenario's bounds.p99_back";
        finding.cannot_judge(Rule::P99_BACK, why);
    }
    for (fault, pause) in write_stalls::find_stalls(evidence, writes, &windows, recovering) {
        let pause_ms = (pause.end - pause.start) / MS;
        let bound_ms = bounds.first_success_ms;
        finding.measurements.time(Objective::FirstSuccess, bound_ms, Some(pause.end - pause.start));
        let why = format!(
            "no write succeeded for {pause_ms} ms although a majority was healthy; the bound is \
             {bound_ms} ms"
        );
        let allowed = pause.start..due_ns(pause.start, bound_ms);
        let miss = Violation::in_fault(Rule::STALL, fault, &why);
        finding.record_unless(lag_excuse(evidence, allowed), miss);
    }
    check_p99(evidence, &windows, &mut finding);
    hand_overs::check(evidence, &windows, &mut finding);
    low_disks::check_responses(evidence, &windows, &mut finding);
    fresh_writes(evidence, &mut finding);
    finding
}

/// Pairs each fault with the time of the next one, or the end of the arrivals if that comes first.
fn with_ends<'a>(
    evidence: &Evidence,
    windows: &'a [Window],
) -> impl Iterator<Item = (&'a Window, u64)> {
    let arrivals_end_ns = arrivals_end(evidence);
    let nexts_ns = windows.iter().skip(1).map(|next| next.fired_ns).chain([u64::MAX]);
    windows.iter().zip(nexts_ns.map(move |next_ns| next_ns.min(arrivals_end_ns)))
}

/// Whether a bound that starts with the period also expires within it.
fn has_room(period: Range<u64>, bound_ms: u64) -> bool {
    period.end.saturating_sub(period.start) >= bound_ms.saturating_mul(MS)
}

/// Checks the first successful write after a fault and returns its time, or `u64::MAX` if there was
/// none.
fn first_success(
    evidence: &Evidence,
    writes: &[Acknowledged],
    window: &Window,
    healthy_ns: u64,
    finding: &mut Finding,
) -> u64 {
    let bound_ms = evidence.facts.bounds.first_success_ms;
    let first_ns = first_write(writes, window.fired_ns, healthy_ns);
    let took_ns = first_ns.map(|first_ns| first_ns - healthy_ns);
    finding.measurements.time(Objective::FirstSuccess, bound_ms, took_ns);
    if took_ns.unwrap_or(u64::MAX) > bound_ms.saturating_mul(MS) {
        let took = took_ns.map_or("never".into(), |took_ns| format!("after {} ms", took_ns / MS));
        let why = format!("the first write succeeded {took}; the bound is {bound_ms} ms");
        let allowed = window.fired_ns..due_ns(healthy_ns, bound_ms);
        let miss = Violation::in_fault(Rule::FIRST_SUCCESS, window.fault, &why);
        finding.record_unless(lag_excuse(evidence, allowed), miss);
    }
    first_ns.unwrap_or(u64::MAX)
}

/// Checks `bounds.p99` during each fault, and over all of the traffic.
fn check_p99(evidence: &Evidence, windows: &[Window], finding: &mut Finding) {
    let Some(bound_ms) = evidence.facts.bounds.p99_ms else { return };
    let faults = windows.iter().map(|window| {
        // A fault may be undone at once, and still cause an election.
        let until_ns = window.undone_ns.max(window.fired_ns + WINDOW_NS);
        (Some(window.fault), window.fired_ns..until_ns)
    });
    let traffic = (None, arrivals_start(evidence)..arrivals_end(evidence));

    for (fault, during) in faults.chain([traffic]) {
        let name = fault.map_or("all traffic".to_owned(), |fault| format!("fault {fault}"));
        let Some(p99_ns) = p99_of_requests(evidence, &during) else {
            let why = format!("{name}: too few writes to test the scenario's bounds.p99");
            finding.cannot_judge(Rule::P99, why);
            continue;
        };

        finding.checked += 1;
        finding.measurements.time(Objective::P99, bound_ms, Some(p99_ns));
        if p99_ns > bound_ms.saturating_mul(MS) {
            let p99_ms = p99_ns.div_ceil(MS);
            let why = format!("{name}: p99 latency was {p99_ms} ms; the bound is {bound_ms} ms");
            let miss = Violation { fault, ..Violation::of(Rule::P99, why) };
            finding.record_unless(lag_excuse(evidence, during), miss);
        }
    }
}

/// The p99 latency of the writes that were due in a period. Each lasts until its last attempt
/// ended, so a write that never succeeded counts too.
fn p99_of_requests(evidence: &Evidence, during: &Range<u64>) -> Option<u64> {
    let attempts = evidence.moments.iter().filter(|call| {
        let is_wanted = matches!(call.purpose, Purpose::Traffic | Purpose::Retry);
        is_wanted && call.is_write() && during.contains(&call.intended_ns)
    });

    // The attempts of a request share their session and their due time, and are in order.
    let mut latencies_ns = BTreeMap::new();
    for call in attempts {
        let took_ns = call.ended_ns.min(evidence.last_ns).saturating_sub(call.intended_ns);
        latencies_ns.insert((call.session, call.intended_ns), took_ns);
    }
    p99(latencies_ns.into_values().collect())
}

/// The highest latency that counts as normal. `None` if there were no faults, or too few writes
/// before them.
pub(crate) fn normal_latency_ns(evidence: &Evidence, writes: &[Acknowledged]) -> Option<u64> {
    baseline(evidence, writes)
        .map(|baseline_ns| latency_limit_ns(baseline_ns, &evidence.facts.bounds))
}

/// The 99th percentile from the warm-up to the first fault or the surge.
fn baseline(evidence: &Evidence, writes: &[Acknowledged]) -> Option<u64> {
    let first_fault = evidence.first_fault_ns()?;
    let from_ns = arrivals_start(evidence);
    let until_ns = surge::baseline_end(evidence, first_fault);
    p99(writes
        .iter()
        .filter(|write| write.invoked_ns >= from_ns && write.returned_ns < until_ns)
        .map(Acknowledged::latency_ns)
        .collect())
}

#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a latency, scaled"
)]
fn latency_limit_ns(baseline_ns: u64, bounds: &Bounds) -> u64 {
    ((baseline_ns as f64 * bounds.p99_factor) as u64).max(bounds.p99_floor_ms.saturating_mul(MS))
}

/// The return of normal latency after a fault.
pub struct LatencyRecovery {
    pub fault: u32,
    /// The time from a healthy majority, or from the end of a surge's backlog, until latency
    /// was back to normal, in whole seconds. `None` if that did not happen within the bound.
    pub took_ns: Option<u64>,
    /// The highest latency that counts as normal.
    quick_ns: u64,
    /// From the fault until the bound expires.
    period: Range<u64>,
}

/// What `p99_back` measures, for each fault that left enough time and writes.
#[must_use]
pub fn latency_recoveries(evidence: &Evidence, writes: &[Acknowledged]) -> Vec<LatencyRecovery> {
    let Some(quick_ns) = normal_latency_ns(evidence, writes) else { return Vec::new() };
    let bound_ms = evidence.facts.bounds.p99_recovery_ms;
    let windows = windows(evidence);

    let measure = |(window, next_ns): (&Window, u64)| {
        let calm_ns = surge::calm_from(evidence, window.healthy_ns?);
        if !has_room(calm_ns..next_ns, bound_ms) {
            return None;
        }
        latency_recovery(evidence, writes, window, calm_ns, quick_ns)
    };
    with_ends(evidence, &windows).filter_map(measure).collect()
}

/// Finds when writes sent after the fault were fast again. `None` if the rate is too low to tell.
fn latency_recovery(
    evidence: &Evidence,
    writes: &[Acknowledged],
    window: &Window,
    healthy_ns: u64,
    quick_ns: u64,
) -> Option<LatencyRecovery> {
    let allowed = healthy_ns..due_ns(healthy_ns, evidence.facts.bounds.p99_recovery_ms);
    let seconds = allowed.clone().step_by(usize::try_from(WINDOW_NS).unwrap_or(usize::MAX));
    let took_ns = match latency_after(evidence, writes, window, seconds, quick_ns) {
        Latency::BackAt(start_ns) => Some(start_ns - healthy_ns),
        Latency::Unknown if !had_enough_calls(evidence, &allowed) => return None,
        Latency::Unknown | Latency::Slow => None,
    };

    let period = window.fired_ns..allowed.end;
    Some(LatencyRecovery { fault: window.fault, took_ns, quick_ns, period })
}

/// What became of the latency after a fault.
#[derive(Clone, Copy)]
pub(super) enum Latency {
    BackAt(u64),
    Slow,
    /// No second had enough responses to tell.
    Unknown,
}

/// Finds the first fast second among those that begin at `starts_ns`. A slow second that follows
/// while the fault lasts cancels it, because a fault may take time to reach the buyers.
pub(super) fn latency_after(
    evidence: &Evidence,
    writes: &[Acknowledged],
    window: &Window,
    starts_ns: impl Iterator<Item = u64>,
    quick_ns: u64,
) -> Latency {
    // What follows a kill is the restart, and a surge that begins later is slow by itself.
    let is_kill = FaultKind::named(&window.kind).is_none_or(|kind| kind.ends());
    let surge = surge::overloaded_ns(evidence).filter(|surge| window.fired_ns < surge.start);
    let lasts_until_ns = window.undone_ns.min(surge.map_or(u64::MAX, |surge| surge.start));
    let must_stay = evidence.facts.bounds.p99_must_stay && !is_kill;

    let mut latency = Latency::Unknown;
    for start_ns in starts_ns {
        let is_back = matches!(latency, Latency::BackAt(_));
        let may_relapse = must_stay && start_ns + WINDOW_NS <= lasts_until_ns;
        if is_back && !may_relapse {
            break;
        }

        match is_fast_second(evidence, writes, window.fired_ns, start_ns, quick_ns) {
            Some(true) if !is_back => latency = Latency::BackAt(start_ns),
            Some(false) => latency = Latency::Slow,
            Some(true) | None => {}
        }
    }
    latency
}

/// Whether buyers sent enough new writes to measure a percentile: on average, twice
/// `WINDOW_WRITES_MIN` in each window. Calls do not count while there is no majority or every disk
/// is low. If buyers sent enough, a lack of responses is the cluster's fault.
fn had_enough_calls(evidence: &Evidence, during: &Range<u64>) -> bool {
    let is_new = |call: &&CallSummary| {
        call.is_write() && call.purpose == Purpose::Traffic && during.contains(&call.invoked_ns)
    };
    let excused = [without_majority(evidence), write_stalls::low_disk_periods(evidence)].concat();
    let must_be_served =
        |call: &&CallSummary| !excused.iter().any(|time| time.contains(&call.invoked_ns));
    let sent = evidence.moments.iter().filter(is_new).filter(must_be_served).count() as u64;
    sent >= 2 * WINDOW_WRITES_MIN as u64 * (during.end - during.start).div_ceil(WINDOW_NS)
}

/// Whether the p99 latency is at most `quick_ns` in the one-second window from `start_ns`. Returns
/// `None` if there are too few responses to tell.
///
/// The limit applies to the writes that completed in the window. It also applies to the writes that
/// were sent in the window, so that calls which are still waiting count too.
fn is_fast_second(
    evidence: &Evidence,
    writes: &[Acknowledged],
    fired_ns: u64,
    start_ns: u64,
    quick_ns: u64,
) -> Option<bool> {
    let answered_ns = p99_of_window(writes, fired_ns, start_ns)?;
    Some(
        answered_ns <= quick_ns
            && p99_of_waits(evidence, start_ns).is_none_or(|waited_ns| waited_ns <= quick_ns),
    )
}

/// The p99 time to a response of any kind, for the writes sent in the one-second window from
/// `start_ns`. Runs of 0.6.0 and earlier leave out the writes to a node that could not respond.
fn p99_of_waits(evidence: &Evidence, start_ns: u64) -> Option<u64> {
    let from = evidence.moments.partition_point(|call| call.invoked_ns < start_ns);
    let sent =
        evidence.moments[from..].iter().take_while(|call| call.invoked_ns < start_ns + WINDOW_NS);
    let unresponsive =
        if evidence.facts.bounds.p99_must_stay { Vec::new() } else { unresponsive(evidence) };
    let is_left_out = |call: &CallSummary| {
        unresponsive.iter().any(|span| {
            span.covers(call.node, call.invoked_ns) && span.healed_ns != Some(call.invoked_ns)
        })
    };

    let counted = sent.filter(|call| call.is_write() && !is_left_out(call));
    p99(counted.map(|call| call.ended_ns.saturating_sub(call.invoked_ns)).collect())
}

/// The spans in which a node was paused or starved of CPU, memory or descriptors. Such a node
/// cannot even redirect a call.
fn unresponsive(evidence: &Evidence) -> Vec<FaultSpan<'_>> {
    evidence.spans_of(|kind| {
        matches!(
            kind.action.mechanism(),
            Mechanism::Pauses | Mechanism::Processors | Mechanism::Memory | Mechanism::Descriptors
        )
    })
}

/// The p99 latency of the writes that completed in the one-second window from `start_ns`. `None` if
/// there are too few.
fn p99_of_window(writes: &[Acknowledged], fired_ns: u64, start_ns: u64) -> Option<u64> {
    let from = writes.partition_point(|write| write.returned_ns < start_ns);
    let to = writes.partition_point(|write| write.returned_ns < start_ns + WINDOW_NS);
    // Skip the writes that were sent before the fault, because their responses may already have
    // been in flight.
    let after = writes[from..to].iter().filter(|write| write.invoked_ns >= fired_ns);
    p99(after.map(Acknowledged::latency_ns).collect())
}

/// Returns `None` if there are too few samples.
fn p99(mut latencies_ns: Vec<u64>) -> Option<u64> {
    if latencies_ns.len() < WINDOW_WRITES_MIN {
        return None;
    }
    latencies_ns.sort_unstable();
    percentile(&latencies_ns, 99)
}

/// After the heal, every node accepts a write.
fn fresh_writes(evidence: &Evidence, finding: &mut Finding) {
    let fresh: Vec<&CallSummary> =
        evidence.moments.iter().filter(|call| call.purpose == Purpose::FreshWrite).collect();
    finding.checked += fresh.len() as u64;
    for node in fresh.iter().map(|call| call.node).collect::<BTreeSet<_>>() {
        let there = fresh.iter().filter(|call| call.node == node);
        if there.clone().any(|call| {
            matches!(call.known, Known::Executed | Known::Replayed | Known::RefusedThere)
        }) {
            continue;
        }
        if evidence.history_is_cut {
            let why = "the history ends before a fresh write got a response";
            return finding.cannot_judge(Rule::FRESH_WRITE, why);
        }
        if there.clone().all(|call| was_killed(evidence, call)) {
            let why = format!("node {node} had been killed before its fresh write");
            finding.cannot_judge(Rule::FRESH_WRITE, why);
            continue;
        }
        let ops: Vec<u64> = there.map(|call| call.op.into()).collect();
        let why = format!("node {node}: no fresh write succeeded after the heal");
        finding.record(Violation::of(Rule::FRESH_WRITE, why).citing(&ops));
    }
}

/// Whether the call's node had died of SIGKILL, which the machine may have sent. Any other exit is
/// the node's own failure.
fn was_killed(evidence: &Evidence, call: &CallSummary) -> bool {
    let last = evidence.processes_of(call.node).rfind(|event| event.at_ns <= call.invoked_ns);
    last.is_some_and(|event| {
        matches!(event.step, ProcessStep::Exited { signal: Some(SIGKILL), .. })
    })
}

#[cfg(test)]
mod tests;
