//! Control of an external node's process through the commands of a [`super::ClusterFile`].
//!
//! The node may run on another machine, in a container or under a supervisor, so the tool sees only
//! its responses. The undo command is journalled before a command starts. A failed command may
//! still have had its effect, so its undo command stays in the journal and runs at the end.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use parking_lot::Mutex;
use stampede_chaos_host::limits::COMMAND_DEADLINE;
use stampede_chaos_host::undo::{Journal, Undo, UndoCommand};
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use super::file::{ExternalNode, UndoableCommand};
use super::process_state::{Exit, ProcessState};
use super::{Node, fetch_status};
use crate::limits;

/// How often to check whether a killed node still responds.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Maximum length of the output that an error quotes. A refusal by Kubernetes is long, because it
/// lists every violated rule.
const QUOTED_CHARS_MAX: usize = 2_000;

/// Runs commands, possibly concurrently, and appends their output to one file in the run folder.
#[derive(Clone)]
pub(crate) struct Runner {
    output_path: PathBuf,
    journal: Journal,
}

/// Kills the process group of an abandoned command. Otherwise a child of the command could inject
/// the fault after the undo has run.
struct KillGroupOnDrop(Option<Pid>);

impl Drop for KillGroupOnDrop {
    fn drop(&mut self) {
        // An error means that every process of the group has already exited.
        let _gone = self.0.map(|group| killpg(group, Signal::SIGKILL));
    }
}

impl Runner {
    pub(crate) fn new(run_folder: &Path, journal: Journal) -> Self {
        Self { output_path: run_folder.join("commands.log"), journal }
    }

    /// Runs a command for at most [`COMMAND_DEADLINE`]. Processes that it leaves running
    /// may keep writing to the file.
    ///
    /// # Errors
    /// The command cannot be started, times out, or exits with a code other than 0.
    pub(crate) async fn run(&self, line: &[String]) -> anyhow::Result<()> {
        let shown = line.join(" ");
        let [program, arguments @ ..] = line else { bail!("the command is empty") };
        let printed = File::options()
            .create(true)
            .append(true)
            .open(&self.output_path)
            .context("opening commands.log")?;
        let start = usize::try_from(printed.metadata()?.len())?;
        let mut child = Command::new(program)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(printed.try_clone()?)
            .stderr(printed)
            // A separate process group does not receive the Ctrl-C that ends the tool.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("starting the command `{shown}`"))?;
        let mut unfinished =
            KillGroupOnDrop(child.id().and_then(|pid| i32::try_from(pid).ok()).map(Pid::from_raw));
        let ended = tokio::time::timeout(COMMAND_DEADLINE, child.wait()).await;
        if ended.is_ok() {
            unfinished.0 = None;
        }
        let limit_s = COMMAND_DEADLINE.as_secs();
        let log = self.output_path.display();
        let see = || format!("see {log}{}", self.last_line_after(start));
        let status = ended.with_context(|| {
            format!("the command `{shown}` did not finish within {limit_s} s: {}", see())
        })??;
        ensure!(status.success(), "the command `{shown}` failed with {status}: {}", see());
        Ok(())
    }

    /// Quotes the last line of the output file for an error message, because the file may be lost
    /// with the drill's pod. Commands run concurrently, so the line may come from another command
    /// of the same fault.
    fn last_line_after(&self, start: usize) -> String {
        let printed = std::fs::read(&self.output_path).unwrap_or_default();
        let printed = String::from_utf8_lossy(printed.get(start..).unwrap_or_default());
        let last = printed.lines().map(str::trim).rfind(|line| !line.is_empty());
        let quoted = |line: &str| {
            line.replace(char::is_control, " ").chars().take(QUOTED_CHARS_MAX).collect::<String>()
        };
        last.map_or_else(String::new, |line| format!(", which ends with: {}", quoted(line)))
    }

