//! `ReversePayment`: records money that went back to the buyer at the gateway.
//!
//! The money first pays the payment's refund, if it has one. The rest voids as many unused stamps
//! as it pays for in full. What then remains comes out of the held money and the fee, and beyond
//! those it is a loss.

use super::paid_records::PaidRecords;
use super::{Step, find_payment, first_unequal};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::limits;
use crate::names::{PaymentName, Rupiah, SettlementReference};
use crate::payment::{
    Balance, Correction, Payment, Reversal, ReversalKind, ReversedAmount, ReversedPayment, Undone,
};
use crate::recovery::Recovery;
use crate::refund::Settlement;
use crate::refund::key::attempt_of_key;
use crate::refund::payout::AttemptState;

/// A transfer to the buyer, as it is reported.
#[derive(Clone, Copy)]
struct Transfer<'a> {
    reference: &'a SettlementReference,
    kind: ReversalKind,
    stated: ReversedAmount,
    /// The transfer is known to come from an attempt by the leader or a portal.
    is_requested: bool,
}

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    reference: &SettlementReference,
    kind: ReversalKind,
    stated: ReversedAmount,
) -> Result<Decision, V::Error> {
    let Some(payment) = find_payment(view, step, name)? else {
        return Ok(Decision::refused(step.place, Refusal::PaymentUnknown));
    };
    let transfer = Transfer { reference, kind, stated, is_requested: false };
    decide_transfer(view, step, payment, transfer)
}

/// Records money that a gateway paid at the leader's or a portal's request.
pub(super) fn decide_payout<V: LedgerView>(
    view: &V,
    step: Step,
    payment: Payment,
    reference: &SettlementReference,
    stated: ReversedAmount,
) -> Result<Decision, V::Error> {
    let transfer = Transfer { reference, kind: ReversalKind::Refund, stated, is_requested: true };
    decide_transfer(view, step, payment, transfer)
}

fn decide_transfer<V: LedgerView>(
    view: &V,
    step: Step,
    payment: Payment,
    transfer: Transfer<'_>,
) -> Result<Decision, V::Error> {
    if payment.failure(transfer.reference).is_some() {
        return Ok(Decision::refused(step.place, Refusal::TransferFailed));
    }
    match repeated_reference(&payment, transfer) {
        Ok(Some(known)) => return replay(view, step, &payment, known),
        Ok(None) => {}
        Err(refusal) => return Ok(Decision::refused(step.place, refusal)),
    }
    if let Some(known) = repeated_total(&payment, transfer) {
        return replay(view, step, &payment, known);
    }
    let amount = match checked_amount(&payment, transfer) {
        Ok(amount) => amount,
        Err(refusal) => return Ok(Decision::refused(step.place, refusal)),
    };

    let mut records = PaidRecords::load(view, payment)?;
    let reversal = reverse(view, step, &mut records, transfer, amount)?;
    let outcome = outcome(&records.payment, reversal);
    Ok(Decision::done(step.place, outcome, records.into_changes()))
}

/// Returns the amount of a new transfer. Refuses it if the payment's reversals would then be too
/// large or too many.
fn checked_amount(payment: &Payment, transfer: Transfer<'_>) -> Result<Rupiah, Refusal> {
    let reversed = payment.reversed_at_gateway();
    let left = payment.amount.minus_or_zero(reversed);
    let amount = match transfer.stated {
        ReversedAmount::Part(amount) => amount,
        ReversedAmount::Total(total) => total.minus_or_zero(reversed),
        ReversedAmount::Whole => left,
    };
    if amount == Rupiah::ZERO || amount > payment.amount {
        return Err(Refusal::ReversalTooLarge);
    }
    // A payout link is paid from the seller's balance, not from the payment. So the limits below do
    // not apply to it.
    if payment.paid_links.contains(transfer.reference) {
        return Ok(amount);
    }
    // Refunds and chargebacks may each add up to the whole payment, because a bank can charge back
    // money that was already refunded.
    let same_kind = payment.gateway_reversals().filter(|reversal| reversal.kind == transfer.kind);
    let reversed_of_kind: Rupiah = same_kind.map(|reversal| reversal.amount).sum();
    if reversed_of_kind.plus(amount) > payment.amount {
        return Err(Refusal::ReversalTooLarge);
    }
    // Even if the list of reversals is full, accept a reversal that returns the rest of the
    // payment.
    let is_full = payment.reversals.len() >= limits::PARTIAL_REVERSALS_MAX;
    let returns_the_rest = left > Rupiah::ZERO && amount >= left;
    if is_full && !returns_the_rest {
        return Err(Refusal::ReversalsFull);
    }
    Ok(amount)
}

