//! Several Midtrans transactions under one `order_id`.

use std::sync::atomic::Ordering;

use serde_json::{Value, json};
use stampede_domain::{
    Command, OrderId, PaymentDetails, PaymentId, PaymentReport, ReversalKind, ReversedAmount,
    Rupiah,
};

use super::ORDER;
use super::fixture::{SNAP_IDS, Shop, name, settled, transaction};
use super::money::notice;

fn denied(id: &str) -> Value {
    transaction(id, "deny", json!({}))
}

pub(super) fn by_hand(other_ids: &[&str]) -> Command {
    let other_ids = other_ids.iter().map(|id| PaymentId::new(id).unwrap()).collect();
    let details = PaymentDetails { other_ids, ..PaymentDetails::default() };
    PaymentReport {
        name: name("midtrans", ORDER),
        order: OrderId::parse(ORDER).unwrap(),
        amount: Rupiah::from_idr(20_000),
        details,
    }
    .into()
}

#[tokio::test]
async fn payment_after_a_denied_one_is_due() {
    let mut shop = Shop::start(true).await;
    assert_eq!(shop.change(&settled("T1")).await, "200 recorded");
    assert_eq!(shop.change(&denied("T1")).await, "200 reversal");
    let second = transaction("T2", "settlement", json!({"payment_type": "qris"}));
    shop.set(&second);
    let (_, response) = shop.send("midtrans", &second).await;
    assert_eq!(
        [&response["outcome"], &response["about"]["payment"]],
        ["refund_due", "midtrans/T2"]
    );
    assert_eq!(shop.notify(&second).await, "200 replayed");
    for late in [settled("T1"), denied("T1")] {
        assert_eq!(shop.notify(&late).await, "200 reversal", "it repeats the denial");
    }
    assert_eq!((shop.books().await, shop.alerts()), ([0, 20_000, 0, 20_000], 0));
    assert_eq!(
        [shop.payment("midtrans", ORDER).await.method, shop.payment("midtrans", "T2").await.method],
        ["gopay", "qris"]
    );
    shop.stop().await;
}

#[tokio::test]
async fn second_transaction_issues_stamps_if_the_first_had_the_wrong_amount() {
    let mut shop = Shop::start(true).await;
    let short = notice(ORDER, 15_000, "settlement", json!({"transaction_id": "T1"}));
    assert_eq!(shop.change(&short).await, "200 refund_due");
    assert_eq!(shop.change(&settled("T2")).await, "200 recorded");
    assert_eq!(shop.notify(&short).await, "200 replayed");
    assert_eq!(shop.books().await, [20_000, 15_000, 0, 0]);
    shop.stop().await;
}

#[tokio::test]
async fn each_transaction_is_reversed_alone_whichever_the_order_id_finds() {
    for shown in ["T1", "T2"] {
        for status in ["refund", "chargeback", "deny"] {
            for (reversed, books) in
                [("T1", [0, 20_000, 0, 20_000]), ("T2", [20_000, 0, 20_000, 0])]
            {
                let mut shop = Shop::start(true).await;
                let show = |shop: &Shop| {
                    let statuses = &mut shop.gateways.script().statuses;
                    statuses.insert(ORDER.to_owned(), statuses[shown].clone());
                };
                shop.set(&settled("T1"));
                shop.set(&settled("T2"));
                show(&shop);
                assert_eq!(shop.notify(&settled("T1")).await, "200 recorded");
                assert_eq!(shop.notify(&settled("T2")).await, "200 refund_due");
                let ended = transaction(reversed, status, json!({}));
                shop.set(&ended);
                show(&shop);
                assert_eq!(shop.notify(&ended).await, "200 reversal");
                assert_eq!(
                    shop.books().await,
                    books,
                    "{status} of {reversed}, while the order id finds {shown}"
                );
                shop.stop().await;
            }
        }
    }
}

