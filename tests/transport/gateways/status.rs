//! Midtrans notifications that are confirmed with GET Status before the payment is recorded.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use stampede_gateways::{Outcome, Source};
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::script::{Answer, Script, error_body};
use tonic::Code;

use super::money::merged;
use super::{ORDER, TRANSACTION, midtrans, midtrans_notice, paid, payment, place};
use crate::support::{NEW_KEY, OLD_KEY, TestNode, secrets, start_with_series_and_gateways};

fn basic(key: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(format!("{key}:")))
}

fn status_body(transaction_status: &str, status_code: &str) -> Value {
    json!({
        "order_id": ORDER, "gross_amount": "20000.00", "status_code": status_code, "transaction_status": transaction_status,
        "fraud_status": "accept", "currency": "IDR", "payment_type": "credit_card",
    })
}

fn status(transaction_status: &str, status_code: &str) -> Answer {
    Answer::Status(status_body(transaction_status, status_code))
}

/// The status of a settled charge, with these fields changed.
fn settled_with(fields: Value) -> Answer {
    Answer::Status(merged(status_body("settlement", "200"), fields))
}

/// Starts a mock Midtrans that knows only the new key, and a node with an unpaid order.
async fn start(answer: Answer) -> (TestNode, Gateways) {
    let script = Script { answer: Some(answer), key: NEW_KEY, ..Script::default() };
    let mock = Gateways::scripted(script);

    let midtrans_status = Some(mock.midtrans.to_string());
    let settings = crate::support::Gateways { secrets: secrets(), midtrans_status };
    let mut node = start_with_series_and_gateways(settings).await;
    place(&mut node, ORDER).await;
    (node, mock)
}

async fn is_recorded(node: &mut TestNode) -> bool {
    match payment(node, "midtrans", ORDER).await {
        Ok(_) => true,
        Err(status) => {
            assert_eq!(status.code(), Code::NotFound);
            false
        }
    }
}

#[tokio::test]
async fn confirmed_payment_is_recorded_once_with_the_active_key() {
    let (node, mock) = start(status("settlement", "200")).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 replayed");
    let path = format!("/v2/{ORDER}/status");
    let both = [(path.clone(), basic(OLD_KEY)), (path, basic(NEW_KEY))];
    assert_eq!(mock.script().requests[..2], both, "the old key is not taken any more");
    node.stop().await;
}

#[tokio::test]
async fn capture_arriving_after_its_cancel_issues_nothing() {
    let (mut node, _mock) = start(status("cancel", "200")).await;
    let notification = |status| midtrans_notice(NEW_KEY, ORDER, "200", "20000.00", status);
    assert_eq!(midtrans(&node, notification("cancel")).await, "200 reversed");
    assert_eq!(midtrans(&node, notification("capture")).await, "200 reversed");
    // Its signature fits this word, too.
    assert_eq!(midtrans(&node, notification("settlement")).await, "200 reversed");
    assert!(!is_recorded(&mut node).await);
    node.stop().await;
}

#[tokio::test]
async fn unconfirmed_notification_pays_nothing() {
    let (mut node, mock) = start(status("authorize", "200")).await;
    let notification = || paid(ORDER, "20000.00");
    let other_amount = settled_with(json!({"gross_amount": "10000.00"}));
    for says in [
        status("authorize", "200"),
        status("pending", "201"),
        other_amount,
        Answer::Status(error_body("404")),
    ] {
        mock.script().answer = Some(says);
        assert_eq!(
            midtrans(&node, notification()).await,
            "422 unknown",
            "it is resent and needs review"
        );
    }
    assert!(!is_recorded(&mut node).await);
    mock.script().answer = Some(status("settlement", "200"));
    assert_eq!(midtrans(&node, notification()).await, "200 recorded", "it is paid by now");
    node.stop().await;
}

#[tokio::test]
async fn partial_reversal_is_not_dropped() {
    let (mut node, mock) = start(Answer::Nothing).await;
    for word in ["partial_refund", "partial_chargeback"] {
        mock.script().answer = Some(status(word, "200"));
        assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "422 unknown", "{word}");
    }
    assert!(!is_recorded(&mut node).await);
    node.stop().await;
}

