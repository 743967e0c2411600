//! Checks of an authentic notification against the ledger, and against the gateway's current
//! status.

use stampede_api::ledger_node::LedgerNode;
use stampede_consensus::Consistency;
use stampede_domain::ledger::payment_ids;
use stampede_domain::{
    Command, LedgerView, Order, OrderId, Payment, PaymentDetails, PaymentId, PaymentName,
    PaymentReport, Rupiah,
};
use stampede_net::errors::Failure;

use super::deadline::Deadline;
use super::http::WebhookServer;
use super::midtrans::{Charge, ChargeSource, ChargeStatus};
use super::response::WebhookResponse;
use super::subject::{Recorded, Subject};
use super::{Notification, Outcome, ReportedStatus, Source};
use crate::limits::{SESSION_FEE_IDR_MAX, SESSION_FEE_PERCENT_MAX};

/// The response to a notification. `Err` is also a response, which lets `?` end the handling early.
pub(crate) type Handled = Result<WebhookResponse, WebhookResponse>;

impl<N: LedgerNode> WebhookServer<N> {
    /// Handles a merchant id that consists of an order id and a suffix. If that order exists, the
    /// notification is assigned to it. A payment that is already recorded keeps its name and order,
    /// so that a repeated notification is only replayed.
    pub(super) async fn find_extended_order(
        &self,
        notification: &mut Notification,
        deadline: &Deadline,
    ) -> Result<(), WebhookResponse> {
        let Some(ours) =
            notification.extends.filter(|_| notification.told != ReportedStatus::NotYet)
        else {
            return Ok(());
        };
        // Also search under the unchanged merchant id, which is the name that a clerk gives to a
        // Midtrans payment.
        let by_hand = notification.charge.as_ref().zip(notification.about.payment.as_ref());
        let by_hand = by_hand
            .and_then(|(charge, name)| Some(name.with_id(PaymentId::new(&charge.order_id).ok()?)));
        let names = [notification.about.payment.clone(), by_hand];
        let look_up = move |view: &N::View| {
            let recorded = names
                .iter()
                .flatten()
                .find_map(|name| view.get::<Payment>(name).transpose())
                .transpose()?;
            // During a recovery, treat the order as existing, because the restore may have lost it.
            // The payment then waits until the order is placed again.
            Ok((
                recorded,
                view.get::<Order>(&ours)?.is_some() || view.totals()?.recovery.open.is_some(),
            ))
        };
        let (_, (recorded, exists)) = self
            .handler
            .read(Consistency::Linearizable, deadline.left(), look_up)
            .await
            .map_err(unavailable)?;
        if !recorded.as_ref().map_or(exists, |payment| payment.order == ours) {
            return Ok(());
        }
        let about = &mut notification.about;
        about.order = Some(ours);
        about.payment =
            recorded.as_ref().map(|payment| payment.name.clone()).or(about.payment.take());
        if let ReportedStatus::Paid(PaymentReport { order, name: payment, .. }) =
            &mut notification.told
        {
            *order = ours;
            *payment = about.payment.clone().unwrap_or_else(|| payment.clone());
        } else if notification.reversal.is_none() {
            return Ok(());
        }
        let is_ambiguous = notification.charge.as_ref().is_some_and(|charge| charge.is_ambiguous);
        if is_ambiguous && recorded.is_none() && self.midtrans.status.is_none() {
            let why = "its signature also fits another order_id, status and amount, so only GET \
                       Status can confirm it: set gateways.midtrans_status_url, or check it at \
                       Midtrans and record it by hand";
            return Err(unknown(why.to_owned()));
        }
        Ok(())
    }

    /// Returns a status that certainly comes from Midtrans. A SNAP notification carries a signed
    /// status. For any other Midtrans notification, this calls GET Status if it is configured.
    pub(super) async fn current_status(
        &self,
        notification: &Notification,
        deadline: &mut Deadline,
    ) -> Result<Option<ChargeStatus>, WebhookResponse> {
        let Some(charge) = &notification.charge else { return Ok(None) };
        if let ChargeSource::Snap(status) = &charge.origin {
            return Ok(Some((**status).clone()));
        }
        self.get_status(charge, deadline).await
    }

