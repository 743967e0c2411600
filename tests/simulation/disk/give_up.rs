//! Directed scenarios in which an operator gives up the members that a cluster waits for.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::AsyncRuntime;
use stampede_consensus::MemberChange;
use stampede_consensus::proto::InspectRequest;
use stampede_consensus::repair::give_up::{GiveUpError, GiveUpPlan};
use stampede_testkit::runtime::SimRuntime;

use super::forks::write;
use super::losses::Evidence;
use super::repairs::{
    assert_no_leader, assert_recovers, assert_sells_with_nothing_lost, crash, current, isolate,
    lose_acknowledged_tail, lose_calls, report, settled, settled_with_a_sale, start, three,
    wait_until, with_voters,
};
use crate::availability::assert_sells;
use crate::cluster::{Cluster, SPARE};
use crate::directed::{A_WHILE, run_scenario, stalled_disk};
use crate::members;
use crate::swarm::DiskFaults;
use crate::workload::Workload;
use crate::world::sleep;

fn all_but(cluster: &Cluster, absent: &[u64]) -> Vec<u64> {
    cluster.members().into_iter().filter(|node_id| !absent.contains(node_id)).collect()
}

/// Cuts the power of all nodes, which tears the logs of `torn`. All but `absent` return, and wait.
async fn cut_power(cluster: &Cluster, torn: &[u64], absent: &[u64]) {
    crash(cluster, &cluster.members());
    for node_id in torn {
        cluster.lose_tail(*node_id, cluster.log(*node_id).writes(), Evidence::BadTail);
    }
    start(cluster, &all_but(cluster, absent)).await;
    assert_no_leader(cluster).await;
}

/// Asks each remaining node in turn, until one decides.
pub async fn ask(
    cluster: &Cluster,
    absent: &[u64],
    dry_run: bool,
) -> Result<GiveUpPlan, GiveUpError> {
    let members: BTreeSet<u64> = absent.iter().copied().collect();
    for node_id in all_but(cluster, absent) {
        let Some((node, _)) = cluster.node(node_id) else { continue };
        let result = node.repair().give_up(&members, dry_run).await;
        if !matches!(result, Err(GiveUpError::AskOther(_))) {
            return result;
        }
    }
    panic!("every node refers to another");
}

async fn give_up(cluster: &Cluster, absent: &[u64]) -> GiveUpPlan {
    ask(cluster, absent, false).await.unwrap()
}

async fn assert_none_is_fenced(cluster: &Cluster) {
    // A fence is reported only once it is durable.
    sleep(A_WHILE / 10).await;
    for (node_id, ..) in cluster.running() {
        assert!(report(cluster, node_id).given_up.is_empty(), "node {node_id}");
    }
}

async fn assert_refused(cluster: &Cluster, absent: &[u64], refusal: GiveUpError) {
    assert_eq!(ask(cluster, absent, false).await, Err(refusal));
    assert_none_is_fenced(cluster).await;
}

/// Checks that the rest remove `leaving` with no further command, and have lost nothing.
async fn assert_goes_on_without(cluster: &Cluster, workload: &Workload, leaving: &[u64]) {
    for node_id in all_but(cluster, leaving) {
        let node = cluster.expect_node(node_id);
        let are_removed = || leaving.iter().all(|member| node.replica().was_removed(*member));
        wait_until("the members are removed", are_removed).await;
    }
    leaving.iter().for_each(|node_id| cluster.retire(*node_id));
    assert_sells_with_nothing_lost(cluster, workload).await;
}

#[test]
fn bare_majority_goes_on_with_a_sale_that_only_its_torn_log_holds() {
    for voters in [3, 5] {
        run_scenario(0, with_voters(voters), |cluster, workload| async move {
            let nodes = settled_with_a_sale(&cluster, &workload).await;
            let (absent, rest) = nodes.split_at(nodes.len() / 2);
            let (torn, stale) = rest.split_at(1);
            crash(&cluster, stale);
            assert_sells(&cluster, &workload).await;
            cut_power(&cluster, torn, absent).await;

            let plan = ask(&cluster, absent, true).await.unwrap();
            assert_eq!(plan.remaining_voters, BTreeSet::from_iter(rest.iter().copied()));
            assert_none_is_fenced(&cluster).await;
            assert_eq!(give_up(&cluster, absent).await, plan);
            assert_goes_on_without(&cluster, &workload, absent).await;
            assert!(give_up(&cluster, absent).await.is_removed);
        });
    }
}

