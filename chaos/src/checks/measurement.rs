//! Measurements of the objectives: each one's bound, and the worst value that was compared with it.
//!
//! A check records each value at the place where it tests the bound, so the reported value is the
//! tested one. Measurements are only reported, and do not affect the verdict.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use stampede_chaos_util::stats::{MS, duration, float, tenths};

/// An objective that has a numeric bound.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Objective {
    FirstSuccess,
    P99,
    P99Back,
    WholeAgain,
    Known,
    Goodput,
    DrainedWithin,
    BulkTime,
    WebhookDelay,
    SurgeWebhookDelay,
    OthersKeep,
    NodesStayReady,
    LeaderStays,
}

impl Objective {
    /// Returns the objective's key in a scenario, and a description of what it measures.
    const fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::FirstSuccess => ("first_success", "from a healthy majority to a write"),
            Self::P99 => ("p99", "p99 latency during a fault, or overall"),
            Self::P99Back => ("p99_back", "from a healthy majority to normal latency"),
            Self::WholeAgain => ("whole_again", "service after the faults, against before"),
            Self::Known => ("known", "time to resolve an unknown outcome"),
            Self::Goodput => ("goodput_share", "goodput in the surge, against the peak"),
            Self::DrainedWithin => ("drained_within", "from the surge's end to an empty queue"),
            Self::BulkTime => ("within", "duration of the bulk load"),
            Self::WebhookDelay => ("delivered_within", "p95 delay of a portal's webhooks"),
            Self::SurgeWebhookDelay => {
                ("surge_delivered_within", "p95 delay of a surge's webhooks")
            }
            Self::OthersKeep => ("others_keep", "rate that a portal kept in the flood"),
            Self::NodesStayReady => ("nodes_stay_ready", "readiness probes that passed"),
            Self::LeaderStays => ("leader_stays", "status samples in the first leader's term"),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Unit {
    /// A time, whose bound is a maximum.
    Ms,
    /// A share, whose bound is a minimum.
    Percent,
}

impl Unit {
    #[must_use]
    pub const fn symbol(self) -> &'static str {
        match self {
            Self::Ms => "ms",
            Self::Percent => "%",
        }
    }

    fn format(self, value: f64) -> String {
        match self {
            Self::Ms => duration(value),
            Self::Percent => format!("{value} %"),
        }
    }

    fn is_worse(self, value: f64, than: f64) -> bool {
        match self {
            Self::Ms => value > than,
            Self::Percent => value < than,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Measurement {
    pub what: String,
    pub unit: Unit,
    pub bound: f64,
    /// `None` if the check stopped waiting, some time after the bound had expired.
    pub worst: Option<f64>,
}

// No value is NaN: times come from integers, and a share is never divided by zero.
impl Eq for Measurement {}

impl Measurement {
    #[must_use]
    pub fn is_within_bound(&self) -> bool {
        self.worst.is_some_and(|worst| !self.unit.is_worse(worst, self.bound))
    }

    #[must_use]
    pub fn bound_text(&self) -> String {
        let bound = self.unit.format(self.bound);
        match self.unit {
            Unit::Ms => format!("at most {bound}"),
            Unit::Percent => format!("at least {bound}"),
        }
    }

    #[must_use]
    pub fn worst_text(&self) -> String {
        match self.worst {
            None => format!("more than {}", self.unit.format(self.bound)),
            Some(worst) if self.is_within_bound() => self.unit.format(worst),
            Some(worst) => format!("{}, beyond the bound", self.unit.format(worst)),
        }
    }

    fn keep_worse(&mut self, other: Option<f64>) {
        self.worst = match (self.worst, other) {
            (Some(worst), Some(other)) if self.unit.is_worse(other, worst) => Some(other),
            (Some(worst), Some(_)) => Some(worst),
            (None, _) | (_, None) => None,
        };
    }
}

impl fmt::Display for Measurement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, worst {} ({})", self.bound_text(), self.worst_text(), self.what)
    }
}

/// The measurements of one check, by the objective's key in a scenario.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measurements(BTreeMap<String, Measurement>);

impl Measurements {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &Measurement)> {
        self.0.iter().map(|(key, measurement)| (key.as_str(), measurement))
    }

    /// Records a time. The time is rounded up, so that a missed bound never appears to be met
    /// exactly. `None` means that the bound was missed by an unknown amount.
    pub(crate) fn time(&mut self, objective: Objective, bound_ms: u64, took_ns: Option<u64>) {
        self.named_time(objective.describe(), bound_ms, took_ns);
    }

    /// Like [`Self::time`], for an objective whose key and description depend on the run.
    pub(crate) fn named_time(&mut self, name: (&str, &str), bound_ms: u64, took_ns: Option<u64>) {
        let took_ms = took_ns.map(|took_ns| float(took_ns.div_ceil(MS)));
        self.record(name, Unit::Ms, float(bound_ms), took_ms);
    }

    pub(crate) fn time_ms(&mut self, objective: Objective, bound_ms: u64, took_ms: f64) {
        self.record(objective.describe(), Unit::Ms, float(bound_ms), Some(took_ms));
    }

    /// Records `part` as a share of `whole`, rounded down. `share_min` is from 0 to 1. Records
    /// nothing if `whole` is zero.
    pub(crate) fn share(&mut self, objective: Objective, share_min: f64, part: f64, whole: f64) {
        self.named_share(objective.describe(), share_min, part, whole);
    }

    /// Like [`Self::share`], for an objective whose key and description depend on the run.
    pub(crate) fn named_share(
        &mut self,
        name: (&str, &str),
        share_min: f64,
        part: f64,
        whole: f64,
    ) {
        if whole > 0.0 {
            let percent = (1_000.0 * part / whole).floor() / 10.0;
            self.record(name, Unit::Percent, tenths(100.0 * share_min), Some(percent));
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        for (key, measurement) in other.0 {
            self.add(key, measurement);
        }
    }

    fn record(&mut self, (key, what): (&str, &str), unit: Unit, bound: f64, worst: Option<f64>) {
        self.add(key.to_owned(), Measurement { what: what.to_owned(), unit, bound, worst });
    }

    fn add(&mut self, key: String, measurement: Measurement) {
        let value = measurement.worst;
        self.0.entry(key).or_insert(measurement).keep_worse(value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each time is measured in a shard of its own, against a bound of 500 ms.
    fn worst_time(times_ns: &[Option<u64>]) -> String {
        let mut merged = Measurements::default();
        for took_ns in times_ns {
            let mut shard = Measurements::default();
            shard.time(Objective::Known, 500, *took_ns);
            merged.merge(shard);
        }
        merged.0["known"].worst_text()
    }

    #[test]
    fn worst_time_is_the_longest_and_a_miss_never_rounds_to_its_bound() {
        assert_eq!(worst_time(&[Some(MS), Some(500 * MS), Some(2 * MS)]), "500 ms");
        assert_eq!(worst_time(&[Some(500 * MS + 1)]), "501 ms, beyond the bound");
        assert_eq!(worst_time(&[Some(MS), None, Some(MS)]), "more than 500 ms");
    }

    #[test]
    fn worst_share_is_the_smallest() {
        let mut measurements = Measurements::default();
        measurements.share(Objective::Goodput, 0.9, 0.0, 0.0);
        assert!(measurements.is_empty());
        for part in [95.0, 89.99, 100.0] {
            measurements.share(Objective::Goodput, 0.9, part, 100.0);
        }
        let goodput = &measurements.0["goodput_share"];
        assert_eq!(goodput.bound_text(), "at least 90 %");
        assert_eq!(goodput.worst_text(), "89.9 %, beyond the bound");
    }
}
