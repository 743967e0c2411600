//! Tests of a follower whose last log write is damaged, and of its return after a repair.

use std::fs;
use std::path::{Path, PathBuf};

use crate::harness::{Cluster, until};

fn newest_wal(database: &Path) -> PathBuf {
    let files = fs::read_dir(database).unwrap().map(|entry| entry.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|kind| kind == "log")).max().unwrap()
}

/// Starts the node, which must exit and name the command, and then runs that command.
fn start_and_repair(cluster: &mut Cluster, node: u64) {
    cluster.start(node);
    assert_eq!(cluster.wait(node).code(), Some(21), "{}", cluster.log(node));
    let dir = cluster.data_dir(node).display().to_string();
    assert!(cluster.log(node).contains(&format!("stampede repair log --data-dir {dir}")), "{}", cluster.log(node));
    assert_eq!(cluster.json(None, &["repair", "log", "--data-dir", &dir, "--confirm", "test"])["outcome"], "cut");
}

#[test]
fn repaired_follower_rejoins_unless_it_had_acknowledged_the_cut_write() {
    // Only the leader that received the acknowledgement can miss it, so prevent spurious elections.
    let mut cluster = Cluster::running_with(&["raft.election_timeout_min=3s", "raft.election_timeout_max=4s"]);
    let leader = cluster.until_leader();
    let node = cluster.nodes().into_iter().find(|node| *node != leader).unwrap();
    let log = cluster.data_dir(node).join("log");
    let sells = |cluster: &Cluster| cluster.stampede(&["order", "place", "--series", "CPN"]).status.success();

    // A power cut during a write: its first page is lost, and its second is not.
    cluster.kill(node);
    let wal = newest_wal(&log);
    let mut bytes = fs::read(&wal).unwrap();
    bytes.resize((bytes.len() + 100).next_multiple_of(4096), 0);
    bytes.extend([0x5a; 100]);
    fs::write(wal, bytes).unwrap();
    until("an order is placed", || sells(&cluster));
    start_and_repair(&mut cluster, node);
    cluster.start(node);
    until("all hold the same", || cluster.same_digest());

    // A disk that damages what the node has acknowledged, and what its ledger has not yet flushed.
    let other = cluster.nodes().into_iter().find(|other| ![node, leader].contains(other)).unwrap();
    let wal = newest_wal(&log);
    let intact = fs::read(&wal).unwrap().len();
    cluster.kill(other);
    until("an order is placed", || sells(&cluster));
    cluster.start(other);
    until("all hold the same", || cluster.same_digest());
    cluster.kill(node);
    let mut bytes = fs::read(&wal).unwrap();
    bytes[intact..].fill(0x5a);
    fs::write(wal, bytes).unwrap();
    start_and_repair(&mut cluster, node);
    cluster.start(node);
    assert_eq!(cluster.wait(node).code(), Some(22), "{}", cluster.log(node));
    assert!(cluster.log(node).contains("this node acknowledged the log up to"), "{}", cluster.log(node));
    until("an order is placed", || sells(&cluster));
}
