//! Stored forms of the index by account. Each sale rewrites a row, so they are compact.
//!
//! ```text
//! page    [previous] count {placed order id(16)}
//! row     page [first last count {code(3) stamps}] {entry}
//! link    [previous] next entry
//! entry   issued position order id(16) code(3) stamps
//! ```
//!
//! Numbers are varints, and a place is two varints. A part in `[]` is optional: it is preceded by
//! the byte 1 if present, and replaced by the byte 0 if absent. If an entry's order is also in the
//! row's page, `position` is the order's position in that page, counted from 1, and the order id is
//! omitted. Otherwise `position` is 0.

use prost::encoding::{decode_varint, encode_varint};
use stampede_domain::{OrderId, Place, SeriesCode};

use super::{Ends, Link, OrderPage, Placed, Row, Unused, broken};
use crate::StorageError;

/// A capacity that fits any encoded link. It also fits any entry, because a link contains an entry.
const LINK_BYTES: usize = 72;

impl Row {
    /// Encodes the row into `value`, replacing its contents.
    pub(super) fn encode_into(&self, value: &mut Vec<u8>) {
        value.clear();
        put_page(value, &self.placed);
        put_optional_place(value, self.linked.map(|ends| ends.first));
        if let Some(ends) = self.linked {
            put_place(value, ends.last);
            encode_varint(self.linked_stamps.len() as u64, value);
            for (series, stamps) in &self.linked_stamps {
                value.extend_from_slice(series.as_bytes());
                encode_varint(*stamps, value);
            }
        }
        for entry in &self.unused {
            put_entry(value, entry, &self.placed.orders);
        }
    }

    /// Empties the row, and keeps its memory.
    pub(super) fn clear(&mut self) {
        self.placed.previous = None;
        self.placed.orders.clear();
        self.linked = None;
        self.linked_stamps.clear();
        self.unused.clear();
    }

    /// Decodes into a row that is empty.
    pub(super) fn fill(&mut self, value: &[u8]) -> Result<(), StorageError> {
        read_whole(value, |input| {
            input.fill_page(&mut self.placed)?;
            if let Some(first) = input.optional_place()? {
                self.linked = Some(Ends { first, last: input.place()? });
                for _ in 0..input.number::<usize>()? {
                    self.linked_stamps.insert(input.series()?, input.number()?);
                }
            }
            while !input.0.is_empty() {
                self.unused.push(input.entry(&self.placed.orders)?);
            }
            (self.linked.is_none() || self.unused.len() == 1).then_some(())
        })
    }

    pub(super) fn decode(value: &[u8]) -> Result<Self, StorageError> {
        let mut row = Self::default();
        row.fill(value)?;
        Ok(row)
    }
}

impl OrderPage {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(size_of_val(self.orders.as_slice()));
        put_page(&mut value, self);
        value
    }

    pub(super) fn decode(value: &[u8]) -> Result<Self, StorageError> {
        let mut page = Self::default();
        read_whole(value, |input| input.fill_page(&mut page))?;
        Ok(page)
    }
}

impl Link {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(LINK_BYTES);
        put_optional_place(&mut value, self.previous);
        put_place(&mut value, self.next);
        put_entry(&mut value, &self.entry, &[]);
        value
    }

    /// Rejects a link whose neighbours are out of order, so that following links can never loop.
    pub(super) fn decode(value: &[u8]) -> Result<Self, StorageError> {
        read_whole(value, |input| {
            let previous = input.optional_place()?;
            let next = input.place()?;
            let entry = input.entry(&[])?;
            let is_ordered = previous < Some(entry.issued) && entry.issued < next;
            is_ordered.then_some(Self { previous, next, entry })
        })
    }
}

impl Unused {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(LINK_BYTES);
        put_entry(&mut value, self, &[]);
        value
    }

    pub(super) fn decode(value: &[u8]) -> Result<Self, StorageError> {
        read_whole(value, |input| input.entry(&[]))
    }
}

fn put_place(value: &mut Vec<u8>, place: Place) {
    encode_varint(place.log_index, value);
    encode_varint(u64::from(place.offset), value);
}

fn put_optional_place(value: &mut Vec<u8>, place: Option<Place>) {
    value.push(u8::from(place.is_some()));
    if let Some(place) = place {
        put_place(value, place);
    }
}

fn put_page(value: &mut Vec<u8>, page: &OrderPage) {
    put_optional_place(value, page.previous);
    encode_varint(page.orders.len() as u64, value);
    for placed in &page.orders {
        put_place(value, placed.place);
        value.extend_from_slice(placed.order.as_bytes());
    }
}

fn put_entry(value: &mut Vec<u8>, entry: &Unused, listed: &[Placed]) {
    put_place(value, entry.issued);
    if let Some(at) = listed.iter().position(|placed| placed.order == entry.order) {
        encode_varint(at as u64 + 1, value);
    } else {
        value.push(0);
        value.extend_from_slice(entry.order.as_bytes());
    }
    value.extend_from_slice(entry.series.as_bytes());
    encode_varint(u64::from(entry.stamps), value);
}

fn read_whole<T>(
    value: &[u8],
    read: impl FnOnce(&mut Input<'_>) -> Option<T>,
) -> Result<T, StorageError> {
    let mut input = Input(value);
    let decoded = read(&mut input);
    decoded.filter(|_| input.0.is_empty()).ok_or_else(|| broken("a value is malformed"))
}

/// The unread part of a value. Each method returns `None` if the bytes are malformed.
struct Input<'a>(&'a [u8]);

impl Input<'_> {
    fn bytes<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (bytes, rest) = self.0.split_first_chunk::<N>()?;
        self.0 = rest;
        Some(*bytes)
    }

    fn number<T: TryFrom<u64>>(&mut self) -> Option<T> {
        let number = decode_varint(&mut self.0).ok()?;
        T::try_from(number).ok()
    }

    fn place(&mut self) -> Option<Place> {
        Some(Place { log_index: self.number()?, offset: self.number()? })
    }

    fn optional_place(&mut self) -> Option<Option<Place>> {
        match self.bytes::<1>()? {
            [0] => Some(None),
            [1] => self.place().map(Some),
            _ => None,
        }
    }

    fn series(&mut self) -> Option<SeriesCode> {
        let code = self.bytes::<3>()?;
        SeriesCode::new(str::from_utf8(&code).ok()?).ok()
    }

    fn fill_page(&mut self, page: &mut OrderPage) -> Option<()> {
        page.previous = self.optional_place()?;
        for _ in 0..self.number::<usize>()? {
            let place = self.place()?;
            let order = OrderId::from_bytes(self.bytes()?);
            page.orders.push(Placed { place, order });
        }
        Some(())
    }

    fn entry(&mut self, listed: &[Placed]) -> Option<Unused> {
        let issued = self.place()?;
        let order = match self.number::<usize>()? {
            0 => OrderId::from_bytes(self.bytes()?),
            position => listed.get(position - 1)?.order,
        };
        Some(Unused { issued, order, series: self.series()?, stamps: self.number()? })
    }
}
