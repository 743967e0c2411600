//! Comparison of a read's response with the model at the read's log index.

use std::ops::Bound::{Excluded, Unbounded};

use stampede_chaos_history::{
    Digest, OrderId, OrderState, PaymentName, Place, Read, ReadAnswer, RefundSeen, Request,
    SeriesCode, write_requests,
};
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_model::{Issued, Ledger, Order, Serial, order_text, series_text};
use stampede_chaos_util::plain::plain;

use super::differences::{order_difference, policy_difference, whole_refund_difference};
use super::lists;

pub(crate) fn mismatch(
    ledger: &Ledger,
    request: &Request,
    read: &Read,
    codes: &SerialCodes,
) -> Option<String> {
    let fault = match (request, &read.answer) {
        (Request::GetOrder { order, .. }, answer) => {
            order_mismatch(*order, ledger.orders.get(order), answer)
        }
        (Request::GetPayment { payment, .. }, answer) => payment_mismatch(ledger, payment, answer),
        (Request::VerifySerial { code, document, .. }, answer) => {
            // V3 checks the response for a forged code.
            codes
                .read(code)
                .and_then(|stamp| serial_mismatch(ledger, stamp, document.as_ref(), answer))
        }
        (Request::GetPolicy, ReadAnswer::Policy(seen)) => {
            let (version, policy) = ledger.policy();
            policy_difference(version, &policy, seen).map(|field| {
                format!("the policy: {field} differs from the ledger at the read's index")
            })
        }
        (
            Request::ListRefundsDue { page_size, after, .. },
            ReadAnswer::RefundsDue { refunds, next_page_token },
        ) => refund_page_mismatch(ledger, *page_size, *after, refunds, !next_page_token.is_empty()),
        (Request::ListOrders(list), ReadAnswer::Orders { orders, next_page_token }) => {
            index_mismatch(list.as_of, read).or_else(|| {
                lists::orders_mismatch(ledger, list, orders, !next_page_token.is_empty())
            })
        }
        (Request::ListPayments(list), ReadAnswer::Payments { payments, next_page_token }) => {
            index_mismatch(list.as_of, read).or_else(|| {
                lists::payments_mismatch(ledger, list, payments, !next_page_token.is_empty())
            })
        }
        (
            Request::GetPolicy
            | Request::ListRefundsDue { .. }
            | Request::ListOrders(_)
            | Request::ListPayments(_)
            | Request::Query(_)
            | write_requests!(),
            _,
        ) => Some("the response is of a different kind than the request".into()),
    };
    fault.or_else(|| time_mismatch(ledger, read))
}

/// All pages of a list must have the same index.
fn index_mismatch(as_of: Option<u64>, read: &Read) -> Option<String> {
    let first = as_of?;
    let shown = read.read_index?;
    (first != shown)
        .then(|| format!("a page has index {shown}, but the list's first page had index {first}"))
}

/// Checks the ledger's time at the read's index. *Not found* is an error on the wire and carries no
/// time.
pub(super) fn time_mismatch(ledger: &Ledger, read: &Read) -> Option<String> {
    let carries_none = read.answer == ReadAnswer::Absent && read.ledger_time_ms == 0;
    let shown = read.ledger_time_ms;
    let is = ledger.now_ms;
    (!carries_none && shown != is)
        .then(|| format!("the ledger's time was reported as {shown}, but was {is}"))
}

fn order_mismatch(asked: OrderId, model: Option<&Order>, answer: &ReadAnswer) -> Option<String> {
    match (model, answer) {
        (None, ReadAnswer::Absent) => None,
        (Some(model), ReadAnswer::Order(seen)) => {
            order_difference(asked, model, seen).map(|field| {
                format!(
                    "order {}: {field} differs from the ledger at the read's index",
                    order_text(asked)
                )
            })
        }
        (Some(_), ReadAnswer::Absent) => Some("an existing order was not found".into()),
        (None, ReadAnswer::Order(seen)) => {
            Some(format!("order {} was returned, but did not exist", order_text(seen.order)))
        }
        _ => Some("a lookup of an order returned something else".into()),
    }
}

fn payment_mismatch(ledger: &Ledger, asked: &PaymentName, answer: &ReadAnswer) -> Option<String> {
    match (ledger.find_payment(asked), answer) {
        (None, ReadAnswer::Absent) => None,
        (Some((name, _)), ReadAnswer::Payment(seen)) if seen.payment != *name => Some(format!(
            "payment {} was returned for a lookup of {}",
            seen.payment.payment_id, asked.payment_id
        )),
        (Some(_), ReadAnswer::Payment(seen)) => {
            lists::shown_payment_difference(ledger, seen).map(|field| {
                format!(
                    "payment {}: {field} differs from the ledger at the read's index",
                    asked.payment_id
                )
            })
        }
        (Some(_), ReadAnswer::Absent) => Some("an existing payment was not found".into()),
        (None, ReadAnswer::Payment(seen)) => {
            Some(format!("payment {} was returned, but did not exist", seen.payment.payment_id))
        }
        _ => Some("a lookup of a payment returned something else".into()),
    }
}

