//! `RecordLostPayout`: records a transfer to a buyer that the lost history may have made.
//!
//! It settles the refund that is due. If none is due, the lost history may have voided the order,
//! so a transfer of what a void owes voids it again. Any other transfer is money that went back,
//! and is recorded as a reversal.

use super::{Draft, Step};
use crate::caller::Caller;
use crate::commands::refund::settle::{other_payer, settle};
use crate::commands::{find_payment, policy_in_force, reverse_payment, void_order};
use crate::decision::{Change, Decision, Outcome, Refusal};
use crate::ledger::LedgerView;
use crate::names::{PaymentName, Rupiah, SettlementReference};
use crate::payment::{Payment, ReversalKind, ReversedAmount};
use crate::recovery::RecoveryOutcome;
use crate::refund::RefundReason;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    name: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let recovery = view.totals()?.recovery;
    if !recovery.has_begun() {
        return Ok(Decision::refused(step.place, Refusal::NotRestored));
    }
    let Some(payment) = find_payment(view, step, name)? else {
        return Ok(Decision::refused(step.place, Refusal::PaymentUnknown));
    };
    if payment.failure(reference).is_some() {
        return Ok(Decision::refused(step.place, Refusal::TransferFailed));
    }
    let is_reversal = payment.has_reversal(reference);
    let is_refund = view.refund(&payment.name)?.is_some_and(|refund| {
        let is_part =
            refund.payout.parts.iter().any(|part| part.settlement.reference == *reference);
        refund.settled.is_some() || refund.amount == amount || is_part
    });
    let mut decision = if is_refund && !is_reversal {
        settle(view, step, &payment.name, amount, reference)?
    } else if let Some(decision) =
        void_and_settle(view, step, &payment, amount, reference)?.filter(|_| !is_reversal)
    {
        decision
    } else {
        reverse_payment::decide(
            view,
            step,
            &payment.name,
            reference,
            ReversalKind::Refund,
            ReversedAmount::Part(amount),
        )?
    };
    // Once refunds are released, this is a settlement by hand like any other.
    let due = view.refund(&payment.name)?.filter(|it| {
        it.settled.is_none() && recovery.open.is_none() && !decision.changes.is_empty()
    });
    if let Some(refusal) = due.and_then(|refund| other_payer(&refund, caller)) {
        return Ok(Decision::refused(step.place, refusal));
    }
    if let Some(Change::Totals(totals)) = decision.changes.last_mut() {
        totals.recovery.counts.lost_payouts += 1;
    }
    Ok(decision)
}

/// Returns `None` unless the payment's order is unused, and a void of it owes exactly `amount`.
fn void_and_settle<V: LedgerView>(
    view: &V,
    step: Step,
    payment: &Payment,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Option<Decision>, V::Error> {
    let order =
        view.order(payment.order)?.filter(|order| order.is_issued() && order.stamped() == 0);
    let Some((issue, order)) = order.and_then(|order| {
        Some((order.issue().filter(|it| it.place == payment.recorded)?.clone(), order))
    }) else {
        return Ok(None);
    };
    let policy = policy_in_force(view, &view.totals()?)?;
    for reason in [RefundReason::Void, RefundReason::SellerFault] {
        let mut draft = Draft::new(view);
        let voided = void_order::void(view, step, order.clone(), issue.clone(), reason, policy)?;
        if draft.take(voided)? == (Outcome::OrderVoided { refund: amount }) {
            let settled = settle(&draft.view, step, &payment.name, amount, reference)?;
            // More is due if the payment had a refund before.
            if draft.take(settled)? != Outcome::RefundSettled {
                continue;
            }
            let outcome = RecoveryOutcome::VoidedAndSettled { order: order.id };
            return Ok(Some(Decision::done(step.place, outcome.into(), draft.changes)));
        }
    }
    Ok(None)
}
