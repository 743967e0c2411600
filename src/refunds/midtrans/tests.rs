//! Tests of the Midtrans client against fixed responses.

use std::sync::Arc;

use arc_swap::ArcSwap;
use serde_json::{Value, json};
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::key::refund_key;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_gateways::{Secret, Secrets};

use super::{Midtrans, status};
use crate::statement::stub::{AMOUNT, ORDER, Stub, deadline, first_request, found, payment, with};
use crate::statement::{LookUp, Statement, TransferState, read_object};

async fn start() -> (Stub, Midtrans) {
    let (stub, endpoint) = Stub::start().await;
    let secrets = Secrets { midtrans: vec![Secret::new("key")], xendit: Vec::new() };
    let secrets = Arc::new(ArcSwap::from_pointee(secrets));
    (stub, Midtrans { endpoint, secrets, metrics: Arc::default() })
}

fn transaction(changes: Value) -> Value {
    let settled = json!({
        "status_code": "200", "transaction_id": "T1", "order_id": ORDER,
        "gross_amount": "20000.00", "transaction_status": "settlement",
    });
    with(settled, changes)
}

fn parsed(changes: Value) -> Statement {
    status::parse(&payment("midtrans", &[ORDER]), &read_object(&transaction(changes))).unwrap()
}

#[test]
fn only_received_rupiah_confirm_a_payment() {
    for paid in ["settlement", "capture", "refund", "partial_refund", "chargeback"] {
        assert_eq!(parsed(json!({"transaction_status": paid})).received, Some(AMOUNT), "{paid}");
    }
    for unpaid in ["pending", "authorize", "deny", "cancel", "expire", "new-status"] {
        assert_eq!(parsed(json!({"transaction_status": unpaid})).received, None, "{unpaid}");
    }
    assert_eq!(parsed(json!({"fraud_status": "challenge"})).received, None);
    assert_eq!(parsed(json!({"currency": "USD"})).received, None);
    let captured = parsed(json!({"transaction_status": "capture"}));
    assert_eq!(captured.obstacle, Some(Obstacle::NotSettled));
}

#[test]
fn unreadable_refund_fails_the_look_up() {
    for refund in [json!(null), json!("refund"), json!({"refund_amount": true})] {
        let body = read_object(&transaction(json!({"refunds": [refund]})));
        assert!(status::parse(&payment("midtrans", &[ORDER]), &body).is_err(), "{refund}");
    }
}

#[test]
fn unreadable_field_about_returned_money_fails_the_look_up() {
    let refund = |changes| json!({"refunds": [with(json!({"refund_amount": "1.00"}), changes)]});
    for (field, changes) in [
        ("refunds", json!({"refunds": {"refund_amount": "1.00"}})),
        ("refunds", json!({"refunds": ""})),
        ("refund_amount", json!({"refund_amount": "5.000,00"})),
        ("refund_amount", json!({"refund_amount": ["5000.00"]})),
        ("gross_amount", json!({"transaction_status": "refund", "gross_amount": true})),
        ("fraud_status", json!({"fraud_status": ["deny"]})),
        ("refund_key", refund(json!({"refund_key": 1}))),
        ("bank_confirmed_at", refund(json!({"bank_confirmed_at": 1_767_236_400}))),
    ] {
        let body = read_object(&transaction(changes));
        let error = status::parse(&payment("midtrans", &[ORDER]), &body).unwrap_err();
        assert!(error.to_string().contains(field), "{field}: {error}");
    }

    let blank = refund(json!({"refund_key": "", "bank_confirmed_at": ""}));
    assert_eq!(parsed(blank).returned.as_idr(), 1);
    let none = json!({"refunds": null, "refund_amount": "0.00"});
    assert_eq!(parsed(none).returned.as_idr(), 0);
}

