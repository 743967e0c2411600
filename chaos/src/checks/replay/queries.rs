//! Comparison of the response to a [`Query`] with the model at its read index.

mod console;

use std::collections::BTreeMap;

use stampede_chaos_history::{
    Digest, OrderId, OrderSeen, OrderState, Query, ReadAnswer, RefundSeen, Report, SeriesCode,
    SeriesSeen, StampSeen, StockSeen, Text, order_text,
};
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_model::{Ledger, Order, Series};
use stampede_chaos_util::plain::differing;

use super::differences::{order_difference, whole_refund_difference};
use super::reads::serial_mismatch;

/// The ledger's accounts must be indexed.
pub(super) fn mismatch(
    ledger: &Ledger,
    query: &Query,
    answer: &ReadAnswer,
    codes: &SerialCodes,
) -> Option<String> {
    let report = match (query, answer) {
        (Query::CheckStamp { code, document, .. }, _) => {
            let Some(stamp) = codes.read(code).filter(|_| *answer != ReadAnswer::SerialForged)
            else {
                return Some(format!("code {code} is genuine, but was reported as forged"));
            };
            return serial_mismatch(ledger, stamp, Some(document), answer);
        }
        (
            Query::ListAccountOrders { account, states, page_size, after, .. },
            ReadAnswer::Orders { orders, next_page_token },
        ) => {
            let expected = account_orders(ledger, account, states, *after);
            return page_mismatch(&expected, orders, (*page_size, next_page_token), order_mismatch);
        }
        (_, ReadAnswer::Report(report)) => &**report,
        _ => return Some("the response is of a different kind than the request".into()),
    };
    let expected = match (query, report) {
        (Query::GetBalance { account, .. } | Query::GetAccount { account }, _) => {
            balance(ledger, account)
        }
        (Query::GetStock { .. }, _) => {
            Report::Stock { series: by_code(ledger).map(stock).collect() }
        }
        (Query::ListSeries, _) => Report::Series { series: by_code(ledger).map(counts).collect() },
        (Query::GetRefundPolicy, _) => Report::RefundPolicy { policy: ledger.refund_policy() },
        (
            Query::ListAccountStamps { account, document, reference, page_size, after, .. },
            Report::Stamps { stamps, next_page_token },
        ) => {
            let all = account_stamps(ledger, account, (*document, reference), codes);
            let from = all
                .iter()
                .position(|stamp| Some(&stamp.code) == after.as_ref())
                .map_or(0, |at| at + 1);
            return page_mismatch(&all[from..], stamps, (*page_size, next_page_token), differs);
        }
        (
            Query::ListUsedStamps { account, page_size },
            Report::Stamps { stamps, next_page_token },
        ) => {
            let all = account_stamps(ledger, account, (None, &Text::new()), codes);
            return page_mismatch(&all, stamps, (*page_size, next_page_token), differs);
        }
        (
            Query::ListRefunds { account, page_size },
            Report::Refunds { refunds, next_page_token },
        ) => {
            let has_all = account.is_empty() || ledger.lists_all_refunds;
            let due = ledger.refunds_due.values().filter(|name| {
                let order = ledger.orders.get(&ledger.refunds[*name].order);
                has_all || order.is_some_and(|order| order.account == *account)
            });
            let expected: Vec<_> = due.take(refunds.len() + 1).collect();
            return page_mismatch(
                &expected,
                refunds,
                (*page_size, next_page_token),
                |name, seen: &RefundSeen| {
                    let field = whole_refund_difference(ledger, name, seen)?;
                    Some(format!(
                        "the refund of payment {}: {field} differs from the ledger",
                        name.payment_id
                    ))
                },
            );
        }
        _ => return console::mismatch(ledger, query, report),
    };
    differs(&expected, report)
}

fn differs<T: PartialEq + std::fmt::Debug>(expected: &T, seen: &T) -> Option<String> {
    (expected != seen).then(|| {
        format!(
            "the ledger at the read's index gives {}; the response was {}",
            differing(expected, seen),
            differing(seen, expected)
        )
    })
}

