//! The check of a scenario's `[alerts]` against what a Prometheus showed, as kept in `alerts.json`.
//!
//! A wrong alert is a missed objective: it says nothing about the safety of the ledger.

use std::collections::BTreeSet;
use std::io;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::RunFolder;
use stampede_chaos_scenario::Alerts;
use stampede_chaos_util::stats::{duration, timestamp};

use super::fault_times::FaultTimes;
use crate::{Finding, Rule, Violation, limits};

const FILE: &str = "alerts.json";

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct AlertHistory {
    pub expected: Alerts,
    /// The alerts that were firing before the run. They have no span until they have cleared.
    pub firing_before: BTreeSet<String>,
    pub spans: Vec<AlertSpan>,
    /// The longest time without a response from Prometheus.
    pub longest_gap_ms: f64,
}

/// A time in which at least one instance of an alert fired, on the run's clock.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AlertSpan {
    pub name: String,
    /// The `instance` labels of the alert during this time.
    pub instances: BTreeSet<String>,
    pub fired_ms: f64,
    /// `None` if it was still firing at the end.
    pub cleared_ms: Option<f64>,
}

impl AlertHistory {
    /// Returns `None` for a run without a Prometheus.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn read(folder: &RunFolder) -> io::Result<Option<Self>> {
        match std::fs::read(folder.root().join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            bytes => serde_json::from_slice(&bytes?)
                .map(Some)
                .map_err(|error| io::Error::other(format!("{FILE}: {error}"))),
        }
    }

    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, folder: &RunFolder) -> io::Result<()> {
        std::fs::write(folder.root().join(FILE), serde_json::to_vec_pretty(self)?)
    }

    fn spans_of<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a AlertSpan> {
        self.spans.iter().filter(move |span| span.name == name)
    }

    /// Whether every expected alert has fired and cleared.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.expected
            .fire
            .iter()
            .all(|name| self.spans_of(name).last().is_some_and(|span| span.cleared_ms.is_some()))
    }

    /// Returns `None` if the scenario expects nothing.
    #[must_use]
    pub fn check(&self, faults: &[FaultTimes]) -> Option<Finding> {
        let Alerts { fire, quiet, wait, .. } = &self.expected;
        if fire.is_empty() && quiet.is_empty() {
            return None;
        }
        let mut finding =
            Finding::new("A1", "the expected alerts fire and clear, and the others stay quiet");
        finding.checked = (fire.len() + quiet.len()) as u64;
        let is_blind = self.longest_gap_ms > limits::PROMETHEUS_SILENCE_MAX.as_secs_f64() * 1e3;
        if is_blind {
            let why = format!("Prometheus did not respond for {}", duration(self.longest_gap_ms));
            finding.cannot_judge(Rule::ALERTS, why);
        }
        // An alert must not fire before the first fault. `injected_ms` is when a fault hit its last
        // target. That is still earlier than any alert about the first target, because a scrape
        // takes longer than the injection.
        let first_fault =
            faults.iter().filter_map(|fault| fault.injected_ms).fold(f64::INFINITY, f64::min);
        let mut miss = |text| finding.record(Violation::of(Rule::ALERTS, text));
        for name in fire {
            match (self.spans_of(name).next(), self.spans_of(name).last()) {
                (Some(first), _) if first.fired_ms < first_fault => {
                    miss(format!(
                        "{name} fired at {}, before any fault",
                        timestamp(first.fired_ms)
                    ));
                }
                (_, Some(last)) if last.cleared_ms.is_some() => {}
                _ if is_blind => {}
                (_, Some(_)) => miss(format!("{name} was still firing after alerts.wait ({wait})")),
                (_, None) => miss(format!("{name} never fired")),
            }
        }
        let must_be_quiet = |name: &String| {
            quiet.contains(name) || (quiet.contains(Alerts::OTHERS) && !fire.contains(name))
        };
        for span in self.spans.iter().filter(|span| must_be_quiet(&span.name)) {
            let fired = timestamp(span.fired_ms);
            miss(format!("{} fired at {fired}, but must stay quiet", span.name));
        }
        Some(finding.conclude())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first fault is at 1,000 ms. `Down` must fire.
    fn check(quiet: &str, spans: &[(&str, f64, Option<f64>)], longest_gap_ms: f64) -> Finding {
        let expected = Alerts {
            fire: ["Down".to_owned()].into(),
            quiet: [quiet.to_owned()].into(),
            ..Alerts::default()
        };
        let span = |&(name, fired_ms, cleared_ms): &(&str, _, _)| AlertSpan {
            name: name.to_owned(),
            instances: BTreeSet::new(),
            fired_ms,
            cleared_ms,
        };
        let history = AlertHistory {
            expected,
            spans: spans.iter().map(span).collect(),
            longest_gap_ms,
            ..AlertHistory::default()
        };
        history.check(&[FaultTimes { injected_ms: Some(1e3), ..FaultTimes::default() }]).unwrap()
    }

    #[test]
    fn each_wrong_alert_is_a_missed_objective() {
        let down = ("Down", 2e3, Some(3e3));
        let other = ("Other", 2e3, Some(3e3));
        assert_eq!(check("Lag", &[down, other], 0.0).violations, 0);
        assert_eq!(check("*", &[down], 0.0).violations, 0);
        for (quiet, spans, expected) in [
            ("Lag", vec![other], "Down never fired"),
            ("Lag", vec![down, ("Down", 4e3, None)], "Down was still firing"),
            ("Lag", vec![("Down", 500.0, Some(3e3))], "before any fault"),
            ("Other", vec![down, other], "Other fired at"),
            ("*", vec![down, other], "Other fired at"),
        ] {
            let finding = check(quiet, &spans, 0.0);
            assert!(
                finding.only_missed_objectives() && finding.shown[0].text.contains(expected),
                "{finding:?}"
            );
        }
    }

    #[test]
    fn silent_prometheus_is_inconclusive() {
        let finding = check("Lag", &[], 60e3);
        assert!(
            finding.violations == 0
                && !finding.inconclusive.is_empty()
                && !finding.is_safety_inconclusive()
        );
    }
}
