//! Commands, flags and help text of the drill tool.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Parser, Subcommand};
use stampede_chaos_checks::verdict::FailOn;
use stampede_chaos_cluster::target::sidecar::LinkSidecar;
use stampede_chaos_cluster::target::{Target, network_policy};
use stampede_chaos_commands::limits::JOBS_MAX;
use stampede_chaos_commands::runs::Format;
use stampede_chaos_commands::{planted, shrink};
use stampede_chaos_history::folder::DRILLS;
use stampede_chaos_host::watchdog;
use stampede_chaos_run::monitoring::Monitoring;
use stampede_chaos_run::production::Consent;
use stampede_chaos_scenario::Span;

use crate::capacity::CapacityArguments;
use crate::{generate, help};

#[derive(Parser)]
#[command(
    name = "stampede-chaos",
    about = "Inject faults into a stampede cluster under load, and check its invariants"
)]
#[command(after_help = help::with_exit_codes(help::EXAMPLES))]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a scenario against local nodes or an existing cluster, and check the result.
    #[command(after_help = help::with_exit_codes(help::RUN_EXAMPLES))]
    Run(Box<RunArguments>),
    /// Find how many purchases a second a cluster takes within a latency goal.
    #[command(after_help = help::CAPACITY)]
    Capacity(Box<CapacityArguments>),
    /// List the built-in scenarios with their hypotheses, those for operators first.
    Scenarios {
        #[command(flatten)]
        output: Output,
    },
    /// Check an earlier run again from its folder, and rewrite its verdict and reports.
    Recheck {
        /// The run's folder, or its name in target/drills.
        run: PathBuf,
        #[command(flatten)]
        gate: Gate,
    },
    /// Show the verdict, faults, violations and statistics of an earlier run.
    #[command(after_help = help::SHOW_EXAMPLES)]
    Show {
        /// The run's folder, or its name in target/drills (default: the newest run there).
        run: Option<PathBuf>,
        #[command(flatten)]
        output: Output,
    },
    /// List earlier runs, newest first.
    List {
        /// The folder that contains the runs.
        #[arg(default_value = DRILLS)]
        folder: PathBuf,
        #[command(flatten)]
        output: Output,
    },
    /// Compare two runs, or two builds by several runs each.
    #[command(after_help = help::DIFF)]
    Diff {
        /// A run's folder, its name in target/drills, or a folder of runs.
        a: PathBuf,
        /// The same for the build that is judged.
        b: PathBuf,
        #[command(flatten)]
        output: Output,
    },
    /// Write a run's calls and faults as JSON lines, for another checker.
    #[command(after_help = help::EXPORT)]
    Export {
        /// The run's folder, or its name in target/drills.
        run: PathBuf,
    },
    /// Reduce a failed run to the smallest scenario that still fails, and print it.
    #[command(after_help = [help::SHRINK_EXAMPLES, help::SHRINK_EXIT_CODES].join("\n\n"))]
    Shrink(ShrinkArguments),
    /// Print what a run would do, without running it: phases, load and the time of each fault.
    #[command(after_help = help::PLAN_EXAMPLES)]
    Plan {
        /// A scenario file, or the name of a built-in scenario.
        scenario: String,
        /// Seed for the fault schedule.
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// The stampede program that checks `cluster.config` (default: next to this tool, or
        /// target/debug/stampede).
        #[arg(long)]
        node_binary: Option<PathBuf>,
        /// Plan a live drill of the cluster in this file, instead of a local run. No node is
        /// contacted.
        #[arg(long, conflicts_with = "node_binary")]
        cluster: Option<PathBuf>,
        /// Leave out the features and faults that the cluster cannot run, as `run` does.
        #[arg(long, requires = "cluster")]
        skip_unsupported: bool,
    },
    /// Validate the checker: it must find every planted bug, and pass the bug-free build.
    #[command(hide = true)]
    PlantedBugs {
        /// The stampede program, built with the feature `planted-bugs`.
        #[arg(long)]
        planted_binary: PathBuf,
        /// The bug-free stampede program (default: next to this tool, or target/debug/stampede).
        #[arg(long)]
        node_binary: Option<PathBuf>,
        /// Look only for these bugs, given as comma-separated numbers.
        #[arg(long, value_delimiter = ',')]
        only: Vec<u8>,
        /// Maximum number of seeds to try for each bug.
        #[arg(long, default_value_t = planted::SEEDS_MAX)]
        seeds: u64,
        /// Number of runs of the bug-free build.
        #[arg(long, default_value_t = planted::CLEAN_RUNS)]
        clean_runs: u64,
        /// Number of times to find each bug, with different seeds each time.
        #[arg(long, default_value_t = 1)]
        finds: u64,
        /// Update the kill matrix between its markers in this file, such as
        /// target/kill-matrix.md.
        #[arg(long)]
        table: Option<PathBuf>,
    },
    /// Run scenarios with several seeds each; every run must pass.
    #[command(after_help = help::with_exit_codes(help::SUITE_EXAMPLES))]
    Suite {
        /// Built-in names or files (default: all built-in scenarios but casn2024-full).
        scenarios: Vec<String>,
        /// Number of seeds for each scenario.
        #[arg(long, default_value_t = 3)]
        seeds: u64,
        /// The first seed; use it to split a range of seeds across invocations.
        #[arg(long, default_value_t = 1)]
        first_seed: u64,
        /// Number of concurrent runs, except for scenarios that must run alone (default: one for
        /// every two cores).
        #[arg(long, value_parser = clap::value_parser!(u16).range(1..=i64::from(JOBS_MAX)))]
        jobs: Option<u16>,
        /// The stampede program (default: next to this tool, or target/debug/stampede).
        #[arg(long)]
        node_binary: Option<PathBuf>,
        #[command(flatten)]
        gate: Gate,
    },
    /// Run random combinations of features, settings and faults, and shrink those that fail.
    #[command(after_help = help::EXPLORE)]
    Explore(ExploreArguments),
    /// Test which kinds of fault work on this machine, and list the scenarios that can run. With
    /// --target, list that cluster's running drill and leftover faults instead.
    Doctor {
        #[command(flatten)]
        target: Target,
        /// The stampede program (default: next to this tool, or target/debug/stampede).
        #[arg(long)]
        node_binary: Option<PathBuf>,
    },
    /// Clean up after a killed run: undo its processes, namespaces, mounts, frozen file systems and
    /// control groups.
    #[command(after_help = help::HEAL_EXAMPLES)]
    Heal {
        /// A run's folder, or a folder that contains runs.
        #[arg(default_value = DRILLS)]
        folder: PathBuf,
        /// Allow the commands of this cluster file to run. A command that only a run's journal
        /// names is never run.
        #[arg(long, conflicts_with = "target")]
        cluster: Option<PathBuf>,
        /// Undo the cluster's faults even while a drill holds its lease.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Print the cluster file that --target finds.
    #[command(mut_arg("target", |target| target.required(true)))]
    Discover {
        #[command(flatten)]
        target: Target,
    },
    /// Cut or heal a link between two pods. A drill with --target kubernetes runs this command.
    #[command(name = network_policy::COMMAND, hide = true)]
    KubernetesLink(network_policy::Link),
    /// Make a link between two containers slow or lossy. A drill with --target runs this command.
    #[command(subcommand, hide = true)]
    LinkSidecar(LinkSidecar),
    /// Generate shell completions or manual pages.
    #[command(subcommand)]
    Generate(generate::Generate),
    /// Clean up if the tool dies. The tool starts this command itself.
    #[command(name = watchdog::COMMAND, hide = true)]
    Watchdog {
        /// The run's folder.
        run: PathBuf,
        /// Allow the commands of this cluster file to run.
        #[arg(long)]
        cluster: Option<PathBuf>,
    },
}

