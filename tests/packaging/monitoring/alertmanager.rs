//! Tests of `alertmanager.yml`, with the real Alertmanager on loopback (`make test-tools`).

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::{Value, json};
use stampede_test_support::harness::until;
use stampede_test_support::http::Request;
use stampede_test_support::process::Process;
use tokio::runtime::Runtime;

use super::files::{Rule, folder, read};
use super::{WATCHDOG, alerts};
use crate::support::{free_port, has};

const TIMEOUT: Duration = Duration::from_secs(60);
/// Replaces every route's `group_wait`.
const GROUP_WAIT: Duration = Duration::from_secs(2);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Incident {
    pages: Vec<String>,
    tickets: Vec<String>,
    muted: Vec<String>,
}

fn shipped_config() -> Value {
    yaml_serde::from_str(&read(&folder().join("alertmanager.yml"))).unwrap()
}

struct Alertmanager {
    _process: Process,
    address: String,
    _folder: tempfile::TempDir,
}

impl Alertmanager {
    fn start(program: &str, webhook: SocketAddr) -> Self {
        let mut config = shipped_config();
        let wait = json!(format!("{}s", GROUP_WAIT.as_secs()));
        for route in config["route"]["routes"].as_array_mut().unwrap() {
            route["group_wait"] = wait.clone();
        }
        config["route"]["group_wait"] = wait;
        for receiver in config["receivers"].as_array_mut().unwrap() {
            if receiver["name"] != "stampede-discard" {
                receiver["webhook_configs"] = json!([{"url": format!("http://{webhook}/")}]);
            }
        }

        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("config.yml"), config.to_string()).unwrap();
        let address = format!("127.0.0.1:{}", free_port());
        let process = Command::new(program)
            .args(["--config.file=config.yml", "--storage.path=data", "--cluster.listen-address="])
            .arg(format!("--web.listen-address={address}"))
            .current_dir(folder.path())
            .spawn()
            .unwrap();
        Self { _process: Process(process), address, _folder: folder }
    }

    fn fire(&self, alerts: &[Value]) {
        until("Alertmanager listens", || TcpStream::connect(&self.address).is_ok());

        let request = Request::post(&self.address, "/api/v2/alerts").json(json!(alerts));
        let reply = request.send().unwrap();
        assert_eq!(reply.status, 200, "{reply:?}");
    }
}

/// Serves a webhook that reports each notification as "CLUSTER RECEIVER ALERT".
fn serve_webhook(runtime: &Runtime) -> (SocketAddr, Receiver<String>) {
    let (sender, notifications) = mpsc::channel();
    let record = move |body: String| async move {
        let body: Value = serde_json::from_str(&body).unwrap();
        let labels = &body["commonLabels"];
        let parts = [&labels["cluster"], &body["receiver"], &labels["alertname"]];
        sender.send(parts.map(|part| part.as_str().unwrap()).join(" ")).unwrap();
    };

    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap();
    runtime.spawn(axum::serve(listener, axum::Router::new().fallback(record)).into_future());
    (address, notifications)
}

#[test]
fn one_cause_gives_one_notification() {
    // Debian renames the program.
    let is_upstream = Command::new("alertmanager").arg("--version").output().is_ok();
    let program = if is_upstream { "alertmanager" } else { "prometheus-alertmanager" };
    if !has(program) {
        return;
    }

    let incidents: BTreeMap<String, Incident> =
        yaml_serde::from_str(include_str!("incidents.yml")).unwrap();
    let rules = alerts();
    let mut firing = Vec::new();
    let mut expected = Vec::new();
    for (cluster, Incident { pages, tickets, muted }) in &incidents {
        let names = pages.iter().chain(tickets).chain(muted).map(|name| format!("Stampede{name}"));
        for name in names.chain([WATCHDOG.to_owned()]) {
            let severity = rules.iter().find(|rule| rule.name == name).unwrap().field("severity");
            firing.extend(["1", "2"].map(|instance| {
                json!({"labels": {
                    "alertname": name,
                    "severity": severity,
                    "cluster": cluster,
                    "instance": instance,
                }})
            }));
        }
        expected.push(format!("{cluster} stampede-watchdog {WATCHDOG}"));
        for (receiver, names) in [("stampede-page", pages), ("stampede-ticket", tickets)] {
            expected
                .extend(names.iter().map(|name| format!("{cluster} {receiver} Stampede{name}")));
        }
    }

    let runtime = Runtime::new().unwrap();
    let (webhook, notifications) = serve_webhook(&runtime);
    let alertmanager = Alertmanager::start(program, webhook);
    alertmanager.fire(&firing);

    let mut sent = Vec::new();
    let deadline = Instant::now() + TIMEOUT;
    while sent.len() < expected.len() && Instant::now() < deadline {
        sent.extend(notifications.recv_timeout(GROUP_WAIT));
    }
    // An alert that should have been muted is due at the same time as the others.
    sent.extend(notifications.recv_timeout(GROUP_WAIT));

    sent.sort();
    expected.sort();
    assert_eq!(sent, expected);
}

/// Returns the alerts that a list of matchers can select, judging by their names.
fn selected(matchers: &Value) -> Vec<Rule> {
    let matcher = matchers[0].as_str().unwrap().strip_prefix("alertname ").unwrap();
    let (_, pattern) = matcher.split_once(' ').unwrap();
    let alternatives = pattern.strip_prefix("Stampede").unwrap().trim_matches(['(', ')']);
    let is_selected = |alert: &Rule| {
        alternatives.split('|').any(|name| match name.strip_prefix(".+") {
            Some(ending) => alert.name.ends_with(ending),
            None => alert.name == format!("Stampede{name}"),
        })
    };
    alerts().into_iter().filter(is_selected).collect()
}

#[test]
fn nothing_inhibits_refusals_or_safety_and_no_ticket_inhibits_a_page() {
    let protected = [
        "StampedeOrdersRefused",
        "StampedePaymentsRefused",
        "StampedeInvariantViolated",
        "StampedeClusterHalted",
    ];
    for rule in shipped_config()["inhibit_rules"].as_array().unwrap() {
        let sources = selected(&rule["source_matchers"]);
        let targets = selected(&rule["target_matchers"]);
        assert!(!sources.is_empty() && !targets.is_empty(), "{rule}");
        assert!(targets.iter().all(|alert| !protected.contains(&alert.name.as_str())), "{rule}");

        let is_from_ticket = sources.iter().any(|alert| alert.field("severity") == "warning");
        let hides_page = targets.iter().any(|alert| alert.field("severity") == "critical");
        assert!(!(is_from_ticket && hides_page), "{rule}");
    }
}

/// The headers of `tests/outages.yml` and `tests/refusals.yml` show how the rest of the time is
/// spent.
#[test]
fn outage_alerts_wait_ten_seconds_in_alertmanager() {
    let config = shipped_config();
    let routes = config["route"]["routes"].as_array().unwrap();
    let urgent = routes.iter().find(|route| route["receiver"] == "stampede-page").unwrap();
    assert_eq!(urgent["group_wait"], "10s");
    assert_eq!(urgent["group_interval"], "10s");

    let outages =
        ["tests/outages.yml", "tests/refusals.yml"].map(|file| read(&folder().join(file)));
    let outages = outages.concat();
    let names = outages.split("{alertname=\"Stampede").skip(1);
    let tested: BTreeSet<&str> = names.map(|rest| rest.split('"').next().unwrap()).collect();
    let alternatives = urgent["matchers"][0].as_str().unwrap().split(['(', ')']).nth(1).unwrap();
    assert_eq!(tested, alternatives.split('|').collect());
}
