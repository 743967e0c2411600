//! Deferral of a partial refund whose payment waits for an order that a restore has lost.
//!
//! Such a refund was paid for a void. If it were recorded now, the payment could no longer issue
//! its order, and the rest of the payment would fall due. The gateway resends the notification,
//! which is recorded once the payment has reached its order or the recovery has finished.

use stampede_consensus::Consistency;
use stampede_domain::{Command, LedgerView, PaymentName, PaymentOutcome, ReversedAmount, Rupiah};
use stampede_transport::ledger_node::LedgerNode;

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
        // A Midtrans notification may record the payment together with its refund.
        let reported = commands.iter().find_map(|command| command.action().as_payment());
        let reported = reported.map(|(_, order, amount, _)| (order, amount));

        let look_up = move |view: &N::View| {
            let Some(open) = view.totals()?.recovery.open else { return Ok(false) };
            let Some(payment) = view.payment(&name)? else {
                let Some((order, amount)) = reported else { return Ok(false) };
                return Ok(returned < amount && view.order(order)?.is_none());
            };
            let is_waiting = payment.outcome == PaymentOutcome::OrderUnknown
                && payment.recorded.log_index > open.since_index
                && payment.reversals.is_empty();
            Ok(is_waiting && returned < payment.amount)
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

/// Returns the payment and the amount of the last reversal, if it states an amount.
fn stated_part(commands: &[Command]) -> Option<(&PaymentName, Rupiah)> {
    let (payment, amount) = commands.iter().rev().find_map(|command| match command.action() {
        Command::ReversePayment { payment, amount, .. } => Some((payment, *amount)),
        _ => None,
    })?;
    match amount {
        ReversedAmount::Part(amount) | ReversedAmount::Total(amount) => Some((payment, amount)),
        ReversedAmount::Whole => None,
    }
}
