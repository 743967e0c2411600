//! Reversals: money that went back to the buyer at the gateway.

use crate::names::{LedgerTime, OrderId, PaymentName, Place, Rupiah, SettlementReference};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReversalKind {
    /// The seller or the gateway returned the money.
    Refund,
    /// The buyer's bank took the money back.
    Chargeback,
}

impl ReversalKind {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Refund => "refund",
            Self::Chargeback => "chargeback",
        }
    }
}

/// How a gateway states the amount of a reversal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReversedAmount {
    /// The amount of this reversal.
    Part(Rupiah),
    /// The sum of this reversal and all earlier ones.
    Total(Rupiah),
    /// All that is left of the payment.
    Whole,
}

/// One reversal of a payment, with the effects that it had.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reversal {
    /// Identifies the reversal within its payment.
    pub reference: SettlementReference,
    pub kind: ReversalKind,
    pub amount: Rupiah,
    /// The part of `amount` that paid the payment's refund.
    pub refund_part: Rupiah,
    /// It paid the last of a refund that was due.
    pub settles_refund: bool,
    pub stamps_voided: u32,
    /// It voided the last of the order's stamps, none of which was used.
    pub voids_order: bool,
    /// The amount by which the payment's loss grew.
    pub loss: Rupiah,
    pub place: Place,
    pub at: LedgerTime,
}

/// A reversal together with its payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReversedPayment {
    /// The name under which the payment is recorded, which the request may not have used.
    pub payment: PaymentName,
    pub order: OrderId,
    pub reversal: Reversal,
}
