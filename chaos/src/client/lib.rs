//! The drill's client, which records every call in the history before it is sent and after it ends.
//!
//! A call's outcome is known or unknown, never "failed": `classify` applies the error contract, and
//! anything that does not state its effect is unknown. After a timeout the client keeps listening
//! for [`limits::LATE_RESPONSE_TIMEOUT`], and a late response counts as an observation. A call
//! whose caller is cancelled is recorded as unknown too.
//!
//! Each connection has a concurrency limit. A further call waits for a slot here, where it can
//! still be cancelled, and gets its whole deadline once it is sent. In the unbounded queue of
//! HTTP/2, each call would leave only after its caller had sent the retry, and a brief overload
//! would sustain itself on retries alone (Bronson et al., *Metastable failures in distributed
//! systems*, 2021).
//!
//! Four transports share these rules: unary gRPC calls, the same calls through `rest`, the `stream`
//! on which portals submit batches, and the `webhook` through which gateways report payments. Calls
//! to the admin port (`operators`, `refunds`) are unary, and so is each `batch` of a bulk load.
//! `traffic` decides which requests to send, and when to retry.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod accounts;
mod balancer;
mod batch;
mod channel;
mod classify;
mod convert;
mod deadline;
mod failures;
pub mod limits;
mod notices;
mod operators;
mod pool;
mod portals;
mod receipts;
mod refunds;
mod renewing;
mod rest;
mod sealer;
mod sent_call;
mod slots;
mod stream;
mod unary;
mod webhook;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stampede_chaos_history::balancer::ANY_NODE;
use stampede_chaos_history::{
    Consistency, HistoryClosed, Invoke, OpId, Outcome, Purpose, Record, Recorder, Request, Return,
};
use stampede_chaos_network::{Dialer, Role};
use stampede_chaos_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_chaos_scenario::{Clients, SurgeBuyers};
use stampede_chaos_util::task_group::TaskGroup;

use balancer::BalancerClient;
use failures::FailedCalls;
use receipts::Receipts;
use rest::Rest;
use slots::ConnectionSlots;
use stream::Stream;
use unary::{Unary, call_unary};
use webhook::Webhook;

pub use self::sent_call::SentCall;

pub use batch::BatchCall;
pub use channel::Channel;
pub use channel::channel;
pub use classify::outcome_of_status;
pub use notices::ReversedCharge;
pub use renewing::Renewing;
pub use rest::{RestShare, rest_problem};
pub use sealer::SealerClient;
pub use webhook::{Gateway, GatewaySecrets};

/// The *not done* reason of a call that got no slot on its connection within its deadline.
const CONNECTION_FULL: &str = "CONNECTION_FULL";
/// The *not done* reason of a call whose connection was refused.
const CONNECTION_REFUSED: &str = "CONNECTION_REFUSED";
/// The reasons that show that a node cannot serve at present (`issuance.proto`).
const AWAY_REASONS: [&str; 3] = [CONNECTION_REFUSED, "NO_LEADER", "CATCHING_UP"];

/// One node's addresses, `host:port` each.
#[derive(Debug, Clone)]
pub struct NodeAddress {
    pub node: u16,
    pub client: String,
    /// The admin port.
    pub admin: String,
    /// The address to which payment gateways post their notifications.
    pub webhook: String,
    /// The dialer that reaches these addresses.
    pub door: Dialer,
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
    pub way: Transport,
}

