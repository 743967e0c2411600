//! Writer thread of the ledger. It runs applies, checkpoints and installs in the order in which
//! they were queued.
//!
//! An apply is one write batch with the records, their indexes, and the metadata that has the
//! applied position. The new state is published to readers after the write.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::Receiver;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{DB, WriteBatch};
use tokio::sync::oneshot;

use super::cache::{Lookup, RecordCache};
#[cfg(feature = "planted-bugs")]
use super::planted_losses;
use super::scan::digest_of_database;
use super::stored_values::StoredValues;
use super::view::{self, PublishedState, RocksView, Watermarks};
use super::{Generation, RecentDigests, RefundsDue, indexes};
use crate::domain::ledger::Edit;
use crate::domain::{
    Change, Correction, DocumentDigest, LedgerTime, LedgerView, Order, OrderId, Overlay, Payment, PaymentId, PaymentName,
    Place, Policy, Refund, Reply, Series, SeriesCode, StampNumber, Stamping, Totals,
};
use crate::limits;
use crate::planted::Bug;
use crate::storage::apply::apply_entry_to_stored;
use crate::storage::codec::{decode_order, decode_payment, decode_policy, decode_refund, decode_stamping, encode_meta};
use crate::storage::files::{remove_dir, rocks};
use crate::storage::ledger::snapshot::{RocksSnapshot, Snapshots};
use crate::storage::{CommittedEntry, EntryBody, LedgerMeta, StateDigest, StorageError, crash_point, keys};

type ResultSender<T> = oneshot::Sender<Result<T, StorageError>>;

pub(super) enum Job {
    Apply(Vec<CommittedEntry>, ResultSender<Vec<Vec<Reply>>>),
    /// A read, but run on this thread because it blocks, and because an apply would fail on
    /// whatever it cannot read.
    HasExpired(LedgerTime, ResultSender<bool>),
    /// The directory must not exist yet.
    Checkpoint(PathBuf, ResultSender<LedgerMeta>),
    Install(RocksSnapshot, ResultSender<LedgerMeta>),
}

pub(super) struct Worker {
    ledger_dir: PathBuf,
    generation: Arc<Generation>,
    meta: LedgerMeta,
    totals: Totals,
    refunds_due: RefundsDue,
    /// Every series. A code has three characters, so there are at most 32,768.
    series: BTreeMap<SeriesCode, Series>,
    /// The stored bytes of the totals and series that this process has not rewritten yet.
    resident: StoredValues,
    recent: RecordCache,
    published: Arc<ArcSwap<PublishedState>>,
    recent_digests: RecentDigests,
    snapshots: Arc<Snapshots>,
    /// Set after a failure, which leaves the contents of the database unknown.
    failed: Option<StorageError>,
}

/// Returns whether the entry starts a joint configuration, which the next membership entry ends.
fn is_joint(entry: &CommittedEntry) -> bool {
    matches!(&entry.body, EntryBody::Membership(membership) if membership.voter_sets.len() > 1)
}

impl Worker {
    pub(super) fn new(
        ledger_dir: &Path,
        generation: Arc<Generation>,
        published: &Arc<ArcSwap<PublishedState>>,
        recent_digests: &RecentDigests,
        snapshots: &Arc<Snapshots>,
    ) -> Result<Self, StorageError> {
        #[cfg(feature = "planted-bugs")]
        planted_losses::on_restart(&generation)?;
        let (series, recent) = (load_series(&generation)?, RecordCache::of(&generation)?);
        let resident = StoredValues::of_resident_records(&generation)?;
        let (meta, totals, refunds_due) = {
            let start = published.load();
            (start.meta.clone(), start.totals.clone(), start.refunds_due)
        };
        Ok(Self {
            ledger_dir: ledger_dir.to_owned(),
            generation,
            meta,
            totals,
            refunds_due,
            series,
            resident,
            recent,
            published: Arc::clone(published),
            recent_digests: Arc::clone(recent_digests),
            snapshots: Arc::clone(snapshots),
            failed: None,
        })
    }

