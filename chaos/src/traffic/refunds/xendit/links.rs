//! Xendit's payout links, and the disbursements that pay them.
//!
//! The source is integration-payout-links, unless a comment names another. That page gives no HTTP
//! status for errors. Assumption: an unknown id gets 404, and other errors get 400.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hyper::StatusCode;
use serde_json::{Value, json};
use stampede_chaos_scenario::Mishap;

use super::{BUSINESS_ID, bad_request, error, invalid, not_found};
use crate::refunds::RefundProvider;
use crate::refunds::accounts::{Stage, Transfer};
use crate::refunds::http::{Call, Ending, Reply, Routed};
use crate::refunds::losses::unanswered;
use crate::refunds::transfers::{Instruction, Refusal};

/// The expiry time that responses show. It has no effect, because the provider draws which links
/// expire.
const EXPIRES_AT: &str = "2099-01-01T00:00:00.000Z";

/// Creates a link. The email address decides who gets it, regardless of the key. A repeated request
/// gets an error instead of the existing link.
pub(super) fn create(provider: &Arc<RefundProvider>, call: &Call) -> Routed {
    let key = call.field("external_id").ok_or_else(invalid)?;
    let amount_idr = call.amount_idr().ok_or_else(invalid)?;
    let address = call.field("email").ok_or_else(invalid)?;
    let account = provider.accounts().find_by_address(address).ok_or_else(invalid)?;
    let instruction =
        Instruction { account, key: key.into(), amount_idr, address: Some(address.into()) };
    Ok(provider.receive(instruction, |_, result| match result {
        Ok(transfer) => (StatusCode::OK, link(&transfer)),
        Err(Refusal::Duplicate) => bad_request("DUPLICATE_PAYOUT_ERROR"),
        // A low balance is the only other reason to refuse a link.
        Err(_) => bad_request("INSUFFICIENT_BALANCE"),
    }))
}

pub(super) fn get(provider: &RefundProvider, call: &Call, id: &str) -> Routed {
    let account = provider.accounts().find(id).ok_or_else(not_found)?;
    Ok(provider.look_up(call, &account, |shown| match shown.link_index(id) {
        Some(index) => (StatusCode::OK, link(&shown.transfers[index])),
        None => not_found(),
    }))
}

/// Only a pending link can be voided. Assumption: any other link gets a validation error, even if
/// it is already void.
pub(super) fn void(provider: &Arc<RefundProvider>, id: &str) -> Routed {
    let shared = provider.accounts().find(id).ok_or_else(not_found)?;
    let mut account = shared.lock();
    let index = account.link_index(id).ok_or_else(not_found)?;
    let mut random = account.next_random(provider.seed);
    if provider.befalls(&account, Mishap::LostRequest, &mut random) {
        return Ok(unanswered(&mut random));
    }
    if account.transfers[index].stage != Stage::Pending {
        return Err(invalid());
    }
    provider.note(&account, Mishap::VoidedLink);
    provider.portal.has_voided_link.store(true, Ordering::Relaxed);
    provider.advance(&shared, &mut account, index, Stage::Voided);
    if provider.befalls(&account, Mishap::LostResponse, &mut random) {
        return Ok(unanswered(&mut random));
    }
    let voided = link(&account.transfers[index]);
    Ok(Ending::Reply((StatusCode::OK, voided)))
}

/// Source: `GetByID` in xendit-go's disbursement client.
pub(super) fn get_disbursement(provider: &RefundProvider, call: &Call, id: &str) -> Routed {
    let account = provider.accounts().find(id).ok_or_else(no_disbursement)?;
    Ok(provider.look_up(call, &account, |shown| {
        match shown.transfers.iter().find(|transfer| transfer.disbursement() == Some(id)) {
            Some(transfer) => (StatusCode::OK, disbursement(transfer)),
            None => no_disbursement(),
        }
    }))
}

/// Source: `GetByExternalID` in xendit-go's disbursement client, which reads a bare array.
pub(super) fn list_disbursements(provider: &RefundProvider, call: &Call) -> Routed {
    let key = call.parameter("external_id").ok_or_else(invalid)?;
    let account = provider.accounts().find(key).ok_or_else(no_disbursement)?;
    Ok(provider.look_up(call, &account, |shown| {
        let made = shown.transfers.iter().find(|transfer| transfer.key == key);
        match made.filter(|transfer| transfer.disbursement().is_some()) {
            Some(transfer) => (StatusCode::OK, json!([disbursement(transfer)])),
            None => no_disbursement(),
        }
    }))
}

/// The error that Xendit returns in place of an empty list. Source: merchants' published tests
/// against the sandbox.
fn no_disbursement() -> Reply {
    error(StatusCode::NOT_FOUND, "DIRECT_DISBURSEMENT_NOT_FOUND_ERROR")
}

/// Renders a link. Xendit's examples show only the states `PENDING` and `VOIDED`, so the other
/// names are assumptions.
fn link(transfer: &Transfer) -> Value {
    let status = match transfer.stage {
        Stage::Pending => "PENDING",
        Stage::Claimed => "CLAIMED",
        Stage::Paid => "COMPLETED",
        Stage::Failed => "FAILED",
        Stage::Expired => "EXPIRED",
        Stage::Voided => "VOIDED",
    };
    let mut body = json!({
        "id": transfer.reference.as_str(),
        "external_id": transfer.key.as_str(),
        "amount": transfer.amount_idr,
        "merchant_name": "Drill",
        "status": status,
        "expiration_timestamp": EXPIRES_AT,
    });
    if transfer.stage != Stage::Voided {
        body["payout_url"] = format!("https://payout.example/{}", transfer.reference).into();
    }
    // In xendit-go's `Payout`, `disbursement_id` and `email` are optional. Assumption:
    // `disbursement_id` appears after a claim, and `email` never appears, as in the examples.
    if let Some(id) = transfer.disbursement() {
        body["disbursement_id"] = id.into();
    }
    body
}

/// The disbursement of a claimed link, as `Disbursement` in xendit-go has it. It has an id of its
/// own. Assumption: its `external_id` is the link's, and its states are named like the events.
pub(super) fn disbursement(transfer: &Transfer) -> Value {
    let status = match transfer.stage {
        Stage::Pending | Stage::Claimed => "PENDING",
        Stage::Paid => "COMPLETED",
        Stage::Failed | Stage::Expired | Stage::Voided => "FAILED",
    };
    let mut body = json!({
        "id": transfer.disbursement(),
        "user_id": BUSINESS_ID,
        "external_id": transfer.key.as_str(),
        "amount": transfer.amount_idr,
        "bank_code": "BCA",
        "account_holder_name": "RECIPIENT",
        "disbursement_description": "Drill",
        "status": status,
    });
    if transfer.stage == Stage::Failed {
        let is_temporary = transfer.quirks.is_failure_temporary;
        let cause = if is_temporary { "TEMPORARY_TRANSFER_ERROR" } else { "INVALID_DESTINATION" };
        body["failure_code"] = cause.into();
    }
    body
}
