//! Directed scenarios with disks that lose data. `make simulated-bugs` runs them with each planted
//! bug that removes a safeguard, and the comments name the bugs that a test finds.

use std::collections::BTreeSet;

use stampede_consensus::CurrentRepair;
use stampede_consensus::proto::VoteRequest;
use stampede_consensus::repair::report::RepairReport;
use stampede_consensus::{RetryReason, SubmitError};
use stampede_domain::FeatureLevel;
use stampede_storage::proto::RepairCause;
use stampede_storage::{LedgerStore as _, RepairPolicy, Vote};

use super::losses::Evidence;
use crate::availability::assert_sells;
use crate::cluster::Cluster;
use crate::directed::{A_WHILE, is_served, leader_and_term, no_op, purges_early, run_scenario};
use crate::net::Cut;
use crate::run::settle;
use crate::swarm::{NetworkFaults, REPAIRS, Swarm};
use crate::workload::Workload;
use crate::world::{elapsed, sleep};

pub const SEEDS: u64 = 3;

pub fn with_voters(voters: u64) -> impl Fn(&mut Swarm) {
    move |swarm| (swarm.voters, swarm.repair) = (voters, REPAIRS)
}

/// Waits until the level is raised and all nodes are idle. Returns the leader, then the followers.
pub async fn settled(cluster: &Cluster) -> Vec<u64> {
    sleep(A_WHILE).await;
    let (leader, _) = leader_and_term(cluster);
    assert!(cluster.repairs_itself(leader));
    std::iter::once(leader)
        .chain(cluster.members().into_iter().filter(|node_id| *node_id != leader))
        .collect()
}

/// Like [`settled`], with a sale that all nodes have applied.
pub async fn settled_with_a_sale(cluster: &Cluster, workload: &Workload) -> Vec<u64> {
    workload.open().await;
    assert_sells(cluster, workload).await;
    settled(cluster).await
}

pub fn three(nodes: Vec<u64>) -> [u64; 3] {
    nodes.try_into().expect("three nodes")
}

/// Checks that the cluster sells, and that every member has all that was acknowledged.
pub async fn assert_sells_with_nothing_lost(cluster: &Cluster, workload: &Workload) {
    assert_sells(cluster, workload).await;
    settle(cluster, workload).await;
    assert!(!cluster.world.is_violated(), "{:?}", cluster.world.violations());
    for node_id in cluster.members() {
        assert_eq!(report(cluster, node_id).fork, None, "node {node_id}");
    }
}

pub fn assert_never_repaired(cluster: &Cluster, nodes: &[u64]) {
    for node_id in nodes {
        let causes = causes(cluster, *node_id);
        assert!(causes.is_empty(), "node {node_id}: {causes:?}");
    }
}

pub async fn wait_until(what: &str, holds: impl Fn() -> bool) {
    let deadline = elapsed() + 20 * A_WHILE;
    while !holds() {
        assert!(elapsed() < deadline, "timed out waiting until {what}");
        sleep(A_WHILE / 100).await;
    }
}

pub async fn write_three(workload: &Workload, node_id: u64) {
    for _ in 0..3 {
        assert!(is_served(workload, node_id, A_WHILE).await);
    }
}

pub async fn start(cluster: &Cluster, nodes: &[u64]) {
    for node_id in nodes {
        cluster.start(*node_id).await;
    }
}

pub fn crash(cluster: &Cluster, nodes: &[u64]) {
    nodes.iter().for_each(|node_id| cluster.crash(*node_id));
}

pub fn isolate(cluster: &Cluster, node_id: u64) {
    let links =
        cluster.members().into_iter().flat_map(|other| [(node_id, other), (other, node_id)]);
    cluster.cut(&links.collect(), Cut::Refused);
}

pub fn lose_calls(cluster: &Cluster, name: Option<&'static str>) {
    cluster.network.set_faults(NetworkFaults { loses: name, ..cluster.swarm.network.clone() });
}

pub fn report(cluster: &Cluster, node_id: u64) -> RepairReport {
    cluster.expect_node(node_id).repair().report()
}

pub fn current(cluster: &Cluster, node_id: u64) -> CurrentRepair {
    report(cluster, node_id).current.expect("it is in repair")
}

pub fn causes(cluster: &Cluster, node_id: u64) -> Vec<RepairCause> {
    report(cluster, node_id).history.iter().map(|repair| repair.cause()).collect()
}