/// Takes `amount` back in the three steps that the module's header describes, and records the
/// reversal.
fn reverse<V: LedgerView>(
    view: &V,
    step: Step,
    records: &mut PaidRecords,
    transfer: Transfer<'_>,
    amount: Rupiah,
) -> Result<Reversal, V::Error> {
    assert!(amount > Rupiah::ZERO, "a reversal moves money");
    assert!(amount <= records.payment.amount, "a reversal does not exceed its payment");
    let before = records.balance();
    let valid_before = records.valid_value();
    let refund_total = records.refund_total();

    // 1. Pay the refund.
    let refund_part = amount.min(payable(records, transfer));
    let settles_refund = pay_refund(step, records, transfer.reference, refund_part);
    let rest = amount.minus_exact(refund_part);

    // 2. Void the stamps that this and the earlier reversals have paid for. The refund counts too:
    //    if an order still has valid stamps, its refund can only be for stamps that an undone
    //    reversal voided.
    let withdrawn = before.reversed.plus(rest);
    let revoked = records.revoke(view, step, withdrawn.plus(refund_total))?;
    let valid = records.valid_value();

    // 3. Charge what remains to the held money and the fee, and then to the loss.
    let refund = records.refund.as_ref();
    let after = Balance::with_withdrawn(&records.payment, withdrawn, valid, refund);
    let loss = after.lost.minus_or_zero(before.lost);

    assert!(refund_part.plus(rest) == amount, "a reversal pays the refund or is withdrawn");
    assert!(records.refund_total() == refund_total, "a reversal makes nothing due");
    assert!(valid.plus(revoked.value) == valid_before, "a stamp stays valid or is voided");
    assert!(loss <= rest, "only money that was not owed is lost");

    let reversal = Reversal {
        reference: transfer.reference.clone(),
        kind: transfer.kind,
        amount,
        refund_part,
        settles_refund,
        stamps_voided: revoked.stamps,
        voids_order: revoked.voids_order,
        loss,
        place: step.place,
        at: step.now,
    };
    records.payment.reversals.push(reversal.clone());
    records.totals.reversals += 1;
    records.store_payment(before, after);
    Ok(reversal)
}

/// Returns the maximum amount that the transfer can count as paid refund.
fn payable(records: &PaidRecords, transfer: Transfer<'_>) -> Rupiah {
    let Some(refund) = &records.refund else { return Rupiah::ZERO };
    let Some(settled) = &refund.settled else { return refund.owed() };
    if !may_be_settlement(records, settled, transfer) {
        return Rupiah::ZERO;
    }
    refund.total().minus_or_zero(records.payment.refund_parts())
}

/// Pays `part` of the refund if it is due. Returns whether that settles it.
fn pay_refund(
    step: Step,
    records: &mut PaidRecords,
    reference: &SettlementReference,
    part: Rupiah,
) -> bool {
    let Some(refund) = &mut records.refund else { return false };
    if refund.settled.is_some() {
        return false;
    }
    let settles = part == refund.owed();
    if settles {
        refund.settle(step.settlement(reference));
        records.totals.count_settlement(refund);
        records.totals.payouts.waits.count(step.rules, refund);
    } else {
        refund.pay_part(part);
        records.totals.refunded = records.totals.refunded.plus(part);
    }
    if refund.payout.awaits(reference) {
        refund.payout.end_attempt(AttemptState::Paid);
    }
    records.changes.push(Change::Refund(Box::new(refund.clone())));
    settles
}

/// Whether the transfer may be the same payout as the one that `settled` the refund.
fn may_be_settlement(records: &PaidRecords, settled: &Settlement, transfer: Transfer<'_>) -> bool {
    if transfer.kind == ReversalKind::Chargeback {
        return false;
    }
    // A payout link is always a separate transfer, so it never repeats another payout.
    let links = &records.payment.paid_links;
    if links.contains(transfer.reference) {
        return false;
    }
    if records.payouts_by_hand().iter().any(|part| links.contains(&part.settlement.reference)) {
        return false;
    }
    if settled.reference == *transfer.reference {
        return true;
    }
    // A recovery records the attempts of the lost history as settlements, so this transfer may be
    // such an attempt.
    if is_in_recovery(settled, &records.totals.recovery) {
        return true;
    }
    // A clerk who refunds at the gateway may settle before the notification arrives. This is a
    // guess, which `Refund::assumed_duplicates` shows and `CorrectEntry` undoes.
    !transfer.is_requested && !may_be_attempt(records, transfer.reference)
}

