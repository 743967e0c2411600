//! Snapshot transfer. The files are sent in manifest order, in chunks that never span two files.
//!
//! An error on the sender concerns its own disk and stops that node. An error on the receiver
//! concerns only the transfer: the call is rejected and the partial files are removed.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{ErrorKind, Read, Write};
use std::path::PathBuf;

use bytes::Bytes;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::{RocksSnapshot, io, lock, sync_dir};
use crate::limits;
use crate::proto::storage::{SnapshotFile, SnapshotManifest};
use crate::storage::codec::corrupt;
use crate::storage::files::create_dir;
use crate::storage::ledger::digest_of_checkpoint;
use crate::storage::{StorageError, crash_point};

impl RocksSnapshot {
    /// Streams the bytes of all files in manifest order. A blocking thread reads ahead of the
    /// consumer, so this needs a tokio runtime.
    #[must_use]
    pub fn chunks(&self) -> ReceiverStream<Result<Bytes, StorageError>> {
        let (chunks, stream) = mpsc::channel(limits::SNAPSHOT_CHUNKS_AHEAD);
        let snapshot = self.clone();
        tokio::task::spawn_blocking(move || {
            if let Err(error) = snapshot.send_to(&chunks) {
                // If the consumer is gone, the error has no recipient.
                let _ = chunks.blocking_send(Err(error));
            }
        });
        ReceiverStream::new(stream)
    }

