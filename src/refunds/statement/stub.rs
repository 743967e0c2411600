//! Gateway with fixed responses on loopback, and sample values, for the tests of the clients.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use stampede_domain::{
    Gateway, LedgerTime, OrderId, Payment, PaymentId, PaymentName, PaymentOutcome, Place, Rupiah,
};
use stampede_gateways::endpoint::Endpoint;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::Instant;

use super::{GatewayError, LookUp, RefundRequest, Sent, Statement};

pub(crate) const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";
pub(crate) const AMOUNT: Rupiah = Rupiah::from_idr(20_000);

/// A gateway with fixed responses. A call is named by its method and target, followed by `
/// SNAP_API` if it has that header. A call without a set response gets the answer for an unknown
/// id.
#[derive(Clone, Default)]
pub(crate) struct Stub {
    responses: Arc<Mutex<BTreeMap<String, (u16, Value)>>>,
    posts: Arc<Mutex<Vec<(String, Value)>>>,
}

impl Stub {
    pub(crate) async fn start() -> (Self, Endpoint) {
        let stub = Self::default();
        let server = stub.clone();
        let endpoint = listen(move |call, body| server.respond(call, body)).await;
        (stub, endpoint)
    }

    pub(crate) fn answer(&self, call: &str, body: Value) {
        self.responses.lock().unwrap().insert(call.to_owned(), (200, body));
    }

    pub(crate) fn fail(&self, call: &str, http: u16, code: &str) {
        self.responses.lock().unwrap().insert(call.to_owned(), error(http, code));
    }

    /// Removes and returns the name and the body of the latest POST.
    pub(crate) fn take_post(&self) -> Option<(String, Value)> {
        self.posts.lock().unwrap().pop()
    }

    fn respond(&self, call: &str, body: Value) -> (u16, Value) {
        if !body.is_null() {
            self.posts.lock().unwrap().push((call.to_owned(), body));
        }
        let response = self.responses.lock().unwrap().get(call).cloned();
        response.unwrap_or_else(|| error(404, "DATA_NOT_FOUND"))
    }
}

/// Serves HTTP on loopback. `respond` gets each call's name and body.
pub(crate) async fn listen(
    respond: impl Fn(&str, Value) -> (u16, Value) + Send + Sync + 'static,
) -> Endpoint {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = Endpoint::through_proxy(&listener.local_addr().unwrap().to_string());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            serve(stream, &respond).await;
        }
    });
    endpoint
}

async fn serve(stream: TcpStream, respond: &impl Fn(&str, Value) -> (u16, Value)) {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while stream.read_line(&mut head).await.unwrap() > "\r\n".len() {}
    let length: usize = header(&head, "content-length: ").parse().unwrap_or(0);
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await.unwrap();

    let (target, _) = head.split_once(" HTTP/").unwrap();
    let call = format!("{target} {}", header(&head, "transaction-source: "));
    let (http, body) = respond(call.trim_end(), serde_json::from_slice(&body).unwrap_or_default());

    let length = body.to_string().len();
    let head = format!("HTTP/1.1 {http} -\r\nconnection: close\r\ncontent-length: {length}");
    stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await.unwrap();
}

fn header<'a>(head: &'a str, prefix: &str) -> &'a str {
    head.lines().find_map(|line| line.strip_prefix(prefix)).unwrap_or_default()
}

pub(crate) fn error(http: u16, code: &str) -> (u16, Value) {
    (http, json!({"status_code": http.to_string(), "error_code": code}))
}

/// Returns a payment of [`AMOUNT`] for [`ORDER`]. The first id is its name.
pub(crate) fn payment(gateway: &str, ids: &[&str]) -> Payment {
    let mut ids: Vec<PaymentId> = ids.iter().map(|id| PaymentId::new(id).unwrap()).collect();
    let payment_id = ids.remove(0);
    Payment {
        name: PaymentName { gateway: Gateway::new(gateway).unwrap(), payment_id },
        order: OrderId::parse(ORDER).unwrap(),
        amount: AMOUNT,
        outcome: PaymentOutcome::OrderCancelled,
        recorded: Place { log_index: 1, offset: 0 },
        recorded_at: LedgerTime(0),
        fee: Rupiah::ZERO,
        aliases: ids,
        reversals: Vec::new(),
        lost: Rupiah::ZERO,
        method: None,
        disputes: Vec::new(),
        failures: Vec::new(),
        paid_links: Vec::new(),
    }
}

pub(crate) fn deadline() -> Instant {
    Instant::now() + Duration::from_secs(600)
}

pub(crate) fn first_request(payment: &Payment) -> RefundRequest<'_> {
    RefundRequest { payment: &payment.name, number: 1, amount: AMOUNT, deadline: deadline() }
}

/// Returns `object` with the fields of `changes`.
pub(crate) fn with(mut object: Value, changes: Value) -> Value {
    for (field, value) in changes.as_object().unwrap() {
        object[field.as_str()] = value.clone();
    }
    object
}

pub(crate) fn found<R>(look_up: Result<LookUp<R>, GatewayError>) -> (Statement, R) {
    match look_up.unwrap() {
        LookUp::Found(statement, route) => (statement, route),
        LookUp::NotFound => panic!("the payment was not found"),
        LookUp::NotTraceable => panic!("the payment is not traceable"),
    }
}

pub(crate) fn meaning<T>(sent: &Sent<T>) -> &'static str {
    match sent {
        Sent::Accepted(_) => "accepted",
        Sent::Rejected(obstacle, _) => obstacle.name(),
        Sent::Duplicate(_) => "duplicate",
        Sent::Unknown(_) => "unknown",
    }
}