    /// Calls GET Status. Returns `None` if it is not configured.
    pub(super) async fn get_status(
        &self,
        charge: &Charge,
        deadline: &mut Deadline,
    ) -> Result<Option<ChargeStatus>, WebhookResponse> {
        let Some(client) = &self.midtrans.status else { return Ok(None) };
        let secrets = self.secrets.load_full();
        let status =
            deadline.at_gateway(|until| client.query(charge, &secrets.midtrans, until)).await;
        if status.is_err() {
            self.handler.node().suspect_gateway(Source::Midtrans.name());
        }
        status.map(Some).map_err(not_now)
    }

    /// Checks a new payment of a reusable payment code. A caller of `RecordPayment` may have
    /// recorded a payment for the same order under the id of the code's payment request. The two
    /// may be the same money, so an operator has to decide.
    pub(super) async fn check_shared_request(
        &self,
        notification: &Notification,
        request: &PaymentName,
        deadline: &Deadline,
    ) -> Result<(), WebhookResponse> {
        let ReportedStatus::Paid(PaymentReport { name: payment, order, .. }) = &notification.told
        else {
            return Ok(());
        };
        let names = [payment.clone(), request.clone()];
        let Some(found) = self.find_payment(&names, deadline).await? else { return Ok(()) };
        if found.order == *order && payment_ids::is_spelling_of(request, &found.name.payment_id) {
            return Err(reversed(&format!("it may be the payment that is recorded as {request}")));
        }
        Ok(())
    }

    /// Returns an order's price. A price never changes, so a stale read is enough if it finds the
    /// order.
    async fn price_of(
        &self,
        order: OrderId,
        deadline: &Deadline,
    ) -> Result<Option<Rupiah>, WebhookResponse> {
        for consistency in [Consistency::Stale, Consistency::Linearizable] {
            let read = self
                .handler
                .read(consistency, deadline.left(), move |view| view.get::<Order>(&order))
                .await;
            if let (_, Some(found)) = read.map_err(unavailable)? {
                return Ok(Some(found.amount));
            }
        }
        Ok(None)
    }

    /// Returns the command that records a payment with these `details`.
    pub(super) async fn with_details(
        &self,
        report: PaymentReport,
        mut details: PaymentDetails,
        deadline: &Deadline,
    ) -> Result<Command, WebhookResponse> {
        // A seller may list a fee without charging it. So if the buyer paid exactly the price,
        // record no fee.
        if details.fee > Rupiah::ZERO
            && self.price_of(report.order, deadline).await? == Some(report.amount)
        {
            details.fee = Rupiah::ZERO;
        }
        Ok(PaymentReport { details, ..report }.into())
    }

    /// Infers the fee of a Xendit session from its capture, as the amount paid above the price. If
    /// that amount is too large for a fee, the payment is left to the session's own notification,
    /// which lists the items.
    pub(super) async fn infer_fee(
        &self,
        notification: &mut Notification,
        deadline: &Deadline,
    ) -> Result<(), WebhookResponse> {
        let ReportedStatus::Paid(PaymentReport { name: payment, order, amount, .. }) =
            &notification.told
        else {
            return Ok(());
        };
        let Some(price) = self.price_of(*order, deadline).await?.filter(|price| price < amount)
        else {
            return Ok(());
        };
        if self.find_payment(std::slice::from_ref(payment), deadline).await?.is_some() {
            return Ok(());
        }
        let fee = amount.minus_or_zero(price);
        if fee.as_idr() > SESSION_FEE_IDR_MAX + price.as_idr() * SESSION_FEE_PERCENT_MAX / 100 {
            let idr = fee.as_idr();
            return Err(unknown(format!(
                "Rp{idr} above the price may be a fee, which only payment_session.completed lists"
            )));
        }
        notification.details.fee = fee;
        Ok(())
    }

