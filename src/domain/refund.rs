//! Refunds: money that is due for one payment until it is settled.
//!
//! A payment that could not issue stamps is due in full, from the entry that recorded it. For a
//! voided order, the share that is due is set by the policy in force at the void.

use super::names::{LedgerTime, OrderId, PaymentName, Place, Rupiah, SettlementReference};
use super::payment::PaymentOutcome;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refund {
    /// Identifies the refund, because a payment has at most one.
    pub payment: PaymentName,
    pub order: OrderId,
    pub amount: Rupiah,
    pub reason: RefundReason,
    pub due: Place,
    pub due_at: LedgerTime,
    /// None as long as it is due.
    pub settled: Option<Settlement>,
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
}

impl RefundReason {
    /// In the order of the variants.
    pub const ALL: [Self; 7] = [
        Self::OrderUnknown,
        Self::OrderCancelled,
        Self::OrderVoided,
        Self::AlreadyPaid,
        Self::WrongAmount,
        Self::NoStock,
        Self::Void,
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
