//! Scrub of the indexes and the books: a slow check of one state, on a thread of its own.
//!
//! A look-up cannot tell a lost index entry from one that never existed, so only a full scan can
//! detect the loss.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use rocksdb::{DBRawIterator, ReadOptions};

use super::buffer::BufferView;
use super::derived::RebuildRequests;
use super::source::{Layers, ReadSource};
use super::threads::spawn;
use super::view::RocksView;
use super::{books, indexes};
use crate::files::io;
use crate::{StorageError, limits};

/// A running scrub. Dropping this handle cancels the scrub, which would otherwise keep the database
/// open.
pub(super) struct IndexScrub {
    is_cancelled: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl IndexScrub {
    pub(super) fn start(view: RocksView, requests: RebuildRequests) -> Result<Self, StorageError> {
        let is_cancelled = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_cancelled);
        let thread = spawn("ledger-scrub", move || match scrub(&view, &requests, &flag) {
            Ok(()) => {}
            // Leave corruption to the rebuild, which will meet the same damage. If the records
            // themselves are damaged, the rebuild stops the node.
            Err(StorageError::Corrupt { .. }) => requests.request_rebuild(),
            Err(_) if flag.load(Ordering::Relaxed) => {}
            Err(error) => {
                tracing::warn!(event = "scrub_failed", %error, "the scrub skipped the indexes, which it could not read");
            }
        })?;
        Ok(Self { is_cancelled, thread: Some(thread) })
    }

    pub(super) fn is_finished(&self) -> bool {
        self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }
}

impl Drop for IndexScrub {
    fn drop(&mut self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
        // Ignore a panic of the scrub, because its own thread has already reported it.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn scrub(
    view: &RocksView,
    requests: &RebuildRequests,
    is_cancelled: &AtomicBool,
) -> Result<(), StorageError> {
    let source = Throttled { layers: view.state(), rows: Cell::new(0), is_cancelled };
    if !indexes::check::faults(&source)?.is_empty() {
        requests.request_rebuild();
    } else if books::check::are_faulty(&source, view)? {
        requests.request_rebuild_of_books();
    }
    Ok(())
}

struct Throttled<'a> {
    layers: &'a Layers,
    rows: Cell<u64>,
    is_cancelled: &'a AtomicBool,
}

impl ReadSource for Throttled<'_> {
    fn buffers(&self) -> &[BufferView] {
        self.layers.buffers()
    }

    fn find_flushed<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, StorageError> {
        self.layers.find_flushed(key, read)
    }

    fn cursor(&self, options: ReadOptions) -> DBRawIterator<'_> {
        self.layers.cursor(options)
    }

    fn throttle(&self) -> Result<(), StorageError> {
        if self.is_cancelled.load(Ordering::Relaxed) {
            return Err(io("scrub the indexes")("the scrub was cancelled"));
        }
        self.rows.set(self.rows.get() + 1);
        if self.rows.get().is_multiple_of(limits::INDEX_SCRUB_STEP_ROWS) {
            std::thread::sleep(limits::INDEX_SCRUB_STEP_INTERVAL);
        }
        Ok(())
    }
}
