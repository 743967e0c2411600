//! Where calls are turned away before anything is spent on them (G10), and how much of one call may lie here unread.
//!
//! The queue of proposals has bounds of its own (`consensus::admission`), but a call has cost most of its processor time before it
//! gets there, and its memory: where calls come faster than they can be read, the orders that nobody can serve take the time from
//! the payments of those that were placed. So calls are counted from their headers on, and one too many is answered from a
//! ready-made answer; what is in it, nobody looks at.
//!
//! The order is that of admission: all calls together have a bound for each class, nested, so that payments are turned away last,
//! and no new order is let in while a read or a payment is not. New orders, batches and streams have bounds of their own besides.
//! What is in a batch, nobody knows before it is read: while batches are turned away, new orders are, too.
//!
//! Orders are not all told the same time to come back: portals that heed it would come back all at once, and leave the node idle
//! until then.
//!
//! While the disks are low (`consensus::low_disks`) all new orders are answered so.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::FutureExt;
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Request, Response};
use tokio::sync::Semaphore;
use tonic::body::Body;
use tonic::codegen::{Body as HttpBody, Bytes, Service, StdError};
use tonic::{Code, Status};

use crate::consensus::admission::Class;
use crate::consensus::{RetryReason, SubmitError};
use crate::limits;
use crate::transport::admission::body_limit::{Bounded, has_come};
use crate::transport::admission::concurrency_limit::{KINDS, Kind, Room, UnderWay};
use crate::transport::connection::http2::{Answer, without_body};
use crate::transport::errors::{Failure, Reason};
use crate::transport::ledger_node::LedgerNode;
use crate::transport::metrics::{CallMetrics, MethodCalls};
use crate::transport::wire::deadline;

pub(crate) const SERVICE: &str = "/stampede.v1.IssuanceService/";
const CONTENT_TYPE: (&str, &str) = ("content-type", "application/grpc");

/// Before the service that answers.
#[derive(Clone)]
pub(crate) struct Gate<S> {
    inner: S,
    shared: Arc<Shared>,
}

struct Shared {
    room: Arc<Room>,
    /// Answers to one call too many.
    refusals: [HeaderMap; KINDS],
    /// To one order too many, given in turn.
    order_refusals: [HeaderMap; limits::NEW_ORDER_RETRY_DELAYS.len()],
    orders_refused: AtomicUsize,
    /// To new orders while the disks are low.
    disk_low: HeaderMap,
    /// Places for those that are refused before they have come whole.
    late_bodies: Arc<Semaphore>,
    calls: Arc<CallMetrics>,
    door: Door,
}

/// What the gate asks its node, and tells it.
pub(crate) struct Door {
    refuses_new_orders: Box<dyn Fn() -> bool + Send + Sync>,
    /// Counts a call that was turned away because too much is under way.
    shed: Box<dyn Fn(Class) + Send + Sync>,
    /// Counts a new order that was turned away because the disks are low.
    disk_low: Box<dyn Fn() + Send + Sync>,
}

impl Door {
    pub(crate) fn of<N: LedgerNode>(node: N) -> Self {
        let (sheds, counts) = (node.clone(), node.clone());
        Self {
            refuses_new_orders: Box::new(move || node.refuses_new_orders()),
            shed: Box::new(move |class| sheds.shed(class)),
            disk_low: Box::new(move || counts.disk_low()),
        }
    }
}

impl<S> Gate<S> {
    pub(crate) fn new(inner: S, room: Arc<Room>, calls: Arc<CallMetrics>, door: Door) -> Self {
        let refusal = |kind: Kind, delay| {
            let failure = Failure::new(Reason::Overloaded, room.refusal(kind));
            headers_of(&failure.with_retry_delay(delay).status())
        };
        let refusals = Kind::ALL.map(|kind| refusal(kind, limits::RETRY_DELAY_OVERLOADED));
        let order_refusals = limits::NEW_ORDER_RETRY_DELAYS.map(|delay| refusal(Kind::NewOrder, delay));
        let disk_low = SubmitError::Retry { leader: None, reason: RetryReason::DiskLow };
        let shared = Shared {
            room,
            refusals,
            order_refusals,
            orders_refused: AtomicUsize::new(0),
            disk_low: headers_of(&Failure::from(&disk_low).status()),
            late_bodies: Arc::new(Semaphore::new(limits::REFUSED_BODIES_MAX)),
            calls,
            door,
        };
        Self { inner, shared: Arc::new(shared) }
    }
}