#[test]
fn voters_go_on_without_a_dead_learner() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let voters = settled_with_a_sale(&cluster, &workload).await;
        assert!(members::joins(&cluster).await);
        settled(&cluster).await;
        cut_power(&cluster, &voters[..2], &[SPARE]).await;
        assert_eq!(give_up(&cluster, &[SPARE]).await.remaining_voters.len(), 3);
        assert_goes_on_without(&cluster, &workload, &[SPARE]).await;
    });
}

#[test]
fn joint_configuration_needs_a_majority_of_both_halves_and_is_finished() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let nodes = settled_with_a_sale(&cluster, &workload).await;
        let [leader, late, old] = three(nodes);
        assert!(members::joins(&cluster).await);
        settled(&cluster).await;
        let node = cluster.expect_node(leader);
        // The leader has not noticed yet that the new half has no majority.
        crash(&cluster, &[late]);
        cluster.log(SPARE).set_faults(stalled_disk(&cluster, 10 * A_WHILE));
        let replacement = MemberChange::Replace { old, new: SPARE };
        assert!(node.change_members(replacement, false, A_WHILE / 10).await.is_err());
        assert!(node.status().joint);
        cut_power(&cluster, &[old, late], &[late, SPARE]).await;
        assert_refused(&cluster, &[late, SPARE], GiveUpError::NoMajority).await;
        cluster.start(late).await;
        give_up(&cluster, &[SPARE]).await;
        assert_goes_on_without(&cluster, &workload, &[SPARE, old]).await;
    });
}

#[test]
fn crash_before_the_fence_is_durable_changes_nothing() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let nodes = settled_with_a_sale(&cluster, &workload).await;
        let (absent, rest) = nodes.split_at(1);
        cut_power(&cluster, &rest[..1], absent).await;
        let slow = DiskFaults { sync: (1_000_000, 1_000_000), ..cluster.swarm.disk.clone() };
        rest.iter().for_each(|node_id| cluster.log(*node_id).set_faults(slow.clone()));
        let in_time = SimRuntime::timeout(A_WHILE / 2, give_up(&cluster, absent)).await.is_ok();
        assert!(!in_time, "the command waits for the sync");
        assert!(current(&cluster, rest[0]).is_waiting, "so does the floor");
        for node_id in rest {
            cluster.log(*node_id).set_faults(cluster.swarm.disk.clone());
        }
        cut_power(&cluster, &[], absent).await;
        assert!(!give_up(&cluster, absent).await.was_begun);
        assert_goes_on_without(&cluster, &workload, absent).await;
    });
}

#[test]
fn crash_after_the_command_needs_no_second_one() {
    // The delays span the spread of the fence, the survey, the election and the removal.
    for delay_ms in [0, 60, 150, 300] {
        for crashed in [1_usize, 2] {
            run_scenario(delay_ms, with_voters(3), |cluster, workload| async move {
                let nodes = settled_with_a_sale(&cluster, &workload).await;
                cut_power(&cluster, &nodes[1..2], &nodes[..1]).await;
                give_up(&cluster, &nodes[..1]).await;
                sleep(Duration::from_millis(delay_ms)).await;
                cluster.crash(nodes[crashed]);
                cluster.start(nodes[crashed]).await;
                assert_goes_on_without(&cluster, &workload, &nodes[..1]).await;
            });
        }
    }
}

