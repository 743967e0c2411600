//! The form of a [`Finding`] in `verdict.json`.
//!
//! The released keys give no rule for a result, and mark an objective by repeating its text under
//! `objectives`. They are still written. They are read only from a verdict of a release before
//! 0.7.0, so this is the one place that tells results apart by their texts.

use serde::{Deserialize, Serialize};

use super::{Doubt, Finding, OrderCount, Violation};
use crate::measurement::Measurements;
use crate::{Class, Rule};

#[derive(Serialize, Deserialize)]
pub(super) struct Stored {
    #[serde(flatten)]
    heading: Heading,
    checked: u64,
    violations: u64,
    #[serde(default)]
    shown: Vec<StoredViolation>,
    #[serde(default)]
    inconclusive: Vec<String>,
    /// The reasons in `inconclusive`, with their rules.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    doubts: Vec<Doubt>,
    #[serde(default)]
    objectives: Objectives,
    #[serde(default, skip_serializing_if = "Measurements::is_empty")]
    measurements: Measurements,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    not_provoked: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    orders: Option<OrderCount>,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Heading {
    Invariant { id: String, name: String },
    FailureOf2024 { name: String, what: String, shown_by: Vec<String> },
}

#[derive(Serialize, Deserialize)]
struct StoredViolation {
    #[serde(default)]
    rule: Option<Rule>,
    text: String,
    ops: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log_index: Option<u64>,
}

/// Each field is the part of the finding's field of the same name that concerns objectives.
#[derive(Default, Serialize, Deserialize)]
struct Objectives {
    violations: u64,
    shown: Vec<String>,
    inconclusive: Vec<String>,
}

impl From<Finding> for Stored {
    fn from(finding: Finding) -> Self {
        let missed = finding.shown.iter().filter(|shown| shown.rule.is_objective());
        let unmeasured = finding.inconclusive.iter().filter(|doubt| doubt.rule.is_objective());
        let objectives = Objectives {
            violations: finding.misses,
            shown: missed.map(|shown| shown.text.clone()).collect(),
            inconclusive: unmeasured.map(|doubt| doubt.text.clone()).collect(),
        };

        let Finding { id, name, shown_by, .. } = finding;
        let heading = if shown_by.is_empty() {
            Heading::Invariant { id, name }
        } else {
            Heading::FailureOf2024 { name: id, what: name, shown_by }
        };
        let store = |Violation { rule, text, ops, log_index, .. }| StoredViolation {
            rule: Some(rule),
            text,
            ops,
            log_index,
        };

        Self {
            heading,
            checked: finding.checked,
            violations: finding.violations,
            shown: finding.shown.into_iter().map(store).collect(),
            inconclusive: finding.inconclusive.iter().map(|doubt| doubt.text.clone()).collect(),
            doubts: finding.inconclusive,
            objectives,
            measurements: finding.measurements,
            not_provoked: finding.not_provoked,
            orders: finding.orders,
        }
    }
}

impl From<Stored> for Finding {
    fn from(stored: Stored) -> Self {
        let (id, name, shown_by) = match stored.heading {
            Heading::Invariant { id, name } => (id, name, Vec::new()),
            Heading::FailureOf2024 { name, what, shown_by } => (name, what, shown_by),
        };

        let objectives = &stored.objectives;
        let violation = |StoredViolation { rule, text, ops, log_index }| {
            let rule = rule.unwrap_or_else(|| earlier_rule(&id, &text, &objectives.shown));
            Violation { ops, log_index, ..Violation::of(rule, text) }
        };
        let earlier_doubt =
            |text: String| Doubt { rule: earlier_rule(&id, &text, &objectives.inconclusive), text };

        let shown = stored.shown.into_iter().map(violation).collect();
        let inconclusive = if stored.doubts.is_empty() {
            stored.inconclusive.into_iter().map(earlier_doubt).collect()
        } else {
            stored.doubts
        };

        Self {
            id,
            name,
            shown_by,
            checked: stored.checked,
            violations: stored.violations,
            misses: objectives.violations,
            shown,
            inconclusive,
            measurements: stored.measurements,
            not_provoked: stored.not_provoked,
            orders: stored.orders,
            ..Self::default()
        }
    }
}

/// The rule of a result that an earlier release stored. A summary depends on only two names.
fn earlier_rule(check: &str, text: &String, objectives: &[String]) -> Rule {
    let class = if objectives.contains(text) { Class::Objective } else { Class::Safety };
    match class {
        Class::Objective if text.contains("stayed down for") => Rule::POSSIBLE_OUTAGE,
        Class::Safety if text == "the run did not finish" => Rule::FINISHED,
        Class::Objective | Class::Safety => Rule { name: check.to_owned().into(), class },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn with_every_result() -> Finding {
        let mut finding = Finding::new("V14", "recovery");
        finding.record(Violation::of(Rule::P99, "slow".into()));
        finding.violated(&[1], Some(2), || "lost".into());
        finding.cannot_judge(Rule::POSSIBLE_OUTAGE, "fault 1: sales stayed down for 12 s");
        finding.mark_inconclusive("a gap");
        finding
    }

    #[test]
    fn finding_reads_back_with_its_rules() {
        let invariant = with_every_result();
        let failure = Finding { shown_by: vec!["V1".into()], ..invariant.clone() };
        for finding in [invariant, failure] {
            assert_eq!(serde_json::from_value::<Finding>(json!(finding)).unwrap(), finding);
        }
    }

    #[test]
    fn released_keys_alone_give_each_result_its_class() {
        let mut stored = json!(with_every_result());
        stored.as_object_mut().unwrap().remove("doubts");
        for shown in stored["shown"].as_array_mut().unwrap() {
            shown.as_object_mut().unwrap().remove("rule");
        }

        let read: Finding = serde_json::from_value(stored).unwrap();

        let classes: Vec<Class> = read.shown.iter().map(|shown| shown.rule.class).collect();
        assert_eq!(classes, [Class::Objective, Class::Safety]);
        assert_eq!(read.inconclusive[0].rule, Rule::POSSIBLE_OUTAGE);
        assert_eq!((read.safety_violations(), read.is_safety_inconclusive()), (1, true));
    }
}
