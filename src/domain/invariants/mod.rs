//! Invariants of the ledger, one file per group.
//!
//! The predicates count from the records alone and share no code with the commands that they check.
//! Only [`contradictions`] uses the stored totals instead. Each predicate checks one state, and
//! [`violations`] runs them all. [`check_across_orders`] and [`check_each_order`] run those that
//! need only records, on any [`Tables`], in bounded memory. The predicates that compare two states
//! are in `tests/domain/transitions.rs`.
//!
//! Properties that are visible only from outside, such as lost acknowledgements or inconsistent
//! responses, are checked by the drills.

mod accounts;
mod findings;
mod money;
mod quotas;
mod refunds;
mod reversals;
mod seals;
mod serials;
mod stampings;
mod stock;
mod sums;
mod sweep;
mod tables;
mod totals;

pub use accounts::account_indexes_match_records;
pub use findings::Findings;
pub use sums::{Contradiction, contradictions};
pub use sweep::{check_across_orders, check_each_order};
pub use tables::Tables;

use super::ledger::MemoryLedger;
use super::names::{AccountId, DocumentDigest, OrderId, PaymentName, SeriesCode};

/// A broken invariant and the records involved.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    #[error("stamp {number} of series {series} is issued to order {first} and to order {second}")]
    DuplicateSerial { series: SeriesCode, number: u64, first: OrderId, second: OrderId },
    #[error("order {order} has stamps outside the issued range of its series")]
    SerialOutsideRange { order: OrderId },
    #[error("series {series}: {what} is stored as {kept}, but its orders add up to {counted}")]
    StockUnaccounted { series: SeriesCode, what: &'static str, kept: u64, counted: u64 },
    #[error(
        "Rp{received} received and Rp{lost} lost, but Rp{issued_value} issued, Rp{fees} in fees, \
         Rp{held} held, Rp{refund_due} refund due, Rp{refunded} refunded and Rp{reversed} reversed"
    )]
    MoneyUnaccounted {
        received: u128,
        issued_value: u128,
        held: u128,
        refund_due: u128,
        refunded: u128,
        fees: u128,
        reversed: u128,
        lost: u128,
    },
    #[error("order {order} is issued without an applied payment")]
    IssuedWithoutPayment { order: OrderId },
    #[error("payment {payment} is applied, but order {order} is not issued for it")]
    AppliedWithoutIssue { payment: PaymentName, order: OrderId },
    #[error("payments {first} and {second} are both applied to order {order}")]
    PaymentCountedTwice { order: OrderId, first: PaymentName, second: PaymentName },
    #[error("payment {payment} {conflict}")]
    RefundMisplaced { payment: PaymentName, conflict: &'static str },
    #[error("policy {version} is out of sequence")]
    PolicyMisplaced { version: u32 },
    #[error("the stamp of order {order} on document {document} {conflict}")]
    StampMisplaced { order: OrderId, document: DocumentDigest, conflict: &'static str },
    #[error(
        "the amount of order {order} is not its quantity times the face value, or differs from \
         what was paid"
    )]
    AmountWrong { order: OrderId },
    #[error("the total {field} is stored as {kept}, but the records add up to {counted}")]
    TotalsWrong { field: &'static str, kept: u128, counted: u128 },
    #[error("order {order} {strayed}")]
    OrderStrayed { order: OrderId, strayed: &'static str },
    #[error("payment {payment} {changed}")]
    PaymentChanged { payment: PaymentName, changed: &'static str },
    #[error("the index of {index} differs from the records of account {account}")]
    IndexWrong { account: AccountId, index: &'static str },
    #[error("the seals of stamp {number} of series {series} {conflict}")]
    SealsWrong { series: SeriesCode, number: u64, conflict: &'static str },
    #[error("{holder} is charged {kept} unpaid stamps, but its orders add up to {counted}")]
    QuotaWrong { holder: String, kept: u64, counted: u64 },
}

/// Runs every single-state predicate, on each drill ledger too. Empty if all hold.
#[must_use]
pub fn violations(ledger: &MemoryLedger) -> Vec<Violation> {
    let mut found = violations_of_records(ledger, usize::MAX);
    let Ok(index_violations) = account_indexes_match_records(ledger, ledger);
    found.extend(index_violations);
    found.extend(ledger.all_drills().flat_map(|(_, drill)| violations(drill)));
    found
}

fn violations_of_records(ledger: &MemoryLedger, kept_max: usize) -> Vec<Violation> {
    let Ok(across_orders) = check_across_orders(ledger, kept_max);
    let Ok(of_each_order) = check_each_order(ledger, kept_max);
    across_orders.followed_by(of_each_order)
}

/// A small ledger with an order in every state, made by the commands, for the predicates' own
/// tests.
#[cfg(test)]
mod fixture {
    use super::findings::Predicate;
    use super::{Violation, check_across_orders, check_each_order};
    use crate::series::SeriesTerms;
    use crate::stamping::StampSource;
    use crate::{
        AccountId, Action, Change, DocumentDigest, FeatureLevel, Gateway, LedgerTime, MemoryLedger,
        Order, OrderId, Payment, PaymentId, PaymentName, PaymentReport, Place, Quantity, Rupiah,
        SeriesCode, SettlementReference, StampNumber, apply, clamp_time,
    };

    pub(super) const AWAITING: OrderId = OrderId::from_bytes([1; 16]);
    pub(super) const ISSUED: OrderId = OrderId::from_bytes([2; 16]);
    pub(super) const ALSO_ISSUED: OrderId = OrderId::from_bytes([3; 16]);
    const CANCELLED: OrderId = OrderId::from_bytes([4; 16]);
    const EXPIRED: OrderId = OrderId::from_bytes([5; 16]);
    pub(super) const VOIDED: OrderId = OrderId::from_bytes([6; 16]);
    pub(super) const DOCUMENT: DocumentDigest = DocumentDigest::from_bytes([8; 32]);

    /// Returns the violations of one predicate.
    pub(super) fn found_by(predicate: Predicate, ledger: &MemoryLedger) -> Vec<Violation> {
        let parts = [check_across_orders(ledger, usize::MAX), check_each_order(ledger, usize::MAX)];
        parts.into_iter().flatten().flat_map(|findings| findings.found_by(predicate)).collect()
    }

    pub(super) fn series() -> SeriesCode {
        SeriesCode::new("A24").expect("valid")
    }

    pub(super) fn payment(id: &str) -> PaymentName {
        PaymentName {
            gateway: Gateway::new("midtrans").expect("valid"),
            payment_id: PaymentId::new(id).expect("valid"),
        }
    }

    pub(super) fn clean() -> MemoryLedger {
        let first_number = StampNumber::new(100).expect("valid");
        let terms =
            SeriesTerms::new(series(), first_number, 20, 10_000, 1_000, [7; 8]).expect("valid");
        let account = AccountId::new("a").expect("valid");
        let quantity = Quantity::new(3).expect("valid");
        let place = |order| Action::PlaceOrder {
            order,
            account: account.clone(),
            series: series(),
            quantity,
        };
        let pay = |id, order, idr| {
            Action::RecordPayment(PaymentReport::new(payment(id), order, Rupiah::from_idr(idr)))
        };
        let reference = SettlementReference::new("t1").expect("valid");
        let script = [
            (0, Action::OpenSeries(terms)),
            (1_000, place(EXPIRED)),
            (1_000, place(ISSUED)),
            (1_000, place(ALSO_ISSUED)),
            (1_000, place(CANCELLED)),
            (1_500, pay("p1", ISSUED, 30_000)),
            (1_500, pay("p2", ALSO_ISSUED, 30_000)),
            (1_600, pay("p3", ISSUED, 30_000)),
            (1_700, Action::CancelOrder { order: CANCELLED }),
            (4_000, Action::ExpireOrders { limit: 10 }),
            (4_000, place(AWAITING)),
            (4_100, pay("p4", AWAITING, 29_999)),
            // Placed last, so that the other orders keep their stamp numbers.
            (4_200, place(VOIDED)),
            (4_300, pay("p5", VOIDED, 30_000)),
            (4_400, Action::VoidOrder { order: VOIDED, paid_by: None, is_seller_fault: false }),
            (
                4_500,
                Action::StampDocument {
                    source: StampSource::Order(ALSO_ISSUED),
                    document: DOCUMENT,
                    reference: None,
                },
            ),
            (
                4_600,
                Action::SettleRefund {
                    payment: payment("p3"),
                    amount: Rupiah::from_idr(30_000),
                    reference,
                },
            ),
        ];
        let mut ledger = MemoryLedger::default();
        for (log_index, (at, action)) in (1..).zip(script) {
            let Ok((now, clock)) = clamp_time(&ledger, LedgerTime(at));
            ledger.absorb_all(clock);
            ledger.run(log_index, now, action);
        }
        ledger
    }

    impl MemoryLedger {
        pub(super) fn absorb_all(&mut self, changes: impl IntoIterator<Item = Change>) {
            changes.into_iter().for_each(|change| self.absorb(change));
        }

        /// Applies an action, which must change the ledger.
        pub(super) fn run(&mut self, log_index: u64, now: LedgerTime, action: Action) {
            let place = Place { log_index, offset: 0 };
            let Ok(decision) = apply(&*self, FeatureLevel::LATEST, place, now, &action.into());
            assert!(!decision.changes.is_empty(), "{decision:?}");
            self.absorb_all(decision.changes);
        }

        /// Drops the records for which `is_lost` holds.
        pub(super) fn without(self, is_lost: impl Fn(&Change) -> bool) -> Self {
            self.into_changes().into_iter().filter(|change| !is_lost(change)).collect()
        }

        pub(super) fn damage_payment(&mut self, id: &str, damage: impl FnOnce(&mut Payment)) {
            let mut record = self.peek::<Payment>(&payment(id)).expect("in the fixture").clone();
            damage(&mut record);
            self.absorb(Change::Payment(record));
        }

        pub(super) fn damage_order(&mut self, id: OrderId, damage: impl FnOnce(&mut Order)) {
            let mut order = self.peek::<Order>(&id).expect("in the fixture").clone();
            damage(&mut order);
            self.absorb(Change::Order(order));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ledger_built_by_commands_has_no_violations() {
        assert_eq!(violations(&fixture::clean()), []);
    }

    #[test]
    fn records_of_missing_orders_are_reported_up_to_the_limit() {
        let ledger = fixture::clean().without(|record| matches!(record, crate::Change::Order(_)));
        for (kept_max, expected) in [(usize::MAX, 3), (2, 2)] {
            let found = violations_of_records(&ledger, kept_max);
            assert_eq!(
                found
                    .iter()
                    .filter(|it| matches!(it, Violation::AppliedWithoutIssue { .. }))
                    .count(),
                expected
            );
            assert!(
                found.iter().any(|it| matches!(it, Violation::StampMisplaced { .. })),
                "{found:?}"
            );
        }
    }

    #[test]
    fn empty_ledger_has_no_violations() {
        assert_eq!(violations(&MemoryLedger::default()), []);
    }
}
