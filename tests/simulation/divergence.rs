//! Scenarios with silently diverged replicas: detection, leadership and continued service.

use std::time::Duration;

use stampede_consensus::{
    Consistency, MemberChange, MemberError, ReadError, RetryReason, SubmitError, limits,
};
use stampede_storage::LedgerStore as _;

use crate::cluster::{Cluster, NODES, SPARE};
use crate::directed::{
    A_WHILE, NEW_LEADER_WITHIN, for_each_seed, leader_and_term, no_op, others, purges_early, roles,
    run_scenario, run_with_defaults,
};
use crate::members::{at_leader, joins};
use crate::world::{elapsed, sleep};

/// Time for one round of digest comparison to start and finish.
const NOTICED_WITHIN: Duration = limits::DIGEST_INTERVAL.saturating_add(limits::DIGEST_TIMEOUT);

/// Submits a command and makes a read.
async fn ask(cluster: &Cluster, node_id: u64) -> (Result<(), SubmitError>, Result<(), ReadError>) {
    let node = cluster.expect_node(node_id);
    let written = node.submit(vec![no_op()], A_WHILE).await;
    let read = node.read(Consistency::Linearizable, A_WHILE).await;
    (written.map(drop), read.map(drop))
}

pub async fn serves(cluster: &Cluster, node_id: u64) -> bool {
    ask(cluster, node_id).await == (Ok(()), Ok(()))
}

async fn is_out_of_service(cluster: &Cluster, node_id: u64) -> bool {
    const DIFFERS: RetryReason = RetryReason::LedgerDiffers;
    let results = ask(cluster, node_id).await;
    matches!(
        results,
        (
            Err(SubmitError::Retry { reason: DIFFERS, .. }),
            Err(ReadError::Retry { reason: DIFFERS, .. })
        )
    )
}

/// For each running node: the members that it reports as diverged, and whether it reports that no
/// majority agrees.
fn found(cluster: &Cluster) -> Vec<(Vec<u64>, bool)> {
    let diverged = |status: &stampede_consensus::NodeStatus| {
        let differs = status.members.iter().filter(|member| member.ledger_differs.is_some());
        (differs.map(|member| member.node_id).collect(), status.ledgers_disagree)
    };
    cluster.statuses().iter().map(diverged).collect()
}

#[test]
fn diverged_leader_steps_down_and_still_counts_for_the_quorum() {
    for_each_seed(|seed, cluster, _workload| async move {
        let (diverged, _) = leader_and_term(&cluster);
        cluster.ledger(diverged).diverge("something");
        sleep(NOTICED_WITHIN + NEW_LEADER_WITHIN).await;
        assert_eq!(found(&cluster), vec![(vec![diverged], false); 3], "seed {seed}");
        let (leader, _) = leader_and_term(&cluster);
        assert_ne!(leader, diverged, "seed {seed}");
        assert!(is_out_of_service(&cluster, diverged).await, "seed {seed}");
        for node_id in others(diverged) {
            assert!(serves(&cluster, node_id).await, "seed {seed}: node {node_id}");
        }
        // The last healthy node needs the diverged node's vote and its acknowledgements.
        sleep(A_WHILE).await;
        cluster.crash(leader);
        let last =
            others(diverged).into_iter().find(|node_id| *node_id != leader).expect("three nodes");
        let begun = elapsed();
        while !serves(&cluster, last).await {
            assert!(
                elapsed() < begun + 3 * NEW_LEADER_WITHIN,
                "seed {seed}: two of three are there"
            );
            sleep(limits::DISK_POLL_INTERVAL).await;
        }
        assert!(is_out_of_service(&cluster, diverged).await, "seed {seed}");
    });
}

/// The diverged node cannot call one peer, so its own comparisons never find a majority.
#[test]
fn diverged_node_is_informed_and_not_elected_even_with_the_longest_log() {
    for seed in 0..3 {
        run_with_defaults(seed, |cluster, _workload| async move {
            let [leader, diverged, behind] = roles(&cluster);
            cluster.network.slow_calls(&[(diverged, behind)].into(), 60 * A_WHILE);
            cluster.ledger(diverged).diverge("something");
            sleep(NOTICED_WITHIN).await;
            assert!(is_out_of_service(&cluster, diverged).await, "seed {seed}");

            cluster.network.slow_calls(&[(leader, behind)].into(), 60 * A_WHILE);
            assert!(serves(&cluster, leader).await, "seed {seed}");
            cluster.kill(leader);
            for _ in 0..3_000 {
                sleep(Duration::from_millis(1)).await;
                assert_eq!(cluster.leader(), None, "seed {seed}");
            }

            cluster.network.slow_calls(&[].into(), Duration::ZERO);
            cluster.start(leader).await;
            sleep(3 * A_WHILE).await;
            assert!(serves(&cluster, behind).await, "seed {seed}");
        });
    }
}

#[test]
fn without_an_agreeing_majority_no_node_serves_even_after_a_restart() {
    run_with_defaults(1, |cluster, _workload| async move {
        cluster.ledger(NODES[0]).diverge("something");
        cluster.ledger(NODES[1]).diverge("something else");
        sleep(NOTICED_WITHIN).await;
        assert_eq!(found(&cluster), vec![(Vec::new(), true); 3]);
        for node_id in NODES {
            assert!(is_out_of_service(&cluster, node_id).await, "node {node_id}");
        }

        // Alone, the node has nobody to compare with.
        NODES.into_iter().for_each(|node_id| cluster.crash(node_id));
        cluster.start(NODES[0]).await;
        assert!(is_out_of_service(&cluster, NODES[0]).await);
    });
}

