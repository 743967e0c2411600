//! Ledger checkpoints for backups: pinning one on a running node, and reading a copy offline.
//!
//! Unlike a snapshot, a pinned checkpoint is unknown to consensus and need not be durable. It keeps
//! its temporary name, so the next start removes it after a crash.

use std::collections::HashMap;
use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rocksdb::DB;
use stampede_domain::{KeyCheck, LedgerTime, serial_keys};

use super::super::derived::LOST_COPY;
use super::super::source::{ReadSource as _, Records};
use super::super::worker::Job;
use super::super::{RocksLedger, generation, history, scan, view};
use super::{hash_file, is_missing_file, validate_manifest};
use crate::codec::{corrupt, decode_meta};
use crate::files::{io, list_dir, remove_dir, spawn_blocking_or_run};
use crate::format::format_of;
use crate::proto::{SnapshotFile, SnapshotManifest};
use crate::{AuditHash, LedgerMeta, StateDigest, StorageError, keys};

/// The facts about one state of the ledger that a backup records.
#[derive(Debug, Clone, PartialEq)]
pub struct LedgerSummary {
    pub meta: LedgerMeta,
    pub ledger_time: LedgerTime,
    /// The ledger's serial keys, the original first. Empty until a series is opened.
    pub key_checks: Vec<KeyCheck>,
}

/// A table file's name, inode, size and modification time. The name alone is not enough, because
/// another generation may use it for a different file.
type TableIdentity = (String, u64, u64, i64, i64);

/// Hashes of the tables in the previous checkpoint. Tables are immutable, so a repeated backup
/// reads only the new ones.
#[derive(Default)]
pub struct TableHashes(Mutex<HashMap<TableIdentity, SnapshotFile>>);

impl TableHashes {
    fn hash_files(&self, dir: &Path) -> Result<Vec<SnapshotFile>, StorageError> {
        let mut known = self.0.lock();
        let mut files = Vec::new();
        let mut tables = HashMap::new();
        for name in list_dir(dir)? {
            let path = dir.join(&name);
            let stat = fs::metadata(&path).map_err(io("read a checkpoint's file"))?;
            let identity = (name.clone(), stat.ino(), stat.len(), stat.mtime(), stat.mtime_nsec());
            let file = known.get(&identity).cloned().map_or_else(|| hash_file(&path, &name), Ok)?;
            if name.ends_with(".sst") {
                tables.insert(identity, file.clone());
            }
            files.push(file);
        }
        *known = tables;
        Ok(files)
    }
}

/// Reports a missing file as a lost copy. A deleted checkpoint then fails the backup, but does not
/// stop the node.
fn lost_if_deleted(error: StorageError) -> StorageError {
    if is_missing_file(&error) {
        corrupt(LOST_COPY, format_args!("it was deleted, so take the backup again: {error}"))
    } else {
        error
    }
}

/// A directory that is removed on drop.
struct TemporaryDir(PathBuf);

impl Drop for TemporaryDir {
    fn drop(&mut self) {
        let dir = std::mem::take(&mut self.0);
        spawn_blocking_or_run(move || {
            if let Err(error) = remove_dir(&dir) {
                tracing::warn!(event = "files_left", dir = %dir.display(), %error, "failed to delete a backup's checkpoint; the next start removes it");
            }
        });
    }
}

/// A checkpoint whose files exist until it is dropped.
pub struct PinnedLedger {
    dir: TemporaryDir,
    pub data_format: u32,
    pub summary: LedgerSummary,
    /// Sorted by name.
    pub files: Vec<SnapshotFile>,
}

impl RocksLedger {
    /// Returns a blocking function that takes a checkpoint of the ledger. Unlike a future, the
    /// function cannot be cancelled halfway, so every checkpoint gets an owner that deletes it. If
    /// the function is never called, nothing is created.
    pub fn pinner(
        &self,
        hashes: Arc<TableHashes>,
    ) -> impl FnOnce() -> Result<PinnedLedger, StorageError> + Send + use<> {
        let ledger = self.clone();
        move || {
            let dir = TemporaryDir(ledger.shared.snapshots.building_path());
            let checkpoint = ledger.enqueue(|reply| Job::Checkpoint(dir.0.clone(), reply));
            // Hashing takes long, and must not keep the ledger of a stopping node open.
            drop(ledger);
            checkpoint.blocking_recv().map_err(io("call the ledger"))??;
            let files = hashes.hash_files(&dir.0).map_err(lost_if_deleted)?;
            let summary = OfflineLedger::open(&dir.0)
                .and_then(|copy| copy.summary())
                .map_err(lost_if_deleted)?;
            Ok(PinnedLedger {
                dir,
                data_format: format_of(summary.meta.cluster.level),
                summary,
                files,
            })
        }
    }
}

