//! Conversion of payments' details, reversals and corrections, in both directions. The client sends
//! these messages, and the log, the scans and the watch stream contain them.

use stampede_chaos_proto::admin::reverse_payment_request::Amount;
use stampede_chaos_proto::{admin, v1};

use super::{name, payment_name, payment_outcome, place};
use crate::{
    CorrectionSeen, PaymentDetails, PaymentName, PaymentOutcome, PaymentReversed, Place, Request,
    ReversalEffect, ReversalKind, ReversalSeen, ReversedAmount, order_id, order_text,
};

#[must_use]
pub fn name_message(payment: &PaymentName) -> v1::PaymentName {
    v1::PaymentName {
        gateway: payment.gateway.to_string(),
        payment_id: payment.payment_id.to_string(),
    }
}

pub const fn position(place: Place) -> v1::Position {
    v1::Position { log_index: place.log_index, offset: place.offset }
}

/// The outcome's number in the protocol. Both enums have the same order, but the protocol reserves
/// 0 for "unspecified".
#[must_use]
pub const fn outcome_number(outcome: PaymentOutcome) -> i32 {
    outcome as i32 + 1
}

fn kind(wire: i32) -> Option<ReversalKind> {
    match v1::ReversalKind::try_from(wire).ok()? {
        v1::ReversalKind::Unspecified => None,
        v1::ReversalKind::Refund => Some(ReversalKind::Refund),
        v1::ReversalKind::Chargeback => Some(ReversalKind::Chargeback),
    }
}

fn kind_number(kind: ReversalKind) -> i32 {
    match kind {
        ReversalKind::Refund => v1::ReversalKind::Refund.into(),
        ReversalKind::Chargeback => v1::ReversalKind::Chargeback.into(),
    }
}

#[must_use]
pub fn record_payment(wire: &v1::RecordPaymentRequest) -> Option<Request> {
    let details = PaymentDetails {
        fee_idr: wire.fee_idr,
        other_ids: wire.other_ids.iter().map(|id| id.as_str().into()).collect(),
        exclusive_id: (!wire.exclusive_id.is_empty()).then(|| wire.exclusive_id.as_str().into()),
        method: (!wire.method.is_empty()).then(|| wire.method.as_str().into()),
    };
    let payment = name(&wire.gateway, &wire.payment_id);
    let order = order_id(&wire.order_id)?;
    Some(Request::RecordPayment {
        payment,
        order,
        amount_idr: wire.amount_idr,
        details: details.stated(),
    })
}

/// The inverse of [`record_payment`]. `None` for any other request.
#[must_use]
pub fn record_payment_request(request: &Request) -> Option<v1::RecordPaymentRequest> {
    let Request::RecordPayment { payment, order, amount_idr, details } = request else {
        return None;
    };
    let v1::PaymentName { gateway, payment_id } = name_message(payment);
    let PaymentDetails { fee_idr, other_ids, exclusive_id, method } =
        details.as_deref().cloned().unwrap_or_default();
    Some(v1::RecordPaymentRequest {
        gateway,
        payment_id,
        order_id: order_text(*order),
        amount_idr: *amount_idr,
        fee_idr,
        other_ids: other_ids.iter().map(ToString::to_string).collect(),
        exclusive_id: exclusive_id.map(|id| id.to_string()).unwrap_or_default(),
        method: method.unwrap_or_default().into(),
    })
}

#[must_use]
pub fn reverse_payment(wire: &admin::ReversePaymentRequest) -> Option<Request> {
    let amount = match wire.amount {
        Some(Amount::AmountIdr(idr)) => ReversedAmount::Part(idr),
        Some(Amount::TotalIdr(idr)) => ReversedAmount::Total(idr),
        None => ReversedAmount::Rest,
    };
    let payment = name(&wire.gateway, &wire.payment_id);
    let reference = wire.reference.as_str().into();
    Some(Request::ReversePayment { payment, reference, kind: kind(wire.kind)?, amount })
}

/// The inverse of [`reverse_payment`]. `None` for any other request.
#[must_use]
pub fn reverse_payment_request(request: &Request) -> Option<admin::ReversePaymentRequest> {
    let Request::ReversePayment { payment, reference, kind, amount } = request else { return None };
    let v1::PaymentName { gateway, payment_id } = name_message(payment);
    let amount = match *amount {
        ReversedAmount::Part(idr) => Some(Amount::AmountIdr(idr)),
        ReversedAmount::Total(idr) => Some(Amount::TotalIdr(idr)),
        ReversedAmount::Rest => None,
    };
    Some(admin::ReversePaymentRequest {
        gateway,
        payment_id,
        reference: reference.to_string(),
        kind: kind_number(*kind),
        amount,
    })
}

#[must_use]
pub fn correct_entry(wire: &admin::CorrectEntryRequest) -> Option<Request> {
    let payment = name(&wire.gateway, &wire.payment_id);
    Some(Request::CorrectEntry {
        payment,
        entry: place(wire.entry?),
        reason: wire.reason.as_str().into(),
    })
}

/// The inverse of [`correct_entry`]. `None` for any other request.
#[must_use]
pub fn correct_entry_request(request: &Request) -> Option<admin::CorrectEntryRequest> {
    let Request::CorrectEntry { payment, entry, reason } = request else { return None };
    let v1::PaymentName { gateway, payment_id } = name_message(payment);
    Some(admin::CorrectEntryRequest {
        gateway,
        payment_id,
        entry: Some(position(*entry)),
        reason: reason.to_string(),
    })
}

