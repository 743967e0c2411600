//! Comparison of observed records and responses with the checker's model.

use stampede_chaos_history::{
    OrderId, OrderSeen, Outcome, PaymentName, PaymentSeen, PolicySeen, RefundSeen, WriteAnswer,
};
use stampede_chaos_model::{Answer, Ledger, Order, Payment, Policy, Refund, describe};

/// The first field in which the observed order differs from the model's.
#[must_use]
pub(crate) fn order_difference(
    id: OrderId,
    model: &Order,
    seen: &OrderSeen,
) -> Option<&'static str> {
    let serials = seen
        .serials
        .as_ref()
        .map(|serials| (serials.series, serials.first_number, serials.quantity));
    let issued = model.issued.as_ref();
    let fields = [
        ("order_id", id == seen.order),
        ("account_id", model.account == seen.account),
        ("series_code", model.series == seen.series),
        ("quantity", model.quantity == seen.quantity),
        ("amount_idr", model.amount_idr == seen.amount_idr),
        ("state", model.state == seen.state),
        ("placed", model.placed == seen.placed),
        ("placed_at_ms", model.placed_at_ms == seen.placed_at_ms),
        ("expires_at_ms", model.expires_at_ms == seen.expires_at_ms),
        ("settled", model.settled.map(|settled| settled.place) == seen.settled),
        ("settled_at_ms", model.settled.map_or(0, |settled| settled.at_ms) == seen.settled_at_ms),
        (
            "serials",
            issued.map(|issued| (model.series, issued.first_number, model.quantity)) == serials,
        ),
        ("paid_by", issued.map(|issued| &issued.paid_by) == seen.paid_by.as_ref()),
        ("issued_at_ms", issued.map_or(0, |issued| issued.at_ms) == seen.issued_at_ms),
        ("stamped", issued.map_or(0, |issued| issued.documents.len()) == seen.stamped as usize),
        ("revoked", issued.map_or(0, |issued| issued.revoked) == seen.revoked),
    ];
    fields.iter().find(|(_, equal)| !equal).map(|(name, _)| *name)
}

/// Like [`order_difference`], for a payment without its refund.
#[must_use]
pub(crate) fn payment_difference(
    name: &PaymentName,
    model: &Payment,
    seen: &PaymentSeen,
) -> Option<&'static str> {
    let fields = [
        ("name", *name == seen.payment),
        ("order_id", model.order == seen.order),
        ("amount_idr", model.amount_idr == seen.amount_idr),
        ("outcome", model.outcome == seen.outcome),
        ("recorded", model.recorded == seen.recorded),
        ("recorded_at_ms", model.recorded_at_ms == seen.recorded_at_ms),
        ("fee_idr", model.fee_idr == seen.fee_idr),
        ("aliases", model.aliases == seen.aliases),
        ("reversals", model.reversals == seen.reversals),
        ("lost_idr", model.lost_idr == seen.lost_idr),
    ];
    fields.iter().find(|(_, equal)| !equal).map(|(name, _)| *name)
}

/// Like [`order_difference`], for a refund.
#[must_use]
pub(crate) fn refund_difference(
    name: &PaymentName,
    model: &Refund,
    seen: &RefundSeen,
) -> Option<&'static str> {
    let settled = model
        .settled
        .as_ref()
        .map(|(reference, settled)| (reference, settled.place, settled.at_ms));
    let seen_settled = seen.settled.as_ref();
    let fields = [
        ("payment", *name == seen.payment),
        ("order_id", model.order == seen.order),
        ("amount_idr", model.amount_idr == seen.amount_idr),
        ("reason", model.reason == seen.reason),
        ("due", model.due.place == seen.due),
        ("returned_idr", model.returned_idr == seen.returned_idr),
        ("due_at_ms", model.due.at_ms == seen.due_at_ms),
        (
            "settled",
            settled
                == seen_settled
                    .map(|settled| (&settled.reference, settled.place, settled.settled_at_ms)),
        ),
    ];
    fields.iter().find(|(_, equal)| !equal).map(|(name, _)| *name)
}

/// Like [`payment_difference`], with the method, the disputes and the failed transfers.
pub(super) fn whole_payment_difference(
    ledger: &Ledger,
    model: &Payment,
    seen: &PaymentSeen,
) -> Option<&'static str> {
    let name = &seen.payment;
    let fields = [
        ("method", ledger.method(model.method) == seen.method.as_ref()),
        ("open_disputes", ledger.open_disputes(name).eq(&seen.open_disputes)),
        ("failed_transfers", ledger.failures(name) == seen.failures),
        ("paid_links", ledger.paid_links(name) == seen.paid_links),
    ];
    payment_difference(name, model, seen)
        .or_else(|| fields.iter().find(|(_, equal)| !equal).map(|(name, _)| *name))
}

