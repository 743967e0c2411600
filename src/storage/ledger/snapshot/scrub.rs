//! Scrub of the newest snapshot, in small steps.
//!
//! A build does not read the tables that it shares with the previous snapshot, so nothing else
//! would notice that an old table has decayed. The live ledger links to the same files.

use std::sync::Arc;
use std::time::Instant;

use super::loss::find_file;
use super::verify::VerifyingReader;
use super::{MANIFEST, RocksSnapshot, Snapshots};
use crate::ledger::derived::{RebuildRequests, is_lost_copy};
use crate::{RocksLedger, StorageError, limits};

/// The position of a scrub. It keeps neither the ledger open nor an old snapshot on disk.
pub struct Scrubber {
    snapshots: Arc<Snapshots>,
    /// The files that this pass has yet to open. The list is fixed when the pass starts, so the
    /// pass ends even if new files keep appearing.
    pending: std::vec::IntoIter<String>,
    reader: Option<VerifyingReader>,
    next_pass: Instant,
}

impl RocksLedger {
    #[must_use]
    pub fn scrubber(&self) -> Scrubber {
        let snapshots = Arc::clone(&self.shared.snapshots);
        Scrubber {
            snapshots,
            pending: Vec::new().into_iter(),
            reader: None,
            next_pass: Instant::now() + limits::SCRUB_START_DELAY,
        }
    }
}

impl Scrubber {
    #[must_use]
    pub fn rebuild_requests(&self) -> RebuildRequests {
        self.snapshots.rebuild_requests()
    }

    /// Verifies up to `chunks_max` chunks, unless the scrub is between two passes. It also removes
    /// the tables of an abandoned transfer. Blocks.
    ///
    /// # Errors
    /// A file of the live ledger is corrupt, or a file cannot be read. The next step continues with
    /// the next file. Damage that affects only the snapshot is not an error, because the ledger
    /// replaces the snapshot.
    pub fn step(&mut self, chunks_max: usize, now: Instant) -> Result<(), StorageError> {
        self.snapshots.received.clear_if_abandoned(now);
        let Some(snapshot) = self.snapshots.newest() else { return Ok(()) };
        match self.verify_chunks(&snapshot, chunks_max, now) {
            Err(error) if is_lost_copy(&error) => Ok(()),
            verified => verified,
        }
    }

    fn verify_chunks(
        &mut self,
        snapshot: &RocksSnapshot,
        chunks_max: usize,
        now: Instant,
    ) -> Result<(), StorageError> {
        snapshot.shared.condition.check()?;
        // Look for the manifest in every step, so that a deleted snapshot is replaced before a
        // follower needs it.
        if find_file(&snapshot.dir().join(MANIFEST))?.is_none_or(|found| found.len() == 0) {
            return Err(snapshot.lose("its manifest is missing or empty"));
        }
        if self.reader.is_none() && self.pending.as_slice().is_empty() && now >= self.next_pass {
            self.pending = snapshot
                .manifest()
                .files
                .iter()
                .map(|file| file.name.clone())
                .collect::<Vec<_>>()
                .into_iter();
            self.next_pass = now + limits::SCRUB_PASS_INTERVAL;
        }
        for _ in 0..chunks_max {
            let mut reader = match self.reader.take() {
                Some(reader) => reader,
                None => match self.pending.find_map(|name| snapshot.file(&name)) {
                    Some(file) => VerifyingReader::open(snapshot, file)?,
                    None => break,
                },
            };
            self.reader = reader.next_chunk()?.map(|_| reader);
        }
        Ok(())
    }
}
