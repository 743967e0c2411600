//! The `run` command: finds the nodes, applies the guards of a live cluster, and runs the drill.

use std::path::Path;

use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_cluster::{Binaries, ClusterFile, Health, Nodes};
use stampede_chaos_commands::external::plan_on_test_cluster;
use stampede_chaos_commands::{node_settings, plan};
use stampede_chaos_faults::conflicts;
use stampede_chaos_run::production::NotStarted;
use stampede_chaos_run::progress::ProgressMode;
use stampede_chaos_run::{self as run, Options, tui};
use stampede_chaos_scenario::{Scenario, Share};
use stampede_chaos_util::{say, say_aside};

use crate::arguments::RunArguments;
use crate::drill::{Summary, block_on, path_flag, print_result};

pub(crate) fn run(arguments: &RunArguments, revision: &str) -> anyhow::Result<Exit> {
    let scenario = Path::new(&arguments.scenario).file_stem().unwrap_or_default();
    let mut summary = Summary::new(&arguments.drill, &scenario.to_string_lossy());
    let exit =
        drill(arguments, &mut summary, revision).unwrap_or_else(|NotStarted { exit, reason }| {
            match exit {
                Exit::Usage | Exit::ToolFailed => say_aside!("error: {reason}"),
                _ => say!("{reason}"),
            }
            exit
        });
    summary.push(&arguments.drill, exit)
}

fn drill(
    arguments: &RunArguments,
    summary: &mut Summary,
    revision: &str,
) -> Result<Exit, NotStarted> {
    let drill = &arguments.drill;
    let loaded = Scenario::load(&arguments.scenario);
    let loaded =
        if drill.tls { loaded.and_then(|(_, text)| Scenario::with_tls(&text)) } else { loaded };
    let (mut scenario, text) = loaded.map_err(NotStarted::usage)?;
    summary.scenario.clone_from(&scenario.name);
    let tool = std::env::current_exe()?;
    let seed = drill.seed();
    for conflict in conflicts::find(&scenario, seed) {
        say!("note       the run cannot keep its schedule: {conflict}");
    }
    let mut nodes = match drill.cluster_file(&tool)? {
        Some(file) => {
            scenario = fit_to_cluster(scenario, &file)?;
            Nodes::Found { file: Box::new(file), tool }
        }
        None => Nodes::Started(local_binaries(arguments, &scenario, &tool)?),
    };
    // Check the alerts first, so that the user is not asked to confirm a run that cannot start.
    let alerts = block_on(drill.monitoring.prepare(&scenario.alerts))??;
    if let Nodes::Found { file, .. } = &mut nodes {
        let health = summary.health(drill, file)?;
        admit(arguments, file, &health, &mut scenario, seed)?;
    }
    let out = drill.out.clone();
    let out = out.unwrap_or_else(|| run::default_folder(&scenario.name, seed, run::wall_clock()));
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
        metrics: drill.metrics,
        command,
        capacity: None,
    };
    let fail_on = arguments.gate.fail_on;
    let (folder, result) = summary.run(drill, alerts.as_ref(), fail_on, &options, revision)?;
    print_result(&folder, &result, &options);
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
    file: &mut ClusterFile,
    health: &Health,
    scenario: &mut Scenario,
    seed: u64,
) -> Result<(), NotStarted> {
    let drill = &arguments.drill;
    drill.leave_out_down(health, 0, file)?;
    for node in health.down() {
        say!("note       node {node} is down, so the run leaves it out");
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
    drill.consent.guard(scenario);
    let aborts: Vec<_> =
        scenario.alerts.abort.iter().chain(&drill.monitoring.abort_on_alert).cloned().collect();
    say!("{}", plan::plan_on_live_cluster(scenario, seed, health.cluster_name(), &aborts));
    drill.consent.ask(health.cluster_name())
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

    let previous = arguments.previous_binary.as_deref();
    let binaries = arguments.drill.local_binaries(previous, scenario, tool)?;
    let problems = node_settings::problems(scenario, &binaries.node)?;
    if !problems.is_empty() {
        let reason = format!("scenario {}: {}", arguments.scenario, problems.join("\n"));
        return Err(NotStarted { exit: Exit::Usage, reason });
    }
    Ok(binaries)
}

fn command_line(scenario: &str, arguments: &RunArguments, nodes: &Nodes, seed: u64) -> String {
    let command = arguments.drill.command_line(&format!("run {scenario}"), nodes, seed);
    let previous = path_flag("previous-binary", arguments.previous_binary.as_deref());
    let fail_on = arguments.gate.fail_on.flag();
    format!("{command}{previous}{fail_on}")
}
