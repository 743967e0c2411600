//! The fault schedule of one run, drawn from the seed. Faults start one after another and can
//! overlap.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::AsyncRuntime;
use rand::RngExt;
use rand::seq::IndexedRandom;
use stampede_testkit::runtime::SimRuntime;

use crate::availability;
use crate::cluster::Cluster;
use crate::disk::SlowSync;
use crate::disk::losses::{DiskCopy, Evidence};
use crate::disk::mistakes::Mistake;
use crate::net::{Cut, Direction};
use crate::swarm::{FaultKind, Micros};
use crate::workload::Workload;
use crate::world::{RngStream, elapsed, sleep};

/// Downtime of a node, in microseconds: almost none, or longer than a lease.
const DOWN_AT_ONCE: (u64, u64) = (100, 5_000);
const DOWN_FOR_A_WHILE: (u64, u64) = (5_000, 1_500_000);
/// Duration of a cut, in microseconds.
const CUT_LASTS: (u64, u64) = (20_000, 1_500_000);
/// Duration of low disk space, in microseconds.
const LOW_LASTS: (u64, u64) = (20_000, 1_500_000);
/// Time until a mistake is undone, in microseconds.
const MISTAKE_LASTS: (u64, u64) = (20_000, 1_000_000);
/// Share of faults before which, and after which, availability is checked. A check waits out the
/// election, so the other faults are left to strike during one.
const CHECKED_PPM: u32 = 250_000;
/// Share of cuts that the sender notices at once.
const REFUSED_PPM: u32 = 300_000;
/// Maximum clock jump in either direction, in milliseconds: an hour, which exceeds every payment
/// window here.
const CLOCK_JUMP_MS: i64 = 3_600_000;
/// Maximum number of writes that a lost tail has. Usually it has a few.
const LOST_WRITES_MAX: [usize; 3] = [3, 30, 1_000];
/// Timeout of an operator's snapshot or leadership transfer.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(1);

/// Injects faults until `until`.
pub async fn inject_faults(cluster: Cluster, workload: &Workload, until: Duration) {
    let schedule = cluster.swarm.schedule.clone();
    let mut copies = BTreeMap::new();
    let check = async |chance| {
        if schedule.checks_availability && cluster.world.chance(RngStream::Schedule, chance) {
            availability::check(&cluster, workload).await;
        }
    };

    while elapsed() < until && !cluster.world.is_violated() {
        sleep(cluster.world.micros(RngStream::Schedule, schedule.pause)).await;
        // This check meets what earlier faults have left behind, such as a restarted node.
        check(CHECKED_PPM).await;

        let kind =
            cluster.world.draw(RngStream::Schedule, |rng| schedule.kinds.choose(rng).copied());
        let Some(kind) = kind else { return };
        inject(&cluster, kind, &copies);
        if schedule.kinds.contains(&FaultKind::RevertDisk) {
            let node_id = pick(&cluster, &cluster.members());
            copies.insert(node_id, cluster.copy_disk(node_id));
        }
        check(CHECKED_PPM).await;
    }
    check(1_000_000).await;
}

fn inject(cluster: &Cluster, kind: FaultKind, copies: &BTreeMap<u64, DiskCopy>) {
    let members = cluster.members();
    let anyone = pick(cluster, &members);
    let leader = cluster.leader().unwrap_or(anyone);
    let others: Vec<u64> = members.iter().copied().filter(|node_id| *node_id != leader).collect();
    let follower = pick(cluster, &others);
    let one_two_or_all = || {
        let scopes = [vec![anyone], vec![leader, follower], members.clone()];
        cluster.world.draw(RngStream::Schedule, |rng| scopes.choose(rng).cloned().unwrap())
    };

    match kind {
        FaultKind::CrashLeader => crash(cluster, &[leader]),
        FaultKind::CrashFollower => crash(cluster, &[follower]),
        FaultKind::CrashTwo => crash(cluster, &[leader, follower]),
        FaultKind::CrashAll => crash(cluster, &members),
        FaultKind::Isolate => cut(cluster, &towards(&members, anyone) | &from(&members, anyone)),
        FaultKind::Deafen => {
            let hears = cluster.world.chance(RngStream::Schedule, 500_000);
            cut(cluster, if hears { from(&members, leader) } else { towards(&members, leader) });
        }
        FaultKind::CutOneWay => cut(cluster, BTreeSet::from([(leader, follower)])),
        FaultKind::Snapshot => {
            if let Some((node, _)) = cluster.node(anyone) {
                cluster.world.count("snapshots asked for");
                SimRuntime::spawn(
                    async move { drop(node.trigger_snapshot(OPERATOR_TIMEOUT).await) },
                );
            }
        }
        FaultKind::TransferLeader => {
            if let Some((node, _)) = cluster.node(leader) {
                cluster.world.count("transfers asked for");
                let world = cluster.world.clone();
                SimRuntime::spawn(async move {
                    if node.leadership().transfer_leader(None, OPERATOR_TIMEOUT).await.is_ok() {
                        world.count("transfers done");
                    }
                });
            }
        }
        FaultKind::LowDisks => {
            let low = cluster.world.draw(RngStream::Schedule, |rng| {
                members.iter().copied().filter(|_| rng.random_bool(0.6)).collect()
            });
            make_disks_low(cluster, low);
        }
        FaultKind::LoseTail | FaultKind::RevertDisk => {
            let is_two = cluster.world.chance(RngStream::Schedule, 300_000);
            for node_id in [anyone, follower].into_iter().take(1 + usize::from(is_two)) {
                lose_data(
                    cluster,
                    node_id,
                    copies.get(&node_id).filter(|_| kind == FaultKind::RevertDisk),
                );
            }
        }
        FaultKind::CorruptLedger => {
            // With two at once, three nodes would wait for an operator.
            if cluster.repairs_itself(anyone)
                && members.iter().all(|node_id| cluster.log(*node_id).is_repaired())
            {
                crash(cluster, &[anyone]);
                cluster.corrupt(anyone);
            }
        }
        FaultKind::Mistake => make_mistake(cluster, one_two_or_all()),
        FaultKind::SlowSync => slow_one_sync(cluster, one_two_or_all()),
        FaultKind::JumpClock => {
            let offset_ms = cluster
                .world
                .draw(RngStream::Schedule, |rng| rng.random_range(-CLOCK_JUMP_MS..=CLOCK_JUMP_MS));
            cluster.world.count("clock jumps");
            cluster.set_clock(cluster.swarm.schedule.wrong_clock, offset_ms);
        }
    }
}

