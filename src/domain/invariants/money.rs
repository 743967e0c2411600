//! Money invariants: received + lost = issued value + fees + held + refund due + refunded +
//! reversed, and a payment pays for at most one order, once.

use super::Violation;
use crate::names::{OrderId, PaymentName, Rupiah};
use crate::order::Order;
use crate::payment::{Correction, Payment, PaymentOutcome, Undone};
use crate::refund::Refund;
use crate::series::Series;

pub(super) fn idr(amount: Rupiah) -> u128 {
    amount.as_idr().into()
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
    pub(super) fn add_correction(&mut self, correction: &Correction) {
        // A payment whose refund was paid twice stays in the ledger, and holds its own loss.
        if correction.undone != Undone::SecondTransfer {
            self.lost += idr(correction.loss);
        }
    }

    pub(super) fn add_payment(&mut self, payment: &Payment) {
        self.received += idr(payment.amount);
        self.reversed += idr(payment.withdrawn());
        self.lost += idr(payment.lost);
    }

    pub(super) fn add_refund(&mut self, refund: &Refund) {
        if refund.settled.is_none() {
            self.refund_due += idr(refund.amount);
        } else {
            self.refunded += idr(refund.amount);
        }
        self.refunded += idr(refund.returned);
    }

    /// `issuing` is the payment that issued the order, and `refund` is that payment's refund.
    pub(super) fn add_order(
        &mut self,
        order: &Order,
        issuing: Option<&Payment>,
        refund: Option<&Refund>,
    ) {
        if order.issue().is_none() {
            return;
        }
        let valid =
            idr(order.amount) * u128::from(order.valid_stamps()) / u128::from(order.quantity.get());
        let void = idr(order.amount).saturating_sub(valid);
        self.issued_value += valid;
        self.voided_value += void;
        // The seller keeps the fee and the price of void stamps, less what is returned or owed.
        let Some(payment) = issuing else { return };
        let refund = refund.map_or(0, |refund| idr(refund.total()));
        let returned_or_owed = refund + idr(payment.withdrawn());
        let kept = (idr(payment.fee) + void).saturating_sub(returned_or_owed);
        self.fees += kept.min(idr(payment.fee));
        self.held += kept.saturating_sub(idr(payment.fee));
    }

    pub(super) fn check(&self) -> Option<Violation> {
        let Self {
            received, issued_value, fees, held, refund_due, refunded, reversed, lost, ..
        } = *self;
        (received + lost != issued_value + fees + held + refund_due + refunded + reversed)
            .then_some(Violation::MoneyUnaccounted {
                received,
                issued_value,
                held,
                refund_due,
                refunded,
                fees,
                reversed,
                lost,
            })
    }
}

pub(super) fn check_price(
    order: &Order,
    series: Option<&Series>,
    issuing: Option<&Payment>,
) -> Option<Violation> {
    let price = series.map(|series| idr(series.face_value) * u128::from(order.quantity.get()));
    let is_paid = |payment: &Payment| idr(payment.amount) == idr(order.amount) + idr(payment.fee);
    (price != Some(idr(order.amount)) || !issuing.is_none_or(is_paid))
        .then_some(Violation::AmountWrong { order: order.id })
}

pub(super) fn check_issue(
    order: &Order,
    issuing: Option<&Payment>,
    correction: Option<&Correction>,
) -> Option<Violation> {
    let applied = PaymentOutcome::Applied(order.serials()?);
    let matches_order =
        |paid: OrderId, outcome: &PaymentOutcome| paid == order.id && *outcome == applied;
    let is_paid = match correction {
        Some(correction) => {
            matches!(&correction.undone, Undone::Payment(outcome) if matches_order(correction.order, outcome))
        }
        None => issuing.is_some_and(|payment| matches_order(payment.order, &payment.outcome)),
    };
    (!is_paid).then_some(Violation::IssuedWithoutPayment { order: order.id })
}

/// Checks that an applied payment's order has stamps, and has no other applied payment.
/// `last_applied` remembers the order's applied payment between calls.
pub(super) fn check_applied(
    payment: &Payment,
    order: Option<&Order>,
    last_applied: &mut Option<PaymentName>,
) -> Option<Violation> {
    let PaymentOutcome::Applied(_) = payment.outcome else { return None };
    if let Some(first) = last_applied.replace(payment.name.clone()) {
        return Some(Violation::PaymentCountedTwice {
            order: payment.order,
            first,
            second: payment.name.clone(),
        });
    }
    let has_stamps = order.and_then(Order::issue).is_some();
    (!has_stamps).then(|| Violation::AppliedWithoutIssue {
        payment: payment.name.clone(),
        order: payment.order,
    })
}

#[cfg(test)]
mod tests {
    use super::super::findings::Predicate;
    use super::super::fixture::{AWAITING, ISSUED, clean, found_by, payment};
    use super::*;
    use crate::ledger::MemoryLedger;

    fn money_adds_up(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::Money, ledger)
    }

    fn each_order_is_priced_and_paid_exactly(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::Prices, ledger)
    }

    fn each_payment_counts_once(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::PaymentsCountOnce, ledger)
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
        ledger.damage_payment("p1", |record| record.amount = Rupiah::from_idr(1));
        let issued_value = 60_000;
        let held = 7_500;
        let refund_due = 29_999 + 22_500;
        let refunded = 30_000;
        let received = issued_value + held + refund_due + refunded - 29_999;
        let sum = Violation::MoneyUnaccounted {
            received,
            issued_value,
            held,
            refund_due,
            refunded,
            fees: 0,
            reversed: 0,
            lost: 0,
        };
        assert_eq!(money_adds_up(&ledger), [sum]);
        assert_eq!(
            each_order_is_priced_and_paid_exactly(&ledger),
            [Violation::AmountWrong { order: ISSUED }]
        );
    }

    #[test]
    fn mispriced_order_is_detected() {
        let mut ledger = clean();
        ledger.damage_order(AWAITING, |order| order.amount = Rupiah::from_idr(29_999));
        assert_eq!(
            each_order_is_priced_and_paid_exactly(&ledger),
            [Violation::AmountWrong { order: AWAITING }]
        );
    }

    #[test]
    fn issue_for_refunded_payment_is_detected() {
        let mut ledger = clean();
        ledger.damage_payment("p1", |record| record.outcome = PaymentOutcome::AlreadyPaid);
        assert_eq!(
            each_payment_counts_once(&ledger),
            [Violation::IssuedWithoutPayment { order: ISSUED }]
        );
    }

    #[test]
    fn two_payments_for_one_order_are_detected() {
        let mut ledger = clean();
        let applied =
            ledger.peek::<Payment>(&payment("p1")).expect("in the fixture").outcome.clone();
        ledger.damage_payment("p3", |record| record.outcome = applied);
        let twice = Violation::PaymentCountedTwice {
            order: ISSUED,
            first: payment("p1"),
            second: payment("p3"),
        };
        assert_eq!(each_payment_counts_once(&ledger), [twice]);
    }

    #[test]
    fn applied_payment_without_issue_is_detected() {
        let mut ledger = clean();
        let applied =
            ledger.peek::<Payment>(&payment("p1")).expect("in the fixture").outcome.clone();
        ledger.damage_payment("p4", |record| record.outcome = applied);
        let without = Violation::AppliedWithoutIssue { payment: payment("p4"), order: AWAITING };
        assert_eq!(each_payment_counts_once(&ledger), [without]);
    }
}