#[tokio::test]
async fn loser_of_a_race_for_the_name_is_recorded_under_its_own_id() {
    for (second, due) in [("T2", 20_000), ("T1", 0)] {
        let mut shop = Shop::start(true).await;
        let notifications = [settled("T1"), settled(second)];
        notifications.iter().for_each(|status| shop.set(status));
        shop.port.racing.store(2, Ordering::SeqCst);
        let mut outcomes: [String; 2] =
            tokio::join!(shop.notify(&notifications[0]), shop.notify(&notifications[1])).into();
        outcomes.sort();
        assert_eq!(
            outcomes,
            ["200 recorded", if due > 0 { "200 refund_due" } else { "200 replayed" }]
        );
        assert_eq!(shop.books().await, [20_000, due, 0, 0]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn altered_transaction_id_makes_no_second_payment() {
    let mut shop = Shop::start(true).await;
    shop.set(&settled("T1"));
    // Midtrans does not show the order of a DANA transaction.
    let others = [("DANA9", "DANA9"), ("T9", "another-order")];
    let others = others.map(|(id, order)| {
        (id.to_owned(), transaction(id, "settlement", json!({"order_id": order})))
    });
    shop.gateways.script().statuses.extend(others);
    assert_eq!(shop.notify(&settled("DANA9")).await, "422 unknown");
    assert_eq!(shop.notify(&settled("T1")).await, "200 recorded");
    for (id, expected) in
        [("invented", "200 replayed"), ("T9", "200 replayed"), ("DANA9", "422 unknown")]
    {
        assert_eq!(shop.notify(&settled(id)).await, expected, "{id}");
    }
    assert_eq!(shop.books().await, [20_000, 0, 0, 0]);
    shop.stop().await;
}

#[tokio::test]
async fn payment_recorded_without_its_transaction_is_not_doubled() {
    for (aliases, alone, with_twin) in [
        (&[][..], "200 replayed", "200 reversed"),
        (&["invoice-7"], "200 reversed", "200 reversed"),
    ] {
        let mut shop = Shop::start(true).await;
        shop.enter(by_hand(aliases)).await;
        assert_eq!(shop.change(&settled("T1")).await, alone);
        shop.set(&settled("T2"));
        assert_eq!(shop.notify(&settled("T1")).await, with_twin);
        let refunded = transaction("T1", "refund", json!({}));
        shop.gateways.script().statuses.insert("T1".to_owned(), refunded.clone());
        assert_eq!(
            shop.notify(&refunded).await,
            "200 reversed",
            "the other one may have paid for the stamps"
        );
        assert_eq!(shop.books().await, [20_000, 0, 0, 0]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn transaction_that_hides_its_order_undoes_no_reversal() {
    let mut shop = Shop::start(true).await;
    shop.enter(by_hand(&[])).await;
    shop.reverse("refund-all", ReversalKind::Refund, ReversedAmount::Whole).await;
    shop.set(&transaction("DANA9", "settlement", json!({"order_id": "DANA9"})));
    assert_eq!(shop.notify(&settled("DANA9")).await, "200 reversed");
    assert_eq!(shop.books().await, [0, 0, 0, 20_000]);
    shop.stop().await;
}

#[tokio::test]
async fn second_transaction_is_resent_while_the_status_is_unavailable() {
    let shop = Shop::start(true).await;
    assert_eq!(shop.change(&settled("T1")).await, "200 recorded");
    shop.set(&json!({"status_code": "500", "order_id": ORDER, "transaction_id": "T2"}));
    assert_eq!(shop.notify(&settled("T1")).await, "200 replayed");
    assert_eq!(shop.notify(&settled("T2")).await, "503 unavailable");
    assert_eq!(shop.change(&settled("T2")).await, "200 refund_due");
    shop.stop().await;
}

#[tokio::test]
async fn possible_second_transaction_needs_review_without_the_status_check() {
    let mut shop = Shop::start(false).await;
    shop.enter(by_hand(&["T1"])).await;
    assert_eq!(shop.notify(&settled("T1")).await, "200 replayed");
    assert_eq!(shop.notify(&settled("T2")).await, "200 reversed");
    assert_eq!((shop.books().await, shop.alerts()), ([20_000, 0, 0, 0], 1));
    shop.stop().await;

    let mut shop = Shop::start(false).await;
    assert_eq!(shop.notify(&settled("T1")).await, "200 recorded");
    assert_eq!(
        shop.notify(&transaction("T2", "settlement", json!({"payment_type": "qris"}))).await,
        "200 reversed"
    );
    shop.reverse("denied", ReversalKind::Refund, ReversedAmount::Whole).await;
    assert_eq!(shop.notify(&settled("T2")).await, "200 reversed");
    assert_eq!((shop.books().await, shop.alerts()), ([0, 0, 0, 20_000], 2));
    shop.stop().await;
}

#[tokio::test]
async fn nothing_is_acknowledged_or_recorded_until_the_cluster_sells() {
    let mut shop = Shop::start(true).await;
    shop.port.level.store(4, Ordering::SeqCst);
    assert_eq!(shop.change(&denied("T0")).await, "503 unavailable");
    assert_eq!(shop.change(&settled("T1")).await, "503 unavailable");

    shop.port.level.store(5, Ordering::SeqCst);
    assert_eq!(shop.notify(&settled("T1")).await, "200 recorded");
    assert_eq!(shop.payment("midtrans", ORDER).await.method, "gopay");
    shop.stop().await;
}

#[tokio::test]
async fn status_decides_the_method_and_a_capture_needs_no_fraud_status() {
    let mut shop = Shop::start(true).await;
    shop.set(&transaction(
        "T1",
        "capture",
        json!({"payment_type": "credit_card", "fraud_status": null}),
    ));
    assert_eq!(
        shop.notify(&transaction("T1", "capture", json!({"fraud_status": null}))).await,
        "200 recorded"
    );
    assert_eq!(shop.payment("midtrans", ORDER).await.method, "card");
    shop.stop().await;
}

#[tokio::test]
async fn transaction_that_needs_the_snap_header_is_checked_with_it() {
    for is_found_without in [false, true] {
        let mut shop = Shop::start(true).await;
        for (id, order, expected) in [
            ("of-a-stranger", "another-order", "422 unknown"),
            (SNAP_IDS[0], ORDER, "200 recorded"),
            (SNAP_IDS[1], ORDER, "200 refund_due"),
        ] {
            shop.set_snap(&transaction(id, "settlement", json!({"order_id": order})));
            if is_found_without {
                shop.set(&transaction(id, "settlement", json!({"order_id": id})));
            }
            assert_eq!(shop.notify(&settled(id)).await, expected, "{id}");
        }
        assert_eq!(shop.books().await, [20_000, 20_000, 0, 0]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn foreign_payment_names_its_transaction_unless_that_is_personal() {
    let shop = Shop::start(false).await;
    let phone = "081355500017";
    for (id, is_named) in [(SNAP_IDS[0], true), ("7700019", true), (phone, false)] {
        for currency in ["IDR", "USD"] {
            let more = json!({"transaction_id": id, "currency": currency});
            let body = notice(phone, 20_000, "settlement", more);
            let (_, response) = shop.send("midtrans", &body).await;
            assert_eq!(response.to_string().contains(id), is_named, "{response}");
        }
    }
    shop.stop().await;
}
