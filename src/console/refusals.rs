//! The refused commands in the history of an order.

use stampede_api::wire;
use stampede_domain::description::Effect;
use stampede_domain::{OrderId, Outcome, PaymentName};
use stampede_proto::admin::{RefusedAction, RefusedCommand};
use stampede_storage::{RocksView, StorageError, TrailCommand, TrailList};

use crate::limits;

/// Returns the refused commands that name the order or one of its payments. It stops reading once
/// it has found more than [`limits::SEARCH_REFUSALS_MAX`].
pub(super) fn read<'a>(
    view: &RocksView,
    order: OrderId,
    payments: impl Iterator<Item = &'a PaymentName>,
) -> Result<Vec<TrailCommand>, StorageError> {
    let of_payments = payments.map(TrailList::RefusalsOfPayment);
    let mut refused = Vec::new();
    for list in [TrailList::RefusalsOfOrder(order)].into_iter().chain(of_payments) {
        let room = limits::SEARCH_REFUSALS_MAX + 1 - refused.len();
        if room == 0 {
            break;
        }
        refused.extend(view.trail_list(list, room)?);
    }
    Ok(refused)
}

/// Describes a refused command without its account or document. Returns `None` for any other
/// command.
pub(super) fn to_wire(refused: &TrailCommand) -> Option<RefusedCommand> {
    let Outcome::Refused(refusal) = refused.reply.outcome else { return None };
    let description = refused.command.action.describe();
    let mut shown = RefusedCommand {
        reason: refusal.reason().to_owned(),
        message: refusal.to_string(),
        payment: description.payment.map(wire::payment_name),
        ..RefusedCommand::default()
    };

    let action = match description.effect {
        Effect::Order { series, quantity } => {
            shown.series_code = series.to_string();
            shown.quantity = quantity.get();
            RefusedAction::Order
        }
        Effect::Payment(_) | Effect::ReappliedPayment => RefusedAction::Payment,
        Effect::Void => RefusedAction::Void,
        Effect::Stamping { .. } | Effect::Seal => RefusedAction::Stamping,
        Effect::Reversal { .. } | Effect::Dispute => RefusedAction::Reversal,
        Effect::Correction { .. } => RefusedAction::Correction,
        Effect::RestoredSale(_) | Effect::RestoredStamping => RefusedAction::Receipt,
        Effect::Other if description.order.is_some() => RefusedAction::Cancellation,
        Effect::Settlement(_)
        | Effect::Payout(_)
        | Effect::FailedTransfer
        | Effect::AbandonedAttempt { .. }
        | Effect::Other => RefusedAction::Refund,
    };
    shown.set_action(action);
    Some(shown)
}
