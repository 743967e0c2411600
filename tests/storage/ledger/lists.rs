//! The cost of the lists that an index serves, counted in reads.

use std::time::Duration;

use stampede_domain::{AccountId, Action, Command, Quantity};
use stampede_storage::{
    EndedState, LedgerStore, Page, RocksLedger, SortedKeys, StorageError, count_reads,
};
use tempfile::TempDir;

use crate::support::{
    all_pages, cancel_order, entries, entry, new_ledger, open_series_with, order_id, payment_name,
    record_payment, series_code, void_order,
};

const ORDERS: u64 = 1_000;
/// The orders of the account `small`. The account `large` has all others.
const SMALL: [u64; 3] = [7, 80, 900];
const UNPAID: [u64; 3] = [5, 60, 900];
/// A second payment for order 7, whose refund is due.
const DUPLICATE: u64 = 7_000;

fn account(name: &str) -> AccountId {
    AccountId::new(name).unwrap()
}

/// Places the orders in another order than that of their ids, each at a later time.
async fn filled_ledger() -> (TempDir, RocksLedger) {
    let mut all = entries(0, 2);
    all.push(entry(2, 1, vec![open_series_with(0, 0, ORDERS)]));
    for nth in 0..ORDERS {
        let order = nth * 77 % ORDERS;
        let mut commands = vec![Command::new(Action::PlaceOrder {
            order: order_id(order),
            account: account(if SMALL.contains(&order) { "small" } else { "large" }),
            series: series_code(0),
            quantity: Quantity::new(1).unwrap(),
        })];
        if !UNPAID.contains(&order) {
            commands.push(record_payment(order, order, 10_000));
        }
        all.push(entry(3 + nth, 1 + nth, commands));
    }
    all.push(entry(3 + ORDERS, ORDERS, vec![record_payment(DUPLICATE, 7, 10_000)]));

    let (dir, ledger) = new_ledger();
    ledger.apply(all).await.unwrap();
    (dir, ledger)
}

/// Returns the records of all pages, and the number of reads that they took.
fn read_all<R>(
    page: impl Fn(&mut SortedKeys, &[u8]) -> Result<Page<R>, StorageError>,
) -> (Vec<R>, u64) {
    let mut sorted = SortedKeys::default();
    count_reads(|| all_pages(|from| page(&mut sorted, from)))
}

#[tokio::test]
async fn payments_and_refunds_of_an_account_cost_only_its_records() {
    let (_dir, ledger) = filled_ledger().await;
    let view = ledger.view();
    let small = account("small");
    let (names, reads) = read_all(|sorted, from| {
        view.account_payments_page(&small, sorted, from, 2, |payment| Ok(Some(payment.name)))
    });
    assert_eq!(names, [7, DUPLICATE, 80].map(payment_name));
    assert!(reads < 30, "{reads}");

    let (due, reads) = count_reads(|| view.refunds_due_to(&small).unwrap().unwrap());
    let names: Vec<_> = due.into_iter().map(|refund| refund.payment).collect();
    assert_eq!(names, [payment_name(DUPLICATE)]);
    assert!(reads < 30, "{reads}");
}

#[tokio::test]
async fn pages_of_a_large_account_share_one_walk_of_its_index() {
    let (_dir, ledger) = filled_ledger().await;
    let view = ledger.view();
    let large = account("large");
    let (orders, reads) =
        read_all(|sorted, from| view.account_orders_page(&large, sorted, from, 10, |_| true));
    let expected = (0..ORDERS).filter(|order| !SMALL.contains(order)).map(order_id);
    assert!(orders.iter().map(|order| order.id).eq(expected));
    assert!(reads < 2 * ORDERS, "{reads}");
}

#[tokio::test]
async fn slow_page_of_newest_orders_ends_early_only_if_it_is_filtered() {
    let (_dir, ledger) = filled_ledger().await;
    let view = ledger.view();
    let slow_page = |is_wanted: bool| {
        let page = view.newest_orders_page(&account("large"), None, 40, |_| {
            std::thread::sleep(Duration::from_millis(10));
            is_wanted
        });
        let (orders, next) = page.unwrap();
        (orders.len(), next.is_some())
    };
    assert_eq!(slow_page(false), (0, true));
    assert_eq!(slow_page(true), (40, true));
}

#[tokio::test]
async fn unpaid_orders_are_listed_by_id_without_reading_the_paid_ones() {
    let (_dir, ledger) = filled_ledger().await;
    let view = ledger.view();
    let (orders, reads) =
        read_all(|sorted, from| view.unpaid_orders_page(sorted, from, 2, |_| true));
    let ids: Vec<_> = orders.iter().map(|order| order.id).collect();
    assert_eq!(ids, UNPAID.map(order_id));
    assert!(reads < 20, "{reads}");
}

#[tokio::test]
async fn ended_orders_are_listed_by_id_without_reading_other_states() {
    let (_dir, ledger) = filled_ledger().await;
    let mut commands = [900, 5].map(cancel_order).to_vec();
    commands.push(void_order(80));
    ledger.apply(vec![entry(4 + ORDERS, ORDERS, commands)]).await.unwrap();

    let view = ledger.view();
    for (state, expected) in [
        (EndedState::Cancelled, vec![5, 900]),
        (EndedState::Expired, vec![]),
        (EndedState::Voided, vec![80]),
    ] {
        let (orders, reads) = read_all(|_, from| view.ended_orders_page(state, from, 1, |_| true));
        assert!(orders.iter().map(|order| order.id).eq(expected.into_iter().map(order_id)));
        assert!(reads < 10, "{reads}");
    }
}
