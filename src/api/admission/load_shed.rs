//! Load shedding: rejects excess calls before any work is spent on them (G10 in
//! `docs/concepts/guarantees.md`), and applies the body limits to the others.
//!
//! The proposal queue has its own limits (`consensus::admission`), but by the time a call gets
//! there it has already cost its memory and most of its CPU time. When calls arrive faster than
//! they can be decoded, decoding excess orders would use CPU time that payments need. So a call is
//! counted as soon as its headers arrive, and an excess call gets a precomputed response without
//! its body being decoded.
//!
//! The priorities are the same as in the proposal queue. Each class has a limit on the total of
//! calls in flight. A higher priority has a higher limit, so payments are shed last. No new order
//! is admitted while payments are shed, or while the same caller's reads are shed. New orders,
//! reads, batches and streams also have limits of their own. A batch that is not yet decoded may
//! contain payments, so while a caller's batches are shed, its new orders are shed too.
//!
//! Shed orders get varying retry delays. With a single delay, portals that honour it would all
//! retry at once and leave the node idle until then.
//!
//! While disk space is low, all new orders are rejected in the same way.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Request, Response};
use stampede_consensus::admission::PriorityClass;
use stampede_consensus::{RetryReason, SubmitError};
use stampede_net::connection::http2::{CallResponse, headers_only_response};
use stampede_net::deadline;
use stampede_net::errors::{Failure, Reason, of_library};
use stampede_net::methods::{CallKind, KINDS, Method};
use stampede_net::metrics::CallMetrics;
use tokio::sync::Semaphore;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::{Code, Status};

use crate::admission::body_limit::{LimitedBody, discard_received};
use crate::admission::concurrency_limit::{ConcurrencyLimiter, Permit};
use crate::admission::decoder::Decoder;
use crate::admission::sharer::Sharer;
use crate::ledger_node::LedgerNode;
use crate::limits;

const CONTENT_TYPE: (&str, &str) = ("content-type", "application/grpc");

/// The future of a call's response.
pub type Served = BoxFuture<'static, Result<Response<Body>, Infallible>>;
/// A gRPC service. Its type is erased, so that the layer is compiled only once.
pub type Serve = Box<dyn Fn(Request<Body>) -> Served + Send + Sync>;

/// Load-shedding layer in front of a service.
#[derive(Clone)]
pub struct LoadShed {
    shared: Arc<Shared>,
}

struct Shared {
    serve: Serve,
    limiter: Arc<ConcurrencyLimiter>,
    /// Precomputed responses to a shed call, by kind.
    shed_responses: [HeaderMap; KINDS],
    /// Precomputed responses to a shed order, used round-robin.
    order_shed_responses: [HeaderMap; limits::NEW_ORDER_RETRY_DELAYS.len()],
    orders_shed: AtomicUsize,
    /// Precomputed response to a new order while disk space is low.
    disk_low: HeaderMap,
    /// Limits the rejected calls that wait for the rest of their body.
    draining_bodies: Arc<Semaphore>,
    calls: Arc<CallMetrics>,
    callbacks: NodeCallbacks,
}

/// Callbacks through which the load shedder queries the node and counts rejections.
pub struct NodeCallbacks {
    refuses_new_orders: Box<dyn Fn() -> bool + Send + Sync>,
    /// Counts a call that was shed because too many are in flight.
    shed: Box<dyn Fn(PriorityClass) + Send + Sync>,
    /// Counts a new order that was rejected because disk space is low.
    disk_low: Box<dyn Fn() + Send + Sync>,
}

impl NodeCallbacks {
    pub fn new<N: LedgerNode>(node: N) -> Self {
        let sheds = node.clone();
        let counts = node.clone();
        Self {
            refuses_new_orders: Box::new(move || node.refuses_new_orders()),
            shed: Box::new(move |class| sheds.shed(class)),
            disk_low: Box::new(move || counts.disk_low()),
        }
    }
}

