//! Pages of the stamps that an account has used.
//!
//! An unfiltered list reads the account's list of stampings, which is stored in the order of the
//! pages. A filtered list reads the index of stampings by document and reference.

use stampede_domain::stamping::{DocumentRef, Seals};
use stampede_domain::{
    AccountId, DocumentDigest, LedgerView, Place, SeriesCode, StampNumber, Stamping,
};

use crate::codec::corrupt;
use crate::files::rocks;
use crate::keys::{Key, Table};
use crate::ledger::view::RocksView;
use crate::{StorageError, keys};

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

pub(super) fn no_stamping() -> StorageError {
    corrupt("index of stampings by account", "refers to no stamping")
}

impl RocksView {
    /// Returns a page of an account's used stamps. Only the last page is short.
    pub fn stamps_page(&self, query: &StampQuery) -> Result<StampPage, StorageError> {
        match query.reference.map(DocumentRef::index_key).or(query.document) {
            Some(key) => self.stamps_under(key, query),
            None => self.stamps_by_order(query),
        }
    }

    /// Lists the stamps by order, newest order first. Within an order, the newest stamping comes
    /// first.
    fn stamps_by_order(&self, query: &StampQuery) -> Result<StampPage, StorageError> {
        let (mut start, end) = keys::account_range(Table::StampingLists, &query.account);
        if let Some(from) = query.from {
            start = keys::listed_stamping(&query.account, from.order, from.stamping);
        }
        let mut cursor = self.records().range(start, end);
        let mut page = StampPage::default();
        cursor.seek_to_first();
        while page.next.is_none()
            && let Some((key, value)) = cursor.item()
        {
            let (placed, stamped) = keys::decode_listed_stamping(key)?;
            let (order, own_key) = keys::decode_listed_stamping_value(value)?;
            let stamping =
                self.get::<Stamping>(&(order, own_key))?.filter(|it| it.place == stamped);
            self.add_serials(&mut page, query, placed, stamping.ok_or_else(no_stamping)?)?;
            cursor.next();
        }
        cursor.status().map_err(rocks("list the ledger"))?;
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
            let stamping =
                self.get::<Stamping>(&(order, own_key.unwrap_or(key)))?.ok_or_else(no_stamping)?;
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
                .get::<Seals>(&(series, number))?
                .into_iter()
                .flat_map(|seals| seals.files)
                .map(|seal| seal.file)
                .collect();
            page.stamps.push(UsedStamp { stamping, series, number, sealed });
        }
        Ok(())
    }
}
