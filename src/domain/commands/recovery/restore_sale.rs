//! `RestoreSale` and `ReapplyPayment`: complete a sale whose steps a restore has lost or reordered.
//!
//! A receipt gives the order the serials that it had, which lie in a gap. If the order has been
//! issued since, it keeps its new stamps. The old serials are also not put back if the order was
//! cancelled, or was placed again on other terms. In all three cases, a payment that the ledger
//! lacks is recorded by the ordinary rules.

use super::{Draft, Step, done};
use crate::commands::{correct_entry, find_payment, record_payment};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::{AccountId, OrderId, PaymentName, Rupiah, StampNumber};
use crate::order::{Issue, Order, OrderState};
use crate::payment::{CorrectionReason, Payment, PaymentDetails, PaymentOutcome, PaymentReport};
use crate::recovery::{LostSale, RecoveryOutcome, SaleEffects};
use crate::refund::Refund;
use crate::series::{SerialRange, Series};

/// The reason in the correction that removes a refund due, so that its payment can issue stamps.
/// The ledger stores this text.
const REASON: &str = "its order was lost in a restore";

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    sale: &LostSale,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let Some(series) = view.get::<Series>(&sale.serials.series)? else {
        return refused(Refusal::SeriesUnknown);
    };
    let known = view.get::<Order>(&sale.order)?;
    let is_known = known.is_some();
    let Some(order) =
        known.or_else(|| Some(expired_order(step, sale, sale.account.clone()?, &series)))
    else {
        return refused(Refusal::OrderUnknown);
    };
    if sale.account.as_ref().is_some_and(|account| *account != order.account) {
        return refused(Refusal::ReceiptConflict);
    }
    let report = sale.report();
    let found = record_payment::find_recorded(view, step, &report)?;
    let is_same_sale = |issue: &&Issue| {
        order.serials() == Some(sale.serials) || issue.paid_by == sale.payment || found.is_some()
    };
    if let Some(issue) = order.issue().filter(is_same_sale) {
        return Ok(Decision::replayed(issue.place, done()));
    }
    let price = series.face_value.times(sale.serials.quantity);
    let serial_use = serial_use(view, &series, sale.serials, sale.order)?;
    let has_right_price = sale.amount.minus_or_zero(sale.details.fee) == price;
    let is_of_other_order = found.as_ref().is_some_and(|payment| payment.order != sale.order);
    if !view.totals()?.recovery.has_begun()
        || !has_right_price
        || is_of_other_order
        || serial_use == SerialUse::Other
    {
        return refused(Refusal::ReceiptConflict);
    }

    let is_same_order =
        (order.series, order.quantity) == (sale.serials.series, sale.serials.quantity);
    let is_payable =
        matches!(order.state, OrderState::AwaitingPayment | OrderState::Expired { .. });
    let serials =
        Some(sale.serials).filter(|_| is_same_order && is_payable && serial_use == SerialUse::Free);
    let mut draft = Draft::new(view);
    let mut effects =
        SaleEffects { order: order.id, placed: None, corrected: None, recorded: None };
    if !is_known {
        let mut totals = view.totals()?;
        totals.count_order(None, &order);
        effects.placed = Some(order.amount);
        draft.add([Change::Order(order), Change::Totals(Box::new(totals))])?;
    }
    let recorded = match found {
        None => record(&mut draft, step, &report, serials, &mut effects)?,
        Some(payment)
            if is_payable
                && is_waiting(view, &payment)?
                && has_sale_amount(&payment, sale, price) =>
        {
            let fee = payment.amount.minus_exact(price);
            let recorded = record_again(&mut draft, step, &payment, fee, serials, &mut effects)?;
            // The payment still issues no stamps, which means that the order was placed again on
            // other terms. Discard the draft, so that the refund stays as it is.
            if recorded.is_ok() && !has_issued_stamps(&effects) {
                return Ok(Decision::replayed(payment.recorded, done()));
            }
            recorded
        }
        // The recorded payment cannot issue the order: its money has gone back, or is owed for
        // another reason.
        Some(payment) if is_known => return Ok(Decision::replayed(payment.recorded, done())),
        Some(_) => Ok(()),
    };
    if let Err(refusal) = recorded {
        return refused(refusal);
    }
    let mut totals = draft.view.totals()?;
    if serials.is_some() && has_issued_stamps(&effects) {
        let counts = &mut totals.recovery.counts;
        counts.sales_restored += 1;
        counts.unconfirmed_stamps += u64::from(sale.serials.quantity.get());
        counts.unconfirmed_value = counts.unconfirmed_value.plus(price);
    }
    draft.changes.push(Change::Totals(Box::new(totals)));
    Ok(Decision::done(step.place, RecoveryOutcome::Sold(effects).into(), draft.changes))
}

