//! Directed scenarios: one fault in an otherwise healthy cluster, and each Raft safeguard on and
//! off.

use std::collections::BTreeSet;
use std::future::Future;
use std::time::Duration;

use openraft::AsyncRuntime;
use stampede_consensus::{Consistency, ReadError, RetryReason, Safeguard, SubmitError, limits};
use stampede_domain::{Action, Command, OrderId};
use stampede_testkit::runtime::{SimRuntime, run_seeded};

use crate::cluster::{Cluster, ELECTION_TIMEOUT_MAX, NODES, SPARE, SimNode};
use crate::net::{Cut, Direction};
use crate::oracle::Answer;
use crate::swarm::{DiskFaults, Swarm};
use crate::workload::Workload;
use crate::world::{World, elapsed, sleep};

pub const SEEDS: u64 = 20;

/// A lease, an election, a second election after a split vote, and the retry pauses.
pub const NEW_LEADER_WITHIN: Duration = ELECTION_TIMEOUT_MAX.saturating_mul(5);
/// Time for a node to detect isolation: the detection time plus one check.
const ISOLATED_WITHIN: Duration =
    ELECTION_TIMEOUT_MAX.saturating_mul(limits::ISOLATED_AFTER_ELECTION_TIMEOUTS + 1);
/// The same, when only the leader can detect it: adds the first unanswered heartbeat and the one
/// that reports it.
const ONE_WAY_ISOLATED_WITHIN: Duration = ISOLATED_WITHIN.saturating_add(ELECTION_TIMEOUT_MAX);
/// Longer than a lease and an election.
pub const A_WHILE: Duration = Duration::from_secs(1);
/// Pause between calls in a loop. Without it, a virtual second holds hundreds of calls, which cost
/// real time.
const CALL_PAUSE: Duration = Duration::from_millis(10);

/// Runs `script` on a fault-free cluster once it serves requests, or at once if its programs are
/// too old to sell.
pub fn run_scenario<T, F>(
    seed: u64,
    change: impl FnOnce(&mut Swarm),
    script: impl FnOnce(Cluster, Workload) -> F,
) -> T
where
    T: Send + 'static,
    F: Future<Output = T> + Send,
{
    let world = World::new(seed, false);
    let mut swarm = Swarm::calm(&world);
    change(&mut swarm);
    let cluster = Cluster::new(world.clone(), swarm);
    let workload = Workload::new(cluster.clone());
    let result = run_seeded(seed, async move {
        cluster.initialize().await;
        let sells = cluster.swarm.supported_level.sells();
        while sells && !is_served(&workload, NODES[0], A_WHILE).await {}
        script(cluster, workload).await
    });
    assert!(!world.is_violated(), "seed {seed}: {:?}", world.violations());
    result
}

/// Like [`run_scenario`], with the settings that the seed draws.
pub fn run_with_defaults<T, F>(seed: u64, script: impl FnOnce(Cluster, Workload) -> F) -> T
where
    T: Send + 'static,
    F: Future<Output = T> + Send,
{
    run_scenario(seed, |_| (), script)
}

/// Calls [`run_with_defaults`] for each of the [`SEEDS`], and passes the seed to `script`.
pub fn for_each_seed<F: Future<Output = ()> + Send>(script: impl Fn(u64, Cluster, Workload) -> F) {
    for seed in 0..SEEDS {
        run_with_defaults(seed, |cluster, workload| script(seed, cluster, workload));
    }
}

/// Purges the log so early that a node needs a snapshot after a few missed entries.
pub fn purges_early(swarm: &mut Swarm) {
    swarm.snapshot_after_entries = 4;
    swarm.entries_kept_after_snapshot = 1;
}

/// A command that goes through the log and changes no order, because its order does not exist.
pub fn no_op() -> Command {
    Action::CancelOrder { order: OrderId::from_bytes([0; 16]) }.into()
}

/// Whether a command submitted at this node is committed and applied.
pub async fn is_served(workload: &Workload, node_id: u64, within: Duration) -> bool {
    matches!(workload.call(node_id, vec![no_op()], within).await.as_slice(), [Answer::Replied(_)])
}

pub fn leader_and_term(cluster: &Cluster) -> (u64, u64) {
    let leader = cluster.leader().expect("there is a leader");
    (leader, cluster.expect_node(leader).status().term)
}

/// Returns the leader of three nodes, then the followers in the order of their ids.
pub fn roles(cluster: &Cluster) -> [u64; 3] {
    let (leader, _) = leader_and_term(cluster);
    let followers = others(leader);
    [leader, followers[0], followers[1]]
}

