//! Index of each account's orders that have unused stamps: a queue in the order of their issue.
//!
//! The queue is a circular, doubly linked list, stored as a group (`groups`). So issuing, stamping
//! and voiding each take a few point look-ups, however many orders the account has had. A range
//! read would have to visit every level-0 file, and step over the tombstones of spent orders.

use stampede_domain::{AccountId, Order, OrderId, Place, SeriesCode};

use crate::StorageError;
use crate::codec::corrupt;
use crate::keys::{self, PLACE_BYTES};
use crate::ledger::buffer::WriteBuffer;
use crate::ledger::source::{ReadSource, Records};

const ENTRY_BYTES: usize = 3 * PLACE_BYTES + 23;

/// Stored as issued(12) previous(12) next(12) order id(16) code(3) stamps(4).
#[derive(Debug, Clone, Copy)]
pub(super) struct Entry {
    /// Identifies the entry within its account.
    pub(super) issued: Place,
    pub(super) previous: Place,
    pub(super) next: Place,
    pub(super) order: OrderId,
    pub(super) series: SeriesCode,
    pub(super) stamps: u32,
}

pub(super) fn broken(what: &str) -> StorageError {
    corrupt("index of unused stamps", what)
}

impl Entry {
    /// Returns the entry of an issued order, as a queue of its own.
    pub(super) fn of(order: &Order) -> Option<Self> {
        let issued = order.issue()?.place;
        let stamps = order.unused_stamps();
        Some(Self {
            issued,
            previous: issued,
            next: issued,
            order: order.id,
            series: order.series,
            stamps,
        })
    }

    pub(super) const fn unlinked(self) -> Self {
        Self { previous: self.issued, next: self.issued, ..self }
    }

    pub(super) fn encode(self) -> [u8; ENTRY_BYTES] {
        let mut value = [0; ENTRY_BYTES];
        for (field, place) in
            value.chunks_exact_mut(PLACE_BYTES).zip([self.issued, self.previous, self.next])
        {
            field.copy_from_slice(&keys::place(place));
        }
        let rest = &mut value[3 * PLACE_BYTES..];
        rest[..16].copy_from_slice(self.order.as_bytes());
        rest[16..19].copy_from_slice(self.series.as_bytes());
        rest[19..].copy_from_slice(&self.stamps.to_be_bytes());
        value
    }

    pub(super) fn decode(value: &[u8]) -> Result<Self, StorageError> {
        let decoded = || {
            let place = |nth: usize| keys::decode_place(value.get(..nth * PLACE_BYTES)?).ok();
            let (order, rest) = value.get(3 * PLACE_BYTES..)?.split_first_chunk()?;
            let (series, stamps) = rest.split_last_chunk()?;
            let order = OrderId::from_bytes(*order);
            let series = SeriesCode::new(str::from_utf8(series).ok()?).ok()?;
            Some(Self {
                issued: place(1)?,
                previous: place(2)?,
                next: place(3)?,
                order,
                series,
                stamps: u32::from_be_bytes(*stamps),
            })
        };
        decoded().ok_or_else(|| broken("a value is malformed"))
    }
}

/// One account's queue. Where a method takes an `Option<Place>`, `None` means the first entry.
pub(super) struct Queue<'a, S> {
    pub(super) records: &'a Records<'a, S>,
    pub(super) account: &'a AccountId,
}

impl<S: ReadSource> Queue<'_, S> {
    fn find(&self, issued: Option<Place>) -> Result<Option<Entry>, StorageError> {
        self.records.read(keys::unused_order(self.account, issued), Entry::decode)
    }

    /// Reads an entry that the queue must have, and that is not the first.
    fn get(&self, issued: Place) -> Result<Entry, StorageError> {
        self.find(Some(issued))?
            .filter(|entry| entry.issued == issued)
            .ok_or_else(|| broken("an entry is missing"))
    }

    /// Returns the entry after `entry`, or `None` after the last.
    pub(super) fn following(&self, entry: &Entry) -> Result<Option<Entry>, StorageError> {
        (entry.next > entry.issued).then(|| self.get(entry.next)).transpose()
    }

    /// Returns the oldest entry that was issued after `after`. That is quick if the queue has an
    /// entry at `after`.
    pub(super) fn first_after(&self, after: Option<Place>) -> Result<Option<Entry>, StorageError> {
        let mut found = self.find(None)?;
        if found.is_some_and(|first| Some(first.issued) < after) {
            found = self.find(after)?.or(found);
        }
        while let Some(entry) = found.filter(|entry| Some(entry.issued) <= after) {
            found = self.following(&entry)?;
        }
        Ok(found)
    }

    /// Reads all that [`Self::push`] would read.
    pub(super) fn read_ends(&self) -> Result<(), StorageError> {
        self.find(None)?
            .filter(|first| first.previous != first.issued)
            .map_or(Ok(()), |first| self.get(first.previous).map(drop))
    }

    fn key(&self, issued: Option<Place>) -> Vec<u8> {
        keys::in_ledger(self.records.drill, keys::unused_order(self.account, issued))
    }

    /// Changes an entry. If it is `first`, the caller writes it.
    fn edit(
        &self,
        buffer: &WriteBuffer,
        first: &mut Entry,
        issued: Place,
        change: impl FnOnce(&mut Entry),
    ) -> Result<(), StorageError> {
        if issued == first.issued {
            change(first);
        } else {
            let mut entry = self.get(issued)?;
            change(&mut entry);
            buffer.put(&self.key(Some(issued)), &entry.encode());
        }
        Ok(())
    }

    /// Appends an order that was just issued. The records must read from `buffer`.
    pub(super) fn push(&self, buffer: &WriteBuffer, new: Entry) -> Result<(), StorageError> {
        let Some(mut first) = self.find(None)? else {
            buffer.insert(&self.key(None), &new.encode());
            return Ok(());
        };
        let last = std::mem::replace(&mut first.previous, new.issued);
        if last >= new.issued {
            return Err(broken("it has an order that is newer than the ledger"));
        }
        self.edit(buffer, &mut first, last, |last| last.next = new.issued)?;
        buffer.insert(
            &self.key(Some(new.issued)),
            &Entry { previous: last, next: first.issued, ..new }.encode(),
        );
        buffer.put(&self.key(None), &first.encode());
        Ok(())
    }

    /// Stores an order's lower number of unused stamps, and removes the order if that is 0.
    pub(super) fn update(
        &self,
        buffer: &WriteBuffer,
        Entry { issued, stamps, .. }: Entry,
    ) -> Result<(), StorageError> {
        let mut first = self.find(None)?.ok_or_else(|| broken("an account is missing"))?;
        let is_first = issued == first.issued;
        let entry = if is_first { first } else { self.get(issued)? };
        if stamps > 0 {
            buffer
                .put(&self.key((!is_first).then_some(issued)), &Entry { stamps, ..entry }.encode());
        } else if entry.next == issued {
            buffer.delete(&self.key(None));
        } else {
            if is_first {
                first = self.get(entry.next)?;
            }
            buffer.delete(&self.key(Some(if is_first { entry.next } else { issued })));
            self.edit(buffer, &mut first, entry.previous, |previous| previous.next = entry.next)?;
            self.edit(buffer, &mut first, entry.next, |next| next.previous = entry.previous)?;
            buffer.put(&self.key(None), &first.encode());
        }
        Ok(())
    }
}
