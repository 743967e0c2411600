//! `ReversePayment`: records money that went back to the buyer at the gateway.
//!
//! The money first pays the payment's refund, if it has one. The rest voids as many unused stamps
//! as it pays for in full. What then remains comes out of the held money and the fee, and beyond
//! those it is a loss.

use super::paid_records::PaidRecords;
use super::{Step, find_payment, first_unequal};
use crate::decision::{Change, Decision, Outcome, Refusal};
use crate::ledger::LedgerView;
use crate::limits;
use crate::names::{PaymentName, Rupiah, SettlementReference};
use crate::payment::{Balance, Payment, Reversal, ReversalKind, ReversedAmount, ReversedPayment};
use crate::recovery::Recovery;
use crate::refund::key::attempt_of_key;
use crate::refund::payout::{Attempt, AttemptState};
use crate::refund::{Refund, Settlement};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    reference: &SettlementReference,
    kind: ReversalKind,
    stated: ReversedAmount,
) -> Result<Decision, V::Error> {
    match find_payment(view, step, name)? {
        Some(payment) => decide_for(
            view,
            step,
            payment,
            Transfer { reference, kind, is_requested: false },
            stated,
        ),
        None => Ok(Decision::refused(step.place, Refusal::PaymentUnknown)),
    }
}

/// Records money that a gateway paid at the leader's or a portal's request.
pub(super) fn decide_payout<V: LedgerView>(
    view: &V,
    step: Step,
    payment: Payment,
    reference: &SettlementReference,
    stated: ReversedAmount,
) -> Result<Decision, V::Error> {
    decide_for(
        view,
        step,
        payment,
        Transfer { reference, kind: ReversalKind::Refund, is_requested: true },
        stated,
    )
}

#[derive(Clone, Copy)]
struct Transfer<'a> {
    reference: &'a SettlementReference,
    kind: ReversalKind,
    /// It is known to be the result of an attempt.
    is_requested: bool,
}

fn decide_for<V: LedgerView>(
    view: &V,
    step: Step,
    payment: Payment,
    transfer: Transfer<'_>,
    stated: ReversedAmount,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let Transfer { reference, kind, .. } = transfer;
    if payment.failure(reference).is_some() {
        return refused(Refusal::TransferFailed);
    }
    if let Some(decision) = repeated(&payment, step, reference, kind, stated) {
        return Ok(decision);
    }
    let left = payment.amount.minus(payment.reversed_at_gateway());
    let amount = match stated {
        ReversedAmount::Part(amount) => amount,
        ReversedAmount::Total(total) => total.minus(payment.reversed_at_gateway()),
        ReversedAmount::Whole => left,
    };
    if amount == Rupiah::ZERO {
        return refused(Refusal::ReversalTooLarge);
    }
    // A link is paid from the seller's balance, so the payment does not bound it.
    let is_link = payment.paid_links.contains(reference);
    // Each kind has its own bound, because a bank can take back money that was already refunded.
    if amount > payment.amount
        || !is_link && reversed_as(&payment, kind).plus(amount) > payment.amount
    {
        return refused(Refusal::ReversalTooLarge);
    }
    // A full list still takes the reversal that returns the rest of the payment.
    let returns_the_rest = left > Rupiah::ZERO && amount >= left;
    if payment.reversals.len() >= limits::PARTIAL_REVERSALS_MAX && !returns_the_rest && !is_link {
        return refused(Refusal::ReversalsFull);
    }

    let mut records = PaidRecords::of(view, payment)?;
    let reversal = reverse(view, step, &mut records, transfer, amount)?;
    let outcome = outcome(&records.payment, reversal);
    Ok(Decision::done(step.place, outcome, records.into_changes()))
}

/// Takes `amount` back in the order of the module's header, and records the reversal.
fn reverse<V: LedgerView>(
    view: &V,
    step: Step,
    records: &mut PaidRecords,
    transfer: Transfer<'_>,
    amount: Rupiah,
) -> Result<Reversal, V::Error> {
    let Transfer { reference, kind, .. } = transfer;
    assert!(amount > Rupiah::ZERO, "a reversal moves money");
    assert!(amount <= records.payment.amount, "a reversal does not exceed its payment");
    let before = records.balance();

    // 1. Pay the refund.
    let settlement = Settlement { reference: reference.clone(), place: step.place, at: step.now };
    let (refund_part, settles_refund) = pay_refund(records, transfer, amount, settlement);
    assert!(refund_part <= amount, "a refund is paid out of the reversal");
    if let Some(refund) = records.refund.as_ref().filter(|_| settles_refund) {
        records.totals.payouts.waits.count(step.level, refund);
    }

    // 2. Void the stamps that this and the earlier reversals have paid for.
    let withdrawn = before.reversed.plus(amount.minus(refund_part));
    // An order with valid stamps has a refund only for those that an undone reversal voided.
    let refunded = records.refund.as_ref().map_or(Rupiah::ZERO, Refund::total);
    let (stamps_voided, voids_order) = records.revoke(view, step, withdrawn.plus(refunded))?;

    // 3. Charge the rest to the held money and the fee, and then to the loss.
    let after = Balance::with_withdrawn(
        &records.payment,
        withdrawn,
        records.valid_value(),
        records.refund.as_ref(),
    );
    let reversal = Reversal {
        reference: reference.clone(),
        kind,
        amount,
        refund_part,
        settles_refund,
        stamps_voided,
        voids_order,
        loss: after.lost.minus(before.lost),
        place: step.place,
        at: step.now,
    };

    records.payment.reversals.push(reversal.clone());
    records.payment.lost = after.lost;
    records.totals.count_balance(before, after);
    records.totals.reversals += 1;
    records.changes.push(Change::Payment(records.payment.clone()));
    Ok(reversal)
}

