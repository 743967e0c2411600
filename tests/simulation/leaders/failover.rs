//! What happens between two leaders: early elections, reads on the old leader, and the votes of a
//! node that is still replaying its log.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::AsyncRuntime;
use stampede_consensus::Consistency;
use stampede_testkit::runtime::SimRuntime;

use super::slow_ledger;
use crate::cluster::{Cluster, ELECTION_TIMEOUT_MAX};
use crate::directed::{
    A_WHILE, SEEDS, for_each_seed, from, is_served, leader_and_term, others, roles,
    run_with_defaults, towards,
};
use crate::net::Cut;
use crate::world::{elapsed, sleep};

const MOMENT: Duration = Duration::from_millis(1);

fn applied(cluster: &Cluster, node_id: u64) -> u64 {
    cluster.expect_node(node_id).status().applied.map_or(0, |applied| applied.index)
}

#[test]
fn dead_leader_is_replaced_in_one_election_before_its_lease_ends() {
    for_each_seed(|seed, cluster, workload| async move {
        sleep(A_WHILE).await;
        let (leader, term) = leader_and_term(&cluster);
        let begun = elapsed();
        cluster.kill(leader);
        while cluster.leader().is_none() {
            sleep(MOMENT).await;
        }
        assert!(
            elapsed() - begun < ELECTION_TIMEOUT_MAX / 4,
            "seed {seed}: {:?}",
            elapsed() - begun
        );
        assert!(is_served(&workload, others(leader)[0], A_WHILE).await);
        sleep(A_WHILE).await;
        assert_eq!(leader_and_term(&cluster).1, term + 1, "seed {seed}");
    });
}

#[test]
fn follower_with_unapplied_entries_lets_the_other_lead() {
    for_each_seed(|seed, cluster, workload| async move {
        let [leader, slow, next] = roles(&cluster);
        slow_ledger(&cluster, slow, 10 * A_WHILE);
        for _ in 0..20 {
            assert!(is_served(&workload, leader, A_WHILE).await);
        }
        sleep(ELECTION_TIMEOUT_MAX).await;
        cluster.kill(leader);
        while cluster.leader().is_none() {
            sleep(MOMENT).await;
        }
        assert_eq!(cluster.leader(), Some(next), "seed {seed}");
        cluster.ledger(slow).set_faults(cluster.swarm.disk.calm());
    });
}

#[test]
fn broken_streams_and_one_refused_link_cause_no_election() {
    for_each_seed(|seed, cluster, _| async move {
        let before = leader_and_term(&cluster);
        for follower in others(before.0).into_iter().cycle().take(6) {
            let link = BTreeSet::from([(follower, before.0), (before.0, follower)]);
            cluster.cut(&link, Cut::Refused);
            cluster.running().iter().for_each(|(_, node, _)| node.leadership().on_append_broken());
            sleep(2 * ELECTION_TIMEOUT_MAX).await;
            cluster.heal(&link);
            sleep(ELECTION_TIMEOUT_MAX).await;
        }
        assert_eq!(leader_and_term(&cluster), before, "seed {seed}");
    });
}

/// The first response commits a write, so the old leader queues the commit position for the other
/// follower. That follower's old response must not count as a response to it.
#[test]
fn late_response_does_not_confirm_a_deposed_leader() {
    for_each_seed(|seed, cluster, workload| async move {
        sleep(A_WHILE).await;
        let (old, _) = leader_and_term(&cluster);
        cluster.cut(&towards(old), Cut::BlackHole);
        let writer = workload.clone();
        SimRuntime::spawn(async move { is_served(&writer, old, 10 * MOMENT).await });
        sleep(10 * MOMENT).await;
        cluster.cut(&from(old), Cut::BlackHole);
        while cluster.leader() == Some(old)
            || !is_served(&workload, others(old)[0], ELECTION_TIMEOUT_MAX).await
        {
            sleep(MOMENT).await;
        }
        let (new, _) = leader_and_term(&cluster);
        let node = cluster.expect_node(old);
        let acknowledged = applied(&cluster, new);
        let read = SimRuntime::spawn(async move {
            node.read(Consistency::Linearizable, A_WHILE).await.map(|read| read.index)
        });
        for peer in [others(old).into_iter().find(|peer| *peer != new).unwrap(), new] {
            sleep(10 * MOMENT).await;
            cluster.heal(&BTreeSet::from([(peer, old)]));
        }
        let read = read.await.unwrap();
        assert!(
            !matches!(read, Ok(index) if index < acknowledged),
            "seed {seed}: {read:?}, before {acknowledged}"
        );
    });
}

#[test]
fn node_votes_and_appends_while_it_replays_but_shows_no_older_state() {
    let replays = (0..SEEDS).filter(|seed| {
        run_with_defaults(*seed, |cluster, workload| async move {
            let [leader, slow, next] = roles(&cluster);
            for _ in 0..20 {
                assert!(is_served(&workload, leader, A_WHILE).await);
            }
            sleep(A_WHILE).await;
            // A later append makes this commit position durable.
            let shown = applied(&cluster, slow);
            assert!(is_served(&workload, leader, A_WHILE).await);
            sleep(A_WHILE).await;
            cluster.crash(slow);
            slow_ledger(&cluster, slow, 2 * A_WHILE);
            cluster.start(slow).await;
            if applied(&cluster, slow) >= shown {
                return false;
            }
            sleep(ELECTION_TIMEOUT_MAX).await;
            cluster.kill(leader);
            assert!(is_served(&workload, next, A_WHILE).await);
            assert!(applied(&cluster, slow) < shown && cluster.leader() == Some(next));
            cluster.crash(next);
            let read = cluster.expect_node(slow).read(Consistency::Stale, 10 * A_WHILE).await;
            assert!(read.unwrap().index >= shown, "it finishes without a leader");
            true
        })
    });
    assert!(replays.count() as u64 > SEEDS / 2);
}
