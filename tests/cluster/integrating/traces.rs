//! Traces, as a real OpenTelemetry collector receives them.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use stampede_test_support::http::{Reply, Request};
use tempfile::NamedTempFile;

use crate::harness::{Cluster, XENDIT_TOKEN, free_port, until};
use crate::support::skip;
use crate::support::steps::Steps as _;

const ACCOUNT: &str = "shop.buyer-of-the-trace";
/// The id of the caller's own span.
const CALLER: &str = "b7ad6b7169203331";

/// The collector Rotel, which prints each span that it receives.
struct Collector {
    process: Child,
    output: NamedTempFile,
    url: String,
}

#[derive(Debug)]
struct Span {
    id: String,
    parent: String,
    name: String,
    node: u64,
    text: String,
}

impl Collector {
    fn start() -> Option<Self> {
        let locate = "import rotel; print(rotel.__path__[0], end='/rotel-agent')";
        let found = Command::new("python3").args(["-c", locate]).output().ok();
        let Some(found) = found.filter(|found| found.status.success()) else {
            skip("rotel");
            return None;
        };

        let [http, grpc] = [free_port(), free_port()].map(|port| format!("127.0.0.1:{port}"));
        let output = NamedTempFile::new().unwrap();
        let process = Command::new(String::from_utf8(found.stdout).unwrap())
            .args(["start", "--exporter", "blackhole"])
            .args(["--otlp-http-endpoint", &http, "--otlp-grpc-endpoint", &grpc])
            .args(["--debug-log", "traces", "--debug-log-verbosity", "detailed"])
            .stdin(Stdio::null())
            .stdout(File::create(&output).unwrap())
            .spawn()
            .unwrap();
        let collector = Self { process, output, url: format!("http://{http}") };
        until("the collector listens", || TcpStream::connect(&http).is_ok());
        Some(collector)
    }

    fn printed(&self) -> String {
        fs::read_to_string(&self.output).unwrap()
    }

    fn spans(&self, trace: &str) -> Vec<Span> {
        let parse = |text: &str| {
            let field = |name: &str| {
                let line = text.lines().find_map(|line| line.trim().strip_prefix(name))?;
                Some(line.trim_start_matches([' ', ':']).to_owned())
            };
            field("Trace ID").filter(|id| id == trace)?;
            Some(Span {
                id: field("ID")?,
                parent: field("Parent ID")?,
                name: field("Name")?,
                node: field("-> stampede.node: Str(")?.strip_suffix(')')?.parse().ok()?,
                text: text.to_owned(),
            })
        };
        self.printed().split("\nSpan #").filter_map(parse).collect()
    }

    /// Waits until the trace has a chain of spans with these names and nodes below the caller's,
    /// and returns the last.
    fn until_path(&self, trace: &str, path: &[(&str, u64)]) -> Span {
        let mut parents = vec![CALLER.to_owned()];
        let mut found = Vec::new();
        for step in path {
            until(&format!("the trace has {step:?} of {path:?}"), || {
                found = self.spans(trace);
                found.retain(|span| {
                    (span.name.as_str(), span.node) == *step && parents.contains(&span.parent)
                });
                !found.is_empty()
            });
            parents = found.iter().map(|span| span.id.clone()).collect();
        }
        found.remove(0)
    }
}

impl Drop for Collector {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        if std::thread::panicking() {
            eprintln!("--- output of the collector\n{}", self.printed());
        }
    }
}

fn start_node(cluster: &mut Cluster, node: u64, variables: &[(&str, &str)]) {
    let quick = [("OTEL_BSP_SCHEDULE_DELAY", "50"), ("NO_PROXY", "127.0.0.1")];
    let all = quick.iter().chain(variables).map(|(name, value)| (*name, OsStr::new(value)));
    cluster.start_in(node, &all.collect::<Vec<_>>());
    cluster.until_started(node);
}

fn new_id() -> uuid::Uuid {
    uuid::Uuid::now_v7()
}

/// Sends the request in a new trace, and returns the trace's id.
fn send(request: Request, flags: &str) -> (String, Reply) {
    let trace = new_id().simple().to_string();
    let request = request.header("traceparent", &format!("00-{trace}-{CALLER}-{flags}"));
    (trace, request.send().unwrap())
}

fn order(cluster: &Cluster, node: u64, id: &str, series: &str) -> Request {
    Request::post(&cluster.client_address(node), "/v1/orders")
        .json(json!({"order_id": id, "account_id": ACCOUNT, "series_code": series, "quantity": 1}))
}

fn new_order(cluster: &Cluster) -> Request {
    order(cluster, 1, &new_id().to_string(), "CPN")
}

