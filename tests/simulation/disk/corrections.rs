//! Directed scenarios in which an operator makes a mistake, and correcting its cause is enough.

use std::collections::BTreeSet;

use openraft::AsyncRuntime;
use stampede_storage::LogStore as _;
use stampede_storage::proto::RepairCause;
use stampede_testkit::runtime::SimRuntime;

use super::losses::Evidence;
use super::mistakes::Mistake;
use super::repairs::{
    assert_never_repaired, assert_no_leader, assert_recovers, assert_sells_with_nothing_lost,
    causes, crash, current, settled_with_a_sale, start, three, wait_until, with_voters,
    write_on_a_bare_majority,
};
use crate::availability::assert_sells;
use crate::cluster::Cluster;
use crate::directed::{A_WHILE, run_scenario, stalled_disk};
use crate::net::Cut;
use crate::swarm::Swarm;
use crate::world::sleep;

/// Makes the mistake on `count` of three nodes, the leader among them, and undoes it.
fn assert_correction_is_enough(mistake: Mistake, count: usize) {
    run_scenario(count as u64, with_voters(3), |cluster, workload| async move {
        SimRuntime::spawn(cluster.clone().sample());
        let nodes = settled_with_a_sale(&cluster, &workload).await;
        nodes[..count].iter().for_each(|node_id| cluster.make_mistake(*node_id, mistake));
        if count == 1 {
            assert_sells(&cluster, &workload).await;
        } else {
            assert!(!workload.sells(nodes[2], A_WHILE).await, "{count} nodes cannot write");
        }
        sleep(A_WHILE).await;
        assert!(cluster.node(nodes[0]).is_none(), "the mistake keeps the node down");
        nodes.iter().for_each(|node_id| cluster.log(*node_id).undo_mistake());
        assert_sells_with_nothing_lost(&cluster, &workload).await;
        assert_never_repaired(&cluster, &nodes);
    });
}

#[test]
fn cluster_sells_once_its_folders_are_readable_again() {
    (1..=3).for_each(|count| assert_correction_is_enough(Mistake::UnreadableFolder, count));
}

#[test]
fn cluster_sells_once_its_disks_have_room_again() {
    (1..=3).for_each(|count| assert_correction_is_enough(Mistake::FullDisk, count));
}

#[test]
fn cluster_sells_once_its_disks_are_writable_again() {
    (1..=3).for_each(|count| assert_correction_is_enough(Mistake::ReadOnlyDisk, count));
}

#[test]
fn cluster_sells_once_the_folders_of_a_majority_are_back() {
    (2..=3).for_each(|count| assert_correction_is_enough(Mistake::MissingFolder, count));
}

#[test]
fn one_missing_folder_is_rebuilt_only_if_the_permit_arrives() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let [leader, late, missing] = three(settled_with_a_sale(&cluster, &workload).await);
        let writes = cluster.log(leader).writes();
        cluster.cut(&BTreeSet::from([(leader, late)]), Cut::Refused);
        cluster.make_mistake(late, Mistake::MissingFolder);
        wait_until("the leader writes the permit's entry", || {
            cluster.log(leader).writes() > writes
        })
        .await;
        assert_sells(&cluster, &workload).await;
        cluster.log(late).undo_mistake();
        cluster.network.heal_all();
        assert_sells_with_nothing_lost(&cluster, &workload).await;

        // The unused permit does not block the next one.
        cluster.make_mistake(missing, Mistake::MissingFolder);
        assert_sells_with_nothing_lost(&cluster, &workload).await;
        assert_eq!(causes(&cluster, missing), [RepairCause::Corruption]);
        assert_never_repaired(&cluster, &[leader, late]);
    });
}

#[test]
fn majority_needs_no_absent_voter_after_its_disks_were_full() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let nodes = settled_with_a_sale(&cluster, &workload).await;
        cluster.crash(nodes[2]);
        nodes[..2].iter().for_each(|node_id| cluster.make_mistake(*node_id, Mistake::FullDisk));
        assert!(!workload.sells(nodes[0], A_WHILE).await);
        nodes[..2].iter().for_each(|node_id| cluster.log(*node_id).undo_mistake());
        assert_sells(&cluster, &workload).await;
        cluster.start(nodes[2]).await;
        assert_sells_with_nothing_lost(&cluster, &workload).await;
    });
}

