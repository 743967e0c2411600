//! The steps that `run` and `capacity` share: finding the nodes, running the drill, and reporting
//! its result.

use std::path::Path;
use std::time::{Instant, UNIX_EPOCH};

use stampede_chaos_checks::verdict::{Exit, FailOn, Verdict};
use stampede_chaos_cluster::target::block_on;
use stampede_chaos_cluster::{Binaries, ClusterFile, Health, Nodes, find_node_binary, remove_data};
use stampede_chaos_commands::doctor;
use stampede_chaos_history::{RunFacts, RunFolder};
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_run::monitoring::{AlertWatch, push_result};
use stampede_chaos_run::outcome::RunResult;
use stampede_chaos_run::production::NotStarted;
use stampede_chaos_run::{self as run, Options};
use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::{say, say_aside};

use crate::arguments::DrillArguments;

/// The results that go to the Pushgateway with the exit code. A run that stops early fills in only
/// some of the fields.
pub(crate) struct Summary {
    cluster: String,
    pub(crate) scenario: String,
    started: Instant,
    findings: usize,
    verdict: Option<Verdict>,
}

impl Summary {
    pub(crate) fn new(arguments: &DrillArguments, scenario: &str) -> Self {
        let cluster = arguments.consent.confirm.clone().unwrap_or_else(|| "unnamed".to_owned());
        let scenario = scenario.to_owned();
        Self { cluster, scenario, started: Instant::now(), findings: 0, verdict: None }
    }

    /// Asks for the cluster's health, and notes its name.
    pub(crate) fn health(
        &mut self,
        arguments: &DrillArguments,
        file: &ClusterFile,
    ) -> Result<Health, NotStarted> {
        let health = block_on(Health::of(file))??;
        if arguments.consent.confirm.is_none() && !health.cluster_name().is_empty() {
            health.cluster_name().clone_into(&mut self.cluster);
        }
        health.obstacle().map_or(Ok(health), |obstacle| Err(anyhow::anyhow!(obstacle).into()))
    }

    /// Runs and checks the drill, and notes its result.
    pub(crate) fn run(
        &mut self,
        arguments: &DrillArguments,
        alerts: Option<&AlertWatch>,
        fail_on: FailOn,
        options: &Options,
        revision: &str,
    ) -> anyhow::Result<(RunFolder, RunResult)> {
        let (folder, result) =
            run::drill::drill(alerts, fail_on, options, &Interrupt::listen()?, revision)?;
        self.findings = result.violated.len();
        self.verdict.clone_from(&result.verdict);
        if result.exit == Exit::Held && !arguments.keep_data {
            remove_data(&folder)?;
        }
        Ok((folder, result))
    }

    /// Pushes the result, if there is a Pushgateway. Returns the command's exit code.
    pub(crate) fn push(&self, arguments: &DrillArguments, exit: Exit) -> anyhow::Result<Exit> {
        let Some(gateway) = &arguments.monitoring.pushgateway else { return Ok(exit) };
        let Self { cluster, scenario, started, findings, verdict } = self;
        let took = started.elapsed();
        let push =
            push_result(gateway, (cluster, scenario), exit, *findings, took, verdict.as_ref());
        match block_on(push)? {
            Ok(()) => Ok(exit),
            Err(error) => {
                say_aside!("error: failed to push the result: {error:#}");
                Ok(if exit == Exit::Held { Exit::ToolFailed } else { exit })
            }
        }
    }
}

pub(crate) fn print_result(folder: &RunFolder, result: &RunResult, options: &Options) {
    result.print();
    // There is no `run.json` if the run was stopped before it began.
    let versions = RunFacts::read(folder).map(|facts| facts.versions).unwrap_or_default();
    for (program, version) in versions {
        say!("build   {program} {version}");
    }
    say!("again   {}", options.command);
}

impl DrillArguments {
    /// Returns `None` for a drill of local nodes.
    pub(crate) fn cluster_file(&self, tool: &Path) -> Result<Option<ClusterFile>, NotStarted> {
        let Some(found) = self.target.discover(tool).map_err(NotStarted::usage)? else {
            let file = self.cluster.as_deref().map(ClusterFile::load);
            return file.transpose().map_err(NotStarted::usage);
        };
        if let Some(left) = found.leftovers.first() {
            let reason = format!(
                "{} of another drill is still there; run `stampede-chaos heal{}`",
                left.what,
                self.target.flags()
            );
            return Err(NotStarted { exit: Exit::Guarded, reason });
        }
        ClusterFile::parse(found.text, Path::new(".")).map(Some).map_err(NotStarted::usage)
    }

    /// Checks the health of a cluster with customers, of which `allowed` nodes may be down. Then
    /// takes the nodes that are down out of the file.
    pub(crate) fn leave_out_down(
        &self,
        health: &Health,
        allowed: u16,
        file: &mut ClusterFile,
    ) -> Result<(), NotStarted> {
        if !health.is_test_cluster() {
            self.consent.check_health(health, allowed)?;
        }
        Ok(health.leave_out_down(file)?)
    }

    pub(crate) fn local_binaries(
        &self,
        previous: Option<&Path>,
        scenario: &Scenario,
        tool: &Path,
    ) -> Result<Binaries, NotStarted> {
        let node = find_node_binary(self.node_binary.as_deref(), tool)?;
        if let Some(missing) = doctor::missing(scenario, &node) {
            let reason = format!(
                "this machine cannot run the scenario: it lacks {missing}; run `stampede-chaos \
                 doctor` for details"
            );
            return Err(NotStarted::unfit(reason));
        }
        let previous = previous.map(|path| find_node_binary(Some(path), tool)).transpose()?;
        let binaries = Binaries { previous, ..Binaries::sound(node, tool.to_owned()) };
        block_on(binaries.check_releases())?.map_err(NotStarted::usage)?;
        Ok(binaries)
    }

    /// The command that repeats the run, of which `own` is the command's own part. It leaves out
    /// the flags that give the user's consent, because consent applies to one run only.
    pub(crate) fn command_line(&self, own: &str, nodes: &Nodes, seed: u64) -> String {
        let call = match nodes {
            Nodes::Started(binaries) => binaries.tool_call(),
            Nodes::Found { .. } => "stampede-chaos".to_owned(),
        };
        let tls = if self.tls { " --tls" } else { "" };
        let cluster = path_flag("cluster", self.cluster.as_deref());
        let node = path_flag("node-binary", self.node_binary.as_deref());
        let target = self.target.flags();
        let monitoring = self.monitoring.flags();
        format!("{call} {own} --seed {seed}{tls}{cluster}{node}{target}{monitoring}")
    }

    /// The given seed, or a new one that is short enough to read aloud.
    pub(crate) fn seed(&self) -> u64 {
        const SEEDS: u128 = 1_000_000;
        let now = run::wall_clock().duration_since(UNIX_EPOCH);
        let micros = now.map_or(1, |since| since.as_micros());
        self.seed.unwrap_or(u64::try_from(micros % SEEDS).unwrap_or(1))
    }
}

/// A flag with a leading space, or nothing without a path.
pub(crate) fn path_flag(flag: &str, path: Option<&Path>) -> String {
    path.map(|path| format!(" --{flag} {}", path.display())).unwrap_or_default()
}