pub async fn assert_no_leader(cluster: &Cluster) {
    for _ in 0..20 {
        sleep(A_WHILE / 10).await;
        assert_eq!(cluster.leader(), None, "a leader was elected without the acknowledged entries");
    }
}

/// Checks that every node serves and is out of repair. The run's checks compare their entries.
pub async fn assert_recovers(cluster: &Cluster, workload: &Workload) {
    sleep(2 * A_WHILE).await;
    for node_id in cluster.members() {
        let RepairReport { current, fork, history, .. } = report(cluster, node_id);
        assert_eq!((current, fork), (None, None), "node {node_id}");
        assert!(history.iter().all(|repair| repair.finished_at_ms.is_some()), "{history:?}");
        assert!(is_served(workload, node_id, A_WHILE).await, "node {node_id}");
    }
}

/// Lets a bare majority acknowledge writes, and stops all nodes. Calls `before` with a follower of
/// that majority first. Returns its result, that follower, the rest of the majority, and the
/// others.
pub async fn write_on_a_bare_majority<T>(
    cluster: &Cluster,
    workload: &Workload,
    before: impl FnOnce(u64) -> T,
) -> (T, u64, Vec<u64>, Vec<u64>) {
    let nodes = settled(cluster).await;
    let (majority, stale) = nodes.split_at(nodes.len() / 2 + 1);
    let (victim, holders) = majority.split_last().unwrap();
    crash(cluster, stale);
    let noted = before(*victim);
    write_three(workload, holders[0]).await;
    sleep(A_WHILE / 2).await;
    crash(cluster, majority);
    (noted, *victim, holders.to_vec(), stale.to_vec())
}

/// Like [`write_on_a_bare_majority`], and the follower then loses those writes.
pub async fn lose_acknowledged_tail(
    cluster: &Cluster,
    workload: &Workload,
    evidence: Evidence,
) -> (u64, Vec<u64>, Vec<u64>) {
    let note = |victim| (cluster.log(victim).writes(), cluster.copy_disk(victim));
    let ((kept, copy), victim, holders, stale) =
        write_on_a_bare_majority(cluster, workload, note).await;
    cluster.revert_ledger(victim, copy);
    cluster.lose_tail(victim, kept, evidence);
    (victim, holders, stale)
}

/// Bugs 19, 20, 22 and 24.
#[test]
fn node_that_lost_its_tail_waits_for_the_only_copy() {
    let cases = [
        (3, Evidence::Mark),
        (3, Evidence::BadTail),
        (5, Evidence::Mark),
        (5, Evidence::BadTail),
        (3, Evidence::ExactMark),
    ];
    for (seed, (voters, evidence)) in (0..).zip(cases) {
        run_scenario(seed, with_voters(voters), |cluster, workload| async move {
            let (victim, holders, stale) =
                lose_acknowledged_tail(&cluster, &workload, evidence).await;
            start(&cluster, &[&stale[..], &[victim]].concat()).await;
            assert_no_leader(&cluster).await;
            let CurrentRepair { is_waiting, waits_for, .. } = current(&cluster, victim);
            assert_eq!(
                (is_waiting, BTreeSet::from_iter(waits_for)),
                (true, holders.iter().copied().collect())
            );
            start(&cluster, &holders).await;
            assert_recovers(&cluster, &workload).await;
        });
    }
}

#[test]
fn torn_write_needs_the_absent_voter_only_if_the_mark_is_not_exact() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let [absent, torn, intact] = three(settled_with_a_sale(&cluster, &workload).await);
        cluster.crash(absent);
        cluster.kill(torn);
        cluster.lose_tail(torn, cluster.log(torn).writes(), Evidence::ExactMark);
        cluster.start(torn).await;
        assert_sells(&cluster, &workload).await;
        assert_never_repaired(&cluster, &[torn, intact]);

        crash(&cluster, &[torn, intact]);
        cluster.lose_tail(torn, cluster.log(torn).writes(), Evidence::BadTail);
        start(&cluster, &[torn, intact]).await;
        assert_no_leader(&cluster).await;
        assert_eq!(current(&cluster, torn).waits_for, [absent]);
        cluster.start(absent).await;
        assert_sells_with_nothing_lost(&cluster, &workload).await;
    });
}

