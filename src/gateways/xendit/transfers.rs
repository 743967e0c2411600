//! Xendit's notifications of disputes, failed refunds and payouts.
//!
//! | format | recognised by | reference | payment |
//! |---|---|---|---|
//! | dispute, flat or in `data` | `dispute.*` | `id` | `payment_id` |
//! | failed refund | `refund.*`, `ewallet.refund`, `qr.refund` | `refund_id`, else `id` | as a refund's |
//! | payout | `payout.*`, `v3_payout.*` | `payout_id`, else `id` | `reference_id`, as `gateway/id` |
//! | disbursement, payout link | no `event`, and a field of theirs | `id` | `external_id`, as `gateway/id` or a link's key |
//!
//! A payout that names no payment is other business. One that succeeded settles nothing, because
//! the token does not prove the body.

use serde_json::Value;
use stampede_domain::refund::key::link_of_key;
use stampede_domain::{
    Gateway, PaymentDetails, PaymentId, PaymentName, Rupiah, SettlementReference,
};
use stampede_input::gateway::parse_own_order;

use super::details::{names, signed_rupiah, transfer_reference};
use crate::fields::{Field, check_currency};
use crate::{ForeignIds, Notification, NotificationIds, Received, ReportedStatus};

/// The fields by which a refund or a dispute may name its payment, the most specific first.
const PAYMENT_FIELDS: [&str; 5] =
    ["payment_id", "invoice_id", "charge_id", "qrpy_id", "payment_request_id"];
/// Fields that no callback of a payment has.
const PAYOUT_FIELDS: [&str; 4] =
    ["account_holder_name", "disbursement_description", "disbursement_id", "payout_url"];
/// The states of a transfer whose money is the seller's again.
const FAILED: [&str; 6] =
    ["FAILED", "REVERSED", "CANCELLED", "EXPIRED", "REJECTED", "COMPLIANCE_REJECTED"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TransferKind {
    DisputeOpened,
    DisputeWon,
    DisputeLost(Rupiah),
    RefundFailed,
    PayoutFailed,
    /// A payout came back after it had succeeded.
    PayoutReversed,
    PayoutLink,
}

#[derive(Debug, Clone)]
pub(crate) struct Transfer {
    pub(crate) kind: TransferKind,
    /// The ids by which it may name its payment, the most specific first.
    pub(crate) names: Vec<PaymentName>,
    pub(crate) reference: SettlementReference,
    /// The event, its status and its failure code.
    pub(crate) words: String,
}

fn text<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object.get(name).and_then(Value::as_str).filter(|text| !text.is_empty())
}

/// Returns `None` if the body has none of these formats.
pub(super) fn read(body: &Value, foreign: &ForeignIds) -> Option<Received> {
    let event = text(body, "event");
    let data = body.get("data").filter(|data| data.is_object()).unwrap_or(body);
    let status = text(data, "status").unwrap_or("missing");
    let merchant_id =
        text(data, "reference_id").or_else(|| text(data, "external_id")).unwrap_or_default();
    let link = link_of_key(merchant_id).map(|(payment, _)| payment);
    let is_payout = event.map_or_else(
        || {
            link.is_some()
                || (PAYOUT_FIELDS.iter().any(|name| text(data, name).is_some())
                    && !["PAID", "SETTLED"].contains(&status))
        },
        |event| event.trim_start_matches("v3_").starts_with("payout"),
    );
    let paid_by = || {
        let ids = PAYMENT_FIELDS.map(|name| text(data, name).map(str::to_owned));
        names(
            &ids.each_ref().map(Option::as_ref),
            Field { name: "reference_id", text: "" },
            foreign,
        )
    };
    let (kind, names) = match event.unwrap_or_default() {
        // The link's own callback has its id. Its payout's does not.
        _ if is_payout && link.is_some() && event.is_none() => {
            (Some(TransferKind::PayoutLink), link.into_iter().collect())
        }
        _ if is_payout => {
            let kind = if status == "REVERSED" {
                TransferKind::PayoutReversed
            } else {
                TransferKind::PayoutFailed
            };
            let named = link.or_else(|| named_payment(merchant_id));
            (
                Some(kind).filter(|_| FAILED.contains(&status) && named.is_some()),
                named.into_iter().collect(),
            )
        }
        event if event.starts_with("dispute.") => (dispute_stage(event, status, data), paid_by()),
        event
            if super::is_refund(event)
                && (FAILED.contains(&status)
                    || (event, status) == ("refund.failed", "missing")) =>
        {
            (Some(TransferKind::RefundFailed), paid_by())
        }
        _ => return None,
    };
    let code = text(data, "failure_code").or_else(|| text(data, "failure_reason"));
    let code = code.map(|code| format!(" and failure code {code}")).unwrap_or_default();
    let words = format!("{} with status {status}{code}", event.unwrap_or("a payout"));
    let id = ["refund_id", "payout_id", "id"]
        .into_iter()
        .find_map(|name| text(data, name))
        .map(str::to_owned);
    let about = NotificationIds {
        payment: names.first().cloned(),
        order: parse_own_order(merchant_id),
        transaction: None,
    };
    let reported = if is_payout && kind.is_none() {
        ReportedStatus::NotYet
    } else {
        ReportedStatus::Reversed(words.clone())
    };
    let reference = transfer_reference(id.as_ref(), foreign);
    let transfer =
        kind.zip(reference).map(|(kind, reference)| Transfer { kind, names, reference, words });
    let notification = Notification {
        about,
        told: reported,
        charge: None,
        extends: None,
        details: PaymentDetails::default(),
        reversal: None,
    };
    Some(Received { transfer, ..notification.into() })
}

fn named_payment(text: &str) -> Option<PaymentName> {
    let (gateway, id) = text.split_once('/')?;
    Some(PaymentName { gateway: Gateway::new(gateway).ok()?, payment_id: PaymentId::new(id).ok()? })
}

/// Returns `None` for an unknown stage, and if the event and the status disagree.
fn dispute_stage(event: &str, status: &str, data: &Value) -> Option<TransferKind> {
    let is_open =
        ["dispute.action_required", "dispute.under_review", "dispute.due_date_approaching"]
            .contains(&event);
    match (event, status) {
        ("dispute.won", "WON" | "missing") => Some(TransferKind::DisputeWon),
        ("dispute.lost", "LOST" | "missing") => {
            check_currency(text(data, "currency")).ok()?;
            let amount = data.get("amount")?;
            let stated = ["terminal", "initial"]
                .into_iter()
                .find_map(|name| amount.get(name).filter(|it| !it.is_null()));
            Rupiah::payment(signed_rupiah(stated.unwrap_or(amount))?)
                .ok()
                .map(TransferKind::DisputeLost)
        }
        (_, "WON" | "LOST") => None,
        _ => is_open.then_some(TransferKind::DisputeOpened),
    }
}
