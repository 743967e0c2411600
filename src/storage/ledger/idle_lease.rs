//! Lease under which async threads may read RocksDB's block cache.
//!
//! A read from the cache does no I/O. However, a thread's first read after the database's files
//! have changed takes the database's mutex, and ingestion and compaction hold that mutex during
//! I/O. On a stalled disk, the read could therefore block a thread that must transfer leadership or
//! redirect clients.
//!
//! The ledger thread therefore renews the lease only while the database is idle, and revokes it
//! before anything that starts work. The lease expires if that thread hangs.
//!
//! An idle database starts no compaction by itself, because compactions by file age are turned off.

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

    /// Ends the lease, and waits for the reads that are in progress.
    pub(super) fn revoke(&self) {
        *self.expires_at.write() = None;
    }

    /// Runs `read` if the lease is valid. It never waits.
    pub(super) fn try_read<T>(&self, read: impl FnOnce() -> T) -> Option<T> {
        let expires_at = self.expires_at.try_read()?;
        (Some(Instant::now()) < *expires_at).then(read)
    }
}
