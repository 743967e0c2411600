//! No rule of fitness leaves a cluster worse off than it would be without the rules.

use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt as _;
use stampede_consensus::TransferError;
use stampede_consensus::health::fitness::Route;

use super::{FOREVER, ms, ready, slow_ledger, zone};
use crate::cluster::{Cluster, NODES};
use crate::directed::{
    A_WHILE, is_served, leader_and_term, others, roles, run_scenario, stalled_disk,
};
use crate::swarm::Swarm;
use crate::workload::Workload;
use crate::world::{RngStream, World, sleep};

const SEEDS: u64 = 16;
/// Each of these once ended far worse with the rules than without them.
const KEPT_SEEDS: [u64; 4] = [72, 85, 118, 146];
/// The default deadline of a client's call.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const WRITES_PER_SECOND: u32 = 4;

/// A lasting fault of one node.
#[derive(Debug, Clone, Copy)]
enum Fault {
    Dead,
    SlowLog(Duration),
    SlowLedger(Duration),
    SlowCallsIn(Duration),
    SlowCallsOut(Duration),
}

impl Fault {
    fn draw(world: &World) -> Self {
        world.draw(RngStream::Schedule, |rng| {
            let delay = ms(rng.random_range(100..=1_000));
            let delay_or_hang = if rng.random_bool(0.3) { FOREVER } else { delay };
            match rng.random_range(0..6) {
                0 => Self::Dead,
                1 | 2 => Self::SlowLog(delay),
                3 => Self::SlowLedger(delay_or_hang),
                4 => Self::SlowCallsIn(delay_or_hang),
                _ => Self::SlowCallsOut(delay_or_hang),
            }
        })
    }

    fn inject(self, cluster: &Cluster, node_id: u64) {
        let peers = cluster.voters().into_iter().filter(|peer| *peer != node_id);
        match self {
            Self::Dead => cluster.crash(node_id),
            Self::SlowLog(sync) => cluster.log(node_id).set_faults(stalled_disk(cluster, sync)),
            Self::SlowLedger(delay) => slow_ledger(cluster, node_id, delay),
            Self::SlowCallsIn(delay) => {
                cluster.network.add_slow_calls(peers.map(|peer| (peer, node_id)), delay);
            }
            Self::SlowCallsOut(delay) => {
                cluster.network.add_slow_calls(peers.map(|peer| (node_id, peer)), delay);
            }
        }
    }
}

/// Sends writes at a steady rate to the ready nodes in turn, and returns the percentage served.
async fn percent_served(cluster: &Cluster, workload: &Workload, seconds: u32) -> usize {
    let write = async |nth: u32| {
        sleep(nth * A_WHILE / WRITES_PER_SECOND).await;
        let ready = ready(cluster);
        !ready.is_empty()
            && is_served(workload, ready[nth as usize % ready.len()], CALL_TIMEOUT).await
    };
    let served = join_all((0..seconds * WRITES_PER_SECOND).map(write)).await;
    100 * served.iter().filter(|is_served| **is_served).count() / served.len()
}

/// Returns the percentage of writes that are served once the cluster has settled.
fn served_with(seed: u64, faults: &[Option<Fault>], has_rules: bool) -> usize {
    let swarm = |swarm: &mut Swarm| {
        zone(swarm);
        swarm.voters = faults.len() as u64;
    };
    run_scenario(seed, swarm, |cluster, workload| async move {
        for (_, node, _) in cluster.running() {
            if !has_rules {
                node.health().fitness().ignore_delays();
            }
        }
        sleep(A_WHILE).await;

        for (node_id, fault) in (1..).zip(faults) {
            fault.inspect(|fault| fault.inject(&cluster, node_id));
        }
        percent_served(&cluster, &workload, 15).await;
        percent_served(&cluster, &workload, 10).await
    })
}

#[test]
fn rules_cause_no_standstill_that_doing_nothing_avoids() {
    let mut standstills = Vec::new();
    let mut helped = 0;
    for seed in (0..SEEDS).chain(KEPT_SEEDS) {
        let world = World::new(seed, false);
        let voters = if world.chance(RngStream::Swarm, 250_000) { 5 } else { 3 };
        let draw = |_| world.chance(RngStream::Swarm, 600_000).then(|| Fault::draw(&world));
        let faults: Vec<_> = (0..voters).map(draw).collect();

        let with_rules = served_with(seed, &faults, true);
        let without_rules = served_with(seed, &faults, false);
        if without_rules > 0 && with_rules * 4 < without_rules {
            standstills.push(format!("seed {seed}, {with_rules} % of {without_rules}: {faults:?}"));
        }
        helped += usize::from(with_rules > without_rules);
    }
    assert!(standstills.is_empty(), "{standstills:#?}");
    assert!(helped > 0, "the rules must make a difference");
}

