//! Bounded reads of the commands that changed the real ledger, from the audit trail.

use std::ops::ControlFlow;

use stampede_api::wire;
use stampede_domain::description::Effect;
use stampede_domain::ledger::payment_ids;
use stampede_domain::recovery::RecoveryOutcome;
use stampede_domain::{
    Action, LedgerTime, LedgerView as _, Order, OrderId, Outcome, Payment, PaymentName,
    PaymentOutcome, Place,
};
use stampede_storage::audit::AuditRecord;
use stampede_storage::{PageBudget, RocksView, StorageError};

use crate::limits;

/// A command that took effect.
pub(super) struct Executed<'a> {
    pub(super) command: &'a Action,
    pub(super) outcome: &'a Outcome,
    pub(super) place: Place,
    pub(super) at: LedgerTime,
}

/// Returns the commands of a record, except those that were refused, replayed or sent by a drill.
fn executed(record: &AuditRecord) -> impl DoubleEndedIterator<Item = Executed<'_>> {
    record.body.commands().iter().filter_map(|audited| {
        let command = audited.command.real_action()?;
        let reply = &audited.reply;
        let has_effect = !reply.replayed && !matches!(reply.outcome, Outcome::Refused(_));
        has_effect.then_some(Executed {
            command,
            outcome: &reply.outcome,
            place: reply.place,
            at: record.ledger_time,
        })
    })
}

impl Executed<'_> {
    /// Returns the id of the order that this command placed. A recovery command places an order
    /// when it puts the order back after a restore.
    pub(super) fn placed(&self) -> Option<OrderId> {
        if let Action::PlaceOrder { order, .. } = self.command {
            return Some(*order);
        }
        let Outcome::Recovery(outcome) = self.outcome else { return None };
        match &**outcome {
            RecoveryOutcome::Sold(sale) => sale.placed.map(|_| sale.order),
            RecoveryOutcome::Done | RecoveryOutcome::VoidedAndSettled { .. } => None,
        }
    }

    /// The payment that this command recorded, the payment's order, and whether the payment caused
    /// stamps to be issued.
    pub(super) fn recorded(&self) -> Option<(&PaymentName, OrderId, bool)> {
        let (name, order, outcome) = self.outcome.recorded_payment(self.command)?;
        Some((name, order, matches!(outcome, PaymentOutcome::Applied(_))))
    }

    /// If this command can return money or make a refund due, reads the payment concerned from
    /// `view`.
    pub(super) fn affected_payment(
        &self,
        view: &RocksView,
    ) -> Result<Option<Payment>, StorageError> {
        if let Action::VoidOrder { order, .. } = *self.command {
            let Some(order) = view.get::<Order>(&order)? else { return Ok(None) };
            return order.issue().map_or(Ok(None), |issue| view.get::<Payment>(&issue.paid_by));
        }

        let description = self.command.describe();
        match description.effect {
            Effect::Payment(_) | Effect::ReappliedPayment | Effect::Correction { .. } => Ok(None),
            _ => description.payment.map_or(Ok(None), |name| payment_ids::find(view, name)),
        }
    }

    /// If this command can void stamps or move money, returns the order concerned.
    pub(super) fn affected_order(&self, view: &RocksView) -> Result<Option<OrderId>, StorageError> {
        // Prefer the order that the audit record names, because a later correction may have changed
        // the payment in the ledger.
        if let Action::VoidOrder { order, .. } = *self.command {
            return Ok(Some(order));
        }
        match self.outcome {
            Outcome::PaymentReversed(reversed) => Ok(Some(reversed.order)),
            Outcome::EntryCorrected(correction) => Ok(Some(correction.order)),
            _ => Ok(self.affected_payment(view)?.map(|payment| payment.order)),
        }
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
        for command in executed(&record).rev().filter(|command| command.place <= from) {
            if !budget.spend() || visit(&command)?.is_break() {
                return Ok(Some((command.place, command.at)));
            }
        }
    }
    Ok(None)
}
