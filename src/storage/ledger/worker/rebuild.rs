//! Rebuild of faulty indexes and books, and replacement of a lost snapshot, in an open ledger.
//!
//! A rebuild first verifies the records against their digest. It then corrects a copy of the
//! ledger, and switches generations as an install does. Applies wait meanwhile, and readers keep
//! the old state. A fault that remains after a rebuild is treated as corruption, so rebuilds do not
//! repeat forever.

use std::path::Path;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;

use stampede_domain::Reply;
use tokio::sync::oneshot;

use super::{Loaded, Worker, load};
use crate::codec::corrupt;
use crate::files::io;
use crate::ledger::books::{self, BookKeeper};
use crate::ledger::derived::{DerivedData, is_faulty_row};
use crate::ledger::generation::Generation;
use crate::ledger::index_scrub::IndexScrub;
use crate::ledger::indexes::check::IndexFault;
use crate::ledger::indexes::{SalesKeeper, repair};
use crate::ledger::snapshot::Snapshots;
use crate::ledger::threads::spawn;
use crate::ledger::view::RocksView;
use crate::{CommittedEntry, StorageError, limits};

/// The worker's state for its derived data.
#[derive(Default)]
pub(super) struct Upkeep {
    pub(super) scrub: Option<IndexScrub>,
    /// When a rebuild last delayed the applies without finding a fault.
    false_alarm_at: Option<Instant>,
    /// The thread that builds a snapshot in place of a lost one.
    replacing: Option<JoinHandle<Result<(), StorageError>>>,
    /// Consecutive failures of that thread.
    failed_replacements: u32,
}

impl Drop for Upkeep {
    fn drop(&mut self) {
        // Wait for the snapshot build, because nothing may be written after the ledger closes. If
        // the build fails, the next start builds the snapshot.
        let _ = self.replacing.take().map(JoinHandle::join);
    }
}

/// The faulty rows of a generation whose records are intact.
pub(super) struct Faults {
    pub(super) indexes: Vec<IndexFault>,
    pub(super) in_books: bool,
}

impl Faults {
    fn find(generation: &Arc<Generation>) -> Result<Self, StorageError> {
        let indexes = repair::examine(generation)?;
        let in_books = books::check::are_faulty_in(generation)?;
        Ok(Self { indexes, in_books })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.indexes.is_empty() && !self.in_books
    }

    /// Corrects and loads a generation that is not in use yet.
    pub(super) fn correct(&self, generation: &Arc<Generation>) -> Result<Loaded, StorageError> {
        if !self.indexes.is_empty() {
            let causes: Vec<_> = self.indexes.iter().map(ToString::to_string).collect();
            DerivedData::Indexes.report_discarded(&causes.join("; "));
            repair::correct(generation, &self.indexes)?;
        }
        if self.in_books {
            DerivedData::Books.report_discarded("the books do not add up");
            books::check::clear(generation)?;
        }
        load(generation).map_err(beyond_repair)
    }

    /// Makes a corrected copy of `old` the current generation.
    fn replace(
        &self,
        old: &Generation,
        ledger_dir: &Path,
        snapshots: &Snapshots,
    ) -> Result<Loaded, StorageError> {
        snapshots.ensure_dir()?;
        let new = Arc::new(repair::copy_generation(old, ledger_dir, &snapshots.building_path())?);
        let loaded = self.correct(&new)?;
        new.make_current(ledger_dir, || ())?;
        old.retire();
        snapshots.discard_newest("it may have the faulty rows of the ledger");
        Ok(loaded)
    }
}

/// Loads the current generation. If a faulty row makes the load fail, rebuilds the derived data and
/// loads the result.
pub(super) fn load_or_rebuild(
    generation: Generation,
    ledger_dir: &Path,
    snapshots: &Snapshots,
) -> Result<Loaded, StorageError> {
    let memory = generation.memory;
    let loaded = load(&Arc::new(generation));
    if !loaded.as_ref().is_err_and(is_faulty_row) {
        return loaded;
    }
    // The failed load has closed the database.
    let old = Arc::new(Generation::open_current(ledger_dir, memory)?);
    Faults::find(&old)?.replace(&old, ledger_dir, snapshots)
}

/// Converts an error about a faulty row into a fatal error. Use it if a rebuild has failed to
/// correct the row.
fn beyond_repair(error: StorageError) -> StorageError {
    if is_faulty_row(&error) {
        corrupt("the ledger", format_args!("a rebuild does not help: {error}"))
    } else {
        error
    }
}

impl Worker {
    pub(super) fn apply_or_rebuild(
        &mut self,
        entries: &[CommittedEntry],
    ) -> Result<Vec<Vec<Reply>>, StorageError> {
        let applied = self.apply(entries);
        if !applied.as_ref().is_err_and(is_faulty_row) {
            return applied;
        }
        self.roll_back()?;
        // Apply the entries one at a time. One of them may have written the faulty row, and a
        // rebuild can correct that row only after its entry is applied.
        let mut replies = Vec::with_capacity(entries.len());
        for entry in entries.chunks(1) {
            replies.extend(self.run_or_rebuild(|worker| worker.apply(entry))?);
        }
        Ok(replies)
    }

