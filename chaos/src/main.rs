//! Entry point of the drill tool: runs the command that [`cli`] parsed.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod cli;

use std::io::{ErrorKind, Write, stdin, stdout};
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::process::ExitCode;
use std::time::UNIX_EPOCH;

use clap::Parser;
use cli::{Cli, Command, RunArguments, ShrinkArguments};
use stampede_chaos::checks::verdict::Exit;
use stampede_chaos::cluster::{Binaries, ClusterFile, Nodes, find_node_binary, remove_data};
use stampede_chaos::commands::planted;
use stampede_chaos::commands::runs::{self, Format, PastRun};
use stampede_chaos::commands::shrink::{self, FailedRun};
use stampede_chaos::commands::{doctor, heal, plan, suite};
use stampede_chaos::history::{RunFacts, RunFolder};
use stampede_chaos::host::undo::ConfirmedCommands;
use stampede_chaos::host::watchdog;
use stampede_chaos::run::drill::drill_failing_on;
use stampede_chaos::run::interrupt::Interrupt;
use stampede_chaos::run::progress::ProgressMode;
use stampede_chaos::run::{self, Options};
use stampede_chaos::run::{outcome, tui};
use stampede_chaos::scenario::Scenario;
use stampede_chaos::{say, say_aside};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let cli = match Cli::try_parse() {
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
    let exit = match panic::catch_unwind(AssertUnwindSafe(|| execute(cli.command))) {
        Ok(Ok(exit)) => exit,
        Ok(Err(error)) => {
            say_aside!("error: {error:#}");
            Exit::ToolFailed
        }
        Err(_) => Exit::ToolFailed,
    };
    if is_run {
        // The last line states the exit code, because make reports every non-zero code as 2.
        say!("exit    {} ({})", exit as u8, exit.meaning());
    }
    exit.into()
}

fn execute(command: Command) -> anyhow::Result<Exit> {
    match command {
        Command::Run(arguments) => run_scenario(arguments),
        Command::Recheck { run, gate } => outcome::recheck_failing_on(gate.fail_on, runs::find(&run)?.root()),
        Command::Show { run, output } => {
            let folder = run.map_or_else(runs::newest, |run| runs::find(&run));
            print_runs([folder], |[run]| runs::show::render(run, output.output))
        }
        Command::List { folder, output } => list(&folder, output.output),
        Command::Diff { a, b, output } => {
            print_runs([runs::find(&a), runs::find(&b)], |[a, b]| runs::diff::render(a, b, output.output))
        }
        Command::Shrink(arguments) => shrink_run(arguments),
        Command::Plan { scenario, seed } => match Scenario::load(&scenario) {
            Ok((scenario, _)) => {
                print_output(&plan::plan(&scenario, seed))?;
                Ok(Exit::Held)
            }
            Err(error) => Ok(usage(&error)),
        },
        Command::PlantedBugs { planted_binary, node_binary, only, seeds, clean_runs, finds, table } => {
            let tool = std::env::current_exe()?;
            let node = find_node_binary(node_binary.as_deref(), &tool)?;
            let planted = find_node_binary(Some(&planted_binary), &tool)?;
            let sound = Binaries::sound(node, tool);
            let options = planted::Options { planted, sound, only, seeds, clean_runs, finds, table };
            planted::run(&options, &Interrupt::listen()?)
        }
        Command::Suite { scenarios, seeds, first_seed, jobs, node_binary, gate } => {
            let tool = std::env::current_exe()?;
            let node = find_node_binary(node_binary.as_deref(), &tool)?;
            let (binaries, jobs) = (Binaries::sound(node, tool), jobs.unwrap_or_else(suite::default_jobs));
            let options = suite::Options { binaries, seeds, first_seed, scenarios, jobs };
            suite::run_failing_on(gate.fail_on, &options, &Interrupt::listen()?)
        }
        Command::Doctor { node_binary } => {
            let node = find_node_binary(node_binary.as_deref(), &std::env::current_exe()?)?;
            doctor::examine_and_print(&node)
        }
        Command::Heal { folder, cluster } => match load_confirmed_commands(cluster.as_deref()) {
            Ok(confirmed) => heal::heal_and_print(&folder, &confirmed),
            Err(error) => Ok(usage(&error)),
        },
        Command::Generate(what) => {
            print_output(&cli::generate::run(&what)?)?;
            Ok(Exit::Held)
        }
        Command::Watchdog { run, cluster } => {
            watchdog::run(stdin().lock(), stdout().lock(), &run, &load_confirmed_commands(cluster.as_deref())?)?;
            Ok(Exit::Held)
        }
    }
}

