//! Notifications that money went back to the buyer.
//!
//! A reversal voids stamps for good, so it is recorded only if it is certain. Midtrans' status, if
//! it is configured, decides over the notification. A cancelled or denied charge may be an earlier
//! attempt of a paid one, so without that status it is left to an operator.

use tokio::time::Instant;

use super::confirm::{reversed, unavailable};
use super::http::WebhookServer;
use super::midtrans::{ChargeStatus, Confirmed, Returned};
use super::response::WebhookResponse;
use super::{Notification, Outcome, ReportedReversal};
use crate::domain::{Command, PaymentName, ReversalKind, ReversedAmount};
use crate::transport::ledger_node::LedgerNode;

type Handled = Result<WebhookResponse, WebhookResponse>;

fn unknown(why: String) -> WebhookResponse {
    WebhookResponse::new(Outcome::Unknown, Some(why))
}

fn status_failed(why: String) -> WebhookResponse {
    WebhookResponse::new(Outcome::Unavailable, Some(why))
}

impl ReportedReversal {
    fn command(&self, payment: PaymentName) -> Command {
        Command::ReversePayment { payment, reference: self.reference.clone(), kind: self.kind, amount: self.amount }
    }
}

impl<N: LedgerNode> WebhookServer<N> {
    pub(super) async fn handle_reversed(&self, words: &str, notification: &Notification, mut deadline: Instant) -> Handled {
        if !self.has_level_one() {
            return Ok(reversed(words));
        }
        match (self.current_status(notification, &mut deadline).await, &notification.reversal) {
            (None, None) => Ok(reversed(words)),
            (None, Some(reversal)) if notification.charge.is_some() => {
                self.record_and_reverse(words, notification, None, reversal, deadline).await
            }
            (None, Some(reversal)) => match self.find_payment(&reversal.names, deadline).await.map_err(unavailable)? {
                Some(payment) => Ok(self.record(vec![reversal.command(payment.name)], deadline).await),
                // The gateway resends it, by when its payment may have arrived.
                None => Err(unknown(format!("{words} names no recorded payment"))),
            },
            (Some(Ok(ChargeStatus::Paid(confirmed))), _) if confirmed.returned.is_some() => {
                self.reverse_confirmed(words, notification, &confirmed, deadline).await
            }
            (Some(Ok(ChargeStatus::Paid(_))), _) if words.starts_with("cancel") || words.starts_with("deny") => {
                Ok(WebhookResponse::new(Outcome::Ignored, None))
            }
            (Some(Ok(ChargeStatus::Paid(_))), _) => {
                Err(unknown(format!("notified as {words}, but GET Status reports it as paid")))
            }
            (Some(Ok(status)), _) => self.reverse_if_ended(words, notification, Some(status), deadline).await,
            (Some(Err(why)), _) => Err(status_failed(why)),
        }
    }

    /// Handles a charge that has ended. It is a reversal if the ledger has it, unless the gateway
    /// says that it is paid: then only an earlier attempt has ended.
    pub(super) async fn handle_ended(&self, words: &str, notification: &Notification, mut deadline: Instant) -> Handled {
        let names = notification.about.payment.as_slice();
        if names.is_empty() {
            return Err(unknown(format!("{words} does not identify a payment")));
        }
        // Only its own name counts: a failed attempt may share an alias with the one that paid.
        if self.find_payment(names, deadline).await.map_err(unavailable)?.is_none_or(|payment| payment.name != names[0]) {
            return Ok(WebhookResponse::new(Outcome::Ignored, None));
        }
        match self.current_status(notification, &mut deadline).await.transpose().map_err(status_failed)? {
            Some(ChargeStatus::Paid(_)) => Ok(WebhookResponse::new(Outcome::Ignored, None)),
            status => self.reverse_if_ended(words, notification, status, deadline).await,
        }
    }

    /// Reverses a recorded payment if Midtrans has cancelled or denied the transaction that paid
    /// it.
    async fn reverse_if_ended(
        &self,
        words: &str,
        notification: &Notification,
        status: Option<ChargeStatus>,
        deadline: Instant,
    ) -> Handled {
        let Some(ChargeStatus::Ended(_, Some(transaction))) = status.filter(|_| self.has_level_one()) else {
            return Ok(reversed(words));
        };
        match self.find_payment(notification.about.payment.as_slice(), deadline).await.map_err(unavailable)? {
            Some(payment) if payment.aliases.contains(&transaction) => {
                let whole = Returned { kind: ReversalKind::Refund, total: None }.of(None);
                Ok(self.record(vec![whole.command(payment.name)], deadline).await)
            }
            // Another transaction paid it.
            Some(payment) if !payment.aliases.is_empty() => Ok(WebhookResponse::new(Outcome::Ignored, None)),
            _ => Ok(reversed(words)),
        }
    }

    /// Records the refund or chargeback that Midtrans' status shows.
    pub(super) async fn reverse_confirmed(
        &self,
        words: &str,
        notification: &Notification,
        confirmed: &Confirmed,
        deadline: Instant,
    ) -> Handled {
        let Some(returned) = confirmed.returned.filter(|_| self.has_level_one()) else { return Ok(reversed(words)) };
        self.record_and_reverse(words, notification, Some(confirmed), &returned.of(None), deadline).await
    }

    /// Reverses a Midtrans charge. If its payment is not recorded yet, both take effect in one log
    /// entry, so that a late notification of the payment cannot issue stamps for returned money.
    async fn record_and_reverse(
        &self,
        words: &str,
        notification: &Notification,
        confirmed: Option<&Confirmed>,
        reversal: &ReportedReversal,
        deadline: Instant,
    ) -> Handled {
        let amount = notification.charge.as_ref().and_then(|charge| charge.amount);
        let (Some(payment), Some(order), Some(amount)) = (notification.about.payment.clone(), notification.about.order, amount)
        else {
            return Ok(reversed(words));
        };
        let (reverse, details) = (reversal.command(payment.clone()), self.trusted_details(notification, confirmed));
        let commands = match self.find_payment(std::slice::from_ref(&payment), deadline).await.map_err(unavailable)? {
            Some(recorded)
                if details
                    .exclusive_id
                    .as_ref()
                    .is_some_and(|id| !recorded.aliases.is_empty() && !recorded.aliases.contains(id)) =>
            {
                return Err(unknown(format!("{words}, but for another transaction than the recorded one")));
            }
            // A clerk's wrong entry must be corrected first, which a reversal would rule out.
            Some(recorded) if recorded.order != order || ![amount, amount.minus(details.fee)].contains(&recorded.amount) => {
                let why = format!("{words}, but the payment is recorded with another order or amount");
                return Err(WebhookResponse::new(Outcome::Conflict, Some(why)));
            }
            Some(_) => vec![reverse],
            // The status check stops a late notification, and the order stays payable.
            None if confirmed.is_some() && reversal.amount == ReversedAmount::Whole => return Ok(reversed(words)),
            None => {
                vec![self.with_details(Command::RecordPayment { payment, order, amount }, details, deadline).await?, reverse]
            }
        };
        Ok(self.record(commands, deadline).await)
    }
}
