//! Trial runs of candidates: real drills, each in its own folder, within a budget of runs and time.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Instant;

use stampede_chaos_checks::Finding;
use stampede_chaos_checks::verdict::{Exit, FailOn, Verdict};
use stampede_chaos_cluster::{Binaries, remove_data};
use stampede_chaos_run::drill::drill;
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_run::outcome::RunResult;
use stampede_chaos_scenario::Scenario;

use super::search::{Trial, repeated};
use super::{Print, is_failed};
use crate::quiet;

pub(super) struct Trials<'a> {
    pub(super) print: Print,
    pub(super) fail_on: FailOn,
    pub(super) binaries: &'a Binaries,
    pub(super) interrupt: &'a Interrupt,
    pub(super) revision: &'a str,
    pub(super) seed: u64,
    /// A run reproduces the failure if it violates one of these checks.
    pub(super) to_reproduce: BTreeSet<String>,
    /// Holds a folder for each run.
    pub(super) folder: PathBuf,
    pub(super) repeats: u32,
    pub(super) runs_max: u32,
    pub(super) until: Instant,
    pub(super) tally: Tally,
}

/// Results of the runs so far.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) candidates: u32,
    pub(super) runs: u32,
    /// Runs that could be checked.
    pub(super) checked: u32,
    /// The error of the last run that the tool could not finish.
    pub(super) failure: Option<anyhow::Error>,
    /// Runs without a conclusive result for the original violations. The search treats them as
    /// passed.
    pub(super) unchecked: u32,
    /// The last candidate that failed. It is the smallest so far, because candidates only shrink.
    pub(super) smallest: Option<Smallest>,
    /// The reason why no further run starts.
    pub(super) stopped: Option<Stopped>,
}

pub(super) struct Smallest {
    pub(super) scenario: Scenario,
    /// Number of times that the scenario was run. The last run failed.
    pub(super) runs: u32,
    /// Checks that the last run violated.
    pub(super) violated: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stopped {
    /// The budget of runs or time is used up.
    Budget,
    Interrupted,
    /// A run left something on the machine, which would invalidate later runs.
    Residue,
}

impl Trials<'_> {
    /// Runs a candidate up to `repeats` times, until it fails. `what` describes it in the output.
    pub(super) fn test(&mut self, scenario: &Scenario, what: &str) -> Trial {
        self.tally.candidates += 1;
        (self.print)(&format!("candidate {:<3} {what}", self.tally.candidates));
        let mut runs = 0;
        repeated(self.repeats, || {
            runs += 1;
            self.run(scenario, runs)
        })
    }

    fn run(&mut self, scenario: &Scenario, nth: u32) -> Trial {
        if self.tally.stopped.is_none()
            && (self.tally.runs >= self.runs_max || Instant::now() >= self.until)
        {
            self.tally.stopped = Some(Stopped::Budget);
        }
        if self.tally.stopped.is_some() {
            return Trial::Untried;
        }
        self.tally.runs += 1;
        let start = Instant::now();
        let result = self.drill(scenario, nth).unwrap_or_else(|error| {
            let result = RunResult::of_failure(&error);
            self.tally.failure = Some(error);
            result
        });
        let (trial, summary) = self.classify(scenario, nth, &result);
        (self.print)(&format!(
            "  run {nth} of {}: {summary} ({} s)",
            self.repeats,
            start.elapsed().as_secs()
        ));
        trial
    }

    fn classify(&mut self, scenario: &Scenario, runs: u32, result: &RunResult) -> (Trial, String) {
        let violated = || result.violated.join(" ");
        self.tally.checked += u32::from(result.verdict.is_some());
        let findings = result.verdict.as_ref().map(Verdict::findings).unwrap_or_default();
        let (trial, summary) = match result.exit {
            Exit::Violated
                if result.violated.iter().any(|id| self.is_recurrence(id, &findings)) =>
            {
                let violated = result.violated.clone();
                self.tally.smallest = Some(Smallest { scenario: scenario.clone(), runs, violated });
                (Trial::Fails, format!("fails: {}", result.violated.join(" ")))
            }
            Exit::Violated => (Trial::Holds, format!("different failure: {}", violated())),
            Exit::Interrupted => {
                self.tally.stopped = Some(Stopped::Interrupted);
                (Trial::Untried, "interrupted".to_owned())
            }
            Exit::Residue => (Trial::Untried, result.summary()),
            Exit::Held => (Trial::Holds, "held".to_owned()),
            _ => (Trial::Holds, format!("no failure: {}", result.summary())),
        };
        if result.has_leftovers() {
            self.tally.stopped = Some(Stopped::Residue);
        }
        let is_unchecked = trial == Trial::Holds && !are_conclusive(&self.to_reproduce, &findings);
        self.tally.unchecked += u32::from(is_unchecked);
        (trial, summary)
    }

    /// Whether the violated check `id` reproduces the original failure. When only safety counts, a
    /// check that merely missed its objective does not.
    fn is_recurrence(&self, id: &str, findings: &[Finding]) -> bool {
        let finding = findings.iter().find(|finding| finding.id == id);
        self.to_reproduce.contains(id)
            && finding.is_none_or(|finding| is_failed(finding, self.fail_on))
    }

