//! Lease under which async threads may read RocksDB's block cache.
//!
//! Such a read does no I/O, but a thread's first one after any change of the files takes the
//! database's mutex. Ingestion and compaction do I/O while they hold it, so on a stalled disk the
//! read would block the thread that must hand over leadership, or one that redirects clients.
//!
//! The ledger thread therefore renews the lease only while the database is idle, and revokes it
//! before anything that starts work. The lease expires if that thread hangs.
//!
//! An idle database starts no compaction by itself, because those by a file's age are turned off.

use std::time::Instant;

use parking_lot::RwLock;

use crate::limits;

#[derive(Default)]
pub(super) struct IdleLease {
    expires_at: RwLock<Option<Instant>>,
}

impl IdleLease {
    pub(super) fn renew(&self) {
        *self.expires_at.write() = Some(Instant::now() + limits::IDLE_LEASE);
    }

    /// Waits for the reads that have begun.
    pub(super) fn revoke(&self) {
        *self.expires_at.write() = None;
    }

    /// Runs `read` if the lease is valid. It never waits.
    pub(super) fn try_read<T>(&self, read: impl FnOnce() -> T) -> Option<T> {
        let expires_at = self.expires_at.try_read()?;
        (Some(Instant::now()) < *expires_at).then(read)
    }
}
