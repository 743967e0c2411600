//! The `list` command: lists the runs in a folder, newest first.

use std::cmp::Reverse;
use std::fs;
use std::path::Path;

use anyhow::Context;
use serde_json::{Value, json};
use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_history::RunFolder;
use stampede_chaos_util::stats::{duration, wall_time};

use super::table::table;
use super::{Format, PastRun};

/// Returns the runs, newest first, and an error message for each unreadable one. A corrupt run does
/// not hide the others.
///
/// # Errors
/// The folder itself cannot be read.
pub fn read(folder: &Path) -> anyhow::Result<(Vec<PastRun>, Vec<String>)> {
    let entries = fs::read_dir(folder).with_context(|| format!("reading {}", folder.display()))?;
    let mut runs = Vec::new();
    let mut left_out = Vec::new();
    for entry in entries {
        let path = entry?.path();
        // A folder without `run.json` is unrelated, or its run was stopped before it began.
        let Ok(run) = RunFolder::open(&path) else { continue };
        match PastRun::read(run) {
            Ok(run) => runs.push(run),
            Err(error) => left_out.push(format!("{error:#}")),
        }
    }
    runs.sort_by_key(|run| Reverse((run.facts.started_at_ms, run.name())));
    left_out.sort();
    Ok((runs, left_out))
}

#[must_use]
pub fn render(runs: &[PastRun], format: Format) -> String {
    match format {
        Format::Json => format!("{:#}\n", Value::Array(runs.iter().map(object).collect())),
        Format::Table => {
            let header =
                ["started", "scenario", "seed", "verdict", "exit", "orders/s", "duration", "run"];
            table(&header, &runs.iter().map(row).collect::<Vec<_>>())
        }
    }
}

fn row(run: &PastRun) -> Vec<String> {
    let cell = |of: &dyn Fn(&Verdict) -> String| run.verdict.as_ref().map_or("-".into(), of);
    vec![
        wall_time(run.facts.started_at_ms),
        run.facts.scenario.clone(),
        run.facts.seed.to_string(),
        run.headline(),
        run.facts.exit.map_or("-".into(), |exit| exit.to_string()),
        cell(&|verdict| verdict.orders_per_s.to_string()),
        cell(&|verdict| verdict.run_s.map_or("-".into(), |run_s| duration(run_s * 1_000.0))),
        run.name(),
    ]
}

fn object(run: &PastRun) -> Value {
    let verdict = run.verdict.as_ref();
    json!({
        "run": run.folder.root(),
        "started_at_ms": run.facts.started_at_ms,
        "scenario": run.facts.scenario,
        "seed": run.facts.seed,
        "verdict": verdict.map(|verdict| verdict.verdict),
        "safety": verdict.and_then(|verdict| verdict.safety),
        "objectives": verdict.and_then(|verdict| verdict.objectives),
        "exit": run.facts.exit,
        "orders_per_s": verdict.map(|verdict| verdict.orders_per_s),
        "run_s": verdict.and_then(|verdict| verdict.run_s),
    })
}
