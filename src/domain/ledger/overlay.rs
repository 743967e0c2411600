//! Overlay of unwritten changes on another view, so that the commands of a batch see each other's
//! effects.
//!
//! It reads each record from the base once. It also keeps the value that each record had when edits
//! were last taken, because the state digest needs the old and the new value of every record that
//! an entry changes.

use std::cell::RefCell;
use std::collections::BTreeMap;

use super::fingerprint_map::FingerprintMap;
use super::kinds::{Change, OverlayTables};
use super::{DrillView, Edit, Fallible, LedgerView, LookUp, Record};
use crate::drill::DrillId;
use crate::level::FeatureLevel;
use crate::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, PaymentId, PaymentName, Place, SeriesCode,
    StampNumber,
};
use crate::order::Order;
use crate::payment::Payment;
use crate::recovery::RecoveryTerms;
use crate::refund::Refund;
use crate::series::Series;
use crate::stamping::Stamping;

#[derive(Debug)]
pub struct Overlay<'a, V> {
    base: &'a V,
    real: Tables,
    drills: BTreeMap<DrillId, Tables>,
}

/// One ledger's records, and the indexes of its changes.
#[derive(Debug, Default)]
struct Tables {
    records: OverlayTables,
    /// The aliases that this overlay has assigned, or freed (`None`).
    aliases: FingerprintMap<PaymentName, Option<PaymentId>>,
    /// The earliest stamping in this overlay for each account's documents and references.
    first_stampings: FingerprintMap<(AccountId, DocumentDigest), Stamping>,
    /// For each account, the order in the base at which the search for an unused stamp resumes. All
    /// earlier orders have no stamps left. Without this cursor, every command of a batch would
    /// search the base from the start.
    search_from: RefCell<FingerprintMap<AccountId, OrderId>>,
}

impl<'a, V: LedgerView> Overlay<'a, V> {
    #[must_use]
    pub fn new(base: &'a V) -> Self {
        Self { base, real: Tables::default(), drills: BTreeMap::new() }
    }

    /// # Errors
    /// The record's previous value could not be read. Nothing is changed.
    pub fn absorb(&mut self, change: Change) -> Result<(), V::Error> {
        match change {
            Change::Drill(drill) => {
                self.drills.entry(drill.0).or_default().absorb(&self.base.drill(drill.0)?, drill.1)
            }
            change => self.real.absorb(self.base, change),
        }
    }

    /// The net edits since the last call: one for each record that was changed, in the order of
    /// [`Change`], each kind by key.
    pub fn take_edits(&mut self) -> Vec<Edit> {
        let mut edits = Vec::new();
        self.visit_edits(false, |edit| edits.push(edit));
        edits
    }

    /// Like [`Self::take_edits`], in any order and without copying the records.
    pub fn finish(mut self, visit: impl FnMut(Edit)) {
        self.visit_edits(true, visit);
    }

    fn visit_edits(&mut self, is_last_use: bool, mut visit: impl FnMut(Edit)) {
        self.real.records.take_edits(is_last_use, &mut visit);
        for (id, tables) in &mut self.drills {
            let mut in_drill = |edit: Edit| {
                visit(Edit {
                    before: edit.before.map(|it| it.in_drill(*id)),
                    after: edit.after.in_drill(*id),
                })
            };
            tables.records.take_edits(is_last_use, &mut in_drill);
        }
    }

    /// Visits the orders that differ from the base, each with its drill.
    pub fn for_each_changed_order<E>(
        &self,
        mut visit: impl FnMut(Option<DrillId>, &Order) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut ledgers = [(None, &self.real)]
            .into_iter()
            .chain(self.drills.iter().map(|(id, tables)| (Some(*id), tables)));
        ledgers.try_for_each(|(drill, tables)| {
            tables.records.orders.borrow().differing().try_for_each(|order| visit(drill, order))
        })
    }

    /// Reserves capacity for the records of `commands` commands.
    pub fn reserve(&mut self, commands: usize) {
        self.real.records.orders.get_mut().reserve(commands);
        self.real.records.payments.get_mut().reserve(commands);
    }
}

impl<V: Fallible> Fallible for Overlay<'_, V> {
    type Error = V::Error;
}

impl<R: Record, V: LookUp<R>> LookUp<R> for Overlay<'_, V> {
    fn look_up(&self, key: &R::Key) -> Result<Option<R>, V::Error> {
        self.real.look_up(self.base, key)
    }
}

