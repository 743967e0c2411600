//! Paged reads of the audit trail. Records are returned as stored, because their hashes are
//! computed over those bytes. A read blocks briefly: a page has about [`limits::AUDIT_PAGE_BYTES`].

use std::path::Path;

use stampede_domain::{LedgerTime, LedgerView as _};

use super::RocksView;
use super::source::{Cursor, ReadSource, Records};
use crate::audit_record::AuditRecord;
use crate::codec::{AuditOutline, corrupt, decode_audit_record};
use crate::files::rocks;
use crate::keys::{self, Table};
use crate::{StorageError, limits};

impl RocksView {
    /// Returns consecutive audit records, starting at log index `from`. The last page ends at
    /// [`Self::index`], and pages beyond it are empty.
    ///
    /// # Errors
    /// A record is unreadable or missing.
    pub fn audit_page(&self, from: u64) -> Result<Vec<Vec<u8>>, StorageError> {
        let page = audit_page(self.state(), from)?;
        if page.is_empty() && self.index().is_some_and(|applied| from <= applied) {
            return Err(missing(from));
        }
        Ok(page)
    }

    /// Returns the ledger's time after an applied entry.
    ///
    /// # Errors
    /// Its record is unreadable or missing.
    pub fn ledger_time_at(&self, index: u64) -> Result<LedgerTime, StorageError> {
        let record = self.audit_record(index)?.ok_or_else(|| missing(index))?;
        Ok(AuditOutline::decode(record)?.ledger_time)
    }

    /// Returns the first log index whose ledger time is at least `time`. If there is none, returns
    /// the index after the last applied entry. A binary search works because ledger time never goes
    /// back.
    pub fn audit_index_at(&self, time: LedgerTime) -> Result<u64, StorageError> {
        let Some(applied) = self.index() else { return Ok(0) };
        // The real ledger's totals have the time of the last record, and are in memory.
        if self.of_ledger(None).totals()?.ledger_time < time {
            return Ok(applied + 1);
        }
        let mut low = 0;
        let mut high = applied;
        while low < high {
            let middle = low.midpoint(high);
            if self.ledger_time_at(middle)? < time {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }

    /// Returns the records at or after index `from`, oldest first.
    pub(super) fn audit_records_from(
        &self,
        from: u64,
    ) -> impl Iterator<Item = Result<AuditRecord, StorageError>> {
        let mut cursor = Records::real(self.state()).scan(keys::audit(from), Table::Audit.end());
        let end = self.index().map_or(0, |applied| applied + 1);
        (from..end).map(move |index| {
            if index == from {
                cursor.seek_to_first();
            } else {
                cursor.next();
            }
            record_at(&cursor, index)
        })
    }

    /// Returns the records at or before index `from`, newest first.
    pub fn audit_records_back_from(
        &self,
        from: u64,
    ) -> impl Iterator<Item = Result<AuditRecord, StorageError>> {
        let mut cursor = Records::real(self.state()).scan(Table::Audit.start(), Table::Audit.end());
        let end = self.index().map_or(0, |applied| applied.min(from) + 1);
        (0..end).rev().map(move |index| {
            cursor.seek_before(&keys::audit(index + 1));
            record_at(&cursor, index)
        })
    }

    /// Returns one record, or `None` if its entry is not applied yet.
    pub fn audit_record(&self, index: u64) -> Result<Option<Vec<u8>>, StorageError> {
        if self.index() < Some(index) {
            return Ok(None);
        }

        // Readers of the event feed ask for every new record, and a RocksDB iterator is costly.
        let start = keys::audit(index);
        let end = keys::successor(&start);
        let mut buffers = self.state().buffers.iter();
        if let Some((_, Some(record))) = buffers.find_map(|it| it.first_in(&start[..]..&end[..])) {
            return Ok(Some(record));
        }

        let record = Records::real(self.state()).range(start, end);
        record.read_last(|_, value| value.to_vec())?.ok_or_else(|| missing(index)).map(Some)
    }
}

/// Returns one record of a checkpoint, without modifying `dir`.
pub(super) fn audit_record_in_checkpoint(
    dir: &Path,
    index: u64,
) -> Result<Option<Vec<u8>>, StorageError> {
    let db = super::scan::open_checkpoint(dir)?;
    db.get(keys::audit(index)).map_err(rocks("read the audit record"))
}

pub(super) fn audit_page(
    source: &impl ReadSource,
    from: u64,
) -> Result<Vec<Vec<u8>>, StorageError> {
    let mut cursor = Records::real(source).scan(keys::audit(from), Table::Audit.end());
    cursor.seek_to_first();
    let mut page = Vec::new();
    let mut bytes = 0;
    let mut indexes = from..;
    while bytes < limits::AUDIT_PAGE_BYTES
        && let Some((key, value)) = cursor.item()
        && let Some(index) = indexes.next()
    {
        if key != keys::audit(index) {
            return Err(missing(index));
        }
        bytes += value.len();
        page.push(value.to_vec());
        cursor.next();
    }
    cursor.status().map_err(rocks("read the audit record"))?;
    Ok(page)
}

/// Decodes the record at `cursor`, which must be that of `index`.
fn record_at(cursor: &Cursor<'_>, index: u64) -> Result<AuditRecord, StorageError> {
    cursor.status().map_err(rocks("read the audit record"))?;
    let found = cursor.item().filter(|(key, _)| *key == keys::audit(index));
    let (_, value) = found.ok_or_else(|| missing(index))?;
    decode_audit_record(value)
}

fn missing(index: u64) -> StorageError {
    corrupt("audit trail", format_args!("the record of log index {index} is missing"))
}
