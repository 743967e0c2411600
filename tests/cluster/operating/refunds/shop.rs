//! Fixture of the refund tests: a cluster, its mock gateways, and the calls of portals and clerks.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use serde_json::{Value, json};
use stampede_test_support::gateways::books::{Charge, Fate, Product, Status};
use stampede_test_support::gateways::{Gateways, midtrans, xendit};
use stampede_test_support::http::Request;

use crate::harness::{Cluster, XENDIT_TOKEN, until, until_some};
use crate::support::drill_controls::jump_clocks;
use crate::support::steps::{Steps as _, midtrans_keys};

/// The price of an order.
pub(super) const PRICE: u64 = 10_000;
/// No order costs this, so such a payment is due in full.
pub(super) const AMOUNT: u64 = 15_000;
pub(super) const EMAIL: &str = "sri.wulandari@buyer.example";

/// A method with refunds, and one without. [`Shop::charge`] spells them for either gateway.
pub(super) const QRIS: &str = "qris";
pub(super) const ACCOUNT: &str = "bank_transfer";

/// A failure for which Xendit names no cause.
pub(super) const FAILED: Status = Status::Failed("REFUND_FAILED");
/// An answer that leaves the outcome unknown.
pub(super) const OUTAGE: Fate = Fate::Error(500, "500");

pub(super) const DAY: Duration = Duration::from_secs(24 * 60 * 60);
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The nodes' keys under `[refunds]`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timing {
    pub(super) request_timeout: Duration,
    pub(super) status_lag: Duration,
    pub(super) per_second: u32,
}

/// For tests in which every request is answered.
pub(super) const NO_LAG: Timing = Timing {
    request_timeout: Duration::from_secs(20),
    status_lag: Duration::ZERO,
    per_second: 1_000,
};
/// For tests that wait until a request is repeated.
pub(super) const SHORT_LAG: Timing = Timing {
    request_timeout: Duration::from_secs(2),
    status_lag: Duration::from_secs(1),
    ..NO_LAG
};
/// For tests that stay within the lag until they set the clock ahead.
pub(super) const LONG_LAG: Timing = Timing { status_lag: Duration::from_secs(60 * 60), ..NO_LAG };

impl Timing {
    /// The time after which a request that the gateway does not show is repeated.
    pub(super) fn repeat_after(self) -> Duration {
        2 * self.request_timeout + self.status_lag
    }
}

pub(super) struct Shop {
    pub(super) cluster: Cluster,
    pub(super) gateways: Gateways,
    /// The node that a portal calls.
    pub(super) node: u64,
}

pub(super) fn settings(cluster: &Cluster, gateways: &Gateways, timing: Timing) -> Vec<String> {
    fs::write(cluster.path("xendit.key"), xendit::API_KEY).unwrap();
    vec![
        midtrans_keys(cluster, midtrans::SERVER_KEY),
        format!("gateways.midtrans_status_address={}", gateways.midtrans),
        format!("gateways.xendit_api_key_file={}", cluster.path("xendit.key").display()),
        format!("gateways.xendit_api_address={}", gateways.xendit),
        format!("refunds.request_timeout={}s", timing.request_timeout.as_secs()),
        format!("refunds.status_lag={}s", timing.status_lag.as_secs()),
        format!("refunds.retry_interval={}ms", RETRY_INTERVAL.as_millis()),
        format!("refunds.per_second={}", timing.per_second),
        "log.level=debug".to_owned(),
    ]
}

/// Returns the status and the JSON of a GET, or of a POST if there is a body.
fn http(address: &str, path: &str, body: Option<&Value>) -> (u16, Value) {
    let request = match body {
        Some(body) => Request::post(address, path).json(body),
        None => Request::get(address, path),
    };
    let headers = [("stampede-timeout-ms", "30000"), ("x-callback-token", XENDIT_TOKEN)];
    let reply = request.headers(&headers).send().unwrap();
    (reply.status, reply.json())
}

