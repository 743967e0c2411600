//! Cluster test harness: starts `stampede node` processes in a temporary folder, and kills them
//! however the test ends.

use std::ffi::OsStr;
use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::str::FromStr;

use serde_json::Value;
use tonic::transport::Endpoint;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

use crate::http::Request;
use crate::machine;
pub use crate::ports::free_port;
use crate::process::{Process, send_signal};
use crate::wait::block_on;
pub use crate::wait::{WAIT_TIMEOUT, until, until_some};

#[derive(Debug, Clone, Copy)]
struct Ports {
    client: u16,
    peer: u16,
    admin: u16,
    metrics: u16,
    webhook: u16,
}

/// Timeouts that replace a dead leader but tolerate a scheduling pause of 100 ms.
const RAFT: &str = "[raft]\nheartbeat = \"50ms\"\nelection_timeout_min = \
                    \"500ms\"\nelection_timeout_max = \"1s\"\n";

const GATEWAYS: &str = "[gateways]\nxendit_tokens_file = \"xendit.tokens\"\n";

pub const CLUSTER_NAME: &str = "test";
/// Callback token of the test's gateway.
pub const XENDIT_TOKEN: &str = "token-of-the-test";

pub struct Cluster {
    folder: tempfile::TempDir,
    ports: Vec<Ports>,
    /// By node id less one; `None` while it is not running.
    processes: Vec<Option<Child>>,
    /// The program of nodes and commands.
    pub program: PathBuf,
    /// `--set` of every node: `key=value`.
    pub settings: Vec<String>,
    /// The `--tls-dir` of commands that name none.
    pub tls_dir: Option<PathBuf>,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in self.processes.iter_mut().flatten() {
            let _ = child.kill();
            let _ = child.wait();
        }
        if std::thread::panicking() {
            for node in self.nodes() {
                let log = self.log(node);
                let lines: Vec<_> =
                    log.lines().filter(|line| !line.contains("::request_log")).collect();
                eprintln!("--- log of node {node}, without its requests\n{}", lines.join("\n"));
            }
        }
    }
}

/// Returns the `stampede` that Cargo built for this test. `env!` cannot name it in a library.
fn built_program() -> PathBuf {
    if let Some(program) = std::env::var_os("CARGO_BIN_EXE_stampede") {
        return program.into();
    }

    // Not every test runner sets the variable. Tests lie in the folder `deps`, beside the program.
    let test = std::env::current_exe().unwrap();
    test.parent().unwrap().with_file_name("stampede")
}

fn free_ports(nodes: usize) -> Vec<Ports> {
    let of_one_node = || Ports {
        client: free_port(),
        peer: free_port(),
        admin: free_port(),
        metrics: free_port(),
        webhook: free_port(),
    };
    std::iter::repeat_with(of_one_node).take(nodes).collect()
}

impl Cluster {
    /// Configured, not started.
    pub fn new(nodes: usize) -> Self {
        machine::share();

        let folder = tempfile::tempdir().unwrap();
        let processes = (0..nodes).map(|_| None).collect();
        let cluster = Self {
            folder,
            ports: free_ports(nodes),
            processes,
            program: built_program(),
            settings: Vec::new(),
            tls_dir: None,
        };
        cluster.write_key("07");
        fs::write(cluster.folder.path().join("xendit.tokens"), XENDIT_TOKEN).unwrap();
        cluster.write_shared_config(&[GATEWAYS, RAFT].concat());
        for node in cluster.nodes() {
            fs::write(cluster.file(node), cluster.node_config(node)).unwrap();
        }
        cluster
    }

    /// The same, each node with these `--set key=value`.
    pub fn with_settings(nodes: usize, settings: &[&str]) -> Self {
        let mut cluster = Self::new(nodes);
        cluster.settings = settings.iter().map(|&setting| setting.to_owned()).collect();
        cluster
    }

    /// Writes a serial key that repeats this hexadecimal byte, for nodes started from now on.
    pub fn write_key(&self, byte: &str) {
        fs::write(self.folder.path().join("serial.key"), byte.repeat(32)).unwrap();
    }

