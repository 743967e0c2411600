//! Data directory that a restore is writing.
//!
//! `RESTORING` is created before anything else and removed after everything else, and no node
//! starts while it exists. So a restore that is killed leaves nothing that could be used, and the
//! next restore starts over. A restore that fails removes what it wrote.
//!
//! `RESTORING` also lists the cluster ids that unfinished restores into this directory have chosen.
//! A restore record in a backup target may name such an id. The list proves to the next restore
//! that the cluster with this id never ran.

use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};

use tokio::sync::oneshot;

use crate::data_dir::{self, DataDir, RESTORING};
use crate::files::{
    create_dir, create_dir_durably, exists, io, list_dir, read_file, remove_dir, remove_file,
    sync_dir,
};
use crate::ledger::snapshot::backup::adopt_checkpoint;
use crate::ledger::{IndexFault, index_faults_of_checkpoint};
use crate::{
    LedgerStore as _, LogStore as _, LogWrite, MemoryBudget, RocksLedger, RocksLog, StorageError,
    Vote,
};

const LOCK: &str = "LOCK";
/// Entries that an unused directory may contain. It has `lost+found` if it is the root of a file
/// system.
const UNUSED: [&str; 2] = [LOCK, "lost+found"];
const SCRATCH: &str = "scratch";
/// The start of the names of the files that list discarded writes.
const DISCARDED: &str = "discarded";

/// Returns whether a restore wrote this vote. A restore votes for node 0, which does not exist.
#[must_use]
pub const fn is_restore_vote(vote: Vote) -> bool {
    vote.term > 0 && vote.node_id == 0
}

pub struct RestoredDir {
    // Fields are dropped in order: the stores close, then the cleanup runs, and then `data`
    // releases the lock.
    log: RocksLog,
    ledger: RocksLedger,
    cleanup: Cleanup,
    data: DataDir,
}

impl RestoredDir {
    /// Creates an empty ledger for `node_id` in `path`, which must be missing, empty, or left by an
    /// unfinished restore. Blocks.
    ///
    /// # Errors
    /// [`StorageError::Unusable`] if the directory holds anything else, or is in use.
    pub fn create(path: &Path, node_id: u64) -> Result<Self, StorageError> {
        let existed = exists(path)?;
        create_dir_durably(path)?;
        // Check before locking too, so that no lock file is created in a folder that holds other
        // data.
        check_unused(path)?;
        let lock = data_dir::lock(path)?;
        check_unused(path)?;
        let cleanup = Cleanup { path: path.to_owned(), existed, is_needed: true };
        open_marker(path)?;
        sync_dir(path)?;
        remove_contents(path)?;
        let data = DataDir::open_locked(path, node_id, lock)?;
        let (log, ledger) = data.open_stores(MemoryBudget::default())?;
        create_dir(&path.join(SCRATCH))?;
        Ok(Self { log, ledger, cleanup, data })
    }

    #[must_use]
    pub const fn ledger(&self) -> &RocksLedger {
        &self.ledger
    }

    /// An empty folder on the same volume, which exists until [`Self::finish`].
    #[must_use]
    pub fn scratch(&self) -> PathBuf {
        self.data.path().join(SCRATCH)
    }

    /// The default file for discarded writes, without an extension.
    pub fn discarded_path(&self) -> PathBuf {
        self.data.path().join(DISCARDED)
    }

    /// Checks the indexes of the ledger in `files`, which its digest does not cover. Blocks.
    pub fn index_faults(files: &Path) -> Result<Vec<IndexFault>, StorageError> {
        index_faults_of_checkpoint(files)
    }

    /// Replaces the empty ledger with the already verified ledger in `files`, which is a folder in
    /// [`Self::scratch`].
    pub fn start_from(self, files: &Path) -> Result<Self, StorageError> {
        // Local variables are dropped in reverse order. Bind the fields in reverse, so that an
        // error drops them in the same order as the struct would.
        let Self { data, cleanup, log, ledger } = self;
        drop(ledger);
        remove_dir(&data.ledger_path())?;
        adopt_checkpoint(files, &data.ledger_path())?;
        let ledger = data.open_ledger(MemoryBudget::default())?;
        Ok(Self { log, ledger, cleanup, data })
    }

