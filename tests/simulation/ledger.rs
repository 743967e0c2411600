//! A ledger on a simulated disk, with exactly the guarantees of the RocksDB one.
//!
//! Each apply is atomic but not synced, so a crash reverts the ledger to an earlier apply, though
//! never to before its newest snapshot.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};

use rand::RngExt;
use stampede_domain::ledger::{DrillView, Fallible, LookUp, Record};
use stampede_domain::{
    Change, DrillId, FeatureLevel, LedgerTime, LedgerView, MemoryLedger, Overlay, Place, Policy,
    PolicyTerms, Reply, Totals, forward_queries,
};
use stampede_storage::audit::{Chain, Replay};
use stampede_storage::codec::corrupt;
use stampede_storage::digest::EncodedRecord;
use stampede_storage::{
    AuditHash, CommittedEntry, LedgerMeta, LedgerState, LedgerStore, RocksView, StateDigest,
    StorageError, apply_entry,
};

use crate::checks::Checks;
use crate::swarm::DiskFaults;
use crate::world::{RngStream, World, sleep, trace};

/// Enough for all that consensus can request between two samples.
const RECENT_DIGESTS_MAX: usize = 256;

/// One version of the ledger. It is shared, and copied on write.
#[derive(Debug, Clone, Default)]
pub struct SimSnapshot {
    meta: LedgerMeta,
    records: Arc<MemoryLedger>,
    /// The whole audit trail.
    audit: Arc<Vec<Arc<[u8]>>>,
}

impl SimSnapshot {
    pub fn meta(&self) -> &LedgerMeta {
        &self.meta
    }
}

struct State {
    incarnation: u64,
    now: SimSnapshot,
    /// The state that survives any crash.
    flushed: SimSnapshot,
    /// Applies after the durable state, oldest first.
    unflushed: Vec<Applied>,
    snapshot: Option<SimSnapshot>,
    /// The snapshot's files are gone, and the node has not noticed yet.
    is_snapshot_deleted: bool,
    recent: VecDeque<(u64, StateDigest)>,
    /// A test changed this ledger on purpose, so its divergence is not a violation.
    is_changed: bool,
    /// The highest level of the installed program.
    supported: FeatureLevel,
    /// The pledged level, which is durable immediately.
    pledged: FeatureLevel,
}

/// A ledger and its snapshot, as a copy of the disk has them. The default is empty.
#[derive(Clone, Default)]
pub struct LedgerCopy(SimSnapshot, Option<SimSnapshot>);

/// One apply.
struct Applied {
    changes: Vec<Change>,
    audit: Vec<Arc<[u8]>>,
    /// The metadata after the apply.
    meta: LedgerMeta,
}

/// Cheap to clone: clones share the disk and the incarnation.
#[derive(Clone)]
pub struct SimLedger {
    world: World,
    checks: Checks,
    node_id: u64,
    incarnation: u64,
    faults: Arc<Mutex<DiskFaults>>,
    state: Arc<Mutex<State>>,
}

fn index(meta: &LedgerMeta) -> u64 {
    meta.applied.map_or(0, |position| position.index)
}

fn dead(operation: &'static str) -> StorageError {
    StorageError::Io { operation, cause: "the node was killed".into() }
}

/// Recomputes the digest from the contents of `ledger`.
fn compute_digest(ledger: &SimSnapshot) -> Result<StateDigest, StorageError> {
    let mut digest = StateDigest::default();
    for change in MemoryLedger::clone(&ledger.records).into_changes() {
        let record = EncodedRecord::of(&change);
        digest.add(&record.key, &record.value);
    }
    let mut chain = Chain::from_genesis();
    ledger.audit.iter().try_for_each(|record| chain.follow(record).map(drop))?;
    digest.replace_audit_head(AuditHash::GENESIS, chain.head());
    Ok(digest)
}

impl SimLedger {
    /// Creates an empty ledger, and returns the first incarnation's handle to it.
    pub fn new(
        world: World,
        checks: Checks,
        node_id: u64,
        faults: DiskFaults,
        supported: FeatureLevel,
    ) -> Self {
        let state = State {
            incarnation: 0,
            now: SimSnapshot::default(),
            flushed: SimSnapshot::default(),
            unflushed: Vec::new(),
            snapshot: None,
            is_snapshot_deleted: false,
            recent: VecDeque::new(),
            is_changed: false,
            supported,
            pledged: FeatureLevel::BASE,
        };
        let state = Arc::new(Mutex::new(state));
        Self { world, checks, node_id, incarnation: 0, faults: Arc::new(Mutex::new(faults)), state }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is not poisoned")
    }

