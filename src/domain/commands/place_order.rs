//! `PlaceOrder`: orders stamps for an account. They are reserved at once, so that a timely payment
//! cannot fail for lack of stock.

use super::portal::quota;
use super::{Step, first_unequal};
use crate::caller::Caller;
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::limits;
use crate::names::{AccountId, LedgerTime, OrderId, Quantity, SeriesCode};
use crate::order::{Order, OrderState};
use crate::portal::PortalName;
use crate::series::{Series, SeriesState};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    id: OrderId,
    account: &AccountId,
    series: SeriesCode,
    quantity: Quantity,
) -> Result<Decision, V::Error> {
    if let Some(placed) = view.get::<Order>(&id)? {
        return Ok(match first_difference(&placed, account, series, quantity) {
            Some(field) => Decision::refused(step.place, Refusal::OrderIdReused { field }),
            None => Decision::replayed(placed.placed, placed_outcome(&placed)),
        });
    }

    let Some(mut series) = view.get::<Series>(&series)? else {
        return Ok(Decision::refused(step.place, Refusal::SeriesUnknown));
    };
    match series.state() {
        SeriesState::OnSale => {}
        SeriesState::Paused => return Ok(Decision::refused(step.place, Refusal::SeriesPaused)),
        SeriesState::Closed => return Ok(Decision::refused(step.place, Refusal::SeriesClosed)),
    }
    if series.free() < u64::from(quantity.get()) {
        return Ok(Decision::refused(step.place, Refusal::StockExhausted));
    }

    let order = Order {
        id,
        account: account.clone(),
        series: series.code,
        quantity,
        amount: series.face_value.times(quantity),
        placed: step.place,
        placed_at: step.now,
        expires_at: series.expiry(step.now),
        reserved_until: reservation_end(step, &series),
        is_void_refused: false,
        state: OrderState::AwaitingPayment,
        revoked: None,
        portal: step.rules.charges_quotas().then(|| PortalName::for_order(caller, account)),
    };
    debug_assert!(order.expires_at >= order.placed_at, "no order expires before it is placed");

    let charges = match order.portal {
        Some(portal) => match quota::charge(view, portal, &order)? {
            Ok(quotas) => Some(quotas),
            Err(refusal) => return Ok(Decision::refused(step.place, refusal)),
        },
        None => None,
    };

    let mut totals = view.totals()?;
    // The serial lease must cover all reserved stamps too, so that a buyer who pays never has to
    // wait for a new lease.
    if !totals.recovery.lease_covers(&series, series.reserved + u64::from(quantity.get())) {
        return Ok(Decision::refused(step.place, Refusal::LeaseExhausted));
    }

    series.reserve(quantity);
    assert!(series.reserved <= series.remaining(), "a new reservation is covered by stock");
    debug_assert!(
        totals.recovery.lease_covers(&series, series.reserved),
        "the serial lease covers every reservation"
    );
    totals.count_order(None, &order);

    let outcome = placed_outcome(&order);
    let mut changes = Vec::with_capacity(5);
    changes.push(Change::Series(series));
    changes.push(Change::Order(order));
    changes.push(Change::Totals(Box::new(totals)));
    if let Some(quotas) = charges {
        changes.extend(quotas.into_iter().map(Change::Quota));
    }
    Ok(Decision::done(step.place, outcome, changes))
}

/// A payment that was made just in time is reported after the deadline, so the order gets a grace
/// period of a quarter of its window.
fn reservation_end(step: Step, series: &Series) -> LedgerTime {
    let deadline = series.expiry(step.now);
    if !step.rules.reserves_beyond_deadline() {
        return deadline;
    }
    let window_ms = deadline.0 - step.now.0;
    let grace_ms = (window_ms / 4).clamp(limits::GRACE_MS_MIN, limits::GRACE_MS_MAX);
    LedgerTime(deadline.0.saturating_add(grace_ms))
}

fn placed_outcome(order: &Order) -> Outcome {
    Outcome::OrderPlaced { amount: order.amount, expires_at: order.expires_at }
}

fn first_difference(
    placed: &Order,
    account: &AccountId,
    series: SeriesCode,
    quantity: Quantity,
) -> Option<&'static str> {
    first_unequal([
        ("account_id", placed.account == *account),
        ("series_code", placed.series == series),
        ("quantity", placed.quantity == quantity),
    ])
}
