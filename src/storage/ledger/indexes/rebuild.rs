//! Migration that builds the secondary indexes from the records.
//!
//! Earlier releases do not maintain these indexes. So each flush records the log index up to which
//! they are complete. If that is not the applied index, after an upgrade, a rollback or a snapshot
//! from such a node, they are cleared and built again. An interrupted build simply runs again.
//!
//! Release 0.2.0 does the same with indexes and a marker of its own. The build removes both, so
//! that release can still open the ledger.

use rocksdb::DB;

use super::check::INDEXES;
use super::derive::{Index, for_each_entry, for_each_row};
use super::groups::{self, GROUPED};
use crate::keys::{self, Table};
use crate::ledger::buffer::WriteBuffer;
use crate::ledger::flush::flush;
use crate::ledger::generation::Generation;
use crate::ledger::scan::all_drills;
use crate::ledger::source::{ReadSource, Records};
use crate::{LedgerMeta, StorageError};

/// The indexes that only release 0.2.0 has.
pub(super) const RETIRED: [Table; 3] =
    [Table::Accounts, Table::IssuedOrders, Table::AccountStampings];

pub(in crate::ledger) fn mark_complete(buffer: &WriteBuffer, meta: &LedgerMeta) {
    if let Some(applied) = meta.applied {
        buffer.put(keys::INDEXED_THROUGH, &applied.index.to_be_bytes());
    }
}

pub(super) fn is_complete(db: &DB, meta: &LedgerMeta) -> Result<bool, StorageError> {
    let Some(applied) = meta.applied else { return Ok(true) };
    let is_marked = db
        .find(keys::INDEXED_THROUGH, |marked| marked == applied.index.to_be_bytes())?
        == Some(true);
    Ok(is_marked && db.find(keys::RELEASED_INDEXED_THROUGH, |_| ())?.is_none())
}

/// Blocks for a scan of the records if the indexes are incomplete.
pub(in crate::ledger) fn complete(
    generation: &Generation,
    meta: &LedgerMeta,
) -> Result<(), StorageError> {
    if is_complete(generation, meta)? {
        return Ok(());
    }
    let applied = meta.applied.unwrap_or_default().index;
    tracing::info!(
        event = "indexes_building",
        applied,
        "indexing the ledger by account and by order"
    );
    let mut writer = Writer::new(generation);
    // The markers go first, so that no release trusts what a crash leaves.
    [keys::INDEXED_THROUGH, keys::RELEASED_INDEXED_THROUGH]
        .into_iter()
        .try_for_each(|marker| writer.delete(marker))?;
    writer.flush()?;
    rebuild(generation, Index::is_built_at_start)?;
    mark_complete(&writer.buffer, meta);
    writer.flush()
}

/// Replaces every entry of the wanted indexes.
pub(super) fn rebuild(
    generation: &Generation,
    is_wanted: impl Fn(Index) -> bool,
) -> Result<(), StorageError> {
    let source = &**generation;
    let mut writer = Writer::new(generation);
    let ledgers: Vec<_> = all_drills(source)?
        .into_iter()
        .map(Some)
        .chain([None])
        .map(|drill| Records { source, drill })
        .collect();
    let has_wanted = |records: &Records<'_, DB>, table: Table| {
        is_wanted(Index { is_of_drills: records.drill.is_some(), tag: table as u8 })
    };
    for records in &ledgers {
        for table in INDEXES
            .map(|(table, _)| table)
            .into_iter()
            .chain(RETIRED)
            .filter(|table| has_wanted(records, *table))
        {
            for_each_row(records, table, |key, _| {
                writer.delete(&keys::in_ledger(records.drill, key.to_vec()))
            })?;
        }
    }
    for records in &ledgers {
        for_each_entry(records, |key, value| {
            if is_wanted(Index::of(key)) { writer.put(key, value) } else { Ok(()) }
        })?;
    }
    writer.flush()?;
    for records in &ledgers {
        for table in GROUPED.into_iter().filter(|table| has_wanted(records, *table)) {
            groups::form(records, table, &mut writer)?;
        }
    }
    writer.flush()
}

/// A write buffer that flushes itself when it is full.
pub(in crate::ledger) struct Writer<'a> {
    generation: &'a Generation,
    buffer: WriteBuffer,
}

impl<'a> Writer<'a> {
    pub(in crate::ledger) fn new(generation: &'a Generation) -> Self {
        Self { generation, buffer: WriteBuffer::default() }
    }

    pub(super) fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StorageError> {
        self.buffer.put(key, value);
        self.flush_if_full()
    }

    pub(in crate::ledger) fn delete(&mut self, key: &[u8]) -> Result<(), StorageError> {
        self.buffer.delete(key);
        self.flush_if_full()
    }

    fn flush_if_full(&mut self) -> Result<(), StorageError> {
        if self.buffer.size_bytes() >= self.generation.memory.ledger_buffer_bytes() {
            self.flush()
        } else {
            Ok(())
        }
    }

    pub(in crate::ledger) fn flush(&mut self) -> Result<(), StorageError> {
        flush(self.generation, &std::mem::take(&mut self.buffer))
    }
}
