//! Index of each account's issued orders, in the order of their issue, with their unused stamps.
//!
//! An order is *spent* once it has no unused stamp, and it stays so. Deleting its entry would leave
//! a tombstone, and a search for the oldest unused stamp would have to step over all of those.
//! Instead, consecutive spent orders form a *run*, whose first and last entry refer to each other.
//! A search jumps over a run with one seek, and a newly spent order joins the runs beside it with
//! two. Nothing reads the entries inside a run.

use crate::domain::{AccountId, DrillId, Order, OrderId, Place, SeriesCode};
use crate::storage::StorageError;
use crate::storage::codec::corrupt;
use crate::storage::files::rocks;
use crate::storage::keys::{self, Table};
use crate::storage::ledger::buffer::WriteBuffer;
use crate::storage::ledger::source::{Cursor, ReadSource, Records};

#[derive(Debug, Clone, Copy)]
pub(super) struct Unused {
    pub(super) order: OrderId,
    pub(super) series: SeriesCode,
    pub(super) stamps: u32,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Entry {
    /// Stored as order id(16) code(3) stamps(4). `stamps` is 0 only until [`join_runs`] has run.
    Unused(Unused),
    /// Stored as place(12). A run of one order refers to itself.
    Spent { other_end: Place },
}

impl Entry {
    pub(super) fn of(order: &Order) -> Self {
        Self::Unused(Unused { order: order.id, series: order.series, stamps: order.unused_stamps() })
    }

    pub(super) fn put(self, buffer: &WriteBuffer, drill: Option<DrillId>, account: &AccountId, issued: Place) {
        self.with_value(|value| buffer.put(&keys::in_ledger(drill, keys::issued_order(account, issued)), value));
    }

    /// Passes the stored form to `write`.
    pub(super) fn with_value<T>(self, write: impl FnOnce(&[u8]) -> T) -> T {
        match self {
            Self::Unused(Unused { order, series, stamps }) => {
                let mut value = [0; 23];
                value[..16].copy_from_slice(order.as_bytes());
                value[16..19].copy_from_slice(series.as_bytes());
                value[19..].copy_from_slice(&stamps.to_be_bytes());
                write(&value)
            }
            Self::Spent { other_end } => write(&keys::place(other_end)),
        }
    }

    pub(super) fn decode(value: &[u8]) -> Result<Self, StorageError> {
        if value.len() == keys::PLACE_BYTES {
            return Ok(Self::Spent { other_end: keys::decode_place(value)? });
        }
        let unused = || {
            let (order, rest) = value.split_first_chunk()?;
            let (series, stamps) = rest.split_last_chunk()?;
            let series = SeriesCode::new(str::from_utf8(series).ok()?).ok()?;
            Some(Unused { order: OrderId::from_bytes(*order), series, stamps: u32::from_be_bytes(*stamps) })
        };
        unused().map(Self::Unused).ok_or_else(|| corrupt("index of issued orders", "a value is malformed"))
    }
}

/// Marks orders as spent, each in one run with its spent neighbours. They are given by account and
/// place of issue.
pub(super) fn join_runs<'a>(
    records: &Records<'_, impl ReadSource>,
    buffer: &WriteBuffer,
    spent: impl Iterator<Item = (&'a AccountId, Place)>,
) -> Result<(), StorageError> {
    // They share a cursor, because creating one costs more than a seek.
    let mut cursor = records.range(Table::IssuedOrders.start(), Table::IssuedOrders.end());
    for (account, issued) in spent {
        let key = keys::issued_order(account, issued);
        let end_of_run = |cursor: &Cursor<'_>| -> Result<Place, StorageError> {
            cursor.status().map_err(rocks("read the ledger"))?;
            let neighbour = cursor.item().filter(|(other, _)| other.starts_with(&key[..key.len() - keys::PLACE_BYTES]));
            Ok(match neighbour.map(|(_, value)| Entry::decode(value)).transpose()? {
                Some(Entry::Spent { other_end }) => other_end,
                Some(Entry::Unused(_)) | None => issued,
            })
        };
        cursor.seek_before(&key);
        let first = end_of_run(&cursor)?;
        cursor.seek(&keys::successor(&key));
        let last = end_of_run(&cursor)?;

        Entry::Spent { other_end: last }.put(buffer, records.drill, account, first);
        if last != first {
            Entry::Spent { other_end: first }.put(buffer, records.drill, account, last);
        }
        if first != issued && last != issued {
            Entry::Spent { other_end: last }.put(buffer, records.drill, account, issued);
        }
    }
    Ok(())
}

/// Checks the links of the runs, given all entries of one ledger in key order. Links depend on the
/// order in which orders were spent, so the records do not determine them.
#[derive(Default)]
pub(super) struct RunCheck {
    run: Option<Run>,
    is_broken: bool,
}

/// Stored places compare like the places themselves.
type StoredPlace = [u8; keys::PLACE_BYTES];

struct Run {
    account_prefix: Vec<u8>,
    first: StoredPlace,
    first_link: StoredPlace,
    last: StoredPlace,
    last_link: StoredPlace,
}

impl RunCheck {
    /// Takes the next entry, and returns the value that it would have as a run of its own.
    pub(super) fn unlink<'a>(&mut self, key: &'a [u8], value: &'a [u8]) -> &'a [u8] {
        let (Some((prefix, issued)), Ok(link)) = (key.split_last_chunk(), StoredPlace::try_from(value)) else {
            self.end_run();
            return value;
        };
        if let Some(run) = self.run.as_mut().filter(|run| run.account_prefix == prefix) {
            // An entry inside a run keeps a link to an end of the shorter run that it was in.
            self.is_broken |= !(run.first..=run.first_link).contains(&link);
            (run.last, run.last_link) = (*issued, link);
        } else {
            self.end_run();
            self.run =
                Some(Run { account_prefix: prefix.to_vec(), first: *issued, first_link: link, last: *issued, last_link: link });
        }
        issued
    }

    fn end_run(&mut self) {
        self.is_broken |= self.run.take().is_some_and(|run| run.first_link != run.last || run.last_link != run.first);
    }

    /// Returns whether all links are right.
    pub(super) fn finish(mut self) -> bool {
        self.end_run();
        !self.is_broken
    }
}

/// Walks over the orders of one account that have unused stamps, oldest issue first.
pub(super) struct UnusedOrders<'a> {
    account: &'a AccountId,
    cursor: Cursor<'a>,
}

impl<'a> UnusedOrders<'a> {
    /// Starts after the order that was issued at `after`.
    pub(super) fn new(records: &Records<'a, impl ReadSource>, account: &'a AccountId, after: Option<Place>) -> Self {
        let (start, end) = keys::of_account(Table::IssuedOrders, account);
        let mut cursor = records.range(after.map_or(start, |after| keys::successor(&keys::issued_order(account, after))), end);
        cursor.seek_to_first();
        Self { account, cursor }
    }

    /// Returns the next order, and the place of its issue.
    pub(super) fn advance(&mut self) -> Result<Option<(Place, Unused)>, StorageError> {
        while let Some((key, value)) = self.cursor.item() {
            let issued = keys::decode_place(key)?;
            match Entry::decode(value)? {
                Entry::Unused(unused) => {
                    self.cursor.next();
                    return Ok(Some((issued, unused)));
                }
                Entry::Spent { other_end } if other_end > issued => {
                    self.cursor.seek(&keys::successor(&keys::issued_order(self.account, other_end)));
                }
                Entry::Spent { .. } => self.cursor.next(),
            }
        }
        self.cursor.status().map_err(rocks("read the ledger"))?;
        Ok(None)
    }
}
