//! What a node counts and logs of orders and payments that fail, and whom it blames.

use std::fs;

use serde_json::{Value, json};
use stampede_input::metrics_page::MetricsPage;
use stampede_proto::v1;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_test_support::http::{Reply, Request};
use stampede_test_support::sales::{order_id, order_request, payment_request};

use crate::harness::{Cluster, XENDIT_TOKEN, until};
use crate::support::steps::{Steps as _, one_node};

const ORDERS: &str = "stampede_order_outcomes_total";
const PAYMENTS: &str = "stampede_payment_outcomes_total";
const TRACE_ID: &str = "0af7651916cd43dd8448eb211c80319c";
const TRACEPARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

/// One node, and the portal `shop`.
struct Shop {
    cluster: Cluster,
    key_id: String,
    authorization: String,
}

impl Shop {
    fn start() -> Self {
        let cluster = one_node();

        let file = cluster.path("shop.key");
        let create = ["key", "create", "portal", "shop", "--file", file.to_str().unwrap()];
        let key_id = cluster.json(None, &create)["id"].as_str().unwrap().to_owned();
        let authorization = format!("Bearer {}", fs::read_to_string(file).unwrap().trim());
        let shop = Self { cluster, key_id, authorization };
        assert_eq!(shop.count(ORDERS, "portal=shop outcome=accepted"), Some(0.0));
        assert_eq!(shop.count(PAYMENTS, "portal=shop outcome=paid"), Some(0.0));
        shop
    }

    fn post(&self, path: &str) -> Request {
        Request::post(&self.cluster.client_address(1), path).header("traceparent", TRACEPARENT)
    }

    fn order(&self, number: u32, buyer: u32, quantity: i32) -> Reply {
        let request = self.post("/v1/orders").header("authorization", &self.authorization);
        request.json(order(number, buyer, quantity)).send().unwrap()
    }

    fn notify(&self, path: &str, token: &str, number: u32, amount: u32) -> Reply {
        let id = format!("inv-{number}");
        let body = json!({ "id": id, "external_id": order_id(number), "status": "PAID", "amount": amount });
        let request =
            Request::post(&self.cluster.webhook_address(1), &format!("/v1/webhooks/{path}"));
        let headers = [("x-callback-token", token), ("traceparent", TRACEPARENT)];
        request.headers(&headers).json(body).send().unwrap()
    }

    /// Sums the series that have all of `labels`, which are written as `name=value name=value`.
    fn count(&self, metric: &str, labels: &str) -> Option<f64> {
        let quoted = |label: &str| format!("{}\"", label.replace('=', "=\""));
        let labels: Vec<_> = labels.split_whitespace().map(quoted).collect();
        let labels: Vec<_> = labels.iter().map(String::as_str).collect();
        MetricsPage::parse(&self.cluster.http(1, "/metrics").unwrap().1).sum_with(metric, &labels)
    }

    fn assert_counts(&self, metric: &str, expected: &[(&str, u32)]) {
        for (labels, count) in expected {
            let found = self.count(metric, labels).unwrap_or_default();
            assert_eq!(Some(found), Some(f64::from(*count)), "{metric} {labels}");
        }
    }

    /// A notification that fails authentication is counted after its response.
    fn until_notifications(&self, count: u32) {
        until("all are counted", || self.count(PAYMENTS, "") == Some(f64::from(count)));
    }

    /// Returns the log lines that have all of `fields`.
    fn lines(&self, fields: &Value) -> Vec<Value> {
        let log = self.cluster.log(1);
        let lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let fields = fields.as_object().unwrap();
        lines.filter(|line| fields.iter().all(|(name, value)| line[name] == *value)).collect()
    }

    fn until_logged(&self, fields: &Value) {
        until(&format!("the log has {fields}"), || !self.lines(fields).is_empty());
    }

    fn assert_log_has_no_account_or_secret(&self) {
        let log = self.cluster.log(1);
        let (_, key) = self.authorization.rsplit_once('_').unwrap();
        for private in ["shop.buyer", key, XENDIT_TOKEN] {
            assert!(!log.contains(private), "{private} is in the log");
        }
    }
}

