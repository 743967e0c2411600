//! Undo of the changes that a run makes to the machine. Each change is recorded in a journal, and
//! synced, before it is made.
//!
//! A run normally undoes its own changes. If the tool dies, its watchdog does so, and if both die,
//! `stampede-chaos heal` does. All three read the same journal. [`scan`] inspects the machine
//! instead, so it also finds changes that were never recorded.

pub(super) mod cgroup;
mod commands;
mod journal;
pub(super) mod mount;
mod namespace;
mod process;
mod scan;
mod wiped_disk;

use std::io;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::bail;
use serde::{Deserialize, Serialize};
use stampede_chaos_util::slowdown::Deadline;

use crate::{ioctl, limits};

pub use commands::{ConfirmedCommands, UndoCommand};
pub(crate) use journal::unreadable;
pub use journal::{Journal, has_journal, is_run_active, pending};
pub use process::{ProcessIdentity, is_alive};
pub(crate) use scan::mount_table;
pub use scan::{is_mounted, scan};
pub use wiped_disk::wipe;

/// Interval between attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// One undo step. The variants are in execution order, because:
///
/// - a process that writes to a frozen file system cannot be killed;
/// - a directory cannot be emptied while a process writes to it;
/// - a file system in use cannot be unmounted;
/// - a network namespace disappears only with its last process;
/// - a control group can be removed only when it is empty.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Undo {
    Thaw {
        at: PathBuf,
    },
    Kill(ProcessIdentity),
    /// Removes the remains of a wiped disk. A wipe cannot be reverted, so an interrupted one is
    /// completed.
    Discard {
        at: PathBuf,
    },
    Unmount {
        at: PathBuf,
    },
    /// Waits until the namespaces that have this interface are empty.
    Namespaces {
        link: String,
    },
    /// Removes a control group.
    Group {
        at: PathBuf,
    },
    /// Runs an undo command for an external node.
    Recall(UndoCommand),
}

impl Undo {
    /// Executes the step, and returns whether there was anything to undo. It touches only what
    /// belongs to the run in `folder`, because the journal is untrusted and `heal` may run as root.
    /// For a command, the caller must first check that it is among the [`ConfirmedCommands`].
    ///
    /// # Errors
    /// The change is still in place.
    pub fn execute(&self, folder: &Path) -> anyhow::Result<bool> {
        match self {
            Self::Kill(process) => process::kill(process, folder, limits::KILL_DEADLINE),
            Self::Discard { at } => wiped_disk::discard(folder, at),
            Self::Thaw { at } | Self::Unmount { at } if !is_mounted(at)? => Ok(false),
            Self::Thaw { at } | Self::Unmount { at } if !at.starts_with(folder) => {
                bail!("it is not in {}", folder.display())
            }
            Self::Thaw { at } => Ok(ioctl::thaw(at).map(|()| true)?),
            Self::Unmount { at } => mount::unmount(at),
            Self::Namespaces { link } => {
                namespace::wait_empty(link, limits::KILL_DEADLINE).map(|()| false)
            }
            Self::Group { at } => cgroup::remove_of(folder, at),
            Self::Recall(recall) => {
                recall.run()?;
                // The other steps can check whether they are still needed, but a command cannot.
                // Record it as done, so that it runs only once.
                journal::record_done(folder, self)?;
                Ok(true)
            }
        }
    }
}

impl std::fmt::Display for Undo {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Thaw { at } => write!(f, "the frozen file system {}", at.display()),
            Self::Kill(process) => write!(f, "process {}", process.pid),
            Self::Discard { at } => write!(f, "the remains of a lost disk, {}", at.display()),
            Self::Unmount { at } => write!(f, "the mount {}", at.display()),
            Self::Namespaces { link } => write!(f, "the network namespaces with {link}"),
            Self::Group { at } => write!(f, "the control group {}", at.display()),
            Self::Recall(recall) => write!(f, "{}", recall.what),
        }
    }
}

/// Returns the name for a run's resources that have no path in its folder. It has 15 characters,
/// the kernel's limit for an interface name.
#[must_use]
pub fn name_of(run: &Path) -> String {
    let digest = blake3::hash(run.as_os_str().as_encoded_bytes()).to_hex();
    format!("drill-{}", &digest[..9])
}

/// The result of a heal: the changes that were undone, and those that remain.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Healed {
    pub undone: Vec<String>,
    pub left: Vec<String>,
}

