//! Result of a run: the checker's verdict combined with the tool's own status, and the printed
//! summary.

use std::path::{Path, PathBuf};

use anyhow::Context;
use stampede_chaos_checks::folder::exits_prove_violation;
use stampede_chaos_checks::verdict::{Exit, FailOn, Verdict};
use stampede_chaos_history::{RunFacts, RunFolder};
use stampede_chaos_util::say;

use crate::{RunEnd, RunProblems, recheck, terminal};

/// The result of a run.
#[derive(Debug)]
pub struct RunResult {
    pub exit: Exit,
    /// Ids of the violated invariants, and names of the failures of 2024 that recurred.
    pub violated: Vec<String>,
    /// Other reasons why the run did not pass, and notes.
    pub reasons: Vec<String>,
    /// `None` if the tool failed before there was anything to check.
    pub folder: Option<PathBuf>,
    /// Absent if there was nothing to check.
    pub verdict: Option<Verdict>,
}

/// # Errors
/// The folder cannot be read or the reports cannot be written.
pub fn check_run(folder: &RunFolder, ended: &RunEnd) -> anyhow::Result<RunResult> {
    let (exit, reason) = match ended {
        RunEnd::Complete(aftermath) => return check_complete_run(folder, aftermath),
        RunEnd::Guard(reason) => match violation_before_guard(folder, reason) {
            Some(verdict) => return Ok(from_verdict(folder, verdict)),
            None => (Exit::Guarded, reason.clone()),
        },
        RunEnd::Interrupted => (Exit::Interrupted, "interrupted".to_owned()),
        RunEnd::LeftBehind(left) => (Exit::Residue, left.join("; ")),
    };
    let folder = Some(folder.root().to_owned());
    Ok(RunResult { exit, violated: Vec::new(), reasons: vec![reason], folder, verdict: None })
}

/// Checks a run that a guard stopped, because the stop must not hide a violation. For example, a
/// guard trips if all nodes reject their data and exit. Returns `None` if the nodes' exits prove no
/// violation, or if the run cannot be checked.
fn violation_before_guard(folder: &RunFolder, guard: &str) -> Option<Verdict> {
    if !exits_prove_violation(folder) {
        return None;
    }
    let facts = RunFacts { stopped_by: Some(guard.to_owned()), ..RunFacts::read(folder).ok()? };
    facts.write(folder).ok()?;
    recheck::recheck(folder).ok().filter(|verdict| verdict.exit() == Exit::Violated)
}

fn check_complete_run(folder: &RunFolder, aftermath: &RunProblems) -> anyhow::Result<RunResult> {
    let mut result = match recheck::recheck(folder).context("checking the run") {
        Ok(verdict) => from_verdict(folder, verdict),
        Err(error) if aftermath.left_behind.is_empty() => return Err(error),
        Err(error) => {
            RunResult { folder: Some(folder.root().to_owned()), ..RunResult::of_failure(&error) }
        }
    };
    result.exit = with_residue(result.exit, &aftermath.left_behind);
    result.reasons.extend(aftermath.left_behind.iter().cloned());
    Ok(result)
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
    let reasons = verdict.doubts();
    RunResult {
        exit: verdict.exit(),
        violated,
        reasons,
        folder: Some(folder.root().to_owned()),
        verdict: Some(verdict),
    }
}

/// Checks an earlier run, prints its summary, and returns the exit code that `fail_on` selects.
///
/// # Errors
/// The folder is not a run's, or its files cannot be read.
pub fn recheck_failing_on(fail_on: FailOn, run: &Path) -> anyhow::Result<Exit> {
    let folder = RunFolder::open(run)?;
    let result = from_verdict(&folder, recheck::recheck(&folder)?).failing_on(fail_on, &[]);
    result.print();
    Ok(result.exit)
}

impl RunResult {
    /// The result when the tool failed before there was anything to check.
    #[must_use]
    pub fn of_failure(error: &anyhow::Error) -> Self {
        let reasons = vec![format!("{error:#}")];
        Self { exit: Exit::ToolFailed, violated: Vec::new(), reasons, folder: None, verdict: None }
    }

    /// Sets the exit code from the verdicts that `fail_on` selects.
    pub(crate) fn failing_on(mut self, fail_on: FailOn, left_behind: &[String]) -> Self {
        if let Some(verdict) = &self.verdict {
            self.exit = with_residue(verdict.exit_on(fail_on), left_behind);
            if verdict.exit_on(fail_on) != verdict.exit() {
                self.reasons
                    .push("objectives do not affect the exit code (--fail-on safety)".to_owned());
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
        let why: Vec<String> = opening.into_iter().chain(self.notes()).collect();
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
        self.exit == Exit::Residue || (self.exit == Exit::Violated && !self.notes().is_empty())
    }

    /// The reasons that the verdict does not give, such as leftovers. The summary always prints all
    /// of them.
    fn notes(&self) -> Vec<String> {
        let doubts = self.verdict.as_ref().map(Verdict::doubts).unwrap_or_default();
        self.reasons.iter().filter(|reason| !doubts.contains(reason)).cloned().collect()
    }

    /// Prints the summary on standard output.
    pub fn print(&self) {
        if let Some(verdict) = &self.verdict {
            terminal::print_verdict(verdict);
        }
        for note in self.notes() {
            say!("note    {note}");
        }
        for note in self.verdict.iter().flat_map(|verdict| &verdict.notes) {
            say!("note    {note}");
        }
        if let Some(folder) = &self.folder {
            say!("folder  {}", folder.display());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert!(result.reasons.contains(&"node 2 still runs".to_owned()), "{:?}", result.reasons);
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
            reasons: vec!["V14: a gap".to_owned(), "node 2 still runs".to_owned()],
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
        let held = RunResult {
            exit: Exit::Held,
            violated: Vec::new(),
            reasons: Vec::new(),
            folder: None,
            verdict: None,
        };
        assert_eq!(held.summary(), "Held");
        assert_eq!(
            RunResult::of_failure(&anyhow::anyhow!("no disk")).summary(),
            "ToolFailed: no disk"
        );
    }
}
