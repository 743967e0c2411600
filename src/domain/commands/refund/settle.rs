//! `SettleRefund`: records, once, that a payment's refund was paid out. The request must state the
//! amount, so that a refund cannot be settled for a different sum than is due.

use crate::domain::caller::Caller;
use crate::domain::commands::{Step, first_unequal};
use crate::domain::decision::{Change, Decision, Outcome, Refusal};
use crate::domain::ledger::LedgerView;
use crate::domain::names::{PaymentName, Rupiah, SettlementReference};
use crate::domain::payment::Payment;
use crate::domain::refund::{Refund, Settlement};
use crate::planted::RestoreBug;

pub(in crate::domain::commands) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    payment: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let decision = settle(view, step, payment, amount, reference)?;
    let is_final = decision.reply.replayed || decision.reply.outcome == Outcome::Refused(Refusal::TransferFailed);
    let Some(refund) = view.refund(payment)?.filter(|refund| refund.settled.is_none() && !is_final) else {
        return Ok(decision);
    };
    // A lost history may have paid any refund, also that of a payment which was recorded again.
    let refusal = if view.totals()?.recovery.open.is_some() && !RestoreBug::SettleWhileOpen.is_active() {
        Refusal::RecoveryOpen
    } else if refund.payout.open_attempt().is_some() {
        Refusal::AttemptOpen
    } else if refund.payout.claim.is_some_and(|claim| !claim.is_held_by(caller)) {
        Refusal::RefundClaimed
    } else {
        return Ok(decision);
    };
    Ok(Decision::refused(step.place, refusal))
}

/// Settles whether or not the refund is held, claimed or in flight.
pub(in crate::domain::commands) fn settle<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let Some(mut refund) = view.refund(name)? else {
        return Ok(Decision::refused(step.place, Refusal::RefundUnknown));
    };
    if let Some(decision) = view.payment(name)?.and_then(|payment| repeated(step, &payment, &refund, amount, reference)) {
        return Ok(decision);
    }
    if let Some(settled) = &refund.settled {
        let differs = first_unequal([("amount_idr", refund.amount == amount), ("reference", settled.reference == *reference)]);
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
    Ok(Decision::done(step.place, Outcome::RefundSettled, vec![Change::Refund(refund), Change::Totals(totals)]))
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
    let known = refund.payouts_by_hand(payment).into_iter().find(|part| part.settlement.reference == *reference)?;
    Some(if known.amount == amount {
        Decision::replayed(known.settlement.place, Outcome::RefundSettled)
    } else {
        Decision::refused(step.place, Refusal::RefundReused { field: "amount_idr" })
    })
}
