//! Index of the cancelled, expired and voided orders, by state and id. A sale adds no entry.

use stampede_domain::{LedgerView as _, Order, OrderState};

use crate::StorageError;
use crate::codec::corrupt;
use crate::keys::{self, Table};
use crate::ledger::list::Page;
use crate::ledger::view::RocksView;

/// The states that the index lists. Their numbers are stored in its keys.
#[derive(Debug, Clone, Copy)]
#[repr(u8)]
pub enum EndedState {
    Cancelled = 1,
    Expired = 2,
    Voided = 3,
}

/// Returns the order's key in the index, or `None` if the index does not list the order.
pub(super) fn ended_key(order: &Order) -> Option<Vec<u8>> {
    let state = match order.state {
        OrderState::AwaitingPayment | OrderState::Issued { .. } => return None,
        OrderState::Cancelled { .. } => EndedState::Cancelled,
        OrderState::Expired { .. } => EndedState::Expired,
        OrderState::Voided { .. } => EndedState::Voided,
    };
    Some([&[Table::EndedOrders as u8, state as u8][..], &order.id.as_bytes()[..]].concat())
}

impl RocksView {
    /// Like [`Self::orders_page`], for the orders in one state.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn ended_orders_page(
        &self,
        state: EndedState,
        from: &[u8],
        size: usize,
        is_wanted: impl Fn(&Order) -> bool,
    ) -> Result<Page<Order>, StorageError> {
        let bound = |state: u8| vec![Table::EndedOrders as u8, state];
        self.page((bound(state as u8), bound(state as u8 + 1)), from, size, |key, _| {
            let order = self.get::<Order>(&keys::decode_order_value(&key[2..])?)?;
            let order = order
                .filter(|order| ended_key(order).as_deref() == Some(key))
                .ok_or_else(|| corrupt("index", "lists an order under another state"))?;
            Ok(Some(order).filter(&is_wanted))
        })
    }
}
