//! `SettleRefund`: records, once, that a payment's refund was paid out. The request must state the
//! amount, so that a refund cannot be settled for a different sum than is due.

use stampede_base::planted::RestoreBug;

use crate::caller::Caller;
use crate::commands::{Step, first_unequal};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::{PaymentName, Rupiah, SettlementReference};
use crate::payment::Payment;
use crate::refund::Refund;
use crate::refund::payout::PaidPart;
use crate::totals::Totals;

pub(in crate::commands) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    payment: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let Some(mut refund) = view.get::<Refund>(payment)? else {
        return refused(Refusal::RefundUnknown);
    };
    if let Some(decision) = repeated_or_settled(view, step, &refund, amount, reference)? {
        return Ok(decision);
    }
    if let Some(refusal) = other_payer(&refund, caller) {
        return refused(refusal);
    }
    let totals = view.totals()?;
    // No refund is settled during a recovery, because the lost history may already have paid it.
    // This holds even for a payment that was recorded after the restore.
    if totals.recovery.open.is_some() && !RestoreBug::SettleWhileOpen.is_active() {
        return refused(Refusal::RecoveryOpen);
    }
    // More may have fallen due since the clerk claimed the refund. So accept the claimed amount
    // too, as a partial settlement.
    let claimed = refund.payout.claim.as_ref().map(|claim| claim.amount);
    let is_claimed_part = claimed == Some(amount) && amount < refund.owed();
    if amount != refund.owed() && !is_claimed_part {
        return refused(Refusal::RefundAmountWrong);
    }

    if refund.payout.claim.take().is_some() {
        refund.payout.note_step(step.rules, step.place);
    }
    Ok(pay(step, totals, refund, amount, reference))
}

/// Settles whether or not the refund is held, claimed or in flight.
pub(in crate::commands) fn settle<V: LedgerView>(
    view: &V,
    step: Step,
    payment: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let Some(refund) = view.get::<Refund>(payment)? else { return refused(Refusal::RefundUnknown) };
    if let Some(decision) = repeated_or_settled(view, step, &refund, amount, reference)? {
        return Ok(decision);
    }
    if amount != refund.owed() {
        return refused(Refusal::RefundAmountWrong);
    }
    Ok(pay(step, view.totals()?, refund, amount, reference))
}

/// Records a payout. The caller has checked that at least `amount` is due.
pub(super) fn pay(
    step: Step,
    mut totals: Totals,
    mut refund: Refund,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Decision {
    assert!(refund.settled.is_none(), "a refund is settled once");
    let due_before = refund.owed();
    let refunded_before = totals.refunded;

    let settlement = step.settlement(reference);
    if amount == due_before {
        refund.settle(settlement);
        totals.count_settlement(&refund);
        totals.payouts.waits.count(step.rules, &refund);
    } else {
        refund.settle_part(PaidPart { settlement, amount });
        totals.refunded = totals.refunded.plus(amount);
    }
    assert!(refund.owed().plus(amount) == due_before, "the payout is no longer due");
    assert!(totals.refunded == refunded_before.plus(amount), "the payout is counted once");

    let changes = vec![Change::Refund(Box::new(refund)), Change::Totals(Box::new(totals))];
    Decision::done(step.place, Outcome::RefundSettled, changes)
}

/// Returns why `caller` cannot record a payout of this refund: someone else may be paying it.
pub(in crate::commands) fn other_payer(
    refund: &Refund,
    caller: Option<&Caller>,
) -> Option<Refusal> {
    if refund.payout.open_attempt().is_some() {
        return Some(Refusal::AttemptOpen);
    }
    let claim = refund.payout.claim.as_ref()?;
    if claim.is_held_by(caller) { None } else { Some(Refusal::RefundClaimed) }
}

/// Answers a request that is [`repeated`], and any request for a refund that is settled.
fn repeated_or_settled<V: LedgerView>(
    view: &V,
    step: Step,
    refund: &Refund,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Option<Decision>, V::Error> {
    if let Some(payment) = view.get::<Payment>(&refund.payment)?
        && let Some(decision) = repeated(step, &payment, refund, amount, reference)
    {
        return Ok(Some(decision));
    }
    let Some(settled) = &refund.settled else { return Ok(None) };
    let difference = first_unequal([
        ("amount_idr", refund.settled_amount() == amount),
        ("reference", settled.reference == *reference),
    ]);
    if let Some(field) = difference {
        return Ok(Some(Decision::refused(step.place, Refusal::RefundReused { field })));
    }
    Ok(Some(Decision::replayed(settled.place, Outcome::RefundSettled)))
}

/// Answers a request whose reference is already known: it names a failed transfer, or an earlier
/// payout of this refund. Returns `None` for any other reference.
pub(super) fn repeated(
    step: Step,
    payment: &Payment,
    refund: &Refund,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Option<Decision> {
    if payment.failure(reference).is_some() {
        return Some(Decision::refused(step.place, Refusal::TransferFailed));
    }
    let payouts = refund.payouts_by_hand(payment);
    let known = payouts.iter().find(|part| part.settlement.reference == *reference)?;
    if known.amount != amount {
        return Some(Decision::refused(step.place, Refusal::RefundReused { field: "amount_idr" }));
    }
    Some(Decision::replayed(known.settlement.place, Outcome::RefundSettled))
}
