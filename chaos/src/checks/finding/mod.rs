//! The result of one check: how much it examined, its violations, and any reasons why it is
//! inconclusive.

mod state;
mod stored;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::state::State;
use self::stored::Stored;
use crate::measurement::Measurements;
use crate::{Class, Invariant, Rule};

/// Maximum number of violations, and of inconclusive reasons, whose texts a finding keeps. The
/// limit applies separately to safety and to objectives, so neither can push out the other.
/// Violations beyond the limit are still counted.
const SHOWN_MAX: usize = 20;

/// One case in which a rule was broken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub rule: Rule,
    pub text: String,
    /// The op numbers of the calls that prove the violation.
    pub ops: Vec<u64>,
    pub log_index: Option<u64>,
    /// The number of the fault that opens the text. It is not stored.
    pub(crate) fault: Option<u32>,
    /// When the violation was seen, if its citations do not tell. It is not stored.
    pub(crate) seen_ns: Option<u64>,
}

impl Violation {
    #[must_use]
    pub const fn of(rule: Rule, text: String) -> Self {
        Self { rule, text, ops: Vec::new(), log_index: None, fault: None, seen_ns: None }
    }

    /// A violation that concerns one fault. Its text opens with the fault's number.
    pub(crate) fn in_fault(rule: Rule, fault: u32, what: &str) -> Self {
        Self { fault: Some(fault), ..Self::of(rule, format!("fault {fault}: {what}")) }
    }

    /// The text without the opening that [`Self::in_fault`] gave it.
    pub(crate) fn what(&self) -> &str {
        let opening = self.fault.map(|fault| format!("fault {fault}: ")).unwrap_or_default();
        self.text.strip_prefix(&opening).unwrap_or(&self.text)
    }

    pub(crate) fn citing(self, ops: &[u64]) -> Self {
        Self { ops: ops.to_vec(), ..self }
    }

    pub(crate) fn seen_at(self, at_ns: u64) -> Self {
        Self { seen_ns: Some(at_ns), ..self }
    }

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

/// A reason why a rule can be called neither kept nor broken.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Doubt {
    pub rule: Rule,
    pub text: String,
}

/// The result of an invariant as a number of distinct orders.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderCount {
    /// The orders whose placement or issue was acknowledged.
    pub acknowledged: u64,
    /// The orders that were lost (V1), issued twice (V2), or lost as a restore announced (V24).
    pub affected: u64,
    /// If the evidence is incomplete, both counts are only lower bounds.
    pub is_exact: bool,
}

