//! The command line of the drill tool: parses the `arguments`, and runs the command.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod arguments;
mod capacity;
mod drill;
mod generate;
mod help;
mod plan;
mod run;
mod scenarios;

use std::io::{ErrorKind, Write, stdin, stdout};
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches};
use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_cluster::{Binaries, ClusterFile, find_node_binary};
use stampede_chaos_commands::external::DrilledCluster;
use stampede_chaos_commands::runs::diff::{Comparison, Side, find_side};
use stampede_chaos_commands::runs::{self, Format, PastRun};
use stampede_chaos_commands::shrink::{self, FailedRun};
use stampede_chaos_commands::{doctor, explore, heal, planted, suite};
use stampede_chaos_host::undo::ConfirmedCommands;
use stampede_chaos_host::watchdog;
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_run::outcome;
use stampede_chaos_run::production::NotStarted;
use stampede_chaos_util::limits::ERROR_LINE_CHARS_MAX;
use stampede_chaos_util::{say, say_aside};

use crate::arguments::{Cli, Command, ExploreArguments, ShrinkArguments};

/// Runs the tool. `--version` prints `version`, and each run records `revision`.
#[must_use]
pub fn main(version: &'static str, revision: &str) -> ExitCode {
    let matches = Cli::command().version(version).try_get_matches();
    let cli = match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        Err(error) => {
            let is_help = !error.use_stderr();
            // A failure to print cannot be reported anywhere.
            let _unprinted = error.print();
            return if is_help { ExitCode::SUCCESS } else { Exit::Usage.into() };
        }
    };
    let is_run = matches!(cli.command, Command::Run(_));
    // A panic counts as a failure of the tool. The panic hook has already printed its message.
    let exit =
        match panic::catch_unwind(AssertUnwindSafe(|| execute(cli.command, version, revision))) {
            Ok(Ok(exit)) => exit,
            Ok(Err(NotStarted { exit, reason })) => {
                let error = format!("error: {reason}");
                error.lines().for_each(|line| say_aside!("{line:.ERROR_LINE_CHARS_MAX$}"));
                exit
            }
            Err(_) => Exit::ToolFailed,
        };
    if is_run {
        // The last line states the exit code, because make reports every non-zero code as 2.
        say!("exit    {} ({})", exit as u8, exit.meaning());
    }
    exit.into()
}

fn execute(command: Command, version: &'static str, revision: &str) -> Result<Exit, NotStarted> {
    Ok(match command {
        Command::Run(arguments) => run::run(&arguments, revision)?,
        Command::Capacity(arguments) => capacity::run(&arguments, revision)?,
        Command::Scenarios { output } => print_output(&scenarios::render(output.output)?)?,
        Command::Recheck { run, gate } => {
            outcome::recheck_and_print(gate.fail_on, runs::find(&run)?.root())?
        }
        Command::Show { run, output } => show(run.as_deref(), output.output)?,
        Command::List { folder, output } => list(&folder, output.output)?,
        Command::Diff { a, b, output } => diff(&a, &b, output.output)?,
        Command::Export { run } => {
            stampede_chaos_export::run(&runs::find(&run).map_err(NotStarted::usage)?)?
        }
        Command::Shrink(arguments) => shrink_run(arguments, revision)?,
        Command::Plan { scenario, seed, node_binary, cluster, skip_unsupported } => {
            print_output(&match cluster {
                Some(path) => plan::live_plan(&scenario, seed, &path, skip_unsupported)?,
                None => plan::local_plan(&scenario, seed, node_binary.as_deref())?,
            })?
        }
        Command::PlantedBugs {
            planted_binary,
            node_binary,
            only,
            seeds,
            clean_runs,
            finds,
            table,
        } => {
            let sound = sound_binaries(node_binary.as_deref())?;
            let planted = find_node_binary(Some(&planted_binary), &sound.tool)?;
            let options =
                planted::Options { planted, sound, only, seeds, clean_runs, finds, table };
            planted::run(&options, &Interrupt::listen()?, revision)?
        }
        Command::Suite { scenarios, seeds, first_seed, jobs, node_binary, gate } => {
            let binaries = sound_binaries(node_binary.as_deref())?;
            let jobs = jobs.unwrap_or_else(suite::default_jobs);
            let options = suite::Options { binaries, seeds, first_seed, scenarios, jobs };
            suite::run(gate.fail_on, &options, &Interrupt::listen()?, revision)?
        }
        Command::Explore(arguments) => explore_seeds(arguments, revision)?,
        Command::Doctor { node_binary, target } => {
            match DrilledCluster::find(None, &target).map_err(NotStarted::usage)? {
                Some(cluster) => cluster.examine()?,
                None => doctor::examine_and_print(&sound_binaries(node_binary.as_deref())?.node)?,
            }
        }
        Command::Heal { folder, cluster, force, target } => {
            match DrilledCluster::find(cluster.as_deref(), &target).map_err(NotStarted::usage)? {
                Some(cluster) => cluster.heal(&folder, force)?,
                None => heal::heal_and_print(&folder, &ConfirmedCommands::default())?,
            }
        }
        Command::Discover { target } => {
            let tool = std::env::current_exe()?;
            let found = target.discover_for_saving(&tool).map_err(NotStarted::usage)?;
            print_output(&found.map(|found| found.text).unwrap_or_default())?
        }
        Command::KubernetesLink(link) => link.change().map(|()| Exit::Held)?,
        Command::LinkSidecar(sidecar) => sidecar.execute().map(|()| Exit::Held)?,
        Command::Generate(what) => {
            print_output(&generate::run(&what, Cli::command().version(version))?)?
        }
        Command::Watchdog { run, cluster } => {
            let confirmed = load_confirmed_commands(cluster.as_deref())?;
            watchdog::run(stdin().lock(), stdout().lock(), &run, &confirmed)?;
            Exit::Held
        }
    })
}

