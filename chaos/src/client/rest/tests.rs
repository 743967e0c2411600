//! Tests of the REST client against scripted responses on loopback.

use serde_json::{Value, json};
use stampede_chaos_history::{
    PaymentOutcome, Place, Read, ReadAnswer, Receipt, Record, WriteAnswer, Written,
};
use stampede_chaos_network::Dialer;
use stampede_chaos_scenario::limits::DELAY_MAX;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::*;
use crate::tests::{UNUSED_PORT, pay, test_call, test_client};
use crate::{CallResult, Transport};

const PROBLEM: &str = "application/problem+json";
const CANCEL: Request = Request::CancelOrder { order: [1; 16] };
const READ: Request = Request::GetOrder { order: [1; 16], consistency: Consistency::Stale };

/// Responds to the first request of each connection with these bytes, and closes it. Returns the
/// port, and the requests as they arrive.
async fn serve(response: String) -> (u16, mpsc::UnboundedReceiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let (seen, requests) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Ok((mut connection, _)) = listener.accept().await {
            let mut request = String::new();
            while !request.ends_with(if request.starts_with("GET") { "\r\n\r\n" } else { "}" }) {
                request.push(connection.read_u8().await.unwrap().into());
            }
            drop(seen.send(request));
            connection.write_all(response.as_bytes()).await.unwrap();
        }
    });
    (port, requests)
}

