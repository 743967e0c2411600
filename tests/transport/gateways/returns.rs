//! Midtrans refunds and chargebacks that are not confirmed yet, or that its status no longer shows.

use serde_json::{Value, json};
use stampede_domain::refund::key::refund_key;
use stampede_domain::{ReversalKind, ReversedAmount, Rupiah};

use super::ORDER;
use super::fixture::{Shop, name, transaction};

pub(super) fn status(word: &str) -> Value {
    transaction("T1", word, json!({}))
}

/// Each refund has a key, an amount, and whether its bank has confirmed it.
pub(super) fn refunded(refunds: &[(&str, u64, bool)]) -> Value {
    let total: u64 = refunds.iter().map(|(_, idr, _)| idr).sum();
    let listed = refunds.iter().map(|(key, idr, is_confirmed)| {
        let confirmed_at = is_confirmed.then_some("2026-12-28 10:00:00");
        json!({"refund_key": key, "refund_amount": format!("{idr}.00"), "bank_confirmed_at": confirmed_at})
    });
    let more =
        json!({"refund_amount": format!("{total}.00"), "refunds": listed.collect::<Value>()});
    transaction("T1", if total == 20_000 { "refund" } else { "partial_refund" }, more)
}

pub(super) async fn paid() -> Shop {
    let shop = Shop::start(true).await;
    assert_eq!(shop.change(&status("settlement")).await, "200 recorded");
    shop
}

pub(super) async fn due(has_status_check: bool) -> Shop {
    let shop = Shop::start(has_status_check).await;
    shop.cancel_order().await;
    assert_eq!(shop.change(&status("settlement")).await, "200 refund_due");
    shop
}

async fn references(shop: &mut Shop) -> Vec<String> {
    shop.payment("midtrans", ORDER)
        .await
        .reversals
        .into_iter()
        .map(|reversal| reversal.reference)
        .collect()
}

#[tokio::test]
async fn chargeback_that_is_gone_is_due_and_a_later_one_counts() {
    let mut shop = paid().await;
    for reference in ["chargeback-all", "chargeback-all.2", "chargeback-all.3"] {
        assert_eq!(shop.change(&status("chargeback")).await, "200 reversal");
        assert_eq!(
            shop.notify(&status("settlement")).await,
            "422 unknown",
            "it undoes nothing until the status agrees"
        );
        assert_eq!(references(&mut shop).await, [reference]);
        assert_eq!(shop.books().await[..2], [0, 0]);
        assert_eq!(shop.change(&status("settlement")).await, "200 refund_due");
        assert_eq!(shop.notify(&status("settlement")).await, "200 replayed");
        assert_eq!(shop.books().await, [0, 20_000, 0, 0]);
    }
    assert_eq!(shop.alerts(), 3);
    shop.stop().await;
}

#[tokio::test]
async fn stale_status_neither_undoes_nor_repeats_a_chargeback() {
    let mut shop = paid().await;
    assert_eq!(shop.change(&status("chargeback")).await, "200 reversal");
    shop.gateways.script().stale.push_back(status("settlement"));
    assert_eq!(shop.notify(&status("settlement")).await, "200 reversal");
    assert_eq!(shop.books().await, [0, 0, 0, 20_000]);

    assert_eq!(shop.change(&status("settlement")).await, "200 refund_due");
    shop.gateways.script().stale.push_back(status("chargeback"));
    assert_eq!(shop.notify(&status("chargeback")).await, "200 replayed");
    assert_eq!(shop.books().await, [0, 20_000, 0, 0]);
    shop.stop().await;
}

#[tokio::test]
async fn only_the_refund_that_is_gone_is_undone() {
    let mut shop = paid().await;
    let [first, second] = [("k1", 10_000, true), ("k2", 10_000, true)];
    assert_eq!(shop.change(&refunded(&[first, second])).await, "200 reversal");
    assert_eq!(references(&mut shop).await, ["midtrans.k1", "midtrans.k2"]);
    shop.set(&refunded(&[second]));
    assert_eq!(
        shop.notify(&refunded(&[first, second])).await,
        "200 reversal",
        "the status may lag behind it"
    );
    assert_eq!(shop.books().await, [0, 0, 0, 20_000]);
    assert_eq!(shop.notify(&refunded(&[second])).await, "200 refund_due");
    assert_eq!(
        (references(&mut shop).await, shop.books().await),
        (vec!["midtrans.k2".to_owned()], [0, 10_000, 0, 10_000])
    );
    assert_eq!(shop.change(&refunded(&[second, ("k3", 10_000, true)])).await, "200 reversal");
    assert_eq!(shop.books().await, [0, 0, 10_000, 10_000]);
    shop.stop().await;
}

#[tokio::test]
async fn entries_of_a_clerk_are_not_overruled() {
    let mut shop = paid().await;
    shop.reverse("chargeback-7", ReversalKind::Chargeback, ReversedAmount::Whole).await;
    assert_eq!(shop.notify(&status("settlement")).await, "200 reversed");
    assert_eq!((shop.books().await, shop.alerts()), ([0, 0, 0, 20_000], 1));
    shop.stop().await;

    let mut shop = paid().await;
    assert_eq!(shop.change(&status("chargeback")).await, "200 reversal");
    shop.fail_transfer("chargeback-all").await;
    assert_eq!(shop.notify(&status("chargeback")).await, "409 conflict");
    assert_eq!(shop.books().await, [0, 20_000, 0, 0]);
    shop.stop().await;
}

