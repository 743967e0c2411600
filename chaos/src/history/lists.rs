//! Requests for the paginated lists that the auditor reads. `page_token` is opaque, so `after` and
//! `as_of` record what it stands for: the last record of the earlier pages, and their log index.

use super::observed::OrderState;
use super::values::{OrderId, PaymentName, Text};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OrderList {
    /// The states to include. Empty means all.
    pub states: Vec<OrderState>,
    /// `None` means every account.
    pub account: Option<Text>,
    pub placed: Period,
    pub page_size: u32,
    pub page_token: Text,
    pub after: Option<OrderId>,
    pub as_of: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PaymentList {
    /// The states to include. Empty means all.
    pub states: Vec<PaymentState>,
    /// `None` means every gateway.
    pub gateway: Option<Text>,
    pub recorded: Period,
    pub page_size: u32,
    pub page_token: Text,
    pub after: Option<PaymentName>,
    pub as_of: Option<u64>,
}

/// A half-open range of ledger times. 0 means unbounded.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Period {
    pub from_ms: i64,
    pub until_ms: i64,
}

impl Period {
    #[must_use]
    pub const fn holds(self, at_ms: i64) -> bool {
        self.from_ms <= at_ms && (self.until_ms == 0 || at_ms < self.until_ms)
    }
}

/// The state of a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PaymentState {
    /// It paid for stamps that were issued.
    Applied,
    /// A refund is due, whole or in part.
    RefundDue,
    Refunded,
    /// No refund is due, and the gateway returned money that the seller did not owe.
    Reversed,
}
