//! The money of a failed transfer: the rule that decides what the buyer is owed afterwards.
//!
//! 1. The part of the refund that the transfer had paid is unpaid again.
//! 2. Stamps that it voided stay void, so their value is added to the refund.
//! 3. Money that other reversals gave the buyer beyond the entitlement counts as paid refund.
//!
//! The rest of the refund is due. If the transfer had caused a loss, or had reduced the held money
//! or the fee, the seller gets that money back.
//!
//! For example, a buyer voids an order of Rp20,000, and a clerk pays the refund of Rp15,000. The
//! buyer's bank then charges back Rp20,000, and the clerk's transfer bounces. Step 1 leaves
//! Rp15,000 unpaid, step 2 adds nothing, and step 3 pays it from the chargeback. Nothing is due.

use crate::commands::Step;
use crate::commands::paid_records::PaidRecords;
use crate::ledger::LedgerView;
use crate::names::{Place, Rupiah, SettlementReference};
use crate::order::OrderState;
use crate::payment::{Payment, Reversal};
use crate::policy::{Policy, PolicyTerms};
use crate::refund::failure::FailedTransfer;
use crate::refund::payout::PaidPart;
use crate::refund::{Refund, RefundReason, Settlement};
use crate::totals::Totals;

/// Removes the transfer with this reference, and revises the refund. Unless the failure
/// `is_verifiable` at a gateway, a clerk must check the refund before it is paid again.
pub(super) fn undo<V: LedgerView>(
    view: &V,
    step: Step,
    records: &mut PaidRecords,
    reference: &SettlementReference,
    is_verifiable: bool,
) -> Result<FailedTransfer, V::Error> {
    let total_before = records.refund_total();
    let due_before = records.refund_due();
    let paid_before = total_before.minus_exact(due_before);
    let entitlement = entitlement(view, records)?;
    let mut by_hand = records.payouts_by_hand();
    let Some(transfer) = remove_transfer(&mut records.payment, &mut by_hand, reference) else {
        return Ok(step.unrecorded_failure(reference));
    };

    // 1. Take back what the transfer had paid of the refund.
    let still_paid = still_paid(&records.payment, &by_hand, paid_before, &transfer);
    // Undoing a reversal can also undo a settlement that counted as the same payout (see
    // `still_paid`). That settlement may really have been a separate bank transfer, so a clerk must
    // check the refund.
    let loses_settlement = sum(&by_hand) > still_paid;
    let by_hand = trim_settlements(step, &mut records.payment, by_hand, still_paid);

    // 2. Add the value of the void stamps to the refund, up to what the transfer had withdrawn.
    let granted = total_before.plus(records.payment.withdrawn());
    let shortfall = entitlement.minus_or_zero(granted);
    let newly_owed = shortfall.min(transfer.withdrawn);
    let total = total_before.plus(newly_owed);

    // 3. Pay the refund from what the other reversals took beyond the entitlement.
    let excess = granted.minus_or_zero(entitlement);
    let unpaid = total.minus_or_zero(still_paid);
    let covered = pay_from_reversals(&mut records.payment, excess.min(unpaid));
    let paid = still_paid.plus(covered);
    let due = unpaid.minus_exact(covered);

    // More than the total is paid only if the stored records contradict each other. That must not
    // cause a panic, so the assertion is skipped then.
    if still_paid <= total {
        assert!(paid.plus(due) == total, "all of a refund is either paid or due");
    }
    assert!(newly_owed <= transfer.amount, "a refund grows only by money that came back");

    let was_payout = transfer.refund_part > Rupiah::ZERO;
    if was_payout || due > due_before {
        let mut refund = refund_to_revise(step, records);
        if due == Rupiah::ZERO {
            settle_by_last_reversal(&mut refund, &records.payment, by_hand);
        } else {
            refund.reopen(due, paid, by_hand, step.place);
            refund.payout.has_bounced |= was_payout;
            refund.payout.fail_transfer(step.rules, reference);
            if loses_settlement || !is_verifiable {
                refund.payout.leave_to_clerk(step.rules);
            }
        }
        records.replace_refund(refund);
    }
    Ok(FailedTransfer {
        reference: reference.clone(),
        reversal: transfer.reversal,
        amount: transfer.amount,
        made_due: due.minus_or_zero(due_before),
        newly_owed,
        place: step.place,
        at: step.now,
    })
}

/// A transfer as it was recorded: as a reversal, as a settlement, or as both.
struct Transfer {
    reversal: Option<Reversal>,
    amount: Rupiah,
    /// The amount that it paid of the refund.
    refund_part: Rupiah,
    /// The amount that its reversal took besides the refund.
    withdrawn: Rupiah,
}

fn remove_transfer(
    payment: &mut Payment,
    by_hand: &mut Vec<PaidPart>,
    reference: &SettlementReference,
) -> Option<Transfer> {
    let settlement = remove_first(by_hand, |part| part.settlement.reference == *reference);
    let reversal = remove_first(&mut payment.reversals, |known| known.reference == *reference);
    if settlement.is_none() && reversal.is_none() {
        return None;
    }
    let settled = settlement.map_or(Rupiah::ZERO, |part| part.amount);
    let reversed = reversal.as_ref().map_or(Rupiah::ZERO, |reversal| reversal.amount);
    let refunded = reversal.as_ref().map_or(Rupiah::ZERO, |reversal| reversal.refund_part);
    // Both records describe the same money, so their amounts are not added.
    Some(Transfer {
        reversal,
        amount: reversed.max(settled),
        refund_part: refunded.max(settled),
        withdrawn: reversed.minus_exact(refunded),
    })
}

