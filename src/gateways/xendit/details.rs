//! Fees, methods, further ids and reversals in Xendit's notifications.
//!
//! | event | reversal | amount |
//! |---|---|---|
//! | `refund.succeeded` | `data.refund_id`, else `data.id` | `data.amount` |
//! | `ewallet.refund`, `qr.refund` | `data.id` | `data.refund_amount` |
//! | `ewallet.void`, or a payment event with the status VOIDED | | all |

use serde_json::Value;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::{
    PaymentDetails, PaymentName, ReversalKind, ReversedAmount, Rupiah, SettlementReference,
};
use stampede_input::gateway::xendit_method;

use super::{Fields, VOID_REFERENCE};
use crate::fields::{Field, check_currency, payment_of, whole_rupiah};
use crate::{ForeignIds, ReportedReversal, Source};

/// Converts each id that is present in `ids` into the ledger's name for it.
pub(super) fn names(
    ids: &[Option<&String>],
    order: Field<'_>,
    foreign: &ForeignIds,
) -> Vec<PaymentName> {
    ids.iter()
        .filter_map(|id| payment_of(Source::Xendit, foreign, Field::new("id", *id), order).ok())
        .collect()
}

/// Reads whole rupiah from a JSON string or number. A discount is negative.
pub(super) fn signed_rupiah(value: &Value) -> Option<i64> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let (sign, text) = text.strip_prefix('-').map_or((1, text.as_str()), |rest| (-1, rest));
    whole_rupiah(Field { name: "value", text }).ok().map(|idr| sign * idr)
}

fn items(list: Option<&Value>) -> &[Value] {
    list.and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Sums an invoice's `fees`, or else a session's items of the types FEE and DISCOUNT.
fn fee(fields: &Fields) -> Option<i64> {
    let item_fee = |item: &Value| {
        let sign = match item.get("type").and_then(Value::as_str) {
            Some("FEE") => 1,
            Some("DISCOUNT") => -1,
            _ => return Some(0),
        };
        let quantity = item.get("quantity").map_or(Some(1), signed_rupiah)?;
        (sign * signed_rupiah(item.get("net_unit_amount")?)?.abs()).checked_mul(quantity)
    };
    match items(fields.fees.as_ref()) {
        [] => items(fields.items.as_ref())
            .iter()
            .try_fold(0i64, |sum, item| sum.checked_add(item_fee(item)?)),
        fees => fees
            .iter()
            .try_fold(0i64, |sum, item| sum.checked_add(signed_rupiah(item.get("value")?)?)),
    }
}

/// Returns the payment method. Several fields are tried, because the formats differ:
/// `payment_method` is a string in an invoice, but an object in version 2 of the API.
pub(super) fn method(event: Option<&str>, data: &Value) -> Option<PaymentMethod> {
    const FIELDS: [&str; 7] = [
        "/payment_method",
        "/payment_method/type",
        "/payment_method/ewallet/channel_code",
        "/payment_method/paylater/channel_code",
        "/payment_channel",
        "/channel_code",
        "/ewallet_type",
    ];
    if event == Some("qr.payment") {
        return Some(PaymentMethod::Qris);
    }
    if data.get("callback_virtual_account_id").is_some_and(Value::is_string) {
        return Some(PaymentMethod::VirtualAccount);
    }
    xendit_method(
        &FIELDS.map(|field| data.pointer(field).and_then(Value::as_str).unwrap_or_default()),
    )
}

/// Returns the reference of a refund, a dispute or a payout with this id.
pub(super) fn transfer_reference(
    id: Option<&String>,
    foreign: &ForeignIds,
) -> Option<SettlementReference> {
    let own = names(&[id], Field { name: "reference_id", text: "" }, foreign).pop()?;
    SettlementReference::new(own.payment_id.as_str()).ok()
}

/// Whether the payment's request is a code that can be paid many times. A saved card or wallet is
/// for multiple use too, but each of its payments has its own request.
fn is_of_reusable_code(fields: &Fields) -> bool {
    const CODES: [&str; 3] = ["VIRTUAL_ACCOUNT", "QR_CODE", "OVER_THE_COUNTER"];
    if fields.request_type.as_ref().is_some_and(|kind| kind == "REUSABLE_PAYMENT_CODE") {
        return true;
    }
    let Some(method) = &fields.payment_method else { return false };
    method["reusability"] == "MULTIPLE_USE" && CODES.iter().any(|code| method["type"] == *code)
}

/// Returns the payment's request if other payments may have it too.
pub(super) fn shared_request(
    fields: &Fields,
    order: Field<'_>,
    foreign: &ForeignIds,
) -> Option<PaymentName> {
    let request = fields.payment_request_id.as_ref().filter(|_| is_of_reusable_code(fields));
    names(&[request], order, foreign).pop()
}

pub(super) fn payment_details(
    fields: &Fields,
    name: &PaymentName,
    amount: Rupiah,
    order: Field<'_>,
    foreign: &ForeignIds,
) -> PaymentDetails {
    let fee = fee(fields)
        .and_then(|idr| Rupiah::payment(idr).ok())
        .filter(|fee| *fee < amount)
        .unwrap_or_default();
    // Collect the aliases by which statements and refunds name this payment. A statement uses `id`
    // for a virtual account, and `payment_id` for an invoice. A refund may use the payment
    // request's id, which is an alias only if no other payment can share the request.
    let account_payment =
        fields.id.as_ref().filter(|_| fields.callback_virtual_account_id.is_some());
    let ids = [
        account_payment,
        fields.payment_id.as_ref(),
        fields.payment_request_id.as_ref().filter(|_| !is_of_reusable_code(fields)),
    ];
    let other_ids = names(&ids, order, foreign)
        .into_iter()
        .filter(|other| other != name)
        .map(|other| other.payment_id)
        .collect();
    PaymentDetails { fee, other_ids, exclusive_id: None, method: None }
}

pub(super) fn reversal(
    event: &str,
    data: &Fields,
    order: Field<'_>,
    foreign: &ForeignIds,
) -> Option<ReportedReversal> {
    check_currency(data.currency.as_deref()).ok()?;
    let kind = ReversalKind::Refund;
    if data.status.as_deref() == Some("VOIDED")
        || data.void_status.as_ref().is_some_and(|void| void == "SUCCEEDED")
    {
        let names = names(&[data.payment_id.as_ref(), data.id.as_ref()], order, foreign);
        let reference = SettlementReference::new(VOID_REFERENCE).ok()?;
        return Some(ReportedReversal { names, reference, kind, amount: ReversedAmount::Whole });
    }
    let idr = match (event, data.status.as_deref()) {
        ("refund.succeeded", Some("SUCCEEDED")) => {
            whole_rupiah(Field::new("amount", data.amount.as_ref())).ok()
        }
        ("ewallet.refund" | "qr.refund", Some("SUCCEEDED")) => {
            data.refund_amount.as_ref().and_then(signed_rupiah)
        }
        _ => None,
    };
    let amount = ReversedAmount::Part(Rupiah::payment(idr?).ok()?);
    let reference = transfer_reference(data.refund_id.as_ref().or(data.id.as_ref()), foreign)?;
    let ids = [
        &data.payment_id,
        &data.invoice_id,
        &data.charge_id,
        &data.qrpy_id,
        &data.payment_request_id,
    ]
    .map(Option::as_ref);
    // A refund's `reference_id` is not the order's id, so do not search for it in the payment's
    // ids.
    let names = names(&ids, Field { text: "", ..order }, foreign);
    Some(ReportedReversal { names, reference, kind, amount })
}
