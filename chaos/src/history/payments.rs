//! Fees, further ids, reversals and corrections, as requests state them and responses show them.

use super::values::PaymentId;
use super::values::{OrderId, PaymentName, PaymentOutcome, Place, Text};

/// The optional fields of a payment's report.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PaymentDetails {
    /// The part of the amount that was paid on top of the price.
    pub fee_idr: i64,
    pub other_ids: Vec<PaymentId>,
    /// An id that no other payment may have.
    pub exclusive_id: Option<PaymentId>,
    /// How the buyer paid, by the ledger's name for it.
    pub method: Option<Text>,
}

impl PaymentDetails {
    /// Returns the details as a request holds them. Empty details become `None`, so that the same
    /// request cannot have two forms that compare as different.
    #[must_use]
    pub fn stated(self) -> Option<Box<Self>> {
        (self != Self::default()).then(|| Box::new(self))
    }

    /// The fee that a request states, or 0.
    #[must_use]
    #[inline]
    pub fn fee_of(details: Option<&Self>) -> i64 {
        details.map_or(0, |details| details.fee_idr)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReversalKind {
    Refund,
    Chargeback,
}

impl ReversalKind {
    /// The word that Midtrans and the nodes' webhook responses use.
    #[must_use]
    #[inline]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Refund => "refund",
            Self::Chargeback => "chargeback",
        }
    }
}

/// The three ways to state how much went back, in rupiah.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReversedAmount {
    /// The amount of this reversal.
    Part(i64),
    /// The sum of this reversal and all earlier ones.
    Total(i64),
    /// All that is left of the payment.
    Rest,
}

/// Money that went back to the buyer at the gateway, and its effect on the ledger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReversalSeen {
    pub reference: Text,
    pub effect: ReversalEffect,
    pub settles_refund: bool,
    pub voids_order: bool,
    pub place: Place,
    pub reversed_at_ms: i64,
}

/// The fields of a reversal that also appear in the response to a gateway's notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReversalEffect {
    pub kind: ReversalKind,
    pub amount_idr: i64,
    /// The part of the amount that paid the payment's refund.
    pub refund_part_idr: i64,
    pub stamps_voided: u32,
    pub loss_idr: i64,
}

/// The money that `reversals` returned to the buyer, minus the part that paid a refund due.
#[must_use]
#[inline]
pub fn withdrawn_idr<'a>(reversals: impl IntoIterator<Item = &'a ReversalSeen>) -> i64 {
    let beyond_refund = |reversal: &ReversalSeen| {
        reversal.effect.amount_idr.wrapping_sub(reversal.effect.refund_part_idr)
    };
    reversals.into_iter().map(beyond_refund).fold(0, i64::wrapping_add)
}

/// A reversal, with the payment and the order that it belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentReversed {
    pub payment: PaymentName,
    pub order: OrderId,
    pub reversal: ReversalSeen,
}

/// Record of a corrected entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CorrectionSeen {
    pub payment: PaymentName,
    /// The position of the wrong entry.
    pub entry: Place,
    /// The outcome that the wrong payment had. `None` if a settlement was corrected.
    pub outcome: Option<PaymentOutcome>,
    pub order: OrderId,
    pub amount_idr: i64,
    pub reason: Text,
    pub stamps_voided: u32,
    pub voids_order: bool,
    /// The value of the stamps that were already used.
    pub loss_idr: i64,
    pub place: Place,
    pub corrected_at_ms: i64,
}

impl CorrectionSeen {
    /// Whether the entry is a reversal that paid a settled refund a second time. `loss_idr` is then
    /// the amount that was paid twice.
    #[must_use]
    pub const fn is_paid_twice(&self) -> bool {
        self.outcome.is_none() && self.loss_idr > 0
    }
}
