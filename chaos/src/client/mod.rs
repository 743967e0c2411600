//! The drill's own client: every call is in the history before it is sent and after it was answered.
//!
//! A call ends known or unknown, never "failed": `classify` reads the error contract, anything that does not say what
//! happened is unknown. A call that is given up is still listened for ([`limits::LATE_ANSWER_MAX`]): what a late answer shows
//! counts as a sighting. A call that is cut off, because its caller is sent away, is recorded as unknown too.
//!
//! A connection takes so many calls at once. One more waits for a place here, where it can still be taken back, and has its whole
//! deadline from when it leaves. In HTTP/2's own queue, which has no end, each call would leave when its caller has sent the next:
//! a rush that has once been too much would keep itself going on repeats alone (Bronson et al., *Metastable failures in
//! distributed systems*, 2021).
//!
//! Three ways to a node share these rules: one call at a time, `stream`, on which portals submit batches, and `webhook`, by which
//! payment gateways tell of money. What the operators' port takes (`operators`) is called one at a time. Which requests are sent,
//! and when again, is for [`crate::traffic`] to say.

mod classify;
mod convert;
mod operators;
mod stream;
mod webhook;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tonic::transport::{Channel, Endpoint};

use crate::history::{Consistency, HistoryClosed, Invoke, OpId, Outcome, Purpose, Record, Recorder, Request, Return};
use crate::host::network::Door;
use crate::limits;
use crate::proto::admin::admin_service_client::AdminServiceClient;
use crate::proto::v1::issuance_service_client::IssuanceServiceClient;
use crate::scenario::Clients;
use crate::util::task_group::Crowd;

pub use classify::outcome_of_status;
use stream::Stream;
use webhook::Webhook;
pub use webhook::{Gateway, GatewaySecrets};

/// Why a call was not done that found no place on its connection within its deadline.
const NEVER_LEFT: &str = "CONNECTION_FULL";
/// Why a call was not done at whose address nobody listened.
const NOBODY_LISTENS: &str = "CONNECTION_REFUSED";
/// What a node that is cut off tells its callers, so that they go elsewhere (`issuance.proto`).
const NO_LEADER: &str = "NO_LEADER";

/// One node's addresses, `host:port` each.
#[derive(Debug, Clone)]
pub struct NodeAddress {
    pub node: u16,
    pub client: String,
    /// The operators' port.
    pub admin: String,
    /// Where payment gateways post their notices.
    pub webhook: String,
    /// From where all of them can be reached.
    pub door: Door,
}

/// What to send, and why.
#[derive(Debug, Clone)]
pub struct Call {
    pub session: u32,
    /// Latency counts from here.
    pub intended_ns: u64,
    pub node: u16,
    pub purpose: Purpose,
    pub request: Request,
    pub way: Way,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    /// One call; `deadline_on_wire`: the server is told how long we wait.
    Unary { deadline_on_wire: bool },
    /// In a batch on a stream to that node. Writes only.
    Stream,
    /// As that gateway's notice over HTTP. Payments only.
    Webhook(Gateway),
}

/// Makes a record that goes into the history with the call's own, from its op and its time; such as the provider's note of it.
pub type Beside = Box<dyn FnOnce(OpId, u64) -> Record + Send>;

/// What became of one call.
#[derive(Debug, Clone)]
pub enum Answer {
    /// It was sent as this op.
    Sent(OpId, Outcome),
    /// It never left: that stream to the node is down or full. Nothing is in the history.
    NotSent,
}

impl Answer {
    /// The node is down or cut off: it refused the connection, knows no leader, or has no stream. (One that is full looks the same.)
    #[must_use]
    pub fn found_node_away(&self) -> bool {
        match self {
            Self::Sent(_, outcome) => {
                matches!(outcome, Outcome::NotDone { reason } if [NOBODY_LISTENS, NO_LEADER].contains(&&**reason))
            }
            Self::NotSent => true,
        }
    }
}

pub struct Client {
    nodes: Vec<NodeClient>,
    recorder: Recorder,
    attempt_deadline: Duration,
    aftermath: Arc<Aftermath>,
}

/// What calls leave behind that their callers no longer wait for.
struct Aftermath {
    /// Calls that were given up and are still listened for.
    late: Crowd,
    /// Answers that break the protocol, and what is odd about each.
    oddities: Mutex<Vec<String>>,
}

