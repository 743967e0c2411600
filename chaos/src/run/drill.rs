//! One drill from its first process to its verdict: runs, then judges, and either can be interrupted.

use std::io;

use anyhow::Context;

use crate::checks::verdict::FailOn;
use crate::history::{RunFacts, RunFolder};
use crate::run::interrupt::Interrupt;
use crate::run::outcome::{self, Judgement};
use crate::run::{self, Ended, Options};

/// Runs a drill in which safety and objectives must both hold.
///
/// # Errors
/// As [`drill_failing_on`].
pub fn drill(options: &Options, interrupt: &Interrupt) -> anyhow::Result<(RunFolder, Judgement)> {
    drill_failing_on(FailOn::Any, options, interrupt)
}

/// # Errors
/// The tool or its surroundings failed: it says nothing of the system.
pub fn drill_failing_on(fail_on: FailOn, options: &Options, interrupt: &Interrupt) -> anyhow::Result<(RunFolder, Judgement)> {
    let (folder, ended) = run::run(options, interrupt)?;
    let of_run = folder.clone();
    let left = ended.left_behind().to_vec();
    let judged = interrupt.unless(move || outcome::judge(&of_run, &ended)).context("judging the run")?;
    let judgement = match judged {
        Some(judgement) => judgement?.failing_on(fail_on, &left),
        None if left.is_empty() => outcome::judge(&folder, &Ended::Interrupted)?,
        None => outcome::judge(&folder, &Ended::LeftBehind(left))?,
    };
    match RunFacts::note_exit(&folder, judgement.exit as u8) {
        // It was stopped before it began.
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        noted => noted.context("noting the exit in run.json")?,
    }
    Ok((folder, judgement))
}
