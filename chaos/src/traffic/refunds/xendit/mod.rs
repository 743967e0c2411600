//! Xendit's routes, errors and notifications.

mod links;
mod refunds;

use std::sync::Arc;

use hyper::StatusCode;
use serde_json::{Value, json};

use super::RefundProvider;
use super::accounts::{Account, Transfer};
use super::http::{Call, Reply, Routed};

const BUSINESS_ID: &str = "00000000000000000000d711";
/// The v3 refund API requires this `api-version` (create-a-refund, list-refunds-for-a-payment).
const API_VERSION: &str = "2024-11-11";

pub(super) fn route(provider: &Arc<RefundProvider>, call: &Call) -> Routed {
    if !call.is_authenticated() {
        return Err(error(StatusCode::UNAUTHORIZED, "INVALID_API_KEY"));
    }
    let path = call.path();
    match (call.head.method.as_str(), path.as_slice()) {
        (_, ["v3", "refunds"]) if call.header("api-version") != Some(API_VERSION) => Err(invalid()),
        ("GET", ["v3", "payments", id]) => refunds::get_payment(provider, call, id),
        ("GET", ["v3", "refunds"]) => refunds::list_of_payment(provider, call),
        ("POST", ["v3", "refunds"]) => refunds::refund_payment(provider, call),
        ("GET", ["payment_requests", id]) => refunds::get_request(provider, call, id),
        ("GET", ["refunds"]) => refunds::list_of_request(provider, call),
        ("POST", ["refunds"]) => refunds::refund_request(provider, call),
        ("POST", ["payouts"]) => links::create(provider, call),
        ("GET", ["payouts", id]) => links::get(provider, call, id),
        ("POST", ["payouts", id, "void"]) => links::void(provider, id),
        ("GET", ["disbursements", id]) => links::get_disbursement(provider, call, id),
        ("GET", ["disbursements"]) => links::list_disbursements(provider, call),
        _ => Err(not_found()),
    }
}

/// The notification of a transfer that is paid or has failed. A link's only events are those of
/// its disbursement (integration-payout-links). Assumption: their body is the bare disbursement.
pub(super) fn notification(account: &Account, transfer: &Transfer) -> Value {
    if transfer.is_link() {
        links::disbursement(transfer)
    } else {
        refunds::notification(account, transfer)
    }
}

/// The form of an error, and the general codes, are those of create-a-refund.
fn error(status: StatusCode, code: &str) -> Reply {
    (status, json!({ "error_code": code, "message": "refused by the drill's provider" }))
}

fn bad_request(code: &str) -> Reply {
    error(StatusCode::BAD_REQUEST, code)
}

fn invalid() -> Reply {
    bad_request("API_VALIDATION_ERROR")
}

fn not_found() -> Reply {
    error(StatusCode::NOT_FOUND, "DATA_NOT_FOUND")
}
