//! Xendit's notifications of disputes, failed refunds and payouts.
//!
//! | format | recognised by | reference | payment |
//! |---|---|---|---|
//! | dispute, flat or in `data` | `dispute.*` | `id` | `payment_id` |
//! | failed refund | `refund.*`, `ewallet.refund`, `qr.refund` | `refund_id`, else `id` | as a refund's |
//! | payout | `payout.*`, `v3_payout.*` | `payout_id`, else `id` | `reference_id`, as `gateway/id` |
//! | disbursement | `disbursement.*`, or no `event` and a field of its own | `id` | `external_id`, as `gateway/id` |
//! | payout link | a link's key as `external_id` or `reference_id` | the link's id, or its disbursement's | in the key |
//!
//! A payout that names no payment has nothing to do with stamps, and is ignored. The notification
//! of a successful payout settles no refund, because the token does not authenticate the body.

use serde_json::Value;
use stampede_domain::refund::key::link_of_key;
use stampede_domain::{
    Gateway, PaymentDetails, PaymentId, PaymentName, Rupiah, SettlementReference,
};
use stampede_input::gateway::parse_own_order;

use super::details::{names, signed_rupiah, transfer_reference};
use crate::fields::{Field, check_currency};
use crate::link_checker::NotifiedLink;
use crate::{ForeignIds, Notification, NotificationIds, Received, ReportedStatus};

/// The fields by which a refund or a dispute may name its payment, the most specific first.
const PAYMENT_FIELDS: [&str; 5] =
    ["payment_id", "invoice_id", "charge_id", "qrpy_id", "payment_request_id"];
/// Fields that identify a payout, because a payment's callback never has them.
const PAYOUT_FIELDS: [&str; 4] =
    ["account_holder_name", "disbursement_description", "disbursement_id", "payout_url"];
/// The statuses which mean that a transfer's money is back with the seller.
const FAILED: [&str; 7] =
    ["FAILED", "REVERSED", "CANCELLED", "CANCELED", "EXPIRED", "REJECTED", "COMPLIANCE_REJECTED"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TransferKind {
    DisputeOpened,
    DisputeWon,
    DisputeLost(Rupiah),
    RefundFailed,
    PayoutFailed,
    /// A payout came back after it had succeeded.
    PayoutReversed,
    PayoutLink {
        has_failed: bool,
    },
}

#[derive(Debug, Clone)]
pub(crate) struct Transfer {
    pub(crate) kind: TransferKind,
    /// The ids that may name the transfer's payment, the most specific first.
    pub(crate) names: Vec<PaymentName>,
    pub(crate) reference: SettlementReference,
    /// The merchant's id for the transfer, which may be personal data.
    pub(crate) merchant_id: String,
    /// The event, its status and its failure code.
    pub(crate) words: String,
}

impl Transfer {
    pub(crate) const fn is_dispute(&self) -> bool {
        matches!(
            self.kind,
            TransferKind::DisputeOpened | TransferKind::DisputeWon | TransferKind::DisputeLost(_)
        )
    }

    /// Returns the notified payout link, if the merchant's id is the key of one of our links.
    pub(crate) fn link(&self) -> Option<NotifiedLink> {
        let TransferKind::PayoutLink { has_failed } = self.kind else { return None };
        let (payment, number) = link_of_key(&self.merchant_id)?;
        let id = self.reference.clone();
        Some(NotifiedLink { payment, number: Some(number), id, has_failed })
    }
}

fn text<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object.get(name).and_then(Value::as_str).filter(|text| !text.is_empty())
}

/// The parts that all these formats have.
struct Notice<'a> {
    /// Empty if the notification names no event.
    event: &'a str,
    status: &'a str,
    data: &'a Value,
}

impl<'a> Notice<'a> {
    fn read(body: &'a Value) -> Self {
        let event = text(body, "event").unwrap_or_default();
        let data = body.get("data").filter(|data| data.is_object()).unwrap_or(body);
        Self { event, status: text(data, "status").unwrap_or("missing"), data }
    }

