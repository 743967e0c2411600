//! Test fixture: a node with an unpaid order of Rp20,000, and a mock of Midtrans' GET Status.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use stampede_api::{Handler, LedgerNode};
use stampede_consensus::{Consistency, Read, ReadError, RetryReason, SubmitError, Submitted};
use stampede_domain::refund::command::RefundStep;
use stampede_domain::serial_keys::KeyRing;
use stampede_domain::{
    Action, Command, FeatureLevel, Gateway, OrderId, PaymentId, PaymentName, ReversalKind,
    ReversedAmount, Rupiah, SettlementReference,
};
use stampede_gateways::http::{WebhookServer, serve};
use stampede_gateways::{
    MidtransSettings, Outcome, SharedSecrets, SharedSnapKeys, SnapKey, Source, StatusClient,
};
use stampede_peers::ClusterNode;
use stampede_proto::v1;
use stampede_storage::RocksView;
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::script::Script;
use tokio::net::TcpListener;
use tokio::sync::{Barrier, watch};

use super::money::{merged, notice, sums};
use super::{ORDER, payment, send_to, snap, start_with_order};
use crate::support::{TOKEN, TestNode, key, secrets};

/// Ids in the form that Midtrans gives transactions of DANA and BI-SNAP.
pub(super) const SNAP_IDS: [&str; 2] =
    ["A120260314091500kQ7mZp2RxWID", "A120260314093000Lw4nTb9HcYID"];

/// The node as the webhook port sees it.
#[derive(Clone)]
pub(super) struct Observed {
    node: ClusterNode,
    pub(super) level: Arc<AtomicU32>,
    /// So many submissions wait for each other, in pairs.
    pub(super) racing: Arc<AtomicU32>,
    start: Arc<Barrier>,
    /// The next submission is executed twice, as if its first response were lost, and then reads
    /// fail.
    pub(super) loses_leader: Arc<AtomicBool>,
    pub(super) fails_reads: Arc<AtomicBool>,
}

impl LedgerNode for Observed {
    type View = RocksView;

    stampede_testkit::stub_ledger_node!();

    async fn submit(
        &self,
        commands: Vec<Command>,
        within: Duration,
    ) -> Result<Submitted, SubmitError> {
        assert!(commands.iter().all(|command| command.level() <= self.level()), "{commands:?}");
        if self
            .racing
            .fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1))
            .is_ok()
        {
            self.start.wait().await;
        }
        if self.loses_leader.swap(false, Ordering::SeqCst) {
            LedgerNode::submit(&self.node, commands.clone(), within).await?;
            self.fails_reads.store(true, Ordering::SeqCst);
        }
        LedgerNode::submit(&self.node, commands, within).await
    }

    async fn read(
        &self,
        consistency: Consistency,
        within: Duration,
    ) -> Result<Read<Self::View>, ReadError> {
        if self.fails_reads.load(Ordering::SeqCst) {
            return Err(ReadError::Retry { leader: None, reason: RetryReason::NotInTime });
        }
        LedgerNode::read(&self.node, consistency, within).await
    }

    fn client_address(&self, _: u64) -> Option<String> {
        None
    }

    fn level(&self) -> FeatureLevel {
        FeatureLevel(self.level.load(Ordering::SeqCst))
    }
}

pub(super) struct Shop {
    pub(super) node: TestNode,
    pub(super) port: Observed,
    pub(super) gateways: Gateways,
    _stop: watch::Sender<bool>,
}

/// A transaction of the order, as a notification and as a status.
pub(super) fn transaction(id: &str, status: &str, more: Value) -> Value {
    notice(
        ORDER,
        20_000,
        status,
        merged(json!({"transaction_id": id, "payment_type": "gopay"}), more),
    )
}

pub(super) fn settled(id: &str) -> Value {
    transaction(id, "settlement", json!({}))
}

pub(super) fn name(gateway: &str, id: &str) -> PaymentName {
    PaymentName { gateway: Gateway::new(gateway).unwrap(), payment_id: PaymentId::new(id).unwrap() }
}

pub(super) fn reference(text: &str) -> SettlementReference {
    SettlementReference::new(text).unwrap()
}

/// Returns the status and the outcome, and whether a reversal was recorded.
pub(super) fn summary((status, body): (u16, Value)) -> String {
    let is_reversal = body["outcome"] == "reversed" && body["reversal"].is_object();
    format!("{status} {}", if is_reversal { "reversal" } else { body["outcome"].as_str().unwrap() })
}

impl Shop {
    pub(super) async fn start(has_status_check: bool) -> Self {
        Self::start_with_lag(has_status_check, Duration::ZERO).await
    }

