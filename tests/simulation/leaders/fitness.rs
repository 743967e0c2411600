//! Half-failures with the timing that deployments have: which nodes stay ready, and which leads.

use std::collections::BTreeSet;
use std::time::Duration;

use stampede_config::Profile;
use stampede_consensus::Consistency;
use stampede_consensus::admission::Throttle;
use stampede_consensus::health::fitness::Step;
use stampede_consensus::proto::VoteRequest;
use stampede_storage::Vote;

use super::{FOREVER, ms, ready, slow_ledger, zone};
use crate::cluster::{Cluster, NODES};
use crate::directed::{
    A_WHILE, all_links, from, is_served, leader_and_term, links_of, no_op, others, run_scenario,
    stalled_disk, towards,
};
use crate::net::Cut;
use crate::workload::Workload;
use crate::world::{elapsed, sleep};

const SEEDS: u64 = 3;
/// Leaves a load balancer a second of the promised five.
const NOTICED_WITHIN: Duration = Duration::from_secs(4);

type Fault = fn(&Cluster, u64);

/// Keeps writing at the leader for `duration`, and calls `between` after each write.
async fn load(cluster: &Cluster, workload: &Workload, duration: Duration, between: impl Fn()) {
    let end = elapsed() + duration;
    while elapsed() < end {
        if let Some(leader) = cluster.leader() {
            is_served(workload, leader, ms(50)).await;
        }
        sleep(ms(50)).await;
        between();
    }
}

#[test]
fn half_failed_node_withdraws_and_the_others_serve() {
    let faults: [(&str, Fault); 7] = [
        ("inbound firewall", |cluster, id| cluster.network.slow_calls(&towards(id), FOREVER)),
        ("slow link", |cluster, id| cluster.network.slow_calls(&links_of(id), ms(300))),
        ("slow outgoing calls", |cluster, id| cluster.network.slow_calls(&from(id), ms(300))),
        ("slow ledger", |cluster, id| slow_ledger(cluster, id, ms(800))),
        ("hung ledger", |cluster, id| slow_ledger(cluster, id, FOREVER)),
        ("slow log", |cluster, id| cluster.log(id).set_faults(stalled_disk(cluster, ms(800)))),
        ("hung reads", |cluster, id| {
            cluster.expect_node(id).health().fitness().begin(Step::Ledger)
        }),
    ];
    for (name, fault) in faults {
        for (seed, leads) in (0..SEEDS).flat_map(|seed| [(seed, true), (seed, false)]) {
            run_scenario(seed, zone, |cluster, workload| async move {
                sleep(A_WHILE).await;
                let (leader, term) = leader_and_term(&cluster);
                let sick = if leads { leader } else { others(leader)[0] };
                let case = format!("{name} on node {sick}, leader {leader}, seed {seed}");

                fault(&cluster, sick);
                load(&cluster, &workload, NOTICED_WITHIN, || ()).await;
                let others_are_ready = || assert_eq!(ready(&cluster), others(sick), "{case}");
                load(&cluster, &workload, 8 * A_WHILE, others_are_ready).await;

                assert_eq!(leader_and_term(&cluster).1, term + u64::from(leads), "{case}");
                for node_id in others(sick) {
                    assert!(is_served(&workload, node_id, ms(100)).await, "{case}");
                }
            });
        }
    }
}

/// Heartbeats, reads and calls between the nodes all work here.
#[test]
fn leader_that_completes_no_write_hands_over() {
    run_scenario(0, zone, |cluster, workload| async move {
        sleep(A_WHILE).await;
        let (leader, term) = leader_and_term(&cluster);
        cluster.expect_node(leader).replica().hold_proposals(true);

        let writes = others(leader).into_iter().map(|id| is_served(&workload, id, NOTICED_WITHIN));
        futures_util::future::join_all(writes).await;
        assert!(is_served(&workload, others(leader)[0], ms(100)).await);

        load(&cluster, &workload, 8 * A_WHILE, || ()).await;
        assert_eq!(leader_and_term(&cluster).1, term + 1);
    });
}

#[test]
fn when_all_nodes_are_slow_they_stay_ready_and_the_leader_stays() {
    let faults: [(&str, Fault); 4] = [
        ("slow links", |cluster, _| cluster.network.slow_calls(&all_links(), ms(250))),
        ("slow logs", |cluster, id| cluster.log(id).set_faults(stalled_disk(cluster, ms(100)))),
        ("slow ledgers", |cluster, id| slow_ledger(cluster, id, ms(500 + 200 * id))),
        ("stalled ledgers", |cluster, id| slow_ledger(cluster, id, 8 * A_WHILE)),
    ];
    for (name, fault) in faults {
        for seed in 0..SEEDS {
            run_scenario(seed, zone, |cluster, workload| async move {
                sleep(A_WHILE).await;
                let before = leader_and_term(&cluster);
                let is_unchanged = || {
                    assert_eq!(ready(&cluster), NODES, "{name}, seed {seed}, {:?}", elapsed());
                    assert_eq!(leader_and_term(&cluster), before, "{name}, seed {seed}");
                };

                NODES.into_iter().for_each(|node_id| fault(&cluster, node_id));
                load(&cluster, &workload, 15 * A_WHILE, is_unchanged).await;

                cluster.network.slow_calls(&BTreeSet::new(), Duration::ZERO);
                cluster.heal_all().await;
                load(&cluster, &workload, 10 * A_WHILE, is_unchanged).await;
            });
        }
    }
}

