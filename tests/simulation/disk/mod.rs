//! A log on a simulated disk. A crash loses the unsynced writes, or keeps only a prefix of them.
//!
//! The disk outlives the node; a [`SimLog`] is one incarnation's handle to it. The handle of a dead
//! incarnation is inert: its writes vanish and its callbacks are dropped uncalled, as in a killed
//! process. `losses` takes synced data from it, and `mistakes` makes it unusable for a while.

mod bit_flips;
mod corrections;
mod forks;
pub mod give_up;
pub mod losses;
pub mod mistakes;
mod operations;
mod repairs;

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use openraft::AsyncRuntime;
use prost::Message;
use rand::RngExt;
use stampede_base::planted::Bug;
use stampede_storage::log::SyncTime;
use stampede_storage::log::integrity::RepairPolicy;
use stampede_storage::proto::{Integrity, LogEntry, MemberMark, RepairCause};
use stampede_storage::{
    LogPosition, LogRecord, LogState, LogStore, LogWrite, StorageError, Vote, WriteCallback,
};
use stampede_testkit::runtime::{SimRuntime, run_seeded};

use self::mistakes::Mistake;
use crate::swarm::DiskFaults;
use crate::world::{RngStream, World, sleep, trace};

/// Maximum writes in one sync. Further writes wait for the next sync.
const WRITES_PER_SYNC_MAX: usize = 64;

/// Duration of a read, in microseconds: long enough to overlap a truncation or a purge.
const READ: (u64, u64) = (20, 2_000);

/// Maximum synced records that a lying disk loses in a crash.
const FORGOTTEN_RECORDS_MAX: usize = 20;

/// The durable state of the disk.
#[derive(Debug, Clone, Default)]
struct Durable {
    vote: Option<Vote>,
    /// The previous vote, for a lying disk and for planted bug 6.
    vote_before: Option<Vote>,
    committed: Option<LogPosition>,
    purged: Option<LogPosition>,
    records: BTreeMap<u64, LogRecord>,
}

impl Durable {
    fn write(&mut self, write: &LogWrite) {
        match write {
            LogWrite::Append(records) => {
                self.records.extend(records.iter().map(|record| (record.index, record.clone())))
            }
            LogWrite::Truncate { from_index } => drop(self.records.split_off(from_index)),
            LogWrite::Purge { through } => {
                self.records = self.records.split_off(&(through.index + 1));
                self.purged = Some(*through);
            }
            LogWrite::SaveVote(vote) => self.vote_before = self.vote.replace(*vote),
            LogWrite::SaveCommitted(committed) => self.committed = *committed,
        }
    }

    /// Reverts to an earlier state: drops the newest records, the last vote and their commit
    /// position.
    fn forget(&mut self, records: usize) {
        (0..records).for_each(|_| drop(self.records.pop_last()));
        self.vote = self.vote_before;
        if self.committed.map(|at| at.index) > self.last().map(|at| at.index) {
            self.committed = self.last();
        }
    }

    fn state(&self) -> LogState {
        LogState {
            vote: self.vote,
            committed: self.committed,
            purged: self.purged,
            last: self.last(),
        }
    }

    fn last(&self) -> Option<LogPosition> {
        match self.records.values().next_back() {
            Some(record) => position_of(record),
            None => self.purged,
        }
    }
}

fn position_of(record: &LogRecord) -> Option<LogPosition> {
    LogEntry::decode(record.bytes.clone()).expect("only whole entries are written").position
}

/// All that is on the disk.
#[derive(Clone, Default)]
struct Stored {
    durable: Durable,
    /// The writes that led to `durable`.
    journal: Vec<Arc<LogWrite>>,
    integrity: Integrity,
    marks: Vec<MemberMark>,
    /// Reading the stores in full would find damage.
    is_damaged: bool,
}

impl Stored {
    fn write(&mut self, write: LogWrite) {
        self.durable.write(&write);
        self.journal.push(Arc::new(write));
    }
}