/// A test chooses a payment's product by the start of its id.
fn product_of(id: &str) -> Product {
    const PREFIXES: [(&str, Product); 10] = [
        ("A1", Product::MidtransSnap),
        ("py-", Product::Payment),
        ("qrpy_", Product::PaymentRequest),
        ("pymt-", Product::PaymentRequest),
        ("ddpy-", Product::PaymentRequest),
        ("ewc_requested", Product::PaymentRequest),
        ("ewc_", Product::WalletCharge),
        ("65fc", Product::Invoice),
        ("68ab", Product::InvoiceOnV3),
        ("fixed-", Product::FixedAccount),
    ];
    let found = PREFIXES.into_iter().find(|(prefix, _)| id.starts_with(*prefix));
    found.map_or(Product::Midtrans, |(_, product)| product)
}

fn gateway_of(id: &str) -> &'static str {
    let is_midtrans = matches!(product_of(id), Product::Midtrans | Product::MidtransSnap);
    if is_midtrans { "midtrans" } else { "xendit" }
}

pub(super) fn name_of(id: &str) -> String {
    format!("{}/{id}", gateway_of(id))
}

/// Returns the body of `RecordPayment`.
pub(super) fn payment_entry(id: &str, order: &str, amount: u64) -> Value {
    json!({"gateway": gateway_of(id), "payment_id": id, "order_id": order, "amount_idr": amount})
}

/// The operator's and the clerk's side.
impl Shop {
    /// Automatic refunds are off.
    pub(super) fn open(nodes: usize, timing: Timing) -> Self {
        let mut cluster = Cluster::new(nodes);
        let gateways = Gateways::start();
        cluster.settings = settings(&cluster, &gateways, timing);
        cluster.start_all();
        cluster.form();
        let leader = cluster.until_leader();
        let node = cluster.nodes().into_iter().find(|node| *node != leader).unwrap_or(leader);
        Self { cluster, gateways, node }
    }

    pub(super) fn paying(nodes: usize, timing: Timing) -> Self {
        let shop = Self::open(nodes, timing);
        shop.turn_on();
        shop
    }

    pub(super) fn turn_on(&self) {
        self.turn_on_with("--daily-refund-cap-idr 100000000");
    }

    pub(super) fn turn_on_with(&self, flags: &str) {
        self.set(&format!("--automatic-refunds midtrans,xendit --payout-links true {flags}"));
    }

    pub(super) fn turn_off(&self) {
        self.set("--automatic-refunds off --payout-links false");
    }

    pub(super) fn set(&self, flags: &str) {
        self.run(&format!("settings set --yes {flags}"));
    }

    /// Runs a command that must succeed.
    pub(super) fn run(&self, line: &str) -> Value {
        self.cluster.ok(line)
    }

    /// Sets the wall clock of a cluster of one node. No attempt may be starting, because the leader
    /// would take the jump for a slow commit.
    pub(super) fn set_clock_ahead(&self, ahead: Duration) {
        jump_clocks(&self.cluster, i64::try_from(ahead.as_millis()).unwrap());
    }

    /// Returns the payments whose refunds are offered to a clerk.
    pub(super) fn clerks_list(&self) -> Vec<String> {
        let list = self.run("refund list");
        let rows = list.as_array().unwrap();
        rows.iter().map(|row| row["payment"].as_str().unwrap().to_owned()).collect()
    }
}

/// The portal's side.
impl Shop {
    fn call(&self, path: &str, body: Option<&Value>) -> (u16, Value) {
        http(&self.cluster.client_address(self.node), path, body)
    }

    /// Repeats a call while the cluster has no leader, as a portal does.
    #[track_caller]
    pub(super) fn rest(&self, path: &str, body: Option<&Value>) -> Value {
        let (status, reply) =
            until_some(path, || Some(self.call(path, body)).filter(|(status, _)| *status < 500));
        assert_eq!(status, 200, "{path}: {reply}");
        reply
    }

    pub(super) fn place(&self) -> String {
        let order = uuid::Uuid::now_v7().to_string();
        self.place_as(&order);
        order
    }

