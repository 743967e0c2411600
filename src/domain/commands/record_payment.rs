//! `RecordPayment`: records received money. The order's stamps are issued in the same step, so
//! *paid but not issued* is not a state. A payment that cannot issue stamps becomes a refund due in
//! full, with its fee, and the reason is recorded with it.
//!
//! An unpaid order past its expiry stays payable until `ExpireOrders` releases its reservation.

use std::iter::once;

use super::portal::quota;
use super::{Step, find_payment, first_unequal, series_of_order};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView, payment_ids};
use crate::names::{OrderId, PaymentId, PaymentName, Quantity, Rupiah};
use crate::order::{Issue, Order, OrderState};
use crate::payment::{Payment, PaymentDetails, PaymentOutcome, PaymentReport};
use crate::planted;
use crate::recovery::Recovery;
use crate::refund::{Refund, RefundReason};
use crate::series::{SerialRange, Series, SeriesState};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    report: &PaymentReport,
) -> Result<Decision, V::Error> {
    let Some(known) = find_recorded(view, step, report)? else {
        return record_new(view, step, report, None);
    };

    if let Some(field) = first_difference(&known, report.order, report.amount, report.details.fee) {
        return Ok(Decision::refused(step.place, Refusal::PaymentIdReused { field }));
    }
    Ok(Decision::replayed(known.recorded, Outcome::PaymentRecorded(known.outcome)))
}

/// Records a payment that the ledger lacks. If the payment issues its order, the order gets new
/// serials, unless `lost` gives the serials that it had in a lost history.
pub(super) fn record_new<V: LedgerView>(
    view: &V,
    step: Step,
    report: &PaymentReport,
    lost: Option<SerialRange>,
) -> Result<Decision, V::Error> {
    let PaymentReport { ref name, order, amount, ref details } = *report;
    let step = Step { now: planted::payment_time(step.now), ..step };

    let mut totals = view.totals()?;
    let mut changes = Vec::with_capacity(6);
    let price = amount.minus_or_zero(details.fee);
    let outcome = match classify(view, &totals.recovery, order, price, lost.is_some())? {
        PaymentDecision::AwaitLease => {
            return Ok(Decision::refused(step.place, Refusal::LeaseExhausted));
        }
        PaymentDecision::RefundDue(reason) => reason,
        PaymentDecision::Issue { mut order, mut series } => {
            assert!(order.issue().is_none(), "an order is issued once");
            assert!(price == order.amount, "stamps are issued only for their exact price");
            debug_assert!(
                lost.is_some()
                    || totals.recovery.lease_covers(&series, u64::from(order.quantity.get())),
                "the serial lease covers new serials"
            );

            let serials = take_serials(&mut series, order.quantity, lost);
            if order.is_awaiting_payment() {
                quota::release(view, std::slice::from_ref(&order), &mut changes)?;
            }

            let issue = Issue {
                first: serials.first,
                paid_by: name.clone(),
                place: step.place,
                at: step.now,
            };
            let issued = OrderState::Issued { issue, stamped: 0 };
            let before = std::mem::replace(&mut order.state, issued);
            totals.count_order(Some(&before), &order);
            changes.push(Change::Series(series));
            changes.push(Change::Order(order));
            PaymentOutcome::Applied(serials)
        }
    };

    let payment = Payment {
        name: name.clone(),
        order,
        amount,
        outcome: outcome.clone(),
        recorded: step.place,
        recorded_at: step.now,
        fee: details.fee,
        aliases: unused_ids(view, step, name, details)?,
        reversals: Vec::new(),
        lost: Rupiah::ZERO,
        method: details.method,
        disputes: Vec::new(),
        failures: Vec::new(),
        paid_links: Vec::new(),
    };
    debug_assert!(!payment.aliases.contains(&name.payment_id), "a payment is not its own alias");
    totals.count_payment(&payment);

    let refund_reason = RefundReason::of(&payment.outcome);
    debug_assert!(
        refund_reason.is_some() != matches!(outcome, PaymentOutcome::Applied(_)),
        "a payment either issues stamps or is refunded"
    );
    if let Some(reason) = refund_reason {
        let refund = Refund::new(&payment, reason, amount, step.place, step.now);
        totals.count_refund(&refund);
        changes.push(Change::Refund(Box::new(refund)));
    }

    changes.push(Change::Payment(payment));
    changes.push(Change::Totals(Box::new(totals)));
    Ok(Decision::done(step.place, Outcome::PaymentRecorded(outcome), changes))
}

fn take_serials(series: &mut Series, quantity: Quantity, lost: Option<SerialRange>) -> SerialRange {
    if let Some(serials) = lost {
        series.restore(serials);
        return serials;
    }

    let needed = u64::from(quantity.get());
    assert!(series.remaining() >= needed, "stamps are issued from within their series");
    series.issue(quantity)
}

