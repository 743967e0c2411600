//! Raft log store: a dedicated RocksDB with a single writer thread.
//!
//! The writer does group commit without a timer. It takes everything that is queued, up to
//! [`limits::LOG_GROUP_BYTES_MAX`], writes it as one batch with one sync, and runs the callbacks in
//! queue order. After a failure it writes nothing more, because a failed sync leaves the disk in an
//! unknown state. Every later write gets the same error.
//!
//! At start-up, `recovery` decides whether a bad end of the write-ahead log may be dropped.
//!
//! `SaveCommitted` does not request a sync of its own. The committed position only grows, so a
//! stale one is still correct: after a power cut the node replays less at start-up and learns the
//! rest from the leader. The write keeps its position in the queue, so it never overtakes the
//! entries that it refers to.
//!
//! Entries that are queued but not yet written cannot be read here. Consensus keeps them in memory.

pub(crate) mod integrity;
mod options;
mod recovery;
mod repair;
pub(super) mod sweeper;

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Instant;

use bytes::Bytes;
use prost::Message;
use rocksdb::statistics::Ticker;
use rocksdb::{DB, DBRawIterator, Options, ReadOptions, WriteBatch, WriteOptions};

use super::codec::corrupt;
use super::files::{io, rocks};
use super::{
    LogPosition, LogRecord, LogState, LogStore, LogWrite, MemoryBudget, OpenError, StorageError, StoreDiagnostics, StoreStats,
    Vote, WriteCallback, crash_point, keys,
};
use crate::counters::Histogram;
use crate::limits;
use crate::planted::Bug;
use crate::proto::storage::LogEntry;
use options::options;
use sweeper::Sweeper;

pub use recovery::LAST_WRITE;
pub use repair::{DamagedWrite, LogRepair};

#[doc(hidden)]
pub use crate::aliases::storage_log::*;

/// A handle to the log store. Clones share it. It closes once the last clone is dropped and the
/// queued writes are done.
#[derive(Clone)]
pub struct RocksLog {
    shared: Arc<Shared>,
}

struct Shared {
    db: Arc<DB>,
    times: Arc<LogLatencies>,
    /// Taken on drop, so that the writer finishes the queued writes and exits.
    queue: Option<SyncSender<QueuedWrite>>,
    writer: Option<JoinHandle<()>>,
}

struct QueuedWrite {
    write: LogWrite,
    queued_at: Instant,
    done: WriteCallback,
}

/// Latency histograms of the log, in microseconds.
#[derive(Debug, Default)]
pub struct LogLatencies {
    /// The duration of each group commit: one write and its sync.
    pub sync_us: Histogram,
    /// The time from queuing an append until it is synced.
    pub persist_us: Histogram,
}

impl RocksLog {
    /// Opens the log in `dir`, or creates an empty one. Blocks, so call it at start-up.
    ///
    /// # Errors
    /// The log is corrupt or has a gap.
    pub fn open(dir: &Path) -> Result<Self, StorageError> {
        Self::open_with_memory(dir, MemoryBudget::default()).map_err(OpenError::into_storage_error)
    }

    pub(super) fn open_with_memory(dir: &Path, memory: MemoryBudget) -> Result<Self, OpenError> {
        Self::open_with(&options(memory), dir)
    }

    /// Opens the log with a sync counter. Only for tests, because RocksDB's statistics have a cost.
    #[doc(hidden)]
    #[allow(clippy::missing_errors_doc)]
    pub fn open_counting_syncs(dir: &Path) -> Result<(Self, SyncCount), StorageError> {
        let mut options = options(MemoryBudget::default());
        options.enable_statistics();
        Ok((Self::open_with(&options, dir).map_err(OpenError::into_storage_error)?, SyncCount(options)))
    }

