//! Undo commands for faults on external nodes, which the tool did not start.
//!
//! The journal names the commands, but that alone never authorises one: the journal may come from
//! another person's run, and `heal` may run as root. A command runs only if a cluster file named by
//! the caller produces exactly the same command line. The tool and its watchdog use the run's
//! cluster file, and `heal` uses the file given with `--cluster`. The command line that undoes a
//! drain starts no program. Instead, the tool calls the node with the cluster file's credentials.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};

use super::{Undo, journal};
use crate::limits;

/// Interval between checks of whether the command has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub struct UndoCommand {
    /// Description for messages, such as "the pause of node 2".
    pub what: String,
    pub command: Vec<String>,
}

/// Command lines that the caller of `heal` has authorised through a cluster file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfirmedCommands(BTreeMap<Vec<String>, Option<Call>>);

type CallFn = dyn Fn() -> anyhow::Result<()> + Send + Sync;

/// A function that runs in place of a command line. The command line identifies the function, so
/// all values of this type compare equal.
#[derive(Clone)]
struct Call(Arc<AssertUnwindSafe<Box<CallFn>>>);

impl PartialEq for Call {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Call {}

impl std::fmt::Debug for Call {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Call")
    }
}

impl ConfirmedCommands {
    /// Authorises `line`, which stands for `call` and not for a program.
    pub fn add_call(&mut self, line: Vec<String>, call: Box<CallFn>) {
        self.0.insert(line, Some(Call(Arc::new(AssertUnwindSafe(call)))));
    }

    /// As [`Undo::execute`], but runs the registered function if the step's command line has one.
    pub(super) fn execute(&self, undo: &Undo, folder: &Path) -> anyhow::Result<bool> {
        let Undo::Recall(recall) = undo else { return undo.execute(folder) };
        let Some(Some(Call(call))) = self.0.get(&recall.command) else {
            return undo.execute(folder);
        };
        call.0()?;
        journal::record_done(folder, undo).map(|()| true)
    }

    /// Returns why `undo` is not authorised, or `None` if it is.
    pub(super) fn refusal(&self, undo: &Undo) -> Option<String> {
        let Undo::Recall(UndoCommand { what, command }) = undo else { return None };
        let line = command.join(" ");
        (!self.0.contains_key(command)).then(|| {
            format!(
                "{what}: `{line}` is run only if `heal --cluster FILE` names the unchanged \
                 cluster file that it came from"
            )
        })
    }
}

impl FromIterator<Vec<String>> for ConfirmedCommands {
    fn from_iter<I: IntoIterator<Item = Vec<String>>>(lines: I) -> Self {
        Self(lines.into_iter().map(|line| (line, None)).collect())
    }
}

impl UndoCommand {
    /// # Errors
    /// The command cannot be started, fails or times out.
    pub(super) fn run(&self) -> anyhow::Result<()> {
        let line = self.command.join(" ");
        let [program, arguments @ ..] = &self.command[..] else { bail!("the command is empty") };
        let mut command = Command::new(program);
        command
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0);
        let mut child =
            command.spawn().with_context(|| format!("starting the command `{line}`"))?;
        let end = Instant::now() + limits::COMMAND_DEADLINE;
        loop {
            if let Some(status) = child.try_wait()? {
                ensure!(status.success(), "the command `{line}` failed with {status}");
                return Ok(());
            }
            if Instant::now() >= end {
                // The command may have exited just now.
                let _ended = child.kill();
                child.wait()?;
                bail!(
                    "the command `{line}` did not finish within {} s",
                    limits::COMMAND_DEADLINE.as_secs()
                );
            }
            sleep(POLL_INTERVAL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::undo::{Journal, heal};

    #[test]
    fn journal_command_runs_once_and_only_if_confirmed() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        let journal = Journal::create(root).unwrap();
        let recall = |name: &str| {
            let command = ["sh", "-c", &format!("echo >> {}", root.join(name).display())]
                .map(str::to_owned)
                .to_vec();
            UndoCommand { what: format!("the pause of node {name}"), command }
        };
        let known = recall("1");
        let strange = recall("2");
        journal.will(&Undo::Recall(known.clone())).unwrap();
        journal.will(&Undo::Recall(strange.clone())).unwrap();
        let confirmed = ConfirmedCommands::from_iter([known.command.clone()]);
        let healed = heal(root, Duration::ZERO, &confirmed).unwrap();
        assert_eq!(healed.undone, ["the pause of node 1"]);
        assert!(
            healed.left.len() == 1
                && healed.left[0].contains("only if `heal --cluster FILE` names"),
            "{healed:?}"
        );
        let confirmed = ConfirmedCommands::from_iter([known.command, strange.command]);
        let healed = heal(root, Duration::ZERO, &confirmed).unwrap();
        assert_eq!(
            (healed.undone, healed.left),
            (vec!["the pause of node 2".to_owned()], Vec::new())
        );
        let times = |name: &str| std::fs::read_to_string(root.join(name)).unwrap().lines().count();
        assert_eq!((times("1"), times("2")), (1, 1));
    }
}
