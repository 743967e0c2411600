//! The end of a request: its id, its log line, its span, and its count as an order or a payment.
//!
//! A log line for each request would flood the log in a surge. So in each minute, only the first
//! requests of a kind get their own line (see `log_budget`). Later requests share one line, and
//! get ids of the form `LINE_ID-NUMBER`. An operator can therefore always find the part of an id
//! before the dash in the log. Because the id depends on the outcome, it is chosen when the
//! response is ready.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use futures_util::{FutureExt, TryFutureExt};
use hyper::header::{HeaderName, HeaderValue};
use hyper::{HeaderMap, Request, Response};
use parking_lot::Mutex;
use stampede_base::trace::{Spans, TRACEPARENT};
use stampede_domain::Role;
use stampede_domain::portal::PortalName;
use tonic::Status;

use super::http2::CallResponse;
use super::log_budget::{Class, Kind, Turn, Window, new_id};
use crate::errors::{REASON_KEY, Reason};
use crate::methods::by_portal::Step;
use crate::metrics::CallMetrics;
use crate::security::Remote;
use crate::subject::{Notes, Subject, may_hold_key};
use crate::{drill_ledger, limits, methods};

pub const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// The log target of the request lines. A debug bundle leaves them out, so that they do not crowd
/// out rarer lines.
pub const LOG_TARGET: &str = module_path!();
/// The outcome of a request that succeeded.
pub const OK: &str = "OK";
/// The outcome of a request whose caller stopped waiting for the response.
const CANCELLED: &str = "CANCELLED";
/// The method that is logged for a request whose path names no known method.
pub const UNKNOWN_METHOD: &str = "Unknown";
/// The method that is logged for a gateway's notification.
pub const WEBHOOK: &str = "Webhook";
/// The name prefixes of read-only methods. Successful reads never get their own log line.
const READS: [&str; 6] = ["Get", "List", "Search", "Check", "Verify", "ServerReflection"];

/// The budget of log lines. It is global, because all ports of a process write to one log.
static WINDOW: Mutex<Window> = Mutex::new(Window::EMPTY);

/// Extension of a response: the log index at which its write took effect.
#[derive(Clone, Copy)]
pub struct LogIndex(pub u64);

/// A request that has no response yet.
pub struct Trace {
    pub method: &'static str,
    from: Option<IpAddr>,
    callers_id: Option<HeaderValue>,
    began: Instant,
    notes: Notes,
    /// Set for a call of the client port, until it has been counted.
    calls: Option<Arc<CallMetrics>>,
}

impl Trace {
    pub fn new(method: &'static str, headers: &HeaderMap, remote: &Remote) -> Self {
        let notes = Notes::default();
        notes.subject().traceparent = headers.get(TRACEPARENT).cloned();
        Self {
            method,
            from: remote.address(),
            callers_id: headers.get(REQUEST_ID).cloned(),
            began: Instant::now(),
            notes,
            calls: None,
        }
    }

    pub fn for_call<B>(request: &Request<B>, remote: &Remote) -> Self {
        Self::new(
            methods::find(request.uri().path()).map_or(UNKNOWN_METHOD, |method| method.name),
            request.headers(),
            remote,
        )
    }

    pub const fn notes(&self) -> &Notes {
        &self.notes
    }

    /// Attaches the notes to a request that may be part of a purchase, and starts its span.
    pub fn follow<B>(&self, request: &mut Request<B>) {
        request.extensions_mut().insert(self.notes.clone());
        let mut subject = self.notes.subject();
        subject.spans = Spans::of_call(subject.traceparent.as_ref().map(HeaderValue::as_bytes));
    }

    /// Like [`Self::follow`], and counts the call in `calls` if it is an order or a payment.
    pub fn follow_call<B>(&mut self, request: &mut Request<B>, calls: &Arc<CallMetrics>) {
        self.follow(request);
        self.notes.subject().is_drill = request.headers().contains_key(drill_ledger::METADATA_KEY);
        self.calls = Some(calls.clone());
    }

    /// The spans in whose scope the request must be served.
    pub fn spans(&self) -> Spans {
        self.notes.subject().spans.clone()
    }