/// Returns the payment that this request reports again, perhaps under another id.
pub(super) fn find_recorded<V: LedgerView>(
    view: &V,
    step: Step,
    report: &PaymentReport,
) -> Result<Option<Payment>, V::Error> {
    let PaymentReport { name, order, details, .. } = report;
    if let Some(recorded) = find_payment(view, step, name)? {
        return Ok(Some(recorded));
    }

    if let Some(id) = &details.exclusive_id
        && let Some(recorded) = payment_ids::find(view, &name.with_id(id.clone()))?
    {
        return Ok(Some(recorded));
    }

    // Two payments may share one of the `other_ids`. So such an id identifies a payment only if the
    // payment was recorded under that id, and for the same order.
    for id in &details.other_ids {
        let recorded = payment_ids::recorded_as(view, &name.with_id(id.clone()))?;
        if let Some(recorded) = recorded.filter(|recorded| recorded.order == *order) {
            return Ok(Some(recorded));
        }
    }
    Ok(None)
}

/// Returns the aliases for a new payment: its other ids, except those that already name a payment.
fn unused_ids<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    details: &PaymentDetails,
) -> Result<Vec<PaymentId>, V::Error> {
    let mut unused = Vec::new();
    let implied = once(&name.payment_id)
        .chain(details.further_ids())
        .filter(|_| step.rules.adds_implied_aliases())
        .filter_map(|id| payment_ids::implied_alias(name, id));

    for id in details.further_ids().cloned().chain(implied) {
        if id != name.payment_id
            && !unused.contains(&id)
            && payment_ids::find(view, &name.with_id(id.clone()))?.is_none()
        {
            unused.push(id);
        }
    }
    Ok(unused)
}

#[expect(
    clippy::large_enum_variant,
    reason = "lives for one call; a box would cost every issue an allocation"
)]
enum PaymentDecision {
    /// The series has enough free stamps for the order.
    Issue {
        order: Order,
        series: Series,
    },
    RefundDue(PaymentOutcome),
    /// The series has enough stamps, but its serial lease does not cover them yet. The payment is
    /// refused instead of refunded, so that the gateway retries.
    AwaitLease,
}

/// Decides what a new payment does. The reasons for a refund are checked in the order of
/// [`PaymentOutcome`], and the first that applies is recorded.
fn classify<V: LedgerView>(
    view: &V,
    recovery: &Recovery,
    order: OrderId,
    price: Rupiah,
    has_serials: bool,
) -> Result<PaymentDecision, V::Error> {
    let Some(order) = view.get::<Order>(&order)? else {
        return Ok(PaymentDecision::RefundDue(PaymentOutcome::OrderUnknown));
    };
    match order.state {
        OrderState::Cancelled { .. } => {
            return Ok(PaymentDecision::RefundDue(PaymentOutcome::OrderCancelled));
        }
        OrderState::Voided { .. } => {
            return Ok(PaymentDecision::RefundDue(PaymentOutcome::OrderVoided));
        }
        OrderState::Issued { .. } => {
            return Ok(PaymentDecision::RefundDue(PaymentOutcome::AlreadyPaid));
        }
        OrderState::AwaitingPayment | OrderState::Expired { .. } => {}
    }

    // An overpayment is wrong too: an order is paid exactly or not at all, and the whole payment is
    // refunded.
    if price != order.amount {
        return Ok(PaymentDecision::RefundDue(PaymentOutcome::WrongAmount));
    }

    let mut series = series_of_order(view, order.series)?;
    let mut needed = u64::from(order.quantity.get());
    if order.is_awaiting_payment() {
        // Release the order's reservation, which the issue replaces. The stock is still checked
        // below, because a restore may have put the reserved stamps into a gap.
        series.release(order.quantity);
    } else if has_serials || series.state() == SeriesState::OnSale {
        needed += series.reserved;
    } else {
        // An expired order has no reservation, so issuing it would be a new sale.
        return Ok(PaymentDecision::RefundDue(PaymentOutcome::NoStock));
    }

    if !has_serials && series.remaining() < needed {
        return Ok(PaymentDecision::RefundDue(PaymentOutcome::NoStock));
    }
    if !has_serials && !recovery.lease_covers(&series, needed) {
        return Ok(PaymentDecision::AwaitLease);
    }
    Ok(PaymentDecision::Issue { order, series })
}

/// Returns the first field in which a repeated report differs from the recorded payment.
///
/// If either report states no fee, the amounts may match with or without the fee. A gateway's
/// statement includes the fee in the amount, whereas a clerk leaves it out.
fn first_difference(
    recorded: &Payment,
    order: OrderId,
    amount: Rupiah,
    fee: Rupiah,
) -> Option<&'static str> {
    let is_fee_unstated = recorded.fee.min(fee) == Rupiah::ZERO;
    let is_same_price = recorded.amount.minus_or_zero(recorded.fee) == amount.minus_or_zero(fee);
    first_unequal([
        ("order_id", recorded.order == order),
        ("amount_idr", recorded.amount == amount || (is_fee_unstated && is_same_price)),
        ("fee_idr", recorded.fee == fee || is_fee_unstated),
    ])
}
