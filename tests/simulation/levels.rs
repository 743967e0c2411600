//! Scenarios of a rolling upgrade: finalizing races with rollbacks, crashes and joining nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join;
use stampede_consensus::{MemberChange, MemberError, RetryReason, StreamOrder, SubmitError};
use stampede_domain::{FeatureLevel, LevelTooLow};
use stampede_storage::LedgerStore as _;

use crate::cluster::{Cluster, NODES, SPARE, SimNode};
use crate::directed::{
    A_WHILE, NEW_LEADER_WITHIN, leader_and_term, no_op, others, run_scenario, run_with_defaults,
};
use crate::divergence::serves;
use crate::members::{admit, at_leader, issue_token};
use crate::swarm::Swarm;
use crate::world::sleep;

const OLD: FeatureLevel = FeatureLevel::SELLING;
const NEW: FeatureLevel = FeatureLevel::LATEST;

/// Seeds with delays that span a whole finalize, which takes about 5 ms without network faults.
fn seeds_and_delays() -> impl Iterator<Item = (u64, Duration)> {
    (0..16).map(|seed| (seed, Duration::from_micros(400 * seed)))
}

fn old_programs(swarm: &mut Swarm) {
    swarm.supported_level = OLD;
}

/// Restarts a node on the program of `level`, or on its present one if that refuses the disk.
async fn restart_on(cluster: &Cluster, node_id: u64, level: FeatureLevel) -> bool {
    cluster.crash(node_id);
    let opens = cluster.ledger(node_id).install_program(level);
    cluster.start(node_id).await;
    opens
}

/// Upgrades every node, and returns the leader afterwards.
async fn upgrade_all(cluster: &Cluster) -> SimNode {
    sleep(A_WHILE).await;
    for node_id in NODES {
        assert!(restart_on(cluster, node_id, NEW).await);
    }
    sleep(2 * NEW_LEADER_WITHIN).await;
    assert_eq!(levels(cluster), [OLD; 3], "only finalize raises the level of an existing cluster");
    cluster.expect_node(leader_and_term(cluster).0)
}

fn levels(cluster: &Cluster) -> Vec<FeatureLevel> {
    cluster.statuses().iter().map(|status| status.level).collect()
}

async fn finalize(cluster: &Cluster) {
    at_leader(cluster, |node| async move { node.membership().finalize_upgrade(A_WHILE).await })
        .await
        .expect("no violation");
    sleep(A_WHILE).await;
}

#[test]
fn new_cluster_starts_at_the_newest_level() {
    run_with_defaults(1, |cluster, _workload| async move {
        sleep(A_WHILE).await;
        assert_eq!(levels(&cluster), [NEW; 3]);
    });
}

#[test]
fn rollback_during_finalize_either_is_refused_or_prevents_it() {
    let mut outcomes = BTreeSet::new();
    for (seed, delay) in seeds_and_delays() {
        outcomes.insert(run_scenario(seed, old_programs, |cluster, _workload| async move {
            let leader = upgrade_all(&cluster).await;
            let follower = others(leader.status().node_id)[0];
            let roll_back = async {
                sleep(delay).await;
                restart_on(&cluster, follower, OLD).await
            };
            let (finalized, rolled_back) =
                join(leader.membership().finalize_upgrade(10 * A_WHILE), roll_back).await;
            sleep(A_WHILE).await;
            assert!(!(finalized.is_ok() && rolled_back), "seed {seed}");
            assert_eq!(
                levels(&cluster),
                [if finalized.is_ok() { NEW } else { OLD }; 3],
                "seed {seed}: {finalized:?}"
            );
            for node_id in NODES {
                assert!(serves(&cluster, node_id).await, "seed {seed}: node {node_id}");
            }
            assert!(restart_on(&cluster, follower, NEW).await);
            finalize(&cluster).await;
            assert_eq!(levels(&cluster), [NEW; 3], "seed {seed}");
            match finalized {
                Ok(_) => "raised",
                Err(MemberError::LevelUnsupported(_)) => "refused",
                Err(MemberError::FinalizeIncomplete(_)) => "incomplete",
                Err(error) => panic!("seed {seed}: {error}"),
            }
        }));
    }
    assert_eq!(
        outcomes,
        ["incomplete", "raised", "refused"].into(),
        "the rollback must hit every step"
    );
}

#[test]
fn power_cut_during_finalize_is_completed_by_a_second_run() {
    for (seed, delay) in seeds_and_delays() {
        run_scenario(seed, old_programs, |cluster, _workload| async move {
            let leader = upgrade_all(&cluster).await;
            let cut_power = async {
                sleep(delay).await;
                NODES.into_iter().for_each(|node_id| cluster.crash(node_id));
            };
            let _unknown = join(leader.membership().finalize_upgrade(A_WHILE), cut_power).await;
            // Each node goes back to the old program if its disk allows it.
            for node_id in NODES {
                restart_on(&cluster, node_id, OLD).await;
            }
            sleep(2 * NEW_LEADER_WITHIN).await;
            for node_id in NODES {
                assert!(serves(&cluster, node_id).await, "seed {seed}: node {node_id}");
            }
            upgrade_remaining(&cluster).await;
            finalize(&cluster).await;
            assert_eq!(levels(&cluster), [NEW; 3], "seed {seed}");
        });
    }
}

