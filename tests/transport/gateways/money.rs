//! Fees, second ids, refunds and chargebacks in the gateways' notifications.

use serde_json::{Value, json};
use stampede_gateways::{Outcome, Source};
use stampede_proto::v1::{SerialStatus, VoidOrderRequest};
use stampede_test_support::gateways::Gateways as Mocks;
use stampede_test_support::gateways::script::Script;
use stampede_test_support::sales::payment_request;

use super::{ORDER, midtrans, midtrans_notice, place, start_with_order, xendit};
use crate::support::{
    Gateways, NEW_KEY, TOKEN, TestNode, info, secrets, start_with_series_and_gateways,
};

const OTHER_ORDER: &str = "0192f8c0-0000-7000-8000-000000000002";
const UUID: &str = "5b0c1d52-7f3e-4c11-9a55-0e6f2a41c001";

async fn start(has_status_api: bool) -> (TestNode, Mocks) {
    let mocks = Mocks::scripted(Script::default());
    let midtrans_status = has_status_api.then(|| mocks.midtrans.to_string());

    let mut node =
        start_with_series_and_gateways(Gateways { secrets: secrets(), midtrans_status }).await;
    place(&mut node, ORDER).await;
    place(&mut node, OTHER_ORDER).await;
    (node, mocks)
}

pub(super) fn merged(mut base: Value, more: Value) -> Value {
    base.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    base
}

pub(super) fn notice(order: &str, idr: u64, status: &str, more: Value) -> Value {
    merged(
        serde_json::from_str(&midtrans_notice(NEW_KEY, order, "200", &format!("{idr}.00"), status))
            .unwrap(),
        more,
    )
}

fn with_fee(order: &str, fee_idr: u64) -> Value {
    let breakdown =
        json!({"original_amount": "20000", "customer_imposed_payment_fee": fee_idr.to_string()});
    notice(
        order,
        20_000 + fee_idr,
        "settlement",
        json!({"metadata": {"extra_info": {"gross_amount_info": breakdown}}}),
    )
}

/// Issued value, fees, refunds due, refunded, reversed and lost.
pub(super) async fn sums(node: &mut TestNode) -> [i64; 6] {
    let all = node.totals().await;
    [
        all.issued_value_idr,
        all.fees_idr,
        all.refund_due_idr,
        all.refunded_idr,
        all.reversed_idr,
        all.lost_idr,
    ]
}

#[tokio::test]
async fn unconfirmed_fee_is_bounded() {
    let (mut node, _) = start(false).await;
    assert_eq!(midtrans(&node, with_fee(ORDER, 141)).await, "200 recorded");
    assert_eq!(midtrans(&node, with_fee(ORDER, 141)).await, "200 replayed");
    assert_eq!(midtrans(&node, with_fee(OTHER_ORDER, 10_000)).await, "200 refund_due");
    assert_eq!(sums(&mut node).await, [20_000, 141, 30_000, 0, 0, 0]);
    node.stop().await;
}

#[tokio::test]
async fn status_decides_the_fee() {
    let (mut node, mocks) = start(true).await;
    mocks.script().statuses.insert(ORDER.to_owned(), with_fee(ORDER, 10_000));
    let altered = merged(with_fee(ORDER, 10_000), json!({"metadata": "the merchant's own text"}));
    assert_eq!(midtrans(&node, altered).await, "200 recorded");
    assert_eq!(sums(&mut node).await, [20_000, 10_000, 0, 0, 0, 0]);
    node.stop().await;
}

#[tokio::test]
async fn invoice_fees_are_the_sum_of_its_items() {
    let (mut node, _) = start(false).await;
    let fees = json!([{"type": "ADMIN", "value": 5_000}, {"type": "DISCOUNT", "value": -500}]);
    for (order, amount) in [(ORDER, 24_500), (OTHER_ORDER, 20_000)] {
        let invoice = json!({"id": format!("inv-{amount}"), "external_id": order, "status": "PAID", "amount": amount, "fees": fees});
        assert_eq!(xendit(&node, TOKEN, invoice).await, "200 recorded", "{amount}");
    }
    assert_eq!(sums(&mut node).await, [40_000, 4_500, 0, 0, 0, 0]);
    node.stop().await;
}

