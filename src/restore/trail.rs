//! Audit trails: reading a trail in order, and finding where two trails begin to differ.
//!
//! After a fork, two different entries can have the same term and index, so hashes are compared.
//! Each record contains the hash of its predecessor. Trails that share a record therefore share all
//! earlier records, and a binary search finds the last shared record.

use std::ops::Range;

use stampede_backup::manifest::Backup;
use stampede_backup::verify;
use stampede_base::exit::Failure;
use stampede_storage::audit::{AuditBody, AuditRecord};
use stampede_storage::codec::{corrupt, decode_audit_record};
use stampede_storage::ledger::snapshot::backup::OfflineLedger;
use stampede_storage::{AuditHash, StorageError};

use super::survivors::Survivor;

type ReadPage<'a> = dyn Fn(u64) -> Result<Vec<Vec<u8>>, StorageError> + 'a;

/// The records of one history, from log index 0.
pub(super) struct Trail<'a> {
    /// The index after the last record.
    pub(super) end: u64,
    read: Box<ReadPage<'a>>,
    failure: Box<dyn Fn(StorageError) -> Failure + 'a>,
}

impl<'a> Trail<'a> {
    pub(super) fn new(
        end: u64,
        read: impl Fn(u64) -> Result<Vec<Vec<u8>>, StorageError> + 'a,
        failure: impl Fn(StorageError) -> Failure + 'a,
    ) -> Self {
        Self { end, read: Box::new(read), failure: Box::new(failure) }
    }

    pub(super) fn from_backup(backup: &'a Backup, ledger: &'a OfflineLedger) -> Self {
        Self::new(
            backup.manifest.state.log_index + 1,
            |from| ledger.audit_page(from),
            |error| verify::refused(backup, error),
        )
    }

    /// Returns one or more records, starting at `from`, which must be less than `end`.
    pub(super) fn page(&self, from: u64) -> Result<Vec<Vec<u8>>, Failure> {
        let mut page = (self.read)(from).map_err(&self.failure)?;
        page.truncate(usize::try_from(self.end - from).unwrap_or(usize::MAX));
        if page.is_empty() {
            return Err(self.failure(corrupt(
                "audit trail",
                format_args!("the record of log index {from} is missing"),
            )));
        }
        Ok(page)
    }

    pub(super) fn failure(&self, error: StorageError) -> Failure {
        (self.failure)(error)
    }

    pub(super) fn hash_at(&self, index: u64) -> Result<AuditHash, Failure> {
        Ok(AuditHash::of(&self.page(index)?[0]))
    }

    pub(super) fn has(&self, index: u64, hash: AuditHash) -> Result<bool, Failure> {
        Ok(index < self.end && self.hash_at(index)? == hash)
    }

    /// Returns the first of `indexes` at which this trail has no record, or has a record whose hash
    /// differs from `their_hash_at(index)`. Returns `indexes.end` if all hashes match.
    pub(super) fn first_missing(
        &self,
        indexes: Range<u64>,
        their_hash_at: impl Fn(u64) -> Result<AuditHash, Failure>,
    ) -> Result<u64, Failure> {
        let mut shared = indexes.start;
        let mut at_most = indexes.end.min(self.end);
        while shared < at_most {
            let middle = shared.midpoint(at_most);
            if self.has(middle, their_hash_at(middle)?)? {
                shared = middle + 1;
            } else {
                at_most = middle;
            }
        }
        Ok(shared)
    }

    /// Returns the log index of this trail's first record that `other` lacks, or `self.end` if
    /// `other` has them all.
    pub(super) fn first_not_in(&self, other: &Trail<'_>) -> Result<u64, Failure> {
        other.first_missing(0..self.end, |index| self.hash_at(index))
    }
}

/// The relation of two trails, from the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Relation {
    /// The trails agree, although one may lag or end in entries that a later leader replaced.
    OneHistory,
    /// The trails have the same entries, but applying them gave different outcomes.
    Divergence,
    /// The trails have different entries at one index, both committed or both of the same term.
    Fork,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Overlap {
    pub(super) relation: Relation,
    /// The number of records that both trails share, committed or not. This is also the first index
    /// that they do not share.
    pub(super) shared: u64,
}

impl Survivor {
    /// The index after the last entry, committed or not.
    pub(super) fn end(&self) -> u64 {
        self.node.last_index() + 1
    }

    /// The records before `end`.
    pub(super) fn trail(&self, end: u64) -> Trail<'_> {
        Trail::new(end, |from| self.node.audit_page(from), |error| self.failure(&error))
    }

    /// Reads the records of `indexes` page by page, and checks their chain.
    pub(super) fn records(
        &self,
        indexes: Range<u64>,
    ) -> impl Iterator<Item = Result<AuditRecord, Failure>> {
        let mut page = Vec::new().into_iter();
        let mut previous = None;
        let mut read = move |index| {
            if page.len() == 0 {
                page = self.node.audit_page(index)?.into_iter();
            }
            let damaged = |problem| {
                corrupt("audit trail", format_args!("the record of log index {index} {problem}"))
            };
            let bytes = page.next().ok_or_else(|| damaged("is missing"))?;
            let record = decode_audit_record(&bytes)?;
            match previous.replace(AuditHash::of(&bytes)) {
                Some(previous) if previous != record.previous => {
                    Err(damaged("does not follow the one before it"))
                }
                _ => Ok(record),
            }
        };
        indexes.map(move |index| read(index).map_err(|error| self.failure(&error)))
    }

    fn hash_at(&self, index: u64) -> Result<Option<AuditHash>, Failure> {
        Ok(self
            .node
            .audit_page(index)
            .map_err(|error| self.failure(&error))?
            .first()
            .map(|record| AuditHash::of(record)))
    }

    pub(super) fn overlap(&self, other: &Self) -> Result<Overlap, Failure> {
        if self.committed_index() < other.committed_index() {
            return other.overlap(self);
        }
        let committed_end = other.committed_index() + 1;
        let end = self.end().min(other.end());
        let agree =
            self.hash_at(other.committed_index())? == Some(other.node.committed.meta.audit_head);
        let (mut shared, mut at_most) =
            if agree { (committed_end, end) } else { (0, other.committed_index()) };
        while shared < at_most {
            let middle = shared.midpoint(at_most);
            if self.hash_at(middle)? == other.hash_at(middle)? {
                shared = middle + 1;
            } else {
                at_most = middle;
            }
        }
        for (ours, theirs) in self.records(shared..end).zip(other.records(shared..end)) {
            let ours = ours?;
            let theirs = theirs?;
            // A leader may replace an uncommitted entry, but only with an entry of another term. So
            // a difference is a fork if the index is committed, or if both terms are equal.
            let is_final =
                ours.position.index < committed_end || ours.position.term == theirs.position.term;
            if is_final && !is_same_entry(&ours, &theirs) {
                return Ok(Overlap { relation: Relation::Fork, shared });
            }
        }
        Ok(Overlap {
            relation: if agree { Relation::OneHistory } else { Relation::Divergence },
            shared,
        })
    }
}

fn is_same_entry(ours: &AuditRecord, theirs: &AuditRecord) -> bool {
    ours.position == theirs.position
        && match (&ours.body, &theirs.body) {
            (
                AuditBody::Commands { batch: ours, .. },
                AuditBody::Commands { batch: theirs, .. },
            ) => ours == theirs,
            (ours, theirs) => ours == theirs,
        }
}