impl Call {
    fn is_surge_order(&self) -> bool {
        matches!(self.request, Request::PlaceOrder { .. })
            && SurgeBuyers::Impatient.numbers().contains(&self.session)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// A unary call. With `deadline_on_wire`, the deadline is sent to the server.
    Unary { deadline_on_wire: bool },
    /// A unary call of the public API, as JSON over HTTP.
    Rest { deadline_on_wire: bool },
    /// In a batch on a stream to that node. Writes only.
    Stream,
    /// A webhook notification from that gateway. Payments only.
    Webhook(Gateway),
    /// A gateway's notification of a reversal, which describes the charge too.
    ReversalWebhook(Gateway, ReversedCharge),
}

/// Builds an extra history record from a call's op and time, such as the provider's record of a
/// notification.
pub type ExtraRecord = Box<dyn FnOnce(OpId, u64) -> Record + Send>;

/// The result of one call.
#[derive(Debug, Clone)]
pub enum CallResult {
    /// The call was sent, and the history records it under this op id.
    Sent(OpId, Outcome),
    /// It was never sent, because the stream to the node is down or full. The history has no record
    /// of it.
    NotSent,
}

impl CallResult {
    /// Whether the node seems to be down or partitioned: it refused the connection, it knows no
    /// leader or is catching up, or the stream to it is down. A full stream counts too, because it
    /// also gives `NotSent`.
    #[must_use]
    pub fn found_node_away(&self) -> bool {
        match self {
            Self::Sent(_, outcome) => {
                matches!(outcome, Outcome::NotDone { reason } if AWAY_REASONS.contains(&&**reason))
            }
            Self::NotSent => true,
        }
    }
}

pub struct Client {
    nodes: Vec<NodeClient>,
    balancer: Option<BalancerClient>,
    recorder: Recorder,
    attempt_deadline: Duration,
    late_responses: Arc<LateResponses>,
    pub failed_calls: FailedCalls,
    /// The calls that had to wait for a slot on their connection.
    pub queued_calls: AtomicU64,
    pub rest_share: RestShare,
    pub receipts: Arc<Receipts>,
    /// Whether the tool has a second clerk's certificate, with which it sends approvals.
    pub has_second_clerk: bool,
    /// Whether the tool started the nodes. If so, it has a portal's role and uses the real ledger.
    pub is_local: bool,
    /// The nodes are local and enforce no roles, so the tool may act as a sealer and as an auditor.
    pub has_every_role: bool,
}

/// State for responses that no caller waits for any more.
struct LateResponses {
    /// Timed-out calls that may still get a late response.
    listeners: TaskGroup,
    /// Descriptions of responses that violate the protocol.
    violations: Mutex<Vec<String>>,
}

impl LateResponses {
    fn record_violation(&self, what: String) {
        let mut oddities = self.violations.lock();
        if oddities.len() < limits::PROTOCOL_VIOLATIONS_MAX {
            oddities.push(what);
        }
    }
}

struct NodeClient {
    node: u16,
    unary: Renewing<Unary>,
    rest: Renewing<Rest>,
    /// Payments have their own stream. In a shared batch they would be shed along with the orders,
    /// and on a shared stream they would queue behind the orders.
    payments: Stream,
    commands: Stream,
    webhook: Renewing<Webhook>,
    slots: ConnectionSlots,
    /// Each portal's connection, by the portal's name. Empty unless the scenario has portals.
    portals: BTreeMap<String, Renewing<Channel>>,
}

impl NodeClient {
    fn stream_for(&self, request: &Request) -> &Stream {
        if matches!(request, Request::RecordPayment { .. }) {
            &self.payments
        } else {
            &self.commands
        }
    }
}

pub fn issuance_client(address: &str, dialer: &Dialer) -> IssuanceServiceClient<Channel> {
    IssuanceServiceClient::new(channel(address, dialer))
        .max_decoding_message_size(limits::MESSAGE_BYTES_MAX)
}

impl Client {
    /// Must be called within a tokio runtime: the streams are tasks.
    #[must_use]
    pub fn new(
        addresses: &[NodeAddress],
        gateways: &GatewaySecrets,
        recorder: &Recorder,
        clients: &Clients,
    ) -> Self {
        let attempt_deadline = clients.attempt_deadline.get();
        let gateways = Arc::new(gateways.clone());
        let late_responses = Arc::new(LateResponses {
            listeners: TaskGroup::new(limits::LATE_CALLS_MAX),
            violations: Mutex::default(),
        });
        let receipts = Arc::new(Receipts::recording_to(recorder));
        let stream = |address: &NodeAddress, nth, role| {
            let address = NodeAddress { door: address.door.in_role(role), ..address.clone() };
            Stream::open(
                &address,
                nth,
                recorder.clone(),
                attempt_deadline,
                Arc::clone(&late_responses),
                Arc::clone(&receipts),
            )
        };
        let webhook = |address: &NodeAddress| {
            let gateways = Arc::clone(&gateways);
            Renewing::new(address, move |address| {
                Webhook::new(&address.webhook, &address.door, &gateways)
            })
        };
        let connect = |address: &NodeAddress| NodeClient {
            node: address.node,
            unary: Renewing::new(address, Unary::new),
            rest: Renewing::new(address, Rest::new),
            payments: stream(address, 0, Role::Clerk),
            commands: stream(address, 1, Role::Portal),
            webhook: webhook(address),
            slots: ConnectionSlots::new(clients.connection_calls_max),
            portals: BTreeMap::new(),
        };
        let is_local = addresses.iter().all(|address| address.door.external.is_none());
        Self {
            nodes: addresses.iter().map(connect).collect(),
            balancer: None,
            recorder: recorder.clone(),
            attempt_deadline,
            late_responses,
            failed_calls: FailedCalls::default(),
            queued_calls: AtomicU64::default(),
            rest_share: RestShare::default(),
            receipts,
            has_second_clerk: addresses.iter().all(|address| address.door.has_second_clerk()),
            is_local,
            has_every_role: is_local && addresses.iter().all(|address| !address.door.has_tls()),
        }
    }

