//! Offline repair of a Raft log whose last write is damaged.
//!
//! The repair saves the damaged bytes under `repairs/` in the data directory, and then truncates
//! the write-ahead log. Both steps are atomic and synced, and the copy is named after its contents,
//! so an interrupted repair can simply be repeated.

use std::fs::File;
use std::path::{Path, PathBuf};

use rocksdb::{DB, DBRecoveryMode};

use super::recovery::{BadTail, find_bad_tail};
use super::{options, read_records, read_state};
use crate::limits;
use crate::storage::codec::corrupt;
use crate::storage::data_dir::{self, DataDir, NodeIdentity};
use crate::storage::files::{create_dir_durably, replace_file, rocks};
use crate::storage::{LogState, StorageError, wal};

/// The examined log of a stopped node. The data directory stays locked until this is dropped.
pub struct LogRepair {
    pub identity: NodeIdentity,
    /// The state of the log without the damaged write.
    pub kept: LogState,
    /// `None` if the log needs no repair.
    pub damaged: Option<DamagedWrite>,
    _lock: File,
}

/// A damaged last write, which extends to the end of its file.
pub struct DamagedWrite {
    pub file: PathBuf,
    pub offset: usize,
    pub bytes: Vec<u8>,
    copy_dir: PathBuf,
    copy_name: String,
}

impl LogRepair {
    /// Reads the whole log in the data directory `path`, and changes nothing.
    ///
    /// # Errors
    /// - [`StorageError::Unusable`] if `path` is not a data directory, or a node is using it.
    /// - [`StorageError::Corrupt`] if the log is damaged anywhere but in its last write.
    pub fn examine(path: &Path) -> Result<Self, StorageError> {
        let not_a_data_dir =
            || StorageError::Unusable(format!("{} is not a data directory: it has no NODE file", path.display()));
        let identity = DataDir::identity_at(path)?.ok_or_else(not_a_data_dir)?;
        let lock = data_dir::lock(path)?;
        let dir = path.join("log");
        if wal::files(&dir)?.is_empty() {
            return Err(corrupt("log", format_args!("{} has no write-ahead log", dir.display())));
        }
        let damaged = find_bad_tail(&dir)?.filter(|tail| tail.needs_repair).map(|tail| DamagedWrite::new(tail, path));
        Ok(Self { identity, kept: verify_rest(&dir)?, damaged, _lock: lock })
    }

    /// Saves a copy of the damaged write, if there is one, and cuts it from the log.
    ///
    /// # Errors
    /// A file cannot be written. The log is never cut before the copy is durable.
    pub fn cut(&self) -> Result<(), StorageError> {
        let Some(damaged) = &self.damaged else { return Ok(()) };
        create_dir_durably(&damaged.copy_dir)?;
        replace_file(&damaged.copy_dir, &damaged.copy_name, &damaged.bytes, || ())?;
        wal::truncate(&damaged.file, damaged.offset)
    }
}

impl DamagedWrite {
    fn new(BadTail { file, offset, bytes, .. }: BadTail, data_dir: &Path) -> Self {
        let (name, hash) = (file.file_name().unwrap_or_default().display(), blake3::hash(&bytes).to_hex());
        let copy_name = format!("{name}-{offset}-{hash:.16}.cut");
        Self { file, offset, bytes, copy_dir: data_dir.join("repairs"), copy_name }
    }

    /// The file in which [`LogRepair::cut`] saves the bytes.
    #[must_use]
    pub fn copy(&self) -> PathBuf {
        self.copy_dir.join(&self.copy_name)
    }
}

/// Opens the log read-only, up to the damaged write, and reads every entry.
fn verify_rest(dir: &Path) -> Result<LogState, StorageError> {
    let mut options = options(crate::storage::MemoryBudget::default());
    options.create_if_missing(false);
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    let db = DB::open_for_read_only(&options, dir, false).map_err(rocks("open the log"))?;
    let state = read_state(&db)?;
    let [mut next, end] = [state.purged, state.last].map(|position| position.map_or(0, |position| position.index + 1));
    while next < end {
        let range = next..end.min(next + limits::LOG_READ_ENTRIES_MAX);
        if read_records(&db, &range)?.len() as u64 != range.end - range.start {
            return Err(corrupt("log", format_args!("some of the records {range:?} are missing")));
        }
        next = range.end;
    }
    Ok(state)
}