    /// Returns the state, unless this handle's incarnation has crashed.
    fn alive(&self, operation: &'static str) -> Result<MutexGuard<'_, State>, StorageError> {
        let state = self.lock();
        if state.incarnation == self.incarnation { Ok(state) } else { Err(dead(operation)) }
    }

    fn faults(&self) -> DiskFaults {
        self.faults.lock().expect("the lock is not poisoned").clone()
    }

    pub fn set_faults(&self, faults: DiskFaults) {
        *self.faults.lock().expect("the lock is not poisoned") = faults;
    }

    /// Simulates a power cut. Invalidates all handles, and returns the next incarnation's.
    pub fn crash(&self) -> Self {
        let mut state = self.lock();
        let unflushed = std::mem::take(&mut state.unflushed);
        let kept = self.world.draw(RngStream::Disk, |rng| rng.random_range(0..=unflushed.len()));
        let lost = unflushed.len() - kept;
        let mut survivor = state.flushed.clone();
        let mut before = survivor.meta.clone();
        for applied in unflushed.into_iter().take(kept) {
            let records = Arc::make_mut(&mut survivor.records);
            applied.changes.into_iter().for_each(|change| records.absorb(change));
            Arc::make_mut(&mut survivor.audit).extend(applied.audit);
            before = std::mem::replace(&mut survivor.meta, applied.meta);
        }
        twins::on_restart(&mut survivor, before);
        if !twins::snapshots_are_durable() {
            state.snapshot = None;
        }
        trace!(
            self.world,
            "n{} ledger crash: {lost} applies lost, back at {}",
            self.node_id,
            index(&survivor.meta)
        );
        if lost > 0 {
            self.world.count("unsynced applies lost");
        }
        state.now = survivor.clone();
        state.flushed = survivor;
        state.recent.clear();
        state.incarnation += 1;
        Self { incarnation: state.incarnation, ..self.clone() }
    }

    pub fn copy(&self) -> LedgerCopy {
        let state = self.lock();
        LedgerCopy(state.now.clone(), state.snapshot.clone())
    }

    /// Replaces the ledger of a stopped node.
    pub fn revert(&self, LedgerCopy(ledger, snapshot): LedgerCopy) {
        let mut state = self.lock();
        state.flushed = ledger.clone();
        state.now = ledger;
        state.snapshot = snapshot;
        state.is_snapshot_deleted = false;
    }

    pub fn delete_snapshot(&self) {
        self.lock().is_snapshot_deleted = true;
    }

    /// Drops a deleted snapshot, as a start does. Consensus builds another if it needs one.
    pub fn drop_deleted_snapshot(&self) {
        let mut state = self.lock();
        if std::mem::take(&mut state.is_snapshot_deleted) {
            state.snapshot = None;
            self.checks.forget_snapshot(self.node_id);
        }
    }

    /// Opens the snapshot's files to send them. If they are gone, the ledger takes a new snapshot
    /// without Raft's knowledge, and this attempt fails.
    pub fn open_snapshot(&self) -> Result<(), StorageError> {
        let mut state = self.lock();
        if !std::mem::take(&mut state.is_snapshot_deleted) {
            return Ok(());
        }
        self.world.count("deleted snapshots found by a send");
        state.flushed = state.now.clone();
        state.unflushed.clear();
        state.snapshot = Some(state.now.clone());
        Err(corrupt("a copy of the ledger", "its files were deleted"))
    }

    /// Allows this replica to differ from the others.
    pub fn exempt_from_checks(&self) {
        self.lock().is_changed = true;
    }

    /// Makes the ledger diverge silently, as if it had one more record.
    pub fn diverge(&self, record: &str) {
        let mut state = self.lock();
        state.now.meta.digest.add(record.as_bytes(), b"");
        let digest = state.now.meta.digest;
        state.recent.back_mut().expect("something was applied").1 = digest;
        state.is_changed = true;
    }

    /// Adds a record that no command wrote, with a digest to match, as a faulty rule would. A
    /// snapshot of this ledger passes every verification.
    pub fn diverge_consistently(&self) {
        let terms = PolicyTerms::new(1, 50, 60_000).unwrap();
        let set = Place { log_index: 1, offset: 0 };
        let set_at = LedgerTime(1);
        let mut state = self.lock();
        let Ok(totals) = state.now.records.totals();
        let before = Change::Totals(Box::new(totals.clone()));
        let after = Change::Totals(Box::new(Totals { policy_version: 1, ..totals }));
        let before = EncodedRecord::of(&before);
        state.now.meta.digest.remove(&before.key, &before.value);
        for change in [Change::Policy(Policy { terms, set, set_at }), after] {
            let record = EncodedRecord::of(&change);
            state.now.meta.digest.add(&record.key, &record.value);
            Arc::make_mut(&mut state.now.records).absorb(change);
        }
        let digest = state.now.meta.digest;
        state.recent.back_mut().expect("something was applied").1 = digest;
        state.is_changed = true;
        state.flushed = state.now.clone();
        state.unflushed.clear();
    }

    /// Installs a program that supports `level` on a stopped node. Returns false, and keeps the
    /// present program, if that one would refuse the disk.
    pub fn install_program(&self, level: FeatureLevel) -> bool {
        let mut state = self.lock();
        let opens = state.pledged <= level;
        if opens {
            state.supported = level;
        }
        opens
    }

    /// Checks that an older program could not open this ledger and misread it.
    fn check_pledged(&self, state: &State) {
        let level = state.now.meta.cluster.level;
        let pledged = state.pledged;
        if level > pledged {
            self.world.violate(
                "LevelNotPledged",
                format!("n{} holds level {level} and has pledged {pledged}", self.node_id),
            );
        }
    }

    /// Returns every record, for the checks.
    pub fn contents(&self) -> MemoryLedger {
        MemoryLedger::clone(&self.lock().now.records)
    }

    /// Checks that the incrementally updated digest matches the records.
    pub fn verify_digest(&self) -> Result<(), String> {
        let now = self.lock().now.clone();
        let counted = compute_digest(&now).map_err(|error| error.to_string())?;
        if counted == now.meta.digest {
            Ok(())
        } else {
            Err(format!("kept {}, counted {counted}", now.meta.digest))
        }
    }

    /// Checks that replaying the audit trail reproduces this ledger and the same audit records.
    pub fn verify_audit(&self) -> Result<(), String> {
        let now = self.lock().now.clone();
        let mut replay = Replay::default();
        now.audit
            .iter()
            .try_for_each(|record| replay.feed(record).map(drop))
            .map_err(|error| error.to_string())?;
        if *replay.meta() == now.meta && *replay.ledger() == *now.records {
            return Ok(());
        }
        Err(format!("the record replays to {:?}, the ledger is at {:?}", replay.meta(), now.meta))
    }

    /// Occasionally stalls an operation.
    async fn maybe_stall(&self) {
        let faults = self.faults();
        if self.world.chance(RngStream::Disk, faults.stall_chance) {
            sleep(self.world.micros(RngStream::Disk, faults.stall)).await;
        }
    }
}

impl LedgerStore for SimLedger {
    type View = SimView;
    type Snapshot = SimSnapshot;

