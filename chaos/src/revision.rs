//! Released functions that start drills. Each passes on the source revision, which only this
//! package reads, so that a commit recompiles no other crate.

use stampede_chaos_checks::verdict::{Exit, FailOn};
use stampede_chaos_commands::{planted, shrink, suite};
use stampede_chaos_history::RunFolder;
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_run::monitoring::AlertWatch;
use stampede_chaos_run::outcome::RunResult;
use stampede_chaos_run::{Options, drill};

pub(crate) const REVISION: &str = env!("BUILD_REVISION");

/// Runs and checks a drill: see [`drill::drill_watching`].
pub fn drill_watching(
    alerts: Option<&AlertWatch>,
    fail_on: FailOn,
    options: &Options,
    interrupt: &Interrupt,
) -> anyhow::Result<(RunFolder, RunResult)> {
    drill::drill_watching(alerts, fail_on, options, interrupt, REVISION)
}

/// Runs a suite of drills: see [`suite::run_failing_on`].
pub fn run_failing_on(
    fail_on: FailOn,
    options: &suite::Options,
    interrupt: &Interrupt,
) -> anyhow::Result<Exit> {
    suite::run_failing_on(fail_on, options, interrupt, REVISION)
}

/// Searches for the planted bugs: see [`planted::run`].
pub fn run_planted(options: &planted::Options, interrupt: &Interrupt) -> anyhow::Result<Exit> {
    planted::run(options, interrupt, REVISION)
}

/// Shrinks the scenario of a failed run: see [`shrink::shrink`].
pub fn shrink_run(
    failed: &shrink::FailedRun,
    options: &shrink::Options,
    interrupt: &Interrupt,
) -> anyhow::Result<Exit> {
    shrink::shrink(failed, options, interrupt, REVISION)
}
