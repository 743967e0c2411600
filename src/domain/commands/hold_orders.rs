//! `HoldOrders`: keeps unpaid orders reserved while the report of a timely payment may be in
//! flight.
//!
//! A hold on every order is only noted in the totals, so it costs the same for a million orders.
//! `ExpireOrders` applies it to each order that falls due.

use super::Step;
use crate::decision::{Decision, Outcome};
use crate::ledger::{Change, LedgerView};
use crate::names::{LedgerTime, OrderId};
use crate::order::Order;
use crate::totals::OutageHold;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    order: Option<OrderId>,
    for_ms: u64,
) -> Result<Decision, V::Error> {
    let until = LedgerTime(step.now.0.saturating_add(for_ms));
    let change = match order {
        _ if for_ms == 0 => None,
        Some(id) => view
            .get::<Order>(&id)?
            .filter(|order| order.is_awaiting_payment() && order.reserved_until < until)
            .map(|order| Change::Order(Order { reserved_until: until, ..order })),
        None => {
            let mut totals = view.totals()?;
            let hold = |until| OutageHold { placed_by: step.now, until };
            let [longest, latest] = totals.outage_holds;
            // The latest hold covers all orders of the other one. So it either replaces that one,
            // or is merged into the new one.
            totals.outage_holds = if latest.until >= longest.until {
                [latest, hold(until)]
            } else {
                [longest, hold(until.max(latest.until))]
            };
            Some(Change::Totals(Box::new(totals)))
        }
    };
    Ok(Decision::done(
        step.place,
        Outcome::OrdersExpired { count: 0 },
        change.into_iter().collect(),
    ))
}