/// Returns the sum of the payment's reversals of one kind.
fn reversed_as(payment: &Payment, kind: ReversalKind) -> Rupiah {
    let of_kind = payment.gateway_reversals().filter(|reversal| reversal.kind == kind);
    of_kind.fold(Rupiah::ZERO, |sum, reversal| sum.plus(reversal.amount))
}

/// Answers a request whose reference is known, or whose total an earlier reversal has reached.
fn repeated(
    payment: &Payment,
    step: Step,
    reference: &SettlementReference,
    kind: ReversalKind,
    stated: ReversedAmount,
) -> Option<Decision> {
    let with_totals = || {
        payment.reversals.iter().scan(Rupiah::ZERO, |total, reversal| {
            if !payment.paid_links.contains(&reversal.reference) {
                *total = total.plus(reversal.amount);
            }
            Some((reversal, *total))
        })
    };
    let stated_total = match stated {
        ReversedAmount::Part(_) => None,
        ReversedAmount::Total(total) => Some(total),
        ReversedAmount::Whole => Some(payment.amount),
    };
    let replayed = |reversal: &Reversal| {
        Decision::replayed(reversal.place, outcome(payment, reversal.clone()))
    };
    let Some((known, total)) = with_totals().find(|(reversal, _)| reversal.reference == *reference)
    else {
        // A first chargeback is a new reversal, even if refunds have reached its total.
        let is_first_chargeback = kind == ReversalKind::Chargeback
            && payment.reversals.iter().all(|reversal| reversal.kind != kind);
        let stated_total = stated_total.filter(|_| !is_first_chargeback)?;
        return with_totals()
            .find(|(_, total)| *total >= stated_total)
            .map(|(reversal, _)| replayed(reversal));
    };
    let is_same_amount =
        stated == ReversedAmount::Part(known.amount) || stated_total == Some(total);
    Some(match first_unequal([("kind", known.kind == kind), ("amount_idr", is_same_amount)]) {
        Some(field) => Decision::refused(step.place, Refusal::ReversalReused { field }),
        None => replayed(known),
    })
}

/// Returns the part of `amount` that pays the refund, and whether that settles it.
fn pay_refund(
    records: &mut PaidRecords,
    transfer: Transfer<'_>,
    amount: Rupiah,
    settlement: Settlement,
) -> (Rupiah, bool) {
    let Some(refund) = &mut records.refund else { return (Rupiah::ZERO, false) };
    if refund.settled.is_some() {
        let accounted = records.payment.reversed().minus(records.payment.withdrawn());
        let is_same =
            may_be_settlement(&records.payment, refund, &records.totals.recovery, transfer);
        let unaccounted = if is_same { refund.total().minus(accounted) } else { Rupiah::ZERO };
        return (amount.min(unaccounted), false);
    }
    let part = amount.min(refund.amount);
    let settles = part == refund.amount;
    if settles {
        refund.settle(settlement);
        records.totals.count_settlement(refund);
    } else {
        refund.amount = refund.amount.minus(part);
        refund.returned = refund.returned.plus(part);
        assert!(refund.amount > Rupiah::ZERO, "a refund that stays due has an amount");
        records.totals.refunded = records.totals.refunded.plus(part);
    }
    if refund
        .payout
        .open_attempt()
        .is_some_and(|attempt| attempt.reference.as_ref() == Some(transfer.reference))
    {
        refund.payout.end_attempt(AttemptState::Paid);
    }
    records.changes.push(Change::Refund(refund.clone()));
    (part, settles)
}

/// Whether the transfer may be the payout that settled `refund`. A clerk who refunds at the gateway
/// may settle before its notification arrives, and a recovery records the lost history's attempts
/// as settlements. A chargeback is never that payout, and a link is a transfer of its own.
fn may_be_settlement(
    payment: &Payment,
    refund: &Refund,
    recovery: &Recovery,
    transfer: Transfer<'_>,
) -> bool {
    let Some(settled) = refund.settled.as_ref().filter(|_| transfer.kind == ReversalKind::Refund)
    else {
        return false;
    };
    let is_link = |reference: &SettlementReference| payment.paid_links.contains(reference);
    if is_link(transfer.reference)
        || refund.payouts_by_hand(payment).iter().any(|it| is_link(&it.settlement.reference))
    {
        return false;
    }
    let is_in_recovery = recovery.has_begun()
        && settled.place.log_index > recovery.began_at_index
        && (recovery.open.is_some() || settled.at <= recovery.finished_at);
    let is_of_attempt = |attempt: &Attempt| {
        let is_named = attempt.reference.as_ref() == Some(transfer.reference);
        is_named
            || attempt.state == AttemptState::Abandoned
            || attempt_of_key(&payment.name, transfer.reference.as_str()).is_some()
    };
    let is_requested =
        transfer.is_requested || refund.payout.attempt.as_ref().is_some_and(is_of_attempt);
    settled.reference == *transfer.reference || is_in_recovery || !is_requested
}

fn outcome(payment: &Payment, reversal: Reversal) -> Outcome {
    Outcome::PaymentReversed(Box::new(ReversedPayment {
        payment: payment.name.clone(),
        order: payment.order,
        reversal,
    }))
}
