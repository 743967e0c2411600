//! Receiving side of a snapshot transfer. Each file is hashed as it arrives, and then synced.
//!
//! An error here concerns only the transfer: the call is rejected, and the node carries on.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use bytesize::ByteSize;

use super::resume::ReceivedTables;
use super::{INCOMING, RocksSnapshot, Snapshots, is_table, validate_manifest};
use crate::codec::corrupt;
use crate::files::{create_dir, io, sync_dir};
use crate::proto::{SnapshotFile, SnapshotManifest};
use crate::{DiskStats, RocksLedger, StorageError, crash_point, limits};

impl RocksLedger {
    /// Starts receiving a snapshot from a peer. It expects only
    /// [`SnapshotReceiver::missing_files`], and keeps each complete table for the next attempt.
    ///
    /// # Errors
    /// The manifest is invalid, the disk lacks space, or the directory cannot be written.
    pub async fn resume_snapshot(
        &self,
        manifest: SnapshotManifest,
    ) -> Result<SnapshotReceiver, StorageError> {
        let snapshots = Arc::clone(&self.shared.snapshots);
        tokio::task::spawn_blocking(move || snapshots.resume(manifest))
            .await
            .map_err(io("receive a snapshot"))?
    }

    /// Verifies the records of a received snapshot. If the snapshot is corrupt, the next transfer
    /// reuses none of its files. A faulty index is not an error, because the install rebuilds it.
    ///
    /// # Errors
    /// The snapshot differs from its manifest, or cannot be read.
    pub async fn verify_received(&self, snapshot: RocksSnapshot) -> Result<(), StorageError> {
        let received = Arc::clone(&self.shared.snapshots.received);
        let verify = move || {
            let verified = snapshot.examine().map(drop);
            if matches!(verified, Err(StorageError::Corrupt { .. })) {
                received.clear();
            }
            verified
        };
        tokio::task::spawn_blocking(verify).await.map_err(io("verify a snapshot"))?
    }
}

impl Snapshots {
    fn resume(&self, manifest: SnapshotManifest) -> Result<SnapshotReceiver, StorageError> {
        let snapshot = self.create_incoming(manifest)?;
        let missing = self.received.link_into(&snapshot, self.newest().as_ref())?.into();
        SnapshotReceiver::start(Transfer {
            snapshot,
            missing,
            open: None,
            received: Arc::clone(&self.received),
        })
    }

    fn create_incoming(&self, manifest: SnapshotManifest) -> Result<RocksSnapshot, StorageError> {
        validate_manifest(&manifest)?;
        // The snapshot starts out retired, so dropping its last handle deletes the directory,
        // unless an install has adopted the snapshot.
        let snapshot =
            RocksSnapshot::new(self.temporary_path(INCOMING), manifest, true, &self.ledger)?;
        self.ensure_dir()?;
        create_dir(&snapshot.dir())?;
        Ok(snapshot)
    }
}

/// An incoming snapshot. Dropping it before [`Self::finish`] removes its directory.
pub struct SnapshotReceiver {
    /// `None` while a blocking thread uses it, and permanently after an error.
    receiving: Option<Transfer>,
}

impl SnapshotReceiver {
    fn start(mut transfer: Transfer) -> Result<Self, StorageError> {
        transfer.check_space()?;
        transfer.create_empty_files()?;
        Ok(Self { receiving: Some(transfer) })
    }

    /// The files that are still expected, in manifest order.
    pub fn missing_files(&self) -> impl Iterator<Item = &SnapshotFile> {
        self.receiving.iter().flat_map(|transfer| &transfer.missing)
    }

    /// Writes the next chunk.
    ///
    /// # Errors
    /// The chunk does not match the manifest or cannot be written. The transfer has then failed.
    pub async fn write(&mut self, chunk: Bytes) -> Result<(), StorageError> {
        let mut receiving = self.take()?;
        let written =
            tokio::task::spawn_blocking(move || receiving.write(&chunk).map(|()| receiving));
        self.receiving = Some(written.await.map_err(io("receive a snapshot"))??);
        Ok(())
    }

