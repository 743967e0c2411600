//! The lists that come from an index, against the same lists from the audit trail.

use std::path::Path;

use stampede_domain::series::SeriesTerms;
use stampede_domain::{
    Action, Command, Gateway, OrderId, PaymentId, PaymentName, PaymentReport, Quantity, SeriesCode,
    StampNumber,
};
use stampede_storage::{
    CommandBatch, CommittedEntry, EntryBody, LedgerStore as _, LogPosition, MemoryBudget,
    RocksLedger, count_reads,
};

use super::*;

const PRICE_IDR: u64 = 10_000;

fn order_id(order: u64) -> OrderId {
    OrderId::from_bytes(u128::from(order).to_le_bytes())
}

fn pay(order: u64, id: &str, amount_idr: u64) -> Command {
    let gateway = Gateway::new(if order % 500 == 9 { "rare" } else { "bank" }).unwrap();
    let payment_id = PaymentId::new(&format!("{id}-{order}")).unwrap();
    PaymentReport::new(
        PaymentName { gateway, payment_id },
        order_id(order),
        Rupiah::from_idr(amount_idr),
    )
    .into()
}

/// Places an order, which is paid once, twice, too little or not at all.
fn sale(order: u64, series: SeriesCode) -> Vec<Command> {
    let account = if order % 300 == 7 { "shop.small" } else { "shop.large" };
    let mut commands = vec![Command::new(Action::PlaceOrder {
        order: order_id(order),
        account: AccountId::new(account).unwrap(),
        series,
        quantity: Quantity::new(1).unwrap(),
    })];
    if order % 200 == 7 {
        commands.push(pay(order, "short", 1));
    } else if order % 400 != 3 {
        commands.push(pay(order, "first", PRICE_IDR));
    }
    if order % 10 == 4 {
        commands.push(pay(order, "second", PRICE_IDR));
    }
    commands
}

/// Creates a ledger of 2,000 orders. Its newest payment is for one of its oldest orders.
pub(in crate::reports) async fn open_ledger(dir: &Path) -> RocksLedger {
    let series = SeriesCode::new("CPN").unwrap();
    let first = StampNumber::new(0).unwrap();
    let terms = SeriesTerms::new(series, first, 99_999, PRICE_IDR, 3_000, [7; 8]).unwrap();
    let mut commands = vec![Command::new(Action::OpenSeries(terms))];
    commands.extend((1..=2_000).flat_map(|order| sale(order, series)));
    commands.push(pay(7, "late", PRICE_IDR));

    let entries = (0..).zip(commands.chunks(100)).map(|(index, commands)| CommittedEntry {
        position: LogPosition { term: 1, index },
        body: EntryBody::Commands(CommandBatch::new(LedgerTime(1_000), commands.to_vec())),
    });
    let memory = MemoryBudget::default();
    let ledger = RocksLedger::open(&dir.join("ledger"), &dir.join("snapshots"), memory).unwrap();
    ledger.apply(entries.collect()).await.unwrap();
    ledger
}

fn all_pages(read: impl Fn(Place) -> Result<RecordPage, StorageError>) -> Vec<ListedRecord> {
    let mut all = Vec::new();
    let mut from = Some(trail::end_of(u64::MAX));
    while let Some(place) = from {
        let (records, next) = read(place).unwrap();
        all.extend(records);
        from = next.map(|(place, _)| place);
    }
    all
}

/// Asserts that a list has `rows` records, the same as in the audit trail, and that its reads are
/// in proportion to them.
fn assert_indexed(view: &RocksView, list: List, request: &ListNewestRequest, rows: usize) {
    let filter = Filter::new(list, request).unwrap();
    let context = wire::refund_context(&view.totals().unwrap());
    let whole = Reader { view, filter: &filter, context, size: 1_000 };
    let expected = all_pages(|from| whole.trail_page(list, from));
    assert_eq!(expected.len(), rows);

    let (page, reads) = count_reads(|| whole.page(list, None).unwrap());
    assert_eq!(page, (expected.clone(), None));
    assert!(reads < 100 + 20 * rows as u64, "{reads} reads for {rows} rows");

    let paged = Reader { size: 3, ..whole };
    assert_eq!(all_pages(|from| paged.page(list, Some(from))), expected);
}

fn in_state(state: &str) -> ListNewestRequest {
    ListNewestRequest { states: vec![state.to_owned()], ..ListNewestRequest::default() }
}

#[tokio::test]
async fn unpaid_orders_are_listed_without_reading_the_paid_ones() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open_ledger(dir.path()).await;
    assert_indexed(&ledger.view(), List::Orders, &in_state("awaiting_payment"), 14);
}

#[tokio::test]
async fn payments_and_refunds_of_an_account_are_listed_without_reading_other_accounts() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open_ledger(dir.path()).await;
    let small = ListNewestRequest { account_id: "shop.small".to_owned(), ..Default::default() };
    assert_indexed(&ledger.view(), List::Payments, &small, 8);
    assert_indexed(&ledger.view(), List::Refunds, &small, 4);

    let elsewhere = ListNewestRequest { gateway: "rare".to_owned(), ..small };
    assert_indexed(&ledger.view(), List::Payments, &elsewhere, 0);
}

#[tokio::test]
async fn rare_gateway_and_refunds_due_are_listed_without_reading_other_payments() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open_ledger(dir.path()).await;
    let rare = ListNewestRequest { gateway: "rare".to_owned(), ..Default::default() };
    assert_indexed(&ledger.view(), List::Payments, &rare, 4);
    assert_indexed(&ledger.view(), List::Refunds, &rare, 0);
    assert_indexed(&ledger.view(), List::Payments, &in_state("refund_due"), 210);
}

#[tokio::test]
async fn ledger_without_disputes_is_not_searched_for_them() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open_ledger(dir.path()).await;
    for state in ["disputed", "charged_back"] {
        assert_indexed(&ledger.view(), List::Payments, &in_state(state), 0);
    }
    let (_, reads) = count_reads(|| ledger.view().audit_index_at(LedgerTime(1_001)).unwrap());
    assert_eq!(reads, 0, "a list that ends at the present needs no audit record");
}
