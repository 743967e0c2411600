//! Blocking waits for a condition or a future.

use std::time::{Duration, Instant};

/// Timeout for a condition, long enough for a busy machine.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(90);
const POLL_MIN: Duration = Duration::from_millis(20);
const POLL_MAX: Duration = Duration::from_millis(250);

pub fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !condition() {
        assert!(begun.elapsed() < WAIT_TIMEOUT, "not within {WAIT_TIMEOUT:?}: {what}");
        // Most conditions start a process, so a long wait polls less often.
        std::thread::sleep((begun.elapsed() / 10).clamp(POLL_MIN, POLL_MAX));
    }
}

/// Waits until `look` finds a value, and returns it.
pub fn until_some<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let mut found = None;
    until(what, || {
        found = look();
        found.is_some()
    });
    found.unwrap()
}

/// Runs a future on a new runtime, whose tasks end with it.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(future)
}
