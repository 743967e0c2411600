//! Ids that must not enter the ledger, and those of the same form that it already has.

use serde_json::{Value, json};
use stampede_domain::{AccountId, Action, Command, OrderId, Quantity, SeriesCode};
use stampede_proto::v1;
use stampede_proto::v1::command::Command as Kind;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_test_support::sales::order_request;
use tokio_stream::StreamExt;

use super::{buy, get, last_index, order, order_id, payment, post};
use crate::support::{TestNode, batch, ok, start_with_series};

const PHONE: &str = "shop.080000000001";

fn order_of(account: &str, number: u32) -> Value {
    let mut order = order(number);
    order["account_id"] = account.into();
    order
}

/// Places an order as an earlier release would have.
async fn store(node: &TestNode, account: &str, id: &str) {
    let order = OrderId::parse(id).unwrap();
    let account = AccountId::new(account).unwrap();
    let series = SeriesCode::new("AAA").unwrap();
    let quantity = Quantity::new(2).unwrap();
    node.execute(vec![Command::new(Action::PlaceOrder { order, account, series, quantity })]).await;
}

#[tokio::test]
async fn personal_number_after_a_prefix_never_reaches_the_log() {
    let mut node = start_with_series().await;
    buy(&node, 1).await;
    let before = last_index(&mut node).await;
    let document = json!({ "document_sha256": "ab".repeat(32) });
    let referenced = json!({ "document_sha256": "ab".repeat(32), "document_ref": PHONE });
    let mut rows = vec![
        (format!("/v1/accounts/{PHONE}/stamps"), document, "account_id"),
        ("/v1/accounts/shop.buyer/stamps".to_owned(), referenced.clone(), "document_ref"),
        (format!("/v1/orders/{}/stamps", order_id(1)), referenced, "document_ref"),
    ];
    let accounts = [
        PHONE,
        "shop.9999000000000001",
        "shop.62-800-0000-0001",
        "shop.01.234.567.8-901.000",
        ".",
        "..",
    ];
    rows.extend(
        accounts.map(|account| ("/v1/orders".to_owned(), order_of(account, 2), "account_id")),
    );
    for (path, body, field) in rows {
        assert_eq!(
            post(&node, &path, &body).await.problem(400, "INVALID_FIELD", "none")["field"],
            field,
            "{body}"
        );
    }
    assert_eq!(last_index(&mut node).await, before);

    let accounts = ["shop.1234567890", PHONE, "shop.08112233-4455-4677-8899-001122334455"];
    let commands: Vec<_> = (3..)
        .zip(accounts)
        .map(|(number, it)| json!({ "place_order": order_of(it, number) }))
        .collect();
    let batch = post(&node, "/v1/batches", &json!({ "commands": commands })).await.ok();
    let results = &batch["results"];
    let found = json!([
        results[0]["place_order"]["amount_idr"],
        results[1]["error"]["field"],
        results[2]["place_order"]["amount_idr"]
    ]);
    assert_eq!(found, json!([20_000, "commands[1].place_order.account_id", 20_000]));
    node.stop().await;
}

#[tokio::test]
async fn receipt_does_not_bring_in_a_personal_number() {
    let node = start_with_series().await;
    buy(&node, 1).await;
    let receipt = post(&node, "/v1/payments", &payment(1)).await.ok()["recovery_receipt"].clone();
    for account in [PHONE, "080000000001"] {
        let refused = post(
            &node,
            "/v1/receipts",
            &json!({ "recovery_receipt": receipt, "account_id": account }),
        )
        .await;
        assert_eq!(refused.problem(400, "INVALID_FIELD", "none")["field"], "account_id");
    }
    node.stop().await;
}

#[tokio::test]
async fn stored_account_stays_usable_and_its_order_is_replayed() {
    let node = start_with_series().await;
    for (number, account, in_path) in [(10, PHONE, PHONE), (20, "..", "~.."), (30, ".", "~.")] {
        store(&node, account, &order_id(number)).await;
        assert_eq!(
            post(&node, "/v1/orders", &order_of(account, number)).await.ok()["receipt"]["replayed"],
            true
        );
        assert_eq!(
            post(&node, "/v1/orders", &order_of(account, number + 1)).await.ok()["receipt"]["replayed"],
            false
        );
        post(&node, "/v1/payments", &payment(number)).await.ok();
        post(
            &node,
            &format!("/v1/accounts/{in_path}/stamps"),
            &json!({ "document_sha256": "ab".repeat(32) }),
        )
        .await
        .ok();
        assert_eq!(get(&node, &format!("/v1/accounts/{in_path}/balance")).await.ok()["unused"], 1);
    }
    node.stop().await;
}

#[tokio::test]
async fn payment_whose_id_is_dots_is_recorded_and_reachable() {
    let node = start_with_series().await;
    let mut dots = payment(1);
    dots["payment_id"] = "..".into();
    post(&node, "/v1/payments", &dots).await.ok();
    assert_eq!(
        get(&node, "/v1/payments/manual/~..").await.ok()["payment"]["name"]["payment_id"],
        ".."
    );
    node.stop().await;
}

#[tokio::test]
async fn stream_keeps_its_order_while_an_account_is_looked_up() {
    let mut node = start_with_series().await;
    store(&node, PHONE, &order_id(1)).await;
    let place = |number, account: &str| {
        Kind::PlaceOrder(order_request(&order_id(number), account, "AAA", 2))
    };
    let cancel = Kind::CancelOrder(v1::CancelOrderRequest { order_id: order_id(2) });
    let batches = [batch(0, [place(2, PHONE), place(3, "shop.080000000002")]), batch(1, [cancel])];
    let responses = ok(node.client.submit_stream(tokio_stream::iter(batches)).await);
    let mut responses: Vec<_> = responses.map(Result::unwrap).collect().await;
    responses.sort_by_key(|response| response.batch_id);
    let results: Vec<_> =
        responses.into_iter().flat_map(|it| it.results).filter_map(|it| it.result).collect();
    let [
        CommandResponse::PlaceOrder(_),
        CommandResponse::Error(error),
        CommandResponse::CancelOrder(_),
    ] = &results[..]
    else {
        panic!("{results:?}")
    };
    assert_eq!(error.field, "commands[1].place_order.account_id");
    node.stop().await;
}

#[tokio::test]
async fn blank_uuid_makes_no_order_and_a_stored_one_stays_usable() {
    let node = start_with_series().await;
    for id in ["00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff"] {
        let mut request = order(1);
        request["order_id"] = id.into();
        let refused = post(&node, "/v1/orders", &request).await;
        assert_eq!(refused.problem(400, "INVALID_FIELD", "none")["field"], "order_id");

        store(&node, "shop.buyer", id).await;
        assert_eq!(post(&node, "/v1/orders", &request).await.ok()["receipt"]["replayed"], true);
        assert_eq!(get(&node, &format!("/v1/orders/{id}")).await.ok()["order"]["order_id"], id);
    }
    node.stop().await;
}