/// Undoes the remaining changes of the run in `folder`. It is idempotent.
///
/// Busy resources are retried, and only `confirmed` commands are run. If the tool was killed
/// mid-run, the heal finishes only after nothing new has appeared for `quiet`. Pass
/// [`limits::ORPHAN_WAIT`], unless the tool itself is the caller and has run no command.
///
/// # Errors
/// The journal exists but cannot be read, or the machine cannot be scanned.
pub fn heal(
    folder: &Path,
    quiet: Duration,
    confirmed: &ConfirmedCommands,
) -> anyhow::Result<Healed> {
    let folder = match folder.canonicalize() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Healed::default()),
        found => found?,
    };
    // Skip the quiet period if nothing is pending. Such a run has no process left that could make
    // new changes.
    let before = pending(&folder)?;
    let quiet = if before.is_empty() { Duration::ZERO } else { quiet };
    let has_recalls = before.iter().any(|undo| matches!(undo, Undo::Recall(_)));
    if has_recalls {
        // A fault's command may have outlived the tool. Let it finish, or the fault could take
        // effect after its undo.
        sleep(quiet);
    }
    let pause = if has_recalls { limits::UNDO_COMMAND_RETRY_INTERVAL } else { RETRY_INTERVAL };
    let end = Deadline::after(limits::HEAL_DEADLINE);
    let mut healed = heal_once(&folder, confirmed)?;
    let mut last_seen = Instant::now();
    while !end.has_passed() {
        if healed.left.is_empty() && last_seen.elapsed() >= quiet {
            break;
        }
        sleep(pause);
        let again = heal_once(&folder, confirmed)?;
        if again != Healed::default() {
            last_seen = Instant::now();
        }
        healed.undone.extend(again.undone);
        healed.left = again.left;
    }
    healed.left.extend(pending(&folder)?.iter().filter_map(|undo| confirmed.refusal(undo)));
    healed.left.extend(unreadable(&folder)?);
    Ok(healed)
}

