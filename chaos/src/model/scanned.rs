//! Records of the model as a correct node shows them. Tests build evidence from them.

use stampede_chaos_history::refunds::{AttemptSeen, PartSeen};
use stampede_chaos_history::{PaymentName, Place, Text, order_text, wire};
use stampede_chaos_proto::v1;

use crate::Ledger;

const fn position(Place { log_index, offset }: Place) -> Option<v1::Position> {
    Some(v1::Position { log_index, offset })
}

fn settlement(reference: &Text, place: Place, settled_at_ms: i64) -> v1::Settlement {
    v1::Settlement { reference: reference.to_string(), position: position(place), settled_at_ms }
}

/// A payment of the model, as a correct node's scan shows it.
#[must_use]
pub fn scanned_payment(ledger: &Ledger, name: &PaymentName) -> v1::Payment {
    let payment = &ledger.payments[name];
    v1::Payment {
        name: Some(wire::name_message(name)),
        order_id: order_text(payment.order),
        amount_idr: payment.amount_idr,
        outcome: wire::outcome_number(payment.outcome),
        recorded: position(payment.recorded),
        recorded_at_ms: payment.recorded_at_ms,
        refund: None,
        fee_idr: payment.fee_idr,
        aliases: payment.aliases.iter().map(ToString::to_string).collect(),
        reversals: payment.reversals.iter().map(wire::reversal_message).collect(),
        lost_idr: payment.lost_idr,
        method: ledger.method(payment.method).map(ToString::to_string).unwrap_or_default(),
        open_disputes: ledger.open_disputes(name).map(ToString::to_string).collect(),
        failed_transfers: ledger.failures(name).iter().map(wire::failure_message).collect(),
        paid_links: ledger.paid_links(name).iter().map(ToString::to_string).collect(),
    }
}

/// A refund of the model, as a correct node shows it.
#[must_use]
pub fn scanned_refund(ledger: &Ledger, name: &PaymentName) -> v1::Refund {
    let refund = &ledger.refunds[name];
    let payout = ledger.payout_of(name);
    let attempt = |AttemptSeen {
                       number,
                       link,
                       amount_idr,
                       state,
                       reference,
                       started_at_ms,
                       sends,
                       sent_at_ms,
                   }| {
        let state = state.into();
        let reference = reference.into();
        let key = String::new();
        v1::RefundAttempt {
            number,
            link,
            amount_idr,
            state,
            key,
            reference,
            started_at_ms,
            sends,
            sent_at_ms,
        }
    };
    let claim = |(batch, amount_idr, claimed_at_ms): (Text, i64, i64)| v1::RefundClaim {
        batch: batch.into(),
        amount_idr,
        claimed_at_ms,
        ..Default::default()
    };
    let part = |it: &PartSeen| v1::PaidPart {
        settlement: Some(settlement(&it.reference, it.place, it.settled_at_ms)),
        amount_idr: it.amount_idr,
    };
    v1::Refund {
        payment: Some(wire::name_message(name)),
        order_id: order_text(refund.order),
        amount_idr: refund.amount_idr,
        reason: refund.reason as i32 + 1,
        due: position(refund.due.place),
        due_at_ms: refund.due.at_ms,
        settled: refund
            .settled
            .as_ref()
            .map(|(reference, at)| settlement(reference, at.place, at.at_ms)),
        returned_idr: refund.returned_idr,
        state: payout.state.into(),
        payer: payout.payer.into(),
        obstacle: payout.obstacle.into(),
        attempt: payout.attempt.map(attempt),
        claim: payout.claim.map(claim),
        method: payout.method.into(),
        parts: payout.parts.iter().map(part).collect(),
        ..Default::default()
    }
}
