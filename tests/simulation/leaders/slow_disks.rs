//! Elections and reads on disks that are slow, but still sync.

use std::time::Duration;

use futures_util::future::join_all;
use stampede_config::Profile;
use stampede_consensus::{Consistency, MemberChange};
use stampede_storage::Vote;

use super::{ms, slow_ledger, zone};
use crate::availability::assert_sells;
use crate::cluster::{Cluster, NODES};
use crate::directed::{
    A_WHILE, is_served, leader_and_term, others, roles, run_scenario, stalled_disk,
};
use crate::swarm::Swarm;
use crate::workload::Workload;
use crate::world::{elapsed, sleep};

fn slow_logs(cluster: &Cluster, nodes: &[u64], sync: Duration) {
    for node_id in nodes {
        cluster.log(*node_id).set_faults(stalled_disk(cluster, sync));
    }
}

/// Sends ten writes a second to the node, without waiting for replies.
async fn write_steadily(workload: &Workload, node_id: u64, seconds: u32) {
    let write = async |nth: u32| {
        sleep(nth * ms(100)).await;
        is_served(workload, node_id, 5 * A_WHILE).await
    };
    join_all((0..10 * seconds).map(write)).await;
}

fn is_in_doubt(cluster: &Cluster, leader: u64) -> bool {
    cluster.expect_node(leader).health().fitness().status().is_election_in_doubt
}

#[test]
fn majority_that_syncs_within_the_election_timeout_elects_a_leader() {
    for seed in 0..8 {
        for profile in [Profile::Local, Profile::Zone] {
            let with_profile = |swarm: &mut Swarm| swarm.profile = profile;
            run_scenario(seed, with_profile, |cluster, workload| async move {
                sleep(A_WHILE).await;
                let (leader, _) = leader_and_term(&cluster);
                let timeout = profile.timing().election_timeout_min;
                slow_logs(&cluster, &NODES, timeout * 95 / 100);

                cluster.crash(leader);
                let begun = elapsed();
                while !is_served(&workload, others(leader)[0], 4 * timeout).await {
                    assert!(elapsed() < begun + 40 * timeout, "seed {seed}, {profile:?}");
                    sleep(timeout / 10).await;
                }
            });
        }
    }
}

#[test]
fn leader_reports_a_doubtful_election_and_keeps_its_lead_until_the_disks_recover() {
    for profile in [Profile::Local, Profile::Zone] {
        let with_profile = |swarm: &mut Swarm| swarm.profile = profile;
        run_scenario(0, with_profile, |cluster, workload| async move {
            sleep(A_WHILE).await;
            let (leader, term) = leader_and_term(&cluster);
            slow_logs(&cluster, &others(leader), 2 * profile.timing().election_timeout_min);
            write_steadily(&workload, leader, 10).await;
            assert!(is_in_doubt(&cluster, leader), "{profile:?}");

            // Neither an operator nor a hang makes it give up.
            cluster.expect_node(leader).leadership().set_drained(true);
            slow_ledger(&cluster, leader, 8 * A_WHILE);
            write_steadily(&workload, leader, 8).await;
            cluster.ledger(leader).set_faults(cluster.swarm.disk.calm());
            sleep(20 * A_WHILE).await;
            assert!(is_in_doubt(&cluster, leader), "{profile:?}: an idle log stays slow");
            assert_eq!(leader_and_term(&cluster), (leader, term), "{profile:?}");

            cluster.heal_all().await;
            sleep(5 * A_WHILE).await;
            let (next, _) = leader_and_term(&cluster);
            assert!(next != leader && !is_in_doubt(&cluster, next), "{profile:?}");
        });
    }
}

#[test]
fn follower_whose_log_hangs_cannot_stand_in_for_another() {
    run_scenario(0, zone, |cluster, workload| async move {
        sleep(A_WHILE).await;
        let [leader, hung, sound] = roles(&cluster);
        let node = cluster.expect_node(leader);
        slow_logs(&cluster, &[hung], 3_600 * A_WHILE);
        write_steadily(&workload, leader, 2).await;

        assert_eq!(node.health().unheard_voters(), 1);
        let removal = MemberChange::Remove { node_id: sound };
        assert!(node.change_members(removal, true, 2 * A_WHILE).await.is_err());

        // The leader's own vote makes a transfer safe, although its failure would not be.
        sleep(5 * A_WHILE).await;
        assert!(is_in_doubt(&cluster, leader));
        assert_eq!(node.leadership().transfer_leader(None, 2 * A_WHILE).await, Ok(sound));
    });
}

/// Release 0.6.0 may have stored a vote for the leader in the next term.
#[test]
fn advance_vote_costs_one_election_with_the_third_node_down() {
    for seed in 0..8 {
        run_scenario(seed, zone, |cluster, workload| async move {
            workload.open().await;
            let (leader, term) = leader_and_term(&cluster);
            let [holder, third] = others(leader)[..] else { unreachable!("three nodes") };

            // The leader gets the longer log, so that only it can win.
            cluster.kill(holder);
            assert_sells(&cluster, &workload).await;
            cluster.crash(third);
            let vote = Vote { term: term + 1, node_id: leader, committed: false };
            cluster.log(holder).store_vote(vote);
            cluster.start(holder).await;

            assert_sells(&cluster, &workload).await;
            assert_eq!(leader_and_term(&cluster), (leader, term + 2), "seed {seed}");
        });
    }
}

/// A read index needs a round of heartbeats, and no sync.
#[test]
fn follower_reads_without_waiting_for_slow_syncs() {
    const SYNC: Duration = ms(450);
    for seed in 0..4 {
        run_scenario(seed, zone, |cluster, workload| async move {
            sleep(A_WHILE).await;
            let (leader, _) = leader_and_term(&cluster);
            let follower = cluster.expect_node(others(leader)[0]);
            slow_logs(&cluster, &NODES, SYNC);

            let read = async |nth: u32| {
                sleep(nth * ms(130)).await;
                let begun = elapsed();
                follower.read(Consistency::Linearizable, 20 * A_WHILE).await.unwrap();
                elapsed() - begun
            };
            let reads = join_all((0..60).map(read));
            let (waits, ()) = futures_util::join!(reads, write_steadily(&workload, leader, 10));

            let longest = waits.into_iter().max().unwrap();
            assert!(longest < SYNC, "seed {seed}: {longest:?}");
        });
    }
}