fn order(number: u32, buyer: u32, quantity: i32) -> Value {
    json!({
        "order_id": order_id(number), "account_id": format!("shop.buyer{buyer}"),
        "series_code": "CPN", "quantity": quantity,
    })
}

#[test]
fn one_buyer_makes_mistakes_and_many_buyers_are_refused() {
    let shop = Shop::start();
    shop.cluster.json(None, &["portal", "quota", "set", "shop", "--account-limit", "2"]);
    shop.order(1, 1, 1).ok();
    shop.order(1, 1, 1).ok();
    for _ in 0..10 {
        for (number, quantity) in [(2, 3), (1, 2), (3, 0), (4, -1)] {
            assert_ne!(shop.order(number, 1, quantity).status, 200);
        }
    }
    shop.assert_counts(
        ORDERS,
        &[
            ("portal=shop outcome=accepted reason=none", 1),
            ("portal=shop outcome=repeated reason=none", 1),
            ("portal=shop outcome=buyer_mistake reason=ACCOUNT_QUOTA_EXCEEDED", 10),
            ("portal=shop outcome=buyer_mistake reason=ORDER_ID_REUSED", 10),
            ("portal=shop outcome=buyer_mistake reason=INVALID_FIELD", 20),
            ("outcome=refused", 0),
        ],
    );

    for buyer in 2..22 {
        assert_ne!(shop.order(100 + buyer, buyer, 3).status, 200);
    }
    shop.assert_counts(ORDERS, &[("outcome=refused reason=ACCOUNT_QUOTA_EXCEEDED", 19), ("", 62)]);
    shop.assert_counts("stampede_portal_orders_admitted_total", &[("portal=shop", 42)]);
    shop.assert_counts("stampede_portal_quota_refusals_total", &[("limit=account", 30)]);

    for (number, reason) in
        [(2, "ACCOUNT_QUOTA_EXCEEDED"), (3, "INVALID_FIELD"), (4, "INVALID_FIELD")]
    {
        shop.until_logged(&json!({
            "event": "request", "order": order_id(number), "portal": "shop", "reason": reason,
            "trace_id": TRACE_ID,
        }));
    }
    shop.assert_log_has_no_account_or_secret();
}

#[test]
fn each_order_that_a_wrong_quota_refuses_is_counted_and_logged() {
    const REFUSED: u32 = 1_500;
    let shop = Shop::start();
    shop.cluster.json(None, &["portal", "quota", "set", "shop", "--portal-limit", "1"]);
    shop.order(0, 0, 1).ok();
    assert_ne!(shop.order(1, 0, 1).status, 200);
    for first in [2, 502, 1_002] {
        let command = |number| json!({ "place_order": order(number, 0, 1) });
        let commands: Vec<_> = (first..first + 500).map(command).collect();
        let batch = shop.post("/v1/batches").header("authorization", &shop.authorization);
        batch.json(json!({ "commands": commands })).send().unwrap().ok();
    }

    let labels = "portal=shop outcome=refused reason=PORTAL_QUOTA_EXCEEDED";
    shop.assert_counts(ORDERS, &[(labels, REFUSED + 1), ("", REFUSED + 2)]);
    let refusal =
        json!({ "event": "refusal", "portal": "shop", "reason": "PORTAL_QUOTA_EXCEEDED" });
    until("each has a line", || shop.lines(&refusal).len() == REFUSED as usize);
    shop.until_logged(&json!({ "order": order_id(REFUSED + 1), "trace_id": TRACE_ID }));
}

