//! Leadership transfer scenarios with drained and dead nodes.

use crate::cluster::{Cluster, ELECTION_TIMEOUT_MAX, NODES, SimNode};
use crate::directed::{A_WHILE, NEW_LEADER_WITHIN, SEEDS, leader_and_term, others, run_scenario};
use crate::world::sleep;

fn node(cluster: &Cluster, node_id: u64) -> SimNode {
    cluster.node(node_id).expect("it runs").0
}

/// Runs `script` on an idle cluster for every seed. It receives the leader, then the followers in
/// either order.
fn when_idle<F: Future<Output = ()> + Send>(script: impl Fn(Cluster, [u64; 3]) -> F + Sync) {
    for seed in 0..SEEDS {
        let script = &script;
        run_scenario(
            seed,
            |_| (),
            |cluster, _workload| async move {
                sleep(A_WHILE).await;
                let (leader, _) = leader_and_term(&cluster);
                let (followers, first) = (others(leader), seed as usize % 2);
                script(cluster, [leader, followers[first], followers[1 - first]]).await;
            },
        );
    }
}

#[test]
fn dead_follower_without_lag_is_not_a_transfer_target() {
    when_idle(|cluster, [leader, dead, alive]| async move {
        cluster.crash(dead);
        sleep(ELECTION_TIMEOUT_MAX).await;
        // The timeout is too short for an ordinary election to give the same result.
        assert_eq!(node(&cluster, leader).transfer_leader(None, ELECTION_TIMEOUT_MAX).await, Ok(alive));
    });
}

#[test]
fn drained_leader_transfers_once_to_an_undrained_voter() {
    when_idle(|cluster, [leader, drained, stays]| async move {
        let (_, term) = leader_and_term(&cluster);
        for node_id in [drained, leader] {
            node(&cluster, node_id).set_drained(true);
            sleep(A_WHILE).await;
        }
        assert_eq!(leader_and_term(&cluster), (stays, term + 1));
    });
}

#[test]
fn drained_node_votes_but_does_not_keep_leadership() {
    when_idle(|cluster, [leader, drained, stays]| async move {
        node(&cluster, drained).set_drained(true);
        cluster.crash(leader);
        sleep(NEW_LEADER_WITHIN + A_WHILE).await;
        assert_eq!(leader_and_term(&cluster).0, stays);
    });
}

#[test]
fn leadership_is_stable_when_all_nodes_are_drained() {
    when_idle(|cluster, _| async move {
        NODES.into_iter().for_each(|node_id| node(&cluster, node_id).set_drained(true));
        sleep(A_WHILE).await;
        let before = leader_and_term(&cluster);
        sleep(A_WHILE).await;
        assert_eq!(leader_and_term(&cluster), before);
    });
}
