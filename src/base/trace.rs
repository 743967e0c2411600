//! Distributed tracing: the spans of a call, and their propagation as W3C Trace Context.
//!
//! A traced call has one span, with a child for each [`Phase`]. Calls are batched, so a [`Spans`]
//! value stands for any number of calls, and each of them shows the phases of its batch. For calls
//! that are not traced, the value is empty, and neither allocates nor reads a clock.
//!
//! The spans are never entered. So log lines do not mention them, and they collect no log events.

use std::collections::HashMap;
use std::fmt::Display;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use opentelemetry::Context;
use opentelemetry::propagation::TextMapPropagator as _;
use opentelemetry::trace::{Status, TraceContextExt as _};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use parking_lot::Mutex;
use strum::IntoStaticStr;
use tracing::Span;
use tracing_opentelemetry::OpenTelemetrySpanExt as _;

use crate::limits;

/// The header in which a caller names its trace.
pub const TRACEPARENT: &str = "traceparent";
/// The `tracing` target of these spans. No other spans are exported.
pub const TARGET: &str = "stampede_spans";

/// Unset in a process that exports no spans.
static SAMPLER: OnceLock<Sampler> = OnceLock::new();

tokio::task_local! {
    static CURRENT: Spans;
}

/// Starts tracing. In each second, at most `calls_per_second` calls are traced at their callers'
/// request, and as many of those that name no trace.
pub fn enable(calls_per_second: u64) {
    SAMPLER.get_or_init(|| Sampler::new(calls_per_second));
}

/// The trace id in a `traceparent` header, if the header is valid.
#[must_use]
pub fn id_in(traceparent: &[u8]) -> Option<String> {
    extract(traceparent).as_ref().map(id_of)
}

/// What a call is waiting for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Phase {
    /// Authentication, load shedding, the request's body and its validation.
    Admission,
    Read,
    /// A place in a batch.
    Queue,
    /// The leader's response.
    Forward,
    /// A quorum's disks.
    Commit,
    Apply,
}

impl Phase {
    fn name(self) -> &'static str {
        self.into()
    }

    const fn kind(self) -> &'static str {
        if matches!(self, Self::Forward) { "client" } else { "internal" }
    }
}

/// The spans of the traced calls in a request or a batch. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Spans(Vec<Arc<Mutex<Option<OpenCall>>>>);

#[derive(Debug)]
struct OpenCall {
    phase: Option<Span>,
    phases_begun: usize,
    span: Span,
}

impl Spans {
    /// Samples a client's call, and begins its admission.
    #[must_use]
    pub fn of_call(traceparent: Option<&[u8]>) -> Self {
        let Some(sampler) = SAMPLER.get() else { return Self::default() };
        let parent = traceparent.and_then(extract);
        if !sampler.samples(parent.as_ref(), Instant::now()) {
            return Self::default();
        }

        let spans = Self::start([parent.unwrap_or_default()]);
        spans.begin(Phase::Admission);
        spans
    }

    /// Continues the traces of a forwarded batch. The peer has already sampled them.
    #[must_use]
    pub fn of_forwarded(traceparents: &[String]) -> Self {
        if SAMPLER.get().is_none() {
            return Self::default();
        }
        Self::start(traceparents.iter().filter_map(|parent| extract(parent.as_bytes())))
    }

    fn start(parents: impl IntoIterator<Item = Context>) -> Self {
        let start = |parent| {
            let span =
                tracing::info_span!(target: TARGET, parent: None, "call", otel.kind = "server");
            // This fails only if no layer exports the span.
            let _ = span.set_parent(parent);
            Arc::new(Mutex::new(Some(OpenCall { phase: None, phases_begun: 0, span })))
        };
        Self(parents.into_iter().map(start).collect())
    }

    /// The spans of the enclosing [`Self::scope`], or none.
    #[must_use]
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    /// Runs `work` with these as the [current](Self::current) spans.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    /// Joins the spans of the requests in a batch.
    pub fn joined<'a>(parts: impl IntoIterator<Item = &'a Self>) -> Self {
        Self(parts.into_iter().flat_map(|part| &part.0).cloned().collect())
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Ends the current phase, and begins the next.
    pub fn begin(&self, phase: Phase) {
        self.for_each(|call| {
            call.phase = None;
            call.phases_begun += 1;
            if call.phases_begun <= limits::TRACE_PHASES_MAX {
                call.phase = Some(tracing::info_span!(
                    target: TARGET,
                    parent: &call.span,
                    "phase",
                    otel.name = phase.name(),
                    otel.kind = phase.kind(),
                ));
            }
        });
    }

    pub fn end_phase(&self) {
        self.for_each(|call| call.phase = None);
    }

    /// Sets an attribute. It leaves the cluster, so it must not be an account id or a stamp's code.
    pub fn set(&self, key: &'static str, value: impl Display) {
        self.for_each(|call| call.span.set_attribute(key, value.to_string()));
    }

    /// Names the calls and ends them, even if a queue still holds a clone. `failure` is the reason
    /// of an error.
    pub fn end(&self, method: &'static str, failure: Option<&'static str>) {
        for call in self.0.iter().filter_map(|call| call.lock().take()) {
            call.span.context().span().update_name(method);
            if let Some(reason) = failure {
                call.span.set_attribute("error.type", reason);
                call.span.set_status(Status::error(reason));
            }
        }
    }

    /// The trace id of the first call, until it ends.
    #[must_use]
    pub fn trace_id(&self) -> Option<String> {
        self.0.first()?.lock().as_ref().map(|call| id_of(&call.span.context()))
    }

    /// The `traceparent` of each call's current phase, under which a peer continues the trace.
    #[must_use]
    pub fn traceparents(&self) -> Vec<String> {
        let mut traceparents = Vec::new();
        self.for_each(|call| traceparents.extend(call.phase.as_ref().and_then(inject)));
        traceparents
    }

    fn for_each(&self, mut visit: impl FnMut(&mut OpenCall)) {
        for call in &self.0 {
            if let Some(call) = call.lock().as_mut() {
                visit(call);
            }
        }
    }
}

