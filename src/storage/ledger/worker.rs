//! Writer thread of the ledger. It runs applies, checkpoints and installs in the order in which
//! they were queued.
//!
//! An apply writes the records and their indexes to the write buffer, and then publishes the new
//! state to readers. A flush starts only between two applies.

mod rebuild;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Instant;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rocksdb::checkpoint::Checkpoint;
use stampede_base::planted::Bug;
use stampede_domain::{Command, DrillId, LedgerTime, LedgerView, Outcome, Overlay, Reply};
use tokio::sync::oneshot;

use self::rebuild::{Faults, Upkeep, load_or_rebuild};
use super::books::{self, BookKeeper, backfill};
use super::derived::{RebuildRequests, is_faulty_row};
use super::entry_writer::write_entry;
use super::indexes::{self, SalesKeeper, read_for_sale};
use super::planted;
use super::prefetch::prefetch;
use super::source::Records;
use super::trail_index;
use super::view::{self, PublishedState, RocksView, Watermarks};
use super::write_behind::{Tier, WriteBehind};
use super::writer_view::WriterView;
use super::{Generation, RecentDigests, RefundsDue};
use crate::apply::decide_entry;
use crate::files::{remove_dir, rocks};
use crate::keys::Table;
use crate::ledger::snapshot::{RocksSnapshot, Snapshots};
use crate::{
    CommittedEntry, EntryBody, LedgerMeta, StateDigest, StorageError, crash_point, keys, limits,
};

type ResultSender<T> = oneshot::Sender<Result<T, StorageError>>;

pub(super) enum Job {
    Apply(Vec<CommittedEntry>, ResultSender<Vec<Vec<Reply>>>),
    /// This read runs on the ledger's thread because it blocks, and because a record that it cannot
    /// read would also make an apply fail.
    HasExpired(LedgerTime, ResultSender<bool>),
    DrillsWithExpired(LedgerTime, ResultSender<Vec<DrillId>>),
    WarmUp(ResultSender<()>),
    Flush(ResultSender<()>),
    /// The directory must not exist yet.
    Checkpoint(PathBuf, ResultSender<LedgerMeta>),
    Install(RocksSnapshot, ResultSender<LedgerMeta>),
}

/// The worker, which a caller may borrow while its thread is idle.
pub(super) struct SharedWorker {
    pub(super) worker: Mutex<Worker>,
    pub(super) unfinished_jobs: AtomicUsize,
}

impl SharedWorker {
    /// Applies a few orders and payments on the caller's thread, which costs less than waking the
    /// ledger's thread. Returns `None`, with nothing changed, if the apply could block, or would
    /// run ahead of a queued job.
    pub(super) fn try_apply(
        &self,
        entries: &[CommittedEntry],
    ) -> Option<Result<Vec<Reply>, StorageError>> {
        let [entry @ CommittedEntry { body: EntryBody::Commands(batch), .. }] = entries else {
            return None;
        };
        // Only these commands are safe to apply inline: they read no ranges, and change nothing
        // that must be flushed at once.
        let is_sale = |command: &Command| command.action.is_sale();
        let is_short = (1..=limits::INLINE_APPLY_COMMANDS_MAX).contains(&batch.commands.len())
            && batch.commands.iter().all(is_sale);
        if !is_short
            || self.unfinished_jobs.load(Ordering::SeqCst) > 0
            || Bug::AppliedIndexWrittenSeparately.is_active()
        {
            return None;
        }
        let mut worker = self.worker.try_lock().filter(|worker| {
            worker.failed.is_none() && !worker.store.is_full() && !worker.is_rebuild_due()
        })?;
        let is_tiny = batch.commands.len() <= limits::INLINE_CACHED_COMMANDS_MAX;
        let tier = if is_tiny { Tier::BlockCache } else { Tier::Buffers };
        worker.apply_in_memory(entry, tier)
    }
}

pub(super) struct Worker {
    ledger_dir: PathBuf,
    store: WriteBehind,
    meta: LedgerMeta,
    refunds_due: RefundsDue,
    books: BookKeeper,
    sales: SalesKeeper,
    pub(super) published: Arc<ArcSwap<PublishedState>>,
    recent_digests: RecentDigests,
    snapshots: Arc<Snapshots>,
    requests: RebuildRequests,
    upkeep: Upkeep,
    /// Set after a failure, which leaves the contents of the store unknown.
    failed: Option<StorageError>,
}

