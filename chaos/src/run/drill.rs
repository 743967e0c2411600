//! One drill from start to verdict: the run, then the checker. A signal stops the run, and only a
//! second one skips the check.

use std::io;

use anyhow::Context;
use stampede_chaos_checks::verdict::{Exit, FailOn};
use stampede_chaos_cluster::Nodes;
use stampede_chaos_history::{RunFacts, RunFolder};
use stampede_chaos_host::contention::Meter;
use stampede_chaos_util::{say_aside, slowdown};

use crate::interrupt::Interrupt;
use crate::monitoring::AlertWatch;
use crate::outcome::{self, RunResult};
use crate::progress::ProgressMode;
use crate::{Options, RunEnd};

/// Runs and checks a drill, with the exit code that `fail_on` selects. `alerts` watches the
/// cluster's alerts during the run. `revision` is the tool's own, for `run.json`.
///
/// # Errors
/// The tool or its environment failed, and no violation was found.
pub fn drill(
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
    if is_local && options.live != ProgressMode::Nothing {
        warn_of_busy_machine(slowdown::current());
    }

    let (folder, ended) = crate::run(alerts, options, interrupt, revision)?;
    if let Some(meter) = meter
        && let Err(error) = save_slowdown(meter, &folder)
    {
        // This is only a warning, because the checker can reach a verdict without the slowdown.
        say_aside!("warning: the machine's slowdown was not recorded: {error:#}");
    }

    let result = check_unless_skipped(&folder, ended, fail_on, interrupt)?;
    match RunFacts::note_exit(&folder, result.exit as u8) {
        // The run was stopped before it wrote `run.json`.
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) if result.exit == Exit::Violated => {
            say_aside!("warning: the exit code was not recorded in run.json: {error}");
        }
        noted => noted.context("recording the exit code in run.json")?,
    }
    Ok((folder, result))
}

fn warn_of_busy_machine(factor: f64) {
    if slowdown::is_busy(factor) {
        say_aside!(
            "warning: the machine is busy: other programs slow the run by a factor of {factor:.1}; \
             if that lasts, it can test safety but not objectives"
        );
    }
}

fn check_unless_skipped(
    folder: &RunFolder,
    ended: anyhow::Result<RunEnd>,
    fail_on: FailOn,
    interrupt: &Interrupt,
) -> anyhow::Result<RunResult> {
    let second_signal = interrupt.repeated();
    if interrupt.has_arrived() {
        say_aside!("checking the recorded calls; press Ctrl-C again to skip the check");
    }

    let left = ended.as_ref().map(RunEnd::left_behind).unwrap_or_default().to_vec();
    let checked_folder = folder.clone();
    let checked = second_signal.unless(move || check(&checked_folder, ended, fail_on));
    let Some(result) = checked.context("checking the run")? else {
        return Ok(
            outcome::unchecked(folder, Exit::Interrupted, "interrupted").with_leftovers(&left)
        );
    };

    // The first signal may have come during the check, and a series of runs must still stop.
    let mut result = result?;
    if interrupt.has_arrived() && !matches!(result.exit, Exit::Violated | Exit::Residue) {
        result.exit = Exit::Interrupted;
    }
    Ok(result)
}

fn check(
    folder: &RunFolder,
    ended: anyhow::Result<RunEnd>,
    fail_on: FailOn,
) -> anyhow::Result<RunResult> {
    match ended {
        Ok(ended @ RunEnd::Complete(_)) => {
            Ok(outcome::check_run(folder, &ended)?.failing_on(fail_on, ended.left_behind()))
        }
        Ok(stopped) => outcome::check_run(folder, &stopped),
        Err(error) => check_failed_run(folder, error),
    }
}

/// Returns the tool's `error`, unless the run violated safety.
fn check_failed_run(folder: &RunFolder, error: anyhow::Error) -> anyhow::Result<RunResult> {
    let result = outcome::check_stopped_run(folder, Exit::ToolFailed);
    if result.exit == Exit::Violated {
        say_aside!("error: {error:#}");
        return Ok(result);
    }

    if result.verdict.is_some() {
        say_aside!("note: the calls in {} show no violation", folder.root().display());
    } else {
        result.notes.iter().for_each(|note| say_aside!("warning: {note}"));
    }
    Err(error)
}

fn save_slowdown(meter: Meter, folder: &RunFolder) -> anyhow::Result<()> {
    let summary = meter.finish()?;
    let json = serde_json::to_vec_pretty(&summary)?;
    std::fs::write(folder.slowdown(), json).context("writing slowdown.json")
}
