//! Plain entries of the index by account. A plain entry is derived from a single order, whereas a
//! stored row combines many orders.
//!
//! Plain entries are never stored in the ledger. A rebuild sorts them and combines them into rows,
//! and a check splits rows back into plain entries. A plain entry's key is the key of the account's
//! row, followed by a kind and a place.

use stampede_domain::{AccountId, Order, Place};

use super::counts::{self, Counts};
use super::{Link, OrderPage, Placed, Row, Unused};
use crate::keys::{self, Key, Table};
use crate::ledger::indexes::derive::for_each_row;
use crate::ledger::source::{ReadSource, Records};
use crate::{StateDigest, StorageError};

const PLACED: u8 = 0;
const UNUSED: u8 = 1;

#[derive(Debug, Clone, Copy)]
pub(in crate::ledger::indexes) enum Entry {
    Placed(Placed),
    Unused(Unused),
}

fn plain_key(account: &AccountId, kind: u8, place: Place) -> Vec<u8> {
    let table = Table::AccountRows.start();
    [&table[..], account.as_str().as_bytes(), &[b'/', kind], &keys::place(place)].concat()
}

pub(in crate::ledger::indexes) fn entries(order: &Order) -> impl Iterator<Item = Entry> {
    let unused = Unused::from_order(order).filter(|entry| entry.stamps > 0);
    std::iter::once(Entry::Placed(Placed::from_order(order))).chain(unused.map(Entry::Unused))
}

impl Entry {
    /// Passes the entry's encoded key and value to `visit`.
    pub(in crate::ledger::indexes) fn encode<T>(
        self,
        account: &AccountId,
        visit: impl FnOnce(Vec<u8>, &[u8]) -> T,
    ) -> T {
        match self {
            Self::Placed(it) => visit(plain_key(account, PLACED, it.place), it.order.as_bytes()),
            Self::Unused(it) => visit(plain_key(account, UNUSED, it.issued), &it.encode()),
        }
    }

    pub(in crate::ledger::indexes) fn decode(
        key: &[u8],
        value: &[u8],
    ) -> Result<(AccountId, Self), StorageError> {
        let (account, rest) = keys::decode_account(key)?;
        let entry = if rest.first() == Some(&PLACED) {
            let place = keys::decode_place(rest)?;
            Self::Placed(Placed { place, order: keys::decode_order_value(value)? })
        } else {
            Self::Unused(Unused::decode(value)?)
        };
        Ok((account, entry))
    }
}

/// Combines one ledger's plain entries into rows, pages and links, and passes those to `store`. The
/// entries must be sorted by key.
pub(in crate::ledger::indexes) fn form(
    sorted: impl Iterator<Item = Result<(AccountId, Entry), StorageError>>,
    mut store: impl FnMut(Vec<u8>, &[u8]) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    let mut sorted = sorted.peekable();
    let mut row = Row::default();
    let mut value = Vec::new();
    while let Some((account, entry)) = sorted.next().transpose()? {
        match entry {
            Entry::Placed(placed) => row.push_placed(&account, placed, &mut store)?,
            Entry::Unused(unused) => row.push_unused(&account, unused, &mut store)?,
        }
        if !matches!(sorted.peek(), Some(Ok((next, _))) if *next == account) {
            row.encode_into(&mut value);
            store(Key::account_row(&account).to_vec(), &value)?;
            row.clear();
        }
    }
    Ok(())
}

/// Splits one ledger's stored index into plain entries, and passes each to `visit`. A malformed row
/// is passed on unchanged. Returns whether all entries are correctly sorted, reachable from
/// their accounts' rows, and counted there.
pub(in crate::ledger::indexes) fn check(
    records: &Records<'_, impl ReadSource>,
    visit: impl FnMut(Vec<u8>, &[u8]),
) -> Result<bool, StorageError> {
    let mut check =
        Check { visit, references: StateDigest::default(), unseen: None, is_sound: true };
    for table in [Table::AccountRows, Table::OrderPages] {
        for_each_row(records, table, |key, value| {
            if check.take(table, key, value).is_err() {
                check.is_sound = false;
                (check.visit)(key.to_vec(), value);
            }
            Ok(())
        })?;
    }
    check.end_links();

    for_each_row(records, Table::AccountEndings, |key, value| {
        check.references.remove(key, value);
        Ok(())
    })?;
    Ok(check.is_sound && check.references == StateDigest::default())
}

