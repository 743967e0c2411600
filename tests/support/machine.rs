//! Readers-writer lock on the machine, for `cargo test`, whose tests are threads of one process.
//!
//! A test holds the lock until its thread ends. Under cargo-nextest each test is a process, so the
//! lock has no effect, and `.config/nextest.toml` keeps the same tests apart.

use std::any::Any;
use std::cell::RefCell;
use std::sync::{PoisonError, RwLock};

static MACHINE: RwLock<()> = RwLock::new(());

thread_local! {
    /// The read or write guard of this thread's test.
    static GUARD: RefCell<Option<Box<dyn Any>>> = const { RefCell::new(None) };
}

/// Waits until no other test has reserved the machine. The helpers that start processes call this.
pub fn share() {
    // A test's thread is named after its path. A thread that it spawns must not wait for the test.
    let is_test = std::thread::current().name().is_some_and(|name| name.contains("::"));
    if is_test && GUARD.with_borrow(Option::is_none) {
        let guard = MACHINE.read().unwrap_or_else(PoisonError::into_inner);
        GUARD.set(Some(Box::new(guard)));
    }
}

/// Waits until this test has the machine to itself.
pub fn reserve() {
    assert!(GUARD.with_borrow(Option::is_none), "a test reserves the machine as its first step");

    let guard = MACHINE.write().unwrap_or_else(PoisonError::into_inner);
    GUARD.set(Some(Box::new(guard)));
}
