//! Result of a run: the checker's verdict combined with the tool's own status, and the printed
//! summary.

use std::path::{Path, PathBuf};

use anyhow::Context;
use stampede_chaos_checks::verdict::{Exit, FailOn, Verdict};
use stampede_chaos_history::{HistoryReader, Record, RunFolder};
use stampede_chaos_util::say;

use crate::{RunEnd, recheck, terminal};

/// The result of a run.
#[derive(Debug)]
pub struct RunResult {
    pub exit: Exit,
    /// Ids of the violated invariants, and names of the failures of 2024 that recurred.
    pub violated: Vec<String>,
    /// What the verdict does not say, such as leftovers. The summary always prints all of them.
    pub notes: Vec<String>,
    /// `None` if the tool failed before there was anything to check.
    pub folder: Option<PathBuf>,
    /// Absent if there was nothing to check.
    pub verdict: Option<Verdict>,
}

/// Checks a run, however it ended. A violation outranks the reason for a stop.
///
/// # Errors
/// The run is complete, but its folder cannot be read or its reports cannot be written.
pub fn check_run(folder: &RunFolder, ended: &RunEnd) -> anyhow::Result<RunResult> {
    let result = match ended {
        RunEnd::Complete(_) => match recheck::recheck(folder).context("checking the run") {
            Ok(verdict) => from_verdict(folder, verdict),
            Err(error) if ended.left_behind().is_empty() => return Err(error),
            Err(error) => unchecked(folder, Exit::ToolFailed, &format!("{error:#}")),
        },
        RunEnd::Guard(_) => check_stopped_run(folder, Exit::Guarded),
        RunEnd::Interrupted => check_stopped_run(folder, Exit::Interrupted),
        RunEnd::LeftBehind(_) => check_stopped_run(folder, Exit::Residue),
    };
    Ok(result.with_ending(ended))
}

/// The result has the code `exit`, unless safety was violated.
pub(crate) fn check_stopped_run(folder: &RunFolder, exit: Exit) -> RunResult {
    if has_no_calls(folder) {
        return without_verdict(folder, exit);
    }

    match recheck::recheck(folder) {
        Ok(verdict) if verdict.exit_on(FailOn::Safety) == Exit::Violated => {
            from_verdict(folder, verdict)
        }
        Ok(verdict) => RunResult { exit, ..from_verdict(folder, verdict) },
        Err(error) => unchecked(folder, exit, &error.to_string()),
    }
}

fn has_no_calls(folder: &RunFolder) -> bool {
    let Ok(history) = HistoryReader::open(&folder.history()) else { return false };
    !history.flatten().any(|record| matches!(record, Record::Invoke(_)))
}

/// The result of a run whose check failed or was skipped.
pub(crate) fn unchecked(folder: &RunFolder, exit: Exit, why: &str) -> RunResult {
    let root = folder.root().display();
    let reason = format!("the calls were not checked: {why}; run `stampede-chaos recheck {root}`");
    RunResult { notes: vec![reason], ..without_verdict(folder, exit) }
}

fn without_verdict(folder: &RunFolder, exit: Exit) -> RunResult {
    RunResult { folder: Some(folder.root().to_owned()), ..RunResult::new(exit) }
}

/// A violation outranks everything, and leftovers outrank everything else.
fn with_residue(exit: Exit, left_behind: &[String]) -> Exit {
    if exit == Exit::Violated || left_behind.is_empty() { exit } else { Exit::Residue }
}

fn from_verdict(folder: &RunFolder, verdict: Verdict) -> RunResult {
    let findings = verdict.findings();
    let violated = findings
        .iter()
        .filter(|finding| finding.violations > 0)
        .map(|finding| finding.id.clone())
        .collect();
    let result = without_verdict(folder, verdict.exit());
    RunResult { violated, verdict: Some(verdict), ..result }
}

/// Checks an earlier run, prints its summary, and returns the exit code that `fail_on` selects.
///
/// # Errors
/// The folder is not a run's, or its files cannot be read.
pub fn recheck_and_print(fail_on: FailOn, run: &Path) -> anyhow::Result<Exit> {
    let folder = RunFolder::open(run)?;
    let result = from_verdict(&folder, recheck::recheck(&folder)?).failing_on(fail_on, &[]);
    result.print();
    Ok(result.exit)
}

impl RunResult {
    /// A result that has only its exit code.
    #[must_use]
    pub const fn new(exit: Exit) -> Self {
        Self { exit, violated: Vec::new(), notes: Vec::new(), folder: None, verdict: None }
    }

    /// The result when the tool failed before there was anything to check.
    #[must_use]
    pub fn of_failure(error: &anyhow::Error) -> Self {
        Self { notes: vec![format!("{error:#}")], ..Self::new(Exit::ToolFailed) }
    }

    /// Adds the reason for a stop, and the leftovers. After a violation, only the verdict gives the
    /// reason for the stop.
    fn with_ending(mut self, ended: &RunEnd) -> Self {
        if self.exit != Exit::Violated {
            self.notes.extend(ended.stop_reason());
        }
        self.with_leftovers(ended.left_behind())
    }

