//! Conversion of the steps of a payout, of its progress, and of failed transfers.

use stampede_chaos_proto::{admin, v1};

use super::payments::position;
use super::{name_message, optional, payment_name, place, reversal, reversal_message};
use crate::{
    AttemptSeen, FailureSeen, PartSeen, PayoutSeen, RefundStep, Request, TransferFailed, order_id,
    order_text,
};

pub fn refund_command(wire: admin::RefundCommand) -> Option<Request> {
    Some(match wire.command? {
        RefundStep::SetPolicy(policy) => Request::SetRefundPolicy(policy),
        step => Request::clerk_step(&payment_name(&wire.payment?), wire.read_index, step),
    })
}

/// The inverse of [`refund_command`]. `None` for any other request.
pub fn refund_command_message(request: &Request) -> Option<admin::RefundCommand> {
    let (payment, read_index, step) = match request {
        Request::SetRefundPolicy(policy) => (None, 0, RefundStep::SetPolicy(*policy)),
        Request::Refund { payment, read_index, step } => {
            (Some(name_message(payment)), *read_index, (**step).clone())
        }
        _ => return None,
    };
    Some(admin::RefundCommand { payment, command: Some(step), read_index })
}

pub(super) fn failure(wire: &v1::FailedTransfer) -> Option<FailureSeen> {
    Some(FailureSeen {
        reference: wire.reference.as_str().into(),
        reversal: optional(wire.reversal.as_ref(), reversal)?,
        amount_idr: wire.amount_idr,
        made_due_idr: wire.made_due_idr,
        newly_owed_idr: wire.newly_owed_idr,
        place: place(wire.position?),
        failed_at_ms: wire.failed_at_ms,
    })
}

/// The inverse of [`failure`].
pub fn failure_message(seen: &FailureSeen) -> v1::FailedTransfer {
    v1::FailedTransfer {
        reference: seen.reference.to_string(),
        reversal: seen.reversal.as_ref().map(reversal_message),
        amount_idr: seen.amount_idr,
        made_due_idr: seen.made_due_idr,
        newly_owed_idr: seen.newly_owed_idr,
        position: Some(position(seen.place)),
        failed_at_ms: seen.failed_at_ms,
    }
}

pub fn transfer_failed(wire: &admin::TransferFailed) -> Option<TransferFailed> {
    let payment = payment_name(wire.payment.as_ref()?);
    let order = order_id(&wire.order_id)?;
    Some(TransferFailed { payment, order, failure: failure(wire.transfer.as_ref()?)? })
}

/// The inverse of [`transfer_failed`].
pub fn transfer_failed_message(seen: &TransferFailed) -> admin::TransferFailed {
    let payment = Some(name_message(&seen.payment));
    let transfer = Some(failure_message(&seen.failure));
    admin::TransferFailed { payment, order_id: order_text(seen.order), transfer }
}

/// Leaves out the attempt's key, the clerk's name, the explanation and the gateway's deadline,
/// which the log does not determine.
pub(super) fn payout(wire: &v1::Refund) -> Option<PayoutSeen> {
    let attempt = |it: &v1::RefundAttempt| {
        let v1::RefundAttempt {
            number, link, amount_idr, started_at_ms, sends, sent_at_ms, ..
        } = *it;
        let state = it.state.as_str().into();
        let reference = it.reference.as_str().into();
        AttemptSeen { number, link, amount_idr, state, reference, started_at_ms, sends, sent_at_ms }
    };
    let part = |it: &v1::PaidPart| {
        let settlement = it.settlement.as_ref()?;
        let reference = settlement.reference.as_str().into();
        let place = place(settlement.position?);
        Some(PartSeen {
            reference,
            amount_idr: it.amount_idr,
            place,
            settled_at_ms: settlement.settled_at_ms,
        })
    };
    Some(PayoutSeen {
        state: wire.state.try_into().ok()?,
        payer: wire.payer.try_into().ok()?,
        obstacle: wire.obstacle.as_str().into(),
        method: wire.method.as_str().into(),
        attempt: wire.attempt.as_ref().map(attempt),
        claim: wire
            .claim
            .as_ref()
            .map(|claim| (claim.batch.as_str().into(), claim.amount_idr, claim.claimed_at_ms)),
        parts: wire.parts.iter().map(part).collect::<Option<_>>()?,
    })
}
