//! The programs in `examples/`, the commands of the integrator's guide, and stock grpcio.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;
use stampede_test_support::process::Process;

use super::sealer::Sealer;
use crate::harness::{Cluster, free_port, until};
use crate::security::secure;
use crate::support::output::stderr_of;
use crate::support::skip;

const PURCHASES: usize = 20;
const LETTER: &str = "examples/letter.pdf";

fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// The shell commands in a page of the manual, after this heading.
fn blocks(page: &str, heading: &str) -> Vec<String> {
    let text = fs::read_to_string(repository(page)).unwrap();
    let blocks = text.split_once(heading).unwrap().1.split("```sh\n").skip(1);
    blocks.map(|block| block.split("```").next().unwrap().to_owned()).collect()
}

#[track_caller]
fn succeeds(command: &mut Command) -> String {
    let Output { status, stdout, stderr } = command.output().unwrap();
    let printed = String::from_utf8(stdout).unwrap();
    assert!(
        status.success(),
        "{command:?}: {status}\n{printed}{}",
        String::from_utf8_lossy(&stderr)
    );
    printed
}

#[track_caller]
fn assert_fails(command: &mut Command, cause: &str) {
    let output = command.output().unwrap();
    let said = stderr_of(&output);
    let is_retried = said.lines().any(|line| line.contains(cause) && line.contains("retrying"));
    assert!(!output.status.success() && said.contains(cause) && !is_retried, "{command:?}: {said}");
}

fn has(what: &str, check: &str) -> bool {
    let is_there = Command::new("sh").args(["-c", check]).output().unwrap().status.success();
    if !is_there {
        skip(what);
    }
    is_there
}

fn has_curl() -> bool {
    has("curl or jq", "curl --version && jq --version")
}

/// A program that runs in the cluster's folder, and knows all of its nodes.
fn client(cluster: &Cluster, program: impl AsRef<Path>) -> Command {
    let mut command = Command::new(program.as_ref());
    for setting in
        ["STAMPEDE_TLS_DIR", "STAMPEDE_TLS_NAME", "STAMPEDE_API_KEY_FILE", "GATEWAY_API_KEY_FILE"]
    {
        command.env_remove(setting);
    }
    command
        .current_dir(cluster.path(""))
        .env("STAMPEDE_SERVER", servers(cluster))
        .env("no_proxy", "*");
    command
}

fn example(cluster: &Cluster, sealer: &Sealer, program: impl AsRef<Path>) -> Command {
    let mut command = client(cluster, program);
    command.env("STAMPEDE_SEALER", &sealer.address);
    command
}

fn servers(cluster: &Cluster) -> String {
    cluster
        .nodes()
        .into_iter()
        .map(|node| cluster.client_address(node))
        .collect::<Vec<_>>()
        .join(",")
}

/// A copy of `examples/purchase.py`, with the stubs that the README's command generates.
struct Python(tempfile::TempDir);

impl Python {
    fn new() -> Option<Self> {
        has("grpcio", "python3 -c 'import grpc_status, grpc_tools'").then_some(())?;
        let python = Self(tempfile::tempdir().unwrap());
        fs::create_dir(python.folder()).unwrap();
        fs::copy(repository("examples/purchase.py"), python.example()).unwrap();
        fs::copy(repository(LETTER), python.folder().join("letter.pdf")).unwrap();
        std::os::unix::fs::symlink(repository("proto"), python.0.path().join("proto")).unwrap();
        let generate = blocks("examples/README.md", "## Python")
            .into_iter()
            .find(|block| block.contains("protoc"))
            .unwrap();
        succeeds(Command::new("sh").args(["-ec", &generate]).current_dir(&python.0));
        Some(python)
    }

    fn folder(&self) -> PathBuf {
        self.0.path().join("examples")
    }

    fn example(&self) -> PathBuf {
        self.folder().join("purchase.py")
    }

    fn test_script(&self, name: &str) -> Command {
        let mut command = Command::new("python3");
        command
            .arg(repository("tests/cluster/integrating").join(name))
            .env("PYTHONPATH", self.folder())
            .env("no_proxy", "*");
        command
    }
}

/// The Python example in the background. It is killed on drop.
struct Portal {
    child: Process,
    stdout: PathBuf,
    stderr: PathBuf,
}

impl Portal {
    /// Starts [`PURCHASES`] purchases, which pause after `pause_after` until [`Self::resume`].
    fn start(cluster: &Cluster, command: &mut Command, pause_after: usize) -> Self {
        let mut documents = vec![repository(LETTER); PURCHASES];
        documents[pause_after] = "/dev/stdin".into();

        let stdout = cluster.path("purchase.out");
        let stderr = cluster.path("purchase.err");
        command.args(documents).stdin(Stdio::piped());
        command.stdout(fs::File::create(&stdout).unwrap());
        command.stderr(fs::File::create(&stderr).unwrap());
        Self { child: Process(command.spawn().unwrap()), stdout, stderr }
    }

