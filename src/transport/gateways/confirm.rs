//! Checks of an authentic notification against the ledger, and against the gateway's current
//! status.

use tokio::time::Instant;

use super::http::WebhookServer;
use super::midtrans::ChargeStatus;
use super::response::WebhookResponse;
use super::{Notification, Outcome, ReportedStatus};
use crate::consensus::Consistency;
use crate::domain::{Command, LedgerView, PaymentId, PaymentName};
use crate::limits::MIDTRANS_STATUS_TIMEOUT;
use crate::transport::errors::Failure;
use crate::transport::ledger_node::LedgerNode;

fn left(deadline: Instant) -> std::time::Duration {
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
        let by_hand = notification.charge.as_ref().zip(notification.about.payment.as_ref()).and_then(|(charge, name)| {
            Some(PaymentName { gateway: name.gateway.clone(), payment_id: PaymentId::new(&charge.order_id).ok()? })
        });
        let names = [notification.about.payment.clone(), by_hand];
        let look_up = move |view: &N::View| {
            let recorded = names.iter().flatten().find_map(|name| view.payment(name).transpose()).transpose()?;
            Ok((recorded, view.order(ours)?.is_some()))
        };
        let (_, (recorded, exists)) =
            self.handler.read(Consistency::Linearizable, left(deadline), look_up).await.map_err(unavailable)?;
        if !recorded.as_ref().map_or(exists, |payment| payment.order == ours) {
            return Ok(());
        }
        let about = &mut notification.about;
        (about.order, about.payment) =
            (Some(ours), recorded.as_ref().map(|payment| payment.name.clone()).or(about.payment.take()));
        let ReportedStatus::Paid(Command::RecordPayment { order, payment, .. }) = &mut notification.told else { return Ok(()) };
        (*order, *payment) = (ours, about.payment.clone().unwrap_or_else(|| payment.clone()));
        let is_ambiguous = notification.charge.as_ref().is_some_and(|charge| charge.is_ambiguous);
        if is_ambiguous && recorded.is_none() && self.midtrans_status.is_none() {
            let why = "its signature also fits another order_id, status and amount, so only GET Status can confirm it: set \
                       gateways.midtrans_status_url, or check it at Midtrans and record it by hand";
            return Err(WebhookResponse::new(Outcome::Unknown, Some(why.to_owned())));
        }
        Ok(())
    }

    /// Asks Midtrans, if that is configured. The wait for it does not count against `deadline`.
    async fn current_status(
        &self,
        notification: &Notification,
        deadline: &mut Instant,
    ) -> Option<Result<ChargeStatus, String>> {
        let (status, charge) = self.midtrans_status.as_ref().zip(notification.charge.as_ref())?;
        let (secrets, begun) = (self.secrets.load_full(), Instant::now());
        let current = status.query(charge, &secrets.midtrans, begun + MIDTRANS_STATUS_TIMEOUT).await;
        *deadline += begun.elapsed();
        Some(current)
    }

    /// Checks that the charge is still paid. A payment that is already in the ledger needs no
    /// confirmation, because it is only replayed.
    pub(super) async fn confirm(&self, notification: &Notification, deadline: &mut Instant) -> Result<(), WebhookResponse> {
        let (outcome, why) = match self.current_status(notification, deadline).await {
            None | Some(Ok(ChargeStatus::Paid)) => return Ok(()),
            Some(Ok(ChargeStatus::Reversed(words))) => return Err(reversed(&format!("notified as paid, but now {words}"))),
            Some(Ok(ChargeStatus::NotPaid(words))) => {
                (Outcome::Unknown, format!("notified as paid, but GET Status reports {words}"))
            }
            Some(Ok(ChargeStatus::NotFound)) => {
                (Outcome::Unknown, "notified as paid, but GET Status finds no such charge".to_owned())
            }
            Some(Err(why)) => (Outcome::Unavailable, why),
        };
        match self.is_recorded(notification, *deadline).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(WebhookResponse::new(outcome, Some(why))),
            Err(_) => Err(WebhookResponse::new(Outcome::Unavailable, Some(why))),
        }
    }

    async fn is_recorded(&self, notification: &Notification, deadline: Instant) -> Result<bool, Failure> {
        let Some(payment) = notification.about.payment.clone() else { return Ok(false) };
        let (_, found) =
            self.handler.read(Consistency::Linearizable, left(deadline), move |view| view.payment(&payment)).await?;
        Ok(found.is_some())
    }

    /// Handles a charge that has ended. It is a reversal if the ledger has it, unless the gateway
    /// says that it is paid: then only an earlier attempt has ended.
    pub(super) async fn handle_ended(
        &self,
        words: &str,
        notification: &Notification,
        mut deadline: Instant,
    ) -> Result<WebhookResponse, WebhookResponse> {
        if notification.about.payment.is_none() {
            return Err(WebhookResponse::new(Outcome::Unknown, Some(format!("{words} does not identify a payment"))));
        }
        let is_reversed = self.is_recorded(notification, deadline).await.map_err(unavailable)?
            && self.current_status(notification, &mut deadline).await != Some(Ok(ChargeStatus::Paid));
        Ok(if is_reversed { reversed(words) } else { WebhookResponse::new(Outcome::Ignored, None) })
    }
}

pub(super) fn reversed(words: &str) -> WebhookResponse {
    WebhookResponse::new(Outcome::Reversed, Some(format!("{words}: reconcile with the gateway's records")))
}

pub(super) fn unavailable(failure: Failure) -> WebhookResponse {
    WebhookResponse::from_failure(Outcome::Unavailable, failure)
}
