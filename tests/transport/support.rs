//! Test fixture: an in-process cluster of one node.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use stampede_admin::Admin;
use stampede_admin::port::serve_admin;
use stampede_api::port::serve_client;
use stampede_api::{Handler, LedgerNode};
use stampede_consensus::{LogBudget, NodeSettings};
use stampede_console::Diagnostics;
use stampede_console::summary::node_summary;
use stampede_domain::Rupiah;
use stampede_domain::serial_code::SerialKey;
use stampede_domain::serial_keys::KeyRing;
use stampede_gateways::http::{self, WebhookServer};
use stampede_gateways::{
    MidtransSettings, Secret, Secrets, SharedSecrets, SharedSnapKeys, StatusClient, WebhookMetrics,
    limits,
};
use stampede_net::connection::readiness::Readiness;
use stampede_net::errors::OnStorageError;
use stampede_net::{CallMetrics, Signals};
use stampede_peers::service::{Peers, serve_peers};
use stampede_peers::{ClusterIdentity, ClusterNode, DialOverrides, GrpcPeers};
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_proto::admin::{
    GetStatusRequest, GetStatusResponse, InitRequest, LogLevel, NodeDetails, NodeReport, NodeRole,
    OpenSeriesRequest, SettleRefundRequest, Totals,
};
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_refunds::{Apis, Refunder, Settings};
use stampede_storage::proto::MemberNode;
use stampede_storage::{DataDir, MemoryBudget, StorageError};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};
use tonic_types::{ErrorInfo, StatusExt};

/// Upper bound on any wait. A test that reaches it has failed.
pub(crate) const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// Gateway secrets. Two keys are active, as during a rotation.
pub(crate) const OLD_KEY: &str = "server-key-of-may";
pub(crate) const NEW_KEY: &str = "server-key-of-june";
pub(crate) const TOKEN: &str = "callback-token";

/// Gateway settings: which are accepted, and which are asked for confirmation.
pub(crate) struct Gateways {
    pub(crate) secrets: Secrets,
    /// `host:port` of Midtrans' GET Status, which is queried before a payment is recorded.
    pub(crate) midtrans_status: Option<String>,
}

pub(crate) struct TestNode {
    pub(crate) client: IssuanceServiceClient<Channel>,
    pub(crate) admin: AdminServiceClient<Channel>,
    pub(crate) client_address: String,
    pub(crate) admin_address: String,
    pub(crate) peer_address: String,
    pub(crate) webhook_address: String,
    pub(crate) notices: Arc<WebhookMetrics>,
    pub(crate) identity: ClusterIdentity,
    pub(crate) calls: Arc<CallMetrics>,
    pub(crate) dir: TempDir,
    storage_errors: Arc<Mutex<Vec<StorageError>>>,
    pub(crate) node: ClusterNode,
    stop: watch::Sender<bool>,
    _serving: watch::Sender<bool>,
}

impl Drop for TestNode {
    fn drop(&mut self) {
        self.stop.send_replace(true);
    }
}

fn settings() -> NodeSettings {
    NodeSettings {
        node_id: 1,
        cluster_name: "test".to_owned(),
        heartbeat: Duration::from_millis(50),
        election_timeout_min: Duration::from_millis(150),
        election_timeout_max: Duration::from_millis(300),
        snapshot_after_entries: 100_000,
        entries_kept_after_snapshot: 100_000,
        append_entries_max: 64,
        entries_in_flight_max: 4,
    }
}

pub(crate) fn key() -> SerialKey {
    SerialKey::from_bytes([7; 32])
}

pub(crate) async fn channel(address: &str) -> Channel {
    Channel::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap()
}

/// Not initialised yet.
pub(crate) async fn start() -> TestNode {
    start_with_gateways(Gateways { secrets: secrets(), midtrans_status: None }).await
}

pub(crate) fn secrets() -> Secrets {
    Secrets {
        midtrans: [OLD_KEY, NEW_KEY].map(Secret::new).to_vec(),
        xendit: vec![Secret::new(TOKEN)],
    }
}

