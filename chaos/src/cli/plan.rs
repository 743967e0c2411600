//! The `plan` command: refuses a scenario that a run could not follow, or prints its plan.

use std::path::Path;

use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_cluster::{ClusterFile, find_node_binary};
use stampede_chaos_commands::{node_settings, plan};
use stampede_chaos_faults::conflicts;
use stampede_chaos_run::production::{Consent, NotStarted};
use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::say_aside;

use crate::run::fit_to_cluster;
use crate::{print_output, usage};

pub(crate) fn run(
    name: &str,
    seed: u64,
    node_binary: Option<&Path>,
    cluster: Option<&Path>,
) -> anyhow::Result<Exit> {
    let scenario = match Scenario::load(name) {
        Ok((scenario, _)) => scenario,
        Err(error) => return Ok(usage(&error)),
    };
    let mut problems = conflicts::find(&scenario, seed);
    match find_node_binary(node_binary, &std::env::current_exe()?) {
        // An external cluster ignores `[cluster.config]`.
        _ if cluster.is_some() => {}
        Ok(node) => problems.extend(node_settings::problems(&scenario, &node)?),
        Err(error) if node_binary.is_some() => return Err(error),
        // Without `[cluster.config]` there is nothing to check, so a missing node program gets no
        // warning. A machine that drills only external clusters may not have the program.
        Err(_) if scenario.cluster.config.is_empty() => {}
        Err(error) => say_aside!("warning: [cluster.config] is not checked: {error:#}"),
    }

    for problem in &problems {
        say_aside!("error: scenario {name}: {problem}");
    }
    if !problems.is_empty() {
        return Ok(Exit::Usage);
    }

    let planned = match cluster {
        Some(path) => live_plan(scenario, seed, path),
        None => Ok(plan::plan(&scenario, seed)),
    };
    match planned {
        Ok(text) => print_output(&text).map(|()| Exit::Held),
        Err(NotStarted { exit, reason }) => {
            say_aside!("error: {reason}");
            Ok(exit)
        }
    }
}

/// Returns the plan of a live drill with the default guards. It lacks the cluster's name, which
/// only the nodes know.
fn live_plan(scenario: Scenario, seed: u64, path: &Path) -> Result<String, NotStarted> {
    let file = ClusterFile::load(path).map_err(NotStarted::usage)?;
    if file.is_test_cluster {
        say_aside!(
            "warning: the cluster file sets test_cluster, so a run may treat this as a test \
             cluster, with fewer guards and in its real ledger"
        );
    }

    let mut scenario = fit_to_cluster(scenario, &file)?;
    Consent::default().guard(&mut scenario);
    let aborts: Vec<_> = scenario.alerts.abort.iter().cloned().collect();
    Ok(plan::plan_on_live_cluster(&scenario, seed, "", &aborts) + "\n")
}
