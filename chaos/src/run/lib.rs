//! One run: plan → start → warm-up → faults under load → heal → ask → drain → scan.
//!
//! A run only fills its folder with evidence, which [`recheck`] then checks. The folder and the
//! plan are written before anything starts, so that an aborted run can be identified and repeated.
//!
//! `phases` runs the phases in order, and `settle` holds the steps after the heal. `disaster`
//! replaces the cluster in the middle of a run.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod actors;
mod balancer;
pub mod capacity;
mod collectors;
mod disaster;
pub mod drill;
mod fsync_probe;
mod guard;
pub mod interrupt;
mod late_faults;
pub mod limits;
mod load;
mod metrics;
pub mod monitoring;
mod outage;
pub mod outcome;
mod phases;
pub mod production;
pub mod progress;
pub mod recheck;
mod reconcile;
mod retry;
mod settle;
mod sizing;
mod terminal;
pub mod tui;

pub(crate) use guard::at_risk_idr;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use stampede_chaos_cluster::{Cluster, Nodes};
use stampede_chaos_history::folder::DRILLS;
use stampede_chaos_history::{
    HistoryWriter, ReconcileRun, Recorder, RunClock, RunFacts, RunFolder,
};
use stampede_chaos_host::limits::{KILL_DEADLINE, ORPHAN_WAIT};
use stampede_chaos_host::undo;
use stampede_chaos_scenario::Scenario;
use stampede_chaos_traffic::Gauges;
use stampede_chaos_util::say_aside;

use interrupt::Interrupt;
use monitoring::AlertWatch;
use progress::{Progress, ProgressMode};
use tui::RunHandles;

/// Time for tasks that still wait for late responses to stop at the end of a run.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

pub struct Options {
    pub scenario: Scenario,
    /// The scenario's text, kept in the folder.
    pub text: String,
    pub seed: u64,
    /// The run's folder; `None`: a new one under `target/drills`.
    pub out: Option<PathBuf>,
    pub nodes: Nodes,
    pub live: ProgressMode,
    /// Address for the tool's own metrics.
    pub metrics: Option<SocketAddr>,
    /// The command that repeats this run.
    pub command: String,
    /// A capacity search replaces the scenario's arrivals and faults.
    pub capacity: Option<capacity::Goal>,
}

/// The way in which a run ended. Every run is checked, but only a complete one can hold.
#[derive(Debug)]
pub enum RunEnd {
    /// Every phase finished.
    Complete(RunProblems),
    /// A guard stopped the run. The nodes have exited.
    Guard(String),
    /// A signal stopped the run. The nodes have exited.
    Interrupted,
    /// The run was stopped or failed, and clean-up was incomplete. Lists the error, if any, and the
    /// leftovers.
    LeftBehind(Vec<String>),
}

impl RunEnd {
    /// Adds the leftovers of clean-up, which outrank the reason why the run stopped or failed.
    fn with_leftovers(ended: anyhow::Result<Self>, left: Vec<String>) -> anyhow::Result<Self> {
        if left.is_empty() {
            return ended;
        }
        match ended {
            Ok(Self::Complete(mut aftermath)) => {
                aftermath.left_behind = left;
                Ok(Self::Complete(aftermath))
            }
            Ok(_) => Ok(Self::LeftBehind(left)),
            Err(error) => {
                Ok(Self::LeftBehind([format!("{error:#}")].into_iter().chain(left).collect()))
            }
        }
    }

    /// The guard or the signal that stopped the run.
    fn stop_reason(&self) -> Option<String> {
        match self {
            Self::Guard(reason) => Some(reason.clone()),
            Self::Interrupted => Some("interrupted".to_owned()),
            Self::Complete(_) | Self::LeftBehind(_) => None,
        }
    }

    /// The leftovers of clean-up.
    #[must_use]
    pub(crate) fn left_behind(&self) -> &[String] {
        match self {
            Self::Complete(aftermath) => &aftermath.left_behind,
            Self::LeftBehind(left) => left,
            Self::Guard(_) | Self::Interrupted => &[],
        }
    }
}

/// Problems to report along with the verdict.
#[derive(Debug, Default)]
pub struct RunProblems {
    /// Unexpected behaviour of a node or the environment. A run with any cannot pass.
    pub problems: Vec<String>,
    /// Processes, mounts, loop devices and namespaces of the run that are still there.
    pub left_behind: Vec<String>,
    /// How each run of `stampede reconcile` ended, which V25 checks.
    pub reconciliations: Vec<ReconcileRun>,
}