impl LoadShed {
    pub fn new(
        serve: Serve,
        limiter: Arc<ConcurrencyLimiter>,
        calls: Arc<CallMetrics>,
        callbacks: NodeCallbacks,
    ) -> Self {
        let refusal = |kind: CallKind, delay| {
            let failure = Failure::new(Reason::Overloaded, limiter.shed_message(kind));
            status_headers(&failure.with_retry_delay(delay).status())
        };
        let refusals =
            CallKind::ALL.map(|kind| refusal(kind, stampede_net::limits::RETRY_DELAY_OVERLOADED));
        let order_refusals =
            limits::NEW_ORDER_RETRY_DELAYS.map(|delay| refusal(CallKind::NewOrder, delay));
        let disk_low = SubmitError::Retry { leader: None, reason: RetryReason::DiskLow };

        let shared = Shared {
            serve,
            limiter,
            shed_responses: refusals,
            order_shed_responses: order_refusals,
            orders_shed: AtomicUsize::new(0),
            disk_low: status_headers(&Failure::from(&disk_low).status()),
            draining_bodies: Arc::new(Semaphore::new(limits::SHED_BODIES_MAX)),
            calls,
            callbacks,
        };
        Self { shared: Arc::new(shared) }
    }
}

/// A path that names no method is limited like a read, until the service rejects it.
fn kind_of(method: Option<&Method>) -> CallKind {
    method.and_then(|method| method.kind).unwrap_or(CallKind::Read)
}

fn status_headers(status: &Status) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE.0, CONTENT_TYPE.1.parse().expect("a valid header value"));
    status.add_header(&mut headers).expect("our own messages are valid header values");
    headers
}

impl Shared {
    fn admit(&self, sharer: Sharer, kind: CallKind) -> Option<Permit> {
        // Shed a portal's batch without decoding it if the portal is above its share. This sheds no
        // payment, because portals may not record payments.
        let is_excess = kind == CallKind::Batch
            && sharer.portal().is_some()
            && self.limiter.is_above_share(sharer);
        if is_excess { None } else { self.limiter.try_acquire_for(sharer, kind) }
    }

    fn shed(&self, method: Option<&Method>) -> HeaderMap {
        let kind = kind_of(method);
        if let Some(class) = kind.class() {
            (self.callbacks.shed)(class);
        }

        if kind == CallKind::NewOrder {
            let turn =
                self.orders_shed.fetch_add(1, Ordering::Relaxed) % self.order_shed_responses.len();
            return self.count_rejection(method, &self.order_shed_responses[turn]);
        }
        self.count_rejection(method, &self.shed_responses[kind as usize])
    }

    fn reject_disk_low(&self, method: Option<&Method>) -> HeaderMap {
        (self.callbacks.disk_low)();
        self.count_rejection(method, &self.disk_low)
    }

    fn count_rejection(&self, method: Option<&Method>, response: &HeaderMap) -> HeaderMap {
        self.calls.count_rejection(method, Code::ResourceExhausted);
        response.clone()
    }
}

impl LoadShed {
    /// Admits or rejects a call of `method`, and counts it.
    pub fn call(
        &self,
        method: Option<&'static Method>,
        mut request: Request<Body>,
    ) -> CallResponse {
        let kind = kind_of(method);
        let calls = &self.shared.calls;

        if let Err(failure) = deadline::check(request.headers()) {
            calls.count_rejection(method, failure.reason.code());
            return self.deny(failure, method, request);
        }
        if kind == CallKind::NewOrder && (self.shared.callbacks.refuses_new_orders)() {
            return self.reject(self.shared.reject_disk_low(method), request.into_body());
        }

        let sharer = Sharer::from_extensions(request.extensions());
        let Some(permit) = self.shared.admit(sharer, kind) else {
            let headers = self.shared.shed(method);
            // A stream's body does not end before the response, so do not wait for it.
            return if kind == CallKind::Stream {
                Err(headers)
            } else {
                self.reject(headers, request.into_body())
            };
        };

        if kind == CallKind::Batch {
            let served = self.clone().call_batch(method, request, permit);
            return Ok(calls.count(method, served).map_ok(of_library::explain).boxed());
        }

        if kind == CallKind::Stream {
            // A stream outlives the start of its response, so the body holds the permit.
            let served = (self.shared.serve)(
                request.map(|body| LimitedBody::streaming(body, permit).boxed()),
            );
            return Ok(calls.count(method, served).map_ok(of_library::explain).boxed());
        }

        let within = deadline::body_timeout(request.headers());
        let decoder = Decoder::take_from(&mut request);
        let served = (self.shared.serve)(request.map(|body| {
            let body =
                LimitedBody::unary(body, stampede_net::limits::CALL_BYTES_MAX, within).boxed();
            match decoder {
                Some(decoder) => decoder.decode_lazily(body, stampede_net::limits::CALL_BYTES_MAX),
                None => body,
            }
        }));

        let served = calls.count(method, served);
        let permit = permit.timed(within);
        Ok(async move {
            let Ok(response) = sharer.scope(served).await;
            // Only a failure has its status in the headers; a success has it in the trailers.
            permit.finish(!response.headers().contains_key(Status::GRPC_STATUS));
            Ok(of_library::explain(response))
        }
        .boxed())
    }

