//! Progress of long work, on standard error: a bar on a terminal, and otherwise periodic lines.
//!
//! Work that ends within [`PROGRESS_DELAY`] shows nothing. A thread does the reporting, so work
//! that blocks or cannot be counted is shown too. Finish a progress before you print a result or
//! ask a question. Dropping it finishes it.

use std::io::{self, IsTerminal as _, Read};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use indicatif::{HumanBytes, HumanCount, ProgressBar, ProgressDrawTarget, ProgressStyle};
use parking_lot::Mutex;
use stampede_client::note;

use crate::limits::{PROGRESS_DELAY, PROGRESS_LINE_INTERVAL, PROGRESS_REDRAW_INTERVAL};

pub(crate) struct Progress {
    /// Holds the count. It is hidden until the reporter shows it.
    bar: ProgressBar,
    /// The reporting thread, which ends when the sender is dropped.
    reporter: Mutex<Option<(Sender<()>, JoinHandle<()>)>>,
}

/// What a progress counts.
#[derive(Clone, Copy)]
enum Unit {
    /// Things with this plural noun.
    Items(&'static str),
    Bytes,
    Nothing,
}

impl Progress {
    pub(crate) fn for_items(what: &'static str, noun: &'static str, total: u64) -> Self {
        Self::start(what, Unit::Items(noun), Some(total))
    }

    pub(crate) fn for_unknown_total(what: &'static str, noun: &'static str) -> Self {
        Self::start(what, Unit::Items(noun), None)
    }

    pub(crate) fn for_entries(what: &'static str, entries: u64) -> Self {
        Self::for_items(what, "entries", entries)
    }

    /// A size of 0 counts as unknown, because that is what a pipe or a device reports.
    pub(crate) fn for_bytes(what: &'static str, bytes: u64) -> Self {
        Self::start(what, Unit::Bytes, (bytes > 0).then_some(bytes))
    }

    /// Shows only the elapsed time, for work that has nothing to count.
    pub(crate) fn for_step(what: &'static str) -> Self {
        Self::start(what, Unit::Nothing, None)
    }

    fn start(what: &'static str, unit: Unit, total: Option<u64>) -> Self {
        let bar = ProgressBar::with_draw_target(total, ProgressDrawTarget::hidden());
        let reporter = Reporter { what, unit, bar: bar.clone() };
        let (stop, stopped) = mpsc::channel();

        // If no thread can be started, the work goes on without a report.
        let thread = thread::Builder::new().spawn(move || reporter.run(&stopped)).ok();
        Self { bar, reporter: Mutex::new(thread.map(|thread| (stop, thread))) }
    }

    pub(crate) fn advance(&self, by: u64) {
        self.bar.inc(by);
    }

    /// Returns a reader that advances the progress by each byte that it reads.
    pub(crate) fn counting(&self, reader: impl Read) -> impl Read {
        self.bar.wrap_read(reader)
    }

    /// Ends the report, and clears the bar. Printed lines remain.
    pub(crate) fn finish(&self) {
        let Some((stop, thread)) = self.reporter.lock().take() else { return };
        drop(stop);
        drop(thread.join());
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.finish();
    }
}

struct Reporter {
    what: &'static str,
    unit: Unit,
    bar: ProgressBar,
}

impl Reporter {
    fn run(&self, stopped: &Receiver<()>) {
        let goes_on_after = |wait| stopped.recv_timeout(wait) == Err(RecvTimeoutError::Timeout);
        if !goes_on_after(PROGRESS_DELAY) {
            return;
        }

        let line = || self.line(self.bar.elapsed());
        if !io::stderr().is_terminal() {
            note!("{}", line());
            while goes_on_after(PROGRESS_LINE_INTERVAL) {
                note!("{}", line());
            }
            return;
        }

        let has_total = self.bar.length().is_some();
        let template = if has_total { "{msg} {wide_bar} {eta} left" } else { "{msg}" };
        let style = ProgressStyle::with_template(template).expect("the progress template is valid");
        self.bar.set_style(style);
        self.bar.set_draw_target(ProgressDrawTarget::stderr());
        self.bar.set_message(line());
        while goes_on_after(PROGRESS_REDRAW_INTERVAL) {
            self.bar.set_message(line());
        }
        self.bar.finish_and_clear();
    }

    fn line(&self, elapsed: Duration) -> String {
        let done = self.bar.position();
        // The total may have grown since it was read.
        let total = self.bar.length().map(|total| total.max(done));
        let count = match (self.unit, total) {
            (Unit::Items(noun), Some(total)) => {
                format!(": {} of {} {noun}", HumanCount(done), HumanCount(total))
            }
            (Unit::Items(noun), None) => format!(": {} {noun}", HumanCount(done)),
            (Unit::Bytes, Some(total)) => {
                format!(": {} of {}", HumanBytes(done), HumanBytes(total))
            }
            (Unit::Bytes, None) => format!(": {}", HumanBytes(done)),
            (Unit::Nothing, _) => String::new(),
        };
        format!("{}{count} ({} s)", self.what, elapsed.as_secs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_shows_what_is_known_of_the_work() {
        for (unit, total, wanted) in [
            (Unit::Items("rows"), Some(5_000), "reading: 2,048 of 5,000 rows (3 s)"),
            (Unit::Items("rows"), Some(2_000), "reading: 2,048 of 2,048 rows (3 s)"),
            (Unit::Items("rows"), None, "reading: 2,048 rows (3 s)"),
            (Unit::Bytes, Some(4_096), "reading: 2.00 KiB of 4.00 KiB (3 s)"),
            (Unit::Bytes, None, "reading: 2.00 KiB (3 s)"),
            (Unit::Nothing, None, "reading (3 s)"),
        ] {
            let progress = Progress::start("reading", unit, total);
            progress.advance(2_000);
            io::copy(&mut progress.counting(io::repeat(0).take(48)), &mut io::sink()).unwrap();

            let reporter = Reporter { what: "reading", unit, bar: progress.bar.clone() };
            assert_eq!(reporter.line(Duration::from_secs(3)), wanted);
        }
    }
}