/// Serves the webhook port in the background, with the default fee limit and without polling.
pub(crate) fn spawn_webhooks<N: LedgerNode>(
    listener: TcpListener,
    handler: Handler<N>,
    gateways: Gateways,
    metrics: Arc<WebhookMetrics>,
    stop: watch::Receiver<bool>,
) {
    let secrets = SharedSecrets::new(Arc::new(gateways.secrets).into());
    let midtrans = MidtransSettings {
        status: gateways.midtrans_status.as_deref().map(StatusClient::through_proxy),
        unconfirmed_fee_max: Rupiah::from_idr(limits::UNCONFIRMED_FEE_IDR_DEFAULT),
        polling: None,
    };
    let server = WebhookServer {
        unconfirmed: stampede_gateways::Unconfirmed::default(),
        handler,
        secrets,
        snap_keys: SharedSnapKeys::default(),
        midtrans,
        status_lag: Duration::from_secs(10 * 60),
        links: None,
        metrics,
    };
    tokio::spawn(http::serve(listener, server, Readiness::default(), stop));
}

/// Serves the client port in the background, for a node that cannot call the gateways.
pub(crate) fn spawn_client_port<N: LedgerNode>(
    listener: TcpListener,
    handler: Handler<N>,
    calls: Arc<CallMetrics>,
    signals: Signals,
) {
    let refunder =
        Refunder::new(handler.clone(), Apis::default(), Settings::default(), Arc::default());
    let readiness = Readiness::new(signals.serving.clone());
    let feed = Arc::default();
    let links = stampede_refunds::payout_links(refunder);
    tokio::spawn(serve_client(listener.into(), handler, links, feed, calls, signals, readiness));
}

/// Starts a node that accepts notifications from these gateways.
pub(crate) async fn start_with_gateways(gateways: Gateways) -> TestNode {
    let dir = tempfile::tempdir().unwrap();
    let data = Arc::new(DataDir::open(dir.path(), 1).unwrap());
    let (log, ledger) = data.open_stores(MemoryBudget::default()).unwrap();
    let identity = ClusterIdentity::new(data, [1, 2, 3]);
    let peers = GrpcPeers::new(identity.clone(), DialOverrides::default());
    let node = ClusterNode::start(
        LogBudget::default(),
        settings(),
        log,
        ledger,
        peers,
        Arc::new(stampede_base::clock::unix_ms),
    )
    .await
    .unwrap();

    let client = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let admin = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peer = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let webhook = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = |listener: &TcpListener| listener.local_addr().unwrap().to_string();
    let webhook_address = address(&webhook);
    let client_address = address(&client);
    let admin_address = address(&admin);
    let peer_address = address(&peer);

    let calls = CallMetrics::new();
    let (serving, serving_receiver) = watch::channel(true);
    let (stop, stop_receiver) = watch::channel(false);
    let signals = Signals { serving: serving_receiver, stop: stop_receiver };
    let storage_errors = Arc::new(Mutex::new(Vec::new()));
    let seen = storage_errors.clone();
    let on_storage_error: OnStorageError =
        Arc::new(move |error| seen.lock().unwrap().push(error.clone()));
    let handler =
        Handler::start(node.clone(), KeyRing::new(key()), on_storage_error.clone()).unwrap();
    let member = MemberNode {
        node_id: 1,
        peer_address: peer_address.clone(),
        client_address: client_address.clone(),
    };
    let service = Admin::new(
        handler.clone(),
        identity.clone(),
        vec![member],
        calls.clone(),
        Instant::now(),
        signals.stop.clone(),
    );
    let notices = Arc::<WebhookMetrics>::default();
    spawn_webhooks(webhook, handler.clone(), gateways, notices.clone(), signals.stop.clone());
    spawn_client_port(client, handler, calls.clone(), signals.clone());
    tokio::spawn(serve_admin(
        admin,
        service,
        Arc::new(FakeDiagnostics::default()),
        signals.clone(),
    ));
    let peer_service = Peers::new(
        node.clone(),
        identity.clone(),
        Box::new(Vec::new),
        Box::new({
            let node = node.clone();
            let calls = calls.clone();
            move || node_summary(&node, &calls, None)
        }),
        on_storage_error,
        signals.stop.clone(),
    );
    tokio::spawn(serve_peers(peer.into(), peer_service, calls.clone(), signals.stop));
    TestNode {
        client: IssuanceServiceClient::new(channel(&client_address).await),
        admin: AdminServiceClient::new(channel(&admin_address).await),
        client_address,
        admin_address,
        peer_address,
        webhook_address,
        notices,
        identity,
        calls,
        dir,
        storage_errors,
        node,
        stop,
        _serving: serving,
    }
}

