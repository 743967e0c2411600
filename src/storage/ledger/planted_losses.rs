//! Planted bugs 2 and 3: data loss when a ledger is installed or opened.

use rocksdb::{DB, WriteBatch};
use stampede_base::planted::Bug;
use stampede_domain::{DrillId, Series};

use super::source::Records;
use super::{scan, view};
use crate::codec::encode_series;
use crate::files::rocks;
use crate::{StorageError, keys};

/// Planted bug 2: installing a snapshot resets the serial counters.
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

/// Planted bug 3: a restart deletes the payments.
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