    fn drill(&self, scenario: &Scenario, nth: u32) -> anyhow::Result<RunResult> {
        let out = self.folder.join(format!("{:03}-{nth}", self.tally.candidates));
        let file = out.join("scenario.toml");
        let seed = self.seed;
        let command = self.binaries.run_command(file.display(), seed) + self.fail_on.flag();
        let options = quiet::generated_options(scenario, &out, seed, self.binaries, command)?;
        let (folder, result) = drill(None, self.fail_on, &options, self.interrupt, self.revision)?;
        // The nodes' data from dozens of runs would fill the disk. It stays if the run left
        // something behind, because a leftover process or mount may still use it.
        if !result.has_leftovers() {
            remove_data(&folder)?;
        }
        Ok(result)
    }
}

/// Whether each of these checks ran and was conclusive.
fn are_conclusive(named: &BTreeSet<String>, findings: &[Finding]) -> bool {
    named.iter().all(|id| {
        findings.iter().any(|finding| finding.id == *id && finding.inconclusive.is_empty())
    })
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;
    use std::time::Duration;

    use stampede_chaos_checks::{Rule, Violation};

    use super::*;

    static BINARIES: LazyLock<Binaries> =
        LazyLock::new(|| Binaries::sound("no-node".into(), "no-tool".into()));
    static INTERRUPT: LazyLock<Interrupt> = LazyLock::new(Interrupt::never);

    fn trials() -> Trials<'static> {
        Trials {
            print: |_| (),
            fail_on: FailOn::Any,
            binaries: &BINARIES,
            interrupt: &INTERRUPT,
            revision: "unknown",
            seed: 1,
            to_reproduce: ["V1".to_owned(), "V11".to_owned()].into(),
            folder: PathBuf::new(),
            repeats: 3,
            runs_max: 100,
            until: Instant::now() + Duration::from_secs(3_600),
            tally: Tally::default(),
        }
    }

    #[test]
    fn only_the_original_violations_count_as_failure() {
        let (scenario, _) = Scenario::load("smoke").unwrap();
        for (exit, violated, expected, stopped) in [
            (Exit::Violated, "V11", Trial::Fails, None),
            (Exit::Violated, "V14", Trial::Holds, None),
            (Exit::Held, "", Trial::Holds, None),
            (Exit::Inconclusive, "", Trial::Holds, None),
            (Exit::ToolFailed, "", Trial::Holds, None),
            (Exit::Guarded, "", Trial::Holds, None),
            (Exit::Residue, "", Trial::Untried, Some(Stopped::Residue)),
            (Exit::Interrupted, "", Trial::Untried, Some(Stopped::Interrupted)),
        ] {
            let mut trials = trials();
            let violated = violated.split_whitespace().map(str::to_owned).collect();
            let result = RunResult { violated, ..RunResult::new(exit) };
            let (trial, summary) = trials.classify(&scenario, 2, &result);
            assert_eq!((trial, trials.tally.stopped), (expected, stopped), "{exit:?}: {summary}");
            assert_eq!(trials.tally.smallest.is_some(), expected == Trial::Fails);
        }
    }

    #[test]
    fn no_run_starts_beyond_the_budget() {
        let (scenario, _) = Scenario::load("smoke").unwrap();
        let mut without_runs = Trials { runs_max: 0, ..trials() };
        let mut without_time = Trials { until: Instant::now(), ..trials() };
        for trials in [&mut without_runs, &mut without_time] {
            assert_eq!(trials.test(&scenario, "all of it"), Trial::Untried);
            assert_eq!((trials.tally.stopped, trials.tally.runs), (Some(Stopped::Budget), 0));
        }
    }

    #[test]
    fn inconclusive_or_missing_check_does_not_clear_a_candidate() {
        let named = ["V1".to_owned(), "V11".to_owned()].into();
        let mut findings = [Finding::new("V1", ""), Finding::new("V11", "")];
        assert!(are_conclusive(&named, &findings) && !are_conclusive(&named, &findings[..1]));
        findings[1].mark_inconclusive("the log has a hole");
        assert!(!are_conclusive(&named, &findings));
    }

    #[test]
    fn aborted_runs_count_as_unchecked() {
        let (scenario, _) = Scenario::load("smoke").unwrap();
        let mut trials = trials();
        for exit in [Exit::ToolFailed, Exit::Guarded, Exit::Interrupted] {
            trials.classify(&scenario, 1, &RunResult::new(exit));
        }
        assert_eq!(trials.tally.unchecked, 2, "after an interrupt the search does not go on");
    }

    #[test]
    fn missed_objective_does_not_repeat_a_safety_violation() {
        let mut trials = trials();
        let mut findings = [Finding::new("V1", "")];
        findings[0].record(Violation::of(Rule::P99, "slow".into()));
        assert!(trials.is_recurrence("V1", &findings));
        trials.fail_on = FailOn::Safety;
        assert!(!trials.is_recurrence("V1", &findings));
        findings[0].violated(&[], None, String::new);
        assert!(trials.is_recurrence("V1", &findings));
    }
}
