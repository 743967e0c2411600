//! The bodies of Midtrans' and Xendit's notifications about payments and reversals.

use serde_json::{Value, json};
use sha2::{Digest, Sha512};
use stampede_chaos_history::{
    OrderId, PaymentDetails, Purpose, Request, ReversedAmount, order_text,
};

use super::{Call, Transport};

/// What a notification of a reversal says about its charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReversedCharge {
    pub order: OrderId,
    /// Includes the fee.
    pub amount_idr: i64,
    pub fee_idr: i64,
}

fn decimal(idr: i64) -> String {
    format!("{idr}.00")
}

pub(crate) fn midtrans(call: &Call, server_key: &str) -> Value {
    match (&call.request, call.way) {
        (Request::RecordPayment { payment, amount_idr, details, .. }, _) => midtrans_charge(
            &payment.payment_id,
            *amount_idr,
            PaymentDetails::fee_of(details.as_deref()),
            server_key,
        ),
        (
            Request::ReversePayment { payment, kind, amount, .. },
            Transport::ReversalWebhook(_, charge),
        ) => {
            let (status, total_idr) = match *amount {
                ReversedAmount::Total(idr) => (format!("partial_{}", kind.name()), idr),
                ReversedAmount::Rest => (kind.name().to_owned(), charge.amount_idr),
                ReversedAmount::Part(_) => unreachable!("Midtrans reports running totals"),
            };
            let mut body =
                midtrans_charge(&payment.payment_id, charge.amount_idr, charge.fee_idr, server_key);
            body["transaction_status"] = status.into();
            body["refund_amount"] = decimal(total_idr).into();
            body
        }
        _ => unreachable!("only payments and reversals come by webhook"),
    }
}

/// Midtrans identifies a payment by the merchant's order id, which begins with the ledger's order
/// id.
fn midtrans_charge(order_id: &str, amount_idr: i64, fee_idr: i64, server_key: &str) -> Value {
    let status_code = "200";
    let gross_amount = decimal(amount_idr);
    let digest = Sha512::digest(format!("{order_id}{status_code}{gross_amount}{server_key}"));
    let signature = digest.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let mut body = json!({
        "transaction_status": "settlement", "fraud_status": "accept", "transaction_id": format!("of-{order_id}"),
        "status_code": status_code, "signature_key": signature, "order_id": order_id, "gross_amount": gross_amount,
        "currency": "IDR", "payment_type": "bank_transfer",
    });
    if fee_idr > 0 {
        body["metadata"]["extra_info"]["gross_amount_info"] = json!({
            "original_amount": (amount_idr - fee_idr).to_string(), "gross_amount": amount_idr.to_string(),
            "customer_imposed_payment_fee": fee_idr.to_string(),
        });
    }
    body
}

/// The `payment.succeeded` notification of a charge that the nodes can refund. Only such a charge
/// states its method, so any other request gives `None`.
fn xendit_payment(request: &Request) -> Option<Value> {
    let Request::RecordPayment { payment, order, amount_idr, details } = request else {
        return None;
    };
    let details = details.as_deref()?;
    let channel = details.method.as_ref()?.as_str().to_uppercase();
    let mut data = json!({
        "id": *payment.payment_id,
        "reference_id": order_text(*order),
        "status": "SUCCEEDED",
        "amount": amount_idr,
        "currency": "IDR",
        "channel_code": channel,
    });
    if let Some(alias) = details.other_ids.first() {
        data["payment_request_id"] = alias.to_string().into();
    }
    Some(json!({ "event": "payment.succeeded", "data": data }))
}

pub(crate) fn xendit(call: &Call) -> Value {
    if let Some(body) = xendit_payment(&call.request) {
        return body;
    }
    match (&call.request, call.way) {
        (Request::RecordPayment { payment, order, amount_idr, details }, _) => {
            // Xendit reports an invoice as paid, and again as settled.
            let status = if call.purpose == Purpose::Duplicate { "SETTLED" } else { "PAID" };
            let mut body = json!({
                "id": *payment.payment_id, "external_id": order_text(*order), "status": status, "amount": amount_idr,
                "paid_amount": amount_idr, "currency": "IDR",
            });
            let PaymentDetails { fee_idr, other_ids, .. } =
                details.as_deref().cloned().unwrap_or_default();
            if fee_idr > 0 {
                body["fees"] = json!([{ "type": "ADMIN", "value": fee_idr }]);
            }
            if let Some(alias) = other_ids.first() {
                body["payment_id"] = alias.to_string().into();
            }
            body
        }
        (
            Request::ReversePayment {
                payment, reference, amount: ReversedAmount::Part(idr), ..
            },
            Transport::ReversalWebhook(_, charge),
        ) => json!({
            "event": "refund.succeeded",
            "data": {
                "id": **reference, "invoice_id": *payment.payment_id, "reference_id": order_text(charge.order),
                "status": "SUCCEEDED", "amount": idr, "currency": "IDR",
            },
        }),
        _ => unreachable!("only payments and refunds of a stated amount come from Xendit"),
    }
}