    /// Completes the transfer. On success every file in the manifest is verified and synced.
    ///
    /// # Errors
    /// A file is missing or incomplete.
    pub async fn finish(mut self) -> Result<RocksSnapshot, StorageError> {
        let receiving = self.take()?;
        tokio::task::spawn_blocking(move || receiving.finish())
            .await
            .map_err(io("receive a snapshot"))?
    }

    fn take(&mut self) -> Result<Transfer, StorageError> {
        self.receiving
            .take()
            .ok_or_else(|| corrupt("received snapshot", "the transfer has already failed"))
    }
}

struct Transfer {
    snapshot: RocksSnapshot,
    /// The files that have yet to arrive. The next byte belongs to the first file.
    missing: VecDeque<SnapshotFile>,
    open: Option<IncomingFile>,
    received: Arc<ReceivedTables>,
}

struct IncomingFile {
    file: File,
    hasher: blake3::Hasher,
}

impl Transfer {
    fn current(&self) -> Option<&SnapshotFile> {
        self.missing.front()
    }

    /// Refuses a snapshot that would fill the disk, which also holds the log.
    fn check_space(&self) -> Result<(), StorageError> {
        let missing = self.missing.iter().map(|file| file.size_bytes).fold(0, u64::saturating_add);
        let needed = ByteSize(missing.saturating_add(missing / limits::SNAPSHOT_HEADROOM_DIVISOR));
        let free = ByteSize(DiskStats::read(&self.snapshot.dir())?.free_bytes);
        if free < needed {
            let cause = format!(
                "it needs {needed} of disk space, but {free} is free: enlarge the disk or free \
                 some space"
            );
            return Err(io("receive a snapshot")(cause));
        }
        Ok(())
    }

    fn write(&mut self, chunk: &[u8]) -> Result<(), StorageError> {
        let Some(expected) = self.current().cloned() else {
            return Err(corrupt("received snapshot", "it has more bytes than its manifest lists"));
        };
        let mut incoming = match self.open.take() {
            Some(incoming) => incoming,
            None => self.create(&expected.name)?,
        };
        incoming.file.write_all(chunk).map_err(io("write a snapshot's file"))?;
        incoming.hasher.update(chunk);
        if incoming.hasher.count() < expected.size_bytes {
            self.open = Some(incoming);
            return Ok(());
        }
        // This check also rejects a chunk that spans two files, because the first file is then too
        // long.
        verify_and_sync(&incoming, &expected)?;
        if is_table(&expected) {
            self.received.keep(&expected, &self.snapshot.dir())?;
        }
        self.missing.pop_front();
        self.create_empty_files()
    }

    fn create(&self, name: &str) -> Result<IncomingFile, StorageError> {
        let file = fs::OpenOptions::new()
            .write(true)
            .create_new(true)
            .open(self.snapshot.dir().join(name));
        Ok(IncomingFile {
            file: file.map_err(io("create a snapshot's file"))?,
            hasher: blake3::Hasher::new(),
        })
    }

    /// Creates any empty files that come next, because they have no chunks.
    fn create_empty_files(&mut self) -> Result<(), StorageError> {
        while let Some(empty) = self.current().filter(|file| file.size_bytes == 0).cloned() {
            verify_and_sync(&self.create(&empty.name)?, &empty)?;
            self.missing.pop_front();
        }
        Ok(())
    }

    fn finish(self) -> Result<RocksSnapshot, StorageError> {
        if let Some(missing) = self.current() {
            return Err(corrupt(
                "received snapshot",
                format_args!("it ends before the end of {}", missing.name),
            ));
        }
        crash_point::reach("snapshot.receive.before_finish");
        super::manifest::write(&self.snapshot.dir(), self.snapshot.manifest())?;
        sync_dir(&self.snapshot.dir())?;
        self.snapshot.shared.files_verified.store(true, Ordering::Relaxed);
        Ok(self.snapshot)
    }
}

fn verify_and_sync(incoming: &IncomingFile, expected: &SnapshotFile) -> Result<(), StorageError> {
    let hash = incoming.hasher.finalize();
    if incoming.hasher.count() != expected.size_bytes || hash.as_bytes() != expected.blake3.as_ref()
    {
        return Err(corrupt(
            "received snapshot",
            format_args!("{} differs from the manifest", expected.name),
        ));
    }
    incoming.file.sync_all().map_err(io("sync a snapshot's file"))
}
