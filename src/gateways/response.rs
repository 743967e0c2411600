//! HTTP response to a webhook notification, and the log line of one that needs review.

use axum::Json;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use stampede_api::issuance::refund_reason;
use stampede_api::wire;
use stampede_domain::refund::failure::FailedTransferOf;
use stampede_domain::{
    OrderId, Payment, PaymentName, PaymentOutcome, Refusal, Reply, ReversedPayment,
};
use stampede_net::balancer;
use stampede_net::errors::{Effect, Failure, Reason};
use stampede_net::methods::by_portal::Verdict;
use stampede_net::subject::Subject;

use super::midtrans::Charge;
use super::{Notification, NotificationIds, Outcome};
use crate::limits;

pub struct WebhookResponse {
    pub outcome: Outcome,
    /// Human-readable explanation, which a success does not have. It may quote the notification, so
    /// it is truncated.
    message: Option<String>,
    /// Set only for an authenticated notification.
    about: About,
    /// Name and value of one additional member of the JSON body.
    extra: Option<(&'static str, Value)>,
    /// The reason of the error, or why a payment issued no stamps.
    reason: Option<&'static str>,
}

/// The ids in a response and in its log line.
#[derive(Default, PartialEq)]
struct About {
    payment: Option<PaymentName>,
    order: Option<OrderId>,
    /// The id by which Midtrans' dashboard finds the payment.
    transaction: Option<Box<str>>,
}

impl WebhookResponse {
    pub(super) fn new(outcome: Outcome, message: Option<String>) -> Self {
        let message = message
            .map(|message| message.chars().take(limits::WEBHOOK_MESSAGE_CHARS_MAX).collect());
        Self { outcome, message, about: About::default(), extra: None, reason: None }
    }

    pub(super) fn from_failure(outcome: Outcome, failure: Failure) -> Self {
        let more = Some(("error", failure.error_info()));
        let reason = Some(failure.reason.name());
        Self { extra: more, reason, ..Self::new(outcome, Some(failure.message)) }
    }

    /// Builds the response for a payment that is in the ledger.
    pub(super) fn from_payment(payment: &PaymentOutcome, reply: &Reply, term: u64) -> Self {
        let outcome = if reply.replayed {
            Outcome::Replayed
        } else if payment.serials().is_some() {
            Outcome::Recorded
        } else {
            Outcome::RefundDue
        };
        let details = json!({
            "outcome": wire::payment_outcome(payment).as_str_name(),
            "log_index": reply.place.log_index, "offset": reply.place.offset, "replayed": reply.replayed, "term": term,
        });
        let reason = refund_reason(payment).filter(|_| outcome == Outcome::RefundDue);
        let why =
            reason.map(|name| format!("no stamps were issued: {}", name.to_ascii_lowercase()));
        Self { extra: Some(("payment", details)), reason, ..Self::new(outcome, why) }
    }

    /// Builds the response for a reversal that is in the ledger.
    pub(super) fn from_reversal(reversed: &ReversedPayment, reply: &Reply, term: u64) -> Self {
        let ReversedPayment { payment, order, reversal } = reversed;
        let [amount, refund_part, loss] =
            [reversal.amount, reversal.refund_part, reversal.loss].map(wire::idr);
        let details = json!({
            "kind": reversal.kind.name(), "amount_idr": amount, "refund_part_idr": refund_part,
            "stamps_voided": reversal.stamps_voided, "loss_idr": loss,
            "log_index": reply.place.log_index, "offset": reply.place.offset, "replayed": reply.replayed, "term": term,
        });
        let kind = reversal.kind.name();
        let stamps = reversal.stamps_voided;
        let void = if stamps == 1 {
            "1 stamp is void".to_owned()
        } else {
            format!("{stamps} stamps are void")
        };
        let what = format!(
            "{kind} of Rp{amount} recorded: Rp{refund_part} paid a refund, {void}, Rp{loss} is \
             lost"
        );
        let about =
            About { payment: Some(payment.clone()), order: Some(*order), transaction: None };
        Self {
            about,
            extra: Some(("reversal", details)),
            ..Self::new(Outcome::ReversalRecorded, Some(what))
        }
    }

    /// Builds the response for a dispute, or an unconfirmed refund, that holds the refund due.
    pub(super) fn from_hold(reply: &Reply, term: u64) -> Self {
        let details = json!({
            "log_index": reply.place.log_index, "offset": reply.place.offset, "replayed": reply.replayed, "term": term,
        });
        let what = (!reply.replayed)
            .then(|| "no refund of this payment is paid until the gateway has decided".to_owned());
        let outcome = if reply.replayed { Outcome::Replayed } else { Outcome::Recorded };
        Self { extra: Some(("dispute", details)), ..Self::new(outcome, what) }
    }

