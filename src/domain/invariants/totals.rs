//! Totals invariant: the stored totals equal the sums of the records, and no record is later than
//! the ledger time. Stored sums of money saturate ([`Rupiah`](crate::Rupiah)), while the
//! sums computed here do not.

use super::Violation;
use super::money::MoneySums;
use crate::order::{Order, OrderState};
use crate::payment::{Correction, Payment, PaymentOutcome, Undone};
use crate::stamping::SerialOrigin;
use crate::{Policy, Refund, Stamping, Totals};

const IDR_MAX: u128 = u64::MAX as u128;

pub(super) fn check(kept: &Totals, counted: &Counted, money: &MoneySums) -> Vec<Violation> {
    let idr = |sum: u128| sum.min(IDR_MAX);
    // A settlement that bounced stays in `refunds` and `refunds_settled`. No record shows it any
    // more, so the stored count of reopened refunds is added to both.
    let reopened = u128::from(kept.payouts.reopened);
    let fields = [
        ("orders_awaiting_payment", kept.orders_awaiting_payment, counted.orders[0]),
        ("orders_issued", kept.orders_issued, counted.orders[1]),
        ("orders_cancelled", kept.orders_cancelled, counted.orders[2]),
        ("orders_expired", kept.orders_expired, counted.orders[3]),
        ("orders_voided", kept.orders_voided, counted.orders[4]),
        ("serials_issued", kept.serials_issued, counted.serials_issued),
        ("serials_voided", kept.serials_voided, counted.serials_voided),
        ("stampings", kept.stampings, counted.stampings),
        ("surplus_stamps", kept.recovery.counts.surplus_stamps, counted.surplus_stamps),
        ("payments.applied", kept.payments.applied, counted.payments[0]),
        ("payments.order_unknown", kept.payments.order_unknown, counted.payments[1]),
        ("payments.order_cancelled", kept.payments.order_cancelled, counted.payments[2]),
        ("payments.order_voided", kept.payments.order_voided, counted.payments[3]),
        ("payments.already_paid", kept.payments.already_paid, counted.payments[4]),
        ("payments.wrong_amount", kept.payments.wrong_amount, counted.payments[5]),
        ("payments.no_stock", kept.payments.no_stock, counted.payments[6]),
        ("refunds", kept.refunds, counted.refunds + reopened),
        ("refunds_settled", kept.refunds_settled, counted.refunds_settled + reopened),
        ("reversals", kept.reversals, counted.reversals),
        ("corrections", kept.corrections, counted.corrections),
        ("received", kept.received.as_idr(), idr(money.received)),
        ("issued_ever", kept.issued_ever.as_idr(), idr(money.issued_value + money.voided_value)),
        ("voided_value", kept.voided_value.as_idr(), idr(money.voided_value)),
        ("held", kept.held.as_idr(), idr(money.held)),
        ("due_ever", kept.due_ever.as_idr(), idr(money.refund_due + money.refunded)),
        ("refunded", kept.refunded.as_idr(), idr(money.refunded)),
        ("fees", kept.fees.as_idr(), idr(money.fees)),
        ("reversed", kept.reversed.as_idr(), idr(money.reversed)),
        ("lost", kept.lost.as_idr(), idr(money.lost)),
        ("policy_version", kept.policy_version.into(), counted.policy_version.into()),
        // Ledger time may be later than every record, because entries without an effect advance it
        // too.
        ("ledger_time", kept.ledger_time.0, kept.ledger_time.0.max(counted.latest).into()),
    ];
    let wrong = fields.into_iter().filter(|(_, kept, counted)| u128::from(*kept) != *counted);
    wrong
        .map(|(field, kept, counted)| Violation::TotalsWrong { field, kept: kept.into(), counted })
        .collect()
}

/// The sums computed from the records.
#[derive(Default)]
pub(super) struct Counted {
    /// By state: awaiting, issued, cancelled, expired, voided.
    orders: [u128; 5],
    /// By outcome, in the order of [`PaymentOutcome`].
    payments: [u128; 7],
    serials_issued: u128,
    serials_voided: u128,
    stampings: u128,
    surplus_stamps: u128,
    refunds: u128,
    refunds_settled: u128,
    reversals: u128,
    corrections: u128,
    policy_version: u32,
    latest: u64,
}

