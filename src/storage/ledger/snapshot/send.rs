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
    /// Streams the named files. The receiver verifies the records. A blocking thread reads ahead,
    /// so this needs a tokio runtime.
    #[must_use]
    pub fn chunks_of(&self, names: &[String]) -> ReceiverStream<Result<Bytes, StorageError>> {
        let names: HashSet<&String> = names.iter().collect();
        let wanted = self.manifest().files.iter().filter(|file| names.contains(&file.name));
        let files: Vec<SnapshotFile> = wanted.cloned().collect();

        let (chunks, stream) = mpsc::channel(limits::SNAPSHOT_CHUNKS_AHEAD);
        let snapshot = self.clone();
        let errors = chunks.clone();
        let send = move || {
            for file in &files {
                let mut reader = VerifyingReader::open(&snapshot, file)?;
                while let Some(chunk) = reader.next_chunk()? {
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