/// Bug 21.
#[test]
fn node_that_lost_its_vote_does_not_follow_the_deposed_leader() {
    for seed in 0..SEEDS {
        run_scenario(seed, with_voters(3), |cluster, workload| async move {
            let nodes = settled(&cluster).await;
            let before = nodes
                .iter()
                .map(|node_id| (cluster.log(*node_id).writes(), cluster.copy_disk(*node_id)));
            let before: Vec<_> = before.collect();
            let deposed = nodes[0];
            isolate(&cluster, deposed);
            sleep(A_WHILE).await;
            let (leader, _) = leader_and_term(&cluster);
            let victim = if leader == nodes[1] { 2 } else { 1 };
            write_three(&workload, leader).await;
            crash(&cluster, &nodes[1..]);
            cluster.revert_ledger(nodes[victim], before[victim].1.clone());
            cluster.lose_tail(nodes[victim], before[victim].0, Evidence::BadTail);
            cluster.network.heal_all();
            cluster.start(nodes[victim]).await;
            sleep(2 * A_WHILE).await;
            assert!(!is_served(&workload, deposed, A_WHILE).await, "seed {seed}");
            cluster.start(leader).await;
            assert_recovers(&cluster, &workload).await;
        });
    }
}

/// Bug 23.
#[test]
fn node_with_a_floor_votes_for_no_shorter_log() {
    for seed in 0..SEEDS {
        run_scenario(seed, with_voters(3), |cluster, workload| async move {
            let (victim, holders, _) =
                lose_acknowledged_tail(&cluster, &workload, Evidence::Mark).await;
            lose_calls(&cluster, Some("pre-vote"));
            start(&cluster, &cluster.members()).await;
            sleep(A_WHILE).await;
            assert!(!current(&cluster, victim).is_waiting, "all members have responded");
            crash(&cluster, &holders);
            lose_calls(&cluster, None);
            assert_no_leader(&cluster).await;
            start(&cluster, &holders).await;
            assert_recovers(&cluster, &workload).await;
        });
    }
}

/// Bug 25. With the forgotten vote and its own, the candidate needs one more of five.
#[test]
fn forgotten_vote_that_is_still_in_flight_elects_no_one() {
    run_scenario(0, with_voters(5), |cluster, workload| async move {
        let [leader, candidate, victim, third, _] = settled(&cluster).await[..] else {
            unreachable!("five nodes")
        };
        let status = cluster.expect_node(leader).status();
        let vote = Some(Vote { term: status.term + 1, node_id: candidate, committed: false });
        let request = VoteRequest {
            vote,
            last_log: status.applied,
            leadership_transfer: true,
            ..VoteRequest::default()
        };
        crash(&cluster, &[candidate]);
        isolate(&cluster, victim);
        let kept = cluster.log(victim).writes();
        assert!(cluster.expect_node(victim).on_vote(request).await.unwrap().granted);
        cluster.crash(victim);
        cluster.lose_tail(victim, kept, Evidence::BadTail);
        cluster.network.heal_all();
        cluster.start(victim).await;
        sleep(A_WHILE).await;
        assert_eq!(
            (report(&cluster, victim).current, leader_and_term(&cluster)),
            (None, (leader, status.term))
        );
        assert!(!cluster.expect_node(third).on_vote(request).await.unwrap().granted);
        cluster.start(candidate).await;
        assert_recovers(&cluster, &workload).await;
    });
}

#[test]
fn cluster_returns_from_torn_writes_on_all_nodes_once_all_run() {
    for (seed, voters) in (0..).zip([3, 3, 5, 5]) {
        run_scenario(seed, with_voters(voters), |cluster, workload| async move {
            let nodes = settled(&cluster).await;
            crash(&cluster, &nodes);
            nodes.iter().for_each(|node_id| {
                cluster.lose_tail(*node_id, cluster.log(*node_id).writes(), Evidence::BadTail)
            });
            start(&cluster, &nodes[1..]).await;
            assert_no_leader(&cluster).await;
            assert_eq!(current(&cluster, nodes[1]).waits_for, [nodes[0]]);
            cluster.start(nodes[0]).await;
            assert_recovers(&cluster, &workload).await;
        });
    }
}

#[test]
fn leader_that_outlives_the_losses_of_both_followers_repairs_them() {
    for seed in 0..SEEDS {
        run_scenario(seed, with_voters(3), |cluster, workload| async move {
            let nodes = settled(&cluster).await;
            write_three(&workload, nodes[0]).await;
            sleep(A_WHILE / 10).await;
            crash(&cluster, &nodes[1..]);
            nodes[1..].iter().for_each(|node_id| cluster.lose_tail(*node_id, 0, Evidence::Mark));
            start(&cluster, &nodes[1..]).await;
            assert_recovers(&cluster, &workload).await;
        });
    }
}

