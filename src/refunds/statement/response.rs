//! One call to a gateway, and the types of the fields in its JSON response.
//!
//! Each client declares its responses as structs of [`Lenient`] fields. An unexpected value thus
//! spoils only its own field, and the client decides whether it can do without that field. It
//! cannot if the field is about returned money, because a refund that it overlooks is paid twice.

use reqwest::{RequestBuilder, StatusCode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use stampede_domain::{PaymentId, Rupiah};
use stampede_gateways::endpoint::exchange;
use stampede_gateways::fields::{Field, read_json, whole_rupiah};
use tokio::time::{Instant, timeout_at};

use super::GatewayError;
use crate::limits;

/// Makes one call. A response that is not JSON is an error, because it comes from a proxy and does
/// not show what the gateway did.
pub(crate) async fn call(
    request: RequestBuilder,
    deadline: Instant,
) -> Result<(StatusCode, Value), GatewayError> {
    let Ok(response) = timeout_at(deadline, exchange(request)).await else {
        return Err(GatewayError::Timeout);
    };
    let (status, bytes) = response.map_err(GatewayError::Connection)?;
    let body = read_json(&bytes).map_err(|_| GatewayError::NotJson(status))?;
    Ok((status, body))
}

/// Reads a JSON object into its struct. For any other JSON value, every field is missing.
pub(crate) fn read_object<T: DeserializeOwned + Default>(body: &Value) -> T {
    // Serde would fill a struct from an array too, by position.
    if !body.is_object() {
        return T::default();
    }
    T::deserialize(body).unwrap_or_default()
}

/// A field whose deserialisation never fails.
#[derive(Debug, Default)]
pub(crate) enum Lenient<T> {
    /// The field is absent or null.
    #[default]
    Missing,
    /// The value is an empty string.
    Empty,
    /// The value is not a `T`.
    Unreadable,
    Valid(T),
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Lenient<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(match Value::deserialize(deserializer)? {
            Value::Null => Self::Missing,
            Value::String(text) if text.is_empty() => Self::Empty,
            value => T::deserialize(value).map_or(Self::Unreadable, Self::Valid),
        })
    }
}

impl<T> Lenient<T> {
    pub(crate) const fn get(&self) -> Option<&T> {
        if let Self::Valid(value) = self { Some(value) } else { None }
    }

    /// Reads a field that may be absent, but must be readable if it is there.
    pub(crate) const fn optional(&self, field: &'static str) -> Result<Option<&T>, GatewayError> {
        match self {
            Self::Missing => Ok(None),
            Self::Empty | Self::Unreadable => Err(GatewayError::Unreadable(field)),
            Self::Valid(value) => Ok(Some(value)),
        }
    }

    pub(crate) const fn is_missing(&self) -> bool {
        matches!(self, Self::Missing)
    }

    pub(crate) fn is<U>(&self, expected: U) -> bool
    where
        T: PartialEq<U>,
    {
        self.get().is_some_and(|value| *value == expected)
    }
}

pub(crate) type Text = Lenient<String>;

impl Text {
    pub(crate) fn text(&self) -> Option<&str> {
        self.get().map(String::as_str)
    }

    /// Like [`Self::optional`], but an empty string counts as absent.
    pub(crate) fn optional_text(&self, field: &'static str) -> Result<Option<&str>, GatewayError> {
        if matches!(self, Self::Empty) {
            return Ok(None);
        }
        Ok(self.optional(field)?.map(String::as_str))
    }

    /// Reads an id for use in a URL's path. It must not start with a dot, because `..` changes the
    /// path.
    pub(crate) fn id(&self) -> Option<PaymentId> {
        let id = self.text().filter(|id| !id.starts_with('.'))?;
        PaymentId::new(id).ok()
    }

    /// Reads an error code. Text that does not look like a code is dropped, because it may contain
    /// the buyer's address.
    pub(crate) fn code(&self) -> Option<&str> {
        let code = self.text()?;
        let is_short = code.len() <= limits::GATEWAY_ERROR_CODE_CHARS_MAX;
        let is_one_word = code.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        (is_short && is_one_word).then_some(code)
    }
}

/// Midtrans states an amount as a string, and Xendit as a number.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub(crate) enum Decimal {
    Text(String),
    Number(serde_json::Number),
}

pub(crate) type Amount = Lenient<Decimal>;

impl Amount {
    /// Reads whole rupiah.
    pub(crate) fn rupiah(&self) -> Option<Rupiah> {
        let digits = match self.get()? {
            Decimal::Text(text) => text.clone(),
            Decimal::Number(number) => number.to_string(),
        };
        let idr = whole_rupiah(Field { name: "amount", text: &digits }).ok()?;
        if idr == 0 { Some(Rupiah::ZERO) } else { Rupiah::payment(idr).ok() }
    }

    /// Reads an amount that is 0 if it is absent, but must be whole rupiah if it is there.
    pub(crate) fn rupiah_or_zero(&self, field: &'static str) -> Result<Rupiah, GatewayError> {
        if self.is_missing() {
            return Ok(Rupiah::ZERO);
        }
        self.rupiah().ok_or(GatewayError::Unreadable(field))
    }
}

pub(crate) fn is_rupiah(currency: &Text) -> bool {
    currency.is_missing() || currency.is("IDR")
}

/// Whether an id from the ledger can be looked up at a gateway. A gateway does not know the digests
/// that the ledger stores in place of some ids, and an id such as `..` would change the URL's path.
pub(crate) fn is_usable_id(id: &str) -> bool {
    const UNUSABLE_PREFIXES: [&str; 3] = ["foreign-", "sha256-", "."];
    !id.is_empty() && !UNUSABLE_PREFIXES.into_iter().any(|prefix| id.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Body {
        currency: Text,
        amount: Amount,
    }

    #[test]
    fn unexpected_value_spoils_only_its_own_field() {
        for currency in [json!(360), json!(""), json!(["IDR"]), json!({"code": "IDR"})] {
            let body: Body = read_object(&json!({"currency": currency, "amount": 7, "new": 1}));
            assert!(!is_rupiah(&body.currency), "{currency}");
            assert_eq!(body.amount.rupiah(), Some(Rupiah::from_idr(7)));
        }
    }

    #[test]
    fn array_is_not_read_as_an_object() {
        assert!(read_object::<Body>(&json!(["IDR", 7])).amount.is_missing());
    }
}
