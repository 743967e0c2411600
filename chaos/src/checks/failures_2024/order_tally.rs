//! Counts of the orders that were acknowledged, lost and issued twice.
//!
//! V1 and V2 count violations, and one lost order causes several. This tally counts each order
//! once. It is only reported, and never changes the verdict.

use stampede_chaos_history::{
    OrderId, Outcome, PaymentOutcome, Request, SerialsSeen, SeriesCode, WriteAnswer, Written,
};
use stampede_chaos_model::{order_id, series_code};
use stampede_chaos_util::hash::{Map, Set};

use crate::evidence::{Loss, ScanRecords};
use crate::finding::OrderCount;
use crate::{Case, Evidence, Finding, Invariant};

/// Serials that were reported for an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sale {
    series: SeriesCode,
    first: u64,
    /// Exclusive.
    end: u64,
    order: OrderId,
}

#[derive(Debug, Default)]
pub(crate) struct OrderTally {
    acknowledged: usize,
    lost: usize,
    /// Orders with an acknowledged placement or payment in the history that a restore discarded.
    lost_in_restore: usize,
    issued_twice: Set<OrderId>,
    sales: Vec<Sale>,
}

impl OrderTally {
    pub(super) fn from_case(case: &Case) -> Self {
        let mut tally = Self::default();
        tally.count_losses(case);
        tally.collect_sales(case);
        tally
    }

    fn count_losses(&mut self, case: &Case) {
        let mut acknowledged = Set::default();
        let mut lost = Set::default();
        let mut discarded = Set::default();

        for op in &case.lot.ops {
            let request = &op.invoke.request;
            let (Request::PlaceOrder { order, .. } | Request::RecordPayment { order, .. }) =
                request
            else {
                continue;
            };
            let is_placement = matches!(request, Request::PlaceOrder { .. });

            if case.evidence.loss.as_ref().is_some_and(|loss| loss.covers_write(op.id())) {
                discarded.insert(*order);
                acknowledged.extend(is_placement.then_some(*order));
            }
            for answer in &op.answers {
                let Outcome::Written(written) = &answer.outcome else { continue };
                if is_placement || is_issue(written) {
                    acknowledged.insert(*order);
                    lost.extend(is_lost(case, *order, written).then_some(*order));
                }
            }
        }

        self.acknowledged = acknowledged.len();
        self.lost = lost.len();
        // A payment may name an order that was never placed.
        self.lost_in_restore = discarded.intersection(&acknowledged).count();
    }

    fn collect_sales(&mut self, case: &Case) {
        let mut first_sales: Map<OrderId, Sale> = case.lot.map();
        for seen in &case.sightings {
            let order = seen.order;
            let sale = Sale { series: seen.series, first: seen.first, end: seen.end(), order };

            if !seen.single && *first_sales.entry(order).or_insert(sale) != sale {
                self.issued_twice.insert(order);
            }

            // Sightings are sorted by their first number, so only the ends need comparing.
            let is_repeat = self.sales.last().is_some_and(|last| {
                last.order == order && last.series == sale.series && sale.end <= last.end
            });
            if !is_repeat {
                self.sales.push(sale);
            }
        }
    }

    /// Adds another shard. No order is in two shards.
    pub(super) fn merge(&mut self, other: Self) {
        self.acknowledged += other.acknowledged;
        self.lost += other.lost;
        self.lost_in_restore += other.lost_in_restore;
        self.issued_twice.extend(other.issued_twice);
        self.sales.extend(other.sales);
    }

    /// Stores the counts in the findings of V1, V2 and V24.
    pub(crate) fn record(mut self, evidence: &Evidence, findings: &mut [Finding]) {
        self.sales.extend(evidence.loss.iter().flat_map(sales_of_other_clusters));
        self.issued_twice.extend(orders_sharing_a_serial(self.sales));

        let acknowledged = self.acknowledged as u64;
        let is_exact = is_complete(evidence, findings);
        for (invariant, affected) in [
            (Invariant::Durability, self.lost),
            (Invariant::UniqueSerials, self.issued_twice.len()),
            (Invariant::Restore, self.lost_in_restore),
        ] {
            if let Some(finding) = findings.iter_mut().find(|it| it.id == invariant.id()) {
                // The violation may lie in the discarded history, which this tally hardly sees.
                let may_miss_some = evidence.loss.is_some() && finding.safety_violations() > 0;
                let is_exact = is_exact && !may_miss_some;
                let count = OrderCount { acknowledged, affected: affected as u64, is_exact };
                finding.orders = Some(count);
            }
        }
    }
}

