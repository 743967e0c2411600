//! Background compaction that reclaims disk space after a log purge.
//!
//! To RocksDB a purge is just a range tombstone. The tables that it empties stay on disk until
//! enough appends trigger the next compaction, which can take hours on a quiet day. Compacting them
//! may rewrite all retained entries. That would block the log writer for too long, so it runs on
//! its own thread.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use rocksdb::DB;

use crate::files::io;
use crate::{StorageError, keys};

/// Drop it only after the last write, because dropping cancels all of the store's background work.
pub(crate) struct Sweeper {
    db: Arc<DB>,
    purged_through: Arc<AtomicU64>,
    /// The wake-up channel and the thread. Taken on drop.
    running: Option<(SyncSender<()>, JoinHandle<()>)>,
}

impl Sweeper {
    pub(crate) fn start(db: Arc<DB>) -> Result<Self, StorageError> {
        let (wake, woken) = sync_channel(1);
        let purged_through = Arc::<AtomicU64>::default();
        let log = db.clone();
        let through = purged_through.clone();
        let sweep = move || {
            for () in woken {
                // As with any compaction, a lack of disk space changes nothing, and any other
                // failure is reported to the next write.
                log.compact_range(
                    Some(keys::log_entry(0)),
                    Some(keys::log_entry(through.load(Ordering::SeqCst))),
                );
            }
        };
        let thread = std::thread::Builder::new().name("log-sweeper".to_owned());
        let thread = thread.spawn(sweep).map_err(io("start the log sweeper"))?;
        Ok(Self { db, purged_through, running: Some((wake, thread)) })
    }

    /// Requests a compaction after a purge was written. Does not block.
    pub(crate) fn purged(&self, through_index: u64) {
        self.purged_through.store(through_index, Ordering::SeqCst);
        if let Some((wake, _)) = &self.running {
            // A wake-up that is already pending covers this purge too.
            let _ = wake.try_send(());
        }
    }
}

impl Drop for Sweeper {
    fn drop(&mut self) {
        let Some((wake, thread)) = self.running.take() else { return };
        drop(wake);
        // Shutdown does not wait for a compaction. The next purge compacts what is left.
        self.db.cancel_all_background_work(false);
        // A panic was already reported on its own thread.
        let _ = thread.join();
    }
}
