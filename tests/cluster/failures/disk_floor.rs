//! Tests of disks below `node.disk_floor`: new orders are rejected with `DISK_LOW`, or leadership
//! moves. Nothing is lost, and orders resume automatically once space is freed.

use serde_json::Value;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_test_support::block_on;
use stampede_test_support::sales::order_request;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::harness::{Cluster, until};
use crate::support::output::assert_refused;
use crate::support::own_disks::{OwnDisk, unshare_options};
use crate::support::steps::Steps as _;

/// The floor, and election timeouts long enough to prevent spurious elections on a busy machine.
const SETTINGS: [&str; 4] = [
    "node.disk_floor=64MiB",
    "raft.heartbeat=100ms",
    "raft.election_timeout_min=2s",
    "raft.election_timeout_max=3s",
];
/// Mebibytes: below the floor, and far from full.
const LOW_MIB: u64 = 40;

/// Three nodes that serve, each with a disk of its own, in the order of their ids.
fn with_own_disks(way: &[&str]) -> (Cluster, Vec<OwnDisk>) {
    let mut cluster = Cluster::with_settings(3, &SETTINGS);
    let disks =
        cluster.nodes().into_iter().map(|node| OwnDisk::start(&mut cluster, node, way)).collect();
    for node in cluster.nodes() {
        cluster.until_started(node);
    }
    cluster.form();
    (cluster, disks)
}

fn disk(disks: &[OwnDisk], node: u64) -> &OwnDisk {
    &disks[usize::try_from(node).unwrap() - 1]
}

/// Places an order of one stamp at this node; returns its id.
fn place(cluster: &Cluster, node: u64) -> Result<String, Status> {
    let order_id = uuid::Uuid::now_v7().to_string();
    let request = order_request(&order_id, "portal", "CPN", 1);
    block_on(async {
        let mut client =
            Client::connect(format!("http://{}", cluster.client_address(node))).await.unwrap();
        client.place_order(request).await
    })?;
    Ok(order_id)
}

/// Returns the error's reason if the error states that the request had no effect.
fn no_effect_reason(status: &Status) -> Option<String> {
    let info = status.get_details_error_info()?;
    (info.metadata.get("effect")? == "retry").then_some(info.reason)
}

fn is_rejected_as_disk_low(placed: &Result<String, Status>) -> bool {
    placed.as_ref().is_err_and(|status| no_effect_reason(status).as_deref() == Some("DISK_LOW"))
}

/// What `status` says of one node's disk.
fn disk_of(cluster: &Cluster, node: u64) -> Value {
    cluster
        .statuses()
        .into_iter()
        .find(|status| status["node"] == node)
        .map(|status| status["disk"].clone())
        .unwrap_or_default()
}

#[test]
fn low_majority_rejects_new_orders_and_accepts_payments() {
    let Some(way) = unshare_options() else { return };
    let (cluster, disks) = with_own_disks(way);
    let leader = cluster.until_leader();
    let low = cluster.others(leader);
    let unpaid: Vec<String> = low.iter().map(|node| place(&cluster, *node).unwrap()).collect();

    disk(&disks, low[0]).fill_until_free(LOW_MIB);
    until("the first says so", || {
        cluster
            .http(low[0], "/readyz")
            .is_some_and(|(code, body)| code == 503 && body.contains("[-]disk"))
    });
    assert_eq!(disk_of(&cluster, low[0]), "low");
    assert_eq!(
        cluster.stampede(&["status"]).status.code(),
        Some(11),
        "one more disk, and no orders are taken"
    );
    assert!(place(&cluster, low[0]).is_ok(), "two have room");

    disk(&disks, low[1]).fill_until_free(LOW_MIB);
    for node in cluster.nodes() {
        until("new orders are refused at every node", || {
            is_rejected_as_disk_low(&place(&cluster, node))
        });
        let status = place(&cluster, node).unwrap_err();
        assert_eq!(status.code(), Code::ResourceExhausted);
        assert!(status.get_details_retry_info().is_some(), "it says when to come back");
        assert_eq!(cluster.metric(node, "stampede_admission_new_orders_refused"), Some(1));
        assert!(cluster.metric(node, "stampede_admission_disk_low_total").unwrap() > 0);
        assert_eq!(
            cluster.metric(node, "stampede_storage_disk_below_floor"),
            Some(u64::from(node != leader))
        );
        assert_eq!(
            cluster.http(node, "/readyz").unwrap().0,
            200,
            "no other node is better: payments must find one"
        );
    }
    let output = cluster.stampede(&["status"]);
    assert_refused(&output, 10, "DISK_LOW");
    for (node, order) in low.iter().zip(&unpaid) {
        let paid = cluster.json(Some(*node), &["order", "pay", order, "--gateway", "manual"]);
        assert_eq!(paid["codes"].as_array().map(Vec::len), Some(1), "{paid}");
    }

    disk(&disks, low[0]).free_space();
    for node in cluster.nodes() {
        until("orders are taken again", || place(&cluster, node).is_ok());
    }
    disk(&disks, low[1]).free_space();
    for node in cluster.nodes() {
        until("all are ready", || cluster.is_ready(node));
    }
    for order in &unpaid {
        assert_eq!(cluster.json(None, &["order", "get", order])["state"], "issued");
    }
    until("all hold the same", || cluster.same_digest());
    assert!(cluster.stampede(&["check", "invariants"]).status.success());
}

#[test]
fn leader_with_low_disk_transfers_leadership() {
    let Some(way) = unshare_options() else { return };
    let (cluster, disks) = with_own_disks(way);
    let low = cluster.until_leader();
    let mut placed = Vec::new();
    disk(&disks, low).fill_until_free(LOW_MIB);
    until("it hands over", || {
        placed.extend(cluster.nodes().into_iter().filter_map(|node| place(&cluster, node).ok()));
        cluster
            .metric(low, "stampede_raft_disk_low_step_downs_total")
            .is_some_and(|handed_over| handed_over > 0)
    });
    until("another leads", || cluster.leader().is_some_and(|leader| leader != low));
    assert!(cluster.log(low).contains("\"event\":\"disk_low_hand_over\""), "it says why");
    for node in cluster.nodes() {
        until("orders go on at every node", || {
            place(&cluster, node).is_ok_and(|order| {
                placed.push(order);
                true
            })
        });
    }
    for order in &placed {
        assert_eq!(cluster.json(None, &["order", "get", order])["state"], "awaiting_payment");
    }
    disk(&disks, low).free_space();
    until("it is ready", || cluster.is_ready(low));
    until("all hold the same", || cluster.same_digest());
}