#[tokio::test]
async fn refund_is_held_until_its_bank_confirms_it() {
    for has_status_check in [true, false] {
        let mut shop = due(has_status_check).await;
        assert_eq!(shop.change(&refunded(&[("k1", 20_000, false)])).await, "200 recorded");
        assert_eq!(
            shop.payment("midtrans", ORDER).await.refund.unwrap().obstacle,
            "disputed",
            "no clerk pays it meanwhile"
        );
        assert_eq!(shop.books().await, [0, 20_000, 0, 0]);
        assert_eq!(shop.change(&refunded(&[("k1", 20_000, true)])).await, "200 reversal");
        assert_eq!(
            shop.notify(&refunded(&[("k1", 20_000, false)])).await,
            "200 reversal",
            "the first one came late"
        );
        assert!(shop.payment("midtrans", ORDER).await.open_disputes.is_empty());
        assert_eq!((shop.books().await, shop.alerts()), ([0, 0, 20_000, 0], 0));
        shop.stop().await;
    }
}

#[tokio::test]
async fn unconfirmed_refund_with_any_key_is_held_or_needs_review() {
    for (key, first) in [
        ("salah bayar #2", "200 recorded"),
        (&"k".repeat(64), "200 recorded"),
        ("", "200 reversed"),
    ] {
        let mut shop = due(true).await;
        assert_eq!(shop.change(&refunded(&[(key, 20_000, false)])).await, first);
        assert_eq!(shop.payment("midtrans", ORDER).await.open_disputes.is_empty(), key.is_empty());
        assert_eq!(shop.change(&refunded(&[(key, 20_000, true)])).await, "200 reversal");
        assert!(shop.payment("midtrans", ORDER).await.open_disputes.is_empty());
        assert_eq!(shop.books().await, [0, 0, 20_000, 0]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn hold_ends_if_the_refund_disappears() {
    let mut shop = due(true).await;
    assert_eq!(shop.change(&refunded(&[("k1", 20_000, false)])).await, "200 recorded");
    assert_eq!(shop.change(&status("settlement")).await, "200 recorded");
    assert!(shop.payment("midtrans", ORDER).await.open_disputes.is_empty());
    assert_eq!(shop.books().await, [0, 20_000, 0, 0]);
    shop.stop().await;
}

#[tokio::test]
async fn unconfirmed_refund_voids_stamps_at_once() {
    let mut shop = paid().await;
    assert_eq!(shop.change(&refunded(&[("k1", 10_000, false)])).await, "200 reversal");
    assert_eq!(shop.books().await, [10_000, 0, 0, 10_000]);
    shop.stop().await;
}

#[tokio::test]
async fn automatic_refund_keeps_its_key() {
    let mut shop = due(true).await;
    let key = refund_key(&name("midtrans", ORDER), 1).to_string();
    assert_eq!(shop.change(&refunded(&[(&key, 20_000, false)])).await, "200 ignored");
    assert_eq!(shop.change(&refunded(&[(&key, 20_000, true)])).await, "200 reversal");
    assert_eq!(references(&mut shop).await, [key]);
    shop.stop().await;
}

#[tokio::test]
async fn bounced_refund_that_is_still_listed_counts_in_no_total() {
    let mut shop = due(true).await;
    let first = ("k1", 5_000, true);
    assert_eq!(shop.change(&refunded(&[first])).await, "200 reversal");
    shop.fail_transfer("midtrans.k1").await;
    assert_eq!(shop.notify(&refunded(&[first])).await, "200 ignored");
    assert_eq!(shop.change(&refunded(&[first, ("k2", 8_000, true)])).await, "200 reversal");
    assert_eq!(shop.books().await, [0, 12_000, 8_000, 0]);
    shop.stop().await;
}

#[tokio::test]
async fn refund_recorded_at_level_one_is_not_counted_again() {
    let mut shop = due(true).await;
    // That level recorded a running total, under a reference that names no refund.
    let total = ReversedAmount::Total(Rupiah::from_idr(5_000));
    shop.reverse("refund-5000", ReversalKind::Refund, total).await;
    assert_eq!(
        shop.change(&refunded(&[("k1", 5_000, true), ("k2", 8_000, true)])).await,
        "200 reversal"
    );
    assert_eq!(references(&mut shop).await, ["refund-5000", "midtrans.k2"]);
    assert_eq!(shop.books().await, [0, 7_000, 13_000, 0]);
    shop.fail_transfer("midtrans.k2").await;
    shop.fail_transfer("refund-5000").await;
    assert_eq!(
        shop.notify(&refunded(&[("k1", 5_000, true), ("k2", 8_000, true)])).await,
        "409 conflict"
    );
    assert_eq!(shop.books().await, [0, 20_000, 0, 0]);
    shop.stop().await;
}
