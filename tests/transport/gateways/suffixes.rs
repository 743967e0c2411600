//! Notifications whose merchant id is an order id with something appended.

use serde_json::{Value, json};
use stampede_test_support::sales::payment_request;

use super::{ORDER, list_refunds_due, midtrans, paid, place, send_to, start_with_order, xendit};
use crate::support::{TOKEN, TestNode, start_with_series};

/// Counts the refunds due, including those in doubt.
async fn refunds_due(node: &mut TestNode) -> u64 {
    let due = list_refunds_due(node).await;
    due.refunds.len() as u64 + due.refunds_skipped
}

#[tokio::test]
async fn any_suffix_pays_the_order_once_and_is_not_stored() {
    let mut node = start_with_series().await;
    for (nth, suffix) in
        ["_Qm4-x_7TbK", "-1727384951", "-20261229", ".retry", "~081234567891", "x", " #2", "/é"]
            .into_iter()
            .enumerate()
    {
        let order = format!("{}{nth}", &ORDER[..35]);
        place(&mut node, &order).await;
        let notice = || paid(&format!("{order}{suffix}"), "20000.00");
        let response = send_to(&node.webhook_address, "midtrans", "", notice()).await;
        let body: Value = serde_json::from_slice(&response.body).unwrap();
        assert_eq!(
            [&body["outcome"], &body["about"]["order"]],
            ["recorded", order.as_str()],
            "{suffix}"
        );
        assert!(
            body["about"]["payment"].as_str().unwrap().starts_with("midtrans/foreign-"),
            "{body}"
        );
        assert_eq!(midtrans(&node, notice()).await, "200 replayed");
    }
    assert_eq!(refunds_due(&mut node).await, 0);
    node.stop().await;
}

#[tokio::test]
async fn session_and_its_capture_are_one_payment_in_either_order() {
    let mut node = start_with_series().await;
    for nth in 0..2 {
        let order = format!("{}{nth}", &ORDER[..35]);
        let id = format!("py-{nth}");
        place(&mut node, &order).await;
        let mut events = [
            ("payment.capture", "_Qm4-x_7TbK", "SUCCEEDED"),
            ("payment_session.completed", "", "COMPLETED"),
        ];
        events.rotate_left(nth);
        let answers = ["200 recorded", "200 replayed"];
        for ((event, suffix, status), expected) in events.into_iter().zip(answers) {
            let data = json!({"payment_id": id, "reference_id": format!("{order}{suffix}"), "status": status, "amount": 20_000, "session_type": "PAY"});
            assert_eq!(
                xendit(&node, TOKEN, json!({"event": event, "data": data})).await,
                expected,
                "{event}"
            );
        }
    }
    assert_eq!(refunds_due(&mut node).await, 0);
    node.stop().await;
}

/// An earlier release recorded every such payment as foreign.
#[tokio::test]
async fn payment_that_is_owed_back_does_not_also_issue_stamps() {
    let mut node = start_with_series().await;
    let notice = || paid(&format!("{ORDER}_a"), "20000.00");
    let response = send_to(&node.webhook_address, "midtrans", "", notice()).await;
    assert!(response.text().contains("no stamps were issued: order_unknown"));
    place(&mut node, ORDER).await;
    assert_eq!(midtrans(&node, notice()).await, "200 replayed");
    assert_eq!(
        midtrans(&node, paid(ORDER, "20000.00")).await,
        "200 recorded",
        "the order was still unpaid"
    );
    assert_eq!(refunds_due(&mut node).await, 1);
    node.stop().await;
}

#[tokio::test]
async fn resplit_pending_notification_pays_nothing_and_needs_review() {
    let mut node = start_with_order().await;
    // Its signature is that of the charge `-2`, pending (201), of Rp20,020,000.
    assert_eq!(midtrans(&node, paid(&format!("{ORDER}-2201"), "20000.00")).await, "422 unknown");
    assert_eq!(refunds_due(&mut node).await, 0);
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    node.stop().await;
}

#[tokio::test]
async fn payment_recorded_by_hand_is_the_one_that_is_notified_later() {
    let mut node = start_with_order().await;
    let payment_id = format!("{ORDER}_abc");
    let by_hand = payment_request("midtrans", &payment_id, ORDER, 20_000);
    node.client.record_payment(by_hand).await.unwrap();
    assert_eq!(midtrans(&node, paid(&payment_id, "20000.00")).await, "200 replayed");
    assert_eq!(refunds_due(&mut node).await, 0);
    node.stop().await;
}
