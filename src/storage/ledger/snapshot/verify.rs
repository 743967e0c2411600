//! Verification of a snapshot: the hash of each file, the state digest, and the indexes.
//!
//! The ledger itself counts as corrupt if a record is wrong, or if it shares a damaged file with
//! the snapshot. After any other fault, only the snapshot is discarded (`loss`).

use std::fs::{File, Metadata};
use std::io::{ErrorKind, Read as _};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::loss::Condition;
use super::{RocksSnapshot, is_table, lock};
use crate::codec::corrupt;
use crate::files::io;
use crate::ledger::{IndexFault, digest_of_checkpoint, index_faults_of_checkpoint};
use crate::proto::SnapshotFile;
use crate::{StorageError, limits, parallel};

impl RocksSnapshot {
    /// Verifies the files, the state digest and the indexes, each once per snapshot. The files of a
    /// received snapshot were verified as they arrived. Blocks for a time proportional to the
    /// ledger's size.
    ///
    /// # Errors
    /// The snapshot differs from its manifest, or cannot be read.
    pub fn verify(&self) -> Result<(), StorageError> {
        self.examine()?;
        self.verify_records()
    }

    /// Like [`Self::verify`], but returns the faulty indexes, which an install rebuilds.
    pub(in crate::ledger) fn examine(&self) -> Result<Vec<IndexFault>, StorageError> {
        if !self.shared.files_verified.load(Ordering::Relaxed) {
            self.verify_files()?;
            self.shared.files_verified.store(true, Ordering::Relaxed);
        }
        self.examine_records()
    }

    fn verify_files(&self) -> Result<(), StorageError> {
        for file in &self.manifest().files {
            let mut reader = VerifyingReader::open(self, file)?;
            while reader.next_chunk()?.is_some() {}
        }
        Ok(())
    }

    /// Verifies the records and the indexes. This finds damage from before the snapshot was built,
    /// which the hashes of the files cannot reveal.
    fn verify_records(&self) -> Result<(), StorageError> {
        let faults = self.examine_records()?;
        let Some(fault) = faults.first() else { return Ok(()) };
        let condition = &self.shared.condition;
        condition.check()?;
        // The snapshot's indexes are a copy of the ledger's indexes. Without a rebuild, the next
        // snapshot would be faulty too.
        condition.ledger.requests.request_rebuild();
        Err(self.lose(&fault.to_string()))
    }

    fn examine_records(&self) -> Result<Vec<IndexFault>, StorageError> {
        let mut known = lock(&self.shared.index_faults);
        if let Some(faults) = known.as_ref() {
            return Ok(faults.clone());
        }
        let scanned = self.scan_records();
        if scanned.is_err() {
            // RocksDB also reports corruption if the files were deleted during the scan. Verifying
            // the files distinguishes a lost snapshot from a corrupt ledger.
            self.verify_files()?;
        }
        Ok(known.insert(scanned?).clone())
    }

    fn scan_records(&self) -> Result<Vec<IndexFault>, StorageError> {
        let dir = self.dir();
        let check_indexes = || index_faults_of_checkpoint(&dir);
        // Report a wrong digest first, because the check of the indexes assumes that the records
        // are intact.
        let ((), faults) = parallel::join("index-check", || self.verify_digest(), check_indexes)?;
        Ok(faults)
    }

    fn verify_digest(&self) -> Result<(), StorageError> {
        let promised = self.meta().digest;
        let scanned = digest_of_checkpoint(&self.dir())?;
        if scanned != promised {
            let cause =
                format!("the manifest has digest {promised}, but the records hash to {scanned}");
            return Err(corrupt(&format!("snapshot {}", self.name()), cause));
        }
        Ok(())
    }
}

/// Reads one file of a snapshot. If the file is corrupt, an error replaces its last chunk.
pub(super) struct VerifyingReader {
    file: File,
    metadata: Metadata,
    hasher: blake3::Hasher,
    expected: SnapshotFile,
    condition: Arc<Condition>,
    /// Names the file in errors.
    what: String,
}

impl VerifyingReader {
    pub(super) fn open(
        snapshot: &RocksSnapshot,
        expected: &SnapshotFile,
    ) -> Result<Self, StorageError> {
        let what = format!("{} of snapshot {}", expected.name, snapshot.name());
        let condition = Arc::clone(&snapshot.shared.condition);
        let opened = File::open(snapshot.dir().join(&expected.name));
        // Check for a loss only after opening the file, because the replacement of a lost snapshot
        // may have taken over the path.
        condition.check()?;
        let file = opened.map_err(|error| match error.kind() {
            ErrorKind::NotFound => condition.lose(format!("{what} is missing")),
            _ => read_error(&what, &error),
        })?;
        let metadata = file.metadata().map_err(|error| read_error(&what, &error))?;
        let size = metadata.len();
        let hasher = blake3::Hasher::new();
        let reader = Self { file, metadata, hasher, expected: expected.clone(), condition, what };
        if size != expected.size_bytes {
            let cause =
                format!("it has {size} bytes, but the manifest lists {}", expected.size_bytes);
            return Err(reader.damaged(&cause));
        }
        Ok(reader)
    }

    pub(super) fn next_chunk(&mut self) -> Result<Option<Bytes>, StorageError> {
        let left =
            usize::try_from(self.expected.size_bytes - self.hasher.count()).unwrap_or(usize::MAX);
        if left == 0 {
            return Ok(None);
        }
        let mut chunk = vec![0; left.min(limits::SNAPSHOT_CHUNK_BYTES)];
        self.file.read_exact(&mut chunk).map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof => self.damaged("it is cut short"),
            _ => read_error(&self.what, &error),
        })?;
        self.hasher.update(&chunk);
        if chunk.len() == left && self.hasher.finalize().as_bytes() != self.expected.blake3.as_ref()
        {
            return Err(self.damaged("it differs from the manifest"));
        }
        Ok(Some(chunk.into()))
    }

    fn damaged(&self, cause: &str) -> StorageError {
        // Only a shared table can damage the live ledger. The options file may be a hard link too,
        // but RocksDB never reads it.
        let is_live = if is_table(&self.expected) {
            self.condition.ledger.links_to(&self.expected.name, &self.metadata)
        } else {
            Ok(false)
        };
        match is_live {
            Ok(true) => corrupt(&self.what, cause),
            Ok(false) => self.condition.lose(format!("{}: {cause}", self.what)),
            Err(error) => error,
        }
    }
}

fn read_error(what: &str, error: &std::io::Error) -> StorageError {
    io("read a snapshot's file")(format!("{what}: {error}"))
}
