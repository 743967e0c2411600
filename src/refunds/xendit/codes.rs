//! Classes of Xendit's error codes, and of the codes with which an accepted refund fails later.

use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::Value;
use stampede_domain::refund::obstacle::Obstacle::{
    self, BooksDiffer, GatewayRejected, LowBalance, MethodNotRefundable, NotReceived,
    PartialNotSupported, TemporarilyRefused, TransferFailed,
};

use crate::statement::ErrorClass::{self, Duplicate, Final, Temporary, Unknown};
use crate::statement::{GatewayError, Sent, Text, read_object};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ErrorBody {
    error_code: Text,
}

/// The codes of `POST /refunds` and `POST /v3/refunds`.
const REFUND_ERRORS: &[(&str, ErrorClass)] = &[
    ("INSUFFICIENT_BALANCE", Temporary(LowBalance)),
    ("REFUND_TEMPORARILY_UNAVAILABLE", Temporary(TemporarilyRefused)),
    ("TEMPORARILY_UNAVAILABLE", Temporary(TemporarilyRefused)),
    // Xendit's support has to repair the merchant's account at the wallet.
    ("INVALID_MERCHANT_SETTINGS", Temporary(TemporarilyRefused)),
    ("REFUND_NOT_SUPPORTED", Final(MethodNotRefundable)),
    ("PARTIAL_REFUND_NOT_SUPPORTED", Final(PartialNotSupported)),
    // The look-up showed enough money left for this refund, so the look-up must have missed another
    // refund.
    ("REFUND_AMOUNT_EXCEEDED", Final(BooksDiffer)),
    ("MAXIMUM_REFUND_AMOUNT_REACHED", Final(BooksDiffer)),
    ("MAXIMUM_REFUND_TRANSACTION_REACHED", Final(GatewayRejected)),
    ("PARTIAL_REFUND_COUNTS_EXCEEDED", Final(GatewayRejected)),
    ("INELIGIBLE_TRANSACTION", Final(GatewayRejected)),
    ("INELIGIBLE_TRANSACTION_STATUS", Final(GatewayRejected)),
    ("DATA_NOT_FOUND", Final(GatewayRejected)),
    ("TRANSACTION_NOT_FOUND", Final(GatewayRejected)),
    ("API_VALIDATION_ERROR", Final(GatewayRejected)),
    ("INVALID_VALUE_ERROR", Final(GatewayRejected)),
    ("SKIP_3DS_FORBIDDEN", Final(GatewayRejected)),
    ("DUPLICATE_ERROR", Duplicate),
    ("IDEMPOTENCY_ERROR", Duplicate),
    // The pending refund may be this one or another.
    ("REFUND_IN_PROGRESS", Unknown),
    ("CHANNEL_UNAVAILABLE", Unknown),
    ("SERVER_ERROR", Unknown),
];

/// The values of a failed refund's `failure_code`.
const REFUND_FAILURES: &[(&str, Obstacle)] = &[
    // These causes are temporary.
    ("INSUFFICIENT_BALANCE", LowBalance),
    ("REFUND_TEMPORARILY_UNAVAILABLE", TemporarilyRefused),
    ("MAXIMUM_USER_BALANCE_EXCEEDED", TemporarilyRefused),
    // These are final.
    ("ACCOUNT_ACCESS_BLOCKED", GatewayRejected),
    ("ACCOUNT_NOT_FOUND", GatewayRejected),
    ("INELIGIBLE_TRANSACTION", GatewayRejected),
    ("INELIGIBLE_PARTIAL_REFUND_TRANSACTION", GatewayRejected),
    // Another refund may have paid the buyer.
    ("DUPLICATE_ERROR", BooksDiffer),
    // This code names no cause.
    ("REFUND_FAILED", TransferFailed),
];

fn find<T: Copy>(table: &[(&str, T)], code: &str) -> Option<T> {
    table.iter().find(|(listed, _)| *listed == code).map(|(_, meaning)| *meaning)
}

