//! Webhook notifications from payment gateways, received over [`http`].
//!
//! One file per gateway turns a raw request into a [`Notification`]. It authenticates the sender
//! first and interprets the rest afterwards. The ledger decides what a payment means: a
//! notification becomes the same `RecordPayment` command as a gRPC call.
//!
//! Money is never dropped. A payment for another system's order is still recorded, under an id that
//! no buyer can have chosen ([`ForeignIds`]), and becomes a refund due. A notification with an
//! unrecognised status is not acknowledged, so the gateway resends it and an operator has time to
//! investigate.

mod charge;
mod commit;
mod confirm;
mod connections;
mod deadline;
mod early_refund;
pub mod endpoint;
pub mod fields;
#[cfg(test)]
mod fuzz;
pub mod http;
mod lag;
pub mod limits;
pub mod link_checker;
pub mod metrics;
pub mod midtrans;
mod planted;
mod poll;
mod report;
mod response;
mod reverse;
mod subject;
mod transfers;
mod unconfirmed;
pub mod xendit;

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
pub use fields::ForeignIds;
pub use metrics::WebhookMetrics;
pub use midtrans::StatusClient;
pub use midtrans::snap::{SharedSnapKeys, SnapKey};
pub use poll::{Polling, UnpaidOrders};
use stampede_domain::{
    OrderId, PaymentDetails, PaymentName, PaymentReport, ReversalKind, ReversedAmount, Rupiah,
    SettlementReference,
};
pub use stampede_input::gateway::Source;
use stampede_net::errors::Failure;
use strum::{EnumIter, IntoStaticStr};
pub use unconfirmed::Unconfirmed;

/// Authenticated notification from a gateway.
#[derive(Debug, Clone)]
pub struct Notification {
    pub about: NotificationIds,
    pub told: ReportedStatus,
    /// Identifies the charge when asking the gateway for its current status.
    pub charge: Option<midtrans::Charge>,
    /// The order id at the start of the merchant's id, if a suffix follows it. If that order
    /// exists, its id replaces the derived order id in `about` and `told`.
    pub extends: Option<OrderId>,
    /// The fee and the further ids of a paid notification, as it states them.
    pub details: PaymentDetails,
    /// Set if `told` is [`ReportedStatus::Reversed`], and the notification has enough details to
    /// record the reversal.
    pub reversal: Option<ReportedReversal>,
}

/// A notification, with the further details that only the webhook port needs.
#[derive(Debug)]
pub(crate) struct Received {
    pub(crate) notification: Notification,
    /// Set if it is about a dispute, a failed refund or a payout.
    transfer: Option<xendit::transfers::Transfer>,
    /// Whether this is the capture of a Xendit session. Its amount may include a fee that it does
    /// not list.
    may_hide_fee: bool,
    /// The payment request of a reusable code. Many payments share the request, so its id cannot be
    /// an alias.
    shared_request: Option<PaymentName>,
}

impl From<Notification> for Received {
    fn from(notification: Notification) -> Self {
        Self { notification, transfer: None, may_hide_fee: false, shared_request: None }
    }
}

/// A refund or chargeback that a gateway reported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportedReversal {
    /// The ids that may name the reversed payment, the most specific first.
    pub names: Vec<PaymentName>,
    pub reference: SettlementReference,
    pub kind: ReversalKind,
    pub amount: ReversedAmount,
}

/// Ids that the ledger has, or would have, for the subject of a notification. They are short and
/// never contain personal numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NotificationIds {
    pub payment: Option<PaymentName>,
    pub order: Option<OrderId>,
    /// The gateway's id of the transaction, if it differs from the ids above. An operator can
    /// search for it in the gateway's dashboard.
    pub transaction: Option<uuid::Uuid>,
}

/// Payment status that a gateway reported. The strings are in the gateway's own terms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReportedStatus {
    /// Paid. The payment's details are in the notification.
    Paid(PaymentReport),
    /// Still pending, a test of the webhook URL, or an event in which no money moves.
    NotYet,
    /// Ended unpaid. The ledger knows whether it was paid earlier.
    Ended(String),
    /// The gateway took the money back from the merchant.
    Reversed(String),
    /// An unrecognised status.
    Unknown(String),
}

/// Reason why a notification failed authentication or parsing.
#[derive(Debug, Clone)]
pub enum Rejected {
    Forged(&'static str),
    /// Invalid, and from an unauthenticated sender.
    Malformed(Failure),
    /// Authentic but invalid. Money may have arrived, so an operator has to investigate.
    Unusable(Failure, Box<NotificationIds>),
}

impl Rejected {
    /// Reclassifies an error in a notification that has been authenticated.
    fn authenticated(self, about: NotificationIds) -> Self {
        match self {
            Self::Malformed(failure) => Self::Unusable(failure, Box::new(about)),
            other => other,
        }
    }
}

fn malformed(field: &str, limit: impl fmt::Display) -> Rejected {
    Rejected::Malformed(Failure::invalid(field, limit))
}

/// Secret that authenticates a gateway. It is compared in constant time and by digest, so timing
/// reveals neither a matching prefix nor its length.
#[derive(Clone)]
pub struct Secret(String);

impl Secret {
    #[must_use]
    pub fn new(secret: impl Into<String>) -> Self {
        Self(secret.into())
    }

    /// Whether this is a server key of Midtrans' sandbox, where no money moves.
    #[must_use]
    pub fn is_midtrans_sandbox_key(&self) -> bool {
        self.0.starts_with("SB-")
    }

    fn as_str(&self) -> &str {
        &self.0
    }
}

/// Redacts the secret.
impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// Compares in constant time, which the equality of `blake3::Hash` guarantees.
fn constant_time_eq(given: &[u8], expected: &[u8]) -> bool {
    blake3::hash(given) == blake3::hash(expected)
}

/// Active secrets of each gateway. A gateway without one is disabled. Two are active during a
/// rotation.
#[derive(Debug, Clone, Default)]
pub struct Secrets {
    /// Server keys.
    pub midtrans: Vec<Secret>,
    /// Callback tokens.
    pub xendit: Vec<Secret>,
}

impl Secrets {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.midtrans.is_empty() && self.xendit.is_empty()
    }
}

/// Secrets that can be replaced while the webhook port is open.
pub type SharedSecrets = Arc<ArcSwap<Secrets>>;

/// How the notifications of Midtrans are checked.
pub struct MidtransSettings {
    /// The client for GET Status. If it is set, Midtrans is asked before anything is recorded.
    pub status: Option<StatusClient>,
    /// The largest fee that is taken from a notification's unsigned fields.
    pub unconfirmed_fee_max: Rupiah,
    /// Polling of unpaid orders. It works only if `status` is set.
    pub polling: Option<Polling>,
}

/// Label for a gateway that is not a [`Source`].
pub(crate) const OTHER_GATEWAY: &str = "other";

/// Result of handling a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Outcome {
    Recorded,
    RefundDue,
    Replayed,
    Ignored,
    Reversed,
    Unknown,
    Forged,
    Malformed,
    Unusable,
    Oversized,
    Conflict,
    Unavailable,
    NotConfigured,
    /// A reversal was recorded. The response says `reversed`, but no operator has to review it.
    ReversalRecorded,
}

impl Outcome {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_redacts_secrets() {
        assert!(
            !format!("{:?}", Secrets { midtrans: vec![Secret::new("hush")], xendit: Vec::new() })
                .contains("hush")
        );
    }
}