    pub(super) async fn start_with_lag(has_status_check: bool, status_lag: Duration) -> Self {
        let mut node = start_with_order().await;
        let gateways = Gateways::scripted(Script::default());
        let status =
            has_status_check.then(|| StatusClient::through_proxy(&gateways.midtrans.to_string()));

        let level = Arc::new(AtomicU32::new(FeatureLevel::LATEST.0));
        let (racing, loses_leader, fails_reads) = Default::default();
        let start = Arc::new(Barrier::new(2));
        let port =
            Observed { node: node.node.clone(), level, racing, start, loses_leader, fails_reads };
        let handler =
            Handler::start(port.clone(), KeyRing::new(key()), Arc::new(|error| panic!("{error}")))
                .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (stop, stopped) = watch::channel(false);
        node.webhook_address = listener.local_addr().unwrap().to_string();
        let snap_keys = SnapKey::from_pem(snap::PUBLIC_KEYS).unwrap();
        let server = WebhookServer {
            unconfirmed: stampede_gateways::Unconfirmed::default(),
            handler,
            secrets: SharedSecrets::new(Arc::new(secrets()).into()),
            snap_keys: SharedSnapKeys::new(Arc::new(snap_keys).into()),
            midtrans: MidtransSettings { status, unconfirmed_fee_max: Rupiah::ZERO, polling: None },
            status_lag,
            links: None,
            metrics: node.notices.clone(),
        };
        tokio::spawn(serve(listener, server, Default::default(), stopped));
        Self { node, port, gateways, _stop: stop }
    }

    /// Makes this the status of its transaction, and the latest of its order.
    pub(super) fn set(&self, status: &Value) {
        let ids = ["transaction_id", "order_id"]
            .map(|id| (status[id].as_str().unwrap().to_owned(), status.clone()));
        self.gateways.script().statuses.extend(ids);
    }

    /// Makes this the status of a transaction that is found by its id and BI-SNAP's header.
    pub(super) fn set_snap(&self, status: &Value) {
        let id = status["transaction_id"].as_str().unwrap().to_owned();
        self.gateways.script().snap_statuses.insert(id, status.clone());
    }

    pub(super) async fn send(&self, gateway: &str, body: &Value) -> (u16, Value) {
        let response = send_to(&self.node.webhook_address, gateway, TOKEN, body.to_string()).await;
        (response.status, serde_json::from_slice(&response.body).unwrap())
    }

    pub(super) async fn notify(&self, body: &Value) -> String {
        summary(self.send("midtrans", body).await)
    }

    /// Changes a transaction at Midtrans, which notifies it.
    pub(super) async fn change(&self, status: &Value) -> String {
        self.set(status);
        self.notify(status).await
    }

    pub(super) async fn xendit(&self, body: &Value) -> String {
        summary(self.send("xendit", body).await)
    }

    /// Gives a command as a clerk would.
    pub(super) async fn enter(&self, command: Command) {
        self.node.execute(vec![command]).await;
    }

    pub(super) async fn cancel_order(&self) {
        self.enter(Command::new(Action::CancelOrder { order: OrderId::parse(ORDER).unwrap() }))
            .await;
    }

    /// Records a reversal of the order's Midtrans payment, as a clerk would.
    pub(super) async fn reverse(&self, text: &str, kind: ReversalKind, amount: ReversedAmount) {
        let payment = name("midtrans", ORDER);
        let reference = reference(text);
        self.enter(Command::new(Action::ReversePayment { payment, reference, kind, amount })).await;
    }

    /// Records that a transfer of the order's Midtrans payment has failed, as a clerk would.
    pub(super) async fn fail_transfer(&self, text: &str) {
        let step = RefundStep::FailTransfer { reference: reference(text) };
        self.enter(step.into_command(name("midtrans", ORDER))).await;
    }

    pub(super) async fn payment(&mut self, gateway: &str, id: &str) -> v1::Payment {
        payment(&mut self.node, gateway, id).await.unwrap().payment.unwrap()
    }

    /// The value of the valid stamps, and the money that is due, refunded and reversed. Nothing is
    /// lost.
    pub(super) async fn books(&mut self) -> [i64; 4] {
        let [issued, _, due, refunded, reversed, lost] = sums(&mut self.node).await;
        assert_eq!(lost, 0);
        [issued, due, refunded, reversed]
    }

    /// Counts the notifications that raise the alert about unrecorded ones.
    pub(super) fn alerts(&self) -> u64 {
        let outcomes = [Outcome::Reversed, Outcome::Unknown, Outcome::Unusable, Outcome::Conflict];
        Source::ALL
            .into_iter()
            .flat_map(|source| outcomes.map(|outcome| self.node.notices.of(source, outcome)))
            .sum()
    }

    pub(super) async fn stop(self) {
        self.node.stop().await;
    }
}