/// This tool, and the node program that `--node-binary` names or that is found by default.
fn sound_binaries(node_binary: Option<&Path>) -> anyhow::Result<Binaries> {
    let tool = std::env::current_exe()?;
    Ok(Binaries::sound(find_node_binary(node_binary, &tool)?, tool))
}

/// Loads the commands that the user authorised by passing a cluster file.
fn load_confirmed_commands(cluster: Option<&Path>) -> anyhow::Result<ConfirmedCommands> {
    Ok(cluster.map(ClusterFile::load_confirmed).transpose()?.unwrap_or_default())
}

fn explore_seeds(arguments: ExploreArguments, revision: &str) -> anyhow::Result<Exit> {
    let options = explore::Options {
        binaries: sound_binaries(arguments.node_binary.as_deref())?,
        first_seed: arguments.first_seed,
        seeds: arguments.seeds,
        time_max: arguments.time_max.map(|time| time.get()),
        shrinks: !arguments.no_shrink,
        out: arguments.out,
    };
    let summary = explore::explore(&options, &Interrupt::listen()?, revision)?;
    print_output(&summary.render(arguments.output.output))?;
    Ok(summary.exit())
}

fn shrink_run(arguments: ShrinkArguments, revision: &str) -> Result<Exit, NotStarted> {
    let past = runs::find(&arguments.run).and_then(PastRun::read);
    let failed = past.and_then(|run| FailedRun::read(&run)).map_err(NotStarted::usage)?;
    let options = shrink::Options {
        binaries: sound_binaries(arguments.node_binary.as_deref())?,
        repeats: arguments.repeat,
        runs_max: arguments.runs_max,
        time_max: arguments.time_max.get(),
        out: arguments.out,
    };
    Ok(shrink::shrink(shrink::STDOUT, &failed, &options, &Interrupt::listen()?, revision)?)
}

fn show(run: Option<&Path>, output: Format) -> Result<Exit, NotStarted> {
    let folder = run.map_or_else(runs::newest, runs::find).map_err(NotStarted::usage)?;
    Ok(print_output(&runs::show::render(&PastRun::read(folder)?, output))?)
}

/// A missing run is a usage error; a corrupt one is a tool failure.
fn diff(a: &Path, b: &Path, output: Format) -> Result<Exit, NotStarted> {
    let a = find_side(a).map_err(NotStarted::usage)?;
    let b = find_side(b).map_err(NotStarted::usage)?;
    let [a, b] = [Side::read(a)?, Side::read(b)?];
    a.check().and_then(|()| b.check()).map_err(NotStarted::usage)?;

    let comparison = Comparison::new(&a, &b);
    print_output(&comparison.render(output))?;
    Ok(comparison.exit())
}

fn list(folder: &Path, output: Format) -> Result<Exit, NotStarted> {
    let (runs, left_out) = runs::list::read(folder).map_err(NotStarted::usage)?;
    print_output(&runs::list::render(&runs, output))?;
    for why in left_out {
        say_aside!("skipped: {why}");
    }
    Ok(Exit::Held)
}

/// Prints the output of a command whose only job is to print, and returns its exit code. A write
/// error fails the command, unless the reader has closed the pipe.
fn print_output(text: &str) -> anyhow::Result<Exit> {
    match stdout().write_all(text.as_bytes()) {
        Err(cause) if cause.kind() != ErrorKind::BrokenPipe => {
            anyhow::bail!("failed to write the output: {cause}")
        }
        _ => Ok(Exit::Held),
    }
}