    /// # Errors
    /// As [`Self::run`], or the undo journal cannot be written.
    pub(crate) async fn run_with_undo(
        &self,
        line: &[String],
        undo: &UndoCommand,
    ) -> anyhow::Result<()> {
        self.mark_pending(undo)?;
        self.run(line).await
    }

    /// # Errors
    /// As [`Self::run`], or the undo journal cannot be written.
    pub(crate) async fn undo(&self, undo: &UndoCommand) -> anyhow::Result<()> {
        self.run(&undo.command).await?;
        self.mark_undone(undo)
    }

    pub(crate) fn mark_pending(&self, undo: &UndoCommand) -> anyhow::Result<()> {
        self.journal.will(&Undo::Recall(undo.clone())).context("writing the undo journal")
    }

    pub(crate) fn mark_undone(&self, undo: &UndoCommand) -> anyhow::Result<()> {
        self.journal.done(&Undo::Recall(undo.clone())).context("writing the undo journal")
    }
}

/// The commands of one node. A pair is missing only if the scenario does not need it.
pub struct Commands {
    pub(crate) runner: Runner,
    /// `kill`, and `start` to undo it.
    kill: Option<UndoableCommand>,
    /// `stop`, and `start` to undo it.
    stop: Option<UndoableCommand>,
    /// `pause`, and `resume` to undo it.
    pause: Option<UndoableCommand>,
    /// The node was paused and has not been resumed.
    is_paused: AtomicBool,
    /// When the last `kill` or `stop` began.
    terminated_at: Mutex<Instant>,
}

impl Commands {
    pub(crate) fn new(runner: Runner, node: &ExternalNode) -> Self {
        let ExternalNode { kill, stop, pause, .. } = node.clone();
        let terminated_at = Mutex::new(Instant::now());
        Self { runner, kill, stop, pause, is_paused: AtomicBool::new(false), terminated_at }
    }

    /// Runs `start`, and watches the node meanwhile, because it may respond long before the command
    /// returns.
    pub(crate) async fn start(&self, state: &ProcessState) -> anyhow::Result<()> {
        let (_, start) = self.kill.as_ref().context("the cluster file has no command for start")?;
        let mut command = std::pin::pin!(self.runner.undo(start));

        tokio::select! {
            result = &mut command => result.map(|()| state.expect_restart()),
            () = self.wait_for_new_process(state) => {
                state.expect_restart();
                command.await
            }
        }
    }

    /// Waits for a response from a process that started after the last `kill` or `stop`.
    async fn wait_for_new_process(&self, state: &ProcessState) {
        let begun = *self.terminated_at.lock();
        loop {
            match fetch_status(state.admin()).await {
                Some(status) if is_new_process(status.uptime_ms, begun) => return,
                _ => sleep(POLL_INTERVAL).await,
            }
        }
    }

    pub(crate) async fn kill(&self, state: &ProcessState) -> anyhow::Result<bool> {
        self.terminate(state, "kill", self.kill.as_ref()).await
    }

    /// The process counts as exited once the node stops responding, or a different process
    /// responds.
    async fn terminate(
        &self,
        state: &ProcessState,
        name: &str,
        command: Option<&UndoableCommand>,
    ) -> anyhow::Result<bool> {
        if !state.is_running() {
            return Ok(false);
        }
        let (line, start) =
            command.with_context(|| format!("the cluster file has no command for {name}"))?;
        state.expect_exit(true);
        let begun = Instant::now();
        *self.terminated_at.lock() = begun;
        self.runner.run_with_undo(line, start).await?;
        if self.swap_paused(false)
            && let Some((_, resume)) = &self.pause
        {
            // Ending the process also ends its pause, so `resume` must not run at the clean-up.
            self.runner.mark_undone(resume)?;
        }
        tokio::spawn(wait_for_exit(state.clone(), begun));
        Ok(true)
    }

