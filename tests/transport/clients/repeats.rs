//! A repeated write returns its first result, and the present state beside it.

use serde_json::{Value, json};
use stampede_proto::admin::ReversePaymentRequest;
use stampede_proto::admin::payment_service_client::PaymentServiceClient;
use stampede_proto::admin::reverse_payment_request::Amount;
use stampede_proto::v1::{self, OrderState, RefundState};

use super::{buy, last_index, order, order_id, payment, post};
use crate::support::{TestNode, channel, ok, settlement, start_with_series};

/// Repeats a write, and returns its `present` without the index, which must include the repeat.
async fn repeat(node: &mut TestNode, path: &str, body: &Value) -> Value {
    let before = last_index(node).await;
    let mut response = post(node, path, body).await.ok();
    assert_eq!(response["receipt"]["replayed"], true, "{response}");
    let index = response["present"].as_object_mut().unwrap().remove("read_index").unwrap();
    assert!(index.as_u64().unwrap() > before, "{index} is not after {before}");
    response["present"].take()
}

fn refunded(state: &str, amount_idr: i64) -> Value {
    json!({ "reversed_idr": 0, "disputed": false, "refund": { "state": state, "amount_idr": amount_idr } })
}

#[tokio::test]
async fn repeat_tells_that_the_order_is_dead_and_where_its_refund_is() {
    let mut node = start_with_series().await;
    let cancel = format!("/v1/orders/{}/cancel", order_id(1));
    let cancelled = json!({ "state": "cancelled", "unused": 0 });
    let placed = post(&node, "/v1/orders", &order(1)).await.ok();
    assert_eq!(
        placed["present"],
        json!({ "read_index": 0, "order": { "state": "awaiting_payment", "unused": 0 } })
    );
    assert_eq!(post(&node, &cancel, &json!({})).await.ok()["present"]["order"], cancelled);
    assert_eq!(repeat(&mut node, "/v1/orders", &order(1)).await, json!({ "order": cancelled }));
    assert_eq!(repeat(&mut node, &cancel, &json!({})).await, json!({ "order": cancelled }));

    post(&node, "/v1/payments", &payment(1)).await.ok();
    let expected = |state| json!({ "order": cancelled, "payment": refunded(state, 20_000) });
    assert_eq!(repeat(&mut node, "/v1/payments", &payment(1)).await, expected("due"));
    let settlement = settlement("manual", "p-1", 20_000, "t-1");
    node.admin.settle_refund(settlement.clone()).await.unwrap();
    assert_eq!(repeat(&mut node, "/v1/payments", &payment(1)).await, expected("paid"));
    let present = ok(node.admin.settle_refund(settlement).await).present.unwrap();
    assert_eq!(present.payment.unwrap().refund.unwrap().state(), RefundState::Paid);

    buy(&node, 2).await;
    let void = format!("/v1/orders/{}/void", order_id(2));
    post(&node, &void, &json!({})).await.ok();
    let voided =
        json!({ "order": { "state": "voided", "unused": 0 }, "payment": refunded("due", 15_000) });
    for (path, body) in
        [(void.as_str(), json!({})), ("/v1/orders", order(2)), ("/v1/payments", payment(2))]
    {
        assert_eq!(repeat(&mut node, path, &body).await, voided, "{path}");
    }
    node.stop().await;
}

#[tokio::test]
async fn repeat_tells_of_a_chargeback_and_of_seals() {
    let mut node = start_with_series().await;
    post(&node, "/v1/orders", &order(1)).await.ok();
    let mut detailed = payment(1);
    detailed["exclusive_id"] = "only".into();
    let paid = post(&node, "/v1/payments", &detailed).await.ok();
    assert_eq!(paid["present"]["order"], json!({ "state": "issued", "unused": 2 }));
    let stamps = format!("/v1/orders/{}/stamps", order_id(1));
    let document = json!({ "document_sha256": "ab".repeat(32) });
    let stamped = post(&node, &stamps, &document).await.ok();
    assert_eq!(
        stamped["present"],
        json!({ "read_index": 0, "stamp": { "status": "stamped", "seals": 0 } })
    );
    let seals = format!("/v1/stamps/{}/seals", stamped["code"].as_str().unwrap());
    let seal = |file: &str| json!({ "document_sha256": "ab".repeat(32), "sealed_sha256": file.repeat(32) });
    for (count, file) in [(1, "cd"), (2, "ef")] {
        assert_eq!(post(&node, &seals, &seal(file)).await.ok()["present"]["stamp"]["seals"], count);
    }
    let mut payments = PaymentServiceClient::new(channel(&node.admin_address).await);
    let gateway = "manual".to_owned();
    let payment_id = "p-1".to_owned();
    let reference = "c-1".to_owned();
    let kind = v1::ReversalKind::Chargeback.into();
    let amount = Some(Amount::AmountIdr(10_000));
    let chargeback = ReversePaymentRequest { gateway, payment_id, reference, kind, amount };
    payments.reverse_payment(chargeback.clone()).await.unwrap();
    let present = ok(payments.reverse_payment(chargeback).await).present.unwrap();
    assert_eq!(
        (present.order.unwrap().state(), present.payment.unwrap().reversed_idr),
        (OrderState::Issued, 10_000)
    );

    let mut expected = json!({ "order": { "state": "issued", "unused": 0 }, "payment": { "reversed_idr": 10_000, "disputed": false } });
    detailed["payment_id"] = "another-name".into();
    assert_eq!(repeat(&mut node, "/v1/payments", &detailed).await, expected);
    expected["stamp"] = json!({ "status": "stamped", "seals": 2 });
    for (path, body) in [
        (stamps.as_str(), document.clone()),
        ("/v1/accounts/shop.buyer/stamps", document),
        (seals.as_str(), seal("cd")),
        ("/v1/receipts", json!({ "recovery_receipt": stamped["recovery_receipt"] })),
    ] {
        assert_eq!(repeat(&mut node, path, &body).await, expected, "{path}");
    }
    node.stop().await;
}

#[tokio::test]
async fn each_result_of_a_batch_has_its_own_state() {
    let node = start_with_series().await;
    buy(&node, 1).await;
    let place = |number| json!({ "place_order": order(number) });
    let cancel = json!({ "cancel_order": { "order_id": order_id(2) } });
    let commands = json!([place(2), {}, place(1), cancel, place(2), place(3)]);
    let batch = post(&node, "/v1/batches", &json!({ "commands": commands })).await.ok();
    let state = |result: &Value| {
        result.as_object().unwrap().values().next().unwrap()["present"]["order"]["state"].clone()
    };
    let states: Value = batch["results"].as_array().unwrap().iter().map(state).collect();
    assert_eq!(
        states,
        json!(["awaiting_payment", null, "issued", "cancelled", "cancelled", "awaiting_payment"])
    );
    node.stop().await;
}
