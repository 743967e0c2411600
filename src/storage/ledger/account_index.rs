//! Migration that builds the index of orders by account.
//!
//! Release 0.1.0 ignores this index and does not maintain it. So each flush records the log index
//! up to which it is complete. If that is not the applied index, after an upgrade, a rollback or a
//! snapshot from such a node, the index is built from the orders. Its entries never change, so an
//! interrupted build can simply run again.

use super::buffer::WriteBuffer;
use super::flush::flush;
use super::generation::Generation;
use super::scan::all_drills;
use super::source::{ReadSource, Records};
use crate::storage::codec::decode_order;
use crate::storage::files::rocks;
use crate::storage::keys::{self, Table};
use crate::storage::{LedgerMeta, StorageError};

pub(super) fn mark_complete(buffer: &WriteBuffer, meta: &LedgerMeta) {
    if let Some(applied) = meta.applied {
        buffer.put(keys::ACCOUNTS_INDEXED_THROUGH, &applied.index.to_be_bytes());
    }
}

/// Blocks for a scan of all orders if the index is incomplete.
pub(super) fn complete(generation: &Generation, meta: &LedgerMeta) -> Result<(), StorageError> {
    let (source, Some(applied)) = (&**generation, meta.applied) else { return Ok(()) };
    if source.find(keys::ACCOUNTS_INDEXED_THROUGH, |marked| marked == applied.index.to_be_bytes())? == Some(true) {
        return Ok(());
    }
    tracing::info!(event = "account_index_building", applied = applied.index, "indexing the orders by account");
    let mut buffer = WriteBuffer::default();
    for drill in all_drills(source)?.into_iter().map(Some).chain([None]) {
        let mut cursor = Records { source, drill }.scan(Table::Orders.start(), Table::Orders.end());
        cursor.seek_to_first();
        while let Some(value) = cursor.value() {
            let order = decode_order(value)?;
            buffer.put(&keys::in_ledger(drill, keys::account_order(&order.account, order.id)), &[]);
            if buffer.size_bytes() >= generation.memory.ledger_buffer_bytes() {
                flush(generation, &std::mem::take(&mut buffer))?;
            }
            cursor.next();
        }
        cursor.status().map_err(rocks("scan the ledger"))?;
    }
    mark_complete(&buffer, meta);
    flush(generation, &buffer)
}