fn headers_of(status: &Status) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE.0, CONTENT_TYPE.1.parse().expect("a header's value"));
    status.add_header(&mut headers).expect("our own words fit into headers");
    headers
}

impl Shared {
    fn refused(&self, kind: Kind, method: &str) -> HeaderMap {
        if let Some(class) = kind.class() {
            (self.door.shed)(class);
        }
        if kind == Kind::NewOrder {
            let turn = self.orders_refused.fetch_add(1, Ordering::Relaxed) % self.order_refusals.len();
            return self.turned_away(method, &self.order_refusals[turn]);
        }
        self.turned_away(method, &self.refusals[kind as usize])
    }

    fn refused_disk_low(&self, method: &str) -> HeaderMap {
        (self.door.disk_low)();
        self.turned_away(method, &self.disk_low)
    }

    fn turned_away(&self, method: &str, answer: &HeaderMap) -> HeaderMap {
        if let Some(counted) = self.method(method) {
            counted.start().end(Code::ResourceExhausted);
        }
        answer.clone()
    }

    fn method(&self, method: &str) -> Option<&Arc<MethodCalls>> {
        let calls = &self.calls;
        let methods = [
            &calls.place_order,
            &calls.record_payment,
            &calls.cancel_order,
            &calls.void_order,
            &calls.stamp_document,
            &calls.get_order,
            &calls.get_payment,
            &calls.verify_serial,
            &calls.submit_batch,
            &calls.submit_stream,
        ];
        methods.into_iter().find(|counted| counted.method == method)
    }
}

