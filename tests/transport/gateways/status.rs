//! Midtrans notifications that are confirmed with GET Status before the payment is recorded.

use std::future::pending;
use std::sync::{Arc, Mutex};

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::{Json, Router};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use stampede_gateways::{Gateways, Outcome, Source};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tonic::Code;

use super::{ORDER, TRANSACTION, midtrans, midtrans_notice, paid, payment, place, recorded};
use crate::support::{NEW_KEY, OLD_KEY, TestNode, secrets, start_with_series_and_gateways};

#[derive(Clone)]
enum MockResponse {
    /// Returns this status for every charge to a request with the new key.
    Status(Value),
    /// The same, but the old key belongs to another account.
    OfANewAccount(Value),
    /// Fails with this HTTP status.
    Failure(StatusCode),
    /// Returns this status after longer than the rest of a notification may take.
    Slow(Value),
    Nothing,
}

/// Midtrans' API, as a node sees it behind its proxy.
struct Midtrans {
    says: Arc<Mutex<MockResponse>>,
    /// Paths and credentials.
    asked: Arc<Mutex<Vec<(String, String)>>>,
    served: JoinHandle<()>,
}

impl Drop for Midtrans {
    fn drop(&mut self) {
        self.served.abort();
    }
}

type Shared = (Arc<Mutex<MockResponse>>, Arc<Mutex<Vec<(String, String)>>>);

async fn answer(
    State((says, asked)): State<Shared>,
    uri: Uri,
    headers: HeaderMap,
) -> (StatusCode, Json<Value>) {
    let given = headers["authorization"].to_str().unwrap().to_owned();
    let is_known = given == basic(NEW_KEY);
    asked.lock().unwrap().push((uri.path().to_owned(), given));
    let says = says.lock().unwrap().clone();
    match says {
        // Midtrans reports its own code only in the body.
        MockResponse::Status(_) if !is_known => (StatusCode::OK, Json(code("401"))),
        MockResponse::OfANewAccount(_) if !is_known => (StatusCode::OK, Json(code("404"))),
        MockResponse::Status(status) | MockResponse::OfANewAccount(status) => {
            (StatusCode::OK, Json(status))
        }
        MockResponse::Failure(status) => (status, Json(json!({}))),
        MockResponse::Slow(status) => {
            tokio::time::sleep(stampede_gateways::limits::WEBHOOK_RESPONSE_TIMEOUT).await;
            (StatusCode::OK, Json(status))
        }
        MockResponse::Nothing => pending().await,
    }
}

/// Builds a Midtrans error response.
fn code(status_code: &str) -> Value {
    json!({ "status_code": status_code, "status_message": "words", "id": "bfa4ad1c" })
}

fn basic(key: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(format!("{key}:")))
}

fn status(transaction_status: &str, status_code: &str) -> MockResponse {
    MockResponse::Status(json!({
        "order_id": ORDER, "gross_amount": "20000.00", "status_code": status_code, "transaction_status": transaction_status,
        "fraud_status": "accept", "currency": "IDR", "payment_type": "credit_card",
    }))
}

/// Starts a mock Midtrans and a node with an order that awaits payment.
async fn start(says: MockResponse) -> (TestNode, Midtrans) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let says = Arc::new(Mutex::new(says));
    let asked = Arc::default();
    let router = Router::new().fallback(answer).with_state((Arc::clone(&says), Arc::clone(&asked)));
    let served = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    let mut node = start_with_series_and_gateways(Gateways {
        secrets: secrets(),
        midtrans_status: Some(address),
    })
    .await;
    place(&mut node, ORDER).await;
    (node, Midtrans { says, asked, served })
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

fn reversed() -> (u16, String) {
    (200, "reversed".to_owned())
}