    fn open_with(options: &Options, dir: &Path) -> Result<Self, OpenError> {
        recovery::check(dir)?;
        let db = Arc::new(DB::open(options, dir).map_err(rocks("open the log"))?);
        let state = read_state(&db)?;
        let (queue, jobs) = sync_channel(limits::LOG_QUEUE_WRITES_MAX);
        let times = Arc::<LogLatencies>::default();
        let next = state.last.map_or(0, |last| last.index + 1);
        let sweeper = Sweeper::start(Arc::clone(&db))?;
        let writer = Writer { db: Arc::clone(&db), times: Arc::clone(&times), sweeper, next, failed: None };
        let thread = std::thread::Builder::new().name("log-writer".to_owned());
        let writer = thread.spawn(move || writer.run(&jobs)).map_err(io("start the log writer"))?;
        Ok(Self { shared: Arc::new(Shared { db, times, queue: Some(queue), writer: Some(writer) }) })
    }

    #[must_use]
    pub fn times(&self) -> Arc<LogLatencies> {
        Arc::clone(&self.shared.times)
    }

    /// Reads RocksDB's statistics. Blocks.
    ///
    /// # Errors
    /// RocksDB returned an error.
    pub(crate) fn stats(&self) -> Result<StoreStats, StorageError> {
        StoreStats::of(&self.shared.db)
    }

    /// Collects RocksDB's diagnostics. Blocks.
    #[must_use]
    pub fn report(&self) -> StoreDiagnostics {
        StoreDiagnostics::of(&self.shared.db)
    }

    /// The blocking form of [`LogStore::state`].
    ///
    /// # Errors
    /// The log is corrupt.
    pub fn read_state(&self) -> Result<LogState, StorageError> {
        read_state(&self.shared.db)
    }

    async fn blocking<T, F>(&self, read: F) -> Result<T, StorageError>
    where
        T: Send + 'static,
        F: FnOnce(&DB) -> Result<T, StorageError> + Send + 'static,
    {
        let db = Arc::clone(&self.shared.db);
        tokio::task::spawn_blocking(move || read(&db)).await.map_err(io("read the log"))?
    }
}

/// RocksDB's own count of write-ahead log syncs.
#[doc(hidden)]
#[derive(Clone)]
pub struct SyncCount(Options);

impl SyncCount {
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.get_ticker_count(Ticker::WalFileSynced)
    }
}

impl LogStore for RocksLog {
    /// Blocks only while the queue is full. The disk is then thousands of writes behind, and the
    /// caller can only wait.
    fn write(&self, write: LogWrite, done: WriteCallback) {
        let queue = self.shared.queue.as_ref().expect("the queue is taken only on drop");
        if let Err(refused) = queue.send(QueuedWrite { write, queued_at: Instant::now(), done }) {
            let cause = "its thread has exited".to_owned();
            (refused.0.done)(Err(StorageError::Io { operation: "write the log", cause }));
        }
    }

    async fn state(&self) -> Result<LogState, StorageError> {
        self.blocking(read_state).await
    }

    async fn read(&self, range: Range<u64>) -> Result<Vec<LogRecord>, StorageError> {
        self.blocking(move |db| read_records(db, &range)).await
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        drop(self.queue.take());
        // A callback may drop the last clone, and the writer cannot join itself.
        if let Some(writer) = self.writer.take().filter(|writer| writer.thread().id() != std::thread::current().id()) {
            // A panic was already reported on the writer's own thread.
            let _ = writer.join();
        }
    }
}

struct Writer {
    db: Arc<DB>,
    times: Arc<LogLatencies>,
    sweeper: Sweeper,
    /// The index that the next record must have.
    next: u64,
    failed: Option<StorageError>,
}

impl Writer {
    fn run(mut self, jobs: &Receiver<QueuedWrite>) {
        while let Ok(first) = jobs.recv() {
            let mut group_bytes = size_bytes(&first.write);
            let mut group = vec![first];
            while group_bytes < limits::LOG_GROUP_BYTES_MAX
                && let Ok(next) = jobs.try_recv()
            {
                group_bytes += size_bytes(&next.write);
                group.push(next);
            }
            if self.failed.is_none() {
                self.failed = self.write(&group).err();
            }
            let result = self.failed.clone().map_or(Ok(()), Err);
            for queued in group {
                match (&result, &queued.write) {
                    (Ok(()), LogWrite::Append(_)) => self.times.persist_us.record_us(queued.queued_at.elapsed()),
                    // A compaction would flush the vote that this planted bug keeps in memory.
                    (Ok(()), LogWrite::Purge { through }) if !Bug::SkipVoteFsync.is_active() => {
                        self.sweeper.purged(through.index)
                    }
                    _ => {}
                }
                (queued.done)(result.clone());
            }
        }
    }