    /// Runs `job`. If the job meets a faulty row, this rolls the job back, rebuilds the derived
    /// data, and runs the job once more.
    pub(super) fn run_or_rebuild<T>(
        &mut self,
        job: impl Fn(&mut Self) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        let result = job(self);
        if !result.as_ref().is_err_and(is_faulty_row) {
            return result;
        }
        self.roll_back()?;
        self.rebuild()?;
        job(self).map_err(beyond_repair)
    }

    /// Returns to the published state, after an apply that has failed halfway.
    pub(super) fn roll_back(&mut self) -> Result<(), StorageError> {
        let published = self.published.load_full();
        self.store.roll_back_to(&published.layers);
        self.meta = published.meta.clone();
        self.refunds_due = published.refunds_due;
        self.books = BookKeeper::load(&self.store)?;
        self.sales = SalesKeeper::load(&self.store)?;
        self.publish(published.watermarks())
    }

    pub(super) fn is_rebuild_due(&self) -> bool {
        let has_paused = |since: Instant| since.elapsed() >= limits::REBUILD_FALSE_ALARM_PAUSE;
        self.requests.is_rebuild_requested() && self.upkeep.false_alarm_at.is_none_or(has_paused)
    }

    pub(super) fn rebuild(&mut self) -> Result<(), StorageError> {
        self.upkeep.scrub = None;
        self.flush()?;
        let mut faults = Faults::find(self.store.generation())?;
        faults.in_books &= !self.requests.are_books_given_up();
        if faults.is_empty() {
            self.upkeep.false_alarm_at = Some(Instant::now());
        } else {
            let loaded =
                faults.replace(self.store.generation(), &self.ledger_dir, &self.snapshots)?;
            self.switch_to(loaded);
        }
        // The books may be faulty even after a rebuild. No command depends on them, so the node
        // keeps running, and its reports show the fault.
        if faults.in_books && books::check::are_faulty_in(self.store.generation())? {
            self.requests.give_up_books();
        }
        // Clear the request last, because readers of the old state may have repeated it during the
        // rebuild.
        self.requests.clear_rebuild();
        Ok(())
    }

    /// Requests a rebuild if `self.refunds_due` and the ledger's totals disagree on the number of
    /// refunds due. `self.refunds_due` was counted from an index, so that index must have lost or
    /// gained entries.
    pub(super) fn check_refunds_due(&self) {
        let counted: u64 = self.refunds_due.by_reason().map(|(_, due)| due.refunds).sum();
        if counted != self.published.load().totals.refunds_due() {
            self.requests.request_rebuild();
        }
    }

    pub(super) fn start_requested_scrub(&mut self) -> Result<(), StorageError> {
        let is_idle = self.upkeep.scrub.as_ref().is_none_or(IndexScrub::is_finished);
        if is_idle && self.requests.take_scrub() {
            let view = RocksView::new(self.published.load_full());
            self.upkeep.scrub = Some(IndexScrub::start(view, self.requests.clone())?);
        }
        Ok(())
    }

    /// Builds a snapshot in the background if the newest one is lost. Consensus need not be
    /// notified, because it asks for the newest snapshot before each transfer. The replacement
    /// covers at least the entries that the lost snapshot covered.
    pub(super) fn replace_lost_snapshot(&mut self) -> Result<(), StorageError> {
        self.collect_replacement()?;
        let is_busy = self.upkeep.replacing.is_some() || self.store.is_flushing();
        if is_busy || !self.snapshots.is_newest_lost() {
            return Ok(());
        }
        let snapshots = Arc::clone(&self.snapshots);
        let building = snapshots.building_path();
        let (reply, checkpoint) = oneshot::channel();
        self.start_checkpoint(building.clone(), reply)?;
        let finish = move || -> Result<(), StorageError> {
            let meta = checkpoint.blocking_recv().map_err(io("checkpoint the ledger"))??;
            snapshots.finish_build(&building, meta).map(drop)
        };
        self.upkeep.replacing = Some(spawn("ledger-snapshot", finish)?);
        Ok(())
    }

    fn collect_replacement(&mut self) -> Result<(), StorageError> {
        let Some(thread) = self.upkeep.replacing.take_if(|thread| thread.is_finished()) else {
            return Ok(());
        };
        let built = thread.join().map_err(|_| io("build a snapshot")("its thread panicked"))?;
        match built {
            Ok(()) => self.upkeep.failed_replacements = 0,
            Err(error) => {
                self.upkeep.failed_replacements += 1;
                Snapshots::check_retry(error, self.upkeep.failed_replacements)?;
            }
        }
        Ok(())
    }
}