#[test]
fn shared_slow_storage_moves_nothing() {
    for (seed, sync) in (0..).zip([300, 450, 450, 600]) {
        run_scenario(seed, zone, |cluster, workload| async move {
            sleep(A_WHILE).await;
            let before = leader_and_term(&cluster);
            NODES.into_iter().for_each(|id| Fault::SlowLog(ms(sync)).inject(&cluster, id));

            let served = percent_served(&cluster, &workload, 20).await;
            assert_eq!(leader_and_term(&cluster), before, "{sync} ms");
            assert!(served >= 90, "{sync} ms: {served} %");
        });
    }
}

#[test]
fn transfer_is_refused_if_the_successor_cannot_win() {
    let cases = [
        (Fault::SlowCallsIn(FOREVER), "its calls do not reach node LEADER in time"),
        (Fault::SlowLog(ms(600)), "node LEADER is slow to sync its log"),
    ];
    for (fault, reason) in cases {
        run_scenario(0, zone, |cluster, workload| async move {
            sleep(A_WHILE).await;
            let (leader, term) = leader_and_term(&cluster);
            let [dead, follower] = others(leader)[..] else { unreachable!("three nodes") };
            let node = cluster.expect_node(leader);
            cluster.crash(dead);
            fault.inject(&cluster, leader);

            let operator = async {
                sleep(3 * A_WHILE).await;
                let refusal = node.leadership().transfer_leader(None, 3 * A_WHILE).await;
                assert_eq!(refusal, Err(TransferError::NotEligible(follower)), "{fault:?}");
                let why = node.leadership().why_no_successor(None).unwrap();
                assert!(why.contains(&reason.replace("LEADER", &leader.to_string())), "{why}");
                node.leadership().set_drained(true);
            };
            futures_util::join!(percent_served(&cluster, &workload, 12), operator);

            assert_eq!(leader_and_term(&cluster), (leader, term), "{fault:?}");
            let served = percent_served(&cluster, &workload, 10).await;
            assert!(served >= 90, "{fault:?}: {served} %");
        });
    }
}

#[test]
fn node_that_has_just_died_is_not_made_the_successor() {
    run_scenario(0, zone, |cluster, _| async move {
        sleep(A_WHILE).await;
        let before = leader_and_term(&cluster);
        let node = cluster.expect_node(before.0);
        let dead = others(before.0)[0];

        cluster.crash(dead);
        assert!(node.leadership().transfer_leader(Some(dead), 3 * A_WHILE).await.is_err());
        assert_eq!(leader_and_term(&cluster), before);
    });
}

#[test]
fn with_one_node_dead_a_slow_leader_does_not_make_the_follower_unready() {
    let faults = [Fault::SlowLog(ms(600)), Fault::SlowCallsIn(ms(900)), Fault::SlowLedger(ms(900))];
    for fault in faults {
        run_scenario(0, zone, |cluster, workload| async move {
            sleep(A_WHILE).await;
            let [leader, dead, sound] = roles(&cluster);
            cluster.crash(dead);
            fault.inject(&cluster, leader);

            let watch = async {
                for _ in 0..200 {
                    sleep(ms(100)).await;
                    let status = cluster.expect_node(sound).health().fitness().status();
                    assert_eq!(status.slow, None, "{fault:?}");
                }
            };
            let (served, ()) = futures_util::join!(percent_served(&cluster, &workload, 20), watch);
            assert!(served >= 90, "{fault:?}: {served} %");
        });
    }
}

#[test]
fn leadership_moves_only_to_a_node_with_more_routes() {
    run_scenario(0, zone, |cluster, _| async move {
        let portal = |name: &str| Route::Portal(name.to_owned());
        // Each pair is a node and a portal that it cannot reach.
        let probe = async |lacking: Vec<(u64, &'static str)>| {
            for (node_id, route) in &lacking {
                cluster.expect_node(*node_id).health().fitness().suspect_route(portal(route));
            }
            for node_id in NODES.repeat(8) {
                let node = cluster.expect_node(node_id);
                let routes = node.health().fitness().routes_to_probe();
                for route in routes {
                    let connected =
                        !lacking.iter().any(|it| it.0 == node_id && portal(it.1) == route);
                    node.health().fitness().record_probe(route, Some(connected), Duration::ZERO);
                }
                sleep(A_WHILE).await;
            }
        };
        let (leader, term) = leader_and_term(&cluster);
        let [first, second] = others(leader)[..] else { unreachable!("three nodes") };

        let portal_is_down = NODES.map(|node_id| (node_id, "a")).to_vec();
        let each_lacks_one = vec![(leader, "a"), (first, "b"), (second, "c")];
        for lacking in [portal_is_down, Vec::new(), each_lacks_one, Vec::new()] {
            probe(lacking).await;
            assert_eq!(leader_and_term(&cluster), (leader, term));
        }

        probe(vec![(leader, "a"), (first, "a")]).await;
        assert_eq!(leader_and_term(&cluster), (second, term + 1));
        let status = cluster.expect_node(leader).health().fitness().status();
        assert!(status.lacks_route && !status.leaves_gateways_to_peers, "{status:?}");
    });
}