/// Two voters differ, and the third is down. Returns the leader, its follower and the third.
async fn two_that_disagree(cluster: &Cluster, is_leader_wrong: bool) -> [u64; 3] {
    let [leader, follower, down] = roles(cluster);
    cluster.crash(down);
    cluster.ledger(if is_leader_wrong { leader } else { follower }).diverge_consistently();
    sleep(NOTICED_WITHIN).await;
    for node_id in [leader, follower] {
        assert!(is_out_of_service(cluster, node_id).await, "node {node_id}");
    }
    [leader, follower, down]
}

#[test]
fn third_voter_decides_between_two_ledgers() {
    run_with_defaults(0, |cluster, _workload| async move {
        let [wrong, right, third] = two_that_disagree(&cluster, true).await;

        cluster.start(third).await;
        sleep(2 * NOTICED_WITHIN + NEW_LEADER_WITHIN).await;

        assert!(serves(&cluster, right).await);
        assert!(is_out_of_service(&cluster, wrong).await);
    });
}

#[test]
fn operator_decides_between_two_ledgers() {
    for is_leader_wrong in [false, true] {
        run_with_defaults(0, |cluster, _workload| async move {
            let [leader, follower, _] = two_that_disagree(&cluster, is_leader_wrong).await;
            let [right, wrong] =
                if is_leader_wrong { [follower, leader] } else { [leader, follower] };

            let node = cluster.expect_node(leader);
            assert_eq!(node.repair().choose_ledger(right, false).await, Ok(Some([wrong].into())));
            sleep(2 * NOTICED_WITHIN + NEW_LEADER_WITHIN).await;

            assert!(serves(&cluster, right).await);
            assert!(is_out_of_service(&cluster, wrong).await);
        });
    }
}

/// The leader's ledger is wrong, one follower's is right, and the third node is lost. A replacement
/// with a copy of the leader's would outvote the only correct ledger.
#[test]
fn wrong_ledger_is_not_copied_while_no_majority_agrees() {
    for seed in 0..3 {
        run_scenario(seed, purges_early, |cluster, _workload| async move {
            let [wrong, right, lost] = roles(&cluster);
            sleep(A_WHILE).await;
            cluster.retire(lost);
            for _ in 0..20 {
                assert!(serves(&cluster, wrong).await, "seed {seed}");
            }
            cluster.ledger(wrong).diverge_consistently();
            sleep(NOTICED_WITHIN).await;
            assert_eq!(found(&cluster), vec![(Vec::new(), true); 2], "seed {seed}");
            let leader = cluster.expect_node(wrong);
            assert!(
                leader.status().leads() && leader.status().purged.is_some(),
                "seed {seed}: a new node needs a snapshot"
            );

            assert!(joins(&cluster).await, "seed {seed}");
            sleep(NOTICED_WITHIN).await;
            let replaced = leader
                .change_members(MemberChange::Replace { old: lost, new: SPARE }, false, A_WHILE)
                .await;
            sleep(NOTICED_WITHIN).await;
            let right_node = cluster.expect_node(right);
            assert_eq!(right_node.status().ledger_differs(), None, "seed {seed}: it was outvoted");
            assert_eq!(replaced, Err(MemberError::LedgersDisagree), "seed {seed}");
            assert_eq!(
                cluster.ledger(SPARE).meta().applied,
                None,
                "seed {seed}: it was sent no snapshot"
            );

            // Another way out: remove the lost and the wrong member, then grow again.
            let changes = [lost, wrong].map(|node_id| MemberChange::Remove { node_id });
            for change in changes.into_iter().chain([MemberChange::Promote { node_id: SPARE }]) {
                let make = |node: crate::cluster::SimNode| async move {
                    node.change_members(change, false, A_WHILE).await
                };
                at_leader(&cluster, make).await.expect("no violation");
            }
            cluster.retire(wrong);
            sleep(NOTICED_WITHIN).await;
            assert_eq!(found(&cluster), vec![(Vec::new(), false); 2], "seed {seed}");
            assert_eq!(
                cluster.ledger(SPARE).contents(),
                cluster.ledger(right).contents(),
                "seed {seed}"
            );
        });
    }
}

/// The third voter returns too late for the log, and gets no snapshot while the other two differ.
/// It answers heartbeats, but a quorum that depends on it would never commit again.
#[test]
fn removal_never_depends_on_a_voter_whose_snapshot_is_withheld() {
    run_scenario(0, purges_early, |cluster, _workload| async move {
        let [right, wrong, late] = roles(&cluster);
        cluster.crash(late);
        for _ in 0..20 {
            assert!(serves(&cluster, right).await);
        }
        cluster.ledger(wrong).diverge_consistently();
        sleep(NOTICED_WITHIN).await;
        cluster.start(late).await;
        sleep(NOTICED_WITHIN).await;

        let leader = cluster.expect_node(right);
        let remove =
            |node_id| leader.change_members(MemberChange::Remove { node_id }, false, A_WHILE);
        let refusal =
            remove(wrong).await.expect_err("the quorum would need the late node").to_string();
        assert!(
            refusal.contains(&format!("depends on node {late}, which cannot catch up")),
            "{refusal}"
        );

        remove(late).await.expect("the other two commit it");
        cluster.retire(late);
        remove(wrong).await.expect("both remaining voters commit it");
        cluster.retire(wrong);
        sleep(NOTICED_WITHIN).await;
        assert!(serves(&cluster, right).await);
    });
}