#[derive(clap::Args)]
pub(crate) struct Gate {
    /// The verdicts that decide the exit code.
    #[arg(long, value_enum, value_name = "VERDICT", default_value_t)]
    pub(crate) fail_on: FailOn,
}

#[derive(clap::Args)]
pub(crate) struct Output {
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Format::Table)]
    pub(crate) output: Format,
}

#[derive(clap::Args)]
pub(crate) struct RunArguments {
    /// A scenario file, or the name of a built-in scenario.
    pub(crate) scenario: String,
    /// The stampede program of the previous release, from which an upgrade starts (default: the
    /// same program, limited to that release's feature level, which needs drill-controls).
    #[arg(long, conflicts_with_all = ["cluster", "target"])]
    pub(crate) previous_binary: Option<PathBuf>,
    /// Leave out the features and faults that an existing cluster cannot run, instead of refusing
    /// the scenario.
    #[arg(long)]
    pub(crate) skip_unsupported: bool,
    /// Print one progress line a second instead of the full-screen view.
    #[arg(long)]
    pub(crate) plain: bool,
    #[command(flatten)]
    pub(crate) gate: Gate,
    #[command(flatten)]
    pub(crate) drill: DrillArguments,
}

// The flags that `run` and `capacity` share.
#[derive(clap::Args)]
#[command(mut_arg("target", |it| it.conflicts_with_all(["cluster", "node_binary", "tls", "keep_data"])))]
pub(crate) struct DrillArguments {
    /// Seed for the buyers and the fault schedule (default: a new seed).
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// The run's folder (default: a new folder in target/drills).
    #[arg(long)]
    pub(crate) out: Option<PathBuf>,
    /// The stampede program (default: next to this tool, or target/debug/stampede).
    #[arg(long)]
    pub(crate) node_binary: Option<PathBuf>,
    /// Run the local nodes with TLS and roles, as the scenario key cluster.tls does.
    #[arg(long, conflicts_with = "cluster")]
    pub(crate) tls: bool,
    /// Drill an existing cluster, in a test ledger beside its real one. The file gives its nodes'
    /// addresses, the credentials, and the commands that inject its faults.
    #[arg(long, conflicts_with_all = ["node_binary", "keep_data"])]
    pub(crate) cluster: Option<PathBuf>,
    /// Serve /metrics on this address during the run, such as 127.0.0.1:9470; stampede_drill_active
    /// shows the active faults.
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) metrics: Option<SocketAddr>,
    /// Keep the nodes' data directories even if the run passes.
    #[arg(long)]
    pub(crate) keep_data: bool,
    #[command(flatten, next_help_heading = "Deployed cluster")]
    pub(crate) target: Target,
    #[command(flatten, next_help_heading = "Guards of a live cluster")]
    pub(crate) consent: Consent,
    #[command(flatten, next_help_heading = "Monitoring")]
    pub(crate) monitoring: Monitoring,
}

