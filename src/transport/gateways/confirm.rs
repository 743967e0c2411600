//! Checks of an authentic notification against the ledger, and against the gateway's current
//! status.

use std::time::Duration;

use tokio::time::Instant;

use super::http::WebhookServer;
use super::midtrans::{ChargeStatus, Confirmed};
use super::response::WebhookResponse;
use super::{Notification, Outcome, ReportedStatus};
use crate::consensus::Consistency;
use crate::domain::ledger::payment_ids;
use crate::domain::{Command, LedgerView, Payment, PaymentDetails, PaymentId, PaymentName, Rupiah};
use crate::limits::MIDTRANS_STATUS_TIMEOUT;
use crate::transport::errors::Failure;
use crate::transport::ledger_node::LedgerNode;

pub(super) fn left(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now())
}

impl<N: LedgerNode> WebhookServer<N> {
    /// Moves a notification to the order with which its merchant id begins, if that order exists. A
    /// payment that is already recorded keeps its name and order, so that a repeat is only
    /// replayed.
    pub(super) async fn find_extended_order(
        &self,
        notification: &mut Notification,
        deadline: Instant,
    ) -> Result<(), WebhookResponse> {
        let Some(ours) = notification.extends.filter(|_| notification.told != ReportedStatus::NotYet) else { return Ok(()) };
        // A clerk records a Midtrans payment under the merchant's id itself.
        let by_hand = notification.charge.as_ref().zip(notification.about.payment.as_ref());
        let by_hand = by_hand.and_then(|(charge, name)| Some(name.with_id(PaymentId::new(&charge.order_id).ok()?)));
        let names = [notification.about.payment.clone(), by_hand];
        let look_up = move |view: &N::View| {
            let recorded = names.iter().flatten().find_map(|name| view.payment(name).transpose()).transpose()?;
            // A restore may have lost the order. The payment then waits until it is placed again.
            Ok((recorded, view.order(ours)?.is_some() || view.totals()?.recovery.open.is_some()))
        };
        let (_, (recorded, exists)) =
            self.handler.read(Consistency::Linearizable, left(deadline), look_up).await.map_err(unavailable)?;
        if !recorded.as_ref().map_or(exists, |payment| payment.order == ours) {
            return Ok(());
        }
        let about = &mut notification.about;
        (about.order, about.payment) =
            (Some(ours), recorded.as_ref().map(|payment| payment.name.clone()).or(about.payment.take()));
        if let ReportedStatus::Paid(Command::RecordPayment { order, payment, .. }) = &mut notification.told {
            (*order, *payment) = (ours, about.payment.clone().unwrap_or_else(|| payment.clone()));
        } else if notification.reversal.is_none() {
            return Ok(());
        }
        let is_ambiguous = notification.charge.as_ref().is_some_and(|charge| charge.is_ambiguous);
        if is_ambiguous && recorded.is_none() && self.midtrans.status.is_none() {
            let why = "its signature also fits another order_id, status and amount, so only GET Status can confirm it: set \
                       gateways.midtrans_status_url, or check it at Midtrans and record it by hand";
            return Err(WebhookResponse::new(Outcome::Unknown, Some(why.to_owned())));
        }
        Ok(())
    }

    /// Asks Midtrans, if that is configured. The wait for it does not count against `deadline`.
    pub(super) async fn current_status(
        &self,
        notification: &Notification,
        deadline: &mut Instant,
    ) -> Option<Result<ChargeStatus, String>> {
        let (status, charge) = self.midtrans.status.as_ref().zip(notification.charge.as_ref())?;
        let (secrets, begun) = (self.secrets.load_full(), Instant::now());
        let current = status.query(charge, &secrets.midtrans, begun + MIDTRANS_STATUS_TIMEOUT).await;
        *deadline += begun.elapsed();
        Some(match current {
            // Without aliases, nothing would keep that transaction from confirming a second
            // payment.
            Ok(ChargeStatus::Paid(Confirmed { is_sole_link: true, .. })) if !self.has_level_one() => Ok(ChargeStatus::NotFound),
            current => current,
        })
    }

