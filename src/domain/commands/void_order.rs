//! `VoidOrder`: returns a whole issued order, before any of its stamps is used. The serial numbers
//! are void permanently.
//!
//! A buyer's void must be within the policy's window. The policy's share of the price becomes a
//! refund due, and the rest is held. A void for the seller's fault has no window, and refunds the
//! whole payment with its fee. Money that the gateway has already returned is deducted.
//!
//! A void that was refused as unpaid may have another copy waiting in a frozen node. So the order
//! remembers the refusal, and from then on a void must name the payment, which that copy cannot.
//!
//! After a restore, no buyer can void until the portals have had time to put the lost stampings
//! back. That holds for new orders too, because a lost order that was sold again looks like a new
//! order.

use stampede_base::planted::RestoreBug;

use super::{Step, policy_in_force, series_of_order};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::{OrderId, PaymentName, Place, Rupiah};
use crate::order::{Issue, Order, OrderState};
use crate::payment::{Balance, Payment, PaymentOutcome};
use crate::policy::PolicyTerms;
use crate::refund::{Refund, RefundReason};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    id: OrderId,
    paid_by: Option<&PaymentName>,
    reason: RefundReason,
) -> Result<Decision, V::Error> {
    assert!(
        matches!(reason, RefundReason::Void | RefundReason::SellerFault),
        "an order is voided by its buyer or its seller"
    );
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let Some(order) = view.get::<Order>(&id)? else { return refused(Refusal::OrderUnknown) };
    let issue = match &order.state {
        OrderState::Issued { issue, .. } => issue.clone(),
        OrderState::Voided { .. } if order.revoked_stamps() == order.quantity.get() => {
            return refused(Refusal::OrderVoided);
        }
        OrderState::Voided { issue, place, .. } => {
            return repeated(view, step, &issue.paid_by, *place, reason);
        }
        OrderState::Cancelled { .. } => return refused(Refusal::OrderNotIssued),
        OrderState::AwaitingPayment | OrderState::Expired { .. } => {
            let mut decision = Decision::refused(step.place, Refusal::OrderNotIssued);
            if step.rules.remembers_refused_voids() && !order.is_void_refused {
                decision.changes.push(Change::Order(Order { is_void_refused: true, ..order }));
            }
            return Ok(decision);
        }
    };
    if order.stamped() > 0 {
        return refused(Refusal::OrderStamped);
    }
    let totals = view.totals()?;
    let policy = policy_in_force(view, &totals)?;
    let recovery = &totals.recovery;
    if reason == RefundReason::Void {
        if recovery.open.is_some() && !RestoreBug::VoidUnconfirmedStamps.is_active() {
            return refused(Refusal::RecoveryOpen);
        }
        let window_start = recovery.void_window_start(issue.at);
        if !policy.allows_void(window_start, step.now) {
            return refused(Refusal::VoidWindowClosed);
        }
    }
    if paid_by.map_or(order.is_void_refused, |named| *named != issue.paid_by) {
        return refused(Refusal::PaymentNotNamed);
    }
    void(view, step, order, issue, reason, policy)
}

/// Answers a request for an order that was voided at `original`.
fn repeated<V: LedgerView>(
    view: &V,
    step: Step,
    paid_by: &PaymentName,
    original: Place,
    reason: RefundReason,
) -> Result<Decision, V::Error> {
    let refund = view.get::<Refund>(paid_by)?;
    let refund = refund.filter(|refund| refund.reason != RefundReason::ReversalUndone);
    // Without a refund, the void was the buyer's: a void for the seller's fault always owes money.
    let original_reason = refund.as_ref().map_or(RefundReason::Void, |refund| refund.reason);
    if reason != original_reason {
        return Ok(Decision::refused(step.place, Refusal::OrderVoided));
    }
    let total = refund.as_ref().map_or(Rupiah::ZERO, Refund::total);
    let payment = view.get::<Payment>(paid_by)?;
    let failures = payment.iter().flat_map(|payment| &payment.failures);
    let owed_by_failures: Rupiah = failures.map(|failure| failure.newly_owed).sum();
    let owed_by_void = total.minus_or_zero(owed_by_failures);
    Ok(Decision::replayed(original, Outcome::OrderVoided { refund: owed_by_void }))
}