#[tokio::test]
async fn one_dana_transaction_confirms_one_notification() {
    let (mut node, mocks) = start(true).await;
    let dana = |order: &str, id: &str| {
        notice(order, 20_000, "settlement", json!({"payment_type": "dana", "transaction_id": id}))
    };
    mocks.script().statuses.extend([
        ("A1ID".to_owned(), dana("A1ID", "A1ID")),
        ("T2".to_owned(), dana("another-order", "T2")),
    ]);
    assert_eq!(midtrans(&node, dana(ORDER, "A1ID")).await, "200 recorded");
    for (order, id, expected) in [
        (ORDER, "A1ID", "200 replayed"),
        (&format!("{ORDER}-2"), "A1ID", "200 replayed"),
        (OTHER_ORDER, "A1ID", "409 conflict"),
        (OTHER_ORDER, "T2", "422 unknown"),
        (OTHER_ORDER, "..", "422 unknown"),
    ] {
        assert_eq!(midtrans(&node, dana(order, id)).await, expected, "{order} {id}");
    }
    assert_eq!(sums(&mut node).await, [20_000, 0, 0, 0, 0, 0]);
    node.stop().await;
}

#[tokio::test]
async fn denied_card_attempt_neither_hides_nor_reverses_a_later_dana_payment() {
    let (mut node, mocks) = start(true).await;
    let card = notice(
        ORDER,
        20_000,
        "deny",
        json!({"payment_type": "credit_card", "transaction_id": "T1"}),
    );
    let dana = |order| {
        notice(order, 20_000, "settlement", json!({"payment_type": "dana", "transaction_id": "T2"}))
    };
    mocks
        .script()
        .statuses
        .extend([(ORDER.to_owned(), card.clone()), ("T2".to_owned(), dana("T2"))]);
    assert_eq!(midtrans(&node, dana(ORDER)).await, "200 recorded");
    assert_eq!(midtrans(&node, card).await, "200 ignored");
    assert_eq!(sums(&mut node).await, [20_000, 0, 0, 0, 0, 0]);
    node.stop().await;
}

#[tokio::test]
async fn chargeback_voids_the_stamps_and_nothing_more_is_owed() {
    let (mut node, _) = start(false).await;
    let notification = |status, more| notice(ORDER, 20_000, status, more).to_string();
    assert_eq!(midtrans(&node, notification("settlement", json!({}))).await, "200 recorded");
    assert_eq!(midtrans(&node, notification("partial_refund", json!({}))).await, "200 reversed");
    assert_eq!(
        node.notices.of(Source::Midtrans, Outcome::Reversed),
        1,
        "without an amount it needs an operator"
    );
    for total in ["10000.00", "4000.00", "10000.00"] {
        assert_eq!(
            midtrans(&node, notification("partial_refund", json!({"refund_amount": total}))).await,
            "200 reversed"
        );
    }
    let codes = node.order(ORDER).await.serials.unwrap().codes;
    for (code, status) in codes.into_iter().zip([SerialStatus::Issued, SerialStatus::Voided]) {
        assert_eq!(node.verify(&code, &[]).await.status(), status);
    }
    assert_eq!(midtrans(&node, notification("chargeback", json!({}))).await, "200 reversed");
    let void = VoidOrderRequest { order_id: ORDER.to_owned(), ..Default::default() };
    let refused = node.client.void_order(void).await.unwrap_err();
    assert_eq!(info(&refused).reason, "ORDER_VOIDED");
    assert_eq!(sums(&mut node).await, [0, 0, 0, 0, 20_000, 0]);
    assert_eq!(node.notices.of(Source::Midtrans, Outcome::ReversalRecorded), 4);
    node.stop().await;
}

#[tokio::test]
async fn payment_that_arrives_after_its_refund_leaves_no_valid_stamp() {
    let (mut node, _) = start(false).await;
    let pending_as_refund = merged(
        serde_json::from_str(&midtrans_notice(NEW_KEY, ORDER, "201", "20000.00", "partial_refund"))
            .unwrap(),
        json!({"refund_amount": "1"}),
    );
    assert_eq!(midtrans(&node, pending_as_refund).await, "200 reversed");
    assert_eq!(sums(&mut node).await, [0; 6], "only a paid charge is signed with 200");
    assert_eq!(midtrans(&node, notice(ORDER, 20_000, "refund", json!({}))).await, "200 reversed");
    assert_eq!(
        midtrans(&node, notice(ORDER, 20_000, "settlement", json!({}))).await,
        "200 replayed"
    );
    assert_eq!(sums(&mut node).await, [0, 0, 0, 0, 20_000, 0]);
    node.stop().await;
}

