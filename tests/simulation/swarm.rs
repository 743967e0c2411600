//! Swarm testing: the fault configuration that each seed draws.
//!
//! Each fault class is switched fully on or off and draws its own intensity, because runs with
//! every fault at once hide what a single class would expose.

use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use stampede_base::planted;
use stampede_config::Profile;
use stampede_consensus::{LogBudget, Safeguard};
use stampede_domain::FeatureLevel;
use stampede_storage::log::integrity::RepairPolicy;

use crate::cluster::NODES;
use crate::world::{RngStream, World};

/// Parts per million.
pub type Ppm = u32;
/// Minimum and maximum, in microseconds.
pub type Micros = (u64, u64);

#[derive(Debug, Clone)]
pub struct DiskFaults {
    pub sync: Micros,
    /// Chance that a sync takes `stall` instead.
    pub stall_chance: Ppm,
    pub stall: Micros,
    /// Chance that a crash keeps a prefix of the unsynced writes instead of none.
    pub torn_chance: Ppm,
    /// Chance that an apply is flushed at once, so that no crash can revert it.
    pub ledger_flush_chance: Ppm,
    /// The disk acknowledges syncs early, so a crash loses the newest records and the vote. No
    /// cluster survives that; it is only used to validate the checks.
    pub lies: bool,
    /// Every sync returns an error.
    pub fails: bool,
}

impl DiskFaults {
    /// The same disk without slow syncs or stalls.
    pub fn calm(&self) -> Self {
        Self { sync: (100, 400), stall_chance: 0, ..self.clone() }
    }
}

#[derive(Debug, Clone)]
pub struct NetworkFaults {
    pub delay: Micros,
    /// Chance that a message takes `slow` instead.
    pub slow_chance: Ppm,
    pub slow: Micros,
    pub drop_chance: Ppm,
    /// Calls with this name are always dropped.
    pub loses: Option<&'static str>,
}

impl NetworkFaults {
    pub fn calm(&self) -> Self {
        Self { delay: (100, 800), slow_chance: 0, drop_chance: 0, ..self.clone() }
    }
}

/// The faults that the schedule may inject, and their frequency.
#[derive(Debug, Clone)]
pub struct Schedule {
    pub kinds: Vec<FaultKind>,
    /// Interval between faults.
    pub pause: Micros,
    /// Chance that a crashed node restarts within milliseconds.
    pub restart_at_once_chance: Ppm,
    /// Chance that a crashed node stays down until the heal, unless another node already does.
    pub stays_down_chance: Ppm,
    /// A crash takes the machine down too, so that the node distrusts its next start.
    pub reboots: bool,
    /// The only node whose clock may jump. No cluster can keep time if half of its clocks are
    /// wrong.
    pub wrong_clock: u64,
    /// Availability is checked between some faults, and after the last one.
    pub checks_availability: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultKind {
    CrashLeader,
    CrashFollower,
    CrashTwo,
    CrashAll,
    /// All links of one node, both ways.
    Isolate,
    /// All links of the leader, in one direction: inbound or outbound.
    Deafen,
    /// One direction of one link.
    CutOneWay,
    /// A snapshot now, and the log purged up to it.
    Snapshot,
    /// A leadership transfer, as before a planned stop.
    TransferLeader,
    /// One sync of about an election timeout or more, on one node, two or all.
    SlowSync,
    /// A jump of the clock of [`Schedule::wrong_clock`], in either direction.
    JumpClock,
    /// Some disks fall below their free-space floor for a while.
    LowDisks,
    /// One or two nodes crash, and lose the synced end of their logs.
    LoseTail,
    /// One or two nodes crash, and start on earlier copies of their disks.
    RevertDisk,
    /// A node crashes, and finds its ledger corrupt.
    CorruptLedger,
    /// An operator makes the same mistake on one node, two or all, and undoes it later.
    Mistake,
}

/// The product's default, but for the limit, which only the operations layer enforces.
pub const REPAIRS: RepairPolicy = RepairPolicy {
    automatic: true,
    max_per_day: u64::MAX,
    distrust_restarts: false,
    has_target: false,
};

#[derive(Debug, Clone)]
pub struct Swarm {
    pub profile: Profile,
    /// Three or five.
    pub voters: u64,
    pub repair: RepairPolicy,
    /// A torn write leaves a bad tail, and not just a shorter log.
    pub sees_torn_writes: bool,
    pub disk: DiskFaults,
    pub network: NetworkFaults,
    pub schedule: Schedule,
    pub clients: usize,
    /// Virtual duration of the fault phase, which the heal follows.
    pub duration: Duration,
    /// Pause between a client's calls.
    pub think: Micros,
    /// Capacity of the second series, which runs out.
    pub scarce_capacity: u64,
    pub payment_window: Duration,
    /// See `NodeSettings`: small, so that snapshots, purges and back-pressure happen within
    /// seconds.
    pub snapshot_after_entries: u64,
    pub entries_kept_after_snapshot: u64,
    pub log_budget: LogBudget,
    pub append_entries_max: u64,
    pub entries_in_flight_max: usize,
    /// The member that [`SPARE`](crate::cluster::SPARE) replaces during the run.
    pub replaces: Option<u64>,
    /// The highest feature level of the program that the nodes start with.
    pub supported_level: FeatureLevel,
    /// A safeguard to turn off. Production never does.
    pub without: Option<Safeguard>,
}

/// Virtual duration of one seed's fault phase.
const DURATION: Duration = Duration::from_secs(6);

impl Swarm {
    pub fn draw(world: &World) -> Self {
        let mut swarm = Self::with_honest_disks(world);
        // The other planted bugs are found in runs where no repair can hide them.
        if planted::chosen().is_some() {
            return swarm;
        }
        let on = |chance| world.draw(RngStream::Swarm, |rng| rng.random_bool(chance));
        swarm.repair = REPAIRS;
        swarm.schedule.checks_availability = true;
        if on(0.5) {
            swarm.schedule.kinds.push(FaultKind::SlowSync);
        }
        if on(0.3) {
            swarm.schedule.stays_down_chance = 200_000;
        }
        if swarm.replaces.is_none() && on(0.5) {
            swarm.voters = 5;
        }
        // A corrupt node waits for a leader, and without one the others' repairs wait for it.
        if on(0.2) {
            swarm.schedule.kinds.push(FaultKind::CorruptLedger);
            return swarm;
        }
        swarm.sees_torn_writes = true;
        swarm.schedule.kinds.push(FaultKind::LoseTail);
        if on(0.4) {
            swarm.schedule.reboots = true;
            swarm.schedule.kinds.push(FaultKind::RevertDisk);
        }
        if on(0.5) {
            swarm.schedule.kinds.push(FaultKind::Mistake);
        }
        swarm
    }

