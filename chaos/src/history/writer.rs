//! History writer: callers enqueue records, and one thread writes them to the file.
//!
//! Records are written in queue order. They reach the operating system when the queue is empty, and
//! at the latest after `BATCH_BYTES_MAX`. A crash of the tool loses the queue, so a call may have
//! been sent without its `Invoke` on file. The `End` record is then missing too, and such a history
//! never passes. [`HistoryWriter::finish`] syncs the file.
//!
//! A full queue blocks callers: the tool slows down rather than drop a record. A failed write stops
//! the thread and fails every later record, and the run ends as a failure of the tool.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::active_faults::ActiveFaults;
use super::codec;
use super::record::{OpId, Record};
use super::write_times::WriteTimes;

/// First bytes of a history file: name and format version.
pub(crate) const MAGIC: &[u8; 8] = b"STPHIS\0\x02";
/// Before each record: its length and the CRC-32 of its bytes, both 32 bits, little-endian.
pub(crate) const FRAME_BYTES: usize = 8;
/// The queue's capacity in records: one second of the tool's heaviest load.
const QUEUE_RECORDS_MAX: usize = 65_536;
/// How long the writer sleeps when the queue is empty.
const BATCH_DELAY: Duration = Duration::from_millis(2);
/// Bytes of one write to the file.
const BATCH_BYTES_MAX: usize = 256 * 1024;

/// The one clock of a run.
#[derive(Debug, Clone, Copy)]
pub struct RunClock(Instant);

impl RunClock {
    #[must_use]
    pub fn start() -> Self {
        Self(Instant::now())
    }

    /// Nanoseconds since the start of the run.
    #[must_use]
    #[inline]
    pub fn now_ns(&self) -> u64 {
        u64::try_from(self.0.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Converts an instant to the run's time, or to 0 if it precedes the start.
    #[must_use]
    #[inline]
    pub fn ns_of(&self, instant: Instant) -> u64 {
        u64::try_from(instant.saturating_duration_since(self.0).as_nanos()).unwrap_or(u64::MAX)
    }
}

/// The writer has stopped: [`HistoryWriter::finish`] says why.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the history can no longer be written")]
pub struct HistoryClosed;

/// A handle that sends records to the writer. It is cheap to clone, so each task has its own.
#[derive(Debug, Clone)]
pub struct Recorder {
    queue: SyncSender<Record>,
    next_op: Arc<AtomicU64>,
    clock: RunClock,
    faults: ActiveFaults,
    write_times: Arc<WriteTimes>,
}

impl Recorder {
    #[must_use]
    #[inline]
    pub fn next_op(&self) -> OpId {
        OpId(self.next_op.fetch_add(1, Ordering::Relaxed))
    }

    /// The number of op ids that have been allocated.
    #[must_use]
    pub fn ops_so_far(&self) -> u64 {
        self.next_op.load(Ordering::Relaxed) - 1
    }

    #[must_use]
    pub fn faults(&self) -> &ActiveFaults {
        &self.faults
    }

    #[must_use]
    pub fn write_times(&self) -> &WriteTimes {
        &self.write_times
    }

    #[must_use]
    pub fn clock(&self) -> RunClock {
        self.clock
    }

    #[must_use]
    #[inline]
    pub fn now_ns(&self) -> u64 {
        self.clock.now_ns()
    }

    /// Enqueues a record. Record an `Invoke` before its call is sent, and a `Return` after it
    /// returns.
    ///
    /// # Errors
    /// The writer has stopped; the run cannot go on.
    pub fn record(&self, record: Record) -> Result<(), HistoryClosed> {
        if let Record::Fault(event) = &record {
            self.faults.note(event);
        }
        self.write_times.note(&record);
        self.queue.send(record).map_err(|_| HistoryClosed)
    }
}

/// Owns the file and the thread.
pub struct HistoryWriter {
    queue: SyncSender<Record>,
    thread: JoinHandle<io::Result<()>>,
}

impl HistoryWriter {
    /// # Errors
    /// The file already exists or cannot be created, or the thread cannot be started.
    pub fn create(path: &Path, clock: RunClock) -> io::Result<(Self, Recorder)> {
        let mut file = File::create_new(path)?;
        file.write_all(MAGIC)?;
        let (queue, records) = sync_channel(QUEUE_RECORDS_MAX);
        let thread = std::thread::Builder::new()
            .name("history".into())
            .spawn(move || write_all(&records, file))?;
        let recorder = Recorder {
            queue: queue.clone(),
            next_op: Arc::new(AtomicU64::new(1)),
            clock,
            faults: ActiveFaults::default(),
            write_times: Arc::default(),
        };
        Ok((Self { queue, thread }, recorder))
    }

    /// Waits until every recorder is dropped and every record is written and synced. It blocks, so
    /// async code must call it on a blocking thread.
    ///
    /// # Errors
    /// A write or the sync failed: the file is torn.
    pub fn finish(self) -> io::Result<()> {
        drop(self.queue);
        self.thread.join().map_err(|_| io::Error::other("the history's thread panicked"))?
    }
}

fn write_all(records: &Receiver<Record>, mut file: File) -> io::Result<()> {
    let mut batch = Vec::with_capacity(BATCH_BYTES_MAX + 4_096);
    loop {
        match records.try_recv() {
            Ok(record) => {
                frame(&record, &mut batch)?;
                if batch.len() < BATCH_BYTES_MAX {
                    continue;
                }
            }
            Err(TryRecvError::Empty) if batch.is_empty() => match records.recv() {
                Ok(record) => {
                    frame(&record, &mut batch)?;
                    // Sleep instead of waiting on the queue, so that senders need not wake this
                    // thread for each record. The wake-ups would cost a busy drill a seventh of its
                    // CPU.
                    std::thread::sleep(BATCH_DELAY);
                    continue;
                }
                Err(_) => return file.sync_all(),
            },
            Err(_) => {}
        }
        file.write_all(&batch)?;
        if batch.is_empty() {
            return file.sync_all();
        }
        batch.clear();
    }
}

fn frame(record: &Record, out: &mut Vec<u8>) -> io::Result<()> {
    let start = out.len();
    out.extend_from_slice(&[0; FRAME_BYTES]);
    codec::encode(record, out);
    let body = &out[start + FRAME_BYTES..];
    let length = u32::try_from(body.len()).map_err(io::Error::other)?;
    let checksum = crc32fast::hash(body);
    out[start..start + 4].copy_from_slice(&length.to_le_bytes());
    out[start + 4..start + FRAME_BYTES].copy_from_slice(&checksum.to_le_bytes());
    Ok(())
}
