//! Bounded queue between the threads that log and the one thread that writes to standard error.
//!
//! Writing to a pipe blocks if nothing reads the pipe, so only the writer thread may write. A full
//! queue drops its oldest lines, because the newest lines explain an exit. `tracing-appender` does
//! not fit: it drops the newest lines, and reports a stuck writer on standard output, which is
//! often the same pipe.

use std::collections::VecDeque;
use std::io::Write;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use stampede_base::metrics::Counter;

use crate::limits::LOG_QUEUE_BYTES_MAX;

#[derive(Debug)]
pub(super) struct LineQueue {
    state: Mutex<State>,
    has_lines: Condvar,
    is_written: Condvar,
    pub(super) dropped: Counter,
}

#[derive(Debug)]
struct State {
    lines: VecDeque<Box<[u8]>>,
    bytes: usize,
    /// The writer has taken a line and not finished with it.
    is_writing: bool,
    /// Lines dropped from the queue that the log does not mention yet.
    unreported: u64,
}

impl LineQueue {
    pub(super) fn new() -> Self {
        let state = State { lines: VecDeque::new(), bytes: 0, is_writing: false, unreported: 0 };
        Self {
            state: Mutex::new(state),
            has_lines: Condvar::new(),
            is_written: Condvar::new(),
            dropped: Counter::default(),
        }
    }

    /// Never waits for the writer.
    pub(super) fn push(&self, line: &[u8]) {
        let mut state = self.state.lock();
        while state.bytes + line.len() > LOG_QUEUE_BYTES_MAX {
            let Some(oldest) = state.lines.pop_front() else { break };
            state.bytes -= oldest.len();
            state.unreported += 1;
            self.dropped.add(1);
        }
        state.bytes += line.len();
        state.lines.push_back(line.into());
        self.has_lines.notify_one();
    }

    /// Waits until every line is written. Returns false if that takes longer than `within`.
    pub(super) fn flush(&self, within: Duration) -> bool {
        let is_busy = |state: &mut State| state.is_writing || !state.lines.is_empty();
        !self.is_written.wait_while_for(&mut self.state.lock(), is_busy, within).timed_out()
    }

    /// Waits for a line and writes it. Returns the number of dropped lines to report, which is 0
    /// until the writer has caught up.
    pub(super) fn write_next(&self, to: &mut impl Write) -> u64 {
        let mut state = self.state.lock();
        let line = loop {
            match state.lines.pop_front() {
                Some(line) => break line,
                None => self.has_lines.wait(&mut state),
            }
        };
        state.bytes -= line.len();
        state.is_writing = true;
        drop(state);
        if to.write_all(&line).is_err() {
            self.dropped.add(1);
        }
        let mut state = self.state.lock();
        state.is_writing = false;
        if !state.lines.is_empty() {
            return 0;
        }
        self.is_written.notify_all();
        std::mem::take(&mut state.unreported)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_queue_keeps_the_newest_lines_and_reports_the_rest_once() {
        let queue = LineQueue::new();
        let mut written = Vec::new();
        let line = |byte| vec![byte; LOG_QUEUE_BYTES_MAX / 2];
        (1..=5).for_each(|byte| queue.push(&line(byte)));
        assert!(!queue.flush(Duration::from_millis(1)), "nothing reads");
        assert_eq!([queue.write_next(&mut written), queue.write_next(&mut written)], [0, 3]);
        assert!(written == [line(4), line(5)].concat());
        assert!(queue.flush(Duration::ZERO));
        assert_eq!(queue.dropped.get(), 3);
    }

    #[test]
    fn failed_write_is_counted_but_not_reported_to_the_same_log() {
        let queue = LineQueue::new();
        queue.push(b"line\n");
        let mut full: &mut [u8] = &mut [];
        assert_eq!(queue.write_next(&mut full), 0);
        assert_eq!(queue.dropped.get(), 1);
    }
}
