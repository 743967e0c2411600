//! Refunds: money that is due for one payment until it is settled.
//!
//! A payment that could not issue stamps is due in full, from the entry that recorded it. For a
//! voided order, the share that is due is set by the policy in force at the void.

pub mod approval;
pub mod command;
pub mod failure;
pub mod key;
pub mod obstacle;
pub mod payout;
pub mod policy;
pub(crate) mod settlement;
pub mod status;
pub mod waits;

use strum::{EnumCount, EnumIter, IntoStaticStr};

use crate::names::{LedgerTime, OrderId, PaymentName, Place, Rupiah};
use crate::payment::{Payment, PaymentOutcome};
use crate::refund::payout::{PaidPart, Payout};
pub use crate::refund::settlement::Settlement;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refund {
    /// Identifies the refund, because a payment has at most one.
    pub payment: PaymentName,
    pub order: OrderId,
    /// What is due, or what the settlement paid. Code that means only one of the two calls
    /// [`Self::owed`] or `settled_amount`.
    pub amount: Rupiah,
    pub reason: RefundReason,
    /// The entry that made it due, or due again after a wrong settlement.
    pub due: Place,
    pub due_at: LedgerTime,
    /// None as long as it is due.
    pub settled: Option<Settlement>,
    /// The part that was paid earlier, for example by partial reversals. `amount` excludes it.
    pub returned: Rupiah,
    pub payout: Payout,
}

impl Refund {
    pub(crate) fn new(
        payment: &Payment,
        reason: RefundReason,
        amount: Rupiah,
        due: Place,
        due_at: LedgerTime,
    ) -> Self {
        Self {
            payment: payment.name.clone(),
            order: payment.order,
            amount,
            reason,
            due,
            due_at,
            settled: None,
            returned: Rupiah::ZERO,
            payout: Payout::default(),
        }
    }

    /// The amount that is due now.
    pub const fn owed(&self) -> Rupiah {
        if self.settled.is_some() { Rupiah::ZERO } else { self.amount }
    }

    /// The amount that the settlement paid. It is zero while the refund is due.
    pub(crate) const fn settled_amount(&self) -> Rupiah {
        if self.settled.is_some() { self.amount } else { Rupiah::ZERO }
    }

    /// The amount that has been paid.
    pub(crate) const fn paid(&self) -> Rupiah {
        self.total().minus_exact(self.owed())
    }

    /// Marks the refund as paid, and ends any claim. An open attempt stays open, because the
    /// gateway may still pay it, and the refund may fall due again.
    pub fn settle(&mut self, settlement: Settlement) {
        self.settled = Some(settlement);
        self.payout.claim = None;
    }

    /// Counts `part` as paid. The caller has checked that more than that is due.
    pub(crate) fn pay_part(&mut self, part: Rupiah) {
        assert!(part < self.amount, "a refund that stays due has an amount");
        let total = self.total();
        self.amount = self.amount.minus_exact(part);
        self.returned = self.returned.plus(part);
        assert!(self.total() == total, "a payout only moves money from due to paid");
    }

    /// Records a settlement of less than is due.
    pub(crate) fn settle_part(&mut self, part: PaidPart) {
        self.pay_part(part.amount);
        self.payout.parts.push(part);
        self.payout.revisions += 1;
    }

    /// Makes `amount` due. A refund that was settled joins the end of the list of refunds due, and
    /// keeps its age.
    pub fn reopen(&mut self, amount: Rupiah, returned: Rupiah, parts: Vec<PaidPart>, place: Place) {
        if self.settled.take().is_some() {
            self.due = place;
        }
        self.amount = amount;
        self.returned = returned;
        self.payout.parts = parts;
        self.payout.revisions += 1;
    }

    /// The settlements that are not reversals of `payment`, oldest first.
    pub fn payouts_by_hand(&self, payment: &Payment) -> Vec<PaidPart> {
        let mut payouts = self.payout.parts.clone();
        let Some(settled) = &self.settled else { return payouts };
        let is_reversal = payment.reversals.iter().any(|reversal| reversal.place == settled.place);
        if !is_reversal {
            payouts.push(PaidPart { settlement: settled.clone(), amount: self.settled_amount() });
        }
        payouts
    }

    /// Returns the reversals that are assumed to report a payout which was already settled under
    /// another reference. Each has the amount that was paid twice if the assumption is wrong.
    pub fn assumed_duplicates(&self, payment: &Payment) -> Vec<PaidPart> {
        let Some(settled) = &self.settled else { return Vec::new() };
        let by_hand = self.payouts_by_hand(payment);
        let paid_by_hand: Rupiah = by_hand.iter().map(|part| part.amount).sum();
        let reported = paid_by_hand.plus(payment.refund_parts());
        let mut overlap = reported.minus_or_zero(self.paid());

        let mut duplicates = Vec::new();
        for reversal in payment.reversals.iter().filter(|it| it.place > settled.place) {
            let amount = reversal.refund_part.min(overlap);
            overlap = overlap.minus_exact(amount);

            let reference = reversal.reference.clone();
            let is_certain = by_hand.iter().any(|part| part.settlement.reference == reference);
            if amount > Rupiah::ZERO && !is_certain {
                let settlement = Settlement { reference, place: reversal.place, at: reversal.at };
                duplicates.push(PaidPart { settlement, amount });
            }
        }
        duplicates
    }

    /// The amount that fell due.
    #[must_use]
    pub const fn total(&self) -> Rupiah {
        self.amount.plus(self.returned)
    }
}

/// The cause of a refund: the payment's outcome, or a later void of its order.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumCount, EnumIter, IntoStaticStr,
)]
#[strum(serialize_all = "snake_case")]
pub enum RefundReason {
    OrderUnknown,
    OrderCancelled,
    /// The order was voided before this payment came.
    OrderVoided,
    AlreadyPaid,
    WrongAmount,
    NoStock,
    /// The payment issued stamps, and they were voided.
    Void,
    /// The payment issued stamps, and the seller voided them for its own fault.
    SellerFault,
    /// A reversal voided stamps of the payment, and its money came back to the seller.
    ReversalUndone,
}

impl RefundReason {
    /// Returns the name, which must never change. It is a label of metrics, and matches a
    /// `REFUND_REASON_` value on the wire.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// The reason for a payment that issued nothing, or `None` if it issued stamps.
    #[must_use]
    pub const fn of(outcome: &PaymentOutcome) -> Option<Self> {
        match outcome {
            PaymentOutcome::Applied(_) => None,
            PaymentOutcome::OrderUnknown => Some(Self::OrderUnknown),
            PaymentOutcome::OrderCancelled => Some(Self::OrderCancelled),
            PaymentOutcome::OrderVoided => Some(Self::OrderVoided),
            PaymentOutcome::AlreadyPaid => Some(Self::AlreadyPaid),
            PaymentOutcome::WrongAmount => Some(Self::WrongAmount),
            PaymentOutcome::NoStock => Some(Self::NoStock),
        }
    }
}