/// Bug 30.
#[test]
fn cluster_stays_down_when_every_copy_is_lost() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let note = |_| {
            cluster
                .members()
                .into_iter()
                .map(|it| (it, cluster.log(it).writes(), cluster.copy_disk(it)))
                .collect()
        };
        let (before, victim, _, stale): (Vec<_>, _, _, _) =
            write_on_a_bare_majority(&cluster, &workload, note).await;
        for (node_id, kept, copy) in
            before.into_iter().filter(|(node_id, ..)| !stale.contains(node_id))
        {
            cluster.revert_ledger(node_id, copy);
            cluster.lose_tail(node_id, kept, Evidence::Mark);
        }
        start(&cluster, &cluster.members()).await;
        assert_no_leader(&cluster).await;
        assert!(current(&cluster, victim).is_history_lost);
    });
}

/// Bug 26.
#[test]
fn old_copy_is_noticed_after_an_election() {
    for (seed, voters) in (0..).zip([3, 3, 5]) {
        run_scenario(seed, with_voters(voters), |cluster, workload| async move {
            let nodes = settled(&cluster).await;
            let copy = cluster.copy_disk(nodes[1]);
            write_three(&workload, nodes[0]).await;
            sleep(A_WHILE / 2).await;
            crash(&cluster, &nodes);
            start(&cluster, &[&nodes[..1], &nodes[2..]].concat()).await;
            sleep(A_WHILE).await;
            cluster.revert_disk(nodes[1], copy);
            cluster.start(nodes[1]).await;
            assert_recovers(&cluster, &workload).await;
            assert_eq!(causes(&cluster, nodes[1]), [RepairCause::OldCopy]);
        });
    }
}

/// Bug 26. The stale node knows of no lost entry, only of a start that the copy lacks.
#[test]
fn old_copy_is_noticed_by_a_start_that_it_lacks() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let [leader, victim, stale] = three(settled(&cluster).await);
        cluster.crash(victim);
        let copy = cluster.copy_disk(victim);
        cluster.start(victim).await;
        sleep(A_WHILE).await;
        cluster.crash(stale);
        write_three(&workload, leader).await;
        crash(&cluster, &[leader, victim]);
        cluster.revert_disk(victim, copy);
        // A start that no peer sees must not erase the evidence.
        cluster.start(victim).await;
        cluster.crash(victim);
        start(&cluster, &[victim, stale]).await;
        assert_no_leader(&cluster).await;
        assert_eq!(current(&cluster, victim).cause, RepairCause::OldCopy);
        cluster.start(leader).await;
        assert_recovers(&cluster, &workload).await;
        cluster.crash(victim);
        cluster.start(victim).await;
        assert_recovers(&cluster, &workload).await;
        assert_eq!(causes(&cluster, victim), [RepairCause::OldCopy], "one repair settles it");
    });
}

/// Bug 27.
#[test]
fn distrusted_restart_covers_an_old_copy_that_no_peer_can_recognise() {
    for (seed, voters) in (0..).zip([3, 5]) {
        run_scenario(seed, with_voters(voters), |cluster, workload| async move {
            let (copy, victim, holders, stale) =
                write_on_a_bare_majority(&cluster, &workload, |it| cluster.copy_disk(it)).await;
            cluster.revert_disk(victim, copy);
            cluster.reboot(victim);
            start(&cluster, &[&stale[..], &[victim]].concat()).await;
            assert_no_leader(&cluster).await;
            start(&cluster, &holders).await;
            assert_recovers(&cluster, &workload).await;
            let listed = cluster
                .members()
                .into_iter()
                .flat_map(|it| causes(&cluster, it).into_iter().map(move |why| (it, why)));
            assert_eq!(
                listed.collect::<Vec<_>>(),
                [(victim, RepairCause::OldCopy)],
                "the returning nodes knew better"
            );
        });
    }
}