/// Whether every call was recorded, and compared with the final ledger of every replica.
fn is_complete(evidence: &Evidence, findings: &[Finding]) -> bool {
    let has_all_calls = !evidence.history_is_cut && !evidence.lacks_calls;
    let has_all_scans = evidence.facts.nodes.iter().all(|node| evidence.scans.contains_key(node));
    let is_in_doubt = findings.iter().any(|finding| {
        finding.id == Invariant::Durability.id() && finding.is_safety_inconclusive()
    });

    has_all_calls && has_all_scans && !is_in_doubt
}

fn is_issue(written: &Written) -> bool {
    written.answer.payment_outcome() == Some(PaymentOutcome::Applied)
}

/// Whether any replica lacks an acknowledged placement or issue. One that only lags lost nothing.
fn is_lost(case: &Case, order: OrderId, written: &Written) -> bool {
    let index = written.receipt.place.log_index;

    case.scans().any(|(_, scan, records)| {
        let is_lagging = scan.header.applied_index < index && case.evidence.may_lag_behind(index);
        !is_lagging && !is_kept(records, order, written)
    })
}

fn is_kept(records: &ScanRecords, order: OrderId, written: &Written) -> bool {
    let Some(stored) = records.orders.get(&order) else { return false };
    if !is_issue(written) || records.corrections.contains_key(&written.receipt.place) {
        return true;
    }

    let range = |serials: &SerialsSeen| (serials.first_number, serials.quantity);
    if let WriteAnswer::Recorded { serials: Some(issued), .. } = &written.answer {
        stored.serials.as_ref().map(range) == Some(range(issued))
    } else {
        // The response to a notification has no serials.
        stored.serials.is_some()
    }
}

/// The sales of the history that a restore discarded, and those of a spare cluster.
fn sales_of_other_clusters(loss: &Loss) -> impl Iterator<Item = Sale> {
    let discarded = loss.serials.iter().map(|lost| Sale {
        series: lost.series,
        first: lost.first,
        end: lost.end,
        order: lost.order,
    });
    let spare = loss.restore.spare.iter().flat_map(|spare| &spare.sales).filter_map(|sale| {
        let series = series_code(&sale.series)?;
        let order = order_id(&sale.order)?;
        Some(Sale { series, first: sale.first_number, end: sale.end_number, order })
    });
    discarded.chain(spare)
}

fn orders_sharing_a_serial(mut sales: Vec<Sale>) -> Set<OrderId> {
    sales.sort_unstable();

    let mut orders = Set::default();
    for series in sales.chunk_by(|one, other| one.series == other.series) {
        let mut furthest = &series[0];
        for sale in series {
            if sale.first < furthest.end && sale.order != furthest.order {
                orders.extend([sale.order, furthest.order]);
            }
            if sale.end > furthest.end {
                furthest = sale;
            }
        }
    }
    orders
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_order_with_a_shared_serial_counts_once() {
        let sale = |first, end, order| Sale { series: *b"A24", first, end, order: [order; 16] };
        for (sales, expected) in [
            (vec![sale(0, 3, 1), sale(3, 6, 2), sale(4, 5, 2)], 0),
            (vec![sale(0, 3, 1), Sale { series: *b"B24", ..sale(0, 3, 2) }], 0),
            (vec![sale(0, 3, 1), sale(1, 2, 2), sale(2, 3, 2)], 2),
            (vec![sale(8, 10, 3), sale(0, 9, 1), sale(1, 2, 2), sale(10, 11, 4)], 3),
        ] {
            assert_eq!(orders_sharing_a_serial(sales.clone()).len(), expected, "{sales:?}");
        }
    }
}