/// Returns whether the entry starts a joint configuration, which the next membership entry ends.
fn is_joint(entry: &CommittedEntry) -> bool {
    matches!(&entry.body, EntryBody::Membership(membership) if membership.voter_sets.len() > 1)
}

fn is_unapplied_payment(reply: &Reply) -> bool {
    matches!(&reply.outcome, Outcome::PaymentRecorded(outcome) if outcome.serials().is_none())
}

struct Loaded {
    store: WriteBehind,
    books: BookKeeper,
    sales: SalesKeeper,
    state: PublishedState,
}

/// Migrates a generation that was just opened, and loads its state.
fn load(generation: &Arc<Generation>) -> Result<Loaded, StorageError> {
    let meta = view::stored_meta(generation)?;
    indexes::rebuild::complete(generation, &meta)?;
    backfill::complete(generation, &meta)?;
    trail_index::complete(generation, &meta)?;
    let store = WriteBehind::new(generation)?;
    let books = BookKeeper::load(&store)?;
    let sales = SalesKeeper::load(&store)?;
    let watermarks = Watermarks::default();
    let refunds_due = RefundsDue::count(&Records::real(&store.pinned()), &watermarks)?;
    let state = PublishedState::new(store.pinned(), meta, refunds_due, watermarks)?;
    Ok(Loaded { store, books, sales, state })
}

impl Worker {
    pub(super) fn new(
        ledger_dir: &Path,
        generation: Generation,
        recent_digests: &RecentDigests,
        snapshots: &Arc<Snapshots>,
    ) -> Result<Self, StorageError> {
        planted::on_restart(&generation)?;
        let Loaded { store, books, sales, state } =
            load_or_rebuild(generation, ledger_dir, snapshots)?;
        reset_digests(recent_digests, &state.meta);
        let worker = Self {
            ledger_dir: ledger_dir.to_owned(),
            store,
            meta: state.meta.clone(),
            refunds_due: state.refunds_due,
            books,
            sales,
            published: Arc::new(ArcSwap::from_pointee(state)),
            recent_digests: Arc::clone(recent_digests),
            snapshots: Arc::clone(snapshots),
            requests: snapshots.rebuild_requests(),
            upkeep: Upkeep::default(),
            failed: None,
        };
        worker.check_refunds_due();
        Ok(worker)
    }

    pub(super) fn run(shared: &SharedWorker, jobs: &Receiver<Job>) {
        let mut checked_at = Instant::now();
        loop {
            let job = jobs.recv_timeout(limits::LEDGER_POLL_INTERVAL);
            let mut worker = shared.worker.lock();
            if worker.store.is_flush_done() {
                let _reported_to_the_next_job = worker.unless_failed(Self::finish_flush);
            }
            let is_closing = matches!(job, Err(RecvTimeoutError::Disconnected));
            if !is_closing && worker.is_rebuild_due() {
                let _reported_to_the_next_job = worker.unless_failed(Self::rebuild);
            }
            if checked_at.elapsed() >= limits::LEDGER_POLL_INTERVAL {
                let _reported_to_the_next_job = worker.unless_failed(Self::tick);
                checked_at = Instant::now();
            }
            match job {
                Ok(job) => {
                    worker.handle(job);
                    shared.unfinished_jobs.fetch_sub(1, Ordering::SeqCst);
                }
                Err(RecvTimeoutError::Timeout) => {}
                // The ledger is closing. A failure of this last flush is ignored, because the next
                // start replays the missing entries from the log.
                Err(RecvTimeoutError::Disconnected) => {
                    return drop(worker.unless_failed(Self::flush));
                }
            }
        }
    }

    fn tick(&mut self) -> Result<(), StorageError> {
        self.store.generation().check_compactions()?;
        self.store.update_idle_lease()?;
        self.start_requested_scrub()?;
        self.replace_lost_snapshot()?;
        if self.store.is_overdue() || self.store.is_worth_flushing()? {
            self.store.start_flush(&self.meta, |_, flushed| flushed)
        } else {
            Ok(())
        }
    }

