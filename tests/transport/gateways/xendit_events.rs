//! Xendit's methods, session fees, disputes, failed refunds and payouts.

use serde_json::{Value, json};
use stampede_domain::refund::key::link_key;
use stampede_domain::{
    Action, Command, OrderId, PaymentReport, ReversalKind, ReversedAmount, Rupiah,
};
use stampede_gateways::{Outcome, Source};

use super::ORDER;
use super::fixture::{Shop, name, reference, settled, transaction};
use super::money::{merged, sums};

fn event(event: &str, data: Value) -> Value {
    json!({"event": event, "data": merged(json!({"status": "SUCCEEDED", "currency": "IDR"}), data)})
}

fn capture(more: Value) -> Value {
    event(
        "payment.capture",
        merged(
            json!({"payment_id": "py-1", "reference_id": ORDER, "request_amount": 20_000}),
            more,
        ),
    )
}

fn dispute(stage: &str) -> Value {
    json!({
        "event": format!("dispute.{stage}"), "id": "dspt-1", "status": stage.to_uppercase(), "currency": "IDR",
        "amount": {"initial": "20000.00", "terminal": null}, "payment_id": "py-1", "reference_id": ORDER,
    })
}

async fn paid() -> Shop {
    let shop = Shop::start(false).await;
    assert_eq!(shop.xendit(&capture(json!({}))).await, "200 recorded");
    shop
}

async fn cancelled() -> Shop {
    let shop = Shop::start(false).await;
    shop.cancel_order().await;
    shop
}

#[tokio::test]
async fn every_form_records_its_method() {
    let mut shop = Shop::start(false).await;
    let flat = |more| merged(json!({"external_id": ORDER, "amount": 20_000}), more);
    let data = |id: &str, more| {
        merged(
            json!({"id": id, "reference_id": ORDER, "amount": 20_000, "capture_amount": 20_000}),
            more,
        )
    };
    let wallet =
        json!({"payment_method": {"type": "EWALLET", "ewallet": {"channel_code": "SHOPEEPAY"}}});
    for (id, body, method) in [
        (
            "a",
            flat(
                json!({"id": "a", "status": "PAID", "payment_method": "BANK_TRANSFER", "payment_channel": "BRI"}),
            ),
            "virtual_account",
        ),
        (
            "b",
            flat(
                json!({"id": "b", "status": "PAID", "payment_method": "EWALLET", "payment_channel": "OVO"}),
            ),
            "ovo",
        ),
        ("c", flat(json!({"id": "c", "status": "PAID"})), ""),
        (
            "d",
            flat(json!({"payment_id": "d", "callback_virtual_account_id": "v"})),
            "virtual_account",
        ),
        ("e", event("qr.payment", data("e", json!({"channel_code": "ID_DANA"}))), "qris"),
        ("f", event("ewallet.capture", data("f", json!({"channel_code": "ID_DANA"}))), "dana"),
        ("g", event("payment.succeeded", data("g", wallet)), "shopeepay"),
        ("py-1", capture(json!({"channel_code": "CARDS"})), "card"),
    ] {
        assert_eq!(shop.send("xendit", &body).await.0, 200);
        assert_eq!(shop.payment("xendit", id).await.method, method, "{body}");
    }
    shop.stop().await;
}

