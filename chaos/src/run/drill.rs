//! One drill from start to verdict: the run, then the checker. Both can be interrupted.

use std::io;

use anyhow::Context;
use stampede_chaos_checks::verdict::FailOn;
use stampede_chaos_cluster::Nodes;
use stampede_chaos_history::{RunFacts, RunFolder};
use stampede_chaos_host::contention::Meter;
use stampede_chaos_util::say_aside;

use crate::interrupt::Interrupt;
use crate::monitoring::AlertWatch;
use crate::outcome::{self, RunResult};
use crate::recheck::SLOWDOWN_FILE;
use crate::{Options, RunEnd};

/// Runs and checks a drill, with the exit code that `fail_on` selects. `alerts` watches the
/// cluster's alerts during the run. `revision` is the tool's own, for `run.json`.
///
/// # Errors
/// The tool or its environment failed, which says nothing about the system.
pub fn drill_watching(
    alerts: Option<&AlertWatch>,
    fail_on: FailOn,
    options: &Options,
    interrupt: &Interrupt,
    revision: &str,
) -> anyhow::Result<(RunFolder, RunResult)> {
    // Measure the slowdown only for local nodes. This machine's load says nothing about an external
    // cluster, and must not delay the guards that protect it.
    let is_local = matches!(options.nodes, Nodes::Started(_));
    let meter = is_local.then(Meter::start).transpose().context("measuring the machine's load")?;
    let (folder, ended) = crate::run_watching(alerts, options, interrupt, revision)?;
    if let Some(meter) = meter
        && let Err(error) = save_slowdown(meter, &folder)
    {
        // This is only a warning, because the checker can reach a verdict without the slowdown.
        say_aside!("warning: the machine's slowdown was not recorded: {error:#}");
    }
    let checked_folder = folder.clone();
    let left = ended.left_behind().to_vec();
    let checked = interrupt
        .unless(move || outcome::check_run(&checked_folder, &ended))
        .context("checking the run")?;
    let result = match checked {
        Some(result) => result?.failing_on(fail_on, &left),
        None if left.is_empty() => outcome::check_run(&folder, &RunEnd::Interrupted)?,
        None => outcome::check_run(&folder, &RunEnd::LeftBehind(left))?,
    };
    match RunFacts::note_exit(&folder, result.exit as u8) {
        // The run was stopped before it wrote `run.json`.
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        noted => noted.context("recording the exit code in run.json")?,
    }
    Ok((folder, result))
}

fn save_slowdown(meter: Meter, folder: &RunFolder) -> anyhow::Result<()> {
    let summary = meter.finish()?;
    let json = serde_json::to_vec_pretty(&summary)?;
    std::fs::write(folder.root().join(SLOWDOWN_FILE), json).context("writing slowdown.json")
}
