//! Asynchronous clients and waits for a cluster of three nodes, which the tests' harness launches.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use hyper_util::client::legacy::connect::HttpConnector;
use stampede_net::security::{Connector, Dialer, KeyPair, read_certificates};
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_proto::admin::{
    GetStatusRequest, GetStatusResponse, InitRequest, NodeRole, OpenSeriesRequest,
};
use stampede_test_support::harness::{self, CLUSTER_NAME};
use tonic::transport::{Channel, Endpoint};

use super::failed::BenchError;
use super::scrape::get;
use super::{process, settings};
use crate::load::buyers::Buyers;
use crate::load::grpc::Connection;

/// How long a condition may take to come true.
const WAIT_MAX: Duration = Duration::from_secs(900);
/// Pauses between polls grow with the wait, which keeps both their cost and their error small.
const POLL_MIN: Duration = Duration::from_millis(5);
const POLLS_PER_WAIT: u32 = 100;

pub struct Cluster {
    launcher: harness::Cluster,
    /// The dialer of each role. Empty without TLS.
    dialers: BTreeMap<&'static str, Dialer>,
}

impl Cluster {
    pub async fn start() -> Self {
        Self::start_with("").await
    }

    /// Appends `sections` to each node's configuration.
    pub async fn start_with(sections: &str) -> Self {
        Self::start_program(settings::program(), sections).await
    }

    pub async fn start_program(program: PathBuf, sections: &str) -> Self {
        let mut launcher = harness::Cluster::new(3);
        launcher.program = program;
        Self::start_in(launcher, sections, BTreeMap::new()).await
    }

    /// Stops all nodes, and starts them again with `program`.
    pub async fn switch_to(&mut self, program: PathBuf) {
        for node in self.nodes() {
            self.terminate(node).await;
        }
        self.launcher.program = program;
        for node in self.nodes() {
            self.spawn(node, &[]);
        }
        for node in self.nodes() {
            self.until_ready(node).await;
        }
    }

    /// Requires TLS on every port, and enforces roles. Each role's name is `bench`.
    pub async fn start_with_tls(sections: &str) -> Self {
        let mut launcher = harness::Cluster::new(3);
        launcher.program = settings::program();
        let certs = launcher.path("certs");
        let cert = |arguments: &[&str]| {
            let mut command = settings::stampede();
            command.arg("cert").args(arguments).arg("--dir").arg(&certs);
            assert!(
                command.stdout(Stdio::null()).status().expect("stampede starts").success(),
                "cert {arguments:?}"
            );
        };
        cert(&["create-ca", CLUSTER_NAME]);
        cert(&["create-node", "localhost"]);
        let dialers = ["portal", "clerk", "admin"].map(|role| {
            cert(&["create-client", role, "bench"]);
            let read = |name| {
                fs::read_to_string(certs.join(format!("{role}-bench/{name}")))
                    .expect("a client's file")
            };
            let pair = KeyPair::from_pem(&read("tls.crt"), &read("tls.key")).expect("a key pair");
            (
                role,
                Dialer::of_client(&read_certificates(&read("ca.crt")).expect("a CA"), Some(&pair))
                    .expect("a dialer"),
            )
        });
        let sections =
            format!("{sections}[security]\ntls_dir = \"{}/localhost\"\n", certs.display());
        Self::start_in(launcher, &sections, dialers.into()).await
    }

    async fn start_in(
        launcher: harness::Cluster,
        sections: &str,
        dialers: BTreeMap<&'static str, Dialer>,
    ) -> Self {
        launcher.write_shared_config(sections);

        let mut cluster = Self { launcher, dialers };
        cluster.form().await;
        cluster.open_series("BEN", 86_400_000).await.expect("open series");
        cluster
    }

    pub async fn open_series(&self, code: &str, payment_window_ms: i64) -> Result<(), BenchError> {
        let series = OpenSeriesRequest {
            series_code: code.into(),
            first_number: 0,
            capacity: 1_000_000_000,
            face_value_idr: 10_000,
            payment_window_ms,
            floor: None,
        };
        let opened = self.admin(self.leader().await).open_series(series).await;
        opened.map(drop).map_err(|status| BenchError::call("opening a series", &status))
    }

