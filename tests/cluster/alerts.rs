//! Alerts of `cluster-config/monitoring`, tested with killed nodes and a real Prometheus: exactly
//! the expected alerts become pending, fire and clear.
//!
//! Prometheus loads copies of the rules in which every `for:` is [`FOR`], and scrapes and evaluates
//! once every second. The expressions are unchanged, so alerts over long windows (error
//! budgets, stock) cannot fire in a short test; promtool tests those. Needs Debian's `prometheus`
//! (`make test-tools`).

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use stampede_test_support::http::Request;
use stampede_test_support::machine;
use stampede_test_support::process::Process;

use crate::harness::{Cluster, free_port, until};
use crate::support::output::elements;
use crate::support::skip;
use crate::support::steps::Steps as _;

/// Replaces each alert's `for:` duration. Long enough to observe the pending state on a busy
/// machine.
const FOR: &str = "5s";

/// Alerts about a lost node or a diverged ledger. Other alerts may fire because of the test
/// machine.
const WATCHED: [&str; 7] = [
    "StampedeNoNodeReady",
    "StampedeMembersDown",
    "StampedeNodeWithoutLeader",
    "StampedeZeroFaultTolerance",
    "StampedeNodeNotReady",
    "StampedeInvariantViolated",
    "StampedeClusterHalted",
];

pub(crate) fn shipped(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("cluster-config/monitoring").join(file)
}

/// Returns whether Prometheus is installed. If not, the test is skipped, or fails with `CI=true`.
pub(crate) fn has_prometheus() -> bool {
    let Err(error) = Command::new("prometheus").arg("--version").output() else { return true };
    skip(&format!("prometheus (`make test-tools` installs it): {error}"));
    false
}

pub(crate) struct Prometheus {
    _process: Process,
    port: u16,
    folder: tempfile::TempDir,
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
            eprintln!("--- alerts {:?}\n--- log of Prometheus\n{log}", self.alerts());
        }
    }
}

impl Prometheus {
    /// Scrapes the nodes as the cluster `test`.
    pub(crate) fn start(cluster: &Cluster) -> Self {
        let targets: Vec<String> =
            cluster.nodes().into_iter().map(|node| cluster.metrics_address(node)).collect();
        let folder = tempfile::tempdir().unwrap();
        for file in ["rules.yml", "alerts.yml"] {
            fs::write(
                folder.path().join(file),
                with_short_durations(&fs::read_to_string(shipped(file)).unwrap()),
            )
            .unwrap();
        }
        let config = format!(
            "global: {{scrape_interval: 1s, scrape_timeout: 1s, evaluation_interval: \
             1s}}\nrule_files: [rules.yml, alerts.yml]\nscrape_configs:\n  - job_name: \
             stampede\n    static_configs:\n      - {{targets: {targets:?}, labels: {{cluster: \
             test}}}}\n"
        );
        fs::write(folder.path().join("prometheus.yml"), config).unwrap();
        let port = free_port();
        let log = fs::File::create(folder.path().join("log")).unwrap();
        let mut command = Command::new("prometheus");
        command.arg("--config.file=prometheus.yml").arg("--storage.tsdb.path=data");
        command.arg(format!("--web.listen-address=127.0.0.1:{port}")).current_dir(folder.path());
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        Self { _process: Process(command.spawn().unwrap()), port, folder }
    }

    /// Returns the `data` of an API response, or `None` while Prometheus does not respond.
    fn api(&self, path: &str) -> Option<Value> {
        let address = format!("127.0.0.1:{}", self.port);
        let mut answer = Request::get(&address, &format!("/api/v1/{path}")).send().ok()?.json();
        Some(answer["data"].take())
    }

    /// Name and state, `pending` or `firing`, of those that are watched and the watchdog.
    fn alerts(&self) -> BTreeSet<(String, String)> {
        let data = self.api("alerts").unwrap_or_default();
        let of = |alert: &Value| {
            (
                alert["labels"]["alertname"].as_str().unwrap().to_owned(),
                alert["state"].as_str().unwrap().to_owned(),
            )
        };
        let all = data["alerts"].as_array().into_iter().flatten().map(of);
        all.filter(|(name, _)| name == "StampedeWatchdog" || WATCHED.contains(&name.as_str()))
            .collect()
    }

    fn firing(&self) -> BTreeSet<String> {
        self.alerts()
            .into_iter()
            .filter(|(_, state)| state == "firing")
            .map(|(name, _)| name)
            .collect()
    }