    #[must_use]
    pub fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    /// Node ids, in the order of the addresses.
    pub fn node_ids(&self) -> impl ExactSizeIterator<Item = u16> + '_ {
        self.nodes.iter().map(|node| node.node)
    }

    /// Waits until no timed-out call can still get a late response.
    pub async fn wait_silent(&self) {
        self.late_responses.listeners.wait_empty().await;
    }

    /// The protocol violations so far, such as a second response to the same batch.
    #[must_use]
    pub fn oddities(&self) -> Vec<String> {
        self.late_responses.violations.lock().clone()
    }

    /// Sends once.
    ///
    /// # Errors
    /// The history can no longer be written; nothing may be sent any more.
    pub async fn send(
        &self,
        call: Call,
        beside: Option<ExtraRecord>,
    ) -> Result<CallResult, HistoryClosed> {
        self.send_after(0, call, beside).await
    }

    /// Like [`Self::send`], for a request whose earlier attempts had `unknowns` unknown outcomes.
    /// After the first few, each unknown outcome doubles the deadline. Otherwise an overloaded
    /// cluster could finish every retry just too late.
    pub async fn send_after(
        &self,
        unknowns: u32,
        call: Call,
        beside: Option<ExtraRecord>,
    ) -> Result<CallResult, HistoryClosed> {
        if call.node == ANY_NODE && self.balancer.is_some() {
            // Boxed, so that it does not enlarge the future of every other buyer.
            return Box::pin(self.send_through_balancer(call, beside)).await;
        }

        let node = self.node(call.node);
        let deadline = deadline_after(unknowns, self.attempt_deadline);
        // All calls on a stream share one deadline, so a call with a longer deadline is sent as a
        // unary call.
        let leaves_stream =
            matches!(call.way, Transport::Stream) && deadline > self.attempt_deadline;
        let call = if leaves_stream {
            Call { way: Transport::Unary { deadline_on_wire: true }, ..call }
        } else {
            call
        };
        let result = match call.way {
            Transport::Stream => node.stream_for(&call.request).submit(call, beside).await,
            Transport::Unary { deadline_on_wire } => {
                // tonic's channel gives up at exactly the deadline that it sends to the node. The
                // node responds a little before that deadline, so its error can still arrive.
                let wire_deadline = deadline_on_wire.then_some(deadline);
                let answer = self.call_grpc(node, call.request.clone(), wire_deadline);
                self.send_single(&node.slots, call, answer, deadline, beside).await
            }
            Transport::Rest { deadline_on_wire } => {
                let answer = self.call_rest(
                    node.node,
                    node.rest.get(),
                    call.request.clone(),
                    deadline_on_wire.then_some(deadline),
                );
                self.send_single(&node.slots, call, answer, deadline, beside).await
            }
            Transport::Webhook(gateway) | Transport::ReversalWebhook(gateway, _) => {
                let answer = Self::call_webhook(node, gateway, call.clone());
                self.send_single(&node.slots, call, answer, limits::WEBHOOK_TIMEOUT, beside).await
            }
        }?;
        self.note_failure(node.node, self.recorder.now_ns(), &result);
        Ok(result)
    }