    /// Adds the id to the response to a gRPC call.
    pub fn end_call(self, response: CallResponse) -> CallResponse {
        match response {
            Ok(served) => {
                let served = self.spans().scope(served);
                Ok(served.map_ok(|response| self.end_served(response)).boxed())
            }
            Err(mut headers) => {
                headers.insert(REQUEST_ID, self.end(outcome_of(&headers), None));
                Err(headers)
            }
        }
    }

    pub fn end_served<B>(self, mut response: Response<B>) -> Response<B> {
        let id = self.end(outcome_of(response.headers()), response.extensions().get().copied());
        response.headers_mut().insert(REQUEST_ID, id);
        response
    }

    /// Returns the request's id, and logs it unless it shares the line of an earlier request.
    pub fn end(mut self, outcome: &'static str, log_index: Option<LogIndex>) -> HeaderValue {
        let id = self.report(outcome, log_index);
        let mut value = HeaderValue::try_from(id).expect("an id is ASCII");
        // Mark the id as sensitive to keep it out of the HPACK table. Unique ids would otherwise
        // evict the headers that all shed calls repeat.
        value.set_sensitive(true);
        value
    }

    fn report(&mut self, outcome: &'static str, log_index: Option<LogIndex>) -> String {
        let subject = self.notes.subject();
        if let Some(calls) = self.calls.take() {
            count(&calls, self.method, outcome, &subject);
        }

        let kind = kind_of(self.method, outcome, &subject);
        let now = Instant::now();
        let is_traced = !subject.spans.is_empty();
        let turn = if is_traced { Turn::OwnLine } else { WINDOW.lock().next(kind, now) };
        if let Turn::Shared { id, number } = turn {
            return share_line(kind, id, number);
        }

        let request_id = text_of(new_id());
        tracing::info!(
            event = "request",
            request_id,
            method = kind.method,
            outcome,
            reason = kind.reason,
            portal = kind.portal.as_ref().map(PortalName::as_str),
            order = subject.order.map(tracing::field::display),
            payment = subject.loggable_payment(),
            drill = kind.is_drill.then_some(true),
            trace_id = subject.trace_id(),
            from = self.from.map(tracing::field::display),
            caller_request_id = self.callers_id.as_ref().and_then(well_formed),
            elapsed_ms = u64::try_from((now - self.began).as_millis()).unwrap_or(u64::MAX),
            log_index = log_index.map(|index| index.0),
            "responded"
        );
        if is_traced {
            end_span(kind, &subject, &request_id, log_index);
        }
        request_id
    }
}

/// A buyer whose portal stops waiting has failed too, although the node sends no error.
impl Drop for Trace {
    fn drop(&mut self) {
        if self.calls.is_some() {
            self.report(CANCELLED, None);
        }
    }
}

/// Logs a failure that the request's own line does not show, such as that of a command in a batch.
pub fn log_refusal(method: &'static str, reason: &'static str, subject: &Subject) {
    let kind = Kind { is_part: true, ..kind_of(method, reason, subject) };
    let turn = WINDOW.lock().next(kind, Instant::now());
    match turn {
        Turn::OwnLine => tracing::info!(
            event = "refusal",
            method,
            reason,
            portal = kind.portal.as_ref().map(PortalName::as_str),
            order = subject.order.map(tracing::field::display),
            payment = subject.loggable_payment(),
            drill = kind.is_drill.then_some(true),
            trace_id = subject.trace_id(),
            "did not succeed"
        ),
        Turn::Shared { id, number: 1 } => log_shared_line(kind, id),
        Turn::Shared { .. } => {}
    }
}

/// Counts a call that is an order or a payment. The commands of a batch are counted one by one, so
/// the call counts only if it fails as a whole.
fn count(calls: &CallMetrics, method: &str, outcome: &'static str, subject: &Subject) {
    let failure = (outcome != OK).then_some(outcome);
    match (method, failure, subject.role) {
        ("PlaceOrder", ..) => calls.portals.count(Step::Order, subject, failure),
        ("RecordPayment", ..) => calls.portals.count(Step::Payment, subject, failure),
        ("SubmitBatch" | "SubmitStream", Some(reason), None | Some(Role::Portal)) => {
            calls.portals.count_failed_batch(Step::Order, subject, reason);
        }
        ("SubmitBatch" | "SubmitStream", Some(reason), Some(Role::Gateway)) => {
            calls.portals.count_failed_batch(Step::Payment, subject, reason);
        }
        _ => {}
    }
}

