//! Readers of a run's folder, directly and through the tool's commands.

use std::path::Path;
use std::process::Command;

use stampede_chaos_history::{HistoryReader, Record, RunFacts, RunFolder};

use super::TOOL;
use super::output::succeeds;

pub fn history(run: &Path) -> impl Iterator<Item = Record> {
    HistoryReader::open(&run.join("history.bin")).unwrap().map(Result::unwrap)
}

pub fn run_facts(run: &Path) -> RunFacts {
    RunFacts::read(&RunFolder::open(run).unwrap()).unwrap()
}

pub fn html_report(run: &Path) -> String {
    std::fs::read_to_string(run.join("report.html")).unwrap()
}

pub fn show(run: &Path) -> String {
    succeeds(Command::new(TOOL).arg("show").arg(run))
}

/// Checks the run's safety again, and asserts the exit code and a part of the summary.
#[track_caller]
pub fn assert_rechecked(run: &Path, code: i32, expected: &str) {
    let output =
        Command::new(TOOL).args(["recheck", "--fail-on", "safety"]).arg(run).output().unwrap();
    let summary = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.code() == Some(code) && summary.contains(expected), "{output:?}");
}