/// Checks that `page` is a prefix of `remaining`. A page may have fewer items than its size allows,
/// but the last page must have all remaining items.
fn page_mismatch<Expected, Seen>(
    remaining: &[Expected],
    page: &[Seen],
    (page_size, next_page_token): (u32, &Text),
    mismatch: impl Fn(&Expected, &Seen) -> Option<String>,
) -> Option<String> {
    let shown = page.len();
    let left = remaining.len();
    remaining.iter().zip(page).find_map(|(expected, seen)| mismatch(expected, seen)).or_else(|| {
        let is_wrong =
            shown > left.min(page_size as usize) || (shown < left && next_page_token.is_empty());
        is_wrong.then(|| {
            format!(
                "a page of size {page_size} has {shown} items, but at least {left} remain in the \
                 ledger"
            )
        })
    })
}

fn order_mismatch((id, order): &(OrderId, &Order), seen: &OrderSeen) -> Option<String> {
    let field = order_difference(*id, order, seen)?;
    Some(format!("order {} in an account's list: {field} differs from the ledger", order_text(*id)))
}

/// The account's orders that are older than the order `after`, newest first.
fn account_orders<'a>(
    ledger: &'a Ledger,
    account: &Text,
    states: &[OrderState],
    after: Option<OrderId>,
) -> Vec<(OrderId, &'a Order)> {
    let older = ledger.orders_of(account).take_while(|(id, _)| Some(*id) != after);
    let mut orders: Vec<_> =
        older.filter(|(_, order)| states.is_empty() || states.contains(&order.state)).collect();
    orders.reverse();
    orders
}

fn balance(ledger: &Ledger, account: &Text) -> Report {
    let mut series = BTreeMap::new();
    for (_, order) in ledger.orders_of(account) {
        let used = order.issued.as_ref().map_or(0, |issued| issued.documents.len());
        *series.entry(order.series).or_default() +=
            u64::from(order.valid_stamps()).saturating_sub(used as u64);
    }
    series.retain(|_, unused| *unused > 0);
    Report::Balance { unused: series.values().sum(), series: series.into_iter().collect() }
}

/// The account's used stamps, in the order of the API's list. Without a filter, the newest order
/// and stamp come first. With a filter, the earliest stamping comes first.
fn account_stamps(
    ledger: &Ledger,
    account: &Text,
    (only_document, only_reference): (Option<Digest>, &Text),
    codes: &SerialCodes,
) -> Vec<StampSeen> {
    let mut stampings = Vec::new();
    for (id, _) in ledger.orders_of(account) {
        stampings.extend(ledger.stampings_of(id).into_iter().map(|(key, it)| (id, key, it)));
    }
    if only_document.is_some() || !only_reference.is_empty() {
        stampings.sort_by_key(|(.., stamping)| stamping.stamped.place);
    } else {
        stampings.reverse();
    }
    let mut stamps = Vec::new();
    for (order, key, stamping) in stampings {
        let (document, reference) = ledger.document_of(&key);
        let is_other_document = only_document.is_some_and(|wanted| wanted != document);
        let is_other_reference = !only_reference.is_empty() && only_reference != reference;
        if is_other_document || is_other_reference {
            continue;
        }
        for (series, number) in [stamping.serial].into_iter().chain(stamping.others) {
            let seals = ledger.seals().get(&(series, number)).into_iter().flatten();
            stamps.push(StampSeen {
                order,
                series,
                number,
                code: codes.code(series, number).into(),
                document,
                reference: reference.into(),
                stamped_at_ms: stamping.stamped.at_ms,
                files: seals.map(|(file, _)| *file).collect(),
            });
        }
    }
    stamps
}

fn by_code(ledger: &Ledger) -> impl Iterator<Item = (SeriesCode, &Series)> {
    let sorted: BTreeMap<_, _> = ledger.series.iter().map(|(code, it)| (*code, it)).collect();
    sorted.into_iter()
}

fn stock((series, it): (SeriesCode, &Series)) -> StockSeen {
    StockSeen {
        series,
        free: it.for_sale(),
        face_value_idr: it.face_value_idr,
        payment_window_ms: it.payment_window_ms,
    }
}