    pub(super) fn run(mut self, jobs: &Receiver<Job>) {
        // A job runs even if its caller has stopped waiting, so a failed send is not an error.
        while let Ok(job) = jobs.recv() {
            match job {
                Job::Apply(entries, reply) => {
                    let replies = self.unless_failed(|worker| worker.apply(&entries));
                    crash_point::reach("ledger.apply.before_answer");
                    if entries.iter().any(is_joint) {
                        crash_point::reach("ledger.apply.joint");
                    }
                    let _ = reply.send(replies);
                }
                Job::HasExpired(now, reply) => drop(reply.send(self.unless_failed(|worker| worker.has_expired(now)))),
                Job::Checkpoint(dir, reply) => drop(reply.send(self.unless_failed(|worker| worker.checkpoint(&dir)))),
                Job::Install(snapshot, reply) => drop(reply.send(self.install(&snapshot))),
            }
        }
    }

    fn unless_failed<T>(&mut self, job: impl FnOnce(&mut Self) -> Result<T, StorageError>) -> Result<T, StorageError> {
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

    fn apply(&mut self, entries: &[CommittedEntry]) -> Result<Vec<Vec<Reply>>, StorageError> {
        let passed = self.published.load().watermarks();
        let base = WriterView {
            db: &self.generation,
            series: &self.series,
            recent: &self.recent,
            totals: &self.totals,
            passed: &passed,
            read: StoredValues::default(),
        };
        let take_stored = |key: &[u8]| base.read.take(key).or_else(|| self.resident.take(key));
        let mut overlay = Overlay::new(&base);
        let mut meta = self.meta.clone();
        let mut batch = WriteBatch::default();
        let mut digests = Vec::with_capacity(entries.len());
        let mut replies = Vec::with_capacity(entries.len());
        let mut edits = Vec::with_capacity(entries.len());
        for entry in entries {
            check_contiguous(&meta, entry)?;
            let applied = apply_entry_to_stored(&mut overlay, &mut meta, entry, take_stored)?;
            for record in &applied.records {
                if record.value.is_empty() { batch.delete(&record.key) } else { batch.put(&record.key, &record.value) }
            }
            batch.put(&applied.audit.key, &applied.audit.value);
            indexes::update(&mut batch, &applied.edits);
            edits.push(applied.edits);
            digests.push((entry.position.index, meta.digest));
            replies.push(applied.replies);
        }
        // Planted bug 10: the applied position is written with the next apply.
        batch.put(keys::META, encode_meta(if Bug::AppliedIndexWrittenSeparately.is_active() { &self.meta } else { &meta }));
        crash_point::reach("ledger.apply.before_write");
        self.generation.write(batch).map_err(rocks("write the ledger"))?;
        self.meta = meta;
        for edit in edits.into_iter().flatten() {
            self.update_caches(edit)?;
        }
        self.publish(passed);
        push_digests(&self.recent_digests, &digests);
        Ok(replies)
    }

    /// Updates the in-memory state with an edit that was just written.
    fn update_caches(&mut self, written: Edit) -> Result<(), StorageError> {
        if let Some(Change::Refund(before)) = &written.before {
            self.refunds_due.remove(before);
        }
        match written.after {
            Change::Series(series) => drop(self.series.insert(series.code, series)),
            Change::Totals(totals) => self.totals = totals,
            Change::Order(order) => self.recent.order_written(order),
            Change::Payment(payment) => self.recent.payment_written(&self.generation, payment.name)?,
            Change::Refund(refund) => self.refunds_due.add(&refund),
            // The cache only knows which payments cannot exist, so a removal leaves it valid.
            Change::PaymentRemoved(_) | Change::RefundRemoved(_) => {}
            Change::Stamping(_) | Change::Policy(_) | Change::Correction(_) => {}
        }
        Ok(())
    }

    fn publish(&self, passed: Watermarks) {
        let state = PublishedState::new(&self.generation, self.meta.clone(), self.totals.clone(), self.refunds_due, passed);
        self.published.store(Arc::new(state));
    }

    /// Hard-links the database's files into `dir`. RocksDB flushes its memtables first, so the
    /// checkpoint needs no write-ahead log and the ledger is durable up to this point. Purging the
    /// Raft log depends on that.
    fn checkpoint(&mut self, dir: &Path) -> Result<LedgerMeta, StorageError> {
        #[cfg(feature = "planted-bugs")]
        self.generation.put(keys::META, encode_meta(&self.meta)).map_err(rocks("write the ledger"))?;
        let checkpoint = Checkpoint::new(&self.generation).map_err(rocks("checkpoint the ledger"))?;
        checkpoint.create_checkpoint(dir).map_err(rocks("checkpoint the ledger"))?;
        Ok(self.meta.clone())
    }

    /// Replaces the ledger with a snapshot. Nothing changes before the switch of `CURRENT`, so a
    /// rejected snapshot leaves the ledger intact.
    fn install(&mut self, snapshot: &RocksSnapshot) -> Result<LedgerMeta, StorageError> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        let number = self.generation.number + 1;
        let generation = match self.build_generation(number, snapshot) {
            Ok(generation) => generation,
            Err(error) => {
                let _left_for_the_next_start = remove_dir(&Generation::path(&self.ledger_dir, number));
                return Err(error);
            }
        };
        crash_point::reach("snapshot.install.after_verify");
        let (series, recent) = (load_series(&generation)?, RecordCache::of(&generation)?);
        let resident = StoredValues::of_resident_records(&generation)?;
        let next = PublishedState::load(&generation)?;
        let before_rename = || crash_point::reach("snapshot.install.before_switch");
        if let Err(error) = generation.make_current(&self.ledger_dir, before_rename) {
            // It is unknown which generation the next start will use, so the worker must stop.
            self.failed = Some(error.clone());
            return Err(error);
        }
        crash_point::reach("snapshot.install.after_switch");
        let replaced = std::mem::replace(&mut self.generation, generation);
        replaced.retire();
        (self.series, self.resident, self.recent) = (series, resident, recent);
        (self.meta, self.totals, self.refunds_due) = (next.meta.clone(), next.totals.clone(), next.refunds_due);
        self.published.store(Arc::new(next));
        reset_digests(&self.recent_digests, &self.meta);
        self.snapshots.adopt(snapshot)?;
        crash_point::reach("snapshot.install.after_adopt");
        Ok(self.meta.clone())
    }

