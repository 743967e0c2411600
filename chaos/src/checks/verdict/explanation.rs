//! The opening sentence of a run that did not hold: what went wrong first, when, under which fault,
//! and what a node logged. It guides the reader, and never changes the verdict.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::RunFolder;
use stampede_chaos_util::stats::{duration, ms, timestamp};

use super::chronology::{Onset, cited_fault, date_divergences, onsets};
use super::node_logs::first_error;
use super::{Ruling, Verdict};
use crate::limits::{NODE_ERROR_WITHIN_MS, QUOTE_CHARS_MAX, SAME_INCIDENT_MS};
use crate::liveness::fault_times::FaultTimes;
use crate::{Evidence, Finding, Invariant, Rule};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Explanation {
    pub sentence: String,
    /// The violated checks: the likely cause, and then the others in order of time.
    pub checks: Vec<FirstViolation>,
}

/// The earliest known violation of one check.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FirstViolation {
    pub id: String,
    pub text: String,
    /// Since the start of the run. `null` if the evidence does not date it.
    pub at_ms: Option<f64>,
}

impl Verdict {
    /// Adds the explanation, unless the run held. The findings must be final.
    pub(crate) fn explain(&mut self, folder: &RunFolder, evidence: &Evidence) {
        if self.verdict == Ruling::Held {
            return;
        }
        let mut findings = self.findings();
        date_divergences(evidence, &mut findings);
        let onsets = onsets(evidence, &self.fault_times, &self.decisive(&findings));
        let is_busy = self.busy_machine_note().is_some();
        let sentence = if let Some(cause) = onsets.first() {
            let period_ms = quoted_period_ms(cause.at_ms, &self.fault_times, evidence);
            let quote = quote_a_node(folder, evidence, &period_ms, &cause.finding.id);
            let load = if is_busy { "; the machine was busy, which is no excuse" } else { "" };
            format!("{}{quote}{load}.", describe(cause, &self.fault_times))
        } else {
            let reason = self.doubts().into_iter().next().unwrap_or_default();
            let subject = if is_busy { "The machine was busy, and a check" } else { "A check" };
            format!("{subject} was inconclusive: {}.", excerpt(&reason))
        };
        let checks = onsets.iter().map(|onset| FirstViolation {
            id: onset.finding.id.clone(),
            text: onset.violation.text.clone(),
            at_ms: onset.at_ms,
        });
        self.explanation = Some(Explanation { sentence, checks: checks.collect() });
    }

    /// Returns the failed checks that explain the verdict. A check that only missed an objective is
    /// included only if every safety check passed.
    fn decisive<'a>(&self, findings: &'a [Finding]) -> Vec<&'a Finding> {
        let is_safe = self.safety == Some(Ruling::Held);
        let (invariants, failures_2024): (Vec<_>, Vec<_>) = findings
            .iter()
            .filter(|finding| finding.safety_violations() > 0 || is_safe && finding.violations > 0)
            .partition(|finding| Invariant::from_id(&finding.id).is_some());
        // The checks for the failures of 2024 mostly repeat an invariant, so prefer the invariants.
        if invariants.is_empty() { failures_2024 } else { invariants }
    }

    /// The reasons why checks are inconclusive, each after its check's id. The run's own problems,
    /// which V20 lists, usually cause the rest and come first. Objectives come last.
    #[must_use]
    pub fn doubts(&self) -> Vec<String> {
        let mut ranked = Vec::new();
        for finding in self.findings() {
            let is_coverage = finding.id == Invariant::FaultCoverage.id();
            // V20 says once for all checks that the run did not finish.
            for doubt in &finding.inconclusive {
                if is_coverage || doubt.rule != Rule::FINISHED {
                    let rank = (doubt.rule.class, !is_coverage);
                    ranked.push((rank, format!("{}: {}", finding.id, doubt.text)));
                }
            }
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, reason)| reason).collect()
    }
}

/// The beginning of a long text, without the control characters that would disturb a terminal.
#[must_use]
pub fn excerpt(text: &str) -> String {
    let mut letters = text.chars().map(|letter| if letter.is_control() { ' ' } else { letter });
    let mut kept: String = letters.by_ref().take(QUOTE_CHARS_MAX).collect();
    if letters.next().is_some() {
        kept.push('…');
    }
    kept
}

