//! Alerts of `cluster-config/monitoring`, tested with killed nodes and a real Prometheus: exactly
//! the expected alerts become pending, fire and clear.
//!
//! Prometheus loads copies of the rules in which every `for:` is [`FOR`], and scrapes and evaluates
//! several times a second. The expressions are unchanged, so alerts over long windows (error
//! budgets, stock) cannot fire in a short test; promtool tests those. Needs Debian's `prometheus`
//! (`make prometheus`).

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use crate::harness::{Cluster, free_port, until};
use crate::support::skip;

/// Replaces each alert's `for:` duration. Long enough to observe the pending state on a busy
/// machine.
const FOR: &str = "5s";

/// Alerts about a lost node or a diverged ledger. Other alerts may fire because of the test
/// machine.
const WATCHED: [&str; 10] = [
    "StampedeMembersDown",
    "StampedeInsufficientMembers",
    "StampedeNoLeader",
    "StampedeNodeWithoutLeader",
    "StampedeZeroFaultTolerance",
    "StampedeTwoLeadersInOneTerm",
    "StampedeRaftStopped",
    "StampedeNodeNotReady",
    "StampedeLedgerDiffers",
    "StampedeLedgersDisagree",
];

/// Returns whether Prometheus is installed. If not, the test is skipped, or fails with `CI=true`.
pub(crate) fn has_prometheus() -> bool {
    let Err(error) = Command::new("prometheus").arg("--version").output() else { return true };
    skip(&format!("prometheus (`make prometheus` installs it): {error}"));
    false
}

pub(crate) struct Prometheus {
    process: Child,
    port: u16,
    folder: tempfile::TempDir,
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        if std::thread::panicking() {
            let log = fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
            eprintln!("--- alerts {:?}\n--- log of Prometheus\n{log}", self.alerts());
        }
    }
}

impl Prometheus {
    /// Scrapes the nodes as the cluster `test`.
    pub(crate) fn start(cluster: &Cluster) -> Self {
        let targets: Vec<String> = cluster.nodes().into_iter().map(|node| cluster.metrics_address(node)).collect();
        let folder = tempfile::tempdir().unwrap();
        let ours = Path::new(env!("CARGO_MANIFEST_DIR")).join("cluster-config/monitoring");
        for file in ["rules.yml", "alerts.yml"] {
            fs::write(folder.path().join(file), with_short_durations(&fs::read_to_string(ours.join(file)).unwrap())).unwrap();
        }
        let config = format!(
            "global: {{scrape_interval: 500ms, scrape_timeout: 500ms, evaluation_interval: 500ms}}\n\
             rule_files: [rules.yml, alerts.yml]\n\
             scrape_configs:\n  - job_name: stampede\n    static_configs:\n      - {{targets: {targets:?}, labels: {{cluster: test}}}}\n"
        );
        fs::write(folder.path().join("prometheus.yml"), config).unwrap();
        let port = free_port();
        let log = fs::File::create(folder.path().join("log")).unwrap();
        let mut command = Command::new("prometheus");
        command.arg("--config.file=prometheus.yml").arg("--storage.tsdb.path=data");
        command.arg(format!("--web.listen-address=127.0.0.1:{port}")).current_dir(folder.path());
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        Self { process: command.spawn().unwrap(), port, folder }
    }

    /// Returns the `data` of an API response, or `None` while Prometheus does not respond.
    fn api(&self, path: &str) -> Option<Value> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).ok()?;
        // HTTP/1.0, so that the response is not chunked.
        write!(stream, "GET /api/v1/{path} HTTP/1.0\r\nHost: localhost\r\n\r\n").ok()?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).ok()?;
        let mut answer: Value = serde_json::from_str(answer.split_once("\r\n\r\n")?.1).ok()?;
        Some(answer["data"].take())
    }

    /// Name and state, `pending` or `firing`, of those that are watched and the watchdog.
    fn alerts(&self) -> BTreeSet<(String, String)> {
        let data = self.api("alerts").unwrap_or_default();
        let of = |alert: &Value| {
            (alert["labels"]["alertname"].as_str().unwrap().to_owned(), alert["state"].as_str().unwrap().to_owned())
        };
        let all = data["alerts"].as_array().into_iter().flatten().map(of);
        all.filter(|(name, _)| name == "StampedeWatchdog" || WATCHED.contains(&name.as_str())).collect()
    }

    fn firing(&self) -> BTreeSet<String> {
        self.alerts().into_iter().filter(|(_, state)| state == "firing").map(|(name, _)| name).collect()
    }

    /// Waits until exactly these alerts fire, plus the watchdog alert, which shows that rules are
    /// evaluated.
    pub(crate) fn until_firing(&self, when: &str, expected: &[&str]) {
        let expected: BTreeSet<String> = expected.iter().chain(&["StampedeWatchdog"]).map(|&name| name.to_owned()).collect();
        until(&format!("{when}: {expected:?} fire and no other"), || self.firing() == expected);
    }

    /// Returns the value of a label on each instance of an alert.
    pub(crate) fn labels(&self, alert: &str, label: &str) -> Vec<String> {
        let data = self.api("alerts").unwrap_or_default();
        let found = data["alerts"].as_array().into_iter().flatten().filter(|found| found["labels"]["alertname"] == alert);
        found.map(|found| found["labels"][label].as_str().unwrap().to_owned()).collect()
    }

    fn until_pending(&self, name: &str) {
        until(&format!("{name} is pending"), || self.alerts().contains(&(name.to_owned(), "pending".to_owned())));
    }

    /// Values of a query that needs no escapes.
    fn values(&self, query: &str) -> Vec<String> {
        let data = self.api(&format!("query?query={query}")).unwrap_or_default();
        let value = |series: &Value| series["value"][1].as_str().unwrap().to_owned();
        data["result"].as_array().into_iter().flatten().map(value).collect()
    }
}

/// Returns the rules with every `for:` shortened.
fn with_short_durations(rules: &str) -> String {
    let line = |line: &str| {
        let is_for = line.trim_start().starts_with("for: ");
        if is_for { format!("{}for: {FOR}\n", &line[..line.len() - line.trim_start().len()]) } else { format!("{line}\n") }
    };
    rules.lines().map(line).collect()
}

#[test]
fn killed_nodes_fire_the_right_alerts_and_restarts_clear_them() {
    if !has_prometheus() {
        return;
    }
    let mut cluster = Cluster::running();
    let prometheus = Prometheus::start(&cluster);
    until("all three are scraped and their rules recorded", || prometheus.values("cluster:stampede_up:sum") == ["3"]);
    prometheus.until_firing("all is well", &[]);

    let leader = cluster.until_leader();
    let follower = cluster.nodes().into_iter().find(|node| *node != leader).unwrap();
    cluster.kill(follower);
    prometheus.until_pending("StampedeMembersDown");
    prometheus.until_firing("one is down", &["StampedeMembersDown", "StampedeZeroFaultTolerance"]);
    assert!(cluster.stampede(&["order", "place", "--series", "CPN", "--quantity", "1"]).status.success(), "the others serve");

    cluster.kill(leader);
    prometheus.until_pending("StampedeInsufficientMembers");
    until("two are down: no majority, no leader", || {
        let firing = prometheus.firing();
        ["StampedeMembersDown", "StampedeInsufficientMembers", "StampedeNoLeader"].iter().all(|name| firing.contains(*name))
    });

    for node in [leader, follower] {
        cluster.start(node);
    }
    prometheus.until_firing("all are back", &[]);
    until("nothing is left pending", || prometheus.alerts().len() == 1);
}