    fn write(&mut self, group: &[QueuedWrite]) -> Result<(), StorageError> {
        let mut batch = WriteBatch::default();
        for queued in group {
            self.add(&mut batch, &queued.write)?;
        }
        let has = |wanted: fn(&LogWrite) -> bool| group.iter().any(|queued| wanted(&queued.write));
        let appends = has(|write| matches!(write, LogWrite::Append(_)));
        let truncates = has(|write| matches!(write, LogWrite::Truncate { .. }));
        let purges = has(|write| matches!(write, LogWrite::Purge { .. }));
        let mut durably = WriteOptions::default();
        let syncs = has(|write| !matches!(write, LogWrite::SaveCommitted(_)));
        durably.set_sync(syncs && !(Bug::SkipLogFsync.is_active() && appends));
        if appends {
            crash_point::reach("log.append.before_write");
        }
        if truncates {
            crash_point::reach("log.truncate.before_write");
        }
        if purges {
            crash_point::reach("log.purge.before_write");
        }
        let begun = Instant::now();
        self.db.write_opt(batch, &durably).map_err(rocks("write the log"))?;
        if syncs {
            self.times.sync_us.record_us(begun.elapsed());
        }
        if appends {
            crash_point::reach("log.append.before_done");
        }
        if truncates {
            crash_point::reach("log.truncate.before_done");
        }
        if purges {
            crash_point::reach("log.purge.before_done");
        }
        Ok(())
    }

    fn add(&mut self, batch: &mut WriteBatch, write: &LogWrite) -> Result<(), StorageError> {
        match write {
            LogWrite::Append(records) => {
                for record in records {
                    if record.index != self.next {
                        let message = format!("the log expected record {}, got {}", self.next, record.index);
                        return Err(StorageError::Unusable(message));
                    }
                    batch.put(keys::log_entry(record.index), &record.bytes);
                    self.next += 1;
                }
            }
            LogWrite::Truncate { from_index } => {
                batch.delete_range(keys::log_entry(*from_index).as_slice(), keys::LOG_ENTRIES_END.as_slice());
                self.next = self.next.min(*from_index);
            }
            LogWrite::Purge { through } => {
                batch.delete_range(keys::log_entry(0).as_slice(), keys::log_entry(through.index + 1).as_slice());
                batch.put(keys::LOG_PURGED, through.encode_to_vec());
                // After a snapshot install, the purge can go beyond the last record.
                self.next = self.next.max(through.index + 1);
            }
            LogWrite::SaveVote(vote) if Bug::SkipVoteFsync.is_active() => {
                let mut in_memory = WriteOptions::default();
                in_memory.disable_wal(true);
                self.db.put_opt(keys::LOG_VOTE, vote.encode_to_vec(), &in_memory).map_err(rocks("write the log"))?;
            }
            LogWrite::SaveVote(vote) => batch.put(keys::LOG_VOTE, vote.encode_to_vec()),
            LogWrite::SaveCommitted(Some(committed)) => batch.put(keys::LOG_COMMITTED, committed.encode_to_vec()),
            LogWrite::SaveCommitted(None) => batch.delete(keys::LOG_COMMITTED),
        }
        Ok(())
    }
}

fn size_bytes(write: &LogWrite) -> usize {
    match write {
        LogWrite::Append(records) => records.iter().map(|record| record.bytes.len()).sum(),
        _ => 0,
    }
}

fn message<M: Message + Default>(db: &impl Get, key: &[u8], what: &str) -> Result<Option<M>, StorageError> {
    db.get(key)?.map(|bytes| M::decode(bytes.as_slice()).map_err(|error| corrupt(what, error))).transpose()
}

