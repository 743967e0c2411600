//! Reads of one account's list and queue.

use std::iter::from_fn;

use stampede_domain::{AccountId, Place};

use super::counts::Counts;
use super::{Link, NAME, OrderPage, Placed, Row, Unused, broken};
use crate::StorageError;
use crate::files::rocks;
use crate::keys::{self, Key, Table};
use crate::ledger::indexes::cross_check::require;
use crate::ledger::source::{Cursor, ReadSource, Records};

pub(in crate::ledger) struct AccountIndex<'a, S> {
    pub(super) records: Records<'a, S>,
    pub(super) account: &'a AccountId,
}

impl<'a, S: ReadSource> AccountIndex<'a, S> {
    pub(in crate::ledger) fn new(records: &Records<'a, S>, account: &'a AccountId) -> Self {
        Self { records: Records { source: records.source, drill: records.drill }, account }
    }

    fn row(&self) -> Result<Row, StorageError> {
        Ok(self.records.read(Key::account_row(self.account), Row::decode)?.unwrap_or_default())
    }

    /// Returns the unused stamps from the row alone, or `None` if the row does not count them.
    pub(in crate::ledger::indexes) fn balance(&self) -> Result<Option<Counts>, StorageError> {
        self.row().map(Row::into_balance)
    }

    fn find_link(&self, issued: Place) -> Result<Option<Link>, StorageError> {
        let link = self.records.read(keys::unused_order(self.account, issued), Link::decode)?;
        Ok(link.filter(|link| link.entry.issued == issued))
    }

    /// Reads the link of the order that was issued at `issued`. A missing link is an error.
    pub(super) fn link(&self, issued: Place) -> Result<Link, StorageError> {
        self.find_link(issued)?.ok_or_else(|| broken("an order with unused stamps is missing"))
    }

    /// Returns the entries of the queue that were issued after `after`, oldest first. If `after` is
    /// not the place of an entry, this may have to walk the queue from its start.
    pub(in crate::ledger) fn unused_after(
        &self,
        after: Option<Place>,
    ) -> Result<impl Iterator<Item = Result<Unused, StorageError>>, StorageError> {
        let row = self.row()?;
        let last = row.linked.map(|ends| ends.last);
        let mut next = row.linked.map(|ends| ends.first).filter(|_| after < last);
        if next.is_some()
            && let Some(issued) = after
            && let Some(link) = self.find_link(issued)?
        {
            next = Some(link.next);
        }
        let linked = from_fn(move || {
            let issued = next.take()?;
            let link = self.link(issued);
            if Some(issued) != last {
                next = link.as_ref().ok().map(|link| link.next);
            }
            Some(link.map(|link| link.entry))
        });
        let all = linked.chain(row.unused.into_iter().map(Ok));
        Ok(all.skip_while(move |entry| entry.as_ref().is_ok_and(|it| Some(it.issued) <= after)))
    }

    /// Returns the orders that were placed at or before `from`, or all of them.
    pub(in crate::ledger) fn newest_orders(
        &self,
        from: Option<Place>,
    ) -> Result<NewestOrders<'a>, StorageError> {
        let from = from.unwrap_or(keys::LAST_PLACE);
        let (_, end) = keys::account_range(Table::OrderPages, self.account);
        let mut older = self.records.scan(keys::order_page(self.account, from), end);
        older.seek_to_first();
        Ok(NewestOrders { from, page: self.row()?.placed, older })
    }
}

/// A cursor over an account's orders, newest first.
pub(in crate::ledger) struct NewestOrders<'a> {
    from: Place,
    page: OrderPage,
    older: Cursor<'a>,
}

impl NewestOrders<'_> {
    pub(in crate::ledger) fn next_order(&mut self) -> Result<Option<Placed>, StorageError> {
        loop {
            while let Some(placed) = self.page.orders.pop() {
                if placed.place <= self.from {
                    return Ok(Some(placed));
                }
            }
            self.older.status().map_err(rocks("list the ledger"))?;
            let older = self.older.value().map(OrderPage::decode).transpose()?;
            let may_skip_pages = self.page.previous > Some(self.from);
            let is_adjacent = self.page.previous == older.as_ref().and_then(OrderPage::newest);
            require(may_skip_pages || is_adjacent, NAME)?;
            let Some(older) = older else { return Ok(None) };
            self.page = older;
            self.older.next();
        }
    }
}
