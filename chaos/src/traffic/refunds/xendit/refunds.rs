//! Xendit's two refund APIs: one for v3 payments, and one for the payment requests that its SDKs
//! use.

use std::sync::Arc;

use hyper::StatusCode;
use serde_json::{Value, json};
use stampede_chaos_client::Gateway;
use stampede_chaos_history::order_text;

use super::{BUSINESS_ID, bad_request, error, invalid, not_found};
use crate::charge::{PAYMENT_REQUEST_PREFIX, V3_PAYMENT_PREFIX};
use crate::method::VIRTUAL_ACCOUNT;
use crate::refunds::RefundProvider;
use crate::refunds::accounts::{Account, SharedAccount, Stage, Transfer};
use crate::refunds::http::{Call, Reply, Routed};
use crate::refunds::transfers::{Instruction, Refusal};

/// Both APIs require one of these (create-a-refund, refund-payment-request).
const REASONS: [&str; 5] =
    ["FRAUDULENT", "DUPLICATE", "REQUESTED_BY_CUSTOMER", "CANCELLATION", "OTHERS"];

/// Source: get-payment.
pub(super) fn get_payment(provider: &RefundProvider, call: &Call, id: &str) -> Routed {
    let account = find(provider, id, V3_PAYMENT_PREFIX)?;
    Ok(provider.look_up(call, &account, |shown| {
        let payment = json!({
            "payment_id": id,
            "business_id": BUSINESS_ID,
            "reference_id": order_text(shown.charge.order),
            "type": "PAY",
            "status": "SUCCEEDED",
            "currency": "IDR",
            "request_amount": shown.charge.amount_idr,
            "channel_code": shown.method.at_xendit,
        });
        (StatusCode::OK, payment)
    }))
}

/// Lists a payment's refunds as a bare array. The route accepts only the id of a v3 payment
/// (list-refunds-for-a-payment).
pub(super) fn list_of_payment(provider: &RefundProvider, call: &Call) -> Routed {
    let id = call.parameter("payment_id").ok_or_else(invalid)?;
    let account = find(provider, id, V3_PAYMENT_PREFIX)?;
    Ok(provider.look_up(call, &account, |shown| {
        // Assumption: the list has this error for each channel that cannot be refunded.
        if *shown.method == VIRTUAL_ACCOUNT {
            return refused(Refusal::Method);
        }
        let refunds: Value = shown.refunds().map(|refund| v3_form(shown, refund)).collect();
        (StatusCode::OK, refunds)
    }))
}

/// Refunds a payment. The route also accepts payments from before v3, but not the id of a payment
/// request (create-a-refund).
pub(super) fn refund_payment(provider: &Arc<RefundProvider>, call: &Call) -> Routed {
    let id = call.field("payment_id").ok_or_else(invalid)?;
    if id.starts_with(PAYMENT_REQUEST_PREFIX) {
        return Err(invalid());
    }
    let account = provider.accounts().find_at(Gateway::Xendit, id).ok_or_else(not_found)?;
    Ok(provider.receive(instruction(call, account)?, |account, result| match result {
        Ok(refund) => (StatusCode::OK, v3_form(account, &refund)),
        Err(refusal) => refused(refusal),
    }))
}

/// Source: `PaymentRequest` in xendit-node. Only QRIS is paid in this way in a drill.
pub(super) fn get_request(provider: &RefundProvider, call: &Call, id: &str) -> Routed {
    let account = find(provider, id, PAYMENT_REQUEST_PREFIX)?;
    Ok(provider.look_up(call, &account, |shown| {
        let request = json!({
            "id": id,
            "business_id": BUSINESS_ID,
            "reference_id": order_text(shown.charge.order),
            "status": "SUCCEEDED",
            "currency": "IDR",
            "amount": shown.charge.amount_idr,
            "payment_method": { "type": "QR_CODE", "reusability": "ONE_TIME_USE" },
        });
        (StatusCode::OK, request)
    }))
}

/// Source: `getAllRefunds` in xendit-php, and `RefundList` in xendit-node.
pub(super) fn list_of_request(provider: &RefundProvider, call: &Call) -> Routed {
    let id = call.parameter("payment_request_id").ok_or_else(invalid)?;
    let account = find(provider, id, PAYMENT_REQUEST_PREFIX)?;
    Ok(provider.look_up(call, &account, |shown| {
        let refunds: Value = shown.refunds().map(|refund| older_form(shown, refund)).collect();
        (StatusCode::OK, json!({ "data": refunds, "has_more": false }))
    }))
}