#[test]
fn hand_overs_back_off_when_slowness_follows_the_leader() {
    run_scenario(0, zone, |cluster, workload| async move {
        let slow_the_leader = || {
            if let Some(leader) = cluster.leader() {
                cluster.network.slow_calls(&links_of(leader), ms(200));
            }
            assert!(
                cluster.running().iter().any(|it| !it.1.health().fitness().status().is_withdrawn)
            );
        };
        let term = || cluster.statuses().iter().map(|status| status.term).max().unwrap();

        let mut hand_overs = Vec::new();
        for _ in 0..3 {
            let before = term();
            load(&cluster, &workload, 60 * A_WHILE, slow_the_leader).await;
            hand_overs.push(term() - before);
        }
        assert!(hand_overs[0] > 3 && hand_overs[2] <= 3, "in each minute: {hand_overs:?}");
    });
}

#[test]
fn leadership_moves_only_to_a_node_that_can_write_to_the_backup_target() {
    run_scenario(0, zone, |cluster, _| async move {
        // The nodes try in turn, so they notice each change at different times.
        let attempt = async |able: Vec<u64>| {
            for node_id in NODES.repeat(4) {
                let node = cluster.expect_node(node_id);
                node.health()
                    .fitness()
                    .record_target_write(Some(able.contains(&node_id)), Duration::ZERO);
                sleep(A_WHILE).await;
                assert_eq!(ready(&cluster), NODES);
            }
        };
        let (leader, term) = leader_and_term(&cluster);
        for able in [NODES.to_vec(), Vec::new(), NODES.to_vec()] {
            attempt(able).await;
            assert_eq!(leader_and_term(&cluster), (leader, term));
        }

        let [able, unable] = others(leader)[..] else { unreachable!("three nodes") };
        attempt(vec![leader, able]).await;
        assert!(cluster.expect_node(unable).health().fitness().status().lacks_target);

        attempt(vec![able]).await;
        assert_eq!(leader_and_term(&cluster), (able, term + 1));
    });
}

#[test]
fn silent_leader_is_replaced_after_the_minimum_election_timeout() {
    let timing = Profile::Zone.timing();
    for seed in 0..crate::directed::SEEDS {
        run_scenario(seed, zone, |cluster, workload| async move {
            sleep(A_WHILE + ms(5 * seed)).await;
            let (leader, term) = leader_and_term(&cluster);
            cluster.cut(&links_of(leader), Cut::BlackHole);

            sleep(timing.election_timeout_min + timing.heartbeat / 2).await;
            assert_eq!(leader_and_term(&cluster).1, term + 1, "seed {seed}");
            assert!(is_served(&workload, others(leader)[1], ms(50)).await, "seed {seed}");
        });
    }
}

#[test]
fn silence_towards_one_follower_at_a_time_costs_no_follower_its_lease() {
    for seed in 0..8 {
        run_scenario(seed, zone, |cluster, _| async move {
            sleep(A_WHILE + ms(10 * seed)).await;
            let before = leader_and_term(&cluster);
            for follower in others(before.0) {
                let link = BTreeSet::from([(before.0, follower), (follower, before.0)]);
                cluster.cut(&link, Cut::BlackHole);
                sleep(A_WHILE).await;
                cluster.heal(&link);
                sleep(5 * A_WHILE).await;
            }

            // A node that had given up the lease would refuse with an error instead.
            for follower in others(before.0) {
                let node = cluster.expect_node(follower);
                let vote =
                    Vote { term: before.1 + 1, node_id: 6 - before.0 - follower, committed: false };
                let request = VoteRequest {
                    vote: Some(vote),
                    last_log: node.status().applied,
                    ..VoteRequest::default()
                };
                let response = node.on_pre_vote(request).await;
                assert!(response.is_ok_and(|it| !it.granted), "seed {seed}");
            }
            assert_eq!(leader_and_term(&cluster), before, "seed {seed}");
        });
    }
}

#[test]
fn long_round_trips_cause_no_election_and_fail_no_read() {
    for round_trip in [ms(100), ms(280)] {
        run_scenario(0, zone, |cluster, _| async move {
            let before = leader_and_term(&cluster);
            let [down, follower] = others(before.0)[..] else { unreachable!("three nodes") };
            cluster.crash(down);
            cluster.network.slow_calls(&all_links(), round_trip);
            sleep(20 * A_WHILE).await;

            assert_eq!(leader_and_term(&cluster), before);
            assert_eq!(ready(&cluster), others(down));
            let node = cluster.expect_node(follower);
            node.read(Consistency::Linearizable, 2 * A_WHILE).await.map(drop).unwrap();
        });
    }
}

#[test]
fn stalled_follower_slows_batches_for_a_while_and_nothing_else() {
    run_scenario(0, zone, |cluster, workload| async move {
        sleep(A_WHILE).await;
        let (leader, _) = leader_and_term(&cluster);
        let throttle = || cluster.expect_node(leader).health().fitness().status().throttle;
        let batch = vec![no_op(); 1_000];
        let time_of_batch = async || {
            let begun = elapsed();
            workload.call(leader, batch.clone(), 2 * A_WHILE).await;
            elapsed() - begun
        };

        slow_ledger(&cluster, others(leader)[0], FOREVER);
        for _ in 0..30 {
            time_of_batch().await;
        }
        sleep(A_WHILE).await;
        assert_eq!(throttle(), Throttle::Batches);

        // The first batch passes at once, and the other four use the tokens of a second.
        let begun = elapsed();
        for _ in 0..5 {
            time_of_batch().await;
        }
        assert!(elapsed() - begun > ms(800));
        assert!(is_served(&workload, leader, ms(100)).await);

        sleep(10 * A_WHILE).await;
        time_of_batch().await;
        assert!(time_of_batch().await < ms(100));
    });
}
