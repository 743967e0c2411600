//! Control of a node that runs as a child process. The process is killed when its owner is dropped.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use stampede_chaos_history::RunFolder;
use stampede_chaos_host::disk::Disk;
use stampede_chaos_host::resources::ControlGroup;
use stampede_chaos_host::undo::{Journal, ProcessIdentity, Undo};
use stampede_chaos_network::Namespace;
use stampede_chaos_util::slowdown;
use tokio::process::{Child, Command};
use tokio::runtime::Handle;

use super::ports::Hold;
use super::process_state::{Exit, ProcessState};
use super::{Binaries, config};
use crate::limits;

/// A node's files and its metrics address.
pub(crate) struct Files {
    /// The working directory, which also holds the node's output.
    pub directory: PathBuf,
    pub config: PathBuf,
    pub data: PathBuf,
    /// The address at which the node serves its metrics.
    pub metrics: String,
    /// The `--tls-dir` of commands that call the node, if the cluster has TLS.
    pub(crate) admin_tls_dir: Option<PathBuf>,
}

/// Resources that the tool created for this node, if the scenario needs them.
pub(crate) struct NodeResources {
    pub(crate) disk: Option<Disk>,
    /// The network namespace, if the node is not in the host's network.
    pub(crate) namespace: Option<Namespace>,
    /// The control group that limits its resources.
    pub(crate) group: Option<ControlGroup>,
}

pub struct LocalProcess {
    pub(crate) binaries: Binaries,
    pub(crate) files: Files,
    pub(crate) resources: NodeResources,
    pub(crate) journal: Journal,
    /// The node's next start uses the old program of an upgrade.
    pub(crate) has_previous_program: AtomicBool,
    pub(crate) ports: Hold,
}

impl LocalProcess {
    /// The path of the node's standard error.
    pub(crate) fn stderr_path(&self) -> PathBuf {
        self.files.directory.join("stderr.log")
    }

    /// The node's program and its environment, without arguments.
    pub(crate) fn command(&self) -> Command {
        if self.has_previous_program.load(Ordering::Relaxed) {
            self.binaries.previous_command()
        } else {
            self.binaries.node_command()
        }
    }

    pub(crate) fn start(
        &self,
        state: &ProcessState,
        environment: &[(&str, &str)],
        arguments: &[&str],
    ) -> anyhow::Result<()> {
        tokio::spawn(self.launch(self.command(), state, environment, arguments)?);
        Ok(())
    }

    /// Starts a process that is expected to exit, possibly at once.
    pub(crate) fn launch_expecting_exit(
        &self,
        command: Command,
        state: &ProcessState,
        environment: &[(&str, &str)],
        arguments: &[&str],
    ) -> anyhow::Result<()> {
        let ends = self.launch(command, state, environment, arguments)?;
        state.expect_exit(true);
        tokio::spawn(ends);
        Ok(())
    }

    /// Spawns the process, and returns a future that waits for its exit.
    fn launch(
        &self,
        mut command: Command,
        state: &ProcessState,
        environment: &[(&str, &str)],
        arguments: &[&str],
    ) -> anyhow::Result<impl Future<Output = ()> + use<>> {
        let shutdown_timeout = slowdown::scaled(limits::SHUTDOWN_TIMEOUT);
        command
            .envs(environment.iter().copied())
            // With `--exit-with-stdin`, the node stops when the tool dies, even if the watchdog
            // does not know its process id yet.
            .args(["node", "--exit-with-stdin", "--config"])
            .arg(&self.files.config)
            .args(shutdown_arguments(&self.files.config, shutdown_timeout))
            .args(arguments)
            // Any stray files that the node writes then end up in the run folder.
            .current_dir(&self.files.directory)
            .stdin(Stdio::piped())
            .stdout(append_to(&self.files.directory.join("stdout.log"))?)
            .stderr(append_to(&self.stderr_path())?)
            .process_group(0)
            .kill_on_drop(true);
        let output = Output::from_now(self.stderr_path());
        self.ports.release();
        let child = spawn(&mut command, self.resources.namespace.as_ref())
            .with_context(|| format!("starting {}", self.binaries.node.display()))?;
        let pid = child.id().context("the process exited during start-up")?;
        let undo =
            Undo::Kill(ProcessIdentity::of(pid).context("the process exited during start-up")?);
        self.journal.will(&undo).context("writing the undo journal")?;
        if let Some(group) = &self.resources.group {
            group.take_in(pid)?;
        }
        state.record_start(pid)?;
        // After the node exits, the tool holds its ports until the next start. That is not needed
        // in the node's own namespace, where no other program can take them.
        let config = self.resources.namespace.is_none().then(|| self.files.config.clone());
        let ports = self.ports.clone();
        let exit_state = state.clone();
        Ok(wait_for_exit(child, state.clone(), self.journal.clone(), undo, move || {
            let addresses = config.and_then(|path| config::listen_addresses(&path, "listen").ok());
            ports.take(addresses.unwrap_or_default());
            exit_state.set_fatal_message(output.fatal_message());
        }))
    }
}

/// The arguments that raise a node's shutdown timeout above the default. There are none if the
/// scenario sets the timeout itself.
fn shutdown_arguments(config: &Path, timeout: Duration) -> Vec<String> {
    // The node itself reports a missing or invalid file.
    let settings = config::read(config).unwrap_or_default();
    let configured = settings.get("node").and_then(|node| node.get("shutdown_timeout"));
    if configured.is_some() || timeout <= limits::SHUTDOWN_TIMEOUT {
        return Vec::new();
    }
    let timeout_s = timeout.min(limits::SHUTDOWN_TIMEOUT_MAX).as_secs();
    vec!["--set".to_owned(), format!("node.shutdown_timeout={timeout_s}s")]
}

