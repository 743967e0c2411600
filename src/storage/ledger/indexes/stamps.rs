//! Pages of the stamps that an account has used.
//!
//! No index lists the stamps by time. An unfiltered list therefore walks the account's orders, and
//! sorts the stampings of one order at a time. A filtered list reads the index of stampings by
//! account.

use std::cmp::Reverse;

use stampede_domain::stamping::DocumentRef;
use stampede_domain::{
    AccountId, DocumentDigest, LedgerView, Place, SeriesCode, StampNumber, Stamping,
};

use super::accounts::AccountIndex;
use crate::codec::corrupt;
use crate::files::rocks;
use crate::keys::Key;
use crate::ledger::view::RocksView;
use crate::{StorageError, keys, limits};

/// One serial of a stamping.
#[derive(Debug)]
pub struct UsedStamp {
    pub stamping: Stamping,
    pub series: SeriesCode,
    pub number: StampNumber,
    /// The digests of its sealed files, oldest first.
    pub sealed: Vec<DocumentDigest>,
}

/// A stamp's position in a list. It is the same on every node, and never changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StampCursor {
    /// The position of the command that placed the stamp's order. A filtered list ignores it.
    pub order: Place,
    pub stamping: Place,
    /// How many of the stamping's serials come before this stamp.
    pub serial: usize,
}

#[derive(Debug, Default)]
pub struct StampPage {
    pub stamps: Vec<UsedStamp>,
    /// Where the next page starts, or `None` after the last.
    pub next: Option<StampCursor>,
}

#[derive(Debug, Clone)]
pub struct StampQuery {
    pub account: AccountId,
    pub document: Option<DocumentDigest>,
    pub reference: Option<DocumentRef>,
    pub from: Option<StampCursor>,
    pub size: usize,
}

impl RocksView {
    /// Returns a page of an account's used stamps. After reading
    /// [`limits::LIST_RECORDS_EXAMINED_MAX`] records, it finishes the current order and stops.
    pub fn stamps_page(&self, query: &StampQuery) -> Result<StampPage, StorageError> {
        match query.reference.map(DocumentRef::index_key).or(query.document) {
            Some(key) => self.stamps_under(key, query),
            None => self.stamps_by_order(query),
        }
    }

    /// Lists the stamps by order, newest order first. Within an order, the newest stamping comes
    /// first.
    fn stamps_by_order(&self, query: &StampQuery) -> Result<StampPage, StorageError> {
        let account = &query.account;
        let from = query.from;
        let index = AccountIndex::new(&self.records(), account);
        let mut orders = index.newest_orders(from.map(|from| from.order))?;
        // After a restore, an order with no used stamps cannot be skipped, because a recovery
        // receipt may have added a stamping to it.
        let is_restored = self.totals()?.recovery.has_begun();
        let mut page = StampPage::default();
        let mut examined = 0;
        while let Some(placed) = orders.next_order()? {
            let order = self.indexed_order(account, placed.order)?;
            if examined >= limits::LIST_RECORDS_EXAMINED_MAX {
                page.next = Some(StampCursor {
                    order: order.placed,
                    stamping: keys::LAST_PLACE,
                    serial: 0,
                });
                return Ok(page);
            }
            let mut stampings = if order.stamped() > 0 || is_restored {
                self.stampings_of_order(&order, usize::MAX)?
            } else {
                Vec::new()
            };
            examined += 1 + stampings.len();
            stampings.retain(|it| {
                from.is_none_or(|from| from.order != order.placed || it.place <= from.stamping)
            });
            stampings.sort_by_key(|stamping| Reverse(stamping.place));
            for stamping in stampings {
                self.add_serials(&mut page, query, order.placed, stamping)?;
                if page.next.is_some() {
                    return Ok(page);
                }
            }
        }
        Ok(page)
    }

    /// The stampings that the account's index has under `key`, earliest first.
    fn stamps_under(
        &self,
        key: DocumentDigest,
        query: &StampQuery,
    ) -> Result<StampPage, StorageError> {
        // The first stamping is stored as the group's head, whose key has no place. A page that
        // continues that stamping must therefore start at the head.
        let head = Key::account_stamping(&query.account, key, None);
        let first = self.records().read(head, |value| {
            keys::decode_place(value.get(..keys::PLACE_BYTES).unwrap_or_default())
        })?;
        let from = query.from.map(|from| from.stamping).filter(|from| Some(*from) > first);
        let [start, end] = [from, Some(keys::LAST_PLACE)]
            .map(|place| Key::account_stamping(&query.account, key, place).to_vec());
        let mut cursor = self.records().range(start, end);
        let mut page = StampPage::default();
        cursor.seek_to_first();
        // This loop needs no limit on the rows that it skips. It skips only other documents with
        // the same reference, and only a restore can create those.
        while page.next.is_none()
            && let Some(value) = cursor.value()
        {
            let (order, own_key) = keys::decode_account_stamping_value(value)?;
            let stamping = self.stamping(order, own_key.unwrap_or(key))?;
            let stamping = stamping
                .ok_or_else(|| corrupt("index of stampings by account", "refers to no stamping"))?;
            if query.document.is_none_or(|document| document == stamping.document)
                && query.reference.is_none_or(|reference| stamping.reference == Some(reference))
            {
                self.add_serials(&mut page, query, keys::FIRST_PLACE, stamping)?;
            }
            cursor.next();
        }
        cursor.status().map_err(rocks("list the ledger"))?;
        Ok(page)
    }

    /// Adds the stamping's serials to `page`, skipping those that earlier pages listed. If the page
    /// fills up, `page.next` points to the first serial that was left out.
    fn add_serials(
        &self,
        page: &mut StampPage,
        query: &StampQuery,
        order: Place,
        stamping: Stamping,
    ) -> Result<(), StorageError> {
        let listed =
            query.from.filter(|from| from.stamping == stamping.place).map_or(0, |from| from.serial);
        for (serial, (series, number)) in stamping.serials().enumerate().skip(listed) {
            if page.stamps.len() == query.size {
                page.next = Some(StampCursor { order, stamping: stamping.place, serial });
                break;
            }
            let sealed = self
                .seals(series, number)?
                .into_iter()
                .flat_map(|seals| seals.files)
                .map(|seal| seal.file)
                .collect();
            page.stamps.push(UsedStamp { stamping, series, number, sealed });
        }
        Ok(())
    }
}
