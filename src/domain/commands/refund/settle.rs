//! `SettleRefund`: records, once, that a payment's refund was paid out. The request must state the
//! amount, so that a refund cannot be settled for a different sum than is due.

use stampede_base::planted::RestoreBug;

use crate::caller::Caller;
use crate::commands::{Step, first_unequal};
use crate::decision::{Change, Decision, Outcome, Refusal};
use crate::ledger::LedgerView;
use crate::names::{PaymentName, Rupiah, SettlementReference};
use crate::payment::Payment;
use crate::refund::payout::PaidPart;
use crate::refund::{Refund, Settlement};

pub(in crate::commands) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    payment: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let decision = settle(view, step, payment, amount, reference)?;
    let is_known = matches!(
        decision.reply.outcome,
        Outcome::Refused(Refusal::TransferFailed | Refusal::RefundReused { .. })
    );
    let Some(mut refund) = view
        .refund(payment)?
        .filter(|it| it.settled.is_none() && !decision.reply.replayed && !is_known)
    else {
        return Ok(decision);
    };
    // A lost history may have paid any refund, also that of a payment which was recorded again.
    let is_held =
        view.totals()?.recovery.open.is_some() && !RestoreBug::SettleWhileOpen.is_active();
    if let Some(refusal) = other_payer(&refund, caller).or(is_held.then_some(Refusal::RecoveryOpen))
    {
        return Ok(Decision::refused(step.place, refusal));
    }
    // More has fallen due since the clerk claimed it.
    if refund
        .payout
        .claim
        .take()
        .is_some_and(|claim| claim.amount == amount && amount < refund.amount)
    {
        return settle_part(view, step, refund, amount, reference);
    }
    Ok(decision)
}

/// Returns why `caller` cannot record a payout of this refund: someone else may be paying it.
pub(in crate::commands) fn other_payer(
    refund: &Refund,
    caller: Option<&Caller>,
) -> Option<Refusal> {
    let is_claimed = refund.payout.claim.as_ref().is_some_and(|claim| !claim.is_held_by(caller));
    refund
        .payout
        .open_attempt()
        .map(|_| Refusal::AttemptOpen)
        .or(is_claimed.then_some(Refusal::RefundClaimed))
}

/// Records a payout of less than is due.
pub(super) fn settle_part<V: LedgerView>(
    view: &V,
    step: Step,
    mut refund: Refund,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    assert!(amount < refund.amount, "a refund that stays due has an amount");
    let settlement = Settlement { reference: reference.clone(), place: step.place, at: step.now };
    refund.settle_part(PaidPart { settlement, amount });
    let mut totals = view.totals()?;
    totals.refunded = totals.refunded.plus(amount);
    Ok(Decision::done(
        step.place,
        Outcome::RefundSettled,
        vec![Change::Refund(refund), Change::Totals(totals)],
    ))
}

/// Settles whether or not the refund is held, claimed or in flight.
pub(in crate::commands) fn settle<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let Some(mut refund) = view.refund(name)? else {
        return Ok(Decision::refused(step.place, Refusal::RefundUnknown));
    };
    if let Some(decision) =
        view.payment(name)?.and_then(|payment| repeated(step, &payment, &refund, amount, reference))
    {
        return Ok(decision);
    }
    if let Some(settled) = &refund.settled {
        let differs = first_unequal([
            ("amount_idr", refund.amount == amount),
            ("reference", settled.reference == *reference),
        ]);
        return Ok(match differs {
            Some(field) => Decision::refused(step.place, Refusal::RefundReused { field }),
            None => Decision::replayed(settled.place, Outcome::RefundSettled),
        });
    }
    if refund.amount != amount {
        return Ok(Decision::refused(step.place, Refusal::RefundAmountWrong));
    }

    refund.settle(Settlement { reference: reference.clone(), place: step.place, at: step.now });
    let mut totals = view.totals()?;
    totals.count_settlement(&refund);
    totals.payouts.waits.count(step.level, &refund);
    Ok(Decision::done(
        step.place,
        Outcome::RefundSettled,
        vec![Change::Refund(refund), Change::Totals(totals)],
    ))
}

/// Answers a request whose reference has failed, or has already paid this refund or a part of it.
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
    let known = refund
        .payouts_by_hand(payment)
        .into_iter()
        .find(|part| part.settlement.reference == *reference)?;
    Some(if known.amount == amount {
        Decision::replayed(known.settlement.place, Outcome::RefundSettled)
    } else {
        Decision::refused(step.place, Refusal::RefundReused { field: "amount_idr" })
    })
}
