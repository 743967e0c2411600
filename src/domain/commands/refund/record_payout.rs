//! `RecordPayout`: records what a gateway's books show as paid. It is a fact, so no hold, claim or
//! policy refuses it. Money beyond what is due is a loss.

use super::{done, settle};
use crate::commands::{Step, reverse_payment};
use crate::decision::{Change, Decision, Outcome, Refusal};
use crate::ledger::LedgerView;
use crate::names::{Rupiah, SettlementReference};
use crate::payment::{Payment, ReversedAmount};
use crate::refund::Refund;
use crate::refund::command::PaidOut;
use crate::refund::payout::AttemptState;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    payment: Payment,
    number: u32,
    paid: PaidOut,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let Some(before) = view.refund(&payment.name)? else {
        return Ok(Decision::refused(step.place, Refusal::RefundUnknown));
    };
    let mut decision = match paid {
        PaidOut::Refund(amount) => {
            reverse_payment::decide_payout(view, step, payment, reference, amount)?
        }
        PaidOut::Link(_, amount) => pay_by_link(view, step, payment, &before, amount, reference)?,
    };
    if matches!(decision.reply.outcome, Outcome::Refused(_)) {
        return Ok(decision);
    }
    let changed = decision.changes.iter().position(|change| matches!(change, Change::Refund(_)));
    let mut refund = match changed.map(|index| decision.changes.remove(index)) {
        Some(Change::Refund(refund)) => refund,
        _ => before.clone(),
    };
    if let Some(attempt) = refund
        .payout
        .attempt
        .as_mut()
        .filter(|it| (it.number, it.state) == (number, AttemptState::Open))
    {
        attempt.reference = Some(reference.clone());
        refund.payout.end_attempt(AttemptState::Paid);
    }
    if let PaidOut::Link(link, _) = paid {
        refund.payout.links = refund.payout.links.max(link);
    }
    if refund == before {
        return Ok(decision);
    }
    if decision.reply.replayed {
        decision = Decision::done(step.place, done(), Vec::new());
    }
    decision.changes.insert(0, Change::Refund(refund));
    Ok(decision)
}

/// The amount that is due may have changed since the link was made.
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
    if refund.settled.is_some() || amount > refund.amount || payment.has_reversal(reference) {
        return reverse_payment::decide_payout(
            view,
            step,
            payment,
            reference,
            ReversedAmount::Part(amount),
        );
    }
    let mut decision = if amount == refund.amount {
        settle::settle(view, step, &payment.name, amount, reference)?
    } else {
        settle::settle_part(view, step, refund.clone(), amount, reference)?
    };
    decision.changes.insert(0, Change::Payment(payment));
    Ok(decision)
}
