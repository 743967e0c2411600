//! Webhook notifications from payment gateways, over HTTP.

mod after_write;
mod fixture;
mod lag;
mod money;
mod returns;
mod snap;
mod status;
mod suffixes;
mod transactions;
mod xendit_events;

use std::io::Write;
use std::sync::{Arc, LazyLock, Mutex};

use bytes::Bytes;
use serde_json::{Value, json};
use stampede_gateways::{Outcome, Secret, Secrets, Source, limits};
use stampede_proto::admin::{ListRefundsDueRequest, ListRefundsDueResponse};
use stampede_proto::v1::{
    GetPaymentRequest, GetPaymentResponse, PaymentOutcome, PlaceOrderRequest,
};
use stampede_test_support::gateways::midtrans::signature;
use stampede_test_support::http::{Reply, Request};
use stampede_test_support::sales::order_request;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tonic::{Code, Status};

use crate::support::{
    Gateways, NEW_KEY, OLD_KEY, TOKEN, TestNode, assert_error, ok, start, start_with_gateways,
    start_with_series,
};

pub(crate) const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";
/// Midtrans' own id of a charge.
pub(crate) const TRANSACTION: &str = "9aed5972-5b6a-401e-894b-a32c91ed1a3a";
/// Gateways are promised a response within two seconds. A test can check only the node's own limit,
/// not the delay that a machine adds.
const _: () = assert!(limits::WEBHOOK_RESPONSE_TIMEOUT.as_secs() < 2);

async fn send(node: &TestNode, gateway: &str, token: &str, body: impl Into<Bytes>) -> Reply {
    send_to(&node.webhook_address, gateway, token, body).await
}

pub(crate) async fn send_to(
    address: &str,
    gateway: &str,
    token: &str,
    body: impl Into<Bytes>,
) -> Reply {
    let request = Request::post(address, &format!("/v1/webhooks/{gateway}"));
    let sent = request.header("x-callback-token", token).body(body).send_async().await;
    sent.expect("it is answered, whatever it waits for")
}

/// Returns text such as `200 recorded`.
pub(crate) fn status_and_outcome(answer: &Reply) -> String {
    format!("{} {}", answer.status, answer.json()["outcome"].as_str().unwrap())
}

pub(crate) async fn midtrans(node: &TestNode, body: impl ToString) -> String {
    status_and_outcome(&send(node, "midtrans", "", body.to_string()).await)
}

async fn xendit(node: &TestNode, token: &str, body: impl ToString) -> String {
    status_and_outcome(&send(node, "xendit", token, body.to_string()).await)
}

pub(crate) fn midtrans_notice(
    key: &str,
    order_id: &str,
    status_code: &str,
    gross_amount: &str,
    transaction_status: &str,
) -> String {
    let signature = signature(order_id, status_code, gross_amount, key);
    json!({
        "order_id": order_id, "status_code": status_code, "gross_amount": gross_amount, "signature_key": signature,
        "transaction_status": transaction_status, "transaction_id": TRANSACTION,
        "fraud_status": "accept", "currency": "IDR", "a_field_of_next_year": [1, 2, 3],
    })
    .to_string()
}

pub(crate) fn paid(order_id: &str, gross_amount: &str) -> String {
    midtrans_notice(NEW_KEY, order_id, "200", gross_amount, "settlement")
}

/// A Xendit invoice of Rp20,000.
pub(crate) fn invoice(id: &str, order_id: &str, status: &str) -> Value {
    json!({ "id": id, "external_id": order_id, "status": status, "amount": 20_000 })
}

