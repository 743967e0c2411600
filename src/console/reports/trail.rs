//! Bounded reads of the commands that changed the real ledger, from the audit trail.

use std::ops::ControlFlow;

use stampede_api::wire;
use stampede_domain::ledger::payment_ids;
use stampede_domain::{
    Event, Executed, LedgerTime, LedgerView as _, Order, OrderId, Payment, Place,
};
use stampede_storage::{PageBudget, RocksView, StorageError};

use crate::limits;

/// Returns the order that was placed. A recovery places an order when it puts the order back.
pub(super) fn placed_order(event: Event<'_>) -> Option<OrderId> {
    match event {
        Event::OrderPlaced { order, .. } => Some(order),
        Event::SaleRestored { effects, .. } => effects.placed.map(|_| effects.order),
        _ => None,
    }
}

/// If the command can return money or make a refund due, reads the payment concerned from `view`.
pub(super) fn affected_payment(
    view: &RocksView,
    executed: &Executed<'_>,
) -> Result<Option<Payment>, StorageError> {
    match executed.event {
        Event::OrderVoided { order, .. } => {
            let Some(order) = view.get::<Order>(&order)? else { return Ok(None) };
            order.issue().map_or(Ok(None), |issue| view.get::<Payment>(&issue.paid_by))
        }
        Event::PaymentRecorded { .. } | Event::PaymentReapplied(_) | Event::EntryCorrected(_) => {
            Ok(None)
        }
        _ => executed
            .action
            .describe()
            .payment
            .map_or(Ok(None), |name| payment_ids::find(view, name)),
    }
}

/// If the command can void stamps or move money, returns the order concerned.
pub(super) fn affected_order(
    view: &RocksView,
    executed: &Executed<'_>,
) -> Result<Option<OrderId>, StorageError> {
    // Prefer the order that the audit record names, because a later correction may have changed the
    // payment in the ledger.
    match executed.event {
        Event::OrderVoided { order, .. } => Ok(Some(order)),
        Event::PaymentReversed(reversed) => Ok(Some(reversed.order)),
        Event::EntryCorrected(correction) => Ok(Some(correction.order)),
        _ => Ok(affected_payment(view, executed)?.map(|payment| payment.order)),
    }
}

/// The position and the time at which a list continues.
pub(super) type Next = Option<(Place, LedgerTime)>;

/// Returns the fields `next_page_token` and `next_at_ms`.
pub(super) fn to_wire(next: Next) -> (String, i64) {
    let fields = |(place, at): (Place, LedgerTime)| {
        (format!("{}.{}", place.log_index, place.offset), wire::ms(at.0))
    };
    next.map(fields).unwrap_or_default()
}

/// The highest place in a log entry.
pub(super) const fn end_of(log_index: u64) -> Place {
    Place { log_index, offset: u32::MAX }
}

/// Visits commands newest first, from the place `from` back to the time `since`. It stops early if
/// `visit` breaks, after examining [`limits::CONSOLE_COMMANDS_EXAMINED_MAX`] commands, or when the
/// page's time is over, and then returns where to continue. The command at which `visit` broke
/// starts the next page.
pub(super) fn walk_back(
    view: &RocksView,
    from: Place,
    since: LedgerTime,
    mut visit: impl FnMut(&Executed<'_>) -> Result<ControlFlow<()>, StorageError>,
) -> Result<Next, StorageError> {
    let mut examined = 0;
    let mut budget = PageBudget::new();
    for record in view.audit_records_back_from(from.log_index) {
        let record = record?;
        if record.ledger_time < since {
            break;
        }
        if examined >= limits::CONSOLE_COMMANDS_EXAMINED_MAX || !budget.spend() {
            return Ok(Some((end_of(record.position.index), record.ledger_time)));
        }
        examined += 1 + record.body.commands().len();
        for command in record.executed().rev().filter(|command| command.place <= from) {
            if !budget.spend() || visit(&command)?.is_break() {
                return Ok(Some((command.place, command.at)));
            }
        }
    }
    Ok(None)
}