/// Takes a snapshot on a running node, and waits until its log is purged up to it.
async fn purge_log(cluster: &Cluster, node_id: u64) {
    let node = cluster.expect_node(node_id);
    let index = node.trigger_snapshot(A_WHILE).await.unwrap();
    wait_until("the log is purged", || node.status().purged.is_some_and(|at| at.index >= index))
        .await;
}

#[test]
fn deleted_snapshots_are_built_again_for_a_follower_that_needs_one() {
    let keeps_no_log = |swarm: &mut Swarm| {
        with_voters(3)(swarm);
        swarm.entries_kept_after_snapshot = 0;
    };
    for (count, restarts) in [(1, false), (2, false), (3, false), (3, true)] {
        run_scenario(0, keeps_no_log, |cluster, workload| async move {
            SimRuntime::spawn(cluster.clone().sample());
            let nodes = settled_with_a_sale(&cluster, &workload).await;
            purge_log(&cluster, nodes[2]).await;
            cluster.crash(nodes[2]);
            assert_sells(&cluster, &workload).await;
            purge_log(&cluster, nodes[0]).await;
            purge_log(&cluster, nodes[1]).await;
            for node_id in nodes.iter().take(count) {
                cluster.make_mistake(*node_id, Mistake::DeletedSnapshots);
            }
            if restarts {
                crash(&cluster, &nodes);
            }
            start(&cluster, &nodes).await;
            // Nothing is sold meanwhile, so the new snapshot may be no newer than the deleted one.
            let is_installed = || cluster.world.counts().contains_key("snapshots installed");
            wait_until("the follower installs a snapshot", is_installed).await;
            let send_failed =
                cluster.world.counts().contains_key("deleted snapshots found by a send");
            assert_eq!(send_failed, !restarts);
            assert_sells_with_nothing_lost(&cluster, &workload).await;
            assert_never_repaired(&cluster, &nodes);
        });
    }
}

/// To consensus, the rebuild of an index is one very long apply.
#[test]
fn cluster_sells_after_a_long_apply_on_all_nodes() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let nodes = settled_with_a_sale(&cluster, &workload).await;
        for node_id in &nodes {
            cluster.ledger(*node_id).set_faults(stalled_disk(&cluster, 5 * A_WHILE));
        }
        assert!(!workload.sells(nodes[0], A_WHILE).await);
        for node_id in &nodes {
            cluster.ledger(*node_id).set_faults(cluster.swarm.disk.clone());
        }
        assert_sells_with_nothing_lost(&cluster, &workload).await;
        assert_never_repaired(&cluster, &nodes);
    });
}

#[test]
fn whole_stores_that_were_recorded_as_corrupt_start_on_all_nodes() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let nodes = settled_with_a_sale(&cluster, &workload).await;
        crash(&cluster, &nodes);
        nodes.iter().for_each(|node_id| cluster.record_corruption(*node_id));
        assert!(cluster.log(nodes[0]).integrity().suspected_corruption().is_some());
        start(&cluster, &nodes).await;
        assert_sells_with_nothing_lost(&cluster, &workload).await;
        assert_never_repaired(&cluster, &nodes);
    });
}

#[test]
fn withdrawn_corruption_hides_no_loss() {
    for cause in [RepairCause::TornWrite, RepairCause::LostWrites] {
        run_scenario(0, with_voters(3), |cluster, workload| async move {
            let note = |victim| (cluster.log(victim).writes(), cluster.copy_disk(victim));
            let ((kept, copy), victim, holders, stale) =
                write_on_a_bare_majority(&cluster, &workload, note).await;
            cluster.revert_ledger(victim, copy);
            if cause == RepairCause::TornWrite {
                cluster.lose_tail(victim, kept, Evidence::BadTail);
                cluster.record_corruption(victim);
            } else {
                // The log that is put back is an older one.
                cluster.record_corruption(victim);
                cluster.log(victim).lock().stored.rewind(kept);
            }
            start(&cluster, &[stale[0], victim]).await;
            assert_no_leader(&cluster).await;
            assert_eq!(current(&cluster, victim).cause, cause);
            start(&cluster, &holders).await;
            assert_recovers(&cluster, &workload).await;
        });
    }
}