    /// A job runs even if its caller has stopped waiting, so a failed send is not an error.
    fn handle(&mut self, job: Job) {
        match job {
            Job::Apply(entries, reply) => {
                let replies = self.unless_failed(|worker| worker.apply_or_rebuild(&entries));
                crash_point::reach("ledger.apply.before_answer");
                if entries.iter().any(is_joint) {
                    crash_point::reach("ledger.apply.joint");
                }
                let _ = reply.send(replies);
            }
            Job::HasExpired(now, reply) => {
                let read = |worker: &mut Self| worker.has_expired(now);
                drop(reply.send(self.unless_failed(|worker| worker.run_or_rebuild(read))));
            }
            Job::DrillsWithExpired(now, reply) => {
                let read = |worker: &mut Self| worker.drills_with_expired(now);
                drop(reply.send(self.unless_failed(|worker| worker.run_or_rebuild(read))));
            }
            Job::WarmUp(reply) => {
                let count = |worker: &mut Self| worker.store.count_expiries();
                drop(reply.send(self.unless_failed(|worker| worker.run_or_rebuild(count))));
            }
            Job::Flush(reply) => drop(reply.send(self.unless_failed(Self::flush))),
            Job::Checkpoint(dir, reply) => match self.unless_failed(Self::finish_flush) {
                Ok(()) => self.failed = self.start_checkpoint(dir, reply).err(),
                Err(error) => drop(reply.send(Err(error))),
            },
            Job::Install(snapshot, reply) => drop(reply.send(self.install(&snapshot))),
        }
    }

    fn unless_failed<T>(
        &mut self,
        job: impl FnOnce(&mut Self) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        let result = job(self);
        self.failed = result.as_ref().err().cloned();
        result
    }

    fn has_expired(&self, now: LedgerTime) -> Result<bool, StorageError> {
        Ok(!RocksView::new(self.published.load_full()).expiring(now, 1)?.is_empty())
    }

    fn drills_with_expired(&self, now: LedgerTime) -> Result<Vec<DrillId>, StorageError> {
        let view = RocksView::new(self.published.load_full());
        let mut found = Vec::new();
        let mut cursor =
            view.records().range(Table::UnpaidDrills.start(), Table::UnpaidDrills.end());
        cursor.seek_to_first();
        while let Some(key) = cursor.key() {
            let drill = keys::decode_drill(key)?;
            let expired = view.of_ledger(Some(drill)).expiring(now, 1)?;
            if !expired.is_empty() {
                found.push(drill);
            }
            cursor.next();
        }
        cursor.status().map_err(rocks("read the ledger"))?;
        Ok(found)
    }

    fn apply(&mut self, entries: &[CommittedEntry]) -> Result<Vec<Vec<Reply>>, StorageError> {
        let before = self.published.load_full();
        // Start from the published watermarks, because readers may have advanced them.
        let watermarks = before.watermarks();
        let mut digests = Vec::with_capacity(entries.len());
        let mut replies = Vec::with_capacity(entries.len());
        self.store.count_expiries()?;
        prefetch(&self.store, entries)?;
        for entry in entries {
            check_contiguous(&self.meta, entry)?;
            let base = WriterView {
                records: Records::real(&self.store),
                watermarks: Some(&watermarks),
                level: self.meta.cluster.level,
            };
            let mut overlay = Overlay::new(&base);
            let decided = decide_entry(&mut overlay, &mut self.meta, entry)?;
            write_entry(
                &self.store,
                overlay,
                entry,
                &decided,
                &mut self.meta.digest,
                &mut self.refunds_due,
                &mut self.sales,
            )?;
            self.books.write(self.store.buffer(), &decided.movements);
            digests.push((entry.position.index, self.meta.digest));
            replies.push(decided.replies);
        }
        self.store.drop_cache();
        // A starting node reads the membership and the cluster state before it replays its log, so
        // a change to either must be flushed now.
        let must_be_on_disk = self.meta.membership != before.meta.membership
            || self.meta.cluster != before.meta.cluster;
        if must_be_on_disk || self.store.is_full() {
            self.store.start_flush(&self.meta, |_, flushed| flushed)?;
        }
        planted::flush_early(&mut self.store, &before.meta)?;
        if must_be_on_disk {
            self.store.finish_flush()?;
        }
        self.publish(watermarks)?;
        push_digests(&self.recent_digests, &digests);
        Ok(replies)
    }