#[test]
fn orders_are_refused_under_a_revoked_or_unknown_key_and_before_they_are_read() {
    let shop = Shop::start();
    let as_text = shop.post("/v1/orders").header("content-type", "text/plain").body("{}");
    assert_eq!(as_text.send().unwrap().status, 415);
    let unknown = format!("Bearer stampede_{}_{}", shop.key_id, "0".repeat(64));
    let request = shop.post("/v1/orders").header("authorization", &unknown);
    assert_eq!(request.json(order(1, 1, 1)).send().unwrap().status, 401);

    let commands: Vec<_> = (11..=15).map(|it| json!({ "place_order": order(it, it, 1) })).collect();
    let batch = || {
        let request = shop.post("/v1/batches").header("authorization", &shop.authorization);
        request.json(json!({ "commands": commands })).send().unwrap().status
    };
    assert_eq!(batch(), 200);

    shop.cluster.json(None, &["key", "revoke", &shop.key_id]);
    assert_eq!(shop.order(2, 1, 1).status, 401);
    assert_eq!(batch(), 401);

    shop.assert_counts(
        ORDERS,
        &[
            ("portal=_none outcome=refused reason=UNSUPPORTED", 1),
            ("portal=_none outcome=refused reason=CREDENTIALS_INVALID", 1),
            ("portal=shop outcome=refused reason=CREDENTIALS_INVALID", 6),
            ("", 13),
        ],
    );
    shop.until_logged(&json!({ "portal": "shop", "reason": "CREDENTIALS_INVALID" }));
    shop.assert_log_has_no_account_or_secret();
}

#[test]
fn grpc_calls_and_streams_are_counted_and_drills_are_not() {
    let shop = Shop::start();
    let place = |number, series| order_request(&order_id(number), "shop.buyer1", series, 1);
    let pay = |id: &str, number| payment_request("bank", id, &order_id(number), 10_000);
    let (_, key) = shop.authorization.split_once(' ').unwrap();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let address = format!("http://{}", shop.cluster.client_address(1));
        let mut client = IssuanceServiceClient::connect(address).await.unwrap();
        client.place_order(place(1, "CPN")).await.unwrap();
        for payment in [pay("p-1", 1), pay("p-1", 1), pay("p-2", 1), pay(key, 9), pay("p-1", 2)] {
            let _counted_below = client.record_payment(payment).await;
        }

        let mut traced = tonic::Request::new(place(2, "ZZZ"));
        traced.metadata_mut().insert("traceparent", TRACEPARENT.parse().unwrap());
        client.place_order(traced).await.unwrap_err();
        let mut of_drill = tonic::Request::new(place(3, "ZZZ"));
        of_drill.metadata_mut().insert("stampede-drill", "7".parse().unwrap());
        client.place_order(of_drill).await.unwrap_err();

        let commands = [
            v1::command::Command::PlaceOrder(place(4, "no code")),
            v1::command::Command::PlaceOrder(place(5, "CPN")),
            v1::command::Command::RecordPayment(pay("p-5", 5)),
            v1::command::Command::RecordPayment(pay("p-6", 6)),
        ];
        let commands = commands.map(|command| v1::Command { command: Some(command) }).into();
        let batch = v1::SubmitBatchRequest { batch_id: 1, commands };
        let responses = client.submit_stream(futures_util::stream::iter([batch])).await.unwrap();
        responses.into_inner().message().await.unwrap().unwrap();
    });
    assert_eq!(shop.notify("drill/7/xendit", "guessed", 1, 10_000).status, 401);

    shop.assert_counts(ORDERS, &[("outcome=accepted", 2), ("outcome=buyer_mistake", 2), ("", 4)]);
    shop.assert_counts(
        PAYMENTS,
        &[
            ("gateway=api outcome=paid", 2),
            ("gateway=api outcome=repeated", 1),
            ("gateway=api outcome=refund_due reason=ALREADY_PAID", 1),
            ("gateway=api outcome=refused reason=PAYMENT_ID_REUSED", 1),
            ("", 7),
        ],
    );
    for fields in [
        json!({ "order": order_id(2), "reason": "SERIES_UNKNOWN", "trace_id": TRACE_ID }),
        json!({ "order": order_id(3), "drill": true }),
        json!({ "payment": "bank/p-1", "order": order_id(2), "reason": "PAYMENT_ID_REUSED" }),
        json!({ "event": "refusal", "order": order_id(4), "reason": "INVALID_FIELD" }),
        json!({ "event": "refusal", "payment": "bank/p-6", "reason": "ORDER_UNKNOWN" }),
    ] {
        shop.until_logged(&fields);
    }
    shop.assert_log_has_no_account_or_secret();
}

