//! Index of each account's orders. It has two parts. The *list* has all orders, sorted by when they
//! were placed. The *queue* has the orders with unused stamps, sorted by when they were issued.
//!
//! One row for each account has the newest part of both, so a sale reads no other key. Older
//! parts move out of the row, which bounds its size:
//!
//! - The list moves to pages, which never change. An account's first order gets a page at once. If
//!   the row is lost, that page proves that the account has orders.
//! - The queue moves to a doubly linked list with one key for each order, because a stamping or a
//!   void may name any order. A range read would have to visit every level-0 file. The row
//!   counts the stamps in the links (`counts`).
//!
//! An account's first order may also store its *ending*: the reversed id, by which a search finds
//! the id's last part ([`crate::keys::account_ending`]).
//!
//! Replicas may divide a queue differently between the row and the linked list, but reads return
//! the same entries on all of them.

mod counts;
mod encoding;
pub(super) mod plain;
mod reads;
#[cfg(test)]
mod tests;
pub(super) mod writes;

pub(in crate::ledger) use reads::AccountIndex;
use stampede_domain::{Order, OrderId, Place, SeriesCode};

use self::counts::Counts;
use crate::StorageError;
use crate::codec::corrupt;

/// The name of the index in errors.
pub(super) const NAME: &str = "account index";

pub(super) fn broken(cause: &str) -> StorageError {
    corrupt(NAME, cause)
}

/// An entry of the list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::ledger) struct Placed {
    pub(in crate::ledger) place: Place,
    pub(in crate::ledger) order: OrderId,
}

impl Placed {
    pub(super) const fn from_order(order: &Order) -> Self {
        Self { place: order.placed, order: order.id }
    }
}

/// An entry of the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::ledger) struct Unused {
    pub(super) issued: Place,
    pub(in crate::ledger) order: OrderId,
    pub(super) series: SeriesCode,
    pub(super) stamps: u32,
}

impl Unused {
    /// Returns `None` if the order was never issued.
    pub(super) fn from_order(order: &Order) -> Option<Self> {
        let issued = order.issue()?.place;
        Some(Self { issued, order: order.id, series: order.series, stamps: order.unused_stamps() })
    }
}

/// The newest part of an account's list and queue. An account without orders has the default row,
/// which is not stored.
#[derive(Default)]
struct Row {
    placed: OrderPage,
    /// The ends of the linked part of the queue. Whenever this is set, `unused` has exactly one
    /// entry.
    linked: Option<Ends>,
    /// The unused stamps in the linked part.
    linked_stamps: Counts,
    /// The rest of the queue, oldest first.
    unused: Vec<Unused>,
}

#[derive(Default)]
struct OrderPage {
    /// The place of the account's last order before this page.
    previous: Option<Place>,
    /// Oldest first.
    orders: Vec<Placed>,
}

impl OrderPage {
    fn newest(&self) -> Option<Place> {
        self.orders.last().map(|placed| placed.place)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Ends {
    first: Place,
    last: Place,
}

/// An entry of the queue that has a key of its own.
#[derive(Clone, Copy)]
struct Link {
    previous: Option<Place>,
    /// The place of the next entry. The last link points to the entry in the row, so it needs no
    /// update when that entry becomes a link too.
    next: Place,
    entry: Unused,
}