/// Fake diagnostics: remembers the log filter and returns fixed files.
#[derive(Default)]
struct FakeDiagnostics {
    filter: Mutex<String>,
}

impl Diagnostics for FakeDiagnostics {
    fn log_level(&self) -> LogLevel {
        LogLevel { filter: self.filter.lock().unwrap().clone(), ..LogLevel::default() }
    }

    fn set_log_level(&self, filter: &str, within: Duration) -> Result<(), String> {
        if filter == "loud" {
            return Err("is no level".to_owned());
        }
        *self.filter.lock().unwrap() = format!("{filter} for {}s", within.as_secs());
        Ok(())
    }

    fn metrics_page(&self) -> Result<String, String> {
        Ok("page".to_owned())
    }

    fn debug_files(&self, redacted: bool, metrics_apart: Duration) -> Vec<(String, Vec<u8>)> {
        let asked = format!("{redacted} {metrics_apart:?}").into_bytes();
        vec![
            ("asked.txt".to_owned(), asked),
            ("large.bin".to_owned(), vec![7; LARGE_FILE_BYTES]),
            ("empty".to_owned(), Vec::new()),
        ]
    }

    fn complete_report(&self, _: &mut NodeReport) {}

    fn details(&self) -> NodeDetails {
        NodeDetails::default()
    }
}

/// Larger than one message.
pub(crate) const LARGE_FILE_BYTES: usize = 3 * stampede_admin::limits::DEBUG_CHUNK_BYTES / 2;

/// Starts a leader that has the series `AAA` with a hundred stamps.
pub(crate) async fn start_with_series() -> TestNode {
    start_with_series_and_gateways(Gateways { secrets: secrets(), midtrans_status: None }).await
}

pub(crate) async fn start_with_series_and_gateways(gateways: Gateways) -> TestNode {
    let mut node = start_with_gateways(gateways).await;
    node.admin.init(InitRequest { cluster_name: "test".to_owned() }).await.unwrap();
    node.status_when(|status| status.role() == NodeRole::Leader).await;
    node.admin.open_series(series("AAA")).await.unwrap();
    node
}

pub(crate) fn series(code: &str) -> OpenSeriesRequest {
    OpenSeriesRequest {
        series_code: code.to_owned(),
        first_number: 1,
        capacity: 100,
        face_value_idr: 10_000,
        payment_window_ms: 3_600_000,
        floor: None,
    }
}

pub(crate) fn settlement(
    gateway: &str,
    payment_id: &str,
    amount_idr: i64,
    reference: &str,
) -> SettleRefundRequest {
    SettleRefundRequest {
        gateway: gateway.into(),
        payment_id: payment_id.into(),
        amount_idr,
        reference: reference.into(),
    }
}

impl TestNode {
    pub(crate) async fn status_when(
        &mut self,
        reached: impl Fn(&GetStatusResponse) -> bool,
    ) -> GetStatusResponse {
        let until = Instant::now() + TEST_TIMEOUT;
        loop {
            let status = ok(self.admin.get_status(GetStatusRequest {}).await);
            if reached(&status) {
                return status;
            }
            assert!(Instant::now() < until, "still {status:?}");
            tokio::task::yield_now().await;
        }
    }

    pub(crate) async fn totals(&mut self) -> Totals {
        self.status_when(|_| true).await.totals.expect("the ledger can be read")
    }