/// Classifies an error code of the refund APIs. An undocumented code is `Unknown`, because it may
/// mean that the buyer is already refunded.
pub(super) fn refund_error(code: &str) -> ErrorClass {
    find(REFUND_ERRORS, code).unwrap_or(Unknown)
}

/// Xendit's payout APIs spell their codes in several ways, so one word of the code decides.
pub(super) fn link_error(code: &str) -> ErrorClass {
    if code.contains("DUPLICATE") {
        Duplicate
    } else if code.contains("INSUFFICIENT") {
        Temporary(LowBalance)
    } else {
        find(REFUND_ERRORS, code).unwrap_or(Final(GatewayRejected))
    }
}

/// Returns the obstacle for a failed refund's `failure_code`. Payment channels have their own
/// failure codes, and some of these are the same as the API's error codes.
pub(super) fn failure_cause(code: &str) -> Obstacle {
    if let Some(cause) = find(REFUND_FAILURES, code) {
        return cause;
    }
    match refund_error(code) {
        Temporary(cause) => cause,
        Final(BooksDiffer) | Duplicate => BooksDiffer,
        Final(_) => GatewayRejected,
        Unknown => TransferFailed,
    }
}

/// Reads the response to a POST that Xendit has not accepted.
pub(super) fn classify_error<T>(
    http: StatusCode,
    body: &Value,
    class_of: fn(&str) -> ErrorClass,
) -> Sent<T> {
    let ErrorBody { error_code } = read_object(body);
    let Some(code) = error_code.code() else {
        return Sent::Unknown(format!("HTTP {http}"));
    };
    let class = match (http.as_u16(), class_of(code)) {
        (400..500, Duplicate) => Duplicate,
        // Xendit refuses the key, the rate of requests, or the key's permissions.
        (401 | 429, _) => Temporary(NotReceived),
        (403, _) if matches!(code, "REQUEST_FORBIDDEN_ERROR" | "UNAUTHORIZED") => {
            Temporary(NotReceived)
        }
        // A timeout or a conflict leaves the outcome open, whatever its code.
        (408 | 409, _) => Unknown,
        (400..500, class) => class,
        _ => Unknown,
    };
    class.answer(code.to_owned())
}

/// A definite answer to a GET.
#[derive(Debug)]
pub(super) enum Read {
    Found(Value),
    NotFound,
    /// The API does not take this id or this query.
    Invalid,
    /// The payment's channel has no refunds to list.
    NotRefundable,
}

