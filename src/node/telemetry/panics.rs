//! Panic hook: logs each panic as a defect, and keeps it for the node's exit message.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::time::Instant;

use parking_lot::Mutex;
use stampede_base::escape::escape;

use super::{flush, write};
use crate::limits::PANIC_CASCADE_WINDOW;

static LAST_PANIC: Mutex<Option<(Instant, String)>> = Mutex::new(None);

/// Sends panic messages through the queue. The default hook would block on an unread log, and a
/// thread that never finishes panicking hides the failure.
pub fn queue_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let text = format!("thread '{}' {panic}", thread.name().unwrap_or("unnamed"));
        let reason = escape(&text.replace('\n', " ")).to_string();
        remember(&reason);
        tracing::error!(event = "defect", reason, "defect in stampede: report this as a bug");

        let backtrace = Backtrace::capture();
        let frames = if backtrace.status() == BacktraceStatus::Captured {
            backtrace.to_string()
        } else {
            String::new()
        };
        write(format!("{text}\n{frames}").as_bytes());
        flush();
    }));
}

fn remember(panic: &str) {
    let mut last = LAST_PANIC.lock();
    if last.as_ref().is_none_or(|(at, _)| at.elapsed() > PANIC_CASCADE_WINDOW) {
        *last = Some((Instant::now(), panic.to_owned()));
    }
}

/// Returns the thread, place and message of the last panic that did not follow from another.
#[must_use]
pub fn last_panic() -> Option<String> {
    LAST_PANIC.lock().as_ref().map(|(_, panic)| panic.clone())
}
