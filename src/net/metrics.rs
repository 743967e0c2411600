//! gRPC server metrics in the shape of go-grpc-prometheus: calls started, calls handled by status
//! code, and latency. Every series exists from the start.
//!
//! A port passes each call through [`CallMetrics::count`], which ends the count. The count begins
//! only when the handler gets the request, in [`Call::begin`](crate::Call::begin). So a request
//! that never reaches a handler, such as a denied, malformed or oversized one, is not counted here,
//! unless load shedding rejects it. A call that its client cancels counts as `Canceled`.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use http_body_util::BodyExt as _;
use hyper::{HeaderMap, Response};
use parking_lot::Mutex;
use stampede_base::metrics::publish::{Label, Page, US_PER_SECOND};
use stampede_base::metrics::{Counter, Latencies};
use stampede_proto::admin::LoadSample;
use stampede_proto::v1::issuance_service_server::SERVICE_NAME as ISSUANCE;
use tonic::body::Body;
use tonic::{Code, Status};

use crate::methods::by_portal::PortalCounters;
use crate::methods::{self, Method, Streams};

/// Names of the codes as go-grpc-prometheus spells them, by number.
pub(crate) const CODE_NAMES: [&str; 17] = [
    "OK",
    "Canceled",
    "Unknown",
    "InvalidArgument",
    "DeadlineExceeded",
    "NotFound",
    "AlreadyExists",
    "PermissionDenied",
    "ResourceExhausted",
    "FailedPrecondition",
    "Aborted",
    "OutOfRange",
    "Unimplemented",
    "Internal",
    "Unavailable",
    "DataLoss",
    "Unauthenticated",
];

/// Metrics of one gRPC method.
#[derive(Debug)]
pub struct MethodCalls {
    service: &'static str,
    pub method: &'static Method,
    started: Counter,
    handled: [Counter; CODE_NAMES.len()],
    took: Latencies,
}

impl MethodCalls {
    #[must_use]
    pub fn started(&self) -> u64 {
        self.started.get()
    }

    /// Returns each status code's name and the number of calls that ended with it.
    pub fn handled(&self) -> impl Iterator<Item = (&'static str, u64)> + '_ {
        CODE_NAMES.iter().zip(&self.handled).map(|(name, count)| (*name, count.get()))
    }

    /// Returns the latencies of finished calls.
    #[must_use]
    pub fn took(&self) -> &Latencies {
        &self.took
    }
}

tokio::task_local! {
    /// The timer of the call that is being served. A request extension would cost an allocation.
    static CURRENT: RefCell<Timer>;
}

/// The count of one call. If it has started, dropping it counts the call as cancelled.
#[derive(Debug, Default)]
pub struct Timer {
    /// `None` if the method has no metrics.
    calls: Option<Arc<MethodCalls>>,
    since: Option<Instant>,
    code: Option<Code>,
}

impl Timer {
    /// Takes the current call's timer, so that the handler decides when and how the call ends.
    pub fn take_current() -> Self {
        CURRENT.try_with(RefCell::take).unwrap_or_default()
    }

    pub(crate) fn start_current(now: Instant) {
        // A handler that is called directly has no timer.
        let _ = CURRENT.try_with(|timer| timer.borrow_mut().start(now));
    }

    fn start(&mut self, now: Instant) {
        debug_assert!(self.since.is_none(), "a call begins once");
        let Some(calls) = &self.calls else { return };
        calls.started.add(1);
        self.since = Some(now);
    }

    pub fn end(mut self, code: Code) {
        let has_skipped_begin = self.calls.is_some() && self.since.is_none() && code == Code::Ok;
        debug_assert!(!has_skipped_begin, "every handler starts with `Call::begin`");
        self.code = Some(code);
    }

