//! The `run` command: finds the nodes, applies the guards of a live cluster, and runs the drill.

use std::path::Path;
use std::time::{Instant, UNIX_EPOCH};

use stampede_chaos_checks::liveness::run_stats::RunStats;
use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_cluster::target::Discovered;
use stampede_chaos_cluster::{Binaries, ClusterFile, Health, Nodes, find_node_binary, remove_data};
use stampede_chaos_commands::external::plan_on_test_cluster;
use stampede_chaos_commands::{doctor, node_settings, plan};
use stampede_chaos_faults::conflicts;
use stampede_chaos_history::RunFacts;
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_run::monitoring::push_result;
use stampede_chaos_run::production::NotStarted;
use stampede_chaos_run::progress::ProgressMode;
use stampede_chaos_run::{self as run, Options, tui};
use stampede_chaos_scenario::{Scenario, Share};
use stampede_chaos_util::{say, say_aside};

use crate::arguments::RunArguments;

/// The results that go to the Pushgateway with the exit code. A run that stops early fills in only
/// some of the fields.
struct Summary {
    cluster: String,
    scenario: String,
    findings: usize,
    stats: Option<RunStats>,
}

pub(crate) fn run(arguments: &RunArguments, revision: &str) -> anyhow::Result<Exit> {
    let scenario = Path::new(&arguments.scenario)
        .file_stem()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned();
    let cluster = arguments.consent.confirm.clone().unwrap_or_else(|| "unnamed".to_owned());
    let started = Instant::now();
    let mut summary = Summary { cluster, scenario, findings: 0, stats: None };
    let exit =
        drill(arguments, &mut summary, revision).unwrap_or_else(|NotStarted { exit, reason }| {
            match exit {
                Exit::Usage | Exit::ToolFailed => say_aside!("error: {reason}"),
                _ => say!("{reason}"),
            }
            exit
        });
    let Some(gateway) = &arguments.monitoring.pushgateway else { return Ok(exit) };
    let Summary { cluster, scenario, findings, stats } = &summary;
    let push = push_result(
        gateway,
        (cluster, scenario),
        exit,
        *findings,
        started.elapsed(),
        stats.as_ref(),
    );
    match block_on(push)? {
        Ok(()) => Ok(exit),
        Err(error) => {
            say_aside!("error: failed to push the result: {error:#}");
            Ok(if exit == Exit::Held { Exit::ToolFailed } else { exit })
        }
    }
}

fn block_on<T>(work: impl Future<Output = T>) -> anyhow::Result<T> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work))
}

fn drill(
    arguments: &RunArguments,
    summary: &mut Summary,
    revision: &str,
) -> Result<Exit, NotStarted> {
    let loaded = Scenario::load(&arguments.scenario);
    let loaded =
        if arguments.tls { loaded.and_then(|(_, text)| Scenario::with_tls(&text)) } else { loaded };
    let (mut scenario, text) = loaded.map_err(NotStarted::usage)?;
    summary.scenario.clone_from(&scenario.name);
    let tool = std::env::current_exe()?;
    let seed = arguments.seed.unwrap_or_else(new_seed);
    for conflict in conflicts::find(&scenario, seed) {
        say!("note       the run cannot keep its schedule: {conflict}");
    }
    let discovered = arguments.target.discover(&tool, true).map_err(NotStarted::usage)?;
    if let Some(left) = discovered.iter().flat_map(|found| &found.leftovers).next() {
        let reason = format!(
            "{} of another drill is still there; run `stampede-chaos heal{}`",
            left.what,
            arguments.target.flags()
        );
        return Err(NotStarted { exit: Exit::Guarded, reason });
    }
    let nodes = match cluster_file(arguments, discovered.as_ref()).map_err(NotStarted::usage)? {
        Some(file) => {
            scenario = fit_to_cluster(scenario, &file)?;
            Nodes::Found { file: Box::new(file), tool }
        }
        None => Nodes::Started(local_binaries(arguments, &scenario, &tool)?),
    };
    // Check the alerts first, so that the user is not asked to confirm a run that cannot start.
    let alerts = block_on(arguments.monitoring.prepare(&scenario.alerts))??;
    if let Nodes::Found { file, .. } = &nodes {
        let health = block_on(Health::of(file))??;
        if arguments.consent.confirm.is_none() && !health.cluster_name().is_empty() {
            health.cluster_name().clone_into(&mut summary.cluster);
        }
        admit(arguments, file, &health, &mut scenario, seed)?;
    }
    let out = arguments
        .out
        .clone()
        .unwrap_or_else(|| run::default_folder(&scenario.name, seed, run::wall_clock()));
    // The folder's copy of the scenario has the curve, whose own file may change or go.
    let source = match scenario.curve {
        Some(_) => out.join("scenario.toml").display().to_string(),
        None => arguments.scenario.clone(),
    };
    let command = command_line(&source, arguments, &nodes, seed);
    let live = if !arguments.plain && tui::is_interactive() {
        ProgressMode::Screen
    } else {
        ProgressMode::Lines
    };
    let options = Options {
        scenario,
        text,
        seed,
        out: Some(out),
        nodes,
        live,
        metrics: arguments.metrics,
        command,
    };
    let (folder, result) = run::drill::drill(
        alerts.as_ref(),
        arguments.gate.fail_on,
        &options,
        &Interrupt::listen()?,
        revision,
    )?;
    summary.findings = result.violated.len();
    summary.stats = result.verdict.as_ref().and_then(|verdict| verdict.stats.clone());
    if result.exit == Exit::Held && !arguments.keep_data {
        remove_data(&folder)?;
    }
    result.print();
    // There is no `run.json` if the run was stopped before it began.
    for (program, version) in
        RunFacts::read(&folder).map(|facts| facts.versions).unwrap_or_default()
    {
        say!("build   {program} {version}");
    }
    say!("again   {}", options.command);
    Ok(result.exit)
}