impl<V: LedgerView> LedgerView for Overlay<'_, V> {
    forward_queries!(this => Layer { tables: &this.real, base: this.base }, std::convert::identity);

    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, V::Error>, V::Error> {
        let base = self.base.drill(drill)?;
        Ok(match self.drills.get(&drill) {
            Some(tables) => Box::new(Layer { tables, base }),
            None => base,
        })
    }
}

impl Tables {
    fn absorb<V: LedgerView>(&mut self, base: &V, change: Change) -> Result<(), V::Error> {
        match &change {
            Change::Payment(payment) => {
                for alias in payment.alias_names() {
                    self.aliases.insert(alias, Some(payment.name.payment_id.clone()));
                }
            }
            Change::PaymentRemoved(name) => {
                let removed = self.records.payments.get_mut().get(base, name)?;
                for alias in removed.into_iter().flat_map(Payment::alias_names) {
                    self.aliases.insert(alias, None);
                }
            }
            Change::Stamping(stamping) => {
                if let Some(order) = self.records.orders.get_mut().get(base, &stamping.order)? {
                    for key in stamping.account_keys() {
                        let key = (order.account.clone(), key);
                        if self.first_stampings.get(&key).is_none() {
                            self.first_stampings.push(key, *stamping);
                        }
                    }
                }
            }
            _ => {}
        }
        self.records.absorb(base, change)
    }

    fn look_up<R: Record, V: LookUp<R>>(
        &self,
        base: &V,
        key: &R::Key,
    ) -> Result<Option<R>, V::Error> {
        let mut table = R::overlay_table(&self.records).borrow_mut();
        if !R::IS_CACHED && !table.differs(key) {
            return base.look_up(key);
        }
        Ok(table.get(base, key)?.cloned())
    }

    /// The changed stamping that has this serial.
    fn stamping_with(&self, series: SeriesCode, number: StampNumber) -> Option<Stamping> {
        self.records
            .stampings
            .borrow()
            .differing()
            .find(|stamping| stamping.serials().any(|serial| serial == (series, number)))
            .copied()
    }
}

/// One ledger's tables over its base.
struct Layer<'a, V> {
    tables: &'a Tables,
    base: V,
}

impl<V: Fallible> Fallible for Layer<'_, V> {
    type Error = V::Error;
}

impl<R: Record, V: LookUp<R>> LookUp<R> for Layer<'_, V> {
    fn look_up(&self, key: &R::Key) -> Result<Option<R>, V::Error> {
        self.tables.look_up(&self.base, key)
    }
}

