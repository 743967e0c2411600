//! Mock of Midtrans' and Xendit's APIs on loopback, written from their documents.
//!
//! It forgets the key of a refund at once and pays whatever it is asked to, so any request that a
//! node repeats shows in its books.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};

/// The keys, and the `Authorization` headers that they make.
pub(super) const SERVER_KEY: &str = "server-key";
pub(super) const API_KEY: &str = "api-key";
const MIDTRANS_LOGIN: &str = "Basic c2VydmVyLWtleTo=";
const XENDIT_LOGIN: &str = "Basic YXBpLWtleTo=";

/// The fate of one request to pay.
#[derive(Debug, Clone, Copy)]
pub(super) enum Fate {
    /// It gets this status, which the response states.
    Answered(&'static str),
    /// It gets this status, and the node waits for a response until it gives up.
    Unanswered(&'static str),
    /// It has no effect, and the node waits for a response until it gives up.
    Lost,
    /// It has no effect, and gets this HTTP status and code.
    Error(u16, &'static str),
}

#[derive(Debug, Clone)]
pub(super) struct Charge {
    pub(super) order: String,
    pub(super) amount: u64,
    pub(super) method: &'static str,
    pub(super) status: Option<&'static str>,
    /// In Xendit's form.
    pub(super) refunds: Vec<Value>,
}

#[derive(Debug, Default)]
pub(super) struct Books {
    /// By the id of the transaction or payment.
    pub(super) charges: BTreeMap<String, Charge>,
    pub(super) links: Vec<Value>,
    /// For the next requests of each payment. Further ones succeed.
    pub(super) fates: BTreeMap<String, VecDeque<Fate>>,
    /// The payment and the key of each request to pay.
    pub(super) requests: Vec<(String, String)>,
    pub(super) midtrans_error: Option<u16>,
    /// While set, a POST has its effect, and its response waits.
    pub(super) holds_responses: bool,
    /// Every call's method and target.
    pub(super) calls: Vec<String>,
}

pub(super) struct Gateways {
    pub(super) address: SocketAddr,
    books: Arc<Mutex<Books>>,
}

impl Gateways {
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let books = Arc::<Mutex<Books>>::default();
        let address = listener.local_addr().unwrap();
        let shared = Arc::downgrade(&books);
        std::thread::spawn(move || {
            while let (Ok((stream, _)), Some(books)) = (listener.accept(), shared.upgrade()) {
                // A node that is killed, or gives up, closes the connection.
                std::thread::spawn(move || drop(serve(stream, &books)));
            }
        });
        Self { address, books }
    }

    pub(super) fn books(&self) -> MutexGuard<'_, Books> {
        self.books.lock()
    }
}

fn serve(stream: TcpStream, books: &Mutex<Books>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while stream.read_line(&mut head)? > "\r\n".len() {}
    let header = |name: &str| {
        head.lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
            .unwrap_or_default()
    };
    let mut body = vec![0; header("content-length").parse().unwrap_or(0)];
    stream.read_exact(&mut body)?;
    let call = head.split(" HTTP/").next().unwrap_or_default();
    let is_midtrans = call.contains(" /v2/");
    let body = serde_json::from_slice(&body).unwrap_or_default();
    books.lock().calls.push(call.to_owned());
    let response = match (is_midtrans, header("authorization")) {
        (true, MIDTRANS_LOGIN) => books.lock().midtrans(call, &body),
        (true, _) => Some((401, json!({"status_code": "401"}))),
        (false, XENDIT_LOGIN)
            if call.contains(" /v3/") && header("api-version") != "2024-11-11" =>
        {
            Some((400, json!({"error_code": "API_VALIDATION_ERROR"})))
        }
        (false, XENDIT_LOGIN) => books.lock().xendit(call, &body),
        (false, _) => Some((401, json!({"error_code": "INVALID_API_KEY"}))),
    };
    let Some((status, body)) = response else {
        return stream.read_to_end(&mut Vec::new()).map(drop);
    };
    while call.starts_with("POST") && books.lock().holds_responses {
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    let body = body.to_string();
    write!(
        stream.get_mut(),
        "HTTP/1.1 {status} -\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

type Response = Option<(u16, Value)>;

fn not_found() -> Response {
    Some((404, json!({"error_code": "DATA_NOT_FOUND"})))
}

impl Books {
    /// The amounts that went to the buyer or may still go, by refund and then by link.
    pub(super) fn paid(&self, id: &str) -> Vec<u64> {
        let links = self
            .links
            .iter()
            .filter(|link| link["external_id"].as_str().unwrap().ends_with(&format!("_{id}")));
        let transfers =
            self.charges.get(id).into_iter().flat_map(|charge| &charge.refunds).chain(links);
        let has_failed =
            |it: &&Value| ["FAILED", "VOIDED"].contains(&it["status"].as_str().unwrap());
        transfers.filter(|it| !has_failed(it)).map(|it| it["amount"].as_u64().unwrap()).collect()
    }

    /// The keys of a payment's requests to pay.
    pub(super) fn keys(&self, id: &str) -> Vec<String> {
        self.requests.iter().filter(|(of, _)| of == id).map(|(_, key)| key.clone()).collect()
    }

    pub(super) fn refund(&mut self, id: &str, nth: usize) -> &mut Value {
        &mut self.charges.get_mut(id).unwrap().refunds[nth]
    }

    /// Decides a request to pay. `book` enters it with a status, and returns the response.
    fn pay(
        &mut self,
        (id, key): (&str, &Value),
        usual: &'static str,
        book: impl FnOnce(&mut Self, &str) -> Value,
    ) -> Response {
        self.requests.push((id.to_owned(), key.as_str().unwrap().to_owned()));
        match self.fates.get_mut(id).and_then(VecDeque::pop_front).unwrap_or(Fate::Answered(usual))
        {
            Fate::Answered(status) => Some((200, book(self, status))),
            Fate::Unanswered(status) => {
                book(self, status);
                None
            }
            Fate::Lost => None,
            Fate::Error(http, code) => {
                Some((http, json!({"error_code": code, "status_code": code})))
            }
        }
    }

    fn add_refund(&mut self, id: &str, key: &Value, amount: &Value, status: &str) -> Value {
        let refund_id = format!("rfd-{}", self.requests.len());
        let refund = json!({"refund_id": refund_id, "payment_id": id, "reference_id": key, "amount": amount, "status": status});
        self.charges.get_mut(id).unwrap().refunds.push(refund.clone());
        refund
    }

    fn midtrans(&mut self, call: &str, body: &Value) -> Response {
        if let Some(http) = self.midtrans_error {
            return Some((http, json!({"status_code": http.to_string()})));
        }
        let asked = call.split('/').nth(2).unwrap();
        // An order id names its latest transaction.
        let found =
            self.charges.iter().rev().find(|(id, charge)| *id == asked || charge.order == asked);
        let Some(id) = found.map(|(id, _)| id.clone()) else {
            return Some((200, json!({"status_code": "404"})));
        };
        if call.starts_with("GET") {
            return Some((200, self.midtrans_status(&id)));
        }
        self.pay((&id, &body["refund_key"]), "SUCCEEDED", |books, status| {
            books.add_refund(&id, &body["refund_key"], &body["amount"], status);
            json!({"status_code": "200", "refund_key": body["refund_key"]})
        })
    }

    pub(super) fn midtrans_status(&self, id: &str) -> Value {
        let charge = &self.charges[id];
        let listed = |refund: &Value| {
            let confirmed = (refund["status"] == "SUCCEEDED").then_some("2026-01-01 10:00:00");
            let amount = format!("{}.00", refund["amount"]);
            json!({"refund_key": refund["reference_id"], "refund_amount": amount, "bank_confirmed_at": confirmed})
        };
        let total: u64 =
            charge.refunds.iter().map(|refund| refund["amount"].as_u64().unwrap()).sum();
        let status = match total {
            0 => "settlement",
            _ if total < charge.amount => "partial_refund",
            _ => "refund",
        };
        json!({
            "status_code": "200", "order_id": charge.order, "transaction_id": id, "gross_amount": format!("{}.00", charge.amount),
            "currency": "IDR", "payment_type": charge.method, "transaction_status": charge.status.unwrap_or(status),
            "refund_amount": format!("{total}.00"), "refunds": charge.refunds.iter().map(listed).collect::<Vec<_>>(),
        })
    }

    fn xendit(&mut self, call: &str, body: &Value) -> Response {
        if let Some(id) = call.strip_prefix("GET /v3/payments/") {
            let Some(Charge { order, amount, method, status, .. }) = self.charges.get(id) else {
                return not_found();
            };
            let payment = json!({
                "payment_id": id, "reference_id": order, "status": status.unwrap_or("SUCCEEDED"), "currency": "IDR",
                "request_amount": amount, "channel_code": method,
            });
            return Some((200, payment));
        }
        if let Some(query) = call.strip_prefix("GET /v3/refunds?payment_id=") {
            // A page has one refund, so that a client which reads only the first misses the rest.
            let (id, after) = query.split_once("&after_id=").unwrap_or((query, ""));
            let all = &self.charges[id].refunds;
            let rest = &all[all
                .iter()
                .position(|refund| refund["refund_id"] == after)
                .map_or(0, |at| at + 1)..];
            return Some((
                200,
                json!({"data": rest[..rest.len().min(1)], "has_more": rest.len() > 1}),
            ));
        }
        if call == "POST /v3/refunds" {
            let id = body["payment_id"].as_str().unwrap();
            let key = &body["reference_id"];
            return self.pay((id, key), "SUCCEEDED", |books, status| {
                books.add_refund(id, key, &body["amount"], status)
            });
        }
        if call == "POST /payouts" {
            return self.create_link(body);
        }
        let id = call.split('/').nth(2).filter(|_| call.contains(" /payouts/"));
        let Some(link) = self.links.iter_mut().find(|link| link["id"].as_str() == id) else {
            return not_found();
        };
        if call.ends_with("/void") && link["status"] == "PENDING" {
            link["status"] = "VOIDED".into();
        }
        Some((200, link.clone()))
    }

    fn create_link(&mut self, body: &Value) -> Response {
        let key = &body["external_id"];
        if self.links.iter().any(|link| link["external_id"] == *key) {
            return Some((
                400,
                json!({"error_code": "DUPLICATE_PAYOUT_ERROR", "message": body["email"]}),
            ));
        }
        self.pay((key.as_str().unwrap().split_once('_').unwrap().1, key), "PENDING", |books, status| {
            let id = format!("link-{}", books.links.len() + 1);
            books.links.push(json!({
                "id": id, "external_id": key, "amount": body["amount"], "status": status, "email": body["email"],
                "payout_url": format!("https://payout.example/{id}"), "expiration_timestamp": "2030-01-01T00:00:00.500Z",
            }));
            books.links.last().unwrap().clone()
        })
    }
}