    pub(crate) async fn order(&mut self, id: &str) -> v1::Order {
        let request = v1::GetOrderRequest { order_id: id.into(), consistency: 0 };
        ok(self.client.get_order(request).await).order.unwrap()
    }

    /// `digest` is that of a document to compare, or empty.
    pub(crate) async fn verify(&mut self, code: &str, digest: &[u8]) -> v1::VerifySerialResponse {
        let request = v1::VerifySerialRequest {
            code: code.into(),
            document_sha256: digest.into(),
            ..Default::default()
        };
        ok(self.client.verify_serial(patiently(request)).await)
    }

    /// Opens a series like [`series`], of another size.
    pub(crate) async fn open_series(&mut self, code: &str, capacity: u64) {
        self.admin.open_series(OpenSeriesRequest { capacity, ..series(code) }).await.unwrap();
    }

    /// Submits the commands in as few batches as possible.
    pub(crate) async fn submit_all(
        &mut self,
        commands: impl IntoIterator<Item = Command>,
    ) -> Vec<CommandResponse> {
        let commands = Vec::from_iter(commands);
        let mut results = Vec::new();
        for chunk in commands.chunks(stampede_domain::limits::BATCH_COMMANDS_MAX) {
            let response = ok(self.client.submit_batch(patiently(batch(1, chunk.to_vec()))).await);
            results.extend(response.results.into_iter().map(|result| result.result.unwrap()));
        }
        results
    }

    /// Executes commands as the leader does its own: without a caller. None may be refused.
    pub(crate) async fn execute(&self, commands: Vec<stampede_domain::Command>) {
        for reply in self.node.submit(commands, TEST_TIMEOUT).await.unwrap().replies {
            assert!(!matches!(reply.outcome, stampede_domain::Outcome::Refused(_)), "{reply:?}");
        }
    }

    /// Returns the fatal storage errors since the last call.
    pub(crate) fn take_storage_errors(&self) -> Vec<StorageError> {
        std::mem::take(&mut self.storage_errors.lock().unwrap())
    }

    /// Closes the ports. Calls in flight continue, and endless streams are ended.
    pub(crate) fn close_ports(&self) {
        self.stop.send_replace(true);
    }

    pub(crate) async fn stop(self) {
        assert_eq!(self.take_storage_errors(), []);
        self.stop.send_replace(true);
        self.node.shutdown().await;
    }
}

pub(crate) fn info(status: &Status) -> ErrorInfo {
    status.get_details_error_info().unwrap_or_else(|| panic!("no ErrorInfo in {status:?}"))
}

pub(crate) fn effect(status: &Status) -> String {
    info(status).metadata.get("effect").cloned().unwrap_or_default()
}

/// Gives a call the test's timeout as its deadline.
pub(crate) fn patiently<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(TEST_TIMEOUT);
    request
}

pub(crate) fn batch(
    batch_id: u64,
    commands: impl IntoIterator<Item = Command>,
) -> v1::SubmitBatchRequest {
    let commands = commands.into_iter().map(|command| v1::Command { command: Some(command) });
    v1::SubmitBatchRequest { batch_id, commands: commands.collect() }
}

/// Returns the message of a call that must succeed.
#[track_caller]
pub(crate) fn ok<T>(result: Result<Response<T>, Status>) -> T {
    result.unwrap().into_inner()
}

#[track_caller]
pub(crate) fn assert_error(status: &Status, code: Code, reason: &str) {
    assert_eq!((status.code(), info(status).reason.as_str()), (code, reason), "{status:?}");
}

#[track_caller]
pub(crate) fn assert_effect(status: &Status, reason: &str, expected: &str) {
    assert_eq!(info(status).reason, reason, "{status:?}");
    assert_eq!(effect(status), expected, "{status:?}");
}

/// Checks the error, and that the call changed nothing.
#[track_caller]
pub(crate) fn assert_refused(status: &Status, code: Code, reason: &str) {
    assert_error(status, code, reason);
    assert_eq!(effect(status), "none", "{status:?}");
}
