//! The `cluster` fixture, and how a release writes it.
//!
//! ```text
//! data-1/ data-2/ data-3/   data directories: a snapshot, and a log of every kind of entry after it
//! audit.jsonl               the cluster's audit export
//! answers.json              what the release answered about these files
//! certs/ *.key              certificates and API keys of the test cluster, and its serial keys
//! contexts.toml             a context with an API key, in which `FOLDER` stands for this folder
//! backups/                  a backup target: two backups, and the archive of the writes after each
//! ```
//!
//! The fixture of release 0.1.0 has only the first three.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stampede_domain::FeatureLevel;
use stampede_proto::admin::TriggerSnapshotRequest;
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use tempfile::TempDir;

use super::gate;
use crate::harness::{Cluster, until};
use crate::support::archive;
use crate::workload::{self, Client, EVENTS_PER_ROUND, level_one, secure};

/// The stamp codes in the fixtures depend on this key.
pub(crate) const SERIAL_KEY_BYTE: &str = "07";
pub(crate) const BACKUPS: &str = "backups";
/// Stands for the cluster's folder in the stored context.
const FOLDER: &str = "FOLDER";

/// The members' stored addresses are on a loopback address that no other test uses, because a
/// restored node still probes them.
const STORED_HOST: &str = "127.44.0.1";

/// Keys whose values depend on the date, the current leader or the guard's own calls.
const CHANGING_KEYS: [&str; 4] = ["cursor", "last_used_at_ms", "refunded_today_idr", "term"];
/// Keys whose values may be reworded.
const MESSAGE_KEYS: [&str; 4] = ["explanation", "problem", "steps", "verified"];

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
    /// Output of `order get` for the one order that awaits payment. It expires once the fixture is
    /// a day old.
    pub(crate) unpaid_order: Value,
    /// Output of `audit verify`.
    pub(crate) audit: Value,
    /// Output of `backup list`.
    #[serde(default)]
    pub(crate) backups: Vec<Value>,
    /// Output of `backup verify`, by the id of the backup.
    #[serde(default)]
    pub(crate) verified_backups: BTreeMap<String, Value>,
    /// The feature level, from release 0.3.0 on.
    level: Option<u32>,
}

impl Fixture {
    /// Whether the release had feature level 1, TLS and backups.
    pub(crate) fn has_level_one(&self) -> bool {
        !self.answers.backups.is_empty()
    }

    pub(crate) fn level(&self) -> FeatureLevel {
        FeatureLevel(self.answers.level.unwrap_or(self.has_level_one().into()))
    }

    /// Returns a new cluster that has the fixture's keys, certificates and context, and no data.
    pub(crate) fn configure(&self, nodes: usize) -> Client {
        let mut cluster = Cluster::new(nodes);
        cluster.write_key(SERIAL_KEY_BYTE);
        if self.has_level_one() {
            for name in secure::FILES {
                std::os::unix::fs::symlink(self.folder.path().join(name), cluster.path(name))
                    .unwrap();
            }
            let contexts = fs::read_to_string(self.folder.path().join(secure::CONTEXTS)).unwrap();
            fs::write(
                cluster.path(secure::CONTEXTS),
                contexts.replace(FOLDER, &folder_of(&cluster)),
            )
            .unwrap();
            secure::configure(&mut cluster);
        }
        Client::new(cluster)
    }
}

fn folder_of(cluster: &Cluster) -> String {
    cluster.path("").to_str().unwrap().trim_end_matches('/').to_owned()
}

/// The fixture of every release.
pub(crate) fn all() -> Vec<Fixture> {
    let read = |folder: TempDir| {
        let answers =
            serde_json::from_slice(&fs::read(folder.path().join("answers.json")).unwrap()).unwrap();
        Fixture { folder, answers }
    };
    archive::unpack_all("cluster", write).into_iter().map(read).collect()
}