/// Point reads from the live database or from a RocksDB snapshot.
trait Get {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError>;
}

impl Get for DB {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        Self::get(self, key).map_err(rocks("read the log"))
    }
}

impl Get for rocksdb::Snapshot<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        Self::get(self, key).map_err(rocks("read the log"))
    }
}

fn read_state(db: &DB) -> Result<LogState, StorageError> {
    let vote: Option<Vote> = message(db, keys::LOG_VOTE, "vote")?;
    let committed: Option<LogPosition> = message(db, keys::LOG_COMMITTED, "committed position")?;
    let purged: Option<LogPosition> = message(db, keys::LOG_PURGED, "purged position")?;
    let mut records = db.raw_iterator_opt(entry_range_options());
    records.seek_to_first();
    let first = record_at(&records)?;
    records.seek_to_last();
    let last = record_at(&records)?;
    if let Some((record, _)) = first {
        check_first_index(purged, record.index)?;
    }
    Ok(LogState { vote, committed, purged, last: last.map(|(_, position)| position).or(purged) })
}

/// Returns the record at the cursor. The status is checked first, because a failed seek looks like
/// an empty result and the next seek clears its error.
fn record_at(cursor: &DBRawIterator<'_>) -> Result<Option<(LogRecord, LogPosition)>, StorageError> {
    cursor.status().map_err(rocks("read the log"))?;
    cursor.item().map(|(key, value)| decode_record(key, value)).transpose()
}

fn check_first_index(purged: Option<LogPosition>, first: u64) -> Result<(), StorageError> {
    let expected = purged.map_or(0, |purged| purged.index + 1);
    if first == expected {
        return Ok(());
    }
    Err(corrupt("log", format_args!("the first record is {first}, expected {expected}")))
}

fn entry_range_options() -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(keys::log_entry(0));
    options.set_iterate_upper_bound(keys::LOG_ENTRIES_END);
    options
}

fn read_records(db: &DB, range: &Range<u64>) -> Result<Vec<LogRecord>, StorageError> {
    // Read from one snapshot, so that a concurrent purge does not look like a gap.
    let state = db.snapshot();
    let purged: Option<LogPosition> = message(&state, keys::LOG_PURGED, "purged position")?;
    let mut expected = range.start.max(purged.map_or(0, |purged| purged.index + 1));
    let mut options = entry_range_options();
    options.set_iterate_upper_bound(keys::log_entry(range.end));
    let mut iterator = state.raw_iterator_opt(options);
    iterator.seek(keys::log_entry(range.start));
    let mut records = Vec::new();
    while let Some((key, value)) = iterator.item() {
        let (record, _) = decode_record(key, value)?;
        if record.index != expected {
            return Err(corrupt("log", format_args!("record {expected} is missing, the next one is {}", record.index)));
        }
        expected += 1;
        records.push(record);
        iterator.next();
    }
    iterator.status().map_err(rocks("read the log"))?;
    Ok(records)
}

/// Decodes a record. An index that differs from its key is corruption.
fn decode_record(key: &[u8], value: &[u8]) -> Result<(LogRecord, LogPosition), StorageError> {
    let index = match key.get(1..).map(<[u8; 8]>::try_from) {
        Some(Ok(index)) => u64::from_be_bytes(index),
        _ => return Err(corrupt("log", format_args!("a key has {} bytes, must have 9", key.len()))),
    };
    let what = || format!("log record {index}");
    let bytes = Bytes::copy_from_slice(value);
    // The commands stay a slice of `bytes`: nothing more is copied.
    let entry = LogEntry::decode(bytes.clone()).map_err(|error| corrupt(&what(), error))?;
    match entry.position {
        Some(position) if position.index == index => Ok((LogRecord { index, bytes }, position)),
        Some(position) => Err(corrupt(&what(), format_args!("it contains index {}", position.index))),
        None => Err(corrupt(&what(), "position is missing")),
    }
}
