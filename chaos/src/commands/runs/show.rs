//! The `show` command: prints the results of one run.

use std::fmt::{self, Write};

use serde_json::json;
use stampede_chaos_checks::limits::MACHINE_SYNC_BYTES;
use stampede_chaos_checks::liveness::fault_times::{FaultTimes, by_kind};
use stampede_chaos_checks::liveness::overload::Goodput;
use stampede_chaos_checks::portals::PortalResults;
use stampede_chaos_checks::verdict::{Pause, Verdict, excerpt};
use stampede_chaos_checks::{Finding, failures_2024};
use stampede_chaos_util::stats::{Spread, duration, timestamp, wall_time};

use super::table::table;
use super::{Format, PastRun};

/// Violations of one invariant that are printed; `report.html` has more.
const VIOLATIONS_SHOWN: usize = 2;

#[must_use]
pub fn render(run: &PastRun, format: Format) -> String {
    if format == Format::Json {
        let kinds = run.verdict.as_ref().map(|verdict| by_kind(&verdict.fault_times));
        let facts = json!({
            "run": run.folder.root(),
            "started_at_ms": run.facts.started_at_ms,
            "exit": run.facts.exit,
            "scenario": run.facts.scenario,
            "seed": run.facts.seed,
            "problems": run.facts.problems,
            "fault_kinds": kinds,
            "verdict": run.verdict,
        });
        return format!("{facts:#}\n");
    }
    let mut text = String::new();
    // Writing to a string cannot fail.
    let _infallible = write_run(&mut text, run);
    text
}

fn write_run(text: &mut String, run: &PastRun) -> fmt::Result {
    let facts = &run.facts;
    if let Some(verdict) = &run.verdict
        && let Some(explanation) = &verdict.explanation
    {
        writeln!(text, "{}\n", explanation.sentence)?;
    }
    writeln!(text, "run       {}", run.folder.root().display())?;
    writeln!(text, "scenario  {}, seed {}", facts.scenario, facts.seed)?;
    writeln!(text, "started   {}", wall_time(facts.started_at_ms))?;
    for (program, version) in &facts.versions {
        writeln!(text, "build     {program} {version}")?;
    }
    for problem in &facts.problems {
        writeln!(text, "problem   {problem}")?;
    }
    writeln!(text, "verdict   {}", run.headline())?;
    if let Some(verdict) = &run.verdict {
        writeln!(
            text,
            "          safety {}\n          objectives {}",
            verdict.safety_text(),
            verdict.objectives_text()
        )?;
        verdict.narrowed.iter().try_for_each(|narrowed| writeln!(text, "narrowed  {narrowed}"))?;
        verdict.notes.iter().try_for_each(|note| writeln!(text, "note      {note}"))?;
    }
    writeln!(text, "exit      {}", run.exit())?;
    match &run.verdict {
        Some(verdict) => {
            write_statistics(text, verdict)?;
            write_features(text, verdict)?;
            write_faults(text, &verdict.fault_times)?;
            write_held(text, verdict)?;
            write_findings(text, verdict)?;
            writeln!(text, "\nreport    {}", run.folder.report().display())?;
        }
        None => {
            writeln!(text, "\nto check  stampede-chaos recheck {}", run.folder.root().display())?
        }
    }
    writeln!(text, "again     {}", facts.command)
}

fn write_statistics(text: &mut String, verdict: &Verdict) -> fmt::Result {
    writeln!(text, "orders    {}", verdict.orders_text())?;
    if let Some(run_s) = verdict.run_s {
        writeln!(
            text,
            "duration  {}, including {} s of traffic",
            duration(run_s * 1_000.0),
            verdict.traffic_s
        )?;
    }
    if let Some(bulk) = verdict.bulk {
        writeln!(text, "bulk      {bulk}")?;
    }
    if let Some(sizing) = verdict.sizing {
        writeln!(text, "load      {sizing}")?;
    }
    for (label, line) in verdict.headlines() {
        writeln!(text, "{label:<9} {line}")?;
    }
    if let Some(recovered) = verdict.payments_recovered {
        writeln!(text, "payments  {recovered} recovered by reconciliation")?;
    }
    if let Some(Goodput { peak_per_s, surge_per_s, offered_per_s }) = verdict.goodput {
        writeln!(
            text,
            "goodput   {surge_per_s} orders/s of {offered_per_s} offered in the surge; peak \
             {peak_per_s}"
        )?;
    }
    verdict.footprints.iter().try_for_each(|growth| writeln!(text, "taken     {growth}"))?;
    if let Some(latency) = verdict.latency_ms {
        let [p50, p99, max] = [latency.p50, latency.p99, latency.max].map(duration);
        writeln!(text, "latency   p50 {p50}, p99 {p99}, max {max} (writes)")?;
    }
    if let Some(sync) = verdict.machine_sync_ms {
        let [p50, p95, max] = [sync.p50, sync.p95, sync.max].map(duration);
        writeln!(
            text,
            "machine   p50 {p50}, p95 {p95}, max {max} (fsync of {} bytes on the nodes' disk)",
            MACHINE_SYNC_BYTES
        )?;
    }
    let calls = verdict.calls;
    write!(
        text,
        "calls     {}: {} refused, {} not done, {} unknown",
        calls.total, calls.refused, calls.not_done, calls.unknown
    )?;
    if let Some(availability) = verdict.availability {
        let without = availability.seconds_without_write;
        let seconds = availability.seconds;
        write!(
            text,
            "; {} % answered on the first attempt, {without} of {seconds} s without a write",
            availability.answered_percent
        )?;
    }
    writeln!(text)?;
    if let Some(calls) = verdict.rest_calls {
        writeln!(text, "REST      {calls}")?;
    }
    if let Pause { median: Some(median), max: Some(max), count } = verdict.write_pause_ms {
        let [median, max] = [median, max].map(duration);
        writeln!(
            text,
            "pauses    in writes around {count} leader kills: median {median}, longest {max}"
        )?;
    }
    Ok(())
}

