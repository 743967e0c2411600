//! Released functions that were renamed or superseded. Each forwards to its successor.

use std::path::Path;
use std::time::Duration;

use stampede_chaos_checks::verdict::{Exit, FailOn};
use stampede_chaos_commands::suite;
use stampede_chaos_faults::plan::Plan;
use stampede_chaos_faults::{InjectionContext, InjectionReport, inject_until};
use stampede_chaos_history::RunFolder;
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_run::monitoring::{Endpoint, push_gauges};
use stampede_chaos_run::outcome::{RunResult, recheck_failing_on};
use stampede_chaos_run::{Options, RunEnd, run_watching};
use stampede_chaos_scenario::{FaultKind, Guards};
use tokio::time::Instant;

use crate::revision::{REVISION, drill_watching, run_failing_on};

#[doc(hidden)]
#[deprecated(since = "0.3.0", note = "use `run::drill::drill_watching`")]
pub fn drill(options: &Options, interrupt: &Interrupt) -> anyhow::Result<(RunFolder, RunResult)> {
    drill_watching(None, FailOn::Any, options, interrupt)
}

#[doc(hidden)]
#[deprecated(since = "0.3.0", note = "use `run::drill::drill_watching`")]
pub fn drill_failing_on(
    fail_on: FailOn,
    options: &Options,
    interrupt: &Interrupt,
) -> anyhow::Result<(RunFolder, RunResult)> {
    drill_watching(None, fail_on, options, interrupt)
}

#[doc(hidden)]
#[deprecated(since = "0.3.0", note = "use `run::drill::drill_watching`, which also checks the run")]
pub fn run(options: &Options, interrupt: &Interrupt) -> anyhow::Result<(RunFolder, RunEnd)> {
    let (folder, ended) = run_watching(None, options, interrupt, REVISION)?;
    Ok((folder, ended?))
}

#[doc(hidden)]
#[deprecated(since = "0.3.0", note = "use `commands::suite::run_failing_on`")]
pub fn run_suite(options: &suite::Options, interrupt: &Interrupt) -> anyhow::Result<Exit> {
    run_failing_on(FailOn::Any, options, interrupt)
}

#[doc(hidden)]
#[deprecated(since = "0.3.0", note = "use `run::outcome::recheck_failing_on`")]
pub fn recheck_and_print(run: &Path) -> anyhow::Result<Exit> {
    recheck_failing_on(FailOn::Any, run)
}

#[doc(hidden)]
#[deprecated(
    since = "0.3.0",
    note = "use `run::drill::drill_watching`, which injects the faults of its scenario"
)]
pub async fn inject(
    context: InjectionContext<'_>,
    plan: &Plan,
    guards: &Guards,
    phase_start: Instant,
    on_effect: impl Fn(FaultKind),
) -> anyhow::Result<InjectionReport> {
    inject_until(std::future::pending(), context, (plan, false), guards, phase_start, on_effect)
        .await
}

#[doc(hidden)]
#[deprecated(since = "0.4.0", note = "use `run --pushgateway`, which also pushes the timings")]
pub async fn push_result(
    to: &Endpoint,
    labels: (&str, &str),
    exit: Exit,
    findings: usize,
    took: Duration,
) -> anyhow::Result<()> {
    push_gauges(to, labels, exit, findings, took, None).await
}
