//! Upkeep of the index by account. One log entry reads and writes each of its rows once.

use stampede_domain::{AccountId, DrillId, Order, Place};

use super::{AccountIndex, Ends, Link, NAME, Placed, Row, Unused, broken};
use crate::keys::Key;
use crate::ledger::buffer::WriteBuffer;
use crate::ledger::indexes::cross_check::require;
use crate::ledger::source::{ReadSource, Records};
use crate::{StorageError, keys, limits};

#[derive(Clone, Copy)]
pub(super) enum Event {
    Placed(Placed),
    Issued {
        placed: Placed,
        entry: Unused,
    },
    /// Stamps were used or voided.
    Reduced {
        stamps_before: u32,
        entry: Unused,
    },
}

impl Event {
    /// Sorts by place, and then puts placing before issuing. The tie arises when a recovery receipt
    /// places and issues an order in one command.
    const fn sort_key(&self) -> (Place, bool) {
        match self {
            Self::Placed(placed) => (placed.place, false),
            Self::Issued { entry, .. } | Self::Reduced { entry, .. } => (entry.issued, true),
        }
    }
}

/// An account, and the drill that it belongs to. The drill is `None` for the real ledger.
type Owner = (Option<DrillId>, AccountId);

/// The changes of one log entry, in any order.
#[derive(Default)]
pub(in crate::ledger::indexes) struct AccountWriter {
    pub(super) events: Vec<(Owner, Event)>,
}

impl AccountWriter {
    pub(in crate::ledger::indexes) fn edit(
        &mut self,
        drill: Option<DrillId>,
        before: Option<&Order>,
        order: &Order,
    ) {
        let mut add = |event| self.events.push(((drill, order.account.clone()), event));
        let placed = Placed::from_order(order);
        if before.is_none() {
            add(Event::Placed(placed));
        }
        let stamps_before = before.map_or(0, Order::unused_stamps);
        match Unused::from_order(order).filter(|entry| entry.stamps != stamps_before) {
            Some(entry) if stamps_before == 0 => add(Event::Issued { placed, entry }),
            Some(entry) => add(Event::Reduced { stamps_before, entry }),
            None => {}
        }
    }

    /// Writes the collected changes to `buffer`. Reads from `source` must see the writes to
    /// `buffer`.
    pub(in crate::ledger::indexes) fn finish(
        mut self,
        source: &impl ReadSource,
        buffer: &WriteBuffer,
    ) -> Result<(), StorageError> {
        self.events.sort_unstable_by(|(owner, event), (other_owner, other)| {
            owner.cmp(other_owner).then_with(|| event.sort_key().cmp(&other.sort_key()))
        });
        // Reuse these allocations for all accounts.
        let mut row = Row::default();
        let mut value = Vec::new();
        for events in self.events.chunk_by(|(owner, _), (next, _)| owner == next) {
            let ((drill, account), _) = &events[0];
            let key = Key::account_row(account).in_ledger(*drill);
            row.clear();
            source.find(&key, |stored| row.fill(stored))?.transpose()?;
            let index = AccountIndex::new(&Records { source, drill: *drill }, account);
            let mut editor = Editor { index, buffer, row: &mut row };
            for (_, event) in events {
                editor.apply(*event)?;
            }
            row.encode_into(&mut value);
            buffer.put(&key, &value);
        }
        Ok(())
    }
}

impl Row {
    /// Appends an order to the list. `store` receives the key and value of each new index entry: a
    /// page of orders, or the entry by which a search finds a new account from a suffix of its id.
    pub(super) fn push_placed(
        &mut self,
        account: &AccountId,
        placed: Placed,
        mut store: impl FnMut(Vec<u8>, &[u8]) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let page = &mut self.placed;
        require(page.newest().or(page.previous) < Some(placed.place), NAME)?;
        if page.previous.is_none()
            && let Some(ending) = keys::account_ending(account)
        {
            store(ending, &[])?;
        }

        page.orders.push(placed);
        if page.previous.is_none() || page.orders.len() >= limits::ACCOUNT_ROW_ORDERS_MAX {
            store(keys::order_page(account, page.orders[0].place), &page.encode())?;
            page.previous = Some(placed.place);
            page.orders.clear();
        }
        Ok(())
    }

