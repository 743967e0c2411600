//! Ledger store on RocksDB. One thread at a time writes it (`worker`), and each reader sees one
//! consistent state for as long as it needs ([`RocksView`]).
//!
//! ```text
//! ledger/CURRENT    the number of the generation in use
//! ledger/<number>/  a RocksDB
//! ```
//! A generation is never renamed, because RocksDB opens its files by path throughout its life.
//! Installing a snapshot builds the next generation next to the current one, then switches
//! `CURRENT` by an atomic rename. Recovery after a crash:
//!
//! | crash | `CURRENT` | next start |
//! |---|---|---|
//! | while creating the first generation | missing | resumes; nothing was applied yet |
//! | while building or verifying, up to the rename | old | uses the old one, removes the new |
//! | after the rename | new | uses the new one, removes the old |
//!
//! A ledger that has records or a second generation but no `CURRENT` is corrupt. It fails to open,
//! and nothing is removed.
//!
//! The ledger has no write-ahead log of its own. Applies stay in memory until a flush
//! (`write_behind`), and those that a crash loses are replayed from the Raft log.

mod books;
mod buffer;
pub(crate) mod derived;
mod empty_ranges;
mod entry_writer;
mod flush;
mod generation;
mod history;
mod idle_lease;
mod index_scrub;
mod indexes;
mod key_filter;
mod list;
mod page_budget;
mod per_table;
mod period;
mod planted;
mod prefetch;
mod read_count;
mod recovery;
mod refunds_due;
mod scan;
pub mod snapshot;
mod sorted_keys;
mod source;
mod spellings;
mod threads;
mod trail_index;
mod verify;
mod view;
mod worker;
mod write_behind;
mod writer_view;

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use arc_swap::ArcSwap;
pub use books::{MovementPage, MovementQuery};
pub use derived::{RebuildRequests, is_lost_copy};
pub(super) use generation::{Generation, reject_leftover_files};
pub(crate) use indexes::check::IndexFault;
pub(super) use indexes::check::index_faults_of_checkpoint;
pub(super) use indexes::repair::{examine_indexes, rebuild_indexes};
pub use indexes::{
    BalancePage, EndedState, EventEntries, OrderPayments, SalesRows, SalesSum, StampCursor,
    StampQuery, UsedStamp,
};
pub use list::Page;
pub use page_budget::PageBudget;
use parking_lot::Mutex;
pub use period::{StatementPage, StatementQuery};
pub use read_count::count_reads;
pub use refunds_due::{DueTotal, RefundsDue};
pub use scan::LedgerScan;
pub(super) use scan::digest_of_checkpoint;
use snapshot::{RocksSnapshot, Snapshots};
pub use sorted_keys::SortedKeys;
pub use spellings::SpellingSearch;
use stampede_domain::access::AccessState;
use stampede_domain::{DrillId, FeatureLevel, LedgerTime, Reply};
use tokio::sync::oneshot;
pub use trail_index::{TrailCommand, TrailList};
pub(super) use verify::verify_closed;
use view::PublishedState;
pub use view::RocksView;
use worker::{Job, SharedWorker, Worker};

use super::files::io;
use super::format::supported_level;
use super::identity_file::IdentityFile;
use super::{
    CommittedEntry, LedgerMeta, LedgerStore, MemoryBudget, StateDigest, StorageError,
    StoreDiagnostics, StoreStats,
};
use crate::limits;

type RecentDigests = Arc<Mutex<VecDeque<(u64, StateDigest)>>>;

/// A handle to the ledger store. Clones share it, and dropping the last one flushes it.
#[derive(Clone)]
pub struct RocksLedger {
    shared: Arc<Shared>,
    /// `None` for a ledger outside a data directory.
    identity: Option<Arc<IdentityFile>>,
}

struct Shared {
    /// Taken on drop, so that the worker finishes the queued jobs and exits.
    jobs: Option<SyncSender<Job>>,
    worker: Option<JoinHandle<()>>,
    writer: Arc<SharedWorker>,
    published: Arc<ArcSwap<PublishedState>>,
    recent: RecentDigests,
    snapshots: Arc<Snapshots>,
}

impl Drop for Shared {
    fn drop(&mut self) {
        drop(self.jobs.take());
        if let Some(worker) = self.worker.take() {
            // A panic was already reported on the worker's own thread.
            let _ = worker.join();
        }
    }
}