impl PinnedLedger {
    /// Reads a range of one file. Returns `None` if no file has that range. Blocks.
    ///
    /// # Errors
    /// The file could not be read.
    pub fn read(
        &self,
        name: &str,
        offset: u64,
        length: usize,
    ) -> Result<Option<Vec<u8>>, StorageError> {
        let end = offset.checked_add(length as u64);
        let has_range = |file: &SnapshotFile| {
            file.name == name && end.is_some_and(|end| end <= file.size_bytes)
        };
        if !self.files.iter().any(has_range) {
            return Ok(None);
        }
        let mut content = vec![0; length];
        let read = File::open(self.dir.0.join(name))
            .and_then(|file| file.read_exact_at(&mut content, offset));
        read.map_err(io("read a checkpoint's file")).map_err(lost_if_deleted)?;
        Ok(Some(content))
    }
}

/// A copy of a checkpoint, opened without changing it. Every method blocks.
pub struct OfflineLedger(DB);

impl OfflineLedger {
    /// Checks that this program reads `data_format`, and that each name is safe to use as a path.
    ///
    /// # Errors
    /// [`StorageError::Unusable`] for the format, and [`StorageError::Corrupt`] for the names.
    pub fn check_files(
        data_format: u32,
        names: impl Iterator<Item = String>,
    ) -> Result<(), StorageError> {
        let files = names.map(|name| SnapshotFile { name, ..SnapshotFile::default() }).collect();
        validate_manifest(&SnapshotManifest {
            format_version: data_format,
            files,
            ..SnapshotManifest::default()
        })
    }

    /// # Errors
    /// `dir` is not a complete database.
    pub fn open(dir: &Path) -> Result<Self, StorageError> {
        scan::open_checkpoint(dir).map(Self)
    }

    /// # Errors
    /// A record could not be read.
    pub fn summary(&self) -> Result<LedgerSummary, StorageError> {
        let meta = self
            .0
            .find(&keys::META, <[u8]>::to_vec)?
            .ok_or_else(|| corrupt("checkpoint", "it has no metadata"))?;
        let totals = view::totals(&Records::real(&self.0))?;
        Ok(LedgerSummary {
            meta: decode_meta(&meta)?,
            ledger_time: totals.ledger_time,
            key_checks: serial_keys::of_records(
                &totals,
                view::all_series(&Records::real(&self.0))?.first(),
            ),
        })
    }

    /// Recomputes the state digest from the stored bytes, which follows the whole audit chain.
    ///
    /// # Errors
    /// A record could not be read, or the chain is broken.
    pub fn digest(&self) -> Result<StateDigest, StorageError> {
        scan::digest_of(&self.0)
    }

    /// Returns consecutive audit records from log index `from`, or none beyond the last.
    ///
    /// # Errors
    /// A record is unreadable or missing.
    pub fn audit_page(&self, from: u64) -> Result<Vec<Vec<u8>>, StorageError> {
        history::audit_page(&self.0, from)
    }

    /// Returns the hash of one audit record, or `None` beyond the last.
    pub fn audit_hash(&self, index: u64) -> Result<Option<AuditHash>, StorageError> {
        self.0.find(&keys::audit(index), AuditHash::of)
    }
}

/// Moves the closed database in `checkpoint` into `ledger_dir`, where it becomes the ledger.
/// `ledger_dir` must be missing or empty, and on the same volume. Blocks.
pub(crate) fn adopt_checkpoint(checkpoint: &Path, ledger_dir: &Path) -> Result<(), StorageError> {
    generation::adopt(checkpoint, ledger_dir)
}
