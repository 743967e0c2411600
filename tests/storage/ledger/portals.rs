//! The indexes by portal: what their reads cost, and their build from an old ledger.

use stampede_domain::portal::PortalName;
use stampede_domain::refund::policy::start_of_day;
use stampede_domain::{AccountId, Action, Command, Quantity};
use stampede_storage::limits::SALES_PORTALS_MAX;
use stampede_storage::{CommittedEntry, LedgerStore as _, RocksLedger, SalesSum, count_reads};
use tempfile::TempDir;

use super::events::events_of;
use crate::support::{
    Twin, assert_sound, entries, entry, new_ledger, open_database, open_ledger, open_series_with,
    order_id, record_payment, series_code, void_order,
};

/// Returns a log that sells one stamp in each entry, at the end of day 0. The orders' ids fall, so
/// a scan of the orders meets the latest sale first.
fn sales_log(orders: u64, portal_of: impl Fn(u64) -> String) -> Vec<CommittedEntry> {
    let mut log = entries(0, 2);
    log.push(entry(2, 1, vec![open_series_with(0, 0, orders)]));
    for nth in 0..orders {
        let order = orders - nth;
        let place = Command::new(Action::PlaceOrder {
            order: order_id(order),
            account: AccountId::new(&format!("{}.buyer", portal_of(nth))).unwrap(),
            series: series_code(0),
            quantity: Quantity::new(1).unwrap(),
        });
        log.push(entry(
            3 + nth,
            start_of_day(1).0 - 1,
            vec![place, record_payment(order, order, 10_000)],
        ));
    }
    log
}

/// The portal `small` has two of the orders, and `large` has all others.
async fn two_portals(orders: u64) -> (TempDir, RocksLedger) {
    let portal_of = |nth: u64| String::from(if [7, 80].contains(&nth) { "small" } else { "large" });
    let (dir, ledger) = new_ledger();
    ledger.apply(sales_log(orders, portal_of)).await.unwrap();
    (dir, ledger)
}

#[tokio::test]
async fn sales_cost_a_read_for_each_day_and_portal() {
    let (_dir, ledger) = two_portals(1_000).await;
    let (rows, reads) = count_reads(|| ledger.view().sales().unwrap());
    assert_eq!(rows.values().map(|sum| sum.orders).collect::<Vec<_>>(), [998, 2]);
    assert_eq!(reads, 3, "two rows, and the end of the table");
}

#[tokio::test]
async fn events_of_a_small_portal_cost_the_same_reads_on_a_larger_ledger() {
    let mut costs = Vec::new();
    for orders in [100, 1_000] {
        let (_dir, ledger) = two_portals(orders).await;
        let (events, reads) = count_reads(|| events_of(&ledger.view(), None, "small.", 50));
        assert_eq!(events.len(), 2);
        assert_eq!(events_of(&ledger.view(), None, "sma", 50), events, "this prefix has no index");
        costs.push(reads);
    }
    assert_eq!(costs[0], costs[1]);
}

#[tokio::test]
async fn late_portals_share_a_row_and_a_void_counts_on_the_day_of_the_sale() {
    let portals = SALES_PORTALS_MAX as u64 + 2;
    let mut log = sales_log(portals + 1, |nth| format!("p{}", nth % portals));
    let void = void_order(1);
    log.push(entry(4 + portals, start_of_day(1).0, vec![void]));

    let (_dir, ledger) = new_ledger();
    ledger.apply(log.clone()).await.unwrap();
    assert_sound(&ledger);
    let rows = ledger.view().sales().unwrap();
    assert_eq!(rows.len(), SALES_PORTALS_MAX + 1);
    assert_eq!(rows[&(0, None)].orders, 2);
    assert_eq!(
        rows[&(0, PortalName::new("p0").ok())],
        SalesSum {
            orders: 2,
            stamps: 2,
            value_idr: 20_000,
            void_stamps: 1,
            void_value_idr: 10_000
        }
    );

    let (old_dir, empty) = new_ledger();
    drop(empty);
    let db = open_database(old_dir.path());
    let mut twin = Twin::default();
    log.iter().for_each(|entry| twin.apply_as_released(&db, entry));
    drop(db);
    let upgraded = open_ledger(old_dir.path()).unwrap();
    assert_sound(&upgraded);
    assert_eq!(upgraded.view().sales().unwrap(), rows);
    let events = events_of(&upgraded.view(), None, "p0.", 50);
    assert_eq!(events.len(), 4, "two sales, the void and its refund");
    assert_eq!(events, events_of(&ledger.view(), None, "p0.", 50));
}