    /// Rejects a call without counting it as shed.
    pub fn deny(
        &self,
        failure: Failure,
        method: Option<&Method>,
        request: Request<Body>,
    ) -> CallResponse {
        let headers = status_headers(&failure.status());
        if kind_of(method) == CallKind::Stream {
            Err(headers)
        } else {
            self.reject(headers, request.into_body())
        }
    }

    /// Buffers a batch and passes it on once it is complete. Otherwise tonic would allocate the
    /// declared message length before the bytes have arrived.
    async fn call_batch(
        self,
        method: Option<&'static Method>,
        mut request: Request<Body>,
        mut permit: Permit,
    ) -> Result<Response<Body>, Infallible> {
        debug_assert!(kind_of(method) == CallKind::Batch, "only a batch is buffered");

        let decoder = Decoder::take_from(&mut request);
        let (head, body) = request.into_parts();
        let mut body = LimitedBody::unary(
            body,
            limits::CLIENT_MESSAGE_BYTES_MAX,
            deadline::body_timeout(&head.headers),
        );

        let mut whole = Vec::new();
        while let Some(frame) = body.frame().await {
            let piece = match frame {
                Ok(frame) => frame.into_data().unwrap_or_default(),
                Err(status) => return Ok(status.into_http()),
            };
            if !permit.try_grow_to(whole.len() + piece.len()) {
                drop((whole, piece, permit));
                let refusal = self.reject(self.shared.shed(method), body.boxed());
                return match refusal {
                    Ok(after_draining) => after_draining.await,
                    Err(headers) => Ok(headers_only_response(headers)),
                };
            }
            whole.extend_from_slice(&piece);
        }

        let received_bytes = whole.len();
        let mut whole = Bytes::from(whole);
        if let Some(decoder) = decoder {
            whole = match decoder.decode(whole, limits::CLIENT_MESSAGE_BYTES_MAX) {
                Ok(decoded) => decoded,
                Err(failure) => return Ok(failure.status().into_http()),
            };
            if !permit.try_grow_to(whole.len().max(received_bytes)) {
                let headers = self.shared.shed(method);
                return Ok(headers_only_response(headers));
            }
        }

        (self.shared.serve)(Request::from_parts(head, Body::new(Full::new(whole)))).await
    }

