//! One lock for all tests of this binary, which run as threads of one process.
//!
//! A test takes it once, in its first line. It does not protect against other processes, so a test
//! runner that starts a process for each test has to serialise them itself.

use std::sync::{PoisonError, RwLock};

static MACHINE: RwLock<()> = RwLock::new(());

/// Lets the test run at the same time as others that hold this guard.
#[must_use]
pub fn shared() -> impl Sized {
    MACHINE.read().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the test alone. A test needs this if it
/// - loads the machine enough to disturb another cluster;
/// - inspects the descriptors of this process, or the mounts of the machine;
/// - opens a file on a disk that must then be unmounted: a process that another test starts holds
///   a copy of the descriptor until its `exec`.
#[must_use]
pub fn exclusive() -> impl Sized {
    MACHINE.write().unwrap_or_else(PoisonError::into_inner)
}
