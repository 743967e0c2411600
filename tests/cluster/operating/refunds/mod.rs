//! Automatic refunds on real nodes, against mocks of the gateways. The mocks' books decide whether
//! a refund was paid once.

mod gateways;
mod guards;
mod links;
mod outcomes;

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::{Value, json};

use self::gateways::{API_KEY, Charge, Fate, Gateways, SERVER_KEY};
use crate::harness::{Cluster, WAIT_TIMEOUT, XENDIT_TOKEN, until};

/// No order costs this, so such a payment is due in full.
const AMOUNT: u64 = 15_000;

struct Shop {
    cluster: Cluster,
    gateways: Gateways,
    /// The node that a portal calls.
    node: u64,
}

fn settings(cluster: &Cluster, gateways: &Gateways) -> Vec<String> {
    fs::write(cluster.path("midtrans.keys"), SERVER_KEY).unwrap();
    fs::write(cluster.path("xendit.key"), API_KEY).unwrap();
    vec![
        format!("gateways.midtrans_keys_file={}", cluster.path("midtrans.keys").display()),
        format!("gateways.midtrans_status_address={}", gateways.address),
        format!("gateways.xendit_api_key_file={}", cluster.path("xendit.key").display()),
        format!("gateways.xendit_api_address={}", gateways.address),
        "refunds.request_timeout=2s".to_owned(),
        "refunds.retry_interval=100ms".to_owned(),
        "refunds.per_second=500".to_owned(),
        "log.level=debug".to_owned(),
    ]
}

fn start_all(cluster: &mut Cluster) {
    cluster.nodes().into_iter().for_each(|node| cluster.start(node));
    cluster.nodes().into_iter().for_each(|node| cluster.until_started(node));
}

/// Returns the status and the JSON of a GET, or of a POST if there is a body.
fn http(address: &str, path: &str, body: Option<&Value>) -> (u16, Value) {
    let (method, body) = body.map_or(("GET", String::new()), |body| ("POST", body.to_string()));
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let headers = "host: node\r\nconnection: close\r\ncontent-type: \
                   application/json\r\nstampede-timeout-ms: 30000";
    let head = format!("{method} {path} HTTP/1.1\r\n{headers}\r\nx-callback-token: {XENDIT_TOKEN}");
    write!(stream, "{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let json =
        response.find('{').zip(response.rfind('}')).map(|(first, last)| &response[first..=last]);
    (
        response.split(' ').nth(1).unwrap().parse().unwrap(),
        json.map_or(Value::Null, |json| serde_json::from_str(json).unwrap()),
    )
}

/// Xendit's ids begin with `py-`.
fn gateway_of(id: &str) -> &'static str {
    if id.starts_with("py-") { "xendit" } else { "midtrans" }
}

fn name_of(id: &str) -> String {
    format!("{}/{id}", gateway_of(id))
}

impl Shop {
    /// Automatic refunds are off.
    fn open(nodes: usize) -> Self {
        let mut cluster = Cluster::new(nodes);
        let gateways = Gateways::start();
        cluster.settings = settings(&cluster, &gateways);
        start_all(&mut cluster);
        cluster.form();
        let leader = cluster.until_leader();
        let node = cluster.nodes().into_iter().find(|node| *node != leader).unwrap_or(leader);
        Self { cluster, gateways, node }
    }

    fn paying(nodes: usize) -> Self {
        let shop = Self::open(nodes);
        shop.turn_on(&[]);
        shop
    }

    fn turn_on(&self, more: &[&str]) {
        let cap = if more.contains(&"--daily-refund-cap-idr") {
            &[][..]
        } else {
            &["--daily-refund-cap-idr", "100000000"]
        };
        self.set(
            &[&["--automatic-refunds", "midtrans,xendit", "--payout-links", "true"], cap, more]
                .concat(),
        );
    }

    fn set(&self, flags: &[&str]) {
        self.cluster.json(None, &[&["settings", "set", "--yes"], flags].concat());
    }

    fn call(&self, path: &str, body: Option<&Value>) -> (u16, Value) {
        http(&self.cluster.client_address(self.node), path, body)
    }

