//! gRPC server metrics in the shape of go-grpc-prometheus: calls started, calls handled by status
//! code, and latency. Every series exists from the start.
//!
//! A call that its client cancels counts as `Canceled`. A request that never reaches a service,
//! such as an unknown method or an oversized message, is not counted here.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Instant;

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use stampede_base::metrics::publish::{Label, Page, US_PER_SECOND};
use stampede_base::metrics::{Counter, Latencies};
use tonic::{Code, Response, Status};

use crate::errors::Failure;
pub use crate::methods::CallMetrics;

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
    pub service: &'static str,
    pub method: &'static str,
    /// `unary`, `server_stream` or `bidi_stream`.
    pub kind: &'static str,
    started: Counter,
    handled: [Counter; CODE_NAMES.len()],
    took: Latencies,
}

impl MethodCalls {
    pub(super) fn new(
        service: &'static str,
        method: &'static str,
        kind: &'static str,
    ) -> Arc<Self> {
        let (started, handled, took) = Default::default();
        Arc::new(Self { service, method, kind, started, handled, took })
    }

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

    /// Counts a call; it ends with [`Call::end`], or as cancelled when dropped.
    #[must_use]
    pub fn start(self: &Arc<Self>) -> Call {
        self.started.add(1);
        Call { method: self.clone(), since: Instant::now(), code: Code::Cancelled }
    }

    /// Counts `call` from now until its response.
    pub async fn count<T>(
        self: &Arc<Self>,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let counted = self.start();
        let answer = call.await;
        counted.end(answer.as_ref().err().map_or(Code::Ok, Status::code));
        answer
    }

    /// Like [`Self::count`], for a call that yields the response's message.
    pub async fn respond<T>(
        self: &Arc<Self>,
        call: impl Future<Output = Result<T, Failure>>,
    ) -> Result<Response<T>, Status> {
        self.count(async { Ok(Response::new(call.await?)) }).await
    }
}

/// A call in flight.
#[derive(Debug)]
pub struct Call {
    method: Arc<MethodCalls>,
    since: Instant,
    code: Code,
}

impl Call {
    pub fn end(mut self, code: Code) {
        self.code = code;
    }

    /// Counts a call that failed before its stream started, and returns its status.
    pub fn fail(self, status: Status) -> Status {
        self.end(status.code());
        status
    }

    /// Counts a response stream when it ends, under its final status. A stream that is dropped
    /// early counts as cancelled.
    pub fn until_the_end_of<T: Send + 'static>(
        self,
        answers: impl Stream<Item = Result<T, Status>> + Send + 'static,
    ) -> BoxStream<'static, Result<T, Status>> {
        stream::unfold((answers.boxed(), self), |(mut answers, mut call)| async move {
            let Some(answer) = answers.next().await else {
                let code = if call.code == Code::Cancelled { Code::Ok } else { call.code };
                call.end(code);
                return None;
            };
            if let Err(status) = &answer {
                call.code = status.code();
            }
            Some((answer, (answers, call)))
        })
        .boxed()
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.method.handled[self.code as usize].add(1);
        self.method.took.record(self.since.elapsed());
    }
}

impl CallMetrics {
    #[must_use]
    pub fn all(&self) -> Vec<&MethodCalls> {
        self.iter().map(Arc::as_ref).collect()
    }

    /// Returns the metrics of a request path, `/SERVICE/METHOD`.
    pub fn find(&self, path: &str) -> Option<&Arc<MethodCalls>> {
        let (service, method) = path.strip_prefix('/')?.split_once('/')?;
        self.iter().find(|calls| calls.method == method && calls.service == service)
    }

    /// The unary methods of `IssuanceService`. Streams are left out, because a stream's duration is
    /// not the latency of one request.
    pub fn unary_client_calls(&self) -> impl Iterator<Item = &MethodCalls> {
        self.all()
            .into_iter()
            .filter(|method| method.service == self.place_order.service && method.kind == "unary")
    }
}

pub fn publish(page: &mut Page, calls: &CallMetrics) {
    let all = calls.all();
    page.counters(
        "grpc_server_started_total",
        "Calls started",
        all.iter().map(|call| (names(call), call.started())),
    );
    let handled = all.iter().flat_map(|call| {
        let [kind, service, method] = names(call);
        call.handled()
            .map(move |(code, count)| ([kind, service, method, ("grpc_code", code)], count))
    });
    page.counters("grpc_server_handled_total", "Calls finished, by status code", handled);
    let took = all.iter().map(|call| (names(call), call.took()));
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
    let all = calls.all();
    let started = all.iter().map(|call| call.started()).sum();
    page.counter(
        "stampede_drill_ledger_calls_total",
        "Calls to drill ledgers, which the other call metrics leave out",
        started,
    );
    let mut handled = BTreeMap::new();
    let mut buckets = BTreeMap::new();
    let mut sum_us = 0;
    for call in
        all.iter().filter(|call| call.kind == "unary" && call.service.starts_with("stampede.v1."))
    {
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
    [("grpc_type", call.kind), ("grpc_service", call.service), ("grpc_method", call.method)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn call_is_counted_once_under_its_code_even_when_cancelled() {
        let calls = CallMetrics::new();
        calls.place_order.count(async { Ok::<_, Status>(()) }).await.unwrap();
        calls.place_order.count(async { Err::<(), _>(Status::not_found("")) }).await.unwrap_err();
        drop(calls.place_order.start());
        assert_eq!(calls.place_order.started(), 3);
        let handled: Vec<_> = calls.place_order.handled().filter(|(_, count)| *count > 0).collect();
        assert_eq!(handled, [("OK", 1), ("Canceled", 1), ("NotFound", 1)]);
        assert_eq!(calls.place_order.took().buckets().map(|(_, count)| count).sum::<u64>(), 3);
    }

    #[tokio::test]
    async fn stream_is_counted_under_its_final_status() {
        let calls = CallMetrics::new();
        let answers = |last: Result<(), Status>| {
            calls.scan_ledger.start().until_the_end_of(stream::iter([Ok(()), last]))
        };
        let counted =
            || calls.scan_ledger.handled().filter(|(_, count)| *count > 0).collect::<Vec<_>>();
        let mut unread = answers(Ok(()));
        assert!(unread.next().await.is_some());
        assert_eq!(counted(), []);
        drop(unread);
        assert_eq!(counted(), [("Canceled", 1)]);
        answers(Ok(())).count().await;
        answers(Err(Status::internal(""))).count().await;
        assert_eq!(counted(), [("OK", 1), ("Canceled", 1), ("Internal", 1)]);
    }
}
