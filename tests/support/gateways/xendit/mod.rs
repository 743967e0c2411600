//! Mock of Xendit's APIs: their routes, authentication and errors.
//!
//! In this folder, "apidocs/…" and "docs/…" are pages of <https://docs.xendit.co>. Those under
//! apidocs contain the OpenAPI files. The SDKs are at <https://github.com/xendit>.

pub mod links;
pub mod payments;
pub mod refunds;

use serde_json::json;

use super::books::{Books, Charge, Status};
use super::http::{Request, Response};

pub const API_KEY: &str = "api-key";
const BUSINESS_ID: &str = "64aa00bb11cc22dd33ee44ff";
/// The code of a 404 in apidocs/get-payment and apidocs/list-refunds-for-a-payment.
const NOT_FOUND: &str = "DATA_NOT_FOUND";

pub(super) fn respond(books: &mut Books, request: &Request) -> Option<Response> {
    // apidocs/create-a-refund requires both the key and the version.
    if !request.has_key(API_KEY) {
        return Some(error(401, "INVALID_API_KEY"));
    }
    let segments = request.segments();
    if segments[0] == "v3" && request.header("api-version") != "2024-11-11" {
        return Some(invalid());
    }
    let response = match (request.method.as_str(), segments.as_slice()) {
        ("GET", ["v3", "payments", id]) => payments::get_payment(books, id),
        ("GET", ["payment_requests", id]) => payments::get_payment_request(books, id),
        ("GET", ["v2", "invoices", id]) => payments::get_invoice(books, id),
        ("GET", ["ewallets", "charges", id]) => payments::get_wallet_charge(books, id),
        ("GET", ["callback_virtual_account_payments", selector]) => {
            payments::get_account_payment(books, selector)
        }
        ("GET", ["v3", "refunds"]) => refunds::list_v3(books, request),
        ("GET", ["refunds"]) => refunds::list(books, request),
        ("GET", ["ewallets", "charges", id, "refunds"]) => refunds::list_of_wallet(books, id),
        ("POST", ["v3", "refunds"]) => refunds::create_v3(books, request)?,
        ("POST", ["refunds"]) => refunds::create(books, request)?,
        ("POST", ["payouts"]) => links::create(books, request)?,
        ("GET", ["payouts", id]) => links::get(books, id),
        ("POST", ["payouts", id, "void"]) => links::void(books, id),
        ("GET", ["disbursements", id]) => links::get_disbursement(books, id),
        ("GET", ["disbursements"]) => links::list_disbursements(books, request),
        _ => panic!("the mock of Xendit does not serve {request:?}"),
    };
    Some(response)
}

/// Answers a look-up from the state that the payment shows, which may lag.
fn look_up(
    charge: Option<&mut Charge>,
    not_found_code: &str,
    answer: impl FnOnce(&Charge) -> Response,
) -> Response {
    let Some(charge) = charge else {
        return error(404, not_found_code);
    };
    match charge.look_up() {
        Some(shown) => answer(shown),
        None => error(500, "SERVER_ERROR"),
    }
}

/// The statuses of a refund in apidocs/list-refunds-for-a-payment.
fn status_name(status: Status) -> &'static str {
    match status {
        Status::Pending => "PENDING",
        Status::Succeeded => "SUCCEEDED",
        Status::Failed(_) => "FAILED",
    }
}

fn invalid() -> Response {
    error(400, "API_VALIDATION_ERROR")
}

fn error(status: u16, code: &str) -> Response {
    Response { status, body: json!({"error_code": code, "message": "refused by the mock"}) }
}