    /// Repeats a call while the cluster has no leader, as a portal does.
    #[track_caller]
    fn rest(&self, path: &str, body: Option<&Value>) -> Value {
        let mut last = (0, Value::Null);
        until(path, || {
            last = self.call(path, body);
            last.0 < 500
        });
        assert_eq!(last.0, 200, "{path}: {}", last.1);
        last.1
    }

    fn place(&self) -> String {
        let order = uuid::Uuid::now_v7().to_string();
        self.rest(
            "/v1/orders",
            Some(&json!({"order_id": order, "account_id": "shop.buyer", "series_code": "CPN", "quantity": 1})),
        );
        order
    }

    /// Enters a payment in the gateway's books.
    fn charge(&self, id: &str, order: &str, amount: u64, method: &'static str, fates: &[Fate]) {
        let mut books = self.gateways.books();
        books.charges.insert(
            id.to_owned(),
            Charge { order: order.to_owned(), amount, method, status: None, refunds: Vec::new() },
        );
        books.fates.insert(id.to_owned(), fates.iter().copied().collect());
    }

    fn record(&self, id: &str, order: &str, amount: u64) {
        self.rest(
            "/v1/payments",
            Some(&json!({"gateway": gateway_of(id), "payment_id": id, "order_id": order, "amount_idr": amount})),
        );
    }

    /// Makes [`AMOUNT`] due for a real payment, whose requests to pay will have these fates.
    fn owe(&self, id: &str, method: &'static str, fates: &[Fate]) {
        let order = self.place();
        self.charge(id, &order, AMOUNT, method, fates);
        self.record(id, &order, AMOUNT);
    }

    /// Makes a part of a payment due, by voiding its order. Returns that part.
    fn owe_part(&self, id: &str, method: &'static str, fates: &[Fate]) -> u64 {
        let order = self.place();
        self.charge(id, &order, 10_000, method, fates);
        self.record(id, &order, 10_000);
        let part = self.rest(&format!("/v1/orders/{order}/void"), Some(&json!({})))["refund_idr"]
            .as_u64()
            .unwrap();
        assert!((1..10_000).contains(&part));
        part
    }

    fn payment(&self, id: &str) -> Value {
        self.rest(&format!("/v1/payments/{}", name_of(id)), None)["payment"].clone()
    }

    /// Waits until the refund has this value at a JSON pointer, and returns the refund.
    #[track_caller]
    fn until(&self, id: &str, pointer: &str, value: impl Into<Value>) -> Value {
        let value = value.into();
        let mut refund = Value::Null;
        until(&format!("the refund of {id} has {value} at {pointer}"), || {
            refund = self.payment(id)["refund"].clone();
            refund.pointer(pointer) == Some(&value)
        });
        refund
    }

    #[track_caller]
    fn assert_paid_once(&self, id: &str, amount: u64) {
        self.until(id, "/state", "paid");
        let payment = self.payment(id);
        assert_eq!(self.gateways.books().paid(id), [amount], "{id}");
        let recorded = json!([payment["refund"]["amount_idr"], payment["lost_idr"]]);
        assert!(
            recorded == json!([amount, 0]) && payment["reversals"].as_array().unwrap().len() <= 1,
            "{payment}"
        );
    }

    /// Asserts that nothing was sent for a refund, which has this obstacle and payer.
    #[track_caller]
    fn assert_unsent(&self, id: &str, obstacle: &str, payer: &str) {
        assert_eq!(self.until(id, "/obstacle", obstacle)["payer"], payer, "{id}");
        assert_eq!(self.gateways.books().keys(id), [""; 0], "{id}");
    }

    /// Posts a notification until it is taken, as a gateway does, and returns its outcome.
    fn notify(&self, gateway: &str, body: &Value) -> Value {
        let mut last = (0, Value::Null);
        until("the notification is taken", || {
            last = http(
                &self.cluster.webhook_address(self.node),
                &format!("/v1/webhooks/{gateway}"),
                Some(body),
            );
            last.0 != 503
        });
        assert_eq!(last.0, 200, "{}", last.1);
        last.1["outcome"].clone()
    }

    fn assert_sound(&self) {
        assert_eq!(self.cluster.json(None, &["check", "invariants"])["violations"], json!([]));
    }
}