struct Check<V> {
    visit: V,
    /// A sum of hashes of the references between rows, pages, links and endings. Each reference is
    /// added at its source and subtracted at its target. References cannot form a cycle, so a sum
    /// of zero proves that each account has its ending, one chain of pages and one chain of links.
    references: StateDigest,
    /// The stamps that the last row counts, minus those of the links that have followed it. `None`
    /// if that row has dropped its counts.
    unseen: Option<Counts>,
    is_sound: bool,
}

impl<V: FnMut(Vec<u8>, &[u8])> Check<V> {
    fn take(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<(), StorageError> {
        let (account, rest) = keys::decode_account(key)?;
        if table == Table::OrderPages {
            self.take_page(&account, key, &OrderPage::decode(value)?);
        } else if rest.is_empty() {
            self.take_row(&account, &Row::decode(value)?);
        } else {
            self.take_link(&account, key, &Link::decode(value)?);
        }
        Ok(())
    }

    fn end_links(&mut self) {
        self.is_sound &= self.unseen.take().is_none_or(|unseen| unseen.is_empty());
    }

    fn take_row(&mut self, account: &AccountId, row: &Row) {
        self.end_links();
        self.unseen = row.is_counted().then(|| row.linked_stamps.clone());
        self.is_sound &= row.placed.previous.is_some();
        self.is_sound &= row.unused.is_sorted_by_key(|entry| entry.issued);
        self.take_orders(account, &row.placed);
        if let Some(ending) = keys::account_ending(account) {
            self.references.add(&ending, &[]);
        }
        if let Some(ends) = row.linked {
            let in_row = plain_key(account, UNUSED, row.unused[0].issued);
            self.references.add(&plain_key(account, UNUSED, ends.first), &[]);
            self.references.remove(&in_row, &keys::place(ends.last));
        }
        for entry in &row.unused {
            Entry::Unused(*entry).encode(account, &mut self.visit);
        }
    }

    fn take_link(&mut self, account: &AccountId, key: &[u8], link: &Link) {
        let issued = link.entry.issued;
        let previous = link.previous.map(keys::place);
        let previous = previous.as_slice().as_flattened();
        self.is_sound &= keys::unused_order(account, issued) == key;
        if let Some(unseen) = &mut self.unseen {
            self.is_sound &= counts::subtract(unseen, link.entry.series, link.entry.stamps).is_ok();
        }
        self.references.add(&plain_key(account, UNUSED, link.next), &keys::place(issued));
        self.references.remove(&plain_key(account, UNUSED, issued), previous);
        Entry::Unused(link.entry).encode(account, &mut self.visit);
    }

    fn take_page(&mut self, account: &AccountId, key: &[u8], page: &OrderPage) {
        let oldest = page.orders.first();
        self.is_sound &= oldest.is_some_and(|it| keys::order_page(account, it.place) == key);
        if let Some(newest) = page.newest() {
            self.references.remove(&plain_key(account, PLACED, newest), &[]);
        }
        self.take_orders(account, page);
    }

    fn take_orders(&mut self, account: &AccountId, page: &OrderPage) {
        let mut previous = page.previous;
        if let Some(place) = previous {
            self.references.add(&plain_key(account, PLACED, place), &[]);
        }
        for placed in &page.orders {
            self.is_sound &= previous < Some(placed.place);
            previous = Some(placed.place);
            Entry::Placed(*placed).encode(account, &mut self.visit);
        }
    }
}