    /// Applies an entry without waiting for the disk. Returns `None`, with nothing changed, if the
    /// entry needs a record from a slower tier than `tier`.
    fn apply_in_memory(
        &mut self,
        entry: &CommittedEntry,
        tier: Tier,
    ) -> Option<Result<Vec<Reply>, StorageError>> {
        check_contiguous(&self.meta, entry).ok()?;
        // The totals must be in memory, because publishing reads them even if the entry does not
        // change them.
        if !self.store.is_buffered(&keys::TOTALS) {
            return None;
        }
        let mut meta = self.meta.clone();
        self.store.tier.set(tier);
        let base = WriterView {
            records: Records::real(&self.store),
            watermarks: None,
            level: meta.cluster.level,
        };
        let mut overlay = Overlay::new(&base);
        let decided = decide_entry(&mut overlay, &mut meta, entry);
        let indexes = overlay.for_each_changed_order(|drill, order| {
            read_for_sale(&Records { source: &self.store, drill }, order)
        });
        self.store.tier.set(Tier::Disk);
        // The error can be dropped: the ledger's thread applies the entry again, and reports any
        // error that recurs.
        let decided = indexes.and(decided).ok()?;
        // A payment that issued no stamps is cross-checked against further records, which may need
        // the disk.
        if decided.replies.iter().any(is_unapplied_payment) {
            return None;
        }
        // Mark the worker as failed until the write is complete, so that half an entry is never
        // flushed after a panic.
        self.failed = Some(StorageError::Unusable("an apply did not finish".to_owned()));
        self.meta = meta;
        let written = write_entry(
            &self.store,
            overlay,
            entry,
            &decided,
            &mut self.meta.digest,
            &mut self.refunds_due,
            &mut self.sales,
        );
        self.store.drop_cache();
        if written.as_ref().is_err_and(is_faulty_row) {
            self.failed = self.roll_back().err();
            return None;
        }
        self.books.write(self.store.buffer(), &decided.movements);
        self.failed = written.and_then(|()| self.publish(self.published.load().watermarks())).err();
        if let Some(error) = &self.failed {
            return Some(Err(error.clone()));
        }
        push_digests(&self.recent_digests, &[(entry.position.index, self.meta.digest)]);
        crash_point::reach("ledger.apply.before_answer");
        Some(Ok(decided.replies))
    }

    fn publish(&self, watermarks: Watermarks) -> Result<(), StorageError> {
        self.published.store(Arc::new(PublishedState::new(
            self.store.pinned(),
            self.meta.clone(),
            self.refunds_due,
            watermarks,
        )?));
        Ok(())
    }

    fn flush(&mut self) -> Result<(), StorageError> {
        self.store.start_flush(&self.meta, |_, flushed| flushed)?;
        self.finish_flush()
    }

    /// Waits for the flush, and then publishes the unchanged state again. The new publication no
    /// longer refers to the flushed buffer, so the buffer can be freed.
    fn finish_flush(&mut self) -> Result<(), StorageError> {
        self.store.finish_flush()?;
        self.publish(self.published.load().watermarks())
    }

    /// Starts a flush, after which the database's files are hard-linked into `dir`. Applies
    /// continue meanwhile. Once the checkpoint exists, all entries applied before this call are on
    /// disk, which is required before the Raft log purges them.
    fn start_checkpoint(
        &mut self,
        dir: PathBuf,
        reply: ResultSender<LedgerMeta>,
    ) -> Result<(), StorageError> {
        let meta = self.meta.clone();
        let snapshots = Arc::clone(&self.snapshots);
        planted::on_checkpoint(&self.store, &meta);
        self.store.start_flush(&self.meta, move |db, flushed| {
            let link = |()| {
                Checkpoint::new(db)
                    .and_then(|it| it.create_checkpoint(dir))
                    .map_err(rocks("checkpoint the ledger"))
            };
            let linked = flushed.clone().and_then(|()| snapshots.ensure_dir()).and_then(link);
            let _ = reply.send(linked.map(|()| meta));
            // Return only the result of the flush. A failed checkpoint is reported to its caller,
            // and does not harm the ledger.
            flushed
        })
    }