/// One slow sync of a disk that is otherwise sound.
#[derive(Debug, Clone, Copy)]
pub struct SlowSync {
    pub takes: Duration,
    /// It strikes the next sync of a vote, and so an election, instead of the next sync of any
    /// kind.
    pub waits_for_vote: bool,
}

#[derive(Default)]
struct Disk {
    stored: Stored,
    /// Writes that are not synced yet, oldest first.
    queued: VecDeque<(LogWrite, WriteCallback)>,
    is_syncing: bool,
    slow_sync: Option<SlowSync>,
    sync_time: SyncTime,
    /// The current incarnation. Handles of earlier ones are inert.
    incarnation: u64,
    mistake: Option<Mistake>,
    /// A mistake has failed an operation of this incarnation, so all its later writes fail too.
    has_failed: bool,
}

impl Disk {
    fn refuses_writes(&self) -> bool {
        self.has_failed || self.mistake.is_some()
    }

    /// Takes the slow sync, if it strikes a sync of the first `covered` queued writes.
    fn take_slow_sync(&mut self, covered: usize) -> Option<SlowSync> {
        let mut writes = self.queued.iter().take(covered);
        let has_vote = writes.any(|(write, _)| matches!(write, LogWrite::SaveVote(_)));
        self.slow_sync.take_if(|slow| has_vote || !slow.waits_for_vote)
    }
}

/// Cheap to clone: clones share the disk and the incarnation.
#[derive(Clone)]
pub struct SimLog {
    world: World,
    node_id: u64,
    incarnation: u64,
    policy: RepairPolicy,
    faults: Arc<Mutex<DiskFaults>>,
    disk: Arc<Mutex<Disk>>,
}