#[test]
fn sale_with_a_member_that_returns_while_one_node_has_the_fence_is_kept() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let [absent, torn, _] = three(settled_with_a_sale(&cluster, &workload).await);
        cut_power(&cluster, &[torn], &[absent]).await;
        give_up(&cluster, &[absent]).await;
        assert_eq!(report(&cluster, torn).given_up, [absent]);
        cluster.crash(torn);
        cluster.start(absent).await;
        assert_sells(&cluster, &workload).await;
        cluster.start(torn).await;
        assert_goes_on_without(&cluster, &workload, &[absent]).await;
    });
}

/// The stated risk comes true: only the fenced leader still has some committed entries.
#[test]
fn fenced_leader_that_returns_with_lost_entries_neither_commits_nor_halts_the_rest() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let [leader, torn, stale] = three(settled_with_a_sale(&cluster, &workload).await);
        cluster.ledger(leader).exempt_from_checks();
        cluster.ledger(torn).exempt_from_checks();
        cluster.crash(stale);
        let kept = cluster.log(torn).writes();
        let copy = cluster.copy_disk(torn);
        assert!(write(&cluster, leader, 3).await);
        isolate(&cluster, leader);
        cluster.crash(torn);
        cluster.revert_ledger(torn, copy);
        cluster.lose_tail(torn, kept, Evidence::BadTail);
        start(&cluster, &[torn, stale]).await;
        sleep(A_WHILE / 2).await;

        // Without an election, only the fence keeps the leader out.
        lose_calls(&cluster, Some("pre-vote"));
        give_up(&cluster, &[leader]).await;
        for node_id in [torn, stale] {
            wait_until("the fence is durable", || report(&cluster, node_id).given_up == [leader])
                .await;
        }
        cluster.network.heal_all();
        sleep(A_WHILE).await;
        assert!(!write(&cluster, leader, 1).await);
        lose_calls(&cluster, None);
        assert_sells(&cluster, &workload).await;
        // This leaves time for the old leader to compare its history with the new one.
        sleep(2 * A_WHILE).await;
        assert_goes_on_without(&cluster, &workload, &[leader]).await;
    });
}

#[test]
fn refusals_change_nothing() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let [torn, late, absent] = three(settled_with_a_sale(&cluster, &workload).await);
        assert!(members::joins(&cluster).await);
        settled(&cluster).await;
        assert_refused(&cluster, &[9], GiveUpError::Unknown(9)).await;
        assert_refused(&cluster, &[absent], GiveUpError::Responds(absent)).await;
        cluster.crash(absent);
        assert_refused(&cluster, &[absent], GiveUpError::NotNeeded).await;
        cut_power(&cluster, &[torn], &[late, absent, SPARE]).await;
        assert_refused(&cluster, &[late, absent, SPARE], GiveUpError::NoMajority).await;
        cluster.start(late).await;
        assert_refused(&cluster, &[absent], GiveUpError::AlsoAbsent(BTreeSet::from([SPARE]))).await;
        start(&cluster, &[absent, SPARE]).await;
        assert_sells_with_nothing_lost(&cluster, &workload).await;
    });
}

/// Bug 30.
#[test]
fn member_that_is_known_to_hold_the_only_copy_is_not_given_up() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        let (victim, holders, stale) =
            lose_acknowledged_tail(&cluster, &workload, Evidence::Mark).await;
        start(&cluster, &[stale[0], victim]).await;
        assert_no_leader(&cluster).await;
        assert_refused(&cluster, &holders, GiveUpError::HistoryLost).await;
        start(&cluster, &holders).await;
        assert_recovers(&cluster, &workload).await;
    });
}

#[test]
fn fences_that_leave_no_majority_are_reported_as_a_wait() {
    run_scenario(0, with_voters(3), |cluster, workload| async move {
        settled_with_a_sale(&cluster, &workload).await;
        cut_power(&cluster, &[1], &[2, 3]).await;
        let node = cluster.expect_node(1);
        for member in [2, 3] {
            let fence = InspectRequest { give_up: Some(member), ..InspectRequest::default() };
            node.repair().on_inspect(fence).await.unwrap();
        }
        sleep(A_WHILE).await;
        assert_eq!(report(&cluster, 1).given_up, [2, 3]);
        assert_eq!(current(&cluster, 1).waits_for, [2, 3]);
    });
}
