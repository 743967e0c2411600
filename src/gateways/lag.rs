//! Midtrans notifications that report a change before GET Status shows it.
//!
//! The status decides what is recorded, but it may be minutes behind, and Midtrans never resends a
//! notification that was acknowledged. So the node records what the status shows, and refuses a
//! notification that states more.
//!
//! The refusal is normally a 422, which raises an alert, because the status may never agree. It is
//! a 503 in the cases where nothing is lost if Midtrans stops resending.

use stampede_api::ledger_node::LedgerNode;
use stampede_domain::refund::key::attempt_of_key;

use super::Notification;
use super::confirm::{Handled, not_now, unknown};
use super::deadline::Deadline;
use super::http::WebhookServer;
use super::midtrans::returns::Returned;
use super::midtrans::{Charge, ChargeStatus, Confirmed, has_transaction_form};
use super::response::WebhookResponse;
use super::subject::{Recorded, Subject};

/// Whether the notification cancels or denies the transaction that the status shows as paid.
fn ends_paid_transaction(charge: &Charge, shown: &Confirmed) -> bool {
    let is_same = charge.transaction.is_some() && charge.transaction == shown.transaction;
    charge.is_cancelled_or_denied && is_same && shown.returned.is_none()
}

/// Whether the status describes a different transaction, because Midtrans did not find the
/// transaction in the notification.
fn lacks_transaction(charge: &Charge, shown: &Confirmed) -> bool {
    let Some(notified) = &charge.transaction else { return false };
    let is_other = shown.transaction.as_ref().is_some_and(|id| id != notified);
    is_other && has_transaction_form(notified.as_str())
}

impl<N: LedgerNode> WebhookServer<N> {
    /// Records what the status shows. Acknowledges the notification, unless the notification states
    /// more than the status.
    pub(super) async fn follow_and_check_lag(
        &self,
        words: &str,
        notification: &Notification,
        shown: Confirmed,
        deadline: &mut Deadline,
    ) -> Handled {
        let response = self.follow(words, notification, shown.clone(), deadline).await?;
        if response.is_acknowledged() {
            self.check_lag(notification, &shown, deadline).await?;
        }
        Ok(response)
    }

    /// Refuses a classic (non-SNAP) notification if it reports a change that the paid charge's
    /// status does not show yet.
    pub(super) async fn check_lag(
        &self,
        notification: &Notification,
        shown: &Confirmed,
        deadline: &Deadline,
    ) -> Result<(), WebhookResponse> {
        let subject =
            Subject::from_notification(notification).filter(|subject| !subject.charge.is_snap());
        let Some(subject) = subject else { return Ok(()) };
        let charge = subject.charge;
        let is_paid = subject.is_notified_as_paid();
        let moves_money = is_paid || charge.returned.is_some();
        let why = if ends_paid_transaction(charge, shown) {
            "notified as cancelled or denied, but GET Status reports it as paid"
        } else if moves_money && lacks_transaction(charge, shown) {
            "GET Status shows another transaction of this order_id, but not the notified one"
        } else if is_paid && shown.returned.as_ref().is_some_and(Returned::is_chargeback) {
            "notified as paid, but GET Status reports a chargeback, which may have been won"
        } else {
            return self.check_reversals_shown(subject, shown, deadline).await;
        };
        Err(unknown(why.to_owned()))
    }

    /// Refuses the notification of a reversal that neither the status nor the ledger has.
    async fn check_reversals_shown(
        &self,
        subject: Subject<'_>,
        shown: &Confirmed,
        deadline: &Deadline,
    ) -> Result<(), WebhookResponse> {
        let Some(notified) = &subject.charge.returned else { return Ok(()) };
        let gross = shown.amount;
        if shown.returned.as_ref().is_some_and(|returned| returned.covers(notified, gross)) {
            return Ok(());
        }
        let why = "GET Status does not show the refund or chargeback as it is notified".to_owned();
        let Some(Recorded { payment, .. }) = self.find_notified(subject, deadline).await? else {
            return Err(unknown(why));
        };
        let missing = notified.unrecorded(&payment, gross);
        if missing.is_empty() {
            return Ok(());
        }
        // The leader polls the refunds that it requested, so losing their notification needs no
        // alert.
        let are_polled =
            missing.iter().all(|key| attempt_of_key(&payment.name, key.as_str()).is_some());
        Err(if are_polled { not_now(why) } else { unknown(why) })
    }

    /// Asks Midtrans to resend the cancellation or denial of an unrecorded charge, until GET Status
    /// shows that the charge has ended. An outdated status could still confirm a late notification
    /// that the charge was paid.
    pub(super) async fn check_end_shown(
        &self,
        charge: &Charge,
        deadline: &mut Deadline,
    ) -> Result<(), WebhookResponse> {
        if !charge.is_cancelled_or_denied {
            return Ok(());
        }
        let is_behind = match self.get_status(charge, deadline).await? {
            Some(ChargeStatus::Paid(shown)) => ends_paid_transaction(charge, &shown),
            Some(ChargeStatus::NotPaid(_)) => true,
            _ => false,
        };
        if is_behind {
            return Err(not_now("GET Status does not show yet that the charge ended".to_owned()));
        }
        Ok(())
    }
}
