//! The `show` command: prints the results of one run.

use std::fmt::{self, Write};

use serde_json::json;
use stampede_chaos_checks::Finding;
use stampede_chaos_checks::liveness::fault_times::{FaultTimes, by_kind};
use stampede_chaos_checks::verdict::excerpt;
use stampede_chaos_report::summary::{Failed, Figure, Summary};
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
    let summary = run.summary();
    if let Some(Summary { verdict, safety, objectives, .. }) = &summary {
        writeln!(text, "          safety {safety}\n          objectives {objectives}")?;
        verdict.narrowed.iter().try_for_each(|narrowed| writeln!(text, "narrowed  {narrowed}"))?;
        verdict.notes.iter().try_for_each(|note| writeln!(text, "note      {note}"))?;
    }
    writeln!(text, "exit      {}", run.exit())?;
    match &summary {
        Some(summary) => {
            write_statistics(text, summary)?;
            write_faults(text, &summary.verdict.fault_times)?;
            write_findings(text, summary)?;
            writeln!(text, "\nreport    {}", run.folder.report().display())?;
        }
        None => {
            writeln!(text, "\nto check  stampede-chaos recheck {}", run.folder.root().display())?
        }
    }
    writeln!(text, "again     {}", facts.command)
}

fn write_statistics(text: &mut String, summary: &Summary) -> fmt::Result {
    let verdict = summary.verdict;
    let mut lines = vec![("orders", summary.orders.clone())];
    lines.extend_from_slice(&summary.details);
    if let Some(capacity) = &verdict.capacity {
        lines.push(("capacity", capacity.headline()));
        lines.extend(capacity.lines());
    }
    if let Some(surge) = verdict.stats.as_ref().and_then(|stats| stats.surge.as_ref()) {
        lines.extend(surge.lines());
    }
    lines.extend(verdict.measurements().map(|(key, worst)| ("bound", format!("{key}: {worst}"))));
    lines.iter().try_for_each(|(label, line)| writeln!(text, "{label:<9} {line}"))?;

    let row = |Figure { name, value, details }: &Figure| {
        vec![(*name).to_owned(), value.clone(), details.clone()]
    };
    let rows: Vec<_> = summary.figures.iter().map(row).collect();
    write!(text, "\n{}", table(&["figure", "value", "details"], &rows))
}

fn write_faults(text: &mut String, faults: &[FaultTimes]) -> fmt::Result {
    if faults.is_empty() {
        return writeln!(text, "\nfaults    none");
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

fn write_findings(text: &mut String, summary: &Summary) -> fmt::Result {
    let verdict = summary.verdict;
    let row = |finding @ Finding { id, checked, name, .. }: &Finding| {
        vec![id.clone(), finding.state().to_string(), checked.to_string(), name.clone()]
    };
    let rows: Vec<_> = verdict.invariants.iter().map(row).collect();
    write!(text, "\n{}", table(&["id", "result", "items checked", "invariant"], &rows))?;

    writeln!(text, "\nheld      {}", summary.held)?;
    for failure @ Finding { id, checked, .. } in &verdict.failures_2024 {
        writeln!(text, "2024      {id}: {}, {checked} checked", failure.state())?;
    }
    for Failed { finding, .. } in &summary.failed {
        writeln!(text, "{:<9} {}: {}", finding.id, finding.name, finding.state())?;
        for shown in finding.gravest().take(VIOLATIONS_SHOWN) {
            writeln!(text, "          {}{}", excerpt(&shown.text), shown.citations())?;
        }
    }
    verdict.doubts().iter().try_for_each(|why| writeln!(text, "note      {why}"))
}