    pub(crate) async fn pause(&self, state: &ProcessState) -> anyhow::Result<bool> {
        if !state.is_running() {
            return Ok(false);
        }
        let (pause, resume) =
            self.pause.as_ref().context("the cluster file has no command for pause")?;
        self.swap_paused(true);
        self.runner.run_with_undo(pause, resume).await?;
        Ok(true)
    }

    pub(crate) async fn resume(&self) -> anyhow::Result<()> {
        if self.swap_paused(false)
            && let Some((_, resume)) = &self.pause
        {
            self.runner.undo(resume).await?;
        }
        Ok(())
    }

    fn swap_paused(&self, is_paused: bool) -> bool {
        self.is_paused.swap(is_paused, Ordering::SeqCst)
    }
}

impl Node {
    /// Sends SIGTERM, or runs the `stop` command. Returns whether the node was running.
    pub async fn stop_gracefully(&self) -> anyhow::Result<bool> {
        match self.commands() {
            Some(commands) => {
                commands.terminate(self.state(), "stop", commands.stop.as_ref()).await
            }
            None => self.stop(),
        }
    }

    /// Waits until a supervisor, such as systemd, has brought back the node that the tool killed or
    /// stopped. That never happens to a local node.
    pub async fn wait_for_supervisor(&self) {
        match self.commands() {
            Some(commands) => commands.wait_for_new_process(self.state()).await,
            None => std::future::pending().await,
        }
    }
}

/// Whether a process with this uptime started after `begun`.
fn is_new_process(uptime_ms: u64, begun: Instant) -> bool {
    u128::from(uptime_ms) < begun.elapsed().as_millis()
}

/// Waits until the node stops responding or a newer process responds, and records the exit. A
/// process is newer if it started after `begun`, the start of the command.
async fn wait_for_exit(state: ProcessState, begun: Instant) {
    let mut missed_polls = 0;
    while missed_polls < limits::MISSED_POLLS_UNTIL_DOWN {
        let status = fetch_status(state.admin()).await;
        match status {
            Some(status) if is_new_process(status.uptime_ms, begun) => break,
            Some(_) => missed_polls = 0,
            None => missed_polls += 1,
        }
        sleep(POLL_INTERVAL).await;
    }
    state.record_exit(Exit::UNKNOWN, || ());
}

#[cfg(test)]
mod tests {
    use stampede_chaos_host::undo;

    use super::*;

    fn line(words: &[&str]) -> Vec<String> {
        words.iter().map(|word| (*word).to_owned()).collect()
    }

    #[tokio::test]
    async fn undo_is_journalled_first_and_survives_failed_command() {
        let folder = tempfile::tempdir().unwrap();
        let runner = Runner::new(folder.path(), Journal::create(folder.path()).unwrap());
        let undo = UndoCommand { what: "the kill of node 1".into(), command: line(&["true"]) };
        let error = runner
            .run_with_undo(&line(&["sh", "-c", "echo half; exit 3"]), &undo)
            .await
            .unwrap_err();
        assert!(
            error.to_string().contains("exit status: 3")
                && error.to_string().ends_with("commands.log, which ends with: half"),
            "{error}"
        );
        assert_eq!(std::fs::read_to_string(&runner.output_path).unwrap(), "half\n");
        assert_eq!(undo::pending(folder.path()).unwrap().len(), 1, "it may have had its effect");
        runner.undo(&undo).await.unwrap();
        assert!(undo::pending(folder.path()).unwrap().is_empty());
    }

    #[tokio::test]
    async fn command_returns_despite_background_process() {
        let folder = tempfile::tempdir().unwrap();
        let runner = Runner::new(folder.path(), Journal::create(folder.path()).unwrap());
        let pid = folder.path().join("pid");
        let script = format!("sleep 600 & echo $! > {}", pid.display());
        runner.run(&line(&["sh", "-c", &script])).await.unwrap();
        let left = std::fs::read_to_string(&pid).unwrap().trim().parse().unwrap();
        nix::sys::signal::kill(Pid::from_raw(left), Signal::SIGKILL).unwrap();
    }
}
