//! Diagnostics of a running cluster: logs, `health`, `status`, `top` and `debug bundle`.

use std::collections::BTreeMap;
use std::io::Read as _;

use serde_json::Value;
use stampede_proto::admin::GetStatusRequest;
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_test_support::block_on;

use crate::harness::{Cluster, WAIT_TIMEOUT, XENDIT_TOKEN, until, until_some};
use crate::membership::under_load;
use crate::support::output::{assert_refused, stderr_of};
use crate::support::steps::Steps as _;

/// Starts a cluster with long election timeouts, so that the leader is stable on a busy machine.
fn steady() -> Cluster {
    Cluster::running_with(&[
        "raft.heartbeat=100ms",
        "raft.election_timeout_min=2s",
        "raft.election_timeout_max=4s",
    ])
}

/// Returns the lines of a node's log that have this event.
fn lines(cluster: &Cluster, node: u64, event: &str) -> Vec<Value> {
    let log = cluster.log(node);
    let lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    lines.filter(|line| line["event"] == event).collect()
}

fn followers(cluster: &Cluster) -> (u64, Vec<u64>) {
    let leader = cluster.until_leader();
    (leader, cluster.others(leader))
}

#[test]
fn peer_outage_logs_one_line_at_start_and_end() {
    let mut cluster = steady();
    let (leader, others) = followers(&cluster);
    let gone = others[0];
    let before = cluster.log(leader).lines().count();
    cluster.kill(gone);
    until("the leader logs the outage", || !lines(&cluster, leader, "peer_gone").is_empty());
    // Many more failed messages must not add lines.
    for _ in 0..20 {
        cluster.place(1);
    }
    let logged = lines(&cluster, leader, "peer_gone");
    assert_eq!(logged.iter().map(|line| line["peer"].as_u64()).collect::<Vec<_>>(), [Some(gone)]);
    // Each of the orders has a line of its own.
    let written = cluster
        .log(leader)
        .lines()
        .skip(before)
        .filter(|line| !line.contains(r#""event":"request""#))
        .count();
    assert!(written < 20, "a dead peer fills the log: {written} lines\n{}", cluster.log(leader));
    cluster.start(gone);
    until("the leader logs the recovery", || !lines(&cluster, leader, "peer_back").is_empty());
    let back = lines(&cluster, leader, "peer_back");
    assert_eq!(back.iter().map(|line| line["peer"].as_u64()).collect::<Vec<_>>(), [Some(gone)]);
}

#[test]
fn log_lines_are_json_with_timestamp_and_event() {
    let mut cluster = Cluster::running();
    let (leader, _) = followers(&cluster);
    cluster.kill(leader);
    until("a new leader is elected", || cluster.leader().is_some());
    cluster.start(leader);
    until("all digests match", || cluster.same_digest());
    for node in cluster.nodes() {
        for line in cluster.log(node).lines() {
            let value: Value =
                serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
            let is_ours =
                value["target"].as_str().is_some_and(|target| target.starts_with("stampede"));
            assert!(
                value["timestamp"].is_string() && (!is_ours || value["event"].is_string()),
                "{line}"
            );
        }
    }
    let successor = cluster.until_leader();
    assert!(!lines(&cluster, successor, "leader_changed").is_empty(), "{}", cluster.log(successor));
}

#[test]
fn log_level_override_applies_and_expires() {
    let cluster = steady();
    let debug_lines = |node| {
        cluster.log(node).lines().filter(|line| line.contains("\"level\":\"DEBUG\"")).count()
    };
    assert_eq!(debug_lines(1), 0);
    let set = cluster.json(None, &["log-level", "set", "info,openraft=debug", "--for", "1h"]);
    assert_eq!(set.as_array().map(Vec::len), Some(3), "all nodes at once");
    until("openraft logs at debug level", || debug_lines(1) > 0 && debug_lines(2) > 0);
    let shown = cluster.json(None, &["log-level", "show"]);
    assert_eq!(
        (&shown[0]["filter"], &shown[0]["configured"]),
        (&"info,openraft=debug".into(), &"info".into())
    );
    assert!(
        shown[0]["back_in"].as_str().is_some_and(|left| left.contains("59m") || left == "1h"),
        "{shown}"
    );

    cluster.json(None, &["log-level", "set", "warn", "--for", "1s"]);
    until("the override expires", || {
        cluster.json(None, &["log-level", "show"])[0]["back_in"].is_null()
    });
    until("the node logs the expiry", || lines(&cluster, 1, "log_level").len() >= 3);
    let filters: Vec<Value> =
        lines(&cluster, 1, "log_level").iter().map(|line| line["filter"].clone()).collect();
    assert_eq!(filters, ["info,openraft=debug", "warn", "info"]);
    cluster.json(None, &["log-level", "set", "debug"]);
    cluster.json(None, &["log-level", "reset"]);
    assert_eq!(cluster.json(None, &["log-level", "show"])[0]["filter"], "info");

    let refused = cluster.stampede(&["log-level", "set", "loud"]);
    assert_eq!(refused.status.code(), Some(2), "{}", stderr_of(&refused));
    let too_long = cluster.stampede(&["log-level", "set", "debug", "--for", "2days"]);
    assert_refused(&too_long, 2, "must be 1s to 1day");
}

#[test]
fn health_waits_for_recovery_or_reports_the_problem() {
    let mut cluster = steady();
    let mut verdict = Value::Null;
    until("it is healthy", || {
        let health = cluster.stampede(&["health", "-o", "json"]);
        verdict = serde_json::from_slice(&health.stdout).unwrap();
        health.status.code() == Some(0)
    });
    assert_eq!(verdict["verdict"], "healthy");
    let (_, others) = followers(&cluster);
    let gone = others[0];
    cluster.kill(gone);
    let degraded = cluster.stampede(&["health", "-o", "json"]);
    let verdict: Value = serde_json::from_slice(&degraded.stdout).unwrap();
    assert_eq!((degraded.status.code(), &verdict["verdict"]), (Some(11), &"degraded".into()));
    assert_eq!(cluster.stampede(&["health", "--allow-degraded"]).status.code(), Some(0));
    let late = cluster.stampede(&["health", "--wait", "--timeout", "500ms"]);
    assert_refused(&late, 8, "not healthy within 500ms");
    assert_refused(&late, 8, "next: ");

    let timeout = format!("{}s", WAIT_TIMEOUT.as_secs());
    let waiting = cluster.spawn_command(&["health", "--wait", "--timeout", &timeout]);
    cluster.start(gone);
    let (code, said) = waiting.wait();
    assert_eq!(code, Some(0), "{said}");
}

#[test]
fn status_supports_watch_and_yaml() {
    let cluster = steady();
    let yaml = cluster.stampede(&["status", "-o", "yaml"]);
    let nodes: Value = yaml_serde::from_slice(&yaml.stdout).unwrap();
    let fields = |value: &Value| value[0].as_object().unwrap().keys().cloned().collect::<Vec<_>>();
    assert_eq!(fields(&nodes), fields(&cluster.json(None, &["status"])));
    let rows = nodes.as_array().unwrap();
    assert_eq!(rows.iter().map(|row| row["node"].as_u64().unwrap()).collect::<Vec<_>>(), [1, 2, 3]);
    assert!(
        rows.iter().all(|row| row["lag"].is_u64() && row["version"] == env!("CARGO_PKG_VERSION")),
        "{nodes}"
    );

    let mut watch = std::process::Command::new(env!("CARGO_BIN_EXE_stampede"));
    let addresses: Vec<String> =
        cluster.nodes().into_iter().map(|node| cluster.admin_address(node)).collect();
    watch.args(["status", "--watch", "100ms", "-o", "json", "--admin", &addresses.join(",")]);
    let mut watch = watch.stdout(std::process::Stdio::piped()).spawn().unwrap();
    let mut looks = std::io::BufReader::new(watch.stdout.take().unwrap());
    for _ in 0..3 {
        let mut look = String::new();
        std::io::BufRead::read_line(&mut looks, &mut look).unwrap();
        let look: Value = serde_json::from_str(&look).unwrap();
        assert_eq!(look.as_array().map(Vec::len), Some(3));
    }
    // The command exits when its reader closes the pipe.
    drop(looks);
    assert!(until_some("the watch ends", || watch.try_wait().unwrap()).success());
}

#[test]
fn top_without_terminal_prints_a_line_per_node_and_refresh() {
    let mut cluster = steady();
    let (_, others) = followers(&cluster);
    cluster.kill(others[0]);
    let lines = cluster.stampede(&["top", "--every", "100ms", "--looks", "2"]);
    let lines = String::from_utf8(lines.stdout).unwrap();
    assert_eq!(lines.lines().count(), 6, "{lines}");
    assert_eq!(lines.matches(" role=leader ").count(), 2, "{lines}");
    assert_eq!(lines.matches(" role=unreachable ").count(), 2, "{lines}");
    let json = cluster.stampede(&["top", "--every", "100ms", "--looks", "1", "-o", "json"]);
    let look: Value = serde_json::from_slice(&json.stdout).unwrap();
    let leader = look.as_array().unwrap().iter().find(|node| node["role"] == "leader").unwrap();
    assert!(leader["disk_free_bytes"].as_u64() > Some(0) && leader["applied"].is_u64(), "{look}");
    assert!(
        leader["commands_per_second"].is_number()
            && leader["cluster_orders_per_second"].is_number(),
        "{look}"
    );
}

/// Returns a bundle's files, by their paths without the top-level folder.
fn unpacked(path: &std::path::Path) -> BTreeMap<String, String> {
    let file = flate2::read::GzDecoder::new(std::fs::File::open(path).unwrap());
    let mut files = BTreeMap::new();
    for entry in tar::Archive::new(file).entries().unwrap() {
        let mut entry = entry.unwrap();
        let name = entry.path().unwrap().to_str().unwrap().split_once('/').unwrap().1.to_owned();
        let mut text = String::new();
        entry.read_to_string(&mut text).unwrap();
        files.insert(name, text);
    }
    files
}

fn bundle(
    cluster: &Cluster,
    folder: &std::path::Path,
    more: &[&str],
) -> (Value, BTreeMap<String, String>) {
    let path = folder.join(format!("bundle-{}.tar.gz", more.len()));
    let mut args =
        vec!["debug", "bundle", "--metrics-apart", "100ms", "--file", path.to_str().unwrap()];
    args.extend(more);
    let printed = cluster.json(None, &args);
    (printed, unpacked(&path))
}

#[test]
fn bundle_covers_reachable_nodes_and_is_redacted() {
    let mut cluster = steady();
    let placed = cluster.ok("order place --series CPN --account buyer-of-the-test");
    let order = placed["order_id"].as_str().unwrap().to_owned();
    cluster.ok(&format!("order pay {order} --gateway midtrans --payment-id payment-of-the-test"));
    let (_, others) = followers(&cluster);
    let gone = others[0];
    cluster.kill(gone);
    let folder = tempfile::tempdir().unwrap();
    let (printed, files) = bundle(&cluster, folder.path(), &[]);
    assert_eq!(
        (printed["nodes"].as_array().map(Vec::len), &printed["silent"]),
        (Some(2), &1.into())
    );

    let answering = cluster.others(gone);
    for node in &answering {
        let file = |name: &str| {
            files.get(&format!("node-{node}/{name}")).unwrap_or_else(|| panic!("{name} of {node}"))
        };
        let status: Value = serde_json::from_str(file("status.json")).unwrap();
        assert_eq!(
            (&status["node_id"], &status["readiness"]["started"]),
            (&(*node).into(), &"ok".into())
        );
        assert_eq!(status["members"].as_array().map(Vec::len), Some(3));
        assert!(status["raft"]["applied"]["index"].as_u64() > Some(0), "{status}");
        for (name, part) in [
            ("metrics-1.txt", "stampede_raft_term"),
            ("config.toml", "data_dir = \"<node.data_dir>\""),
            ("log.txt", "\"event\":\"node_ready\""),
            ("rocksdb/log.LOG", "Host name (Env):  <machine>"),
            ("rocksdb/log.LOG", "RocksDB version"),
            ("rocksdb/ledger.LOG", "RocksDB version"),
            ("rocksdb/log.stats.txt", "Compaction Stats"),
            ("data-dir.txt", " ledger/CURRENT\n"),
            ("process/limits.txt", "Max open files"),
            ("process/status.txt", "VmRSS"),
            ("build.json", "\"version\""),
        ] {
            assert!(file(name).contains(part), "no {part:?} in {name}: {}", file(name));
        }
        assert!(file("metrics-2.txt").ends_with("# EOF\n"));
        assert!(file("digests.txt").lines().count() > 1);
    }
    let manifest: Value = serde_json::from_str(&files["MANIFEST.json"]).unwrap();
    assert_eq!(
        (&manifest["redacted"], manifest["silent"].as_array().map(Vec::len)),
        (&true.into(), Some(1))
    );
    let listed: Vec<&String> = manifest["files"].as_object().unwrap().keys().collect();
    assert!(
        files.keys().filter(|name| *name != "MANIFEST.json").eq(listed),
        "each file has its checksum"
    );

    let secrets =
        [&"07".repeat(32), XENDIT_TOKEN, &order, "buyer-of-the-test", "payment-of-the-test"];
    let places = [
        cluster.data_dir(1).display().to_string(),
        "127.0.0.1".to_owned(),
        cluster.admin_address(gone),
    ];
    for (name, text) in &files {
        for secret in secrets {
            assert!(!text.contains(secret), "{secret} is in {name}");
        }
        for place in &places {
            assert!(!text.contains(place), "{place} is in {name}");
        }
    }
    // With --unredacted, addresses are included but secrets still are not.
    let (_, whole) = bundle(&cluster, folder.path(), &["--unredacted"]);
    let config = &whole[&format!("node-{}/config.toml", answering[0])];
    assert!(config.contains(&cluster.client_address(answering[0])), "{config}");
    assert!(whole.values().all(|text| secrets.iter().all(|secret| !text.contains(*secret))));
}

#[test]
fn bundle_never_overwrites_and_needs_a_reachable_node() {
    let cluster = steady();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("there.tar.gz");
    std::fs::write(&path, "mine").unwrap();
    let path = path.to_str().unwrap();
    let refused = cluster.stampede(&["debug", "bundle", "--metrics-apart", "0s", "--file", path]);
    assert_refused(&refused, 1, "--file");
    assert_eq!(std::fs::read_to_string(path).unwrap(), "mine");
    let nobody = crate::harness::free_port();
    let silent = cluster.stampede(&["debug", "bundle", "--admin", &format!("127.0.0.1:{nobody}")]);
    assert_eq!(silent.status.code(), Some(3), "{}", stderr_of(&silent));
}

/// Polls much more often than a drill does for invariant V16, so that it catches a rare race.
#[test]
fn status_indexes_are_ordered_under_load() {
    const LOOKS: usize = 3_000;
    let cluster = steady();
    let leader = cluster.until_leader();
    under_load(&cluster.client_address(leader), || {
        block_on(async {
            let mut admin =
                AdminServiceClient::connect(format!("http://{}", cluster.admin_address(leader)))
                    .await
                    .unwrap();
            for _ in 0..LOOKS {
                let status =
                    admin.get_status(GetStatusRequest::default()).await.unwrap().into_inner();
                let indexes = [status.applied_index, status.committed_index, status.last_log_index];
                assert!(indexes.is_sorted(), "applied, committed, last: {indexes:?}");
            }
        });
    });
}