    /// Builds the response for a failed transfer that is in the ledger.
    pub(super) fn from_failed_transfer(
        failed: &FailedTransferOf,
        reply: &Reply,
        term: u64,
    ) -> Self {
        let [amount, made_due] = [failed.failure.amount, failed.failure.made_due].map(wire::idr);
        let details = json!({
            "amount_idr": amount, "made_due_idr": made_due,
            "log_index": reply.place.log_index, "offset": reply.place.offset, "replayed": reply.replayed, "term": term,
        });
        let outcome = match made_due {
            _ if reply.replayed => Outcome::Replayed,
            0 => Outcome::Recorded,
            _ => Outcome::RefundDue,
        };
        let what = format!("Rp{amount} came back, and Rp{made_due} fell due");
        let about = About {
            payment: Some(failed.payment.clone()),
            order: Some(failed.order),
            transaction: None,
        };
        Self { about, extra: Some(("failure", details)), ..Self::new(outcome, Some(what)) }
    }

    /// Adjusts a response for a notification that has already written to the ledger. An
    /// `Unavailable` failure must not claim that nothing was done, so its reason becomes
    /// `OutcomeUnknown`. The gateway resends the notification either way.
    pub(super) fn after_write(self) -> Self {
        if self.outcome != Outcome::Unavailable {
            return self;
        }
        let cause = self.message.unwrap_or_default();
        let message =
            format!("it may be recorded, but a later step failed, so send it again: {cause}");
        Self {
            about: self.about,
            ..Self::from_failure(self.outcome, Failure::new(Reason::OutcomeUnknown, message))
        }
    }

    /// Prefixes the message with `words`, such as the gateway's status or a reason.
    pub(super) fn explained(self, words: &str) -> Self {
        let message =
            self.message.map_or_else(|| words.to_owned(), |message| format!("{words}: {message}"));
        Self { message: Self::new(self.outcome, Some(message)).message, ..self }
    }

    /// Flags the response for review, which raises the alert about unrecorded notifications. A
    /// conflict or an unavailable outcome stays as it is, because the gateway resends those.
    pub(super) fn needing_review(self, why: &str) -> Self {
        if matches!(self.outcome, Outcome::Conflict | Outcome::Unavailable) {
            return self;
        }
        Self { outcome: Outcome::Reversed, ..self }
            .explained(&format!("{why}, so check it at the gateway"))
    }

    /// Turns a `TransferFailed` refusal into an acknowledgement. The ledger gives that refusal when
    /// a refund's success is reported after its failure was recorded.
    pub(super) fn ignoring_failed_transfer(self) -> Self {
        let is_late = self.reason == Some(Refusal::TransferFailed.reason());
        if is_late { Self { outcome: Outcome::Ignored, ..self } } else { self }
    }

    /// Sets the payment's name in the response. The ledger's name may differ from the id in the
    /// notification.
    pub(super) fn naming(mut self, payment: PaymentName) -> Self {
        self.about.payment = Some(payment);
        self
    }

    pub(super) fn about_payment(mut self, payment: &Payment) -> Self {
        self.about.order = Some(payment.order);
        self.naming(payment.name.clone())
    }

    /// Adds the ids that the response does not have yet.
    pub fn about(mut self, about: NotificationIds) -> Self {
        let payment = self.about.payment.take().or(about.payment);
        let order = self.about.order.or(about.order);
        let transaction = about.transaction.map(|id| id.to_string().into_boxed_str());
        Self { about: About { payment, order, transaction }, ..self }
    }

    /// Like [`Self::about`], but also adds a transaction id that is not a UUID.
    pub(super) fn about_notification(self, notification: Notification) -> Self {
        let mut response = self.about(notification.about);
        if let Some(id) = notification.charge.as_ref().and_then(Charge::loggable_transaction) {
            response.about.transaction = Some(id.as_str().into());
        }
        response
    }

    /// Whether the gateway takes this response as final, and does not resend the notification.
    pub(super) fn is_acknowledged(&self) -> bool {
        status_of(self.outcome).is_success()
    }

