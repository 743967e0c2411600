//! In-memory ledger, for tests, the simulation and a verification without a writable disk.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::ops::Bound;

use super::{DrillView, LedgerView};
use crate::decision::Change;
use crate::drill::DrillId;
use crate::level::FeatureLevel;
use crate::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, PaymentId, PaymentName, Place, SeriesCode,
    StampNumber,
};
use crate::order::Order;
use crate::payment::clerk_record::ClerkRecord;
use crate::payment::{Correction, Payment};
use crate::policy::Policy;
use crate::portal::{Endpoint, PortalName, Quota, QuotaHolder};
use crate::refund::Refund;
use crate::series::Series;
use crate::stamping::{Seals, Stamping};
use crate::totals::Totals;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryLedger {
    series: BTreeMap<SeriesCode, Series>,
    orders: BTreeMap<OrderId, Order>,
    payments: BTreeMap<PaymentName, Payment>,
    refunds: BTreeMap<PaymentName, Refund>,
    stampings: BTreeMap<(OrderId, DocumentDigest), Stamping>,
    policies: BTreeMap<u32, Policy>,
    totals: Option<Totals>,
    corrections: BTreeMap<Place, Correction>,
    clerk_records: BTreeMap<PaymentName, ClerkRecord>,
    seals: BTreeMap<(SeriesCode, StampNumber), Seals>,
    quotas: BTreeMap<QuotaHolder, Quota>,
    endpoints: BTreeMap<PortalName, Endpoint>,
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
        match change {
            Change::Series(series) => {
                self.series.insert(series.code, series);
            }
            Change::Order(order) => self.absorb_order(order),
            Change::Payment(payment) => {
                self.remove_payment(&payment.name);
                self.aliases.extend(
                    payment.alias_names().map(|alias| (alias, payment.name.payment_id.clone())),
                );
                if payment.outcome.serials().is_none() {
                    self.unapplied.insert((payment.order, payment.recorded), payment.name.clone());
                }
                self.payments.insert(payment.name.clone(), payment);
            }
            Change::Drill(drill) => self.drills.entry(drill.0).or_default().absorb(drill.1),
            Change::PaymentRemoved(name) => self.remove_payment(&name),
            Change::RefundRemoved(name) => self.remove_refund(&name),
            Change::Correction(correction) => {
                self.corrections.insert(correction.entry, *correction);
            }
            Change::Approval(record) => {
                self.clerk_records.insert(record.payment.clone(), *record);
            }
            Change::Seals(seals) => {
                self.seals.insert((seals.series, seals.number), seals);
            }
            Change::Quota(quota) => {
                self.quotas.insert(quota.holder.clone(), quota);
            }
            Change::Endpoint(endpoint) => {
                self.endpoints.insert(endpoint.portal, *endpoint);
            }
            Change::QuotaRemoved(holder) => {
                self.quotas.remove(&holder);
            }
            Change::Refund(refund) => self.absorb_refund(*refund),
            Change::Stamping(stamping) => self.absorb_stamping(stamping),
            Change::Policy(policy) => {
                self.policies.insert(policy.terms.version(), policy);
            }
            Change::Totals(totals) => self.totals = Some(*totals),
        }
    }

    fn absorb_order(&mut self, order: Order) {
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
        if let Some(before) = self.orders.insert(order.id, order) {
            self.expiry.remove(&(before.reserved_until, before.id));
        }
        self.expiry.extend(reservation);
    }

    /// Stores and indexes a stamping. Its order is already here, because both a decision and a scan
    /// list an order before its stampings.
    fn absorb_stamping(&mut self, stamping: Stamping) {
        let key = stamping.key();
        if let Some(order) = self.orders.get(&stamping.order) {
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
        self.stampings.insert((stamping.order, key), stamping);
    }

    fn remove_payment(&mut self, name: &PaymentName) {
        let Some(payment) = self.payments.remove(name) else { return };
        self.unapplied.remove(&(payment.order, payment.recorded));
        for alias in payment.alias_names() {
            // Remove the alias only if it still names this payment. Another change in the same log
            // entry may have given it to a different payment.
            if self.aliases.get(&alias) == Some(&name.payment_id) {
                self.aliases.remove(&alias);
            }
        }
    }

    fn remove_refund(&mut self, payment: &PaymentName) {
        if let Some(removed) = self.refunds.remove(payment) {
            self.due.remove(&removed.due);
        }
    }

    fn absorb_refund(&mut self, refund: Refund) {
        self.remove_refund(&refund.payment);
        if refund.settled.is_none() {
            self.due.insert(refund.due, refund.payment.clone());
        }
        self.refunds.insert(refund.payment.clone(), refund);
    }

    /// Returns all series, sorted by code.
    pub fn all_series(&self) -> impl Iterator<Item = &Series> {
        self.series.values()
    }

    /// Returns all orders, sorted by id.
    pub fn all_orders(&self) -> impl Iterator<Item = &Order> {
        self.orders.values()
    }

    /// Returns all payments, sorted by name.
    pub fn all_payments(&self) -> impl Iterator<Item = &Payment> {
        self.payments.values()
    }

    /// Returns all refunds, sorted by the name of the payment.
    pub fn all_refunds(&self) -> impl Iterator<Item = &Refund> {
        self.refunds.values()
    }

    /// Returns all stampings, sorted by order and then by key.
    pub fn all_stampings(&self) -> impl Iterator<Item = &Stamping> {
        self.stampings.values()
    }

    /// Returns all policies, sorted by version.
    pub fn all_policies(&self) -> impl Iterator<Item = &Policy> {
        self.policies.values()
    }

    /// Returns all drill ledgers, sorted by id.
    pub fn all_drills(&self) -> impl Iterator<Item = (DrillId, &Self)> {
        self.drills.iter().map(|(id, ledger)| (*id, ledger))
    }

    /// Returns all corrections, sorted by the position of the wrong entry.
    pub fn all_corrections(&self) -> impl Iterator<Item = &Correction> {
        self.corrections.values()
    }

    /// Returns all seals, sorted by stamp.
    pub(crate) fn all_seals(&self) -> impl Iterator<Item = &Seals> {
        self.seals.values()
    }

    /// Returns all quotas, sorted by holder.
    pub(crate) fn all_quotas(&self) -> impl Iterator<Item = &Quota> {
        self.quotas.values()
    }

    #[must_use]
    pub fn peek_correction(&self, entry: Place) -> Option<&Correction> {
        self.corrections.get(&entry)
    }

    /// Returns the series without copying it.
    #[must_use]
    pub fn peek_series(&self, code: SeriesCode) -> Option<&Series> {
        self.series.get(&code)
    }

    #[must_use]
    pub fn peek_order(&self, id: OrderId) -> Option<&Order> {
        self.orders.get(&id)
    }

    #[must_use]
    pub fn peek_payment(&self, name: &PaymentName) -> Option<&Payment> {
        self.payments.get(name)
    }

    #[must_use]
    pub fn peek_refund(&self, payment: &PaymentName) -> Option<&Refund> {
        self.refunds.get(payment)
    }

    /// Every record, as the changes that would make this ledger out of an empty one.
    #[must_use]
    pub fn into_changes(self) -> Vec<Change> {
        let series = self.series.into_values().map(Change::Series);
        let orders = self.orders.into_values().map(Change::Order);
        let payments = self.payments.into_values().map(Change::Payment);
        let refunds = self.refunds.into_values().map(Box::new).map(Change::Refund);
        let stampings = self.stampings.into_values().map(Change::Stamping);
        let policies = self.policies.into_values().map(Change::Policy);
        let totals = self.totals.map(Box::new).map(Change::Totals);
        let corrections = self.corrections.into_values().map(Box::new).map(Change::Correction);
        let clerk_records = self.clerk_records.into_values().map(Box::new).map(Change::Approval);
        let drill_changes = |(id, ledger): (DrillId, Self)| {
            ledger.into_changes().into_iter().map(move |change| change.in_drill(id))
        };
        let real = series
            .chain(orders)
            .chain(payments)
            .chain(refunds)
            .chain(stampings)
            .chain(policies)
            .chain(totals);
        let seals = self.seals.into_values().map(Change::Seals);
        let quotas = self.quotas.into_values().map(Change::Quota);
        real.chain(corrections)
            .chain(clerk_records)
            .chain(seals)
            .chain(quotas)
            .chain(
                self.endpoints.into_values().map(|endpoint| Change::Endpoint(Box::new(endpoint))),
            )
            .chain(self.drills.into_iter().flat_map(drill_changes))
            .collect()
    }
}

