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
        let price = signed(amount.minus_or_zero(fee));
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
        match correction.undone {
            Undone::Payment(_) => {
                self.revoke(correction.stamps_voided.into());
                self.amount = 0;
                self.due = 0;
            }
            Undone::Settlement => {
                self.pay(-signed(correction.amount));
                self.payouts.pop();
            }
            Undone::SecondTransfer => {
                self.refunded_by_reversals -= signed(correction.amount);
                self.withdrawn += signed(correction.amount);
            }
        }
    }

    /// Undoes a failed transfer. The outcome says only how much fell due again, so this function
    /// works out which of the remaining transfers now pay the refund.
    ///
    /// The steps are those of the ledger's rule, in `commands/refund/undo_transfer.rs`.
    pub(super) fn fail_transfer(&mut self, failure: &FailedTransfer) {
        let total_before = self.refunded + self.due;

        // 1. Take back what the transfer had paid of the refund.
        let refund_part = self.remove_transfer(failure);
        let still_paid = self.still_paid(refund_part);
        self.limit_payouts(still_paid);

        // 2. Add the value of the void stamps to the refund.
        let total = total_before + signed(failure.newly_owed);
        self.due += signed(failure.made_due);
        self.refunded = total - self.due;

        // 3. The other reversals pay the part that is neither due nor still paid.
        let covered = self.refunded - still_paid;
        self.refunded_by_reversals += covered;
        self.withdrawn -= covered;
    }

    /// Removes the transfer's settlement and its reversal. Returns what it had paid of the refund.
    fn remove_transfer(&mut self, failure: &FailedTransfer) -> i64 {
        let mut settled = 0;
        let index = self.payouts.iter().position(|(reference, _)| *reference == failure.reference);
        if let Some(index) = index {
            (_, settled) = self.payouts.remove(index);
        }
        let Some(reversal) = &failure.reversal else { return settled };

        let refunded = signed(reversal.refund_part);
        let withdrawn = signed(reversal.amount) - refunded;
        self.refunded_by_reversals -= refunded;
        self.withdrawn -= withdrawn;

        // Both records describe the same money, so their amounts are not added.
        refunded.max(settled)
    }

    /// Returns what is paid of the refund without a transfer that had paid `refund_part` of it. A
    /// settlement and a reversal may record one payout, so their sum is only an upper bound.
    fn still_paid(&self, refund_part: i64) -> i64 {
        let by_hand: i64 = self.payouts.iter().map(|(_, amount)| amount).sum();
        let remainder = self.refunded - refund_part;
        let at_least = self.refunded_by_reversals;
        let at_most = at_least + by_hand;
        remainder.clamp(at_least, at_most)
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