fn kind_of(method: &'static str, outcome: &'static str, subject: &Subject) -> Kind {
    let failure = (outcome != OK).then_some(outcome);
    let reason = match failure {
        // A notification's outcome is only its HTTP status.
        Some(_) if method == WEBHOOK => subject.reason.or(failure),
        _ => failure.or(subject.reason),
    };
    let has_ids = subject.order.is_some() || subject.payment.is_some();
    let class = match reason {
        None if READS.iter().any(|word| method.starts_with(word)) => Class::Read,
        None => Class::Write,
        Some(_) if has_ids && !subject.is_unverified && !subject.is_drill => Class::FailedPurchase,
        Some(_) => Class::Failure,
    };
    let Subject { portal, is_drill, .. } = *subject;
    Kind { class, method, outcome, reason, portal, is_drill, is_part: false }
}

/// Returns the id of a request that shares the line `id`. The first such request logs that line.
fn share_line(kind: Kind, id: u64, number: u64) -> String {
    if number == 1 {
        log_shared_line(kind, id);
    }
    format!("req_{id:016x}-{number}")
}

fn log_shared_line(kind: Kind, id: u64) {
    tracing::info!(
        event = "requests",
        request_id = text_of(id),
        method = kind.method,
        outcome = kind.outcome,
        reason = kind.reason,
        portal = kind.portal.as_ref().map(PortalName::as_str),
        drill = kind.is_drill.then_some(true),
        "these share one line for up to a minute"
    );
}

fn end_span(kind: Kind, subject: &Subject, request_id: &str, log_index: Option<LogIndex>) {
    let attributes = [
        ("stampede.request_id", Some(request_id.to_owned())),
        ("stampede.portal", kind.portal.map(|portal| portal.as_str().to_owned())),
        ("stampede.order_id", subject.order.map(|order| order.to_string())),
        ("stampede.payment", subject.loggable_payment()),
        ("stampede.reason", kind.reason.map(str::to_owned)),
        ("stampede.log_index", log_index.map(|index| index.0.to_string())),
    ];
    for (key, value) in attributes {
        if let Some(value) = value {
            subject.spans.set(key, value);
        }
    }
    subject.spans.end(kind.method, kind.reason.filter(|_| kind.outcome != OK));
}

/// Only a failure has its status in the headers. A success, and any stream, has it in the trailers.
fn outcome_of(headers: &HeaderMap) -> &'static str {
    match headers.get(Status::GRPC_STATUS) {
        Some(code) if code != "0" => {
            let reason =
                headers.get(REASON_KEY).and_then(|name| Reason::from_name(name.to_str().ok()?));
            reason.map_or("FAILED", Reason::name)
        }
        _ => OK,
    }
}

fn text_of(id: u64) -> String {
    format!("req_{id:016x}")
}

/// Returns the caller's own request id if it is safe to log. Text that looks like an API key is
/// never logged, in case the caller put its key into the wrong header.
fn well_formed(id: &HeaderValue) -> Option<&str> {
    let is_plain = |text: &&str| {
        text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._:/=+-".contains(&byte))
    };
    let text = id.to_str().ok().filter(is_plain)?;
    ((1..=limits::CALLER_REQUEST_ID_CHARS_MAX).contains(&text.len()) && !may_hold_key(text))
        .then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_id_of_the_caller_is_logged() {
        let is_logged = |text: &str| well_formed(&text.parse().unwrap()).is_some();
        for id in ["0192f0c1-2345-7abc-8def-0123456789ab", "Root=1-67891233-abcdef", "web:7/a.b_c"]
        {
            assert!(is_logged(id), "{id}");
        }
        for id in ["", "a b", "\"quoted\"", "stampede_0123", &"a".repeat(129)] {
            assert!(!is_logged(id), "{id}");
        }
    }
}
