//! Damage check of the Raft log's write-ahead log (WAL), before RocksDB replays it.
//!
//! Each group commit is one batch in the WAL, and is synced before the next is written. A power cut
//! can therefore tear only the last one. A disk that damages acknowledged writes can leave the same
//! bytes, so a node that repairs itself treats a bad tail as a loss, unless the log mark proves
//! that the write was never acknowledged (`storage::offline`). A node that does not repair itself
//! follows this table:
//!
//! | the newest file ends with | the log |
//! |---|---|
//! | a batch that is cut short, or only zeros | drops it with a warning |
//! | a damaged batch of full length | does not open until [`LogRepair`](super::LogRepair) cuts it |
//! | damage, and then another batch | does not open |
//!
//! A closed file must be whole; RocksDB's manifest detects one that is short or missing.

use std::path::{Path, PathBuf};

use rocksdb::{DB, DBRecoveryMode};

use super::options::options;
use super::records::{read_records, read_state};
use crate::codec::corrupt;
use crate::files::rocks;
use crate::wal::{self, Batches, Tail};
use crate::{LogRecord, LogState, MemoryBudget, OpenError, StorageError, limits};

/// The `what` of the [`StorageError::Corrupt`] that [`LogRepair`](super::LogRepair) can repair.
pub const LAST_WRITE: &str = "the last write to the log";

/// The bytes after the last intact batch of the newest WAL file.
pub(crate) struct BadTail {
    pub(crate) file: PathBuf,
    pub(crate) offset: usize,
    pub(crate) bytes: Vec<u8>,
    pub(crate) kind: Tail,
}

impl BadTail {
    /// Fails if more than the last write is damaged.
    pub(crate) fn check_is_last_write(&self) -> Result<(), StorageError> {
        if self.kind == Tail::DamagedEarlier {
            Err(damage_before_last_write(&self.file, self.offset))
        } else {
            Ok(())
        }
    }

    /// Succeeds only if the tail is cut short or all zeros. Such a tail is most likely a write
    /// whose sync never finished.
    pub(crate) fn check_is_unfinished(&self) -> Result<(), OpenError> {
        self.check_is_last_write()?;
        if self.kind != Tail::DamagedLast {
            return Ok(());
        }
        let data_dir = self.file.ancestors().nth(2).unwrap_or(&self.file).display();
        let cause = format!(
            "{self} are damaged, either by a power cut before they were acknowledged or by the \
             disk afterwards; `stampede repair log --data-dir {data_dir}` shows what can be cut"
        );
        Err(OpenError::TornWrite { cause })
    }
}

impl std::fmt::Display for BadTail {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "the {} bytes from offset {} of {}",
            self.bytes.len(),
            self.offset,
            self.file.display()
        )
    }
}

/// Fails unless RocksDB may drop `tail` when it opens the log.
pub(crate) fn check_droppable(tail: Option<&BadTail>) -> Result<(), OpenError> {
    let Some(tail) = tail else { return Ok(()) };
    tail.check_is_unfinished()?;
    warn_of_drop(tail);
    Ok(())
}

pub(crate) fn warn_of_drop(tail: &BadTail) {
    let file = tail.file.display();
    let offset = tail.offset;
    let bytes = tail.bytes.len();
    tracing::warn!(event = "log_tail_dropped", %file, offset, bytes, "dropping an unfinished write at the end of the log");
}

/// Reads every WAL file in `dir`, and returns the bad tail of the newest file, if it has one.
/// Damage in an older file is an error.
pub(crate) fn find_bad_tail(dir: &Path) -> Result<Option<BadTail>, StorageError> {
    let mut files = wal::files(dir)?;
    let Some(newest) = files.pop() else { return Ok(None) };
    let mut bytes = wal::read(&newest)?;
    for closed in files {
        match Batches::new(&wal::read(&closed)?).into_tail() {
            (_, Tail::Empty | Tail::Short) => {}
            // Accept zeros here if the newest file is empty. An earlier start may have dropped this
            // tail, and then crashed before it deleted the old file.
            (_, Tail::Zeros) if bytes.is_empty() => {}
            (offset, _) => return Err(damage_before_last_write(&closed, offset)),
        }
    }
    let (offset, tail) = Batches::new(&bytes).into_tail();
    // A `Tail::Short` is known to be a single write, because its fragments can be followed. Any
    // other tail that is too long for a single write counts as damage to earlier writes.
    let is_too_long = tail != Tail::Short && bytes.len() - offset > limits::LOG_TORN_BYTES_MAX;
    let kind = if is_too_long { Tail::DamagedEarlier } else { tail };
    Ok((tail != Tail::Empty).then(|| BadTail {
        file: newest,
        offset,
        bytes: bytes.split_off(offset),
        kind,
    }))
}

/// Opens the log in `dir` up to a damaged last write, without changing it.
fn open_read_only(dir: &Path) -> Result<DB, StorageError> {
    let mut options = options(MemoryBudget::default());
    options.create_if_missing(false);
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    DB::open_for_read_only(&options, dir, false).map_err(rocks("open the log"))
}

/// The state of the log in `dir` without its damaged last write.
pub(crate) fn state_without_tail(dir: &Path) -> Result<LogState, StorageError> {
    read_state(&open_read_only(dir)?)
}

/// Like [`state_without_tail`], and also passes every record to `check`.
pub(crate) fn verify_without_tail(
    dir: &Path,
    mut check: impl FnMut(&LogRecord) -> Result<(), StorageError>,
) -> Result<LogState, StorageError> {
    let db = open_read_only(dir)?;
    let state = read_state(&db)?;
    let mut next = state.purged.map_or(0, |purged| purged.index + 1);
    let end = state.last.map_or(0, |last| last.index + 1);
    while next < end {
        let range = next..end.min(next + limits::LOG_READ_ENTRIES_MAX);
        let records = read_records(&db, &range)?;
        if records.len() as u64 != range.end - range.start {
            return Err(corrupt("log", format_args!("some of the records {range:?} are missing")));
        }
        records.iter().try_for_each(&mut check)?;
        next = range.end;
    }
    Ok(state)
}

fn damage_before_last_write(file: &Path, offset: usize) -> StorageError {
    corrupt(
        "log",
        format_args!(
            "the write at offset {offset} of {} is damaged, and is not the last one",
            file.display()
        ),
    )
}