#[tokio::test]
async fn session_with_a_fee_issues_stamps_whichever_notification_comes_first() {
    let session = |fee: u64| {
        let items = json!([
            {"type": "DIGITAL_PRODUCT", "net_unit_amount": 10_000, "quantity": 2},
            {"type": "FEE", "net_unit_amount": fee / 2 + 250, "quantity": 2},
            {"type": "DISCOUNT", "net_unit_amount": -500, "quantity": 1},
        ]);
        let data = json!({"payment_id": "py-1", "reference_id": ORDER, "session_type": "PAY", "status": "COMPLETED"});
        event(
            "payment_session.completed",
            merged(data, json!({"amount": 20_000 + fee, "items": items})),
        )
    };
    let its_capture = |fee: u64| {
        capture(
            json!({"reference_id": format!("{ORDER}_Hn8sW2pLq0"), "request_amount": 20_000 + fee}),
        )
    };
    for (fee, steps) in [
        (2_500, vec![(session(2_500), "200 recorded"), (its_capture(2_500), "200 replayed")]),
        (
            2_500,
            vec![
                (its_capture(2_500), "200 recorded"),
                (its_capture(2_500), "200 replayed"),
                (session(2_500), "200 replayed"),
            ],
        ),
        (
            9_000,
            vec![
                (its_capture(9_000), "422 unknown"),
                (session(9_000), "200 recorded"),
                (its_capture(9_000), "200 replayed"),
            ],
        ),
    ] {
        let mut shop = Shop::start(false).await;
        for (body, expected) in steps {
            assert_eq!(shop.xendit(&body).await, expected, "{body}");
        }
        assert_eq!(sums(&mut shop.node).await, [20_000, fee, 0, 0, 0, 0]);
        shop.stop().await;
    }
    let shop = Shop::start(false).await;
    assert_eq!(
        shop.xendit(&capture(json!({"request_amount": 22_500}))).await,
        "200 refund_due",
        "it has no session"
    );
    shop.stop().await;
}

