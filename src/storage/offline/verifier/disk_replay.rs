//! Replay of audit records into a ledger on disk, a page at a time. One page is applied while the
//! caller reads and decodes the next.
//!
//! Each replayed entry produces its audit record again. The records form a hash chain, so the last
//! hash matches the original only if all records so far match. One comparison therefore verifies a
//! whole page. The recorded replies are decoded only to explain a difference.

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};

use stampede_domain::FeatureLevel;
use stampede_domain::cluster::ClusterCommand;
use stampede_domain::invariants::Violation;

use super::VerifyError;
use super::tables::violations_on_disk;
use crate::audit::{ReplayError, difference};
use crate::codec::{corrupt, decode_audit_record};
use crate::files::io;
use crate::ledger::snapshot::backup::adopt_checkpoint;
use crate::{
    AuditHash, CommittedEntry, EntryBody, LedgerStore as _, MemoryBudget, RocksLedger,
    StorageError, limits, parallel,
};

pub(super) struct DiskReplay {
    pub(super) ledger: RocksLedger,
    dir: PathBuf,
    page: ReplayBatch,
    in_flight: Option<JoinHandle<Result<(), VerifyError>>>,
}

impl DiskReplay {
    pub(super) fn open(dir: &Path) -> Result<Self, StorageError> {
        let ledger = RocksLedger::open(
            &dir.join("ledger"),
            &dir.join("snapshots"),
            MemoryBudget::default(),
        )?;
        if ledger.meta().cluster.level > FeatureLevel::LATEST {
            return Err(StorageError::Unusable(format!(
                "{} has a feature level that this program lacks",
                dir.display()
            )));
        }
        Ok(Self { ledger, dir: dir.to_owned(), page: ReplayBatch::default(), in_flight: None })
    }

    /// Like [`Self::open`], but takes over a closed checkpoint as the ledger.
    pub(super) fn adopt(checkpoint: &Path, dir: &Path) -> Result<Self, StorageError> {
        adopt_checkpoint(checkpoint, &dir.join("ledger"))?;
        Self::open(dir)
    }

    /// Queues the next record. Records are replayed in the background, so an error may concern an
    /// earlier record.
    pub(super) fn feed(&mut self, entry: CommittedEntry, bytes: &[u8]) -> Result<(), VerifyError> {
        let raises_level = matches!(&entry.body, EntryBody::Commands(batch) if matches!(batch.cluster, Some(ClusterCommand::RaiseLevel { .. })));
        self.page.entries.push(entry);
        self.page.records.push(bytes.to_vec());
        self.page.size_bytes += bytes.len();
        if raises_level {
            // Check the new feature level now, because later records may follow rules that this
            // program lacks.
            self.flush()
        } else if self.page.size_bytes >= limits::VERIFY_PAGE_BYTES {
            self.submit()
        } else {
            Ok(())
        }
    }

    /// Applies and compares all queued records.
    pub(super) fn flush(&mut self) -> Result<(), VerifyError> {
        self.submit()?;
        self.wait()
    }

    fn submit(&mut self) -> Result<(), VerifyError> {
        let page = std::mem::take(&mut self.page);
        self.start(page.apply(self.ledger.clone()))
    }

    /// Waits for the previous job, and then starts `job` on a thread of its own, because the
    /// caller's thread may belong to another runtime.
    fn start(
        &mut self,
        job: impl Future<Output = Result<(), VerifyError>> + Send + 'static,
    ) -> Result<(), VerifyError> {
        self.wait()?;
        let run = move || -> Result<(), VerifyError> {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
            runtime.map_err(io("start a runtime"))?.block_on(job)
        };
        self.in_flight = Some(thread::Builder::new().spawn(run).map_err(io("start a thread"))?);
        Ok(())
    }

    fn wait(&mut self) -> Result<(), VerifyError> {
        self.in_flight
            .take()
            .map_or(Ok(()), |page| page.join().unwrap_or_else(|panic| resume_unwind(panic)))
    }

    /// Checks the invariants. It also checks that the stored records match the state digest.
    pub(super) fn violations(&mut self) -> Result<Vec<Violation>, VerifyError> {
        // Write the buffers to disk now instead of on closing. A scan of a buffer searches it under
        // a lock for every key.
        let ledger = self.ledger.clone();
        self.start(async move { ledger.flush().await.map_err(VerifyError::Local) })?;
        self.wait()?;

        let scan = self.ledger.scan();
        let dir = self.dir.as_path();
        let check_digest = || {
            if scan.digest()? == scan.meta().digest {
                return Ok(());
            }
            Err(corrupt(&dir.display().to_string(), "its records differ from its state digest"))
        };
        let check_invariants = || violations_on_disk(&scan, dir);
        let ((), found) = parallel::join("invariants", check_digest, check_invariants)?;
        Ok(found)
    }
}

impl Drop for DiskReplay {
    fn drop(&mut self) {
        // Wait for the replay's thread, because it keeps the ledger open and the caller may remove
        // the folder next.
        drop(self.in_flight.take().map(JoinHandle::join));
    }
}

#[derive(Default)]
struct ReplayBatch {
    entries: Vec<CommittedEntry>,
    /// The audit record that each entry must produce.
    records: Vec<Vec<u8>>,
    size_bytes: usize,
}

impl ReplayBatch {
    async fn apply(self, ledger: RocksLedger) -> Result<(), VerifyError> {
        let (Some(first), Some(last)) = (self.entries.first(), self.entries.last()) else {
            return Ok(());
        };
        let first = first.position.index;
        let index = last.position.index;
        ledger.apply(self.entries).await?;
        let meta = ledger.meta();
        if self.records.last().map(|record| AuditHash::of(record)) != Some(meta.audit_head) {
            return Err(first_difference(&ledger, first, &self.records)?);
        }
        let level = meta.cluster.level;
        if level > FeatureLevel::LATEST {
            return Err(VerifyError::Record {
                index,
                cause: ReplayError::LevelUnsupported { index, level },
            });
        }
        Ok(())
    }
}

fn first_difference(
    ledger: &RocksLedger,
    first: u64,
    records: &[Vec<u8>],
) -> Result<VerifyError, StorageError> {
    let mut page = Vec::new().into_iter();
    for (index, recorded) in (first..).zip(records) {
        if page.as_slice().is_empty() {
            page = ledger.view().audit_page(index)?.into_iter();
        }
        if let Some(replayed) = page.next().filter(|replayed| replayed != recorded) {
            let cause = decode_audit_record(recorded)
                .map_or_else(ReplayError::Damaged, |recorded| difference(&recorded, &replayed));
            return Ok(VerifyError::Record { index, cause });
        }
    }
    Err(corrupt("the replay", "its audit trail does not end at its head"))
}