pub fn others(node_id: u64) -> Vec<u64> {
    NODES.into_iter().filter(|other| *other != node_id).collect()
}

pub fn towards(node_id: u64) -> BTreeSet<Direction> {
    others(node_id).into_iter().map(|other| (other, node_id)).collect()
}

pub fn from(node_id: u64) -> BTreeSet<Direction> {
    others(node_id).into_iter().map(|other| (node_id, other)).collect()
}

pub fn links_of(node_id: u64) -> BTreeSet<Direction> {
    &from(node_id) | &towards(node_id)
}

pub fn all_links() -> BTreeSet<Direction> {
    NODES.into_iter().flat_map(from).collect()
}

#[test]
fn lost_transfer_stalls_no_longer_than_a_dead_leader() {
    for seed in 0..SEEDS {
        let loses = |swarm: &mut Swarm| swarm.network.loses = Some("transfer");
        let stalled = run_scenario(seed, loses, |cluster, workload| async move {
            let (leader, _) = leader_and_term(&cluster);
            let node = cluster.expect_node(leader);
            SimRuntime::spawn(async move {
                drop(node.leadership().transfer_leader(None, A_WHILE).await)
            });
            let begun = elapsed();
            let mut longest = Duration::ZERO;
            while elapsed() < begun + 2 * A_WHILE {
                let asked = elapsed();
                assert!(
                    is_served(&workload, leader, A_WHILE).await,
                    "the old leader forwards it to the new one"
                );
                longest = longest.max(elapsed() - asked);
                sleep(CALL_PAUSE).await;
            }
            longest
        });
        assert!(
            stalled > ELECTION_TIMEOUT_MAX,
            "seed {seed}: the stall is too short for a lost transfer message: {stalled:?}"
        );
        assert!(stalled <= NEW_LEADER_WITHIN, "seed {seed}: {stalled:?}");
    }
}

/// Returns the leader and its term, before and after one follower is partitioned for a while.
fn leader_around_a_partition(without: Option<Safeguard>) -> [(u64, u64); 2] {
    run_scenario(
        1,
        |swarm| swarm.without = without,
        |cluster, _workload| async move {
            let before = leader_and_term(&cluster);
            let follower = others(before.0)[0];
            let links = links_of(follower);
            cluster.cut(&links, Cut::BlackHole);
            sleep(A_WHILE).await;
            cluster.heal(&links);
            sleep(A_WHILE).await;
            [before, leader_and_term(&cluster)]
        },
    )
}

#[test]
fn partitioned_follower_rejoins_without_an_election() {
    let [before, after] = leader_around_a_partition(None);
    assert_eq!(before, after);
    let [before, after] = leader_around_a_partition(Some(Safeguard::PreVote));
    assert!(after.1 > before.1, "without Pre-Vote the term must rise: {before:?}, {after:?}");
}

#[test]
fn isolated_node_reports_no_leader_until_it_reconnects() {
    run_with_defaults(1, |cluster, workload| async move {
        let hearing = || -> Vec<u64> {
            cluster
                .statuses()
                .iter()
                .filter(|status| status.hears_leader)
                .map(|status| status.node_id)
                .collect()
        };
        for cuts_leader in [false, true] {
            let (leader, _) = leader_and_term(&cluster);
            let cut = if cuts_leader { leader } else { others(leader)[0] };
            assert_eq!(hearing(), NODES);
            let links = links_of(cut);
            cluster.cut(&links, Cut::BlackHole);
            sleep(A_WHILE).await;
            assert!(is_served(&workload, others(cut)[0], A_WHILE).await);
            assert_eq!(hearing(), others(cut), "node {cut} of leader {leader}");
            assert!(
                !rejects_immediately(&cluster, cut).await,
                "the first request waits, as in an election"
            );
            assert!(rejects_immediately(&cluster, cut).await, "node {cut} of leader {leader}");
            assert!(!rejects_immediately(&cluster, others(cut)[0]).await);
            cluster.heal(&links);
            sleep(A_WHILE).await;
        }
        // No node has a quorum, and the old leader still reports itself as the leader.
        let (leader, term) = leader_and_term(&cluster);
        cluster.cut(&all_links(), Cut::BlackHole);
        sleep(A_WHILE).await;
        assert_eq!((hearing(), leader_and_term(&cluster)), (Vec::new(), (leader, term)));
    });
}