/// Like [`refund_difference`], with the payout. The ledger must have a refund for `name`.
pub(super) fn whole_refund_difference(
    ledger: &Ledger,
    name: &PaymentName,
    seen: &RefundSeen,
) -> Option<&'static str> {
    refund_difference(name, &ledger.refunds[name], seen).or_else(|| {
        let Some(seen) = &seen.payout else {
            return (!ledger.may_omit_payout(name)).then_some("state");
        };
        let model = ledger.payout_of(name);
        let fields = [
            ("attempt", model.attempt == seen.attempt),
            ("claim", model.claim == seen.claim),
            ("parts", model.parts == seen.parts),
            ("method", model.method == seen.method),
            ("state", model.state == seen.state),
            ("payer", model.payer == seen.payer),
            ("obstacle", model.obstacle == seen.obstacle),
        ];
        fields.iter().find(|(_, equal)| !equal).map(|(name, _)| *name)
    })
}

/// Like [`order_difference`], for a policy.
#[must_use]
pub(crate) fn policy_difference(
    version: u32,
    model: &Policy,
    seen: &PolicySeen,
) -> Option<&'static str> {
    let fields = [
        ("version", version == seen.version),
        ("void_refund_percent", model.void_refund_percent == seen.void_refund_percent),
        ("void_window_ms", model.void_window_ms == seen.void_window_ms),
        ("set", model.set.map(|set| set.place) == seen.set),
        ("set_at_ms", model.set.map_or(0, |set| set.at_ms) == seen.set_at_ms),
    ];
    fields.iter().find(|(_, equal)| !equal).map(|(name, _)| *name)
}

/// Describes how a response differs from the model's, if it does.
#[must_use]
pub(crate) fn answer_difference(expected: &Answer, outcome: &Outcome) -> Option<String> {
    let equal = match (expected, outcome) {
        (Answer::Refused { reason, differs }, Outcome::Refused { reason: seen, field, .. }) => {
            **seen == **reason && (differs.is_empty() || differs.contains(field))
        }
        (expected, Outcome::Written(written)) => match (expected, &written.answer) {
            (Answer::SeriesOpened, WriteAnswer::SeriesOpened)
            | (Answer::Cancelled, WriteAnswer::Cancelled)
            | (Answer::RefundSettled, WriteAnswer::RefundSettled)
            | (Answer::StepTaken | Answer::Claimed { .. }, WriteAnswer::StepTaken)
            | (Answer::SealRecorded, WriteAnswer::SealRecorded)
            | (Answer::PolicySet, WriteAnswer::PolicySet) => true,
            (Answer::Claimed { amount_idr }, WriteAnswer::Claimed { amount_idr: seen }) => {
                amount_idr == seen
            }
            (Answer::TransferFailed(failed), WriteAnswer::TransferFailed(seen)) => failed == seen,
            (Answer::Voided { refund_idr }, WriteAnswer::Voided { refund_idr: seen }) => {
                refund_idr == seen
            }
            // V3 checks the printed code.
            (
                Answer::Stamped { series, number },
                WriteAnswer::Stamped { series: code, number: seen, .. },
            ) => (series, number) == (code, seen),
            (
                Answer::StampUsed { order, serial },
                &WriteAnswer::StampUsed { order: seen, series, number, .. },
            ) => (*order, *serial) == (seen, (series, number)),
            (
                Answer::Placed { amount_idr, expires_at_ms },
                WriteAnswer::Placed { amount_idr: amount, expires_at_ms: expires },
            ) => amount_idr == amount && expires_at_ms == expires,
            (
                Answer::Recorded { outcome, serials },
                WriteAnswer::Recorded { outcome: seen, serials: seen_serials },
            ) => {
                let seen_range = seen_serials
                    .as_ref()
                    .map(|range| (range.series, range.first_number, range.quantity));
                outcome == seen && *serials == seen_range
            }
            (Answer::Recorded { outcome, .. }, WriteAnswer::Noticed { outcome: seen }) => {
                outcome == seen
            }
            (Answer::Reversed(reversed), WriteAnswer::Reversed(seen)) => reversed == seen,
            (Answer::Reversed(reversed), WriteAnswer::ReversalNoticed(seen)) => {
                reversed.reversal.effect == *seen
            }
            (Answer::Corrected(correction), WriteAnswer::Corrected(seen)) => correction == seen,
            _ => false,
        },
        _ => false,
    };
    (!equal).then(|| {
        format!(
            "the log gives: {}; the response was: {}",
            describe::model_answer(expected),
            describe::outcome(outcome)
        )
    })
}

#[cfg(test)]
mod tests;