    /// Three nodes, initialised, with the series `CPN` of a million stamps.
    pub fn running() -> Self {
        Self::running_with(&[])
    }

    /// The same, each node with these `--set key=value`.
    pub fn running_with(settings: &[&str]) -> Self {
        let mut cluster = Self::with_settings(3, settings);
        for node in cluster.nodes() {
            cluster.start(node);
        }
        for node in cluster.nodes() {
            cluster.until_started(node);
        }
        cluster.form();
        until("all nodes, not only a majority, have applied it", || cluster.same_digest());
        cluster
    }

    /// Initialises the started nodes, waits for a leader and opens the series `CPN` of a million
    /// stamps.
    pub fn form(&self) {
        assert!(self.stampede(&["init", "--name", CLUSTER_NAME]).status.success());
        self.until_leader();
        let opened = self.stampede(&["series", "open", "CPN", "--capacity", "1000000"]);
        assert!(opened.status.success(), "{}", String::from_utf8_lossy(&opened.stderr));
    }

    pub fn nodes(&self) -> Vec<u64> {
        (1..).take(self.ports.len()).collect()
    }

    /// Adds a node that is not in `cluster.members` and joins with a token. Its number in the
    /// harness is the next one, whatever id it gets.
    pub fn add(&mut self) -> u64 {
        self.ports.extend(free_ports(1));
        self.processes.push(None);
        let node = self.ports.len() as u64;
        self.forget_id(node);
        node
    }

    /// Configures a stopped node with new ports, in its own file and in `cluster.members`.
    pub fn move_node(&mut self, node: u64) {
        self.ports[index(node)] = free_ports(1)[0];
        self.write_shared_config(&[GATEWAYS, RAFT].concat());
        fs::write(self.file(node), self.node_config(node)).unwrap();
    }

    /// Removes `node.id` from the node's configuration.
    pub fn forget_id(&self, node: u64) {
        fs::write(self.file(node), self.node_config(node).replace(&format!("id = {node}\n"), ""))
            .unwrap();
    }

    /// Starts a joining node that aborts at this crash point.
    pub fn start_joining_until(&mut self, node: u64, token: &str, point: &str) {
        let mut command = self.command(node);
        command.args(["--join", token]).env("STAMPEDE_CRASH_POINT", point);
        self.start_as(node, command);
    }

    /// Starts a node that asks for its id by this token.
    pub fn start_joining(&mut self, node: u64, token: &str) {
        let child = self.command(node).args(["--join", token]).spawn().unwrap();
        self.processes[index(node)] = Some(child);
    }

    /// Starts a node with more `--set key=value` than the others.
    pub fn start_with(&mut self, node: u64, settings: &[&str]) {
        let mut command = self.command(node);
        command.args(settings.iter().flat_map(|setting| ["--set", setting]));
        self.start_as(node, command);
    }

    /// A token of `member add`.
    pub fn token(&self) -> String {
        self.json(None, &["member", "add"])["token"].as_str().unwrap().to_owned()
    }

