//! Drop guards that clean up after a test, also when it fails.

use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use stampede_chaos_host::undo::{ConfirmedCommands, heal};

use super::{machine, until, watchdog_of};

/// A process that is killed when the guard is dropped.
pub struct Killed(Child);

impl Killed {
    pub fn spawn(command: &mut Command) -> Self {
        machine::share();
        Self(command.spawn().expect("the program starts"))
    }

    pub fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.0.id() as i32), signal).unwrap();
    }

    pub fn exit_code_after(&mut self, signal: Signal) -> Option<i32> {
        self.signal(signal);
        self.0.wait().unwrap().code()
    }

    /// Kills the tool, and waits for the watchdog of its `run`, which first waits for orphans.
    pub fn kill_and_await_watchdog(&mut self, run: &Path) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
        until("the watchdog is done", || watchdog_of(run).is_none());
    }
}

impl Deref for Killed {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for Killed {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for Killed {
    fn drop(&mut self) {
        // Both fail if it has ended and was waited for.
        let _ended = self.0.kill();
        let _reaped = self.0.wait();
    }
}

/// Undoes what the run in this folder did to the machine. Drop it before the folder.
pub struct HealedAtTheEnd(pub PathBuf);

impl Drop for HealedAtTheEnd {
    fn drop(&mut self) {
        let _is_for_people_to_see = heal(&self.0, Duration::ZERO, &ConfirmedCommands::default());
    }
}