impl FromIterator<Change> for MemoryLedger {
    fn from_iter<I: IntoIterator<Item = Change>>(changes: I) -> Self {
        let mut ledger = Self::default();
        changes.into_iter().for_each(|change| ledger.absorb(change));
        ledger
    }
}

impl LedgerView for MemoryLedger {
    type Error = Infallible;

    fn series(&self, code: SeriesCode) -> Result<Option<Series>, Infallible> {
        Ok(self.peek_series(code).cloned())
    }

    fn first_series(&self) -> Result<Option<Series>, Infallible> {
        Ok(self.series.values().next().cloned())
    }

    fn series_list(&self) -> Result<Vec<Series>, Infallible> {
        Ok(self.all_series().cloned().collect())
    }

    fn order(&self, id: OrderId) -> Result<Option<Order>, Infallible> {
        Ok(self.peek_order(id).cloned())
    }

    fn payment(&self, name: &PaymentName) -> Result<Option<Payment>, Infallible> {
        Ok(self.peek_payment(name).cloned())
    }

    fn refund(&self, payment: &PaymentName) -> Result<Option<Refund>, Infallible> {
        Ok(self.peek_refund(payment).cloned())
    }

    fn stamping(
        &self,
        order: OrderId,
        document: DocumentDigest,
    ) -> Result<Option<Stamping>, Infallible> {
        Ok(self.stampings.get(&(order, document)).copied())
    }