    fn resume(&mut self) {
        let letter = fs::read(repository(LETTER)).unwrap();
        self.child.0.stdin.take().unwrap().write_all(&letter).unwrap();
    }

    fn printed(&self) -> String {
        fs::read_to_string(&self.stdout).unwrap()
    }

    fn errors(&self) -> String {
        fs::read_to_string(&self.stderr).unwrap()
    }

    fn count_errors(&self, text: &str) -> usize {
        self.errors().matches(text).count()
    }

    fn purchases(&self) -> usize {
        values(&self.printed(), "verified").len()
    }

    fn has_succeeded(&mut self) -> bool {
        let Some(status) = self.child.0.try_wait().unwrap() else { return false };
        assert!(status.success(), "{}", self.errors());
        assert_eq!(self.purchases(), PURCHASES);
        true
    }

    fn until_purchased(&mut self, count: usize) {
        until(&format!("the example has made {count} purchases"), || {
            self.has_succeeded() || self.purchases() >= count
        });
    }
}

/// The values on the lines that an example starts with this word.
fn values<'a>(printed: &'a str, word: &str) -> Vec<&'a str> {
    printed.lines().filter_map(|line| Some(line.strip_prefix(word)?.trim())).collect()
}

/// Asserts that the ledger has exactly the printed orders, each with one payment and its printed
/// stamp, and that each stamp is on a saved PDF that verifies.
fn assert_each_issued_once(cluster: &Cluster, printed: &str) {
    let orders = values(printed, "order");
    let codes = values(printed, "stamp");
    let rows = |what| cluster.json(None, &[what, "list"]).as_array().unwrap().len();
    assert_eq!(
        [rows("order"), rows("payment"), rows("refund"), codes.len()],
        [orders.len(), orders.len(), 0, orders.len()]
    );
    for (order, code) in orders.iter().zip(codes) {
        let file = cluster.path(&format!("{code}.pdf"));
        let stamp =
            cluster.json(None, &["stamp", "verify", code, "--file", file.to_str().unwrap()]);
        assert_eq!(stamp["file_verdict"], "valid", "{stamp}");
        assert!(fs::read(&file).unwrap().starts_with(&fs::read(repository(LETTER)).unwrap()));
        assert_ne!(fs::read_to_string(file.with_extension("receipt")).unwrap().trim(), "");
        assert_eq!(
            (&stamp["status"], &stamp["order_id"]),
            (&Value::from("stamped"), &Value::from(*order)),
            "{stamp}"
        );
    }
    let verified = values(printed, "verified");
    assert!(
        verified
            .iter()
            .all(|line| line.to_lowercase().ends_with("stamped, on this document: true")),
        "{printed}"
    );
    assert_eq!(verified.len(), orders.len());
    let series = cluster.json(None, &["series", "list"]);
    assert_eq!(series[0]["issued"], orders.len(), "{series}");
}

#[test]
fn curl_example_makes_a_purchase() {
    if !has_curl() {
        return;
    }
    let cluster = Cluster::running();
    let sealer = Sealer::start(&cluster, &[]);
    let example = || example(&cluster, &sealer, repository("examples/purchase.sh"));
    assert_fails(example().arg("no such file"), "no such file");
    assert_fails(example().env("STAMPEDE_API_KEY_FILE", "shop.key"), "needs TLS");
    let printed = succeeds(&mut example());
    assert_each_issued_once(&cluster, &printed);
}

#[test]
fn python_example_survives_a_leader_kill() {
    let Some(python) = Python::new() else { return };
    let mut cluster = Cluster::running();
    let leader = cluster.until_leader();
    let follower = leader % 3 + 1;
    let sealer = Sealer::start(&cluster, &[]);
    let mut command = example(&cluster, &sealer, python.example());
    let mut portal = Portal::start(&cluster, &mut command, PURCHASES - 1);
    portal.until_purchased(3);

    cluster.kill(leader);
    portal.until_purchased(PURCHASES - 1);

    // With a second node paused, the example has to retry.
    cluster.signal(follower, "-STOP");
    let retries_before = portal.count_errors("retrying");
    portal.resume();
    until("the example retries", || portal.count_errors("retrying") > retries_before);
    assert!(portal.purchases() < PURCHASES);
    cluster.signal(follower, "-CONT");

    until("the example ends", || portal.has_succeeded());
    assert_each_issued_once(&cluster, &portal.printed());
}

