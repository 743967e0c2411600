//! The bodies of Xendit's payments, refunds and payout links, and of their notifications.

use hyper::StatusCode;
use serde_json::{Value, json};
use stampede_chaos_history::order_text;

use super::accounts::{Account, Stage, Transfer};
use super::http::Reply;
use super::transfers::Refusal;

/// A link expires by the provider's plan, and not by any clock.
const EXPIRES_AT: &str = "2099-01-01T00:00:00.000Z";

pub(super) fn payment(Account { charge, method, .. }: &Account) -> Value {
    json!({
        "payment_id": *charge.payment.payment_id, "reference_id": order_text(charge.order), "status": "SUCCEEDED",
        "currency": "IDR", "request_amount": charge.amount_idr, "channel_code": method.at_xendit,
    })
}

pub(super) fn refunds(account: &Account) -> Value {
    json!({ "data": account.refunds().map(|it| refund(account, it)).collect::<Value>(), "has_more": false })
}

fn refund(account: &Account, transfer: &Transfer) -> Value {
    let (status, failure_code) = match transfer.stage {
        Stage::Pending | Stage::Claimed => ("PENDING", None),
        Stage::Paid => ("SUCCEEDED", None),
        Stage::Failed | Stage::Expired => ("FAILED", Some("REFUND_FAILED")),
    };
    json!({
        "refund_id": *transfer.reference, "payment_id": *account.charge.payment.payment_id, "reference_id": *transfer.key,
        "amount": transfer.amount_idr, "currency": "IDR", "status": status, "failure_code": failure_code,
    })
}

fn link(transfer: &Transfer) -> Value {
    let status = match transfer.stage {
        Stage::Pending => "PENDING",
        Stage::Claimed => "CLAIMED",
        Stage::Paid => "COMPLETED",
        Stage::Failed => "FAILED",
        Stage::Expired => "EXPIRED",
    };
    json!({
        "id": *transfer.reference, "external_id": *transfer.key, "amount": transfer.amount_idr, "status": status,
        "payout_url": format!("https://payout.example/{}", transfer.reference), "expiration_timestamp": EXPIRES_AT,
    })
}

pub(super) fn link_named(account: &Account, id: &str) -> Value {
    account.transfers.iter().find(|transfer| transfer.reference == id).map(link).unwrap_or_default()
}

pub(super) fn notification(account: &Account, transfer: &Transfer) -> Value {
    if transfer.is_link {
        return link(transfer);
    }
    let event = if transfer.stage == Stage::Paid { "refund.succeeded" } else { "refund.failed" };
    json!({ "event": event, "data": refund(account, transfer) })
}

fn refused(error_code: &str) -> Reply {
    (StatusCode::BAD_REQUEST, json!({ "error_code": error_code }))
}

/// A key that is still remembered returns its refund.
pub(super) fn refunded(account: &Account, result: Result<Transfer, Refusal>) -> Reply {
    match result {
        Ok(transfer) | Err(Refusal::Duplicate(transfer)) => {
            (StatusCode::OK, refund(account, &transfer))
        }
        Err(Refusal::Method) => refused("REFUND_NOT_SUPPORTED"),
        Err(Refusal::OnlyInFull) => refused("PARTIAL_REFUND_NOT_SUPPORTED"),
        Err(Refusal::AboveWhatIsLeft) => refused("MAXIMUM_REFUND_AMOUNT_REACHED"),
        Err(Refusal::LowBalance) => refused("INSUFFICIENT_BALANCE"),
    }
}

pub(super) fn linked(_: &Account, result: Result<Transfer, Refusal>) -> Reply {
    match result {
        Ok(transfer) => (StatusCode::OK, link(&transfer)),
        Err(Refusal::Duplicate(_)) => refused("DUPLICATE_PAYOUT_ERROR"),
        Err(_) => refused("INSUFFICIENT_BALANCE"),
    }
}
