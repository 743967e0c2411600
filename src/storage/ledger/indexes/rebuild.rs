//! Migration that builds the secondary indexes from the records.
//!
//! Release 0.1.0 ignores these indexes and does not maintain them. So each flush records the log
//! index up to which they are complete. If that is not the applied index, after an upgrade, a
//! rollback or a snapshot from such a node, they are built again. That release removes no record,
//! so the build overwrites every stale entry, and an interrupted build can simply run again.

use rocksdb::DB;

use super::derive::{Index, for_each_entry, for_each_row};
use super::issued::Entry;
use crate::domain::{DrillId, Place};
use crate::storage::keys::{self, Table};
use crate::storage::ledger::buffer::WriteBuffer;
use crate::storage::ledger::flush::flush;
use crate::storage::ledger::generation::Generation;
use crate::storage::ledger::scan::all_drills;
use crate::storage::ledger::source::{ReadSource, Records};
use crate::storage::{LedgerMeta, StorageError};

pub(in crate::storage::ledger) fn mark_complete(buffer: &WriteBuffer, meta: &LedgerMeta) {
    if let Some(applied) = meta.applied {
        buffer.put(keys::INDEXED_THROUGH, &applied.index.to_be_bytes());
    }
}

pub(super) fn is_complete(db: &DB, meta: &LedgerMeta) -> Result<bool, StorageError> {
    let Some(applied) = meta.applied else { return Ok(true) };
    Ok(db.find(keys::INDEXED_THROUGH, |marked| marked == applied.index.to_be_bytes())? == Some(true))
}

/// Blocks for a scan of the records if the indexes are incomplete.
pub(in crate::storage::ledger) fn complete(generation: &Generation, meta: &LedgerMeta) -> Result<(), StorageError> {
    if is_complete(generation, meta)? {
        return Ok(());
    }
    let applied = meta.applied.unwrap_or_default().index;
    tracing::info!(event = "indexes_building", applied, "indexing the ledger by account and by order");
    write_indexes(generation, Index::is_built_at_start)?;
    let buffer = WriteBuffer::default();
    mark_complete(&buffer, meta);
    flush(generation, &buffer)
}

/// Writes every entry of the wanted indexes, and deletes none.
pub(super) fn write_indexes(generation: &Generation, is_wanted: impl Fn(Index) -> bool) -> Result<(), StorageError> {
    let (source, mut writer) = (&**generation, Writer::new(generation));
    for drill in all_drills(source)?.into_iter().map(Some).chain([None]) {
        let put = |key: &[u8], value: &[u8]| if is_wanted(Index::of(key)) { writer.put(key, value) } else { Ok(()) };
        for_each_entry(&Records { source, drill }, put)?;
        writer.flush()?;
        if is_wanted(Index { is_of_drills: drill.is_some(), tag: Table::IssuedOrders as u8 }) {
            link_runs(generation, drill)?;
        }
    }
    Ok(())
}

/// Extends a run by each spent order that follows it.
fn link_runs(generation: &Generation, drill: Option<DrillId>) -> Result<(), StorageError> {
    let mut writer = Writer::new(generation);
    // The key and the place of the run's first order.
    let mut run: Option<(Vec<u8>, Place)> = None;
    for_each_row(&Records { source: &**generation, drill }, Table::IssuedOrders, |key, value| {
        let issued = keys::decode_place(key)?;
        let account_bytes = |key: &[u8]| key.len() - keys::PLACE_BYTES;
        match (Entry::decode(value)?, &run) {
            (Entry::Unused(_), _) => run = None,
            (Entry::Spent { .. }, Some((start, first))) if start[..account_bytes(start)] == key[..account_bytes(key)] => {
                writer.put(&keys::in_ledger(drill, start.clone()), &keys::place(issued))?;
                writer.put(&keys::in_ledger(drill, key.to_vec()), &keys::place(*first))?;
            }
            (Entry::Spent { .. }, _) => run = Some((key.to_vec(), issued)),
        }
        Ok(())
    })?;
    writer.flush()
}

/// A write buffer that flushes itself when it is full.
pub(super) struct Writer<'a> {
    generation: &'a Generation,
    buffer: WriteBuffer,
}

impl<'a> Writer<'a> {
    pub(super) fn new(generation: &'a Generation) -> Self {
        Self { generation, buffer: WriteBuffer::default() }
    }

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StorageError> {
        self.buffer.put(key, value);
        self.flush_if_full()
    }

    pub(super) fn delete(&mut self, key: &[u8]) -> Result<(), StorageError> {
        self.buffer.delete(key);
        self.flush_if_full()
    }

    fn flush_if_full(&mut self) -> Result<(), StorageError> {
        if self.buffer.size_bytes() >= self.generation.memory.ledger_buffer_bytes() { self.flush() } else { Ok(()) }
    }

    pub(super) fn flush(&mut self) -> Result<(), StorageError> {
        flush(self.generation, &std::mem::take(&mut self.buffer))
    }
}
