//! The report's table of alerts and faults, in the order in which they began.

use maud::{Markup, html};
use stampede_chaos_checks::liveness::alerts::AlertSpan;
use stampede_chaos_checks::liveness::fault_times::FaultTimes;
use stampede_chaos_util::stats::{duration, timestamp};

pub(crate) fn timeline(alerts: &[AlertSpan], faults: &[FaultTimes]) -> Markup {
    let fault_rows = faults
        .iter()
        .filter_map(|fault| Some((fault.injected_ms?, fault_row(fault, fault.injected_ms?))));
    let alert_rows = alerts.iter().map(|alert| (alert.fired_ms, alert_row(alert, faults)));
    let mut rows: Vec<_> = fault_rows.chain(alert_rows).collect();
    rows.sort_by(|(a, _), (b, _)| a.total_cmp(b));
    html! {
        @if alerts.is_empty() { p { "No alert began to fire during the run." } }
        div class="wide" {
            table id="alerts" {
                tr { th { "began" } th { "ended" } th { "what" } th { "where" } th { "after the last fault" } }
                @for (_, row) in rows { (row) }
            }
        }
    }
}

fn fault_row(fault: &FaultTimes, injected_ms: f64) -> Markup {
    let nodes: Vec<String> = fault.nodes.iter().map(|node| format!("node {node}")).collect();
    html! {
        tr {
            td.n { (timestamp(injected_ms)) }
            td.n { (fault.healed_ms.map_or("–".into(), timestamp)) }
            td { "fault " a href={ "#fault-" (fault.fault) } { (fault.fault) } ": " (fault.kind) }
            td { (nodes.join(", ")) }
            td {}
        }
    }
}

fn alert_row(alert: &AlertSpan, faults: &[FaultTimes]) -> Markup {
    let earlier = faults
        .iter()
        .filter_map(|fault| fault.injected_ms)
        .filter(|at_ms| *at_ms <= alert.fired_ms);
    let instances: Vec<&str> = alert.instances.iter().map(String::as_str).collect();
    html! {
        tr {
            td.n { (timestamp(alert.fired_ms)) }
            td.n { (alert.cleared_ms.map_or("still firing".into(), timestamp)) }
            td { "alert " strong { (alert.name) } }
            td { (instances.join(", ")) }
            td.n { (earlier.reduce(f64::max).map_or("–".into(), |fault_ms| duration(alert.fired_ms - fault_ms))) }
        }
    }
}
