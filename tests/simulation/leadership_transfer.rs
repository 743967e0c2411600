//! Who is handed the office, and who gives it up: drained nodes and dead ones.

use crate::cluster::{Cluster, ELECTION_TIMEOUT_MAX, NODES, SimNode};
use crate::directed::{A_WHILE, NEW_LEADER_WITHIN, SEEDS, leader_and_term, others, play};
use crate::world::sleep;

fn node(cluster: &Cluster, node_id: u64) -> SimNode {
    cluster.node(node_id).expect("it runs").0
}

/// With every seed, a cluster in which nothing is written: `script` is told its leader, and the others in either order.
fn when_idle<F: Future<Output = ()> + Send>(script: impl Fn(Cluster, [u64; 3]) -> F + Sync) {
    for seed in 0..SEEDS {
        let script = &script;
        play(
            seed,
            |_| (),
            |cluster, _shop| async move {
                sleep(A_WHILE).await;
                let (leader, _) = leader_and_term(&cluster);
                let (followers, first) = (others(leader), seed as usize % 2);
                script(cluster, [leader, followers[first], followers[1 - first]]).await;
            },
        );
    }
}

#[test]
fn a_dead_follower_that_lacks_nothing_is_not_handed_the_office() {
    when_idle(|cluster, [leader, dead, alive]| async move {
        cluster.crash(dead);
        sleep(ELECTION_TIMEOUT_MAX).await;
        // Sooner than an election could bring the same.
        assert_eq!(node(&cluster, leader).transfer_leader(None, ELECTION_TIMEOUT_MAX).await, Ok(alive));
    });
}

#[test]
fn a_drained_leader_hands_over_once_to_one_that_is_not_drained() {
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
fn a_drained_node_still_makes_a_majority_and_keeps_no_office_that_it_wins() {
    when_idle(|cluster, [leader, drained, stays]| async move {
        node(&cluster, drained).set_drained(true);
        cluster.crash(leader);
        sleep(NEW_LEADER_WITHIN + A_WHILE).await;
        assert_eq!(leader_and_term(&cluster).0, stays);
    });
}

#[test]
fn where_all_are_drained_the_office_does_not_go_round() {
    when_idle(|cluster, _| async move {
        NODES.into_iter().for_each(|node_id| node(&cluster, node_id).set_drained(true));
        sleep(A_WHILE).await;
        let before = leader_and_term(&cluster);
        sleep(A_WHILE).await;
        assert_eq!(leader_and_term(&cluster), before);
    });
}