impl SimLog {
    /// Creates an empty disk, and returns the first incarnation's handle to it.
    pub fn new(world: World, node_id: u64, faults: DiskFaults, policy: RepairPolicy) -> Self {
        Self {
            world,
            node_id,
            incarnation: 0,
            policy,
            faults: Arc::new(Mutex::new(faults)),
            disk: Arc::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Disk> {
        self.disk.lock().expect("the lock is not poisoned")
    }

    fn faults(&self) -> DiskFaults {
        self.faults.lock().expect("the lock is not poisoned").clone()
    }

    /// Replaces the disk's fault settings.
    pub fn set_faults(&self, faults: DiskFaults) {
        *self.faults.lock().expect("the lock is not poisoned") = faults;
    }

    /// Makes one later sync slow, or with `None`, withdraws that.
    pub fn set_slow_sync(&self, slow_sync: Option<SlowSync>) {
        self.lock().slow_sync = slow_sync;
    }

    /// Simulates a power cut. Invalidates all handles, and returns the next incarnation's. With
    /// `sees_tears`, a torn write leaves a bad tail, which makes the node repair itself.
    pub fn crash(&self, sees_tears: bool) -> Self {
        let mut disk = self.lock();
        let is_writable = !disk.refuses_writes();
        let survives = is_writable && self.world.chance(RngStream::Disk, self.faults().torn_chance);
        let lost = std::mem::take(&mut disk.queued);
        disk.is_syncing = false;
        disk.has_failed = false;
        disk.incarnation += 1;
        let incarnation = disk.incarnation;

        let (mut writes, dropped_callbacks): (Vec<_>, Vec<_>) = lost.into_iter().unzip();
        let queued = writes.len();
        if survives {
            writes.truncate(self.world.draw(RngStream::Disk, |rng| rng.random_range(0..=queued)));
            self.keep_torn(&mut writes);
        } else {
            writes.clear();
        }
        trace!(
            self.world,
            "n{} disk crash: {} of {queued} unsynced writes kept",
            self.node_id,
            writes.len()
        );
        if writes.len() < queued {
            self.world.count("unsynced writes lost");
        }
        writes.into_iter().for_each(|write| disk.stored.write(write));
        if sees_tears && survives && queued > 0 {
            self.world.count("torn writes");
            disk.stored.integrity.begin(losses::repair_for(RepairCause::TornWrite));
        }
        // The vote was only in memory.
        if Bug::SkipVoteFsync.is_active() {
            disk.stored.durable.vote = disk.stored.durable.vote_before;
        }
        // Skipping the sync has the same effect as a lying disk.
        if self.faults().lies || Bug::SkipLogFsync.is_active() {
            let forgotten =
                self.world.draw(RngStream::Disk, |rng| rng.random_range(0..=FORGOTTEN_RECORDS_MAX));
            disk.stored.durable.forget(forgotten);
            // It leaves no evidence.
            (disk.stored.integrity, disk.stored.marks) = Default::default();
        }
        drop(disk);
        // Drop them outside the lock, because that wakes the waiting tasks.
        drop(dropped_callbacks);
        Self { incarnation, ..self.clone() }
    }

    /// The last append that survived may have lost its tail.
    fn keep_torn(&self, writes: &mut [LogWrite]) {
        if let Some(LogWrite::Append(records)) = writes.last_mut() {
            let kept = self.world.draw(RngStream::Disk, |rng| rng.random_range(0..=records.len()));
            records.truncate(kept);
        }
    }

    /// Stores a vote on the disk of a stopped node.
    pub fn store_vote(&self, vote: Vote) {
        self.lock().stored.write(LogWrite::SaveVote(vote));
    }

    /// Returns the encoded entries that would survive a crash now, by index.
    pub fn durable_records(&self) -> Vec<LogRecord> {
        self.lock().stored.durable.records.values().cloned().collect()
    }

    fn is_dead(&self, disk: &Disk) -> bool {
        disk.incarnation != self.incarnation
    }

    /// Returns the disk, unless this handle's incarnation has crashed.
    fn alive(&self) -> Result<MutexGuard<'_, Disk>, StorageError> {
        let disk = self.lock();
        if self.is_dead(&disk) { Err(dead()) } else { Ok(disk) }
    }

    /// Syncs the queued writes in groups until the queue is empty.
    async fn sync_queued(self) {
        loop {
            let faults = self.faults();
            let stalls = self.world.chance(RngStream::Disk, faults.stall_chance);
            let covered = self.lock().queued.len().min(WRITES_PER_SYNC_MAX);
            if stalls {
                self.world.count("disk stalls");
            }
            let usual =
                self.world.micros(RngStream::Disk, if stalls { faults.stall } else { faults.sync });
            let slow = self.lock().take_slow_sync(covered);
            if slow.is_some_and(|slow| slow.waits_for_vote) {
                self.world.count("slow syncs of a vote");
            }
            let takes = slow.map_or(usual, |slow| slow.takes);
            sleep(takes).await;

            let Ok(mut disk) = self.alive() else { return };
            disk.sync_time.record(takes);
            let (mut writes, callbacks): (Vec<_>, Vec<_>) = disk.queued.drain(..covered).unzip();
            let fails = faults.fails || disk.refuses_writes();
            if disk.mistake == Some(Mistake::FullDisk) && !disk.has_failed {
                // The last free bytes take a part of the group, which is never acknowledged.
                writes.truncate(1);
                self.keep_torn(&mut writes);
            } else if fails {
                writes.clear();
            }
            disk.has_failed = disk.refuses_writes();
            writes.into_iter().for_each(|write| disk.stored.write(write));
            let is_drained = disk.queued.is_empty();
            disk.is_syncing = !is_drained;
            drop(disk);
            callbacks.into_iter().for_each(|done| done(if fails { Err(broken()) } else { Ok(()) }));
            if is_drained {
                return;
            }
        }
    }
}

fn broken() -> StorageError {
    StorageError::Io { operation: "sync the log", cause: "the disk fails".into() }
}

fn dead() -> StorageError {
    StorageError::Io { operation: "read the log", cause: "the node was killed".into() }
}

impl LogStore for SimLog {
    fn write(&self, write: LogWrite, done: WriteCallback) {
        let mut disk = self.lock();
        if self.is_dead(&disk) {
            drop(disk);
            drop((write, done));
            return;
        }
        disk.queued.push_back((write, done));
        if !std::mem::replace(&mut disk.is_syncing, true) {
            drop(disk);
            SimRuntime::spawn(self.clone().sync_queued());
        }
    }

