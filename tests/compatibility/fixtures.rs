//! The `cluster` fixture, and how a release writes it.
//!
//! ```text
//! data-1/ data-2/ data-3/   data directories: a snapshot, and a log of every kind of entry after it
//! audit.jsonl               the cluster's audit export
//! answers.json              what the release answered about both
//! ```

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stampede::proto::admin::TriggerSnapshotRequest;
use stampede::proto::admin::admin_service_client::AdminServiceClient;
use tempfile::TempDir;

use crate::harness::{Cluster, until};
use crate::support::archive;
use crate::workload::{self, Client, EVENTS_PER_ROUND};

/// The stamp codes in the fixtures depend on this key.
pub(crate) const SERIAL_KEY_BYTE: &str = "07";

/// The members' stored addresses are on a loopback address that no other test uses, because a restored node still probes them.
const STORED_HOST: &str = "127.44.0.1";

pub(crate) struct Fixture {
    pub(crate) folder: TempDir,
    pub(crate) answers: Answers,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Answers {
    /// Output of `member list`, for the addresses that the data directories hold.
    pub(crate) members: Vec<Value>,
    /// Output by command line, of reads and retries. None of it depends on the date.
    pub(crate) by_command: BTreeMap<String, Value>,
    /// Output of `series list`, without the series of the unpaid order.
    pub(crate) series: Vec<Value>,
    /// Output of `order get` for the one order that awaits payment. It expires once the fixture is a day old.
    pub(crate) unpaid_order: Value,
    /// Output of `audit verify`.
    pub(crate) audit: Value,
}

/// The fixture of every release.
pub(crate) fn all() -> Vec<Fixture> {
    let read = |folder: TempDir| {
        let answers = serde_json::from_slice(&fs::read(folder.path().join("answers.json")).unwrap()).unwrap();
        Fixture { folder, answers }
    };
    archive::unpack_all("cluster", write).into_iter().map(read).collect()
}

fn write(folder: &Path) {
    let mut client = workload::initialise(start_nodes());
    let mut retries = workload::trade(&mut client, 1);
    client.run("member add");
    snapshot_and_purge(&client.cluster);
    retries.extend(workload::trade(&mut client, 2));
    workload::change_members(&mut client);
    client.run("leader transfer");

    let answers = collect_answers(&mut client, retries, &folder.join("audit.jsonl"));
    fs::write(folder.join("answers.json"), serde_json::to_string_pretty(&answers).unwrap()).unwrap();

    let mut cluster = client.cluster;
    until("the nodes have applied everything", || {
        let statuses = cluster.statuses();
        statuses.len() == 3 && statuses.iter().all(|status| status["applied"] == answers.audit["last_index"])
    });
    // Two nodes crash and one stops cleanly, so that both ways to leave a directory are covered.
    cluster.kill(2);
    cluster.kill(3);
    cluster.send_sigterm(1);
    cluster.wait(1);
    for node in 1..=3 {
        remove_info_logs(&cluster.data_dir(node));
        fs::rename(cluster.data_dir(node), folder.join(format!("data-{node}"))).unwrap();
    }
}

fn start_nodes() -> Cluster {
    let mut cluster = Cluster::with_settings(3, &["raft.entries_kept_after_snapshot=0"]);
    cluster.write_key(SERIAL_KEY_BYTE);
    let member = |id| format!("{{ id = {id}, client = \"{STORED_HOST}:2770{id}\", peer = \"{STORED_HOST}:2771{id}\" }}");
    let members = format!("cluster.members=[{}]", [1, 2, 3].map(member).join(", "));
    for node in cluster.nodes() {
        cluster.start_with(node, &[&members, &format!("listen.peer={STORED_HOST}:2771{node}")]);
    }
    cluster
}

fn snapshot_and_purge(cluster: &Cluster) {
    until("the nodes agree", || cluster.same_digest());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    for node in cluster.nodes() {
        runtime.block_on(async {
            let mut admin = AdminServiceClient::connect(format!("http://{}", cluster.admin_address(node))).await.unwrap();
            admin.trigger_snapshot(TriggerSnapshotRequest {}).await.unwrap();
        });
        until("the log is purged", || cluster.metric(node, "stampede_raft_purged_index") > Some(0));
    }
}

fn collect_answers(client: &mut Client, retries: Vec<String>, export: &Path) -> Answers {
    let series = client.run("series list").as_array().unwrap().clone();
    client.run("series open ZZZ --capacity 10");
    let unpaid = client.run("order place --series ZZZ --account late-buyer");
    let unpaid_order = client.run(&format!("order get {}", unpaid["order_id"].as_str().unwrap()));

    let mut lines = workload::reads(client);
    lines.push(format!("events --limit {}", 2 * EVENTS_PER_ROUND));
    lines.extend(retries);
    // `term` is the current leader's, and `verified` is a message.
    let by_command = lines.into_iter().map(|line| (line.clone(), without("term", client.run(&line)))).collect();
    let members = client.run("member list").as_array().unwrap().clone();
    let members =
        members.iter().map(|row| json!({"node": row["node"], "peer": row["peer"], "client": row["client"]})).collect();

    client.run(&format!("audit export {}", export.display()));
    let audit = without("verified", client.run(&format!("audit verify {}", export.display())));
    Answers { members, by_command, series, unpaid_order, audit }
}

fn without(key: &str, mut answer: Value) -> Value {
    if let Some(members) = answer.as_object_mut() {
        members.remove(key);
    }
    answer
}

/// RocksDB's `LOG` files describe the machine, and no node reads them.
fn remove_info_logs(folder: &Path) {
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        if entry.path().is_dir() {
            remove_info_logs(&entry.path());
        } else if entry.file_name().to_string_lossy().starts_with("LOG") {
            fs::remove_file(entry.path()).unwrap();
        }
    }
}