pub(super) fn serial_mismatch(
    ledger: &Ledger,
    serial @ (code, number): Serial,
    document: Option<&Digest>,
    answer: &ReadAnswer,
) -> Option<String> {
    let name = || format!("stamp {}/{number}", series_text(code));
    let differs = |expected| {
        (expected != *answer).then(|| {
            format!("{} was {}, but was reported as {}", name(), plain(&expected), plain(&answer))
        })
    };
    if let Some(expected) = stamped_in_recovery(ledger, serial, document) {
        return differs(expected);
    }
    let is_in_gap = ledger.is_lost_or_replaced(serial);
    let given_out = ledger
        .series
        .get(&code)
        .is_some_and(|series| series.has_issued(number) || series.is_in_gap(number));
    let order = match answer {
        // V3 reports a genuine code that was called forged.
        ReadAnswer::SerialForged => return None,
        ReadAnswer::SerialInGap => {
            return (!is_in_gap)
                .then(|| format!("{} was reported as in a gap, but is not", name()));
        }
        _ if is_in_gap => {
            return Some(format!("{} is in a gap, but was reported as {}", name(), plain(&answer)));
        }
        ReadAnswer::SerialUnknown if given_out => {
            return Some(format!("{} was issued, but was reported as unknown", name()));
        }
        ReadAnswer::SerialUnknown => return None,
        ReadAnswer::SerialIssued { order, .. }
        | ReadAnswer::SerialUnconfirmed { order, .. }
        | ReadAnswer::SerialStamped { order, .. }
        | ReadAnswer::SerialVoided { order, .. } => order,
        _ => return Some("a lookup of a serial returned something else".into()),
    };
    if !given_out {
        return Some(format!("{} was reported as issued, but was not", name()));
    }
    let Some((holder, issued, at)) =
        ledger.orders.get(order).and_then(|holder| holding(holder, code, number))
    else {
        return Some(format!(
            "{} was reported for order {}, which does not hold it",
            name(),
            order_text(*order)
        ));
    };
    let stamped = issued.documents.get(at);
    let expected = match (holder.state, holder.settled, stamped) {
        (OrderState::Voided, Some(voided), _) => ReadAnswer::SerialVoided {
            order: *order,
            issued_at_ms: issued.at_ms,
            voided_at_ms: voided.at_ms,
        },
        _ if at >= holder.valid_stamps() as usize => ReadAnswer::SerialVoided {
            order: *order,
            issued_at_ms: issued.at_ms,
            voided_at_ms: issued.revoked_at_ms,
        },
        (_, _, Some((there, stamped))) => ReadAnswer::SerialStamped {
            order: *order,
            issued_at_ms: issued.at_ms,
            stamped_at_ms: stamped.at_ms,
            document_matches: document
                .is_some_and(|digest| ledger.verifies_with(serial, there, digest)),
        },
        _ if ledger.is_unconfirmed(holder) => {
            ReadAnswer::SerialUnconfirmed { order: *order, issued_at_ms: issued.at_ms }
        }
        _ => ReadAnswer::SerialIssued { order: *order, issued_at_ms: issued.at_ms },
    };
    differs(expected)
}

/// The expected response for a replacement serial, or for a serial that a recovery receipt put on a
/// document. Such a serial stays stamped whatever happens to its order. Its stamping may be older
/// than the order's issue.
fn stamped_in_recovery(
    ledger: &Ledger,
    serial: Serial,
    document: Option<&Digest>,
) -> Option<ReadAnswer> {
    let (order, there) = ledger.unusual_document(serial)?;
    let stamped_at_ms = ledger.stamping(*order, there)?.stamped.at_ms;
    let issued_at_ms = ledger.orders[order]
        .issued
        .as_ref()
        .map_or(stamped_at_ms, |issued| issued.at_ms.min(stamped_at_ms));
    Some(ReadAnswer::SerialStamped {
        order: *order,
        issued_at_ms,
        stamped_at_ms,
        document_matches: document
            .is_some_and(|digest| ledger.verifies_with(serial, there, digest)),
    })
}

/// If the order holds the serial, returns the order, its issue and the serial's offset in its
/// range.
fn holding(order: &Order, code: SeriesCode, number: u64) -> Option<(&Order, &Issued, usize)> {
    let issued = order.issued.as_ref()?;
    let at =
        number.checked_sub(issued.first_number).filter(|at| *at < u64::from(order.quantity))?;
    (order.series == code).then_some((order, issued, usize::try_from(at).ok()?))
}

/// A page has the refunds to pay by hand after `after`, oldest first, and says whether more follow.
/// The page may be short or empty if the node stopped while skipping other refunds.
fn refund_page_mismatch(
    ledger: &Ledger,
    page_size: u32,
    after: Option<Place>,
    refunds: &[RefundSeen],
    has_more: bool,
) -> Option<String> {
    if ledger.holds_refunds() {
        return refunds.first().map(|seen| {
            format!("the refund of payment {} is held, but was listed", seen.payment.payment_id)
        });
    }
    let behind = ledger.refunds_due.range((after.map_or(Unbounded, Excluded), Unbounded));
    let starts_with_payable =
        behind.clone().next().is_some_and(|(_, name)| ledger.is_payable_by_hand(name));
    let mut due = behind.filter(|(_, name)| ledger.is_payable_by_hand(name));
    for seen in refunds {
        let Some((_, name)) = due.next() else {
            return Some(format!(
                "the refund of payment {} was listed as due, but is not to be paid by hand",
                seen.payment.payment_id
            ));
        };
        if *name != seen.payment {
            let first = &name.payment_id;
            let listed = &seen.payment.payment_id;
            return Some(format!(
                "the refund of payment {first} is due and older than the listed refund of {listed}"
            ));
        }
        if let Some(field) = whole_refund_difference(ledger, name, seen) {
            return Some(format!(
                "the refund of payment {}: {field} differs from the ledger at the read's index",
                name.payment_id
            ));
        }
    }
    match due.next() {
        Some((_, name)) if !has_more => {
            Some(format!("the refund of payment {} is due, but was not listed", name.payment_id))
        }
        Some(_) if refunds.is_empty() && starts_with_payable => {
            Some("a page is empty although more refunds follow".into())
        }
        _ if refunds.len() > page_size as usize => {
            Some(format!("a page of size {page_size} has {} refunds", refunds.len()))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
