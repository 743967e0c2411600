//! Money invariants: received + lost = issued value + fees + held + refund due + refunded +
//! reversed, and a payment pays for at most one order, once.

use std::collections::BTreeMap;

use super::Violation;
use crate::domain::ledger::MemoryLedger;
use crate::domain::names::{OrderId, PaymentName, Rupiah};
use crate::domain::order::Order;
use crate::domain::payment::{Payment, PaymentOutcome, Undone};

pub(super) fn idr(amount: Rupiah) -> u128 {
    amount.as_idr().into()
}

/// The payment that issued `order`, unless it was corrected: its id may then name another one.
pub(super) fn issuing_payment<'a>(ledger: &'a MemoryLedger, order: &Order) -> Option<&'a Payment> {
    let issue = order.issue()?;
    ledger.peek_payment(&issue.paid_by).filter(|_| ledger.peek_correction(issue.place).is_none())
}

/// The sums of money, each from the records that hold it.
#[derive(Default)]
pub(super) struct MoneySums {
    pub(super) received: u128,
    pub(super) issued_value: u128,
    pub(super) voided_value: u128,
    pub(super) fees: u128,
    pub(super) held: u128,
    pub(super) refund_due: u128,
    pub(super) refunded: u128,
    pub(super) reversed: u128,
    pub(super) lost: u128,
}

impl MoneySums {
    pub(super) fn of(ledger: &MemoryLedger) -> Self {
        let mut sums = Self { lost: ledger.all_corrections().map(|correction| idr(correction.loss)).sum(), ..Self::default() };
        for payment in ledger.all_payments() {
            sums.received += idr(payment.amount);
            sums.reversed += idr(payment.withdrawn());
            sums.lost += idr(payment.lost);
        }
        for refund in ledger.all_refunds() {
            *if refund.settled.is_none() { &mut sums.refund_due } else { &mut sums.refunded } += idr(refund.amount);
            sums.refunded += idr(refund.returned);
        }
        for order in ledger.all_orders().filter(|order| order.issue().is_some()) {
            let valid = idr(order.amount) * u128::from(order.valid_stamps()) / u128::from(order.quantity.get());
            let void = idr(order.amount).saturating_sub(valid);
            sums.issued_value += valid;
            sums.voided_value += void;
            // The seller keeps the fee and the price of void stamps, as far as they did not go
            // back.
            let Some(payment) = issuing_payment(ledger, order) else { continue };
            let refund = ledger.peek_refund(&payment.name).map_or(0, |refund| idr(refund.total()));
            let kept = (idr(payment.fee) + void).saturating_sub(refund + idr(payment.withdrawn()));
            sums.fees += kept.min(idr(payment.fee));
            sums.held += kept.saturating_sub(idr(payment.fee));
        }
        sums
    }
}

/// Checks that the money of the payments is all found in the orders, refunds and reversals.
#[must_use]
pub fn money_adds_up(ledger: &MemoryLedger) -> Vec<Violation> {
    let MoneySums { received, issued_value, fees, held, refund_due, refunded, reversed, lost, .. } = MoneySums::of(ledger);
    if received + lost == issued_value + fees + held + refund_due + refunded + reversed {
        return Vec::new();
    }
    vec![Violation::MoneyUnaccounted { received, issued_value, held, refund_due, refunded, fees, reversed, lost }]
}

/// An order costs its quantity times the face value, and the payment that issued it was exactly
/// that and its fee.
#[must_use]
pub fn each_order_is_priced_and_paid_exactly(ledger: &MemoryLedger) -> Vec<Violation> {
    let wrong = ledger.all_orders().filter(|order| {
        let price = ledger.peek_series(order.series).map(|series| idr(series.face_value) * u128::from(order.quantity.get()));
        let is_paid = |payment: &Payment| idr(payment.amount) == idr(order.amount) + idr(payment.fee);
        price != Some(idr(order.amount)) || !issuing_payment(ledger, order).is_none_or(is_paid)
    });
    wrong.map(|order| Violation::AmountWrong { order: order.id }).collect()
}

