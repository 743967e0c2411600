//! Damage to the files of a stopped node, and what the tests of its repair observe.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::harness::{Cluster, until, until_some};
use crate::support::output::stderr_of;

pub(super) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &to.join(entry.file_name())),
            false => drop(fs::copy(entry.path(), to.join(entry.file_name())).unwrap()),
        }
    }
}

/// Copies the directory of a node, which is paused meanwhile, as a volume snapshot does.
pub(crate) fn snapshot_disk(cluster: &Cluster, node: u64) -> PathBuf {
    let snapshot = cluster.path(&format!("copy-of-{node}"));
    cluster.signal(node, "-STOP");
    copy(&cluster.data_dir(node), &snapshot);
    cluster.signal(node, "-CONT");
    snapshot
}

pub(crate) fn revert_disk(cluster: &Cluster, node: u64, snapshot: &Path) {
    cluster.wipe_disk(node);
    copy(snapshot, &cluster.data_dir(node));
}

/// Reverts the files, but keeps the identity of the log mark's file, as `cp` over a directory does.
pub(super) fn revert_in_place(cluster: &Cluster, node: u64, snapshot: &Path) {
    let mark = cluster.data_dir(node).join("MARK");
    let kept = cluster.path("kept-mark");
    fs::rename(&mark, &kept).unwrap();
    revert_disk(cluster, node, snapshot);
    fs::write(&kept, fs::read(&mark).unwrap()).unwrap();
    fs::rename(kept, mark).unwrap();
}

/// Replaces the log mark of a stopped node with a copy, which proves as little as after a reboot.
pub(crate) fn reboot(cluster: &Cluster, node: u64) {
    let mark = cluster.data_dir(node).join("MARK");
    let copied = mark.with_extension("copy");
    fs::copy(&mark, &copied).unwrap();
    fs::rename(copied, mark).unwrap();
}

pub(crate) fn open_ledger(cluster: &Cluster, node: u64) -> rocksdb::DB {
    let ledger = cluster.data_dir(node).join("ledger");
    let generation = fs::read_to_string(ledger.join("CURRENT")).unwrap();
    let mut options = rocksdb::Options::default();
    // Snappy, the default, is not compiled in.
    options.set_compression_type(rocksdb::DBCompressionType::None);
    rocksdb::DB::open(&options, ledger.join(generation.trim())).unwrap()
}

pub(super) fn newest_wal(cluster: &Cluster, node: u64) -> PathBuf {
    let files = fs::read_dir(cluster.data_dir(node).join("log"))
        .unwrap()
        .map(|entry| entry.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|kind| kind == "log")).max().unwrap()
}

pub(super) fn wal_bytes(cluster: &Cluster, node: u64) -> usize {
    fs::read(newest_wal(cluster, node)).unwrap().len()
}

pub(super) fn change_wal(cluster: &Cluster, node: u64, change: impl FnOnce(&mut Vec<u8>)) {
    let wal = newest_wal(cluster, node);
    let mut bytes = fs::read(&wal).unwrap();
    change(&mut bytes);
    fs::write(wal, bytes).unwrap();
}

/// A power cut during a write: its first page is lost, and its second is not.
pub(crate) fn tear(cluster: &Cluster, node: u64) {
    change_wal(cluster, node, |bytes| {
        bytes.resize((bytes.len() + 100).next_multiple_of(4096), 0);
        bytes.extend([0x5a; 100]);
    });
    reboot(cluster, node);
}

/// Returns the leader, and then the followers.
pub(crate) fn by_role(cluster: &Cluster) -> [u64; 3] {
    let leader = cluster.until_leader();
    [leader, leader % 3 + 1, (leader + 1) % 3 + 1]
}

/// Sells one stamp. Returns the order's id and its code.
pub(crate) fn sell(cluster: &Cluster) -> (String, Value) {
    cluster.until_leader();
    let order = cluster.buy(1);
    let code = code_of(cluster, &order);
    (order, code)
}

pub(crate) fn code_of(cluster: &Cluster, order: &str) -> Value {
    let code = cluster.json(None, &["order", "get", order, "--timeout", "60s"])["codes"][0].clone();
    assert!(code.is_string(), "order {order} has no stamp");
    code
}

/// The causes of the repairs that a node has finished, according to its log.
pub(super) fn repairs_of(cluster: &Cluster, node: u64) -> Vec<String> {
    let log = cluster.log(node);
    let events = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    events
        .filter(|it| it["event"] == "repair_finished")
        .map(|it| it["cause"].as_str().unwrap().to_owned())
        .collect()
}

pub(super) fn until_repaired(cluster: &Cluster, node: u64, causes: &[&str]) {
    until(&format!("node {node} is repaired"), || repairs_of(cluster, node).len() >= causes.len());
    assert_eq!(repairs_of(cluster, node), causes, "{}", cluster.log(node));
    until("the cluster is healthy", || cluster.stampede(&["health"]).status.success());
    assert_eq!(cluster.voters(), [1, 2, 3], "it has kept its id");
}

/// Waits until `status` fails with a message that has all of `phrases`, and returns it.
pub(super) fn until_status_says(cluster: &Cluster, phrases: &[&str]) -> String {
    until_some(&format!("`status` says {phrases:?}"), || {
        let output = cluster.stampede(&["status"]);
        let message = stderr_of(&output);
        let has_phrases = phrases.iter().all(|phrase| message.contains(phrase));
        (output.status.code() == Some(10) && has_phrases).then_some(message)
    })
}

pub(crate) fn assert_sells_nothing(cluster: &Cluster) {
    let placed = cluster.stampede(&["order", "place", "--series", "CPN", "--timeout", "3s"]);
    assert!(!placed.status.success(), "{placed:?}");
}

/// Starts the node, which must exit with `code` and say `phrase` once more.
pub(crate) fn assert_refuses(cluster: &mut Cluster, node: u64, code: i32, phrase: &str) {
    let before = cluster.log(node).matches(phrase).count();
    cluster.start(node);
    assert_eq!(cluster.wait(node).code(), Some(code), "{}", cluster.log(node));
    assert!(cluster.log(node).matches(phrase).count() > before, "{}", cluster.log(node));
}
