//! Migration that builds the books from the audit trail.
//!
//! Earlier releases do not keep the books, so each flush records the log index up to which the
//! books are complete. After an upgrade, a rollback or a snapshot from an older node, that index
//! may differ from the applied index. The books are then built again. The history only grows, so
//! the build overwrites every existing row, and an interrupted build can simply run again.

use std::sync::Arc;

use stampede_domain::books::Backfill;

use super::BookKeeper;
use crate::codec::decode_audit_record;
use crate::ledger::buffer::{BufferView, WriteBuffer};
use crate::ledger::flush::flush;
use crate::ledger::generation::Generation;
use crate::ledger::refunds_due::RefundsDue;
use crate::ledger::source::{Layers, ReadSource as _};
use crate::ledger::view::{PublishedState, RocksView, Watermarks};
use crate::{LedgerMeta, StorageError, keys};

/// Builds the books if they are incomplete. A build blocks while it scans the whole audit trail.
pub(in crate::ledger) fn complete(
    generation: &Arc<Generation>,
    meta: &LedgerMeta,
) -> Result<(), StorageError> {
    let Some(applied) = meta.applied.map(|position| position.index) else { return Ok(()) };
    let view = flushed_view(generation, meta)?;
    if is_complete(&view)? {
        return Ok(());
    }
    tracing::info!(event = "indexes_building", applied, "building the books from the audit trail");
    let mut backfill = Backfill::new(&view);
    let mut keeper = BookKeeper::default();
    let mut buffer = WriteBuffer::default();
    let mut index = 0;
    while index <= applied {
        for bytes in view.audit_page(index)? {
            let record = decode_audit_record(&bytes)?;
            let mut movements = Vec::new();
            for command in record.executed() {
                movements.extend(command.routine_movement());
                movements.extend(backfill.follow(&command)?);
            }
            keeper.write(&buffer, &movements);
            index += 1;
        }
        if buffer.size_bytes() >= generation.memory.ledger_buffer_bytes() {
            flush(generation, &std::mem::take(&mut buffer))?;
        }
    }
    buffer.put(keys::BOOKED_THROUGH, &applied.to_be_bytes());
    flush(generation, &buffer)
}

/// Returns a view of what is on disk, whose metadata is `meta`.
pub(in crate::ledger) fn flushed_view(
    generation: &Arc<Generation>,
    meta: &LedgerMeta,
) -> Result<RocksView, StorageError> {
    let layers = Layers::new(BufferView::live(WriteBuffer::default()), generation);
    let state =
        PublishedState::new(layers, meta.clone(), RefundsDue::default(), Watermarks::default())?;
    Ok(RocksView::new(Arc::new(state)))
}

pub(super) fn is_complete(flushed: &RocksView) -> Result<bool, StorageError> {
    let Some(applied) = flushed.index() else { return Ok(true) };
    let marker = applied.to_be_bytes();
    Ok(flushed.state().find(keys::BOOKED_THROUGH, |stored| stored == marker)? == Some(true))
}
