//! One drill from start to verdict: the run, then the checker. Both can be interrupted.

use std::io;

use anyhow::Context;

use crate::checks::verdict::FailOn;
use crate::history::{RunFacts, RunFolder};
use crate::run::interrupt::Interrupt;
use crate::run::monitoring::AlertWatch;
use crate::run::outcome::{self, RunResult};
use crate::run::{self, Options, RunEnd};

#[doc(hidden)]
pub use crate::aliases::run_drill::*;

/// Runs and checks a drill, with the exit code that `fail_on` selects. `alerts` watches the
/// cluster's alerts during the run.
///
/// # Errors
/// The tool or its environment failed, which says nothing about the system.
pub fn drill_watching(
    alerts: Option<&AlertWatch>,
    fail_on: FailOn,
    options: &Options,
    interrupt: &Interrupt,
) -> anyhow::Result<(RunFolder, RunResult)> {
    let (folder, ended) = run::run_watching(alerts, options, interrupt)?;
    let of_run = folder.clone();
    let left = ended.left_behind().to_vec();
    let checked = interrupt
        .unless(move || outcome::check_run(&of_run, &ended))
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
