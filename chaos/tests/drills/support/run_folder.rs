//! Readers of a run's folder, directly and through the tool's commands.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use stampede_chaos_history::{
    FaultEvent, HistoryReader, Outcome, ProcessStep, Record, Return, RunFacts, RunFolder,
    StatusSample,
};

use super::TOOL;
use super::output::succeeds;

pub fn history(run: &Path) -> impl Iterator<Item = Record> {
    HistoryReader::open(&run.join("history.bin")).unwrap().map(Result::unwrap)
}

pub fn status_samples(run: &Path) -> impl Iterator<Item = StatusSample> {
    history(run).filter_map(|record| match record {
        Record::Status(sample) => Some(*sample),
        _ => None,
    })
}

pub fn fault_events(run: &Path) -> impl Iterator<Item = FaultEvent> {
    history(run).filter_map(|record| match record {
        Record::Fault(event) => Some(event),
        _ => None,
    })
}

pub fn process_steps(run: &Path) -> impl Iterator<Item = ProcessStep> {
    history(run).filter_map(|record| match record {
        Record::Process(event) => Some(event.step),
        _ => None,
    })
}

pub fn refusal_reasons(run: &Path) -> BTreeSet<String> {
    let reason = |record| match record {
        Record::Return(Return { outcome: Outcome::Refused { reason, .. }, .. }) => {
            Some(reason.to_string())
        }
        _ => None,
    };
    history(run).filter_map(reason).collect()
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
