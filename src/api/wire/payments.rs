//! Wire forms of reversals, corrections and the requests that record them.

use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::{
    Correction, CorrectionReason, Payment, PaymentName, PaymentReport, Place, Refund, Reversal,
    ReversalKind, ReversedAmount, ReversedPayment, Rupiah, SettlementReference, Undone,
};
use stampede_proto::admin::reverse_payment_request::Amount;
use stampede_proto::{admin, v1};

use super::{idr, ms, payment_name, payment_outcome, payment_state, position};

/// `refund` is the payment's refund, whether due or settled.
#[must_use]
pub fn payment_state_of(payment: &Payment, refund: Option<&Refund>) -> admin::PaymentState {
    match payment_state(refund) {
        admin::PaymentState::RefundDue => admin::PaymentState::RefundDue,
        _ if payment.withdrawn() > Rupiah::ZERO => admin::PaymentState::Reversed,
        state => state,
    }
}

pub(super) fn method(method: Option<PaymentMethod>) -> String {
    method.map_or("", PaymentMethod::name).to_owned()
}

pub(super) const fn reversal_kind(kind: ReversalKind) -> v1::ReversalKind {
    match kind {
        ReversalKind::Refund => v1::ReversalKind::Refund,
        ReversalKind::Chargeback => v1::ReversalKind::Chargeback,
    }
}

pub(super) fn reversal(reversal: &Reversal) -> v1::Reversal {
    v1::Reversal {
        reference: reversal.reference.to_string(),
        kind: reversal_kind(reversal.kind).into(),
        amount_idr: idr(reversal.amount),
        refund_part_idr: idr(reversal.refund_part),
        settles_refund: reversal.settles_refund,
        stamps_voided: reversal.stamps_voided,
        voids_order: reversal.voids_order,
        loss_idr: idr(reversal.loss),
        position: Some(position(reversal.place)),
        reversed_at_ms: ms(reversal.at.0),
    }
}

#[must_use]
pub fn reversed_payment(reversed: &ReversedPayment) -> admin::PaymentReversed {
    admin::PaymentReversed {
        payment: Some(payment_name(&reversed.payment)),
        order_id: reversed.order.to_string(),
        reversal: Some(reversal(&reversed.reversal)),
    }
}

#[must_use]
pub fn correction(correction: &Correction) -> admin::Correction {
    let outcome = match &correction.undone {
        Undone::Payment(outcome) => payment_outcome(outcome),
        Undone::Settlement | Undone::SecondTransfer => v1::PaymentOutcome::Unspecified,
    };
    admin::Correction {
        payment: Some(payment_name(&correction.payment)),
        entry: Some(position(correction.entry)),
        outcome: outcome.into(),
        order_id: correction.order.to_string(),
        amount_idr: idr(correction.amount),
        reason: correction.reason.to_string(),
        stamps_voided: correction.stamps_voided,
        voids_order: correction.voids_order,
        loss_idr: idr(correction.loss),
        position: Some(position(correction.place)),
        corrected_at_ms: ms(correction.at.0),
        paid_twice: correction.undone == Undone::SecondTransfer,
    }
}

pub(super) fn record_request(report: &PaymentReport) -> v1::RecordPaymentRequest {
    let PaymentReport { name: ref payment, order, amount, ref details } = *report;
    v1::RecordPaymentRequest {
        gateway: payment.gateway.to_string(),
        payment_id: payment.payment_id.to_string(),
        order_id: order.to_string(),
        amount_idr: idr(amount),
        fee_idr: idr(details.fee),
        other_ids: details.other_ids.iter().map(ToString::to_string).collect(),
        exclusive_id: details.exclusive_id.as_ref().map(ToString::to_string).unwrap_or_default(),
        method: method(details.method),
    }
}

pub(super) fn reverse_request(
    payment: &PaymentName,
    reference: &SettlementReference,
    kind: ReversalKind,
    amount: ReversedAmount,
) -> admin::ReversePaymentRequest {
    admin::ReversePaymentRequest {
        gateway: payment.gateway.to_string(),
        payment_id: payment.payment_id.to_string(),
        reference: reference.to_string(),
        kind: reversal_kind(kind).into(),
        amount: super::refunds::stated(amount, Amount::AmountIdr, Amount::TotalIdr),
    }
}

pub(super) fn correct_request(
    payment: &PaymentName,
    entry: Place,
    reason: &CorrectionReason,
) -> admin::CorrectEntryRequest {
    admin::CorrectEntryRequest {
        gateway: payment.gateway.to_string(),
        payment_id: payment.payment_id.to_string(),
        entry: Some(position(entry)),
        reason: reason.to_string(),
    }
}
