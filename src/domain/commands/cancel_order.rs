//! `CancelOrder`: cancels an unpaid order and frees its stamps. A payment that arrives later is
//! recorded as a refund due.

use super::portal::quota;
use super::{Step, series_of_order};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::OrderId;
use crate::order::{Order, OrderState};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    id: OrderId,
) -> Result<Decision, V::Error> {
    let Some(mut order) = view.get::<Order>(&id)? else {
        return Ok(Decision::refused(step.place, Refusal::OrderUnknown));
    };
    match order.state {
        OrderState::AwaitingPayment => {}
        // The order is already cancelled. The request has only the order's id, so it cannot differ
        // from the first request, and is always a replay.
        OrderState::Cancelled { place, .. } => {
            return Ok(Decision::replayed(place, Outcome::OrderCancelled));
        }
        OrderState::Issued { .. } => {
            return Ok(Decision::refused(step.place, Refusal::OrderIssued));
        }
        OrderState::Expired { .. } => {
            return Ok(Decision::refused(step.place, Refusal::OrderExpired));
        }
        OrderState::Voided { .. } => {
            return Ok(Decision::refused(step.place, Refusal::OrderVoided));
        }
    }

    let mut series = series_of_order(view, order.series)?;
    series.release(order.quantity);
    let cancelled = OrderState::Cancelled { place: step.place, at: step.now };
    let before = std::mem::replace(&mut order.state, cancelled);
    let mut totals = view.totals()?;
    totals.count_order(Some(&before), &order);
    let mut changes = Vec::new();
    quota::release(view, std::slice::from_ref(&order), &mut changes)?;
    changes.extend([
        Change::Series(series),
        Change::Order(order),
        Change::Totals(Box::new(totals)),
    ]);
    Ok(Decision::done(step.place, Outcome::OrderCancelled, changes))
}
