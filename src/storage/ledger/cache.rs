//! Cache of the newest orders and payment ids. It serves the ledger thread's two common look-ups
//! without a read: whether an id is new, and the state of an order that was just placed.
//!
//! Ids that start with a timestamp (UUIDv7, and the ids of most gateways) arrive almost sorted. The
//! cache holds every record above a floor key, so an id above the floor that is not cached does not
//! exist. Random ids soon fall below the floor and are read from the database. In
//! `benches/apply.rs` the cache raises throughput by a sixth for time-ordered ids, and lowers it by
//! a twentieth for random ids.
//!
//! The single writer thread updates the cache after each write. It is not part of the replicated
//! state.

use std::collections::BTreeMap;

use rocksdb::DB;

use super::source::Records;
use crate::domain::{Gateway, Order, OrderId, PaymentId, PaymentName};
use crate::limits;
use crate::storage::StorageError;
use crate::storage::files::rocks;
use crate::storage::keys::{self, Table};

/// The result of a cache look-up.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Lookup<'a, R> {
    Hit(&'a R),
    /// The record does not exist.
    Absent,
    /// The cache cannot say, so the caller must read the database.
    Miss,
}

/// The records with the highest keys in one table.
struct TailCache<K, R> {
    records: BTreeMap<K, R>,
    /// Every record above this key is in `records`. `None` means that the whole table is.
    floor: Option<K>,
    records_max: usize,
}

impl<K: Ord, R> TailCache<K, R> {
    /// Creates an empty cache for a table that has no record above `floor`.
    fn with_floor(floor: Option<K>, records_max: usize) -> Self {
        Self { records: BTreeMap::new(), floor, records_max }
    }

    fn is_covered(&self, key: &K) -> bool {
        // The floor itself is a record that is not cached.
        self.floor.as_ref().is_none_or(|floor| key > floor)
    }

    fn get(&self, key: &K) -> Lookup<'_, R> {
        match self.records.get(key) {
            Some(record) => Lookup::Hit(record),
            None if self.is_covered(key) => Lookup::Absent,
            None => Lookup::Miss,
        }
    }

    /// Caches a record that was just written.
    fn put(&mut self, key: K, record: R) {
        if !self.is_covered(&key) {
            return;
        }
        self.records.insert(key, record);
        if self.records.len() > self.records_max {
            self.floor = self.records.pop_first().map(|(lowest, _)| lowest);
        }
    }
}

pub(super) struct RecordCache {
    orders: TailCache<OrderId, Order>,
    /// One cache per gateway, because ids are ordered only within a gateway.
    payments: BTreeMap<Gateway, TailCache<PaymentId, ()>>,
}

impl RecordCache {
    /// Creates an empty cache whose floor is the highest key in `db`.
    pub(super) fn of(db: &Records<'_, DB>) -> Result<Self, StorageError> {
        let last = last_key(db, Table::Orders.start(), Table::Orders.end(), keys::decode_order)?;
        Ok(Self { orders: TailCache::with_floor(last, limits::RECENT_ORDERS_MAX), payments: BTreeMap::new() })
    }

    pub(super) fn order(&self, id: OrderId) -> Lookup<'_, Order> {
        self.orders.get(&id)
    }

    pub(super) fn payment(&self, name: &PaymentName) -> Lookup<'_, ()> {
        self.payments.get(&name.gateway).map_or(Lookup::Miss, |newest| newest.get(&name.payment_id))
    }

    /// Call after `order` is written to the database.
    pub(super) fn order_written(&mut self, order: Order) {
        self.orders.put(order.id, order);
    }

    /// Call after the payment is written to the database.
    pub(super) fn payment_written(&mut self, db: &Records<'_, DB>, name: PaymentName) -> Result<(), StorageError> {
        let PaymentName { gateway, payment_id } = name;
        if let Some(newest) = self.payments.get_mut(&gateway) {
            newest.put(payment_id, ());
        } else if self.payments.len() < limits::RECENT_GATEWAYS_MAX {
            let (start, end) = keys::payments_of(&gateway);
            let last = last_key(db, start, end, keys::decode_payment_id)?;
            self.payments.insert(gateway, TailCache::with_floor(last, limits::RECENT_PAYMENTS_MAX));
        }
        Ok(())
    }
}

fn last_key<K>(
    db: &Records<'_, DB>,
    start: impl Into<Vec<u8>>,
    end: impl Into<Vec<u8>>,
    decode: impl Fn(&[u8]) -> Result<K, StorageError>,
) -> Result<Option<K>, StorageError> {
    let mut cursor = db.range(start, end);
    cursor.seek_to_last();
    cursor.status().map_err(rocks("read the ledger"))?;
    cursor.key().map(decode).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn newest(floor: Option<u32>) -> TailCache<u32, &'static str> {
        TailCache::with_floor(floor, 2)
    }

    #[test]
    fn uncached_key_is_absent_above_floor_and_unknown_below() {
        let newest = newest(Some(10));
        assert_eq!(newest.get(&11), Lookup::Absent);
        assert_eq!(newest.get(&10), Lookup::Miss, "the floor is a record");
        assert_eq!(newest.get(&9), Lookup::Miss);
    }

    #[test]
    fn latest_write_wins() {
        let mut newest = newest(None);
        newest.put(5, "placed");
        newest.put(5, "issued");
        assert_eq!(newest.get(&5), Lookup::Hit(&"issued"));
        assert_eq!(newest.get(&4), Lookup::Absent, "a table that started empty is fully cached");
    }

    #[test]
    fn evicted_record_is_never_reported_absent() {
        let mut newest = newest(None);
        for key in [5, 7, 6, 3, 8] {
            newest.put(key, "written");
        }
        assert_eq!(newest.records.keys().copied().collect::<Vec<_>>(), [7, 8]);
        for gone in [3, 5, 6] {
            assert_eq!(newest.get(&gone), Lookup::Miss, "{gone} was written and evicted");
        }
        assert_eq!(newest.get(&9), Lookup::Absent);
    }

    #[test]
    fn write_below_floor_is_not_cached() {
        let mut newest = newest(Some(10));
        newest.put(4, "changed");
        assert_eq!(newest.get(&4), Lookup::Miss);
    }
}
