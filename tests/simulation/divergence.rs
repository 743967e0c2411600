//! Replicas that hold something else than the others, and were not told: who serves, who leads, and what goes on meanwhile.

use std::time::Duration;

use stampede::consensus::{Consistency, ReadError, RetryReason, SubmitError};
use stampede::domain::{Command, OrderId};
use stampede::limits;

use crate::cluster::{Cluster, NODES};
use crate::directed::{A_WHILE, NEW_LEADER_WITHIN, SEEDS, leader_and_term, others, play};
use crate::swarm::Swarm;
use crate::world::{elapsed, sleep};

/// A round begins, and ends.
const NOTICED_WITHIN: Duration = limits::DIGEST_INTERVAL.saturating_add(limits::DIGEST_WITHIN);

/// A command through the log, and a read.
async fn ask(cluster: &Cluster, node_id: u64) -> (Result<(), SubmitError>, Result<(), ReadError>) {
    let (node, _) = cluster.node(node_id).expect("it runs");
    let written = node.submit(vec![Command::CancelOrder { order: OrderId::from_bytes([0; 16]) }], A_WHILE).await;
    let read = node.read(Consistency::Linearizable, A_WHILE).await;
    (written.map(drop), read.map(drop))
}

async fn serves(cluster: &Cluster, node_id: u64) -> bool {
    ask(cluster, node_id).await == (Ok(()), Ok(()))
}

async fn is_out(cluster: &Cluster, node_id: u64) -> bool {
    const DIFFERS: RetryReason = RetryReason::LedgerDiffers;
    let told = ask(cluster, node_id).await;
    matches!(told, (Err(SubmitError::Retry { reason: DIFFERS, .. }), Err(ReadError::Retry { reason: DIFFERS, .. })))
}

/// Who differs, as each running node has found, and whether it says that nobody knows.
fn found(cluster: &Cluster) -> Vec<(Vec<u64>, bool)> {
    let odd = |status: &stampede::consensus::NodeStatus| {
        let differs = status.members.iter().filter(|member| member.ledger_differs.is_some());
        (differs.map(|member| member.node_id).collect(), status.ledgers_disagree)
    };
    cluster.statuses().iter().map(odd).collect()
}

fn nothing(_: &mut Swarm) {}

#[test]
fn a_leader_whose_ledger_differs_hands_over_and_is_still_good_for_a_majority() {
    for seed in 0..SEEDS {
        play(seed, nothing, |cluster, _shop| async move {
            let (odd, _) = leader_and_term(&cluster);
            cluster.ledger(odd).change("something");
            sleep(NOTICED_WITHIN + NEW_LEADER_WITHIN).await;
            assert_eq!(found(&cluster), vec![(vec![odd], false); 3], "seed {seed}");
            let (leader, _) = leader_and_term(&cluster);
            assert_ne!(leader, odd, "seed {seed}");
            assert!(is_out(&cluster, odd).await, "seed {seed}");
            for node_id in others(odd) {
                assert!(serves(&cluster, node_id).await, "seed {seed}: node {node_id}");
            }
            // The last good one needs its vote and its log, which may be the longer one.
            cluster.crash(leader);
            let last = others(odd).into_iter().find(|node_id| *node_id != leader).expect("three nodes");
            let begun = elapsed();
            while !serves(&cluster, last).await {
                assert!(elapsed() < begun + 3 * NEW_LEADER_WITHIN, "seed {seed}: two of three are there");
                sleep(limits::DISK_LOOK_INTERVAL).await;
            }
            assert!(is_out(&cluster, odd).await, "seed {seed}");
        });
    }
}

#[test]
fn where_no_majority_holds_the_same_all_go_on_and_all_say_so() {
    play(1, nothing, |cluster, _shop| async move {
        cluster.ledger(NODES[0]).change("something");
        cluster.ledger(NODES[1]).change("something else");
        sleep(NOTICED_WITHIN).await;
        assert_eq!(found(&cluster), vec![(Vec::new(), true); 3]);
        for node_id in NODES {
            assert!(serves(&cluster, node_id).await, "node {node_id}");
        }
    });
}
