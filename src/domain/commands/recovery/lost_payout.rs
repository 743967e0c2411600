//! `RecordLostPayout`: records a transfer to a buyer that the lost history may have made.
//!
//! It settles the refund that is due. If none is due, the lost history may have voided the order.
//! So if the amount equals the refund for a void, the order is voided again. Any other transfer is
//! money that went back, and is recorded as a reversal.

use super::{Draft, Step};
use crate::caller::Caller;
use crate::commands::refund::settle::{other_payer, settle};
use crate::commands::{find_payment, policy_in_force, reverse_payment, void_order};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::{PaymentName, Rupiah, SettlementReference};
use crate::order::{Order, OrderState};
use crate::payment::{Payment, ReversalKind, ReversedAmount};
use crate::recovery::RecoveryOutcome;
use crate::refund::{Refund, RefundReason};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    name: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let recovery = view.totals()?.recovery;
    if !recovery.has_begun() {
        return refused(Refusal::NotRestored);
    }
    let Some(payment) = find_payment(view, step, name)? else {
        return refused(Refusal::PaymentUnknown);
    };
    if payment.failure(reference).is_some() {
        return refused(Refusal::TransferFailed);
    }
    let mut decision = record(view, step, &payment, amount, reference)?;
    if decision.changes.is_empty() {
        return Ok(decision);
    }
    // After the recovery has finished, an attempt or another clerk may be paying this refund. So
    // check for another payer, as `SettleRefund` does.
    if recovery.open.is_none()
        && let Some(refund) = view.get::<Refund>(&payment.name)?
        && refund.settled.is_none()
        && let Some(refusal) = other_payer(&refund, caller)
    {
        return refused(refusal);
    }
    if let Some(Change::Totals(totals)) = decision.changes.last_mut() {
        totals.recovery.counts.lost_payouts += 1;
    }
    Ok(decision)
}

/// Records the transfer as a settlement, as a void with its settlement, or else as a reversal.
fn record<V: LedgerView>(
    view: &V,
    step: Step,
    payment: &Payment,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    if !payment.has_reversal(reference) {
        let refund = view.get::<Refund>(&payment.name)?;
        if refund.is_some_and(|refund| is_settlement(&refund, amount, reference)) {
            return settle(view, step, &payment.name, amount, reference);
        }
        if let Some(decision) = void_and_settle(view, step, payment, amount, reference)? {
            return Ok(decision);
        }
    }
    let stated = ReversedAmount::Part(amount);
    reverse_payment::decide(view, step, &payment.name, reference, ReversalKind::Refund, stated)
}

/// Whether to handle the transfer as a settlement: it pays exactly what is due, the refund is
/// already settled, or its reference has already paid a part.
fn is_settlement(refund: &Refund, amount: Rupiah, reference: &SettlementReference) -> bool {
    let is_part = refund.payout.parts.iter().any(|part| part.settlement.reference == *reference);
    refund.owed() == amount || refund.settled.is_some() || is_part
}

/// Voids the payment's order and settles the refund. Returns `None` unless the order is unused, and
/// the refund for its void is exactly `amount`.
fn void_and_settle<V: LedgerView>(
    view: &V,
    step: Step,
    payment: &Payment,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Option<Decision>, V::Error> {
    let Some(order) = view.get::<Order>(&payment.order)? else { return Ok(None) };
    let OrderState::Issued { issue, stamped: 0 } = &order.state else { return Ok(None) };
    if issue.place != payment.recorded {
        return Ok(None);
    }
    let policy = policy_in_force(view, &view.totals()?)?;
    for reason in [RefundReason::Void, RefundReason::SellerFault] {
        let mut draft = Draft::new(view);
        let voided = void_order::void(view, step, order.clone(), issue.clone(), reason, policy)?;
        if draft.take(voided)? != (Outcome::OrderVoided { refund: amount }) {
            continue;
        }
        let settled = settle(&draft.view, step, &payment.name, amount, reference)?;
        // If an earlier refund is still unpaid, the total due exceeds `amount`, so the settlement
        // is refused.
        if draft.take(settled)? != Outcome::RefundSettled {
            continue;
        }
        let outcome = RecoveryOutcome::VoidedAndSettled { order: order.id };
        return Ok(Some(Decision::done(step.place, outcome.into(), draft.changes)));
    }
    Ok(None)
}
