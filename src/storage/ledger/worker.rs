//! Writer thread of the ledger. It runs applies, checkpoints and installs in the order in which
//! they were queued.
//!
//! An apply is one write batch with the records, their indexes, and the metadata that has the
//! applied position. The new state is published to readers after the write.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::iter::once;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::Receiver;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rocksdb::WriteBatch;
use rocksdb::checkpoint::Checkpoint;
use tokio::sync::oneshot;

#[cfg(feature = "planted-bugs")]
use super::planted_losses;
use super::scan::digest_of_database;
use super::source::Records;
use super::stored_values::StoredValues;
use super::view::{self, PublishedState, RocksView, Watermarks};
use super::writer_view::{WriterState, WriterView};
use super::{Generation, RecentDigests, RefundsDue, indexes};
use crate::domain::ledger::Edit;
use crate::domain::{Change, DrillId, LedgerTime, LedgerView, Overlay, Reply};
use crate::limits;
use crate::planted::Bug;
use crate::storage::apply::apply_entry_to_stored;
use crate::storage::codec::encode_meta;
use crate::storage::files::{remove_dir, rocks};
use crate::storage::keys::Table;
use crate::storage::ledger::snapshot::{RocksSnapshot, Snapshots};
use crate::storage::{CommittedEntry, EntryBody, LedgerMeta, StateDigest, StorageError, crash_point, keys};

type ResultSender<T> = oneshot::Sender<Result<T, StorageError>>;

pub(super) enum Job {
    Apply(Vec<CommittedEntry>, ResultSender<Vec<Vec<Reply>>>),
    /// A read, but run on this thread because it blocks, and because an apply would fail on
    /// whatever it cannot read.
    HasExpired(LedgerTime, ResultSender<bool>),
    DrillsWithExpired(LedgerTime, ResultSender<Vec<DrillId>>),
    /// The directory must not exist yet.
    Checkpoint(PathBuf, ResultSender<LedgerMeta>),
    Install(RocksSnapshot, ResultSender<LedgerMeta>),
}

pub(super) struct Worker {
    ledger_dir: PathBuf,
    generation: Arc<Generation>,
    meta: LedgerMeta,
    real: WriterState,
    /// The drills that were used most recently.
    drills: BTreeMap<DrillId, WriterState>,
    refunds_due: RefundsDue,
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
        let real = WriterState::load(&Records::real(&**generation))?;
        let (meta, refunds_due) = {
            let start = published.load();
            (start.meta.clone(), start.refunds_due)
        };
        Ok(Self {
            ledger_dir: ledger_dir.to_owned(),
            generation,
            meta,
            real,
            drills: BTreeMap::new(),
            refunds_due,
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
                Job::DrillsWithExpired(now, reply) => {
                    drop(reply.send(self.unless_failed(|worker| worker.drills_with_expired(now))))
                }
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

    fn drills_with_expired(&self, now: LedgerTime) -> Result<Vec<DrillId>, StorageError> {
        let (source, mut found) = (&**self.generation, Vec::new());
        let mut cursor = Records::real(source).range(Table::UnpaidDrills.start(), Table::UnpaidDrills.end());
        cursor.seek_to_first();
        while let Some(key) = cursor.key() {
            let (drill, fresh) = (keys::decode_drill(key)?, Watermarks::default());
            let passed = self.drills.get(&drill).map_or(&fresh, |state| &state.passed);
            let expiring =
                view::expiring(&Records { source, drill: Some(drill) }, now, 1, passed, self.real.totals.ledger_time)?;
            found.extend(expiring.first().map(|_| drill));
            cursor.next();
        }
        cursor.status().map_err(rocks("read the ledger"))?;
        Ok(found)
    }

    /// Loads the drills that `entries` have commands for, and drops others beyond the limit.
    fn load_drills(&mut self, entries: &[CommittedEntry]) -> Result<(), StorageError> {
        let batches =
            entries.iter().filter_map(|entry| if let EntryBody::Commands(batch) = &entry.body { Some(batch) } else { None });
        let needed: BTreeSet<DrillId> =
            batches.flat_map(|batch| &batch.commands).filter_map(|command| command.in_ledger().0).collect();
        for drill in &needed {
            if !self.drills.contains_key(drill) {
                self.drills.insert(*drill, WriterState::load(&Records { source: &**self.generation, drill: Some(*drill) })?);
            }
        }
        while self.drills.len() > limits::RESIDENT_DRILLS_MAX {
            let unneeded = self.drills.iter().filter(|(drill, _)| !needed.contains(drill));
            let Some((&idlest, _)) = unneeded.min_by_key(|(_, state)| state.totals.ledger_time) else { break };
            self.drills.remove(&idlest);
        }
        Ok(())
    }

    fn apply(&mut self, entries: &[CommittedEntry]) -> Result<Vec<Vec<Reply>>, StorageError> {
        self.load_drills(entries)?;
        // Readers advance the watermarks too.
        self.real.passed = self.published.load().watermarks();
        let read = StoredValues::default();
        let base =
            WriterView { records: Records::real(&**self.generation), state: &self.real, drills: &self.drills, read: &read };
        let states = || once(&self.real).chain(self.drills.values());
        let take_stored = |key: &[u8]| read.take(key).or_else(|| states().find_map(|state| state.resident.take(key)));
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
        self.publish();
        push_digests(&self.recent_digests, &digests);
        Ok(replies)
    }

    /// Updates the in-memory state with an edit that was just written.
    fn update_caches(&mut self, written: Edit) -> Result<(), StorageError> {
        if let Some(Change::Refund(before)) = &written.before {
            self.refunds_due.remove(before);
        }
        if let Change::Refund(refund) = &written.after {
            self.refunds_due.add(refund);
        }
        let source = &**self.generation;
        match written.after {
            Change::Drill(drill) => {
                let state = self.drills.get_mut(&drill.0).expect("the drills of an apply are loaded before it");
                state.written(&Records { source, drill: Some(drill.0) }, drill.1)
            }
            change => self.real.written(&Records::real(source), change),
        }
    }

    fn publish(&self) {
        let (totals, passed) = (self.real.totals.clone(), self.real.passed.clone());
        self.published.store(Arc::new(PublishedState::new(
            &self.generation,
            self.meta.clone(),
            totals,
            self.refunds_due,
            passed,
        )));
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
        let real = WriterState::load(&Records::real(&**generation))?;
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
        (self.real, self.drills) = (real, BTreeMap::new());
        (self.meta, self.refunds_due) = (next.meta.clone(), next.refunds_due);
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
