//! Drop guards that clean up after a test, also when it fails.

use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use stampede_chaos_host::undo::{ConfirmedCommands, heal};

/// A process that is killed when the guard is dropped.
pub struct Killed(Child);

impl Killed {
    pub fn spawn(command: &mut Command) -> Self {
        super::machine::share();
        Self(command.spawn().expect("the program starts"))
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
