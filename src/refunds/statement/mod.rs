//! A gateway's answers, in terms that are the same for all gateways.

mod error;
#[cfg(test)]
pub(crate) mod manual;
mod response;
#[cfg(test)]
pub(crate) mod stub;

use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{PaymentId, PaymentName, Rupiah, SettlementReference};
use tokio::time::Instant;

pub(crate) use self::error::GatewayError;
pub(crate) use self::response::{
    Amount, Lenient, Text, call, is_rupiah, is_usable_id, read_object,
};
use crate::metrics::RequestResult;

/// Result of a look-up of a payment. `R` is the route that its refund takes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LookUp<R> {
    Found(Statement, R),
    /// The gateway can find payments by ids of this kind, and does not have this payment.
    NotFound,
    /// No API of the gateway confirms this kind of payment by the ids that the ledger has.
    NotTraceable,
}

/// One payment and its refunds, as the gateway has them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Statement {
    /// The id under which the gateway confirms the payment.
    pub(crate) id: PaymentId,
    /// Another id of the same money.
    pub(crate) other_id: Option<PaymentId>,
    /// The merchant's id of the charge, unless the gateway hides it. It may be personal data.
    pub(crate) merchant_id: Option<String>,
    /// The amount that the gateway received. `None` if the payment is unpaid, or not in rupiah.
    pub(crate) received: Option<Rupiah>,
    pub(crate) method: Option<PaymentMethod>,
    /// Why the refund API cannot be used, apart from the method.
    pub(crate) obstacle: Option<Obstacle>,
    /// All that the gateway has returned or is returning, at anyone's request.
    pub(crate) returned: Rupiah,
    /// The refunds that stampede requested, which are recognised by their idempotency keys.
    pub(crate) transfers: Vec<Transfer>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Transfer {
    /// The number of the attempt that requested this transfer.
    pub(crate) number: u32,
    pub(crate) reference: SettlementReference,
    pub(crate) amount: Rupiah,
    /// The sum of this transfer and the earlier paid refunds. It is set only if the gateway's
    /// notifications state running totals.
    pub(crate) total: Option<Rupiah>,
    pub(crate) state: TransferState,
    /// Why the transfer failed. It is meaningful only if `state` is `Failed`.
    pub(crate) cause: Obstacle,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TransferState {
    Pending,
    /// The status is not one that this program knows. The transfer may have paid, or may still pay.
    Unrecognised,
    Paid,
    Failed,
}

/// One request to pay a refund, by the refund API or by a payout link.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RefundRequest<'a> {
    pub(crate) payment: &'a PaymentName,
    /// The number of the attempt or of the link, from which the key is derived.
    pub(crate) number: u32,
    pub(crate) amount: Rupiah,
    pub(crate) deadline: Instant,
}

/// The answer to a request that moves money.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Sent<T> {
    Accepted(T),
    /// This request has moved no money and never will. The text is the gateway's code.
    Rejected(Obstacle, String),
    /// The gateway already has a request with this key.
    Duplicate(String),
    /// The gateway may be paying.
    Unknown(String),
}

impl<T> Sent<T> {
    pub(crate) const fn result(&self) -> RequestResult {
        match self {
            Self::Accepted(_) => RequestResult::Ok,
            Self::Rejected(Obstacle::NotReceived, _) | Self::Unknown(_) => RequestResult::Failed,
            Self::Rejected(..) | Self::Duplicate(_) => RequestResult::Rejected,
        }
    }
}

/// The meaning of a gateway's error code for a request that moves money.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ErrorClass {
    /// The request paid nothing, and a later one may succeed.
    Temporary(Obstacle),
    /// The request paid nothing, and a later one would be rejected too.
    Final(Obstacle),
    /// The gateway already has a request with this key.
    Duplicate,
    /// The code does not say whether money has moved.
    Unknown,
}

impl ErrorClass {
    pub(crate) fn answer<T>(self, code: String) -> Sent<T> {
        match self {
            Self::Temporary(obstacle) | Self::Final(obstacle) => Sent::Rejected(obstacle, code),
            Self::Duplicate => Sent::Duplicate(code),
            Self::Unknown => Sent::Unknown(code),
        }
    }
}
