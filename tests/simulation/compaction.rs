//! Log compaction scenarios: the limits in bytes, and catching up by a slow snapshot under load.

use std::time::Duration;

use stampede_consensus::LogBudget;
use stampede_storage::LogStore as _;

use crate::cluster::{Cluster, NODES};
use crate::directed::{A_WHILE, is_served, leader_and_term, others, roles, run_scenario};
use crate::swarm::Swarm;
use crate::workload::Workload;
use crate::world::sleep;

/// About 50 entries, which [`write`] appends in a second.
const LIMIT: u64 = 2_000;
/// Both size limits, plus the bytes that are written between two checks.
const LOG_BYTES_MAX: u64 = 2 * LIMIT + LIMIT / 4;

fn only_bytes(limit: u64, catch_up_bytes: u64) -> impl FnOnce(&mut Swarm) {
    move |swarm| {
        swarm.snapshot_after_entries = 1_000_000;
        swarm.entries_kept_after_snapshot = 1_000_000;
        swarm.log_budget =
            LogBudget { snapshot_after_bytes: limit, kept_bytes: limit, catch_up_bytes };
    }
}

async fn write(workload: &Workload, node_id: u64, entries: u64) {
    for _ in 0..entries {
        assert!(is_served(workload, node_id, 2 * A_WHILE).await);
        sleep(Duration::from_millis(20)).await;
    }
}

async fn log_bytes(cluster: &Cluster, node_id: u64) -> u64 {
    cluster
        .log(node_id)
        .read(0..u64::MAX)
        .await
        .unwrap()
        .iter()
        .map(|record| record.bytes.len() as u64)
        .sum()
}

fn installs(cluster: &Cluster) -> u64 {
    cluster.world.counts().get("snapshots installed").copied().unwrap_or(0)
}

/// Starts a follower that needs a snapshot, which takes four seconds to send. Returns the leader
/// and that follower.
async fn begin_slow_catch_up(cluster: &Cluster, workload: &Workload) -> (u64, u64) {
    let [leader, follower, _] = roles(cluster);
    cluster.network.set_snapshot_time(4 * A_WHILE);
    cluster.crash(follower);
    write(workload, leader, 200).await;
    assert!(log_bytes(cluster, leader).await <= LOG_BYTES_MAX, "a node that is down holds nothing");
    cluster.start(follower).await;
    (leader, follower)
}

#[test]
fn log_is_bounded_in_bytes_on_a_node_that_keeps_restarting() {
    run_scenario(1, only_bytes(LIMIT, 0), |cluster, workload| async move {
        let (leader, _) = leader_and_term(&cluster);
        for _ in 0..15 {
            cluster.crash(others(leader)[0]);
            write(&workload, leader, 10).await;
            cluster.start(others(leader)[0]).await;
            write(&workload, leader, 15).await;
        }
        for node_id in NODES {
            let bytes = log_bytes(&cluster, node_id).await;
            assert!((LIMIT..=LOG_BYTES_MAX).contains(&bytes), "node {node_id}: {bytes}");
        }
        assert_eq!(installs(&cluster), 0, "a short absence needs only the log");
    });
}

#[test]
fn low_disk_snapshots_and_purges_a_log_that_was_measured_by_samples() {
    run_scenario(1, only_bytes(32 * LIMIT, 0), |cluster, workload| async move {
        let [leader, low, _] = roles(&cluster);
        write(&workload, leader, 600).await;
        cluster.crash(low);
        cluster.start(low).await;
        sleep(A_WHILE).await;
        assert!(cluster.statuses().iter().all(|status| status.snapshot.is_none()));
        cluster.set_disk_low(low, true);
        sleep(A_WHILE).await;
        assert!(log_bytes(&cluster, low).await.abs_diff(2 * LIMIT) < LIMIT / 10);
        assert!(log_bytes(&cluster, leader).await > 10 * LIMIT);
        assert_eq!(cluster.world.counts()["snapshots built"], 1);
    });
}

#[test]
fn slow_snapshot_is_sent_once_unless_the_log_outgrows_its_bound() {
    for (catch_up_bytes, suffices) in [(100 * LIMIT, true), (LIMIT + LIMIT / 2, false)] {
        run_scenario(1, only_bytes(LIMIT, catch_up_bytes), |cluster, workload| async move {
            let (leader, _) = begin_slow_catch_up(&cluster, &workload).await;
            for _ in 0..10 {
                write(&workload, leader, 50).await;
                assert!(log_bytes(&cluster, leader).await <= LOG_BYTES_MAX + catch_up_bytes);
            }
            assert_eq!(installs(&cluster), if suffices { 1 } else { 2 });
            assert!(
                !suffices || log_bytes(&cluster, leader).await <= LOG_BYTES_MAX,
                "the hold has ended"
            );
        });
    }
}

#[test]
fn failed_transfer_releases_the_log() {
    run_scenario(1, only_bytes(LIMIT, 100 * LIMIT), |cluster, workload| async move {
        let (leader, follower) = begin_slow_catch_up(&cluster, &workload).await;
        write(&workload, leader, 160).await;
        assert!(log_bytes(&cluster, leader).await > LOG_BYTES_MAX);
        cluster.crash(follower);
        sleep(2 * A_WHILE).await;
        assert!(log_bytes(&cluster, leader).await <= LOG_BYTES_MAX);
    });
}