impl Counted {
    pub(super) fn add_payment(&mut self, payment: &Payment) {
        self.add_outcome(&payment.outcome);
        self.reversals += (payment.reversals.len() + payment.undone_reversals().count()) as u128;
        self.latest = self
            .latest
            .max(payment.reversals.last().map_or(payment.recorded_at, |reversal| reversal.at).0);
    }

    pub(super) fn add_refund(&mut self, refund: &Refund) {
        self.refunds += 1;
        self.latest = self.latest.max(refund.due_at.0);
        if let Some(settled) = &refund.settled {
            self.refunds_settled += 1;
            self.latest = self.latest.max(settled.at.0);
        }
    }

    /// A corrected entry stays in the counts, which monitoring expects only to grow.
    pub(super) fn add_correction(&mut self, correction: &Correction) {
        self.corrections += 1;
        self.latest = self.latest.max(correction.at.0);
        match &correction.undone {
            Undone::Payment(outcome) => self.add_outcome(outcome),
            Undone::SecondTransfer => {}
            Undone::Settlement => {
                self.refunds += 1;
                self.refunds_settled += 1;
            }
        }
    }

    pub(super) fn add_stamping(&mut self, stamping: &Stamping) {
        self.stampings += 1;
        self.surplus_stamps += u128::from(stamping.recovery.origin == SerialOrigin::Surplus);
        self.latest = self.latest.max(stamping.at.0);
    }

    pub(super) fn add_policy(&mut self, policy: &Policy) {
        self.policy_version = policy.terms.version();
        self.latest = self.latest.max(policy.set_at.0);
    }

    pub(super) fn add_order(&mut self, order: &Order) {
        let state = match order.state {
            OrderState::AwaitingPayment => 0,
            OrderState::Issued { .. } => 1,
            OrderState::Cancelled { .. } => 2,
            OrderState::Expired { .. } => 3,
            OrderState::Voided { .. } => 4,
        };
        self.orders[state] += 1;
        if let Some(issue) = order.issue() {
            self.serials_issued += u128::from(order.valid_stamps());
            self.serials_voided += u128::from(order.quantity.get() - order.valid_stamps());
            self.latest = self.latest.max(issue.at.0);
        }
        self.latest =
            self.latest.max(order.placed_at.0).max(order.settled().map_or(0, |(_, at)| at.0));
    }

    fn add_outcome(&mut self, outcome: &PaymentOutcome) {
        let outcome = match outcome {
            PaymentOutcome::Applied(_) => 0,
            PaymentOutcome::OrderUnknown => 1,
            PaymentOutcome::OrderCancelled => 2,
            PaymentOutcome::OrderVoided => 3,
            PaymentOutcome::AlreadyPaid => 4,
            PaymentOutcome::WrongAmount => 5,
            PaymentOutcome::NoStock => 6,
        };
        self.payments[outcome] += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::super::findings::Predicate;
    use super::super::fixture::{clean, found_by};
    use super::*;
    use crate::ledger::MemoryLedger;
    use crate::{Change, LedgerTime, LedgerView, Rupiah};

    fn totals_match_records(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::Totals, ledger)
    }

    fn damaged(damage: impl FnOnce(&mut Totals)) -> Vec<Violation> {
        let mut ledger = clean();
        let Ok(mut totals) = ledger.totals();
        damage(&mut totals);
        ledger.absorb(Change::Totals(Box::new(totals)));
        totals_match_records(&ledger)
    }

    #[test]
    fn clean_ledger_totals_match_records() {
        assert_eq!(totals_match_records(&clean()), []);
    }

    #[test]
    fn drifted_count_and_sum_are_detected() {
        let found = damaged(|totals| {
            totals.orders_expired = 0;
            totals.due_ever = Rupiah::from_idr(1);
        });
        let expired = Violation::TotalsWrong { field: "orders_expired", kept: 0, counted: 1 };
        let due_ever = Violation::TotalsWrong {
            field: "due_ever",
            kept: 1,
            counted: 30_000 + 29_999 + 22_500,
        };
        assert_eq!(found, [expired, due_ever]);
    }

    #[test]
    fn record_later_than_ledger_time_is_detected() {
        let found = damaged(|totals| totals.ledger_time = LedgerTime(4_599));
        assert_eq!(
            found,
            [Violation::TotalsWrong { field: "ledger_time", kept: 4_599, counted: 4_600 }]
        );
    }
}
