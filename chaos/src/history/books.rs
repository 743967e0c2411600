//! The books of the simulated payment provider, which the checker compares with the ledger.

use super::payments::ReversalKind;
use super::values::{OpId, OrderId, PaymentName, Text};

/// One entry in the books.
#[derive(Debug, Clone, PartialEq)]
pub struct ProviderEvent {
    pub at_ns: u64,
    pub payment: PaymentName,
    pub order: OrderId,
    pub amount_idr: i64,
    pub step: ProviderStep,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProviderStep {
    ChargeAccepted,
    /// A refund was paid out under this reference.
    PaidOut {
        reference: Text,
    },
    /// The n-th delivery attempt, counted from 1, is the call `op`.
    NoticeSent {
        nth: u32,
        op: OpId,
    },
    /// `accepted` means a 2xx response: the provider counts the notification as delivered and does
    /// not retry it.
    NoticeAnswered {
        nth: u32,
        op: OpId,
        accepted: bool,
    },
    /// The charge includes a fee on top of the price. The event's amount is the fee.
    FeeAdded,
    /// Money went back to the buyer. The event's amount is that of this reversal.
    Returned {
        reference: Text,
        kind: ReversalKind,
    },
    /// No notification was accepted, and none will be sent any more.
    NoticeLost,
    /// The provider received a node's request for a refund or a payout link. This entry does not
    /// say whether the provider accepted the request.
    TransferAsked {
        key: Text,
    },
    /// The provider began a transfer to the buyer. `reference` is the provider's id for the
    /// transfer.
    TransferAccepted {
        key: Text,
        reference: Text,
        is_link: bool,
    },
    TransferPaid {
        reference: Text,
    },
    /// The transfer failed, expired, was voided or came back.
    TransferFailed {
        reference: Text,
    },
    /// A node acknowledged a notification of the transfer.
    TransferNotified {
        reference: Text,
    },
    /// The provider simulated a problem with a refund, such as `lost_response`.
    Mishap {
        kind: Text,
    },
    /// The recipient at `address` claimed a payout link, which began this disbursement.
    LinkClaimed {
        reference: Text,
        disbursement: Text,
        address: Text,
    },
    /// The buyer first gave a mistyped address. A node has now acknowledged the portal's request to
    /// send the payout link to this corrected address.
    AddressCorrected {
        address: Text,
    },
}
