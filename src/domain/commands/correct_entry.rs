//! `CorrectEntry`: undoes a wrong payment or a wrong settlement, and records why.
//!
//! A corrected payment leaves the ledger with its refund, so that its id is free for the true one.
//! Stamps that it issued are voided, or are a loss if they are used. After a corrected settlement
//! the refund is due again. The request names the entry by its position, so a late retry cannot
//! undo a later entry for the same payment.

use super::paid_records::PaidRecords;
use super::{Step, first_unequal};
use crate::decision::{Change, Decision, Outcome, Refusal};
use crate::ledger::LedgerView;
use crate::names::{PaymentName, Place, Rupiah};
use crate::order::Revoked;
use crate::payment::{Balance, Correction, CorrectionReason, Undone};
use crate::refund::Refund;
use crate::refund::obstacle::Obstacle;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    entry: Place,
    reason: &CorrectionReason,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    if let Some(known) = view.correction(entry)? {
        return match first_unequal([
            ("payment_id", known.payment == *name),
            ("reason", known.reason == *reason),
        ]) {
            Some(field) => refused(Refusal::CorrectionReused { field }),
            None => Ok(Decision::replayed(known.place, Outcome::EntryCorrected(Box::new(known)))),
        };
    }
    let Some(payment) = view.payment(name)? else { return refused(Refusal::PaymentUnknown) };
    let mut records = PaidRecords::of(view, payment)?;
    let settled = records.refund.clone().filter(|refund| refund.settled.is_some());
    let is_settlement = settled
        .iter()
        .flat_map(|refund| &refund.settled)
        .any(|settlement| settlement.place == entry);
    if !is_settlement && records.payment.recorded != entry {
        return refused(Refusal::EntryUnknown);
    }
    let was_reversed = !is_settlement && records.payment.undone_reversals().next().is_some();
    if was_reversed || records.payment.reversals.iter().any(|reversal| reversal.place >= entry) {
        return refused(Refusal::PaymentReversed);
    }
    match records
        .refund
        .as_ref()
        .filter(|refund| refund.settled.is_none())
        .map(|refund| &refund.payout)
    {
        Some(payout) if !payout.parts.is_empty() => return refused(Refusal::RefundSettled),
        Some(payout) if payout.open_attempt().is_some() => return refused(Refusal::AttemptOpen),
        Some(payout) if payout.claim.is_some() => return refused(Refusal::RefundClaimed),
        _ if !is_settlement && records.payment.is_disputed() => {
            return refused(Refusal::PaymentDisputed);
        }
        _ => {}
    }
    let mut correction = Correction {
        entry,
        undone: Undone::Payment(records.payment.outcome.clone()),
        payment: name.clone(),
        order: records.payment.order,
        amount: records.payment.amount,
        reason: reason.clone(),
        stamps_voided: 0,
        voids_order: false,
        loss: Rupiah::ZERO,
        place: step.place,
        at: step.now,
    };
    match settled {
        None => undo_payment(view, step, &mut records, &mut correction)?,
        Some(_) if !is_settlement => return refused(Refusal::RefundSettled),
        Some(mut refund) => {
            // The money may have left all the same, so the leader does not pay it on its own.
            let is_link = refund
                .settled
                .as_ref()
                .is_some_and(|it| records.payment.paid_links.contains(&it.reference));
            if is_link || records.totals.payouts.policy.covers(&name.gateway) {
                refund.payout.obstacle = Some(Obstacle::PayoutBounced);
            }
            correction.undone = Undone::Settlement;
            correction.amount = refund.amount;
            records.totals.refunds += 1;
            records.totals.refunded = records.totals.refunded.minus(refund.amount);
            // It joins the end of the list of refunds due, and keeps its age.
            records.changes.push(Change::Refund(Refund {
                settled: None,
                due: step.place,
                ..refund
            }));
        }
    }
    records.totals.corrections += 1;
    let correction = Box::new(correction);
    records.changes.push(Change::Correction(correction.clone()));
    Ok(Decision::done(step.place, Outcome::EntryCorrected(correction), records.into_changes()))
}

fn undo_payment<V: LedgerView>(
    view: &V,
    step: Step,
    records: &mut PaidRecords,
    correction: &mut Correction,
) -> Result<(), V::Error> {
    assert!(
        correction.entry == records.payment.recorded,
        "the request names the payment's own entry"
    );
    assert!(correction.amount == records.payment.amount, "a payment is undone in full");
    assert!(
        records.refund.as_ref().is_none_or(|refund| refund.settled.is_none()),
        "a refund that was paid out is not removed"
    );
    let before = records.balance();
    if let Some(order) = records.order.as_mut().filter(|order| !order.is_issued()) {
        // Its void no longer has a refund that a repeat could be answered with.
        order.revoked = Some(Revoked { stamps: order.quantity.get(), at: step.now });
        records.changes.push(Change::Order(order.clone()));
    }
    (correction.stamps_voided, correction.voids_order) =
        records.revoke(view, step, correction.amount)?;
    correction.loss = records.valid_value();
    let totals = &mut records.totals;
    totals.count_balance(before, Balance { lost: correction.loss, ..Balance::default() });
    totals.received = totals.received.minus(correction.amount);
    if let Some(refund) = records.refund.take() {
        totals.refunds -= 1;
        totals.due_ever = totals.due_ever.minus(refund.amount);
        records.changes.push(Change::RefundRemoved(refund.payment));
    }
    records.changes.push(Change::PaymentRemoved(correction.payment.clone()));
    Ok(())
}