#[test]
fn refunds_have_running_totals_and_wait_for_the_bank() {
    let name = payment("midtrans", &[ORDER]).name;
    let key = |number: u32| refund_key(&name, number).to_string();
    let time = "2026-01-01 10:00:00";
    let statement = parsed(json!({"transaction_status": "partial_refund", "refunds": [
        {"refund_key": "by-hand", "refund_amount": "2000.00", "bank_confirmed_at": time},
        {"refund_key": key(2), "refund_amount": "3000.00", "bank_confirmed_at": time},
        {"refund_key": key(3), "refund_amount": "4000.00"},
    ]}));
    let transfers = statement.transfers.iter();
    let seen: Vec<_> =
        transfers.map(|it| (it.number, it.total.unwrap().as_idr(), it.state)).collect();
    assert_eq!(seen, [(2, 5_000, TransferState::Paid), (3, 9_000, TransferState::Pending)]);
    assert_eq!(statement.returned.as_idr(), 9_000);
    for without_amount in ["refund", "partial_refund", "chargeback"] {
        assert_eq!(parsed(json!({"transaction_status": without_amount})).returned, AMOUNT);
    }
}

#[tokio::test]
async fn refund_has_the_snap_header_exactly_if_its_transaction_needs_it() {
    let payment = payment("midtrans", &[ORDER, "T1"]);
    for (found_by, changes, expected) in [
        ("GET /v2/T1/status", json!({"payment_type": "gopay"}), "POST /v2/T1/refund"),
        ("GET /v2/T1/status", json!({"payment_type": "dana"}), "POST /v2/T1/refund SNAP_API"),
        ("GET /v2/T1/status", json!({"order_id": "T1"}), "POST /v2/T1/refund SNAP_API"),
        ("GET /v2/T1/status SNAP_API", json!({}), "POST /v2/T1/refund SNAP_API"),
    ] {
        let (stub, midtrans) = start().await;
        stub.answer(found_by, transaction(changes));
        let (_, route) = found(midtrans.inspect(&payment, deadline()).await);
        midtrans.refund(&route, first_request(&payment)).await;
        let (call, body) = stub.take_post().unwrap();
        assert_eq!(call, expected);
        assert_eq!(body["refund_key"], refund_key(&payment.name, 1).as_str());
    }
}

#[tokio::test]
async fn snap_status_is_read_with_its_header() {
    let (stub, midtrans) = start().await;
    let payment = payment("midtrans", &[ORDER, "T1"]);
    stub.answer("GET /v2/T1/status", transaction(json!({"order_id": "T1"})));
    stub.answer("GET /v2/T1/status SNAP_API", transaction(json!({"transaction_status": "refund"})));
    let (statement, _) = found(midtrans.inspect(&payment, deadline()).await);
    assert_eq!(statement.returned, AMOUNT);
    assert_eq!(statement.merchant_id.as_deref(), Some(ORDER));
}

#[tokio::test]
async fn look_up_covers_every_id_and_counts_a_transaction_once() {
    let (stub, midtrans) = start().await;
    let payment = payment("midtrans", &[ORDER, "T1", "T2", "unknown"]);
    let refunded = transaction(json!({"refund_amount": "5000.00"}));
    stub.answer("GET /v2/T1/status", refunded.clone());
    for (id, returned) in [("T1", 5_000), ("T2", 10_000), ("of-another-payment", 5_000)] {
        stub.answer("GET /v2/T2/status", with(refunded.clone(), json!({"transaction_id": id})));
        let (statement, _) = found(midtrans.inspect(&payment, deadline()).await);
        assert_eq!(statement.returned.as_idr(), returned, "{id}");
    }
    for http in [401, 429, 503] {
        stub.fail("GET /v2/T2/status", http, "");
        assert!(midtrans.inspect(&payment, deadline()).await.is_err(), "{http}");
    }
}

#[tokio::test]
async fn payment_is_not_found_only_if_midtrans_could_have_found_it() {
    let (_stub, midtrans) = start().await;
    let foreign = payment("midtrans", &["foreign-1"]);
    assert!(matches!(midtrans.inspect(&foreign, deadline()).await, Ok(LookUp::NotTraceable)));
    let mut by_order = payment("midtrans", &[ORDER]);
    assert!(matches!(midtrans.inspect(&by_order, deadline()).await, Ok(LookUp::NotFound)));
    by_order.method = Some(PaymentMethod::Dana);
    assert!(matches!(midtrans.inspect(&by_order, deadline()).await, Ok(LookUp::NotTraceable)));
}