    fn meta(&self) -> LedgerMeta {
        self.lock().now.meta.clone()
    }

    fn supported_level(&self) -> FeatureLevel {
        self.lock().supported
    }

    fn pledged_level(&self) -> FeatureLevel {
        self.lock().pledged
    }

    async fn pledge_level(&self, level: FeatureLevel) -> Result<(), StorageError> {
        sleep(self.world.micros(RngStream::Disk, self.faults().sync)).await;
        let mut state = self.alive("pledging a level")?;
        if level > state.supported {
            return Err(StorageError::Unusable(format!("level {level} is not supported")));
        }
        trace!(self.world, "n{} pledged level {level}", self.node_id);
        state.pledged = state.pledged.max(level);
        Ok(())
    }

    async fn apply(&self, entries: Vec<CommittedEntry>) -> Result<Vec<Vec<Reply>>, StorageError> {
        self.maybe_stall().await;
        let mut state = self.alive("applying")?;
        let mut all_changes = Vec::new();
        let mut all_audit = Vec::new();
        let mut all_replies = Vec::with_capacity(entries.len());
        let mut now = std::mem::take(&mut state.now);
        for entry in entries {
            let view = SimView(now.clone());
            let applied = apply_entry(&mut Overlay::new(&view), &mut now.meta, &entry)?;
            drop(view);
            self.checks.check_transitions(self.node_id, &applied.edits);
            let records = Arc::make_mut(&mut now.records);
            for edit in applied.edits {
                records.absorb(edit.after.clone());
                all_changes.push(edit.after);
            }
            let audit: Arc<[u8]> = applied.audit.value.into();
            Arc::make_mut(&mut now.audit).push(Arc::clone(&audit));
            all_audit.push(audit);
            all_replies.push(applied.replies);
            let index = entry.position.index;
            trace!(self.world, "n{} applied {index} {}", self.node_id, now.meta.digest);
            state.recent.push_back((index, now.meta.digest));
            if !state.is_changed {
                self.checks.applied(self.node_id, &entry, now.meta.digest);
            }
        }
        let surplus = state.recent.len().saturating_sub(RECENT_DIGESTS_MAX);
        state.recent.drain(..surplus);
        self.checks.check_ledger_periodically(self.node_id, &now.records);
        if self.world.chance(RngStream::Disk, self.faults().ledger_flush_chance) {
            state.flushed = now.clone();
            state.unflushed.clear();
        } else {
            state.unflushed.push(Applied {
                changes: all_changes,
                audit: all_audit,
                meta: now.meta.clone(),
            });
        }
        state.now = now;
        self.check_pledged(&state);
        Ok(all_replies)
    }