fn is_in_recovery(settled: &Settlement, recovery: &Recovery) -> bool {
    let is_after_begin = recovery.has_begun() && settled.place.log_index > recovery.began_at_index;
    let is_before_finish = recovery.open.is_some() || settled.at <= recovery.finished_at;
    is_after_begin && is_before_finish
}

/// Whether an attempt may have started the transfer with this reference.
fn may_be_attempt(records: &PaidRecords, reference: &SettlementReference) -> bool {
    let Some(refund) = &records.refund else { return false };
    let Some(attempt) = &refund.payout.attempt else { return false };
    let is_key = attempt_of_key(&records.payment.name, reference.as_str()).is_some();
    is_key || attempt.has_reference(reference) || attempt.state == AttemptState::Abandoned
}

/// Returns the reversal with the request's reference, or a refusal if the request differs from it.
fn repeated_reference<'a>(
    payment: &'a Payment,
    transfer: Transfer<'_>,
) -> Result<Option<&'a Reversal>, Refusal> {
    let mut reversals = with_running_totals(payment);
    let found = reversals.find(|(known, _)| known.reference == *transfer.reference);
    let Some((known, total)) = found else { return Ok(None) };

    let is_same_kind = transfer.kind == known.kind;
    let is_same_amount = match transfer.stated {
        ReversedAmount::Part(amount) => amount == known.amount,
        ReversedAmount::Total(stated) => stated == total,
        ReversedAmount::Whole => payment.amount == total,
    };
    if let Some(field) = first_unequal([("kind", is_same_kind), ("amount_idr", is_same_amount)]) {
        return Err(Refusal::ReversalReused { field });
    }
    Ok(Some(known))
}

/// Returns the earlier reversal that reached the running total which the request states.
fn repeated_total<'a>(payment: &'a Payment, transfer: Transfer<'_>) -> Option<&'a Reversal> {
    let stated = match transfer.stated {
        ReversedAmount::Part(_) => return None,
        ReversedAmount::Total(total) => total,
        ReversedAmount::Whole => payment.amount,
    };
    // The payment's first chargeback is never a repeat, even if earlier refunds already add up to
    // the stated total.
    let is_first_of_kind = payment.reversals.iter().all(|known| known.kind != transfer.kind);
    if transfer.kind == ReversalKind::Chargeback && is_first_of_kind {
        return None;
    }
    let (known, _) = with_running_totals(payment).find(|(_, total)| *total >= stated)?;
    Some(known)
}

/// Answers a repeat of the reversal `known`.
///
/// Booking a second transfer lowers the stored `refund_part` by the correction's amount, so the
/// reply adds that back. A failed transfer may raise it, and leaves no record of the first value.
fn replay<V: LedgerView>(
    view: &V,
    step: Step,
    payment: &Payment,
    known: &Reversal,
) -> Result<Decision, V::Error> {
    let mut reversal = known.clone();
    if step.rules.repeats_reversal_as_first_reported()
        && payment.failures.is_empty()
        && let Some(correction) = view.get::<Correction>(&known.place)?
        && correction.undone == Undone::SecondTransfer
    {
        reversal.refund_part = reversal.refund_part.plus(correction.amount);
    }

    Ok(Decision::replayed(known.place, outcome(payment, reversal)))
}

/// Returns each reversal with the total that the payment's gateway showed after it.
fn with_running_totals(payment: &Payment) -> impl Iterator<Item = (&Reversal, Rupiah)> {
    let mut total = Rupiah::ZERO;
    payment.reversals.iter().map(move |reversal| {
        if !payment.paid_links.contains(&reversal.reference) {
            total = total.plus(reversal.amount);
        }
        (reversal, total)
    })
}

fn outcome(payment: &Payment, reversal: Reversal) -> Outcome {
    Outcome::PaymentReversed(Box::new(ReversedPayment {
        payment: payment.name.clone(),
        order: payment.order,
        reversal,
    }))
}