    /// Records a payment unless Midtrans says that it is not paid. A payment that is already in the
    /// ledger needs no confirmation, because it is only replayed.
    pub(super) async fn handle_paid(
        &self,
        report: PaymentReport,
        notification: &Notification,
        deadline: &mut Deadline,
    ) -> Handled {
        let Some(subject) = Subject::from_notification(notification) else {
            let command = self.with_details(report, notification.details.clone(), deadline).await?;
            return Ok(self.record(vec![command], deadline).await);
        };
        let unconfirmed = match self.current_status(notification, deadline).await {
            Ok(None) => return self.record_unconfirmed(subject, report.amount, deadline).await,
            Ok(Some(ChargeStatus::Paid(confirmed))) => {
                let words = "notified as paid, but the money has gone back";
                return self.follow_and_check_lag(words, notification, confirmed, deadline).await;
            }
            Ok(Some(status @ ChargeStatus::Superseded(_))) => {
                let words = "notified as paid, but now ended";
                return self.reverse_if_ended(words, notification, status, deadline).await;
            }
            Ok(Some(ChargeStatus::Ended(words, _))) => {
                return Err(reversed(&format!("notified as paid, but now {words}")));
            }
            Ok(Some(ChargeStatus::NotPaid(words))) => {
                unknown(format!("notified as paid, but GET Status reports {words}"))
            }
            Ok(Some(ChargeStatus::NotFound)) => {
                unknown("notified as paid, but GET Status finds no such charge".to_owned())
            }
            Err(failed) => failed,
        };
        let found = match self.find_notified(subject, deadline).await {
            Err(failed) if unconfirmed.outcome != Outcome::Unavailable => return Err(failed),
            found => found.ok().flatten().map(|recorded| recorded.payment),
        };
        // Midtrans has not confirmed the payment, so accept the notification only as a repeat of a
        // recorded payment without reversals. After a reversal, "paid" could mean that the reversal
        // was undone, and only the status can confirm that.
        let Some(payment) = found
            .filter(|payment| payment.reversals.is_empty() && subject.doubt(payment).is_none())
        else {
            self.remember(notification, unconfirmed.outcome, deadline).await;
            return Err(unconfirmed);
        };
        let command = self
            .payment_command(subject, payment.name.clone(), report.amount, None, deadline)
            .await?;
        Ok(self.record(vec![command], deadline).await.naming(payment.name))
    }

    /// Records a Midtrans payment when the signature is the only evidence. The signature does not
    /// cover the transaction's id, so an apparent second transaction is only flagged for review.
    async fn record_unconfirmed(
        &self,
        subject: Subject<'_>,
        amount: Rupiah,
        deadline: &Deadline,
    ) -> Handled {
        let command =
            self.payment_command(subject, subject.name.clone(), amount, None, deadline).await?;
        let response = self.record(vec![command], deadline).await;
        if response.outcome != Outcome::Replayed {
            return Ok(response);
        }
        let doubt = self
            .find_notified(subject, deadline)
            .await?
            .and_then(|recorded| subject.doubt(&recorded.payment));
        Ok(match doubt {
            Some(why) => response.needing_review(why),
            None => response,
        })
    }

    /// Returns the recorded payment that a notification names. The unsigned transaction id is used
    /// only if it leads to a payment of the notified order.
    pub(super) async fn find_notified(
        &self,
        subject: Subject<'_>,
        deadline: &Deadline,
    ) -> Result<Option<Recorded>, WebhookResponse> {
        let [by_transaction, by_name] =
            self.find_charge(subject, subject.charge.transaction.as_ref(), deadline).await?;
        Ok(by_transaction.filter(|recorded| recorded.payment.order == subject.order).or(by_name))
    }

    /// Looks up each of `names` in turn, and returns the first payment that it finds.
    pub(super) async fn find_payment(
        &self,
        names: &[PaymentName],
        deadline: &Deadline,
    ) -> Result<Option<Payment>, WebhookResponse> {
        let names = names.to_vec();
        let look_up = move |view: &N::View| {
            names.iter().find_map(|name| payment_ids::find(view, name).transpose()).transpose()
        };
        let read = self.handler.read(Consistency::Linearizable, deadline.left(), look_up).await;
        let (_, payment) = read.map_err(unavailable)?;
        Ok(payment)
    }
}

pub(super) fn reversed(words: &str) -> WebhookResponse {
    WebhookResponse::new(
        Outcome::Reversed,
        Some(format!("{words}: nothing was recorded, so check it at the gateway")),
    )
}

pub(super) fn unknown(why: String) -> WebhookResponse {
    WebhookResponse::new(Outcome::Unknown, Some(why))
}

/// Asks the gateway to send the notification again.
pub(super) fn not_now(why: String) -> WebhookResponse {
    WebhookResponse::new(Outcome::Unavailable, Some(why))
}

pub(super) fn unavailable(failure: Failure) -> WebhookResponse {
    WebhookResponse::from_failure(Outcome::Unavailable, failure)
}