#[test]
fn follower_refuses_reads_only_while_it_awaits_a_snapshot_that_is_ahead() {
    run_scenario(
        0,
        |_| {},
        |cluster, _| async move {
            sleep(A_WHILE).await;
            let (leader, _) = leader_and_term(&cluster);
            let follower = cluster.expect_node(others(leader)[0]);
            let read =
                async || follower.read(Consistency::Linearizable, A_WHILE).await.map(|it| it.index);
            let applied = read().await.unwrap();

            let behind = follower.expect_snapshot(applied);
            assert!(read().await.is_ok());
            drop(behind);

            let ahead = follower.expect_snapshot(applied + 100);
            let refusal =
                ReadError::Retry { leader: Some(leader), reason: RetryReason::CatchingUp };
            assert_eq!(read().await, Err(refusal));
            drop(ahead);
            assert!(read().await.is_ok());
        },
    );
}

fn found_no_leader(read: &Result<(), ReadError>) -> bool {
    matches!(read, Err(ReadError::Retry { reason: RetryReason::NoLeader, .. }))
}

/// Whether a read and a write both fail immediately with `NoLeader`.
async fn rejects_immediately(cluster: &Cluster, node_id: u64) -> bool {
    let node = cluster.expect_node(node_id);
    let begun = elapsed();
    let read = node.read(Consistency::Linearizable, A_WHILE).await.map(|_| ());
    let write = node.submit(vec![no_op()], A_WHILE).await.map(|_| ());
    found_no_leader(&read)
        && matches!(write, Err(SubmitError::Retry { reason: RetryReason::NoLeader, .. }))
        && elapsed() == begun
}

#[test]
fn leader_or_follower_is_replaced_and_the_new_node_serves() {
    for (seed, leads) in (0..SEEDS).zip([true, false].into_iter().cycle()) {
        run_with_defaults(seed, |cluster, workload| async move {
            let (leader, _) = leader_and_term(&cluster);
            let old = if leads { leader } else { others(leader)[0] };
            crate::members::replace(&cluster, old).await;
            let stays = others(old)[0];
            assert!(is_served(&workload, SPARE, A_WHILE).await, "seed {seed}");
            // The new node votes: with one of the others down, it completes the quorum.
            cluster.crash(stays);
            sleep(A_WHILE).await;
            assert!(is_served(&workload, SPARE, A_WHILE).await, "seed {seed}");
            let status = cluster.expect_node(SPARE).status();
            let voters: Vec<u64> = status
                .members
                .iter()
                .filter(|member| member.voter)
                .map(|member| member.node_id)
                .collect();
            let expected: Vec<u64> = others(old).into_iter().chain([SPARE]).collect();
            assert_eq!(
                (voters, status.joint, status.members.len()),
                (expected, false, 3),
                "seed {seed}"
            );
        });
    }
}

#[test]
fn former_leader_waits_for_the_next_leader() {
    run_with_defaults(1, |cluster, workload| async move {
        sleep(A_WHILE).await;
        let (leader, _) = leader_and_term(&cluster);
        let node = cluster.expect_node(leader);
        node.leadership().transfer_leader(None, A_WHILE).await.expect("the others are there");
        assert!(is_served(&workload, leader, A_WHILE).await, "a former leader is not isolated");
    });
}

#[test]
fn leader_that_regains_its_quorum_clears_its_isolation() {
    run_with_defaults(1, |cluster, workload| async move {
        let (leader, term) = leader_and_term(&cluster);
        // Every link is cut, so no election can succeed.
        let links = [leader, others(leader)[0]].into_iter().flat_map(links_of).collect();
        cluster.cut(&links, Cut::BlackHole);
        time_until_rejected(&cluster, leader).await;
        cluster.heal(&links);
        sleep(limits::CALL_DEADLINE_DEFAULT / 4).await;
        assert_eq!(leader_and_term(&cluster), (leader, term), "it leads as before");
        let node = cluster.expect_node(leader);
        node.leadership().transfer_leader(None, A_WHILE).await.expect("all hear each other");
        assert!(is_served(&workload, leader, A_WHILE).await);
    });
}