/// Runs a drill and cleans up. If the tool fails during the run, the folder is returned with that
/// error, because its calls may still prove a violation.
///
/// # Errors
/// The tool or its environment failed before the run began.
pub fn run(
    alerts: Option<&AlertWatch>,
    options: &Options,
    interrupt: &Interrupt,
    revision: &str,
) -> anyhow::Result<(RunFolder, anyhow::Result<RunEnd>)> {
    if options.scenario.traffic.uses_rest() || options.capacity.is_some() {
        raise_open_files_limit().context("raising the limit on open files")?;
    }
    let lease = production::acquire_lease(&options.nodes, interrupt)?;
    let wall = wall_clock();
    let root = options
        .out
        .clone()
        .unwrap_or_else(|| default_folder(&options.scenario.name, options.seed, wall));
    let folder = RunFolder::create(&root)
        .with_context(|| format!("creating the run's folder {}", root.display()))?;
    std::fs::write(folder.scenario(), &options.text).context("writing scenario.toml")?;
    let progress = Progress::new(options.live);
    progress.say(&format!("run {}: {}", folder.root().display(), options.scenario.hypothesis));

    let epoch_ms = wall
        .duration_since(UNIX_EPOCH)
        .ok()
        .and_then(|since| u64::try_from(since.as_millis()).ok());
    let (writer, recorder) = HistoryWriter::create(&folder.history(), RunClock::start())
        .context("creating history.bin")?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(worker_threads(options))
        .enable_all()
        .build()
        .context("starting the tool's runtime")?;
    let ended = runtime.block_on(async {
        let listener = metrics::listen(options.metrics).await?;
        let Some(cluster) = prepare(options, &folder, &recorder, interrupt).await? else { return Ok(RunEnd::Interrupted) };
        let cluster = Arc::new(cluster);
        let gauges = Arc::new(Gauges::default());
        let scenario = &options.scenario;
        let watched = RunHandles {
            scenario,
            seed: options.seed,
            cluster: &cluster,
            gauges: &gauges,
            recorder: recorder.clone(),
            progress: &progress,
        };
        let source =
            metrics::MetricsSource { scenario: scenario.name.clone(), seed: options.seed, faults: recorder.faults().clone() };
        let conducted =
            phases::run_phases(options, &folder, (&cluster, &gauges, alerts), recorder, epoch_ms.unwrap_or_default(), &progress, revision);
        let ended = tokio::select! {
            biased;
            () = interrupt.wait() => Ok(RunEnd::Interrupted),
            reason = guard::trip(&scenario.guards, folder.root(), &cluster, (alerts, &watched.recorder)) => Ok(RunEnd::Guard(reason)),
            reason = lease.lost() => Ok(RunEnd::Guard(reason)),
            ended = conducted => ended,
            never = tui::show(&watched) => match never {},
            // The probe runs only for local nodes, because an external cluster does not use this
            // machine's disk.
            error = fsync_probe::watch(folder.root(), &watched.recorder), if matches!(options.nodes, Nodes::Started(_)) => {
                Err(error).context("probing the machine's disk")
            }
            never = metrics::serve(listener, source) => match never {},
        };
        cluster.kill(KILL_DEADLINE).await;
        cluster.release_disks();
        cluster.release_groups();
        cluster.release_network();
        ended
    });
    // Dropping the tasks also drops their processes and their handles on the history.
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    // Undo what the run could not undo itself, and scan for leftovers that the journal does not
    // list. On an external cluster the clean-up waits first, because a request that an abandoned
    // command has sent may still take effect.
    let quiet =
        if matches!(options.nodes, Nodes::Found { .. }) { ORPHAN_WAIT } else { Duration::ZERO };
    let healed = undo::heal(folder.root(), quiet, &options.nodes.confirmed())
        .context("cleaning up after the run");

    // A stopped run ignores an error here, because a full disk may be what stopped it. The checker
    // uses what was written.
    let closed = close_evidence(writer, alerts, &folder);
    let ended = match ended {
        Ok(complete @ RunEnd::Complete(_)) => closed.map(|()| complete),
        // A signal to the process group also kills a child that has just started. The tool may
        // notice the child's failure before it notices the signal.
        Err(_) if interrupt.comes_within(limits::INTERRUPT_WAIT) => Ok(RunEnd::Interrupted),
        ended => ended,
    };
    if let Err(error) = record_stop(&ended, &folder) {
        say_aside!("warning: the reason for the stop was not recorded in run.json: {error}");
    }
    Ok((folder, healed.and_then(|healed| RunEnd::with_leftovers(ended, healed.left))))
}

