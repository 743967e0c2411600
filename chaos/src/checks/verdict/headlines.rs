//! A verdict's headline statistics in words, for `show` and the report.

use stampede_chaos_util::stats::duration;

use super::Verdict;
use crate::measurement::Measurement;

impl Verdict {
    /// The headline statistics and each objective, as labelled lines.
    #[must_use]
    pub fn headlines(&self) -> Vec<(&'static str, String)> {
        let rate = format!("{} orders/s over {} s of traffic", self.orders_per_s, self.traffic_s);
        let mut lines = vec![("issued", rate)];
        if let Some(capacity) = &self.capacity {
            lines.push(("capacity", capacity.headline()));
            lines.extend(capacity.lines());
        }
        let Some(stats) = &self.stats else { return lines };

        if let Some(surge) = &stats.surge {
            lines.extend(surge.lines());
        }
        if let Some(pause) = &stats.longest_pause {
            let length = pause.length_text();
            let when = pause.circumstances();
            lines.push(("pause", format!("the longest in service was {length}, {when}")));
        }
        if let Some(restart) = stats.slowest_restart {
            let length = duration(restart.took_ms);
            let which = restart.circumstances();
            lines.push(("restart", format!("the slowest took {length} until ready: {which}")));
        }
        for (key, measurement) in self.measurements() {
            lines.push(("bound", format!("{key}: {measurement}")));
        }
        lines
    }

    /// Each objective that was measured, with its key in a scenario.
    pub fn measurements(&self) -> impl Iterator<Item = (&str, &Measurement)> {
        self.invariants.iter().flat_map(|finding| finding.measurements.iter())
    }

    /// The ids of the invariants that the run did not put to the test.
    #[must_use]
    pub fn unprovoked(&self) -> Vec<&str> {
        self.invariants
            .iter()
            .filter(|finding| finding.not_provoked.is_some())
            .map(|finding| finding.id.as_str())
            .collect()
    }

    /// What held, such as `all 20 invariants that were tested; not provoked: V18, V22`.
    #[must_use]
    pub fn held_text(&self) -> String {
        let held = self
            .invariants
            .iter()
            .filter(|finding| finding.violations == 0 && finding.inconclusive.is_empty())
            .filter(|finding| finding.not_provoked.is_none())
            .count();
        let unprovoked = self.unprovoked();
        let tested = self.invariants.len() - unprovoked.len();

        let share = if held == tested { "all".to_owned() } else { format!("{held} of the") };
        let text = format!("{share} {tested} invariants that were tested");
        match unprovoked.as_slice() {
            [] => text,
            ids => format!("{text}; not provoked: {}", ids.join(", ")),
        }
    }
}