#[test]
fn reads_over_the_limit_are_shed_immediately() {
    let ends = run_with_defaults(1, |cluster, _workload| async move {
        let [_, alone, _] = roles(&cluster);
        cluster.cut(&links_of(alone), Cut::BlackHole);
        let node = cluster.expect_node(alone);
        let begun = elapsed();
        let read = |node: SimNode| async move {
            let ended = node.read(Consistency::Linearizable, A_WHILE).await.map(|_| ());
            (ended.expect_err("no leader is reachable"), elapsed() - begun)
        };
        futures_util::future::join_all(
            (0..limits::READS_WAITING_MAX + 2).map(|_| read(node.clone())),
        )
        .await
    });
    let is_overload = |error: &ReadError| {
        matches!(error, ReadError::Retry { reason: RetryReason::Overloaded, .. })
    };
    let (shed, waited): (Vec<_>, Vec<_>) =
        ends.into_iter().partition(|(error, _)| is_overload(error));
    assert_eq!((shed.len(), waited.len()), (2, limits::READS_WAITING_MAX));
    assert!(shed.iter().all(|(_, after)| after.is_zero()));
    assert!(waited.iter().all(|(_, after)| *after > ELECTION_TIMEOUT_MAX), "{waited:?}");
}

#[test]
fn waiting_requests_fail_before_their_deadline_on_isolation() {
    for cuts_leader in [false, true] {
        let waited = run_with_defaults(1, |cluster, _workload| async move {
            let (leader, _) = leader_and_term(&cluster);
            let cut = if cuts_leader { leader } else { others(leader)[0] };
            cluster.cut(&links_of(cut), Cut::BlackHole);
            time_until_rejected(&cluster, cut).await
        });
        assert!(waited <= ISOLATED_WITHIN, "{waited:?}");
    }
}

#[test]
fn repeated_partition_from_the_same_leader_is_detected_sooner() {
    let is_sooner = |joined_for: Duration, hands_over: bool| {
        let waited = run_with_defaults(1, move |cluster, workload| async move {
            let [leader, flaps, third] = roles(&cluster);
            let links = links_of(flaps);
            cluster.cut(&links, Cut::BlackHole);
            time_until_rejected(&cluster, flaps).await;
            cluster.heal(&links);
            if hands_over {
                let node = cluster.expect_node(leader);
                node.leadership().transfer_leader(Some(third), A_WHILE).await.expect("it is there");
            }
            sleep(joined_for).await;
            assert!(is_served(&workload, flaps, A_WHILE).await, "it serves while connected");
            cluster.cut(&links, Cut::BlackHole);
            time_until_rejected(&cluster, flaps).await
        });
        waited < 3 * ELECTION_TIMEOUT_MAX
    };
    let soon = limits::CALL_DEADLINE_DEFAULT / 2;
    let later = limits::CALL_DEADLINE_DEFAULT;
    assert_eq!(
        [is_sooner(soon, false), is_sooner(later, false), is_sooner(soon, true)],
        [true, false, false]
    );
}

#[test]
fn follower_behind_a_flapping_link_is_held_down() {
    run_with_defaults(1, |cluster, workload| async move {
        let [_, flaps, _] = roles(&cluster);
        let links = links_of(flaps);
        cluster.cut(&links, Cut::BlackHole);
        time_until_rejected(&cluster, flaps).await;
        cluster.heal(&links);
        sleep(3 * ELECTION_TIMEOUT_MAX).await;
        let node = cluster.expect_node(flaps);
        assert!(
            node.read(Consistency::Linearizable, A_WHILE).await.is_err(),
            "it has only just regained contact"
        );
        assert!(!node.health().hears_leader(), "it must not report itself as ready");
        sleep(ISOLATED_WITHIN).await;
        assert!(node.health().hears_leader() && is_served(&workload, flaps, A_WHILE).await);
    });
}

#[test]
fn consecutive_short_silences_count_as_one_partition() {
    let is_cut_off = |joined_for: Duration| {
        run_with_defaults(1, move |cluster, workload| async move {
            let [_, flaps, _] = roles(&cluster);
            let links = links_of(flaps);
            cluster.cut(&links, Cut::BlackHole);
            sleep(ELECTION_TIMEOUT_MAX * 5 / 2).await;
            assert!(!is_served(&workload, flaps, ELECTION_TIMEOUT_MAX / 10).await);
            cluster.heal(&links);
            sleep(joined_for).await;
            let node = cluster.expect_node(flaps);
            node.read(Consistency::Linearizable, A_WHILE)
                .await
                .expect("one short silence is not isolation");
            cluster.cut(&links, Cut::BlackHole);
            sleep(ELECTION_TIMEOUT_MAX * 5 / 2).await;
            rejects_immediately(&cluster, flaps).await
        })
    };
    assert_eq!([is_cut_off(ELECTION_TIMEOUT_MAX), is_cut_off(A_WHILE)], [true, false]);
}