    /// Starts every node, and runs `init` on the first.
    async fn form(&mut self) {
        for node in self.nodes() {
            self.restart(node).await;
        }
        self.admin(1).init(InitRequest { cluster_name: CLUSTER_NAME.into() }).await.expect("init");
    }

    pub fn lose_disk(&mut self, node: u64) {
        self.kill(node);
        self.launcher.wipe_disk(node);
    }

    /// Starts a new member in the place of a node that lost its disk. It gets a new id, but is
    /// still `node` here.
    pub fn join(&mut self, node: u64, token: &str) {
        self.launcher.forget_id(node);
        self.spawn(node, &["--join", token]);
    }

    pub fn data_dir(&self, node: u64) -> String {
        self.launcher.data_dir(node).display().to_string()
    }

    pub fn log_file(&self, node: u64) -> String {
        self.launcher.log_file(node).display().to_string()
    }

    /// Returns the path of a file in the cluster's folder.
    pub fn path(&self, name: &str) -> String {
        self.launcher.path(name).display().to_string()
    }

    pub fn admin_address(&self, node: u64) -> String {
        self.launcher.admin_address(node)
    }

    pub fn nodes(&self) -> std::ops::RangeInclusive<u64> {
        1..=3
    }

    pub fn client_address(&self, node: u64) -> String {
        self.launcher.client_address(node)
    }

    pub fn peer_address(&self, node: u64) -> String {
        self.launcher.peer_address(node)
    }

    pub fn metrics_address(&self, node: u64) -> String {
        self.launcher.metrics_address(node)
    }

    pub fn webhook_address(&self, node: u64) -> String {
        self.launcher.webhook_address(node)
    }

    pub fn spawn(&mut self, node: u64, arguments: &[&str]) {
        let mut command = self.launcher.command(node);
        command.args(arguments);
        // The same setting as in the systemd unit and the container image.
        command.env("MIMALLOC_PURGE_DELAY", "60000");
        self.launcher.start_as(node, command);
    }

    /// With TLS, the dialer presents the certificate of `role`.
    fn dialer(&self, role: &str) -> Dialer {
        self.dialers.get(role).cloned().unwrap_or(Dialer::Plaintext)
    }

    fn channel(&self, address: &str, role: &str) -> Channel {
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        let endpoint = Endpoint::from_shared(format!("http://{address}")).expect("address");
        endpoint.connect_with_connector_lazy(Connector::Tcp(tcp, self.dialer(role)))
    }

    /// Returns a channel, which unlike a [`Connection`] reconnects after a restart.
    pub fn client_channel(&self, node: u64) -> Channel {
        self.channel(&self.client_address(node), "portal")
    }

    pub async fn connections(
        &self,
        node: u64,
        role: &str,
        count: usize,
    ) -> Result<Vec<Connection>, BenchError> {
        self.open(node, &self.dialer(role), count).await
    }

    /// Returns TLS connections that present an API key, and no certificate.
    pub async fn connections_with_key(
        &self,
        node: u64,
        key: &str,
        count: usize,
    ) -> Result<Vec<Connection>, BenchError> {
        let ca = read_certificates(&fs::read_to_string(self.path("certs/ca.crt"))?).expect("a CA");
        let dialer = Dialer::of_client(&ca, None).expect("a dialer");
        let connections = self.open(node, &dialer, count).await?;
        Ok(connections.into_iter().map(|connection| connection.with_key(key)).collect())
    }

    async fn open(
        &self,
        node: u64,
        dialer: &Dialer,
        count: usize,
    ) -> Result<Vec<Connection>, BenchError> {
        let address = self.client_address(node);
        let opened = try_join_all((0..count).map(|_| Connection::open(&address, dialer))).await;
        opened.map_err(|status| BenchError::failed("connecting to a node", status))
    }

    /// Returns buyers at the leader of a cluster without roles.
    pub async fn buyers(&self, connections: usize) -> Result<Buyers, BenchError> {
        let connections = self.connections(self.leader().await, "portal", connections).await?;
        Ok(Buyers::new(connections.clone(), connections))
    }

