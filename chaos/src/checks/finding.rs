//! The result of one check: how much it examined, its violations, and any reasons why it is
//! inconclusive.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stampede_chaos_util::words::how_often;

use super::Invariant;
use crate::measurement::Measurements;

/// Maximum number of violations, and of inconclusive reasons, whose texts a finding keeps. The
/// limit applies separately to safety and to objectives, so neither can push out the other.
/// Violations beyond the limit are still counted.
const SHOWN_MAX: usize = 20;
/// The reason why a check of an unfinished run is inconclusive, if it has no other.
pub(crate) const UNFINISHED: &str = "the run did not finish";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    pub text: String,
    /// The op numbers of the calls that prove the violation.
    pub ops: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_index: Option<u64>,
}

impl Violation {
    /// Formats the calls and the log entry that prove the violation, as a suffix for its text.
    /// Empty if the violation cites neither.
    #[must_use]
    pub fn citations(&self) -> String {
        let calls = self.ops.iter().map(|op| format!("call {op}"));
        let entry = self.log_index.map(|index| format!("log entry {index}"));
        let cited: Vec<String> = calls.chain(entry).collect();
        if cited.is_empty() { String::new() } else { format!(" ({})", cited.join(", ")) }
    }
}

/// The part of a [`Finding`] that concerns objectives: recovery time, latency and goodput.
///
/// Each field is a subset of the finding's field with the same name. Whatever is in the finding but
/// not here concerns safety.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectiveResults {
    pub violations: u64,
    /// The texts of the violations that are shown.
    pub shown: Vec<String>,
    pub inconclusive: Vec<String>,
}

/// The result of an invariant as a number of distinct orders.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OrderCount {
    /// The orders whose placement or issue was acknowledged.
    pub(crate) acknowledged: u64,
    /// The orders that were lost (V1), issued twice (V2), or lost as a restore announced (V24).
    pub(crate) affected: u64,
    /// If the evidence is incomplete, both counts are only lower bounds.
    pub(crate) is_exact: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub id: String,
    pub name: String,
    /// The number of items that were examined.
    pub checked: u64,
    /// Counts all violations, including those that are not shown.
    pub violations: u64,
    pub shown: Vec<Violation>,
    /// Reasons why the check is inconclusive, even if it has no violation.
    pub inconclusive: Vec<String>,
    #[serde(default)]
    pub objectives: ObjectiveResults,
    /// The bounds that the check tested, each with the worst value measured.
    #[serde(default, skip_serializing_if = "Measurements::is_empty")]
    pub measurements: Measurements,
    /// What the run would have needed to test the invariant, such as a wrong clock. It is set only
    /// if the finding is neither violated nor inconclusive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_provoked: Option<String>,
    /// Only V1, V2 and V24 count orders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) orders: Option<OrderCount>,
    /// The time at which a violation was seen, keyed by its text. Most violations have none.
    #[serde(skip)]
    seen_ns: BTreeMap<String, u64>,
    /// The earliest violation that names a defect, with its time in nanoseconds.
    #[serde(skip)]
    cause: Option<(u64, Violation)>,
    /// Counts of items that could not be checked, keyed by their description.
    #[serde(skip)]
    doubts: BTreeMap<String, u64>,
    /// The reason to give if nothing was examined. An empty check says nothing about the system.
    #[serde(skip)]
    if_empty: Option<String>,
}

impl Finding {
    /// An empty finding for an invariant.
    #[must_use]
    pub fn of(invariant: Invariant) -> Self {
        Self::new(invariant.id(), invariant.title())
    }

    /// An empty finding with any id, such as the name of a failure of 2024.
    #[must_use]
    pub fn new(id: &str, name: &str) -> Self {
        Self { id: id.into(), name: name.into(), ..Self::default() }
    }

    /// Records a safety violation.
    pub fn violated(&mut self, ops: &[u64], log_index: Option<u64>, text: impl FnOnce() -> String) {
        self.violations += 1;
        self.show(false, log_index, || Violation { text: text(), ops: ops.to_vec(), log_index });
    }

    /// Records a safety violation that cites no call. `at_ns` is the time at which it was seen.
    pub(crate) fn violated_at(&mut self, at_ns: u64, log_index: Option<u64>, text: String) {
        self.seen_ns.entry(text.clone()).or_insert(at_ns);
        self.violated(&[], log_index, || text);
    }