#[test]
fn python_example_stops_calling_a_frozen_node_and_a_dead_sealer() {
    let Some(python) = Python::new() else { return };
    let cluster = Cluster::running();
    let follower = cluster.until_leader() % 3 + 1;
    let sealer = Sealer::start(&cluster, &[]);
    let mut command = client(&cluster, python.example());
    command.env("STAMPEDE_SEALER", format!("127.0.0.1:{},{}", free_port(), sealer.address));

    // The node freezes only after the example has connected to it.
    let mut portal = Portal::start(&cluster, &mut command, 3);
    portal.until_purchased(3);
    cluster.signal(follower, "-STOP");
    portal.resume();

    // A client that keeps calling these machines has both errors in every purchase.
    until("the example ends", || {
        let has_succeeded = portal.has_succeeded();
        for error in ["DEADLINE_EXCEEDED", "ConnectionRefusedError"] {
            assert!(portal.count_errors(error) < PURCHASES / 2, "{}", portal.errors());
        }
        has_succeeded
    });

    cluster.signal(follower, "-CONT");
    assert_each_issued_once(&cluster, &portal.printed());
}

#[test]
fn examples_start_while_the_first_node_and_sealer_are_frozen() {
    let (Some(python), true) = (Python::new(), has_curl()) else { return };
    let cluster = Cluster::running();
    let sealer = Sealer::start(&cluster, &[]);
    // As with a frozen process, the kernel accepts connections and nothing reads them.
    let frozen = TcpListener::bind("127.0.0.1:0").unwrap();
    let first = frozen.local_addr().unwrap();

    let mut printed = String::new();
    for program in [repository("examples/purchase.sh"), python.example()] {
        let mut command = client(&cluster, program);
        command.env("STAMPEDE_SERVER", format!("{first},{}", servers(&cluster)));
        command.env("STAMPEDE_SEALER", format!("{first},{}", sealer.address));
        printed += &succeeds(&mut command);
    }
    assert_each_issued_once(&cluster, &printed);

    let mut received = Vec::new();
    frozen.set_nonblocking(true).unwrap();
    while let Ok((mut connection, _)) = frozen.accept() {
        // A reset ends the input too.
        let _ = connection.read_to_end(&mut received);
    }
    let received = String::from_utf8_lossy(&received);
    assert!(received.contains("HEAD /docs"), "{received}");
    assert!(!received.contains("%PDF"), "a document waited for its long timeout: {received}");
}

#[test]
fn python_example_retries_by_effect() {
    let Some(python) = Python::new() else { return };
    succeeds(&mut python.test_script("test_retries.py"));
}

#[test]
fn examples_take_tls_and_the_keys_of_the_readme() {
    let (Some(python), true) = (Python::new(), has_curl()) else { return };
    let (cluster, _ca) = secure(3);
    let sealer = Sealer::secure(&cluster);
    let setup = blocks("examples/README.md", "## Settings").remove(0);
    let (keys, settings) = setup.split_once("export ").unwrap();
    for line in keys.lines().filter(|line| !line.is_empty()) {
        let line = line.replace("--file ", &format!("--file {}", cluster.path("").display()));
        cluster.json(None, &line.split(' ').skip(1).collect::<Vec<_>>());
    }
    until("every node knows the keys", || cluster.same_digest());
    let settings = || settings.split_whitespace().filter_map(|setting| setting.split_once('='));
    let mut printed = String::new();
    for program in [repository("examples/purchase.sh"), python.example()] {
        printed += &succeeds(example(&cluster, &sealer, &program).envs(settings()));
        assert_fails(
            example(&cluster, &sealer, &program).env("STAMPEDE_TLS_DIR", "certs"),
            "CREDENTIALS_INVALID",
        );
    }
    assert_each_issued_once(&cluster, &printed);
}

#[test]
fn stock_grpc_compresses_and_gets_advice_about_its_authority() {
    let Some(python) = Python::new() else { return };
    let cluster = Cluster::running();
    let call = |args: &[&str]| succeeds(python.test_script("stock_call.py").args(args));
    assert_eq!(call(&[&cluster.client_address(1), "gzip"]), "20000\n");

    let is_logged = || {
        cluster.nodes().into_iter().any(|node| cluster.log(node).contains("grpc.default_authority"))
    };
    assert!(!is_logged());
    assert_eq!(call(&[&format!("ipv4:{}", servers(&cluster))]), "INTERNAL\n");
    until("a node's log names the option", is_logged);
}

#[test]
fn commands_of_the_guide_print_what_it_says() {
    if !has_curl() {
        return;
    }
    let cluster = Cluster::running();
    let script = blocks("docs/integrate/integrating.md", "## A purchase, step by step").concat();
    let script = script.replace("127.0.0.1:7700", &cluster.client_address(1));
    let printed = succeeds(client(&cluster, "bash").args(["-euo", "pipefail", "-c", &script]));
    let expected: Vec<&str> = script.lines().filter_map(|line| line.strip_prefix("# ")).collect();
    assert_eq!(printed.lines().collect::<Vec<_>>(), expected);
    assert!(fs::read(cluster.path("stamp.png")).unwrap().starts_with(b"\x89PNG"));
    assert!(fs::read_to_string(cluster.path("stamp.svg")).unwrap().contains("<svg"));
}
