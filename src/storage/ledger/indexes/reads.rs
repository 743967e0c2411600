//! Look-ups in the secondary indexes. Each does a bounded amount of work.

use std::collections::BTreeMap;

use stampede_domain::doubt::issuing_payment;
use stampede_domain::{
    AccountId, DocumentDigest, LedgerView, Order, OrderId, Payment, Place, Refund, SeriesCode,
    Stamping,
};

use super::accounts::{self, AccountIndex};
use super::stamps::no_stamping;
use crate::codec::{Encoding, corrupt};
use crate::files::rocks;
use crate::keys::Key;
use crate::ledger::PageBudget;
use crate::ledger::source::{ReadSource, Records};
use crate::ledger::view::RocksView;
use crate::{StorageError, keys, planted};

/// The payments that name one order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OrderPayments {
    /// Oldest first, each with its refund.
    pub payments: Vec<(Payment, Option<Refund>)>,
    /// Later payments were left out.
    pub has_more: bool,
}

/// A part of an account's unused stamps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BalancePage {
    pub unused: BTreeMap<SeriesCode, u64>,
    /// Where the next part starts, or `None` after the last.
    pub next: Option<Place>,
}

impl RocksView {
    /// Returns the oldest `limit` payments that name an order, whether or not that order exists.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn payments_of_order(
        &self,
        id: OrderId,
        limit: usize,
    ) -> Result<OrderPayments, StorageError> {
        self.payments_naming(id, self.get::<Order>(&id)?.as_ref(), limit)
    }

    /// Like [`Self::payments_of_order`], for a caller that has read the order.
    pub fn payments_naming(
        &self,
        id: OrderId,
        order: Option<&Order>,
        limit: usize,
    ) -> Result<OrderPayments, StorageError> {
        let mut payments = self.oldest_payments(id, order, limit.saturating_add(1))?;
        let has_more = payments.len() > limit;
        payments.truncate(limit);
        let is_whole = order.is_some_and(|order| order.is_issued() && order.revoked.is_none());
        let with_refund = |payment: Payment| {
            // Skip the look-up if there can be no refund. An applied payment has a refund only
            // after a void or an undone reversal.
            if is_whole && payment.outcome.serials().is_some() && payment.failures.is_empty() {
                return Ok((payment, None));
            }
            self.get::<Refund>(&payment.name).map(|refund| (payment, refund))
        };
        Ok(OrderPayments {
            payments: payments.into_iter().map(with_refund).collect::<Result<_, _>>()?,
            has_more,
        })
    }

    pub(in crate::ledger) fn oldest_payments(
        &self,
        id: OrderId,
        order: Option<&Order>,
        limit: usize,
    ) -> Result<Vec<Payment>, StorageError> {
        let mut found = self.unapplied_payments(id, limit)?;
        if let Some(order) = order {
            found.extend(issuing_payment(self, order)?);
        }
        found.sort_by_key(|payment| payment.recorded);
        found.truncate(limit);
        Ok(found)
    }

    /// Returns an order's first `limit` stampings, oldest first.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn stampings_of_order(
        &self,
        order: &Order,
        limit: usize,
    ) -> Result<Vec<Stamping>, StorageError> {
        let [first, last] = [0, u8::MAX]
            .map(|byte| keys::of::<Stamping>(&(order.id, DocumentDigest::from_bytes([byte; 32]))));
        let mut cursor = self.records().range(first, keys::successor(&last));
        let mut found = Vec::new();
        cursor.seek_to_first();
        while let Some(bytes) = cursor.value() {
            found.push(Stamping::decode(bytes)?);
            cursor.next();
        }
        cursor.status().map_err(rocks("read the ledger"))?;
        found.sort_by_key(|stamping| stamping.place);
        found.truncate(limit);
        Ok(found)
    }

    /// Returns up to `size` matching orders of an account, newest first, starting with the one that
    /// was placed at or before `from`. Also returns the next page's `from`, if there is one.
    ///
    /// Only a page that has skipped an order ends with its [`PageBudget`], because the API promises
    /// full pages of an unfiltered list.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn newest_orders_page(
        &self,
        account: &AccountId,
        from: Option<Place>,
        size: usize,
        is_wanted: impl Fn(&Order) -> bool,
    ) -> Result<(Vec<Order>, Option<Place>), StorageError> {
        let mut orders = AccountIndex::new(&self.records(), account).newest_orders(from)?;
        let mut found = Vec::new();
        let mut budget = PageBudget::new();
        let mut has_skipped = false;
        while let Some(placed) = orders.next_order()? {
            let is_spent = !budget.spend();
            if found.len() == size || (is_spent && has_skipped) {
                return Ok((found, Some(placed.place)));
            }
            let order = self.indexed_order(account, placed.order)?;
            if is_wanted(&order) {
                found.push(order);
            } else {
                has_skipped = true;
            }
        }
        Ok((found, None))
    }

    /// Returns an account's unused stamps. The first page takes one look-up. Only an account whose
    /// row cannot count all its series has more pages, of one [`PageBudget`] each. `from` is the
    /// `next` of the previous page of this view.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn balance_page(
        &self,
        account: &AccountId,
        from: Option<Place>,
    ) -> Result<BalancePage, StorageError> {
        let index = AccountIndex::new(&self.records(), account);
        if from.is_none() {
            return Ok(match index.balance()? {
                Some(unused) => BalancePage { unused, next: None },
                None => BalancePage { unused: BTreeMap::new(), next: Some(keys::FIRST_PLACE) },
            });
        }

        let mut entries = index.unused_after(from)?;
        let mut page = BalancePage::default();
        let mut budget = PageBudget::new();
        while budget.spend() {
            let Some(entry) = entries.next().transpose()? else {
                return Ok(BalancePage { next: None, ..page });
            };
            *page.unused.entry(entry.series).or_default() += u64::from(entry.stamps);
            page.next = Some(entry.issued);
        }
        Ok(page)
    }
}

