//! The fields of an audit line for payments, reversals and corrections.

use serde_json::{Value, json};
use stampede_domain::{
    Correction, CorrectionReason, PaymentId, PaymentName, PaymentReport, Place, ReversalKind,
    ReversedAmount, ReversedPayment, SettlementReference, Undone,
};

/// A payment lists its details only if it has any. A restored sale always lists them.
pub(super) fn payment(report: &PaymentReport, lists_details: bool) -> Value {
    let PaymentReport { name, order, amount, details } = report;
    let mut fields = json!({"command": "RECORD_PAYMENT", "payment": name.to_string(), "order_id": order.to_string(), "paid_idr": amount.as_idr()});
    if lists_details {
        fields["fee_idr"] = json!(details.fee.as_idr());
        fields["other_ids"] = details.other_ids.iter().map(PaymentId::as_str).collect();
        fields["exclusive_id"] = json!(details.exclusive_id.as_ref().map(PaymentId::as_str));
    }
    // Omit an absent method, so that lines from earlier releases render unchanged.
    if let Some(method) = details.method {
        fields["method"] = json!(method.name());
    }
    fields
}

pub(super) fn reverse(
    payment: &PaymentName,
    reference: &SettlementReference,
    kind: ReversalKind,
    amount: ReversedAmount,
) -> Value {
    let fields = json!({"command": "REVERSE_PAYMENT", "payment": payment.to_string(), "reference": reference.as_str(), "kind": kind.name()});
    with_amount(fields, amount)
}

pub(super) fn with_amount(mut fields: Value, amount: ReversedAmount) -> Value {
    match amount {
        ReversedAmount::Part(part) => fields["amount_idr"] = json!(part.as_idr()),
        ReversedAmount::Total(total) => fields["total_idr"] = json!(total.as_idr()),
        ReversedAmount::Whole => {}
    }
    fields
}

pub(super) fn correct(payment: &PaymentName, entry: Place, reason: &CorrectionReason) -> Value {
    json!({"command": "CORRECT_ENTRY", "payment": payment.to_string(), "entry": entry.to_string(), "reason": reason.as_str()})
}

pub(super) fn allow(payment: &PaymentName, entry: Place) -> Value {
    json!({"command": "ALLOW_ENTRY", "entry": entry.to_string(), "payment": payment.to_string()})
}

pub(super) fn reversed(reversed: &ReversedPayment) -> Value {
    let ReversedPayment { payment, order, reversal } = reversed;
    json!({
        "recorded_as": payment.to_string(),
        "order_id": order.to_string(),
        "reversed_idr": reversal.amount.as_idr(),
        "refund_part_idr": reversal.refund_part.as_idr(),
        "stamps_voided": reversal.stamps_voided,
        "loss_idr": reversal.loss.as_idr(),
    })
}

/// Returns the name of the outcome, and its fields.
pub(super) fn corrected(correction: &Correction) -> (&'static str, Value) {
    let name = match correction.undone {
        Undone::Payment(_) => "PAYMENT_CORRECTED",
        Undone::Settlement => "SETTLEMENT_CORRECTED",
        Undone::SecondTransfer => "REFUND_PAID_TWICE",
    };
    let fields = json!({
        "order_id": correction.order.to_string(),
        "corrected_idr": correction.amount.as_idr(),
        "stamps_voided": correction.stamps_voided,
        "loss_idr": correction.loss.as_idr(),
    });
    (name, fields)
}
