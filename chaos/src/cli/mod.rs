//! The drill tool's commands and flags.

pub(crate) mod generate;

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Parser, Subcommand};
use stampede_chaos::checks::verdict::FailOn;
use stampede_chaos::commands::runs::Format;
use stampede_chaos::commands::{planted, shrink};
use stampede_chaos::history::folder::DRILLS;
use stampede_chaos::host::watchdog;
use stampede_chaos::limits;
use stampede_chaos::scenario::Span;

const EXIT_CODES: &str = "Exit codes:
  0    held
  1    an invariant was broken
  2    inconclusive: a required fault did not land, an outcome stayed unknown
  3    the tool or its surroundings failed
  4    stopped by a guard, healed
  5    healing left something behind
  64   usage
  130  interrupted

With --fail-on safety, an objective (recovery time, latency, goodput) that is missed or inconclusive does not change the code.";

const SHRINK_EXIT_CODES: &str = "Exit codes:
  0    there is a smallest scenario
  2    the failure did not show again, or this machine cannot run the scenario
  3    the tool or its surroundings failed
  5    healing left something behind
  64   usage, or a run that broke no invariant
  130  interrupted; the smallest scenario so far is kept";

#[derive(Parser)]
#[command(name = "stampede-chaos", version, about = "Breaks a stampede cluster during a rush, and says whether it held", after_help = EXIT_CODES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a scenario against nodes that it starts on this machine, or against a cluster that runs already, and judge it.
    #[command(after_help = EXIT_CODES)]
    Run(RunArguments),
    /// Judge an earlier run again: its folder, or its name under target/drills.
    Recheck {
        run: PathBuf,
        #[command(flatten)]
        gate: Gate,
    },
    /// What an earlier run came to: verdict, faults, violations, figures.
    Show {
        /// Its folder, or its name under target/drills; the newest one there if not given.
        run: Option<PathBuf>,
        #[command(flatten)]
        output: Output,
    },
    /// Earlier runs, the newest first.
    List {
        /// Holds the runs' folders.
        #[arg(default_value = DRILLS)]
        folder: PathBuf,
        #[command(flatten)]
        output: Output,
    },
    /// What differs between two runs, and by how much.
    Diff {
        /// A run's folder, or its name under target/drills.
        a: PathBuf,
        b: PathBuf,
        #[command(flatten)]
        output: Output,
    },
    /// Leave out faults of a run that broke an invariant as long as it still breaks, and print the smallest scenario.
    #[command(after_help = SHRINK_EXIT_CODES)]
    Shrink(ShrinkArguments),
    /// Print what a run would do: phases, load, each fault with its moment.
    Plan {
        /// A scenario's file, or the name of one that is built in.
        scenario: String,
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Run builds with deliberate defects: each must be found, and sound builds must be found sound.
    PlantedBugs {
        /// The `stampede` of a build with the feature `planted-bugs`.
        #[arg(long)]
        planted_binary: PathBuf,
        #[arg(long)]
        node_binary: Option<PathBuf>,
        /// Only these bugs.
        #[arg(long, value_delimiter = ',')]
        only: Vec<u8>,
        /// Seeds tried for each bug.
        #[arg(long, default_value_t = planted::SEEDS_MAX)]
        seeds: u64,
        /// Runs of the sound build.
        #[arg(long, default_value_t = planted::CLEAN_RUNS)]
        clean_runs: u64,
        /// Times that each bug is looked for, each time with other seeds.
        #[arg(long, default_value_t = 1)]
        finds: u64,
        /// A file with the place for the table of what was found, such as chaos/README.md.
        #[arg(long)]
        table: Option<PathBuf>,
    },
    /// Run every scenario that is built in, or those named, with seed after seed: each must hold.
    #[command(after_help = EXIT_CODES)]
    Suite {
        scenarios: Vec<String>,
        /// Seeds for each scenario.
        #[arg(long, default_value_t = 3)]
        seeds: u64,
        /// The first of them: so that many seeds can be run in several sittings.
        #[arg(long, default_value_t = 1)]
        first_seed: u64,
        /// Runs at once, of scenarios that leave room for another; one for two cores if not given.
        #[arg(long, value_parser = clap::value_parser!(u16).range(1..=i64::from(limits::JOBS_MAX)))]
        jobs: Option<u16>,
        #[arg(long)]
        node_binary: Option<PathBuf>,
        #[command(flatten)]
        gate: Gate,
    },
    /// Say which kinds of faults work on this machine, and which scenarios can run.
    Doctor {
        /// The stampede program; beside this tool or target/debug/stampede if not given.
        #[arg(long)]
        node_binary: Option<PathBuf>,
    },
    /// Take back what a run left on this machine whose tool was killed: processes, namespaces, mounts, frozen file systems, control groups.
    Heal {
        /// A run's folder, or one with runs.
        #[arg(default_value = DRILLS)]
        folder: PathBuf,
        /// The file of a cluster that the tool did not start: its commands may be run. Those of a journal alone never are.
        #[arg(long)]
        cluster: Option<PathBuf>,
    },
    /// Generate shell completions or manual pages.
    #[command(subcommand)]
    Generate(generate::Generate),
    /// Takes back what a tool that died did. Started by the tool.
    #[command(name = watchdog::COMMAND, hide = true)]
    Watchdog {
        run: PathBuf,
        #[arg(long)]
        cluster: Option<PathBuf>,
    },
}