    /// Returns the rows that a command prints as JSON, or none if it prints no list.
    fn rows(&self, args: &[&str]) -> Vec<Value> {
        let output = self.stampede(&[args, &["-o", "json"]].concat());
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    /// What `member list` shows, if a leader answers: node and role.
    pub fn members(&self) -> Vec<(u64, String)> {
        let member = |row: &Value| {
            (
                row["node"].as_u64().unwrap(),
                row["role"].as_str().unwrap().replace("leader", "voter"),
            )
        };
        self.rows(&["member", "list"]).iter().map(member).collect()
    }

    pub fn voters(&self) -> Vec<u64> {
        self.members()
            .into_iter()
            .filter(|(_, role)| role == "voter")
            .map(|(node, _)| node)
            .collect()
    }

    /// Waits until `node` is reachable from the leader and has caught up.
    pub fn until_caught_up(&self, node: u64) {
        until(&format!("node {node} has caught up"), || {
            self.rows(&["member", "list"]).iter().any(|row| {
                row["node"] == node && row["reachable"] == true && row["lag"].as_u64() < Some(100)
            })
        });
    }

    pub fn peer_address(&self, node: u64) -> String {
        format!("127.0.0.1:{}", self.ports(node).peer)
    }

    pub fn signal(&self, node: u64, signal: &str) {
        let child = self.processes[index(node)].as_ref().expect("is running");
        send_signal(child.id(), signal);

        // The threads of a process go on until one of them has handled the signal.
        if signal == "-STOP" {
            until("the node is frozen", || is_stopped(child));
        }
    }

    /// Starts an operator command in the background.
    pub fn spawn_command(&self, args: &[&str]) -> BackgroundCommand {
        let stderr_path = self.folder.path().join(format!("command-{}.log", uuid::Uuid::now_v7()));
        let child = self
            .client()
            .args(args)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(fs::File::create(&stderr_path).unwrap())
            .spawn()
            .unwrap();
        BackgroundCommand { process: Process(child), stderr_path }
    }

    fn ports(&self, node: u64) -> Ports {
        self.ports[index(node)]
    }

    fn file(&self, node: u64) -> PathBuf {
        self.folder.path().join(format!("node-{node}.toml"))
    }

    pub fn log_file(&self, node: u64) -> PathBuf {
        self.path(&format!("node-{node}.log"))
    }

    pub fn log(&self, node: u64) -> String {
        fs::read_to_string(self.log_file(node)).unwrap_or_default()
    }

    /// Writes the file that all nodes read. `sections` replace the tests' gateway and timeouts.
    pub fn write_shared_config(&self, sections: &str) {
        let member = |node| {
            let Ports { client, peer, admin, .. } = self.ports(node);
            format!(
                "{{ id = {node}, client = \"127.0.0.1:{client}\", peer = \"127.0.0.1:{peer}\", \
                 admin = \"127.0.0.1:{admin}\" }}"
            )
        };
        let members: Vec<String> = self.nodes().into_iter().map(member).collect();
        let config = format!(
            "[cluster]\nname = \"{CLUSTER_NAME}\"\nmembers = [{}]\n[serials]\nkey_file = \
             \"serial.key\"\n{sections}",
            members.join(", ")
        );
        fs::write(self.path("shared.toml"), config).unwrap();
    }

    fn node_config(&self, node: u64) -> String {
        let Ports { client, peer, admin, metrics, webhook } = self.ports(node);
        format!(
            "[node]\nid = {node}\ndata_dir = \"data-{node}\"\n[listen]\nclient = \
             \"127.0.0.1:{client}\"\npeer = \"127.0.0.1:{peer}\"\nadmin = \
             \"127.0.0.1:{admin}\"\nmetrics = \"127.0.0.1:{metrics}\"\nwebhook = \
             \"127.0.0.1:{webhook}\"\n"
        )
    }

    /// `stampede node` for this node, not started.
    pub fn command(&self, node: u64) -> Command {
        let log = self.log_file(node);
        let log = fs::OpenOptions::new().create(true).append(true).open(log).unwrap();
        let mut command = Command::new(&self.program);
        command.arg("node").arg("--config").arg(self.path("shared.toml"));
        command.arg("--config").arg(self.file(node));
        command.args(self.settings.iter().flat_map(|setting| ["--set", setting]));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        command
    }

    pub fn start(&mut self, node: u64) {
        self.start_in(node, &[]);
    }

    /// Starts a changed [`Self::command`].
    pub fn start_as(&mut self, node: u64, mut command: Command) {
        self.processes[index(node)] = Some(command.spawn().unwrap());
    }

    /// Returns the path of a file in the cluster's folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// With these in its environment.
    pub fn start_in(&mut self, node: u64, environment: &[(&str, &OsStr)]) {
        let child = self.command(node).envs(environment.iter().copied()).spawn().unwrap();
        self.processes[index(node)] = Some(child);
    }

    /// Starts the node through a wrapper command, which must `exec` it. Returns the process id.
    pub fn start_within(&mut self, node: u64, mut outer: Command) -> u32 {
        let plain = self.command(node);
        outer.arg(plain.get_program()).args(plain.get_args());
        let log = fs::OpenOptions::new().create(true).append(true).open(self.log_file(node));
        outer.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log.unwrap());
        let child = self.processes[index(node)].insert(outer.spawn().unwrap());
        child.id()
    }