    async fn state(&self) -> Result<LogState, StorageError> {
        let mut disk = self.alive()?;
        if disk.mistake == Some(Mistake::UnreadableFolder) {
            disk.has_failed = true;
            return Err(StorageError::Io {
                operation: "open the log",
                cause: "permission denied".into(),
            });
        }
        Ok(disk.stored.durable.state())
    }

    async fn read(&self, range: Range<u64>) -> Result<Vec<LogRecord>, StorageError> {
        sleep(self.world.micros(RngStream::Disk, READ)).await;
        let disk = self.alive()?;
        Ok(disk.stored.durable.records.range(range).map(|(_, record)| record.clone()).collect())
    }

    fn sync_time(&self) -> Duration {
        self.lock().sync_time.typical()
    }

    fn repair_policy(&self) -> RepairPolicy {
        self.policy
    }

    fn integrity(&self) -> Integrity {
        self.lock().stored.integrity.clone()
    }

    async fn update_integrity(
        &self,
        change: impl FnOnce(&mut Integrity) + Send + 'static,
    ) -> Result<(), StorageError> {
        sleep(self.world.micros(RngStream::Disk, self.faults().sync)).await;
        let mut disk = self.alive()?;
        if disk.refuses_writes() {
            disk.has_failed = true;
            return Err(broken());
        }
        change(&mut disk.stored.integrity);
        Ok(())
    }

    fn progress_records(&self) -> Vec<MemberMark> {
        self.lock().stored.marks.clone()
    }

    fn save_progress_records(&self, members: Vec<MemberMark>) {
        if let Ok(mut disk) = self.alive() {
            disk.stored.marks = members;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    const SYNC: Duration = Duration::from_millis(1);

    fn log(world: &World, torn_chance: u32) -> SimLog {
        let sync = (1_000, 1_000);
        let faults = DiskFaults {
            sync,
            stall_chance: 0,
            stall: sync,
            torn_chance,
            ledger_flush_chance: 0,
            lies: false,
            fails: false,
        };
        SimLog::new(world.clone(), 1, faults, RepairPolicy::default())
    }

    fn append(log: &SimLog, index: u64, synced: &Arc<AtomicUsize>) {
        let entry = LogEntry {
            position: Some(LogPosition { term: 1, index }),
            payload: None,
            checksum: None,
        };
        let record = LogRecord { index, bytes: entry.encode_to_vec().into() };
        let synced = synced.clone();
        log.write(
            LogWrite::Append(vec![record]),
            Box::new(move |_| {
                synced.fetch_add(1, Ordering::Relaxed);
            }),
        );
    }

    async fn indexes(log: &SimLog) -> Vec<u64> {
        log.read(0..100)
            .await
            .expect("the log is alive")
            .iter()
            .map(|record| record.index)
            .collect()
    }

    #[test]
    fn crash_loses_unsynced_writes_and_their_callbacks() {
        run_seeded(0, async {
            let log = log(&World::new(1, false), 0);
            let synced = Arc::default();
            append(&log, 1, &synced);
            sleep(SYNC * 2).await;
            append(&log, 2, &synced);
            let reborn = log.crash(false);
            append(&log, 3, &synced);
            sleep(SYNC * 10).await;
            assert_eq!(synced.load(Ordering::Relaxed), 1);
            assert_eq!(indexes(&reborn).await, [1]);
            assert!(log.read(0..100).await.is_err(), "a dead node reads nothing");
        });
    }

    #[test]
    fn torn_crash_keeps_a_prefix() {
        run_seeded(0, async {
            let world = World::new(1, false);
            let mut kept = std::collections::BTreeSet::new();
            for _ in 0..100 {
                let log = log(&world, 1_000_000);
                let synced = Arc::default();
                (1..=3).for_each(|index| append(&log, index, &synced));
                let survivors = indexes(&log.crash(false)).await;
                assert!([1, 2, 3].starts_with(&survivors), "{survivors:?}");
                kept.insert(survivors.len());
            }
            assert_eq!(kept.len(), 4, "none, some and all: {kept:?}");
        });
    }
}