    pub(super) fn place_as(&self, order: &str) {
        let body = json!({
            "order_id": order, "account_id": "shop.buyer", "series_code": "CPN", "quantity": 1,
        });
        self.rest("/v1/orders", Some(&body));
    }

    pub(super) fn record(&self, id: &str, order: &str, amount: u64) {
        self.rest("/v1/payments", Some(&payment_entry(id, order, amount)));
    }

    /// Makes [`AMOUNT`] due for a real payment, whose requests to pay will have these fates.
    pub(super) fn owe(&self, id: &str, method: &'static str, fates: &[Fate]) {
        self.charge(id, &self.place(), AMOUNT, method, fates);
        self.report(id);
    }

    /// Makes a part of a payment due, by voiding its order. Returns that part.
    pub(super) fn owe_part(&self, id: &str, method: &'static str, fates: &[Fate]) -> u64 {
        let order = self.place();
        self.charge(id, &order, PRICE, method, fates);
        self.report(id);
        let voided = self.rest(&format!("/v1/orders/{order}/void"), Some(&json!({})));
        let part = voided["refund_idr"].as_u64().unwrap();
        assert!((1..PRICE).contains(&part));
        part
    }

    pub(super) fn owe_by_link(&self, id: &str, fates: &[Fate]) {
        self.owe(id, ACCOUNT, fates);
        self.until(id, "/state", "needs_destination");
    }

    pub(super) fn payment(&self, id: &str) -> Value {
        self.rest(&format!("/v1/payments/{}", name_of(id)), None)["payment"].clone()
    }

    pub(super) fn refund(&self, id: &str) -> Value {
        self.payment(id)["refund"].clone()
    }

    /// Asks for a payout link. Returns its URL, or the reason of the error.
    pub(super) fn ask_once(&self, id: &str, email: &str) -> String {
        let path = format!("/v1/payments/{}/payout-link", name_of(id));
        let (_, body) = self.call(&path, Some(&json!({"email": email})));
        assert!(!body.to_string().contains(email), "{body}");
        body["url"].as_str().or(body["reason"].as_str()).unwrap().to_owned()
    }

    /// Asks again for as long as the result is unknown, as a portal does.
    pub(super) fn ask(&self, id: &str, email: &str) -> String {
        until_some("the result is known", || {
            let result = self.ask_once(id, email);
            let is_unknown = ["GATEWAY_UNAVAILABLE", "OUTCOME_UNKNOWN"].contains(&result.as_str());
            (!is_unknown).then_some(result)
        })
    }

    /// Asks for a link, and asserts that the answer is a new one that was sent to this address.
    #[track_caller]
    pub(super) fn make_link(&self, id: &str, email: &str) -> String {
        let earlier = self.gateways.charge(id).links.len();
        let url = self.ask(id, email);
        let charge = self.gateways.charge(id);
        assert_eq!(charge.links.len(), earlier + 1, "{id}: {url}");
        assert_eq!(charge.links[earlier].url(), url, "{id}");
        assert_eq!(charge.links[earlier].email, email, "{id}");
        url
    }
}

/// The gateways' side.
impl Shop {
    /// Enters a payment in the gateway's books.
    pub(super) fn charge(
        &self,
        id: &str,
        order: &str,
        amount: u64,
        method: &'static str,
        fates: &[Fate],
    ) {
        let method = match (gateway_of(id), method) {
            ("xendit", QRIS) => "QRIS",
            ("xendit", ACCOUNT) => "BCA_VIRTUAL_ACCOUNT",
            _ => method,
        };
        let mut charge = Charge::new(product_of(id), id, order, amount, method);
        charge.fates.extend(fates);
        self.gateways.add(charge);
    }

    /// Brings a payment into the ledger, with the ids that its notification has.
    pub(super) fn report(&self, id: &str) {
        let charge = self.gateways.charge(id).clone();
        let notification = match charge.product {
            // A notification would name it by its order, and the tests name it by its own id.
            Product::Midtrans => return self.record(id, &charge.order, charge.amount),
            Product::MidtransSnap => midtrans::notification(&charge),
            _ => xendit::payments::notification(&charge),
        };
        self.notify(gateway_of(id), &notification);
    }