    /// Files of the node may not grow beyond `kib`; a write that would fails.
    pub fn start_with_file_limit(&mut self, node: u64, kib: u32) {
        let mut limited = Command::new("bash");
        // With the signal ignored, the write returns an error.
        limited.args(["-c", "trap '' XFSZ; ulimit -f \"$0\"; exec \"$@\""]).arg(kib.to_string());
        self.start_within(node, limited);
    }

    pub fn until_started(&self, node: u64) {
        until(&format!("node {node} has started"), || {
            self.http(node, "/startupz").is_some_and(|(code, _)| code == 200)
        });
    }

    /// Returns `None` if the node was not started, or has been killed or waited for.
    pub fn pid(&self, node: u64) -> Option<u32> {
        self.processes[index(node)].as_ref().map(Child::id)
    }

    /// Hands a running node's process to the caller, which must end it.
    pub fn take_process(&mut self, node: u64) -> Child {
        self.processes[index(node)].take().expect("is running")
    }

    /// SIGKILL; it is gone when this returns.
    pub fn kill(&mut self, node: u64) {
        let mut child = self.take_process(node);
        child.kill().unwrap();
        child.wait().unwrap();
    }

    pub fn data_dir(&self, node: u64) -> PathBuf {
        self.folder.path().join(format!("data-{node}"))
    }

    /// As after a disk was replaced by a new one.
    pub fn wipe_disk(&self, node: u64) {
        fs::remove_dir_all(self.data_dir(node)).unwrap();
    }

    pub fn send_sigterm(&self, node: u64) {
        self.signal(node, "-TERM");
    }

    pub fn is_running(&mut self, node: u64) -> bool {
        self.processes[index(node)]
            .as_mut()
            .is_some_and(|child| child.try_wait().unwrap().is_none())
    }

    pub fn wait(&mut self, node: u64) -> ExitStatus {
        let mut child = self.take_process(node);
        until_some(&format!("node {node} has ended"), || child.try_wait().unwrap())
    }

    pub fn client_address(&self, node: u64) -> String {
        format!("127.0.0.1:{}", self.ports(node).client)
    }

    pub fn admin_address(&self, node: u64) -> String {
        format!("127.0.0.1:{}", self.ports(node).admin)
    }

    pub fn metrics_address(&self, node: u64) -> String {
        format!("127.0.0.1:{}", self.ports(node).metrics)
    }

    pub fn webhook_address(&self, node: u64) -> String {
        format!("127.0.0.1:{}", self.ports(node).webhook)
    }

    /// Leaves the timing to `raft.profile`, for nodes started from now on.
    pub fn remove_timing_keys(&self) {
        self.write_shared_config(GATEWAYS);
    }

    /// Returns a `cluster.members` setting. `peer` gives each member's `peer` and `dial` keys.
    pub fn members_setting(&self, peer: impl Fn(u64) -> String) -> String {
        let member = |node| {
            format!("{{ id = {node}, client = '{}', {} }}", self.client_address(node), peer(node))
        };
        format!(
            "cluster.members=[{}]",
            self.nodes().into_iter().map(member).collect::<Vec<_>>().join(", ")
        )
    }

    fn list(&self, port: impl Fn(Ports) -> u16) -> String {
        let all: Vec<String> =
            self.ports.iter().map(|ports| format!("127.0.0.1:{}", port(*ports))).collect();
        all.join(",")
    }

    /// The program, with the addresses and the credentials of this cluster.
    pub fn client(&self) -> Command {
        let mut command = Command::new(&self.program);
        command
            .env("STAMPEDE_SERVER", self.list(|ports| ports.client))
            .env("STAMPEDE_ADMIN", self.list(|ports| ports.admin));
        command
            .env("STAMPEDE_CONTEXT", "none")
            .env("STAMPEDE_TLS_DIR", self.tls_dir.clone().unwrap_or_default());
        command
    }

    /// Runs a command that may ask every node.
    pub fn stampede(&self, args: &[&str]) -> Output {
        self.client().args(args).output().unwrap()
    }