    async fn has_expired(&self, now: LedgerTime) -> Result<bool, StorageError> {
        self.maybe_stall().await;
        Ok(!self
            .alive("looking for expired orders")?
            .now
            .records
            .expiring(now, 1)
            .unwrap_or_default()
            .is_empty())
    }

    /// The simulation has no drills.
    async fn drills_with_expired(&self, _: LedgerTime) -> Result<Vec<DrillId>, StorageError> {
        Ok(Vec::new())
    }

    fn view(&self) -> SimView {
        SimView(self.lock().now.clone())
    }

    fn recent_digests(&self) -> Vec<(u64, StateDigest)> {
        self.lock().recent.iter().copied().collect()
    }

    async fn audit_record(
        &self,
        snapshot: Option<&SimSnapshot>,
        index: u64,
    ) -> Result<Option<Vec<u8>>, StorageError> {
        let state = self.alive("reading an audit record")?;
        Ok(snapshot.unwrap_or(&state.now).audit.get(index as usize).map(|record| record.to_vec()))
    }

    fn build_snapshot(
        &self,
    ) -> impl Future<Output = Result<(LedgerMeta, SimSnapshot), StorageError>> + Send {
        // Capture the state before the first await, so that it is the state at the time of the
        // call.
        let captured = self.alive("building a snapshot").map(|state| state.now.clone());
        let store = self.clone();
        async move {
            let captured = captured?;
            sleep(store.world.micros(RngStream::Disk, store.faults().sync)).await;
            store.maybe_stall().await;
            let mut state = store.alive("building a snapshot")?;
            let at = index(&captured.meta);
            trace!(store.world, "n{} built snapshot {at}", store.node_id);
            store.world.count("snapshots built");
            if index(&state.flushed.meta) < at && twins::snapshots_are_durable() {
                state.flushed = captured.clone();
                state.unflushed.retain(|applied| index(&applied.meta) > at);
            }
            state.snapshot = Some(captured.clone());
            state.is_snapshot_deleted = false;
            Ok((captured.meta.clone(), captured))
        }
    }

    fn current_snapshot(&self) -> Option<(LedgerMeta, SimSnapshot)> {
        self.lock().snapshot.clone().map(|snapshot| (snapshot.meta.clone(), snapshot))
    }