#[tokio::test]
async fn recorded_payment_is_replayed_without_confirmation() {
    let (node, mock) = start(status("settlement", "200")).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    for says in [
        Answer::Status(error_body("404")),
        status("pending", "201"),
        settled_with(json!({"gross_amount": "10000.00"})),
        status("partial_refund", "200"),
    ] {
        mock.script().answer = Some(says);
        assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 replayed");
    }
    node.stop().await;
}

#[tokio::test]
async fn get_status_failure_yields_503() {
    let (mut node, mock) = start(Answer::Nothing).await;
    let cases = [
        Answer::Nothing,
        Answer::Failure(502),
        Answer::Failure(401),
        Answer::Failure(302),
        // From a proxy without a route.
        Answer::Failure(404),
        // None of the active keys is accepted.
        Answer::Status(error_body("401")),
        Answer::Status(error_body("429")),
        Answer::Status(error_body("500")),
        Answer::Status(
            json!({ "order_id": "another", "gross_amount": "20000.00", "status_code": "200",
                             "transaction_status": "settlement" }),
        ),
    ];
    let count = cases.len() as u64;
    for says in cases {
        mock.script().answer = Some(says);
        assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "503 unavailable");
    }
    assert!(!is_recorded(&mut node).await);
    mock.script().answer = Some(status("settlement", "200"));
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    drop(mock);
    assert_eq!(node.notices.of(Source::Midtrans, Outcome::Unavailable), count);
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 replayed", "the ledger has it");
    node.stop().await;
}

#[tokio::test]
async fn charge_unknown_to_old_account_is_queried_with_new_key() {
    let settled = status_body("settlement", "200");
    let (node, mock) = start(Answer::OfANewAccount(settled)).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    assert_eq!(mock.script().requests.len(), 2);
    node.stop().await;
}

#[tokio::test]
async fn charge_matches_by_transaction_id_if_order_id_differs() {
    let ids = json!({"order_id": "of another form", "transaction_id": TRANSACTION});
    let (node, _mock) = start(settled_with(ids)).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    node.stop().await;
}

#[tokio::test]
async fn foreign_id_is_escaped_in_the_path() {
    let (node, mock) = start(status("settlement", "200")).await;
    assert_eq!(
        midtrans(&node, paid("../v2/x?y#z", "20000.00")).await,
        "503 unavailable",
        "it is the status of another charge"
    );
    assert_eq!(mock.script().requests[0].0, "/v2/..%2Fv2%2Fx%3Fy%23z/status");
    node.stop().await;
}

#[tokio::test]
async fn slow_status_leaves_time_for_the_commit() {
    let (node, mock) = start(status("settlement", "200")).await;
    // The node tries the old key first, so it waits only once.
    mock.script().key = OLD_KEY;
    mock.books().delay = stampede_gateways::limits::WEBHOOK_RESPONSE_TIMEOUT;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    node.stop().await;
}

#[tokio::test]
async fn earlier_attempt_that_ends_late_is_no_reversal() {
    let (node, mock) = start(status("settlement", "200")).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    let ended = |word, method: &str| {
        let mut notice: Value =
            serde_json::from_str(&midtrans_notice(NEW_KEY, ORDER, "202", "20000.00", word))
                .unwrap();
        notice["payment_type"] = json!(method);
        notice.to_string()
    };
    assert_eq!(midtrans(&node, ended("deny", "credit_card")).await, "200 ignored");
    let failure = (Answer::Failure(502), "503 unavailable");
    for (says, expected) in [(status("deny", "202"), "200 reversed"), failure] {
        mock.script().answer = Some(says);
        assert_eq!(midtrans(&node, ended("expire", "bank_transfer")).await, "200 ignored");
        assert_eq!(midtrans(&node, ended("deny", "bank_transfer")).await, expected);
        assert_eq!(midtrans(&node, ended("expire", "credit_card")).await, expected);
    }
    node.stop().await;
}

#[tokio::test]
async fn status_decides_an_id_whose_signature_is_ambiguous() {
    let (node, mock) = start(Answer::Status(error_body("404"))).await;
    let id = format!("{ORDER}-1727201123");
    assert_eq!(midtrans(&node, paid(&id, "20000.00")).await, "422 unknown");
    mock.script().answer = Some(settled_with(json!({"order_id": id})));
    assert_eq!(midtrans(&node, paid(&id, "20000.00")).await, "200 recorded");
    node.stop().await;
}
