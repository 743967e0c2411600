//! Filtered pagination over a table in key order. A read blocks briefly: a page ends when its
//! [`PageBudget`] is spent, and returns the key at which to continue. So a page may be short, or
//! even empty, without being the last.

use std::collections::BTreeMap;

use super::view::unpaid_order;
use stampede_domain::payment::Undone;
use stampede_domain::payment::clerk_record::ClerkRecord;
use stampede_domain::portal::{Endpoint, PortalAccounts, Quota, QuotaHolder};
use stampede_domain::{
    AccountId, Correction, Gateway, LedgerTime, LedgerView, Order, OrderId, Payment, Place, Refund,
};

use super::indexes::AccountIndex;
use super::{PageBudget, RocksView, SortedKeys};
use crate::codec::{Encoding, corrupt};
use crate::files::rocks;
use crate::keys::{self, Key, Table};
use crate::{StorageError, limits};

/// One page of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page<R> {
    pub records: Vec<R>,
    /// The key at which the next page starts, or `None` on the last page.
    pub next: Option<Vec<u8>>,
}

impl<R> Page<R> {
    fn map<T>(self, convert: impl FnMut(R) -> T) -> Page<T> {
        Page { records: self.records.into_iter().map(convert).collect(), next: self.next }
    }
}

impl RocksView {
    /// Returns up to `size` matching orders by id, starting at key `from` (empty for the first
    /// page).
    ///
    /// # Errors
    /// A record could not be read.
    pub fn orders_page(
        &self,
        from: &[u8],
        size: usize,
        is_wanted: impl Fn(&Order) -> bool,
    ) -> Result<Page<Order>, StorageError> {
        let all = (Table::Orders.start().to_vec(), Table::Orders.end().to_vec());
        self.page(all, from, size, |_, value| Ok(Some(Order::decode(value)?).filter(&is_wanted)))
    }