#[tokio::test]
async fn dispute_ends_the_same_in_any_order_and_form() {
    let kept = [20_000, 0, 0, 0];
    let lost = [0, 0, 0, 20_000];
    let due = [0, 20_000, 0, 0];
    type Case = (&'static [(&'static str, &'static str)], [i64; 4]);
    let cases: [Case; 6] = [
        (
            &[
                ("action_required", "200 recorded"),
                ("under_review", "200 replayed"),
                ("won", "200 recorded"),
            ],
            kept,
        ),
        (&[("won", "200 recorded"), ("action_required", "200 replayed")], kept),
        (
            &[("under_review", "200 recorded"), ("lost", "200 reversal"), ("lost", "200 reversal")],
            lost,
        ),
        (&[("lost", "200 reversal"), ("action_required", "200 replayed")], lost),
        (&[("lost", "200 reversal"), ("won", "200 refund_due"), ("won", "200 replayed")], due),
        (&[("won", "200 recorded"), ("lost", "409 conflict")], kept),
    ];
    for (steps, books) in cases {
        for is_wrapped in [false, true] {
            let mut shop = paid().await;
            for (stage, expected) in steps {
                let flat = dispute(stage);
                let body =
                    if is_wrapped { json!({"event": flat["event"], "data": flat}) } else { flat };
                assert_eq!(shop.xendit(&body).await, *expected, "{stage} of {steps:?}");
            }
            assert_eq!(shop.books().await, books, "{steps:?}");
            assert!(shop.payment("xendit", "py-1").await.open_disputes.is_empty());
            shop.stop().await;
        }
    }
}

#[tokio::test]
async fn open_dispute_is_recorded_and_its_final_amount_counts() {
    let mut shop = Shop::start(false).await;
    assert_eq!(
        shop.xendit(&dispute("action_required")).await,
        "422 unknown",
        "it is resent after its payment"
    );
    assert_eq!(shop.xendit(&capture(json!({}))).await, "200 recorded");
    let (_, response) = shop.send("xendit", &dispute("action_required")).await;
    assert_eq!(
        [&response["about"]["payment"], &response["about"]["order"]],
        ["xendit/py-1", ORDER]
    );
    assert_eq!(shop.payment("xendit", "py-1").await.open_disputes, ["dspt-1"]);
    for uncertain in [
        json!({"currency": "USD"}),
        json!({"status": "WON"}),
        json!({"amount": null}),
        json!({"id": null}),
    ] {
        assert_eq!(shop.xendit(&merged(dispute("lost"), uncertain)).await, "200 reversed");
    }
    let part = json!({"amount": {"initial": "20000.00", "terminal": "10000.00"}});
    assert_eq!(shop.xendit(&merged(dispute("lost"), part)).await, "200 reversal");
    assert_eq!(shop.books().await, [10_000, 0, 0, 10_000]);
    shop.stop().await;
}

#[tokio::test]
async fn failed_refund_is_due_in_any_order_and_form() {
    let forms = [
        (
            ["refund.succeeded", "refund.failed"],
            json!({"id": "r-1", "payment_id": "py-1", "amount": 20_000}),
        ),
        (
            ["refund.succeeded", "refund.failed"],
            json!({"refund_id": "r-1", "payment_id": "py-1", "amount": 20_000}),
        ),
        (["ewallet.refund"; 2], json!({"id": "r-1", "charge_id": "py-1", "refund_amount": 20_000})),
        (["qr.refund"; 2], json!({"id": "r-1", "qrpy_id": "py-1", "refund_amount": 20_000})),
    ];
    for (nth, ([succeeded, failed], data)) in forms.into_iter().enumerate() {
        // The example in Xendit's reference is wrapped twice.
        let wrap = |body: Value| {
            if nth == 1 { json!({"event": body["event"], "data": body}) } else { body }
        };
        let failed = wrap(event(
            failed,
            merged(data.clone(), json!({"status": "FAILED", "failure_code": "ACCOUNT_NOT_FOUND"})),
        ));
        let succeeded = wrap(event(succeeded, data));
        for has_succeeded in [true, false] {
            let mut shop = cancelled().await;
            assert_eq!(shop.xendit(&capture(json!({}))).await, "200 refund_due");
            if has_succeeded {
                assert_eq!(shop.xendit(&succeeded).await, "200 reversal", "{succeeded}");
                assert_eq!(shop.books().await, [0, 0, 20_000, 0]);
            }
            let (status, response) = shop.send("xendit", &failed).await;
            assert!(
                status == 200
                    && response["message"].as_str().unwrap().contains("ACCOUNT_NOT_FOUND"),
                "{response}"
            );
            assert_eq!(
                [&response["about"]["payment"], &response["about"]["order"]],
                ["xendit/py-1", ORDER]
            );
            assert_eq!(shop.xendit(&succeeded).await, "200 ignored");
            assert_eq!(shop.payment("xendit", "py-1").await.failed_transfers[0].reference, "r-1");
            assert_eq!((shop.books().await, shop.alerts()), ([0, 20_000, 0, 0], 0));
            shop.stop().await;
        }
    }
}

#[tokio::test]
async fn payout_that_settled_a_refund_can_bounce() {
    let named = format!("midtrans/{ORDER}");
    let payout = |name: &str, id: &str, status: &str| {
        event(name, json!({"id": id, "reference_id": named, "status": status}))
    };
    for bounce in [
        payout("payout.reversed", "disb-1", "REVERSED"),
        payout("disbursement.failed", "disb-1", "FAILED"),
        event(
            "v3_payout.failed",
            json!({"payout_id": "disb-1", "reference_id": named, "status": "FAILED"}),
        ),
        json!({"id": "disb-1", "external_id": named, "status": "FAILED", "account_holder_name": "SITI"}),
    ] {
        let mut shop = cancelled().await;
        assert_eq!(shop.notify(&settled("T1")).await, "200 refund_due");
        let payment = name("midtrans", ORDER);
        let amount = Rupiah::from_idr(20_000);
        shop.enter(Command::new(Action::SettleRefund {
            payment,
            amount,
            reference: reference("disb-1"),
        }))
        .await;
        assert_eq!(
            shop.xendit(&payout("payout.failed", "disb-0", "FAILED")).await,
            "200 recorded",
            "an earlier try"
        );
        assert_eq!(
            shop.xendit(&payout("payout.reversed", "disb-2", "REVERSED")).await,
            "200 reversed"
        );
        assert_eq!(shop.books().await, [0, 0, 20_000, 0]);
        assert_eq!(shop.xendit(&bounce).await, "200 refund_due");
        assert_eq!(shop.xendit(&bounce).await, "200 replayed");
        assert_eq!(
            shop.xendit(&payout("payout.succeeded", "disb-1", "SUCCEEDED")).await,
            "200 ignored"
        );
        assert_eq!(shop.books().await, [0, 20_000, 0, 0]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn payout_undoes_no_refund_of_a_gateway() {
    let mut shop = cancelled().await;
    assert_eq!(shop.notify(&settled("T1")).await, "200 refund_due");
    assert_eq!(shop.notify(&transaction("T1", "refund", json!({}))).await, "200 reversal");
    let data = json!({"id": "refund-all", "reference_id": format!("midtrans/{ORDER}"), "status": "FAILED"});
    assert_eq!(shop.xendit(&event("payout.failed", data)).await, "200 reversed");
    assert_eq!(shop.books().await, [0, 0, 20_000, 0]);
    shop.stop().await;
}

#[tokio::test]
async fn other_business_is_acknowledged_and_a_link_is_never_taken_on_trust() {
    let mut shop = Shop::start(false).await;
    for body in [
        event(
            "payout.succeeded",
            json!({"id": "disb-1", "reference_id": "payroll-7", "amount": 5_000_000}),
        ),
        event(
            "payout.reversed",
            json!({"id": "disb-1", "reference_id": "inv/7", "status": "REVERSED"}),
        ),
        json!({"id": "d", "external_id": ORDER, "status": "COMPLETED", "amount": 20_000, "disbursement_description": "rent"}),
        json!({"id": "l", "external_id": "prize-1", "status": "VOIDED", "payout_url": "https://payout.example/l"}),
        event("refund.failed", json!({"id": "r-1", "payment_id": "py-9", "status": "FAILED"})),
    ] {
        assert_eq!(shop.xendit(&body).await, "200 ignored", "{body}");
    }
    let link = json!({"id": "l", "external_id": link_key(&name("xendit", "py-1"), 1), "status": "COMPLETED", "amount": 20_000});
    assert_eq!(shop.xendit(&link).await, "503 unavailable", "this node cannot ask Xendit");
    assert_eq!(shop.xendit(&event("disbursement.completed", link)).await, "503 unavailable");
    assert_eq!((shop.books().await, shop.alerts()), ([0; 4], 0));
    shop.stop().await;
}

/// A payment of `/payment_requests`, whose request is `pr-ID`.
fn requested(id: &str, kind: &str, reusability: &str) -> Value {
    let data = json!({
        "id": id, "payment_request_id": format!("pr-{id}"), "reference_id": ORDER, "amount": 20_000,
        "payment_method": {"type": kind, "reusability": reusability},
    });
    event("payment.succeeded", data)
}

#[tokio::test]
async fn payment_request_is_an_alias_unless_payments_share_it() {
    let mut shop = Shop::start(false).await;
    for (id, kind, reusability, method, is_alias) in [
        ("qrpy_1", "QR_CODE", "ONE_TIME_USE", "qris", true),
        ("qrpy_2", "QR_CODE", "MULTIPLE_USE", "qris", false),
        ("pymt-1", "VIRTUAL_ACCOUNT", "ONE_TIME_USE", "virtual_account", true),
        ("pymt-2", "VIRTUAL_ACCOUNT", "MULTIPLE_USE", "virtual_account", false),
        ("pymt-3", "OVER_THE_COUNTER", "MULTIPLE_USE", "retail_outlet", false),
        ("ddpy-1", "DIRECT_DEBIT", "MULTIPLE_USE", "other", true),
        ("card-1", "CARD", "MULTIPLE_USE", "card", true),
    ] {
        assert_eq!(shop.send("xendit", &requested(id, kind, reusability)).await.0, 200);
        let payment = shop.payment("xendit", id).await;
        assert_eq!(payment.method, method);
        assert_eq!(payment.aliases.contains(&format!("pr-{id}")), is_alias, "{id}");
    }
    shop.stop().await;
}

#[tokio::test]
async fn payment_that_is_named_by_a_shared_request_is_not_doubled() {
    let mut shop = Shop::start(false).await;
    let payment = name("xendit", "pr-qrpy_1");
    let order = OrderId::parse(ORDER).unwrap();
    shop.enter(Command::from(PaymentReport::new(payment, order, Rupiah::from_idr(20_000)))).await;
    assert_eq!(shop.xendit(&requested("qrpy_1", "QR_CODE", "MULTIPLE_USE")).await, "200 reversed");
    assert_eq!(shop.books().await, [20_000, 0, 0, 0]);
    shop.stop().await;
}

#[tokio::test]
async fn refund_that_is_notified_in_two_forms_counts_once() {
    let refund = |name: &str, prefix: &str, nth: u8, idr: u64| {
        let id = format!("{prefix}3c9e51d0-64ab-4f27-8d13-7be20a5c900{nth}");
        event(name, json!({"id": id, "payment_id": "py-1", "amount": idr, "refund_amount": idr}))
    };
    let unified = |nth, idr| refund("refund.succeeded", "rfd-", nth, idr);
    let of_wallet = |idr| refund("ewallet.refund", "ewr_", 0, idr);
    let void = || event("ewallet.void", json!({"id": "py-1", "status": "VOIDED"}));
    for (first, second, expected, refunded) in [
        (void(), unified(1, 20_000), "200 replayed", 20_000),
        (unified(1, 20_000), void(), "200 reversal", 20_000),
        (of_wallet(15_000), unified(1, 15_000), "200 replayed", 15_000),
        (unified(1, 5_000), of_wallet(5_000), "200 reversed", 5_000),
        (unified(1, 5_000), unified(2, 5_000), "200 reversal", 10_000),
    ] {
        let mut shop = cancelled().await;
        assert_eq!(shop.xendit(&capture(json!({}))).await, "200 refund_due");
        assert_eq!(shop.xendit(&first).await, "200 reversal");
        assert_eq!(shop.xendit(&second).await, expected, "{second} after {first}");
        assert_eq!(shop.books().await, [0, 20_000 - refunded, refunded, 0]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn end_of_a_transfer_that_a_clerk_may_have_recorded_needs_review() {
    let failed = json!({"id": "r-1", "payment_id": "py-1", "status": "FAILED"});
    for (kind, body) in [
        (ReversalKind::Chargeback, dispute("won")),
        (ReversalKind::Chargeback, merged(dispute("lost"), json!({"amount": 10_000}))),
        (ReversalKind::Refund, event("refund.failed", failed)),
    ] {
        let mut shop = paid().await;
        let by_clerk = Command::new(Action::ReversePayment {
            payment: name("xendit", "py-1"),
            reference: reference("letter-7"),
            kind,
            amount: ReversedAmount::Part(Rupiah::from_idr(10_000)),
        });
        shop.enter(by_clerk).await;
        let (_, response) = shop.send("xendit", &body).await;
        assert!(response["message"].as_str().unwrap().contains("letter-7"), "{response}");
        assert_eq!(shop.books().await, [10_000, 0, 0, 10_000]);
        assert_eq!(shop.alerts(), 1);
        shop.stop().await;
    }
}

#[tokio::test]
async fn refund_that_is_taken_for_a_settled_payout_needs_review() {
    for (settled_as, needs_review) in [("TRF-1", true), ("rfd-1", false)] {
        let shop = cancelled().await;
        assert_eq!(shop.xendit(&capture(json!({}))).await, "200 refund_due");
        let payment = name("xendit", "py-1");
        let amount = Rupiah::from_idr(20_000);
        let reference = reference(settled_as);
        shop.enter(Command::new(Action::SettleRefund { payment, amount, reference })).await;

        let refund = json!({"id": "rfd-1", "payment_id": "py-1", "amount": 20_000});
        assert_eq!(shop.xendit(&event("refund.succeeded", refund)).await, "200 reversal");
        let flagged = shop.node.notices.of(Source::Xendit, Outcome::Reversed);
        assert_eq!(flagged == 1, needs_review, "{settled_as}");
        shop.stop().await;
    }
}
