//! One call to a gateway, and the values in its JSON response.

use reqwest::{RequestBuilder, StatusCode};
use serde_json::Value;
use stampede_domain::{PaymentId, Rupiah};
use stampede_gateways::endpoint::exchange;
use stampede_gateways::fields::{Field, read_json, whole_rupiah};
use tokio::time::{Instant, timeout_at};

use crate::limits;

/// Makes one call. A response that is not JSON is an error, because it comes from a proxy and does
/// not show what the gateway did.
pub(crate) async fn call(
    request: RequestBuilder,
    deadline: Instant,
) -> Result<(StatusCode, Value), String> {
    let Ok(response) = timeout_at(deadline, exchange(request)).await else {
        return Err("no response in time".to_owned());
    };
    let (status, bytes) = response?;
    let body = read_json(&bytes).map_err(|_| format!("HTTP {status} without JSON"))?;
    Ok((status, body))
}

/// Reads a string. An empty one counts as missing.
pub(crate) fn text(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty())
}

/// Reads whole rupiah from a JSON string or number.
pub(crate) fn rupiah(value: &Value) -> Option<Rupiah> {
    let digits = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let idr = whole_rupiah(Field { name: "amount", text: &digits }).ok()?;
    if idr == 0 { Some(Rupiah::ZERO) } else { Rupiah::payment(idr).ok() }
}

pub(crate) fn is_in_rupiah(object: &Value) -> bool {
    object["currency"].is_null() || object["currency"] == "IDR"
}

/// Reads an id for use in a URL's path. It must not start with a dot, because `..` changes the
/// path.
pub(crate) fn id(value: &Value) -> Option<PaymentId> {
    let id = value.as_str().filter(|id| !id.starts_with('.'))?;
    PaymentId::new(id).ok()
}

/// Whether an id from the ledger can be looked up at a gateway. A gateway does not know the digests
/// that the ledger stores in place of some ids, and an id such as `..` would change the URL's path.
pub(crate) fn is_usable_id(id: &str) -> bool {
    const UNUSABLE_PREFIXES: [&str; 3] = ["foreign-", "sha256-", "."];
    !id.is_empty() && !UNUSABLE_PREFIXES.into_iter().any(|prefix| id.starts_with(prefix))
}

/// Reads an error code. Text that does not look like a code is dropped, because it may contain the
/// buyer's address.
pub(crate) fn code(value: &Value) -> Option<&str> {
    let code = text(value)?;
    let is_short = code.len() <= limits::GATEWAY_ERROR_CODE_CHARS_MAX;
    let is_one_word = code.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    (is_short && is_one_word).then_some(code)
}
