//! Tests of snapshot transfers that are interrupted, have a corrupt sender or an older receiver.

use std::fs;

use serde_json::Value;

use super::divergence::backdate_order;
use crate::harness::{Cluster, until};
use crate::rejoin::place_orders;
use crate::support::steps::{SHORT_LOG, Steps as _, one_node_with};

/// Starts a cluster of one, so that the sender is known.
fn alone(settings: &[&str]) -> Cluster {
    one_node_with(&[&SHORT_LOG, settings].concat())
}

pub(super) fn write_and_purge(cluster: &Cluster, node: u64, orders: u64) {
    place_orders(cluster.client_address(node), orders);
    until("the log is purged", || {
        cluster.metric(node, "stampede_raft_purged_index") > Some(orders - 100)
    });
}

fn join(cluster: &mut Cluster) -> u64 {
    let token = cluster.token();
    let node = cluster.add();
    cluster.start_joining(node, &token);
    node
}

/// The bytes that the node asked for in each attempt.
fn requested_bytes(cluster: &Cluster, node: u64) -> Vec<u64> {
    cluster
        .log(node)
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok()?["missing_bytes"].as_u64())
        .collect()
}

#[test]
fn throttled_transfer_resumes_after_the_receiver_is_killed() {
    let mut cluster = alone(&["raft.snapshot_max_rate=64KiB"]);
    write_and_purge(&cluster, 1, 900);
    let node = join(&mut cluster);
    let cache = cluster.data_dir(node).join("snapshots/incoming-tables");
    until("a table has arrived", || fs::read_dir(&cache).is_ok_and(|tables| tables.count() > 0));
    cluster.kill(node);
    cluster.start(node);
    until("both hold the same", || cluster.same_digest());
    let attempts = requested_bytes(&cluster, node);
    assert!(matches!(attempts[..], [first, .., last] if last < first), "{attempts:?}");
    assert!(cluster.log(1).matches("snapshot_sending").count() <= 2, "retries are not logged");
}

#[test]
fn sender_of_a_wrong_record_exits_and_the_receiver_carries_on() {
    let mut cluster = alone(&[]);
    let placed = cluster.json(None, &["order", "place", "--series", "CPN"]);
    write_and_purge(&cluster, 1, 150);
    cluster.kill(1);
    backdate_order(placed["order_id"].as_str().unwrap(), &cluster, 1);
    cluster.start_and_wait(1);
    write_and_purge(&cluster, 1, 300);
    let node = join(&mut cluster);
    assert_eq!(cluster.wait(1).code(), Some(21));
    cluster.assert_logged(1, "the records hash to");
    assert!(
        cluster.is_running(node) && !requested_bytes(&cluster, node).is_empty(),
        "{}",
        cluster.log(node)
    );
    assert_eq!(cluster.metric(node, "stampede_raft_applied_index").unwrap_or(0), 0);
}
