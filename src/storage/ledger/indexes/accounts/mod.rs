//! Index of each account's orders: a list of all in the order of their placing, and a queue of
//! those with unused stamps in the order of their issue.
//!
//! One row for each account has the newest part of both, so a sale reads no other key. Older
//! parts move out of the row, which bounds its size:
//!
//! - The list moves to pages, which never change. The first order gets a page at once, as the
//!   evidence that tells a lost row from an account without orders.
//! - The queue moves to a doubly linked list with one key for each order, because a stamping or a
//!   void may name any order. A range read would have to visit every level-0 file.
//!
//! Replicas may split a queue at different points, but they read the same from it.

mod encoding;
pub(super) mod plain;
mod reads;
#[cfg(test)]
mod tests;
pub(super) mod writes;

pub(in crate::ledger) use reads::AccountIndex;
use stampede_domain::{Order, OrderId, Place, SeriesCode};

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

/// The default is the row of an account without orders, which is not stored.
#[derive(Default)]
struct Row {
    placed: OrderPage,
    /// The ends of the linked part of the queue. While there is one, `unused` has one entry.
    linked: Option<Ends>,
    /// The rest of the queue, oldest first.
    unused: Vec<Unused>,
}

#[derive(Default)]
struct OrderPage {
    /// The place of the account's last order before these.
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
    /// The last link names the row's entry, so it need not change when that moves out.
    next: Place,
    entry: Unused,
}
