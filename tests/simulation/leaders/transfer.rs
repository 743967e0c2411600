//! Leadership transfer scenarios with drained and dead nodes.

use crate::cluster::{Cluster, ELECTION_TIMEOUT_MAX, NODES};
use crate::directed::{
    A_WHILE, NEW_LEADER_WITHIN, for_each_seed, leader_and_term, others, run_with_defaults,
};
use crate::world::sleep;

/// Runs `script` on an idle cluster for every seed. It receives the leader, then the followers in
/// either order.
fn when_idle<F: Future<Output = ()> + Send>(script: impl Fn(Cluster, [u64; 3]) -> F + Sync) {
    let script = &script;
    for_each_seed(|seed, cluster, _workload| async move {
        sleep(A_WHILE).await;
        let (leader, _) = leader_and_term(&cluster);
        let followers = others(leader);
        let first = seed as usize % 2;
        script(cluster, [leader, followers[first], followers[1 - first]]).await;
    });
}

#[test]
fn dead_follower_without_lag_is_not_a_transfer_target() {
    when_idle(|cluster, [leader, dead, alive]| async move {
        cluster.crash(dead);
        sleep(ELECTION_TIMEOUT_MAX).await;
        // The timeout is too short for an ordinary election to give the same result.
        assert_eq!(
            cluster
                .expect_node(leader)
                .leadership()
                .transfer_leader(None, ELECTION_TIMEOUT_MAX)
                .await,
            Ok(alive)
        );
    });
}

#[test]
fn drained_leader_transfers_once_to_an_undrained_voter() {
    when_idle(|cluster, [leader, drained, stays]| async move {
        let (_, term) = leader_and_term(&cluster);
        for node_id in [drained, leader] {
            cluster.expect_node(node_id).leadership().set_drained(true);
            sleep(A_WHILE).await;
        }
        assert_eq!(leader_and_term(&cluster), (stays, term + 1));
    });
}

#[test]
fn drained_node_votes_but_does_not_keep_leadership() {
    when_idle(|cluster, [leader, drained, stays]| async move {
        cluster.expect_node(drained).leadership().set_drained(true);
        cluster.crash(leader);
        sleep(NEW_LEADER_WITHIN + A_WHILE).await;
        assert_eq!(leader_and_term(&cluster).0, stays);
    });
}

#[test]
fn leadership_is_stable_when_all_nodes_are_drained() {
    when_idle(|cluster, _| async move {
        NODES
            .into_iter()
            .for_each(|node_id| cluster.expect_node(node_id).leadership().set_drained(true));
        sleep(A_WHILE).await;
        let before = leader_and_term(&cluster);
        sleep(A_WHILE).await;
        assert_eq!(leader_and_term(&cluster), before);
    });
}

#[test]
fn drill_drains_only_the_leader_of_a_cluster_in_full_service() {
    when_idle(|cluster, [leader, follower, _]| async move {
        let drain = |node_id| cluster.expect_node(node_id).leadership().set_drained_by_drill(true);
        assert_eq!(drain(follower), Err(format!("node {follower} is not the leader")));

        cluster.expect_node(follower).leadership().set_drained(true);
        assert_eq!(cluster.expect_node(follower).leadership().set_drained_by_drill(false), Ok(()));
        sleep(A_WHILE).await;
        assert_eq!(
            drain(leader),
            Err(format!("node {follower} is draining")),
            "the operator's drain stays"
        );

        cluster.expect_node(follower).leadership().set_drained(false);
        sleep(A_WHILE).await;
        assert_eq!(drain(leader), Ok(()));
        sleep(A_WHILE).await;
        let (next, _) = leader_and_term(&cluster);
        assert_eq!(drain(next), Err(format!("node {leader} is draining")));

        cluster.expect_node(leader).leadership().set_drained(false);
        sleep(A_WHILE).await;
        assert!(
            !cluster.expect_node(leader).status().draining,
            "an operator undoes a drill's drain"
        );
        cluster.crash(leader);
        sleep(ELECTION_TIMEOUT_MAX + A_WHILE).await;
        assert_eq!(drain(next), Err(format!("node {leader} does not respond")));
    });
}

#[test]
fn drain_by_a_drill_expires_within_five_minutes_and_an_operators_does_not() {
    let script = |cluster: Cluster, _workload| async move {
        sleep(A_WHILE).await;
        let (leader, _) = leader_and_term(&cluster);
        let nodes = [leader, others(leader)[0]].map(|node_id| cluster.expect_node(node_id));
        assert_eq!(nodes[0].leadership().set_drained_by_drill(true), Ok(()));
        nodes[1].leadership().set_drained(true);
        sleep(A_WHILE * 200).await;
        assert!(nodes[0].status().draining);
        assert_eq!(
            nodes[0].leadership().set_drained_by_drill(true),
            Ok(()),
            "a retry succeeds, and extends nothing"
        );
        sleep(A_WHILE * 100).await;
        assert_eq!(nodes.map(|node| node.status().draining), [false, true]);
    };
    run_with_defaults(0, script);
}