/// Measures how long a read and a write with long deadlines wait at a newly partitioned node.
async fn time_until_rejected(cluster: &Cluster, node_id: u64) -> Duration {
    const LONG_DEADLINE: Duration = Duration::from_secs(30);
    let node = cluster.expect_node(node_id);
    let begun = elapsed();
    let write = node.submit(vec![no_op()], LONG_DEADLINE);
    let read = node.read(Consistency::Linearizable, LONG_DEADLINE);
    let (write, read) = futures_util::future::join(write, read).await;
    // The write was in flight when the links were cut: proposed on the leader, or forwarded to it.
    assert!(matches!(write, Err(SubmitError::Unknown { .. })), "{write:?}");
    let read = read.map(|_| ());
    assert!(found_no_leader(&read), "{read:?}");
    elapsed() - begun
}

#[test]
fn one_way_partitioned_node_rejects_requests_until_healed() {
    for (seed, led) in (0..SEEDS).zip([false, true].into_iter().cycle()) {
        run_with_defaults(seed, |cluster, workload| async move {
            let (leader, _) = leader_and_term(&cluster);
            let mute = if led { leader } else { others(leader)[0] };
            cluster.cut(&from(mute), Cut::BlackHole);
            let waited = time_until_rejected(&cluster, mute).await;
            // A former leader only learns of the problem from the next leader.
            let bound = if led {
                NEW_LEADER_WITHIN + ONE_WAY_ISOLATED_WITHIN
            } else {
                ONE_WAY_ISOLATED_WITHIN
            };
            assert!(waited <= bound, "seed {seed}: {waited:?}");
            sleep(A_WHILE).await;
            assert!(rejects_immediately(&cluster, mute).await, "seed {seed}");
            for other in others(mute) {
                assert!(is_served(&workload, other, A_WHILE).await, "seed {seed}: node {other}");
            }
            cluster.heal(&from(mute));
            sleep(A_WHILE).await;
            assert!(is_served(&workload, mute, A_WHILE).await, "seed {seed}: the link is healed");
        });
    }
}

#[test]
fn follower_of_a_leader_without_quorum_rejects_requests() {
    run_with_defaults(1, |cluster, workload| async move {
        // Only two of the four nodes can reach each other.
        crate::members::add(&cluster).await;
        let [_, follower, away] = roles(&cluster);
        cluster.crash(away);
        cluster.crash(SPARE);
        let waited = time_until_rejected(&cluster, follower).await;
        // Such a leader sends nothing for a lease and an election, and then reports the silence.
        assert!(waited <= ONE_WAY_ISOLATED_WITHIN + 2 * ELECTION_TIMEOUT_MAX, "{waited:?}");
        cluster.start(away).await;
        sleep(A_WHILE).await;
        assert!(is_served(&workload, follower, A_WHILE).await);
    });
}

#[test]
fn read_waiting_for_apply_fails_before_its_deadline_on_isolation() {
    const STALL: Duration = Duration::from_secs(10);
    run_with_defaults(1, |cluster, workload| async move {
        let [leader, behind, _] = roles(&cluster);
        cluster.ledger(behind).set_faults(stalled_disk(&cluster, STALL));
        assert!(is_served(&workload, leader, A_WHILE).await);
        let node = cluster.expect_node(behind);
        let begun = elapsed();
        let cut = async {
            // The read has obtained its read index by then.
            sleep(ELECTION_TIMEOUT_MAX).await;
            cluster.cut(&links_of(behind), Cut::BlackHole);
        };
        let (read, ()) =
            futures_util::future::join(node.read(Consistency::Linearizable, STALL), cut).await;
        let read = read.map(|_| ());
        assert!(found_no_leader(&read), "{read:?}");
        let waited = elapsed() - begun;
        assert!(waited <= ELECTION_TIMEOUT_MAX + ISOLATED_WITHIN, "{waited:?}");
    });
}

/// Whether another leader serves soon after the leader stops receiving messages, while its own
/// messages still arrive.
fn is_replaced_when_deaf(without: Option<Safeguard>) -> bool {
    run_scenario(
        1,
        |swarm| swarm.without = without,
        |cluster, workload| async move {
            let (leader, term) = leader_and_term(&cluster);
            cluster.cut(&towards(leader), Cut::BlackHole);
            // The first request's outcome is unknown: it was forwarded to the old leader, and lost.
            is_served(&workload, others(leader)[0], A_WHILE).await;
            let is_served = is_served(&workload, others(leader)[0], A_WHILE).await;
            let (now, new_term) = leader_and_term(&cluster);
            assert_eq!(
                is_served,
                now != leader && new_term > term,
                "requests are served exactly when there is a new leader"
            );
            is_served
        },
    )
}

