//! The `diff` command: compares two builds, each by one run or by several runs of one scenario.
//!
//! One run says little, because a build differs from itself. So the comparison is judged only if
//! each side has enough runs to show its spread.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use serde_json::{Value, json};
use stampede_chaos_checks::verdict::{Exit, Objectives, Ruling, Verdict};
use stampede_chaos_history::RunFolder;

use super::facts::{self, Fact, Kind, LEADER_KILL_PAUSE};
use super::sample::{Change, Sample};
use super::table::table;
use super::{Format, PastRun, find, list};
use crate::limits;

/// Finds one run, or else the runs in a folder.
///
/// # Errors
/// There is no run.
pub fn find_side(path: &Path) -> anyhow::Result<(PathBuf, Vec<RunFolder>)> {
    let not_a_run = match find(path) {
        Ok(run) => return Ok((run.root().to_owned(), vec![run])),
        Err(error) => error,
    };
    match list::folders(path) {
        Ok(runs) if !runs.is_empty() => Ok((path.to_owned(), runs)),
        Ok(_) => bail!("{not_a_run}, and no folder in it has one"),
        Err(_) => Err(not_a_run),
    }
}

/// The runs of one build.
#[derive(Debug)]
pub struct Side {
    path: PathBuf,
    runs: Vec<PastRun>,
}

impl Side {
    /// # Errors
    /// A run cannot be read. It is not skipped, because it may be the one that failed.
    pub fn read((path, folders): (PathBuf, Vec<RunFolder>)) -> anyhow::Result<Self> {
        let runs = folders.into_iter().map(PastRun::read).collect::<anyhow::Result<_>>()?;
        Ok(Self { path, runs })
    }

    /// # Errors
    /// The runs are not repeats of one experiment, so their spread would hide a difference.
    pub fn check(&self) -> anyhow::Result<()> {
        let first = &self.runs[0];
        for run in &self.runs {
            let is_repeat = facts::fingerprint(run) == facts::fingerprint(first)
                && run.facts.versions == first.facts.versions;
            ensure!(
                is_repeat,
                "{} and {} have different scenarios or builds; keep the runs of one scenario and \
                 one build in each folder",
                first.folder.root().display(),
                run.folder.root().display()
            );
        }
        Ok(())
    }

    fn verdicts(&self) -> impl Iterator<Item = &Verdict> {
        self.runs.iter().filter_map(|run| run.verdict.as_ref())
    }

    /// The runs with a ruling on safety. In the others, a node may have crashed.
    fn conclusive_runs(&self) -> usize {
        self.verdicts().filter(|it| it.safety.unwrap_or(it.verdict) != Ruling::Inconclusive).count()
    }

    fn has_violation(&self) -> bool {
        self.verdicts().any(|it| it.safety.unwrap_or(it.verdict) == Ruling::Violated)
    }

    fn all_objectives_are(&self, objectives: Objectives) -> bool {
        self.verdicts().all(|verdict| verdict.objectives == Some(objectives))
    }
}

/// One fact in all runs of a side.
struct Summary {
    /// The common value, the median of a measurement, or a list. `null` if no run has the fact.
    value: Value,
    sample: Option<Sample>,
}

impl Summary {
    fn of(runs: &[Vec<Fact>], wanted: &Fact) -> Self {
        let facts = runs.iter().filter_map(|facts| facts.iter().find(|it| it.what == wanted.what));
        let values: Vec<&Value> = facts.map(|fact| &fact.value).collect();
        let numbers = values.iter().filter_map(|value| value.as_f64());
        let sample = Sample::of(numbers).filter(|_| wanted.kind != Kind::Label);

        let value = if let Some(sample) = &sample {
            values.into_iter().find(|value| value.as_f64() == Some(sample.median())).cloned()
        } else if values.iter().all(|value| *value == values[0]) {
            values.first().copied().cloned()
        } else {
            Some(values.into_iter().map(text).collect::<Vec<_>>().join("; ").into())
        };
        Self { value: value.unwrap_or_default(), sample }
    }

    fn range(&self) -> Option<[f64; 2]> {
        self.sample.as_ref().map(|sample| [sample.min(), sample.max()])
    }

    fn cell(&self) -> String {
        match self.range() {
            Some([min, max]) if min < max => format!("{} ({min} to {max})", text(&self.value)),
            _ => text(&self.value),
        }
    }
}

struct Difference {
    what: String,
    a: Summary,
    b: Summary,
    /// `b / a`, for measurements.
    ratio: Option<f64>,
    change: Option<Change>,
}

impl Difference {
    fn new(fact: &Fact, a: Summary, b: Summary) -> Self {
        let samples = a.sample.as_ref().zip(b.sample.as_ref());
        let medians = samples.map(|(a, b)| (a.median(), b.median())).filter(|(a, _)| *a > 0.0);
        let ratio = medians.map(|(a, b)| (b / a * 100.0).round() / 100.0);
        let change = match (samples, fact.kind) {
            (Some((a, b)), Kind::Indicator(better)) => a.change_to(b, better),
            _ => None,
        };
        Self { what: fact.what.clone(), a, b, ratio, change }
    }
}

