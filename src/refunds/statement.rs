//! A gateway's answers, in terms that are the same for all gateways.

use reqwest::{RequestBuilder, StatusCode};
use serde_json::Value;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{PaymentId, Rupiah, SettlementReference};
use stampede_gateways::endpoint::exchange;
use stampede_gateways::fields::{Field, read_json, whole_rupiah};
use tokio::time::{Instant, timeout_at};

use super::metrics::RequestResult;
use crate::limits;

/// One payment and its refunds, as the gateway has them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Statement {
    /// The id by which the gateway refunds it.
    pub(super) id: PaymentId,
    /// Another id of the same money.
    pub(super) other_id: Option<PaymentId>,
    /// The merchant's id of the charge, unless the gateway hides it. It may be personal data.
    pub(super) merchant_id: Option<String>,
    /// `None` unless the gateway has received rupiah for it.
    pub(super) received: Option<Rupiah>,
    pub(super) method: Option<PaymentMethod>,
    /// Why the refund API cannot be used, apart from the method.
    pub(super) obstacle: Option<Obstacle>,
    /// All that the gateway has returned or is returning, at anyone's request.
    pub(super) returned: Rupiah,
    /// The refunds that have one of this payment's keys.
    pub(super) transfers: Vec<Transfer>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Transfer {
    /// The attempt whose key it has.
    pub(super) number: u32,
    pub(super) reference: SettlementReference,
    pub(super) amount: Rupiah,
    /// The sum of it and the paid refunds before it, if the gateway's notifications state totals.
    pub(super) total: Option<Rupiah>,
    pub(super) state: TransferState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TransferState {
    /// It has not ended, or its status is not recognised.
    Pending,
    Paid,
    Failed,
}

/// The answer to a request that moves money.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Sent<T> {
    Accepted(T),
    /// This request has moved no money and never will. The text is the gateway's code.
    Rejected(Obstacle, String),
    /// The gateway may be paying.
    Unknown(String),
}

impl<T> Sent<T> {
    pub(super) const fn result(&self) -> RequestResult {
        match self {
            Self::Accepted(_) => RequestResult::Ok,
            Self::Rejected(Obstacle::NotReceived, _) | Self::Unknown(_) => RequestResult::Failed,
            Self::Rejected(..) => RequestResult::Rejected,
        }
    }
}

/// Makes one call. A response that is not JSON comes from a proxy, and so says nothing.
pub(super) async fn call(
    request: RequestBuilder,
    deadline: Instant,
) -> Result<(StatusCode, Value), String> {
    let (status, body) =
        timeout_at(deadline, exchange(request)).await.map_err(|_| "no response in time")??;
    Ok((status, read_json(&body).map_err(|_| format!("HTTP {status} without JSON"))?))
}

/// Reads whole rupiah from a JSON string or number.
pub(super) fn rupiah(value: &Value) -> Option<Rupiah> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let idr = whole_rupiah(Field { name: "amount", text: &text }).ok()?;
    if idr == 0 { Some(Rupiah::ZERO) } else { Rupiah::payment(idr).ok() }
}

pub(super) fn is_in_rupiah(object: &Value) -> bool {
    object["currency"].is_null() || object["currency"] == "IDR"
}

/// Reads an id that can be part of a URL's path, which an id of dots would change.
pub(super) fn id(value: &Value) -> Option<PaymentId> {
    PaymentId::new(value.as_str().filter(|id| !id.starts_with('.'))?).ok()
}

/// Reads an error code. Anything else is dropped, because it may repeat the buyer's address.
pub(super) fn code(value: &Value) -> Option<&str> {
    let is_code =
        |code: &&str| code.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    value
        .as_str()
        .filter(|code| (1..=limits::GATEWAY_ERROR_CODE_CHARS_MAX).contains(&code.len()))
        .filter(is_code)
}
