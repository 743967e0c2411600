//! Fault tables of the report: the impact of each kind of fault, and of each single fault.

use std::ops::Range;

use maud::{Markup, html};
use stampede_chaos_checks::Evidence;
use stampede_chaos_checks::liveness::fault_times::{FaultTimes, KindTimes, by_kind};
use stampede_chaos_checks::liveness::recovery::{LatencyRecovery, latency_recoveries};
use stampede_chaos_checks::liveness::surge::overloaded_ns;
use stampede_chaos_checks::liveness::timeline::Acknowledged;
use stampede_chaos_checks::verdict::Explanation;
use stampede_chaos_util::stats::{Spread, duration, ms, timestamp};

/// Time shown before and after a fault when its link zooms to it.
const MARGIN_MS: f64 = 2_000.0;
/// Time shown before and after the first violation when the report opens.
const AROUND_VIOLATION_MS: f64 = 5_000.0;

pub(crate) fn faults(
    evidence: &Evidence,
    writes: &[Acknowledged],
    faults: &[FaultTimes],
) -> Markup {
    let faults = mark_surge(evidence, faults);
    html! {
        @if faults.is_empty() {
            p { "The scenario has no faults." }
        } @else {
            (summary_table(&by_kind(&faults)))
            p class="hint" {
                "Times are p50 / p95 / max, from when the fault hit its targets. Detected: the first call without a definite response, or the first "
                "sign of a new leader. Writes: the first write that was sent after the fault and acknowledged by a healthy majority. "
                "Recovered: from then on, writes are as fast as V14 requires for as long as the fault lasts. Anything that did not happen before the next fault is omitted."
            }
            (detail_table(&faults, &latency_recoveries(evidence, writes)))
        }
    }
}

/// Gives the faults in the surge a row of their own, because the surge delays their recovery.
fn mark_surge(evidence: &Evidence, faults: &[FaultTimes]) -> Vec<FaultTimes> {
    let mut faults = faults.to_vec();
    let Some(surge) = overloaded_ns(evidence) else { return faults };

    let surge_ms = ms(surge.start)..ms(surge.end);
    for fault in &mut faults {
        if fault.injected_ms.is_some_and(|at_ms| surge_ms.contains(&at_ms)) {
            fault.kind.push_str(" in the surge");
        }
    }
    faults
}

fn summary_table(kinds: &[KindTimes]) -> Markup {
    html! {
        div class="wide" {
            table {
                tr { th { "kind" } th { "took effect" } th { "detected" } th { "new leader" } th { "writes" } th { "recovered" } }
                @for kind in kinds {
                    tr {
                        td { (kind.kind) }
                        td.n { (kind.landed) " of " (kind.planned) }
                        @for spread in [kind.detected_ms, kind.new_leader_ms, kind.writes_ms, kind.recovered_ms] {
                            td { (spread.map_or("–".into(), Spread::table_cell)) }
                        }
                    }
                }
            }
        }
    }
}

fn detail_table(faults: &[FaultTimes], recoveries: &[LatencyRecovery]) -> Markup {
    html! {
        details open[faults.len() <= 12] {
            summary { "Each fault" }
            div class="wide" {
                table {
                    tr {
                        th { "fault" } th { "kind" } th { "nodes" } th { "injected" } th { "effective" } th { "detected" }
                        th { "new leader" } th { "writes" } th { "recovered" } th { "healed" } th { code { "p99_back" } }
                    }
                    @for fault in faults { (fault_row(fault, recoveries)) }
                }
            }
            p class="hint" {
                "The objective " code { "p99_back" } " counts only a part of the time to recover: from when a majority was healthy "
                "and a surge's queue had drained, in whole seconds. It is not tested if the next fault comes before its bound."
            }
        }
    }
}

fn fault_row(fault: &FaultTimes, recoveries: &[LatencyRecovery]) -> Markup {
    let nodes: Vec<String> = fault.nodes.iter().map(u16::to_string).collect();
    let since = |at_ms: Option<f64>| Some(at_ms? - fault.injected_ms?);
    html! {
        tr id={ "fault-" (fault.fault) } {
            td { (link(fault)) }
            td.n { (fault.kind) }
            td { (nodes.join(", ")) " " small { (fault.role) } }
            @match fault.injected_ms {
                Some(at_ms) => { td.n { (timestamp(at_ms)) } }
                None => { td colspan="8" { span.warn { "found no target" } } }
            }
            @if fault.injected_ms.is_some() && fault.effective_ms.is_none() {
                td colspan="7" { span.warn { "did not take effect" } }
            } @else if fault.injected_ms.is_some() {
                @let times = [since(fault.effective_ms), fault.detected_after_ms, fault.new_leader_after_ms,
                    fault.writes_after_ms, fault.recovered_after_ms, since(fault.healed_ms)];
                @for after in times { td.n { (after.map_or("–".into(), duration)) } }
                td.n { (p99_back(fault, recoveries)) }
            }
        }
    }
}

fn p99_back(fault: &FaultTimes, recoveries: &[LatencyRecovery]) -> String {
    let recovery = recoveries.iter().find(|recovery| recovery.fault == fault.fault);
    match recovery.map(|recovery| recovery.took_ns) {
        Some(Some(took_ns)) => duration(ms(took_ns)),
        Some(None) => "beyond the bound".to_owned(),
        None => "not tested".to_owned(),
    }
}

/// Links to the plots. With JavaScript enabled, the link also zooms to the fault.
fn link(fault: &FaultTimes) -> Markup {
    let Some(shown) = shown_ms(fault) else { return html! { (fault.fault) } };
    html! {
        a href="#over-time" data-from-ms=(shown.start) data-to-ms=(shown.end) title="show in the plots" { (fault.fault) }
    }
}

/// The time range that shows a fault and the recovery from it.
fn shown_ms(fault: &FaultTimes) -> Option<Range<f64>> {
    let injected = fault.injected_ms?;
    let recovered = fault.recovered_after_ms.map(|after| injected + after);
    let last = [fault.healed_ms, recovered].into_iter().flatten().fold(injected, f64::max);
    Some(injected - MARGIN_MS..last + MARGIN_MS)
}

/// The time range that shows the first violation, and each fault that its explanation names.
pub(crate) fn blamed_ms(explanation: &Explanation, faults: &[FaultTimes]) -> Option<Range<f64>> {
    let at_ms = explanation.checks.first()?.at_ms?;
    let violation = at_ms - AROUND_VIOLATION_MS..at_ms + AROUND_VIOLATION_MS;

    let is_named =
        |fault: &&FaultTimes| explanation.sentence.contains(&format!("fault {} (", fault.fault));
    let named = faults.iter().filter(is_named).filter_map(shown_ms);
    Some(named.fold(violation, |all, one| all.start.min(one.start)..all.end.max(one.end)))
}