    async fn install_snapshot(&self, snapshot: SimSnapshot) -> Result<LedgerMeta, StorageError> {
        sleep(self.world.micros(RngStream::Disk, self.faults().sync)).await;
        self.maybe_stall().await;
        let counted = compute_digest(&snapshot)?;
        if counted != snapshot.meta.digest {
            let cause = format!("its digest is {counted}, not {}", snapshot.meta.digest);
            return Err(StorageError::Corrupt { what: "the snapshot".into(), cause });
        }
        let mut state = self.alive("installing a snapshot")?;
        trace!(self.world, "n{} installed snapshot {}", self.node_id, index(&snapshot.meta));
        self.world.count("snapshots installed");
        if !state.is_changed {
            self.checks.installed(self.node_id, index(&snapshot.meta), snapshot.meta.digest);
        }
        state.now = twins::installed(snapshot.clone());
        self.check_pledged(&state);
        state.flushed = state.now.clone();
        state.unflushed.clear();
        state.recent.clear();
        state.snapshot = Some(snapshot.clone());
        state.is_snapshot_deleted = false;
        Ok(snapshot.meta)
    }
}

/// An in-memory view of the ledger, whose reads never fail.
#[derive(Debug, Clone)]
pub struct SimView(SimSnapshot);

impl LedgerState for SimView {
    fn meta(&self) -> &LedgerMeta {
        &self.0.meta
    }

    fn of_drill(&self, _: DrillId) -> Option<Self> {
        None
    }

    fn indexed(&self) -> Option<&RocksView> {
        None
    }

    fn memory_only(&self) -> Option<Self> {
        None
    }
}

impl Fallible for SimView {
    type Error = StorageError;
}

impl<R: Record> LookUp<R> for SimView {
    fn look_up(&self, key: &R::Key) -> Result<Option<R>, StorageError> {
        Ok(self.0.records.peek::<R>(key).cloned())
    }
}

impl LedgerView for SimView {
    forward_queries!(indexes, this => this.0.records, |never| match never {});

    fn feature_level(&self) -> Result<FeatureLevel, StorageError> {
        Ok(self.0.meta.cluster.level)
    }

    fn drill(&self, _: DrillId) -> Result<DrillView<'_, StorageError>, StorageError> {
        unreachable!("the simulation has no drills")
    }
}

/// Simulated equivalents of the bugs that are planted in the RocksDB ledger.
mod twins {
    use std::sync::Arc;

    use stampede_base::planted::Bug;
    use stampede_domain::{Change, MemoryLedger, Series};
    use stampede_storage::LedgerMeta;

    use super::SimSnapshot;

    /// Bug 14: the log is purged up to a snapshot that is not durable yet.
    pub(super) fn snapshots_are_durable() -> bool {
        !Bug::PurgeBeforeSnapshotDurable.is_active()
    }

    fn altered(ledger: &mut SimSnapshot, alter: impl FnMut(Change) -> Option<Change>) {
        let changes = ledger.records.as_ref().clone().into_changes();
        let mut records = MemoryLedger::default();
        changes.into_iter().filter_map(alter).for_each(|change| records.absorb(change));
        ledger.records = Arc::new(records);
    }

    /// Bug 3: a restart forgets the payments. Bug 10: the applied position is written with the next
    /// apply; `before` is the metadata one apply earlier. Bug 15: bit flips go undetected.
    pub(super) fn on_restart(survivor: &mut SimSnapshot, before: LedgerMeta) {
        if Bug::ForgetPaymentsOnRestart.is_active() {
            altered(survivor, |change| (!matches!(change, Change::Payment(_))).then_some(change));
        }
        if Bug::AppliedIndexWrittenSeparately.is_active() {
            survivor.meta = before;
        }
        if Bug::SkipReadChecksums.is_active() {
            altered(survivor, |change| match change {
                Change::Series(series) => {
                    Some(Change::Series(Series { reserved: series.reserved ^ 0x55, ..series }))
                }
                other => Some(other),
            });
        }
    }

    /// Bug 2: an installed snapshot resets the serial counters.
    pub(super) fn installed(mut snapshot: SimSnapshot) -> SimSnapshot {
        if Bug::SnapshotOmitsSerialCounter.is_active() {
            altered(&mut snapshot, |change| match change {
                Change::Series(series) => {
                    Some(Change::Series(Series { issued: 0, voided: 0, ..series }))
                }
                other => Some(other),
            });
        }
        snapshot
    }
}
