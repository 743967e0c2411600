//! Data directory of a node: its layout, lock and identity.
//!
//! ```text
//! LOCK        held while a process uses the directory
//! NODE        NodeIdentity (format version, node id, cluster); created last,
//!             and synced before the node's first vote
//! JOINER      a joining node's own identifier, until it has an id and a cluster
//! RESTORING   present until a restore is complete; no node starts on the directory meanwhile
//! RECOVERED   the clusters that restores have made from this directory; no node reads it
//! ADDRESSES   member addresses that were set offline, until the log has them
//! INTEGRITY   the node's latest starts, its repairs, and any fork
//! MARK        a lower bound of what the log holds
//! RUNNING     present from a node's start until its clean stop; only a metric depends on it
//! log/        RocksDB: the Raft log
//! ledger/     one RocksDB per generation; CURRENT names the one in use
//! snapshots/  <index>-<term>/
//! repairs/    damaged files that repairs have kept; the node never reads them
//! ```
//! A directory belongs to one node id permanently, and to one cluster once it is initialised. A
//! wiped directory is a new node. It must not reuse its old id, because it has forgotten its votes.
//!
//! A missing part is therefore never treated as empty. If `NODE` exists, the log and the ledger
//! must exist too, because they were created before it. If `NODE` is missing, they must be empty: a
//! crash during the first start leaves that state, and the next start resumes from it. Only
//! snapshots may be missing, because the ledger can build new ones.

use std::fs::{File, OpenOptions, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use prost::Message;
use stampede_domain::FeatureLevel;

use super::codec::corrupt;
use super::files::{
    OpenedDir, create_dir, create_dir_durably, exists, io, list_dir, read_file, replace_file,
    sync_dir,
};
use super::format::check_format;
pub use super::format::{format_of, supported_level};
use super::identity_file::{IdentityFile, NODE};
use super::ledger::reject_leftover_files;
use super::log::{OpenedLog, mark, recovery};
use super::{
    DiskStats, LedgerMeta, LedgerStore, LogState, MemoryBudget, OpenError, RocksLedger, RocksLog,
    StorageError, crash_point,
};
use crate::proto::LogMark;
pub use crate::proto::NodeIdentity;

const JOINER: &str = "JOINER";
pub(super) const REPAIRS: &str = "repairs";
pub(super) const RESTORING: &str = "RESTORING";

#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    identity: Arc<IdentityFile>,
    /// The locked `LOCK` file. The kernel releases the lock if the process crashes.
    lock: File,
}

impl Drop for DataDir {
    fn drop(&mut self) {
        // Unlock explicitly, because closing the file would not release the lock while a freshly
        // forked child has the file open. If unlocking fails, the lock still ends with the process.
        let _ = self.lock.unlock();
    }
}

impl DataDir {
    /// Locks the directory for `node_id`. An empty or missing directory is initialised for this
    /// node.
    ///
    /// # Errors
    /// - [`StorageError::Unusable`] if another process has the lock, or the directory belongs to
    ///   another node or has an unsupported format.
    /// - [`StorageError::Corrupt`] if `NODE` is corrupt, or is missing although there is data.
    pub fn open(path: &Path, node_id: u64) -> Result<Self, StorageError> {
        create_dir_durably(path)?;
        let lock = lock(path)?;
        reject_unfinished_restore(path).map_err(OpenError::into_storage_error)?;
        Self::open_locked(path, node_id, lock)
    }

    pub(super) fn open_locked(path: &Path, node_id: u64, lock: File) -> Result<Self, StorageError> {
        let dir = OpenedDir::open(path)?;
        let found = read_file(&path.join(NODE))?
            .map(|bytes| decode_identity_of_node(path, &bytes, node_id))
            .transpose()?;
        let identity = Arc::new(IdentityFile::new(dir, found.clone().unwrap_or_default()));
        let data = Self { path: path.to_owned(), identity, lock };
        match found {
            None => data.create(node_id)?,
            Some(_) => {
                // Upgrade a directory of format 3 to format 4. Later formats are reached only by
                // raising the feature level.
                data.identity.pledge(FeatureLevel::BASE)?;
                data.remove_joiner_file()?;
            }
        }
        Ok(data)
    }