/// Crashes a node, and reverts it to `copy`, or else takes the end of its log.
fn lose_data(cluster: &Cluster, node_id: u64, copy: Option<&DiskCopy>) {
    crash(cluster, &[node_id]);
    if !cluster.has_witness(node_id) {
        return;
    }
    if let Some(copy) = copy {
        cluster.revert_disk(node_id, copy.clone());
        cluster.reboot(node_id);
    } else if cluster.repairs_itself(node_id) {
        let (lost, evidence) = cluster.world.draw(RngStream::Schedule, |rng| {
            let most = *LOST_WRITES_MAX.choose(rng).unwrap();
            (rng.random_range(1..=most), *[Evidence::Mark, Evidence::BadTail].choose(rng).unwrap())
        });
        cluster.lose_tail(node_id, cluster.log(node_id).writes().saturating_sub(lost), evidence);
    }
}

fn make_mistake(cluster: &Cluster, nodes: Vec<u64>) {
    let mistake = cluster.world.draw(RngStream::Schedule, |rng| *Mistake::ALL.choose(rng).unwrap());
    for node_id in nodes {
        cluster.make_mistake(node_id, mistake);
        undo_after(cluster, MISTAKE_LASTS, move |cluster| cluster.log(node_id).undo_mistake());
    }
}

fn slow_one_sync(cluster: &Cluster, nodes: Vec<u64>) {
    let timeout_us = cluster.swarm.profile.timing().election_timeout_min.as_micros() as u64;
    for node_id in nodes {
        let takes = cluster.world.micros(RngStream::Schedule, (timeout_us / 2, 3 * timeout_us));
        let waits_for_vote = cluster.world.chance(RngStream::Schedule, 700_000);
        cluster.log(node_id).set_slow_sync(Some(SlowSync { takes, waits_for_vote }));
    }
}

fn make_disks_low(cluster: &Cluster, nodes: Vec<u64>) {
    cluster.world.count("times that disks were low");
    nodes.iter().for_each(|node_id| cluster.set_disk_low(*node_id, true));
    undo_after(cluster, LOW_LASTS, move |cluster| {
        nodes.iter().for_each(|node_id| cluster.set_disk_low(*node_id, false))
    });
}

/// Ends a fault after a drawn time, or after the availability check that is running then.
fn undo_after(cluster: &Cluster, lasts: Micros, undo: impl FnOnce(&Cluster) + Send + 'static) {
    let lasts = cluster.world.micros(RngStream::Schedule, lasts);
    let cluster = cluster.clone();
    SimRuntime::spawn(async move {
        cluster.hold.outlast(lasts).await;
        undo(&cluster);
    });
}

fn pick(cluster: &Cluster, nodes: &[u64]) -> u64 {
    cluster.world.draw(RngStream::Schedule, |rng| *nodes.choose(rng).expect("a cluster has nodes"))
}

fn from(members: &[u64], node_id: u64) -> BTreeSet<Direction> {
    members.iter().filter(|other| **other != node_id).map(|other| (node_id, *other)).collect()
}

fn towards(members: &[u64], node_id: u64) -> BTreeSet<Direction> {
    from(members, node_id).into_iter().map(|(a, b)| (b, a)).collect()
}

fn crash(cluster: &Cluster, nodes: &[u64]) {
    for node_id in nodes.iter().copied() {
        if cluster.network.life(node_id).is_multiple_of(2) {
            cluster.kill(node_id);
        } else {
            cluster.crash(node_id);
            if cluster.swarm.schedule.reboots {
                cluster.reboot(node_id);
            }
        }
        let stays_down_chance = cluster.swarm.schedule.stays_down_chance;
        let stays_down = cluster.world.chance(RngStream::Schedule, stays_down_chance);
        if cluster.hold.keeps_down(node_id, stays_down) {
            continue;
        }

        let at_once = cluster
            .world
            .chance(RngStream::Schedule, cluster.swarm.schedule.restart_at_once_chance);
        let down = cluster
            .world
            .micros(RngStream::Schedule, if at_once { DOWN_AT_ONCE } else { DOWN_FOR_A_WHILE });
        let cluster = cluster.clone();
        SimRuntime::spawn(async move {
            cluster.hold.outlast(down).await;
            if !cluster.hold.keeps_down(node_id, false) {
                cluster.start(node_id).await;
            }
        });
    }
}

fn cut(cluster: &Cluster, directions: BTreeSet<Direction>) {
    let is_refused = cluster.world.chance(RngStream::Schedule, REFUSED_PPM);
    cluster.world.count("cuts");
    cluster.cut(&directions, if is_refused { Cut::Refused } else { Cut::BlackHole });
    undo_after(cluster, CUT_LASTS, move |cluster| cluster.heal(&directions));
}