/// Parses a `traceparent`. `tracestate` is not read, because it is free text from the caller.
fn extract(traceparent: &[u8]) -> Option<Context> {
    if traceparent.len() > limits::TRACEPARENT_BYTES_MAX {
        return None;
    }

    let text = str::from_utf8(traceparent).ok()?;
    // The propagator would pad a short id, and so join a trace that the caller did not name.
    if !text.split('-').take(4).map(str::len).eq([2, 32, 16, 2]) {
        return None;
    }

    let headers = HashMap::from([(TRACEPARENT.to_owned(), text.to_owned())]);
    let context = TraceContextPropagator::new().extract_with_context(&Context::new(), &headers);
    context.has_active_span().then_some(context)
}

fn inject(span: &Span) -> Option<String> {
    let mut headers = HashMap::new();
    TraceContextPropagator::new().inject_context(&span.context(), &mut headers);
    headers.remove(TRACEPARENT)
}

fn id_of(context: &Context) -> String {
    context.span().span_context().trace_id().to_string()
}

/// Rate-limiting sampler. A ratio would trace too few calls on a quiet day and too many in a rush.
struct Sampler {
    calls_per_second: u64,
    /// Calls whose callers ask for a trace. They have their own budget, so that a rush of other
    /// calls does not displace them.
    requested: Mutex<Window>,
    without_parent: Mutex<Window>,
}

#[derive(Default)]
struct Window {
    began: Option<Instant>,
    calls: u64,
}

impl Sampler {
    fn new(calls_per_second: u64) -> Self {
        Self { calls_per_second, requested: Mutex::default(), without_parent: Mutex::default() }
    }

    fn samples(&self, parent: Option<&Context>, now: Instant) -> bool {
        let mut window = match parent {
            Some(parent) if parent.span().span_context().is_sampled() => self.requested.lock(),
            Some(_) => return false,
            None => self.without_parent.lock(),
        };
        if window.began.is_none_or(|began| now.duration_since(began).as_secs() > 0) {
            *window = Window { began: Some(now), calls: 0 };
        }

        window.calls = window.calls.saturating_add(1);
        window.calls <= self.calls_per_second
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const TRACE_ID: &str = "0af7651916cd43dd8448eb211c80319c";

    fn traceparent(flags: &str) -> String {
        format!("00-{TRACE_ID}-b7ad6b7169203331-{flags}")
    }

    #[test]
    fn only_a_valid_traceparent_has_a_trace_id() {
        assert_eq!(id_in(traceparent("00").as_bytes()).as_deref(), Some(TRACE_ID));

        let zero = traceparent("01").replace(TRACE_ID, &"0".repeat(32));
        let long = format!("{}{}", traceparent("01"), " ".repeat(limits::TRACEPARENT_BYTES_MAX));
        for invalid in [&b""[..], b"\xff", b"a-b-c-d", zero.as_bytes(), long.as_bytes()] {
            assert_eq!(id_in(invalid), None, "{invalid:?}");
        }
    }

    #[test]
    fn sampled_flag_is_honoured_within_a_budget_of_its_own() {
        let sampler = Sampler::new(3);
        let sampled = extract(traceparent("01").as_bytes());
        let unsampled = extract(traceparent("00").as_bytes());
        let traced = |parent: &Option<Context>, now| {
            (0..100).filter(|_| sampler.samples(parent.as_ref(), now)).count()
        };

        let now = Instant::now();
        assert_eq!(traced(&unsampled, now), 0);
        assert_eq!(traced(&None, now), 3);
        assert_eq!(traced(&sampled, now), 3);
        assert_eq!(traced(&sampled, now + Duration::from_millis(999)), 0);
        assert_eq!(traced(&sampled, now + Duration::from_secs(1)), 3);
    }

    #[test]
    fn nothing_is_traced_without_an_exporter() {
        assert!(Spans::of_call(Some(traceparent("01").as_bytes())).is_empty());
        assert!(Spans::of_forwarded(&[traceparent("01")]).is_empty());
    }
}