impl RocksLedger {
    /// Opens the ledger in `dir` and its snapshots, or creates an empty ledger. Blocks, so call it
    /// at start-up. The ledger uses its share of `memory`.
    ///
    /// # Errors
    /// The ledger is corrupt, or a file cannot be read.
    pub fn open(
        dir: &Path,
        snapshots_dir: &Path,
        memory: MemoryBudget,
    ) -> Result<Self, StorageError> {
        let generation = Generation::open_current(dir, memory)?;
        let snapshots = Arc::new(Snapshots::open(snapshots_dir, dir)?);
        let recent = RecentDigests::default();
        let worker = Worker::new(dir, generation, &recent, &snapshots)?;
        let published = Arc::clone(&worker.published);
        let (jobs, queue) = sync_channel(limits::LEDGER_QUEUE_JOBS_MAX);
        let thread = std::thread::Builder::new().name("ledger".to_owned());
        let writer = Arc::new(SharedWorker {
            worker: Mutex::new(worker),
            unfinished_jobs: AtomicUsize::new(0),
        });
        let on_thread = Arc::clone(&writer);
        let worker = thread
            .spawn(move || Worker::run(&on_thread, &queue))
            .map_err(io("start the ledger thread"))?;
        let shared = Arc::new(Shared {
            jobs: Some(jobs),
            worker: Some(worker),
            writer,
            published,
            recent,
            snapshots,
        });
        Ok(Self { shared, identity: None })
    }

    /// Attaches the ledger to its data directory's `NODE` file, which records the feature level
    /// that a program must support to open the data.
    pub(super) fn in_directory(self, identity: Arc<IdentityFile>) -> Self {
        Self { identity: Some(identity), ..self }
    }

    /// The API keys as of the last apply. Cheap enough for every call.
    #[must_use]
    pub fn access(&self) -> Arc<AccessState> {
        self.shared.published.load().meta.cluster.access.clone()
    }

    /// Returns the handle with which readers report faulty indexes and books.
    #[must_use]
    pub fn rebuild_requests(&self) -> RebuildRequests {
        self.shared.snapshots.rebuild_requests()
    }

    /// Starts a scan over every record of the current state, in key order.
    #[must_use]
    pub fn scan(&self) -> LedgerScan {
        LedgerScan::new(self.view())
    }

    /// Reads RocksDB's statistics. Blocks.
    ///
    /// # Errors
    /// RocksDB returned an error.
    pub fn stats(&self) -> Result<StoreStats, StorageError> {
        let state = self.shared.published.load_full();
        // The write buffers take the place of memtables.
        let buffers = &state.layers.buffers;
        let memtables_bytes = buffers.iter().map(|view| view.buffer.size_bytes() as u64).sum();
        let flushing = buffers.len() as u64 - 1;
        Ok(StoreStats {
            memtables_bytes,
            memtables_waiting: flushing,
            flushes_running: flushing,
            ..StoreStats::read(state.database())?
        })
    }

    /// Writes all applied entries to disk, so that the next start need not replay them.
    ///
    /// # Errors
    /// The disk failed, now or earlier.
    pub async fn flush(&self) -> Result<(), StorageError> {
        job_result(self.enqueue(Job::Flush)).await
    }

    /// Collects RocksDB's diagnostics. Blocks.
    #[must_use]
    pub fn report(&self) -> StoreDiagnostics {
        StoreDiagnostics::collect(self.shared.published.load().database())
    }

    /// Captures the state at the time of the call.
    fn try_build_snapshot(
        &self,
    ) -> impl Future<Output = Result<(LedgerMeta, RocksSnapshot), StorageError>> + Send {
        let building = self.shared.snapshots.building_path();
        let checkpoint = self.enqueue(|reply| Job::Checkpoint(building.clone(), reply));
        let snapshots = Arc::clone(&self.shared.snapshots);
        async move {
            let meta = job_result(checkpoint).await?;
            let finish = move || snapshots.finish_build(&building, meta);
            let snapshot =
                tokio::task::spawn_blocking(finish).await.map_err(io("build a snapshot"))??;
            Ok((snapshot.meta().clone(), snapshot))
        }
    }

    /// Does the reading that would otherwise delay the first apply, by seconds if many orders are
    /// unpaid.
    ///
    /// # Errors
    /// The ledger cannot be read, or has failed before.
    pub async fn warm_up(&self) -> Result<(), StorageError> {
        job_result(self.enqueue(Job::WarmUp)).await
    }

