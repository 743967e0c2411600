//! A portal's calls on one account: its orders, its balance, the stock, and stamping without an
//! order.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, TryStreamExt as _};
use stampede_proto::admin::ledger_event::Event;
use stampede_proto::admin::logged_command::Command as Logged;
use stampede_proto::admin::{ExportLogRequest, OpenSeriesRequest, WatchLedgerRequest};
use stampede_proto::v1::command::Command;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_proto::v1::{self, OrderState};
use stampede_storage::limits::LIST_RECORDS_EXAMINED_MAX;
use tonic::Code;

use super::{assert_invalid, id, in_drill, payment, place, stamp, void};
use crate::support::{TestNode, assert_refused, batch, ok, patiently, series, start_with_series};

pub(super) fn from(account: &str, document: u8) -> v1::StampFromAccountRequest {
    v1::StampFromAccountRequest {
        account_id: account.into(),
        document_sha256: vec![document; 32],
        ..Default::default()
    }
}

pub(super) fn buy(order: u32, account: &str, series: &str, quantity: u32) -> [Command; 2] {
    [place(order, account, series, quantity), payment(order, order, i64::from(quantity) * 10_000)]
}

fn balance_of(account: &str) -> v1::GetBalanceRequest {
    v1::GetBalanceRequest { account_id: account.into(), consistency: 0 }
}

/// The total, and each series as `CODE=STAMPS`.
pub(super) async fn balance(node: &mut TestNode, account: &str) -> (u64, String) {
    let found = ok(node.client.get_balance(patiently(balance_of(account))).await);
    let series = found.series.iter().map(|it| format!("{}={}", it.series_code, it.unused));
    (found.unused, series.collect::<Vec<_>>().join(" "))
}

fn orders_of(account: &str) -> v1::ListAccountOrdersRequest {
    v1::ListAccountOrdersRequest { account_id: account.into(), ..Default::default() }
}

async fn page(
    node: &mut TestNode,
    request: &v1::ListAccountOrdersRequest,
) -> (Vec<String>, String) {
    let page = ok(node.client.list_account_orders(patiently(request.clone())).await);
    (page.orders.into_iter().map(|order| order.order_id).collect(), page.next_page_token)
}

#[tokio::test]
async fn balance_falls_with_each_new_document_and_a_repeat_gets_the_same_stamp() {
    let mut node = start_with_series().await;
    node.admin.open_series(series("BBB")).await.unwrap();
    assert_eq!(balance(&mut node, "ani").await, (0, String::new()));
    let bought = [
        buy(1, "ani", "AAA", 5),
        buy(2, "ani", "BBB", 1),
        buy(3, "ani", "AAA", 2),
        buy(4, "budi", "AAA", 9),
    ];
    let others = [place(5, "ani", "AAA", 7), Command::VoidOrder(void(1))];
    node.submit_all(bought.into_iter().flatten().chain(others)).await;
    assert_eq!(balance(&mut node, "ani").await, (3, "AAA=2 BBB=1".into()));

    let first = ok(node.client.stamp_from_account(from("ani", 1)).await);
    assert_eq!(
        (&first.order_id, &*first.series_code, first.number, first.receipt.unwrap().replayed),
        (&id(2), "BBB", 1, false)
    );
    assert!(node.verify(&first.code, &[1; 32]).await.document_matches);
    let named = ok(node.client.stamp_document(stamp(3, 2)).await);
    let unnamed = ok(node.client.stamp_from_account(from("ani", 2)).await);
    assert_eq!(
        (unnamed.code, unnamed.receipt.unwrap().position),
        (named.code, named.receipt.unwrap().position)
    );
    assert_eq!(balance(&mut node, "ani").await, (1, "AAA=1".into()));

    node.client.stamp_from_account(from("ani", 3)).await.unwrap();
    let exhausted = node.client.stamp_from_account(from("ani", 4)).await.unwrap_err();
    assert_refused(&exhausted, Code::FailedPrecondition, "BALANCE_EXHAUSTED");
    node.submit_all([payment(5, 5, 70_000)]).await;
    assert_eq!(ok(node.client.stamp_from_account(from("ani", 4)).await).order_id, id(5));
    let receipt = first.receipt.map(|receipt| v1::Receipt { replayed: true, ..receipt });
    let again = ok(node.client.stamp_from_account(from("ani", 1)).await);
    assert_eq!(again, v1::StampFromAccountResponse { receipt, present: again.present, ..first });
    assert_eq!((balance(&mut node, "ani").await.0, balance(&mut node, "budi").await.0), (6, 9));
    node.stop().await;
}

