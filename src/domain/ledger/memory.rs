//! In-memory ledger, for tests, the simulation and a verification without a writable disk.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::ops::Bound;

use super::kinds::{Change, MemoryTables};
use super::{DrillView, Fallible, LedgerView, LookUp, Record, Rows, Scan};
use crate::drill::DrillId;
use crate::level::FeatureLevel;
use crate::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, PaymentId, PaymentName, Place, SeriesCode,
    StampNumber,
};
use crate::order::Order;
use crate::payment::Payment;
use crate::refund::Refund;
use crate::series::Series;
use crate::stamping::Stamping;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryLedger {
    records: MemoryTables,
    aliases: BTreeMap<PaymentName, PaymentId>,
    drills: BTreeMap<DrillId, Self>,
    /// Orders that wait for their payment.
    expiry: BTreeSet<(LedgerTime, OrderId)>,
    /// Issued orders by their first stamp. Ranges do not overlap, so the last one that starts at or
    /// before a number is the only one that can hold it.
    issued: BTreeMap<(SeriesCode, StampNumber), OrderId>,
    documents: BTreeMap<(SeriesCode, StampNumber), (OrderId, DocumentDigest)>,
    /// Payments that issued no stamps, by their order and position.
    unapplied: BTreeMap<(OrderId, Place), PaymentName>,
    /// Refunds that are not settled.
    due: BTreeMap<Place, PaymentName>,
    /// Orders that have unused stamps, by account and place of issue.
    unused: BTreeMap<(AccountId, Place), OrderId>,
    /// The earliest stamping of each account's documents and references.
    first_stampings: BTreeMap<(AccountId, DocumentDigest), (Place, OrderId, DocumentDigest)>,
}

impl MemoryLedger {
    pub fn absorb(&mut self, change: Change) {
        let change = match change {
            Change::Drill(drill) => return self.drills.entry(drill.0).or_default().absorb(drill.1),
            change => change,
        };
        match &change {
            Change::Order(order) => self.index_order(order),
            Change::Payment(payment) => self.index_payment(payment),
            Change::PaymentRemoved(name) => self.unindex_payment(name),
            Change::Refund(refund) => self.index_refund(refund),
            Change::RefundRemoved(name) => self.unindex_refund(name),
            Change::Stamping(stamping) => self.index_stamping(stamping),
            _ => {}
        }
        self.records.absorb(change);
    }

    fn index_order(&mut self, order: &Order) {
        if let Some(issue) = order.issue() {
            self.issued.insert((order.series, issue.first), order.id);
            let key = (order.account.clone(), issue.place);
            if order.unused_stamps() > 0 {
                self.unused.insert(key, order.id);
            } else {
                self.unused.remove(&key);
            }
        }
        let reservation = order.is_awaiting_payment().then_some((order.reserved_until, order.id));
        if let Some(before) = self.records.orders.get(&order.id) {
            self.expiry.remove(&(before.reserved_until, before.id));
        }
        self.expiry.extend(reservation);
    }

    /// The stamping's order is already here, because both a decision and a scan list an order
    /// before its stampings.
    fn index_stamping(&mut self, stamping: &Stamping) {
        let key = stamping.key();
        if let Some(order) = self.records.orders.get(&stamping.order) {
            let this = (stamping.place, order.id, key);
            for account_key in stamping.account_keys() {
                let first = self
                    .first_stampings
                    .entry((order.account.clone(), account_key))
                    .or_insert(this);
                *first = this.min(*first);
            }
        }
        self.documents.extend(stamping.serials().map(|serial| (serial, (stamping.order, key))));
    }

    fn index_payment(&mut self, payment: &Payment) {
        self.unindex_payment(&payment.name);
        let id = &payment.name.payment_id;
        self.aliases.extend(payment.alias_names().map(|alias| (alias, id.clone())));
        if payment.outcome.serials().is_none() {
            self.unapplied.insert((payment.order, payment.recorded), payment.name.clone());
        }
    }

    fn unindex_payment(&mut self, name: &PaymentName) {
        let Some(payment) = self.records.payments.get(name) else { return };
        self.unapplied.remove(&(payment.order, payment.recorded));
        for alias in payment.alias_names() {
            // Remove the alias only if it still names this payment. Another change in the same log
            // entry may have given it to a different payment.
            if self.aliases.get(&alias) == Some(&name.payment_id) {
                self.aliases.remove(&alias);
            }
        }
    }

    fn index_refund(&mut self, refund: &Refund) {
        self.unindex_refund(&refund.payment);
        if refund.settled.is_none() {
            self.due.insert(refund.due, refund.payment.clone());
        }
    }

    fn unindex_refund(&mut self, payment: &PaymentName) {
        if let Some(refund) = self.records.refunds.get(payment) {
            self.due.remove(&refund.due);
        }
    }

    /// Returns all records of one kind, sorted by key.
    pub fn all<R: Record>(&self) -> impl Iterator<Item = &R> {
        R::memory_table(&self.records).values()
    }