impl Aftermath {
    fn note_oddity(&self, what: String) {
        let mut oddities = self.oddities.lock();
        if oddities.len() < limits::ODDITIES_MAX {
            oddities.push(what);
        }
    }
}

struct NodeClient {
    node: u16,
    unary: Unary,
    /// Portals tell of money on a stream of its own: in a batch with orders it is shed as they are, and behind them on one stream it
    /// waits in their line.
    payments: Stream,
    commands: Stream,
    webhook: Webhook,
    places: Places,
}

/// Matches the requests that go to the operators' port.
macro_rules! of_operators {
    () => {
        Request::OpenSeries { .. }
            | Request::SettleRefund { .. }
            | Request::SetPolicy { .. }
            | Request::GetPolicy
            | Request::ListRefundsDue { .. }
            | Request::ListOrders(_)
            | Request::ListPayments(_)
    };
}

/// For calls that have left and are not answered, whether their callers still wait or not.
struct Places {
    public: Arc<Semaphore>,
    gateways: Arc<Semaphore>,
    operators: Arc<Semaphore>,
    webhook: Arc<Semaphore>,
}

impl Places {
    fn new(connection_calls_max: u32) -> Self {
        let places = |count: u32| Arc::new(Semaphore::new(count as usize));
        let [public, gateways, operators] = [connection_calls_max; 3].map(places);
        Self { public, gateways, operators, webhook: places(limits::NOTICES_AT_ONCE_MAX) }
    }

    /// Of the connection that it is sent on.
    fn of(&self, call: &Call) -> &Arc<Semaphore> {
        match (call.way, &call.request) {
            (Way::Webhook(_), _) => &self.webhook,
            (_, Request::RecordPayment { .. }) => &self.gateways,
            (_, of_operators!()) => &self.operators,
            _ => &self.public,
        }
    }
}

impl NodeClient {
    fn stream_for(&self, request: &Request) -> &Stream {
        if matches!(request, Request::RecordPayment { .. }) { &self.payments } else { &self.commands }
    }
}

/// Calls one by one, each to the port that takes it.
#[derive(Clone)]
struct Unary {
    public: IssuanceServiceClient<Channel>,
    /// Whoever tells of money is not the portal: a connection of its own, so that no payment waits behind a rush of orders in the tool.
    gateways: IssuanceServiceClient<Channel>,
    operators: AdminServiceClient<Channel>,
}

/// A channel that connects when it is first used, and again after a break.
pub(crate) fn channel(address: &str, door: &Door) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{address}")).expect("addresses are made by the tool");
    endpoint.connect_with_connector_lazy(door.clone())
}

impl Client {
    /// Must be called within a tokio runtime: the streams are tasks.
    #[must_use]
    pub fn new(addresses: &[NodeAddress], gateways: &GatewaySecrets, recorder: &Recorder, clients: &Clients) -> Self {
        let attempt_deadline = clients.attempt_deadline.get();
        let gateways = Arc::new(gateways.clone());
        let aftermath = Arc::new(Aftermath { late: Crowd::new(limits::LATE_CALLS_MAX), oddities: Mutex::default() });
        let stream =
            |address: &NodeAddress, nth| Stream::open(address, nth, recorder.clone(), attempt_deadline, Arc::clone(&aftermath));
        let public = |address: &NodeAddress| {
            IssuanceServiceClient::new(channel(&address.client, &address.door))
                .max_decoding_message_size(limits::MESSAGE_BYTES_MAX)
        };
        let connect = |address: &NodeAddress| NodeClient {
            node: address.node,
            unary: Unary {
                public: public(address),
                gateways: public(address),
                operators: AdminServiceClient::new(channel(&address.admin, &address.door)),
            },
            payments: stream(address, 0),
            commands: stream(address, 1),
            webhook: Webhook::new(&address.webhook, &address.door, &gateways),
            places: Places::new(clients.connection_calls_max),
        };
        Self { nodes: addresses.iter().map(connect).collect(), recorder: recorder.clone(), attempt_deadline, aftermath }
    }

