//! Gives the room of purged records back to the disk.
//!
//! To RocksDB a purge is one more record: the tables that it has emptied stay until enough has been appended for the next merge, on a
//! quiet day for hours. Merging them may write all that is kept once more: too long for the log's writer, so it has a thread of its own.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use rocksdb::DB;

use crate::storage::files::io;
use crate::storage::{StorageError, keys};

/// To be dropped after the last write: that ends all of the store's work in the background.
pub(crate) struct Sweeper {
    db: Arc<DB>,
    purged_through: Arc<AtomicU64>,
    /// What wakes the thread, and the thread; taken on drop.
    running: Option<(SyncSender<()>, JoinHandle<()>)>,
}

impl Sweeper {
    pub(crate) fn start(db: Arc<DB>) -> Result<Self, StorageError> {
        let ((wake, woken), purged_through) = (sync_channel(1), Arc::<AtomicU64>::default());
        let (log, through) = (db.clone(), purged_through.clone());
        let sweep = move || {
            for () in woken {
                // As of any other merge: without room nothing changes, and what else fails is told to the next write.
                log.compact_range(Some(keys::log_entry(0)), Some(keys::log_entry(through.load(Ordering::SeqCst))));
            }
        };
        let thread = std::thread::Builder::new().name("log-sweeper".to_owned());
        let thread = thread.spawn(sweep).map_err(io("start the log sweeper"))?;
        Ok(Self { db, purged_through, running: Some((wake, thread)) })
    }

    /// The purge is written. Does not wait.
    pub(crate) fn purged(&self, through_index: u64) {
        self.purged_through.store(through_index, Ordering::SeqCst);
        if let Some((wake, _)) = &self.running {
            // If one sweep waits already, it does for both.
            let _ = wake.try_send(());
        }
    }
}

impl Drop for Sweeper {
    fn drop(&mut self) {
        let Some((wake, thread)) = self.running.take() else { return };
        drop(wake);
        // A stop waits for no merge: the next purge takes up what is left.
        self.db.cancel_all_background_work(false);
        // A panic was already reported on its own thread.
        let _ = thread.join();
    }
}