    /// Returns what an authentic notification meant for its buyer, and the reason unless all went
    /// well.
    pub(super) fn verdict(&self) -> (Verdict, Option<&'static str>) {
        let is_payment = matches!(self.extra, Some(("payment", _)));
        match self.outcome {
            Outcome::Recorded if is_payment => (Verdict::Paid, None),
            Outcome::RefundDue if is_payment => (Verdict::RefundDue, self.reason),
            Outcome::Replayed => (Verdict::Repeated, None),
            Outcome::Recorded
            | Outcome::RefundDue
            | Outcome::Ignored
            | Outcome::ReversalRecorded => (Verdict::Ignored, None),
            Outcome::Reversed => (Verdict::Ignored, Some("REVERSED")),
            Outcome::Unknown => (Verdict::Refused, Some("UNKNOWN_STATUS")),
            Outcome::Unavailable => {
                (Verdict::Refused, self.reason.or(Some(Reason::GatewayUnavailable.name())))
            }
            Outcome::Conflict
            | Outcome::Unusable
            | Outcome::Forged
            | Outcome::Malformed
            | Outcome::Oversized
            | Outcome::NotConfigured => (Verdict::Refused, self.reason.or(Some("UNUSABLE"))),
        }
    }

    pub(super) const fn order(&self) -> Option<OrderId> {
        self.about.order
    }

    pub(super) fn name_in(&self, subject: &mut Subject) {
        subject.order = self.about.order;
        subject.payment.clone_from(&self.about.payment);
    }

    /// Logs the outcome with the ledger's ids, by which an operator finds the payment here and at
    /// the gateway. No other id from the notification is logged.
    pub fn log(&self, gateway: &str) {
        let outcome = self.outcome.name();
        let message = self.message.as_deref().unwrap_or_default();
        match (self.outcome, self.about == About::default()) {
            (Outcome::Replayed | Outcome::Ignored, _) => {}
            (Outcome::Recorded, _) if self.message.is_none() => {}
            // Any sender can cause these, including by a partial request. The metric counts them,
            // and debug level keeps them from flooding the log.
            (
                Outcome::Forged | Outcome::Malformed | Outcome::Oversized | Outcome::NotConfigured,
                _,
            )
            | (Outcome::Unavailable, true) => {
                tracing::debug!(
                    event = "webhook_notice",
                    gateway,
                    outcome,
                    "webhook notification: {message}"
                );
            }
            _ => {
                let About { payment, order, transaction } = &self.about;
                tracing::warn!(
                    event = "webhook_notice",
                    gateway,
                    outcome,
                    payment = payment.as_ref().map(tracing::field::display),
                    order = order.as_ref().map(tracing::field::display),
                    transaction = transaction.as_ref().map(tracing::field::display),
                    "webhook notification: {message}"
                );
            }
        }
    }

    /// `request` has the headers of the notification.
    pub(super) fn into_http(self, request: &HeaderMap) -> Response {
        self.into_http_with(request, |_| json!({}))
    }

    /// `members` returns the JSON object to which the response's own members are added.
    pub(super) fn into_http_with(
        mut self,
        request: &HeaderMap,
        members: impl FnOnce(StatusCode) -> Value,
    ) -> Response {
        let mut status = status_of(self.outcome);
        if self.outcome == Outcome::Unavailable
            && balancer::may_be_repeat(request)
            && let Some(("error", error)) = &mut self.extra
        {
            error["metadata"]["effect"] = Effect::Unknown.name().into();
            if error["reason"] == Reason::Overloaded.name() {
                status = StatusCode::TOO_MANY_REQUESTS;
            }
        }

        let outcome = if self.outcome == Outcome::ReversalRecorded {
            Outcome::Reversed
        } else {
            self.outcome
        };
        let mut body = members(status);
        body["outcome"] = outcome.name().into();
        if let Some(message) = self.message {
            body["message"] = message.into();
        }
        let About { payment, order, transaction } = self.about;
        let names = [
            ("payment", payment.map(|name| name.to_string())),
            ("order", order.map(|id| id.to_string())),
            ("transaction", transaction.map(String::from)),
        ];
        for (name, id) in names {
            if let Some(id) = id {
                body["about"][name] = id.into();
            }
        }
        if let Some((name, value)) = self.extra {
            body[name] = value;
        }
        let mut response = (status, Json(body)).into_response();
        if self.outcome == Outcome::Unavailable {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}

fn status_of(outcome: Outcome) -> StatusCode {
    match outcome {
        Outcome::Recorded | Outcome::RefundDue | Outcome::Replayed | Outcome::Ignored => {
            StatusCode::OK
        }
        Outcome::Reversed | Outcome::ReversalRecorded => StatusCode::OK,
        Outcome::Malformed | Outcome::Unusable => StatusCode::BAD_REQUEST,
        Outcome::Forged => StatusCode::UNAUTHORIZED,
        Outcome::NotConfigured => StatusCode::NOT_FOUND,
        Outcome::Conflict => StatusCode::CONFLICT,
        Outcome::Oversized => StatusCode::PAYLOAD_TOO_LARGE,
        Outcome::Unknown => StatusCode::UNPROCESSABLE_ENTITY,
        Outcome::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
    }
}
