//! Tests of nodes that rejoin after a log purge or a disk wipe, and of `init` with absent or racing
//! members.

use std::time::Instant;

use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_test_support::block_on;
use stampede_test_support::sales::order_request;
use tonic::transport::Channel;

use crate::harness::{Cluster, WAIT_TIMEOUT, until, until_some};
use crate::support::output::{assert_ok, stderr_of};
use crate::support::steps::{SHORT_LOG, Steps as _};

/// The smallest value that the configuration allows.
const SNAPSHOT_AFTER: u64 = 100;
/// Enough for a snapshot and a purge behind it, and for entries after them: one call at a time is
/// one entry a call.
const ORDERS: u64 = 3 * SNAPSHOT_AFTER;

const TOLERANCE: &str = "stampede_raft_failure_tolerance";
const PURGED: &str = "stampede_raft_purged_index";

/// Orders one after the other at `address`.
pub(crate) fn place_orders(address: String, orders: u64) {
    block_on(async {
        let mut client = Client::connect(format!("http://{address}")).await.unwrap();
        for _ in 0..orders {
            place_order(&mut client).await;
        }
    });
}

/// Retries an order under the same id until it is acknowledged, because the leader may change.
pub(crate) async fn place_order(client: &mut Client<Channel>) {
    let order_id = uuid::Uuid::now_v7().to_string();
    let order = order_request(&order_id, "load", "CPN", 1);
    let begun = Instant::now();
    while let Err(status) = client.place_order(order.clone()).await {
        assert!(begun.elapsed() < WAIT_TIMEOUT, "no order is taken any more: {status}");
    }
}

fn logs(cluster: &Cluster) -> Vec<String> {
    cluster.nodes().into_iter().map(|node| cluster.log(node)).collect()
}

#[test]
fn follower_behind_purged_log_rejoins_by_snapshot() {
    let mut cluster = Cluster::running_with(&SHORT_LOG);
    let leader = cluster.until_leader();
    let follower = cluster.others(leader)[0];
    until("one may fail", || cluster.metric(leader, TOLERANCE) == Some(1));
    cluster.kill(follower);
    until("no other may fail", || cluster.metric(leader, TOLERANCE) == Some(0));
    place_orders(cluster.client_address(leader), ORDERS);
    until("the leader has purged its log past the follower's", || {
        cluster.metric(leader, PURGED).is_some_and(|purged| purged >= SNAPSHOT_AFTER)
    });

    cluster.start(follower);
    until("all hold the same", || cluster.same_digest());
    let sent = logs(&cluster).iter().any(|log| log.contains("sending a snapshot"));
    assert!(sent, "there is no other way back");
    // The peers count the follower as catching up until its next fitness report.
    until("the cluster is healthy", || cluster.stampede(&["status"]).status.success());

    // What it took over is its own from now on.
    cluster.kill(follower);
    cluster.start(follower);
    place_orders(cluster.client_address(leader), 1);
    until("all hold the same again", || cluster.same_digest());
}

/// Waits until the leader has built its last snapshot and purged its log up to it, and returns that
/// leader.
fn leader_behind_a_snapshot(cluster: &Cluster) -> u64 {
    until_some("the leader has purged its log behind its last snapshot", || {
        cluster.leader().filter(|leader| {
            let [applied, snapshot, purged] =
                ["stampede_raft_applied_index", "stampede_raft_snapshot_index", PURGED]
                    .map(|name| cluster.metric(*leader, name).unwrap_or(0));
            // A node may take its next snapshot early, but not before half of the limit.
            let is_next_far = applied < snapshot + SNAPSHOT_AFTER / 2;
            if !is_next_far {
                place_orders(cluster.client_address(*leader), 10);
            }
            purged >= SNAPSHOT_AFTER && purged == snapshot && is_next_far
        })
    })
}

