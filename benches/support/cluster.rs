//! Three `stampede node` processes with a data directory each. They are killed when this is dropped.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use stampede::proto::admin::admin_service_client::AdminServiceClient;
use stampede::proto::admin::{GetStatusRequest, GetStatusResponse, InitRequest, NodeRole, OpenSeriesRequest};
use stampede::transport::security::{Dialer, KeyPair, read_certificates};
use tempfile::TempDir;
use tonic::transport::Channel;

use super::load::{lazy_channel, lazy_channel_with};
use super::scrape::get;

/// How long a condition may take to come true.
const WAIT_MAX: Duration = Duration::from_secs(180);
const POLL: Duration = Duration::from_millis(5);

#[derive(Clone, Copy)]
struct Ports {
    client: u16,
    peer: u16,
    admin: u16,
    metrics: u16,
}

pub struct Cluster {
    folder: TempDir,
    ports: Vec<Ports>,
    processes: Vec<Option<Child>>,
    /// The dialer of each role. Empty without TLS.
    dialers: BTreeMap<&'static str, Dialer>,
}

impl Cluster {
    pub async fn start() -> Self {
        Self::start_with("").await
    }

    /// Appends `sections` to each node's configuration.
    pub async fn start_with(sections: &str) -> Self {
        Self::start_in(TempDir::new().expect("temporary folder"), sections, BTreeMap::new()).await
    }

