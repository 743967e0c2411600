//! Reboots in a cluster with a backup target: it goes on by itself, unless a disk may have been
//! reverted.

use std::collections::BTreeSet;

use stampede_storage::log::integrity;

use super::{Volume, formed, until_status_says};
use crate::backup::kill_all;
use crate::failures::damage::{
    assert_sells_nothing, by_role, code_of, reboot, revert_disk, sell, snapshot_disk,
};
use crate::harness::{Cluster, until};
use crate::support::steps::Steps as _;

fn has_current_heartbeat(cluster: &Cluster, node: u64) -> bool {
    integrity::read(&cluster.data_dir(node)).unwrap().heartbeat_ms > 0
}

/// Waits until the heartbeat lists exactly `nodes`, and they know that it is current.
fn until_in_step(cluster: &Cluster, volume: &Volume, nodes: &[u64]) {
    let expected: BTreeSet<String> = nodes.iter().map(u64::to_string).collect();
    until("the heartbeat lists the nodes", || {
        let heartbeat = volume.heartbeat();
        let listed = heartbeat["in_step"].as_object().into_iter().flatten();
        listed.map(|(node, _)| node).eq(&expected)
            && nodes.iter().all(|node| has_current_heartbeat(cluster, *node))
    });
}

fn selling(volume: &Volume) -> Cluster {
    let cluster = formed(3, volume, &[]);
    sell(&cluster);
    until_in_step(&cluster, volume, &[1, 2, 3]);
    cluster
}

fn start_after_a_reboot(cluster: &mut Cluster, node: u64) {
    reboot(cluster, node);
    cluster.start(node);
}

#[test]
fn power_cut_that_kills_one_machine_needs_no_operator() {
    let volume = Volume::new();
    let mut cluster = selling(&volume);
    let [_dead, survivors @ ..] = by_role(&cluster);
    let (order, code) = sell(&cluster);

    kill_all(&mut cluster);
    survivors.into_iter().for_each(|node| start_after_a_reboot(&mut cluster, node));

    assert_ne!(sell(&cluster).1, code);
    assert_eq!(code_of(&cluster, &order), code);
}

#[test]
fn pod_that_moves_while_another_node_is_down_needs_no_operator() {
    let volume = Volume::new();
    let mut cluster = selling(&volume);
    let [leader, follower, down] = by_role(&cluster);
    cluster.kill(down);

    for moved in [leader, follower] {
        let (order, code) = sell(&cluster);
        until_in_step(&cluster, &volume, &[leader, follower]);
        cluster.stop(moved);
        start_after_a_reboot(&mut cluster, moved);

        assert_ne!(sell(&cluster).1, code);
        assert_eq!(code_of(&cluster, &order), code);
    }
}

#[test]
fn rollout_keeps_selling_while_the_target_is_away() {
    let volume = Volume::new();
    let mut cluster = selling(&volume);
    volume.unmount();

    for node in cluster.nodes() {
        cluster.stop(node);
        start_after_a_reboot(&mut cluster, node);
        until("it is ready", || cluster.is_ready(node));
        sell(&cluster);
    }
}

/// How the follower that misses the sale leaves the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Absence {
    /// Its process ends at once, so the heartbeat still lists it and looks current.
    SuddenStop,
    /// Its machine goes down, once the heartbeat is overdue.
    LateReboot,
}

/// The target is away, sales go on, and then the leader dies and a follower's disk is reverted.
#[test]
fn rollback_after_an_outage_of_the_target_is_not_taken_for_a_power_cut() {
    for absence in [Absence::SuddenStop, Absence::LateReboot] {
        let volume = Volume::new();
        let mut cluster = selling(&volume);
        let [leader, reverted, absent] = by_role(&cluster);
        volume.unmount();
        if absence == Absence::LateReboot {
            until("the heartbeat is overdue", || !has_current_heartbeat(&cluster, absent));
        }
        let snapshot = snapshot_disk(&cluster, reverted);
        cluster.kill(absent);
        let (order, code) = sell(&cluster);

        [leader, reverted].into_iter().for_each(|node| cluster.kill(node));
        revert_disk(&cluster, reverted, &snapshot);
        if absence == Absence::LateReboot {
            reboot(&cluster, absent);
        }
        volume.mount();
        [reverted, absent].into_iter().for_each(|node| cluster.start(node));
        until_status_says(&cluster, &[&format!("waiting for node {leader}"), "member give-up"]);
        assert_sells_nothing(&cluster);

        cluster.start(leader);
        assert_ne!(sell(&cluster).1, code, "{absence:?}");
        assert_eq!(code_of(&cluster, &order), code);
    }
}
