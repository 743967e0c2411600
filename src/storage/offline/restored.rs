//! Data directory that a restore is writing.
//!
//! `RESTORING` is created before anything else and removed after everything else, and no node
//! starts while it exists. So a restore that is killed leaves nothing that could be used, and the
//! next one starts over. One that fails removes what it wrote.

use std::fs;
use std::path::{Path, PathBuf};

use tokio::sync::oneshot;

use crate::storage::data_dir::{self, DataDir, RESTORING};
use crate::storage::files::{create_dir, create_dir_durably, io, list_dir, remove_dir, sync_dir};
use crate::storage::{LedgerStore as _, LogStore as _, LogWrite, MemoryBudget, RocksLedger, RocksLog, StorageError, Vote};

const LOCK: &str = "LOCK";
/// Entries that an unused directory may have. It may be the root of a file system.
const UNUSED: [&str; 2] = [LOCK, "lost+found"];
const SCRATCH: &str = "scratch";

/// Returns whether a restore wrote this vote. It is for node 0, which does not exist.
#[must_use]
pub const fn is_restore_vote(vote: Vote) -> bool {
    vote.term > 0 && vote.node_id == 0
}

pub struct RestoredDir {
    // The stores close before the cleanup runs, and the lock is released after it.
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
        let existed = path.exists();
        create_dir_durably(path)?;
        // The first check keeps a lock file out of a folder that is not ours.
        check_unused(path)?;
        let lock = data_dir::lock(path)?;
        check_unused(path)?;
        let cleanup = Cleanup { path: path.to_owned(), existed, is_needed: true };
        fs::write(path.join(RESTORING), "").map_err(io("create a file"))?;
        sync_dir(path)?;
        remove_contents(path)?;
        let data = DataDir::open_locked(path, node_id, lock)?;
        let (log, ledger) = data.open_stores_with_memory(MemoryBudget::default())?;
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

    /// Makes the ledger durable, starts the log after it, and binds the directory to its cluster.
    ///
    /// # Errors
    /// The disk failed, or the ledger is empty.
    pub async fn finish(mut self, cluster_id: &str, cluster_name: &str) -> Result<(), StorageError> {
        remove_dir(&self.scratch())?;
        let (meta, _) = self.ledger.build_snapshot().await?;
        self.ledger.pledge_level(meta.cluster.level).await?;
        let last = meta.applied.ok_or_else(|| StorageError::Unusable("the restored ledger is empty".to_owned()))?;
        let vote = Vote { term: last.term, node_id: 0, committed: false };
        for write in [LogWrite::Purge { through: last }, LogWrite::SaveCommitted(Some(last)), LogWrite::SaveVote(vote)] {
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

fn check_unused(path: &Path) -> Result<(), StorageError> {
    let names = list_dir(path)?;
    match names.iter().find(|name| !UNUSED.contains(&name.as_str())) {
        Some(name) if !names.iter().any(|name| name == RESTORING) => {
            Err(StorageError::Unusable(format!("{} is not empty: it contains {name}", path.display())))
        }
        _ => Ok(()),
    }
}

/// Removes what a restore writes, except its marker and the lock.
fn remove_contents(path: &Path) -> Result<(), StorageError> {
    ["NODE", "NODE.tmp"].iter().try_for_each(|name| remove_file(&path.join(name)))?;
    ["log", "ledger", "snapshots", SCRATCH].iter().try_for_each(|name| remove_dir(&path.join(name)))?;
    sync_dir(path)
}

fn remove_file(path: &Path) -> Result<(), StorageError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(io("remove a file")(error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Removes an unfinished restore on drop.
struct Cleanup {
    path: PathBuf,
    /// The directory itself was there before.
    existed: bool,
    is_needed: bool,
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        // If anything stays, so does the marker, and the next restore removes it.
        if self.is_needed && remove_contents(&self.path).is_ok() {
            let _harmless = [RESTORING, LOCK].map(|name| remove_file(&self.path.join(name)));
            if !self.existed {
                let _harmless = fs::remove_dir(&self.path);
            }
        }
    }
}