/// The result of an invariant, or of a failure of 2024. It groups the results of the check's rules.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Finding {
    pub id: String,
    pub name: String,
    /// For a failure of 2024, the ids of the invariants that it violates. Otherwise empty.
    pub shown_by: Vec<String>,
    /// The number of items that were examined.
    pub checked: u64,
    /// Counts all violations, including those that are not shown.
    pub violations: u64,
    /// Counts those of the violations that are missed objectives.
    pub misses: u64,
    pub shown: Vec<Violation>,
    /// Reasons why the check is inconclusive, even if it has no violation.
    pub inconclusive: Vec<Doubt>,
    /// The bounds that the check tested, each with the worst value measured.
    pub measurements: Measurements,
    /// What the run would have needed to test the invariant, such as a wrong clock. It is set only
    /// if the finding is neither violated nor inconclusive.
    pub not_provoked: Option<String>,
    /// Only V1, V2 and V24 count orders.
    pub orders: Option<OrderCount>,
    /// The earliest violation that names a defect.
    cause: Option<Violation>,
    /// Counts of items that could not be checked, keyed by their description.
    unchecked: BTreeMap<String, u64>,
    /// The reason to give if nothing was examined. An empty check says nothing about the system.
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

    /// Records a violation of any rule.
    pub fn record(&mut self, violation: Violation) {
        self.violations += 1;
        self.misses += u64::from(violation.rule.is_objective());
        self.show(violation);
    }

    /// Records a violation. If an `excuse` says that the tool or the machine was too slow, leaves
    /// the violation's rule undecided instead.
    pub(crate) fn record_unless(&mut self, excuse: Option<String>, violation: Violation) {
        let Some(excuse) = excuse else { return self.record(violation) };
        self.cannot_judge(violation.rule, format!("{}; but {excuse}", violation.text));
    }

    /// Records a violation of the check's own rule. One defect can cause millions, so the text is
    /// made only if it is shown.
    pub fn violated(&mut self, ops: &[u64], log_index: Option<u64>, text: impl FnOnce() -> String) {
        self.violations += 1;
        if let Some(place) = self.place_for(Class::Safety, log_index) {
            let violation = Violation::of(Rule::of_check(&self.id), text()).citing(ops);
            self.show_at(place, Violation { log_index, ..violation });
        }
    }

    /// Like [`Self::violated`], for a violation that cites no call and was seen at `at_ns`.
    pub(crate) fn violated_at(&mut self, at_ns: u64, log_index: Option<u64>, text: String) {
        let violation = Violation::of(Rule::of_check(&self.id), text).seen_at(at_ns);
        self.record(Violation { log_index, ..violation });
    }

    /// Like [`Self::violated`], for a violation that concerns one fault.
    pub(crate) fn violated_in_fault(&mut self, fault: u32, log_index: Option<u64>, what: &str) {
        let violation = Violation::in_fault(Rule::of_check(&self.id), fault, what);
        self.record(Violation { log_index, ..violation });
    }

    /// Like [`Self::violated`], for a violation that describes the defect itself, and not a
    /// symptom. The verdict's explanation opens with such a violation.
    pub(crate) fn violated_as_cause(&mut self, at_ns: u64, ops: &[u64], text: String) {
        let violation = Violation::of(Rule::of_check(&self.id), text).citing(ops).seen_at(at_ns);
        self.record(violation.clone());
        self.keep_earlier_cause(Some(violation));
    }

    fn keep_earlier_cause(&mut self, other: Option<Violation>) {
        self.cause = self.cause.take().into_iter().chain(other).min_by_key(|cause| cause.seen_ns);
    }

    pub(crate) fn cause(&self) -> Option<(u64, &Violation)> {
        self.cause.as_ref().and_then(|cause| Some((cause.seen_ns?, cause)))
    }

    /// Dates the shown violations that cite this log entry, unless they have a time.
    pub(crate) fn date_entry(&mut self, log_index: u64, at_ns: u64) {
        for violation in self.shown.iter_mut().filter(|shown| shown.log_index == Some(log_index)) {
            violation.seen_ns.get_or_insert(at_ns);
        }
    }

    fn show(&mut self, violation: Violation) {
        if let Some(place) = self.place_for(violation.rule.class, violation.log_index) {
            self.show_at(place, violation);
        }
    }

    /// The position in `shown` for a new violation, if it deserves one.
    fn place_for(&self, class: Class, log_index: Option<u64>) -> Option<usize> {
        if self.shown.iter().filter(|shown| shown.rule.class == class).count() < SHOWN_MAX {
            return Some(self.shown.len());
        }

        // The list is full, but the verdict's explanation needs the earliest violation. So that one
        // replaces the last safety violation in the list.
        log_index.filter(|index| self.is_earliest(*index))?;
        self.shown.iter().rposition(|shown| !shown.rule.is_objective())
    }

    fn show_at(&mut self, place: usize, violation: Violation) {
        match self.shown.get_mut(place) {
            Some(replaced) => *replaced = violation,
            None => self.shown.push(violation),
        }
    }

    fn is_earliest(&self, log_index: u64) -> bool {
        self.shown.iter().filter_map(|shown| shown.log_index).all(|shown| log_index < shown)
    }

    /// The shown violations of safety or, if there are none, the missed objectives.
    pub fn gravest(&self) -> impl Iterator<Item = &Violation> {
        let shown = self.shown.iter();
        shown.filter(|shown| self.only_missed_objectives() || !shown.rule.is_objective())
    }

    /// Records why a rule can be called neither kept nor broken.
    pub(crate) fn cannot_judge(&mut self, rule: Rule, why: impl Into<String>) {
        if self.doubts_about(rule.class).count() < SHOWN_MAX {
            self.inconclusive.push(Doubt { rule, text: why.into() });
        }
    }

    /// Like [`Self::cannot_judge`], for the check's own rule.
    pub fn mark_inconclusive(&mut self, why: impl Into<String>) {
        self.cannot_judge(Rule::of_check(&self.id), why);
    }

    fn doubts_about(&self, class: Class) -> impl Iterator<Item = &Doubt> {
        self.inconclusive.iter().filter(move |doubt| doubt.rule.class == class)
    }

    /// Removes the missed objectives, and returns those that were shown.
    pub(crate) fn take_misses(&mut self) -> Vec<Violation> {
        self.violations = self.safety_violations();
        self.misses = 0;
        self.shown.extract_if(.., |shown| shown.rule.is_objective()).collect()
    }

    /// Keeps only the results that concern safety.
    pub(crate) fn drop_objectives(&mut self) {
        self.take_misses();
        self.inconclusive.retain(|doubt| !doubt.rule.is_objective());
        self.measurements = Measurements::default();
    }

    /// Keeps only what an unfinished run can prove: its safety violations. Without one, the finding
    /// is inconclusive. No objective is missed, because the stop may have cut its time short.
    pub(crate) fn mark_unfinished(&mut self) {
        self.take_misses();
        self.measurements = Measurements::default();
        self.not_provoked = None;

        if self.violations == 0 && !self.is_safety_inconclusive() {
            self.cannot_judge(Rule::FINISHED, "the run did not finish");
        }
    }

    /// The violations that are not missed objectives.
    #[must_use]
    pub fn safety_violations(&self) -> u64 {
        self.violations.saturating_sub(self.misses)
    }

    #[must_use]
    pub fn is_safety_inconclusive(&self) -> bool {
        self.doubts_about(Class::Safety).next().is_some()
    }

    #[must_use]
    pub fn has_unmeasured_objective(&self) -> bool {
        self.doubts_about(Class::Objective).next().is_some()
    }

    /// Whether it has violations, and all of them are missed objectives.
    #[must_use]
    pub fn only_missed_objectives(&self) -> bool {
        self.violations > 0 && self.safety_violations() == 0
    }

    /// Records that `count` items could not be checked. The reason reads "{count} {what}".
    pub(crate) fn doubt(&mut self, count: u64, what: &str) {
        if count > 0 {
            *self.unchecked.entry(what.to_owned()).or_default() += count;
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
        self.misses += other.misses;
        other.shown.into_iter().for_each(|violation| self.show(violation));
        self.keep_earlier_cause(other.cause);
        self.measurements.merge(other.measurements);
        for doubt in other.inconclusive {
            // Every shard may give the same reason.
            if !self.inconclusive.contains(&doubt) {
                self.cannot_judge(doubt.rule, doubt.text);
            }
        }
        other.unchecked.iter().for_each(|(what, count)| self.doubt(*count, what));
        self.if_empty = self.if_empty.take().or(other.if_empty);
    }

    /// Adds the results of another check, or of a part that has no id, as results of this check's
    /// own rule. They must all concern safety.
    pub(crate) fn adopt(&mut self, mut other: Self) {
        let own = Rule::of_check(&self.id);
        let broken = other.shown.iter_mut().chain(&mut other.cause).map(|shown| &mut shown.rule);
        for rule in broken.chain(other.inconclusive.iter_mut().map(|doubt| &mut doubt.rule)) {
            assert!(!rule.is_objective(), "{} is an objective", rule.name);
            *rule = own.clone();
        }
        self.merge(other);
    }

    /// Finalises the finding once the whole run has been examined.
    #[must_use]
    pub(crate) fn conclude(mut self) -> Self {
        for (what, count) in std::mem::take(&mut self.unchecked) {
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
    fn adopted_violation_breaks_the_rule_of_its_new_check() {
        let mut restore = Finding::of(Invariant::Restore);
        restore.adopt(violated(1));
        assert_eq!(restore.shown[0].rule.name, "V24.restore");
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
            (finding.checked, finding.reasons()),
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
                finding.record(Violation::of(Rule::P99, format!("slow {nth}")));
                finding.cannot_judge(Rule::P99, format!("too few {nth}"));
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
            assert_eq!(finding.shown.len(), SHOWN_MAX + 1);
            assert_eq!(finding.inconclusive.len(), SHOWN_MAX + 1);
        }
    }

    #[test]
    fn merging_keeps_timing_results_out_of_safety() {
        let mut timing = Finding::new("V12", "");
        timing.record(Violation::of(Rule::KNOWN, "slow".into()).citing(&[1]));
        timing.cannot_judge(Rule::KNOWN, "too few");
        let mut merged = Finding::new("V12", "");
        merged.merge(timing.clone());
        assert_eq!(merged, timing);
    }

    #[test]
    fn empty_check_is_inconclusive_unless_violated() {
        let empty = || Finding::new("V1", "").inconclusive_if_empty("no call");
        assert_eq!(empty().conclude().reasons(), ["there was nothing to check: no call"]);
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