    #[must_use]
    pub fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    /// Node ids, in the order of the addresses.
    pub fn node_ids(&self) -> impl ExactSizeIterator<Item = u16> + '_ {
        self.nodes.iter().map(|node| node.node)
    }

    /// Waits until no call that was given up is listened for any more.
    pub async fn wait_silent(&self) {
        self.aftermath.late.wait_empty().await;
    }

    /// Answers so far that break the protocol, such as a second one to the same batch.
    #[must_use]
    pub fn oddities(&self) -> Vec<String> {
        self.aftermath.oddities.lock().clone()
    }

    /// Sends once.
    ///
    /// # Errors
    /// The history can no longer be written; nothing may be sent any more.
    pub async fn send(&self, call: Call, beside: Option<Beside>) -> Result<Answer, HistoryClosed> {
        let node = self.nodes.iter().find(|node| node.node == call.node).expect("callers choose among node_ids");
        match call.way {
            Way::Stream => node.stream_for(&call.request).submit(call, beside).await,
            Way::Unary { deadline_on_wire } => {
                // tonic's channel gives up at the very deadline that it tells the node: the node's own words come in time only
                // because it answers a little earlier.
                let wire_deadline = deadline_on_wire.then_some(self.attempt_deadline);
                let answer = call_unary(node.unary.clone(), call.request.clone(), wire_deadline).boxed();
                self.send_alone(node, call, answer, self.attempt_deadline, beside).await
            }
            Way::Webhook(gateway) => {
                let answer = node.webhook.clone().post(gateway, call.purpose, call.request.clone()).boxed();
                self.send_alone(node, call, answer, limits::NOTICE_DEADLINE, beside).await
            }
        }
    }

    /// `answer` sends when it is first polled. It is boxed, for it is large, and each caller up to the buyer would have room for it.
    async fn send_alone(
        &self,
        node: &NodeClient,
        call: Call,
        answer: BoxFuture<'static, Outcome>,
        deadline: Duration,
        beside: Option<Beside>,
    ) -> Result<Answer, HistoryClosed> {
        let op = self.recorder.next_op();
        record_invoke(&self.recorder, op, &call, 0, beside)?;
        let sent = SentCall { op, recorder: &self.recorder, is_settled: false };
        let outcome = match tokio::time::timeout(deadline, Arc::clone(node.places.of(&call)).acquire_owned()).await {
            Ok(place) => self.wait_for(op, answer.inspect(move |_| drop(place)).boxed(), deadline).await,
            Err(_) => Outcome::NotDone { reason: NEVER_LEFT.into() },
        };
        sent.settle(outcome.clone())?;
        Ok(Answer::Sent(op, outcome))
    }

    /// After the `deadline` it is unknown, and listened for.
    async fn wait_for(&self, op: OpId, mut answer: BoxFuture<'static, Outcome>, deadline: Duration) -> Outcome {
        if let Ok(outcome) = tokio::time::timeout(deadline, &mut answer).await {
            return outcome;
        }
        let recorder = self.recorder.clone();
        // Beyond so many, late answers are not worth a task each.
        let _is_listened_for = self.aftermath.late.admit(async move {
            if let Ok(outcome) = tokio::time::timeout(limits::LATE_ANSWER_MAX, answer).await {
                let late = Record::LateReturn(Return { op, at_ns: recorder.now_ns(), outcome });
                // A closed history ends the run elsewhere.
                let _closed = recorder.record(late);
            }
        });
        Outcome::Unknown { why: format!("no answer within {} ms", deadline.as_millis()).into() }
    }
}

/// Each call that was sent gets an outcome, also if its caller does not stay.
struct SentCall<'a> {
    op: OpId,
    recorder: &'a Recorder,
    is_settled: bool,
}

impl SentCall<'_> {
    fn settle(mut self, outcome: Outcome) -> Result<(), HistoryClosed> {
        self.is_settled = true;
        self.recorder.record(Record::Return(Return { op: self.op, at_ns: self.recorder.now_ns(), outcome }))
    }
}

impl Drop for SentCall<'_> {
    fn drop(&mut self) {
        if !self.is_settled {
            let outcome = Outcome::Unknown { why: "the drill stopped waiting".into() };
            // A closed history ends the run elsewhere.
            let _closed = self.recorder.record(Record::Return(Return { op: self.op, at_ns: self.recorder.now_ns(), outcome }));
        }
    }
}

fn record_invoke(recorder: &Recorder, op: OpId, call: &Call, batch: u64, beside: Option<Beside>) -> Result<(), HistoryClosed> {
    let at_ns = recorder.now_ns();
    recorder.record(Record::Invoke(Invoke {
        op,
        at_ns,
        intended_ns: call.intended_ns.min(at_ns),
        session: call.session,
        node: call.node,
        purpose: call.purpose,
        batch,
        request: call.request.clone(),
    }))?;
    beside.map_or(Ok(()), |beside| recorder.record(beside(op, at_ns)))
}

