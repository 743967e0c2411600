//! The writer thread's view of a ledger, which includes the entries that are not yet published.

use std::any::Any;

use stampede_base::return_if_planted;
use stampede_domain::ledger::{DrillView, Fallible, LookUp};
use stampede_domain::{
    AccountId, DocumentDigest, DrillId, FeatureLevel, LedgerTime, LedgerView, Order, OrderId,
    Payment, PaymentId, PaymentName, Place, Refund, Series, SeriesCode, StampNumber, Stamping,
};

use super::indexes::{self, cross_check};
use super::planted;
use super::source::Records;
use super::view::{self, Watermarks};
use super::write_behind::WriteBehind;
use crate::StorageError;
use crate::keys::StoredRecord;

pub(super) struct WriterView<'a> {
    pub(super) records: Records<'a, WriteBehind>,
    /// The real ledger's watermarks. Without them, a range read starts at the beginning of its
    /// index, which is cheap in a drill's small ledger.
    pub(super) watermarks: Option<&'a Watermarks>,
    /// The level in force before the entry that is being applied.
    pub(super) level: FeatureLevel,
}

impl WriterView<'_> {
    /// Takes the copy of a record that the prefetch has decoded. Only orders have such copies, and
    /// the compiler resolves the comparisons of types.
    fn take_decoded<R: StoredRecord>(&self, key: &R::Key) -> Option<R> {
        let mut record: Option<R> = None;
        let order = (&mut record as &mut dyn Any).downcast_mut::<Option<Order>>()?;
        let id = (key as &dyn Any).downcast_ref::<OrderId>()?;
        *order = self.records.source.take_decoded_order(self.records.drill, *id);
        record
    }
}

impl Fallible for WriterView<'_> {
    type Error = StorageError;
}

impl<R: StoredRecord> LookUp<R> for WriterView<'_> {
    fn look_up(&self, key: &R::Key) -> Result<Option<R>, StorageError> {
        return_if_planted!(planted::forgets::<R>(&self.records, key), Ok(None));
        match self.take_decoded(key) {
            Some(record) => Ok(Some(record)),
            None => self.records.get(key),
        }
    }
}

impl LedgerView for WriterView<'_> {
    fn first_series(&self) -> Result<Option<Series>, StorageError> {
        Ok(view::first_series(&self.records, 1)?.pop())
    }

    fn series_list(&self) -> Result<Vec<Series>, StorageError> {
        view::all_series(&self.records)
    }

    fn expiring(&self, until: LedgerTime, limit: usize) -> Result<Vec<Order>, StorageError> {
        let found = view::expiring(
            &self.records,
            until,
            limit,
            self.watermarks.unwrap_or(&Watermarks::default()),
            self.totals()?.ledger_time,
        )?;
        if self.records.drill.is_none()
            && let Some(expiries) = self.records.source.expiries.borrow().as_ref()
        {
            // If the result reached `limit`, later orders cannot affect it. Check the index only up
            // to the last order found.
            let last = found.last().filter(|_| found.len() == limit);
            expiries.check(&self.records, last.map_or(until, |order| order.reserved_until))?;
        }
        Ok(found)
    }

    fn holder(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<OrderId>, StorageError> {
        view::holder(&self.records, series, number)
    }

    fn document(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<DocumentDigest>, StorageError> {
        view::document(&self.records, series, number)
    }

    fn refunds_due(&self, after: Option<Place>, limit: usize) -> Result<Vec<Refund>, StorageError> {
        view::refunds_due(
            &self.records,
            after,
            limit,
            self.watermarks.unwrap_or(&Watermarks::default()),
        )
    }

    fn alias(&self, alias: &PaymentName) -> Result<Option<PaymentId>, StorageError> {
        let found = view::alias(&self.records, alias)?;
        if let Some(id) = &found {
            cross_check::found_alias(&self.records, alias, id)?;
        }
        Ok(found)
    }

    fn unapplied_payments(
        &self,
        order: OrderId,
        limit: usize,
    ) -> Result<Vec<Payment>, StorageError> {
        if !indexes::has_unapplied_payments(&self.records, order)? {
            return Ok(Vec::new());
        }
        indexes::unapplied_payments(&self.records, order, limit)
    }

    fn feature_level(&self) -> Result<FeatureLevel, StorageError> {
        Ok(self.level)
    }

    fn next_unused(
        &self,
        account: &AccountId,
        after: Option<Place>,
    ) -> Result<Option<Order>, StorageError> {
        let found = indexes::next_unused(&self.records, account, after)?;
        if found.is_none() && after.is_none() {
            cross_check::empty_balance(&self.records, account)?;
        }
        Ok(found)
    }

    fn account_stamping(
        &self,
        account: &AccountId,
        document: DocumentDigest,
    ) -> Result<Option<Stamping>, StorageError> {
        let found = indexes::account_stamping(&self.records, account, document)?;
        if let Some(stamping) = &found {
            cross_check::found_stamping(&self.records, account, document, stamping)?;
        }
        Ok(found)
    }

    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, StorageError>, StorageError> {
        Ok(Box::new(Self {
            records: Records { drill: Some(drill), ..self.records },
            watermarks: None,
            level: self.level,
        }))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::MemoryBudget;
    use crate::ledger::generation::Generation;
    use crate::ledger::read_count::CURSORS_CREATED;

    #[test]
    fn order_without_unapplied_payments_costs_no_cursor() {
        let dir = tempfile::tempdir().unwrap();
        let db = Arc::new(Generation::open_current(dir.path(), MemoryBudget::default()).unwrap());
        let store = WriteBehind::new(&db).unwrap();
        let records = Records::real(&store);
        let view = WriterView { records, watermarks: None, level: FeatureLevel::LATEST };

        CURSORS_CREATED.set(0);
        assert_eq!(view.unapplied_payments(OrderId::from_bytes([7; 16]), 10).unwrap(), []);
        assert_eq!(CURSORS_CREATED.get(), 0);
    }
}
