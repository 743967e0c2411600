//! Migration that builds the secondary indexes from the records.
//!
//! Earlier releases do not maintain these indexes, so each flush writes a *marker*: the log index
//! up to which they are complete. After an upgrade, a rollback or a snapshot from an older node,
//! the marker may differ from the applied index. The indexes are then cleared and built again. An
//! interrupted build simply runs again.
//!
//! Release 0.2.0 has its own indexes and its own marker. The build removes both. After a rollback,
//! that release therefore builds its indexes again.
//!
//! Release 0.3.0 stores its marker under the same key, but without [`LAYOUT`] in the value, so
//! neither program trusts the other's marker. The key must be the same, because release 0.3.0
//! deletes it before clearing tables 12 and 1b. A marker under another key would survive if that
//! release were interrupted, and would declare half-built tables complete.
//!
//! Release 0.6.0 writes layout 1. It builds its own indexes after a rollback or from a newer node's
//! snapshot, and leaves alone the tables that it does not know. Those tables go stale, and the next
//! build replaces them.

use rocksdb::DB;

use super::accounts::plain;
use super::check::INDEXES;
use super::derive::{ACCOUNT_PARTS, Index, for_each_entry, for_each_row};
use super::groups::{self, GROUPED};
use crate::keys::{self, Table};
use crate::ledger::buffer::WriteBuffer;
use crate::ledger::flush::flush;
use crate::ledger::generation::Generation;
use crate::ledger::scan::all_drills;
use crate::ledger::source::{ReadSource, Records};
use crate::sort::{Insert, sorted};
use crate::{LedgerMeta, StorageError};

/// The indexes that only earlier releases have.
pub(super) const RETIRED: [Table; 5] = [
    Table::Accounts,
    Table::PlacedOrders,
    Table::IssuedOrders,
    Table::AccountStampings,
    Table::UnusedOrders,
];

/// The version of the indexes' stored form.
const LAYOUT: u8 = 3;

fn marker(applied_index: u64) -> [u8; 9] {
    let mut value = [LAYOUT; 9];
    value[..8].copy_from_slice(&applied_index.to_be_bytes());
    value
}

pub(in crate::ledger) fn mark_complete(buffer: &WriteBuffer, meta: &LedgerMeta) {
    if let Some(applied) = meta.applied {
        buffer.put(keys::INDEXED_THROUGH, &marker(applied.index));
    }
}

pub(super) fn is_complete(db: &DB, meta: &LedgerMeta) -> Result<bool, StorageError> {
    let Some(applied) = meta.applied else { return Ok(true) };
    let is_marker_current =
        db.find(keys::INDEXED_THROUGH, |stored| stored == marker(applied.index))? == Some(true);
    Ok(is_marker_current && db.find(keys::RELEASED_INDEXED_THROUGH, |_| ())?.is_none())
}

/// Builds the indexes if they are incomplete. A build blocks while it scans all records.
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
    crate::ledger::key_filter::discard_saved(generation)?;
    let mut writer = Writer::new(generation);
    // Delete the markers first, so that no release trusts half-built indexes after a crash.
    [keys::INDEXED_THROUGH, keys::RELEASED_INDEXED_THROUGH]
        .into_iter()
        .try_for_each(|key| writer.delete(key))?;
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
        is_wanted(Index::with_table(records.drill, table))
    };
    for records in &ledgers {
        let indexes = INDEXES.map(|(table, _)| table);
        let tables = indexes.into_iter().chain(ACCOUNT_PARTS).chain(RETIRED);
        for table in tables.filter(|table| has_wanted(records, *table)) {
            for_each_row(records, table, |key, _| {
                writer.delete(&keys::in_ledger(records.drill, key.to_vec()))
            })?;
        }
    }
    for records in &ledgers {
        write_entries(records, &is_wanted, &mut writer)?;
    }
    writer.flush()?;
    for records in &ledgers {
        for table in GROUPED.into_iter().filter(|table| has_wanted(records, *table)) {
            groups::form(records, table, &mut writer)?;
        }
    }
    writer.flush()
}

/// Writes one ledger's wanted entries. The entries of the index by account are sorted in temporary
/// files first.
fn write_entries(
    records: &Records<'_, DB>,
    is_wanted: &impl Fn(Index) -> bool,
    writer: &mut Writer<'_>,
) -> Result<(), StorageError> {
    let prefix_bytes = if records.drill.is_some() { keys::DRILL_PREFIX_BYTES } else { 0 };
    let fill = |insert: Insert<'_>| {
        for_each_entry(records, is_wanted, |key, value| {
            let index = Index::from_key(key);
            if !is_wanted(index) {
                Ok(())
            } else if index.tag == Table::AccountRows as u8 {
                insert(key[prefix_bytes..].to_vec(), value)
            } else {
                writer.put(key, value)
            }
        })
    };
    let entries = sorted(records.source.path(), fill, plain::Entry::decode);
    plain::form(entries, |key, value| writer.put(&keys::in_ledger(records.drill, key), value))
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