/// Reads at most the last `bytes_max` bytes of a file, and none before `from_byte`.
pub(crate) fn read_tail(path: &Path, bytes_max: u64, from_byte: u64) -> anyhow::Result<String> {
    let mut file = File::open(path).with_context(|| format!("opening {}", path.display()))?;
    let start = file.metadata()?.len().saturating_sub(bytes_max).max(from_byte);
    let mut tail = Vec::new();
    file.seek(SeekFrom::Start(start))?;
    file.read_to_end(&mut tail)?;
    Ok(String::from_utf8_lossy(&tail).into_owned())
}

/// The part of a standard error file that one process wrote.
pub(crate) struct Output {
    path: PathBuf,
    from_byte: u64,
}

impl Output {
    const TAIL_BYTES: u64 = 16 << 10;

    pub(crate) fn from_now(path: PathBuf) -> Self {
        Self { from_byte: std::fs::metadata(&path).map_or(0, |file| file.len()), path }
    }

    /// The last error or panic that the process printed, as one line.
    pub(crate) fn fatal_message(&self) -> Option<String> {
        let tail = read_tail(&self.path, Self::TAIL_BYTES, self.from_byte).ok()?;
        let lines: Vec<&str> = tail.lines().collect();
        let is_fatal = |line: &&str| {
            line.starts_with("error: ")
                || ["panicked", "error while loading"].iter().any(|it| line.contains(it))
        };
        // The line after an error has advice, and the line after a panic has the panic's message.
        let last_fatal = lines.iter().rposition(is_fatal)?;
        let message = lines[last_fatal..].iter().take(2).map(|line| line.trim());
        Some(message.collect::<Vec<_>>().join("; ").replace(char::is_control, " "))
    }
}

/// Sends a signal that is expected to terminate the process.
///
/// # Errors
/// As [`send_signal`].
pub(crate) fn terminate(state: &ProcessState, signal: Signal) -> anyhow::Result<()> {
    let was_expected = state.expect_exit(true);
    let sent = send_signal(state, signal);
    if sent.is_err() {
        state.expect_exit(was_expected);
    }
    sent
}

/// # Errors
/// The process is not running.
pub(crate) fn send_signal(state: &ProcessState, signal: Signal) -> anyhow::Result<()> {
    let pid = state.pid().with_context(|| format!("node {} is not running", state.node()))?;
    let pid = Pid::from_raw(i32::try_from(pid).context("the process id exceeds 31 bits")?);
    nix::sys::signal::kill(pid, signal)
        .with_context(|| format!("sending {signal} to node {}", state.node()))
}

pub(crate) fn spawn(command: &mut Command, namespace: Option<&Namespace>) -> io::Result<Child> {
    let Some(namespace) = namespace else { return command.spawn() };
    let runtime = Handle::current();
    namespace.within(|| {
        let _runtime_context = runtime.enter();
        command.spawn()
    })?
}

pub(crate) fn append_to(path: &Path) -> anyhow::Result<Stdio> {
    let file = File::options()
        .create(true)
        .append(true)
        .open(path)
        .with_context(|| format!("opening {}", path.display()))?;
    Ok(file.into())
}

/// Owns the process: when this task is dropped, the process is killed.
async fn wait_for_exit(
    mut child: Child,
    state: ProcessState,
    journal: Journal,
    undo: Undo,
    on_exit: impl FnOnce(),
) {
    // `wait` would close standard input, which stops the node.
    let lifeline = child.stdin.take();
    let status = child.wait().await.ok();
    state.mark_gone();
    on_exit();
    drop(lifeline);
    let exit = Exit {
        code: status.and_then(|status| status.code()),
        signal: status.as_ref().and_then(ExitStatus::signal),
    };
    // If the journal write fails, `heal` only tries to kill a process that is already gone.
    state.record_exit(exit, || drop(journal.done(&undo)));
}

/// Removes the data directories and backups of a run's nodes; their configuration and logs stay.
///
/// # Errors
/// A directory cannot be read or removed.
pub fn remove_data(folder: &RunFolder) -> io::Result<()> {
    for entry in std::fs::read_dir(folder.nodes())? {
        let directory = entry?.path();
        for data in [config::DATA_DIRECTORY, config::SURVIVOR, config::TARGET]
            .map(|name| directory.join(name))
        {
            if data.is_dir() {
                std::fs::remove_dir_all(data)?;
            }
        }
        let image = directory.join(Disk::IMAGE);
        if image.is_file() {
            std::fs::remove_file(image)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shutdown_timeout_is_stretched_within_its_bound_unless_the_scenario_sets_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("node.toml");
        let arguments = |factor: u32| shutdown_arguments(&path, limits::SHUTDOWN_TIMEOUT * factor);
        std::fs::write(&path, "node.id = 1").unwrap();
        assert!(arguments(1).is_empty());
        assert_eq!(arguments(2), ["--set", "node.shutdown_timeout=20s"]);
        assert_eq!(arguments(8), ["--set", "node.shutdown_timeout=24s"]);
        std::fs::write(&path, "node.shutdown_timeout = '1s'").unwrap();
        assert!(arguments(2).is_empty());
    }

    #[test]
    fn fatal_message_is_that_of_the_last_process() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("stderr.log");
        let earlier = "error: old\n next: none\n";
        std::fs::write(&path, earlier).unwrap();
        let output = Output::from_now(path.clone());
        assert_eq!(output.fatal_message(), None);
        std::fs::write(
            &path,
            format!("{earlier}INFO started\nerror: port 7 is in use\n next: free it\x1b\n"),
        )
        .unwrap();
        assert_eq!(output.fatal_message().unwrap(), "error: port 7 is in use; next: free it ");
    }
}