#[derive(clap::Args)]
pub(crate) struct Gate {
    /// Which verdicts decide the exit code.
    #[arg(long, value_enum, value_name = "VERDICT", default_value_t)]
    pub(crate) fail_on: FailOn,
}

#[derive(clap::Args)]
pub(crate) struct Output {
    /// How data is printed.
    #[arg(short, long, value_enum, default_value_t = Format::Table)]
    pub(crate) output: Format,
}

#[derive(clap::Args)]
pub(crate) struct RunArguments {
    /// A scenario's file, or the name of one that is built in.
    pub(crate) scenario: String,
    /// Faults and buyers are drawn from it; a new one if not given.
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// The run's folder; a new one under target/drills if not given.
    #[arg(long)]
    pub(crate) out: Option<PathBuf>,
    /// The stampede program; beside this tool or target/debug/stampede if not given.
    #[arg(long)]
    pub(crate) node_binary: Option<PathBuf>,
    /// A line a second, also on a terminal.
    #[arg(long)]
    pub(crate) plain: bool,
    /// A file that tells of a cluster that runs already: where its nodes are, and commands that kill, pause and cut them.
    #[arg(long, conflicts_with_all = ["node_binary", "keep_data"])]
    pub(crate) cluster: Option<PathBuf>,
    /// Serve /metrics here while the run lasts, with the faults that are on as stampede_drill_active; such as 127.0.0.1:9470.
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) metrics: Option<SocketAddr>,
    /// Keep the nodes' data directories also when all went well.
    #[arg(long)]
    pub(crate) keep_data: bool,
    #[command(flatten)]
    pub(crate) gate: Gate,
}

#[derive(clap::Args)]
pub(crate) struct ShrinkArguments {
    /// A run's folder, or its name under target/drills.
    pub(crate) run: PathBuf,
    /// Runs of a candidate before it counts as sound; one that fails is enough.
    #[arg(long, default_value_t = shrink::REPEATS, value_parser = clap::value_parser!(u32).range(1..=i64::from(shrink::REPEATS_MAX)))]
    pub(crate) repeat: u32,
    /// Runs in all, at most.
    #[arg(long, default_value_t = shrink::RUNS, value_parser = clap::value_parser!(u32).range(1..=i64::from(shrink::RUNS_MAX)))]
    pub(crate) runs_max: u32,
    /// No run begins after so long.
    #[arg(long, default_value = "2h", value_parser = |text: &str| Span::try_from(text.to_owned()))]
    pub(crate) time_max: Span,
    /// Holds a folder for each run, and the smallest scenario; a new one under target/drills if not given.
    #[arg(long)]
    pub(crate) out: Option<PathBuf>,
    /// The stampede program; beside this tool or target/debug/stampede if not given.
    #[arg(long)]
    pub(crate) node_binary: Option<PathBuf>,
}
