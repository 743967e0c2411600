//! Tests that a node with another serial key neither forms nor joins a cluster.

use super::{restart_all, until_reported};
use crate::harness::Cluster;
use crate::support::output::{assert_refused, stderr_of};
use crate::support::steps::Steps as _;

/// Returns the setting for a key that the other nodes do not have.
fn other_key(cluster: &Cluster) -> String {
    std::fs::write(cluster.path("other.key"), "08".repeat(32)).unwrap();
    format!("serials.key_file={}", cluster.path("other.key").display())
}

#[test]
fn init_refuses_members_with_different_keys() {
    let mut cluster = Cluster::new(3);
    let other = other_key(&cluster);
    cluster.start_with(1, &[&other]);
    cluster.start(2);
    cluster.start(3);
    cluster.nodes().into_iter().for_each(|node| cluster.until_started(node));
    for node in [1, 2] {
        let init = cluster.stampede_at(node, &["init"]);
        assert_refused(&init, 1, "has a different serial key");
    }
    assert!(cluster.statuses().iter().all(|row| row["cluster"] == ""), "no member has joined");

    restart_all(&mut cluster, &[]);
    let init = cluster.stampede(&["init"]);
    assert!(
        init.status.success() && stderr_of(&init).contains("keep a copy of the serial key"),
        "{}",
        stderr_of(&init)
    );

    // No series exists yet that would expose a key that is changed afterwards.
    cluster.until_leader();
    cluster.kill(3);
    cluster.start_with(3, &[&other]);
    until_reported(&cluster, "status", &["node 3 at", "different serial keys"]);
}

#[test]
fn join_with_another_key_is_refused_and_keeps_its_token() {
    let mut cluster = Cluster::running();
    let token = cluster.token();
    let node = cluster.add();
    let mut command = cluster.command(node);
    command.args(["--join", &token, "--set", &other_key(&cluster)]);
    cluster.start_as(node, command);
    assert_eq!(cluster.wait(node).code(), Some(5));
    cluster.assert_logged(node, "next: copy the cluster's serial key to");
    assert_eq!(cluster.members().len(), 3);

    cluster.start_joining(node, &token);
    cluster.until_caught_up(4);
    let is_measured = |row: &serde_json::Value| row["node"] == 4 && row["timing"].is_string();
    crate::harness::until("members answer the probes of a node that they do not list", || {
        cluster.statuses().iter().any(is_measured)
    });
}