    /// Returns an admin's command for the leader, with JSON output.
    pub async fn command(&self, arguments: &[&str]) -> Command {
        let leader = self.leader().await;
        let mut command = settings::stampede();
        command.args(arguments).args(["-o", "json"]);
        command.args(["--admin", &self.admin_address(leader)]);
        command.args(["--server", &self.client_address(leader)]);
        if !self.dialers.is_empty() {
            command.args(["--tls-dir", &self.path("certs/admin-bench")]);
        }
        command
    }

    pub fn admin(&self, node: u64) -> AdminServiceClient<Channel> {
        AdminServiceClient::new(self.channel(&self.admin_address(node), "admin"))
    }

    pub async fn status(&self, node: u64) -> Option<GetStatusResponse> {
        self.launcher.pid(node)?;
        self.admin(node).get_status(GetStatusRequest {}).await.ok().map(tonic::Response::into_inner)
    }

    pub async fn orders_issued(&self, node: u64) -> u64 {
        self.status(node)
            .await
            .and_then(|status| status.totals)
            .map_or(0, |totals| totals.orders_issued)
    }

    /// # Panics
    /// A node has exited by itself.
    pub fn assert_running(&self) {
        for node in self.nodes().filter(|node| self.launcher.pid(*node).is_some()) {
            assert!(
                !process::has_exited(self.pid(node)),
                "node {node} has exited:\n{}",
                process::log_tail(self.log_file(node))
            );
        }
    }

    pub async fn until(&self, what: &str, condition: impl AsyncFn() -> bool) {
        let start = Instant::now();
        while !condition().await {
            assert!(start.elapsed() < WAIT_MAX, "waited {WAIT_MAX:?} until {what}");
            self.assert_running();
            tokio::time::sleep(POLL_MIN.max(start.elapsed() / POLLS_PER_WAIT)).await;
        }
    }

    async fn leader_now(&self) -> Option<u64> {
        for node in self.nodes() {
            if self.status(node).await.is_some_and(|status| status.role() == NodeRole::Leader) {
                return Some(node);
            }
        }
        None
    }

    pub async fn leader(&self) -> u64 {
        let leader = Cell::new(0);
        self.until("there is a leader", async || {
            self.leader_now().await.inspect(|node| leader.set(*node)).is_some()
        })
        .await;
        leader.get()
    }

    /// All three run and have applied what the leader had when asked.
    pub async fn caught_up(&self) {
        let leader = self.leader().await;
        let target = self
            .status(leader)
            .await
            .map_or(0, |status| status.committed_index.max(status.applied_index));
        for node in self.nodes() {
            assert!(self.launcher.pid(node).is_some(), "node {node} is stopped");
            let caught_up = async || {
                self.status(node).await.is_some_and(|status| status.applied_index >= target)
            };
            self.until(&format!("node {node} has caught up"), caught_up).await;
        }
    }

    pub fn kill(&mut self, node: u64) {
        if self.launcher.pid(node).is_some() {
            self.launcher.kill(node);
        }
    }

    /// SIGTERM, and waits until the process has ended by itself.
    pub async fn terminate(&mut self, node: u64) {
        let Some(pid) = self.launcher.pid(node) else { return };
        assert!(process::signal(pid, "TERM"), "node {node} got no signal");

        let mut child = self.launcher.take_process(node);
        let status =
            tokio::task::spawn_blocking(move || child.wait()).await.expect("join").expect("wait");
        assert!(status.success(), "node {node} exited with {status}");
    }

    /// Waits for `/readyz`, as a load balancer would.
    pub async fn until_ready(&self, node: u64) {
        let is_ready = async || get(&self.metrics_address(node), "/readyz").await.is_some();
        self.until(&format!("node {node} is ready"), is_ready).await;
    }

    pub async fn restart(&mut self, node: u64) {
        self.spawn(node, &[]);
        self.until(&format!("node {node} answers"), async || self.status(node).await.is_some())
            .await;
    }

    /// # Panics
    /// It does not run.
    pub fn pid(&self, node: u64) -> u32 {
        self.launcher.pid(node).expect("it runs")
    }
}

pub async fn version() -> Result<String, BenchError> {
    process::version(settings::stampede(), "BENCH_PROGRAM").await
}
