//! Errors of calls to a gateway.

use reqwest::StatusCode;

/// The reason why a call gave no result. No message quotes a response's free text, which may be
/// personal data.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum GatewayError {
    #[error("there is no {0}")]
    NoKey(&'static str),
    /// Another of Midtrans' keys may still find the transaction.
    #[error("a server key was not accepted")]
    KeyRejected,
    #[error("no response in time")]
    Timeout,
    #[error("{0}")]
    Connection(String),
    #[error("HTTP {0} without JSON")]
    NotJson(StatusCode),
    #[error("HTTP {http} with {field} {code}")]
    Refused { http: StatusCode, field: &'static str, code: String },
    #[error("{object} has no {field}")]
    Missing { object: &'static str, field: &'static str },
    #[error("the field {0} cannot be read")]
    Unreadable(&'static str),
    #[error("the response describes a different payment")]
    OtherPayment,
    #[error("the response is about a refund")]
    AboutRefund,
    #[error("the response is not a list of disbursements")]
    NotDisbursements,
    #[error("the list of refunds was not found")]
    ListNotFound,
    #[error("the list of refunds breaks off")]
    ListBreaksOff,
    #[error("the list of refunds repeats itself")]
    ListRepeats,
    #[error("the list of refunds is too long")]
    ListTooLong,
    #[error("the sum of the refunds is too large")]
    SumTooLarge,
}

impl GatewayError {
    pub(crate) const fn missing(object: &'static str, field: &'static str) -> Self {
        Self::Missing { object, field }
    }
}
