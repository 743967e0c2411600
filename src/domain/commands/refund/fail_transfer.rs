//! `FailTransfer` and `OpenDispute`: money that was, or may be, taken for the buyer stays with the
//! seller after all.
//!
//! What the transfer had paid of a refund is due again. Stamps that it voided stay void, so their
//! value falls due too. What it had turned into a loss, or taken from the held money or the fee, is
//! the seller's again. A reference that names no transfer is only remembered.

use super::done;
use crate::caller::{Caller, Role};
use crate::commands::Step;
use crate::commands::paid_records::PaidRecords;
use crate::decision::{Change, Decision, Outcome, Refusal};
use crate::ledger::LedgerView;
use crate::limits;
use crate::names::{Rupiah, SettlementReference};
use crate::order::OrderState;
use crate::payment::Payment;
use crate::policy::PolicyTerms;
use crate::refund::command::RefundOutcome;
use crate::refund::failure::{FailedTransfer, FailedTransferOf};
use crate::refund::key::attempt_of_key;
use crate::refund::obstacle::Obstacle;
use crate::refund::payout::PaidPart;
use crate::refund::{Refund, RefundReason, Settlement};

pub(super) fn open_dispute(
    step: Step,
    mut payment: Payment,
    reference: &SettlementReference,
) -> Decision {
    // The notification of its end may have come first.
    if payment.disputes.contains(reference)
        || payment.has_reversal(reference)
        || payment.failure(reference).is_some()
    {
        return Decision::replayed(step.place, done());
    }
    if payment.disputes.len() >= limits::DISPUTES_MAX {
        return Decision::refused(step.place, Refusal::TransfersFull);
    }
    payment.disputes.push(reference.clone());
    Decision::done(step.place, done(), vec![Change::Payment(payment)])
}

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    mut records: PaidRecords,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    if let Some(known) = records.payment.failure(reference) {
        return Ok(Decision::replayed(known.place, outcome(&records.payment, known.clone())));
    }
    let payment = &records.payment;
    let refund = records.refund.as_ref();
    let is_settlement = refund.is_some_and(|it| {
        it.payouts_by_hand(payment).iter().any(|it| it.settlement.reference == *reference)
    });
    let is_recorded = is_settlement || payment.has_reversal(reference);
    // Only the gateway can say how an attempt ended.
    let is_open = refund
        .and_then(|it| it.payout.open_attempt())
        .is_some_and(|it| it.reference.as_ref() == Some(reference));
    let is_of_attempt = is_open || attempt_of_key(&payment.name, reference.as_str()).is_some();
    if !is_recorded && is_of_attempt && caller.is_some_and(|caller| caller.role != Role::Gateway) {
        return Ok(Decision::refused(step.place, Refusal::AttemptOpen));
    }
    let is_known = is_recorded || payment.disputes.contains(reference);
    if payment.failures.len()
        >= if is_known { limits::FAILED_TRANSFERS_MAX } else { limits::UNRECORDED_FAILURES_MAX }
    {
        return Ok(Decision::refused(step.place, Refusal::TransfersFull));
    }
    // The leader can check a reversal at the gateway, and a node has checked a link that it
    // reports. Nothing confirms that any other payout came back, so it is not paid again
    // automatically.
    let is_confirmed_link = caller.is_none() && payment.paid_links.contains(reference);
    let needs_clerk =
        (is_settlement || payment.paid_links.contains(reference)) && !is_confirmed_link;
    let before = records.balance();
    let failure = undo(view, step, &mut records, reference, needs_clerk)?;
    let after = records.balance();
    records.payment.lost = after.lost;
    records.totals.count_balance(before, after);
    records.payment.failures.push(failure.clone());
    records.changes.push(Change::Payment(records.payment.clone()));
    Ok(Decision::done(step.place, outcome(&records.payment, failure), records.into_changes()))
}

fn outcome(payment: &Payment, failure: FailedTransfer) -> Outcome {
    RefundOutcome::TransferFailed(FailedTransferOf {
        payment: payment.name.clone(),
        order: payment.order,
        failure,
    })
    .into()
}