#[tokio::test]
async fn confirmed_payment_is_recorded_once_with_the_active_key() {
    let (node, asked) = start(status("settlement", "200")).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, recorded());
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, (200, "replayed".to_owned()));
    let path = format!("/v2/{ORDER}/status");
    let both = [(path.clone(), basic(OLD_KEY)), (path, basic(NEW_KEY))];
    assert_eq!(asked.asked.lock().unwrap()[..2], both, "the old key is not taken any more");
    node.stop().await;
}

#[tokio::test]
async fn capture_arriving_after_its_cancel_issues_nothing() {
    let (mut node, _asked) = start(status("cancel", "200")).await;
    let notification = |status| midtrans_notice(NEW_KEY, ORDER, "200", "20000.00", status);
    assert_eq!(midtrans(&node, notification("cancel")).await, reversed());
    assert_eq!(midtrans(&node, notification("capture")).await, reversed());
    // Its signature fits this word, too.
    assert_eq!(midtrans(&node, notification("settlement")).await, reversed());
    assert!(!is_recorded(&mut node).await);
    node.stop().await;
}

#[tokio::test]
async fn unconfirmed_notification_pays_nothing() {
    let (mut node, asked) = start(status("authorize", "200")).await;
    let notification = || paid(ORDER, "20000.00");
    let mut other_amount = status("settlement", "200");
    if let MockResponse::Status(status) = &mut other_amount {
        status["gross_amount"] = json!("10000.00");
    }
    for says in [
        status("authorize", "200"),
        status("pending", "201"),
        other_amount,
        MockResponse::Status(code("404")),
    ] {
        *asked.says.lock().unwrap() = says;
        assert_eq!(
            midtrans(&node, notification()).await,
            (422, "unknown".to_owned()),
            "it is resent and needs review"
        );
    }
    assert!(!is_recorded(&mut node).await);
    *asked.says.lock().unwrap() = status("settlement", "200");
    assert_eq!(midtrans(&node, notification()).await, recorded(), "it is paid by now");
    node.stop().await;
}

#[tokio::test]
async fn partial_reversal_is_not_dropped() {
    let (mut node, asked) = start(MockResponse::Nothing).await;
    for word in ["partial_refund", "partial_chargeback"] {
        *asked.says.lock().unwrap() = status(word, "200");
        assert_eq!(
            midtrans(&node, paid(ORDER, "20000.00")).await,
            (422, "unknown".to_owned()),
            "{word}"
        );
    }
    assert!(!is_recorded(&mut node).await);
    node.stop().await;
}

#[tokio::test]
async fn recorded_payment_is_replayed_without_confirmation() {
    let (node, asked) = start(status("settlement", "200")).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, recorded());
    let MockResponse::Status(mut other_amount) = status("settlement", "200") else {
        unreachable!()
    };
    other_amount["gross_amount"] = json!("10000.00");
    for says in [
        MockResponse::Status(code("404")),
        status("pending", "201"),
        MockResponse::Status(other_amount),
        status("partial_refund", "200"),
    ] {
        *asked.says.lock().unwrap() = says;
        assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, (200, "replayed".to_owned()));
    }
    node.stop().await;
}

#[tokio::test]
async fn get_status_failure_yields_503() {
    let (mut node, asked) = start(MockResponse::Nothing).await;
    let cases = [
        MockResponse::Nothing,
        MockResponse::Failure(StatusCode::BAD_GATEWAY),
        MockResponse::Failure(StatusCode::UNAUTHORIZED),
        MockResponse::Failure(StatusCode::FOUND),
        // From a proxy without a route.
        MockResponse::Failure(StatusCode::NOT_FOUND),
        // None of the active keys is accepted.
        MockResponse::Status(code("401")),
        MockResponse::Status(code("429")),
        MockResponse::Status(code("500")),
        MockResponse::Status(
            json!({ "order_id": "another", "gross_amount": "20000.00", "status_code": "200",
                             "transaction_status": "settlement" }),
        ),
    ];
    let count = cases.len() as u64;
    for says in cases {
        *asked.says.lock().unwrap() = says;
        assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, (503, "unavailable".to_owned()));
    }
    assert!(!is_recorded(&mut node).await);
    *asked.says.lock().unwrap() = status("settlement", "200");
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, recorded());
    drop(asked);
    assert_eq!(node.notices.of(Source::Midtrans, Outcome::Unavailable).get(), count);
    assert_eq!(
        midtrans(&node, paid(ORDER, "20000.00")).await,
        (200, "replayed".to_owned()),
        "the ledger has it"
    );
    node.stop().await;
}

