//! Planted bugs of the RocksDB ledger; see [`stampede_base::planted`].

use rocksdb::{DB, WriteBatch};
use stampede_base::planted::{Bug, RepeatBug};
use stampede_domain::{DocumentDigest, DrillId, OrderId, PaymentName, Refund, Series};

use super::source::{ReadSource, Records};
use super::write_behind::WriteBehind;
use super::{indexes, scan, view};
use crate::codec::encode_series;
use crate::files::rocks;
use crate::{LedgerMeta, StorageError, keys};

/// Bug 2: installing a snapshot resets the serial counters.
pub(super) fn on_install(db: &DB) -> Result<(), StorageError> {
    if !Bug::SnapshotOmitsSerialCounter.is_active() {
        return Ok(());
    }
    for drill in all_ledgers(db)? {
        for series in view::all_series(&Records { source: db, drill })? {
            let forgotten = Series { issued: 0, voided: 0, ..series };
            let key = keys::in_ledger(drill, keys::series(forgotten.code));
            db.put(key, encode_series(&forgotten)).map_err(rocks("write the ledger"))?;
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
        let [start, end] = [keys::Table::Payments.start(), keys::Table::Payments.end()]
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

/// Bug 18: a payment is forgotten once it is flushed.
pub(super) fn forgets_payment(records: &Records<'_, WriteBehind>, name: &PaymentName) -> bool {
    Bug::ForgetUncachedPayments.is_active() && is_flushed(records, keys::payment(name))
}

/// Bug 51: a stamping is forgotten once it is flushed.
pub(super) fn forgets_stamping(
    records: &Records<'_, WriteBehind>,
    order: OrderId,
    document: DocumentDigest,
) -> bool {
    RepeatBug::ForgetUncachedStampings.is_active()
        && is_flushed(records, keys::stamping(order, document))
}

/// Bug 52: a settled refund is forgotten once it is flushed.
pub(super) fn forgets_refund(records: &Records<'_, WriteBehind>, refund: &Refund) -> bool {
    RepeatBug::ForgetUncachedSettlements.is_active()
        && refund.settled.is_some()
        && is_flushed(records, keys::refund(&refund.payment))
}

/// Whether `key` is absent from the active write buffer.
fn is_flushed(records: &Records<'_, WriteBehind>, key: Vec<u8>) -> bool {
    records.source.buffers()[0].find(&keys::in_ledger(records.drill, key), |_| ()).is_none()
}