impl<V: LedgerView> LedgerView for Layer<'_, V> {
    fn first_series(&self) -> Result<Option<Series>, V::Error> {
        let first_in_base = self.base.first_series()?.map(|series| series.code);
        let first = self
            .tables
            .records
            .series
            .borrow()
            .differing()
            .map(|series| series.code)
            .chain(first_in_base)
            .min();
        first.map_or(Ok(None), |code| self.get::<Series>(&code))
    }

    fn series_list(&self) -> Result<Vec<Series>, V::Error> {
        let changed: Vec<_> = self.tables.records.series.borrow().differing().cloned().collect();
        let by_code: BTreeMap<_, _> =
            self.base.series_list()?.into_iter().chain(changed).map(|it| (it.code, it)).collect();
        Ok(by_code.into_values().collect())
    }

    fn recovery_terms(&self) -> Result<RecoveryTerms, V::Error> {
        let mut table = self.tables.records.totals.borrow_mut();
        Ok(table.get(&self.base, &())?.map(|totals| totals.recovery.terms).unwrap_or_default())
    }

    /// Scans every order in the batch. Only `ExpireOrders` calls this, twice a second.
    fn expiring(&self, until: LedgerTime, limit: usize) -> Result<Vec<Order>, V::Error> {
        let orders = self.tables.records.orders.borrow();
        // A reservation never ends before the deadline, so a changed order with a later deadline is
        // not in the base's list either, and can be ignored.
        let changed: Vec<_> =
            orders.differing().filter(|order| order.expires_at <= until).collect();
        // The base may still list the changed orders, which are dropped below. Ask for that many
        // more.
        let mut expiring = self.base.expiring(until, limit.saturating_add(changed.len()))?;
        expiring.retain(|order| !orders.differs(&order.id));
        let is_due = |order: &&Order| order.is_awaiting_payment() && order.reserved_until <= until;
        expiring.extend(changed.into_iter().filter(is_due).cloned());
        expiring.sort_unstable_by_key(|order| (order.reserved_until, order.id));
        expiring.truncate(limit);
        Ok(expiring)
    }

    /// Scans every order and stamping in the batch. Only the commands of receipts and seals call
    /// this.
    fn holder(&self, series: SeriesCode, number: StampNumber) -> Result<Option<OrderId>, V::Error> {
        let orders = self.tables.records.orders.borrow();
        let range_owner =
            orders.differing().find(|order| order.holds(series, number)).map(|order| order.id);
        match range_owner
            .or_else(|| self.tables.stamping_with(series, number).map(|stamping| stamping.order))
        {
            Some(order) => Ok(Some(order)),
            None => self.base.holder(series, number),
        }
    }

    /// Scans every stamping in the batch. Only the commands of receipts and seals call this.
    fn document(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<DocumentDigest>, V::Error> {
        match self.tables.stamping_with(series, number) {
            Some(stamping) => Ok(Some(stamping.key())),
            None => self.base.document(series, number),
        }
    }

    /// Scans every refund in the batch. No command calls this.
    fn refunds_due(&self, after: Option<Place>, limit: usize) -> Result<Vec<Refund>, V::Error> {
        let refunds = self.tables.records.refunds.borrow();
        let changed: Vec<_> =
            refunds.differing().filter(|refund| Some(refund.due) > after).collect();
        // The base still lists refunds that this overlay has settled or removed. Ask for enough
        // extra refunds to make up for them.
        let mut due = self.base.refunds_due(after, limit.saturating_add(refunds.len()))?;
        due.retain(|refund| !refunds.differs(&refund.payment));
        due.extend(changed.into_iter().filter(|refund| refund.settled.is_none()).cloned());
        due.sort_unstable_by_key(|refund| refund.due);
        due.truncate(limit);
        Ok(due)
    }

    fn alias(&self, alias: &PaymentName) -> Result<Option<PaymentId>, V::Error> {
        self.tables.aliases.get(alias).map_or_else(|| self.base.alias(alias), |id| Ok(id.clone()))
    }

    /// Scans every payment in the batch. Only the steps of a refund call this.
    fn unapplied_payments(&self, order: OrderId, limit: usize) -> Result<Vec<Payment>, V::Error> {
        let payments = self.tables.records.payments.borrow();
        // The base still lists payments that this overlay has removed. Ask for enough extra
        // payments to make up for them.
        let mut found =
            self.base.unapplied_payments(order, limit.saturating_add(payments.len()))?;
        found.retain(|payment| !payments.differs(&payment.name));

        let is_wanted = |it: &&Payment| it.order == order && it.outcome.serials().is_none();
        found.extend(payments.differing().filter(is_wanted).cloned());
        found.sort_unstable_by_key(|payment| payment.recorded);
        found.truncate(limit);
        Ok(found)
    }

    fn feature_level(&self) -> Result<FeatureLevel, V::Error> {
        self.base.feature_level()
    }

    /// Scans every order in the batch, but only if the base has no unused stamp for the account.
    fn next_unused(
        &self,
        account: &AccountId,
        after: Option<Place>,
    ) -> Result<Option<Order>, V::Error> {
        let issued = |order: &Order| order.issue().map(|issue| issue.place);
        let known =
            self.tables.search_from.borrow().get(account).copied().filter(|_| after.is_none());
        let mut next = known
            .map_or_else(|| self.base.next_unused(account, after), |id| self.get::<Order>(&id))?;
        while let Some(listed) = next {
            let id = listed.id;
            let place = issued(&listed);
            if after.is_none() {
                self.tables.search_from.borrow_mut().insert(account.clone(), id);
            }
            let current = self.tables.records.orders.borrow_mut().current(&id, listed).cloned();
            if let Some(order) = current.filter(|order| order.unused_stamps() > 0) {
                return Ok(Some(order));
            }
            next = self.base.next_unused(account, place)?;
        }
        // Search this overlay last, because its orders were issued after all orders in the base.
        let orders = self.tables.records.orders.borrow();
        let is_next = |order: &&Order| {
            order.unused_stamps() > 0 && issued(order) > after && order.account == *account
        };
        Ok(orders.differing().filter(is_next).min_by_key(|order| issued(order)).cloned())
    }

    fn account_stamping(
        &self,
        account: &AccountId,
        document: DocumentDigest,
    ) -> Result<Option<Stamping>, V::Error> {
        let here = || self.tables.first_stampings.get(&(account.clone(), document)).copied();
        Ok(self.base.account_stamping(account, document)?.or_else(here))
    }

    /// No command calls this: [`Overlay`] answers for the real ledger, and drills do not nest.
    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, V::Error>, V::Error> {
        self.base.drill(drill)
    }
}