    /// Replaces the ledger with a snapshot. Nothing changes before the switch of `CURRENT`, so a
    /// rejected snapshot leaves the ledger intact.
    fn install(&mut self, snapshot: &RocksSnapshot) -> Result<LedgerMeta, StorageError> {
        self.unless_failed(Self::finish_flush)?;
        let number = self.store.generation().number + 1;
        let (loaded, faults) = self.load_snapshot(number, snapshot).inspect_err(|_| {
            let _left_for_the_next_start = remove_dir(&Generation::path(&self.ledger_dir, number));
        })?;
        crash_point::reach("snapshot.install.after_verify");
        let before_rename = || crash_point::reach("snapshot.install.before_switch");
        // A failure of this step marks the worker as failed, because it is then unknown which
        // generation the next start will use.
        self.unless_failed(|worker| {
            loaded.store.generation().make_current(&worker.ledger_dir, before_rename)
        })?;
        crash_point::reach("snapshot.install.after_switch");
        self.store.generation().retire();
        self.switch_to(loaded);
        reset_digests(&self.recent_digests, &self.meta);
        self.snapshots.adopt(snapshot)?;
        if !faults.is_empty() {
            self.snapshots.discard_newest("it arrived with faulty rows");
        }
        crash_point::reach("snapshot.install.after_adopt");
        Ok(self.meta.clone())
    }

    /// Replaces the worker's state with the state of a generation that has just become current.
    fn switch_to(&mut self, loaded: Loaded) {
        self.upkeep.scrub = None;
        self.store = loaded.store;
        self.books = loaded.books;
        self.sales = loaded.sales;
        self.meta = loaded.state.meta.clone();
        self.refunds_due = loaded.state.refunds_due;
        self.published.store(Arc::new(loaded.state));
    }

    /// Verifies a snapshot and loads it as a new generation. Also returns what it had to rebuild.
    fn load_snapshot(
        &self,
        number: u64,
        snapshot: &RocksSnapshot,
    ) -> Result<(Loaded, Faults), StorageError> {
        let indexes = snapshot.examine()?;
        let generation = Arc::new(self.build_generation(number, snapshot)?);
        let faults = Faults { indexes, in_books: books::check::are_faulty_in(&generation)? };
        let loaded = faults.correct(&generation)?;
        Ok((loaded, faults))
    }

    /// Builds a generation from a verified snapshot.
    fn build_generation(
        &self,
        number: u64,
        snapshot: &RocksSnapshot,
    ) -> Result<Generation, StorageError> {
        // Remove the leftovers of a failed attempt. Other generations stay, because a replaced one
        // may still have readers.
        let dir = Generation::path(&self.ledger_dir, number);
        remove_dir(&dir)?;
        snapshot.copy_to(&dir)?;
        let generation =
            Generation::open(&self.ledger_dir, number, self.store.generation().memory)?;
        let stored = view::stored_meta(&generation)?;
        let promised = snapshot.meta();
        if stored != *promised {
            let cause = format!(
                "the manifest has digest {}, but the ledger stores other metadata, with {}",
                promised.digest, stored.digest
            );
            return Err(StorageError::Corrupt {
                what: format!("snapshot {}", snapshot.name()),
                cause,
            });
        }
        planted::on_install(&generation)?;
        Ok(generation)
    }
}

fn check_contiguous(meta: &LedgerMeta, entry: &CommittedEntry) -> Result<(), StorageError> {
    let expected = meta.applied.map_or(0, |applied| applied.index + 1);
    if entry.position.index == expected {
        return Ok(());
    }
    Err(StorageError::Unusable(format!(
        "the ledger expected entry {expected}, got {}",
        entry.position.index
    )))
}

/// Resets the recent digests after an open or an install, when earlier digests are unknown.
fn reset_digests(recent: &Mutex<VecDeque<(u64, StateDigest)>>, meta: &LedgerMeta) {
    recent.lock().clear();
    push_digests(recent, meta.applied.map(|applied| (applied.index, meta.digest)).as_slice());
}

fn push_digests(recent: &Mutex<VecDeque<(u64, StateDigest)>>, digests: &[(u64, StateDigest)]) {
    let mut recent = recent.lock();
    recent.extend(digests);
    let surplus = recent.len().saturating_sub(limits::RECENT_DIGESTS_MAX);
    recent.drain(..surplus);
}