    /// Requires TLS on every port, and enforces roles. Each role's name is `bench`.
    pub async fn start_with_tls() -> Self {
        let folder = TempDir::new().expect("temporary folder");
        let certs = folder.path().join("certs");
        let cert = |arguments: &[&str]| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
            command.env("STAMPEDE_CONTEXT", "none").arg("cert").args(arguments).arg("--dir").arg(&certs);
            assert!(command.stdout(Stdio::null()).status().expect("stampede starts").success(), "cert {arguments:?}");
        };
        cert(&["create-ca", "bench"]);
        cert(&["create-node", "localhost"]);
        let dialers = ["portal", "clerk", "admin"].map(|role| {
            cert(&["create-client", role, "bench"]);
            let read = |name| fs::read_to_string(certs.join(format!("{role}-bench/{name}"))).expect("a client's file");
            let pair = KeyPair::from_pem(&read("tls.crt"), &read("tls.key")).expect("a key pair");
            (role, Dialer::of_client(&read_certificates(&read("ca.crt")).expect("a CA"), Some(&pair)).expect("a dialer"))
        });
        let sections = format!("[security]\ntls_dir = \"{}/localhost\"\n", certs.display());
        Self::start_in(folder, &sections, dialers.into()).await
    }

    async fn start_in(folder: TempDir, sections: &str, dialers: BTreeMap<&'static str, Dialer>) -> Self {
        fs::write(folder.path().join("serials.key"), "07".repeat(32)).expect("key file");
        let mut cluster = Self { folder, ports: free_ports(), processes: vec![None, None, None], dialers };
        for node in cluster.nodes() {
            fs::write(cluster.config_file(node), cluster.config(node) + sections).expect("configuration file");
        }
        cluster.form().await;
        let leader = cluster.leader().await;
        let series = OpenSeriesRequest {
            series_code: "BEN".into(),
            first_number: 0,
            capacity: 1_000_000_000,
            face_value_idr: 10_000,
            payment_window_ms: 86_400_000,
            floor: None,
        };
        cluster.admin(leader).open_series(series).await.expect("open series");
        cluster
    }

    /// Starts every node, and runs `init` on the first.
    pub async fn form(&mut self) {
        for node in self.nodes() {
            self.restart(node).await;
        }
        self.admin(1).init(InitRequest { cluster_name: "bench".into() }).await.expect("init");
    }

    pub fn lose_all_disks(&mut self) {
        for node in self.nodes() {
            self.kill(node);
            fs::remove_dir_all(self.path(&format!("data-{node}"))).expect("a data directory");
        }
    }

    /// Returns the path of a file in the cluster's folder.
    pub fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    pub fn admin_address(&self, node: u64) -> String {
        format!("127.0.0.1:{}", self.ports(node).admin)
    }

    pub fn nodes(&self) -> std::ops::RangeInclusive<u64> {
        1..=3
    }

    fn ports(&self, node: u64) -> Ports {
        self.ports[index(node)]
    }

    pub fn client_address(&self, node: u64) -> String {
        format!("127.0.0.1:{}", self.ports(node).client)
    }

    pub fn metrics_address(&self, node: u64) -> String {
        format!("127.0.0.1:{}", self.ports(node).metrics)
    }

    fn config_file(&self, node: u64) -> std::path::PathBuf {
        self.folder.path().join(format!("node-{node}.toml"))
    }

    fn config(&self, node: u64) -> String {
        let members: Vec<String> = self
            .nodes()
            .map(|id| {
                let Ports { client, peer, admin, .. } = self.ports(id);
                format!("{{ id = {id}, client = \"127.0.0.1:{client}\", peer = \"127.0.0.1:{peer}\", admin = \"127.0.0.1:{admin}\" }}")
            })
            .collect();
        let Ports { client, peer, admin, metrics } = self.ports(node);
        let folder = self.folder.path().display();
        format!(
            "[node]\nid = {node}\ndata_dir = \"{folder}/data-{node}\"\n\n[cluster]\nname = \"bench\"\nmembers = [{}]\n\n\
             [listen]\nclient = \"127.0.0.1:{client}\"\npeer = \"127.0.0.1:{peer}\"\nadmin = \"127.0.0.1:{admin}\"\n\
             metrics = \"127.0.0.1:{metrics}\"\n\n[serials]\nkey_file = \"{folder}/serials.key\"\n",
            members.join(", ")
        )
    }

    fn spawn(&mut self, node: u64) {
        let log = fs::OpenOptions::new().create(true).append(true).open(self.folder.path().join(format!("node-{node}.log")));
        let child = Command::new(env!("CARGO_BIN_EXE_stampede"))
            .args(["node", "--config"])
            .arg(self.config_file(node))
            // The same setting as in the systemd unit and the container image.
            .env("MIMALLOC_PURGE_DELAY", "60000")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log.expect("log file"))
            .spawn()
            .expect("start node");
        self.processes[index(node)] = Some(child);
    }

    /// With TLS, the channel presents the certificate of `role`.
    pub fn channel(&self, address: &str, role: &str) -> Channel {
        self.dialers.get(role).map_or_else(|| lazy_channel(address), |dialer| lazy_channel_with(address, dialer.clone()))
    }

    pub fn admin(&self, node: u64) -> AdminServiceClient<Channel> {
        AdminServiceClient::new(self.channel(&self.admin_address(node), "admin"))
    }

    pub async fn status(&self, node: u64) -> Option<GetStatusResponse> {
        self.processes[index(node)].as_ref()?;
        self.admin(node).get_status(GetStatusRequest {}).await.ok().map(tonic::Response::into_inner)
    }

    pub async fn until(&self, what: &str, condition: impl AsyncFn() -> bool) {
        let start = Instant::now();
        while !condition().await {
            assert!(start.elapsed() < WAIT_MAX, "waited {WAIT_MAX:?} until {what}");
            tokio::time::sleep(POLL).await;
        }
    }

    async fn leader_now(&self, not: u64) -> Option<u64> {
        for node in self.nodes().filter(|node| *node != not) {
            if self.status(node).await.is_some_and(|status| status.role() == NodeRole::Leader) {
                return Some(node);
            }
        }
        None
    }

    pub async fn leader(&self) -> u64 {
        self.leader_other_than(0).await
    }

    pub async fn leader_other_than(&self, not: u64) -> u64 {
        self.until("there is a leader", async || self.leader_now(not).await.is_some()).await;
        self.leader_now(not).await.expect("a leader in a quiet moment")
    }

    /// All three run and have applied what the leader had when asked.
    pub async fn caught_up(&self) {
        let leader = self.leader().await;
        let target = self.status(leader).await.map_or(0, |status| status.committed_index.max(status.applied_index));
        for node in self.nodes() {
            let caught_up = async || self.status(node).await.is_some_and(|status| status.applied_index >= target);
            self.until(&format!("node {node} has caught up"), caught_up).await;
        }
    }

    pub fn kill(&mut self, node: u64) {
        if let Some(mut child) = self.processes[index(node)].take() {
            child.kill().expect("kill");
            child.wait().expect("wait");
        }
    }

    /// SIGTERM, and waits until the process has ended by itself.
    pub async fn terminate(&mut self, node: u64) {
        let Some(mut child) = self.processes[index(node)].take() else { return };
        let signalled = Command::new("kill").args(["-TERM", &child.id().to_string()]).status().expect("kill is there");
        assert!(signalled.success());
        let status = tokio::task::spawn_blocking(move || child.wait()).await.expect("join").expect("wait");
        assert!(status.success(), "node {node} exited with {status}");
    }

    /// Waits for `/readyz`, as a load balancer would.
    pub async fn until_ready(&self, node: u64) {
        let is_ready = async || get(&self.metrics_address(node), "/readyz").await.is_some();
        self.until(&format!("node {node} is ready"), is_ready).await;
    }

    pub async fn restart(&mut self, node: u64) {
        self.spawn(node);
        self.until(&format!("node {node} answers"), async || self.status(node).await.is_some()).await;
    }

    /// # Panics
    /// It does not run.
    pub fn pid(&self, node: u64) -> u32 {
        self.processes[index(node)].as_ref().expect("it runs").id()
    }

    /// Returns the peak resident memory of the node's process.
    pub fn resident_mib_max(&self, node: u64) -> u64 {
        let Some(child) = &self.processes[index(node)] else { return 0 };
        let status = fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap_or_default();
        let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).and_then(|rest| rest.split_whitespace().next());
        kib.and_then(|kib| kib.parse::<u64>().ok()).unwrap_or(0) / 1024
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in self.nodes() {
            self.kill(node);
        }
    }
}

fn index(node: u64) -> usize {
    usize::try_from(node - 1).expect("three nodes")
}

fn free_ports() -> Vec<Ports> {
    // All are bound at once, so that they differ; they are free again when the listeners drop.
    let listeners: Vec<_> = (0..3 * 4).map(|_| TcpListener::bind("127.0.0.1:0").expect("a free port")).collect();
    let ports: Vec<u16> = listeners.iter().map(|listener| listener.local_addr().expect("bound").port()).collect();
    ports.chunks(4).map(|four| Ports { client: four[0], peer: four[1], admin: four[2], metrics: four[3] }).collect()
}