#[test]
fn leader_replaces_a_snapshot_that_it_cannot_send() {
    let mut cluster =
        Cluster::running_with(&[&SHORT_LOG[..], &["repair.automatic=false"]].concat());
    let follower = cluster.until_leader() % 3 + 1;
    cluster.kill(follower);
    let others = [follower % 3 + 1, (follower + 1) % 3 + 1];
    place_orders(cluster.client_address(others[0]), ORDERS);
    leader_behind_a_snapshot(&cluster);
    // On a busy machine either of them may lead by the time that the follower is back.
    for node in others {
        for snapshot in std::fs::read_dir(cluster.data_dir(node).join("snapshots")).unwrap() {
            let snapshot = snapshot.unwrap();
            let name = snapshot.file_name().into_string().unwrap();
            if name.starts_with(|first: char| first.is_ascii_digit()) {
                std::fs::remove_file(snapshot.path().join("CURRENT")).unwrap();
            }
        }
    }
    cluster.start_and_wait(follower);
    until("the follower has all", || cluster.same_digest());
    assert!(others.into_iter().all(|node| cluster.is_running(node)));
    assert!(others.into_iter().any(|node| cluster.log(node).contains("derived_data_discarded")));
}

#[test]
fn wiped_member_is_refused_and_cluster_continues() {
    let mut cluster = Cluster::running();
    let leader = cluster.until_leader();
    let emptied = cluster.others(leader)[0];
    cluster.kill(emptied);
    cluster.wipe_disk(emptied);
    cluster.start(emptied);
    until("it says why nobody hears it", || {
        let message = format!("this node {emptied} belongs to no cluster: its disk was emptied");
        cluster.log(emptied).contains(&message)
    });
    place_orders(cluster.client_address(leader), SNAPSHOT_AFTER);
    let waits = cluster.http(emptied, "/readyz?verbose").unwrap();
    assert_eq!(waits.0, 503, "{}", waits.1);
    let again = cluster.stampede_at(emptied, &["init", "--name", "test"]);
    assert!(!again.status.success(), "no second cluster is made of members of the first");
    assert!(stderr_of(&again).contains("belongs to cluster"), "{again:?}");

    // Its old vote does not count: with one other node down there is no majority.
    let other = cluster.nodes().into_iter().find(|node| ![leader, emptied].contains(node)).unwrap();
    cluster.kill(other);
    let alone = cluster.stampede(&["order", "place", "--series", "CPN", "--timeout", "1s"]);
    assert!(!alone.status.success(), "one of three acknowledged: {alone:?}");
    cluster.start(other);
    let placed = || cluster.run("order place --series CPN --timeout 1s").status.success();
    until("two of three are a majority", placed);
}

#[test]
fn init_requires_every_member_and_works_at_any() {
    let mut cluster = Cluster::new(3);
    for node in [1, 2] {
        cluster.start_and_wait(node);
    }
    let made = cluster.stampede(&["init", "--name", "test"]);
    let stderr = stderr_of(&made);
    assert!(
        !made.status.success()
            && stderr.contains("member 3 at")
            && stderr.contains("connection refused"),
        "{stderr}"
    );
    assert!(stderr.contains("nothing was changed"), "{stderr}");
    cluster.start_and_wait(3);
    let made = cluster.stampede_at(3, &["init", "--name", "other"]);
    assert_ok(&made);
    until("all are in it", || cluster.stampede(&["status"]).status.success());
}

#[test]
fn racing_inits_create_one_cluster() {
    let mut cluster = Cluster::new(3);
    cluster.start_all();
    let answers: Vec<_> = std::thread::scope(|scope| {
        let init = |node| cluster.stampede_at(node, &["init", "--name", "test", "-o", "json"]);
        let racing: Vec<_> =
            cluster.nodes().into_iter().map(|node| scope.spawn(move || init(node))).collect();
        racing.into_iter().map(|racer| racer.join().unwrap()).collect()
    });
    let mut made: Vec<_> = answers
        .iter()
        .filter(|answer| answer.status.success())
        .map(|answer| &answer.stdout)
        .collect();
    made.dedup();
    assert_eq!(made.len(), 1, "{answers:?}");
    until("all are in it", || cluster.stampede(&["status"]).status.success());
}
