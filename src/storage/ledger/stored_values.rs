//! The stored bytes of records that the writer has read, kept so that the state digest can subtract
//! them when a record changes.

use std::cell::RefCell;
use std::collections::BTreeMap;

use rocksdb::DB;

use super::source::{ReadSource, Records};
use crate::storage::StorageError;
use crate::storage::files::rocks;
use crate::storage::keys::{self, Table};

/// Stored values by key.
#[derive(Default)]
pub(super) struct StoredValues(RefCell<BTreeMap<Vec<u8>, Vec<u8>>>);

impl StoredValues {
    /// Reads the totals and all series, which the writer loads once and then keeps in memory.
    pub(super) fn of_resident_records(db: &Records<'_, DB>) -> Result<Self, StorageError> {
        let mut values = BTreeMap::new();
        let mut cursor = db.range(Table::Totals.start(), Table::Series.end());
        cursor.seek_to_first();
        while let Some((key, value)) = cursor.item() {
            values.insert(keys::in_ledger(db.drill, key.to_vec()), value.to_vec());
            cursor.next();
        }
        cursor.status().map_err(rocks("read the ledger"))?;
        Ok(Self(RefCell::new(values)))
    }

    /// Reads and decodes the record at `key`, and keeps its bytes.
    pub(super) fn read<R>(
        &self,
        db: &Records<'_, DB>,
        key: Vec<u8>,
        decode: impl FnOnce(&[u8]) -> Result<R, StorageError>,
    ) -> Result<Option<R>, StorageError> {
        let key = keys::in_ledger(db.drill, key);
        let Some(value) = db.source.find(&key)? else { return Ok(None) };
        let record = decode(&value)?;
        self.0.borrow_mut().insert(key, value.to_vec());
        Ok(Some(record))
    }

    /// Removes the bytes of a record that is being replaced.
    pub(super) fn take(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.0.borrow_mut().remove(key)
    }
}