/// Fits the scenario to a cluster file, and says what it leaves out. It contacts no node.
pub(crate) fn fit_to_cluster(
    scenario: Scenario,
    file: &ClusterFile,
) -> Result<Scenario, NotStarted> {
    let mut scenario = file.resized(scenario);
    if scenario.drop_local_features() {
        say!(
            "note       the surge, automatic refunds, sealers, portals and the stopped series need \
             local nodes: left out"
        );
    }
    if scenario.drop_dead_machine() {
        say!("note       a dead machine needs local nodes: left out");
    }

    let unfit =
        |error| NotStarted::unfit(format!("this cluster cannot run the scenario: {error:#}"));
    file.serves(&scenario).map_err(unfit)?;
    Ok(scenario)
}

/// Decides whether the run may start on an external cluster, and fits the scenario to it.
fn admit(
    arguments: &RunArguments,
    file: &ClusterFile,
    health: &Health,
    scenario: &mut Scenario,
    seed: u64,
) -> Result<(), NotStarted> {
    if let Some(obstacle) = health.obstacle() {
        return Err(anyhow::anyhow!(obstacle).into());
    }
    if scenario.traffic.uses_rest()
        && let Some(reason) = block_on(health.reason_for_no_rest(file))?
            .map_err(|error| NotStarted::unfit(error.to_string()))?
    {
        say!("note       no call goes through REST, because {reason}");
        scenario.traffic.shares.through_rest = Share::default();
    }
    if health.is_test_cluster() {
        say!("{}", plan_on_test_cluster(scenario, seed, health).trim_end());
        return Ok(());
    }
    let through_webhook = &mut scenario.traffic.shares.through_webhook;
    if let Some(problem) =
        health.webhook_problem.as_ref().filter(|_| *through_webhook > Share::default())
    {
        // A cluster without gateway secrets has no webhook port.
        say!("note       no payment goes through a webhook, because {problem}");
        *through_webhook = Share::default();
    }
    arguments.consent.guard(scenario);
    let aborts: Vec<_> =
        scenario.alerts.abort.iter().chain(&arguments.monitoring.abort_on_alert).cloned().collect();
    arguments
        .consent
        .admit(health, &plan::plan_on_live_cluster(scenario, seed, health.cluster_name(), &aborts))
}

fn cluster_file(
    arguments: &RunArguments,
    discovered: Option<&Discovered>,
) -> anyhow::Result<Option<ClusterFile>> {
    match discovered {
        Some(discovered) => ClusterFile::parse(discovered.text.clone(), Path::new(".")).map(Some),
        None => arguments.cluster.as_deref().map(ClusterFile::load).transpose(),
    }
}

fn local_binaries(
    arguments: &RunArguments,
    scenario: &Scenario,
    tool: &Path,
) -> Result<Binaries, NotStarted> {
    if scenario.balancer_program().is_some() && !scenario.cluster.tls {
        let reason = "calls.balancer.program needs TLS: set cluster.tls = true, or pass --tls";
        return Err(NotStarted { exit: Exit::Usage, reason: reason.to_owned() });
    }

    let node = find_node_binary(arguments.node_binary.as_deref(), tool)?;
    if let Some(missing) = doctor::missing(scenario, &node) {
        let reason = format!(
            "this machine cannot run the scenario: it lacks {missing}; run `stampede-chaos \
             doctor` for details"
        );
        return Err(NotStarted::unfit(reason));
    }
    let previous = arguments
        .previous_binary
        .as_deref()
        .map(|path| find_node_binary(Some(path), tool))
        .transpose()?;
    let binaries = Binaries { previous, ..Binaries::sound(node, tool.to_owned()) };
    block_on(binaries.check_releases())?.map_err(NotStarted::usage)?;

    let problems = node_settings::problems(scenario, &binaries.node)?;
    if !problems.is_empty() {
        let reason = format!("scenario {}: {}", arguments.scenario, problems.join("\n"));
        return Err(NotStarted { exit: Exit::Usage, reason });
    }
    Ok(binaries)
}

/// The command that repeats the run. It leaves out the flags that give the user's consent, because
/// consent applies to one run only.
fn command_line(scenario: &str, arguments: &RunArguments, nodes: &Nodes, seed: u64) -> String {
    let call = match nodes {
        Nodes::Started(binaries) => binaries.tool_call(),
        Nodes::Found { .. } => "stampede-chaos".to_owned(),
    };
    let paths = [
        ("cluster", &arguments.cluster),
        ("node-binary", &arguments.node_binary),
        ("previous-binary", &arguments.previous_binary),
    ];
    let paths: String = paths
        .iter()
        .filter_map(|(flag, path)| Some(format!(" --{flag} {}", path.as_ref()?.display())))
        .collect();
    let tls = if arguments.tls { " --tls" } else { "" };
    let target = arguments.target.flags();
    let monitoring = arguments.monitoring.flags();
    let fail_on = arguments.gate.fail_on.flag();
    format!("{call} run {scenario} --seed {seed}{tls}{paths}{target}{monitoring}{fail_on}")
}

/// Picks a seed that is short enough to read aloud.
fn new_seed() -> u64 {
    const SEEDS: u128 = 1_000_000;
    let micros =
        run::wall_clock().duration_since(UNIX_EPOCH).map_or(1, |since| since.as_nanos() / 1_000);
    u64::try_from(micros % SEEDS).unwrap_or(1)
}