fn remove_first<T>(items: &mut Vec<T>, is_wanted: impl Fn(&T) -> bool) -> Option<T> {
    let index = items.iter().position(is_wanted)?;
    Some(items.remove(index))
}

/// Returns what is paid of the refund without the `failed` transfer.
///
/// A settlement and a later reversal count as two records of one payout. If the settlement fails,
/// the reversal still pays the refund. If the reversal fails, the settlement is undone too.
fn still_paid(
    payment: &Payment,
    by_hand: &[PaidPart],
    paid_before: Rupiah,
    failed: &Transfer,
) -> Rupiah {
    let remainder = paid_before.minus_or_zero(failed.refund_part);
    let at_least = payment.refund_parts();
    let at_most = at_least.plus(sum(by_hand));
    remainder.clamp(at_least, at_most)
}

/// Reduces the settlements, last first, to a sum of at most `paid`, and returns those that remain.
/// A settlement that is reduced to zero is remembered as failed, unless it is also a reversal.
fn trim_settlements(
    step: Step,
    payment: &mut Payment,
    by_hand: Vec<PaidPart>,
    paid: Rupiah,
) -> Vec<PaidPart> {
    let mut kept = Vec::new();
    let mut left = paid;
    for PaidPart { settlement, amount } in by_hand {
        let amount = amount.min(left);
        left = left.minus_exact(amount);
        if amount > Rupiah::ZERO {
            kept.push(PaidPart { settlement, amount });
        } else if !payment.has_reversal(&settlement.reference) {
            payment.failures.push(step.unrecorded_failure(&settlement.reference));
        }
    }
    assert!(sum(&kept) <= paid, "the settlements are a part of what is paid");
    kept
}

fn sum(parts: &[PaidPart]) -> Rupiah {
    parts.iter().map(|part| part.amount).sum()
}

/// Reclassifies up to `wanted` of the money that reversals withdrew as paid refund, starting with
/// the last reversal. Returns the amount that was reclassified.
fn pay_from_reversals(payment: &mut Payment, wanted: Rupiah) -> Rupiah {
    let parts_before = payment.refund_parts();
    let mut left = wanted;
    for reversal in payment.reversals.iter_mut().rev() {
        let withdrawn = reversal.amount.minus_exact(reversal.refund_part);
        let part = withdrawn.min(left);
        reversal.refund_part = reversal.refund_part.plus(part);
        left = left.minus_exact(part);
    }
    let found = wanted.minus_exact(left);
    assert!(payment.refund_parts() == parts_before.plus(found), "the reversals pay what is found");
    found
}

/// Returns the payment's refund, or an empty one if it has none.
fn refund_to_revise(step: Step, records: &PaidRecords) -> Refund {
    if let Some(refund) = &records.refund {
        return refund.clone();
    }
    Refund::new(&records.payment, RefundReason::ReversalUndone, Rupiah::ZERO, step.place, step.now)
}

/// Makes the last reversal that paid a part of the refund the refund's settlement, in place of the
/// failed transfer.
fn settle_by_last_reversal(refund: &mut Refund, payment: &Payment, by_hand: Vec<PaidPart>) {
    let last = payment.reversals.iter().rfind(|reversal| reversal.refund_part > Rupiah::ZERO);
    let Some(last) = last else { return };
    let reference = last.reference.clone();
    refund.settled = Some(Settlement { reference, place: last.place, at: last.at });
    refund.payout.parts = by_hand;
    refund.payout.revisions += 1;
}

/// Maximum amount that the buyer should get back in all, given what became of the stamps.
fn entitlement<V: LedgerView>(view: &V, records: &PaidRecords) -> Result<Rupiah, V::Error> {
    let whole_payment = records.payment.amount;
    let Some(order) = &records.order else { return Ok(whole_payment) };
    let revoked_value = order.value_of(order.revoked_stamps());
    let OrderState::Voided { place, .. } = order.state else { return Ok(revoked_value) };
    if revoked_value == order.amount {
        return Ok(whole_payment);
    }
    let reason = records.refund.as_ref().map(|refund| refund.reason);
    if reason == Some(RefundReason::SellerFault) {
        return Ok(whole_payment);
    }
    let policy = policy_at(view, &records.totals, place)?;
    let share_of_void = policy.refund_of(order.amount);
    Ok(share_of_void.max(revoked_value))
}

/// Returns the policy that was in force at `place`.
fn policy_at<V: LedgerView>(
    view: &V,
    totals: &Totals,
    place: Place,
) -> Result<PolicyTerms, V::Error> {
    for version in (1..=totals.policy_version).rev() {
        if let Some(policy) = view.get::<Policy>(&version)?
            && policy.set < place
        {
            return Ok(policy.terms);
        }
    }
    Ok(PolicyTerms::INITIAL)
}