    /// Appends an order to the queue. If entries move from the row to new links, `store` is called
    /// with each link's key and value.
    pub(super) fn push_unused(
        &mut self,
        account: &AccountId,
        new: Unused,
        mut store: impl FnMut(Vec<u8>, &[u8]) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        if self.unused.last().is_some_and(|last| last.issued >= new.issued) {
            return Err(broken("it has an order that is newer than the ledger"));
        }
        self.unused.push(new);
        // A short queue stays in the row. Once the queue has links, the row keeps only the newest
        // entry. Moving entries in batches would save no writes, because each link has its own key.
        if self.linked.is_none() && self.unused.len() <= limits::ACCOUNT_ROW_ORDERS_MAX {
            return Ok(());
        }
        for at in 1..self.unused.len() {
            let entry = self.unused[at - 1];
            let previous = self.linked.map(|ends| ends.last);
            let link = Link { previous, next: self.unused[at].issued, entry };
            store(keys::unused_order(account, entry.issued), &link.encode())?;
            self.count_link(&entry);
            let first = self.linked.map_or(entry.issued, |ends| ends.first);
            self.linked = Some(Ends { first, last: entry.issued });
        }
        self.unused.clear();
        self.unused.push(new);
        Ok(())
    }
}

/// Changes one account. It writes pages and links, and leaves the row's write to its caller.
struct Editor<'a, S> {
    index: AccountIndex<'a, S>,
    buffer: &'a WriteBuffer,
    row: &'a mut Row,
}

impl<S: ReadSource> Editor<'_, S> {
    fn apply(&mut self, event: Event) -> Result<(), StorageError> {
        let account = self.index.account;
        let drill = self.index.records.drill;
        let buffer = self.buffer;
        let store = |key: Vec<u8>, value: &[u8]| -> Result<(), StorageError> {
            buffer.insert(&keys::in_ledger(drill, key), value);
            Ok(())
        };
        match event {
            Event::Placed(placed) => self.row.push_placed(account, placed, store),
            Event::Issued { placed, entry } => {
                let page = &self.row.placed;
                let is_paged = Some(placed.place) <= page.previous;
                require(is_paged || page.orders.contains(&placed), NAME)?;
                self.row.push_unused(account, entry, store)
            }
            Event::Reduced { stamps_before, entry } => {
                let before = Unused { stamps: stamps_before, ..entry };
                match self.row.unused.iter().position(|it| *it == before) {
                    Some(at) => self.reduce_in_row(at, entry),
                    None => self.reduce_link(before, entry),
                }
            }
        }
    }

    fn reduce_in_row(&mut self, at: usize, entry: Unused) -> Result<(), StorageError> {
        if entry.stamps > 0 {
            self.row.unused[at] = entry;
            return Ok(());
        }
        self.row.unused.remove(at);
        // The last link points to the entry that was just removed, so move that link into the row.
        if let Some(ends) = self.row.linked {
            let link = self.index.link(ends.last)?;
            self.buffer.delete(&self.link_key(ends.last));
            self.row.discount(link.entry.series, link.entry.stamps)?;
            self.row.unused.push(link.entry);
            self.row.linked = link.previous.map(|last| Ends { last, ..ends });
        }
        Ok(())
    }

    fn reduce_link(&mut self, before: Unused, entry: Unused) -> Result<(), StorageError> {
        let link = self.index.link(entry.issued)?;
        let is_within = |ends: &Ends| (ends.first..=ends.last).contains(&entry.issued);
        let ends = self.row.linked.filter(|ends| is_within(ends) && link.entry == before);
        let ends = ends.ok_or_else(|| broken("an entry differs from its order"))?;
        self.row.discount(entry.series, before.stamps - entry.stamps)?;
        if entry.stamps > 0 {
            self.put_link(&Link { entry, ..link });
            return Ok(());
        }
        self.buffer.delete(&self.link_key(entry.issued));
        if let Some(previous) = link.previous {
            self.put_link(&Link { next: link.next, ..self.index.link(previous)? });
        }
        if entry.issued == ends.last {
            self.row.linked = link.previous.map(|last| Ends { last, ..ends });
        } else {
            self.put_link(&Link { previous: link.previous, ..self.index.link(link.next)? });
            if entry.issued == ends.first {
                self.row.linked = Some(Ends { first: link.next, ..ends });
            }
        }
        Ok(())
    }

    fn link_key(&self, issued: Place) -> Vec<u8> {
        keys::in_ledger(self.index.records.drill, keys::unused_order(self.index.account, issued))
    }

    fn put_link(&self, link: &Link) {
        self.buffer.put(&self.link_key(link.entry.issued), &link.encode());
    }
}