    fn with_honest_disks(world: &World) -> Self {
        let mut swarm = Self::drawn(world);
        // Drawn last, so that they do not shift the draws above for existing seeds.
        swarm.schedule.wrong_clock =
            world.draw(RngStream::Swarm, |rng| *NODES.choose(rng).expect("a cluster has nodes"));
        swarm.replaces = world.draw(RngStream::Swarm, |rng| {
            rng.random_bool(0.4).then(|| NODES.choose(rng).copied()).flatten()
        });
        if world.draw(RngStream::Swarm, |rng| rng.random_bool(0.3)) {
            swarm.schedule.kinds.push(FaultKind::LowDisks);
        }
        let bytes = |range| {
            world.draw(RngStream::Swarm, |rng| rng.random_range::<u64, std::ops::Range<u64>>(range))
        };
        swarm.log_budget = LogBudget {
            snapshot_after_bytes: bytes(2_000..100_000),
            kept_bytes: bytes(0..10_000),
            catch_up_bytes: bytes(0..50_000),
        };
        swarm
    }

    fn drawn(world: &World) -> Self {
        world.draw(RngStream::Swarm, |rng| {
            let on = |rng: &mut rand_chacha::ChaCha8Rng, chance: f64| rng.random_bool(chance);
            let disk = DiskFaults {
                sync: if on(rng, 0.5) { (100, 400) } else { (100, 6_000) },
                stall_chance: if on(rng, 0.4) { rng.random_range(500..20_000) } else { 0 },
                stall: (20_000, 400_000),
                torn_chance: if on(rng, 0.6) { rng.random_range(100_000..1_000_000) } else { 0 },
                ledger_flush_chance: if on(rng, 0.5) {
                    rng.random_range(1_000..200_000)
                } else {
                    0
                },
                lies: false,
                fails: false,
            };
            let network = NetworkFaults {
                delay: if on(rng, 0.5) { (100, 800) } else { (100, 12_000) },
                slow_chance: if on(rng, 0.4) { rng.random_range(500..30_000) } else { 0 },
                slow: (30_000, 600_000),
                drop_chance: if on(rng, 0.5) { rng.random_range(500..50_000) } else { 0 },
                loses: None,
            };
            let mut kinds = Vec::new();
            for (kind, chance) in [
                (FaultKind::CrashLeader, 0.7),
                (FaultKind::CrashFollower, 0.5),
                (FaultKind::CrashTwo, 0.3),
                (FaultKind::CrashAll, 0.3),
                (FaultKind::Isolate, 0.5),
                (FaultKind::Deafen, 0.4),
                (FaultKind::CutOneWay, 0.4),
                (FaultKind::Snapshot, 0.5),
                (FaultKind::TransferLeader, 0.3),
                (FaultKind::JumpClock, 0.4),
            ] {
                if on(rng, chance) {
                    kinds.push(kind);
                }
            }
            let calm = rng.random_range(100_000..900_000);
            Self {
                voters: 3,
                repair: RepairPolicy::default(),
                sees_torn_writes: false,
                disk,
                network,
                schedule: Schedule {
                    kinds,
                    pause: (20_000, calm),
                    restart_at_once_chance: rng.random_range(0..1_000_000),
                    stays_down_chance: 0,
                    reboots: false,
                    wrong_clock: NODES[0],
                    checks_availability: false,
                },
                clients: rng.random_range(2..=8),
                duration: DURATION,
                think: (500, rng.random_range(5_000..40_000)),
                scarce_capacity: rng.random_range(20..300),
                payment_window: Duration::from_millis(rng.random_range(1_000..3_000)),
                snapshot_after_entries: rng.random_range(20..400),
                entries_kept_after_snapshot: rng.random_range(0..60),
                log_budget: LogBudget::default(),
                append_entries_max: rng.random_range(1..64),
                entries_in_flight_max: rng.random_range(1..=4),
                replaces: None,
                supported_level: FeatureLevel::LATEST,
                without: None,
                profile: Profile::Local,
            }
        })
    }