#[test]
fn leader_that_receives_nothing_is_replaced() {
    assert!(is_replaced_when_deaf(None));
    assert!(
        !is_replaced_when_deaf(Some(Safeguard::QuorumLossProbe)),
        "only the quorum-loss probe stops its heartbeats"
    );
}

#[test]
fn leader_that_retries_unanswered_appends_is_replaced() {
    run_with_defaults(1, |cluster, workload| async move {
        let (leader, _) = leader_and_term(&cluster);
        cluster.cut(&towards(leader), Cut::Refused);
        assert!(!is_served(&workload, leader, ELECTION_TIMEOUT_MAX).await);

        sleep(2 * A_WHILE).await;
        assert!(is_served(&workload, others(leader)[0], A_WHILE).await);
    });
}

/// Disk faults that make every operation take `stall`.
pub fn stalled_disk(cluster: &Cluster, stall: Duration) -> DiskFaults {
    let stall = u64::try_from(stall.as_micros()).expect("seconds");
    DiskFaults { stall_chance: 1_000_000, stall: (stall, stall), ..cluster.swarm.disk.clone() }
}

/// Stalls the leader's log or ledger while everything else keeps working.
///
/// Returns whether the node still follows during the stall, and so keeps requests waiting.
fn stalls_a_leader(seed: u64, set_faults: fn(&Cluster, u64, DiskFaults)) -> bool {
    const STALL: Duration = Duration::from_secs(10);

    run_with_defaults(seed, |cluster, workload| async move {
        let (leader, _) = leader_and_term(&cluster);
        set_faults(&cluster, leader, stalled_disk(&cluster, STALL));
        let begun = elapsed();
        let node = cluster.expect_node(leader);
        while leader_and_term(&cluster).0 == leader {
            is_served(&workload, others(leader)[0], ELECTION_TIMEOUT_MAX).await;
            assert!(elapsed() < begun + STALL, "seed {seed}: still the leader with a stalled disk");
            sleep(CALL_PAUSE).await;
        }
        while !is_served(&workload, leader_and_term(&cluster).0, ELECTION_TIMEOUT_MAX).await {}
        let after = elapsed() - begun;
        sleep(A_WHILE).await;
        rejects_immediately(&cluster, leader).await;
        let follows = !rejects_immediately(&cluster, leader).await;
        set_faults(&cluster, leader, cluster.swarm.disk.calm());
        sleep(STALL).await;
        assert!(is_served(&workload, leader, A_WHILE).await, "seed {seed}: it follows");

        assert!(after <= limits::DISK_STALL_MAX + NEW_LEADER_WITHIN, "seed {seed}: {after:?}");
        assert_ne!(leader, leader_and_term(&cluster).0, "seed {seed}");
        assert_eq!(node.metrics().disk_stall_step_downs.get(), 1, "seed {seed}");
        follows
    })
}

#[test]
fn a_leader_whose_disk_stalls_steps_down() {
    for seed in 0..SEEDS {
        let follows =
            stalls_a_leader(seed, |cluster, leader, faults| cluster.log(leader).set_faults(faults));
        assert!(
            !follows,
            "seed {seed}: a node with a stalled log acknowledges nothing and rejects requests"
        );
        let follows = stalls_a_leader(seed, |cluster, leader, faults| {
            cluster.ledger(leader).set_faults(faults)
        });
        assert!(follows, "seed {seed}: its log still works");
    }
}

#[test]
fn failed_log_sync_stops_the_leader_and_acknowledges_nothing() {
    let (is_served, fatal) = run_with_defaults(1, |cluster, workload| async move {
        let (leader, _) = leader_and_term(&cluster);
        let node = cluster.expect_node(leader);
        for node_id in NODES {
            cluster
                .log(node_id)
                .set_faults(DiskFaults { fails: true, ..cluster.swarm.disk.clone() });
        }
        let is_served = is_served(&workload, leader, A_WHILE).await;
        sleep(A_WHILE).await;
        (is_served, node.status().fatal)
    });
    assert!(!is_served, "no majority has it on disk");
    let fatal = fatal.expect("a failed sync is fatal");
    assert!(fatal.contains("the disk fails"), "{fatal}");
}
