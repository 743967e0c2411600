//! Watchdog process that undoes a run's changes if the tool dies.
//!
//! It runs in its own process group and reads a pipe from the tool. When the pipe closes, for any
//! reason, it executes the pending steps of the undo journal: it thaws, kills the nodes and
//! unmounts. A process that is not yet in the journal is found by the run folder in its command
//! line. A node also exits by itself, because its standard input closes with the tool.
//!
//! The tool announces each freeze over the pipe, and freezes only after the watchdog has
//! acknowledged it. The watchdog thaws the file system when the time is up, even while the tool is
//! alive: a process that writes to a frozen file system blocks and cannot be killed, and that
//! process could be the tool itself.
//!
//! The watchdog blocks SIGINT, SIGTERM and SIGHUP, and ends only when the pipe closes. It must
//! outlive the tool, and cancelling a job sends SIGTERM to all of the job's processes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sys::signal::{SigSet, Signal};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::undo::{self, ConfirmedCommands};
use crate::{ioctl, limits};

/// The command that [`run`] serves.
pub const COMMAND: &str = "watchdog";

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Request {
    WillFreeze { at: PathBuf, at_most_ms: u64 },
    Thawed { at: PathBuf },
}

/// The watchdog sends one of these at startup and in response to each request.
const DONE: u8 = b'+';
const FAILED: u8 = b'-';

/// The tool's ends of the pipes.
#[derive(Clone)]
pub struct Watchdog(Arc<Mutex<(ChildStdin, ChildStdout)>>);

impl Watchdog {
    /// Starts the watchdog, and returns once it is running with signals blocked. `cluster_file`
    /// describes an external cluster.
    ///
    /// # Errors
    /// The process cannot be started, or does not report that it is ready.
    pub fn start(tool: &Path, run_folder: &Path, cluster_file: Option<&Path>) -> io::Result<Self> {
        let mut child = Command::new(tool)
            .arg(COMMAND)
            .arg(run_folder)
            .args(cluster_file.iter().flat_map(|file| [Path::new("--cluster"), *file]))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            // A separate process group does not receive the Ctrl-C that ends the tool.
            .process_group(0)
            .spawn()?;
        let pipe = child.stdin.take().expect("stdin is piped");
        let mut answers = child.stdout.take().expect("stdout is piped");
        // This thread reaps the watchdog, which exits by itself when the pipe closes.
        std::thread::Builder::new().name("watchdog".into()).spawn(move || child.wait())?;
        read_ack(&mut answers)?;
        Ok(Self(Arc::new(Mutex::new((pipe, answers)))))
    }

    /// Asks the watchdog to thaw `at` after `at_most`, whatever happens. Call it before freezing.
    ///
    /// # Errors
    /// The watchdog has exited or cannot guard the mount, so it must not be frozen.
    pub(crate) fn will_freeze(&self, at: &Path, at_most: Duration) -> io::Result<()> {
        let at_most_ms = u64::try_from(at_most.as_millis()).unwrap_or(u64::MAX);
        self.request(&Request::WillFreeze { at: at.to_owned(), at_most_ms })
    }

    /// # Errors
    /// The watchdog is gone.
    pub(crate) fn thawed(&self, at: &Path) -> io::Result<()> {
        self.request(&Request::Thawed { at: at.to_owned() })
    }

    fn request(&self, request: &Request) -> io::Result<()> {
        let mut line = serde_json::to_string(request)?;
        line.push('\n');
        let mut pipes = self.0.lock();
        let (requests, answers) = &mut *pipes;
        requests.write_all(line.as_bytes())?;
        read_ack(answers)
    }
}

fn read_ack(answers: &mut impl Read) -> io::Result<()> {
    let mut answer = [0];
    answers.read_exact(&mut answer)?;
    if answer == [DONE] { Ok(()) } else { Err(io::Error::other("the watchdog reported a failure")) }
}

/// Entry point of the watchdog process. Reads requests until the pipe closes, and then heals the
/// run, including the `confirmed` commands.
///
/// # Errors
/// The run's undo journal cannot be read.
pub fn run(
    pipe: impl BufRead,
    mut answers: impl Write,
    run_folder: &Path,
    confirmed: &ConfirmedCommands,
) -> anyhow::Result<()> {
    // A write fails only if the tool has exited, and then the pipe is closed too.
    let mut answer = |answer| drop(answers.write_all(&[answer]).and_then(|()| answers.flush()));
    let ignored = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP]
        .into_iter()
        .collect::<SigSet>()
        .thread_block();
    answer(if ignored.is_ok() { DONE } else { FAILED });
    let mut frozen = BTreeMap::new();
    // An unreadable line also means that the tool has exited.
    for request in
        pipe.lines().map_while(Result::ok).map_while(|line| serde_json::from_str(&line).ok())
    {
        match request {
            Request::WillFreeze { at, at_most_ms } => {
                match ThawTimer::after(&at, Duration::from_millis(at_most_ms)) {
                    Ok(thaw) => {
                        drop(frozen.insert(at, thaw));
                        answer(DONE);
                    }
                    Err(_) => answer(FAILED),
                }
            }
            Request::Thawed { at } => {
                drop(frozen.remove(&at));
                answer(DONE);
            }
        }
    }
    // Close the handles that would keep the mounts busy.
    drop(frozen);
    undo::heal(run_folder, limits::ORPHAN_WAIT, confirmed).map(drop)
}

/// A timer that thaws a file system unless it is dropped first.
struct ThawTimer {
    /// Taken on drop.
    waits: Option<(Sender<()>, JoinHandle<()>)>,
}

impl ThawTimer {
    fn after(at: &Path, at_most: Duration) -> io::Result<Self> {
        let at = at.to_owned();
        // Keep the mount point open, so that the file system stays at this path until it is thawed.
        let mount = File::open(&at)?;
        let (dropped, waits) = channel();
        let thread = std::thread::Builder::new().name("thaw".into()).spawn(move || {
            // Thaw repeatedly, because a delayed tool may freeze the file system only after the
            // first timeout.
            while waits.recv_timeout(at_most) == Err(RecvTimeoutError::Timeout) {
                // The error cannot be reported here. The heal retries.
                let _failed = ioctl::thaw(&at);
            }
            drop(mount);
        })?;
        Ok(Self { waits: Some((dropped, thread)) })
    }
}

impl Drop for ThawTimer {
    fn drop(&mut self) {
        if let Some((dropped, thread)) = self.waits.take() {
            drop(dropped);
            // A panic was already reported on the thread itself.
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::undo::{Journal, ProcessIdentity, Undo};

    #[test]
    fn unguardable_freeze_is_reported_and_run_is_still_healed() {
        let folder = tempfile::tempdir().unwrap();
        let mut orphan =
            Command::new("sleep").arg("600").current_dir(folder.path()).spawn().unwrap();
        let journal = Journal::create(folder.path()).unwrap();
        journal.will(&Undo::Kill(ProcessIdentity::of(orphan.id()).unwrap())).unwrap();
        let word = Request::WillFreeze { at: folder.path().join("no-disk"), at_most_ms: 1 };
        let words = format!("{}\n", serde_json::to_string(&word).unwrap());
        let mut answers = Vec::new();
        let reaper = std::thread::spawn(move || orphan.wait().unwrap());
        run(words.as_bytes(), &mut answers, folder.path(), &ConfirmedCommands::default()).unwrap();
        assert_eq!(answers, [DONE, FAILED]);
        assert!(!reaper.join().unwrap().success(), "the run was healed");
        assert!(read_ack(&mut answers.as_slice()).is_ok() && read_ack(&mut &answers[1..]).is_err());
    }
}
