//! The node binary: its location, its environment and its version.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, bail};
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_util::slowdown::timeout;
use tokio::process::Command;

use crate::previous::PREVIOUS_LEVEL;

/// The environment variable that selects a planted bug, in a build with `planted-bugs`.
pub(crate) const PLANTED_BUG_VARIABLE: &str = "STAMPEDE_PLANTED_BUG";

/// The binaries with which nodes are started.
#[derive(Debug, Clone)]
pub struct Binaries {
    /// `stampede`
    pub node: PathBuf,
    /// With `None`, nodes inherit the setting from the tool's environment.
    pub planted_bug: Option<u8>,
    /// This tool, for its `watchdog` command.
    pub tool: PathBuf,
    /// The `stampede` from which an upgrade starts. With `None`, the program `node` is used instead
    /// and is limited to the previous release's feature level. That needs `drill-controls`.
    pub previous: Option<PathBuf>,
}

impl Binaries {
    #[must_use]
    pub fn sound(node: PathBuf, tool: PathBuf) -> Self {
        Self { node, planted_bug: None, tool, previous: None }
    }

    /// The shell command for this tool, prefixed with the current planted bug, if any.
    #[must_use]
    pub fn tool_call(&self) -> String {
        let bug = self
            .planted_bug
            .map(|number| number.to_string())
            .or_else(|| std::env::var(PLANTED_BUG_VARIABLE).ok());
        bug.map(|bug| format!("{PLANTED_BUG_VARIABLE}={bug} ")).unwrap_or_default()
            + "stampede-chaos"
    }

    /// The command that repeats a run with these nodes. `scenario` is a name or a file.
    #[must_use]
    pub fn run_command(&self, scenario: impl Display, seed: u64) -> String {
        format!(
            "{} run {scenario} --seed {seed} --node-binary {}",
            self.tool_call(),
            self.node.display()
        )
    }

    /// A command that runs the node binary.
    pub(crate) fn node_command(&self) -> Command {
        self.command_for(&self.node)
    }

    /// A command that runs the program from which an upgrade starts.
    pub(crate) fn previous_command(&self) -> Command {
        if let Some(previous) = &self.previous {
            return self.command_for(previous);
        }
        let mut command = self.node_command();
        command.env("STAMPEDE_LEVEL_CAP", PREVIOUS_LEVEL.to_string());
        command
    }

    fn command_for(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        // The same setting as in the systemd unit and the container image.
        command.env("MIMALLOC_PURGE_DELAY", "60000");
        command.envs(self.planted_bug.map(|number| (PLANTED_BUG_VARIABLE, number.to_string())));
        command
    }
}

/// Appears in the version text of a build with `drill-controls`.
pub const DRILL_CONTROLS: &str = "DRILL-CONTROLS";

/// The version text of the node binary, on one line.
pub async fn node_version(binaries: &Binaries) -> String {
    let asked =
        binaries.node_command().arg("version").stdin(Stdio::null()).kill_on_drop(true).output();
    match timeout(ADMIN_DEADLINE, asked).await {
        Ok(Ok(output)) if output.status.success() => {
            String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ")
        }
        Ok(Ok(output)) => format!("unknown: {}", output.status),
        Ok(Err(error)) => format!("unknown: {error}"),
        Err(_) => "unknown: no answer".to_owned(),
    }
}

/// Finds the node binary: at `given` if set, otherwise next to this tool or in the build directory.
///
/// # Errors
/// The binary does not exist.
pub fn find_node_binary(given: Option<&Path>, tool: &Path) -> anyhow::Result<PathBuf> {
    let candidates = match given {
        Some(path) => vec![path.to_owned()],
        None => vec![tool.with_file_name("stampede"), PathBuf::from("target/debug/stampede")],
    };
    match candidates.iter().find(|path| path.is_file()) {
        Some(path) => path.canonicalize().with_context(|| format!("resolving {}", path.display())),
        None => bail!(
            "node binary not found at {}; build it, or pass --node-binary",
            candidates.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ")
        ),
    }
}