#[tokio::test]
async fn duplicates_use_one_stamp_within_a_batch_and_across_concurrent_calls() {
    let mut node = start_with_series().await;
    let stamps = [1, 1, 2, 3].map(|document| Command::StampFromAccount(from("ani", document)));
    let summarise = |result: &CommandResponse| match result {
        CommandResponse::StampFromAccount(it) => {
            format!("{} {}", it.number, it.receipt.unwrap().replayed)
        }
        CommandResponse::Error(error) => error.reason.clone(),
        other => panic!("{other:?}"),
    };
    let results = node.submit_all(buy(1, "ani", "AAA", 2).into_iter().chain(stamps)).await;
    assert_eq!(
        results[2..].iter().map(summarise).collect::<Vec<_>>(),
        ["1 false", "1 true", "2 false", "BALANCE_EXHAUSTED"]
    );

    node.submit_all((2..22).flat_map(|order| buy(order, "ani", "AAA", 1))).await;
    let calls = (0..80).map(|nth| {
        let mut client = node.client.clone();
        let document = 10 + nth % 10;
        async move {
            let stamped = ok(client.stamp_from_account(patiently(from("ani", document))).await);
            (document, stamped.number)
        }
    });
    let pairs: BTreeSet<_> = join_all(calls).await.into_iter().collect();
    assert_eq!(
        (pairs.len(), pairs.iter().map(|(_, number)| *number).collect::<BTreeSet<_>>()),
        (10, (3..13).collect())
    );
    assert_eq!(balance(&mut node, "ani").await.0, 10);
    node.stop().await;
}

#[tokio::test]
async fn history_has_the_command_and_its_event_names_the_order() {
    let mut node = start_with_series().await;
    node.submit_all(buy(1, "ani", "AAA", 2)).await;
    let stamped = ok(node.client.stamp_from_account(from("ani", 1)).await);
    let from_index = stamped.receipt.unwrap().position.unwrap().log_index;
    let log = ok(node.admin.export_log(ExportLogRequest { from_index }).await);
    let entries: Vec<_> = log.try_collect().await.unwrap();
    assert_eq!(entries[0].commands[0].command, Some(Logged::StampFromAccount(from("ani", 1))));
    let watch = WatchLedgerRequest { from_index, ..Default::default() };
    let mut events = ok(node.admin.watch_ledger(watch).await);
    let entry = events.next().await.unwrap().unwrap().entry.unwrap();
    let Some(Event::DocumentStamped(event)) = &entry.events[0].event else { panic!("{entry:?}") };
    assert_eq!(
        (&event.order_id, event.number, &event.document_sha256),
        (&id(1), stamped.number, &vec![1; 32])
    );
    node.stop().await;
}

#[tokio::test]
async fn orders_are_listed_newest_first_whatever_their_ids() {
    let mut node = start_with_series().await;
    let placed = [(5, "ani"), (1, "ani"), (2, "ani.b"), (9, "ani"), (3, "ani"), (7, "ani")];
    node.submit_all(placed.map(|(order, account)| place(order, account, "AAA", 1))).await;
    let cancel = Command::CancelOrder(v1::CancelOrderRequest { order_id: id(3) });
    node.submit_all([payment(1, 1, 10_000), cancel]).await;
    assert_eq!(page(&mut node, &orders_of("budi")).await, (vec![], String::new()));

    let mut request = v1::ListAccountOrdersRequest { page_size: 2, ..orders_of("ani") };
    for (nth, expected) in (10..).zip([&[7, 3][..], &[9, 1], &[5]]) {
        let orders;
        (orders, request.page_token) = page(&mut node, &request).await;
        assert_eq!(orders, expected.iter().copied().map(id).collect::<Vec<_>>());
        node.submit_all([place(nth, "ani", "AAA", 1)]).await;
    }
    assert_eq!(request.page_token, "");
    request.states = vec![OrderState::Issued.into(), OrderState::Cancelled.into()];
    assert_eq!(page(&mut node, &request).await.0, [id(3), id(1)]);
    node.stop().await;
}

#[tokio::test]
async fn account_with_more_orders_than_one_read_examines_is_counted_and_listed_whole() {
    let mut node = start_with_series().await;
    let orders = LIST_RECORDS_EXAMINED_MAX as u32 + 1;
    node.open_series("BBB", 1_000_000).await;
    let bought = (1..=orders).flat_map(|order| buy(order, "reseller", "BBB", 1));
    node.submit_all([place(0, "reseller", "AAA", 1)].into_iter().chain(bought)).await;
    assert_eq!(balance(&mut node, "reseller").await, (orders.into(), format!("BBB={orders}")));

    let mut request = v1::ListAccountOrdersRequest {
        states: vec![OrderState::AwaitingPayment.into()],
        ..orders_of("reseller")
    };
    let mut listed;
    (listed, request.page_token) = page(&mut node, &request).await;
    assert!(listed.is_empty());
    while !request.page_token.is_empty() {
        let found;
        (found, request.page_token) = page(&mut node, &request).await;
        listed.extend(found);
    }
    assert_eq!(listed, [id(0)]);
    node.stop().await;
}

