//! Figures of a run with portals, for the coverage of V32 and V33, `verdict.json` and the report.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stampede_chaos_model::{ACCOUNT_QUOTA_EXCEEDED, PORTAL_QUOTA_EXCEEDED};
use stampede_chaos_util::stats::{Spread, grouped};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PortalResults {
    /// The number of each quota's refusals, of `events`, and of the deliveries with each reaction.
    pub(crate) counts: BTreeMap<String, u64>,
    /// By portal, the time from an event to its first delivery that was accepted or refused.
    pub(crate) delivery_ms: BTreeMap<String, Spread>,
    pub flood: Option<FloodResult>,
}

/// Rates are orders a second, during the flood.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FloodResult {
    /// The orders that the flooding portal sent, including retries.
    pub(crate) offered_per_s: f64,
    /// The orders of all portals that the ledger accepted or refused.
    pub(crate) capacity_per_s: f64,
    pub multiple: f64,
    pub others: Vec<Kept>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Kept {
    pub(crate) portal: String,
    pub(crate) offered_per_s: f64,
    /// The orders that were accepted at the first attempt.
    pub(crate) served_per_s: f64,
    pub kept_percent: f64,
}

impl PortalResults {
    pub(crate) fn count(&self, name: &str) -> u64 {
        self.counts.get(name).copied().unwrap_or(0)
    }

    pub(super) fn add(&mut self, name: &str, count: u64) {
        *self.counts.entry(name.to_owned()).or_default() += count;
    }

    /// The lines of the summary and the report, each with its label.
    pub fn lines(&self) -> Vec<(&'static str, String)> {
        let count = |name| grouped(self.count(name));
        let by_portal = count(PORTAL_QUOTA_EXCEEDED);
        let by_account = count(ACCOUNT_QUOTA_EXCEEDED);
        let mut lines = vec![(
            "quotas",
            format!(
                "refused {by_portal} orders for a portal's limit, {by_account} for an account's"
            ),
        )];
        if let Some(FloodResult { offered_per_s, capacity_per_s, multiple, others }) = &self.flood {
            lines.push((
                "flood",
                format!(
                    "{offered_per_s} orders/s, {multiple} times the {capacity_per_s} that were \
                     decided"
                ),
            ));
            lines.extend(others.iter().map(
                |Kept { portal, offered_per_s, served_per_s, kept_percent }| {
                    (
                        "kept",
                        format!(
                            "{portal}: {kept_percent} %, {served_per_s} of {offered_per_s} \
                             orders/s"
                        ),
                    )
                },
            ));
        }
        if self.counts.contains_key("events") {
            let [events, accepted, errors, lost] =
                ["events", "accepted", "errors", "lost_responses"].map(count);
            lines.push((
                "events",
                format!(
                    "{events} in the feeds; {accepted} webhooks accepted, {errors} errors, {lost} \
                     lost responses"
                ),
            ));
            lines.extend(self.slowest_deliveries().map(|text| ("delay", text)));
        }
        lines
    }

    /// Describes the delivery times of the two slowest portals. The slowest alone would say little,
    /// because it is usually the portal whose endpoint was dead.
    fn slowest_deliveries(&self) -> Option<String> {
        let mut delays: Vec<_> = self.delivery_ms.iter().collect();
        delays.sort_by(|(_, left), (_, right)| right.p95.total_cmp(&left.p95));
        let named: Vec<String> = ["slowest", "next"]
            .into_iter()
            .zip(delays)
            .map(|(rank, (portal, delay))| format!("{rank} {portal}: {}", delay.durations()))
            .collect();
        (!named.is_empty()).then(|| named.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_names_the_two_slowest_portals() {
        let mut results = PortalResults::default();
        results.add("events", 3);
        for (portal, delay_ms) in [("a", 200.0), ("b", 100.0), ("c", 300.0)] {
            results.delivery_ms.insert(portal.to_owned(), Spread::of([delay_ms]).unwrap());
        }
        let mut lines = results.lines();
        lines.retain(|(label, _)| *label == "delay");
        assert_eq!(lines, [("delay", "slowest c: 300 ms; next a: 200 ms".to_owned())]);
    }
}