/// Two sides, and what differs between them.
pub struct Comparison<'a> {
    a: &'a Side,
    b: &'a Side,
    differences: Vec<Difference>,
    /// Number of values that are equal.
    same: usize,
}

impl<'a> Comparison<'a> {
    #[must_use]
    pub fn new(a: &'a Side, b: &'a Side) -> Self {
        // Titles may be reworded between versions, so findings are matched by id.
        let findings = a.verdicts().chain(b.verdicts()).flat_map(Verdict::findings);
        let titles: BTreeMap<String, String> =
            findings.map(|finding| (finding.id, finding.name)).collect();
        let [facts_a, facts_b] =
            [a, b].map(|side| Vec::from_iter(side.runs.iter().map(|run| facts::of(run, &titles))));

        let mut comparison = Self { a, b, differences: Vec::new(), same: 0 };
        let mut compared = Vec::new();
        for fact in facts_a.iter().chain(&facts_b).flatten() {
            if compared.contains(&&fact.what) {
                continue;
            }
            compared.push(&fact.what);

            let [a, b] = [&facts_a, &facts_b].map(|runs| Summary::of(runs, fact));
            if a.value == b.value && a.range() == b.range() {
                comparison.same += 1;
            } else {
                comparison.differences.push(Difference::new(fact, a, b));
            }
        }
        comparison
    }

    /// Returns why the sides cannot be judged, if they cannot.
    fn why_not_judged(&self) -> Option<String> {
        let runs = limits::DIFF_RUNS_MIN;
        if self.a.conclusive_runs().min(self.b.conclusive_runs()) < runs {
            return Some(format!(
                "a build also differs from itself; to see by how much, pass two folders with at \
                 least {runs} runs each whose safety is not inconclusive"
            ));
        }
        let [a, b] = [self.a, self.b].map(|side| facts::fingerprint(&side.runs[0]));
        (a != b).then(|| "the sides ran different scenarios".to_owned())
    }

    /// Returns the ways in which `b` is worse than `a`.
    fn regressions(&self) -> Vec<String> {
        if self.why_not_judged().is_some() {
            return Vec::new();
        }

        let mut regressions = Vec::new();
        if self.b.has_violation() && !self.a.has_violation() {
            regressions.push("safety is violated".to_owned());
        }
        if self.a.all_objectives_are(Objectives::Met)
            && self.b.all_objectives_are(Objectives::Missed)
        {
            regressions.push("every run misses an objective".to_owned());
        }
        let worse = self.differences.iter().filter(|one| one.change == Some(Change::Worse));
        regressions.extend(worse.map(|one| one.what.clone()));
        regressions
    }

    /// Single runs are only shown, so they pass. Folders that cannot be judged are inconclusive.
    #[must_use]
    pub fn exit(&self) -> Exit {
        let are_single_runs = self.a.runs.len() == 1 && self.b.runs.len() == 1;
        if self.why_not_judged().is_some() && !are_single_runs {
            Exit::Inconclusive
        } else if self.regressions().is_empty() {
            Exit::Held
        } else {
            Exit::Violated
        }
    }

    #[must_use]
    pub fn render(&self, format: Format) -> String {
        match format {
            Format::Json => format!("{:#}\n", self.json()),
            Format::Table => self.table(),
        }
    }

    fn json(&self) -> Value {
        let object = |one: &Difference| {
            json!({
                "what": one.what,
                "a": one.a.value,
                "b": one.b.value,
                "a_range": one.a.range(),
                "b_range": one.b.range(),
                "ratio": one.ratio,
                "change": one.change.map(Change::word),
            })
        };
        json!({
            "a": self.a.path,
            "b": self.b.path,
            "same": self.same,
            "differences": Vec::from_iter(self.differences.iter().map(object)),
            "not_judged": self.why_not_judged(),
            "regressions": self.regressions(),
        })
    }

    fn table(&self) -> String {
        let same = self.same;
        if self.differences.is_empty() && self.exit() == Exit::Held {
            return format!("nothing differs: all {same} values are equal\n");
        }

        let row = |one: &Difference| {
            vec![
                table_label(&one.what).to_owned(),
                one.a.cell(),
                one.b.cell(),
                one.ratio.map(|ratio| format!("×{ratio}")).unwrap_or_default(),
                one.change.map(Change::word).unwrap_or_default().to_owned(),
            ]
        };
        let rows: Vec<Vec<String>> = self.differences.iter().map(row).collect();
        let regressions = self.regressions();
        let conclusion = match self.why_not_judged() {
            Some(why) => format!("not judged: {why}"),
            None if regressions.is_empty() => "b is no worse than a".to_owned(),
            None => format!("b is worse than a: {}", regressions.join("; ")),
        };
        format!(
            "a  {}\nb  {}\n\n{}\n{same} other values are equal\n{conclusion}\n",
            self.a.path.display(),
            self.b.path.display(),
            table(&["what", "a", "b", "b/a", "b is"], &rows)
        )
    }
}

fn table_label(what: &str) -> &str {
    if what == LEADER_KILL_PAUSE { "longest pause at a leader kill, ms" } else { what }
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