    /// Builds a generation from the snapshot and verifies it against the manifest.
    fn build_generation(&self, number: u64, snapshot: &RocksSnapshot) -> Result<Arc<Generation>, StorageError> {
        // Remove the leftovers of a failed attempt. Other generations stay, because a replaced one
        // may still have readers.
        let dir = Generation::path(&self.ledger_dir, number);
        remove_dir(&dir)?;
        snapshot.copy_to(&dir)?;
        let generation = Arc::new(Generation::open(&self.ledger_dir, number)?);
        let stored = PublishedState::load(&generation)?.meta;
        let scanned = digest_of_database(&generation)?;
        let promised = snapshot.meta();
        if stored != *promised || scanned != promised.digest {
            let cause = format!(
                "the manifest has digest {}, but the ledger stores {} and its records hash to {scanned}",
                promised.digest, stored.digest
            );
            return Err(StorageError::Corrupt { what: format!("snapshot {}", snapshot.name()), cause });
        }
        #[cfg(feature = "planted-bugs")]
        planted_losses::on_install(&generation)?;
        Ok(generation)
    }
}

fn check_contiguous(meta: &LedgerMeta, entry: &CommittedEntry) -> Result<(), StorageError> {
    let expected = meta.applied.map_or(0, |applied| applied.index + 1);
    if entry.position.index == expected {
        return Ok(());
    }
    Err(StorageError::Unusable(format!("the ledger expected entry {expected}, got {}", entry.position.index)))
}

