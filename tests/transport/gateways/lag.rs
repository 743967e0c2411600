//! Midtrans notifications that are ahead of GET Status.

use std::time::Duration;

use serde_json::{Value, json};
use stampede_domain::refund::key::refund_key;

use super::ORDER;
use super::fixture::{SNAP_IDS, Shop, name, settled, transaction};
use super::returns::{due, paid, refunded, status};

fn not_found() -> Value {
    transaction("T1", "", json!({"status_code": "404"}))
}

#[tokio::test]
async fn reversal_is_resent_until_the_status_shows_it() {
    for word in ["deny", "refund", "chargeback"] {
        let mut shop = paid().await;
        for behind in [not_found(), status("pending"), status("settlement")] {
            shop.set(&behind);
            assert_eq!(shop.notify(&status(word)).await, "422 unknown", "{word}: {behind}");
        }
        assert_eq!(shop.change(&status(word)).await, "200 reversal");
        assert_eq!(shop.books().await, [0, 0, 0, 20_000]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn second_refund_and_its_confirmation_are_resent() {
    let mut shop = due(true).await;
    let first = ("k1", 5_000, true);
    assert_eq!(shop.change(&refunded(&[first])).await, "200 reversal");
    for (is_confirmed, expected) in [(false, "200 recorded"), (true, "200 reversal")] {
        let both = refunded(&[first, ("k2", 15_000, is_confirmed)]);
        assert_eq!(shop.notify(&both).await, "422 unknown");
        assert_eq!(shop.change(&both).await, expected);
    }
    assert_eq!(shop.books().await, [0, 0, 20_000, 0]);
    assert_eq!(shop.notify(&status("chargeback")).await, "422 unknown", "its total is the same");
    shop.stop().await;
}

#[tokio::test]
async fn automatic_refund_is_resent_without_an_alert() {
    let shop = due(true).await;
    let key = refund_key(&name("midtrans", ORDER), 1);
    let refund = refunded(&[(key.as_str(), 20_000, true)]);
    assert_eq!(shop.notify(&refund).await, "503 unavailable");
    assert_eq!(shop.change(&refund).await, "200 reversal");
    assert_eq!(shop.alerts(), 0);
    shop.stop().await;
}

#[tokio::test]
async fn second_transaction_is_resent_until_the_status_shows_it() {
    let shop = paid().await;
    let second = settled(SNAP_IDS[0]);
    assert_eq!(shop.notify(&second).await, "422 unknown");
    assert_eq!(shop.change(&second).await, "200 refund_due");
    shop.stop().await;
}

#[tokio::test]
async fn denial_that_overtakes_its_payment_is_resent() {
    let mut shop = Shop::start(true).await;
    for behind in ["pending", "settlement"] {
        shop.set(&status(behind));
        assert_eq!(shop.notify(&status("deny")).await, "503 unavailable");
    }
    assert_eq!(shop.notify(&status("settlement")).await, "200 recorded");
    assert_eq!(shop.change(&status("deny")).await, "200 reversal");
    assert_eq!(shop.books().await, [0, 0, 0, 20_000]);
    shop.stop().await;
}

#[tokio::test]
async fn status_undoes_no_reversal_that_it_may_not_show_yet() {
    let automatic = refund_key(&name("midtrans", ORDER), 1);
    for key in [automatic.as_str(), "of-the-dashboard"] {
        let mut shop = Shop::start_with_lag(true, Duration::MAX).await;
        let refund = refunded(&[(key, 20_000, true)]);
        assert_eq!(shop.change(&status("settlement")).await, "200 recorded");
        assert_eq!(shop.change(&refund).await, "200 reversal");
        assert_eq!(shop.change(&status("settlement")).await, "503 unavailable");
        assert_eq!(shop.notify(&refund).await, "200 ignored", "the ledger has it");
        assert_eq!(shop.books().await, [0, 0, 0, 20_000]);
        shop.stop().await;
    }
}