    /// Records a safety violation that describes the defect itself, and not a symptom. The
    /// verdict's explanation opens with such a violation.
    pub(crate) fn violated_as_cause(&mut self, at_ns: u64, ops: &[u64], text: String) {
        self.violated(ops, None, || text.clone());
        self.keep_earlier_cause(at_ns, Violation { text, ops: ops.to_vec(), log_index: None });
    }

    fn keep_earlier_cause(&mut self, at_ns: u64, violation: Violation) {
        if self.cause().is_none_or(|(kept_ns, _)| at_ns < kept_ns) {
            self.cause = Some((at_ns, violation));
        }
    }

    pub(crate) fn cause(&self) -> Option<(u64, &Violation)> {
        self.cause.as_ref().map(|(at_ns, violation)| (*at_ns, violation))
    }

    pub(crate) fn seen_ns(&self, violation: &Violation) -> Option<u64> {
        self.seen_ns.get(&violation.text).copied()
    }

    /// Dates the shown violations that cite this log entry, unless they have a time.
    pub(crate) fn date_entry(&mut self, log_index: u64, at_ns: u64) {
        for violation in self.shown.iter().filter(|shown| shown.log_index == Some(log_index)) {
            self.seen_ns.entry(violation.text.clone()).or_insert(at_ns);
        }
    }

    /// Records a missed objective: a bound that a correct system can exceed on a slow machine.
    pub fn missed(&mut self, ops: &[u64], text: String) {
        self.violations += 1;
        self.objectives.violations += 1;
        self.show(true, None, || Violation { text, ops: ops.to_vec(), log_index: None });
    }

    fn show(
        &mut self,
        is_objective: bool,
        log_index: Option<u64>,
        violation: impl FnOnce() -> Violation,
    ) {
        let objectives_shown = self.objectives.shown.len();
        let shown =
            if is_objective { objectives_shown } else { self.shown.len() - objectives_shown };
        if shown < SHOWN_MAX {
            let violation = violation();
            self.objectives.shown.extend(is_objective.then(|| violation.text.clone()));
            self.shown.push(violation);
        } else if log_index.is_some_and(|index| self.is_earliest(index))
            && let Some(last) = self.shown.iter().rposition(|shown| !self.is_objective(shown))
        {
            // The list is full, but the verdict's explanation needs the earliest violation. So this
            // one replaces the last safety violation in the list.
            self.shown[last] = violation();
        }
    }

    fn is_earliest(&self, log_index: u64) -> bool {
        self.shown.iter().filter_map(|shown| shown.log_index).all(|shown| log_index < shown)
    }

    fn is_objective(&self, violation: &Violation) -> bool {
        self.objectives.shown.contains(&violation.text)
    }

    /// The shown violations of safety or, if there are none, the missed objectives.
    pub fn gravest(&self) -> impl Iterator<Item = &Violation> {
        self.shown.iter().filter(|shown| self.only_missed_objectives() || !self.is_objective(shown))
    }

    /// The result in a few words.
    #[must_use]
    pub fn state(&self) -> String {
        let times = match self.violations {
            0 if !self.inconclusive.is_empty() => return "inconclusive".to_owned(),
            0 if self.not_provoked.is_some() => return "not provoked".to_owned(),
            0 => return "held".to_owned(),
            count => how_often(count),
        };
        let failed = if self.only_missed_objectives() { "objective missed" } else { "violated" };
        format!("{failed} {times}")
    }

    /// Records why safety cannot be confirmed.
    pub fn mark_inconclusive(&mut self, why: impl Into<String>) {
        if self.inconclusive.len() - self.objectives.inconclusive.len() < SHOWN_MAX {
            self.inconclusive.push(why.into());
        }
    }

    /// Records why an objective can be called neither met nor missed.
    pub(crate) fn unmeasured(&mut self, why: impl Into<String>) {
        if self.objectives.inconclusive.len() < SHOWN_MAX {
            let why = why.into();
            self.objectives.inconclusive.push(why.clone());
            self.inconclusive.push(why);
        }
    }

