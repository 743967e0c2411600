//! The `plan` command: refuses a scenario that a run could not follow, or prints its plan.

use std::path::Path;

use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_cluster::find_node_binary;
use stampede_chaos_commands::{node_settings, plan};
use stampede_chaos_faults::conflicts;
use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::say_aside;

use crate::{print_output, usage};

pub(crate) fn run(
    name: &str,
    seed: u64,
    node_binary: Option<&Path>,
    is_lenient: bool,
) -> anyhow::Result<Exit> {
    let scenario = match Scenario::load(name) {
        Ok((scenario, _)) => scenario,
        Err(error) => return Ok(usage(&error)),
    };
    let mut problems = conflicts::find(&scenario, seed);
    match find_node_binary(node_binary, &std::env::current_exe()?) {
        Ok(node) => problems.extend(node_settings::problems(&scenario, &node)?),
        Err(error) if node_binary.is_some() => return Err(error),
        // Without `[cluster.config]` there is nothing to check, so a missing node program gets no
        // warning. A machine that drills only external clusters may not have the program.
        Err(_) if scenario.cluster.config.is_empty() => {}
        Err(error) => say_aside!("warning: [cluster.config] is not checked: {error:#}"),
    }

    let severity = if is_lenient { "warning" } else { "error" };
    for problem in &problems {
        say_aside!("{severity}: scenario {name}: {problem}");
    }
    if !problems.is_empty() && !is_lenient {
        return Ok(Exit::Usage);
    }
    print_output(&plan::plan(&scenario, seed))?;
    Ok(Exit::Held)
}