fn counts((series, it): (SeriesCode, &Series)) -> SeriesSeen {
    SeriesSeen {
        series,
        capacity: it.capacity,
        issued: it.issued,
        voided: it.voided,
        reserved: it.reserved,
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{Consistency, PaymentName, Place, Request};
    use stampede_chaos_model::{DocumentCommand, LoggedCommand};

    use super::*;

    const SERIES: SeriesCode = *b"A24";

    /// The account has three stamps, and has used two.
    pub(super) fn ledger() -> Ledger {
        let payment = PaymentName { gateway: "xendit".into(), payment_id: "p".into() };
        let requests = [
            Request::OpenSeries {
                series: SERIES,
                first_number: 100,
                capacity: 9,
                face_value_idr: 10,
                payment_window_ms: 50,
            },
            Request::PlaceOrder {
                order: [1; 16],
                account: "a".into(),
                series: SERIES,
                quantity: 3,
            },
            Request::RecordPayment { payment, order: [1; 16], amount_idr: 30, details: None },
        ];
        let stamp = |nth| DocumentCommand::FromAccount {
            account: "a".into(),
            document: [nth; 32],
            reference: "".into(),
        };
        let stamps = [7, 8].map(|nth| LoggedCommand::Document(Box::new(stamp(nth))));
        let mut ledger = Ledger::default();
        for (log_index, command) in
            (1..).zip(requests.into_iter().map(LoggedCommand::Client).chain(stamps))
        {
            ledger.apply(Place { log_index, offset: 0 }, 5, &command);
        }
        ledger
    }

    fn is_right(query: &Query, report: Report) -> bool {
        let answer = ReadAnswer::Report(Box::new(report));
        mismatch(&ledger(), query, &answer, &SerialCodes::new([0; 32])).is_none()
    }

    #[test]
    fn balance_and_stock_must_be_exact() {
        let consistency = Consistency::Linearizable;
        let balance = |unused| Report::Balance { unused, series: vec![(SERIES, unused)] };
        let query = Query::GetBalance { account: "a".into(), consistency };
        assert_eq!([1, 2].map(|unused| is_right(&query, balance(unused))), [true, false]);
        let stock = |free| {
            vec![StockSeen { series: SERIES, free, face_value_idr: 10, payment_window_ms: 50 }]
        };
        assert_eq!(
            [6, 9].map(|free| is_right(
                &Query::GetStock { consistency },
                Report::Stock { series: stock(free) }
            )),
            [true, false]
        );
    }

    #[test]
    fn refund_due_may_be_missing_only_from_the_list_of_another_account() {
        let mut ledger = ledger();
        let payment = PaymentName { gateway: "xendit".into(), payment_id: "again".into() };
        let pay = Request::RecordPayment { payment, order: [1; 16], amount_idr: 30, details: None };
        ledger.apply(Place { log_index: 9, offset: 0 }, 5, &LoggedCommand::Client(pay));

        let empty = Report::Refunds { refunds: Vec::new(), next_page_token: Text::new() };
        let answer = ReadAnswer::Report(Box::new(empty));
        let mut is_right = |account: &str, is_old_release: bool| {
            ledger.lists_all_refunds = is_old_release;
            let query = Query::ListRefunds { account: account.into(), page_size: 1 };
            mismatch(&ledger, &query, &answer, &SerialCodes::new([0; 32])).is_none()
        };
        assert_eq!(["", "a", "b"].map(|account| is_right(account, false)), [false, false, true]);
        assert!(!is_right("b", true));
    }

    #[test]
    fn list_of_stamps_may_not_skip_repeat_or_end_early() {
        let stamps =
            account_stamps(&ledger(), &"a".into(), (None, &"".into()), &SerialCodes::new([0; 32]));
        assert_eq!(
            stamps.iter().map(|stamp| (stamp.number, stamp.document[0])).collect::<Vec<_>>(),
            [(101, 8), (100, 7)]
        );
        let page = |after: Option<usize>, shown: usize, next: &str| {
            let query = Query::ListAccountStamps {
                account: "a".into(),
                document: None,
                reference: "".into(),
                page_size: 1,
                page_token: "".into(),
                after: after.map(|at| stamps[at].code.clone()),
            };
            let stamps = vec![stamps[shown].clone()];
            is_right(&query, Report::Stamps { stamps, next_page_token: next.into() })
        };
        assert!(page(None, 0, "more") && page(Some(0), 1, ""));
        assert_eq!([page(None, 1, ""), page(Some(0), 0, "more"), page(None, 0, "")], [false; 3]);
    }
}
