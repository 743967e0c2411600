//! Sending side of a snapshot transfer. Files go in manifest order, and no chunk spans two files.
//!
//! The sender verifies what it reads. Otherwise every receiver would reject a corrupt file, and
//! none could tell which node is at fault.

use std::collections::HashSet;

use bytes::Bytes;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::RocksSnapshot;
use super::verify::VerifyingReader;
use crate::proto::SnapshotFile;
use crate::{StorageError, limits};

impl RocksSnapshot {
    /// Streams all files. The records are verified before the last chunk is sent, because a
    /// receiver that runs release 0.1.0 would stop on a wrong digest. A blocking thread reads
    /// ahead, so this needs a tokio runtime.
    #[must_use]
    pub fn chunks(&self) -> ReceiverStream<Result<Bytes, StorageError>> {
        self.stream(self.manifest().files.clone(), Self::verify_records)
    }

    /// Streams the named files, for a receiver that verifies the state digest itself.
    #[must_use]
    pub fn chunks_of(&self, names: &[String]) -> ReceiverStream<Result<Bytes, StorageError>> {
        let names: HashSet<&String> = names.iter().collect();
        let wanted = self.manifest().files.iter().filter(|file| names.contains(&file.name));
        self.stream(wanted.cloned().collect(), |_| Ok(()))
    }

    fn stream(
        &self,
        files: Vec<SnapshotFile>,
        before_last_chunk: fn(&Self) -> Result<(), StorageError>,
    ) -> ReceiverStream<Result<Bytes, StorageError>> {
        let (chunks, stream) = mpsc::channel(limits::SNAPSHOT_CHUNKS_AHEAD);
        let snapshot = self.clone();
        let errors = chunks.clone();
        let send = move || {
            let mut left: u64 = files.iter().map(|file| file.size_bytes).sum();
            for file in &files {
                let mut reader = VerifyingReader::open(&snapshot, file)?;
                while let Some(chunk) = reader.next_chunk()? {
                    left -= chunk.len() as u64;
                    if left == 0 {
                        before_last_chunk(&snapshot)?;
                    }
                    if chunks.blocking_send(Ok(chunk)).is_err() {
                        return Ok(());
                    }
                }
            }
            Ok(())
        };
        tokio::task::spawn_blocking(move || {
            if let Err(error) = send() {
                // If the consumer is gone, the error has no recipient.
                let _ = errors.blocking_send(Err(error));
            }
        });
        ReceiverStream::new(stream)
    }
}
