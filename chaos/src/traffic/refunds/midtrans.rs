//! The bodies of Midtrans' GET Status and refund API. Its notifications have the form of a status.

use hyper::StatusCode;
use serde_json::{Value, json};
use sha2::{Digest, Sha512};

use super::accounts::{Account, Stage, Transfer};
use super::http::Reply;
use super::transfers::Refusal;

/// No node reads the time, only whether there is one.
const CONFIRMED_AT: &str = "2024-09-10 12:00:00";

fn decimal(idr: i64) -> String {
    format!("{idr}.00")
}

fn transaction(account: &Account) -> Value {
    let charge = &account.charge;
    let refunded_idr = account.refunded_idr();
    let status = match refunded_idr {
        0 => "settlement",
        part if part < charge.amount_idr => "partial_refund",
        _ => "refund",
    };
    json!({
        "status_code": "200", "order_id": *charge.payment.payment_id, "transaction_id": charge.second_id(),
        "gross_amount": decimal(charge.amount_idr), "currency": "IDR", "payment_type": account.method.at_midtrans,
        "transaction_status": status, "fraud_status": "accept",
    })
}

pub(super) fn status(account: &Account, server_key: &str) -> Value {
    let mut body = transaction(account);
    let charge = &account.charge;
    let digest = Sha512::digest(format!(
        "{}200{}{server_key}",
        charge.payment.payment_id,
        decimal(charge.amount_idr)
    ));
    body["signature_key"] =
        digest.iter().map(|byte| format!("{byte:02x}")).collect::<String>().into();
    if account.refunded_idr() > 0 {
        body["refund_amount"] = decimal(account.refunded_idr()).into();
        body["refunds"] = account.refunds().map(refund).collect();
    }
    body
}

fn refund(transfer: &Transfer) -> Value {
    let mut body =
        json!({ "refund_key": *transfer.key, "refund_amount": decimal(transfer.amount_idr) });
    if transfer.stage == Stage::Paid {
        body["bank_confirmed_at"] = CONFIRMED_AT.into();
    }
    body
}

/// The HTTP status is always 200.
pub(super) fn refunded(account: &Account, result: Result<Transfer, Refusal>) -> Reply {
    let refused =
        |code: &str, message: &str| json!({ "status_code": code, "status_message": message });
    let body = match result {
        Ok(transfer) => {
            let mut body = transaction(account);
            body["refund_key"] = transfer.key.as_str().into();
            body["refund_amount"] = decimal(transfer.amount_idr).into();
            body
        }
        Err(Refusal::Duplicate(_)) => refused("406", "the refund key is in use"),
        Err(Refusal::Method | Refusal::OnlyInFull) => {
            refused("412", "the transaction cannot be refunded")
        }
        Err(Refusal::AboveWhatIsLeft | Refusal::LowBalance) => {
            refused("414", "the amount is invalid or the funds are too low")
        }
    };
    (StatusCode::OK, body)
}