    /// Records an exceeded bound as a missed objective. If an `excuse` says that the tool or the
    /// machine was too slow, records the objective as unmeasured instead.
    pub(crate) fn missed_unless(&mut self, excuse: Option<String>, ops: &[u64], why: String) {
        match excuse {
            Some(excuse) => self.unmeasured(format!("{why}; but {excuse}")),
            None => self.missed(ops, why),
        }
    }

    /// Removes the missed objectives, and returns the texts of those that were shown.
    pub(crate) fn take_misses(&mut self) -> Vec<String> {
        let missed = std::mem::take(&mut self.objectives.shown);
        self.shown.retain(|shown| !missed.contains(&shown.text));
        self.violations = self.safety_violations();
        self.objectives.violations = 0;
        missed
    }

    /// Keeps only the results that concern safety.
    pub(crate) fn drop_objectives(&mut self) {
        self.take_misses();
        let unmeasured = std::mem::take(&mut self.objectives.inconclusive);
        self.inconclusive.retain(|why| !unmeasured.contains(why));
        self.measurements = Measurements::default();
    }

    /// Keeps only what an unfinished run can prove: its safety violations. Without one, the finding
    /// is inconclusive. No objective is missed, because the stop may have cut its time short.
    pub(crate) fn mark_unfinished(&mut self) {
        self.take_misses();
        self.measurements = Measurements::default();
        self.not_provoked = None;

        if self.violations == 0 && !self.is_safety_inconclusive() {
            self.mark_inconclusive(UNFINISHED);
        }
    }

    /// The violations that are not missed objectives.
    #[must_use]
    pub fn safety_violations(&self) -> u64 {
        self.violations.saturating_sub(self.objectives.violations)
    }

    #[must_use]
    pub fn is_safety_inconclusive(&self) -> bool {
        self.inconclusive.len() > self.objectives.inconclusive.len()
    }

    /// Whether it has violations, and all of them are missed objectives.
    #[must_use]
    pub fn only_missed_objectives(&self) -> bool {
        self.violations > 0 && self.safety_violations() == 0
    }

    /// Records that `count` items could not be checked. The reason reads "{count} {what}".
    pub(crate) fn doubt(&mut self, count: u64, what: &str) {
        if count > 0 {
            *self.doubts.entry(what.to_owned()).or_default() += count;
        }
    }

    /// Makes the finding inconclusive, with the reason `what`, if it ends up having examined
    /// nothing.
    #[must_use]
    pub(crate) fn inconclusive_if_empty(mut self, what: &str) -> Self {
        self.if_empty = Some(what.to_owned());
        self
    }

    /// Adds the results of the same check on another part of the run.
    pub(crate) fn merge(&mut self, other: Self) {
        self.checked += other.checked;
        self.violations += other.violations;
        self.objectives.violations += other.objectives.violations;
        for violation in other.shown {
            let is_objective = other.objectives.shown.contains(&violation.text);
            self.show(is_objective, violation.log_index, || violation);
        }
        self.seen_ns.extend(other.seen_ns);
        if let Some((at_ns, violation)) = other.cause {
            self.keep_earlier_cause(at_ns, violation);
        }
        self.measurements.merge(other.measurements);
        for why in other.inconclusive {
            match (self.inconclusive.contains(&why), other.objectives.inconclusive.contains(&why)) {
                (true, _) => {}
                (false, true) => self.unmeasured(why),
                (false, false) => self.mark_inconclusive(why),
            }
        }
        other.doubts.iter().for_each(|(what, count)| self.doubt(*count, what));
        self.if_empty = self.if_empty.take().or(other.if_empty);
    }