    /// Runs a command of an operator that asks this node alone.
    pub fn stampede_at(&self, node: u64, args: &[&str]) -> Output {
        let admin = self.admin_address(node);
        self.client().args(args).args(["--admin", &admin]).output().unwrap()
    }

    /// Runs a command that must succeed, at node `at` if given, and parses its output.
    pub fn json(&self, at: Option<u64>, args: &[&str]) -> Value {
        let mut all = args.to_vec();
        let address = at.map(|node| self.client_address(node));
        if let Some(address) = &address {
            all.extend(["--server", address]);
        }
        all.extend(["-o", "json"]);
        let output = self.stampede(&all);
        assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// What each running node says of itself; a node that does not answer is left out.
    pub fn statuses(&self) -> Vec<Value> {
        self.rows(&["status"]).into_iter().filter(|row| !row["term"].is_null()).collect()
    }

    pub fn leader(&self) -> Option<u64> {
        self.statuses()
            .into_iter()
            .find(|status| status["role"] == "leader" || status["role"] == "no_quorum")
            .and_then(|status| status["node"].as_u64())
    }

    pub fn until_leader(&self) -> u64 {
        until_some("a leader", || self.leader())
    }

    /// All nodes answer, and have applied the same entries to the same effect.
    pub fn same_digest(&self) -> bool {
        let statuses = self.statuses();
        let held = |status: &Value| (status["applied"].clone(), status["digest"].clone());
        statuses.len() == self.ports.len()
            && statuses.iter().all(|status| held(status) == held(&statuses[0]))
    }

    /// Returns an integer metric of the node.
    pub fn metric(&self, node: u64, name: &str) -> Option<u64> {
        self.metric_as(node, name)
    }

    /// Returns a metric of any numeric type. `name` may include labels.
    pub fn metric_as<T: FromStr>(&self, node: u64, name: &str) -> Option<T> {
        let (_, page) = self.http(node, "/metrics")?;
        stampede_input::metrics_page::MetricsPage::parse(&page)
            .value(name)?
            .to_string()
            .parse()
            .ok()
    }

    /// What gRPC health says of the whole server on the clients' port.
    pub fn is_serving(&self, node: u64) -> bool {
        let address = format!("http://{}", self.client_address(node));
        let answer = block_on(async {
            let channel = Endpoint::from_shared(address).unwrap().connect().await.unwrap();
            HealthClient::new(channel)
                .check(HealthCheckRequest { service: String::new() })
                .await
                .unwrap()
        });
        answer.into_inner().status() == ServingStatus::Serving
    }

    /// Code and body of a GET on the metrics port.
    pub fn http(&self, node: u64, path: &str) -> Option<(u16, String)> {
        let reply = Request::get(&self.metrics_address(node), path).send().ok()?;
        Some((reply.status, reply.text()))
    }
}

/// A command running in the background. It is killed on drop.
pub struct BackgroundCommand {
    process: Process,
    stderr_path: PathBuf,
}

fn is_stopped(child: &Child) -> bool {
    let status = fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap();
    status.contains("State:\tT")
}

impl BackgroundCommand {
    pub fn signal(&self, signal: &str) {
        send_signal(self.process.0.id(), signal);
    }

    /// Returns its standard error so far.
    pub fn stderr(&self) -> String {
        fs::read_to_string(&self.stderr_path).unwrap_or_default()
    }

    pub fn until_printed(&self, what: &str) -> String {
        until(&format!("{what:?} is printed, after {}", self.stderr()), || {
            self.stderr().contains(what)
        });
        self.stderr()
    }

    /// The token that it prints for the node that it waits for.
    pub fn token(&self) -> String {
        until_some("a token is printed", || {
            let stderr = self.stderr();
            let (_, rest) = stderr.rsplit_once("--join ")?;
            let (token, _) = rest.split_once('\n')?;
            Some(token.to_owned())
        })
    }

    pub fn wait(mut self) -> (Option<i32>, String) {
        let what = format!("the command ends, after {}", self.stderr());
        let status = until_some(&what, || self.process.0.try_wait().unwrap());
        (status.code(), self.stderr())
    }
}

fn index(node: u64) -> usize {
    usize::try_from(node).unwrap() - 1
}
