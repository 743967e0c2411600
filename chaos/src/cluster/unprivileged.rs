//! Start of a node without the capabilities that let root ignore the modes of files.

use std::ffi::OsStr;

use anyhow::{Context, ensure};
use tokio::process::Command;

use super::Node;

const DROPPED: &str = "-dac_override,-dac_read_search";

impl Node {
    /// Starts the node so that it is subject to file permissions. Its exit is expected.
    ///
    /// # Errors
    /// As [`Node::start`], or such a process cannot read the node's program or configuration.
    pub async fn start_unprivileged(&self) -> anyhow::Result<()> {
        ensure!(!self.is_running(), "node {} is already running", self.id());
        let local = self.local()?;
        let usual = local.command();
        let program = usual.as_std().get_program();

        // First check that an unprivileged process can read the program and the configuration.
        // Otherwise the node would be blamed for the permissions of the user's folders.
        let mut probe = unprivileged(OsStr::new("head"));
        probe.args(["-c", "1"]).arg(program).arg(&local.files.config);
        let probed = probe.output().await.context("starting setpriv: install util-linux")?;
        ensure!(
            probed.status.success(),
            "a node without root's privileges cannot start ({}): move its program and the run's \
             folder out of other users' private folders",
            String::from_utf8_lossy(&probed.stderr).trim()
        );

        let mut command = unprivileged(program);
        for (name, value) in usual.as_std().get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        local.launch_expecting_exit(command, self.state(), &[], &[])
    }
}

/// `setpriv` replaces itself with the program, so the process id stays the same.
fn unprivileged(program: &OsStr) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--bounding-set", DROPPED, "--inh-caps", DROPPED, "--"]).arg(program);
    command
}
