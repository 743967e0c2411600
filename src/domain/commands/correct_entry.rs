//! `CorrectEntry`: undoes a wrong payment or a wrong settlement, and records why.
//!
//! A corrected payment is removed from the ledger together with its refund, so that the right
//! payment can be recorded under the same id. Stamps that the wrong payment issued are voided, or
//! are a loss if they are used. After a corrected settlement the refund is due again. The request
//! names the entry by its position, so a late retry cannot undo a later entry for the same payment.
//! [`corrected_entries`] refuses every repeat of the wrong entry.
//!
//! The entry may also be a reversal that was wrongly assumed to report a settled payout. Both
//! transfers then stay in the ledger, and the seller bears the second one.

use super::paid_records::PaidRecords;
use super::{Step, corrected_entries, first_unequal};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::{PaymentName, Place, Rupiah};
use crate::order::Revoked;
use crate::payment::clerk_record::{CorrectedEntry, EntryContent};
use crate::payment::{Balance, Correction, CorrectionReason, Payment, Undone};
use crate::refund::Refund;
use crate::refund::payout::Payout;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    entry: Place,
    reason: &CorrectionReason,
) -> Result<Decision, V::Error> {
    let mut decision = undo(view, step, name, entry, reason)?;
    if step.rules.keeps_corrected_entries()
        && !decision.changes.is_empty()
        && let Some(corrected) = identify(view, name, entry)?
    {
        decision.changes.extend(corrected_entries::keep(view, name, &corrected)?);
    }
    Ok(decision)
}

/// Returns what identifies the payment or the settlement at `entry`. Returns `None` for an assumed
/// duplicate, which stays in the ledger.
fn identify<V: LedgerView>(
    view: &V,
    name: &PaymentName,
    entry: Place,
) -> Result<Option<CorrectedEntry>, V::Error> {
    let payment_id = name.payment_id.clone();
    if let Some(refund) = view.get::<Refund>(name)?
        && let Some(settled) = refund.settled.as_ref().filter(|settled| settled.place == entry)
    {
        let reference = settled.reference.clone();
        let content = EntryContent::Settlement { amount: refund.settled_amount(), reference };
        return Ok(Some(CorrectedEntry { entry, payment_id, aliases: Vec::new(), content }));
    }

    let payment = view.get::<Payment>(name)?.filter(|payment| payment.recorded == entry);
    let Some(Payment { order, amount, fee, aliases, .. }) = payment else { return Ok(None) };
    let content = EntryContent::Payment { order, amount, fee };
    Ok(Some(CorrectedEntry { entry, payment_id, aliases, content }))
}

/// Undoes the entry, and leaves it free to be recorded again.
pub(super) fn undo<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    entry: Place,
    reason: &CorrectionReason,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    if let Some(known) = view.get::<Correction>(&entry)? {
        return Ok(repeated(step, known, name, reason));
    }
    let Some(payment) = view.get::<Payment>(name)? else { return refused(Refusal::PaymentUnknown) };
    let mut records = PaidRecords::load(view, payment)?;

    let correction = if let Some(refund) = refund_settled_at(&records, entry) {
        if is_reversed_since(&records.payment, entry) {
            return refused(Refusal::PaymentReversed);
        }
        undo_settlement(step, &mut records, refund, entry, reason)
    } else if step.rules.corrects_assumed_duplicates()
        && let Some(amount) = assumed_duplicate_at(&records, entry)
    {
        count_second_transfer(step, &mut records, amount, entry, reason)
    } else {
        if let Err(refusal) = check_payment(&records, entry) {
            return refused(refusal);
        }
        undo_payment(view, step, &mut records, reason)?
    };

    let correction = Box::new(correction);
    records.totals.corrections += 1;
    records.changes.push(Change::Correction(correction.clone()));
    Ok(Decision::done(step.place, Outcome::EntryCorrected(correction), records.into_changes()))
}

/// Answers a request for an entry that is already corrected.
fn repeated(
    step: Step,
    known: Correction,
    name: &PaymentName,
    reason: &CorrectionReason,
) -> Decision {
    let is_same_payment = known.payment == *name;
    let is_same_reason = known.reason == *reason;
    match first_unequal([("payment_id", is_same_payment), ("reason", is_same_reason)]) {
        Some(field) => Decision::refused(step.place, Refusal::CorrectionReused { field }),
        None => Decision::replayed(known.place, Outcome::EntryCorrected(Box::new(known))),
    }
}

fn refund_settled_at(records: &PaidRecords, entry: Place) -> Option<Refund> {
    let refund = records.refund.as_ref()?;
    let settled = refund.settled.as_ref()?;
    (settled.place == entry).then(|| refund.clone())
}

fn assumed_duplicate_at(records: &PaidRecords, entry: Place) -> Option<Rupiah> {
    let duplicates = records.refund.as_ref()?.assumed_duplicates(&records.payment);
    let duplicate = duplicates.iter().find(|duplicate| duplicate.settlement.place == entry)?;
    Some(duplicate.amount)
}

/// Whether the payment has a reversal at or after `entry`. A reversal at `entry` counts, because a
/// settlement that a reversal made cannot be corrected.
fn is_reversed_since(payment: &Payment, entry: Place) -> bool {
    payment.reversals.iter().any(|reversal| reversal.place >= entry)
}