#[test]
fn wrong_token_refuses_buyers_and_a_stranger_only_forges() {
    let shop = Shop::start();
    for number in 1..=10 {
        shop.order(number, 0, 1).ok();
    }
    let of_unknown_order = shop.notify("xendit", "guessed", 999, 10_000).text();
    for number in (1..=20).cycle().take(100) {
        let reply = shop.notify("xendit", "guessed", number, 10_000);
        assert_eq!((reply.status, reply.text()), (401, of_unknown_order.clone()));
    }
    shop.until_notifications(101);
    shop.assert_counts(PAYMENTS, &[("gateway=xendit outcome=forged reason=UNAUTHENTICATED", 101)]);

    // The gateway repeats each notification, and each buyer counts once.
    for number in 101..=120 {
        shop.order(number, number, 1).ok();
        for _ in 0..2 {
            assert_eq!(shop.notify("xendit", "rotated", number, 10_000).status, 401);
        }
    }
    shop.until_notifications(141);
    shop.assert_counts(PAYMENTS, &[("portal=shop outcome=refused reason=UNAUTHENTICATED", 19)]);
    shop.assert_counts("stampede_webhook_notices_total", &[("outcome=forged", 141)]);
    shop.until_logged(&json!({
        "event": "refusal", "order": order_id(120), "portal": "shop", "reason": "UNAUTHENTICATED",
        "trace_id": TRACE_ID,
    }));

    for (number, path) in [(201, "midtrans"), (202, "mistyped")] {
        shop.order(number, number, 1).ok();
        assert_eq!(shop.notify(path, XENDIT_TOKEN, number, 10_000).status, 404);
    }
    shop.until_notifications(143);
    shop.assert_counts(PAYMENTS, &[("portal=shop outcome=refused reason=NOT_CONFIGURED", 2)]);
    shop.assert_log_has_no_account_or_secret();
}

#[test]
fn authentic_notifications_are_counted_under_the_portal_of_their_order() {
    let shop = Shop::start();
    shop.order(1, 1, 1).ok();
    shop.order(2, 1, 1).ok();
    let sent = [(1, 10_000), (1, 10_000), (1, 20_000), (2, 5_000)];
    let statuses =
        sent.map(|(number, idr)| shop.notify("xendit", XENDIT_TOKEN, number, idr).status);
    assert_eq!(statuses, [200, 200, 409, 200]);

    shop.assert_counts(
        PAYMENTS,
        &[
            ("gateway=xendit portal=shop outcome=paid reason=none", 1),
            ("gateway=xendit portal=shop outcome=repeated reason=none", 1),
            ("gateway=xendit portal=shop outcome=refused reason=PAYMENT_ID_REUSED", 1),
            ("gateway=xendit portal=shop outcome=buyer_mistake reason=WRONG_AMOUNT", 1),
            ("", 4),
        ],
    );
    for number in 3..=7 {
        shop.order(number, number, 1).ok();
        shop.notify("xendit", XENDIT_TOKEN, number, 5_000).ok();
    }
    shop.assert_counts(PAYMENTS, &[("portal=shop outcome=refund_due reason=WRONG_AMOUNT", 4)]);

    for (number, reason) in [(1, "PAYMENT_ID_REUSED"), (2, "WRONG_AMOUNT")] {
        shop.until_logged(&json!({
            "event": "request", "order": order_id(number), "payment": format!("xendit/inv-{number}"),
            "portal": "shop", "reason": reason, "trace_id": TRACE_ID,
        }));
    }
}

#[test]
fn order_whose_caller_stops_waiting_is_refused() {
    let mut cluster = Cluster::running();
    let leader = cluster.until_leader();
    cluster.others(leader).into_iter().for_each(|node| cluster.kill(node));

    // Without a quorum the order waits, until the caller's runtime closes its connection.
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let address = format!("http://{}", cluster.client_address(leader));
    let mut client = runtime.block_on(IssuanceServiceClient::connect(address)).unwrap();
    let order = order_request(&order_id(1), "shop.buyer1", "CPN", 1);
    runtime.spawn(async move { client.place_order(order).await });
    let page = || MetricsPage::parse(&cluster.http(leader, "/metrics").unwrap().1);
    until("the order has arrived", || {
        page().sum_with("grpc_server_started_total", &[r#""PlaceOrder""#]) == Some(1.0)
    });
    drop(runtime);

    // The node may give up first, with another reason.
    until("it is refused", || page().sum_with(ORDERS, &[r#"outcome="refused""#]) == Some(1.0));
}
