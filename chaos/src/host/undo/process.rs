//! Process identity (pid and start time), so that a later process with the same pid is never
//! killed.

use std::io;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill as signal};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

use super::scan;
use crate::limits;

/// Interval between checks of whether the process has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub struct ProcessIdentity {
    pub pid: u32,
    /// Start time in ticks since boot (proc(5), field 22 of `stat`); `None` if the system does not
    /// report it.
    pub started: Option<u64>,
}

impl ProcessIdentity {
    /// # Errors
    /// There is no such process.
    pub fn of(pid: u32) -> io::Result<Self> {
        Ok(Self { pid, started: started(pid)? })
    }
}

fn started(pid: u32) -> io::Result<Option<u64>> {
    if !cfg!(target_os = "linux") {
        return Ok(None);
    }
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The second field is the program's name in parentheses. The name itself may contain
    // parentheses and spaces.
    let behind_name = stat.rfind(')').map_or("", |end| &stat[end + 1..]);
    Ok(behind_name.split_whitespace().nth(19).and_then(|ticks| ticks.parse().ok()))
}

/// Returns whether the same process still exists.
#[must_use]
pub fn is_alive(process: &ProcessIdentity) -> bool {
    match started(process.pid) {
        Ok(None) => pid_of(process).is_ok_and(|pid| signal(pid, None) != Err(Errno::ESRCH)),
        Ok(now) => now == process.started,
        // A process that cannot be inspected is assumed to exist. One that is exiting gives ESRCH.
        Err(error) => {
            error.kind() != io::ErrorKind::NotFound
                && error.raw_os_error() != Some(Errno::ESRCH as i32)
        }
    }
}

/// Returns whether the process exists and is not a zombie. A zombie counts as exited, because its
/// parent may never reap it.
pub(super) fn is_running(process: &ProcessIdentity) -> bool {
    is_alive(process) && !has_ended(process.pid)
}

fn pid_of(process: &ProcessIdentity) -> anyhow::Result<Pid> {
    Ok(Pid::from_raw(i32::try_from(process.pid).context("the process id exceeds 31 bits")?))
}

/// Classification of a running process.
#[derive(Debug, PartialEq, Eq)]
enum Ownership {
    /// It belongs to the run.
    Ours,
    /// It is exiting, and has released its memory and everything that could identify it.
    Exiting,
    /// It may belong to something else.
    Foreign,
}

impl Ownership {
    fn for_process(process: &ProcessIdentity, folder: &Path) -> Self {
        if process.started.is_some() && scan::belongs_to_run(folder, process.pid) {
            Self::Ours
        } else if scan::command_line(process.pid).is_empty() {
            Self::Exiting
        } else {
            Self::Foreign
        }
    }
}

/// Sends SIGKILL to a process of the run in `folder` and waits for it to exit. Returns whether it
/// was running.
///
/// # Errors
/// The process is still running after `deadline`, or may not belong to the run and was therefore
/// not killed.
pub(super) fn kill(
    process: &ProcessIdentity,
    folder: &Path,
    deadline: Duration,
) -> anyhow::Result<bool> {
    let begun = Instant::now();
    let mut was_there = false;
    while is_running(process) {
        was_there = true;
        let (why, timeout) = match Ownership::for_process(process, folder) {
            Ownership::Ours => {
                // The process may have exited just now.
                let _gone = signal(pid_of(process)?, Signal::SIGKILL);
                ("it is still running after SIGKILL", deadline)
            }
            Ownership::Exiting => ("it is stuck while exiting", limits::EXITING_TIMEOUT),
            Ownership::Foreign => ("it does not appear to belong to the run", deadline),
        };
        ensure!(begun.elapsed() < timeout, why);
        sleep(POLL_INTERVAL);
    }
    Ok(was_there)
}

/// Returns whether the process is a zombie whose last thread has exited. Until then its files are
/// open, and their file system is in use.
fn has_ended(pid: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let is_zombie =
        stat.rfind(')').is_some_and(|end| stat[end + 1..].trim_start().starts_with('Z'));
    is_zombie && std::fs::read_dir(format!("/proc/{pid}/task")).map_or(0, Iterator::count) <= 1
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::process::{Command, Stdio};

    use super::*;

    /// A program whose main thread exits, which hides its details in `/proc`, while another thread
    /// runs until its input ends.
    const ENDING: &str = "
        #include <pthread.h>
        #include <unistd.h>
        static void *rest(void *none) { char byte; while (read(0, &byte, 1) > 0) {} _exit(0); }
        int main(void) { pthread_t thread; pthread_create(&thread, 0, rest, 0); pthread_exit(0); }
    ";

    #[test]
    fn exiting_process_is_awaited_and_not_treated_as_foreign() {
        if !cfg!(target_os = "linux") {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("ending");
        // A C compiler is always available, because rustc links with it.
        let mut compiler = Command::new("cc");
        let mut compiler = compiler
            .args(["-x", "c", "-pthread", "-", "-o"])
            .arg(&program)
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        compiler.stdin.take().unwrap().write_all(ENDING.as_bytes()).unwrap();
        assert!(compiler.wait().unwrap().success());
        let mut child = Command::new(&program)
            .current_dir(folder.path())
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        let process = ProcessIdentity::of(child.id()).unwrap();
        while Ownership::for_process(&process, folder.path()) == Ownership::Ours {
            std::thread::yield_now();
        }
        assert!(is_running(&process), "its files are open");
        assert_eq!(Ownership::for_process(&process, folder.path()), Ownership::Exiting);
        drop(child.stdin.take());
        assert!(kill(&process, folder.path(), Duration::ZERO).is_ok());
        child.wait().unwrap();
    }

    #[test]
    fn zombie_is_not_running() {
        let mut child = Command::new("sleep").arg("600").spawn().unwrap();
        let process = ProcessIdentity::of(child.id()).unwrap();
        assert!(is_running(&process));
        child.kill().unwrap();
        while is_running(&process) {
            std::thread::yield_now();
        }
        assert_eq!(is_alive(&process), cfg!(target_os = "linux"), "its number is still its own");
        child.wait().unwrap();
    }

    #[test]
    fn identity_includes_start_time() {
        let me = ProcessIdentity::of(std::process::id()).unwrap();
        assert!(is_alive(&me));
        let Some(started) = me.started else { return };
        assert!(!is_alive(&ProcessIdentity { started: Some(started + 1), ..me }));
    }
}
