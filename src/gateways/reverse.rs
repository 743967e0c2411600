//! Notifications that money went back to the buyer.
//!
//! A reversal voids stamps permanently, so it is recorded only if it is certain. If GET Status is
//! configured, Midtrans' status overrides the notification. A cancellation or denial may concern an
//! earlier attempt of a paid charge, so without GET Status an operator has to decide.

use stampede_api::ledger_node::LedgerNode;
use stampede_domain::{Action, Command, PaymentName};

use super::confirm::{Handled, reversed, unknown};
use super::deadline::Deadline;
use super::http::WebhookServer;
use super::midtrans::ChargeStatus;
use super::midtrans::returns::{Books, Returned};
use super::response::WebhookResponse;
use super::subject::Subject;
use super::{Notification, Outcome, ReportedReversal};

fn ignored() -> WebhookResponse {
    WebhookResponse::new(Outcome::Ignored, None)
}

impl ReportedReversal {
    pub(super) fn command(&self, payment: PaymentName) -> Command {
        Action::ReversePayment {
            payment,
            reference: self.reference.clone(),
            kind: self.kind,
            amount: self.amount,
        }
        .into()
    }
}

impl<N: LedgerNode> WebhookServer<N> {
    pub(super) async fn handle_reversed(
        &self,
        words: &str,
        notification: &Notification,
        deadline: &mut Deadline,
    ) -> Handled {
        let Some(charge) = &notification.charge else {
            let Some(refund) = &notification.reversal else { return Ok(reversed(words)) };
            return self.handle_refund(words, refund, deadline).await;
        };
        match self.current_status(notification, deadline).await? {
            None => self.reverse_unconfirmed(words, notification, deadline).await,
            Some(ChargeStatus::Paid(confirmed)) if confirmed.returned.is_some() => {
                self.follow_and_check_lag(words, notification, confirmed, deadline).await
            }
            Some(ChargeStatus::Paid(_))
                if !charge.is_cancelled_or_denied && charge.returned.is_none() =>
            {
                Err(unknown(format!("notified as {words}, but GET Status reports it as paid")))
            }
            Some(status) => self.reverse_if_ended(words, notification, status, deadline).await,
        }
    }

    /// Handles a charge that has ended. If the ledger has its payment, the end is a reversal. But
    /// if the gateway says that the charge is paid, only an earlier attempt has ended.
    pub(super) async fn handle_ended(
        &self,
        words: &str,
        notification: &Notification,
        deadline: &mut Deadline,
    ) -> Handled {
        let Some(name) = &notification.about.payment else {
            return Err(unknown(format!("{words} does not identify a payment")));
        };
        let is_recorded = match Subject::from_notification(notification) {
            Some(subject) => self.find_notified(subject, deadline).await?.is_some(),
            // Match only the payment's name, because a failed attempt may share an alias with the
            // attempt that paid.
            None => self
                .find_payment(std::slice::from_ref(name), deadline)
                .await?
                .is_some_and(|payment| payment.name == *name),
        };
        if !is_recorded {
            if let Some(charge) = &notification.charge {
                self.check_end_shown(charge, deadline).await?;
            }
            return Ok(ignored());
        }
        match self.current_status(notification, deadline).await? {
            None => Ok(reversed(words)),
            Some(status) => self.reverse_if_ended(words, notification, status, deadline).await,
        }
    }

    /// Reverses a recorded payment if Midtrans has cancelled or denied the transaction that paid
    /// it.
    pub(super) async fn reverse_if_ended(
        &self,
        words: &str,
        notification: &Notification,
        status: ChargeStatus,
        deadline: &Deadline,
    ) -> Handled {
        let Some(subject) = Subject::from_notification(notification) else {
            return Ok(reversed(words));
        };
        let charge = subject.charge;
        let is_superseded = matches!(status, ChargeStatus::Superseded(_));
        let transaction = match status {
            ChargeStatus::Paid(shown) => {
                self.check_lag(notification, &shown, deadline).await?;
                return Ok(ignored());
            }
            ChargeStatus::NotPaid(shown) => {
                return Err(unknown(format!(
                    "notified as {words}, but GET Status reports {shown}"
                )));
            }
            ChargeStatus::NotFound if charge.is_snap() => return Ok(reversed(words)),
            ChargeStatus::NotFound => {
                return Err(unknown(format!("notified as {words}, but GET Status lacks it")));
            }
            ChargeStatus::Ended(_, None) if !charge.is_snap() => return Ok(reversed(words)),
            ChargeStatus::Ended(_, id) | ChargeStatus::Superseded(id) => id,
        };
        let [by_transaction, by_name] =
            self.find_charge(subject, transaction.as_ref(), deadline).await?;
        if let Some(recorded) = by_transaction.filter(|it| it.payment.order == subject.order) {
            let command = Returned::WHOLE.as_reversal(None).command(recorded.payment.name);
            return Ok(self.record(vec![command], deadline).await);
        }
        let paid_by =
            by_name.map(|recorded| subject.transactions(&recorded.payment)).unwrap_or_default();
        let ended = transaction.as_ref().or(charge.transaction.as_ref());
        let ended = ended.filter(|_| !charge.is_transaction_presumed);
        let is_other = !paid_by.is_empty() && ended.is_some_and(|id| !paid_by.contains(id));
        Ok(if is_superseded || is_other { ignored() } else { reversed(words) })
    }

    /// Reverses a Midtrans charge when the signature is the only evidence. If the payment is not
    /// recorded yet, the payment and the reversal share one log entry, so that a late notification
    /// of the payment issues no stamps.
    async fn reverse_unconfirmed(
        &self,
        words: &str,
        notification: &Notification,
        deadline: &Deadline,
    ) -> Handled {
        let stated = Subject::from_notification(notification)
            .and_then(|it| Some((it, it.charge.amount?, it.charge.returned.as_ref()?)));
        let Some((subject, gross, returned)) = stated else { return Ok(reversed(words)) };
        let commands = if let Some(recorded) = self.find_notified(subject, deadline).await? {
            self.check_same_charge(words, subject, gross, None, &recorded.payment)?;
            Self::reversals(returned, &recorded.books(gross), false)?
        } else {
            let books = Books {
                name: subject.name,
                address: subject.name,
                payment: None,
                gross,
                has_refund_due: false,
            };
            let payment =
                self.payment_command(subject, subject.name.clone(), gross, None, deadline).await?;
            [vec![payment], Self::reversals(returned, &books, false)?].concat()
        };
        Ok(self.submit_for(subject, commands, deadline).await)
    }
}
