//! Directed scenarios in which an old copy that no peer can recognise forks the history, and the
//! node with the true one returns. Each finds planted bug 28.

use stampede_consensus::Consistency;
use stampede_domain::{Action, Command, OrderId};
use stampede_storage::{LedgerStore as _, LogStore as _};

use super::repairs::{
    SEEDS, crash, isolate, lose_calls, report, settled, start, three, with_voters,
};
use crate::cluster::Cluster;
use crate::directed::{A_WHILE, leader_and_term, others, purges_early, run_scenario};
use crate::swarm::Swarm;
use crate::world::sleep;

/// Submits past the oracle, which would report the fork.
pub async fn write(cluster: &Cluster, node_id: u64, count: u8) -> bool {
    let node = cluster.expect_node(node_id);
    for id in 0..count {
        if node
            .submit(
                vec![Command::new(Action::CancelOrder { order: OrderId::from_bytes([id; 16]) })],
                A_WHILE,
            )
            .await
            .is_err()
        {
            return false;
        }
    }
    true
}

/// Makes the other two nodes commit `writes` entries in place of those of the returned node, which
/// is stopped. With `in_same_term`, both histories have a leader in the same new term.
async fn fork(cluster: &Cluster, writes: u8, in_same_term: bool) -> u64 {
    let [mut holder, mut victim, stale] = three(settled(cluster).await);
    cluster.members().into_iter().for_each(|node_id| cluster.ledger(node_id).exempt_from_checks());
    cluster.crash(stale);
    let mut copy = cluster.copy_disk(victim);
    if in_same_term {
        let other_copy = cluster.copy_disk(holder);
        cluster
            .expect_node(holder)
            .leadership()
            .transfer_leader(Some(victim), A_WHILE)
            .await
            .unwrap();
        (holder, victim, copy) = (victim, holder, other_copy);
    }
    assert!(write(cluster, holder, 3).await);
    sleep(A_WHILE / 2).await;
    crash(cluster, &[holder, victim]);
    cluster.revert_disk(victim, copy);
    start(cluster, &[victim, stale]).await;
    sleep(A_WHILE).await;
    assert!(write(cluster, leader_and_term(cluster).0, writes).await);
    sleep(A_WHILE).await;
    holder
}

/// Lets `holder` return with `inspections` or without, and checks that all stop and nothing
/// changes.
async fn assert_stops(cluster: &Cluster, holder: u64, inspections: bool) {
    let stored = || {
        (
            cluster.ledger(holder).meta(),
            cluster.log(holder).durable_records().last().map(|it| it.bytes.clone()),
        )
    };
    isolate(cluster, holder);
    cluster.start(holder).await;
    // This waits for the replay of its log.
    cluster.expect_node(holder).read(Consistency::Stale, A_WHILE).await.unwrap();
    let before = stored();
    lose_calls(cluster, (!inspections).then_some("inspect"));
    cluster.network.heal_all();
    sleep(A_WHILE).await;
    assert!(report(cluster, holder).fork.is_some());
    lose_calls(cluster, None);
    for is_restarted in [false, true] {
        sleep(3 * A_WHILE).await;
        for (node_id, node, _) in cluster.running() {
            let report = report(cluster, node_id);
            let status = node.status();
            assert!(
                report.fork.is_some() && report.history.is_empty(),
                "node {node_id}: {report:?}"
            );
            assert!(
                !status.hears_leader
                    && status.members.iter().all(|member| member.ledger_differs.is_none()),
                "{status:?}"
            );
            assert!(
                !write(cluster, node_id, 1).await
                    && node.read(Consistency::Linearizable, A_WHILE).await.is_err()
            );
            assert!(node.read(Consistency::Stale, A_WHILE).await.is_ok());
        }
        if !is_restarted {
            assert!(stored() == before, "the true history is intact");
            crash(cluster, &cluster.members());
            // The others remember the fork without the node that found it.
            start(cluster, &others(holder)).await;
        }
    }
}

#[test]
fn contradicted_node_overwrites_nothing_and_stops_the_cluster() {
    for seed in 0..SEEDS {
        for (writes, inspections) in [(1, true), (1, false), (9, false)] {
            run_scenario(seed, with_voters(3), |cluster, _workload| async move {
                assert_stops(&cluster, fork(&cluster, writes, false).await, inspections).await;
            });
        }
    }
}

#[test]
fn halt_is_durable_before_it_is_reported() {
    run_scenario(0, with_voters(3), |cluster, _workload| async move {
        let holder = fork(&cluster, 1, false).await;
        cluster.start(holder).await;
        let is_reported = |node_id| {
            let reported = report(&cluster, node_id).fork;
            assert!(
                reported.is_none() || reported == cluster.log(node_id).integrity().fork,
                "node {node_id}"
            );
            reported.is_some()
        };
        for _ in 0..10_000 {
            if cluster.members().into_iter().filter(|node_id| is_reported(*node_id)).count() == 3 {
                return;
            }
            sleep(A_WHILE / 2_000).await;
        }
        panic!("not every node has halted");
    });
}

#[test]
fn fork_within_one_term_is_found() {
    for (seed, inspections) in (0..).zip([true, false]) {
        run_scenario(seed, with_voters(3), |cluster, _workload| async move {
            assert_stops(&cluster, fork(&cluster, 9, true).await, inspections).await;
        });
    }
}

#[test]
fn snapshot_of_another_history_is_not_installed() {
    let purges = |swarm: &mut Swarm| {
        with_voters(3)(swarm);
        purges_early(swarm);
    };
    run_scenario(0, purges, |cluster, _workload| async move {
        let holder = fork(&cluster, 30, false).await;
        assert_stops(&cluster, holder, false).await;
        assert!(cluster.world.counts().contains_key("snapshots sent"));
    });
}

#[test]
fn corrupt_node_with_the_true_history_keeps_its_stores() {
    for (seed, writes) in (0..).zip([0, 9]) {
        run_scenario(seed, with_voters(3), |cluster, _workload| async move {
            let holder = fork(&cluster, writes, false).await;
            cluster.corrupt(holder);
            cluster.start(holder).await;
            sleep(3 * A_WHILE).await;
            assert!(cluster.log(holder).must_set_aside());
            assert!(
                others(holder).into_iter().all(|node_id| report(&cluster, node_id).fork.is_some())
            );
        });
    }
}