    pub(super) fn notify_once(&self, gateway: &str, body: &Value) -> (u16, Value) {
        let address = self.cluster.webhook_address(self.node);
        http(&address, &format!("/v1/webhooks/{gateway}"), Some(body))
    }

    /// Posts a notification until it is taken, as a gateway does, and returns its outcome.
    #[track_caller]
    pub(super) fn notify(&self, gateway: &str, body: &Value) -> Value {
        let (status, reply) = until_some("the notification is taken", || {
            Some(self.notify_once(gateway, body)).filter(|(status, _)| *status != 503)
        });
        assert_eq!(status, 200, "{body}: {reply}");
        reply["outcome"].clone()
    }

    /// Notifies that a payment's first refund has this status, whatever the gateway's books say.
    pub(super) fn notify_refund(&self, id: &str, status: Status) -> Value {
        self.notify(gateway_of(id), &self.refund_notification(id, status))
    }

    pub(super) fn refund_notification(&self, id: &str, status: Status) -> Value {
        let mut charge = self.gateways.charge(id).clone();
        charge.refunds[0].status = status;
        match gateway_of(id) {
            "midtrans" => midtrans::notification(&charge),
            _ => xendit::refunds::notification(&charge, &charge.refunds[0]),
        }
    }

    /// Counts a payment's requests to pay.
    pub(super) fn requests(&self, id: &str) -> usize {
        self.gateways.charge(id).requests.len()
    }

    /// Counts the different keys of those requests.
    pub(super) fn keys(&self, id: &str) -> usize {
        let charge = self.gateways.charge(id);
        let keys: BTreeSet<_> = charge.requests.iter().map(|(key, _)| key).collect();
        keys.len()
    }
}

/// Waits and assertions.
impl Shop {
    /// Waits until the refund has this value at a JSON pointer, and returns the refund.
    #[track_caller]
    pub(super) fn until(&self, id: &str, pointer: &str, value: impl Into<Value>) -> Value {
        let value = value.into();
        until_some(&format!("the refund of {id} has {value} at {pointer}"), || {
            Some(self.refund(id)).filter(|refund| refund.pointer(pointer) == Some(&value))
        })
    }

    pub(super) fn until_accepted(&self, id: &str) {
        until(&format!("the gateway has accepted the refund of {id}"), || {
            self.refund(id)["attempt"]["reference"].as_str() > Some("")
        });
    }

    /// Waits until the leader has examined each of these refunds once more, from start to end.
    pub(super) fn until_examined(&self, ids: &[&str]) {
        // An examination makes up to three calls. These are the rest of the current one, a whole
        // one, and the start of the next.
        const LOOK_UPS: usize = 6;
        for id in ids {
            self.gateways.charge(id).look_ups = 0;
        }
        for id in ids {
            until(&format!("{id} is examined"), || self.gateways.charge(id).look_ups >= LOOK_UPS);
        }
    }

    #[track_caller]
    pub(super) fn assert_paid_once(&self, id: &str, amount: u64) {
        self.until(id, "/state", "paid");
        let payment = self.payment(id);
        assert_eq!(self.gateways.charge(id).paid(), [amount], "{id}");
        assert_eq!(payment["refund"]["amount_idr"], amount, "{payment}");
        assert_eq!(payment["lost_idr"], 0, "{payment}");
        assert!(payment["reversals"].as_array().unwrap().len() <= 1, "{payment}");
    }

    /// Asserts that nothing was sent for a refund, which has this obstacle and payer.
    #[track_caller]
    pub(super) fn assert_unsent(&self, id: &str, obstacle: &str, payer: &str) {
        assert_eq!(self.until(id, "/obstacle", obstacle)["payer"], payer, "{id}");
        let books = self.gateways.books();
        assert!(books.charges.get(id).is_none_or(|charge| charge.requests.is_empty()), "{id}");
    }

    pub(super) fn assert_sound(&self) {
        assert_eq!(self.run("check invariants")["violations"], json!([]));
    }
}