    /// Queues a job and returns the receiver of its result.
    fn enqueue<T>(
        &self,
        job: impl FnOnce(oneshot::Sender<Result<T, StorageError>>) -> Job,
    ) -> oneshot::Receiver<Result<T, StorageError>> {
        let (reply, result) = oneshot::channel();
        let jobs = self.shared.jobs.as_ref().expect("the queue is taken only on drop");
        self.shared.writer.unfinished_jobs.fetch_add(1, Ordering::SeqCst);
        // The queue is never full for long, because every caller waits for its result. If the
        // thread has exited, the failed send drops `reply`, and the receiver then returns an error.
        let _ = jobs.send(job(reply));
        result
    }
}

async fn job_result<T>(
    result: oneshot::Receiver<Result<T, StorageError>>,
) -> Result<T, StorageError> {
    result.await.map_err(|_| io("call the ledger")("its thread panicked"))?
}

impl LedgerStore for RocksLedger {
    type View = RocksView;
    type Snapshot = RocksSnapshot;

    fn meta(&self) -> LedgerMeta {
        self.shared.published.load().meta.clone()
    }

    fn supported_level(&self) -> FeatureLevel {
        supported_level()
    }

    fn pledged_level(&self) -> FeatureLevel {
        self.identity
            .as_ref()
            .map_or_else(|| self.meta().cluster.level, |identity| identity.pledged_level())
    }

    async fn pledge_level(&self, level: FeatureLevel) -> Result<(), StorageError> {
        let supported = supported_level();
        if level > supported {
            return Err(StorageError::Unusable(format!(
                "the cluster is at feature level {level}, but this program supports only level \
                 {supported}: install a newer one"
            )));
        }
        let Some(identity) = self.identity.clone() else {
            return Err(StorageError::Unusable(
                "a ledger outside a data directory cannot pledge a feature level".to_owned(),
            ));
        };
        tokio::task::spawn_blocking(move || identity.pledge(level))
            .await
            .map_err(io("pledge a feature level"))?
    }

    async fn apply(&self, entries: Vec<CommittedEntry>) -> Result<Vec<Vec<Reply>>, StorageError> {
        if let Some(replies) = self.shared.writer.try_apply(&entries) {
            return Ok(vec![replies?]);
        }
        job_result(self.enqueue(|reply| Job::Apply(entries, reply))).await
    }

    async fn has_expired(&self, now: LedgerTime) -> Result<bool, StorageError> {
        job_result(self.enqueue(|reply| Job::HasExpired(now, reply))).await
    }

    async fn drills_with_expired(&self, now: LedgerTime) -> Result<Vec<DrillId>, StorageError> {
        job_result(self.enqueue(|reply| Job::DrillsWithExpired(now, reply))).await
    }

    fn view(&self) -> RocksView {
        RocksView::new(self.shared.published.load_full())
    }

    fn recent_digests(&self) -> Vec<(u64, StateDigest)> {
        self.shared.recent.lock().iter().copied().collect()
    }

    async fn audit_record(
        &self,
        snapshot: Option<&RocksSnapshot>,
        index: u64,
    ) -> Result<Option<Vec<u8>>, StorageError> {
        let snapshot = snapshot.cloned();
        let view = self.view();
        let read = move || match snapshot {
            Some(snapshot) => history::audit_record_in_checkpoint(&snapshot.dir(), index),
            None => view.audit_record(index),
        };
        tokio::task::spawn_blocking(read).await.map_err(io("read the audit record"))?
    }

    fn build_snapshot(
        &self,
    ) -> impl Future<Output = Result<(LedgerMeta, RocksSnapshot), StorageError>> + Send {
        let first = self.try_build_snapshot();
        async move {
            let mut built = first.await;
            let mut failures = 0;
            while let Err(error) = &built {
                failures += 1;
                Snapshots::check_retry(error.clone(), failures)?;
                built = self.try_build_snapshot().await;
            }
            built
        }
    }

    fn current_snapshot(&self) -> Option<(LedgerMeta, RocksSnapshot)> {
        self.shared.snapshots.newest().map(|snapshot| (snapshot.meta().clone(), snapshot))
    }

    async fn install_snapshot(&self, snapshot: RocksSnapshot) -> Result<LedgerMeta, StorageError> {
        job_result(self.enqueue(|reply| Job::Install(snapshot, reply))).await
    }
}
