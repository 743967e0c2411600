//! V28: every order of a bulk load is issued, within the scenario's time.
//!
//! The count and the time come from the responses in the history, not from the load generator. The
//! time is an objective. Any other count of orders or stampings than the planned one leaves safety
//! inconclusive: the run was not the one that the scenario describes.

use std::fmt;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::{OrderId, Outcome, Request, WriteAnswer, Written};
use stampede_chaos_util::hash::Set;
use stampede_chaos_util::stats::{MS, float, grouped};

use super::timeline::arrivals_start;
use crate::measurement::Objective;
use crate::{Case, Evidence, Finding, Invariant, Rule, Violation};

/// The acknowledged issues and stampings in the bulk load's series, and the time of the last.
#[derive(Debug, Clone, Copy, Default)]
pub struct BulkIssues {
    orders: u64,
    stamps: u64,
    stampings: u64,
    /// Whether a stamping was sent for an order of the bulk load, whatever the outcome.
    has_sent_stampings: bool,
    last_ns: u64,
}

impl BulkIssues {
    pub(crate) fn from_case(case: &Case) -> Self {
        let Some(bulk) = &case.evidence.facts.bulk else { return Self::default() };
        let mut orders = Set::<OrderId>::default();
        let mut stamped = Set::<u64>::default();
        let mut stamps = 0;
        let mut last_ns = 0;
        for op in &case.lot.ops {
            let Some(known) = op.known() else { continue };
            let Outcome::Written(Written { answer, .. }) = &known.outcome else { continue };
            match (&op.invoke.request, answer) {
                (
                    Request::RecordPayment { order, .. },
                    WriteAnswer::Recorded { serials: Some(serials), .. },
                ) if serials.series == bulk.series.as_bytes() => {
                    stamps += if orders.insert(*order) { u64::from(serials.quantity) } else { 0 };
                }
                (_, WriteAnswer::Stamped { series, number, .. })
                    if series == bulk.series.as_bytes() =>
                {
                    stamped.insert(*number);
                }
                _ => continue,
            }
            last_ns = known.at_ns.max(last_ns);
        }
        let mut requests = case.lot.ops.iter().map(|op| &op.invoke.request);
        let has_sent_stampings = requests
            .any(|it| matches!(it, Request::StampDocument { order, .. } if orders.contains(order)));
        Self {
            orders: orders.len() as u64,
            stamps,
            stampings: stamped.len() as u64,
            has_sent_stampings,
            last_ns,
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.orders += other.orders;
        self.stamps += other.stamps;
        self.stampings += other.stampings;
        self.has_sent_stampings |= other.has_sent_stampings;
        self.last_ns = self.last_ns.max(other.last_ns);
    }

    pub(crate) fn finding(self, result: BulkResult) -> Finding {
        let mut finding = result.finding();
        finding.checked += self.stampings;
        if self.has_sent_stampings && self.stampings != self.stamps {
            finding.mark_inconclusive(format!(
                "{} of {} stamps were put on documents; if time ran out, raise phases.faults",
                self.stampings, self.stamps
            ));
            if result.took_ms <= result.within_ms {
                finding.cannot_judge(Rule::BULK_TIME, "the bulk load's stampings did not finish");
            }
        }
        // Record the time only if it is conclusive. A load that stopped early would look fast.
        if !finding.has_unmeasured_objective() {
            let took_ms = float(result.took_ms);
            finding.measurements.time_ms(Objective::BulkTime, result.within_ms, took_ms);
        }
        finding
    }

    /// Returns `None` if the run had no bulk load.
    pub(crate) fn result(self, evidence: &Evidence) -> Option<BulkResult> {
        let bulk = evidence.facts.bulk.as_ref()?;
        let took_ms = self.last_ns.saturating_sub(arrivals_start(evidence)).div_ceil(MS);
        Some(BulkResult {
            orders: bulk.orders,
            issued: self.orders,
            took_ms,
            within_ms: bulk.within_ms,
        })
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
    fn finding(self) -> Finding {
        let mut finding = Finding::of(Invariant::BulkLoad);
        finding.checked = self.issued;
        if self.issued != self.orders {
            finding.mark_inconclusive(format!(
                "{} of {} orders were issued; if time ran out, raise phases.faults",
                self.issued, self.orders
            ));
        }
        if self.took_ms > self.within_ms {
            finding.record(Violation::of(Rule::BULK_TIME, self.to_string()));
        } else if self.issued < self.orders {
            finding.cannot_judge(Rule::BULK_TIME, "the bulk load did not finish");
        }
        finding
    }
}

impl fmt::Display for BulkResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [issued, orders, per_s] =
            [self.issued, self.orders, self.issued * 1_000 / self.took_ms.max(1)].map(grouped);
        let [took_s, within_s] = [self.took_ms, self.within_ms].map(|ms| float(ms) / 1_000.0);
        write!(
            f,
            "{issued} of {orders} orders issued in {took_s:.1} s, {per_s} orders/s; the objective \
             is {within_s} s"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_an_objective_and_a_wrong_count_is_inconclusive() {
        // Each row has the orders issued, the time taken, and the expected result as (missed,
        // unmeasured, safety inconclusive).
        for (issued, took_ms, expected) in [
            (10, 100, (false, false, false)),
            (10, 101, (true, false, false)),
            (9, 100, (false, true, true)),
            (9, 101, (true, false, true)),
            (11, 100, (false, false, true)),
        ] {
            let it = BulkResult { orders: 10, issued, took_ms, within_ms: 100 }.finding();
            let found = (
                it.only_missed_objectives(),
                it.has_unmeasured_objective(),
                it.is_safety_inconclusive(),
            );
            assert_eq!(found, expected, "{issued} in {took_ms} ms");
        }
    }

    #[test]
    fn load_that_stamps_must_use_every_stamp() {
        let result = BulkResult { orders: 2, issued: 2, took_ms: 1, within_ms: 100 };
        let shard = |has_sent_stampings, stampings| BulkIssues {
            orders: 1,
            stamps: 2,
            stampings,
            has_sent_stampings,
            last_ns: 0,
        };
        for (mut all, other, is_inconclusive) in [
            (shard(false, 0), shard(false, 0), false),
            (shard(true, 2), shard(true, 2), false),
            (shard(true, 2), shard(true, 1), true),
            (shard(true, 2), shard(false, 0), true),
            (shard(false, 0), shard(true, 0), true),
        ] {
            all.merge(other);
            let it = all.finding(result);
            assert_eq!(
                [it.is_safety_inconclusive(), it.has_unmeasured_objective()],
                [is_inconclusive; 2],
                "{all:?}"
            );
        }
    }
}