/// Returns false only if every payment that names the order has issued stamps.
pub(in crate::ledger) fn has_unapplied_payments(
    records: &Records<'_, impl ReadSource>,
    id: OrderId,
) -> Result<bool, StorageError> {
    Ok(records.read(keys::unapplied_payment(id, None), |_| Ok(()))?.is_some())
}

/// Returns the first `limit` payments that name the order and issued no stamps, oldest first.
pub(in crate::ledger) fn unapplied_payments(
    records: &Records<'_, impl ReadSource>,
    id: OrderId,
    limit: usize,
) -> Result<Vec<Payment>, StorageError> {
    let [start, end] =
        [keys::FIRST_PLACE, keys::LAST_PLACE].map(|place| keys::unapplied_payment(id, Some(place)));
    let mut found = Vec::new();
    let mut cursor = records.range(start, end);
    cursor.seek_to_first();
    while found.len() < limit
        && let Some(key) = cursor.value()
    {
        match records.read(key, Payment::decode)?.filter(|payment| payment.order == id) {
            Some(payment) => found.push(payment),
            None if planted::hides_lost_payments() => {}
            None => {
                return Err(corrupt(
                    "index of payments by order",
                    "refers to no payment of its order",
                ));
            }
        }
        cursor.next();
    }
    cursor.status().map_err(rocks("read the ledger"))?;
    Ok(found)
}

pub(in crate::ledger) fn next_unused(
    records: &Records<'_, impl ReadSource>,
    account: &AccountId,
    after: Option<Place>,
) -> Result<Option<Order>, StorageError> {
    let index = AccountIndex::new(records, account);
    let Some(entry) = index.unused_after(after)?.next().transpose()? else { return Ok(None) };
    let order = records.get::<Order>(&entry.order)?;
    let order = order.filter(|order| {
        order.account == *account && order.unused_stamps() == entry.stamps && entry.stamps > 0
    });
    order.map(Some).ok_or_else(|| accounts::broken(&format!("differs from order {}", entry.order)))
}

pub(in crate::ledger) fn account_stamping(
    records: &Records<'_, impl ReadSource>,
    account: &AccountId,
    document: DocumentDigest,
) -> Result<Option<Stamping>, StorageError> {
    let first = records.read(
        Key::account_stamping(account, document, None),
        keys::decode_account_stamping_value,
    )?;
    let Some((order, key)) = first else { return Ok(None) };
    let stamping = records.get::<Stamping>(&(order, key.unwrap_or(document)))?;
    stamping.map(Some).ok_or_else(no_stamping)
}