/// Sends a message by one method of a client; `$outcome` reads the answer.
macro_rules! call {
    ($client:expr, $method:ident, $message:expr, $is_read:expr, $deadline:expr, $outcome:path) => {{
        let mut message = tonic::Request::new($message);
        if let Some(deadline) = $deadline {
            message.set_timeout(deadline);
        }
        match $client.$method(message).await {
            Ok(response) => $outcome(response.into_inner()),
            Err(status) => $crate::client::outcome_of_status(&status, $is_read),
        }
    }};
}
use call;

async fn call_unary(client: Unary, request: Request, deadline: Option<Duration>) -> Outcome {
    let Unary { mut public, mut gateways, operators } = client;
    macro_rules! public {
        ($method:ident, $message:expr, $outcome:path) => {
            call!(public, $method, $message, !request.is_write(), deadline, $outcome)
        };
    }
    match &request {
        Request::PlaceOrder { .. } => public!(place_order, convert::place_order(&request), convert::placed),
        Request::RecordPayment { .. } => {
            call!(gateways, record_payment, convert::record_payment(&request), false, deadline, convert::recorded)
        }
        Request::CancelOrder { .. } => public!(cancel_order, convert::cancel_order(&request), convert::cancelled),
        Request::VoidOrder { .. } => public!(void_order, convert::void_order(&request), convert::voided),
        Request::StampDocument { .. } => public!(stamp_document, convert::stamp_document(&request), convert::stamped),
        Request::GetOrder { order, consistency } => {
            public!(get_order, convert::get_order(order, *consistency), convert::order_read)
        }
        Request::GetPayment { payment, consistency } => {
            public!(get_payment, convert::get_payment(payment, *consistency), convert::payment_read)
        }
        Request::VerifySerial { code, consistency, document } => {
            public!(verify_serial, convert::verify_serial(code, *consistency, document.as_ref()), convert::serial_read)
        }
        of_operators!() => operators::call_operators(operators, request, deadline).await,
    }
}

/// By default reads are linearizable.
#[must_use]
pub fn consistency(stale: bool) -> Consistency {
    if stale { Consistency::Stale } else { Consistency::Linearizable }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::PaymentName;
    use crate::traffic::tests::a_market;

    #[tokio::test]
    async fn a_portal_sends_no_payment_together_with_orders() {
        let (market, _history) = a_market(&[1], |_| {});
        let node = &market.client.nodes[0];
        let payment = PaymentName { gateway: "midtrans".into(), payment_id: "p-1".into() };
        let pay = Request::RecordPayment { payment, order: [1; 16], amount_idr: 10_000 };
        let place = Request::PlaceOrder { order: [1; 16], account: "buyer".into(), series: *b"A24", quantity: 1 };
        assert!(!std::ptr::eq(node.stream_for(&pay), node.stream_for(&place)));
    }

    #[tokio::test]
    async fn a_call_never_leaves_while_those_that_were_given_up_fill_its_connection() {
        // Accepts connections and never answers.
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let (market, _history) = a_market(&[silent.local_addr().unwrap().port()], |clients| {
            (clients.attempt_deadline, clients.connection_calls_max) = (crate::scenario::Span::from_millis(5), 1);
        });
        let send = async |request: &Request| {
            let (request, way) = (request.clone(), Way::Unary { deadline_on_wire: false });
            let call = Call { session: 1, intended_ns: 0, node: 1, purpose: Purpose::Traffic, request, way };
            let Ok(Answer::Sent(_, outcome)) = market.client.send(call, None).await else { panic!("it is in the history") };
            outcome
        };
        let cancel = Request::CancelOrder { order: [1; 16] };
        assert!(matches!(send(&cancel).await, Outcome::Unknown { .. }));
        assert_eq!(send(&cancel).await, Outcome::NotDone { reason: NEVER_LEFT.into() });
        let payment = PaymentName { gateway: "midtrans".into(), payment_id: "p-1".into() };
        let pay = Request::RecordPayment { payment, order: [1; 16], amount_idr: 10_000 };
        assert!(matches!(send(&pay).await, Outcome::Unknown { .. }), "payments have a connection of their own");
        assert!(matches!(send(&Request::GetPolicy).await, Outcome::Unknown { .. }), "and so have operators");
    }
}