#[tokio::test]
async fn charge_unknown_to_old_account_is_queried_with_new_key() {
    let MockResponse::Status(settled) = status("settlement", "200") else { unreachable!() };
    let (node, asked) = start(MockResponse::OfANewAccount(settled)).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, recorded());
    assert_eq!(asked.asked.lock().unwrap().len(), 2);
    node.stop().await;
}

#[tokio::test]
async fn charge_matches_by_transaction_id_if_order_id_differs() {
    let (node, asked) = start(MockResponse::Nothing).await;
    let MockResponse::Status(mut settled) = status("settlement", "200") else { unreachable!() };
    settled["order_id"] = json!("of another form");
    settled["transaction_id"] = json!(TRANSACTION);
    *asked.says.lock().unwrap() = MockResponse::Status(settled);
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, recorded());
    node.stop().await;
}

#[tokio::test]
async fn foreign_id_is_escaped_in_the_path() {
    let (node, asked) = start(status("settlement", "200")).await;
    assert_eq!(
        midtrans(&node, paid("../v2/x?y#z", "20000.00")).await.0,
        503,
        "it is the status of another charge"
    );
    assert_eq!(asked.asked.lock().unwrap()[0].0, "/v2/..%2Fv2%2Fx%3Fy%23z/status");
    node.stop().await;
}

#[tokio::test]
async fn slow_status_leaves_time_for_the_commit() {
    let MockResponse::Status(settled) = status("settlement", "200") else { unreachable!() };
    let (node, _asked) = start(MockResponse::Slow(settled)).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, recorded());
    node.stop().await;
}

#[tokio::test]
async fn earlier_attempt_that_ends_late_is_no_reversal() {
    let (node, asked) = start(status("settlement", "200")).await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, recorded());
    let ended = |word, method: &str| {
        let mut notice: Value =
            serde_json::from_str(&midtrans_notice(NEW_KEY, ORDER, "202", "20000.00", word))
                .unwrap();
        notice["payment_type"] = json!(method);
        notice.to_string()
    };
    let ignored = (200, "ignored".to_owned());
    assert_eq!(midtrans(&node, ended("deny", "credit_card")).await, ignored);
    let failure = (MockResponse::Failure(StatusCode::BAD_GATEWAY), (503, "unavailable".to_owned()));
    for (says, expected) in [(status("deny", "202"), reversed()), failure] {
        *asked.says.lock().unwrap() = says;
        assert_eq!(midtrans(&node, ended("expire", "bank_transfer")).await, ignored);
        assert_eq!(midtrans(&node, ended("deny", "bank_transfer")).await, expected);
        assert_eq!(midtrans(&node, ended("expire", "credit_card")).await, expected);
    }
    node.stop().await;
}

#[tokio::test]
async fn status_decides_an_id_whose_signature_is_ambiguous() {
    let (node, asked) = start(MockResponse::Status(code("404"))).await;
    let id = format!("{ORDER}-1727201123");
    assert_eq!(midtrans(&node, paid(&id, "20000.00")).await, (422, "unknown".to_owned()));
    let MockResponse::Status(mut settled) = status("settlement", "200") else { unreachable!() };
    settled["order_id"] = json!(id);
    *asked.says.lock().unwrap() = MockResponse::Status(settled);
    assert_eq!(midtrans(&node, paid(&id, "20000.00")).await, recorded());
    node.stop().await;
}
