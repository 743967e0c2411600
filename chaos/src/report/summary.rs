//! Summary sections of the report: the headline statistics, the objectives, and the run's details.

use maud::{Markup, html};
use stampede_chaos_checks::Evidence;
use stampede_chaos_checks::verdict::{Availability, Pause, Verdict};
use stampede_chaos_util::stats::{duration, float, grouped, wall_time};

/// The sales, the longest pause and the slowest restart: each with its name, value and details.
fn headline_tiles(verdict: &Verdict) -> Vec<(&'static str, String, String)> {
    let period = format!("the mean over {} s of warm-up and faults", verdict.traffic_s);
    let mut tiles = vec![("orders issued", format!("{}/s", verdict.orders_per_s), period)];
    let Some(stats) = &verdict.stats else { return tiles };

    if let Some(pause) = &stats.longest_pause {
        tiles.push(("longest pause in service", pause.length_text(), pause.circumstances()));
    }
    if let Some(restart) = stats.slowest_restart {
        tiles.push(("slowest restart", duration(restart.took_ms), restart.circumstances()));
    }
    tiles
}

/// The latency and the availability. As in the banner, they leave out a deliberate overload.
fn service_tiles(verdict: &Verdict) -> Vec<(&'static str, String, String)> {
    let outside = verdict.outside_surge();
    let mut tiles = Vec::new();

    if let Some(latency) = verdict.latency_ms {
        let [p50, p99, max] = [latency.p50, latency.p99, latency.max].map(duration);
        let (value, details) = match outside {
            Some(outside) => {
                (duration(outside.latency_ms.p99), format!("outside the surge; {p99} with it"))
            }
            None => (p99, format!("p50 {p50}, max {max}")),
        };
        tiles.push(("write latency, p99", value, details));
    }

    if let Some(Availability { answered_percent, seconds, seconds_without_write }) =
        verdict.availability
    {
        let (percent, details) = match outside {
            Some(outside) => (
                outside.answered_percent,
                format!("outside the surge; {answered_percent} % with it"),
            ),
            None => (
                answered_percent,
                format!("{seconds_without_write} of {seconds} s without a write"),
            ),
        };
        tiles.push(("answered first try", format!("{percent} %"), details));
    }
    tiles
}

pub(crate) fn tiles(verdict: &Verdict) -> Markup {
    let effective: u64 = verdict.faults.values().sum();
    let planned = verdict.fault_times.len();
    let mut tiles = headline_tiles(verdict);
    if let Some(recovered) = verdict.payments_recovered {
        tiles.push(("payments recovered", grouped(recovered), "by reconciliation".to_owned()));
    }
    if let Some(refunds) = &verdict.refunds {
        let due = format!("of {} that the nodes had to pay", grouped(refunds.due));
        tiles.push(("refunds paid", grouped(refunds.paid), due));
    }
    if let Some(documents) = &verdict.documents {
        let [stamps, seals, interrupted] =
            ["stamps", "seals", "interrupted"].map(|name| grouped(documents.count(name)));
        tiles.push((
            "stamps on documents",
            stamps,
            format!("{seals} sealed files, {interrupted} uploads interrupted"),
        ));
    }
    if let Some(flood) = verdict.portals.as_ref().and_then(|portals| portals.flood.as_ref()) {
        let least = flood.others.iter().map(|other| other.kept_percent).fold(100.0, f64::min);
        tiles.push((
            "least rate kept by a portal",
            format!("{least} %"),
            format!("at {} times the capacity", flood.multiple),
        ));
    }
    tiles.extend(service_tiles(verdict));
    tiles.push((
        "unknown outcomes",
        grouped(verdict.calls.unknown),
        format!("of {} calls, when the client gave up", grouped(verdict.calls.total)),
    ));
    if let Some(rest) = verdict.rest_calls {
        tiles.push((
            "calls through REST",
            grouped(rest.total),
            format!("{} acknowledged writes", grouped(rest.written)),
        ));
    }
    let names: Vec<String> =
        verdict.faults.iter().map(|(name, count)| format!("{count} {name}")).collect();
    tiles.push(("effective faults", format!("{effective} of {planned}"), names.join(", ")));
    if let Pause { median: Some(median), max: Some(max), count } = verdict.write_pause_ms {
        let details = format!("longest of {count} leader kills, median {}", duration(median));
        tiles.push(("pause at a leader kill", duration(max), details));
    }
    html! {
        dl class="tiles" { @for (name, value, more) in tiles { div { dt { (name) } dd { (value) } dd class="more" { (more) } } } }
    }
}

