//! Comparison of a page of a list with the model at the page's log index.

use std::collections::BinaryHeap;
use std::ops::Bound::{Excluded, Unbounded};

use indexmap::map::Slice;
use stampede_chaos_history::{
    OrderList, OrderSeen, PaymentList, PaymentName, PaymentSeen, PaymentState, Period,
    withdrawn_idr,
};
use stampede_chaos_model::{Ledger, Order, Payment, Refund, order_text};

use super::differences::{order_difference, whole_payment_difference, whole_refund_difference};

pub(crate) fn orders_mismatch(
    ledger: &Ledger,
    list: &OrderList,
    shown: &[OrderSeen],
    has_more: bool,
) -> Option<String> {
    let is_wanted = |order: &Order| {
        (list.states.is_empty() || list.states.contains(&order.state))
            && list.account.as_ref().is_none_or(|account| *account == order.account)
    };
    // If more pages follow, compare only up to this page's highest id. Orders with higher ids
    // belong to the later pages.
    let last = shown.iter().map(|seen| seen.order).max().filter(|_| has_more);
    let rows = last.map_or(ledger.orders.len(), |last| ledger.rows_up_to(last));
    let placed = within(&ledger.orders[..rows], list.placed, |order| order.placed_at_ms);
    let behind = placed.iter().filter(|(id, _)| list.after.is_none_or(|after| **id > after));
    let wanted = behind.filter(|(_, order)| is_wanted(order)).map(|(id, _)| *id);
    let shown_ids = shown.iter().map(|seen| seen.order).collect();
    let page = PageComparison::new(wanted, shown_ids, list.page_size, has_more);
    page.mismatch(|id| format!("order {}", order_text(*id))).or_else(|| {
        let difference =
            |seen: &OrderSeen| order_difference(seen.order, &ledger.orders[&seen.order], seen);
        let (seen, field) = shown.iter().find_map(|seen| Some((seen, difference(seen)?)))?;
        Some(format!(
            "listed order {}: {field} differs from the ledger at the page's index",
            order_text(seen.order)
        ))
    })
}

pub(crate) fn payments_mismatch(
    ledger: &Ledger,
    list: &PaymentList,
    shown: &[PaymentSeen],
    has_more: bool,
) -> Option<String> {
    let is_wanted = |name: &PaymentName, payment: &Payment, refund: Option<&Refund>| {
        list.after.as_ref().is_none_or(|after| name > after)
            && list.gateway.as_ref().is_none_or(|gateway| *gateway == name.gateway)
            && list.recorded.holds(payment.recorded_at_ms)
            && (list.states.is_empty() || list.states.contains(&state(payment, refund)))
    };
    let shown_names = shown.iter().map(|seen| &seen.payment).collect();
    // The model stores refunds in list order. So if the list asks only for payments with refunds,
    // the page can be checked without going through all payments.
    let needs_no_refund =
        |state: &PaymentState| matches!(state, PaymentState::Applied | PaymentState::Reversed);
    let page = if list.states.is_empty() || list.states.iter().any(needs_no_refund) {
        let recorded =
            within(ledger.payments.as_slice(), list.recorded, |payment| payment.recorded_at_ms);
        let wanted = recorded
            .iter()
            .filter(|(name, payment)| is_wanted(name, payment, ledger.refunds.get(*name)));
        PageComparison::new(wanted.map(|(name, _)| name), shown_names, list.page_size, has_more)
    } else {
        let behind = ledger
            .refunds
            .range::<PaymentName, _>((list.after.as_ref().map_or(Unbounded, Excluded), Unbounded));
        let wanted =
            behind.filter(|(name, refund)| is_wanted(name, &ledger.payments[*name], Some(refund)));
        PageComparison::new(
            wanted.map(|(name, _)| name).take(shown.len() + 1),
            shown_names,
            list.page_size,
            has_more,
        )
    };
    page.mismatch(|name| format!("payment {}", name.payment_id)).or_else(|| {
        let (seen, field) =
            shown.iter().find_map(|seen| Some((seen, shown_payment_difference(ledger, seen)?)))?;
        Some(format!(
            "listed payment {}: {field} differs from the ledger at the page's index",
            seen.payment.payment_id
        ))
    })
}

/// The first differing field of a payment or its refund. The payment must exist in the model.
pub(crate) fn shown_payment_difference(
    ledger: &Ledger,
    seen: &PaymentSeen,
) -> Option<&'static str> {
    let name = &seen.payment;
    let owed = match (ledger.refunds.get(name), &seen.refund) {
        (None, None) => None,
        (Some(_), Some(seen)) => whole_refund_difference(ledger, name, seen),
        _ => Some("the presence of a refund"),
    };
    whole_payment_difference(ledger, &ledger.payments[name], seen).or(owed)
}

fn state(payment: &Payment, refund: Option<&Refund>) -> PaymentState {
    match refund {
        Some(refund) if refund.settled.is_none() => PaymentState::RefundDue,
        _ if withdrawn_idr(&payment.reversals) > 0 => PaymentState::Reversed,
        None => PaymentState::Applied,
        Some(_) => PaymentState::Refunded,
    }
}

/// The rows within a period. Rows must be sorted by time.
fn within<K, V>(rows: &Slice<K, V>, period: Period, at_ms: impl Fn(&V) -> i64) -> &Slice<K, V> {
    let from = rows.partition_point(|_, row| at_ms(row) < period.from_ms);
    let until = if period.until_ms == 0 {
        rows.len()
    } else {
        rows.partition_point(|_, row| at_ms(row) < period.until_ms)
    };
    rows.get_range(from..until.max(from)).expect("the range is within the rows")
}

struct PageComparison<T> {
    /// The model's records that follow the previous pages. The list has at most one more record
    /// than this page, which is enough to tell whether the page may be the last.
    wanted: Vec<T>,
    shown: Vec<T>,
    size: u32,
    has_more: bool,
}

impl<T: Ord> PageComparison<T> {
    fn new(wanted: impl Iterator<Item = T>, shown: Vec<T>, size: u32, has_more: bool) -> Self {
        let mut first: BinaryHeap<T> = BinaryHeap::new();
        for one in wanted {
            if first.len() <= shown.len() {
                first.push(one);
            } else if let Some(mut last) = first.peek_mut()
                && one < *last
            {
                *last = one;
            }
        }
        Self { wanted: first.into_sorted_vec(), shown, size, has_more }
    }

    /// A page must have the next records, in order. It may be shorter than the page size, but it
    /// must not end the list while records remain.
    fn mismatch(self, text: impl Fn(&T) -> String) -> Option<String> {
        if self.shown.len() > self.size as usize {
            return Some(format!("a page of size {} has {} records", self.size, self.shown.len()));
        }
        if let Some((next, listed)) =
            self.wanted.iter().zip(&self.shown).find(|(next, listed)| next != listed)
        {
            return Some(format!("{} was listed where {} is next", text(listed), text(next)));
        }
        if let Some(extra) = self.shown.get(self.wanted.len()) {
            return Some(format!("{} was listed, but does not belong to the list", text(extra)));
        }
        let left_out = self.wanted.get(self.shown.len()).filter(|_| !self.has_more)?;
        Some(format!("{} belongs to the list, but was not listed", text(left_out)))
    }
}

#[cfg(test)]
mod tests;