#[must_use]
pub fn reversal(wire: &v1::Reversal) -> Option<ReversalSeen> {
    Some(ReversalSeen {
        reference: wire.reference.as_str().into(),
        effect: ReversalEffect {
            kind: kind(wire.kind)?,
            amount_idr: wire.amount_idr,
            refund_part_idr: wire.refund_part_idr,
            stamps_voided: wire.stamps_voided,
            loss_idr: wire.loss_idr,
        },
        settles_refund: wire.settles_refund,
        voids_order: wire.voids_order,
        place: place(wire.position?),
        reversed_at_ms: wire.reversed_at_ms,
    })
}

/// The inverse of [`reversal`].
#[must_use]
pub fn reversal_message(seen: &ReversalSeen) -> v1::Reversal {
    let ReversalEffect { kind, amount_idr, refund_part_idr, stamps_voided, loss_idr } = seen.effect;
    v1::Reversal {
        reference: seen.reference.to_string(),
        kind: kind_number(kind),
        amount_idr,
        refund_part_idr,
        settles_refund: seen.settles_refund,
        stamps_voided,
        voids_order: seen.voids_order,
        loss_idr,
        position: Some(position(seen.place)),
        reversed_at_ms: seen.reversed_at_ms,
    }
}

#[must_use]
pub fn payment_reversed(wire: &admin::PaymentReversed) -> Option<PaymentReversed> {
    let payment = payment_name(wire.payment.as_ref()?);
    let order = order_id(&wire.order_id)?;
    Some(PaymentReversed { payment, order, reversal: reversal(wire.reversal.as_ref()?)? })
}

/// The inverse of [`payment_reversed`].
#[must_use]
pub fn payment_reversed_message(seen: &PaymentReversed) -> admin::PaymentReversed {
    let payment = Some(name_message(&seen.payment));
    let reversal = Some(reversal_message(&seen.reversal));
    admin::PaymentReversed { payment, order_id: order_text(seen.order), reversal }
}

#[must_use]
pub fn correction(wire: &admin::Correction) -> Option<CorrectionSeen> {
    Some(CorrectionSeen {
        payment: payment_name(wire.payment.as_ref()?),
        entry: place(wire.entry?),
        outcome: if wire.outcome == 0 { None } else { Some(payment_outcome(wire.outcome)?) },
        order: order_id(&wire.order_id)?,
        amount_idr: wire.amount_idr,
        reason: wire.reason.as_str().into(),
        stamps_voided: wire.stamps_voided,
        voids_order: wire.voids_order,
        loss_idr: wire.loss_idr,
        place: place(wire.position?),
        corrected_at_ms: wire.corrected_at_ms,
    })
}

/// The inverse of [`correction`].
#[must_use]
pub fn correction_message(seen: &CorrectionSeen) -> admin::Correction {
    admin::Correction {
        payment: Some(name_message(&seen.payment)),
        entry: Some(position(seen.entry)),
        outcome: seen.outcome.map_or(0, outcome_number),
        order_id: order_text(seen.order),
        amount_idr: seen.amount_idr,
        reason: seen.reason.to_string(),
        stamps_voided: seen.stamps_voided,
        voids_order: seen.voids_order,
        loss_idr: seen.loss_idr,
        position: Some(position(seen.place)),
        corrected_at_ms: seen.corrected_at_ms,
        paid_twice: seen.is_paid_twice(),
    }
}

/// The tool makes a payment's second id by appending this suffix to the first id.
pub const SECOND_ID_SUFFIX: &str = "-second-id";
/// The tool appends this suffix to a payment's id or a reversal's reference in a repeat that the
/// ledger must recognise by its other fields.
pub const RENAMED_SUFFIX: &str = "-renamed";

impl Request {
    /// If the call is renamed, or names a payment by its second id, rewrites it to use the first
    /// id. The checker's shards need this, because they know a payment only by its first id. The
    /// model gets the call as it was sent.
    pub fn use_first_id(&mut self) {
        self.undo_renaming();

        let (Self::RecordPayment { payment, .. } | Self::GetPayment { payment, .. }) = self else {
            return;
        };
        let Some(first) = payment.payment_id.strip_suffix(SECOND_ID_SUFFIX) else { return };
        let first = first.to_owned().into();
        let second = std::mem::replace(&mut payment.payment_id, first);
        if let Self::RecordPayment { details, .. } = self {
            details.get_or_insert_default().other_ids.push(second);
        }
    }

    fn undo_renaming(&mut self) {
        match self {
            Self::ReversePayment { reference, .. } => {
                if let Some(first) = reference.strip_suffix(RENAMED_SUFFIX) {
                    *reference = first.to_owned().into();
                }
            }
            Self::RecordPayment { payment, details: Some(details), .. } => {
                if let Some(first) = payment.payment_id.strip_suffix(RENAMED_SUFFIX) {
                    details.other_ids = vec![format!("{first}{SECOND_ID_SUFFIX}").into()];
                    details.exclusive_id = None;
                    payment.payment_id = first.to_owned().into();
                }
            }
            _ => {}
        }
    }
}