    /// Returns the details that may be recorded with a notification's payment.
    pub(super) fn trusted_details(&self, notification: &Notification, confirmed: Option<&Confirmed>) -> PaymentDetails {
        let stated = notification.details.clone();
        if notification.charge.is_none() {
            return stated;
        }
        let unconfirmed = if stated.fee <= self.midtrans.unconfirmed_fee_max { stated.fee } else { Rupiah::ZERO };
        let fee = confirmed.and_then(|confirmed| confirmed.fee).unwrap_or(unconfirmed);
        let transaction = confirmed.and_then(|confirmed| confirmed.transaction.clone());
        if confirmed.is_some_and(|confirmed| confirmed.is_sole_link) {
            return PaymentDetails { fee, exclusive_id: transaction, ..stated };
        }
        PaymentDetails { fee, other_ids: transaction.into_iter().collect(), ..stated }
    }

    /// Adds the details to a `RecordPayment`, if the ledger takes them.
    pub(super) async fn with_details(
        &self,
        command: Command,
        details: PaymentDetails,
        deadline: Instant,
    ) -> Result<Command, WebhookResponse> {
        let (Command::RecordPayment { payment, order, amount }, true) = (command.clone(), self.has_level_one()) else {
            return Ok(command);
        };
        // A seller may list a fee without adding it to the price. A price never changes, so this
        // node's own state will do if it has the order.
        for consistency in [Consistency::Stale, Consistency::Linearizable].into_iter().filter(|_| details.fee > Rupiah::ZERO) {
            let (_, found) =
                self.handler.read(consistency, left(deadline), move |view| view.order(order)).await.map_err(unavailable)?;
            if let Some(found) = found {
                let fee = if found.amount == amount { Rupiah::ZERO } else { details.fee };
                return Ok(Command::record_payment(payment, order, amount, PaymentDetails { fee, ..details }));
            }
        }
        Ok(Command::record_payment(payment, order, amount, details))
    }

    /// Records a payment unless Midtrans says that it is not paid. A payment that is already in the
    /// ledger needs no confirmation, because it is only replayed.
    pub(super) async fn handle_paid(
        &self,
        command: Command,
        notification: &Notification,
        mut deadline: Instant,
    ) -> Result<WebhookResponse, WebhookResponse> {
        let record = async |confirmed: Option<&Confirmed>, deadline| {
            let command = self.with_details(command.clone(), self.trusted_details(notification, confirmed), deadline).await?;
            Ok(self.record(vec![command], deadline).await)
        };
        let (outcome, why) = match self.current_status(notification, &mut deadline).await {
            None => return record(None, deadline).await,
            Some(Ok(ChargeStatus::Paid(confirmed))) if confirmed.returned.is_none() => {
                return record(Some(&confirmed), deadline).await;
            }
            Some(Ok(ChargeStatus::Paid(confirmed))) => {
                return self
                    .reverse_confirmed("notified as paid, but the money has gone back", notification, &confirmed, deadline)
                    .await;
            }
            Some(Ok(ChargeStatus::Ended(words, _))) => return Err(reversed(&format!("notified as paid, but now {words}"))),
            Some(Ok(ChargeStatus::NotPaid(words))) => {
                (Outcome::Unknown, format!("notified as paid, but GET Status reports {words}"))
            }
            Some(Ok(ChargeStatus::NotFound)) => {
                (Outcome::Unknown, "notified as paid, but GET Status finds no such charge".to_owned())
            }
            Some(Err(why)) => (Outcome::Unavailable, why),
        };
        match self.find_payment(notification.about.payment.as_slice(), deadline).await {
            Ok(Some(_)) => record(None, deadline).await,
            Ok(None) => Err(WebhookResponse::new(outcome, Some(why))),
            Err(_) => Err(WebhookResponse::new(Outcome::Unavailable, Some(why))),
        }
    }

    /// Returns the payment that the first known one of `names` means.
    pub(super) async fn find_payment(&self, names: &[PaymentName], deadline: Instant) -> Result<Option<Payment>, Failure> {
        let names = names.to_vec();
        let look_up = move |view: &N::View| names.iter().find_map(|name| payment_ids::find(view, name).transpose()).transpose();
        Ok(self.handler.read(Consistency::Linearizable, left(deadline), look_up).await?.1)
    }
}

pub(super) fn reversed(words: &str) -> WebhookResponse {
    WebhookResponse::new(Outcome::Reversed, Some(format!("{words}: nothing was recorded, so check it at the gateway")))
}

pub(super) fn unavailable(failure: Failure) -> WebhookResponse {
    WebhookResponse::from_failure(Outcome::Unavailable, failure)
}