    /// Returns a record without copying it.
    #[must_use]
    pub fn peek<R: Record>(&self, key: &R::Key) -> Option<&R> {
        R::memory_table(&self.records).get(key)
    }

    /// Returns all drill ledgers, sorted by id.
    pub fn all_drills(&self) -> impl Iterator<Item = (DrillId, &Self)> {
        self.drills.iter().map(|(id, ledger)| (*id, ledger))
    }

    /// Every record, as the changes that would make this ledger out of an empty one.
    #[must_use]
    pub fn into_changes(self) -> Vec<Change> {
        let mut changes = self.records.into_changes();
        for (id, ledger) in self.drills {
            changes.extend(ledger.into_changes().into_iter().map(|change| change.in_drill(id)));
        }
        changes
    }
}

impl FromIterator<Change> for MemoryLedger {
    fn from_iter<I: IntoIterator<Item = Change>>(changes: I) -> Self {
        let mut ledger = Self::default();
        changes.into_iter().for_each(|change| ledger.absorb(change));
        ledger
    }
}

impl Fallible for MemoryLedger {
    type Error = Infallible;
}

impl<R: Record> LookUp<R> for MemoryLedger {
    fn look_up(&self, key: &R::Key) -> Result<Option<R>, Infallible> {
        Ok(self.peek::<R>(key).cloned())
    }
}

impl<R: Record> Scan<R> for MemoryLedger {
    fn scan(&self) -> Rows<'_, R, Infallible> {
        Box::new(self.all::<R>().cloned().map(Ok))
    }
}

impl LedgerView for MemoryLedger {
    fn first_series(&self) -> Result<Option<Series>, Infallible> {
        Ok(self.all::<Series>().next().cloned())
    }

    fn series_list(&self) -> Result<Vec<Series>, Infallible> {
        Ok(self.all::<Series>().cloned().collect())
    }

    fn expiring(&self, until: LedgerTime, limit: usize) -> Result<Vec<Order>, Infallible> {
        // The bound is inclusive: an order may expire at exactly its expiry time.
        let due = self.expiry.iter().take_while(|(at, _)| *at <= until);
        Ok(due.take(limit).map(|(_, id)| self.records.orders[id].clone()).collect())
    }

    fn holder(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<OrderId>, Infallible> {
        let nearest = self
            .issued
            .range(..=(series, number))
            .next_back()
            .map(|(_, id)| &self.records.orders[id]);
        let range_owner = nearest.filter(|order| order.holds(series, number)).map(|order| order.id);
        Ok(range_owner.or_else(|| self.documents.get(&(series, number)).map(|(order, _)| *order)))
    }

    fn document(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<DocumentDigest>, Infallible> {
        Ok(self.documents.get(&(series, number)).map(|(_, document)| *document))
    }

    fn refunds_due(&self, after: Option<Place>, limit: usize) -> Result<Vec<Refund>, Infallible> {
        let after = after.map_or(Bound::Unbounded, Bound::Excluded);
        let due = self.due.range((after, Bound::Unbounded));
        Ok(due.take(limit).map(|(_, payment)| self.records.refunds[payment].clone()).collect())
    }

    fn alias(&self, alias: &PaymentName) -> Result<Option<PaymentId>, Infallible> {
        Ok(self.aliases.get(alias).cloned())
    }

    fn unapplied_payments(&self, order: OrderId, limit: usize) -> Result<Vec<Payment>, Infallible> {
        let from_first = self.unapplied.range((order, Place { log_index: 0, offset: 0 })..);
        let of_order = from_first.take_while(|((id, _), _)| *id == order);
        Ok(of_order.take(limit).map(|(_, name)| self.records.payments[name].clone()).collect())
    }

    /// These records belong to no cluster, so they are read by the newest rules.
    fn feature_level(&self) -> Result<FeatureLevel, Infallible> {
        Ok(FeatureLevel::LATEST)
    }

    fn next_unused(
        &self,
        account: &AccountId,
        after: Option<Place>,
    ) -> Result<Option<Order>, Infallible> {
        let start = match after {
            Some(after) => Bound::Excluded((account.clone(), after)),
            None => Bound::Included((account.clone(), Place { log_index: 0, offset: 0 })),
        };
        let next = self
            .unused
            .range((start, Bound::Unbounded))
            .next()
            .filter(|((owner, _), _)| owner == account);
        Ok(next.map(|(_, id)| self.records.orders[id].clone()))
    }

    fn account_stamping(
        &self,
        account: &AccountId,
        document: DocumentDigest,
    ) -> Result<Option<Stamping>, Infallible> {
        let first = self.first_stampings.get(&(account.clone(), document));
        Ok(first.map(|(_, order, key)| self.records.stampings[&(*order, *key)]))
    }

    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, Infallible>, Infallible> {
        Ok(match self.drills.get(&drill) {
            Some(ledger) => Box::new(ledger),
            None => Box::new(Self::default()),
        })
    }
}
