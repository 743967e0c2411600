//! `RecordPayout`: records what a gateway's books show as paid. It is a fact, so no hold, claim or
//! policy refuses it. Money beyond what is due is a loss.

use super::{done, settle};
use crate::commands::{Step, reverse_payment};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::{Rupiah, SettlementReference};
use crate::payment::{Payment, ReversedAmount};
use crate::refund::Refund;
use crate::refund::command::PaidOut;
use crate::refund::payout::{AttemptState, Payout};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    payment: Payment,
    number: u32,
    paid: PaidOut,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let Some(before) = view.get::<Refund>(&payment.name)? else {
        return Ok(Decision::refused(step.place, Refusal::RefundUnknown));
    };

    // 1. Record the money.
    let mut decision = match paid {
        PaidOut::Refund(amount) => {
            reverse_payment::decide_payout(view, step, payment, reference, amount)?
        }
        PaidOut::Link(_, amount) => pay_by_link(view, step, payment, &before, amount, reference)?,
    };
    if matches!(decision.reply.outcome, Outcome::Refused(_)) {
        return Ok(decision);
    }

    // 2. End the attempt, even if a notification has recorded its money before.
    let mut refund = take_refund(&mut decision.changes).unwrap_or_else(|| before.clone());
    end_as_paid(&mut refund.payout, number, reference);
    if let PaidOut::Link(link, _) = paid {
        refund.payout.links = refund.payout.links.max(link);
    }
    if refund == before {
        return Ok(decision);
    }
    if decision.reply.replayed {
        return Ok(Decision::done(step.place, done(), vec![Change::Refund(Box::new(refund))]));
    }
    decision.changes.insert(0, Change::Refund(Box::new(refund)));
    Ok(decision)
}

/// Removes the refund's new value from `changes`, if they have one.
fn take_refund(changes: &mut Vec<Change>) -> Option<Refund> {
    let index = changes.iter().position(|change| matches!(change, Change::Refund(_)))?;
    let Change::Refund(refund) = changes.remove(index) else { return None };
    Some(*refund)
}

fn end_as_paid(payout: &mut Payout, number: u32, reference: &SettlementReference) {
    let Some(attempt) = &mut payout.attempt else { return };
    if attempt.number == number && attempt.state == AttemptState::Open {
        attempt.reference = Some(reference.clone());
        payout.end_attempt(AttemptState::Paid);
    }
}

/// Records what a payout link has paid. The amount may differ from what is due, because the refund
/// may have changed since the link was made.
fn pay_by_link<V: LedgerView>(
    view: &V,
    step: Step,
    mut payment: Payment,
    refund: &Refund,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    if let Some(decision) = settle::repeated(step, &payment, refund, amount, reference) {
        return Ok(decision);
    }
    if !payment.paid_links.contains(reference) {
        payment.paid_links.push(reference.clone());
    }
    // A settlement cannot exceed what is due, so a larger payout is recorded as a reversal.
    let is_too_much = refund.settled.is_some() || amount > refund.owed();
    if is_too_much || payment.has_reversal(reference) {
        let stated = ReversedAmount::Part(amount);
        return reverse_payment::decide_payout(view, step, payment, reference, stated);
    }
    let mut decision = settle::pay(step, view.totals()?, refund.clone(), amount, reference);
    decision.changes.insert(0, Change::Payment(payment));
    Ok(decision)
}