/// Source: refund-payment-request. Assumption: its errors are those of the v3 API.
pub(super) fn refund_request(provider: &Arc<RefundProvider>, call: &Call) -> Routed {
    let id = call.field("payment_request_id").ok_or_else(invalid)?;
    let account = find(provider, id, PAYMENT_REQUEST_PREFIX)?;
    Ok(provider.receive(instruction(call, account)?, |account, result| match result {
        Ok(refund) => (StatusCode::OK, older_form(account, &refund)),
        Err(refusal) => refused(refusal),
    }))
}

/// Source: refund-webhook-notification. Assumption: a v3 refund has this form too.
pub(super) fn notification(account: &Account, refund: &Transfer) -> Value {
    let event = if refund.stage == Stage::Paid { "refund.succeeded" } else { "refund.failed" };
    json!({ "event": event, "business_id": BUSINESS_ID, "data": older_form(account, refund) })
}

/// Finds a charge by the one kind of id that a route takes.
fn find(provider: &RefundProvider, id: &str, prefix: &str) -> Result<SharedAccount, Reply> {
    if !id.starts_with(prefix) {
        return Err(invalid());
    }
    provider.accounts().find_at(Gateway::Xendit, id).ok_or_else(not_found)
}

fn instruction(call: &Call, account: SharedAccount) -> Result<Instruction, Reply> {
    let key = call.field("reference_id").ok_or_else(invalid)?;
    let amount_idr = call.amount_idr().ok_or_else(invalid)?;
    let reason = call.field("reason").ok_or_else(invalid)?;
    if !REASONS.contains(&reason) {
        return Err(invalid());
    }
    Ok(Instruction { account, key: key.into(), amount_idr, address: None })
}

/// Source: create-a-refund. The provider never answers `REFUND_IN_PROGRESS`, because that refusal
/// would hide the defect of a node that refunds twice.
fn refused(refusal: Refusal) -> Reply {
    match refusal {
        // Assumption: a repeated `reference_id` causes this error. Xendit documents no cause.
        Refusal::Duplicate => error(StatusCode::CONFLICT, "DUPLICATE_ERROR"),
        Refusal::Method => bad_request("REFUND_NOT_SUPPORTED"),
        Refusal::OnlyInFull => bad_request("PARTIAL_REFUND_NOT_SUPPORTED"),
        Refusal::NothingLeft => bad_request("MAXIMUM_REFUND_AMOUNT_REACHED"),
        Refusal::AboveWhatIsLeft => bad_request("REFUND_AMOUNT_EXCEEDED"),
        Refusal::LowBalance => bad_request("INSUFFICIENT_BALANCE"),
        Refusal::NotNow => bad_request("REFUND_TEMPORARILY_UNAVAILABLE"),
    }
}

/// Source: create-a-refund.
fn v3_form(account: &Account, refund: &Transfer) -> Value {
    let mut body = shared_fields(account, refund);
    body["refund_id"] = refund.reference.as_str().into();
    body
}

/// Source: refund-payment-request.
fn older_form(account: &Account, refund: &Transfer) -> Value {
    let mut body = shared_fields(account, refund);
    body["id"] = refund.reference.as_str().into();
    if account.charge.has_second_id {
        body["payment_request_id"] = account.charge.second_id().into();
    }
    body
}

/// The failure codes are from refund-webhook-notification.
fn shared_fields(account: &Account, refund: &Transfer) -> Value {
    let is_temporary = refund.quirks.is_failure_temporary;
    let cause = if is_temporary { "INSUFFICIENT_BALANCE" } else { "REFUND_FAILED" };
    let (status, failure_code) = match refund.stage {
        Stage::Pending | Stage::Claimed => ("PENDING", None),
        Stage::Paid => ("SUCCEEDED", None),
        Stage::Failed | Stage::Expired | Stage::Voided => ("FAILED", Some(cause)),
    };
    json!({
        "payment_id": *account.charge.payment.payment_id,
        "reference_id": refund.key.as_str(),
        "channel_code": account.method.at_xendit,
        "amount": refund.amount_idr,
        "currency": "IDR",
        "status": status,
        "failure_code": failure_code,
    })
}
