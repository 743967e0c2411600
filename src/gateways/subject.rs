//! A Midtrans charge as it is notified, and as it is recorded.

use stampede_domain::{OrderId, Payment, PaymentId, PaymentName, Reversal, ReversalKind, Rupiah};

use super::midtrans::Charge;
use super::midtrans::returns::Books;
use super::{Notification, ReportedStatus};

/// The charge that a notification or a poll is about.
#[derive(Clone, Copy)]
pub(super) struct Subject<'a> {
    pub(super) notification: &'a Notification,
    pub(super) charge: &'a Charge,
    /// The payment name that is derived from the charge's `order_id`.
    pub(super) name: &'a PaymentName,
    pub(super) order: OrderId,
}

impl<'a> Subject<'a> {
    pub(super) fn from_notification(notification: &'a Notification) -> Option<Self> {
        let charge = notification.charge.as_ref()?;
        let about = &notification.about;
        Some(Self { notification, charge, name: about.payment.as_ref()?, order: about.order? })
    }

    /// Returns the ids of `payment` that may be transaction ids: its name and aliases, except the
    /// charge's `order_id`.
    pub(super) fn transactions(self, payment: &Payment) -> Vec<PaymentId> {
        let is_order_id =
            |id: &PaymentId| *id == self.name.payment_id || id.as_str() == self.charge.order_id;
        payment
            .aliases
            .iter()
            .chain([&payment.name.payment_id])
            .filter(|id| !is_order_id(id))
            .cloned()
            .collect()
    }

    /// Returns why a "paid" notification may report new money rather than repeat the recorded
    /// `payment`, if there is a reason. This check is used when no current status confirms the
    /// notification.
    pub(super) fn doubt(self, payment: &Payment) -> Option<&'static str> {
        let known = self.transactions(payment);
        let notified = self.charge.transaction.as_ref();
        let is_same = notified.is_some_and(|id| known.contains(id));
        let is_other_method = payment
            .method
            .zip(self.notification.details.method)
            .is_some_and(|(first, now)| first != now);
        if !is_same && (is_other_method || (notified.is_some() && !known.is_empty())) {
            return Some("notified as paid by another transaction than the recorded one");
        }
        let is_late = |reversal: &Reversal| {
            // If the refund's notification arrived first, the refund and the payment were recorded
            // in one log entry. The payment's notification is then merely late.
            reversal.place.log_index == payment.recorded.log_index
                || (is_same && reversal.kind == ReversalKind::Refund)
        };
        let may_have_come_back = payment.reversed_at_gateway() >= payment.amount
            && !payment.gateway_reversals().all(is_late);
        may_have_come_back
            .then_some("notified as paid, but the payment is recorded as wholly reversed")
    }

    pub(super) fn is_notified_as_paid(self) -> bool {
        matches!(self.notification.told, ReportedStatus::Paid(_))
    }
}

pub(super) struct Recorded {
    pub(super) payment: Payment,
    pub(super) has_refund_due: bool,
}

impl Recorded {
    pub(super) const fn books(&self, gross: Rupiah) -> Books<'_> {
        Books {
            name: &self.payment.name,
            address: &self.payment.name,
            payment: Some(&self.payment),
            gross,
            has_refund_due: self.has_refund_due,
        }
    }
}
