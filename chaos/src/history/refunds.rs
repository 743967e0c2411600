//! The payout of refunds, disputes and failed transfers, as requests state them and responses show
//! them.

use stampede_chaos_proto::v1::{RefundPayer, RefundState};

use super::payments::ReversalSeen;
use super::values::{OrderId, PaymentName, Place, Text};

/// A step that concerns one payment. The history keeps it in the form of the log export.
pub use stampede_chaos_proto::admin::refund_command::Command as RefundStep;

/// The obstacles by which an order's other payments leave a refund to a clerk.
pub const ORDER_DOUBTS: [&str; 2] = ["same_money", "first_payment_returned"];

/// A transfer to the buyer that came back, or never left.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FailureSeen {
    pub reference: Text,
    /// The reversal that this failure undid, if any.
    pub reversal: Option<ReversalSeen>,
    /// The money that came back. It is 0 if the ledger never recorded the transfer as paid.
    pub amount_idr: i64,
    /// By how much the refund due grew.
    pub made_due_idr: i64,
    /// The part of `made_due_idr` that compensates the buyer for stamps that the reversal voided.
    pub newly_owed_idr: i64,
    pub place: Place,
    pub failed_at_ms: i64,
}

/// A failed transfer, with the payment and the order that it belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransferFailed {
    pub payment: PaymentName,
    pub order: OrderId,
    pub failure: FailureSeen,
}

/// The progress of a refund's payout.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PayoutSeen {
    pub state: RefundState,
    pub payer: RefundPayer,
    /// The reason why the refund is waiting, or empty.
    pub obstacle: Text,
    /// The payment's method, or empty.
    pub method: Text,
    pub attempt: Option<AttemptSeen>,
    /// The batch, the amount and the time of a clerk's claim.
    pub claim: Option<(Text, i64, i64)>,
    pub parts: Vec<PartSeen>,
}

/// The latest attempt to pay a refund through a gateway.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AttemptSeen {
    pub number: u32,
    /// The number of the payout link, or 0 if the attempt uses the gateway's refund API.
    pub link: u32,
    pub amount_idr: i64,
    /// `open`, `paid`, `failed` or `abandoned`.
    pub state: Text,
    /// Empty until the gateway has accepted the transfer.
    pub reference: Text,
    pub started_at_ms: i64,
    pub sends: u32,
    pub sent_at_ms: i64,
}

/// A settlement that paid only a part of a refund.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartSeen {
    pub reference: Text,
    pub amount_idr: i64,
    pub place: Place,
    pub settled_at_ms: i64,
}

/// The reversals that `failures` undid.
pub fn undone_reversals(failures: &[FailureSeen]) -> impl Iterator<Item = &ReversalSeen> {
    failures.iter().filter_map(|failure| failure.reversal.as_ref())
}