async fn upgrade_remaining(cluster: &Cluster) {
    for node_id in
        NODES.into_iter().filter(|node_id| cluster.ledger(*node_id).supported_level() < NEW)
    {
        assert!(restart_on(cluster, node_id, NEW).await);
    }
}

#[test]
fn old_node_never_joins_across_a_finalize() {
    let mut outcomes = BTreeSet::new();
    for (seed, delay) in seeds_and_delays() {
        outcomes.insert(run_scenario(seed, old_programs, |cluster, _workload| async move {
            let leader = upgrade_all(&cluster).await;
            assert!(issue_token(&cluster).await);
            let finalize = async {
                sleep(delay).await;
                leader.membership().finalize_upgrade(2 * A_WHILE).await
            };
            let (admitted, finalized) = join(admit(leader.clone(), OLD), finalize).await;
            let is_member = leader.status().members.len() == 4;
            assert_eq!(
                (is_member, leader.level() == NEW),
                (admitted.is_ok(), finalized.is_ok()),
                "seed {seed}"
            );
            assert_ne!(
                admitted.is_ok(),
                finalized.is_ok(),
                "seed {seed}: {admitted:?}, {finalized:?}"
            );
            if finalized.is_ok() {
                assert!(
                    matches!(admit(leader, OLD).await, Err(MemberError::LevelUnsupported(_))),
                    "seed {seed}"
                );
            }
            is_member
        }));
    }
    assert_eq!(outcomes.len(), 2, "each must win the race at some moment");
}

#[test]
fn learner_that_was_rolled_back_after_its_admission_is_not_promoted() {
    // The network withholds the log, as if the old program rejected it, but heartbeats still count.
    let withheld = |swarm: &mut Swarm| {
        swarm.snapshot_after_entries = 2;
        swarm.entries_kept_after_snapshot = 0;
        swarm.network.loses = Some("snapshot");
    };
    run_scenario(1, withheld, |cluster, _workload| async move {
        sleep(A_WHILE).await;
        let leader = cluster.expect_node(leader_and_term(&cluster).0);
        assert!(issue_token(&cluster).await);
        assert_eq!(admit(leader.clone(), NEW).await, Ok(SPARE));
        cluster.join(SPARE);
        assert!(restart_on(&cluster, SPARE, OLD).await, "it has received nothing yet");
        sleep(A_WHILE).await;
        let promoted =
            leader.change_members(MemberChange::Promote { node_id: SPARE }, false, A_WHILE).await;
        assert!(matches!(promoted, Err(MemberError::LevelUnsupported(_))), "{promoted:?}");
    });
}

#[test]
fn feature_is_refused_below_its_level_and_available_everywhere_after_finalize() {
    run_scenario(1, old_programs, |cluster, _workload| async move {
        let leader = upgrade_all(&cluster).await;
        let follower = cluster.expect_node(others(leader.status().node_id)[0]);
        let too_low = SubmitError::LevelTooLow(LevelTooLow { needed: NEW, in_force: OLD });
        assert!(too_low.to_string().ends_with("run `stampede upgrade finalize`"));
        assert_eq!(follower.require_level(NEW, A_WHILE).await, Err(too_low));
        assert_eq!(leader.membership().finalize_upgrade(A_WHILE).await, Ok((OLD, NEW)));
        assert_eq!(follower.level(), OLD, "it has not heard of the commit yet");
        assert_eq!(follower.require_level(NEW, A_WHILE).await, Ok(()));
        assert_eq!(leader.membership().finalize_upgrade(A_WHILE).await, Ok((NEW, NEW)));
    });
}

#[test]
fn writes_are_refused_below_the_selling_level_but_not_by_a_follower_that_only_lags() {
    let too_old = |swarm: &mut Swarm| swarm.supported_level = FeatureLevel::FOUR;
    run_scenario(1, too_old, |cluster, _workload| async move {
        sleep(2 * NEW_LEADER_WITHIN).await;
        for node_id in NODES {
            assert!(restart_on(&cluster, node_id, NEW).await);
        }
        sleep(2 * NEW_LEADER_WITHIN).await;
        let leader = cluster.expect_node(leader_and_term(&cluster).0);
        let follower = cluster.expect_node(others(leader.status().node_id)[0]);
        let write = || vec![no_op()];
        let retry = |reason| Some(SubmitError::Retry { leader: None, reason });

        let last_index = leader.status().last_log_index;
        for node in [&leader, &follower] {
            let refusal = node.submit(write(), A_WHILE).await.err();
            assert_eq!(refusal, retry(RetryReason::NotFinalized));
        }
        assert_eq!(leader.status().last_log_index, last_index);

        assert_eq!(
            leader.membership().finalize_upgrade(A_WHILE).await,
            Ok((FeatureLevel::FOUR, NEW))
        );
        assert_eq!(follower.level(), FeatureLevel::FOUR, "it has not heard of the commit yet");
        let stream = StreamOrder::default();
        let (unary, streamed) =
            join(follower.submit(write(), A_WHILE), follower.submit_on(&stream, write(), A_WHILE))
                .await;
        assert!(unary.is_ok(), "{unary:?}");
        assert_eq!(streamed.err(), retry(RetryReason::CatchingUp), "it lost its place in line");
    });
}
