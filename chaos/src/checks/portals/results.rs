//! Figures of a run with portals, for the coverage of V32 and V33, `verdict.json` and the report.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stampede_chaos_model::{ACCOUNT_QUOTA_EXCEEDED, PORTAL_QUOTA_EXCEEDED};
use stampede_chaos_util::stats::{Spread, grouped};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PortalResults {
    /// The number of each quota's refusals, of `events`, and of the deliveries with each reaction.
    pub(crate) counts: BTreeMap<String, u64>,
    /// By portal, the time from an event to its first delivery that was accepted or refused.
    pub(crate) delivery_ms: BTreeMap<String, Spread>,
    /// The same for the events of a surge, which `delivery_ms` leaves out.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) surge_delivery_ms: BTreeMap<String, Spread>,
    /// The portals whose endpoints the drill made fail. No objective bounds their delays.
    /// Absent in verdicts of older tools.
    pub(crate) failing_endpoints: Option<BTreeSet<String>>,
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

    /// The lines of `show` and the report, each with its label.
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

    /// Describes the delays of the slowest healthy endpoint, and of the slowest failing one.
    fn slowest_deliveries(&self) -> impl Iterator<Item = String> {
        let groups = [(false, "healthy endpoint"), (true, "endpoint that failed on purpose")];
        groups.into_iter().filter_map(|(is_failing, group)| {
            let failing = self.failing_endpoints.as_ref()?;
            let (portal, delay) = self
                .delivery_ms
                .iter()
                .filter(|(portal, _)| failing.contains(*portal) == is_failing)
                .max_by(|(_, one), (_, other)| one.p95.total_cmp(&other.p95))?;
            Some(format!("of webhooks to the slowest {group} ({portal}): {}", delay.durations()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failing_endpoint_is_set_apart_from_the_healthy_ones() {
        let mut results = PortalResults::default();
        results.failing_endpoints.get_or_insert_default().insert("c".to_owned());
        for (portal, delay_ms) in [("a", 200.0), ("b", 100.0), ("c", 300.0)] {
            results.delivery_ms.insert(portal.to_owned(), Spread::of([delay_ms]).unwrap());
        }
        assert_eq!(
            results.slowest_deliveries().collect::<Vec<_>>(),
            [
                "of webhooks to the slowest healthy endpoint (a): 200 ms",
                "of webhooks to the slowest endpoint that failed on purpose (c): 300 ms",
            ]
        );
    }
}