fn http(status: u16, content_type: &str, body: &dyn Display) -> String {
    let body = body.to_string();
    format!(
        "HTTP/1.1 {status} \r\ncontent-type: {content_type}\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

fn address(port: u16, dialer: Dialer) -> NodeAddress {
    NodeAddress {
        node: 1,
        client: format!("127.0.0.1:{port}"),
        admin: String::new(),
        webhook: String::new(),
        door: dialer,
    }
}

async fn call(port: u16, request: &Request) -> Result<Outcome, Malformed> {
    Rest::new(&address(port, Dialer::default())).call(request, None, &Receipts::default()).await
}

async fn outcome(request: &Request, response: String) -> Result<Outcome, Malformed> {
    call(serve(response).await.0, request).await
}

fn paid() -> Value {
    json!({
        "receipt": { "position": { "log_index": 7, "offset": 0 }, "replayed": false, "term": 2 },
        "outcome": "refund_due_wrong_amount",
    })
}

fn problem(status: u16, reason: &str, effect: &str, metadata: &Value) -> Value {
    json!({ "status": status, "reason": reason, "effect": effect, "metadata": metadata })
}

#[tokio::test]
async fn result_is_recorded_as_over_grpc() {
    let receipt = Receipt { place: Place { log_index: 7, offset: 0 }, replayed: false, term: 2 };
    let answer = WriteAnswer::Recorded { outcome: PaymentOutcome::WrongAmount, serials: None };
    assert_eq!(
        outcome(&pay(), http(200, JSON, &paid())).await,
        Ok(Outcome::Written(Written { receipt, answer }))
    );
}

#[tokio::test]
async fn missing_or_mistyped_field_is_malformed_and_never_a_default() {
    for path in [
        "receipt",
        "receipt/position",
        "receipt/position/offset",
        "receipt/replayed",
        "receipt/term",
        "outcome",
    ] {
        let pointer = format!("/{path}");
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        for wrong in [
            None,
            Some(Value::Null),
            Some(json!("0")),
            Some(json!(-1)),
            Some(json!(0.5)),
            Some(json!([])),
        ] {
            let mut body = paid();
            let parent = body.pointer_mut(parent).unwrap().as_object_mut().unwrap();
            parent.remove(key);
            parent.extend(wrong.map(|wrong| (key.to_owned(), wrong)));
            assert!(outcome(&pay(), http(200, JSON, &body)).await.is_err(), "{body}");
        }
    }
    let whole = paid().to_string();
    let renamed = ["unspecified", "APPLIED", "paid"]
        .map(|name| whole.replace("refund_due_wrong_amount", name));
    for body in ["", "{}", "[]", &whole[..whole.len() - 1]]
        .into_iter()
        .chain(renamed.iter().map(String::as_str))
    {
        assert!(outcome(&pay(), http(200, JSON, &body)).await.is_err(), "{body}");
    }
    assert!(outcome(&pay(), http(200, "text/html", &whole)).await.is_err());
}

#[tokio::test]
async fn problem_is_classified_by_its_effect() {
    let classify =
        async |request: &Request, body: Value| outcome(request, http(409, PROBLEM, &body)).await;
    let position = json!({ "log_index": "9", "offset": "2", "term": "4" });
    let mut reused = problem(409, "PAYMENT_ID_REUSED", "none", &position);
    reused["field"] = "amount_idr".into();
    let place = Some(Place { log_index: 9, offset: 2 });
    let refused = Outcome::Refused {
        reason: "PAYMENT_ID_REUSED".into(),
        field: "amount_idr".into(),
        place,
        term: 4,
    };
    assert_eq!(classify(&pay(), reused).await, Ok(refused));
    let with_effect = |effect| problem(409, "WHY", effect, &json!({}));
    assert_eq!(
        classify(&CANCEL, with_effect("retry")).await,
        Ok(Outcome::NotDone { reason: "WHY".into() })
    );
    assert_eq!(
        classify(&CANCEL, with_effect("unknown")).await,
        Ok(Outcome::Unknown { why: "WHY".into() })
    );
    let absent =
        Outcome::Read(Read { read_index: Some(5), ledger_time_ms: 0, answer: ReadAnswer::Absent });
    assert_eq!(
        classify(&READ, problem(409, "ORDER_UNKNOWN", "none", &json!({ "read_index": "5" }))).await,
        Ok(absent)
    );
    for malformed in [
        with_effect("maybe"),
        json!({ "status": 409, "reason": "WHY", "metadata": {} }),
        problem(503, "WHY", "retry", &json!({})),
        problem(409, "WHY", "none", &json!({ "log_index": "9", "term": "4" })),
        problem(409, "WHY", "none", &json!({ "read_index": "soon" })),
    ] {
        assert!(classify(&CANCEL, malformed.clone()).await.is_err(), "{malformed}");
    }
}

#[tokio::test]
async fn error_without_problem_details_may_come_only_from_a_proxy() {
    let (port, _) = serve(http(502, "text/html", &"Bad Gateway")).await;
    let external = address(port, Dialer::external(External::default()));
    assert!(call(port, &CANCEL).await.is_err());
    assert!(matches!(
        Rest::new(&external).call(&CANCEL, None, &Receipts::default()).await,
        Ok(Outcome::Unknown { .. })
    ));
    assert!(rest_problem(&external).await.unwrap().contains("status 502"));
}

#[tokio::test]
async fn only_a_refused_connection_is_certainly_not_sent() {
    let refused = call(UNUSED_PORT, &CANCEL).await;
    assert_eq!(refused, Ok(Outcome::NotDone { reason: CONNECTION_REFUSED.into() }));
    let whole = http(200, JSON, &paid());
    for cut in [0, 20, whole.len() - 1] {
        let (port, requests) = serve(whole[..cut].to_owned()).await;
        let broken = call(port, &pay()).await;
        assert!(matches!(broken, Ok(Outcome::Unknown { .. })), "{broken:?}");
        assert_eq!(requests.len(), 1, "the pool does not retry");
    }
}

#[tokio::test]
async fn request_carries_drill_key_and_deadline() {
    let (port, mut requests) = serve(String::new()).await;
    let external =
        External { authorization: Some("Bearer key".parse().unwrap()), ..External::default() };
    let rest = Rest::new(&address(port, Dialer::external(external).in_drill(77)));
    let verify = Request::VerifySerial {
        code: "A/B C".into(),
        consistency: Consistency::Stale,
        document: Some([0xab; 32]),
    };
    rest.call(&verify, Some(Duration::from_millis(400)), &Receipts::default()).await.unwrap();
    let sent = requests.recv().await.unwrap();
    let line = format!(
        "GET /v1/stamps/A%2FB%20C?consistency=stale&document_sha256={} HTTP/1.1",
        "ab".repeat(32)
    );
    for expected in
        [&line, "stampede-drill: 77", "authorization: Bearer key", "stampede-timeout-ms: 400"]
    {
        assert!(sent.lines().any(|line| line == expected), "{expected} in {sent}");
    }
}

/// Recording an unknown outcome is not enough: a successful retry over gRPC would hide the defect.
#[tokio::test]
async fn malformed_response_is_unknown_and_a_problem_of_the_run() {
    let (port, _) = serve(http(200, JSON, &"{}")).await;
    let (client, recorded) =
        test_client(port, |clients| clients.attempt_deadline = DELAY_MAX.into());
    let call = test_call(pay(), Transport::Rest { deadline_on_wire: false });
    let sent = client.send(call, None).await;
    assert!(matches!(sent, Ok(CallResult::Sent(_, Outcome::Unknown { .. }))), "{sent:?}");
    assert_eq!(
        client.oddities(),
        ["node 1 sent a malformed REST response: status 200: outcome: missing"]
    );
    let records = recorded.read(client).await;
    assert!(matches!(&records[0], Record::Invoke(invoke) if invoke.through_rest));
}
