//! The orders of a statement that are still to be fetched, and the orders that have been.

use std::collections::BTreeSet;

use stampede_domain::OrderId;

use crate::limits::SELECTED_ORDERS_MAX;

#[derive(Default)]
pub(super) struct Selection {
    pending: BTreeSet<OrderId>,
    /// The orders of which all payments have been added.
    fetched: BTreeSet<OrderId>,
}

impl Selection {
    /// Whether the orders are too many to keep track of, so that all payments must be listed.
    pub(super) fn is_too_large(&self) -> bool {
        self.pending.len().max(self.fetched.len()) > SELECTED_ORDERS_MAX
    }

    pub(super) fn add_pending(&mut self, order: OrderId) {
        if !self.is_too_large() {
            self.pending.insert(order);
        }
    }

    pub(super) fn pending(&self) -> impl ExactSizeIterator<Item = &OrderId> {
        self.pending.iter()
    }

    pub(super) fn is_fetched(&self, order: OrderId) -> bool {
        self.fetched.contains(&order)
    }

    pub(super) fn into_fetched(self) -> BTreeSet<OrderId> {
        self.fetched
    }

    /// Notes a page that covers the first `pending_read` pending orders, and has the payments of
    /// `orders`.
    pub(super) fn advance(&mut self, pending_read: u64, orders: impl Iterator<Item = OrderId>) {
        for _ in 0..pending_read {
            self.pending.pop_first();
        }
        for order in orders {
            self.pending.remove(&order);
            self.fetched.insert(order);
        }
    }
}
