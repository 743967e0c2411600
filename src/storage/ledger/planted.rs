//! Planted bugs of the RocksDB ledger; see [`stampede_base::planted`].

use rocksdb::{DB, WriteBatch};
use stampede_base::planted::{Bug, RepeatBug};
use stampede_domain::{DrillId, Refund, Series};

use super::source::{ReadSource, Records};
use super::write_behind::WriteBehind;
use super::{indexes, scan, view};
use crate::codec::Encoding;
use crate::files::rocks;
use crate::keys::{Key, StoredRecord, Table};
use crate::{LedgerMeta, StorageError, keys};

/// Bug 2: installing a snapshot resets the serial counters.
pub(super) fn on_install(db: &DB) -> Result<(), StorageError> {
    if !Bug::SnapshotOmitsSerialCounter.is_active() {
        return Ok(());
    }
    for drill in all_ledgers(db)? {
        for series in view::all_series(&Records { source: db, drill })? {
            let forgotten = Series { issued: 0, voided: 0, ..series };
            let key = keys::in_ledger(drill, keys::of::<Series>(&forgotten.code));
            db.put(key, forgotten.encode()).map_err(rocks("write the ledger"))?;
        }
    }
    Ok(())
}

/// Bug 3: a restart deletes the payments.
pub(super) fn on_restart(db: &DB) -> Result<(), StorageError> {
    if !Bug::ForgetPaymentsOnRestart.is_active() {
        return Ok(());
    }
    let mut batch = WriteBatch::default();
    for drill in all_ledgers(db)? {
        let [start, end] = [Table::Payments.start(), Table::Payments.end()]
            .map(|key| keys::in_ledger(drill, key.to_vec()));
        batch.delete_range(start, end);
    }
    db.write(batch).map_err(rocks("write the ledger"))
}

fn all_ledgers(db: &DB) -> Result<Vec<Option<DrillId>>, StorageError> {
    Ok(scan::all_drills(db)?.into_iter().map(Some).chain([None]).collect())
}

/// Bug 10: records reach the disk with the applied position from `before` them.
pub(super) fn flush_early(
    store: &mut WriteBehind,
    before: &LedgerMeta,
) -> Result<(), StorageError> {
    if Bug::AppliedIndexWrittenSeparately.is_active() && !store.is_flushing() {
        store.start_flush(before, |_, flushed| flushed)?;
    }
    Ok(())
}

/// Bug 10 can leave an empty buffer and an outdated position on disk. This write makes the next
/// flush store the position, which a checkpoint needs.
pub(super) fn on_checkpoint(store: &WriteBehind, meta: &LedgerMeta) {
    if cfg!(feature = "planted-bugs") {
        indexes::rebuild::mark_complete(store.buffer(), meta);
    }
}

/// Whether the writer overlooks a record, because it is no longer in the active write buffer.
pub(super) fn forgets<R: StoredRecord>(records: &Records<'_, WriteBehind>, key: &R::Key) -> bool {
    let is_flushed = || {
        let key = Key::of::<R>(key).in_ledger(records.drill);
        records.source.buffers()[0].find(&key, |_| ()).is_none()
    };
    let is_settled = || {
        let refund = records.read(Key::of::<R>(key), Refund::decode);
        matches!(refund, Ok(Some(Refund { settled: Some(_), .. })))
    };

    match R::TABLE {
        // Bug 18.
        Table::Payments => Bug::ForgetUncachedPayments.is_active() && is_flushed(),
        // Bug 51.
        Table::Stampings => RepeatBug::ForgetUncachedStampings.is_active() && is_flushed(),
        // Bug 52.
        Table::Refunds => {
            RepeatBug::ForgetUncachedSettlements.is_active() && is_flushed() && is_settled()
        }
        _ => false,
    }
}
