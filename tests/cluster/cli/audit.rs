//! Audit export and verification across log purges, leader changes and replicas.

use std::fs;

use serde_json::Value;

use crate::harness::{Cluster, until};
use crate::rejoin::place_orders;
use crate::support::output::{assert_ok, assert_refused, stderr_of};
use crate::support::steps::{SHORT_LOG, Steps as _};

const PURGED: &str = "stampede_raft_purged_index";

fn head(cluster: &Cluster, node: u64) -> Value {
    let output = cluster.stampede_at(node, &["audit", "head", "-o", "json"]);
    serde_json::from_slice::<Value>(&output.stdout).unwrap()["audit_head"].clone()
}

#[test]
fn export_resumes_at_another_node_and_verifies_offline() {
    let mut cluster = Cluster::running_with(&SHORT_LOG);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("audit.jsonl");
    let file = file.to_str().unwrap();
    let leader = cluster.until_leader();
    let lagging = cluster.others(leader)[0];
    cluster.kill(lagging);
    place_orders(cluster.client_address(leader), 300);
    until("the log is purged", || {
        cluster.metric(leader, PURGED).is_some_and(|purged| purged >= 100)
    });
    let first = cluster.stampede_at(leader, &["audit", "export", file, "-o", "json"]);
    let noted = assert_ok(&first)["audit_head"].as_str().unwrap().to_owned();

    // The lagging node catches up from a snapshot, and then the leader dies.
    cluster.start(lagging);
    until("all digests match", || cluster.same_digest());
    cluster.kill(leader);
    until("a new leader is elected", || cluster.leader().is_some());
    cluster.buy(2);
    let resumed = cluster.stampede_at(lagging, &["audit", "export", file, "-o", "json"]);
    assert_eq!(assert_ok(&resumed)["audit_head"], head(&cluster, lagging));

    let verify = ["audit", "verify", file, "--known-head", &noted];
    let verified = cluster.json(None, &verify);
    assert_eq!(
        (&verified["serials_issued"], &verified["received_idr"]),
        (&2.into(), &20_000.into())
    );
    assert_eq!(verified["audit_head"], head(&cluster, lagging));
    for node in cluster.others(leader) {
        assert_ok(&cluster.stampede_at(node, &["check", "invariants"]));
    }

    // A cluster whose log ends at or before the file's last record has a different history, even
    // though it sends no record that contradicts the file.
    let other = Cluster::running();
    let ahead = dir.path().join("ahead.jsonl");
    let applied: u64 = other.metric(1, "stampede_raft_applied_index").unwrap();
    let lines = fs::read_to_string(file).unwrap();
    for more in [1, 2] {
        let at = lines
            .lines()
            .position(|line| line.contains(&format!("\"index\":{},", applied + more)))
            .unwrap();
        fs::write(
            &ahead,
            lines.lines().take(at + 1).map(|line| format!("{line}\n")).collect::<String>(),
        )
        .unwrap();
        let foreign = other.stampede_at(1, &["audit", "export", ahead.to_str().unwrap()]);
        assert_eq!(foreign.status.code(), Some(12), "{}", stderr_of(&foreign));
    }

    // Forge one more stamp than was paid for in an otherwise intact file.
    let lines = fs::read_to_string(file).unwrap();
    fs::write(file, lines.replace("\"stamps\":2", "\"stamps\":3")).unwrap();
    let forged = cluster.stampede(&verify);
    assert_refused(&forged, 12, "was edited");

    let events = cluster.stampede_at(lagging, &["events", "--limit", "302"]);
    let events = String::from_utf8(events.stdout).unwrap();
    let last: Value = serde_json::from_str(events.lines().last().unwrap()).unwrap();
    assert_eq!(
        (events.lines().count(), &last["event"]),
        (302, &"order_placed".into()),
        "a series, 300 orders, one more"
    );
}

#[test]
fn state_folder_resumes_across_commands_and_refuses_another_cluster() {
    let cluster = Cluster::running();
    let dir = tempfile::tempdir().unwrap();
    let paths = ["", "state", "audit.jsonl", "missing"]
        .map(|name| dir.path().join(name).display().to_string());
    let [root, state, file, missing] = paths.each_ref().map(String::as_str);
    let check = ["check", "invariants", "--state-dir", state];
    let verify = ["audit", "verify", file, "--state-dir", state];
    let first = cluster.json(None, &check);
    assert_eq!(first["resumed_after"], Value::Null);
    place_orders(cluster.client_address(cluster.until_leader()), 20);
    cluster.json(None, &["audit", "export", file]);
    let mut resumed = cluster.json(None, &verify);
    assert_eq!(resumed["resumed_after"].take(), first["history_through"]);
    assert_eq!(resumed, cluster.json(None, &["audit", "verify", file, "--work-dir", root]));
    assert_eq!(dir.path().read_dir().unwrap().count(), 2, "the temporary folder is removed");

    let code = |cluster: &Cluster, args: &[&str]| cluster.stampede(args).status.code().unwrap();
    assert_eq!(code(&cluster, &["check", "invariants", "--state-dir", root]), 5);
    assert_eq!(code(&cluster, &["check", "invariants", "--work-dir", missing]), 1);
    let other = Cluster::running();
    assert_eq!(code(&other, &check), 12, "a shorter history");
    place_orders(other.client_address(other.until_leader()), 40);
    assert_eq!(code(&other, &check), 12, "a longer history");
    assert_eq!(cluster.json(None, &check)["resumed_after"], resumed["last_index"]);

    // A run that fails only on --known-head leaves none of its entries behind.
    cluster.place(2);
    cluster.json(None, &["audit", "export", file]);
    assert_eq!(code(&cluster, &[&verify[..], &["--known-head", &"7".repeat(64)]].concat()), 12);
    assert_eq!(cluster.json(None, &verify)["resumed_after"], Value::Null);

    fs::write(
        file,
        fs::read_to_string(file).unwrap().replacen("\"quantity\":", "\"quantity\":1", 1),
    )
    .unwrap();
    assert_eq!(code(&cluster, &verify), 12, "a line before the verified head was edited");
}
