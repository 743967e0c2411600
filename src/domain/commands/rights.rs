//! Checks of the rights of a command's caller. They run before all other checks, so that a portal
//! cannot see another portal's order even by repeating its request.

use crate::caller::Role;
use crate::command::Command;
use crate::decision::Refusal;
use crate::description::Effect;
use crate::ledger::{LedgerView, payment_ids};
use crate::order::Order;

pub(super) fn refusal<V: LedgerView>(
    view: &V,
    command: &Command,
) -> Result<Option<Refusal>, V::Error> {
    let Some(caller) = &command.caller else { return Ok(None) };
    if !caller.may_give(command) {
        return Ok(Some(Refusal::NotPermitted));
    }
    if caller.role != Role::Portal {
        return Ok(None);
    }

    let description = command.action.describe();
    // A new order belongs to the account that `may_give` has checked.
    if matches!(description.effect, Effect::Order { .. }) {
        return Ok(None);
    }

    if let Some(name) = description.payment {
        let order = match payment_ids::find(view, name)? {
            Some(payment) => view.get::<Order>(&payment.order)?,
            None => None,
        };
        let is_own = order.is_some_and(|order| caller.sees_account(&order.account));
        if !is_own {
            return Ok(Some(Refusal::PaymentUnknown));
        }
    }

    let order = match (description.order, description.stamp) {
        (None, Some((series, number))) => view.holder(series, number)?,
        (order, _) => order,
    };
    let Some(order) = order else { return Ok(None) };

    // Another portal's order is reported as unknown, so that the caller learns nothing about it.
    let is_foreign =
        view.get::<Order>(&order)?.is_some_and(|order| !caller.sees_account(&order.account));
    Ok(is_foreign.then_some(Refusal::OrderUnknown))
}
