//! The product's own check of a local node: `stampede check invariants`.

use anyhow::bail;
use stampede_chaos_history::final_state::SelfCheck;

use super::member_commands::{run_to_end, tls_arguments};
use super::node::Node;
use crate::limits;

const COMMAND: &str = "stampede check invariants";
/// The exit code with which the command reports a fault of the node or its history.
const VERIFICATION_FAILED: i32 = 12;

impl Node {
    /// Replays the node's history, and compares the result with its records and indexes.
    ///
    /// # Errors
    /// The node is external, or the command ended without a result.
    pub async fn check_invariants(&self) -> anyhow::Result<SelfCheck> {
        let local = self.local()?;
        let mut command = local.binaries.node_command();
        command.args(["check", "invariants", "--admin"]).arg(self.address().admin);
        command.args(tls_arguments(local.files.admin_tls_dir.as_deref()));
        // If the command is killed, its copy of the ledger stays within the run's folder.
        command.current_dir(&local.files.directory).arg("--work-dir").arg(&local.files.directory);
        let namespace = local.resources.namespace.as_ref();
        let deadline = limits::SELF_CHECK_DEADLINE;
        let output = run_to_end(&mut command, namespace, COMMAND, &local.journal, deadline).await?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        let error = stderr.lines().find_map(|line| line.strip_prefix("error: "));
        let message = error.unwrap_or(stderr.trim()).replace(char::is_control, " ");
        match output.status.code() {
            Some(0) => Ok(SelfCheck::Passed),
            Some(VERIFICATION_FAILED) => Ok(SelfCheck::Failed(message)),
            _ => bail!("`{COMMAND}` on node {} ended with {}: {message}", self.id(), output.status),
        }
    }
}