    /// Sends a rejection once the whole request has arrived. An earlier response would reset the
    /// stream while the client is still sending. A client that repeatedly sends data on reset
    /// streams loses its connection.
    fn reject(&self, headers: HeaderMap, mut body: Body) -> CallResponse {
        if discard_received(&mut body) {
            return Err(headers);
        }
        let Ok(slot) = self.shared.draining_bodies.clone().try_acquire_owned() else {
            return Err(headers);
        };

        let mut rest = LimitedBody::unary(
            body,
            limits::CLIENT_MESSAGE_BYTES_MAX,
            stampede_net::limits::CALL_BODY_TIMEOUT,
        );
        Ok(async move {
            let _slot = slot;
            while let Some(Ok(_)) = rest.frame().await {}
            Ok(headers_only_response(headers))
        }
        .boxed())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use futures_util::StreamExt;
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use stampede_net::methods;
    use tonic_types::StatusExt;

    use super::*;
    use crate::admission::in_flight::CallLimits;

    /// Returns a service that never responds.
    fn silent() -> Serve {
        Box::new(|_| std::future::pending().boxed())
    }

    fn call(shedder: &LoadShed, path: &str, body: Body) -> CallResponse {
        shedder.call(methods::find(path), Request::new(body))
    }

    const PLACE_ORDER: &str = "/stampede.v1.IssuanceService/PlaceOrder";
    const RECORD_PAYMENT: &str = "/stampede.v1.IssuanceService/RecordPayment";
    const GET_ORDER: &str = "/stampede.v1.IssuanceService/GetOrder";
    const SUBMIT_BATCH: &str = "/stampede.v1.IssuanceService/SubmitBatch";

    /// Limits that no test reaches.
    const WIDE: CallLimits = CallLimits { all_max: 999, own_max: 999 };

    /// Limits only the calls of one kind.
    fn only(limited: CallKind, own_max: usize) -> impl Fn(CallKind) -> CallLimits {
        move |kind| if kind == limited { CallLimits { own_max, ..WIDE } } else { WIDE }
    }

    fn shedder(bounds: impl Fn(CallKind) -> CallLimits, shed: Arc<AtomicUsize>) -> LoadShed {
        let callbacks = NodeCallbacks {
            refuses_new_orders: Box::new(|| false),
            shed: Box::new(move |_| {
                shed.fetch_add(1, Ordering::Relaxed);
            }),
            disk_low: Box::new(|| panic!("no disk is low")),
        };
        let limiter = Arc::new(ConcurrencyLimiter::with_limits(bounds));
        LoadShed::new(silent(), limiter, CallMetrics::new(), callbacks)
    }

    /// Makes a call that is admitted and stays in flight.
    fn admitted(shedder: &LoadShed, path: &str) -> CallResponse {
        let response = call(shedder, path, Body::empty());
        assert!(response.is_ok(), "{path} should be admitted");
        response
    }

    #[track_caller]
    fn assert_exhausted(headers: &HeaderMap) -> Status {
        let status = Status::from_header_map(headers).expect("a status");
        assert_eq!(status.code(), Code::ResourceExhausted);
        status
    }

    #[track_caller]
    fn assert_shed(shedder: &LoadShed, path: &str) -> Status {
        let Err(headers) = call(shedder, path, Body::empty()) else {
            panic!("{path} was admitted")
        };
        assert_exhausted(&headers)
    }

    #[test]
    fn low_disk_rejects_new_orders_and_admits_payments() {
        let is_low = Arc::new(AtomicBool::new(true));
        let counted = Arc::<AtomicUsize>::default();
        let asked = is_low.clone();
        let counts = counted.clone();
        let callbacks = NodeCallbacks {
            refuses_new_orders: Box::new(move || asked.load(Ordering::Relaxed)),
            shed: Box::new(|class| panic!("shed as {class:?}")),
            disk_low: Box::new(move || {
                counts.fetch_add(1, Ordering::Relaxed);
            }),
        };
        let shedder = LoadShed::new(silent(), Arc::default(), CallMetrics::new(), callbacks);
        let details = assert_shed(&shedder, PLACE_ORDER).get_error_details();
        let info = details.error_info().unwrap();
        assert_eq!(info.reason, "DISK_LOW");
        assert_eq!(info.metadata["effect"], "retry");
        assert_eq!(
            details.retry_info().unwrap().retry_delay,
            Some(stampede_net::limits::RETRY_DELAY_DISK_LOW)
        );
        assert_eq!(counted.load(Ordering::Relaxed), 1);
        let _money = admitted(&shedder, RECORD_PAYMENT);

        is_low.store(false, Ordering::Relaxed);
        let _admitted_again = admitted(&shedder, PLACE_ORDER);
    }

    #[test]
    fn excess_order_is_shed_immediately_and_payments_are_admitted() {
        let shed = Arc::<AtomicUsize>::default();
        let shedder = shedder(only(CallKind::NewOrder, 2), shed.clone());
        let mut permit = vec![admitted(&shedder, PLACE_ORDER), admitted(&shedder, PLACE_ORDER)];
        for turn in 0..2 {
            let details = assert_shed(&shedder, PLACE_ORDER).get_error_details();
            assert_eq!(details.error_info().unwrap().reason, "OVERLOADED");
            let rejection = details.retry_info().unwrap().retry_delay;
            assert_eq!(rejection, Some(limits::NEW_ORDER_RETRY_DELAYS[turn]), "retry delays vary");
        }
        assert_eq!(shed.load(Ordering::Relaxed), 2);
        let orders = shedder.shared.calls.find(PLACE_ORDER).unwrap();
        let handled: u64 = orders.handled().map(|(_, count)| count).sum();
        assert_eq!(handled, 2);
        permit.push(admitted(&shedder, RECORD_PAYMENT));
        drop(permit.remove(0));
        let _one_has_gone = admitted(&shedder, PLACE_ORDER);
    }

    #[tokio::test]
    async fn rejection_waits_for_the_end_of_the_body() {
        let shedder = shedder(only(CallKind::Batch, 0), Arc::default());
        let (send, comes) = tokio::sync::mpsc::unbounded_channel::<Bytes>();
        let comes = tokio_stream::wrappers::UnboundedReceiverStream::new(comes);
        let body = StreamBody::new(comes.map(|bytes| Ok::<_, Status>(Frame::data(bytes))));
        let mut rejection = call(&shedder, SUBMIT_BATCH, Body::new(body))
            .unwrap_or_else(|_| panic!("no bytes have arrived yet"));
        // More than the body limit of a single command.
        for _ in 0..3 {
            send.send(Bytes::from_static(&[0; stampede_net::limits::CALL_BYTES_MAX])).unwrap();
            assert!((&mut rejection).now_or_never().is_none());
        }
        drop(send);
        assert_exhausted(rejection.await.unwrap().headers());
    }

    #[test]
    fn slow_orders_lower_the_limit_for_orders_only() {
        let shedder = shedder(|_| WIDE, Arc::default());
        let orders =
            |count| (0..count).map(|_| admitted(&shedder, PLACE_ORDER)).collect::<Vec<_>>();
        let given_up = orders(limits::NEW_ORDER_CALLS_MAX);
        // Oversleeping does not affect the result.
        std::thread::sleep(2 * limits::NEW_ORDER_LATENCY_TARGET);
        drop(given_up);
        let _half = orders(limits::NEW_ORDER_CALLS_MAX / 2);
        assert_shed(&shedder, PLACE_ORDER);
        let _money: Vec<_> =
            (0..limits::NEW_ORDER_CALLS_MAX).map(|_| admitted(&shedder, RECORD_PAYMENT)).collect();
    }

    #[test]
    fn shedding_batches_also_sheds_new_orders() {
        let shedder = shedder(only(CallKind::Batch, 1), Arc::default());
        let batch = admitted(&shedder, SUBMIT_BATCH);
        assert_shed(&shedder, SUBMIT_BATCH);
        // There may be payments in the batch.
        assert_shed(&shedder, PLACE_ORDER);
        let _money = admitted(&shedder, RECORD_PAYMENT);
        drop(batch);
        let _order = admitted(&shedder, PLACE_ORDER);
    }

    #[test]
    fn batch_byte_limit_sheds_batches_and_new_orders() {
        let shedder = shedder(|_| WIDE, Arc::default());
        let largest = Bytes::from(vec![0; limits::CLIENT_MESSAGE_BYTES_MAX]);
        let batch = || call(&shedder, SUBMIT_BATCH, Body::new(Full::new(largest.clone()))).unwrap();
        let each_bytes = largest.len()
            + stampede_domain::limits::BATCH_COMMANDS_MAX * limits::BATCH_COMMAND_BYTES;
        let mut kept: Vec<_> =
            (0..limits::BATCHES_BYTES_MAX / each_bytes).map(|_| batch()).collect();
        let one_more = batch();
        assert!(kept.iter_mut().all(|read| read.now_or_never().is_none()));
        let Ok(rejection) = one_more.now_or_never().expect("the rejection is immediate");
        assert_exhausted(rejection.headers());
        assert_shed(&shedder, PLACE_ORDER);
        drop(kept);
        let _order = admitted(&shedder, PLACE_ORDER);
    }

    #[test]
    fn stream_holds_permit_until_body_is_dropped() {
        let shedder = shedder(only(CallKind::Stream, 1), Arc::default());
        let stream =
            shedder.shared.limiter.try_acquire(CallKind::Stream).expect("the limit is one stream");
        let never = StreamBody::new(futures_util::stream::pending::<Result<Frame<_>, Status>>());
        let body = LimitedBody::streaming(Body::new(never), stream).boxed();
        assert!(shedder.shared.limiter.try_acquire(CallKind::Stream).is_none());
        drop(body);
        assert!(shedder.shared.limiter.try_acquire(CallKind::Stream).is_some());
    }

    #[test]
    fn sheds_new_orders_before_reads_and_payments_last() {
        let all_max = |kind| match kind {
            CallKind::Confirmation | CallKind::Webhook => 4,
            CallKind::Stamping | CallKind::SealingCheck => 3,
            CallKind::Read => 2,
            CallKind::NewOrder
            | CallKind::Batch
            | CallKind::Stream
            | CallKind::Public
            | CallKind::PayoutLink => 1,
        };
        let shedder = shedder(|kind| CallLimits { all_max: all_max(kind), ..WIDE }, Arc::default());
        let _first = admitted(&shedder, GET_ORDER);
        assert_shed(&shedder, PLACE_ORDER);
        let _second = admitted(&shedder, GET_ORDER);
        assert_shed(&shedder, GET_ORDER);
        let _others = [admitted(&shedder, RECORD_PAYMENT), admitted(&shedder, RECORD_PAYMENT)];
        assert_shed(&shedder, RECORD_PAYMENT);
    }
}