/// Applies a payment that arrived before its lost order was placed again. The command is refused
/// unless it issues the order, so it never just changes the reason for the refund.
pub(super) fn reapply<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let Some(payment) = find_payment(view, step, name)? else {
        return refused(Refusal::PaymentUnknown);
    };
    let open = view.totals()?.recovery.open;
    let arrived_in_recovery =
        open.is_some_and(|open| payment.recorded.log_index > open.since_index);
    if !arrived_in_recovery
        || payment.outcome != PaymentOutcome::OrderUnknown
        || !is_waiting(view, &payment)?
    {
        return refused(Refusal::RefundUnknown);
    }
    let mut draft = Draft::new(view);
    let mut effects =
        SaleEffects { order: payment.order, placed: None, corrected: None, recorded: None };
    // A notification may list a fee that the seller pays. If the whole amount equals the order's
    // price, the buyer paid no fee.
    let is_price =
        view.get::<Order>(&payment.order)?.is_some_and(|order| order.amount == payment.amount);
    let fee = if is_price { Rupiah::ZERO } else { payment.fee };
    if let Err(refusal) = record_again(&mut draft, step, &payment, fee, None, &mut effects)? {
        return refused(refusal);
    }
    if !has_issued_stamps(&effects) {
        return refused(Refusal::OrderNotIssued);
    }
    let mut totals = draft.view.totals()?;
    totals.recovery.counts.payments_reapplied += 1;
    draft.changes.push(Change::Totals(Box::new(totals)));
    Ok(Decision::done(step.place, RecoveryOutcome::Sold(effects).into(), draft.changes))
}

/// Recreates a lost order as expired. An expired order reserves no stamps, so it can be added even
/// to a retired series.
fn expired_order(step: Step, sale: &LostSale, account: AccountId, series: &Series) -> Order {
    Order {
        id: sale.order,
        account,
        series: series.code,
        quantity: sale.serials.quantity,
        amount: series.face_value.times(sale.serials.quantity),
        placed: step.place,
        placed_at: step.now,
        expires_at: step.now,
        reserved_until: step.now,
        is_void_refused: false,
        state: OrderState::Expired { place: step.place, at: step.now },
        revoked: None,
        portal: None,
    }
}

/// The present use of the serials that a receipt names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SerialUse {
    /// No order has any of the serials.
    Free,
    /// Some of the serials are on documents, but only by stampings of the receipt's own order.
    Own,
    /// A serial was issued in this history, is on another order's document, or is not in the
    /// series.
    Other,
}

pub(super) fn serial_use<V: LedgerView>(
    view: &V,
    series: &Series,
    serials: SerialRange,
    order: OrderId,
) -> Result<SerialUse, V::Error> {
    let mut serial_use = SerialUse::Free;
    for number in serials.numbers() {
        let is_unissued = series.is_skipped(number)
            || (series.next_number()..series.end_number()).contains(&number);
        let Some(number) = StampNumber::new(number).ok().filter(|_| is_unissued) else {
            return Ok(SerialUse::Other);
        };
        match view.holder(series.code, number)? {
            Some(holder) if holder != order => return Ok(SerialUse::Other),
            Some(_) => serial_use = SerialUse::Own,
            None => {}
        }
    }
    Ok(serial_use)
}

/// Whether the payment issued nothing, and none of its money has gone back or is being paid back.
fn is_waiting<V: LedgerView>(view: &V, payment: &Payment) -> Result<bool, V::Error> {
    let is_unapplied = !matches!(payment.outcome, PaymentOutcome::Applied(_));
    let is_untouched = payment.reversals.is_empty() && payment.undone_reversals().next().is_none();
    let is_unpaid = |refund: Refund| {
        refund.settled.is_none()
            && refund.payout.open_attempt().is_none()
            && refund.payout.claim.is_none()
    };
    Ok(is_unapplied && is_untouched && view.get::<Refund>(&payment.name)?.is_some_and(is_unpaid))
}

/// Whether the recorded payment has the amount of the sale. A gateway's statement may have left the
/// fee out of the amount, or included the fee without naming it.
fn has_sale_amount(payment: &Payment, sale: &LostSale, price: Rupiah) -> bool {
    payment.amount == sale.amount
        || [payment.amount, payment.amount.minus_or_zero(payment.fee)].contains(&price)
}

const fn has_issued_stamps(effects: &SaleEffects) -> bool {
    matches!(effects.recorded, Some((.., PaymentOutcome::Applied(_))))
}

fn record<V: LedgerView>(
    draft: &mut Draft<'_, V>,
    step: Step,
    report: &PaymentReport,
    serials: Option<SerialRange>,
    effects: &mut SaleEffects,
) -> Result<Result<(), Refusal>, V::Error> {
    let decision = record_payment::record_new(&draft.view, step, report, serials)?;
    let outcome = draft.take(decision)?;
    let Outcome::PaymentRecorded(recorded) = outcome else { return Ok(Err(refusal_of(&outcome))) };
    effects.recorded = Some((report.name.clone(), report.amount, report.details.fee, recorded));
    Ok(Ok(()))
}

/// Undoes the record of a payment as a refund due, and records the payment again with this fee.
fn record_again<V: LedgerView>(
    draft: &mut Draft<'_, V>,
    step: Step,
    payment: &Payment,
    fee: Rupiah,
    serials: Option<SerialRange>,
    effects: &mut SaleEffects,
) -> Result<Result<(), Refusal>, V::Error> {
    let reason = CorrectionReason::new(REASON).expect("one short line");
    let decision =
        correct_entry::undo(&draft.view, step, &payment.name, payment.recorded, &reason)?;
    let outcome = draft.take(decision)?;
    let Outcome::EntryCorrected(correction) = outcome else { return Ok(Err(refusal_of(&outcome))) };
    effects.corrected = Some(*correction);
    let details = PaymentDetails { fee, ..payment.details() };
    let report = PaymentReport {
        name: payment.name.clone(),
        order: payment.order,
        amount: payment.amount,
        details,
    };
    record(draft, step, &report, serials, effects)
}

fn refusal_of(outcome: &Outcome) -> Refusal {
    if let Outcome::Refused(refusal) = outcome {
        *refusal
    } else {
        unreachable!("a step has its own outcome, or is refused")
    }
}