#[test]
fn trace_follows_a_purchase_across_nodes_and_holds_no_account_or_code() {
    let Some(collector) = Collector::start() else { return };
    let mut cluster = Cluster::new(3);
    start_node(&mut cluster, 1, &[("OTEL_EXPORTER_OTLP_ENDPOINT", &collector.url)]);
    start_node(&mut cluster, 2, &[("STAMPEDE_TRACES__ENDPOINT", &collector.url)]);
    start_node(&mut cluster, 3, &[("STAMPEDE_TRACES__ENDPOINT", &collector.url)]);
    cluster.form();
    until("all nodes have the series", || cluster.same_digest());
    let leader = cluster.until_leader();
    let follower = leader % 3 + 1;
    // Traces depend neither on a quiet log nor on a verbose one.
    for (node, filter) in [(leader, "off,openraft=debug"), (follower, "debug")] {
        assert!(cluster.stampede_at(node, &["log-level", "set", filter]).status.success());
    }

    let id = new_id().to_string();
    let (trace, placed) = send(order(&cluster, follower, &id, "CPN"), "01");
    placed.ok();
    let call = ("PlaceOrder", follower);
    for phase in ["admission", "queue"] {
        collector.until_path(&trace, &[call, (phase, follower)]);
    }
    for phase in ["queue", "commit", "apply"] {
        let path = [call, ("forward", follower), ("Propose", leader), (phase, leader)];
        collector.until_path(&trace, &path);
    }
    assert!(collector.until_path(&trace, &[call]).text.contains(placed.header("x-request-id")));
    until("the request's line names the trace", || cluster.log(follower).contains(&trace));

    let invoice = json!({"id": "inv-1", "external_id": id, "status": "PAID", "amount": 10_000});
    let notification = Request::post(&cluster.webhook_address(follower), "/v1/webhooks/xendit");
    let notification = notification.header("x-callback-token", XENDIT_TOKEN).json(invoice);
    let (payment, paid) = send(notification, "01");
    assert_eq!(paid.status, 200, "{}", paid.text());
    until("the payment's trace reaches the leader", || {
        collector.spans(&payment).iter().any(|span| span.name == "apply" && span.node == leader)
    });

    let read = Request::get(&cluster.client_address(follower), &format!("/v1/orders/{id}"));
    let (reading, issued) = send(read, "01");
    let code = issued.ok()["order"]["serials"]["codes"][0].as_str().unwrap().to_owned();
    until("the read is traced", || collector.spans(&reading).iter().any(|it| it.parent == CALLER));

    let (refusal, _) = send(order(&cluster, leader, &new_id().to_string(), "WRG"), "01");
    let refused = collector.until_path(&refusal, &[("PlaceOrder", leader)]).text;
    assert!(refused.contains("STATUS_CODE_ERROR") && refused.contains("SERIES_UNKNOWN"));

    let printed = collector.printed();
    for private in [ACCOUNT, &code, XENDIT_TOKEN, "SpanEvent", "openraft"] {
        assert!(!printed.contains(private), "{private}");
    }
    for line in cluster.log(follower).lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        assert!(line["span"].is_null() && line["spans"].is_null(), "{line}");
    }
}

#[test]
fn trace_budget_limits_callers_that_ask_for_every_call() {
    let Some(collector) = Collector::start() else { return };
    let endpoint = format!("traces.endpoint={}", collector.url);
    let mut cluster = Cluster::with_settings(1, &[&endpoint, "traces.calls_per_second=1"]);
    start_node(&mut cluster, 1, &[]);
    cluster.form();

    let (unsampled, _) = send(new_order(&cluster), "00");
    let began = std::time::Instant::now();
    let asked: Vec<String> = (0..50).map(|_| send(new_order(&cluster), "01").0).collect();
    let seconds = began.elapsed().as_secs() + 1;

    // A node exports in order, so a later call's spans arrive last.
    until("a later call is traced", || {
        let reply = new_order(&cluster).send().unwrap();
        let request_id = format!("Str({})", reply.header("x-request-id"));
        (0..20).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(50));
            collector.printed().contains(&request_id)
        })
    });
    let traced = asked.iter().filter(|trace| !collector.spans(trace).is_empty()).count();
    assert!((1..=seconds).contains(&(traced as u64)), "{traced} in {seconds} s");
    assert!(collector.spans(&unsampled).is_empty());
}

#[test]
fn trace_collector_that_hangs_blocks_neither_orders_nor_the_exit() {
    let hung = TcpListener::bind("127.0.0.1:0").unwrap();
    hung.set_nonblocking(true).unwrap();
    let endpoint = format!("traces.endpoint=http://{}", hung.local_addr().unwrap());
    let mut cluster = Cluster::with_settings(1, &[&endpoint, "traces.calls_per_second=1000"]);
    // The export outlasts the test, and the queue overflows.
    let patient = [("OTEL_EXPORTER_OTLP_TIMEOUT", "3600000"), ("OTEL_BSP_MAX_QUEUE_SIZE", "8")];
    start_node(&mut cluster, 1, &patient);
    cluster.form();

    let mut connection = None;
    until("an export has begun", || {
        send(new_order(&cluster), "01").1.ok();
        connection = hung.accept().ok();
        connection.is_some()
    });
    for _ in 0..20 {
        send(new_order(&cluster), "01").1.ok();
    }
    cluster.stop(1);
}

#[test]
fn trace_collector_that_refuses_is_logged_once() {
    let refusing = TcpListener::bind("127.0.0.1:0").unwrap();
    refusing.set_nonblocking(true).unwrap();
    let endpoint = format!("traces.endpoint=http://{}", refusing.local_addr().unwrap());
    let mut cluster = Cluster::with_settings(1, &[&endpoint]);
    let began = std::time::Instant::now();
    // With this timeout, there is no time for a retry, so each connection is one failed export.
    start_node(&mut cluster, 1, &[("OTEL_EXPORTER_OTLP_TIMEOUT", "50")]);
    cluster.form();

    let mut exports = 0;
    until("several exports have failed", || {
        send(new_order(&cluster), "01").1.ok();
        exports += u32::from(refusing.accept().is_ok());
        exports > 5
    });
    let lines = || cluster.log(1).matches("trace_export_failed").count() as u64;
    until("the failure is logged", || lines() > 0);
    assert!(lines() <= 1 + began.elapsed().as_secs() / 60);
}

#[test]
fn trace_endpoint_variable_that_is_no_url_is_reported_and_the_node_sells() {
    let mut cluster = Cluster::new(1);
    start_node(&mut cluster, 1, &[("OTEL_EXPORTER_OTLP_ENDPOINT", "hush")]);
    cluster.form();
    send(new_order(&cluster), "01").1.ok();

    let log = cluster.log(1);
    assert!(log.contains("OTEL_EXPORTER_OTLP_ENDPOINT must be a URL") && !log.contains("hush"));
}
