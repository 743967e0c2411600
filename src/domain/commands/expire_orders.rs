//! `ExpireOrders`: frees the stamps of orders that were not paid in time, oldest expiry first. The
//! leader proposes it. It uses ledger time, so every node expires the same orders.
//!
//! An order that an outage holds gets a longer reservation instead.

use std::collections::BTreeMap;

use stampede_base::planted::PortalBug;

use super::portal::quota;
use super::{Step, series_of_order};
use crate::decision::{Decision, Outcome};
use crate::ledger::{Change, LedgerView};
use crate::names::SeriesCode;
use crate::order::{Order, OrderState};
use crate::series::Series;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    limit: u32,
) -> Result<Decision, V::Error> {
    // `expiring` includes orders whose reservation ends at `now`. That keeps the promise to the
    // buyer, which is only that an order does not expire *before* that time.
    let due = view.expiring(step.now, usize::try_from(limit).expect("32 bits fit"))?;
    if due.is_empty() {
        return Ok(Decision::done(step.place, Outcome::OrdersExpired { count: 0 }, Vec::new()));
    }

    let mut totals = view.totals()?;
    let held_until = |order: &Order| {
        let holds = totals.outage_holds.iter().filter(|hold| order.placed_at <= hold.placed_by);
        holds.map(|hold| hold.until).max().unwrap_or_default()
    };
    let (held, due): (Vec<_>, Vec<_>) = due.into_iter().partition(|it| step.now < held_until(it));
    let count = u32::try_from(due.len()).expect("at most `limit` orders");
    let extended = held.into_iter().map(|it| Order { reserved_until: held_until(&it), ..it });
    let mut changes: Vec<_> = extended.map(Change::Order).collect();

    let mut touched: BTreeMap<SeriesCode, Series> = BTreeMap::new();
    if !PortalBug::ExpiryKeepsQuota.is_active() {
        quota::release(view, &due, &mut changes)?;
    }
    for mut order in due {
        let mut series = match touched.remove(&order.series) {
            Some(series) => series,
            None => series_of_order(view, order.series)?,
        };
        series.release(order.quantity);
        touched.insert(series.code, series);
        let expired = OrderState::Expired { place: step.place, at: step.now };
        let before = std::mem::replace(&mut order.state, expired);
        totals.count_order(Some(&before), &order);
        changes.push(Change::Order(order));
    }
    changes.extend(touched.into_values().map(Change::Series));
    changes.push(Change::Totals(Box::new(totals)));
    Ok(Decision::done(step.place, Outcome::OrdersExpired { count }, changes))
}