    /// Ends a unary call or a failed one now, and a stream when its last frame is sent.
    fn end_with(self, response: Response<Body>) -> Response<Body> {
        let is_stream = self.calls.as_ref().is_some_and(|it| it.method.streams != Streams::Neither);
        let failure = code_in(response.headers());
        if failure.is_some() || !is_stream {
            self.end(failure.unwrap_or(Code::Ok));
            return response;
        }

        let mut timer = self;
        response.map(|body| {
            Body::new(body.map_frame(move |frame| {
                if let Some(code) = frame.trailers_ref().and_then(code_in) {
                    std::mem::take(&mut timer).end(code);
                }
                frame
            }))
        })
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        let Some((calls, since)) = self.calls.as_ref().zip(self.since) else { return };
        calls.handled[self.code.unwrap_or(Code::Cancelled) as usize].add(1);
        calls.took.record(since.elapsed());
    }
}

fn code_in(headers: &HeaderMap) -> Option<Code> {
    headers.get(Status::GRPC_STATUS).map(|code| Code::from_bytes(code.as_bytes()))
}

/// The metrics of every method, and the other counters of a node's ports.
#[derive(Debug)]
pub struct CallMetrics {
    /// Indexed by `Method::index`.
    methods: Vec<Arc<MethodCalls>>,
    /// Orders refused because their series had too few stamps left. They end with
    /// `ResourceExhausted`, as shed requests do, so the availability SLI subtracts them.
    pub stock_exhausted: Counter,
    /// Unary orders that a quota refused. The availability SLI subtracts these too.
    pub quota_exceeded: Counter,
    pub portals: PortalCounters,
    /// Connections to the client port that were closed at the connection limit.
    pub client_connections_turned_away: Counter,
    /// Genuine recovery receipts that the ledger contradicts.
    pub receipt_conflicts: Counter,
    /// The history in the console's charts, oldest first.
    pub recent_load: Mutex<VecDeque<LoadSample>>,
    of_drills: OnceLock<Arc<Self>>,
}

impl CallMetrics {
    #[must_use]
    pub fn new() -> Arc<Self> {
        let methods = methods::counted().map(|(service, method)| {
            let (started, handled, took) = Default::default();
            Arc::new(MethodCalls { service, method, started, handled, took })
        });
        Arc::new(Self {
            methods: methods.collect(),
            stock_exhausted: Counter::default(),
            quota_exceeded: Counter::default(),
            portals: PortalCounters::default(),
            client_connections_turned_away: Counter::default(),
            receipt_conflicts: Counter::default(),
            recent_load: Mutex::default(),
            of_drills: OnceLock::new(),
        })
    }

    /// Returns the metrics for drills' calls, which are kept separately so that the SLIs describe
    /// only real customers.
    #[must_use]
    pub fn of_drills(&self) -> &Arc<Self> {
        self.of_drills.get_or_init(Self::new)
    }

    pub fn iter(&self) -> impl Iterator<Item = &MethodCalls> {
        self.methods.iter().map(Arc::as_ref)
    }

    /// Returns the metrics of a request path, `/SERVICE/METHOD`.
    pub fn find(&self, path: &str) -> Option<&MethodCalls> {
        self.iter().nth(methods::find(path)?.index)
    }

    /// The unary methods of `IssuanceService`. Streams are left out, because a stream's duration is
    /// not the latency of one request.
    pub fn unary_client_calls(&self) -> impl Iterator<Item = &MethodCalls> {
        self.iter().filter(|it| it.service == ISSUANCE && it.method.streams == Streams::Neither)
    }

    /// Counts a call of `method` under the status of its response, if `served` reaches a handler.
    pub fn count<F>(
        &self,
        method: Option<&Method>,
        served: F,
    ) -> impl Future<Output = F::Output> + use<F>
    where
        F: Future<Output = Result<Response<Body>, Infallible>>,
    {
        CURRENT.scope(RefCell::new(self.timer(method)), async {
            let Ok(response) = served.await;
            Ok(Timer::take_current().end_with(response))
        })
    }

    /// Counts a call that is rejected with `code` before it reaches a handler.
    pub fn count_rejection(&self, method: Option<&Method>, code: Code) {
        let mut timer = self.timer(method);
        timer.start(Instant::now());
        timer.end(code);
    }

    fn timer(&self, method: Option<&Method>) -> Timer {
        let calls = method.and_then(|method| self.methods.get(method.index)).cloned();
        Timer { calls, since: None, code: None }
    }
}

pub fn publish(page: &mut Page, calls: &CallMetrics) {
    page.counters(
        "grpc_server_started_total",
        "Calls started",
        calls.iter().map(|call| (names(call), call.started())),
    );
    let handled = calls.iter().flat_map(|call| {
        let [kind, service, method] = names(call);
        call.handled()
            .map(move |(code, count)| ([kind, service, method, ("grpc_code", code)], count))
    });
    page.counters("grpc_server_handled_total", "Calls finished, by status code", handled);
    let took = calls.iter().map(|call| (names(call), call.took()));
    page.latencies_of("grpc_server_handling_seconds", "Call latency", took);
    publish_drills(page, calls.of_drills());
    page.counter(
        "stampede_stock_exhausted_refusals_total",
        "PlaceOrder calls refused because the series had too few stamps left",
        calls.stock_exhausted.get(),
    );
    page.counter(
        "stampede_quota_exceeded_refusals_total",
        "PlaceOrder calls refused because of a quota, which the availability SLI leaves out",
        calls.quota_exceeded.get(),
    );
    page.counter(
        "stampede_receipt_conflicts_total",
        "Genuine recovery receipts that the ledger contradicts",
        calls.receipt_conflicts.get(),
    );
    calls.portals.publish(page);
    page.counter(
        "stampede_client_connections_turned_away_total",
        "Client connections closed on arrival because the connection limit was reached",
        calls.client_connections_turned_away.get(),
    );
}

/// Publishes the calls to drill ledgers, summed over their methods.
fn publish_drills(page: &mut Page, calls: &CallMetrics) {
    let started = calls.iter().map(|call| call.started()).sum();
    page.counter(
        "stampede_drill_ledger_calls_total",
        "Calls to drill ledgers, which the other call metrics leave out",
        started,
    );
    let mut handled = BTreeMap::new();
    let mut buckets = BTreeMap::new();
    let mut sum_us = 0;
    let unary = calls.iter().filter(|call| call.method.streams == Streams::Neither);
    for call in unary.filter(|call| call.service.starts_with("stampede.v1.")) {
        call.handled().for_each(|(code, count)| *handled.entry(code).or_insert(0_u64) += count);
        call.took()
            .buckets()
            .for_each(|(bound, count)| *buckets.entry(bound).or_insert(0_u64) += count);
        sum_us += call.took().sum_us();
    }
    page.counters(
        "stampede_drill_ledger_handled_total",
        "Unary client calls to drill ledgers that finished, by status code",
        handled.into_iter().map(|(code, count)| ([("grpc_code", code)], count)),
    );
    let help = "Latency of unary client calls to drill ledgers";
    page.histogram_of(
        "stampede_drill_ledger_handling_seconds",
        help,
        buckets.into_iter(),
        sum_us,
        US_PER_SECOND,
    );
}

fn names(call: &MethodCalls) -> [Label<'static>; 3] {
    let kind = call.method.streams.label();
    [("grpc_type", kind), ("grpc_service", call.service), ("grpc_method", call.method.name)]
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt as _, stream};
    use http_body_util::StreamBody;
    use hyper::body::Frame;