/// Adds a field that takes the notification beyond the size limit.
fn oversized(notice: &str) -> String {
    notice.replace('}', &format!(r#","more":"{}"}}"#, "x".repeat(limits::WEBHOOK_BODY_BYTES_MAX)))
}

fn order(order_id: &str) -> PlaceOrderRequest {
    order_request(order_id, "portal-1", "AAA", 2)
}

async fn place(node: &mut TestNode, order_id: &str) {
    node.client.place_order(order(order_id)).await.unwrap();
}

/// Starts a leader with the unpaid order [`ORDER`].
pub(crate) async fn start_with_order() -> TestNode {
    let mut node = start_with_series().await;
    place(&mut node, ORDER).await;
    node
}

pub(crate) async fn payment(
    node: &mut TestNode,
    gateway: &str,
    payment_id: &str,
) -> Result<GetPaymentResponse, Status> {
    let request = GetPaymentRequest {
        gateway: gateway.to_owned(),
        payment_id: payment_id.to_owned(),
        ..GetPaymentRequest::default()
    };
    node.client.get_payment(request).await.map(tonic::Response::into_inner)
}

async fn outcome(node: &mut TestNode, gateway: &str, payment_id: &str) -> PaymentOutcome {
    payment(node, gateway, payment_id).await.unwrap().payment.unwrap().outcome()
}

async fn list_refunds_due(node: &mut TestNode) -> ListRefundsDueResponse {
    ok(node.admin.list_refunds_due(ListRefundsDueRequest::default()).await)
}

#[tokio::test]
async fn duplicate_and_reordered_notifications_issue_once() {
    let mut node = start_with_order().await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    for _ in 0..2 {
        assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 replayed");
    }
    let with_old_key = midtrans_notice(OLD_KEY, ORDER, "200", "20000.00", "settlement");
    assert_eq!(midtrans(&node, with_old_key).await, "200 replayed", "two keys are active");
    let late = midtrans_notice(NEW_KEY, ORDER, "201", "20000.00", "pending");
    assert_eq!(
        midtrans(&node, late).await,
        "200 ignored",
        "it was sent before the payment, and comes after it"
    );
    assert_eq!(outcome(&mut node, "midtrans", ORDER).await, PaymentOutcome::Applied);
    assert_eq!(node.notices.of(Source::Midtrans, Outcome::Recorded), 1);
    assert_eq!(node.notices.of(Source::Midtrans, Outcome::Replayed), 3);
    node.stop().await;
}

#[tokio::test]
async fn paid_and_settled_invoice_is_one_payment() {
    let node = start_with_order().await;
    assert_eq!(xendit(&node, TOKEN, invoice("inv-1", ORDER, "PENDING")).await, "200 ignored");
    assert_eq!(xendit(&node, TOKEN, invoice("inv-1", ORDER, "PAID")).await, "200 recorded");
    assert_eq!(xendit(&node, TOKEN, invoice("inv-1", ORDER, "SETTLED")).await, "200 replayed");
    assert_eq!(xendit(&node, "guessed", invoice("inv-1", ORDER, "PAID")).await, "401 forged");
    node.stop().await;
}

#[tokio::test]
async fn unmatched_payment_becomes_refund_due() {
    let mut node = start_with_order().await;
    assert_eq!(midtrans(&node, paid(ORDER, "15000.00")).await, "200 refund_due");
    let foreign = send(&node, "midtrans", "", paid("shop-17", "20000.00")).await;
    assert_eq!(status_and_outcome(&foreign), "200 refund_due");
    let unknown = "0192f8c0-0000-7000-8000-00000000ffff";
    assert_eq!(midtrans(&node, paid(unknown, "20000.00")).await, "200 refund_due");
    assert_eq!(midtrans(&node, paid("shop-17", "20000.00")).await, "200 replayed");
    assert_eq!(outcome(&mut node, "midtrans", ORDER).await, PaymentOutcome::RefundDueWrongAmount);
    let foreign: Value = serde_json::from_slice(&foreign.body).unwrap();
    let foreign = foreign["about"]["payment"].as_str().unwrap().strip_prefix("midtrans/").unwrap();
    assert!(
        foreign.starts_with("foreign-"),
        "another system's id is nowhere in the ledger: {foreign}"
    );
    assert_eq!(
        outcome(&mut node, "midtrans", foreign).await,
        PaymentOutcome::RefundDueOrderUnknown
    );
    assert_eq!(payment(&mut node, "midtrans", "shop-17").await.unwrap_err().code(), Code::NotFound);
    let due = list_refunds_due(&mut node).await.refunds;
    assert_eq!(
        due.iter().map(|refund| refund.amount_idr).collect::<Vec<_>>(),
        [15_000],
        "the payments for unknown orders are in doubt"
    );
    // A second charge of the same order, in time and of the right amount.
    assert_eq!(midtrans(&node, paid(&format!("{ORDER}-2"), "20000.00")).await, "200 recorded");
    node.stop().await;
}

#[tokio::test]
async fn order_cannot_claim_a_foreign_payment_id() {
    let mut node = start_with_series().await;
    let first = send(&node, "xendit", TOKEN, invoice("inv-1", "shop-17", "PAID").to_string()).await;
    let shown = first.json()["about"]["order"].clone();
    let refused = node.client.place_order(order(shown.as_str().unwrap())).await.unwrap_err();
    assert_error(&refused, Code::InvalidArgument, "INVALID_FIELD");
    // The stranger pays once more.
    assert_eq!(xendit(&node, TOKEN, invoice("inv-2", "shop-17", "PAID")).await, "200 refund_due");
    node.stop().await;
}

#[tokio::test]
async fn midtrans_dashboard_test_is_ignored() {
    let mut node = start_with_series().await;
    let test = paid("payment_notif_test_G141532850_a40b3f0d", "105000.00");
    assert_eq!(midtrans(&node, test).await, "200 ignored");
    let due = list_refunds_due(&mut node).await.refunds;
    assert_eq!(due, []);
    node.stop().await;
}

#[tokio::test]
async fn invalid_midtrans_notifications_change_nothing() {
    let mut node = start_with_order().await;
    let genuine = paid(ORDER, "20000.00");
    for (body, answer) in [
        (genuine.replace("20000.00", "20000"), "401 forged"),
        (
            midtrans_notice("server-key-of-april", ORDER, "200", "20000.00", "settlement"),
            "401 forged",
        ),
        (genuine[..genuine.len() / 2].to_owned(), "400 malformed"),
        (String::new(), "400 malformed"),
        (paid(ORDER, "20000.50"), "400 unusable"),
        (oversized(&genuine), "413 oversized"),
    ] {
        assert_eq!(midtrans(&node, body).await, answer);
    }
    assert_eq!(payment(&mut node, "midtrans", ORDER).await.unwrap_err().code(), Code::NotFound);
    assert_eq!(midtrans(&node, genuine).await, "200 recorded", "the genuine one still counts");
    node.stop().await;
}

#[tokio::test]
async fn invalid_xendit_notifications_change_nothing() {
    let mut node = start_with_order().await;
    let genuine = invoice("inv-1", ORDER, "PAID").to_string();
    for (token, body, answer) in [
        ("guessed", genuine.clone(), "401 forged"),
        ("", genuine.clone(), "401 forged"),
        ("guessed", String::new(), "401 forged"),
        (TOKEN, genuine[..genuine.len() / 2].to_owned(), "400 unusable"),
        (TOKEN, String::new(), "400 unusable"),
        (TOKEN, genuine.replace("20000", "20000.5"), "400 unusable"),
        (TOKEN, oversized(&genuine), "413 oversized"),
    ] {
        assert_eq!(xendit(&node, token, body).await, answer);
    }
    assert_eq!(payment(&mut node, "xendit", "inv-1").await.unwrap_err().code(), Code::NotFound);
    assert_eq!(xendit(&node, TOKEN, genuine).await, "200 recorded", "the genuine one still counts");
    node.stop().await;
}

/// Places a new order, sends a notification for each `transaction_status` and signed `status_code`,
/// and returns the outcomes.
async fn outcomes_of(node: &mut TestNode, nth: u8, notices: &[(&str, &str)]) -> Vec<String> {
    let order = format!("0192f8c0-0000-7000-8000-0000000001{nth:02}");
    place(node, &order).await;
    let mut answers = Vec::new();
    for (transaction_status, status_code) in notices {
        let notice = midtrans_notice(NEW_KEY, &order, status_code, "20000.00", transaction_status);
        let answer = midtrans(node, notice).await;
        let (status, outcome) = answer.split_once(' ').unwrap();
        assert_eq!(status, "200", "{transaction_status}: {outcome}");
        answers.push(outcome.to_owned());
    }
    answers
}

#[tokio::test]
async fn reversal_is_reported_in_any_arrival_order() {
    let mut node = start_with_series().await;
    type Case = (&'static [(&'static str, &'static str)], &'static [&'static str]);
    let cases: [Case; 11] = [
        // A card's charge is cancelled after its capture; Midtrans' samples have both codes.
        (
            &[("capture", "200"), ("cancel", "200"), ("capture", "200")],
            &["recorded", "reversed", "replayed"],
        ),
        (&[("capture", "200"), ("cancel", "202")], &["recorded", "reversed"]),
        (&[("settlement", "200"), ("deny", "202")], &["recorded", "reversed"]),
        (&[("settlement", "200"), ("expire", "407")], &["recorded", "reversed"]),
        (&[("settlement", "200"), ("failure", "202")], &["recorded", "reversed"]),
        (&[("settlement", "200"), ("refund", "200")], &["recorded", "reversed"]),
        // The reversal arrives first and is recognised by its code. The late capture is still
        // recorded.
        (&[("cancel", "200"), ("capture", "200")], &["reversed", "recorded"]),
        // A refund proves its payment, so both are recorded at once.
        (&[("refund", "200"), ("settlement", "200")], &["reversed", "replayed"]),
        // Nothing was taken.
        (
            &[("pending", "201"), ("expire", "407"), ("expire", "407")],
            &["ignored", "ignored", "ignored"],
        ),
        (&[("cancel", "202"), ("settlement", "200")], &["ignored", "recorded"]),
        (
            &[("settlement", "200"), ("pending", "201"), ("authorize", "200")],
            &["recorded", "ignored", "ignored"],
        ),
    ];
    for (nth, (notices, answers)) in (0..).zip(cases) {
        assert_eq!(outcomes_of(&mut node, nth, notices).await, answers, "{notices:?}");
    }
    place(&mut node, ORDER).await;
    for (notice, outcome) in [
        (invoice("inv-1", ORDER, "EXPIRED"), "ignored"),
        (invoice("inv-1", ORDER, "PAID"), "recorded"),
        (invoice("inv-1", ORDER, "EXPIRED"), "reversed"),
        (invoice("inv-1", ORDER, "SETTLED"), "replayed"),
        (invoice("inv-2", ORDER, "EXPIRED"), "ignored"),
    ] {
        assert_eq!(xendit(&node, TOKEN, &notice).await, format!("200 {outcome}"), "{notice}");
    }
    node.stop().await;
}

#[tokio::test]
async fn cancelled_charge_yields_503_without_a_leader() {
    let node = start().await;
    let cancelled = midtrans_notice(NEW_KEY, ORDER, "202", "20000.00", "cancel");
    assert_eq!(midtrans(&node, cancelled).await, "503 unavailable", "it may have been paid");
}

/// Log output of all tests in this process. It is global because `tracing` decides once for all
/// threads whether a line is enabled.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

static LOG: LazyLock<Log> = LazyLock::new(|| {
    let log = Log::default();
    let written = log.clone();
    let subscriber = tracing_subscriber::fmt()
        .json()
        .with_max_level(tracing::Level::WARN)
        .with_writer(move || written.clone());
    tracing::subscriber::set_global_default(subscriber.finish()).unwrap();
    log
});

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        Write::write(&mut *self.0.lock().unwrap(), bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl Log {
    fn notices(&self) -> Vec<Value> {
        let text = String::from_utf8(self.0.lock().unwrap().clone()).unwrap();
        let lines =
            text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["fields"].clone());
        lines.filter(|fields| fields["event"] == "webhook_notice").collect()
    }

    /// Returns the latest line about a payment.
    fn notice_of(&self, payment: &str) -> Value {
        let of_payment = |line: &Value| line["payment"] == payment;
        self.notices()
            .into_iter()
            .rfind(of_payment)
            .unwrap_or_else(|| panic!("no line of {payment}"))
    }
}

#[tokio::test]
async fn review_log_line_has_ids_and_no_personal_number() {
    const LOGGED: &str = "0192f8c0-0000-7000-8000-0000000010d1";
    let log = &*LOG;
    let node = start_with_series().await;
    let of_midtrans = |code, status| midtrans_notice(NEW_KEY, LOGGED, code, "20000.00", status);
    for (body, outcome) in [
        (of_midtrans("200", "cancel"), "reversed"),
        (of_midtrans("200", "a_word_of_next_year"), "unknown"),
        (paid(LOGGED, "20000.50"), "unusable"),
        (paid(LOGGED, "20000.00"), "refund_due"),
        (paid(LOGGED, "30000.00"), "conflict"),
        (of_midtrans("202", "deny"), "reversed"),
    ] {
        assert_eq!(midtrans(&node, body).await.split_once(' ').unwrap().1, outcome);
        let line = log.notice_of(&format!("midtrans/{LOGGED}"));
        assert_eq!((&line["gateway"], &line["outcome"]), (&json!("midtrans"), &json!(outcome)));
        assert_eq!(
            (&line["order"], &line["transaction"]),
            (&json!(LOGGED), &json!(TRANSACTION)),
            "{line}"
        );
    }
    let event = json!({ "event": "payment.of_next_year", "data": { "payment_id": "py-log", "reference_id": LOGGED } });
    assert_eq!(xendit(&node, TOKEN, event).await, "422 unknown");
    assert_eq!(log.notice_of("xendit/py-log")["order"], json!(LOGGED));

    let phone = "081234567890";
    let foreign = send(&node, "midtrans", "", paid(phone, "20000.00")).await;
    let foreign = foreign.json()["about"]["payment"].clone();
    assert_eq!(log.notice_of(foreign.as_str().unwrap())["outcome"], json!("refund_due"));
    let wordy = json!({ "id": "inv-log", "external_id": phone, "status": "x".repeat(10_000) });
    assert_eq!(xendit(&node, TOKEN, wordy).await, "422 unknown");
    let wordy = log.notice_of("xendit/inv-log");
    assert!(
        wordy["message"].as_str().unwrap().len() < 2 * limits::WEBHOOK_MESSAGE_CHARS_MAX,
        "what is quoted has an end"
    );
    let misshapen = json!({ "event": "payment.capture", "data": phone });
    assert_eq!(xendit(&node, TOKEN, misshapen).await, "400 unusable");
    assert_eq!(xendit(&node, "guessed", json!({})).await, "401 forged");
    assert!(!log.notices().iter().any(|line| line["outcome"] == "forged"), "strangers fill no log");
    assert!(!format!("{:?}", log.notices()).contains(phone));
    node.stop().await;
}

#[tokio::test]
async fn partial_request_yields_503_and_is_not_logged() {
    let log = &*LOG;
    let node = start_with_series().await;
    let mut stream = TcpStream::connect(&node.webhook_address).await.unwrap();
    let half = "POST /v1/webhooks/xendit HTTP/1.1\r\nhost: node\r\ncontent-length: 100\r\n\r\n{";
    stream.write_all(half.as_bytes()).await.unwrap();
    let mut status_line = [0; 12];
    stream.read_exact(&mut status_line).await.unwrap();
    assert_eq!(&status_line, b"HTTP/1.1 503");
    let is_of_nobody = |line: &Value| line["outcome"] == "unavailable" && line["payment"].is_null();
    assert!(!log.notices().iter().any(is_of_nobody));
    assert_eq!(node.notices.of(Source::Xendit, Outcome::Unavailable), 1);
}

#[tokio::test]
async fn reused_id_with_different_amount_is_a_conflict() {
    let mut node = start_with_order().await;
    assert_eq!(midtrans(&node, paid(ORDER, "20000.00")).await, "200 recorded");
    assert_eq!(midtrans(&node, paid(ORDER, "30000.00")).await, "409 conflict");
    assert_eq!(
        payment(&mut node, "midtrans", ORDER).await.unwrap().payment.unwrap().amount_idr,
        20_000
    );
    node.stop().await;
}

#[tokio::test]
async fn response_carries_receipt_or_error_info() {
    let mut node = start_with_order().await;
    let mut body = Vec::new();
    for amount in ["20000.00", "20000.00", "30000.00"] {
        let answer = send(&node, "midtrans", "", paid(ORDER, amount)).await;
        body.push(answer.json());
    }
    let receipt =
        payment(&mut node, "midtrans", ORDER).await.unwrap().payment.unwrap().recorded.unwrap();
    for (body, replayed) in body.iter().zip([false, true]) {
        let body = &body["payment"];
        assert_eq!(
            (&body["outcome"], &body["replayed"]),
            (&json!("PAYMENT_OUTCOME_APPLIED"), &json!(replayed))
        );
        assert_eq!(
            (&body["log_index"], &body["offset"]),
            (&json!(receipt.log_index), &json!(receipt.offset))
        );
    }
    let error = &body[2]["error"];
    assert_eq!(
        (&error["reason"], &error["domain"]),
        (&json!("PAYMENT_ID_REUSED"), &json!("stampede"))
    );
    assert_eq!(
        (&error["metadata"]["effect"], &error["metadata"]["field"]),
        (&json!("none"), &json!("amount_idr"))
    );
    node.stop().await;

    let lonely = start().await;
    let answer = send(&lonely, "midtrans", "", paid(ORDER, "20000.00")).await;
    let body: Value = serde_json::from_slice(&answer.body).unwrap();
    assert_eq!(
        (&body["error"]["reason"], &body["error"]["metadata"]["effect"]),
        (&json!("NO_LEADER"), &json!("retry"))
    );
}

#[tokio::test]
async fn unconfigured_gateway_yields_404() {
    let secrets = Secrets { midtrans: vec![Secret::new(NEW_KEY)], xendit: Vec::new() };
    let node = start_with_gateways(Gateways { secrets, midtrans_status: None }).await;
    let notice = invoice("inv-1", ORDER, "PAID").to_string();
    for gateway in ["xendit", "doku", "midtrans/"] {
        let answer = send(&node, gateway, "", notice.clone()).await;
        assert_eq!(status_and_outcome(&answer), "404 not_configured", "{gateway}");
    }
    assert_eq!(send(&node, "midtrans", "", "{}").await.status, 401);
}

#[tokio::test]
async fn authentic_notification_without_effect_reports_why() {
    let node = start_with_series().await;
    let notification =
        |transaction_status| midtrans_notice(NEW_KEY, ORDER, "200", "20000.00", transaction_status);
    for (body, answer) in [
        (notification("cancel"), "200 reversed"),
        (notification("a_word_of_next_year"), "422 unknown"),
        (notification("expire"), "200 ignored"),
        (paid(ORDER, "20000.50"), "400 unusable"),
    ] {
        assert_eq!(midtrans(&node, body).await, answer);
    }
    assert_eq!(node.notices.of(Source::Midtrans, Outcome::Unusable), 1);
}

#[tokio::test]
async fn payment_yields_503_without_a_leader() {
    let node = start().await;
    let answer = send(&node, "midtrans", "", paid(ORDER, "20000.00")).await;
    assert_eq!(status_and_outcome(&answer), "503 unavailable");
    assert_eq!(answer.header("retry-after"), "1");
    assert_eq!(node.notices.of(Source::Midtrans, Outcome::Unavailable), 1);
}

/// The command's exit code, and what it printed.
async fn replay(node: &TestNode, notices: &[(&str, &str)]) -> (i32, Value) {
    let lines: Vec<String> = notices
        .iter()
        .map(|(gateway, body)| {
            json!({ "gateway": gateway, "headers": { "x-callback-token": TOKEN }, "body": body })
                .to_string()
        })
        .collect();
    replay_lines(node, &lines).await
}

async fn replay_lines(node: &TestNode, lines: &[String]) -> (i32, Value) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), lines.join("\n")).unwrap();
    let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_stampede"));
    command
        .args(["webhook", "replay", "--output", "json", "--webhook", &node.webhook_address])
        .arg(file.path());
    let output = command.kill_on_drop(true).output().await.unwrap();
    (output.status.code().unwrap(), serde_json::from_slice(&output.stdout).unwrap_or_default())
}

#[tokio::test]
async fn saved_notifications_can_be_replayed() {
    let node = start_with_order().await;
    let genuine = paid(ORDER, "20000.00");
    let forged = genuine.replace("20000.00", "90000.00");
    let (code, rows) = replay(&node, &[("midtrans", &genuine), ("midtrans", &forged)]).await;
    assert_eq!(
        (code, &rows[0]["outcome"], &rows[1]["status"]),
        (12, &json!("recorded"), &json!(401)),
        "{rows}"
    );
    let (code, rows) = replay(&node, &[("midtrans", &genuine)]).await;
    assert_eq!((code, &rows[0]["outcome"]), (0, &json!("replayed")), "{rows}");
    let pending = json!({ "id": "inv-1", "external_id": ORDER, "status": "PENDING" }).to_string();
    assert_eq!(replay(&node, &[("xendit", &pending)]).await.0, 0, "nothing was paid");
    assert_eq!(replay(&node, &[("xendit", "{}")]).await.0, 12, "it needs review");
    assert_eq!(replay(&node, &[("nobody", "{}")]).await.0, 12, "no such gateway");
    node.stop().await;
}

#[tokio::test]
async fn replay_keeps_the_order_of_its_rows_and_of_each_orders_notifications() {
    let mut node = start_with_series().await;
    let orders: Vec<_> = (1..=40).map(stampede_test_support::sales::order_id).collect();
    for order in &orders {
        place(&mut node, order).await;
    }
    let invoices: Vec<_> = orders
        .iter()
        .flat_map(|order| ["a", "b"].map(|nth| (order, format!("{order}-{nth}"))))
        .map(|(order, id)| invoice(&id, order, "PAID").to_string())
        .collect();
    let notices: Vec<_> = invoices.iter().map(|body| ("xendit", body.as_str())).collect();

    let (code, rows) = replay(&node, &notices).await;
    let outcomes: Vec<_> =
        rows.as_array().unwrap().iter().map(|row| row["outcome"].clone()).collect();
    assert_eq!(outcomes, ["recorded", "refund_due"].repeat(orders.len()), "{code}: {rows}");
    node.stop().await;
}

#[tokio::test]
async fn replay_rejects_invalid_request_without_showing_secrets() {
    for (gateway, headers, named) in [
        ("xendit", json!({ "x callback token": "hush" }), "headers has an invalid name"),
        ("xendit", json!({ "x-callback-token": "hush\nhush" }), "headers has an invalid value"),
        ("xen dit", json!({}), "its gateway"),
    ] {
        let file = tempfile::NamedTempFile::new().unwrap();
        let kept = json!({ "gateway": gateway, "headers": headers, "body": "{}" });
        std::fs::write(file.path(), kept.to_string()).unwrap();
        let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_stampede"));
        // The port is closed, so an attempt to send would fail with a different error.
        command.args(["webhook", "replay", "--webhook", "127.0.0.1:1"]).arg(file.path());
        let output = command.kill_on_drop(true).output().await.unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{stderr}");
        assert!(
            stderr.contains("line 1") && stderr.contains(named) && !stderr.contains("hush"),
            "{stderr}"
        );
    }
}
