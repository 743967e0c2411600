//! The summary of an exploration: each run's result, and what the runs reached and missed.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};
use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_scenario::FaultKind;

use super::rare_paths;
use crate::runs::Format;
use crate::{limits, suite};

#[derive(Serialize)]
pub struct Summary {
    pub(super) elapsed_s: u64,
    /// The seed with which another exploration continues this one.
    pub(super) next_seed: u64,
    pub(super) runs: Vec<Run>,
    rare_paths: Coverage,
    /// The faults and disasters that took effect.
    faults: Coverage,
    /// The reason for an early end.
    pub(super) stopped: Option<Stop>,
}

#[derive(Serialize)]
pub(super) struct Run {
    pub(super) seed: u64,
    pub(super) nodes: u16,
    pub(super) features: Vec<&'static str>,
    pub(super) faults: Vec<&'static str>,
    #[serde(serialize_with = "serialize_exit")]
    pub(super) exit: Exit,
    /// The result in one line.
    pub(super) result: String,
    pub(super) violated: Vec<String>,
    /// The run's folder, and the command that repeats it. A run that held has neither.
    pub(super) folder: Option<String>,
    pub(super) again: Option<String>,
    /// The file of the smallest scenario that still fails.
    pub(super) smallest: Option<String>,
}

#[derive(Serialize)]
pub(super) struct Stop {
    #[serde(serialize_with = "serialize_exit")]
    pub(super) exit: Exit,
    pub(super) reason: String,
}

fn serialize_exit<S: Serializer>(exit: &Exit, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u8(*exit as u8)
}

#[derive(Serialize)]
struct Coverage(BTreeMap<String, Reached>);

#[derive(Default, Serialize)]
struct Reached {
    times: u64,
    runs: u64,
}

impl Coverage {
    fn new(names: impl Iterator<Item = &'static str>) -> Self {
        Self(names.map(|name| (name.to_owned(), Reached::default())).collect())
    }

    fn add_run(&mut self, name: &str, times: u64) {
        let reached = self.0.entry(name.to_owned()).or_default();
        reached.times += times;
        reached.runs += u64::from(times > 0);
    }

    /// The names that no run reached.
    fn missed(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter(|(_, reached)| reached.runs == 0).map(|(name, _)| name)
    }

    fn count_missed(&self, title: &str) -> String {
        format!("{title}: {} of {}", self.missed().count(), self.0.len())
    }

    /// The count, and then the names as a paragraph.
    fn list_missed(&self, title: &str) -> String {
        let mut text = self.count_missed(title);
        let mut columns = limits::SUMMARY_COLUMNS;
        for name in self.missed() {
            let cell = format!("  {name}");
            if columns + cell.len() > limits::SUMMARY_COLUMNS {
                text.push('\n');
                columns = 0;
            }
            text.push_str(&cell);
            columns += cell.len();
        }
        text
    }
}

impl Summary {
    pub(super) fn new(first_seed: u64) -> Self {
        Self {
            elapsed_s: 0,
            next_seed: first_seed,
            runs: Vec::new(),
            rare_paths: Coverage::new(rare_paths::names()),
            faults: Coverage::new(FaultKind::all().map(FaultKind::name)),
            stopped: None,
        }
    }

    pub(super) fn add_coverage(
        &mut self,
        paths: &rare_paths::Counts,
        faults: &BTreeMap<String, u64>,
    ) {
        for (name, times) in paths {
            self.rare_paths.add_run(name, *times);
        }
        for (name, times) in faults {
            self.faults.add_run(name, *times);
        }
    }

    fn not_held(&self) -> impl Iterator<Item = &Run> {
        self.runs.iter().filter(|run| run.exit != Exit::Held)
    }

    /// The reason to start no further run, if too many runs have failed.
    pub(super) fn reason_to_stop(&self) -> Option<Stop> {
        let exit = self.runs.last()?.exit;
        let tool_failures =
            self.runs.iter().rev().take_while(|run| run.exit == Exit::ToolFailed).count();
        let reason = if tool_failures >= limits::TOOL_FAILURES_MAX {
            format!("the tool failed {tool_failures} times in a row; run `stampede-chaos doctor`")
        } else if self.not_held().count() >= limits::KEPT_RUNS_MAX {
            format!("{} runs did not hold; look at them first", limits::KEPT_RUNS_MAX)
        } else {
            return None;
        };
        Some(Stop { exit, reason })
    }

