//! Position of one payment: its share of the books, as the outcomes of its commands imply it.

use super::amounts::{Amounts, signed};
use crate::names::{OrderId, PaymentName, Rupiah, SettlementReference};
use crate::payment::{Correction, PaymentOutcome, Reversal, Undone};
use crate::refund::failure::FailedTransfer;
use crate::series::SerialRange;

#[derive(Debug)]
pub(super) struct Position {
    pub(super) name: PaymentName,
    pub(super) order: OrderId,
    pub(super) serials: Option<SerialRange>,
    amount: i64,
    fee: i64,
    face_value: i64,
    valid_stamps: i64,
    void_stamps: i64,
    due: i64,
    refunded: i64,
    /// The part of `refunded` that reversals account for.
    refunded_by_reversals: i64,
    /// The part of the reversals that did not pay the refund.
    withdrawn: i64,
    /// The settlements that are not reversals, oldest first.
    payouts: Vec<(SettlementReference, i64)>,
}

impl Position {
    /// The position of a payment that was just recorded.
    pub(super) fn new(
        name: &PaymentName,
        order: OrderId,
        amount: Rupiah,
        fee: Rupiah,
        outcome: &PaymentOutcome,
    ) -> Self {
        let serials = outcome.serials();
        let stamps = serials.map_or(0, |serials| i64::from(serials.quantity.get()));
        let price = signed(amount.minus(fee));
        Self {
            name: name.clone(),
            order,
            serials,
            amount: signed(amount),
            fee: signed(fee),
            face_value: price.checked_div(stamps).unwrap_or(0),
            valid_stamps: stamps,
            void_stamps: 0,
            due: if serials.is_some() { 0 } else { signed(amount) },
            refunded: 0,
            refunded_by_reversals: 0,
            withdrawn: 0,
            payouts: Vec::new(),
        }
    }

    pub(super) fn amounts(&self) -> Amounts {
        let issued_value = self.valid_stamps * self.face_value;
        let given = issued_value + self.due + self.refunded + self.withdrawn;
        let kept = (self.amount - given).max(0);
        let fees = kept.min(self.fee);
        Amounts {
            received: self.amount,
            refunded: self.refunded,
            reversed: self.withdrawn,
            issued_value,
            fees,
            held: kept - fees,
            refund_due: self.due,
            lost: (given - self.amount).max(0),
            issued: self.valid_stamps,
            voided: self.void_stamps,
            ..Amounts::default()
        }
    }

    pub(super) fn void(&mut self, refund: Rupiah) {
        self.revoke(self.valid_stamps);
        self.due += signed(refund);
    }

    pub(super) fn settle(&mut self, amount: Rupiah, reference: &SettlementReference) {
        self.pay(signed(amount));
        self.payouts.push((reference.clone(), signed(amount)));
    }

    pub(super) fn reverse(&mut self, reversal: &Reversal) {
        let refund_part = signed(reversal.refund_part);
        // If nothing is due, the reversal only confirms a payout that is already counted.
        self.pay(refund_part.min(self.due));
        self.refunded_by_reversals += refund_part;
        self.withdrawn += signed(reversal.amount) - refund_part;
        self.revoke(reversal.stamps_voided.into());
    }

    pub(super) fn correct(&mut self, correction: &Correction) {
        if correction.undone == Undone::Settlement {
            self.pay(-signed(correction.amount));
            self.payouts.pop();
        } else {
            self.revoke(correction.stamps_voided.into());
            self.amount = 0;
            self.due = 0;
        }
    }

    /// Undoes a failed transfer. The outcome says only how much fell due again, so this function
    /// works out which of the remaining transfers now pay the refund.
    pub(super) fn fail_transfer(&mut self, failure: &FailedTransfer) {
        let index = self.payouts.iter().position(|(reference, _)| *reference == failure.reference);
        let mut gone = index.map_or(0, |index| self.payouts.remove(index).1);
        if let Some(reversal) = &failure.reversal {
            let refund_part = signed(reversal.refund_part);
            self.refunded_by_reversals -= refund_part;
            self.withdrawn -= signed(reversal.amount) - refund_part;
            gone = gone.max(refund_part);
        }

        let by_payouts: i64 = self.payouts.iter().map(|(_, amount)| amount).sum();
        let least = self.refunded_by_reversals;
        let still_paid = (self.refunded - gone).clamp(least, least + by_payouts);
        self.limit_payouts(still_paid);

        self.due += signed(failure.made_due);
        self.refunded -= signed(failure.made_due) - signed(failure.newly_owed);
        let paid_by_other_reversals = self.refunded - still_paid;
        self.refunded_by_reversals += paid_by_other_reversals;
        self.withdrawn -= paid_by_other_reversals;
    }

    /// Reduces the payouts, last first, until their sum is at most `limit`.
    fn limit_payouts(&mut self, limit: i64) {
        let mut left = limit;
        for (_, amount) in &mut self.payouts {
            *amount = left.min(*amount);
            left -= *amount;
        }
        self.payouts.retain(|(_, amount)| *amount > 0);
    }

    fn pay(&mut self, amount: i64) {
        self.due -= amount;
        self.refunded += amount;
    }

    fn revoke(&mut self, stamps: i64) {
        self.valid_stamps -= stamps;
        self.void_stamps += stamps;
    }
}
