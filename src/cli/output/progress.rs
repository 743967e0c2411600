//! Progress reporting for long commands: a bar on a terminal, otherwise a line every 10 %.

use std::cell::Cell;
use std::io::IsTerminal as _;

use indicatif::{HumanBytes, HumanCount, ProgressBar, ProgressStyle};

use crate::output::note;

pub(crate) enum Progress {
    Bar(ProgressBar),
    Lines(ProgressLines),
}

impl Progress {
    pub(crate) fn for_entries(what: &'static str, entries: u64) -> Self {
        let template = "{msg} {wide_bar} {human_pos} of {human_len} entries, {eta} left";
        Self::new(what, entries, template, |done, all| {
            format!("{} of {} entries", HumanCount(done), HumanCount(all))
        })
    }

    pub(crate) fn for_bytes(what: &'static str, bytes: u64) -> Self {
        let template = "{msg} {wide_bar} {bytes} of {total_bytes}, {eta} left";
        Self::new(what, bytes, template, |done, all| {
            format!("{} of {}", HumanBytes(done), HumanBytes(all))
        })
    }

    /// Creates a bar if standard error is a terminal, and otherwise reports progress in lines.
    fn new(what: &'static str, total: u64, template: &str, shown: fn(u64, u64) -> String) -> Self {
        if !std::io::stderr().is_terminal() {
            return Self::Lines(ProgressLines {
                label: what,
                total,
                format: shown,
                done: Cell::default(),
                tenths_reported: Cell::default(),
            });
        }
        let style = ProgressStyle::with_template(template).expect("the progress template is valid");
        Self::Bar(ProgressBar::new(total).with_style(style).with_message(what))
    }

    pub(crate) fn advance(&self, by: u64) {
        match self {
            Self::Bar(bar) => bar.inc(by),
            Self::Lines(lines) => lines.advance(by).into_iter().for_each(|line| note!("{line}")),
        }
    }

    /// Clears the bar. Printed lines remain.
    pub(crate) fn finish(&self) {
        if let Self::Bar(bar) = self {
            bar.finish_and_clear();
        }
    }
}

pub(crate) struct ProgressLines {
    label: &'static str,
    total: u64,
    format: fn(u64, u64) -> String,
    done: Cell<u64>,
    tenths_reported: Cell<u64>,
}

impl ProgressLines {
    /// Returns the line to print if another tenth is complete.
    fn advance(&self, by: u64) -> Option<String> {
        let done = self.done.get().saturating_add(by);
        self.done.set(done);
        // The total may have grown since it was read, so cap at 100 %.
        let tenths = (done.saturating_mul(10) / self.total.max(1)).min(10);
        let is_news = tenths > self.tenths_reported.replace(tenths);
        is_news.then(|| format!("{}: {}", self.label, (self.format)(done, self.total.max(done))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(total: u64) -> ProgressLines {
        let shown = |done: u64, all: u64| format!("{done} of {all}");
        ProgressLines {
            label: "exporting",
            total,
            format: shown,
            done: Cell::default(),
            tenths_reported: Cell::default(),
        }
    }

    #[test]
    fn prints_one_line_per_tenth() {
        let lines = lines(1_000);
        let printed: Vec<String> = (0..1_000).filter_map(|_| lines.advance(1)).collect();
        let expected: Vec<String> =
            (1..=10).map(|tenth| format!("exporting: {} of 1000", tenth * 100)).collect();
        assert_eq!(printed, expected);
        assert_eq!(lines.advance(500), None, "progress beyond the total adds no line");
    }

    #[test]
    fn small_totals_print_at_most_one_line_per_entry() {
        let lines = lines(2);
        assert_eq!(
            [lines.advance(1), lines.advance(1)],
            ["exporting: 1 of 2", "exporting: 2 of 2"].map(|line| Some(line.to_owned()))
        );
        assert_eq!(self::lines(0).advance(0), None);
    }
}
