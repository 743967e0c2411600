//! Validation of a scenario's `[cluster.config]` by the node program, which alone knows its keys.
//!
//! The table is only a part of a node's configuration, so each key is checked by itself. A node
//! checks the rules between keys when it starts.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::Context;
use stampede_chaos_history::cluster::INVALID_CONFIGURATION;
use stampede_chaos_scenario::Scenario;

/// The name of the temporary file. The node quotes the file's name when it refuses a key, so the
/// message points the user at the scenario's table.
const FILE: &str = "[cluster.config]";

/// Returns the node's message for each key that it refuses. `node` is an absolute path.
///
/// # Errors
/// The program could not be asked, which says nothing about the scenario.
pub fn problems(scenario: &Scenario, node: &Path) -> anyhow::Result<Vec<String>> {
    if scenario.cluster.config.is_empty() {
        return Ok(Vec::new());
    }
    let folder = tempfile::tempdir().context("creating a temporary folder")?;
    let file = folder.path().join(FILE);
    std::fs::write(&file, toml::to_string(&scenario.cluster.config)?)
        .with_context(|| format!("writing {}", file.display()))?;
    let output = Command::new(node)
        .args(["config", "validate", "--config", FILE])
        .current_dir(folder.path())
        .stdin(Stdio::null())
        .output()
        .with_context(|| format!("running {}", node.display()))?;
    // Any other failure is not the scenario's fault, and a run reports it when it starts a node.
    if output.status.code() != Some(INVALID_CONFIGURATION) {
        return Ok(Vec::new());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    // The other lines report missing keys, which the tool adds when it runs the scenario. A key
    // that an earlier release had gives only a warning.
    let refusals =
        stderr.lines().filter(|line| line.contains(FILE) && !line.starts_with("warning: "));
    Ok(refusals.map(|line| line.trim_start_matches("error: ").to_owned()).collect())
}