    /// Finalises the finding once the whole run has been examined.
    #[must_use]
    pub(crate) fn conclude(mut self) -> Self {
        for (what, count) in std::mem::take(&mut self.doubts) {
            self.mark_inconclusive(format!("{count} {what}"));
        }
        if let Some(what) =
            self.if_empty.take().filter(|_| self.checked == 0 && self.violations == 0)
        {
            self.mark_inconclusive(format!("there was nothing to check: {what}"));
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violated(times: usize) -> Finding {
        let mut finding = Finding::new("V1", "");
        (0..times).for_each(|nth| finding.violated(&[nth as u64], None, String::new));
        finding
    }

    #[test]
    fn all_violations_are_counted_and_the_first_shown() {
        let mut finding = violated(SHOWN_MAX + 1);
        assert_eq!((finding.violations, finding.shown.len()), (SHOWN_MAX as u64 + 1, SHOWN_MAX));
        finding.merge(violated(2));
        assert_eq!((finding.violations, finding.shown.len()), (SHOWN_MAX as u64 + 3, SHOWN_MAX));
        assert_eq!(finding.shown[0].ops, [0]);
        let mut few = violated(1);
        few.merge(violated(1));
        assert_eq!((few.violations, few.shown.len()), (2, 2));
    }

    #[test]
    fn earliest_violation_is_shown_however_late_it_is_found() {
        let mut finding = violated(SHOWN_MAX);
        for index in [9, 5, 7] {
            finding.violated(&[], Some(index), String::new);
        }
        let mut merged = violated(SHOWN_MAX);
        merged.merge(finding);
        assert_eq!(merged.shown.len(), SHOWN_MAX);
        assert_eq!(merged.shown[SHOWN_MAX - 1].citations(), " (log entry 5)");
    }

    #[test]
    fn merging_deduplicates_reasons_and_sums_unchecked_items() {
        let mut finding = Finding { checked: 1, ..Finding::new("V1", "") };
        finding.mark_inconclusive("a gap");
        finding.doubt(2, "things");
        finding.doubt(0, "others");
        let mut other = Finding { checked: 2, ..Finding::new("V1", "") };
        other.mark_inconclusive("a gap");
        other.mark_inconclusive("another");
        other.doubt(3, "things");
        finding.merge(other);
        let finding = finding.conclude();
        assert_eq!(
            (finding.checked, finding.inconclusive),
            (3, vec!["a gap".into(), "another".into(), "5 things".into()])
        );
        let mut many = Finding::new("V1", "");
        (0..=SHOWN_MAX).for_each(|nth| many.mark_inconclusive(nth.to_string()));
        assert_eq!(many.inconclusive.len(), SHOWN_MAX);
    }

    #[test]
    fn missed_objectives_cannot_hide_a_safety_result() {
        let noisy = || {
            let mut finding = Finding::new("V14", "");
            for nth in 0..2 * SHOWN_MAX {
                finding.missed(&[], format!("slow {nth}"));
                finding.unmeasured(format!("too few {nth}"));
            }
            finding
        };
        let record_safety = |mut finding: Finding| {
            finding.violated(&[], None, || "lost".into());
            finding.mark_inconclusive("a gap");
            finding
        };
        assert!(noisy().only_missed_objectives() && !noisy().is_safety_inconclusive());
        let mut merged = noisy();
        merged.merge(record_safety(noisy()));
        for finding in [record_safety(noisy()), merged] {
            assert_eq!((finding.safety_violations(), finding.is_safety_inconclusive()), (1, true));
            assert_eq!(finding.shown.last().map(|shown| shown.text.as_str()), Some("lost"));
            assert_eq!(
                (finding.objectives.shown.len(), finding.objectives.inconclusive.len()),
                (SHOWN_MAX, SHOWN_MAX)
            );
        }
    }

    #[test]
    fn merging_keeps_timing_results_out_of_safety() {
        let mut timing = Finding::new("V12", "");
        timing.missed(&[1], "slow".into());
        timing.unmeasured("too few");
        let mut merged = Finding::new("V12", "");
        merged.merge(timing.clone());
        assert_eq!(merged, timing);
    }

    #[test]
    fn empty_check_is_inconclusive_unless_violated() {
        let empty = || Finding::new("V1", "").inconclusive_if_empty("no call");
        assert_eq!(empty().conclude().inconclusive, ["there was nothing to check: no call"]);
        let mut merged = Finding::new("V1", "");
        merged.merge(empty());
        assert_eq!(
            merged.conclude().inconclusive.len(),
            1,
            "also after merging with another part of the run"
        );
        assert!(Finding { checked: 1, ..empty() }.conclude().inconclusive.is_empty());
        assert!(Finding { violations: 1, ..empty() }.conclude().inconclusive.is_empty());
    }

    #[test]
    fn earliest_cause_is_kept_however_late_it_is_found() {
        let mut finding = violated(SHOWN_MAX);
        for at_ns in [9, 5, 7] {
            let mut shard = violated(SHOWN_MAX);
            shard.violated_as_cause(at_ns, &[], String::new());
            finding.merge(shard);
        }
        assert_eq!(finding.cause().unwrap().0, 5);
    }
}
