//! Shortlists: the few records that can match a filter, read from an index.
//!
//! No index has the order of the console's lists, so each page sorts the whole shortlist. A
//! shortlist has every match, and may have other records too. Each function returns `None` if no
//! index fits the filter, or if the index has too many records. The list is then read from the
//! audit trail, where that many records fill a page sooner.

use stampede_domain::{LedgerTime, LedgerView as _, Order};
use stampede_proto::v1::OrderState;
use stampede_storage::{RocksView, StorageError};

use super::Filter;
use crate::limits;

/// Returns the unpaid orders from the expiry index, if the filter wants no others.
pub(super) fn orders(
    view: &RocksView,
    filter: &Filter,
) -> Result<Option<Vec<Order>>, StorageError> {
    let max = limits::CONSOLE_UNPAID_SORTED_MAX;
    let unpaid = view.totals()?.orders_awaiting_payment;
    if !filter.has_only_state(OrderState::AwaitingPayment) || unpaid > max as u64 {
        return Ok(None);
    }
    // Without unpaid orders, the read would only step over tombstones.
    if unpaid == 0 {
        return Ok(Some(Vec::new()));
    }
    view.expiring(LedgerTime(u64::MAX), max).map(Some)
}