fn describe(cause: &Onset, faults: &[FaultTimes]) -> String {
    let cited = cited_fault(cause.violation, faults);
    let when = match (cause.at_ms, cited) {
        (Some(at_ms), Some(fault)) => format!("At {}, with {}", timestamp(at_ms), name(fault)),
        (Some(at_ms), None) => format!("At {}, {}", timestamp(at_ms), circumstance(at_ms, faults)),
        (None, _) => "By the end of the run".to_owned(),
    };
    let finding = cause.finding;
    let failed =
        if finding.only_missed_objectives() { "missed its objective" } else { "was violated" };
    let what = if cited.is_some() { cause.violation.what() } else { &cause.violation.text };
    format!("{when}, {} ({}) {failed}: {}", finding.id, finding.name, excerpt(what))
}

/// The faults that were active, or else the nearest one.
fn circumstance(at_ms: f64, faults: &[FaultTimes]) -> String {
    let mut active = Vec::new();
    // The inactive faults, each with its distance in time from the violation.
    let mut near = Vec::new();
    for fault in faults {
        let Some(injected_ms) = fault.injected_ms else { continue };
        if at_ms < injected_ms {
            // A fault can destroy writes that were made just before it, so a fault shortly after
            // the violation counts too.
            if injected_ms - at_ms <= SAME_INCIDENT_MS {
                near.push((injected_ms - at_ms, "before", fault));
            }
        } else if let Some(healed_ms) = fault.healed_ms.filter(|healed_ms| *healed_ms < at_ms) {
            near.push((at_ms - healed_ms, "after the end of", fault));
        } else {
            active.push(name(fault));
        }
    }
    if !active.is_empty() {
        return format!("during {}", excerpt(&active.join(" and ")));
    }
    match near.into_iter().min_by(|one, other| one.0.total_cmp(&other.0)) {
        Some((apart_ms, side, fault)) => format!("{} {side} {}", duration(apart_ms), name(fault)),
        None => "before any fault".to_owned(),
    }
}

fn name(fault: &FaultTimes) -> String {
    let nodes: Vec<String> = fault.nodes.iter().map(u16::to_string).collect();
    let targets = match nodes.as_slice() {
        [] => String::new(),
        [node] => format!(" on node {node}"),
        _ => format!(" on nodes {}", nodes.join(", ")),
    };
    format!("fault {} ({}{targets})", fault.fault, fault.kind)
}

/// The period in which a node's error may concern the violation. The period ends at the next fault,
/// because a new fault causes errors of its own.
fn quoted_period_ms(at_ms: Option<f64>, faults: &[FaultTimes], evidence: &Evidence) -> Range<f64> {
    let Some(at_ms) = at_ms else { return ms(evidence.last_ns) - NODE_ERROR_WITHIN_MS..f64::MAX };
    let end_ms = faults
        .iter()
        .filter_map(|fault| fault.injected_ms)
        .filter(|injected_ms| *injected_ms > at_ms + SAME_INCIDENT_MS)
        .fold(at_ms + NODE_ERROR_WITHIN_MS, f64::min);
    at_ms - SAME_INCIDENT_MS..end_ms
}

/// The sentence's last clause, which is empty if no node logged an error that bears on `check`.
fn quote_a_node(
    folder: &RunFolder,
    evidence: &Evidence,
    period_ms: &Range<f64>,
    check: &str,
) -> String {
    match first_error(folder, &evidence.facts, period_ms, check) {
        Ok(Some(error)) => {
            let when = timestamp(error.at_ms);
            format!("; at {when}, node {} logged {}", error.node, excerpt(&error.text))
        }
        Ok(None) => String::new(),
        Err(cause) => format!("; a node's log cannot be read: {cause}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn circumstance_is_the_active_or_the_nearest_fault() {
        let kill = |fault, injected_ms, healed_ms| FaultTimes {
            fault,
            kind: "kill-leader".into(),
            nodes: vec![2],
            injected_ms: Some(injected_ms),
            healed_ms,
            ..FaultTimes::default()
        };
        let faults = [kill(1, 5_000.0, Some(6_000.0)), kill(2, 20_000.0, None)];
        for (at_ms, expected) in [
            (100.0, "before any fault"),
            (5_500.0, "during fault 1 (kill-leader on node 2)"),
            (8_000.0, "2.00 s after the end of fault 1 (kill-leader on node 2)"),
            (19_800.0, "200 ms before fault 2 (kill-leader on node 2)"),
            (90_000.0, "during fault 2 (kill-leader on node 2)"),
        ] {
            assert_eq!(circumstance(at_ms, &faults), expected);
        }
    }

    #[test]
    fn excerpt_is_bounded_and_has_no_control_characters() {
        assert_eq!(excerpt("a\n\u{1b}b"), "a  b");
        let longest = "é".repeat(QUOTE_CHARS_MAX);
        assert_eq!(excerpt(&longest), longest);
        assert_eq!(excerpt(&longest.repeat(2)), format!("{longest}…"));
    }
}
