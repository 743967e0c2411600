//! The `run` command: finds the nodes, applies the guards of a live cluster, and runs the drill.

use std::path::Path;

use anyhow::ensure;
use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_cluster::target::block_on;
use stampede_chaos_cluster::{Binaries, ClusterFile, Health, Nodes};
use stampede_chaos_commands::external::plan_on_test_cluster;
use stampede_chaos_commands::{node_settings, plan};
use stampede_chaos_faults::conflicts;
use stampede_chaos_run::production::NotStarted;
use stampede_chaos_run::progress::ProgressMode;
use stampede_chaos_run::{self as run, Options, tui};
use stampede_chaos_scenario::{Scenario, Share, validate};
use stampede_chaos_util::{say, say_aside};

use crate::arguments::RunArguments;
use crate::drill::{Summary, path_flag, print_result};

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
            scenario = fit_to_cluster(scenario, &file, arguments.skip_unsupported)?;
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
    may_skip: bool,
) -> Result<Scenario, NotStarted> {
    let mut scenario = file.resized(scenario);
    let Err(problem) = file.serves(&scenario) else { return Ok(scenario) };

    let had_faults = scenario.faults.kinds().next().is_some();
    let skipped = scenario.skip_unsupported(|part| file.serves(part).is_ok()).join(", ");
    let rest = file.serves(&scenario).and_then(|()| validate(&scenario)).and_then(|()| {
        let has_faults = scenario.faults.kinds().next().is_some();
        ensure!(has_faults || !had_faults, "{problem:#}, and no other fault would be left");
        Ok(())
    });

    let reason = match (rest, may_skip) {
        (Ok(()), true) => {
            say!("note       left out, because this cluster cannot run them: {skipped}");
            return Ok(scenario);
        }
        (Ok(()), false) => format!("{problem:#}; --skip-unsupported leaves out {skipped}"),
        (Err(error), true) => format!("{error:#}"),
        (Err(_), false) => format!("{problem:#}"),
    };
    Err(NotStarted::unfit(format!("this cluster cannot run the scenario: {reason}")))
}

/// Decides whether the run may start on an external cluster, and fits the scenario to it.
fn admit(
    arguments: &RunArguments,
    file: &mut ClusterFile,
    health: &Health,
    scenario: &mut Scenario,
    seed: u64,
) -> Result<(), NotStarted> {
    if file.is_test_cluster && !health.is_test_cluster() {
        // The cluster has customers, whatever its file says.
        let mut live = file.clone();
        live.is_test_cluster = false;
        *scenario = fit_to_cluster(scenario.clone(), &live, arguments.skip_unsupported)?;
    }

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
    if scenario.calls.stop_series && !health.is_above_previous_level() {
        say!("note       no series is stopped, because the cluster's feature level is too low");
        scenario.calls.stop_series = false;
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
        let reason = "balancer.program needs TLS: set cluster.tls = true, or pass --tls";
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
    let skip = if arguments.skip_unsupported { " --skip-unsupported" } else { "" };
    let fail_on = arguments.gate.fail_on.flag();
    format!("{command}{previous}{skip}{fail_on}")
}

#[cfg(test)]
mod tests {
    use stampede_chaos_scenario::{BUILT_IN, FaultKind};

    use super::*;

    fn fit(scenario: &Scenario, may_skip: bool) -> Result<Scenario, String> {
        let text = include_str!("../../clusters/ssh.toml")
            .replace("tls_dir =", "# tls_dir =")
            .replace("10.0.0.", "127.0.0.");
        let file = ClusterFile::parse(text, Path::new(".")).unwrap();
        fit_to_cluster(scenario.clone(), &file, may_skip).map_err(|refusal| refusal.reason)
    }

    #[test]
    fn name_changes_no_run_and_the_flag_is_advised_only_where_it_helps() {
        for (name, text) in BUILT_IN {
            let scenario = Scenario::parse(text).unwrap();
            let renamed = Scenario::parse(&text.replace(&format!("\"{name}\"\nhyp"), "'x'\nhyp"));
            let renamed = renamed.unwrap();
            let named_back = |run: Scenario| Scenario { name: name.to_owned(), ..run };

            assert_eq!(named_back(renamed.clone()), scenario);
            let expected = plan::plan(&scenario, 7).replacen(name, "x", 1);
            assert_eq!(plan::plan(&renamed, 7), expected);
            for may_skip in [false, true] {
                assert_eq!(fit(&renamed, may_skip).map(named_back), fit(&scenario, may_skip));
            }

            if let Err(reason) = fit(&scenario, false) {
                let is_advised = reason.contains("--skip-unsupported");
                assert_eq!(is_advised, fit(&scenario, true).is_ok(), "{name}: {reason}");
            }
        }
    }

    #[test]
    fn only_unsupported_parts_are_skipped_and_never_every_fault() {
        let load = |name| Scenario::load(name).unwrap().0;
        let whole = load("casn2024-leader-kill");
        let skipped = "leaves out [refunds], [documents], [portals], [surge]";
        assert!(fit(&whole, false).unwrap_err().ends_with(skipped));
        let rest = fit(&whole, true).unwrap();
        assert_eq!((rest.surge, rest.faults), (None, whole.faults));

        let faults = fit(&load("maintenance"), true).unwrap().faults;
        assert!(faults.kinds().map(FaultKind::name).eq(["drain-leader"]));
        assert!(fit(&load("power-cut"), true).unwrap_err().contains("no other fault"));
    }
}
