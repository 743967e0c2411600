//! Shortlists: the few records that can match a filter, read from an index.
//!
//! No index has the order of the console's lists, so each page sorts the whole shortlist. A
//! shortlist has every match, and may have other records too. Each function returns `None` if no
//! index fits the filter, or if the index has too many records. The list is then read from the
//! audit trail, where that many records fill a page sooner.

use stampede_domain::{LedgerTime, LedgerView as _, Order, Payment};
use stampede_proto::admin::PaymentState;
use stampede_proto::v1::{OrderState, RefundState};
use stampede_storage::{Page, RocksView, StorageError};

use super::{Filter, List};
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

/// Returns the payments that can match in a list of payments or of refunds.
pub(super) fn payments(
    view: &RocksView,
    list: List,
    filter: &Filter,
) -> Result<Option<Vec<Payment>>, StorageError> {
    let max = limits::CONSOLE_PAYMENTS_SORTED_MAX;
    if let Some(account) = &filter.account
        && let Page { records, next: None } = view.payments_by_newest_order(account, &[], max)?
    {
        return Ok(Some(records));
    }
    if filter.has_only_disputes()
        && let Page { records, next: None } = view.disputed_payments_page(&[], max)?
    {
        return Ok(Some(records));
    }
    if let Some(gateway) = &filter.gateway
        && let Page { records, next: None } =
            view.payments_page(&[], max, Some(gateway), |payment| Ok(Some(payment)))?
    {
        return Ok(Some(records));
    }
    with_refunds(view, list, filter)
}

fn with_refunds(
    view: &RocksView,
    list: List,
    filter: &Filter,
) -> Result<Option<Vec<Payment>>, StorageError> {
    let max = limits::CONSOLE_PAYMENTS_SORTED_MAX;
    let totals = view.totals()?;
    let is_refunds = list == List::Refunds;
    let wants_only_due = if is_refunds {
        !filter.has_state(RefundState::Paid)
    } else {
        filter.has_only_state(PaymentState::RefundDue)
    };

    let refunds = if wants_only_due && totals.refunds_due() <= max as u64 {
        view.refunds_due(None, max)?
    } else if is_refunds && totals.refunds <= max as u64 {
        // `totals.refunds` is a safe upper bound: it counts every refund, and some of them twice.
        view.first_refunds(max)?
    } else {
        return Ok(None);
    };

    let mut payments = Vec::new();
    for refund in &refunds {
        // Skip a refund whose payment is missing. `check invariants` reports that fault.
        payments.extend(view.get::<Payment>(&refund.payment)?);
    }
    Ok(Some(payments))
}