    /// Returns the value of each field in `fields` that is present.
    fn values(&self, fields: &[&str]) -> Vec<&'a str> {
        fields.iter().filter_map(|field| text(self.data, field)).collect()
    }

    fn first(&self, fields: &[&str]) -> Option<&'a str> {
        self.values(fields).first().copied()
    }

    /// Returns `reference_id` or `external_id`. If either is the key of a payout link, that field
    /// is preferred.
    fn merchant_id(&self) -> &'a str {
        let ids = self.values(&["reference_id", "external_id"]);
        let key = ids.iter().find(|id| link_of_key(id).is_some());
        key.or(ids.first()).copied().unwrap_or_default()
    }

    fn is_payout(&self) -> bool {
        if self.event.is_empty() {
            let is_paid_invoice = ["PAID", "SETTLED"].contains(&self.status);
            return self.first(&PAYOUT_FIELDS).is_some() && !is_paid_invoice;
        }
        ["payout", "v3_payout", "disbursement"].iter().any(|kind| self.event.starts_with(kind))
    }

    fn has_failed(&self) -> bool {
        let is_failure_event = self.event.ends_with(".failed");
        FAILED.contains(&self.status) || (is_failure_event && self.status == "missing")
    }

    /// Returns whether the payout failed or was reversed, or `None` if neither happened.
    fn payout_stage(&self) -> Option<TransferKind> {
        if self.status == "REVERSED" {
            return Some(TransferKind::PayoutReversed);
        }
        self.has_failed().then_some(TransferKind::PayoutFailed)
    }

    /// Returns the names that a refund or a dispute gives its payment.
    fn payment_names(&self, foreign: &ForeignIds) -> Vec<PaymentName> {
        let ids = PAYMENT_FIELDS.map(|name| text(self.data, name).map(str::to_owned));
        let no_order = Field { name: "reference_id", text: "" };
        names(&ids.each_ref().map(Option::as_ref), no_order, foreign)
    }

    fn words(&self) -> String {
        let event = if self.event.is_empty() { "a payout" } else { self.event };
        let status = self.status;
        match self.first(&["failure_code", "failure_reason"]) {
            Some(code) => format!("{event} with status {status} and failure code {code}"),
            None => format!("{event} with status {status}"),
        }
    }
}

/// Returns `None` if the body has none of these formats.
pub(super) fn read(body: &Value, foreign: &ForeignIds) -> Option<Received> {
    let notice = Notice::read(body);
    let merchant_id = notice.merchant_id();
    let (kind, names) = if let Some((payment, _)) = link_of_key(merchant_id) {
        let has_failed = notice.has_failed() || notice.status.starts_with("VOID");
        (Some(TransferKind::PayoutLink { has_failed }), vec![payment])
    } else if notice.is_payout() {
        match named_payment(merchant_id) {
            Some(payment) => (notice.payout_stage(), vec![payment]),
            None => (None, Vec::new()),
        }
    } else if notice.event.starts_with("dispute.") {
        (dispute_stage(notice.event, notice.status, notice.data), notice.payment_names(foreign))
    } else if super::is_refund(notice.event) && notice.has_failed() {
        (Some(TransferKind::RefundFailed), notice.payment_names(foreign))
    } else {
        return None;
    };
    let about = NotificationIds {
        payment: names.first().cloned(),
        order: parse_own_order(merchant_id),
        transaction: None,
    };
    let words = notice.words();
    let reported = if notice.is_payout() && kind.is_none() {
        ReportedStatus::NotYet
    } else {
        ReportedStatus::Reversed(words.clone())
    };
    let id = notice.first(&["refund_id", "payout_id", "id"]).map(str::to_owned);
    let reference = transfer_reference(id.as_ref(), foreign);
    let merchant_id = merchant_id.to_owned();
    let transfer = kind.zip(reference).map(|(kind, reference)| Transfer {
        kind,
        names,
        reference,
        merchant_id,
        words,
    });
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

#[cfg(test)]
mod tests {
    use serde_json::json;
    use stampede_domain::refund::key::link_key;
    use stampede_domain::serial_code::SerialKey;

    use super::*;

    #[test]
    fn every_notification_with_the_key_of_a_link_names_that_link() {
        let foreign = ForeignIds::of(&SerialKey::from_bytes([7; 32]));
        let payment = named_payment("xendit/qrpy_1").unwrap();
        for (event, field, status, has_failed) in [
            (None, "external_id", Some("COMPLETED"), false),
            (None, "external_id", Some("FAILED"), true),
            (None, "external_id", Some("VOIDED"), true),
            (Some("disbursement.completed"), "external_id", Some("COMPLETED"), false),
            (Some("disbursement.failed"), "external_id", None, true),
            (Some("payout.succeeded"), "reference_id", Some("SUCCEEDED"), false),
            (Some("payout.reversed"), "reference_id", Some("REVERSED"), true),
        ] {
            let mut flat = json!({"event": event, "id": "d-7", "status": status});
            flat["reference_id"] = json!("of-the-bank");
            flat[field] = json!(link_key(&payment, 2));
            let wrapped = json!({"event": event, "data": flat});
            for body in [flat, wrapped] {
                let link = read(&body, &foreign).unwrap().transfer.unwrap().link().unwrap();
                assert_eq!(link.payment, payment);
                assert_eq!(link.number, Some(2));
                assert_eq!(link.id.as_str(), "d-7");
                assert_eq!(link.has_failed, has_failed, "{body}");
            }
        }
    }
}
