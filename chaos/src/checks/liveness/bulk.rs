//! V28: every order of a bulk load is issued, within the scenario's time.
//!
//! The count and the time come from the responses in the history, not from the load generator. The
//! time is an objective. Any other count than the planned one leaves safety inconclusive: the run
//! was not the one that the scenario describes.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::timeline::arrivals_start;
use crate::checks::{Case, Evidence, Finding, Invariant};
use crate::history::{OrderId, Outcome, Request, WriteAnswer, Written};
use crate::util::hash::Set;
use crate::util::stats::{MS, float, grouped};

/// The acknowledged issues in the bulk load's series, and the time of its last issue or stamping.
#[derive(Debug, Clone, Copy, Default)]
pub struct BulkIssues {
    orders: u64,
    last_ns: u64,
}

impl BulkIssues {
    pub(crate) fn of(case: &Case) -> Self {
        let Some(bulk) = &case.evidence.facts.bulk else { return Self::default() };
        let (mut orders, mut last_ns) = (Set::<OrderId>::default(), 0);
        for op in &case.lot.ops {
            let Some(known) = op.known() else { continue };
            let Outcome::Written(Written { answer, .. }) = &known.outcome else { continue };
            match (&op.invoke.request, answer) {
                (Request::RecordPayment { order, .. }, WriteAnswer::Recorded { serials: Some(serials), .. })
                    if serials.series == bulk.series.as_bytes() =>
                {
                    orders.insert(*order);
                }
                (_, WriteAnswer::Stamped { series, .. }) if series == bulk.series.as_bytes() => {}
                _ => continue,
            }
            last_ns = known.at_ns.max(last_ns);
        }
        Self { orders: orders.len() as u64, last_ns }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        *self = Self { orders: self.orders + other.orders, last_ns: self.last_ns.max(other.last_ns) };
    }

    /// Returns `None` if the run had no bulk load.
    pub(crate) fn result(self, evidence: &Evidence) -> Option<BulkResult> {
        let bulk = evidence.facts.bulk.as_ref()?;
        let took_ms = self.last_ns.saturating_sub(arrivals_start(evidence)).div_ceil(MS);
        Some(BulkResult { orders: bulk.orders, issued: self.orders, took_ms, within_ms: bulk.within_ms })
    }
}

/// The size and duration of a bulk load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BulkResult {
    /// Orders that the scenario asks for.
    pub orders: u64,
    /// Orders whose issue was acknowledged.
    pub issued: u64,
    /// From the start of the warm-up to the last acknowledgement.
    pub took_ms: u64,
    /// The objective for `took_ms`.
    pub within_ms: u64,
}

impl BulkResult {
    pub(crate) fn finding(self) -> Finding {
        let mut finding = Finding::of(Invariant::BulkLoad);
        finding.checked = self.issued;
        if self.issued != self.orders {
            finding.mark_inconclusive(format!(
                "{} of {} orders were issued; if time ran out, raise phases.faults",
                self.issued, self.orders
            ));
        }
        if self.took_ms > self.within_ms {
            finding.missed(&[], self.to_string());
        } else if self.issued < self.orders {
            finding.unmeasured("the bulk load did not finish");
        }
        finding
    }
}

impl fmt::Display for BulkResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [issued, orders, per_s] = [self.issued, self.orders, self.issued * 1_000 / self.took_ms.max(1)].map(grouped);
        let [took_s, within_s] = [self.took_ms, self.within_ms].map(|ms| float(ms) / 1_000.0);
        write!(f, "{issued} of {orders} orders issued in {took_s:.1} s, {per_s} orders/s; the objective is {within_s} s")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_an_objective_and_a_wrong_count_is_inconclusive() {
        // Issued and time; then missed, unmeasured, and safety inconclusive.
        for (issued, took_ms, expected) in [
            (10, 100, (false, false, false)),
            (10, 101, (true, false, false)),
            (9, 100, (false, true, true)),
            (9, 101, (true, false, true)),
            (11, 100, (false, false, true)),
        ] {
            let it = BulkResult { orders: 10, issued, took_ms, within_ms: 100 }.finding();
            let found = (it.only_missed_objectives(), !it.objectives.inconclusive.is_empty(), it.is_safety_inconclusive());
            assert_eq!(found, expected, "{issued} in {took_ms} ms");
        }
    }
}