/// Removes the reversal and the settlement that have this reference, and works out what is due.
fn undo<V: LedgerView>(
    view: &V,
    step: Step,
    records: &mut PaidRecords,
    reference: &SettlementReference,
    needs_clerk: bool,
) -> Result<FailedTransfer, V::Error> {
    let old = records.refund.clone();
    let mut by_hand =
        old.as_ref().map_or_else(Vec::new, |refund| refund.payouts_by_hand(&records.payment));
    let settlement = take(&mut by_hand, |part| part.settlement.reference == *reference);
    let reversal =
        take(&mut records.payment.reversals, |reversal| reversal.reference == *reference);
    let unrecorded = FailedTransfer::unrecorded(reference.clone(), step.place, step.now);
    let Some(amount) =
        reversal.as_ref().map(|it| it.amount).max(settlement.as_ref().map(|it| it.amount))
    else {
        return Ok(unrecorded);
    };

    // 1. What is still paid. A reversal that follows a settlement counts as that same payout, so
    // it keeps the refund paid if the settlement fails, and takes the settlement with it otherwise.
    let (total, due_before) =
        old.as_ref().map_or((Rupiah::ZERO, Rupiah::ZERO), |refund| (refund.total(), refund.owed()));
    let refund_part = reversal.as_ref().map_or(Rupiah::ZERO, |it| it.refund_part);
    let gone = refund_part.max(settlement.map_or(Rupiah::ZERO, |it| it.amount));
    let by_reversals = records.payment.reversed().minus(records.payment.withdrawn());
    let in_hand = by_hand.iter().fold(Rupiah::ZERO, |sum, part| sum.plus(part.amount));
    let paid = total.minus(due_before).minus(gone).clamp(by_reversals, by_reversals.plus(in_hand));
    // A settlement that goes with it may have been a bank transfer, which the buyer still has.
    let needs_clerk = needs_clerk || in_hand > paid;
    let mut dropped = trim(&mut by_hand, paid);
    dropped.retain(|reference| !records.payment.has_reversal(reference));
    records
        .payment
        .failures
        .extend(dropped.into_iter().map(|it| FailedTransfer::unrecorded(it, step.place, step.now)));

    // 2. What is owed for void stamps, as far as the money that came back pays for it.
    let entitled = entitlement(view, records)?;
    let withdrawn = records.payment.withdrawn();
    let came_back = reversal.as_ref().map_or(Rupiah::ZERO, |it| it.amount.minus(it.refund_part));
    let newly_owed = entitled.minus(withdrawn).minus(total).min(came_back);

    // 3. Money that other reversals took beyond the entitlement pays the refund first.
    let unpaid = total.plus(newly_owed).minus(paid);
    let covered =
        pay_from_reversals(&mut records.payment, withdrawn.plus(total).minus(entitled).min(unpaid));
    let due = unpaid.minus(covered);

    let is_payout = gone > Rupiah::ZERO;
    if is_payout || due > due_before {
        let mut refund = old.unwrap_or_else(|| {
            Refund::new(&records.payment, RefundReason::ReversalUndone, due, step.place, step.now)
        });
        if due > Rupiah::ZERO {
            refund.reopen(due, paid.plus(covered), by_hand, step.place);
            refund.payout.note_bounce(reference, is_payout);
            refund.payout.obstacle =
                needs_clerk.then_some(Obstacle::PayoutBounced).or(refund.payout.obstacle);
        } else if let Some(last) =
            records.payment.reversals.iter().rfind(|it| it.refund_part > Rupiah::ZERO)
        {
            refund.settled = Some(Settlement {
                reference: last.reference.clone(),
                place: last.place,
                at: last.at,
            });
            (refund.payout.parts, refund.payout.revisions) = (by_hand, refund.payout.revisions + 1);
        }
        records.replace_refund(refund);
    }
    Ok(FailedTransfer {
        reversal,
        amount,
        made_due: due.minus(due_before),
        newly_owed,
        ..unrecorded
    })
}

fn take<T>(items: &mut Vec<T>, is_it: impl Fn(&T) -> bool) -> Option<T> {
    items.iter().position(is_it).map(|index| items.remove(index))
}

/// Reduces the payouts, last first, to a sum of at most `paid`. Returns those that are gone.
fn trim(parts: &mut Vec<PaidPart>, paid: Rupiah) -> Vec<SettlementReference> {
    let mut left = paid;
    for part in parts.iter_mut() {
        part.amount = part.amount.min(left);
        left = left.minus(part.amount);
    }
    parts
        .extract_if(.., |part| part.amount == Rupiah::ZERO)
        .map(|part| part.settlement.reference)
        .collect()
}

/// Counts up to `amount` of what the reversals withdrew as paid refund. Returns how much it found.
fn pay_from_reversals(payment: &mut Payment, amount: Rupiah) -> Rupiah {
    let mut left = amount;
    for reversal in payment.reversals.iter_mut().rev() {
        let part = left.min(reversal.amount.minus(reversal.refund_part));
        reversal.refund_part = reversal.refund_part.plus(part);
        left = left.minus(part);
    }
    amount.minus(left)
}

/// The most that the buyer should get back in all, given what became of the stamps.
fn entitlement<V: LedgerView>(view: &V, records: &PaidRecords) -> Result<Rupiah, V::Error> {
    let whole = records.payment.amount;
    let Some(order) = &records.order else { return Ok(whole) };
    let revoked = order.value_of(order.revoked_stamps());
    let OrderState::Voided { place, .. } = order.state else { return Ok(revoked) };
    if revoked == order.amount
        || records.refund.as_ref().is_some_and(|refund| refund.reason == RefundReason::SellerFault)
    {
        return Ok(whole);
    }
    let mut versions = (1..=records.totals.policy_version).rev();
    let at_void = versions.find_map(|version| {
        view.policy(version).map(|it| it.filter(|it| it.set < place)).transpose()
    });
    Ok(at_void
        .transpose()?
        .map_or(PolicyTerms::INITIAL, |policy| policy.terms)
        .refund_of(order.amount)
        .max(revoked))
}
