//! Released functions and methods that were renamed or superseded. Each forwards to its successor.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context;
use tokio::time::Instant;

use crate::checks::evidence::reads::IndexBuckets;
use crate::checks::evidence::{CallSummary, Parts, Scratch, Shards};
use crate::checks::verdict::{Exit, FailOn};
use crate::checks::{Evidence, Finding, ShardResults};
use crate::cluster::{Cluster, ClusterFile, Node};
use crate::commands::suite;
use crate::faults::plan::Plan;
use crate::faults::{InjectionContext, InjectionReport, inject_until};
use crate::history::{ActiveFaults, Bounds, HistoryClosed, Outcome, Recorder, RunFolder};
use crate::host::bit_flip::BitFlips;
use crate::host::network::{Direction, LinkState, Network};
use crate::model::Log;
use crate::model::serial_code::SerialCodes;
use crate::run::drill::drill_watching;
use crate::run::interrupt::Interrupt;
use crate::run::outcome::{RunResult, recheck_failing_on};
use crate::run::{Options, RunEnd, run_watching};
use crate::scenario::{FaultEffect, FaultKind, Guards, Limit, Scenario};
use crate::traffic::Workload;
use crate::traffic::retry::RetryableCall;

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
    run_watching(None, options, interrupt)
}

#[doc(hidden)]
#[deprecated(since = "0.3.0", note = "use `commands::suite::run_failing_on`")]
pub fn run_suite(options: &suite::Options, interrupt: &Interrupt) -> anyhow::Result<Exit> {
    suite::run_failing_on(FailOn::Any, options, interrupt)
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

impl ActiveFaults {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn landed(&self) -> usize {
        self.effective_count()
    }
}

impl BitFlips {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    pub fn turn_over(&self) -> anyhow::Result<()> {
        match self.open() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            opened => {
                self.turn_over_in(&opened.with_context(|| self.file().display().to_string())?)
            }
        }
    }
}

impl Cluster {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "use `connect`, which also supports live drills")]
    pub fn attach(
        file: &ClusterFile,
        tool: &Path,
        folder: &RunFolder,
        recorder: &Recorder,
    ) -> anyhow::Result<Self> {
        Self::attach_to(None, file, tool, folder, recorder)
    }
}

impl FaultKind {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub const fn hurt(self) -> FaultEffect {
        self.effect()
    }
}

impl Finding {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    pub fn unsure(&mut self, why: impl Into<String>) {
        self.mark_inconclusive(why);
    }

    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn unsure_if_empty(self, what: &str) -> Self {
        self.inconclusive_if_empty(what)
    }
}

impl IndexBuckets {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    pub fn create(scratch: &Scratch, last_index: u64) -> io::Result<Self> {
        Self::spanning(scratch, 0, last_index)
    }
}

impl Limit {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub const fn hurt(self) -> FaultEffect {
        self.effect()
    }
}

impl Log {
    #[doc(hidden)]
    #[deprecated(
        since = "0.3.0",
        note = "use `Evidence::read`, which also reads the log of a live drill"
    )]
    pub fn read(exported: &Path, commands: PathBuf) -> io::Result<Self> {
        Self::read_since(None, exported, commands)
    }
}

impl Network {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn passages(&self) -> BTreeMap<Direction, LinkState> {
        self.link_states()
    }
}

impl Node {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn is_told_to_end(&self) -> bool {
        self.is_exit_expected()
    }
}

impl Parts {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "use `run::recheck::recheck`")]
    pub fn into_lots(self, evidence: &mut Evidence) -> io::Result<Shards> {
        self.into_shards(evidence)
    }
}

impl Scenario {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn judge_bounds(&self) -> Bounds {
        self.checker_bounds()
    }
}

impl ShardResults {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "use `run::recheck::recheck`")]
    pub fn judge(
        evidence: &Evidence,
        shards: &Shards,
        codes: &SerialCodes,
    ) -> io::Result<(Self, Vec<CallSummary>)> {
        Self::check(evidence, shards, codes)
    }
}

impl Shards {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn stacks(&self) -> usize {
        self.group_count()
    }
}

impl Workload {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    pub async fn until_told(&self, call: RetryableCall) -> Result<Option<Outcome>, HistoryClosed> {
        self.until_answered(call).await
    }
}