    /// Reads `NODE` without locking the directory. Returns `None` if there is no such file.
    ///
    /// # Errors
    /// `NODE` is unreadable, corrupt or in an unsupported format.
    pub fn identity_at(path: &Path) -> Result<Option<NodeIdentity>, StorageError> {
        reject_unfinished_restore(path).map_err(OpenError::into_storage_error)?;
        let Some(bytes) = read_file(&path.join(NODE))? else { return Ok(None) };
        let identity = decode_identity(path, &bytes)?;
        Ok(Some(identity))
    }

    /// Returns the identifier under which a node requests its node id. The first call generates it
    /// with `make` and persists it, so that retries use the same identifier.
    ///
    /// # Errors
    /// The file cannot be read or written.
    pub fn joiner(path: &Path, make: impl FnOnce() -> [u8; 16]) -> Result<[u8; 16], StorageError> {
        create_dir_durably(path)?;
        if let Some(bytes) = read_file(&path.join(JOINER))? {
            let what = path.join(JOINER).display().to_string();
            return bytes
                .as_slice()
                .try_into()
                .map_err(|_| corrupt(&what, format_args!("has {} bytes, not 16", bytes.len())));
        }
        let joiner = make();
        replace_file(path, JOINER, &joiner, || ())?;
        Ok(joiner)
    }

    /// Initialises the directory on the first start: creates the stores, then `NODE`.
    fn create(&self, node_id: u64) -> Result<(), StorageError> {
        self.create_stores()?;
        let new = NodeIdentity {
            format_version: format_of(FeatureLevel::BASE),
            node_id,
            ..NodeIdentity::default()
        };
        self.identity
            .update(|_| Ok(new), || crash_point::reach("data_dir.create.before_identity"))?;
        crash_point::reach("data_dir.create.after_identity");
        Ok(())
    }

    /// Durably creates an empty log and an empty ledger, or finishes doing so.
    pub(super) fn create_stores(&self) -> Result<(), StorageError> {
        create_dir(&self.log_path())?;
        reject_leftover_files(&self.log_path())?;
        let log = RocksLog::open(&self.log_path())?;
        crash_point::reach("data_dir.create.after_log");
        if log.read_state()? != LogState::default() {
            return Err(self.missing_identity_error("log"));
        }
        let ledger = RocksLedger::open(
            &self.ledger_path(),
            &self.snapshots_path(),
            MemoryBudget::default(),
        )?;
        if ledger.meta() != LedgerMeta::default() || ledger.current_snapshot().is_some() {
            return Err(self.missing_identity_error("ledger"));
        }
        drop((log, ledger));
        sync_dir(&self.log_path())?;
        sync_dir(&self.path)
    }

    fn missing_identity_error(&self, part: &str) -> StorageError {
        self.incomplete_error(&format!("it has a non-empty {part} but no {NODE} file"))
    }