    /// Leaders are killed under load, before their slow syncs finish, and restart before any
    /// follower times out.
    pub fn fast_leader_restarts(world: &World) -> Self {
        let mut swarm = Self::with_honest_disks(world);
        swarm.disk =
            DiskFaults { sync: (2_000, 12_000), stall_chance: 0, torn_chance: 0, ..swarm.disk };
        swarm.network = swarm.network.calm();
        swarm.schedule = Schedule {
            kinds: vec![FaultKind::CrashLeader],
            pause: (150_000, 400_000),
            restart_at_once_chance: 1_000_000,
            ..swarm.schedule
        };
        swarm.clients = 8;
        swarm.think = (500, 5_000);
        swarm
    }

    /// Single slow syncs, elections and restarts of any node, often with one node down. Nothing
    /// else goes wrong, so a stranded cluster is not rescued by the next fault.
    pub fn slow_elections(world: &World) -> Self {
        let mut swarm = Self::calm(world);
        swarm.repair = REPAIRS;
        if world.chance(RngStream::Swarm, 500_000) {
            swarm.profile = Profile::Zone;
        }

        let lease = swarm.profile.timing().election_timeout_max;
        let lease_us = lease.as_micros() as u64;
        swarm.schedule = Schedule {
            kinds: vec![
                FaultKind::SlowSync,
                FaultKind::SlowSync,
                FaultKind::CrashLeader,
                FaultKind::CrashFollower,
                FaultKind::TransferLeader,
            ],
            pause: (lease_us / 10, 6 * lease_us),
            restart_at_once_chance: 700_000,
            stays_down_chance: 300_000,
            checks_availability: true,
            ..swarm.schedule
        };
        swarm.duration = 40 * lease;
        swarm.clients = 1;
        swarm.think = (lease_us / 20, lease_us / 5);
        swarm
    }

    /// No random faults, for directed tests.
    pub fn calm(world: &World) -> Self {
        let mut swarm = Self::with_honest_disks(world);
        swarm.disk = DiskFaults { torn_chance: 0, ledger_flush_chance: 0, ..swarm.disk.calm() };
        swarm.network = swarm.network.calm();
        swarm.schedule.kinds.clear();
        swarm.replaces = None;
        swarm.log_budget = LogBudget::default();
        swarm
    }

    /// All nodes repeatedly lose power at the same time.
    pub fn power_cuts(world: &World) -> Self {
        let mut swarm = Self::with_honest_disks(world);
        swarm.schedule = Schedule {
            kinds: vec![FaultKind::CrashAll],
            pause: (300_000, 900_000),
            restart_at_once_chance: 500_000,
            ..swarm.schedule
        };
        swarm
    }
}