/// What the scenario sets out to show. Runs of older tools did not record it.
pub(crate) fn hypothesis(evidence: &Evidence) -> Markup {
    let hypothesis = evidence.facts.plan["hypothesis"].as_str().unwrap_or_default();
    html! {
        @if !hypothesis.is_empty() { p { b { "Hypothesis " } (hypothesis) } }
    }
}

/// The results of the surge, if the run had one.
pub(crate) fn surge(verdict: &Verdict) -> Markup {
    let surge = verdict.stats.as_ref().and_then(|stats| stats.surge.as_ref());
    html! {
        @if let Some(surge) = surge {
            dl class="facts" { @for (label, line) in surge.lines() { dt { (label) } dd { (line) } } }
        }
    }
}

/// The section with each objective's bound and worst value.
pub(crate) fn bounds(verdict: &Verdict) -> Markup {
    html! {
        @if verdict.measurements().next().is_some() {
            h2 { "Objectives" }
            div class="wide" {
                table {
                    tr { th { "objective" } th { "measures" } th { "bound" } th { "worst value" } }
                    @for (key, measurement) in verdict.measurements() {
                        @let class = if measurement.is_within_bound() { "good" } else { "warn" };
                        tr {
                            td { code { (key) } }
                            td { (measurement.what) }
                            td.n { (measurement.bound_text()) }
                            td.n { span class=(class) { (measurement.worst_text()) } }
                        }
                    }
                }
            }
        }
    }
}

pub(crate) fn facts(evidence: &Evidence, verdict: &Verdict) -> Markup {
    let nodes = evidence.facts.nodes.len() + evidence.facts.absent_nodes.len();
    html! {
        dl class="facts" {
            dt { "scenario" } dd { (verdict.scenario) }
            dt { "seed" } dd { (verdict.seed) }
            dt { "cluster" } dd { (nodes) " nodes" }
            @if let Some(sizing) = verdict.sizing { dt { "load" } dd { (sizing) } }
            @if let Some(bulk) = verdict.bulk { dt { "bulk load" } dd { (bulk) } }
            @if let Some(refunds) = &verdict.refunds {
                dt { "refunds" } dd { (refunds) }
                dt { "their counts" } dd { @for (kind, count) in &refunds.counts { code { (kind) } " " (grouped(*count)) "; " } }
            }
            @if let Some(documents) = &verdict.documents {
                dt { "documents" } dd { (documents) }
                dt { "their counts" } dd { @for (name, count) in &documents.counts { code { (name) } " " (grouped(*count)) "; " } }
            }
            @if let Some(portals) = &verdict.portals {
                @for (label, line) in portals.lines() { dt { (label) } dd { (line) } }
            }
            dt { "started" } dd { (wall_time(evidence.facts.started_at_ms)) }
            @if let Some(run_s) = verdict.run_s { dt { "duration" } dd { (run_s) " s" } }
            dt { "checked in" } dd { (duration(float(verdict.judged_in_ms))) }
            @for (program, version) in &verdict.versions { dt { (program) } dd { (version) } }
            @for problem in &evidence.facts.problems { dt { "problem" } dd { (problem) } }
            @if !verdict.command.is_empty() { dt { "to repeat" } dd { code { (verdict.command) } } }
        }
    }
}