/// Issued orders and applied payments match one to one, and agree on the stamps.
#[must_use]
pub fn each_payment_counts_once(ledger: &MemoryLedger) -> Vec<Violation> {
    let mut found = Vec::new();
    for order in ledger.all_orders() {
        let Some(issue) = order.issue() else { continue };
        let is_its = |paid: OrderId, outcome: &PaymentOutcome| {
            paid == order.id && order.serials().map(PaymentOutcome::Applied).as_ref() == Some(outcome)
        };
        let applied = match ledger.peek_correction(issue.place) {
            Some(correction) => matches!(&correction.undone, Undone::Payment(outcome) if is_its(correction.order, outcome)),
            None => ledger.peek_payment(&issue.paid_by).is_some_and(|payment| is_its(payment.order, &payment.outcome)),
        };
        if !applied {
            found.push(Violation::IssuedWithoutPayment { order: order.id });
        }
    }
    let mut applied_to: BTreeMap<OrderId, &PaymentName> = BTreeMap::new();
    for payment in ledger.all_payments() {
        let PaymentOutcome::Applied(_) = payment.outcome else { continue };
        let order = payment.order;
        if let Some(first) = applied_to.insert(order, &payment.name) {
            let (first, second) = (first.clone(), payment.name.clone());
            found.push(Violation::PaymentCountedTwice { order, first, second });
            continue;
        }
        if ledger.peek_order(order).is_none_or(|order| order.issue().is_none()) {
            found.push(Violation::AppliedWithoutIssue { payment: payment.name.clone(), order });
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{AWAITING, ISSUED, clean, payment};
    use super::*;
    use crate::domain::Change;

    fn damage_payment(ledger: &mut MemoryLedger, id: &str, damage: impl FnOnce(&mut Payment)) {
        let mut record = ledger.peek_payment(&payment(id)).expect("in the fixture").clone();
        damage(&mut record);
        ledger.absorb(Change::Payment(record));
    }

    #[test]
    fn clean_ledger_money_adds_up() {
        assert_eq!(money_adds_up(&clean()), []);
        assert_eq!(each_order_is_priced_and_paid_exactly(&clean()), []);
        assert_eq!(each_payment_counts_once(&clean()), []);
    }

    #[test]
    fn changed_payment_amount_is_detected() {
        let mut ledger = clean();
        damage_payment(&mut ledger, "p1", |record| record.amount = Rupiah::from_idr(1));
        let (issued_value, held) = (60_000, 7_500);
        let (refund_due, refunded) = (29_999 + 22_500, 30_000);
        let received = issued_value + held + refund_due + refunded - 29_999;
        let sum =
            Violation::MoneyUnaccounted { received, issued_value, held, refund_due, refunded, fees: 0, reversed: 0, lost: 0 };
        assert_eq!(money_adds_up(&ledger), [sum]);
        assert_eq!(each_order_is_priced_and_paid_exactly(&ledger), [Violation::AmountWrong { order: ISSUED }]);
    }

    #[test]
    fn mispriced_order_is_detected() {
        let mut ledger = clean();
        ledger.damage_order(AWAITING, |order| order.amount = Rupiah::from_idr(29_999));
        assert_eq!(each_order_is_priced_and_paid_exactly(&ledger), [Violation::AmountWrong { order: AWAITING }]);
    }

    #[test]
    fn issue_for_refunded_payment_is_detected() {
        let mut ledger = clean();
        damage_payment(&mut ledger, "p1", |record| record.outcome = PaymentOutcome::AlreadyPaid);
        assert_eq!(each_payment_counts_once(&ledger), [Violation::IssuedWithoutPayment { order: ISSUED }]);
    }

    #[test]
    fn two_payments_for_one_order_are_detected() {
        let mut ledger = clean();
        let applied = ledger.peek_payment(&payment("p1")).expect("in the fixture").outcome.clone();
        damage_payment(&mut ledger, "p3", |record| record.outcome = applied);
        let twice = Violation::PaymentCountedTwice { order: ISSUED, first: payment("p1"), second: payment("p3") };
        assert_eq!(each_payment_counts_once(&ledger), [twice]);
    }

    #[test]
    fn applied_payment_without_issue_is_detected() {
        let mut ledger = clean();
        let applied = ledger.peek_payment(&payment("p1")).expect("in the fixture").outcome.clone();
        damage_payment(&mut ledger, "p4", |record| record.outcome = applied);
        let without = Violation::AppliedWithoutIssue { payment: payment("p4"), order: AWAITING };
        assert_eq!(each_payment_counts_once(&ledger), [without]);
    }
}
