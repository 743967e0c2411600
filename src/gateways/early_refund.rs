//! Deferral of a partial refund whose payment waits for an order that a restore has lost.
//!
//! Such a refund was paid for a void. If it were recorded now, the payment could no longer issue
//! its order, and the rest of the payment would fall due. The gateway resends the notification,
//! which is recorded once the payment has reached its order or the recovery has finished.

use stampede_api::ledger_node::LedgerNode;
use stampede_consensus::Consistency;
use stampede_domain::{
    Action, Command, LedgerView, Order, OrderState, Payment, PaymentName, PaymentOutcome,
    ReversalKind, ReversedAmount, Rupiah,
};

use super::confirm::{not_now, unavailable};
use super::deadline::Deadline;
use super::http::WebhookServer;
use super::response::WebhookResponse;

impl<N: LedgerNode> WebhookServer<N> {
    /// Fails with a response that makes the gateway resend, if `commands` must wait.
    pub(super) async fn check_not_early(
        &self,
        commands: &[Command],
        deadline: &Deadline,
    ) -> Result<(), WebhookResponse> {
        let Some((name, returned)) = stated_part(commands) else { return Ok(()) };
        let name = name.clone();
        let look_up = move |view: &N::View| {
            let payment = view.get::<Payment>(&name)?.filter(|payment| returned < payment.amount);
            payment.map_or(Ok(false), |payment| may_still_issue(view, &payment))
        };
        let read = self.handler.read(Consistency::Linearizable, deadline.left(), look_up).await;
        let (_, is_early) = read.map_err(unavailable)?;

        if is_early {
            let why = "the payment waits for an order that a restore has lost, so send it again";
            return Err(not_now(why.to_owned()));
        }
        Ok(())
    }
}

/// Whether the payment arrived ahead of its order in the open recovery, and may yet issue it.
fn may_still_issue<V: LedgerView>(view: &V, payment: &Payment) -> Result<bool, V::Error> {
    let Some(open) = view.totals()?.recovery.open else { return Ok(false) };
    let is_waiting = payment.outcome == PaymentOutcome::OrderUnknown
        && payment.recorded.log_index > open.since_index
        && payment.reversals.is_empty();
    if !is_waiting {
        return Ok(false);
    }

    let Some(order) = view.get::<Order>(&payment.order)? else { return Ok(true) };
    let is_payable =
        matches!(order.state, OrderState::AwaitingPayment | OrderState::Expired { .. });
    let without_fee = payment.amount.minus_or_zero(payment.fee);
    Ok(is_payable && [payment.amount, without_fee].contains(&order.amount))
}

/// Returns the payment and the amount of the last reversal, if it is a refund that states an
/// amount. A chargeback is never deferred, because no later look-up would find it.
fn stated_part(commands: &[Command]) -> Option<(&PaymentName, Rupiah)> {
    let last = commands.iter().rev().find_map(|command| match &command.action {
        Action::ReversePayment { payment, kind, amount, .. } => Some((payment, *kind, *amount)),
        _ => None,
    });
    let (payment, ReversalKind::Refund, amount) = last? else { return None };
    match amount {
        ReversedAmount::Part(amount) | ReversedAmount::Total(amount) => Some((payment, amount)),
        ReversedAmount::Whole => None,
    }
}
