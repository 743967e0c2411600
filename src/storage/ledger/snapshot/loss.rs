//! Loss of a snapshot: damage that leaves the live ledger intact.
//!
//! A lost snapshot is never read again. It still counts as the newest snapshot until the ledger's
//! thread has built a replacement, because consensus stops if the log is purged and there is no
//! snapshot.

use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::StorageError;
use crate::codec::corrupt;
use crate::files::io;
use crate::ledger::derived::{DerivedData, LOST_COPY, RebuildRequests};
use crate::ledger::generation::Generation;

/// The ledger to which a set of snapshots belongs.
#[derive(Clone)]
pub(super) struct LiveLedger {
    pub(super) dir: PathBuf,
    pub(super) requests: RebuildRequests,
}

impl LiveLedger {
    /// Returns whether the ledger's file `name` is a hard link to `file`.
    pub(super) fn links_to(&self, name: &str, file: &Metadata) -> Result<bool, StorageError> {
        let live = find_file(&Generation::current_path(&self.dir)?.join(name))?;
        Ok(live.is_some_and(|live| live.dev() == file.dev() && live.ino() == file.ino()))
    }
}

/// The state of one snapshot, which its readers share.
pub(super) struct Condition {
    pub(super) ledger: LiveLedger,
    lost_because: OnceLock<String>,
}

impl Condition {
    pub(super) const fn intact(ledger: LiveLedger) -> Self {
        Self { ledger, lost_because: OnceLock::new() }
    }

    /// Marks the snapshot as lost, and returns the error for its reader.
    pub(super) fn lose(&self, cause: String) -> StorageError {
        let first = self.lost_because.get_or_init(|| {
            DerivedData::Snapshot.report_discarded(&cause);
            cause
        });
        corrupt(LOST_COPY, first)
    }

    pub(super) fn is_lost(&self) -> bool {
        self.lost_because.get().is_some()
    }

    pub(super) fn check(&self) -> Result<(), StorageError> {
        self.lost_because.get().map_or(Ok(()), |cause| Err(corrupt(LOST_COPY, cause)))
    }
}

/// Returns `None` only if the file does not exist.
pub(super) fn find_file(path: &Path) -> Result<Option<Metadata>, StorageError> {
    match fs::metadata(path) {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io("look for a file")(format!("{}: {error}", path.display()))),
    }
}

/// Matches the C library's message for `ENOENT`, because RocksDB reports a missing file only as
/// text.
pub(crate) fn is_missing_file(error: &StorageError) -> bool {
    error.to_string().contains("No such file or directory")
}
