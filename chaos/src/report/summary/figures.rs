//! The statistics of a run: its figures, and the lines with further details.

use stampede_chaos_checks::limits::MACHINE_SYNC_BYTES;
use stampede_chaos_checks::liveness::overload::Goodput;
use stampede_chaos_checks::portals::PortalResults;
use stampede_chaos_checks::verdict::{Availability, Calls, Pause, Verdict};
use stampede_chaos_util::stats::{duration, grouped};

use super::buyers::outside_surge;
use super::{Figure, Line};

pub(super) fn figures(verdict: &Verdict) -> Vec<Figure> {
    let mut figures = Vec::new();
    let mut add = |name, value, details| figures.push(Figure { name, value, details });

    let period = format!("the mean over {} s of warm-up and faults", verdict.traffic_s);
    add("orders issued", format!("{}/s", verdict.orders_per_s), period);
    let stats = verdict.stats.as_ref();
    if let Some(pause) = stats.and_then(|stats| stats.longest_pause.as_ref()) {
        add("longest pause in service", pause.length_text(), pause.circumstances());
    }
    if let Some(restart) = stats.and_then(|stats| stats.slowest_restart) {
        add("slowest restart", duration(restart.took_ms), restart.circumstances());
    }

    if let Some(recovered) = verdict.payments_recovered {
        add("payments recovered", grouped(recovered), "by reconciliation".to_owned());
    }
    if let Some(refunds) = &verdict.refunds {
        let due = format!("of {} that the nodes had to pay", grouped(refunds.due));
        add("refunds paid", grouped(refunds.paid), due);
    }
    if let Some(documents) = &verdict.documents {
        let [stamps, seals, interrupted] =
            ["stamps", "seals", "interrupted"].map(|name| grouped(documents.count(name)));
        let files = format!("{seals} sealed files, {interrupted} uploads interrupted");
        add("stamps on documents", stamps, files);
    }
    if let Some(flood) = verdict.portals.as_ref().and_then(|portals| portals.flood.as_ref()) {
        let least = flood.others.iter().map(|other| other.kept_percent).fold(100.0, f64::min);
        let load = format!("at {} times the capacity", flood.multiple);
        add("least rate kept by a portal", format!("{least} %"), load);
    }

    if let Some((p99, spread)) = latency(verdict) {
        add("write latency, p99", p99, spread);
    }
    if let Some((share, gaps)) = availability(verdict) {
        add("answered first try", share, gaps);
    }
    let calls = format!("of {} calls, when the client gave up", grouped(verdict.calls.total));
    add("unknown outcomes", grouped(verdict.calls.unknown), calls);
    if let Some(rest) = verdict.rest_calls {
        let writes = format!("{} acknowledged writes", grouped(rest.written));
        add("calls through REST", grouped(rest.total), writes);
    }

    let effective: u64 = verdict.faults.values().sum();
    let planned = verdict.fault_times.len();
    let kinds: Vec<String> =
        verdict.faults.iter().map(|(name, count)| format!("{count} {name}")).collect();
    add("effective faults", format!("{effective} of {planned}"), kinds.join(", "));
    if let Pause { median: Some(median), max: Some(max), count } = verdict.write_pause_ms {
        let kills = format!("longest of {count} leader kills, median {}", duration(median));
        add("pause at a leader kill", duration(max), kills);
    }
    figures
}

/// The value and its details. As in the impact on buyers, the value leaves out a deliberate
/// overload.
fn latency(verdict: &Verdict) -> Option<(String, String)> {
    let latency = verdict.latency_ms?;
    let [p50, p99, max] = [latency.p50, latency.p99, latency.max].map(duration);
    let spread = format!("p50 {p50}, max {max}");

    Some(match outside_surge(verdict) {
        Some(outside) => (
            duration(outside.latency_ms.p99),
            format!("outside the surge; {p99} with it, {spread}"),
        ),
        None => (p99, spread),
    })
}

/// Like [`latency`], for the share of calls that needed no retry.
fn availability(verdict: &Verdict) -> Option<(String, String)> {
    let Availability { answered_percent, seconds, seconds_without_write } = verdict.availability?;
    let share = format!("{answered_percent} %");
    let gaps = format!("{seconds_without_write} of {seconds} s without a write");

    Some(match outside_surge(verdict) {
        Some(outside) => (
            format!("{} %", outside.answered_percent),
            format!("outside the surge; {share} with it, {gaps}"),
        ),
        None => (share, gaps),
    })
}

pub(super) fn details(verdict: &Verdict) -> Vec<Line> {
    let mut lines = Vec::new();
    if let Some(run_s) = verdict.run_s {
        let length = duration(run_s * 1_000.0);
        lines.push(("duration", format!("{length}, including {} s of traffic", verdict.traffic_s)));
    }
    lines.extend(verdict.bulk.map(|bulk| ("bulk", bulk.to_string())));
    lines.extend(verdict.sizing.map(|sizing| ("load", sizing.to_string())));
    if let Some(Goodput { peak_per_s, surge_per_s, offered_per_s }) = verdict.goodput {
        let sold = format!("{surge_per_s} orders/s of {offered_per_s} offered in the surge");
        lines.push(("goodput", format!("{sold}; peak {peak_per_s}")));
    }

    lines.extend(verdict.footprints.iter().map(|growth| ("taken", growth.to_string())));
    if let Some(sync) = verdict.machine_sync_ms {
        let [p50, p95, max] = [sync.p50, sync.p95, sync.max].map(duration);
        let probe = format!("fsync of {MACHINE_SYNC_BYTES} bytes on the nodes' disk");
        lines.push(("machine", format!("p50 {p50}, p95 {p95}, max {max} ({probe})")));
    }

    let Calls { total, refused, not_done, unknown, .. } = verdict.calls;
    let outcomes = format!("{refused} refused, {not_done} not done, {unknown} unknown");
    lines.push(("calls", format!("{total}: {outcomes}")));
    lines.extend(verdict.rest_calls.map(|calls| ("REST", calls.to_string())));
    lines.extend(verdict.refunds.as_ref().map(|refunds| ("refunds", refunds.to_string())));
    lines.extend(verdict.documents.as_ref().map(|documents| ("sealed", documents.to_string())));
    lines.extend(verdict.portals.iter().flat_map(PortalResults::lines));
    lines
}
