//! Options of a drill without progress output, for the commands that run many.

use std::path::Path;

use anyhow::Context;
use stampede_chaos_cluster::{Binaries, Nodes};
use stampede_chaos_run::Options;
use stampede_chaos_run::progress::ProgressMode;
use stampede_chaos_scenario::Scenario;

/// The options for one drill. `command` is the command line that repeats the run.
pub(crate) fn options(
    scenario: Scenario,
    text: String,
    seed: u64,
    binaries: &Binaries,
    command: String,
) -> Options {
    let nodes = Nodes::Started(binaries.clone());
    let live = ProgressMode::Nothing;
    Options { scenario, text, seed, out: None, nodes, live, metrics: None, command, capacity: None }
}

/// The options for a scenario that has no file yet, and runs in `folder`.
pub(crate) fn generated_options(
    scenario: &Scenario,
    folder: &Path,
    seed: u64,
    binaries: &Binaries,
    command: String,
) -> anyhow::Result<Options> {
    let text = to_toml(scenario)?;
    // The scenario is parsed back from its text, so that the saved file repeats exactly this run.
    let scenario = Scenario::parse(&text).context("parsing the generated scenario")?;
    let out = Some(folder.to_owned());
    Ok(Options { out, ..options(scenario, text, seed, binaries, command) })
}

pub(crate) fn to_toml(scenario: &Scenario) -> anyhow::Result<String> {
    toml::to_string(scenario).context("writing the scenario as TOML")
}
