//! The writer thread's view of a ledger: the database, and what it keeps of it in memory.

use std::collections::BTreeMap;

use rocksdb::DB;

use super::cache::{Lookup, RecordCache};
use super::source::Records;
use super::stored_values::StoredValues;
use super::view::{self, Watermarks};
use crate::domain::ledger::DrillView;
use crate::domain::{
    Change, Correction, DocumentDigest, DrillId, LedgerTime, LedgerView, Order, OrderId, Payment, PaymentId, PaymentName,
    Place, Policy, Refund, Series, SeriesCode, StampNumber, Stamping, Totals,
};
use crate::planted::Bug;
use crate::storage::codec::{decode_order, decode_payment, decode_policy, decode_refund, decode_stamping};
use crate::storage::{StorageError, keys};

/// The in-memory state of the real ledger or a drill's.
pub(super) struct WriterState {
    pub(super) totals: Totals,
    /// Every series. A code has three characters, so there are at most 32,768.
    series: BTreeMap<SeriesCode, Series>,
    /// The stored bytes of the totals and series that this process has not rewritten yet.
    pub(super) resident: StoredValues,
    recent: RecordCache,
    pub(super) passed: Watermarks,
}

impl WriterState {
    pub(super) fn load(records: &Records<'_, DB>) -> Result<Self, StorageError> {
        Ok(Self {
            totals: view::totals(records)?,
            series: view::all_series(records)?.into_iter().map(|series| (series.code, series)).collect(),
            resident: StoredValues::of_resident_records(records)?,
            recent: RecordCache::of(records)?,
            passed: Watermarks::default(),
        })
    }

    /// Call after the change is written to the database.
    pub(super) fn written(&mut self, records: &Records<'_, DB>, change: Change) -> Result<(), StorageError> {
        match change {
            Change::Series(series) => drop(self.series.insert(series.code, series)),
            Change::Totals(totals) => self.totals = totals,
            Change::Order(order) => self.recent.order_written(order),
            Change::Payment(payment) => self.recent.payment_written(records, payment.name)?,
            // The cache only knows which payments cannot exist, so a removal leaves it valid.
            Change::PaymentRemoved(_) | Change::RefundRemoved(_) => {}
            Change::Refund(_) | Change::Stamping(_) | Change::Policy(_) | Change::Correction(_) | Change::Drill(_) => {}
        }
        Ok(())
    }
}

/// A ledger before an apply.
pub(super) struct WriterView<'a> {
    pub(super) records: Records<'a, DB>,
    pub(super) state: &'a WriterState,
    pub(super) drills: &'a BTreeMap<DrillId, WriterState>,
    /// The records read from the database during this apply.
    pub(super) read: &'a StoredValues,
}

impl LedgerView for WriterView<'_> {
    type Error = StorageError;

    fn series(&self, code: SeriesCode) -> Result<Option<Series>, StorageError> {
        Ok(self.state.series.get(&code).cloned())
    }

    fn first_series(&self) -> Result<Option<Series>, StorageError> {
        Ok(self.state.series.values().next().cloned())
    }

    fn order(&self, id: OrderId) -> Result<Option<Order>, StorageError> {
        match self.state.recent.order(id) {
            Lookup::Hit(order) => Ok(Some(order.clone())),
            Lookup::Absent => Ok(None),
            Lookup::Miss => self.read.read(&self.records, keys::order(id), decode_order),
        }
    }

    fn payment(&self, name: &PaymentName) -> Result<Option<Payment>, StorageError> {
        match self.state.recent.payment(name) {
            Lookup::Absent => Ok(None),
            Lookup::Miss if Bug::ForgetUncachedPayments.is_active() => Ok(None),
            Lookup::Hit(()) | Lookup::Miss => self.read.read(&self.records, keys::payment(name), decode_payment),
        }
    }

    fn refund(&self, payment: &PaymentName) -> Result<Option<Refund>, StorageError> {
        self.read.read(&self.records, keys::refund(payment), decode_refund)
    }

    fn stamping(&self, order: OrderId, document: DocumentDigest) -> Result<Option<Stamping>, StorageError> {
        self.read.read(&self.records, keys::stamping(order, document), decode_stamping)
    }

    fn policy(&self, version: u32) -> Result<Option<Policy>, StorageError> {
        self.read.read(&self.records, keys::policy(version), decode_policy)
    }

    fn totals(&self) -> Result<Totals, StorageError> {
        Ok(self.state.totals.clone())
    }

    fn expiring(&self, until: LedgerTime, limit: usize) -> Result<Vec<Order>, StorageError> {
        view::expiring(&self.records, until, limit, &self.state.passed, self.state.totals.ledger_time)
    }

    fn holder(&self, series: SeriesCode, number: StampNumber) -> Result<Option<OrderId>, StorageError> {
        view::holder(&self.records, series, number)
    }

    fn document(&self, series: SeriesCode, number: StampNumber) -> Result<Option<DocumentDigest>, StorageError> {
        view::document(&self.records, series, number)
    }

    fn refunds_due(&self, after: Option<Place>, limit: usize) -> Result<Vec<Refund>, StorageError> {
        view::refunds_due(&self.records, after, limit, &self.state.passed)
    }

    fn alias(&self, alias: &PaymentName) -> Result<Option<PaymentId>, StorageError> {
        view::alias(&self.records, alias)
    }

    fn correction(&self, entry: Place) -> Result<Option<Correction>, StorageError> {
        view::correction(&self.records, entry)
    }

    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, StorageError>, StorageError> {
        let state = self.drills.get(&drill).expect("the drills of an apply are loaded before it");
        Ok(Box::new(Self { records: Records { drill: Some(drill), ..self.records }, state, ..*self }))
    }
}
