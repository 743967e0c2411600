//! Migration that builds the secondary indexes from the records.
//!
//! Release 0.1.0 ignores these indexes and does not maintain them. So each flush records the log
//! index up to which they are complete. If that is not the applied index, after an upgrade, a
//! rollback or a snapshot from such a node, they are built again. That release removes no record,
//! so the build overwrites every stale entry, and an interrupted build can simply run again.

use super::issued::Entry;
use super::{add_order, add_payment, add_stamping, stamping_without_order};
use crate::domain::{DrillId, Order, Place};
use crate::storage::codec::{decode_order, decode_payment, decode_stamping};
use crate::storage::files::rocks;
use crate::storage::keys::{self, Table};
use crate::storage::ledger::buffer::WriteBuffer;
use crate::storage::ledger::flush::flush;
use crate::storage::ledger::generation::Generation;
use crate::storage::ledger::scan::all_drills;
use crate::storage::ledger::source::{ReadSource, Records};
use crate::storage::ledger::view;
use crate::storage::{LedgerMeta, StorageError};

pub(in crate::storage::ledger) fn mark_complete(buffer: &WriteBuffer, meta: &LedgerMeta) {
    if let Some(applied) = meta.applied {
        buffer.put(keys::INDEXED_THROUGH, &applied.index.to_be_bytes());
    }
}

/// Blocks for a scan of all orders, payments and stampings if the indexes are incomplete.
pub(in crate::storage::ledger) fn complete(generation: &Generation, meta: &LedgerMeta) -> Result<(), StorageError> {
    let (source, Some(applied)) = (&**generation, meta.applied) else { return Ok(()) };
    if source.find(keys::INDEXED_THROUGH, |marked| marked == applied.index.to_be_bytes())? == Some(true) {
        return Ok(());
    }
    tracing::info!(event = "indexes_building", applied = applied.index, "indexing the ledger by account and by order");
    for drill in all_drills(source)?.into_iter().map(Some).chain([None]) {
        index_orders(generation, drill)?;
        link_runs(generation, drill)?;
        index_stampings(generation, drill)?;
        scan(generation, drill, Table::Payments, |buffer, _, value| {
            add_payment(buffer, drill, &decode_payment(value)?);
            Ok(())
        })?;
    }
    let buffer = WriteBuffer::default();
    mark_complete(&buffer, meta);
    flush(generation, &buffer)
}

/// Visits a table in key order, and flushes what `visit` writes.
fn scan(
    generation: &Generation,
    drill: Option<DrillId>,
    table: Table,
    mut visit: impl FnMut(&WriteBuffer, &[u8], &[u8]) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    let (mut buffer, mut cursor) =
        (WriteBuffer::default(), Records { source: &**generation, drill }.scan(table.start(), table.end()));
    cursor.seek_to_first();
    while let Some((key, value)) = cursor.item() {
        visit(&buffer, key, value)?;
        if buffer.size_bytes() >= generation.memory.ledger_buffer_bytes() {
            flush(generation, &std::mem::take(&mut buffer))?;
        }
        cursor.next();
    }
    cursor.status().map_err(rocks("scan the ledger"))?;
    flush(generation, &buffer)
}

/// Leaves each spent order as a run of its own.
fn index_orders(generation: &Generation, drill: Option<DrillId>) -> Result<(), StorageError> {
    scan(generation, drill, Table::Orders, |buffer, _, value| {
        let order = decode_order(value)?;
        add_order(buffer, drill, &order);
        if let Some(issue) = order.issue() {
            let entry = if order.unused_stamps() > 0 { Entry::of(&order) } else { Entry::Spent { other_end: issue.place } };
            entry.put(buffer, drill, &order.account, issue.place);
        }
        Ok(())
    })
}

/// Extends a run by each spent order that follows it.
fn link_runs(generation: &Generation, drill: Option<DrillId>) -> Result<(), StorageError> {
    // The key and the place of the run's first order.
    let mut run: Option<(Vec<u8>, Place)> = None;
    scan(generation, drill, Table::IssuedOrders, |buffer, key, value| {
        let issued = keys::decode_place(key)?;
        let account_bytes = |key: &[u8]| key.len() - keys::PLACE_BYTES;
        match (Entry::decode(value)?, &run) {
            (Entry::Unused(_), _) => run = None,
            (Entry::Spent { .. }, Some((start, first))) if start[..account_bytes(start)] == key[..account_bytes(key)] => {
                buffer.put(&keys::in_ledger(drill, start.clone()), &keys::place(issued));
                buffer.put(&keys::in_ledger(drill, key.to_vec()), &keys::place(*first));
            }
            (Entry::Spent { .. }, _) => run = Some((key.to_vec(), issued)),
        }
        Ok(())
    })
}

fn index_stampings(generation: &Generation, drill: Option<DrillId>) -> Result<(), StorageError> {
    let (records, mut order) = (Records { source: &**generation, drill }, None::<Order>);
    scan(generation, drill, Table::Stampings, |buffer, _, value| {
        let stamping = decode_stamping(value)?;
        // The stampings of one order are adjacent.
        if order.as_ref().is_none_or(|order| order.id != stamping.order) {
            order = view::order(&records, stamping.order)?;
        }
        add_stamping(buffer, drill, &order.as_ref().ok_or_else(stamping_without_order)?.account, &stamping);
        Ok(())
    })
}