    pub(crate) fn with_leftovers(mut self, left_behind: &[String]) -> Self {
        self.exit = with_residue(self.exit, left_behind);
        self.notes.extend_from_slice(left_behind);
        self
    }

    /// Sets the exit code from the verdicts that `fail_on` selects.
    pub(crate) fn failing_on(mut self, fail_on: FailOn, left_behind: &[String]) -> Self {
        if let Some(verdict) = &self.verdict {
            self.exit = with_residue(verdict.exit_on(fail_on), left_behind);
            if verdict.exit_on(fail_on) != verdict.exit() {
                let flag = fail_on.flag().trim_start();
                self.notes.push(format!("objectives do not affect the exit code ({flag})"));
            }
        }
        self
    }

    /// The result in one line.
    #[must_use]
    pub fn summary(&self) -> String {
        let explanation = self.verdict.as_ref().and_then(|verdict| verdict.explanation.as_ref());
        let opening = match explanation {
            Some(explanation) => Some(explanation.sentence.trim_end_matches('.').to_owned()),
            None => (!self.violated.is_empty()).then(|| self.violated.join(" ")),
        };
        let why: Vec<String> = opening.into_iter().chain(self.notes.clone()).collect();
        let why = if why.is_empty() { String::new() } else { format!(": {}", why.join("; ")) };
        let folder = self
            .folder
            .as_ref()
            .map(|folder| format!(" ({})", folder.display()))
            .unwrap_or_default();
        format!("{:?}{why}{folder}", self.exit)
    }

    /// Whether the clean-up left something behind. The exit code alone cannot tell, because a
    /// violation outranks leftovers.
    #[must_use]
    pub fn has_leftovers(&self) -> bool {
        // Leftovers are the only notes that a run with a violation can have.
        self.exit == Exit::Residue || (self.exit == Exit::Violated && !self.notes.is_empty())
    }

    /// Prints the summary on standard output.
    pub fn print(&self) {
        if let Some(verdict) = &self.verdict {
            terminal::print_verdict(verdict);
        }

        // The verdict's notes already give the reason for a stop.
        let verdict_notes = self.verdict.as_ref().map_or(&[][..], |verdict| &verdict.notes);
        let is_new = |note: &&String| !verdict_notes.iter().any(|other| other.ends_with(*note));
        let notes = self.notes.iter().filter(is_new);

        // The summary has opened with the note on a busy machine.
        let opening = self.verdict.as_ref().and_then(Verdict::busy_machine_note);
        for note in notes.chain(verdict_notes).filter(|note| Some(*note) != opening) {
            say!("note    {note}");
        }
        if let Some(folder) = &self.folder {
            say!("folder  {}", folder.display());
            let report = folder.join("report.html");
            if report.is_file() {
                say!("report  {}", report.display());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RunProblems;

    #[test]
    fn leftovers_outrank_a_checker_failure() {
        // An empty folder cannot be checked.
        let folder = tempfile::tempdir().unwrap();
        let run = RunFolder::create(&folder.path().join("run")).unwrap();
        assert!(check_run(&run, &RunEnd::Complete(RunProblems::default())).is_err());
        let left_behind = vec!["node 2 still runs".to_owned()];
        let result = check_run(
            &run,
            &RunEnd::Complete(RunProblems { left_behind, ..RunProblems::default() }),
        )
        .unwrap();
        assert_eq!(result.exit, Exit::Residue);
        assert!(result.notes.contains(&"node 2 still runs".to_owned()), "{:?}", result.notes);
    }

    #[test]
    fn only_a_violation_outranks_leftovers() {
        let left = ["node 2 still runs".to_owned()];
        assert_eq!(with_residue(Exit::Violated, &left), Exit::Violated);
        assert_eq!(with_residue(Exit::Held, &left), Exit::Residue);
        assert_eq!(with_residue(Exit::Held, &[]), Exit::Held);
    }

    #[test]
    fn summary_lists_violations_reasons_and_folder() {
        let all = RunResult {
            exit: Exit::Violated,
            violated: vec!["V2".to_owned(), "paid-twice".to_owned()],
            notes: vec!["V14: a gap".to_owned(), "node 2 still runs".to_owned()],
            folder: Some("target/drills/one".into()),
            verdict: None,
        };
        assert_eq!(
            all.summary(),
            "Violated: V2 paid-twice; V14: a gap; node 2 still runs (target/drills/one)"
        );
        assert_eq!(
            RunResult { violated: Vec::new(), ..all }.summary(),
            "Violated: V14: a gap; node 2 still runs (target/drills/one)"
        );
        assert_eq!(RunResult::new(Exit::Held).summary(), "Held");
        assert_eq!(
            RunResult::of_failure(&anyhow::anyhow!("no disk")).summary(),
            "ToolFailed: no disk"
        );
    }
}
