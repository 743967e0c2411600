//! The `plan` command: refuses a scenario that a run could not follow, or prints its plan.

use std::path::Path;

use anyhow::{Context, anyhow};
use stampede_chaos_cluster::{ClusterFile, find_node_binary};
use stampede_chaos_commands::{node_settings, plan};
use stampede_chaos_faults::conflicts;
use stampede_chaos_run::production::{Consent, NotStarted};
use stampede_chaos_scenario::{Scenario, validate};
use stampede_chaos_util::say_aside;

use crate::run::fit_to_cluster;

pub(crate) fn local_plan(
    name: &str,
    seed: u64,
    node_binary: Option<&Path>,
) -> Result<String, NotStarted> {
    let (scenario, _) = Scenario::load(name).map_err(NotStarted::usage)?;
    let mut problems = conflicts::find(&scenario, seed);
    match find_node_binary(node_binary, &std::env::current_exe()?) {
        Ok(node) => problems.extend(node_settings::problems(&scenario, &node)?),
        Err(error) if node_binary.is_some() => return Err(error.into()),
        // Without `[cluster.config]` there is nothing to check, so a missing node program gets no
        // warning. A machine that drills only external clusters may not have the program.
        Err(_) if scenario.cluster.config.is_empty() => {}
        Err(error) => say_aside!("warning: [cluster.config] is not checked: {error:#}"),
    }

    refuse_any(name, &problems)?;
    Ok(plan::plan(&scenario, seed))
}

/// Returns the plan of a live drill with the default guards. It lacks the cluster's name, which
/// only the nodes know.
pub(crate) fn live_plan(
    name: &str,
    seed: u64,
    path: &Path,
    may_skip: bool,
) -> Result<String, NotStarted> {
    let (given, _) = Scenario::load_unchecked(name).map_err(NotStarted::usage)?;
    let file = ClusterFile::load(path).map_err(NotStarted::usage)?;
    if file.is_test_cluster {
        say_aside!(
            "warning: the cluster file sets test_cluster, so a run may treat this as a test \
             cluster, with fewer guards and in its real ledger"
        );
    }

    // The cluster comes first, so that no advice is given on a part that it would then refuse.
    let mut scenario = fit_to_cluster(given.clone(), &file, may_skip)?;
    validate(&given).with_context(|| format!("scenario {name}")).map_err(NotStarted::usage)?;
    refuse_any(name, &conflicts::find(&scenario, seed))?;

    Consent::default().guard(&mut scenario);
    let aborts: Vec<_> = scenario.alerts.abort.iter().cloned().collect();
    Ok(plan::plan_on_live_cluster(&scenario, seed, "", &aborts) + "\n")
}

fn refuse_any(name: &str, problems: &[String]) -> Result<(), NotStarted> {
    if problems.is_empty() {
        return Ok(());
    }
    Err(NotStarted::usage(anyhow!("scenario {name}: {}", problems.join("\n  "))))
}
