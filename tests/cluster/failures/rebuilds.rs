//! Tests of nodes that discard a corrupt or diverged ledger, and get a new one from the leader.

use std::fs;
use std::sync::Arc;

use stampede_storage::offline::SelfRepair;
use stampede_storage::proto::RepairCause;
use stampede_storage::{DataDir, RepairPolicy};

use super::catch_up::write_and_purge;
use super::damage::{assert_refuses, by_role, copy, sell, snapshot_disk, until_repaired};
use super::divergence::backdate_order;
use crate::harness::{Cluster, until};
use crate::support::steps::{SHORT_LOG, Steps as _};

fn corrupt_ledger(cluster: &mut Cluster, node: u64) {
    cluster.kill(node);
    fs::write(cluster.data_dir(node).join("ledger/CURRENT"), "damaged").unwrap();
}

/// Records a rebuild in the directory of a stopped node.
fn record_corruption(cluster: &Cluster, node: u64) {
    let data = Arc::new(DataDir::open(&cluster.data_dir(node), node).unwrap());
    let policy = RepairPolicy {
        automatic: true,
        max_per_day: 1,
        distrust_restarts: false,
        has_target: false,
    };
    let repair = SelfRepair::new(data, policy).unwrap();
    repair.begin(RepairCause::Corruption, "a read failed".to_owned()).unwrap().unwrap();
}

fn has_damaged_ledger(cluster: &Cluster, node: u64, dir: &str) -> bool {
    fs::read(cluster.data_dir(node).join(dir).join("ledger/CURRENT"))
        .is_ok_and(|bytes| bytes == b"damaged")
}

#[test]
fn corrupt_node_is_rebuilt_until_its_disk_has_failed_too_often() {
    let mut cluster = Cluster::running_with(&["repair.max_per_day=2"]);
    let [_, node, _] = by_role(&cluster);
    let (order, _) = sell(&cluster);
    for count in 1..=2 {
        corrupt_ledger(&mut cluster, node);
        cluster.start(node);
        until_repaired(&cluster, node, &["corruption"; 2][..count]);
        assert!(has_damaged_ledger(&cluster, node, &format!("repairs/{count}")));
    }
    assert!(!has_damaged_ledger(&cluster, node, "repairs/1"), "only the latest stores are kept");
    assert_eq!(cluster.json(Some(node), &["order", "get", &order])["state"], "issued");

    corrupt_ledger(&mut cluster, node);
    assert_refuses(&mut cluster, node, 21, "repair.max_per_day");
    assert!(has_damaged_ledger(&cluster, node, "."), "nothing is changed");
}

#[test]
fn corrupt_node_keeps_its_files_while_there_is_no_majority_without_it() {
    let mut cluster = Cluster::running();
    let [_, node, other] = by_role(&cluster);
    cluster.kill(other);
    let (order, _) = sell(&cluster);
    corrupt_ledger(&mut cluster, node);
    cluster.start(node);
    until("it waits", || cluster.log(node).contains("repair_waiting"));
    // It resumes waiting after a restart.
    cluster.kill(node);
    cluster.start(node);
    until("it waits again", || cluster.log(node).matches("repair_waiting").count() == 2);
    assert!(!cluster.run("order place --series CPN --timeout 2s").status.success());
    assert!(has_damaged_ledger(&cluster, node, "."));
    cluster.start(other);
    until_repaired(&cluster, node, &["corruption"]);
    assert_eq!(cluster.json(Some(node), &["order", "get", &order])["state"], "issued");
}

#[test]
fn rebuild_that_was_interrupted_while_it_moved_the_stores_is_finished() {
    let mut cluster = Cluster::running();
    let [_, node, other] = by_role(&cluster);
    cluster.kill(other);
    corrupt_ledger(&mut cluster, node);
    record_corruption(&cluster, node);
    let dir = cluster.data_dir(node);
    fs::create_dir_all(dir.join("repairs/1")).unwrap();
    fs::rename(dir.join("log"), dir.join("repairs/1/log")).unwrap();
    [other, node].into_iter().for_each(|node| cluster.start(node));
    until_repaired(&cluster, node, &["corruption"]);
    assert!(
        has_damaged_ledger(&cluster, node, "repairs/1")
            && dir.join("repairs/1/log/CURRENT").exists()
    );
}

#[test]
fn damage_that_only_a_running_node_finds_is_rebuilt() {
    let mut cluster = Cluster::running();
    let [_, node, _] = by_role(&cluster);
    cluster.kill(node);
    record_corruption(&cluster, node);
    cluster.start(node);
    until_repaired(&cluster, node, &["corruption"]);
}

#[test]
fn diverged_node_is_rebuilt_from_a_snapshot() {
    let mut cluster = Cluster::running_with(&SHORT_LOG);
    let [leader, node, _] = by_role(&cluster);
    let placed = cluster.json(None, &["order", "place", "--series", "CPN", "--account", "buyer"]);
    let order = placed["order_id"].as_str().unwrap();
    until("all hold the order", || cluster.same_digest());
    cluster.stop(node);
    backdate_order(order, &cluster, node);
    cluster.start_and_wait(node);
    write_and_purge(&cluster, leader, 150);
    cluster.json(Some(leader), &["order", "pay", order, "--gateway", "manual"]);
    until_repaired(&cluster, node, &["divergence"]);
    until("all hold the same", || cluster.same_digest());
    cluster.assert_logged(node, "snapshot_receiving");
    let repaired = cluster.json(Some(node), &["order", "get", order]);
    let original = cluster.json(Some(leader), &["order", "get", order]);
    assert_eq!(repaired["placed_at_ms"].as_u64().unwrap(), original["placed_at_ms"]);
}

#[test]
fn corrupt_copy_of_a_running_node_is_refused() {
    let mut cluster = Cluster::running();
    let [_, node, _] = by_role(&cluster);
    let snapshot = snapshot_disk(&cluster, node);
    let other = cluster.add();
    fs::write(snapshot.join("ledger/CURRENT"), "damaged").unwrap();
    copy(&snapshot, &cluster.data_dir(other));
    assert_refuses(&mut cluster, other, 22, &format!("node {node} is a member at"));
    assert!(has_damaged_ledger(&cluster, other, "."));
}
