//! Planted bugs 2 and 3: data loss when a ledger is installed or opened.

use rocksdb::{DB, WriteBatch};

use super::view;
use crate::domain::Series;
use crate::planted::Bug;
use crate::storage::codec::encode_series;
use crate::storage::files::rocks;
use crate::storage::{StorageError, keys};

/// Planted bug 2: installing a snapshot resets the serial counters.
pub(super) fn on_install(db: &DB) -> Result<(), StorageError> {
    if !Bug::SnapshotOmitsSerialCounter.is_active() {
        return Ok(());
    }
    for series in view::all_series(db)? {
        let forgotten = Series { issued: 0, voided: 0, ..series };
        db.put(keys::series(forgotten.code), encode_series(&forgotten)).map_err(rocks("write the ledger"))?;
    }
    Ok(())
}

/// Planted bug 3: a restart deletes the payments.
pub(super) fn on_restart(db: &DB) -> Result<(), StorageError> {
    if !Bug::ForgetPaymentsOnRestart.is_active() {
        return Ok(());
    }
    let mut batch = WriteBatch::default();
    batch.delete_range(keys::Table::Payments.start(), keys::Table::Payments.end());
    db.write(batch).map_err(rocks("write the ledger"))
}