    /// Detects corruption before the last chunk of a file is sent. Otherwise every receiver would
    /// reject the snapshot, and none could tell which node is at fault.
    fn send_to(&self, chunks: &mpsc::Sender<Result<Bytes, StorageError>>) -> Result<(), StorageError> {
        let mut all_left: u64 = self.manifest().files.iter().map(|file| file.size_bytes).sum();
        for file in &self.manifest().files {
            let read_failed = |error| self.read_error(file, error);
            let mut reader = File::open(self.dir().join(&file.name)).map_err(read_failed)?;
            let mut hasher = blake3::Hasher::new();
            let mut left = file.size_bytes;
            while left > 0 {
                let size =
                    usize::try_from(left).map_or(limits::SNAPSHOT_CHUNK_BYTES, |left| left.min(limits::SNAPSHOT_CHUNK_BYTES));
                let mut chunk = vec![0; size];
                reader.read_exact(&mut chunk).map_err(read_failed)?;
                hasher.update(&chunk);
                left -= size as u64;
                if left == 0 && hasher.finalize().as_bytes() != file.blake3.as_ref() {
                    return Err(self.corrupt_file_error(file, "it differs from the manifest"));
                }
                all_left -= size as u64;
                if all_left == 0 {
                    self.verify_digest()?;
                }
                if chunks.blocking_send(Ok(chunk.into())).is_err() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Verifies the state digest, once per snapshot. A record that was corrupted before the build
    /// passes every file checksum, and would stop each node that installs the snapshot.
    fn verify_digest(&self) -> Result<(), StorageError> {
        let mut is_counted = lock(&self.shared.digest_verified);
        if !*is_counted {
            let (promised, scanned) = (self.meta().digest, digest_of_checkpoint(&self.dir())?);
            if scanned != promised {
                let cause = format_args!("the manifest has digest {promised}, but the records hash to {scanned}");
                return Err(corrupt(&format!("snapshot {}", self.name()), cause));
            }
            *is_counted = true;
        }
        Ok(())
    }

    fn read_error(&self, file: &SnapshotFile, error: std::io::Error) -> StorageError {
        match error.kind() {
            // The manifest was written after the file, so a missing or short file is corruption.
            ErrorKind::NotFound | ErrorKind::UnexpectedEof => self.corrupt_file_error(file, error),
            _ => io("read a snapshot's file")(error),
        }
    }

    fn corrupt_file_error(&self, file: &SnapshotFile, cause: impl Display) -> StorageError {
        corrupt(&format!("{} of snapshot {}", file.name, self.name()), cause)
    }
}

/// An incoming snapshot. Dropping it before [`Self::finish`] removes its files.
pub struct SnapshotReceiver {
    /// `None` while a blocking thread uses it, and permanently after an error.
    receiving: Option<Transfer>,
}

impl SnapshotReceiver {
    pub(super) fn create(dir: PathBuf, manifest: SnapshotManifest) -> Result<Self, StorageError> {
        create_dir(&dir)?;
        // It starts out retired: the last handle deletes the directory unless an install adopts it.
        let snapshot = RocksSnapshot::new(dir, manifest, true)?;
        let mut receiving = Transfer { snapshot, index: 0, open: None };
        receiving.create_empty_files()?;
        Ok(Self { receiving: Some(receiving) })
    }

    /// Writes the next chunk.
    ///
    /// # Errors
    /// The chunk does not match the manifest or cannot be written. The transfer has then failed.
    pub async fn write(&mut self, chunk: Bytes) -> Result<(), StorageError> {
        let mut receiving = self.take()?;
        let written = tokio::task::spawn_blocking(move || receiving.write(&chunk).map(|()| receiving));
        self.receiving = Some(written.await.map_err(io("receive a snapshot"))??);
        Ok(())
    }

    /// Completes the transfer. On success every file in the manifest is verified and synced.
    ///
    /// # Errors
    /// A file is missing or incomplete.
    pub async fn finish(mut self) -> Result<RocksSnapshot, StorageError> {
        let receiving = self.take()?;
        tokio::task::spawn_blocking(move || receiving.finish()).await.map_err(io("receive a snapshot"))?
    }

    fn take(&mut self) -> Result<Transfer, StorageError> {
        self.receiving.take().ok_or_else(|| corrupt("received snapshot", "the transfer has already failed"))
    }
}

struct Transfer {
    snapshot: RocksSnapshot,
    /// The manifest index of the file that the next byte belongs to.
    index: usize,
    open: Option<IncomingFile>,
}

struct IncomingFile {
    file: File,
    hasher: blake3::Hasher,
}

impl Transfer {
    fn current(&self) -> Option<&SnapshotFile> {
        self.snapshot.manifest().files.get(self.index)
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
        // A chunk that spans into the next file makes this one too long, which fails the check.
        verify_and_sync(&incoming, &expected)?;
        self.index += 1;
        self.create_empty_files()
    }

    fn create(&self, name: &str) -> Result<IncomingFile, StorageError> {
        let file = fs::OpenOptions::new().write(true).create_new(true).open(self.snapshot.dir().join(name));
        Ok(IncomingFile { file: file.map_err(io("create a snapshot's file"))?, hasher: blake3::Hasher::new() })
    }

    /// Creates any empty files that come next, because they have no chunks.
    fn create_empty_files(&mut self) -> Result<(), StorageError> {
        while let Some(empty) = self.current().filter(|file| file.size_bytes == 0).cloned() {
            verify_and_sync(&self.create(&empty.name)?, &empty)?;
            self.index += 1;
        }
        Ok(())
    }

    fn finish(self) -> Result<RocksSnapshot, StorageError> {
        if let Some(missing) = self.current() {
            return Err(corrupt("received snapshot", format_args!("it ends before the end of {}", missing.name)));
        }
        crash_point::reach("snapshot.receive.before_finish");
        super::write_manifest(&self.snapshot.dir(), self.snapshot.manifest())?;
        sync_dir(&self.snapshot.dir())?;
        Ok(self.snapshot)
    }
}

fn verify_and_sync(incoming: &IncomingFile, expected: &SnapshotFile) -> Result<(), StorageError> {
    let hash = incoming.hasher.finalize();
    if incoming.hasher.count() != expected.size_bytes || hash.as_bytes() != expected.blake3.as_ref() {
        return Err(corrupt("received snapshot", format_args!("{} differs from the manifest", expected.name)));
    }
    incoming.file.sync_all().map_err(io("sync a snapshot's file"))
}