    use super::*;

    const PLACE_ORDER: &str = "/stampede.v1.IssuanceService/PlaceOrder";
    const SCAN_LEDGER: &str = "/stampede.admin.v1.AdminService/ScanLedger";

    /// Polls a call once. Its handler never responds if `response` is `None`.
    fn serve(calls: &CallMetrics, path: &str, response: Option<Response<Body>>) -> Option<Body> {
        let handler = async {
            Timer::start_current(Instant::now());
            let Some(response) = response else { return std::future::pending().await };
            Ok(response)
        };
        let Ok(response) = calls.count(methods::find(path), handler).now_or_never()?;
        Some(response.into_body())
    }

    fn handled(calls: &CallMetrics, path: &str) -> Vec<(&'static str, u64)> {
        calls.find(path).unwrap().handled().filter(|(_, count)| *count > 0).collect()
    }

    #[test]
    fn each_method_finds_its_own_metrics() {
        let calls = CallMetrics::new();
        for (service, method) in methods::counted() {
            let found = calls.find(&format!("/{service}/{}", method.name)).unwrap();
            assert_eq!((found.service, found.method.name), (service, method.name));
        }
        assert!(calls.find("/grpc.health.v1.Health/Check").is_none());
    }

    #[test]
    fn call_is_counted_once_under_its_code_even_when_cancelled() {
        let calls = CallMetrics::new();
        for response in [Some(Response::default()), Some(Status::not_found("").into_http()), None] {
            serve(&calls, PLACE_ORDER, response);
        }
        assert_eq!(handled(&calls, PLACE_ORDER), [("OK", 1), ("Canceled", 1), ("NotFound", 1)]);
        let orders = calls.find(PLACE_ORDER).unwrap();
        assert_eq!(orders.started(), 3);
        assert_eq!(orders.took().buckets().map(|(_, count)| count).sum::<u64>(), 3);
    }

    #[tokio::test]
    async fn request_that_reaches_no_handler_is_not_counted() {
        let calls = CallMetrics::new();
        let undecodable = async { Ok(Status::internal("").into_http()) };
        calls.count(methods::find(PLACE_ORDER), undecodable).await.unwrap();
        assert_eq!(calls.find(PLACE_ORDER).unwrap().started(), 0);
        assert_eq!(handled(&calls, PLACE_ORDER), []);
    }

    #[tokio::test]
    async fn stream_is_counted_under_its_final_status() {
        let calls = CallMetrics::new();
        let answers = |last: Status| {
            let trailers = last.into_http::<()>().into_parts().0.headers;
            let frames = [Frame::data(bytes::Bytes::from("record")), Frame::trailers(trailers)];
            let body = Body::new(StreamBody::new(stream::iter(frames.map(Ok::<_, Status>))));
            serve(&calls, SCAN_LEDGER, Some(Response::new(body))).unwrap()
        };
        let mut unread = answers(Status::ok(""));
        assert!(unread.frame().await.is_some());
        assert_eq!(handled(&calls, SCAN_LEDGER), []);
        drop(unread);
        assert_eq!(handled(&calls, SCAN_LEDGER), [("Canceled", 1)]);
        answers(Status::ok("")).collect().await.unwrap();
        answers(Status::internal("")).collect().await.unwrap();
        assert_eq!(handled(&calls, SCAN_LEDGER), [("OK", 1), ("Canceled", 1), ("Internal", 1)]);
    }
}