/// Checks that `entry` recorded the payment, and that none of its money went or is going back.
fn check_payment(records: &PaidRecords, entry: Place) -> Result<(), Refusal> {
    let payment = &records.payment;
    if payment.recorded != entry {
        return Err(Refusal::EntryUnknown);
    }
    let has_undone_reversal = payment.undone_reversals().next().is_some();
    if has_undone_reversal || is_reversed_since(payment, entry) {
        return Err(Refusal::PaymentReversed);
    }
    if let Some(refund) = &records.refund
        && refund.settled.is_none()
    {
        check_no_payout(&refund.payout)?;
    }
    if payment.is_disputed() {
        return Err(Refusal::PaymentDisputed);
    }
    if records.refund.as_ref().is_some_and(|refund| refund.settled.is_some()) {
        return Err(Refusal::RefundSettled);
    }
    Ok(())
}

fn check_no_payout(payout: &Payout) -> Result<(), Refusal> {
    if !payout.parts.is_empty() {
        return Err(Refusal::RefundSettled);
    }
    if payout.open_attempt().is_some() {
        return Err(Refusal::AttemptOpen);
    }
    if payout.claim.is_some() {
        return Err(Refusal::RefundClaimed);
    }
    Ok(())
}

/// Undoes the settlement at `entry`, so that its amount is due again.
fn undo_settlement(
    step: Step,
    records: &mut PaidRecords,
    mut refund: Refund,
    entry: Place,
    reason: &CorrectionReason,
) -> Correction {
    let payment = &records.payment;
    let amount = refund.settled_amount();
    let paid_before = refund.paid();

    // The refund joins the end of the list of refunds due, and keeps its age.
    let settled = refund.settled.take();
    refund.due = step.place;
    assert!(refund.paid().plus(amount) == paid_before, "only the settlement is due again");

    // The buyer may have received the money despite the correction. So a clerk must check the
    // refund before it is paid automatically.
    let is_link = settled.is_some_and(|settled| payment.paid_links.contains(&settled.reference));
    let is_automatic = records.totals.payouts.policy.covers(&payment.name.gateway);
    if is_link || is_automatic {
        refund.payout.leave_to_clerk(step.rules);
    }

    records.totals.refunds += 1;
    records.totals.refunded = records.totals.refunded.minus_or_zero(amount);
    records.changes.push(Change::Refund(Box::new(refund)));
    Correction {
        entry,
        undone: Undone::Settlement,
        payment: payment.name.clone(),
        order: payment.order,
        amount,
        reason: reason.clone(),
        stamps_voided: 0,
        voids_order: false,
        loss: Rupiah::ZERO,
        place: step.place,
        at: step.now,
    }
}

/// Counts `amount` of the reversal at `entry` as money that was not owed. It comes out of the held
/// money and the fee, and the rest is lost. The refund stays settled, and no stamp is voided.
fn count_second_transfer(
    step: Step,
    records: &mut PaidRecords,
    amount: Rupiah,
    entry: Place,
    reason: &CorrectionReason,
) -> Correction {
    assert!(amount > Rupiah::ZERO, "a second transfer moves money");
    let before = records.balance();

    let reversal = records.payment.reversals.iter_mut().find(|reversal| reversal.place == entry);
    let reversal = reversal.expect("an assumed duplicate is one of the payment's reversals");
    reversal.refund_part = reversal.refund_part.minus_exact(amount);

    let after = records.balance();
    records.store_payment(before, after);
    Correction {
        entry,
        undone: Undone::SecondTransfer,
        payment: records.payment.name.clone(),
        order: records.payment.order,
        amount,
        reason: reason.clone(),
        stamps_voided: 0,
        voids_order: false,
        loss: amount,
        place: step.place,
        at: step.now,
    }
}

fn undo_payment<V: LedgerView>(
    view: &V,
    step: Step,
    records: &mut PaidRecords,
    reason: &CorrectionReason,
) -> Result<Correction, V::Error> {
    let amount = records.payment.amount;
    let before = records.balance();
    let valid_before = records.valid_value();

    // 1. Void the unused stamps. The used ones are a loss.
    if let Some(order) = &mut records.order
        && !order.is_issued()
    {
        // The order was voided earlier, and step 2 removes the refund of that void. Mark the stamps
        // as revoked, so that a repeated void is refused and does not report that refund.
        order.revoked = Some(Revoked { stamps: order.quantity.get(), at: step.now });
        records.changes.push(Change::Order(order.clone()));
    }
    let revoked = records.revoke(view, step, amount)?;
    let loss = records.valid_value();
    assert!(revoked.value.plus(loss) == valid_before, "a stamp is either voided or lost");

    // 2. Remove the refund.
    let totals = &mut records.totals;
    if let Some(refund) = records.refund.take() {
        assert!(refund.settled.is_none(), "a refund that was paid out is not removed");
        totals.refunds -= 1;
        totals.due_ever = totals.due_ever.minus_or_zero(refund.owed());
        records.changes.push(Change::RefundRemoved(refund.payment));
    }

    // 3. Remove the payment. Only its loss stays in the totals.
    let payment = &records.payment;
    let after = Balance { lost: loss, ..Balance::default() };
    totals.count_balance(before, after);
    totals.received = totals.received.minus_or_zero(amount);
    records.changes.push(Change::PaymentRemoved(payment.name.clone()));

    Ok(Correction {
        entry: payment.recorded,
        undone: Undone::Payment(payment.outcome.clone()),
        payment: payment.name.clone(),
        order: payment.order,
        amount,
        reason: reason.clone(),
        stamps_voided: revoked.stamps,
        voids_order: revoked.voids_order,
        loss,
        place: step.place,
        at: step.now,
    })
}