    /// This function, `call_webhook` and `call_rest` return boxed futures instead of being `async`,
    /// so that the transport's code is compiled only in this crate.
    fn call_grpc(
        &self,
        node: &NodeClient,
        request: Request,
        deadline: Option<Duration>,
    ) -> BoxFuture<'static, Outcome> {
        call_unary(node.unary_for(&request), request, deadline, Arc::clone(&self.receipts)).boxed()
    }

    fn call_webhook(
        node: &NodeClient,
        gateway: Gateway,
        call: Call,
    ) -> BoxFuture<'static, Outcome> {
        node.webhook.get().post(gateway, call).boxed()
    }

    /// A malformed response is also recorded as a protocol violation. Otherwise a successful retry
    /// over gRPC would hide it.
    fn call_rest(
        &self,
        id: u16,
        rest: Rest,
        request: Request,
        deadline: Option<Duration>,
    ) -> BoxFuture<'static, Outcome> {
        let late_responses = Arc::clone(&self.late_responses);
        let receipts = Arc::clone(&self.receipts);
        Box::pin(async move {
            rest.call(&request, deadline, &receipts).await.unwrap_or_else(|malformed| {
                let why = format!("node {id} sent a malformed REST response: {malformed}");
                late_responses.record_violation(why.clone());
                Outcome::Unknown { why: why.into() }
            })
        })
    }

    fn node(&self, id: u16) -> &NodeClient {
        self.nodes.iter().find(|node| node.node == id).expect("callers choose among node_ids")
    }

    /// Does nothing for a call that the cluster served.
    fn note_failure(&self, node: u16, at_ns: u64, result: &CallResult) {
        self.failed_calls.note(node, at_ns, result);
        if let Some(reason) = failures::denial(result) {
            self.late_responses.record_violation(format!(
                "node {node} denied a call that its role allows: {reason}"
            ));
        }
    }

    /// Records a call that the product, not the tool, may send, such as a payment that
    /// reconciliation records. The call is in flight until the returned guard is dropped, and then
    /// ends with an unknown outcome.
    pub fn expect_indirect(
        &self,
        session: u32,
        request: Request,
    ) -> Result<SentCall<'_>, HistoryClosed> {
        let op = self.recorder.next_op();
        let node = self.nodes[0].node;
        let way = Transport::Unary { deadline_on_wire: false };
        let call = Call {
            session,
            intended_ns: self.recorder.now_ns(),
            node,
            purpose: Purpose::Indirect,
            request,
            way,
        };
        record_invoke(&self.recorder, op, &call, 0, None)?;
        Ok(SentCall { op, recorder: &self.recorder, is_settled: false })
    }

    /// Sends and records one call. `answer` sends the request when it is first polled. It is boxed
    /// because it is large, and would otherwise enlarge the future of every caller, including each
    /// buyer.
    async fn send_single(
        &self,
        slots: &ConnectionSlots,
        call: Call,
        answer: BoxFuture<'static, Outcome>,
        deadline: Duration,
        beside: Option<ExtraRecord>,
    ) -> Result<CallResult, HistoryClosed> {
        let op = self.recorder.next_op();
        record_invoke(&self.recorder, op, &call, 0, beside)?;
        let sent = SentCall { op, recorder: &self.recorder, is_settled: false };
        if slots.for_call(&call).available_permits() == 0 {
            self.queued_calls.fetch_add(1, Ordering::Relaxed);
        }
        let outcome =
            match tokio::time::timeout(deadline, Arc::clone(slots.for_call(&call)).acquire_owned())
                .await
            {
                Ok(place) => {
                    self.wait_for_response(
                        op,
                        answer.inspect(move |_| drop(place)).boxed(),
                        deadline,
                    )
                    .await
                }
                Err(_) => Outcome::NotDone { reason: CONNECTION_FULL.into() },
            };
        sent.settle(self.recorder.now_ns(), outcome.clone())?;
        Ok(CallResult::Sent(op, outcome))
    }

    /// After the `deadline` the outcome is unknown, and a task listens for a late response.
    async fn wait_for_response(
        &self,
        op: OpId,
        mut answer: BoxFuture<'static, Outcome>,
        deadline: Duration,
    ) -> Outcome {
        if let Ok(outcome) = tokio::time::timeout(deadline, &mut answer).await {
            return outcome;
        }
        let recorder = self.recorder.clone();
        // If too many tasks are already listening, this late response is ignored.
        let _is_listened_for = self.late_responses.listeners.admit(async move {
            if let Ok(outcome) = tokio::time::timeout(limits::LATE_RESPONSE_TIMEOUT, answer).await {
                let late = Record::LateReturn(Return { op, at_ns: recorder.now_ns(), outcome });
                // The error can be ignored, because the next call also finds the history closed and
                // ends the run.
                let _closed = recorder.record(late);
            }
        });
        Outcome::Unknown { why: format!("no answer within {} ms", deadline.as_millis()).into() }
    }
}

fn deadline_after(unknowns: u32, first: Duration) -> Duration {
    let doublings = unknowns.saturating_sub(limits::UNKNOWNS_AT_FIRST_DEADLINE);
    first.saturating_mul(2_u32.saturating_pow(doublings)).min(limits::RETRY_DEADLINE_MAX).max(first)
}

fn record_invoke(
    recorder: &Recorder,
    op: OpId,
    call: &Call,
    batch: u64,
    beside: Option<ExtraRecord>,
) -> Result<(), HistoryClosed> {
    let at_ns = recorder.now_ns();
    recorder.record(Record::Invoke(Invoke {
        op,
        at_ns,
        intended_ns: call.intended_ns.min(at_ns),
        session: call.session,
        node: call.node,
        purpose: call.purpose,
        through_rest: matches!(call.way, Transport::Rest { .. }),
        batch,
        request: call.request.clone(),
    }))?;
    beside.map_or(Ok(()), |beside| recorder.record(beside(op, at_ns)))
}