fn run_scenario(arguments: RunArguments) -> anyhow::Result<Exit> {
    let loaded = Scenario::load(&arguments.scenario);
    let (mut scenario, text) = match if arguments.tls { loaded.and_then(|(_, text)| Scenario::with_tls(&text)) } else { loaded }
    {
        Ok(loaded) => loaded,
        Err(error) => return Ok(usage(&error)),
    };
    let cluster = match arguments.cluster.as_deref().map(ClusterFile::load).transpose() {
        Ok(cluster) => cluster,
        Err(error) => return Ok(usage(&error)),
    };
    let tool = std::env::current_exe()?;
    let (nodes, named) = match (cluster, arguments.cluster) {
        (Some(file), Some(path)) => {
            scenario = file.resized(scenario);
            if let Err(error) = file.serves(&scenario) {
                say!("this cluster cannot run the scenario: {error:#}");
                return Ok(Exit::Inconclusive);
            }
            (Nodes::Found { file: Box::new(file), tool }, format!(" --cluster {}", path.display()))
        }
        _ => {
            let node = find_node_binary(arguments.node_binary.as_deref(), &tool)?;
            if let Some(missing) = doctor::missing(&scenario, &node) {
                say!("this machine cannot run the scenario: it lacks {missing}; run `stampede-chaos doctor` for details");
                return Ok(Exit::Inconclusive);
            }
            let previous = arguments.previous_binary.as_deref().map(|path| find_node_binary(Some(path), &tool)).transpose()?;
            let flags = [("node", arguments.node_binary), ("previous", arguments.previous_binary)].into_iter();
            let named = flags.filter_map(|(name, path)| Some(format!(" --{name}-binary {}", path?.display()))).collect();
            (Nodes::Started(Binaries { previous, ..Binaries::sound(node, tool) }), named)
        }
    };
    let seed = arguments.seed.unwrap_or_else(new_seed);
    let call = match &nodes {
        Nodes::Started(binaries) => binaries.tool_call(),
        Nodes::Found { .. } => "stampede-chaos".to_owned(),
    };
    let fail_on = arguments.gate.fail_on;
    let tls = if arguments.tls { " --tls" } else { "" };
    let command = format!("{call} run {} --seed {seed}{tls}{named}{}", arguments.scenario, fail_on.flag());
    let live = if !arguments.plain && tui::is_interactive() { ProgressMode::Screen } else { ProgressMode::Lines };
    let options = Options { scenario, text, seed, out: arguments.out, nodes, live, metrics: arguments.metrics, command };
    let (folder, judgement) = drill_failing_on(fail_on, &options, &Interrupt::listen()?)?;
    if judgement.exit == Exit::Held && !arguments.keep_data {
        remove_data(&folder)?;
    }
    judgement.print();
    // There is no `run.json` if the run was stopped before it began.
    for (program, version) in RunFacts::read(&folder).map(|facts| facts.versions).unwrap_or_default() {
        say!("build   {program} {version}");
    }
    say!("seed    {seed}");
    say!("again   {}", options.command);
    Ok(judgement.exit)
}

/// Loads the commands that the user authorised by passing a cluster file.
fn load_confirmed_commands(cluster: Option<&Path>) -> anyhow::Result<ConfirmedCommands> {
    Ok(cluster.map(ClusterFile::load_confirmed).transpose()?.unwrap_or_default())
}

fn shrink_run(arguments: ShrinkArguments) -> anyhow::Result<Exit> {
    let failed = match runs::find(&arguments.run).and_then(PastRun::read).and_then(|run| FailedRun::read(&run)) {
        Ok(failed) => failed,
        Err(error) => return Ok(usage(&error)),
    };
    let tool = std::env::current_exe()?;
    let node = find_node_binary(arguments.node_binary.as_deref(), &tool)?;
    let ShrinkArguments { repeat: repeats, runs_max, out, .. } = arguments;
    let options =
        shrink::Options { binaries: Binaries::sound(node, tool), repeats, runs_max, time_max: arguments.time_max.get(), out };
    shrink::shrink(&failed, &options, &Interrupt::listen()?)
}

/// Prints a text about earlier runs. A missing run is a usage error; a corrupt one is a tool
/// failure.
fn print_runs<const N: usize>(
    folders: [anyhow::Result<RunFolder>; N],
    text: impl FnOnce(&[PastRun; N]) -> String,
) -> anyhow::Result<Exit> {
    let mut found = Vec::new();
    for folder in folders {
        match folder {
            Ok(folder) => found.push(PastRun::read(folder)?),
            Err(error) => return Ok(usage(&error)),
        }
    }
    let found = <[PastRun; N]>::try_from(found).expect("one run was read for each folder");
    print_output(&text(&found))?;
    Ok(Exit::Held)
}

fn list(folder: &Path, output: Format) -> anyhow::Result<Exit> {
    let (runs, left_out) = match runs::list::read(folder) {
        Ok(read) => read,
        Err(error) => return Ok(usage(&error)),
    };
    print_output(&runs::list::render(&runs, output))?;
    for why in left_out {
        say_aside!("skipped: {why}");
    }
    Ok(Exit::Held)
}

/// Prints the output of a command that does nothing else, so any write error but a closed pipe
/// fails it.
fn print_output(text: &str) -> anyhow::Result<()> {
    match stdout().write_all(text.as_bytes()) {
        Err(cause) if cause.kind() != ErrorKind::BrokenPipe => anyhow::bail!("failed to write the output: {cause}"),
        _ => Ok(()),
    }
}

fn usage(error: &anyhow::Error) -> Exit {
    say_aside!("error: {error:#}");
    Exit::Usage
}

/// Picks a seed that is short enough to read aloud.
fn new_seed() -> u64 {
    const SEEDS: u128 = 1_000_000;
    let nanos = run::wall_clock().duration_since(UNIX_EPOCH).map_or(1, |since| since.as_nanos() / 1_000);
    u64::try_from(nanos % SEEDS).unwrap_or(1)
}
