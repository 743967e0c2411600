//! Midtrans' status and refund APIs, and its notification of a refund.

use std::sync::Arc;

use hyper::StatusCode;
use serde_json::{Value, json};
use sha2::{Digest, Sha512};
use stampede_chaos_client::Gateway;

use super::RefundProvider;
use super::accounts::{Account, Stage, Transfer};
use super::http::{Call, Reply, Routed};
use super::transfers::{Instruction, Refusal};
use crate::method::DANA;

/// A fixed time of confirmation. Only its presence in a response matters, not its value.
const CONFIRMED_AT: &str = "2024-09-10 12:00:00";

/// Serves `/v2/{id}/{action}`, where `id` is the order id or the transaction id. Sources:
/// get-transaction-status, refund-transaction.
pub(super) fn route(provider: &Arc<RefundProvider>, call: &Call, id: &str, action: &str) -> Routed {
    if !call.is_authenticated() {
        return Err(error("401", "the server key is missing"));
    }
    let account = provider.accounts().find_at(Gateway::Midtrans, id).ok_or_else(not_found)?;

    // A DANA payment is found only by its transaction id, and needs the header
    // `transaction-source`. Source: dana.
    let is_dana = *account.lock().method == DANA;
    let transaction_id = account.lock().charge.second_id();
    if is_dana && id != transaction_id {
        return Err(not_found());
    }
    let lacks_header = is_dana && call.header("transaction-source") != Some("SNAP_API");

    match (call.head.method.as_str(), action) {
        ("GET", "status") => Ok(provider.look_up(call, &account, |shown| {
            // Without the header, the status has the transaction's id in place of the order's
            // (github.com/Midtrans/midtrans-php/issues/113 and 121).
            let order_id = if lacks_header { id } else { &*shown.charge.payment.payment_id };
            (StatusCode::OK, status(shown, order_id, &provider.secrets.midtrans_server_key))
        })),
        // Assumption: a refund without the header gets 404. The API reference does not say.
        ("POST", "refund") if lacks_header => Err(not_found()),
        ("POST", "refund") => {
            let key = call.field("refund_key").filter(|key| is_key(key)).ok_or_else(invalid)?;
            let amount_idr = call.amount_idr().ok_or_else(invalid)?;
            let instruction = Instruction { account, key: key.into(), amount_idr, address: None };
            Ok(provider.receive(instruction, refund_reply))
        }
        _ => Err(error("405", "the path does not take this method")),
    }
}

/// A notification has the form of a status (refund-transaction).
pub(super) fn notification(account: &Account, server_key: &str) -> Value {
    status(account, &account.charge.payment.payment_id, server_key)
}

/// Source: refund-transaction.
fn is_key(key: &str) -> bool {
    key.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter))
}

fn decimal(idr: i64) -> String {
    format!("{idr}.00")
}

/// The fields that a status and the response to a refund share.
fn transaction(account: &Account, order_id: &str) -> Value {
    let charge = &account.charge;
    let status = match account.refunded_idr() {
        0 => "settlement",
        part if part < charge.amount_idr => "partial_refund",
        _ => "refund",
    };
    json!({
        "status_code": "200",
        "order_id": order_id,
        "gross_amount": decimal(charge.amount_idr),
        "currency": "IDR",
        "payment_type": account.method.at_midtrans,
        "transaction_status": status,
        "fraud_status": "accept",
    })
}

/// Source: get-transaction-status.
fn status(account: &Account, order_id: &str, server_key: &str) -> Value {
    let mut body = transaction(account, order_id);
    body["transaction_id"] = account.charge.second_id().into();
    body["signature_key"] = signature(order_id, account.charge.amount_idr, server_key).into();
    if account.refunded_idr() > 0 {
        let numbered = (1..).zip(account.refunds());
        body["refunds"] = numbered.map(|(number, refund)| listed_refund(number, refund)).collect();
        body["refund_amount"] = decimal(account.refunded_idr()).into();
    }
    body
}

/// Source: https-notification-webhooks.
fn signature(order_id: &str, gross_idr: i64, server_key: &str) -> String {
    let digest = Sha512::digest(format!("{order_id}200{}{server_key}", decimal(gross_idr)));
    digest.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn listed_refund(number: usize, refund: &Transfer) -> Value {
    let mut body = json!({
        "refund_chargeback_id": number,
        "refund_key": refund.key.as_str(),
        "refund_amount": decimal(refund.amount_idr),
    });
    if refund.stage == Stage::Paid {
        body["refund_method"] = "online".into();
        body["bank_confirmed_at"] = CONFIRMED_AT.into();
    }
    body
}

fn refund_reply(account: &Account, result: Result<Transfer, Refusal>) -> Reply {
    match result {
        Ok(refund) => (StatusCode::OK, approved(account, &refund)),
        // Source: refund-transaction.
        Err(Refusal::Duplicate) => error("406", "Duplicate refund ID"),
        Err(Refusal::AboveWhatIsLeft) => error("414", "rejected due to invalid amount"),
        // Source: code-4xx.
        Err(Refusal::LowBalance) => error("414", "rejected due to merchant insufficient funds"),
        // Assumption: these are the cases that refund-transaction calls an invalid refund.
        Err(Refusal::Method | Refusal::OnlyInFull | Refusal::NothingLeft) => {
            error("412", "the transaction cannot be refunded")
        }
        // This code is in merchants' published logs, but not in the API reference. Assumption: the
        // refusal is temporary, like ShopeePay's nightly pause (direct-refund-transaction).
        Err(Refusal::NotNow) => error("418", "the provider allows no refund at this time"),
    }
}

/// Source: refund-transaction. Assumption: the amount is this refund's, and not the running total.
fn approved(account: &Account, refund: &Transfer) -> Value {
    let charge = &account.charge;
    let mut body = transaction(account, &charge.payment.payment_id);
    body["refund_key"] = refund.key.as_str().into();
    body["refund_amount"] = decimal(refund.amount_idr).into();
    if *account.method == DANA {
        // Source: dana.
        body["order_id"] = charge.second_id().into();
    } else {
        body["transaction_id"] = charge.second_id().into();
        body["refund_chargeback_id"] = account.refunds().count().into();
    }
    body
}

/// Midtrans sends an error with HTTP status 200, and puts the code in the body. Sources:
/// refund-transaction, code-4xx.
fn error(code: &str, message: &str) -> Reply {
    (StatusCode::OK, json!({ "status_code": code, "status_message": message }))
}

fn invalid() -> Reply {
    error("400", "a field is missing or invalid")
}

fn not_found() -> Reply {
    error("404", "the transaction does not exist")
}