/// By default reads are linearizable.
#[must_use]
pub fn consistency(stale: bool) -> Consistency {
    if stale { Consistency::Stale } else { Consistency::Linearizable }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{HistoryReader, HistoryWriter, PaymentName, RunClock};
    use stampede_chaos_scenario::Scenario;

    use super::*;

    /// Nothing listens on this port, and no test is assigned it by chance.
    pub(crate) const UNUSED_PORT: u16 = 1;

    pub(crate) struct TestHistory {
        folder: tempfile::TempDir,
        writer: HistoryWriter,
    }

    impl TestHistory {
        /// Consumes the client, because the history is complete only when all its writers are
        /// dropped.
        pub(crate) async fn read(self, client: Client) -> Vec<Record> {
            drop(client);
            let Self { folder, writer } = self;
            tokio::task::spawn_blocking(|| writer.finish()).await.unwrap().unwrap();
            let records = HistoryReader::open(&folder.path().join("history.bin")).unwrap();
            records.map(Result::unwrap).collect()
        }
    }

    /// A client of the smoke scenario, for one node at this local port.
    pub(crate) fn test_client(
        port: u16,
        change: impl FnOnce(&mut Clients),
    ) -> (Client, TestHistory) {
        let folder = tempfile::tempdir().unwrap();
        let (writer, recorder) =
            HistoryWriter::create(&folder.path().join("history.bin"), RunClock::start()).unwrap();
        let (mut scenario, _) = Scenario::load("smoke").unwrap();
        change(&mut scenario.clients);
        let address = || format!("127.0.0.1:{port}");
        let node = NodeAddress {
            node: 1,
            client: address(),
            admin: address(),
            webhook: address(),
            door: Dialer::default(),
        };
        let client = Client::new(&[node], &GatewaySecrets::default(), &recorder, &scenario.clients);
        (client, TestHistory { folder, writer })
    }

    pub(crate) fn test_call(request: Request, way: Transport) -> Call {
        Call { session: 1, intended_ns: 0, node: 1, purpose: Purpose::Traffic, request, way }
    }

    pub(crate) fn pay() -> Request {
        let payment = PaymentName { gateway: "xendit".into(), payment_id: "p-1".into() };
        Request::RecordPayment { payment, order: [1; 16], amount_idr: 10_000, details: None }
    }

    #[tokio::test]
    async fn payments_and_orders_use_separate_streams() {
        let (client, _history) = test_client(UNUSED_PORT, |_| {});
        let node = &client.nodes[0];
        let place = Request::PlaceOrder {
            order: [1; 16],
            account: "buyer".into(),
            series: *b"A24",
            quantity: 1,
        };
        assert!(!std::ptr::eq(node.stream_for(&pay()), node.stream_for(&place)));
    }

    #[tokio::test]
    async fn call_is_not_sent_while_timed_out_calls_fill_connection() {
        // Accepts connections and never responds.
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let (client, _history) = test_client(silent.local_addr().unwrap().port(), |clients| {
            clients.attempt_deadline = stampede_chaos_scenario::Span::from_millis(5);
            clients.connection_calls_max = 1;
        });
        let send = async |request: &Request| {
            let call = test_call(request.clone(), Transport::Unary { deadline_on_wire: false });
            let Ok(CallResult::Sent(_, outcome)) = client.send(call, None).await else {
                panic!("it is in the history")
            };
            outcome
        };
        let cancel = Request::CancelOrder { order: [1; 16] };
        assert!(matches!(send(&cancel).await, Outcome::Unknown { .. }));
        assert_eq!(send(&cancel).await, Outcome::NotDone { reason: CONNECTION_FULL.into() });
        assert!(
            matches!(send(&pay()).await, Outcome::Unknown { .. }),
            "payments have a connection of their own"
        );
        assert!(
            matches!(send(&Request::GetPolicy).await, Outcome::Unknown { .. }),
            "and so have operators"
        );
    }

    #[test]
    fn deadline_doubles_after_a_few_timeouts_up_to_a_limit() {
        let after = |unknowns, first_ms| {
            deadline_after(unknowns, Duration::from_millis(first_ms)).as_millis()
        };
        assert_eq!(
            [0, 2, 3, 4, 7, u32::MAX].map(|unknowns| after(unknowns, 100)),
            [100, 100, 200, 400, 3_000, 3_000]
        );
        assert_eq!(after(9, 5_000), 5_000);
    }
}
