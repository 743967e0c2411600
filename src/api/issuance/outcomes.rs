//! The ids and outcomes of commands, for the request log and the counters of orders and payments.

use std::sync::Arc;

use stampede_consensus::admission::places_order;
use stampede_domain::{Action, Command, Outcome, PaymentOutcome};
use stampede_net::Call;
use stampede_net::connection::request_log::log_refusal;
use stampede_net::errors::Failure;
use stampede_net::methods::by_portal::Step;
use stampede_net::metrics::CallMetrics;
use stampede_net::subject::{Notes, Subject};
use stampede_proto::v1;
use stampede_proto::v1::command::Command as WireCommand;

use crate::wire;

/// Returns why a payment issued no stamps, such as `WRONG_AMOUNT`.
#[must_use]
pub fn refund_reason(payment: &PaymentOutcome) -> Option<&'static str> {
    wire::payment_outcome(payment).as_str_name().strip_prefix("PAYMENT_OUTCOME_REFUND_DUE_")
}

/// A request that names an order or a payment. The ids are noted even if another field is invalid.
pub(super) trait Named {
    fn name_in(&self, subject: &mut Subject);
}

impl Named for v1::PlaceOrderRequest {
    fn name_in(&self, subject: &mut Subject) {
        subject.set_order(&self.order_id);
        subject.set_account(&self.account_id);
    }
}

impl Named for v1::RecordPaymentRequest {
    fn name_in(&self, subject: &mut Subject) {
        subject.set_order(&self.order_id);
        subject.set_payment(&self.gateway, &self.payment_id);
    }
}

impl Named for v1::GetPaymentRequest {
    fn name_in(&self, subject: &mut Subject) {
        subject.set_payment(&self.gateway, &self.payment_id);
    }
}

impl Named for v1::StampFromAccountRequest {
    /// The ledger chooses the order.
    fn name_in(&self, _: &mut Subject) {}
}

macro_rules! named_by_order {
    ($( $request:ident ),*) => {$(
        impl Named for v1::$request {
            fn name_in(&self, subject: &mut Subject) {
                subject.set_order(&self.order_id);
            }
        }
    )*};
}

named_by_order!(CancelOrderRequest, VoidOrderRequest, StampDocumentRequest, GetOrderRequest);

/// Notes the ids of a call that has been authorised and admitted.
pub(super) fn note_ids(call: &Call, request: &impl Named) -> Notes {
    let notes = Notes::of(&call.extensions);
    let mut subject = notes.subject();
    request.name_in(&mut subject);
    subject.is_unverified = false;
    drop(subject);
    notes
}

pub(super) fn note_reply(subject: &mut Subject, receipt: v1::Receipt, outcome: &Outcome) {
    subject.is_replayed = receipt.replayed;
    subject.reason = match outcome {
        Outcome::PaymentRecorded(payment) if !receipt.replayed => refund_reason(payment),
        _ => None,
    };
}

/// Returns the request in a command of a batch, and what it counts as.
fn parts(command: &v1::Command) -> (Option<&dyn Named>, Option<Step>) {
    match &command.command {
        Some(WireCommand::PlaceOrder(request)) => (Some(request), Some(Step::Order)),
        Some(WireCommand::RecordPayment(request)) => (Some(request), Some(Step::Payment)),
        Some(WireCommand::CancelOrder(request)) => (Some(request), None),
        Some(WireCommand::VoidOrder(request)) => (Some(request), None),
        Some(WireCommand::StampDocument(request)) => (Some(request), None),
        Some(WireCommand::StampFromAccount(_)) | None => (None, None),
    }
}

/// Counts the commands of a caller's batches, and logs those that fail.
#[derive(Clone)]
pub(super) struct BatchReport {
    method: &'static str,
    calls: Arc<CallMetrics>,
    /// The subject of the call, and then of each command in turn.
    subject: Subject,
}

impl BatchReport {
    pub(super) fn new(method: &'static str, call: &Call, calls: &Arc<CallMetrics>) -> Self {
        let subject = Notes::of(&call.extensions).subject().clone();
        Self { method, calls: calls.clone(), subject: Subject { is_unverified: false, ..subject } }
    }

    pub(super) fn received(&self, commands: &[v1::Command]) {
        for step in [Step::Order, Step::Payment] {
            let size = commands.iter().filter(|command| parts(command).1 == Some(step)).count();
            self.calls.portals.note_batch(step, &self.subject, size as u64);
        }
    }

    /// Reports a command that was not submitted.
    pub(super) fn rejected(&self, command: &v1::Command, failure: &Failure) {
        let (request, step) = parts(command);
        let mut subject = self.subject.clone();
        if let Some(request) = request {
            request.name_in(&mut subject);
        }
        self.report(step, &subject, Some(failure));
    }

    /// Reports a command that was submitted. `reply` is the ledger's, if it gave one.
    pub(super) fn submitted(
        &mut self,
        command: &Command,
        reply: Option<(v1::Receipt, &Outcome)>,
        failure: Option<&Failure>,
    ) {
        self.subject.reason = None;
        if let Some((receipt, outcome)) = reply {
            note_reply(&mut self.subject, receipt, outcome);
        }
        if failure.is_some() || self.subject.reason.is_some() {
            self.subject.set_command(command);
        }

        let payment = matches!(command.action, Action::RecordPayment(_)).then_some(Step::Payment);
        let step = if places_order(command) { Some(Step::Order) } else { payment };
        self.report(step, &self.subject, failure);
    }

    fn report(&self, step: Option<Step>, subject: &Subject, failure: Option<&Failure>) {
        let failure = failure.map(|failure| failure.reason.name());
        if let Some(step) = step {
            self.calls.portals.count(step, subject, failure);
        }
        if let Some(reason) = failure.or(subject.reason) {
            log_refusal(self.method, reason, subject);
        }
    }
}