    /// Builds the error for a directory with missing files. Its advice deliberately does not
    /// suggest a backup, which would lack the votes and entries that the node has acknowledged
    /// since.
    fn incomplete_error(&self, cause: &str) -> StorageError {
        let advice = "if files were moved, or their volume is not mounted, put them back";
        corrupt(&self.path.display().to_string(), format_args!("{cause}: {advice}"))
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Fails if another directory has replaced the locked one at this path. After that failure the
    /// caller must not even close the stores, because RocksDB would delete the files that it does
    /// not recognise in the new directory.
    pub(super) fn check_in_place(&self) -> Result<(), StorageError> {
        self.identity.dir().checked_path().map(drop)
    }

    /// Returns the size and free space of the file system. Blocks if the disk stalls.
    ///
    /// # Errors
    /// The file system returned an error.
    pub fn disk_stats(&self) -> Result<DiskStats, StorageError> {
        DiskStats::read(self.path())
    }

    #[must_use]
    pub fn log_path(&self) -> PathBuf {
        self.path.join("log")
    }

    #[must_use]
    pub(crate) fn ledger_path(&self) -> PathBuf {
        self.path.join("ledger")
    }

    #[must_use]
    pub(crate) fn snapshots_path(&self) -> PathBuf {
        self.path.join("snapshots")
    }

    /// `cluster_id` is empty until [`Self::set_cluster`] is called.
    #[must_use]
    pub fn identity(&self) -> NodeIdentity {
        self.identity.get()
    }

    /// Durably binds the directory to a cluster. Idempotent for the same cluster.
    ///
    /// # Errors
    /// [`StorageError::Unusable`] if the directory belongs to another cluster.
    pub fn set_cluster(&self, cluster_id: &str, cluster_name: &str) -> Result<(), StorageError> {
        let bind = |old: NodeIdentity| {
            if !old.cluster_id.is_empty() && old.cluster_id != cluster_id {
                let message = format!(
                    "{} belongs to cluster {}, not {cluster_id}",
                    self.path.display(),
                    old.cluster_id
                );
                return Err(StorageError::Unusable(message));
            }
            Ok(NodeIdentity {
                cluster_id: cluster_id.to_owned(),
                cluster_name: cluster_name.to_owned(),
                ..old
            })
        };
        self.identity.update(bind, || crash_point::reach("data_dir.set_cluster.before_rename"))?;
        crash_point::reach("data_dir.set_cluster.after_rename");
        self.remove_joiner_file()
    }

    /// Removes `JOINER` once the node has an id and a cluster. The file must not outlive the other
    /// data: a directory that contains only `JOINER` would look as if it had never been used.
    fn remove_joiner_file(&self) -> Result<(), StorageError> {
        if self.identity().cluster_id.is_empty() {
            return Ok(());
        }
        match std::fs::remove_file(self.path.join(JOINER)) {
            Ok(()) => sync_dir(&self.path),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(io("remove JOINER")(error)),
        }
    }

    /// Returns whether the node has requested an id and has not finished joining.
    #[must_use]
    pub fn is_joining(path: &Path) -> bool {
        path.join(JOINER).exists()
    }

    /// Opens the log and the ledger, and checks that they are consistent. Blocks, so call it at
    /// start-up. `memory` is for their caches and write buffers.
    ///
    /// # Errors
    /// A store is corrupt or missing, or the ledger lacks entries that the log has purged.
    pub fn open_stores(
        &self,
        memory: MemoryBudget,
    ) -> Result<(RocksLog, RocksLedger), StorageError> {
        self.open_log_and_ledger(memory).map_err(OpenError::into_storage_error)
    }

    /// Opens the stores for a caller that advises the operator, and so needs the [`OpenError`].
    pub fn open_log_and_ledger(
        &self,
        memory: MemoryBudget,
    ) -> Result<(RocksLog, RocksLedger), OpenError> {
        let log = self.open_log(memory)?;
        let ledger = self.open_ledger(memory)?;
        check_no_gap(&log.read_state()?, &ledger.meta())?;
        Ok((log, ledger))
    }

    /// Opens the log for an offline command, without checking for lost data. Opening may drop a bad
    /// tail. If that tail may have been acknowledged, this sets `tail_dropped` in the log mark, so
    /// that the node learns of the drop at its next start.
    pub(super) fn open_log(&self, memory: MemoryBudget) -> Result<RocksLog, OpenError> {
        self.require_log()?;
        let tail = recovery::find_bad_tail(&self.log_path())?;
        let found = mark::read(&self.path)?;
        recovery::check_droppable(tail.as_ref())?;
        if let Some(found) = found.clone()
            && let Some(tail) = &tail
            && !self.is_unacknowledged(tail)?
        {
            mark::replace(&self.path, &LogMark { tail_dropped: true, ..found })?;
        }
        Ok(OpenedLog::open(&self.log_path(), memory)?.start_offline(found.unwrap_or_default())?)
    }

    /// Whether the log mark proves that the node never acknowledged the write in `tail`.
    pub(super) fn is_unacknowledged(&self, tail: &recovery::BadTail) -> Result<bool, StorageError> {
        if tail.check_is_last_write().is_err() {
            return Ok(false);
        }
        mark::is_exact_for(&self.path, &recovery::state_without_tail(&self.log_path())?)
    }

    pub(super) fn require_log(&self) -> Result<(), StorageError> {
        self.require_file("log/CURRENT")?;
        // RocksDB would silently treat a missing write-ahead log as empty, so check that one
        // exists. A database has one from the first time that it is opened.
        if !list_dir(&self.log_path())?.iter().any(|name| name.ends_with(".log")) {
            return Err(self.missing_part_error("write-ahead log in log/"));
        }
        Ok(())
    }

    pub(super) fn open_ledger(&self, memory: MemoryBudget) -> Result<RocksLedger, StorageError> {
        self.require_file("ledger/CURRENT")?;
        let ledger = RocksLedger::open(&self.ledger_path(), &self.snapshots_path(), memory)?;
        // A ledger that was put here offline may have a higher feature level than the directory.
        let level = ledger.meta().cluster.level;
        check_format(&self.ledger_path().display().to_string(), format_of(level))?;
        self.identity.pledge(level)?;
        Ok(ledger.in_directory(self.identity.clone()))
    }

    /// Fails if the file `part` is missing. Without this check, RocksDB or the ledger would
    /// silently create an empty store.
    fn require_file(&self, part: &str) -> Result<(), StorageError> {
        if exists(&self.path.join(part))? { Ok(()) } else { Err(self.missing_part_error(part)) }
    }

    fn missing_part_error(&self, part: &str) -> StorageError {
        self.incomplete_error(&format!("{NODE} exists, but there is no {part}"))
    }
}

pub fn reject_unfinished_restore(path: &Path) -> Result<(), OpenError> {
    if !exists(&path.join(RESTORING))? {
        return Ok(());
    }
    Err(OpenError::UnfinishedRestore(path.to_owned()))
}

/// Checks that no entries are missing between the ledger and the start of the log.
///
/// Consensus does not check this, and would silently skip the missing entries. A ledger that is
/// ahead of its log is not a gap, because a ledger that was just opened contains only durable
/// entries.
///
/// # Errors
/// [`StorageError::Unusable`] names both indexes.
pub(crate) fn check_no_gap(log: &LogState, ledger: &LedgerMeta) -> Result<(), StorageError> {
    let Some(purged) = log.purged else { return Ok(()) };
    // A ledger exactly at the purged position lacks nothing.
    if ledger.applied.is_some_and(|applied| applied.index >= purged.index) {
        return Ok(());
    }
    let applied = ledger
        .applied
        .map_or_else(|| "nothing".to_owned(), |applied| format!("index {}", applied.index));
    let message = format!(
        "the ledger has applied {applied}, but the log is purged through index {}: entries are \
         missing",
        purged.index
    );
    Err(StorageError::Unusable(message))
}

pub(super) fn lock(path: &Path) -> Result<File, StorageError> {
    let file = OpenOptions::new()
        .create(true)
        .truncate(false)
        .write(true)
        .open(path.join("LOCK"))
        .map_err(io("open LOCK"))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            Err(StorageError::Unusable(format!("{} is in use by another process", path.display())))
        }
        Err(TryLockError::Error(error)) => Err(io("lock LOCK")(error)),
    }
}

fn decode_identity(path: &Path, bytes: &[u8]) -> Result<NodeIdentity, StorageError> {
    let identity = NodeIdentity::decode(bytes).map_err(|error| StorageError::Corrupt {
        what: path.join(NODE).display().to_string(),
        cause: error.to_string(),
    })?;
    check_format(&path.display().to_string(), identity.format_version)?;
    Ok(identity)
}

fn decode_identity_of_node(
    path: &Path,
    bytes: &[u8],
    node_id: u64,
) -> Result<NodeIdentity, StorageError> {
    let identity = decode_identity(path, bytes)?;
    if identity.node_id != node_id {
        let message = format!(
            "{} belongs to node {}, not to node {node_id}",
            path.display(),
            identity.node_id
        );
        return Err(StorageError::Unusable(message));
    }
    Ok(identity)
}