#[tokio::test]
async fn stock_leaves_out_what_is_issued_or_reserved() {
    let mut node = start_with_series().await;
    let small = OpenSeriesRequest { face_value_idr: 6_000, capacity: 4, ..series("BBB") };
    node.admin.open_series(small).await.unwrap();
    let unpaid = [place(2, "ani", "AAA", 7), place(3, "ani", "BBB", 4)];
    node.submit_all(buy(1, "ani", "AAA", 3).into_iter().chain(unpaid)).await;
    let stock = |code: &str, free, face_value_idr| v1::SeriesStock {
        state: v1::SeriesState::OnSale.into(),
        series_code: code.into(),
        free,
        face_value_idr,
        payment_window_ms: 3_600_000,
    };
    let found = ok(node.client.get_stock(v1::GetStockRequest::default()).await);
    assert_eq!(found.series, [stock("AAA", 90, 10_000), stock("BBB", 0, 6_000)]);
    node.stop().await;
}

#[tokio::test]
async fn drill_and_real_ledger_do_not_share_an_account() {
    let mut node = start_with_series().await;
    let stamping = Command::StampFromAccount(from("ani", 1));
    node.submit_all(buy(1, "ani", "AAA", 2).into_iter().chain([stamping])).await;
    let refusal = node.client.stamp_from_account(in_drill(from("ani", 1))).await.unwrap_err();
    assert_refused(&refusal, Code::FailedPrecondition, "BALANCE_EXHAUSTED");
    node.admin.open_series(in_drill(series("BBB"))).await.unwrap();
    node.client.submit_batch(in_drill(batch(1, buy(2, "ani", "BBB", 5)))).await.unwrap();
    assert_eq!(ok(node.client.stamp_from_account(in_drill(from("ani", 1))).await).order_id, id(2));

    let unused = ok(node.client.get_balance(in_drill(balance_of("ani"))).await).unused;
    let orders = ok(node.client.list_account_orders(in_drill(orders_of("ani"))).await).orders;
    let stock = ok(node.client.get_stock(in_drill(v1::GetStockRequest::default())).await).series;
    assert_eq!(
        (unused, orders.len(), &orders[0].order_id, stock.len(), stock[0].free),
        (4, 1, &id(2), 1, 95)
    );
    assert_eq!(
        (balance(&mut node, "ani").await.0, page(&mut node, &orders_of("ani")).await.0),
        (1, vec![id(1)])
    );
    node.stop().await;
}

#[tokio::test]
async fn bad_input_names_its_field() {
    let mut node = start_with_series().await;
    for (request, start) in [
        (orders_of(""), "account_id must have 1 to 64 characters"),
        (orders_of("ani/"), "account_id may contain only"),
        (
            v1::ListAccountOrdersRequest { states: vec![0], ..orders_of("ani") },
            "states must be OrderState values",
        ),
        (
            v1::ListAccountOrdersRequest { page_size: 1_001, ..orders_of("ani") },
            "page_size must be 0 to 1000",
        ),
        (
            v1::ListAccountOrdersRequest { page_token: "next".into(), ..orders_of("ani") },
            "page_token must be empty or",
        ),
        (
            v1::ListAccountOrdersRequest { consistency: 9, ..orders_of("ani") },
            "consistency must be",
        ),
    ] {
        assert_invalid(&node.client.list_account_orders(request).await.unwrap_err(), start);
    }
    for (request, start) in [
        (from("", 1), "account_id must have 1 to 64 characters"),
        (from("3171234567890123", 1), "account_id must not be 10 to 16 digits"),
        (
            v1::StampFromAccountRequest { document_sha256: vec![1; 64], ..from("ani", 1) },
            "document_sha256 must have 32 bytes",
        ),
    ] {
        assert_invalid(&node.client.stamp_from_account(request).await.unwrap_err(), start);
    }
    let status = node.client.get_balance(balance_of("Budi Santoso")).await.unwrap_err();
    assert_invalid(&status, "account_id may contain only");
    let status = node.client.get_stock(v1::GetStockRequest { consistency: 9 }).await.unwrap_err();
    assert_invalid(&status, "consistency must be");
    node.stop().await;
}