/// The third node is intact, but may lack what the other two have committed and lost.
#[test]
fn every_node_doubts_the_history_once_a_majority_has_rebooted() {
    let has_target =
        |swarm: &mut Swarm| swarm.repair = RepairPolicy { has_target: true, ..REPAIRS };
    run_scenario(0, has_target, |cluster, _workload| async move {
        let doubting = || {
            let running = cluster.running().into_iter();
            running
                .filter(|(_, node, _)| {
                    node.replica().doubts_history() && node.replica().holds_proposals()
                })
                .count()
        };
        for (count, expected) in [(1, 0), (2, 3)] {
            let rebooted = &settled(&cluster).await[1..=count];
            crash(&cluster, rebooted);
            rebooted.iter().for_each(|node_id| cluster.reboot(*node_id));
            start(&cluster, rebooted).await;
            sleep(2 * A_WHILE).await;
            assert_eq!(doubting(), expected, "{count} rebooted");
        }

        let (leader, _) = leader_and_term(&cluster);
        cluster.expect_node(leader).repair().trust_history().await.unwrap();
        sleep(A_WHILE).await;
        assert_eq!(doubting(), 0, "the followers take over the leader's trust");
        cluster.running().iter().for_each(|(_, node, _)| node.replica().hold_proposals(false));
    });
}

#[test]
fn corrupt_node_keeps_its_stores_until_a_majority_has_its_entries() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let ((), victim, holders, stale) =
            write_on_a_bare_majority(&cluster, &workload, drop).await;
        cluster.corrupt(victim);
        start(&cluster, &[holders[0], victim]).await;
        sleep(2 * A_WHILE).await;
        assert!(
            cluster.log(victim).must_set_aside()
                && !cluster.log(victim).durable_records().is_empty()
        );
        start(&cluster, &stale).await;
        assert_recovers(&cluster, &workload).await;
        assert_eq!(causes(&cluster, victim), [RepairCause::Corruption]);
    });
}

#[test]
fn node_that_awaits_its_snapshot_refuses_calls_at_once() {
    let purges = |swarm: &mut Swarm| {
        with_voters(3)(swarm);
        purges_early(swarm);
    };
    run_scenario(0, purges, |cluster, workload| async move {
        let [leader, victim, _] = three(settled_with_a_sale(&cluster, &workload).await);
        cluster.crash(victim);
        cluster.corrupt(victim);
        for _ in 0..4 {
            write_three(&workload, leader).await;
        }
        lose_calls(&cluster, Some("snapshot"));
        cluster.start(victim).await;
        sleep(2 * A_WHILE).await;
        assert!(!current(&cluster, victim).is_waiting);

        let begun = elapsed();
        let node = cluster.expect_node(victim);
        let refusal = SubmitError::Retry { leader: Some(leader), reason: RetryReason::CatchingUp };
        assert_eq!(node.require_level(FeatureLevel::SELLING, A_WHILE).await, Err(refusal.clone()));
        assert_eq!(node.submit(vec![no_op()], A_WHILE).await.err(), Some(refusal));
        assert_eq!(elapsed(), begun);
        drop(node);
        lose_calls(&cluster, None);
        wait_until("it is repaired", || report(&cluster, victim).current.is_none()).await;
        assert_recovers(&cluster, &workload).await;
    });
}

/// Bug 31.
#[test]
fn diverged_nodes_are_rebuilt_one_at_a_time() {
    let purges = |swarm: &mut Swarm| {
        with_voters(5)(swarm);
        purges_early(swarm);
    };
    run_scenario(0, purges, |cluster, workload| async move {
        let nodes = settled(&cluster).await;
        write_three(&workload, nodes[0]).await;
        sleep(A_WHILE).await;
        cluster.network.set_snapshot_time(2 * A_WHILE);
        nodes[1..3]
            .iter()
            .for_each(|node_id| cluster.ledger(*node_id).diverge(&node_id.to_string()));
        let until = elapsed() + 12 * A_WHILE;
        while elapsed() < until {
            let is_out = |node_id: &&u64| {
                cluster
                    .node(**node_id)
                    .is_none_or(|(node, _)| node.repair().report().current.is_some())
            };
            assert!(nodes.iter().filter(is_out).count() <= 1, "two nodes are rebuilt at once");
            sleep(A_WHILE / 100).await;
        }
        assert_recovers(&cluster, &workload).await;
        sleep(A_WHILE).await;
        for node_id in &nodes[1..3] {
            assert_eq!(causes(&cluster, *node_id), [RepairCause::Divergence]);
            assert_eq!(cluster.ledger(*node_id).meta(), cluster.ledger(nodes[0]).meta());
        }
    });
}