fn heal_once(folder: &Path, confirmed: &ConfirmedCommands) -> anyhow::Result<Healed> {
    // The lock keeps a command from running twice when the tool and its watchdog heal at the same
    // time.
    let turn = std::fs::File::open(folder)?;
    turn.lock()?;
    let mut healed = Healed::default();
    let mut undos = pending(folder)?;
    // Include processes that the tool was killed too early to record.
    undos.extend(
        scan::processes_of(folder)?
            .into_iter()
            .filter_map(|pid| ProcessIdentity::of(pid).ok())
            .map(Undo::Kill),
    );
    // Unconfirmed commands are reported at the end.
    for undo in undos.into_iter().filter(|undo| confirmed.refusal(undo).is_none()) {
        match confirmed.execute(&undo, folder) {
            Ok(true) => healed.undone.push(undo.to_string()),
            Ok(false) => {}
            Err(error) => healed.left.push(format!("{undo}: {error:#}")),
        }
    }
    healed.left.extend(scan(folder)?);
    Ok(healed)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::process::{CommandExt, ExitStatusExt};
    use std::process::{Child, Command, Stdio};

    use super::*;

    fn sleep_in(folder: &Path) -> Child {
        Command::new("sleep").arg("600").current_dir(folder).stdin(Stdio::null()).spawn().unwrap()
    }

    #[test]
    fn run_name_is_unique_and_fits_an_interface_name() {
        let one = name_of(Path::new("/runs/one"));
        let other = name_of(Path::new("/runs/other"));
        assert!(one != other && one.len() <= 15 && other.len() <= 15, "{one} {other}");
    }

    #[test]
    fn heal_undoes_only_pending_steps() {
        let folder = tempfile::tempdir().unwrap();
        let journal = Journal::create(folder.path()).unwrap();
        let sleep = || sleep_in(folder.path());
        let mut left_behind = sleep();
        let mut not_ours = sleep();
        let undo = |child: &Child| Undo::Kill(ProcessIdentity::of(child.id()).unwrap());
        journal.will(&undo(&left_behind)).unwrap();
        journal.will(&undo(&not_ours)).unwrap();
        journal.done(&undo(&not_ours)).unwrap();
        let reaper = std::thread::spawn(move || left_behind.wait().unwrap());
        let healed = heal(folder.path(), Duration::ZERO, &ConfirmedCommands::default()).unwrap();
        assert!(!reaper.join().unwrap().success());
        assert_eq!((healed.undone.len(), healed.left.len()), (1, 0), "{healed:?}");
        assert!(not_ours.try_wait().unwrap().is_none(), "it was already undone");
        not_ours.kill().unwrap();
        not_ours.wait().unwrap();
    }

    #[test]
    fn process_with_reused_pid_is_not_killed() {
        let folder = tempfile::tempdir().unwrap();
        let journal = Journal::create(folder.path()).unwrap();
        let mut other = sleep_in(folder.path());
        let before = ProcessIdentity {
            started: ProcessIdentity::of(other.id()).unwrap().started.map(|ticks| ticks - 1),
            pid: other.id(),
        };
        journal.will(&Undo::Kill(before)).unwrap();
        heal(folder.path(), Duration::ZERO, &ConfirmedCommands::default()).unwrap();
        assert!(other.try_wait().unwrap().is_none());
        other.kill().unwrap();
        other.wait().unwrap();
    }

    #[test]
    fn journal_cannot_affect_resources_outside_the_run() {
        if !cfg!(target_os = "linux") {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        let elsewhere = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        let mut in_folder = sleep_in(&root);
        let mut other = sleep_in(elsewhere.path());
        let soon = Duration::from_millis(50);
        let error =
            process::kill(&ProcessIdentity::of(other.id()).unwrap(), &root, soon).unwrap_err();
        assert!(error.to_string().contains("does not appear to belong to the run"), "{error}");
        let ambiguous =
            ProcessIdentity { started: None, ..ProcessIdentity::of(in_folder.id()).unwrap() };
        assert!(
            process::kill(&ambiguous, &root, soon).is_ok_and(|was_there| !was_there),
            "another may have its number by now"
        );
        for undo in [Undo::Thaw { at: "/proc".into() }, Undo::Unmount { at: "/proc".into() }] {
            let error = undo.execute(&root).unwrap_err();
            assert!(error.to_string().contains("it is not in"), "{error}");
        }
        for child in [&mut in_folder, &mut other] {
            assert!(child.try_wait().unwrap().is_none());
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }

    /// The tool was killed after it started the processes, but before it recorded them.
    #[test]
    fn heal_kills_unrecorded_node_mount_and_member_command() {
        if !cfg!(target_os = "linux") {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        Journal::create(folder.path()).unwrap();
        let root = folder.path().canonicalize().unwrap();
        std::fs::write(root.join("node"), "read line\n").unwrap();
        std::fs::write(root.join("member"), "read line\n").unwrap();
        let shell = |name: &str, arguments: &[&OsStr], directory: &Path| {
            let mut command = Command::new("sh");
            command.arg0(name).args(arguments).current_dir(directory);
            command.stdin(Stdio::piped()).spawn().unwrap()
        };
        let node_file = root.join("nodes/node-1/node.toml");
        let mut children = [
            shell("mount", &["-c".as_ref(), "read line".as_ref(), root.as_ref()], Path::new("/")),
            shell("sh", &["node".as_ref(), node_file.as_ref()], &root),
            shell("sh", &["member".as_ref()], &root),
        ];
        // The arguments of a process appear in `/proc` only a moment after its start.
        while scan::processes_of(&root).unwrap().len() < children.len() {
            std::thread::yield_now();
        }
        let healed = heal(&root, Duration::ZERO, &ConfirmedCommands::default()).unwrap();
        assert_eq!((healed.undone.len(), healed.left.len()), (3, 0), "{healed:?}");
        for child in &mut children {
            assert_eq!(child.wait().unwrap().signal(), Some(9));
        }
    }

    #[test]
    fn steps_sort_in_execution_order() {
        let at = PathBuf::from("/run");
        let kill = Undo::Kill(ProcessIdentity { pid: 7, started: None });
        let unmount = Undo::Unmount { at: at.clone() };
        let namespaces = Undo::Namespaces { link: "drill".into() };
        let group = Undo::Group { at: at.clone() };
        let discard = Undo::Discard { at: at.clone() };
        let thaw = Undo::Thaw { at };
        let mut undos = [
            group.clone(),
            namespaces.clone(),
            unmount.clone(),
            discard.clone(),
            kill.clone(),
            thaw.clone(),
        ];
        undos.sort();
        assert_eq!(undos, [thaw, kill, discard, unmount, namespaces, group]);
    }
}
