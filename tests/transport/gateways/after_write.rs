//! A step of a notification that fails once its payment is in the ledger.

use std::sync::atomic::Ordering::SeqCst;

use serde_json::Value;

use super::ORDER;
use super::fixture::{Shop, settled};

fn reason_and_effect((status, body): (u16, Value)) -> String {
    format!("{status} {} {}", body["error"]["reason"], body["error"]["metadata"]["effect"])
}

#[tokio::test]
async fn read_that_fails_after_the_write_is_an_unknown_outcome() {
    for has_status_check in [false, true] {
        let mut shop = Shop::start(has_status_check).await;
        let paid = settled("t-1");
        shop.set(&paid);
        shop.port.loses_leader.store(true, SeqCst);
        assert_eq!(
            reason_and_effect(shop.send("midtrans", &paid).await),
            r#"503 "OUTCOME_UNKNOWN" "unknown""#
        );
        assert_eq!(shop.payment("midtrans", ORDER).await.amount_idr, 20_000);

        shop.port.fails_reads.store(false, SeqCst);
        assert_eq!(shop.notify(&paid).await, "200 replayed");
    }
}

#[tokio::test]
async fn read_that_fails_before_the_write_is_not_done() {
    let shop = Shop::start(true).await;
    let paid = settled("t-1");
    shop.set(&paid);
    shop.port.fails_reads.store(true, SeqCst);
    assert_eq!(
        reason_and_effect(shop.send("midtrans", &paid).await),
        r#"503 "NOT_IN_TIME" "retry""#
    );

    shop.port.fails_reads.store(false, SeqCst);
    assert_eq!(shop.notify(&paid).await, "200 recorded");
}