#[derive(clap::Args)]
pub(crate) struct ExploreArguments {
    /// Start no further seed after this much time, such as 2h.
    #[arg(long = "for", value_name = "DURATION", required_unless_present = "seeds")]
    #[arg(value_parser = |text: &str| Span::try_from(text.to_owned()))]
    pub(crate) time_max: Option<Span>,
    /// Maximum number of seeds to run.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) seeds: Option<u64>,
    /// The first seed (default: a new seed).
    #[arg(long)]
    pub(crate) first_seed: Option<u64>,
    /// Keep failed runs without shrinking them.
    #[arg(long)]
    pub(crate) no_shrink: bool,
    /// The folder for the summary and the runs that do not hold.
    #[arg(long, default_value = DRILLS)]
    pub(crate) out: PathBuf,
    /// The stampede program (default: next to this tool, or target/debug/stampede).
    #[arg(long)]
    pub(crate) node_binary: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) output: Output,
}

#[derive(clap::Args)]
pub(crate) struct ShrinkArguments {
    /// The failed run's folder, or its name in target/drills.
    pub(crate) run: PathBuf,
    /// Number of runs that a candidate must pass to be discarded; a single failure keeps it.
    #[arg(long, default_value_t = shrink::REPEATS, value_parser = clap::value_parser!(u32).range(1..=i64::from(shrink::REPEATS_MAX)))]
    pub(crate) repeat: u32,
    /// Maximum total number of runs.
    #[arg(long, default_value_t = shrink::RUNS, value_parser = clap::value_parser!(u32).range(1..=i64::from(shrink::RUNS_MAX)))]
    pub(crate) runs_max: u32,
    /// Start no further run after this much time.
    #[arg(long, default_value = "2h", value_parser = |text: &str| Span::try_from(text.to_owned()))]
    pub(crate) time_max: Span,
    /// The folder for the trial runs and the smallest scenario (default: a new folder in
    /// target/drills).
    #[arg(long)]
    pub(crate) out: Option<PathBuf>,
    /// The stampede program (default: next to this tool, or target/debug/stampede).
    #[arg(long)]
    pub(crate) node_binary: Option<PathBuf>,
}