fn write(folder: &Path) {
    let target = folder.join(BACKUPS).display().to_string();
    let member =
        |id| format!("{{id={id},client='{STORED_HOST}:2770{id}',peer='{STORED_HOST}:2771{id}'}}");
    let members = format!("cluster.members=[{}]", [1, 2, 3].map(member).join(","));
    let mut start = |client: &mut Client, node| {
        let peer = format!("listen.peer={STORED_HOST}:2771{node}");
        let target = format!("backup.target={target}");
        let settings = [
            &members,
            &peer,
            &target,
            "backup.archive_interval=1s",
            "raft.entries_kept_after_snapshot=0",
        ];
        client.cluster.start_with(node, &settings);
    };
    let (mut client, mut retries) = secure::restore(&mut start, &[&members]);
    until("the leader has taken a backup", || {
        client.cluster.stampede(&["backup", "verify", &target]).status.success()
    });
    for round in [2, 3] {
        if round == 3 {
            client.run("member add");
            snapshot_and_purge(&client.cluster);
            client.run(&format!("backup create {target}"));
        }
        retries.extend(workload::trade(&mut client, round));
        retries.extend(level_one::trade(&mut client, round));
        secure::manage_access(&mut client, round);
    }
    workload::change_members(&mut client);
    client.run("leader transfer");

    let answers = collect_answers(&mut client, retries, folder);
    fs::write(folder.join("answers.json"), serde_json::to_string_pretty(&answers).unwrap())
        .unwrap();

    let mut cluster = client.cluster;
    until("the nodes have applied everything", || {
        let statuses = cluster.statuses();
        statuses.len() == 3
            && statuses.iter().all(|status| status["applied"] == answers.audit["last_index"])
    });
    // Two nodes crash and one stops cleanly, so that both ways to leave a directory are covered.
    cluster.kill(2);
    cluster.kill(3);
    cluster.send_sigterm(1);
    cluster.wait(1);
    for node in 1..=3 {
        remove_transient_files(&cluster.data_dir(node));
        fs::rename(cluster.data_dir(node), folder.join(format!("data-{node}"))).unwrap();
    }
    for name in secure::FILES {
        fs::rename(cluster.path(name), folder.join(name)).unwrap();
    }
    let contexts = fs::read_to_string(cluster.path(secure::CONTEXTS)).unwrap();
    fs::write(folder.join(secure::CONTEXTS), contexts.replace(&folder_of(&cluster), FOLDER))
        .unwrap();
}

fn snapshot_and_purge(cluster: &Cluster) {
    until("the nodes agree", || cluster.same_digest());
    for node in cluster.nodes() {
        secure::call(cluster, &cluster.admin_address(node), async |channel| {
            AdminServiceClient::new(channel).trigger_snapshot(TriggerSnapshotRequest {}).await
        });
        until("the log is purged", || cluster.metric(node, "stampede_raft_purged_index") > Some(0));
    }
}

fn collect_answers(client: &mut Client, retries: Vec<String>, folder: &Path) -> Answers {
    let series = client.run("series list").as_array().unwrap().clone();
    client.run(&client.open_series("ZZZ", 0, "--capacity 10"));
    let unpaid = client.run("order place --series ZZZ --account late-buyer");
    let unpaid_order = client.run(&format!("order get {}", unpaid["order_id"].as_str().unwrap()));

    let mut lines =
        [workload::reads(client, "buyer"), workload::reads(client, level_one::ACCOUNT)].concat();
    lines.push("key list".to_owned());
    lines
        .push(format!("events --limit {}", 3 * EVENTS_PER_ROUND + 2 * level_one::EVENTS_PER_ROUND));
    lines.extend(retries);
    let by_command =
        lines.into_iter().map(|line| (line.clone(), lasting(client.run(&line)))).collect();
    let members = client.run("member list").as_array().unwrap().clone();
    let members = members
        .iter()
        .map(|row| json!({"node": row["node"], "peer": row["peer"], "client": row["client"]}))
        .collect();

    let export = folder.join("audit.jsonl");
    let target = folder.join(BACKUPS).display().to_string();
    client.run(&format!("audit export {}", export.display()));
    let audit = lasting(client.run(&format!("audit verify {}", export.display())));

    // The first verification of a backup marks it, which changes what both commands print.
    client.run(&format!("backup verify {target}"));
    let mut list = || client.run(&format!("backup list {target}")).as_array().unwrap().clone();
    until("the archive is complete", || {
        list().iter().all(|backup| backup["archived_through"] == audit["last_index"])
    });
    let backups = list();
    let ids = backups.iter().map(|backup| backup["id"].as_str().unwrap().to_owned());
    let verified_backups =
        ids.map(|id| (id.clone(), client.run(&format!("backup verify {target} {id}")))).collect();
    let level = Some(gate::level(client).0);
    Answers { members, by_command, series, unpaid_order, audit, backups, verified_backups, level }
}

/// Leaves out the values that a later run may print differently.
pub(super) fn lasting(mut answer: Value) -> Value {
    remove_keys(&mut answer, &CHANGING_KEYS);
    remove_keys(&mut answer, &MESSAGE_KEYS);
    answer
}

/// Removes these keys at every depth.
pub(super) fn remove_keys(value: &mut Value, keys: &[&str]) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| remove_keys(item, keys)),
        Value::Object(members) => {
            members.retain(|key, _| !keys.contains(&key.as_str()));
            members.values_mut().for_each(|member| remove_keys(member, keys));
        }
        _ => {}
    }
}

/// RocksDB's `LOG` files describe the machine, and no node reads them. A socket cannot be archived.
pub(super) fn remove_transient_files(folder: &Path) {
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        if entry.path().is_dir() {
            remove_transient_files(&entry.path());
        } else if entry.file_name().to_string_lossy().starts_with("LOG")
            || entry.file_name() == "admin.sock"
        {
            fs::remove_file(entry.path()).unwrap();
        }
    }
}
