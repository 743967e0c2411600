//! Verification of a snapshot: the hash of each file, the state digest, and the indexes.

use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::{RocksSnapshot, lock};
use crate::codec::corrupt;
use crate::files::io;
use crate::ledger::{digest_of_checkpoint, index_faults_of_checkpoint};
use crate::proto::SnapshotFile;
use crate::{StorageError, limits};

impl RocksSnapshot {
    /// Verifies the files, the state digest and the indexes, each once per snapshot. The files of a
    /// received snapshot were verified as they arrived. Blocks for a time proportional to the
    /// ledger's size.
    ///
    /// # Errors
    /// The snapshot differs from its manifest, or cannot be read.
    pub fn verify(&self) -> Result<(), StorageError> {
        if !self.shared.files_verified.load(Ordering::Relaxed) {
            for file in &self.manifest().files {
                let mut reader = VerifyingReader::open(self, file)?;
                while reader.next_chunk()?.is_some() {}
            }
            self.shared.files_verified.store(true, Ordering::Relaxed);
        }
        self.verify_records()
    }

    /// Finds a record or an index entry that was corrupted before the build, which passes every
    /// file's hash.
    pub(super) fn verify_records(&self) -> Result<(), StorageError> {
        let mut is_verified = lock(&self.shared.records_verified);
        if !*is_verified {
            let promised = self.meta().digest;
            let scanned = digest_of_checkpoint(&self.dir())?;
            if scanned != promised {
                let cause = format_args!(
                    "the manifest has digest {promised}, but the records hash to {scanned}"
                );
                return Err(corrupt(&format!("snapshot {}", self.name()), cause));
            }
            if let Some(fault) = index_faults_of_checkpoint(&self.dir())?.first() {
                let cause = format_args!(
                    "{fault}; run `stampede repair indexes` on the node that built the snapshot"
                );
                return Err(corrupt(&format!("snapshot {}", self.name()), cause));
            }
            *is_verified = true;
        }
        Ok(())
    }
}

/// Reads one file of a snapshot. If the file is corrupt, an error replaces its last chunk.
pub(super) struct VerifyingReader {
    file: File,
    hasher: blake3::Hasher,
    expected: SnapshotFile,
    /// Names the file in errors.
    what: String,
}

impl VerifyingReader {
    pub(super) fn open(
        snapshot: &RocksSnapshot,
        expected: &SnapshotFile,
    ) -> Result<Self, StorageError> {
        let what = format!("{} of snapshot {}", expected.name, snapshot.name());
        let file = File::open(snapshot.dir().join(&expected.name))
            .map_err(|error| read_error(&what, &error))?;
        let size = file.metadata().map_err(|error| read_error(&what, &error))?.len();
        if size != expected.size_bytes {
            return Err(corrupt(
                &what,
                format_args!("it has {size} bytes, but the manifest lists {}", expected.size_bytes),
            ));
        }
        Ok(Self { file, hasher: blake3::Hasher::new(), expected: expected.clone(), what })
    }

    pub(super) fn next_chunk(&mut self) -> Result<Option<Bytes>, StorageError> {
        let left =
            usize::try_from(self.expected.size_bytes - self.hasher.count()).unwrap_or(usize::MAX);
        if left == 0 {
            return Ok(None);
        }
        let mut chunk = vec![0; left.min(limits::SNAPSHOT_CHUNK_BYTES)];
        self.file.read_exact(&mut chunk).map_err(|error| read_error(&self.what, &error))?;
        self.hasher.update(&chunk);
        if chunk.len() == left && self.hasher.finalize().as_bytes() != self.expected.blake3.as_ref()
        {
            return Err(corrupt(&self.what, "it differs from the manifest"));
        }
        Ok(Some(chunk.into()))
    }
}

fn read_error(what: &str, error: &std::io::Error) -> StorageError {
    match error.kind() {
        // The manifest was written after the file, so a missing or short file is corruption.
        ErrorKind::NotFound | ErrorKind::UnexpectedEof => corrupt(what, error),
        _ => io("read a snapshot's file")(format!("{what}: {error}")),
    }
}