impl<S> Gate<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    pub(crate) fn call<B>(&self, request: Request<B>) -> Answer
    where
        B: HttpBody<Data = Bytes> + Send + Unpin + 'static,
        B::Error: Into<StdError>,
    {
        let method = request.uri().path().strip_prefix(SERVICE).unwrap_or_default();
        let kind = Kind::of(method);
        if kind == Kind::NewOrder && (self.shared.door.refuses_new_orders)() {
            return self.refuse(self.shared.refused_disk_low(method), request.into_body());
        }
        let Some(under_way) = self.shared.room.enter(kind) else {
            let headers = self.shared.refused(kind, method);
            // A stream goes on until it is answered.
            return if kind == Kind::Stream { Err(headers) } else { self.refuse(headers, request.into_body()) };
        };
        let request = request.map(Body::new);
        if kind == Kind::Batch {
            return Ok(self.clone().batch(request, under_way).boxed());
        }
        let mut inner = self.inner.clone();
        if kind == Kind::Stream {
            // It goes on when its answer has begun.
            return Ok(inner.call(request.map(|body| Bounded::of_stream(body, under_way).boxed())).boxed());
        }
        let within = deadline::of_body(request.headers());
        let served = inner.call(request.map(|body| Bounded::of_call(body, limits::CALL_BYTES_MAX, within).boxed()));
        let under_way = under_way.timed(within);
        Ok(async move {
            let Ok(answer) = served.await;
            // Only a failure has its status before the end.
            under_way.answered(!answer.headers().contains_key(Status::GRPC_STATUS));
            Ok(answer)
        }
        .boxed())
    }

    /// Passed on when it is whole: tonic would set aside what a batch says that it has, before it has come.
    async fn batch(mut self, request: Request<Body>, mut under_way: UnderWay) -> Result<Response<Body>, Infallible> {
        let (head, body) = request.into_parts();
        let mut body = Bounded::of_call(body, limits::CLIENT_MESSAGE_BYTES_MAX, deadline::of_body(&head.headers));
        let mut whole = Vec::new();
        while let Some(frame) = body.frame().await {
            let piece = match frame {
                Ok(frame) => frame.into_data().unwrap_or_default(),
                Err(status) => return Ok(status.into_http()),
            };
            if !under_way.has_grown_to(whole.len() + piece.len()) {
                drop((whole, piece, under_way));
                let refusal = self.refuse(self.shared.refused(Kind::Batch, "SubmitBatch"), body);
                return match refusal {
                    Ok(behind_the_rest) => behind_the_rest.await,
                    Err(headers) => Ok(without_body(headers)),
                };
            }
            whole.extend_from_slice(&piece);
        }
        self.inner.call(Request::from_parts(head, Body::new(Full::new(Bytes::from(whole))))).await
    }

    /// With the whole request behind it: an answer to half of one resets the call, and whoever sends the rest too late loses the
    /// connection after some time.
    fn refuse<B>(&self, headers: HeaderMap, mut body: B) -> Answer
    where
        B: HttpBody<Data = Bytes> + Send + Unpin + 'static,
        B::Error: Into<StdError>,
    {
        if has_come(&mut body) {
            return Err(headers);
        }
        let Ok(place) = self.shared.late_bodies.clone().try_acquire_owned() else { return Err(headers) };
        let mut rest = Bounded::of_call(Body::new(body), limits::CLIENT_MESSAGE_BYTES_MAX, limits::CALL_BODY_WITHIN);
        Ok(async move {
            let _place = place;
            while let Some(Ok(_)) = rest.frame().await {}
            Ok(without_body(headers))
        }
        .boxed())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;
    use std::task::{Context, Poll};

    use futures_util::StreamExt;
    use tonic_types::StatusExt;

    use super::*;
    use crate::transport::admission::concurrency_limit::Bounds;

    /// Never answers.
    #[derive(Clone)]
    struct Silent;

    impl Service<Request<Body>> for Silent {
        type Response = Response<Body>;
        type Error = Infallible;
        type Future = std::future::Pending<Result<Response<Body>, Infallible>>;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, _: Request<Body>) -> Self::Future {
            std::future::pending()
        }
    }

    fn request(path: &str) -> Request<Body> {
        Request::builder().uri(path).body(Body::empty()).unwrap()
    }

    fn call(gate: &Gate<Silent>, path: &str) -> Answer {
        gate.call(request(path))
    }

    const PLACE_ORDER: &str = "/stampede.v1.IssuanceService/PlaceOrder";
    const RECORD_PAYMENT: &str = "/stampede.v1.IssuanceService/RecordPayment";
    const GET_ORDER: &str = "/stampede.v1.IssuanceService/GetOrder";
    const SUBMIT_BATCH: &str = "/stampede.v1.IssuanceService/SubmitBatch";

    fn gate(all_max: [usize; KINDS], own_max: [usize; KINDS], shed: Arc<AtomicUsize>) -> Gate<Silent> {
        let door = Door {
            refuses_new_orders: Box::new(|| false),
            shed: Box::new(move |_| {
                shed.fetch_add(1, Ordering::Relaxed);
            }),
            disk_low: Box::new(|| panic!("no disk is low")),
        };
        Gate::new(Silent, Arc::new(Room::with(Bounds { all_max, own_max })), CallMetrics::new(), door)
    }

    /// Comes in and stays.
    fn comes_in(gate: &Gate<Silent>, path: &str) -> Answer {
        let answer = call(gate, path);
        assert!(answer.is_ok(), "there is room for {path}");
        answer
    }

    fn refusal(gate: &Gate<Silent>, path: &str) -> Status {
        let Err(headers) = call(gate, path) else { panic!("{path} was let in") };
        Status::from_header_map(&headers).expect("a status")
    }

    #[test]
    fn while_the_disks_are_low_new_orders_are_told_so_and_payments_are_let_in() {
        let (is_low, counted) = (Arc::new(AtomicBool::new(true)), Arc::<AtomicUsize>::default());
        let (asked, counts) = (is_low.clone(), counted.clone());
        let door = Door {
            refuses_new_orders: Box::new(move || asked.load(Ordering::Relaxed)),
            shed: Box::new(|class| panic!("shed as {class:?}")),
            disk_low: Box::new(move || {
                counts.fetch_add(1, Ordering::Relaxed);
            }),
        };
        let gate = Gate::new(Silent, Arc::default(), CallMetrics::new(), door);
        let status = refusal(&gate, PLACE_ORDER);
        let details = status.get_error_details();
        let info = details.error_info().unwrap();
        assert_eq!((status.code(), info.reason.as_str()), (Code::ResourceExhausted, "DISK_LOW"));
        assert_eq!(info.metadata["effect"], "retry");
        assert_eq!(details.retry_info().unwrap().retry_delay, Some(limits::RETRY_DELAY_DISK_LOW));
        assert_eq!(counted.load(Ordering::Relaxed), 1);
        let _money = comes_in(&gate, RECORD_PAYMENT);

        is_low.store(false, Ordering::Relaxed);
        let _there_is_room_again = comes_in(&gate, PLACE_ORDER);
    }

    #[test]
    fn one_new_order_too_many_is_turned_away_at_once_and_payments_are_not() {
        let shed = Arc::<AtomicUsize>::default();
        let gate = gate([99; KINDS], [99, 99, 99, 2, 99, 99, 99], shed.clone());
        let mut under_way = vec![comes_in(&gate, PLACE_ORDER), comes_in(&gate, PLACE_ORDER)];
        for turn in 0..2 {
            let status = refusal(&gate, PLACE_ORDER);
            let details = status.get_error_details();
            assert_eq!((status.code(), details.error_info().unwrap().reason.as_str()), (Code::ResourceExhausted, "OVERLOADED"));
            let told = details.retry_info().unwrap().retry_delay;
            assert_eq!(told, Some(limits::NEW_ORDER_RETRY_DELAYS[turn]), "another time to come back");
        }
        assert_eq!(shed.load(Ordering::Relaxed), 2);
        let handled: u64 = gate.shared.calls.place_order.handled().map(|(_, count)| count).sum();
        assert_eq!(handled, 2);
        under_way.push(comes_in(&gate, RECORD_PAYMENT));
        drop(under_way.remove(0));
        let _one_has_gone = comes_in(&gate, PLACE_ORDER);
    }

    #[tokio::test]
    async fn who_is_turned_away_before_the_last_byte_has_come_is_told_so_behind_it() {
        let gate = gate([99; KINDS], [99, 99, 99, 99, 0, 99, 99], Arc::default());
        let (send, comes) = tokio::sync::mpsc::unbounded_channel::<Bytes>();
        let comes = tokio_stream::wrappers::UnboundedReceiverStream::new(comes);
        let body = http_body_util::StreamBody::new(comes.map(|bytes| Ok::<_, Status>(hyper::body::Frame::data(bytes))));
        let late = Request::builder().uri(SUBMIT_BATCH).body(Body::new(body)).unwrap();
        let mut told = gate.call(late).unwrap_or_else(|_| panic!("nothing has come yet"));
        // More than a call of one command may have.
        for _ in 0..3 {
            send.send(Bytes::from_static(&[0; limits::CALL_BYTES_MAX])).unwrap();
            assert!((&mut told).now_or_never().is_none());
        }
        drop(send);
        assert_eq!(Status::from_header_map(told.await.unwrap().headers()).unwrap().code(), Code::ResourceExhausted);
    }

    #[test]
    fn after_orders_that_were_not_answered_in_time_fewer_are_let_in_and_as_many_payments() {
        let gate = gate([999; KINDS], [999; KINDS], Arc::default());
        let orders = |count| (0..count).map(|_| comes_in(&gate, PLACE_ORDER)).collect::<Vec<_>>();
        let given_up = orders(limits::NEW_ORDER_CALLS_MAX);
        // Nothing here depends on how much longer it takes.
        std::thread::sleep(2 * limits::NEW_ORDER_ANSWER_TARGET);
        drop(given_up);
        let _half = orders(limits::NEW_ORDER_CALLS_MAX / 2);
        assert_eq!(refusal(&gate, PLACE_ORDER).code(), Code::ResourceExhausted);
        let _money: Vec<_> = (0..limits::NEW_ORDER_CALLS_MAX).map(|_| comes_in(&gate, RECORD_PAYMENT)).collect();
    }

    #[test]
    fn a_batch_too_many_is_turned_away_and_new_orders_with_it() {
        let gate = gate([99; KINDS], [99, 99, 99, 99, 1, 99, 99], Arc::default());
        let batch = comes_in(&gate, SUBMIT_BATCH);
        assert_eq!(refusal(&gate, SUBMIT_BATCH).code(), Code::ResourceExhausted);
        assert_eq!(refusal(&gate, PLACE_ORDER).code(), Code::ResourceExhausted, "there may be payments in the batch");
        let _money = comes_in(&gate, RECORD_PAYMENT);
        drop(batch);
        let _order = comes_in(&gate, PLACE_ORDER);
    }

    #[test]
    fn of_batches_that_were_let_in_together_so_many_bytes_are_kept_and_no_order_gets_in_while_one_is_not() {
        let gate = gate([999; KINDS], [999; KINDS], Arc::default());
        let largest = Bytes::from(vec![0; limits::CLIENT_MESSAGE_BYTES_MAX]);
        let batch = || gate.call(request(SUBMIT_BATCH).map(|_| Full::new(largest.clone()))).unwrap();
        let each_bytes = largest.len() + limits::BATCH_COMMANDS_MAX * limits::BATCH_COMMAND_BYTES;
        let mut kept: Vec<_> = (0..limits::BATCHES_BYTES_MAX / each_bytes).map(|_| batch()).collect();
        let one_more = batch();
        assert!(kept.iter_mut().all(|read| read.now_or_never().is_none()));
        let Ok(told) = one_more.now_or_never().expect("it is answered");
        assert_eq!(Status::from_header_map(told.headers()).unwrap().code(), Code::ResourceExhausted);
        assert_eq!(refusal(&gate, PLACE_ORDER).code(), Code::ResourceExhausted);
        drop(kept);
        let _order = comes_in(&gate, PLACE_ORDER);
    }

    #[test]
    fn a_stream_has_its_place_until_it_is_read_to_its_end() {
        let gate = gate([99; KINDS], [99, 99, 99, 99, 99, 1, 99], Arc::default());
        let stream = gate.shared.room.enter(Kind::Stream).expect("there is room for one");
        let never = http_body_util::StreamBody::new(futures_util::stream::pending::<Result<hyper::body::Frame<_>, Status>>());
        let body = Bounded::of_stream(Body::new(never), stream).boxed();
        assert!(gate.shared.room.enter(Kind::Stream).is_none());
        drop(body);
        assert!(gate.shared.room.enter(Kind::Stream).is_some());
    }

    #[test]
    fn of_all_calls_payments_are_turned_away_last_and_new_orders_before_reads() {
        let gate = gate([4, 3, 2, 1, 1, 1, 4], [99; KINDS], Arc::default());
        let _first = comes_in(&gate, GET_ORDER);
        assert_eq!(refusal(&gate, PLACE_ORDER).code(), Code::ResourceExhausted);
        let _second = comes_in(&gate, GET_ORDER);
        assert_eq!(refusal(&gate, GET_ORDER).code(), Code::ResourceExhausted);
        let _others = [comes_in(&gate, RECORD_PAYMENT), comes_in(&gate, RECORD_PAYMENT)];
        assert_eq!(refusal(&gate, RECORD_PAYMENT).code(), Code::ResourceExhausted);
    }
}
