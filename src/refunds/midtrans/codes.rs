//! Classes of Midtrans' answers to a refund ("Refund Transactions" and "Code 4xx").
//!
//! The result is the `status_code` in the body. The HTTP status of an error may still be 200.

use reqwest::StatusCode;
use serde::Deserialize;
use stampede_domain::refund::obstacle::Obstacle::{
    GatewayRejected, LowBalance, NotReceived, TemporarilyRefused,
};

use crate::statement::ErrorClass::{self, Duplicate, Final, Temporary, Unknown};
use crate::statement::{Sent, Text};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct RefundResponse {
    status_code: Text,
    status_message: Text,
}

fn class_of(status_code: &str, says_denied: bool) -> ErrorClass {
    match status_code {
        // Midtrans refuses the key, the headers or the rate of requests.
        "401" | "403" | "429" => Temporary(NotReceived),
        // This code can also mean that the amount is too large. The next look-up reveals that case.
        "414" => Temporary(LowBalance),
        // The wallet takes no refunds at this time.
        "418" => Temporary(TemporarilyRefused),

        // The bank or the wallet has declined.
        "202" if says_denied => Final(GatewayRejected),
        // The request is malformed.
        "400" | "405" | "411" | "413" => Final(GatewayRejected),
        // The merchant may not use the method, or an account is blocked.
        "402" | "410" => Final(GatewayRejected),
        // The transaction is unknown, has expired, or has a status that allows no refund.
        "404" | "407" | "412" => Final(GatewayRejected),

        "406" => Duplicate,

        // This includes 5xx. Midtrans lists 408 and 409 as rejections, but not for refunds, and in
        // HTTP they are a timeout and a conflict with another request.
        _ => Unknown,
    }
}

/// Classifies the response to a refund. Returns `Accepted(transfer)` if Midtrans approved the
/// refund.
pub(super) fn classify<T>(http: StatusCode, body: &RefundResponse, transfer: T) -> Sent<T> {
    if http.is_server_error() || http == StatusCode::ACCEPTED {
        return Sent::Unknown(format!("HTTP {http}"));
    }
    let status_code = body.status_code.code().unwrap_or("missing");
    if status_code == "200" && http.is_success() {
        return Sent::Accepted(transfer);
    }
    let message = body.status_message.text().unwrap_or_default();
    let says_denied = message.to_lowercase().contains("denied");
    class_of(status_code, says_denied).answer(format!("status_code {status_code}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::statement::manual::{assert_table, class_cells};
    use crate::statement::read_object;
    use crate::statement::stub::meaning;

    #[test]
    fn only_a_definite_answer_rejects_a_request() {
        for (http, status_code, message, expected) in [
            (200, "200", "", "accepted"),
            (401, "401", "", "not_received"),
            (429, "429", "", "not_received"),
            (200, "414", "", "low_balance"),
            (200, "418", "", "temporarily_refused"),
            (418, "418", "", "temporarily_refused"),
            (200, "412", "", "gateway_rejected"),
            (200, "202", "Refund denied by the bank", "gateway_rejected"),
            (200, "406", "", "duplicate"),
            (406, "406", "", "duplicate"),
            (200, "202", "", "unknown"),
            (202, "200", "", "unknown"),
            (200, "409", "", "unknown"),
            (200, "499", "", "unknown"),
            (200, "500", "", "unknown"),
            (502, "412", "", "unknown"),
            (404, "", "", "unknown"),
        ] {
            let body = json!({"status_code": status_code, "status_message": message});
            let sent = classify(StatusCode::from_u16(http).unwrap(), &read_object(&body), ());
            assert_eq!(meaning(&sent), expected, "{http} {status_code}");
        }
    }

    #[test]
    fn generated_table_of_codes_is_current() {
        let unlisted = class_of("missing", false);
        let mut entries = Vec::new();
        for code in (100..1_000).map(|code: u16| code.to_string()) {
            let class = class_of(&code, false);
            let class_if_denied = class_of(&code, true);
            if class_if_denied != class {
                entries.push((format!("{code} with \"denied\""), class_cells(class_if_denied)));
            }
            if class != unlisted {
                entries.push((code, class_cells(class)));
            }
        }
        entries.push(("Any other".to_owned(), class_cells(unlisted)));
        assert_table("midtrans codes", &["`status_code`", "class", "obstacle"], entries);
    }
}