/// Resets the recent digests after an open or an install, when earlier digests are unknown.
pub(super) fn reset_digests(recent: &Mutex<VecDeque<(u64, StateDigest)>>, meta: &LedgerMeta) {
    recent.lock().clear();
    push_digests(recent, meta.applied.map(|applied| (applied.index, meta.digest)).as_slice());
}

fn push_digests(recent: &Mutex<VecDeque<(u64, StateDigest)>>, digests: &[(u64, StateDigest)]) {
    let mut recent = recent.lock();
    recent.extend(digests);
    let surplus = recent.len().saturating_sub(limits::RECENT_DIGESTS_MAX);
    recent.drain(..surplus);
}

fn load_series(db: &DB) -> Result<BTreeMap<SeriesCode, Series>, StorageError> {
    Ok(view::all_series(db)?.into_iter().map(|series| (series.code, series)).collect())
}

/// The ledger before an apply: the database and the writer's in-memory state.
struct WriterView<'a> {
    db: &'a DB,
    series: &'a BTreeMap<SeriesCode, Series>,
    recent: &'a RecordCache,
    totals: &'a Totals,
    passed: &'a Watermarks,
    /// The records read from the database during this apply. The overlay reads each only once.
    read: StoredValues,
}

impl LedgerView for WriterView<'_> {
    type Error = StorageError;

    fn series(&self, code: SeriesCode) -> Result<Option<Series>, StorageError> {
        Ok(self.series.get(&code).cloned())
    }

    fn first_series(&self) -> Result<Option<Series>, StorageError> {
        Ok(self.series.values().next().cloned())
    }

    fn order(&self, id: OrderId) -> Result<Option<Order>, StorageError> {
        match self.recent.order(id) {
            Lookup::Hit(order) => Ok(Some(order.clone())),
            Lookup::Absent => Ok(None),
            Lookup::Miss => self.read.read(self.db, keys::order(id), decode_order),
        }
    }

    fn payment(&self, name: &PaymentName) -> Result<Option<Payment>, StorageError> {
        match self.recent.payment(name) {
            Lookup::Absent => Ok(None),
            Lookup::Hit(()) | Lookup::Miss => self.read.read(self.db, keys::payment(name), decode_payment),
        }
    }

    fn refund(&self, payment: &PaymentName) -> Result<Option<Refund>, StorageError> {
        self.read.read(self.db, keys::refund(payment), decode_refund)
    }

    fn stamping(&self, order: OrderId, document: DocumentDigest) -> Result<Option<Stamping>, StorageError> {
        self.read.read(self.db, keys::stamping(order, document), decode_stamping)
    }

    fn policy(&self, version: u32) -> Result<Option<Policy>, StorageError> {
        self.read.read(self.db, keys::policy(version), decode_policy)
    }

    fn totals(&self) -> Result<Totals, StorageError> {
        Ok(self.totals.clone())
    }

    fn expiring(&self, until: LedgerTime, limit: usize) -> Result<Vec<Order>, StorageError> {
        view::expiring(self.db, until, limit, self.passed, self.totals.ledger_time)
    }

    fn holder(&self, series: SeriesCode, number: StampNumber) -> Result<Option<OrderId>, StorageError> {
        view::holder(self.db, series, number)
    }

    fn document(&self, series: SeriesCode, number: StampNumber) -> Result<Option<DocumentDigest>, StorageError> {
        view::document(self.db, series, number)
    }

    fn refunds_due(&self, after: Option<Place>, limit: usize) -> Result<Vec<Refund>, StorageError> {
        view::refunds_due(self.db, after, limit, self.passed)
    }

    fn alias(&self, alias: &PaymentName) -> Result<Option<PaymentId>, StorageError> {
        view::alias(self.db, alias)
    }

    fn correction(&self, entry: Place) -> Result<Option<Correction>, StorageError> {
        view::correction(self.db, entry)
    }
}