    /// The most severe exit code. An interrupt does not hide an earlier failure.
    #[must_use]
    pub fn exit(&self) -> Exit {
        let stop = self.stopped.as_ref().map(|stop| stop.exit);
        suite::worst(self.not_held().map(|run| run.exit).chain(stop))
    }

    #[must_use]
    pub fn render(&self, format: Format) -> String {
        let text = match format {
            Format::Json => serde_json::to_string_pretty(self).expect("all keys are strings"),
            Format::Table => self.lines().join("\n"),
        };
        text + "\n"
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("{:<30} {:>8} {:>6}", "rare path", "times", "runs")];
        for (name, Reached { times, runs }) in &self.rare_paths.0 {
            if *runs > 0 {
                lines.push(format!("{name:<30} {times:>8} {runs:>6}"));
            }
        }
        lines.push(String::new());
        lines.push(self.rare_paths.list_missed("rare paths that no run reached"));
        lines.push(self.faults.count_missed("kinds of fault that never took effect"));
        lines.push(String::new());
        for run in self.not_held() {
            lines.push(format!("seed {}: {}", run.seed, run.result));
            lines.extend(run.again.iter().map(|command| format!("  again     {command}")));
            lines.extend(run.smallest.iter().map(|file| format!("  smallest  {file}")));
        }
        lines.extend(self.stopped.iter().map(|stop| format!("stopped early: {}", stop.reason)));
        lines.push(format!(
            "{} runs in {} s, {} not held; continue with --first-seed {}",
            self.runs.len(),
            self.elapsed_s,
            self.not_held().count(),
            self.next_seed
        ));
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(exits: &[Exit]) -> Summary {
        let run = |exit: &Exit| Run {
            seed: 1,
            nodes: 3,
            features: Vec::new(),
            faults: Vec::new(),
            exit: *exit,
            result: exit.meaning().to_owned(),
            violated: Vec::new(),
            folder: None,
            again: None,
            smallest: None,
        };
        Summary { runs: exits.iter().map(run).collect(), ..Summary::new(1) }
    }

    #[test]
    fn summary_counts_reached_paths_and_names_the_others() {
        let mut summary = after(&[Exit::Held; 3]);
        let faults = BTreeMap::from([("kill-all".to_owned(), 1)]);
        for times in [2, 0, 3] {
            summary.add_coverage(&rare_paths::Counts::from([("snapshot-install", times)]), &faults);
        }
        let text = summary.render(Format::Table);
        let (reached, missed) = text.split_once("no run reached").unwrap();
        assert!(reached.contains("snapshot-install") && !missed.contains("snapshot-install"));
        assert!(missed.contains("repeat-after-flush") && !reached.contains("repeat-after-flush"));
        let kinds = FaultKind::all().count();
        assert!(missed.contains(&format!("never took effect: {} of {kinds}\n\n", kinds - 1)));
        assert!(text.lines().all(|line| line.len() <= limits::SUMMARY_COLUMNS), "{text}");

        let json: serde_json::Value = serde_json::from_str(&summary.render(Format::Json)).unwrap();
        let expected = serde_json::json!({ "times": 5, "runs": 2 });
        assert_eq!(json["rare_paths"]["snapshot-install"], expected);
    }

    #[test]
    fn interrupt_does_not_hide_a_violation() {
        for (exit, expected) in [(Exit::Held, Exit::Interrupted), (Exit::Violated, Exit::Violated)]
        {
            let mut summary = after(&[exit, Exit::Held]);
            assert_eq!(summary.exit(), exit);
            summary.stopped = Some(Stop { exit: Exit::Interrupted, reason: String::new() });
            assert_eq!(summary.exit(), expected);
        }
    }

    #[test]
    fn exploration_goes_on_after_a_violation_but_not_on_a_broken_machine() {
        let stops = |exits: &[Exit]| after(exits).reason_to_stop().is_some();
        assert!(!stops(&[Exit::Violated]));
        assert!(!stops(&[Exit::ToolFailed, Exit::ToolFailed, Exit::Held, Exit::ToolFailed]));
        assert!(stops(&[Exit::ToolFailed; limits::TOOL_FAILURES_MAX]));
        assert!(stops(&[Exit::Inconclusive; limits::KEPT_RUNS_MAX]));
    }
}