#[tokio::test]
async fn status_decides_a_reversal_and_its_amount() {
    let (mut node, mocks) = start(true).await;
    let set = |status, more| {
        mocks.script().statuses.insert(ORDER.to_owned(), notice(ORDER, 20_000, status, more))
    };
    let notification =
        |status| notice(ORDER, 20_000, status, json!({"payment_type": "credit_card"})).to_string();
    set("settlement", json!({}));
    assert_eq!(midtrans(&node, notification("settlement")).await, "200 recorded");
    assert_eq!(midtrans(&node, notification("refund")).await, "422 unknown");
    assert_eq!(midtrans(&node, notification("cancel")).await, "422 unknown");
    set("partial_refund", json!({"refund_amount": "10000.00"}));
    assert_eq!(midtrans(&node, notification("refund")).await, "422 unknown");
    assert_eq!(sums(&mut node).await, [10_000, 0, 0, 0, 10_000, 0]);
    set("cancel", json!({}));
    assert_eq!(midtrans(&node, notification("cancel")).await, "200 reversed");
    assert_eq!(sums(&mut node).await, [0, 0, 0, 0, 20_000, 0]);
    node.stop().await;
}

#[tokio::test]
async fn cancelled_transfer_is_an_abandoned_attempt() {
    let (mut node, _) = start(false).await;
    assert_eq!(
        midtrans(&node, notice(ORDER, 20_000, "settlement", json!({}))).await,
        "200 recorded"
    );
    for (order, status) in [(ORDER, "cancel"), (OTHER_ORDER, "cancel"), (OTHER_ORDER, "deny")] {
        let ended = notice(order, 20_000, status, json!({"payment_type": "bank_transfer"}));
        assert_eq!(midtrans(&node, ended).await, "200 ignored", "{order} {status}");
    }
    assert_eq!(sums(&mut node).await, [20_000, 0, 0, 0, 0, 0]);
    node.stop().await;
}

#[tokio::test]
async fn every_xendit_refund_finds_its_payment() {
    let event = |event: &str, data: Value| json!({"event": event, "data": merged(json!({"status": "SUCCEEDED"}), data)});
    let wallet = event(
        "ewallet.capture",
        json!({"id": "ewc_1", "reference_id": ORDER, "capture_amount": 20_000}),
    );
    let capture = event(
        "payment.capture",
        json!({"payment_id": "py-1", "payment_request_id": "pr-1", "reference_id": ORDER, "amount": 20_000}),
    );
    let invoice = json!({"id": "inv-1", "external_id": ORDER, "status": "PAID", "amount": 20_000});
    let refund = |ids| {
        event(
            "refund.succeeded",
            merged(json!({"id": "rfd-1", "reference_id": "own", "amount": 20_000}), ids),
        )
    };
    for (paid, returned) in [
        (
            &wallet,
            event(
                "ewallet.refund",
                json!({"id": "ewr_1", "charge_id": "ewc_1", "refund_amount": 20_000}),
            ),
        ),
        (
            &wallet,
            event(
                "ewallet.void",
                json!({"id": "ewc_1", "reference_id": ORDER, "status": "VOIDED", "void_status": "SUCCEEDED"}),
            ),
        ),
        (&capture, refund(json!({"payment_id": "py-1"}))),
        (&capture, refund(json!({"payment_id": "pr-1"}))),
        (&capture, refund(json!({"payment_request_id": "pr-1"}))),
        (&invoice, refund(json!({"payment_id": "ewc_9", "invoice_id": "inv-1"}))),
    ] {
        let mut node = start_with_order().await;
        assert_eq!(
            xendit(&node, TOKEN, &returned).await,
            "422 unknown",
            "it is resent after its payment"
        );
        assert_eq!(xendit(&node, TOKEN, paid).await, "200 recorded");
        for _ in 0..2 {
            assert_eq!(xendit(&node, TOKEN, &returned).await, "200 reversed");
        }
        assert_eq!(sums(&mut node).await, [0, 0, 0, 0, 20_000, 0], "{returned}");
        node.stop().await;
    }
}

#[tokio::test]
async fn payment_recorded_under_its_id_in_a_report_is_the_notified_one() {
    let (mut node, _) = start(false).await;
    let wallet = json!({"id": format!("ewc_{UUID}"), "reference_id": ORDER, "status": "SUCCEEDED", "capture_amount": 20_000});
    let account = json!({"id": "57fb", "payment_id": "1476", "callback_virtual_account_id": "v", "external_id": OTHER_ORDER, "amount": 20_000});
    for (order, id, notified) in [
        (ORDER, UUID, json!({"event": "ewallet.capture", "data": wallet})),
        (OTHER_ORDER, "57fb", account),
    ] {
        node.client.record_payment(payment_request("xendit", id, order, 20_000)).await.unwrap();
        assert_eq!(xendit(&node, TOKEN, notified).await, "200 replayed");
    }
    assert_eq!(sums(&mut node).await, [40_000, 0, 0, 0, 0, 0]);
    node.stop().await;
}