    /// Waits until exactly these alerts fire, plus the watchdog alert, which shows that rules are
    /// evaluated.
    pub(crate) fn until_firing(&self, when: &str, expected: &[&str]) {
        let expected: BTreeSet<String> =
            expected.iter().chain(&["StampedeWatchdog"]).map(|&name| name.to_owned()).collect();
        until(&format!("{when}: {expected:?} fire and no other"), || self.firing() == expected);
    }

    /// Returns the value of a label on each instance of an alert.
    pub(crate) fn labels(&self, alert: &str, label: &str) -> Vec<String> {
        let data = self.api("alerts").unwrap_or_default();
        let found = data["alerts"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|found| found["labels"]["alertname"] == alert);
        found.map(|found| found["labels"][label].as_str().unwrap().to_owned()).collect()
    }

    fn until_pending(&self, name: &str) {
        until(&format!("{name} is pending"), || {
            self.alerts().contains(&(name.to_owned(), "pending".to_owned()))
        });
    }

    /// Returns the present result of a query, or `None` if Prometheus refuses it or is not up yet.
    pub(crate) fn query(&self, query: &str) -> Option<Vec<Value>> {
        let query = query.bytes().map(|byte| format!("%{byte:02x}")).collect::<Vec<_>>().concat();
        self.api(&format!("query?query={query}"))?["result"].as_array().cloned()
    }

    fn values(&self, query: &str) -> Vec<String> {
        let value = |series: &Value| series["value"][1].as_str().unwrap().to_owned();
        self.query(query).iter().flatten().map(value).collect()
    }
}

/// Returns the rules with every `for` and `keep_firing_for` shortened.
fn with_short_durations(rules: &str) -> String {
    let line = |line: &str| match line.split_once(": ") {
        Some((key, _)) if ["for", "keep_firing_for"].contains(&key.trim_start()) => {
            format!("{key}: {FOR}\n")
        }
        _ => format!("{line}\n"),
    };
    // The grace period after a clean start, in seconds.
    let rules =
        rules.replace("process_start_time_seconds) < 60", "process_start_time_seconds) < 1");
    rules.lines().map(line).collect()
}

#[test]
fn only_a_start_after_a_crash_is_unclean() {
    let mut cluster = Cluster::new(1);
    let start = |cluster: &mut Cluster| {
        cluster.start_and_wait(1);
        cluster.metric(1, "stampede_unclean_start")
    };
    assert_eq!(start(&mut cluster), Some(0));

    cluster.kill(1);
    assert_eq!(start(&mut cluster), Some(1));

    cluster.stop(1);
    assert_eq!(start(&mut cluster), Some(0));
}

#[test]
fn alerts_follow_killed_and_restarted_nodes() {
    machine::reserve();
    if !has_prometheus() {
        return;
    }
    let mut cluster = Cluster::running();
    let prometheus = Prometheus::start(&cluster);
    prometheus.until_firing("all is well", &[]);

    let first = cluster.until_leader();
    cluster.kill(first);
    prometheus.until_pending("StampedeMembersDown");
    prometheus.until_firing("one is down", &["StampedeMembersDown", "StampedeZeroFaultTolerance"]);
    assert!(
        cluster.run("order place --series CPN --quantity 1").status.success(),
        "the others serve"
    );
    let lag = format!("cluster:stampede_raft_replication_lag_entries:max{{peer='{first}'}}");
    until("the new leader does not know the dead node's lag", || {
        prometheus.values(&lag) == ["NaN"]
    });
    let members = cluster.json(None, &["member", "list"]);
    assert!(
        elements(&members).all(|row| row["lag"].is_null() == (row["node"] == first)),
        "{members}"
    );

    // The survivor is a follower, which cannot tell how many voters are left.
    let second = cluster.until_leader();
    cluster.kill(second);
    prometheus.until_pending("StampedeNoNodeReady");
    until("two are down: no majority, no leader", || {
        let firing = prometheus.firing();
        ["StampedeMembersDown", "StampedeNoNodeReady"].iter().all(|name| firing.contains(*name))
    });

    cluster.kill(cluster.nodes().into_iter().find(|node| ![first, second].contains(node)).unwrap());
    assert!(prometheus.firing().contains("StampedeNoNodeReady"));

    for node in cluster.nodes() {
        cluster.start(node);
    }
    prometheus.until_firing("all are back", &[]);
    until("nothing is left pending", || prometheus.alerts().len() == 1);
}