pub(super) fn classify_read(http: StatusCode, body: Value) -> Result<Read, GatewayError> {
    let ErrorBody { error_code } = read_object(&body);
    if http == StatusCode::OK && error_code.is_missing() {
        return Ok(Read::Found(body));
    }
    let code = error_code.code().unwrap_or("missing");
    match (http.as_u16(), code) {
        // A bare NOT_FOUND means that the URL's path is unknown, and says nothing about the object.
        (404, _) if code.contains("_NOT_FOUND") => Ok(Read::NotFound),
        (400, "API_VALIDATION_ERROR") => Ok(Read::Invalid),
        (400 | 403, "REFUND_NOT_SUPPORTED") => Ok(Read::NotRefundable),
        _ => Err(GatewayError::Refused { http, field: "error_code", code: code.to_owned() }),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use stampede_domain::refund::obstacle::Remedy;

    use super::*;
    use crate::statement::manual::{assert_table, class_cells};
    use crate::statement::stub::meaning;

    fn answer(http: u16, code: &str, class_of: fn(&str) -> ErrorClass) -> Sent<()> {
        classify_error(StatusCode::from_u16(http).unwrap(), &json!({"error_code": code}), class_of)
    }

    #[test]
    fn only_a_definite_answer_rejects_a_refund() {
        for (http, code, expected) in [
            (400, "INSUFFICIENT_BALANCE", "low_balance"),
            (400, "TEMPORARILY_UNAVAILABLE", "temporarily_refused"),
            (401, "INVALID_API_KEY", "not_received"),
            (403, "REQUEST_FORBIDDEN_ERROR", "not_received"),
            (403, "UNAUTHORIZED", "not_received"),
            (429, "RATE_LIMIT_EXCEEDED", "not_received"),
            (403, "REFUND_NOT_SUPPORTED", "method_not_refundable"),
            (400, "PARTIAL_REFUND_NOT_SUPPORTED", "partial_not_supported"),
            (400, "INELIGIBLE_TRANSACTION", "gateway_rejected"),
            (400, "MAXIMUM_REFUND_AMOUNT_REACHED", "books_differ"),
            (409, "DUPLICATE_ERROR", "duplicate"),
            (409, "IDEMPOTENCY_ERROR", "duplicate"),
            (400, "REFUND_IN_PROGRESS", "unknown"),
            (400, "NEW_CODE", "unknown"),
            (503, "CHANNEL_UNAVAILABLE", "unknown"),
            (500, "INSUFFICIENT_BALANCE", "unknown"),
            (202, "", "unknown"),
        ] {
            assert_eq!(meaning(&answer(http, code, refund_error)), expected, "{http} {code}");
        }
    }

    #[test]
    fn link_errors_are_classified_and_never_repeat_an_address() {
        for (http, code, expected) in [
            (400, "DUPLICATE_PAYOUT_ERROR", "duplicate"),
            (400, "INSUFFICIENT_BALANCE", "low_balance"),
            (400, "NEW_CODE", "gateway_rejected"),
            (409, "NEW_CODE", "unknown"),
            (400, "no buyer@example.com", "unknown"),
        ] {
            let sent = answer(http, code, link_error);
            assert_eq!(meaning(&sent), expected, "{http} {code}");
            assert!(!format!("{sent:?}").contains('@'));
        }
    }

    #[test]
    fn leader_retries_exactly_the_temporary_errors() {
        for &(code, class) in REFUND_ERRORS {
            match class {
                Temporary(obstacle) => assert_eq!(obstacle.remedy(), Remedy::Retry, "{code}"),
                Final(obstacle) => assert_ne!(obstacle.remedy(), Remedy::Retry, "{code}"),
                Duplicate | Unknown => {}
            }
        }
    }

    #[test]
    fn failure_code_names_its_cause() {
        for (code, cause) in [
            ("INSUFFICIENT_BALANCE", LowBalance),
            ("MAXIMUM_USER_BALANCE_EXCEEDED", TemporarilyRefused),
            ("TEMPORARILY_UNAVAILABLE", TemporarilyRefused),
            ("ACCOUNT_NOT_FOUND", GatewayRejected),
            ("REFUND_NOT_SUPPORTED", GatewayRejected),
            ("DUPLICATE_ERROR", BooksDiffer),
            ("REFUND_AMOUNT_EXCEEDED", BooksDiffer),
            ("NEW_CODE", TransferFailed),
        ] {
            assert_eq!(failure_cause(code), cause, "{code}");
        }
    }

    #[test]
    fn generated_tables_of_codes_are_current() {
        let errors = REFUND_ERRORS.iter().map(|(code, class)| (format!("`{code}`"), *class));
        let errors = errors.chain([("any other".to_owned(), refund_error("NEW_CODE"))]);
        let errors = errors.map(|(code, class)| (code, class_cells(class)));
        assert_table("xendit errors", &["`error_code`", "class", "obstacle"], errors);

        let failures = REFUND_FAILURES.iter().map(|(code, cause)| (format!("`{code}`"), *cause));
        let failures = failures.chain([("any other".to_owned(), failure_cause("NEW_CODE"))]);
        let failures = failures.map(|(code, cause)| (code, format!("`{}`", cause.name())));
        assert_table("xendit failures", &["`failure_code`", "obstacle"], failures);
    }
}
