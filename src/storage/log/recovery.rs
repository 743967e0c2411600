//! Damage check of the Raft log's write-ahead log (WAL), before RocksDB replays it.
//!
//! Each group commit is one batch in the WAL, and is synced before the next is written. A power cut
//! can therefore tear only the last one, and any unsynced commit positions just before it.
//!
//! | the newest file ends with | the log |
//! |---|---|
//! | a batch that is cut short, or only zeros | drops it with a warning: its sync never finished |
//! | a damaged batch of full length | does not open until [`LogRepair`](super::LogRepair) cuts it |
//! | damage, and then another batch | does not open |
//!
//! In the second case a power cut may have kept some pages of an unacknowledged write, or the disk
//! may have damaged an acknowledged one. Nothing on this node tells the two apart, so an operator
//! decides. A closed file must be whole; RocksDB's manifest detects one that is short or missing.
//!
//! A disk that truncates or zeroes synced data up to the end of the file looks like the first case.
//! The node then loses acknowledged writes, and only a leader that remembers them can notice.

use std::path::{Path, PathBuf};

use crate::limits;
use crate::storage::codec::corrupt;
use crate::storage::wal::{self, Batches, Tail};
use crate::storage::{OpenError, StorageError};

/// The `what` of the [`StorageError::Corrupt`] that [`LogRepair`](super::LogRepair) can repair.
pub const LAST_WRITE: &str = "the last write to the log";

/// The bytes after the last intact batch of the newest WAL file.
pub(super) struct BadTail {
    pub(super) file: PathBuf,
    pub(super) offset: usize,
    pub(super) bytes: Vec<u8>,
    /// The write is of full length, so it may have been synced and acknowledged.
    pub(super) needs_repair: bool,
}

/// Fails if opening the log in `dir` could drop an acknowledged write.
pub(super) fn check(dir: &Path) -> Result<(), OpenError> {
    let Some(BadTail { file, offset, bytes, needs_repair }) = find_bad_tail(dir)? else { return Ok(()) };
    let (file, bytes) = (file.display(), bytes.len());
    if needs_repair {
        let data_dir = dir.parent().unwrap_or(dir).display();
        let cause = format!(
            "the {bytes} bytes from offset {offset} of {file} are damaged, either by a power cut before they were \
             acknowledged or by the disk afterwards; `stampede repair log --data-dir {data_dir}` shows what can be cut"
        );
        return Err(OpenError::TornWrite { cause });
    }
    tracing::warn!(event = "log_tail_dropped", %file, offset, bytes, "dropping an unfinished write at the end of the log");
    Ok(())
}

/// Reads every WAL file in `dir`. Damage before the last write is an error.
pub(super) fn find_bad_tail(dir: &Path) -> Result<Option<BadTail>, StorageError> {
    let mut files = wal::files(dir)?;
    let Some(newest) = files.pop() else { return Ok(None) };
    let mut bytes = wal::read(&newest)?;
    for closed in files {
        match Batches::of(&wal::read(&closed)?).into_tail() {
            (_, Tail::Empty | Tail::Short) => {}
            // A start that dropped this tail may have crashed before it deleted the file.
            (_, Tail::Zeros) if bytes.is_empty() => {}
            (offset, _) => return Err(damage_before_last_write(&closed, offset)),
        }
    }
    let (offset, tail) = Batches::of(&bytes).into_tail();
    // Only a short tail is known to be a single write, because its fragments can be followed.
    let is_too_long = tail != Tail::Short && bytes.len() - offset > limits::LOG_TORN_BYTES_MAX;
    if tail == Tail::DamagedEarlier || is_too_long {
        return Err(damage_before_last_write(&newest, offset));
    }
    let bad = BadTail { file: newest, offset, bytes: bytes.split_off(offset), needs_repair: tail == Tail::DamagedLast };
    Ok((tail != Tail::Empty).then_some(bad))
}

fn damage_before_last_write(file: &Path, offset: usize) -> StorageError {
    corrupt("log", format_args!("the write at offset {offset} of {} is damaged, and is not the last one", file.display()))
}