    fn policy(&self, version: u32) -> Result<Option<Policy>, Infallible> {
        Ok(self.policies.get(&version).copied())
    }

    fn totals(&self) -> Result<Totals, Infallible> {
        Ok(self.totals.clone().unwrap_or_default())
    }

    fn expiring(&self, until: LedgerTime, limit: usize) -> Result<Vec<Order>, Infallible> {
        // The bound is inclusive: an order may expire at exactly its expiry time.
        let due = self.expiry.iter().take_while(|(at, _)| *at <= until);
        Ok(due.take(limit).map(|(_, id)| self.orders[id].clone()).collect())
    }

    fn holder(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<OrderId>, Infallible> {
        let nearest =
            self.issued.range(..=(series, number)).next_back().map(|(_, id)| &self.orders[id]);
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
        Ok(due.take(limit).map(|(_, payment)| self.refunds[payment].clone()).collect())
    }

    fn alias(&self, alias: &PaymentName) -> Result<Option<PaymentId>, Infallible> {
        Ok(self.aliases.get(alias).cloned())
    }

    fn correction(&self, entry: Place) -> Result<Option<Correction>, Infallible> {
        Ok(self.peek_correction(entry).cloned())
    }

    fn seals(&self, series: SeriesCode, number: StampNumber) -> Result<Option<Seals>, Infallible> {
        Ok(self.seals.get(&(series, number)).cloned())
    }

    fn endpoint(&self, portal: PortalName) -> Result<Option<Endpoint>, Infallible> {
        Ok(self.endpoints.get(&portal).cloned())
    }

    fn quota(&self, holder: &QuotaHolder) -> Result<Option<Quota>, Infallible> {
        Ok(self.quotas.get(holder).cloned())
    }

    fn clerk_record(&self, payment: &PaymentName) -> Result<Option<ClerkRecord>, Infallible> {
        Ok(self.clerk_records.get(payment).cloned())
    }

    fn unapplied_payments(&self, order: OrderId, limit: usize) -> Result<Vec<Payment>, Infallible> {
        let from_first = self.unapplied.range((order, Place { log_index: 0, offset: 0 })..);
        let of_order = from_first.take_while(|((id, _), _)| *id == order);
        Ok(of_order.take(limit).map(|(_, name)| self.payments[name].clone()).collect())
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
        Ok(next.map(|(_, id)| self.orders[id].clone()))
    }

    fn account_stamping(
        &self,
        account: &AccountId,
        document: DocumentDigest,
    ) -> Result<Option<Stamping>, Infallible> {
        let first = self.first_stampings.get(&(account.clone(), document));
        Ok(first.map(|(_, order, key)| self.stampings[&(*order, *key)]))
    }

    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, Infallible>, Infallible> {
        Ok(match self.drills.get(&drill) {
            Some(ledger) => Box::new(ledger),
            None => Box::new(Self::default()),
        })
    }
}