fn write_features(text: &mut String, verdict: &Verdict) -> fmt::Result {
    if let Some(refunds) = &verdict.refunds {
        writeln!(text, "refunds   {refunds}")?;
    }
    if let Some(documents) = &verdict.documents {
        writeln!(text, "sealed    {documents}")?;
    }
    for (label, line) in verdict.portals.iter().flat_map(PortalResults::lines) {
        writeln!(text, "{label:<9} {line}")?;
    }
    Ok(())
}

fn write_faults(text: &mut String, faults: &[FaultTimes]) -> fmt::Result {
    if faults.is_empty() {
        return writeln!(text, "faults    none");
    }
    let after = |time: Option<f64>| time.map_or("-".into(), duration);
    let row = |fault: &FaultTimes| {
        let nodes: Vec<String> = fault.nodes.iter().map(u16::to_string).collect();
        vec![
            fault.fault.to_string(),
            fault.kind.clone(),
            nodes.join(","),
            fault.injected_ms.map_or("no target".into(), timestamp),
            if fault.effective_ms.is_some() { "yes" } else { "no" }.into(),
            after(fault.detected_after_ms),
            after(fault.new_leader_after_ms),
            after(fault.writes_after_ms),
            after(fault.recovered_after_ms),
            fault.healed_ms.map_or("-".into(), timestamp),
        ]
    };
    let header = [
        "fault",
        "kind",
        "nodes",
        "injected",
        "effective",
        "detected",
        "new leader",
        "writes",
        "recovered",
        "healed",
    ];
    write!(text, "\n{}", table(&header, &faults.iter().map(row).collect::<Vec<_>>()))?;

    let spread = |spread: Option<Spread>| spread.map_or("-".into(), Spread::table_cell);
    let kinds = by_kind(faults).into_iter().map(|kind| {
        let times =
            [kind.detected_ms, kind.new_leader_ms, kind.writes_ms, kind.recovered_ms].map(spread);
        [vec![kind.kind, format!("{} of {}", kind.landed, kind.planned)], times.to_vec()].concat()
    });
    let header =
        ["kind (p50 / p95 / max)", "effective", "detected", "new leader", "writes", "recovered"];
    write!(text, "\n{}", table(&header, &kinds.collect::<Vec<_>>()))
}

fn write_held(text: &mut String, verdict: &Verdict) -> fmt::Result {
    let row = |finding: &Finding| {
        vec![finding.id.clone(), finding.state(), finding.checked.to_string(), finding.name.clone()]
    };
    let rows: Vec<_> = verdict.invariants.iter().map(row).collect();
    write!(text, "\n{}", table(&["id", "result", "items checked", "invariant"], &rows))?;

    writeln!(text, "\nheld      {}", verdict.held_text())?;
    for failure in &verdict.failures_2024 {
        writeln!(
            text,
            "2024      {}: {}, {} checked",
            failure.id,
            failures_2024::state(failure),
            failure.checked
        )?;
    }
    Ok(())
}

/// The likely cause comes first, and then its consequences.
fn write_findings(text: &mut String, verdict: &Verdict) -> fmt::Result {
    let place = |finding: &Finding| {
        verdict.explanation.as_ref()?.checks.iter().position(|check| check.id == finding.id)
    };
    let mut findings = verdict.findings();
    findings.sort_by_key(|finding| place(finding).unwrap_or(usize::MAX));
    for finding in findings.iter().filter(|finding| finding.violations > 0) {
        writeln!(text, "{:<9} {}: {}", finding.id, finding.name, finding.state())?;
        for shown in finding.gravest().take(VIOLATIONS_SHOWN) {
            writeln!(text, "          {}{}", excerpt(&shown.text), shown.citations())?;
        }
    }
    verdict.doubts().iter().try_for_each(|why| writeln!(text, "note      {why}"))
}