    /// Pages through the orders that await payment, by the end of their reservations.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn unpaid_page(&self, from: &[u8], size: usize) -> Result<Page<Order>, StorageError> {
        // Without unpaid orders, the scan would only step over tombstones.
        if self.totals()?.orders_awaiting_payment == 0 {
            return Ok(Page { records: Vec::new(), next: None });
        }
        let all = (Table::Expiry.start().to_vec(), Table::Expiry.end().to_vec());
        self.page(all, from, size, |key, _| unpaid_order(&self.records(), key).map(Some))
    }

    /// Like [`Self::orders_page`], for the orders that await payment.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn unpaid_orders_page(
        &self,
        sorted: &mut SortedKeys,
        from: &[u8],
        size: usize,
        is_wanted: impl Fn(&Order) -> bool,
    ) -> Result<Page<Order>, StorageError> {
        let walk = |position: &[u8]| {
            let page = self.unpaid_page(position, usize::MAX)?;
            Ok(page.map(|order| keys::of::<Order>(&order.id)))
        };
        sorted.page(from, size, walk, |key| {
            let order = self.records().read(key, Order::decode)?;
            let order = order.ok_or_else(|| corrupt("orders", "a listed order is missing"))?;
            Ok(Some(order).filter(&is_wanted))
        })
    }

    /// Pages through the refunds that are settled although an attempt to pay them is still open.
    /// The list of refunds due lacks them.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn outlived_refunds_page(&self, from: &[u8]) -> Result<Page<Refund>, StorageError> {
        let all = (Table::Refunds.start().to_vec(), Table::Refunds.end().to_vec());
        let is_outlived = |it: &Refund| it.settled.is_some() && it.payout.open_attempt().is_some();
        self.page(all, from, limits::REFUNDS_COUNT_PAGE_SIZE, |_, value| {
            Ok(Some(Refund::decode(value)?).filter(is_outlived))
        })
    }

    /// Like [`Self::orders_page`], for one account.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn account_orders_page(
        &self,
        account: &AccountId,
        sorted: &mut SortedKeys,
        from: &[u8],
        size: usize,
        is_wanted: impl Fn(&Order) -> bool,
    ) -> Result<Page<Order>, StorageError> {
        let walk = |position: &[u8]| {
            self.account_index_page(account, position, usize::MAX, |id| {
                Ok([keys::of::<Order>(&id)])
            })
        };
        sorted.page(from, size, walk, |key| {
            let order = self.indexed_order(account, keys::decode_order(key)?)?;
            Ok(Some(order).filter(&is_wanted))
        })
    }

    /// Pages through the payments of one gateway or of all, ordered by gateway and id. `pick`
    /// filters and maps each payment, and may read other records to do so.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn payments_page<R>(
        &self,
        from: &[u8],
        size: usize,
        gateway: Option<&Gateway>,
        pick: impl Fn(Payment) -> Result<Option<R>, StorageError>,
    ) -> Result<Page<R>, StorageError> {
        let all = || (Table::Payments.start().to_vec(), Table::Payments.end().to_vec());
        self.page(gateway.map_or_else(all, keys::payments_of), from, size, |_, value| {
            pick(Payment::decode(value)?)
        })
    }

    /// Like [`Self::payments_page`], for the payments that name an account's orders.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn account_payments_page<R>(
        &self,
        account: &AccountId,
        sorted: &mut SortedKeys,
        from: &[u8],
        size: usize,
        pick: impl Fn(Payment) -> Result<Option<R>, StorageError>,
    ) -> Result<Page<R>, StorageError> {
        let walk = |position: &[u8]| {
            let page = self.payments_by_newest_order(account, position, usize::MAX)?;
            Ok(page.map(|payment| keys::of::<Payment>(&payment.name)))
        };
        sorted.page(from, size, walk, |key| {
            let payment = self.records().read(key, Payment::decode)?;
            pick(payment.ok_or_else(|| corrupt("payments", "a listed payment is missing"))?)
        })
    }

    /// Pages through the payments that name an account's orders: the newest order first, and each
    /// order's oldest payment first. A page has all payments of its orders, so it may exceed
    /// `size`. `from` is empty or the `next` of the previous page.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn payments_by_newest_order(
        &self,
        account: &AccountId,
        from: &[u8],
        size: usize,
    ) -> Result<Page<Payment>, StorageError> {
        self.account_index_page(account, from, size, |id| self.indexed_order_payments(account, id))
    }

    /// Returns an account's refunds due, oldest first. Returns `None` if one page cannot examine
    /// all of the account's orders.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn refunds_due_to(&self, account: &AccountId) -> Result<Option<Vec<Refund>>, StorageError> {
        let page = self.account_index_page(account, &[], usize::MAX, |id| {
            let payments = self.indexed_order_payments(account, id)?;
            payments
                .iter()
                .map(|payment| self.get::<Refund>(&payment.name))
                .collect::<Result<Vec<_>, _>>()
        })?;
        if page.next.is_some() {
            return Ok(None);
        }

        let refunds = page.records.into_iter().flatten();
        let mut due: Vec<Refund> = refunds.filter(|refund| refund.settled.is_none()).collect();
        due.sort_by_key(|refund| refund.due);
        Ok(Some(due))
    }

    /// Pages through an account's orders, newest first, and returns what `read` finds for each.
    fn account_index_page<I: IntoIterator>(
        &self,
        account: &AccountId,
        from: &[u8],
        size: usize,
        read: impl Fn(OrderId) -> Result<I, StorageError>,
    ) -> Result<Page<I::Item>, StorageError> {
        // The first page has no place. A malformed position is not a fault of the store either.
        let from = keys::decode_place(from).ok();
        let mut orders = AccountIndex::new(&self.records(), account).newest_orders(from)?;
        let mut records = Vec::new();
        let mut budget = PageBudget::new();
        while let Some(placed) = orders.next_order()? {
            if records.len() >= size || !budget.spend() {
                return Ok(Page { records, next: Some(keys::place(placed.place).to_vec()) });
            }
            records.extend(read(placed.order)?);
        }
        Ok(Page { records, next: None })
    }

    /// Like [`Self::payments_page`], for the payments that name one order. If the order has too
    /// many payments to examine for one page, this falls back to scanning all payments.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn order_payments_page<R>(
        &self,
        order: OrderId,
        from: &[u8],
        size: usize,
        pick: impl Fn(Payment) -> Result<Option<R>, StorageError>,
    ) -> Result<Page<R>, StorageError> {
        let payments = self.oldest_payments(
            order,
            self.get::<Order>(&order)?.as_ref(),
            limits::LIST_RECORDS_EXAMINED_MAX,
        )?;
        if payments.len() == limits::LIST_RECORDS_EXAMINED_MAX {
            return self.payments_page(from, size, None, |payment| {
                if payment.order == order { pick(payment) } else { Ok(None) }
            });
        }
        let mut by_key: BTreeMap<_, _> = payments
            .into_iter()
            .map(|payment| (keys::of::<Payment>(&payment.name), payment))
            .collect();
        let mut records = Vec::new();
        let mut budget = PageBudget::new();
        for (key, payment) in by_key.split_off(from) {
            if records.len() == size || !budget.spend() {
                return Ok(Page { records, next: Some(key) });
            }
            records.extend(pick(payment)?);
        }
        Ok(Page { records, next: None })
    }

    /// Returns the first `size` matching corrections, by the position of the entry that they undid.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn corrections_page(
        &self,
        size: usize,
        is_wanted: impl Fn(&Correction) -> bool,
    ) -> Result<Page<Correction>, StorageError> {
        let all = (Table::Corrections.start().to_vec(), Table::Corrections.end().to_vec());
        self.only_page(all, size, |value| Ok(Some(Correction::decode(value)?).filter(&is_wanted)))
    }

    /// Returns up to `size` clerk records that have corrected entries, starting at the key `from`.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn corrected_entries_page(
        &self,
        from: &[u8],
        size: usize,
    ) -> Result<Page<ClerkRecord>, StorageError> {
        let all = (Table::Approvals.start().to_vec(), Table::Approvals.end().to_vec());
        let has_entries = |record: &ClerkRecord| record.own_entries().next().is_some();
        self.page(all, from, size, |_, value| {
            Ok(Some(ClerkRecord::decode(value)?).filter(has_entries))
        })
    }

    /// Returns the first `limit` gateways that have payments. Each costs one seek.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn gateways(&self, limit: usize) -> Result<Vec<Gateway>, StorageError> {
        let mut found = Vec::new();
        let mut from = Table::Payments.start().to_vec();
        while found.len() < limit
            && let Some(first) = self
                .records()
                .range(from, Table::Payments.end())
                .read_first(|_, value| Payment::decode(value))?
        {
            let gateway = first?.name.gateway;
            (_, from) = keys::payments_of(&gateway);
            found.push(gateway);
        }
        Ok(found)
    }

    /// Returns the first `limit` portals that have unpaid stamps or limits of their own, by name.
    pub fn portal_quotas(&self, limit: usize) -> Result<Vec<Quota>, StorageError> {
        let portals = (
            keys::successor(&Key::of::<Quota>(&QuotaHolder::Default)),
            Table::Quotas.end().to_vec(),
        );
        Ok(self.only_page(portals, limit, |value| Quota::decode(value).map(Some))?.records)
    }

    /// Returns the first `limit` refunds, due or paid, by the name of their payment.
    pub fn first_refunds(&self, limit: usize) -> Result<Vec<Refund>, StorageError> {
        let all = (Table::Refunds.start().to_vec(), Table::Refunds.end().to_vec());
        Ok(self.only_page(all, limit, |value| Refund::decode(value).map(Some))?.records)
    }

    /// Returns the webhook endpoints that are not removed, by portal.
    pub fn endpoints(&self) -> Result<Vec<Endpoint>, StorageError> {
        let all = (Table::Endpoints.start().to_vec(), Table::Endpoints.end().to_vec());
        self.every_page(&all, |value| Ok(Some(Endpoint::decode(value)?).filter(Endpoint::exists)))
    }

    /// Returns the portals' access to accounts at `now`, to compare with a new grant to `asking`.
    /// It includes disabled endpoints, because their events wait for them.
    pub fn granted_accounts(
        &self,
        asking: &str,
        now: LedgerTime,
    ) -> Result<Vec<PortalAccounts>, StorageError> {
        let mut granted = self.meta().cluster.access.portal_accounts(asking, now);
        granted.extend(self.endpoints()?.into_iter().map(|endpoint| PortalAccounts {
            portal: endpoint.portal.to_string(),
            prefix: endpoint.target.account_prefix,
        }));
        Ok(granted)
    }

    /// Returns the corrections that were made after `place` and removed a payment recorded before
    /// `place`. They are sorted by payment, oldest first. To find them, this reads all corrections
    /// that undo an entry from before `place`.
    pub fn payments_removed_since(&self, place: Place) -> Result<Vec<Correction>, StorageError> {
        let is_later_removal =
            |it: &Correction| it.place > place && matches!(it.undone, Undone::Payment(_));
        let earlier = (Table::Corrections.start().to_vec(), keys::of::<Correction>(&place));
        self.every_page(&earlier, |value| {
            Ok(Some(Correction::decode(value)?).filter(is_later_removal))
        })
    }

    fn every_page<R>(
        &self,
        range: &(Vec<u8>, Vec<u8>),
        pick: impl Fn(&[u8]) -> Result<Option<R>, StorageError>,
    ) -> Result<Vec<R>, StorageError> {
        let mut records = Vec::new();
        let mut next = Some(Vec::new());
        while let Some(from) = next {
            let page = self.page(range.clone(), &from, usize::MAX, |_, value| pick(value))?;
            records.extend(page.records);
            next = page.next;
        }
        Ok(records)
    }

    /// Reads an order that an index lists under `account`.
    pub(super) fn indexed_order(
        &self,
        account: &AccountId,
        id: OrderId,
    ) -> Result<Order, StorageError> {
        let order = self.get::<Order>(&id)?.filter(|order| order.account == *account);
        order.ok_or_else(|| corrupt("account index", "refers to no order of its account"))
    }

    /// Reads all payments that name an order which an index lists under `account`.
    fn indexed_order_payments(
        &self,
        account: &AccountId,
        id: OrderId,
    ) -> Result<Vec<Payment>, StorageError> {
        let order = self.indexed_order(account, id)?;
        self.oldest_payments(id, Some(&order), usize::MAX)
    }

    /// Reads the first page for a caller that reads no other. It does not end by time, so the
    /// answer does not depend on the machine's load.
    fn only_page<R>(
        &self,
        range: (Vec<u8>, Vec<u8>),
        size: usize,
        pick: impl Fn(&[u8]) -> Result<Option<R>, StorageError>,
    ) -> Result<Page<R>, StorageError> {
        self.page_within(PageBudget::untimed(), range, &[], size, |_, value| pick(value))
    }

    pub(super) fn page<R>(
        &self,
        range: (Vec<u8>, Vec<u8>),
        from: &[u8],
        size: usize,
        pick: impl Fn(&[u8], &[u8]) -> Result<Option<R>, StorageError>,
    ) -> Result<Page<R>, StorageError> {
        self.page_within(PageBudget::new(), range, from, size, pick)
    }

    pub(super) fn page_within<R>(
        &self,
        mut budget: PageBudget,
        (start, end): (Vec<u8>, Vec<u8>),
        from: &[u8],
        size: usize,
        pick: impl Fn(&[u8], &[u8]) -> Result<Option<R>, StorageError>,
    ) -> Result<Page<R>, StorageError> {
        let mut cursor = self.records().scan(start.max(from.to_vec()), end);
        cursor.seek_to_first();
        let mut page = Page { records: Vec::new(), next: None };
        while let Some((key, value)) = cursor.item() {
            if page.records.len() == size || !budget.spend() {
                page.next = Some(key.to_vec());
                break;
            }
            page.records.extend(pick(key, value)?);
            cursor.next();
        }
        cursor.status().map_err(rocks("list the ledger"))?;
        Ok(page)
    }
}