fn worker_threads(options: &Options) -> usize {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let overloads = options.scenario.surge.is_some() || options.capacity.is_some();
    if overloads { cores.max(limits::SURGE_THREADS_MIN) } else { cores }
}

/// Each REST call in flight has its own connection, so the usual limit of 1,024 open files is too
/// low.
fn raise_open_files_limit() -> rustix::io::Result<()> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = limits::OPEN_FILES_WANTED.min(maximum.unwrap_or(u64::MAX));
    setrlimit(
        Resource::Nofile,
        Rlimit { current: current.map(|current| current.max(wanted)), maximum },
    )
}

fn close_evidence(
    writer: HistoryWriter,
    alerts: Option<&AlertWatch>,
    folder: &RunFolder,
) -> anyhow::Result<()> {
    writer.finish().context("closing the history")?;
    alerts.map_or(Ok(()), |alerts| alerts.history().write(folder)).context("writing alerts.json")
}

/// Records why the run ended early, unless it ended before it wrote `run.json`.
fn record_stop(ended: &anyhow::Result<RunEnd>, folder: &RunFolder) -> std::io::Result<()> {
    let stopped_by = match ended {
        Ok(ended) => ended.stop_reason(),
        Err(error) => Some(format!("{error:#}")),
    };
    if stopped_by.is_none() || !folder.facts().exists() {
        return Ok(());
    }
    RunFacts { stopped_by, ..RunFacts::read(folder)? }.write(folder)
}

/// Returns `None` if a signal comes while the tool waits for external nodes.
async fn prepare(
    options: &Options,
    folder: &RunFolder,
    recorder: &Recorder,
    interrupt: &Interrupt,
) -> anyhow::Result<Option<Cluster>> {
    match &options.nodes {
        Nodes::Started(binaries) => {
            Cluster::prepare(&options.scenario, options.seed, binaries, folder, recorder)
                .await
                .map(Some)
        }
        Nodes::Found { file, tool } => tokio::select! {
            () = interrupt.wait() => Ok(None),
            connected = Cluster::connect(file, tool, folder, recorder) => connected.map(Some),
        },
    }
}

/// The wall-clock time, for names and ids only. Everything that is checked uses the run's clock.
#[expect(clippy::disallowed_methods, reason = "names and ids need the wall clock")]
#[must_use]
pub fn wall_clock() -> SystemTime {
    SystemTime::now()
}

/// `target/drills/<time>-<scenario>-<seed>`
#[must_use]
pub fn default_folder(scenario: &str, seed: u64, wall: SystemTime) -> PathBuf {
    let time: String = humantime::format_rfc3339_millis(wall)
        .to_string()
        .chars()
        .filter(|c| !matches!(c, '-' | ':'))
        .collect();
    Path::new(DRILLS).join(format!("{time}-{scenario}-{seed}"))
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn leftovers_are_reported_however_the_run_ended() {
        let healed = |ended, left: &[&str]| {
            RunEnd::with_leftovers(ended, left.iter().map(|left| (*left).to_owned()).collect())
        };
        assert!(matches!(healed(Ok(RunEnd::Interrupted), &[]), Ok(RunEnd::Interrupted)));
        assert!(healed(Err(anyhow!("no leader")), &[]).is_err());
        for (ended, expected) in [
            (Ok(RunEnd::Interrupted), vec!["process 2"]),
            (Ok(RunEnd::Guard(String::new())), vec!["process 2"]),
            (Err(anyhow!("no leader")), vec!["no leader", "process 2"]),
        ] {
            assert!(
                matches!(healed(ended, &["process 2"]), Ok(RunEnd::LeftBehind(left)) if left == expected)
            );
        }
        let Ok(RunEnd::Complete(aftermath)) =
            healed(Ok(RunEnd::Complete(RunProblems::default())), &["the mount /a"])
        else {
            panic!("it was complete")
        };
        assert_eq!(aftermath.left_behind, ["the mount /a"]);
    }
}
