//! Full scans of one ledger state, for operators and for verifying snapshots. A scan blocks for a
//! time proportional to the ledger's size, so run it on a blocking thread.

use std::ops::ControlFlow;
use std::path::Path;

use rocksdb::DB;
use stampede_domain::{Change, DrillId, LedgerView, Totals};

use super::RocksView;
use super::source::{ReadSource, Records};
use crate::audit::{AuditHash, Chain};
use crate::codec::corrupt;
use crate::files::rocks;
use crate::keys::{self, RECORD_TABLES, Table};
use crate::{LedgerMeta, LogPosition, StateDigest, StorageError};

/// A scan of one state. All its passes see the same records.
pub struct LedgerScan {
    view: RocksView,
}

impl LedgerScan {
    pub(super) fn new(view: RocksView) -> Self {
        Self { view }
    }

    /// Returns a scan of the same state that covers the ledger of `drill`, or the real ledger for
    /// `None`.
    #[must_use]
    pub fn of_ledger(&self, drill: Option<DrillId>) -> Self {
        Self::new(self.view.of_ledger(drill))
    }

    /// Returns the scanned state, for look-ups of single records.
    pub const fn view(&self) -> &RocksView {
        &self.view
    }

    /// The stored metadata, including the stored digest.
    #[must_use]
    pub fn meta(&self) -> &LedgerMeta {
        self.view.meta()
    }

    /// # Errors
    /// The totals could not be read.
    pub fn totals(&self) -> Result<Totals, StorageError> {
        self.view.totals()
    }

    /// Recomputes the state digest from the stored bytes. For a drill, returns the sum of the
    /// hashes of that drill's records only.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn digest(&self) -> Result<StateDigest, StorageError> {
        let records = self.view.records();
        if records.drill.is_none() {
            return digest_of(records.source);
        }
        let mut digest = StateDigest::default();
        add_ledger(&mut digest, &records)?;
        Ok(digest)
    }

    /// Returns the drills that have a ledger.
    pub(crate) fn drills(&self) -> Result<Vec<DrillId>, StorageError> {
        all_drills(self.view.records().source)
    }

    /// Yields the result of `read` for each key and value of a table, in key order.
    pub(crate) fn rows<T>(
        &self,
        table: Table,
        mut read: impl FnMut(&[u8], &[u8]) -> Result<T, StorageError>,
    ) -> impl Iterator<Item = Result<T, StorageError>> {
        let mut cursor = self.view.records().scan(table.start(), table.end());
        cursor.seek_to_first();
        std::iter::from_fn(move || {
            let Some((key, value)) = cursor.item() else {
                return cursor.status().map_err(rocks("scan the ledger")).err().map(Err);
            };
            let row = read(key, value);
            cursor.next();
            Some(row)
        })
    }

    /// Returns a function that finds the value at a key of `table`. The keys lack the table's tag,
    /// and must come in ascending order. One pass over the table answers them all, whereas each
    /// look-up would probe every file of the table.
    pub(crate) fn ascending_finder(
        &self,
        table: Table,
    ) -> impl FnMut(&[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let mut cursor = self.view.records().scan(table.start(), table.end());
        cursor.seek_to_first();
        move |wanted: &[u8]| {
            while cursor.key().is_some_and(|key| key[1..] < *wanted) {
                cursor.next();
            }
            let Some((key, value)) = cursor.item() else {
                return cursor.status().map(|()| None).map_err(rocks("scan the ledger"));
            };
            Ok((key[1..] == *wanted).then(|| value.to_vec()))
        }
    }

    /// Calls `visit` on every record except the totals, in key order, until it returns `Break`.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn visit(
        &self,
        mut visit: impl FnMut(Change) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        let records = self.view.records();
        for (table, decode) in RECORD_TABLES.iter().filter(|(table, _)| *table != Table::Totals) {
            if for_each_record(&records, *table, |_, value| Ok(visit(decode(value)?)))?.is_break() {
                break;
            }
        }
        Ok(())
    }
}

/// Computes the digest of a checkpoint without modifying `dir`.
pub(crate) fn digest_of_checkpoint(dir: &Path) -> Result<StateDigest, StorageError> {
    digest_of(&open_checkpoint(dir)?)
}

/// Opens a closed database for reading, without modifying `dir`.
pub(super) fn open_checkpoint(dir: &Path) -> Result<DB, StorageError> {
    let mut options = super::generation::options();
    options.set_max_open_files(crate::limits::SNAPSHOT_OPEN_FILES_MAX);
    DB::open_for_read_only(&options, dir, false).map_err(rocks("open a ledger for reading"))
}

pub(super) fn digest_of(source: &impl ReadSource) -> Result<StateDigest, StorageError> {
    let mut digest = StateDigest::default();
    for drill in all_drills(source)?.into_iter().map(Some).chain([None]) {
        add_ledger(&mut digest, &Records { source, drill })?;
    }
    digest.replace_audit_head(AuditHash::GENESIS, audit_head_of(&Records::real(source))?);
    Ok(digest)
}

fn add_ledger(
    digest: &mut StateDigest,
    records: &Records<'_, impl ReadSource>,
) -> Result<(), StorageError> {
    for (table, _) in RECORD_TABLES {
        let _ended = for_each_record(records, *table, |key, value| {
            digest.add(&keys::in_ledger(records.drill, key.to_vec()), value);
            Ok(ControlFlow::Continue(()))
        })?;
    }
    Ok(())
}

/// Returns the drills that have a ledger, with one seek for each.
pub(super) fn all_drills(source: &impl ReadSource) -> Result<Vec<DrillId>, StorageError> {
    let mut drills = Vec::new();
    let mut from = Table::Drills.start().to_vec();
    loop {
        let mut cursor = Records::real(source).scan(from, Table::Drills.end());
        cursor.seek_to_first();
        cursor.status().map_err(rocks("scan the ledger"))?;
        let Some(drill) = cursor.key().map(keys::decode_drill).transpose()? else {
            return Ok(drills);
        };
        drills.push(drill);
        from = keys::in_ledger(Some(drill), vec![u8::MAX]);
    }
}

/// Verifies the whole audit chain and returns its head.
fn audit_head_of(source: &Records<'_, impl ReadSource>) -> Result<AuditHash, StorageError> {
    let mut chain = Chain::from_genesis();
    let _ended = for_each_record(source, Table::Audit, |key, value| {
        let LogPosition { index, .. } = chain.follow_unread(value)?;
        if key != keys::audit(index) {
            return Err(corrupt(
                "audit record",
                format_args!("record {index} is stored under another index"),
            ));
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(chain.head())
}

fn for_each_record(
    source: &Records<'_, impl ReadSource>,
    table: Table,
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, StorageError>,
) -> Result<ControlFlow<()>, StorageError> {
    let mut cursor = source.scan(table.start(), table.end());
    cursor.seek_to_first();
    while let Some((key, value)) = cursor.item() {
        if visit(key, value)?.is_break() {
            return Ok(ControlFlow::Break(()));
        }
        cursor.next();
    }
    cursor.status().map_err(rocks("scan the ledger"))?;
    Ok(ControlFlow::Continue(()))
}
