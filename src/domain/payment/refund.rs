//! Refunds: money that is due for one payment until it is settled.
//!
//! A payment that could not issue stamps is due in full, from the entry that recorded it. For a
//! voided order, the share that is due is set by the policy in force at the void.

use super::PaymentOutcome;
use crate::domain::names::{LedgerTime, OrderId, PaymentName, Place, Rupiah, SettlementReference};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refund {
    /// Identifies the refund, because a payment has at most one.
    pub payment: PaymentName,
    pub order: OrderId,
    /// What is due, or what the settlement paid.
    pub amount: Rupiah,
    pub reason: RefundReason,
    /// The entry that made it due, or due again after a wrong settlement.
    pub due: Place,
    pub due_at: LedgerTime,
    /// None as long as it is due.
    pub settled: Option<Settlement>,
    /// What partial reversals paid of it before. That is no longer part of `amount`.
    pub returned: Rupiah,
}

impl Refund {
    /// The amount that fell due.
    #[must_use]
    pub const fn total(&self) -> Rupiah {
        self.amount.plus(self.returned)
    }
}

/// The payout of a refund.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settlement {
    /// The payer's reference for the transfer.
    pub reference: SettlementReference,
    pub place: Place,
    pub at: LedgerTime,
}

/// The cause of a refund: the payment's outcome, or a later void of its order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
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
}

impl RefundReason {
    /// In the order of the variants.
    pub const ALL: [Self; 8] = [
        Self::OrderUnknown,
        Self::OrderCancelled,
        Self::OrderVoided,
        Self::AlreadyPaid,
        Self::WrongAmount,
        Self::NoStock,
        Self::Void,
        Self::SellerFault,
    ];

    /// Stable: a label of metrics, and `REFUND_REASON_` of the wire.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::OrderUnknown => "order_unknown",
            Self::OrderCancelled => "order_cancelled",
            Self::OrderVoided => "order_voided",
            Self::AlreadyPaid => "already_paid",
            Self::WrongAmount => "wrong_amount",
            Self::NoStock => "no_stock",
            Self::Void => "void",
            Self::SellerFault => "seller_fault",
        }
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