    /// Durably notes the id of the new cluster, before anything outside this directory learns it.
    pub fn note_attempt(&self, cluster_id: &str) -> Result<(), StorageError> {
        let mut marker = open_marker(self.data.path())?;
        writeln!(marker, "{cluster_id}")
            .and_then(|()| marker.sync_all())
            .map_err(io("write a file"))
    }

    /// The ids that unfinished restores into this directory have noted.
    pub fn attempts(&self) -> Result<Vec<String>, StorageError> {
        let marker = read_file(&self.data.path().join(RESTORING))?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&marker).lines().map(str::to_owned).collect())
    }

    /// Makes the ledger durable, starts the log after it, and binds the directory to its cluster.
    ///
    /// # Errors
    /// The disk failed, or the ledger is empty.
    pub async fn finish(
        mut self,
        cluster_id: &str,
        cluster_name: &str,
    ) -> Result<(), StorageError> {
        remove_dir(&self.scratch())?;
        let (meta, _) = self.ledger.build_snapshot().await?;
        self.ledger.pledge_level(meta.cluster.level).await?;
        let last = meta
            .applied
            .ok_or_else(|| StorageError::Unusable("the restored ledger is empty".to_owned()))?;
        let vote = Vote { term: last.term, node_id: 0, committed: false };
        for write in [
            LogWrite::Purge { through: last },
            LogWrite::SaveCommitted(Some(last)),
            LogWrite::SaveVote(vote),
        ] {
            let (done, written) = oneshot::channel();
            self.log.write(write, Box::new(move |result| drop(done.send(result))));
            written.await.map_err(io("write the log"))??;
        }
        self.data.set_cluster(cluster_id, cluster_name)?;
        remove_file(&self.data.path().join(RESTORING))?;
        self.cleanup.is_needed = false;
        sync_dir(self.data.path())
    }
}

fn open_marker(path: &Path) -> Result<File, StorageError> {
    OpenOptions::new()
        .create(true)
        .append(true)
        .open(path.join(RESTORING))
        .map_err(io("create a file"))
}

fn check_unused(path: &Path) -> Result<(), StorageError> {
    let names = list_dir(path)?;
    match names.iter().find(|name| !UNUSED.contains(&name.as_str())) {
        Some(name) if !names.iter().any(|name| name == RESTORING) => Err(StorageError::Unusable(
            format!("{} is not empty: it contains {name}", path.display()),
        )),
        _ => Ok(()),
    }
}

/// Removes what a restore writes, except `RESTORING` and the lock.
fn remove_contents(path: &Path) -> Result<(), StorageError> {
    let is_ours = |name: &&String| {
        ["NODE", "NODE.tmp"].contains(&name.as_str()) || name.starts_with(DISCARDED)
    };
    list_dir(path)?.iter().filter(is_ours).try_for_each(|name| remove_file(&path.join(name)))?;
    ["log", "ledger", "snapshots", SCRATCH]
        .iter()
        .try_for_each(|name| remove_dir(&path.join(name)))?;
    sync_dir(path)
}

/// Removes an unfinished restore on drop.
struct Cleanup {
    path: PathBuf,
    /// Whether the directory existed before the restore. If so, it is emptied but not removed.
    existed: bool,
    is_needed: bool,
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        // If `RESTORING` cannot be examined, assume that it lists attempts.
        let lists_attempts = || match self.path.join(RESTORING).metadata() {
            Ok(marker) => marker.len() > 0,
            Err(error) => error.kind() != std::io::ErrorKind::NotFound,
        };
        // Keep `RESTORING` if it lists attempts, or if other files could not be removed. The next
        // restore then finishes the cleanup.
        if self.is_needed && remove_contents(&self.path).is_ok() && !lists_attempts() {
            let _harmless = [RESTORING, LOCK].map(|name| remove_file(&self.path.join(name)));
            if !self.existed {
                let _harmless = fs::remove_dir(&self.path);
            }
        }
    }
}