/// Voids the order. The caller has checked that the order is issued as `issue`, and that none of
/// its stamps is used.
pub(super) fn void<V: LedgerView>(
    view: &V,
    step: Step,
    mut order: Order,
    issue: Issue,
    reason: RefundReason,
    policy: PolicyTerms,
) -> Result<Decision, V::Error> {
    let mut totals = view.totals()?;
    let payment = payment_of(view, &order, &issue)?;
    // The payment already has a refund if a reversal voided some stamps and was then undone.
    let earlier = view.get::<Refund>(&payment.name)?;
    let earlier_total = earlier.as_ref().map_or(Rupiah::ZERO, Refund::total);
    let valid_value = order.value_of(order.valid_stamps());
    let before = Balance::of(&payment, valid_value, earlier.as_ref());

    // 1. Owe the buyer's share, less what the buyer already has or is owed.
    let is_by_buyer = reason == RefundReason::Void;
    let share = if is_by_buyer { policy.refund_of(order.amount) } else { payment.amount };
    let granted = earlier_total.plus(payment.withdrawn());
    let amount = share.minus_or_zero(granted);
    let refund = match &earlier {
        None => Refund::new(&payment, reason, amount, step.place, step.now),
        Some(earlier) => raised(step, &payment, earlier, reason, amount),
    };
    assert!(!is_by_buyer || share <= order.amount, "a buyer's void refunds at most the price");
    assert!(refund.total() == earlier_total.plus(amount), "the refund grows by what the void owes");

    // 2. Keep the rest of the payment.
    let after = Balance::of(&payment, Rupiah::ZERO, Some(&refund));
    totals.count_balance(before, after);

    // 3. Void the stamps.
    let mut series = series_of_order(view, order.series)?;
    series.void(order.valid_stamps());
    let voided = OrderState::Voided { issue, place: step.place, at: step.now };
    let issued = std::mem::replace(&mut order.state, voided);
    totals.count_order(Some(&issued), &order);

    let mut changes = vec![Change::Series(series), Change::Order(order)];
    if after.lost != payment.lost {
        changes.push(Change::Payment(Payment { lost: after.lost, ..payment }));
    }
    if amount > Rupiah::ZERO {
        totals.count_revised_refund(earlier.as_ref(), &refund);
        changes.push(Change::Refund(Box::new(refund)));
    }
    changes.push(Change::Totals(Box::new(totals)));
    Ok(Decision::done(step.place, Outcome::OrderVoided { refund: amount }, changes))
}

/// Returns `refund` with `amount` more due.
fn raised(
    step: Step,
    payment: &Payment,
    refund: &Refund,
    reason: RefundReason,
    amount: Rupiah,
) -> Refund {
    let due_at = if refund.settled.is_some() { step.now } else { refund.due_at };
    let due = refund.owed().plus(amount);
    let by_hand = refund.payouts_by_hand(payment);
    let mut raised = Refund { reason, due_at, ..refund.clone() };
    raised.reopen(due, refund.paid(), by_hand, step.place);
    raised
}

/// Returns the payment that issued `order`. If the record is missing, this function builds a
/// substitute from the order, because a panic would stop every node. The invariants report the
/// missing record.
fn payment_of<V: LedgerView>(view: &V, order: &Order, issue: &Issue) -> Result<Payment, V::Error> {
    Ok(view.get::<Payment>(&issue.paid_by)?.unwrap_or_else(|| Payment {
        name: issue.paid_by.clone(),
        order: order.id,
        amount: order.amount,
        outcome: PaymentOutcome::Applied(order.serials().expect("the order is issued")),
        recorded: issue.place,
        recorded_at: issue.at,
        fee: Rupiah::ZERO,
        aliases: Vec::new(),
        reversals: Vec::new(),
        lost: Rupiah::ZERO,
        method: None,
        disputes: Vec::new(),
        failures: Vec::new(),
        paid_links: Vec::new(),
    }))
}
