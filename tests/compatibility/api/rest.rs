//! REST routes and web pages of the client and admin ports: status codes, content types and JSON
//! keys.

use serde_json::{Value, json};
use stampede_test_support::gateways::Gateways;
use stampede_test_support::receiver::Receiver;

use super::{one_node_with, request, summary};
use crate::harness::{Cluster, until};
use crate::support::contract::{self, Facts};
use crate::support::json;
use crate::workload::level_two::refunds;
use crate::workload::order_id;

#[derive(Default)]
struct Caller {
    address: String,
    /// What each `{name}` in a route stands for.
    values: Vec<(&'static str, String)>,
    routes: Facts,
    keys: Facts,
}

impl Caller {
    fn get(&mut self, route: &str) -> Value {
        self.send("GET", route, "")
    }

    fn post(&mut self, route: &str, body: &Value) -> Value {
        self.send("POST", route, &body.to_string())
    }

    fn send(&mut self, method: &str, route: &str, body: &str) -> Value {
        let path = self.values.iter().fold(route.to_owned(), |path, (name, value)| {
            path.replace(&format!("{{{name}}}"), value)
        });
        let response =
            request(&self.address, method, &path, "Content-Type: application/json", body);
        self.routes.insert(format!("{method} {route}: {}", summary(&response)));
        if !response.json().is_null() {
            self.keys.extend(json::keys(
                &format!("{method} {route} {}", response.status),
                &response.json(),
            ));
        }
        response.json()
    }
}

fn call_client_port(caller: &mut Caller) {
    let [stamped, voided, cancelled, unknown] = [1, 2, 3, 4].map(|number| order_id(1, number));
    let place = |order: &str, quantity| json!({"order_id": order, "account_id": "buyer", "series_code": "CPN", "quantity": quantity});
    let pay = |order: &str, id: &str| json!({"gateway": "bank", "payment_id": id, "order_id": order, "amount_idr": 20_000});
    for order in [&stamped, &cancelled] {
        caller.post("/v1/orders", &place(order, 2));
    }
    caller.post("/v1/orders", &place(&stamped, 3));
    caller.post("/v1/orders", &place(&unknown, 0));
    let code = caller.post("/v1/payments", &pay(&stamped, "applied"))["serials"]["codes"][0]
        .as_str()
        .unwrap_or("none")
        .to_owned();
    caller.post("/v1/payments", &pay(&stamped, "twice"));
    let commands = [
        json!({"place_order": place(&voided, 2)}),
        json!({"record_payment": pay(&voided, "voided")}),
    ];
    caller.post("/v1/batches", &json!({"commands": commands}));
    caller.values = vec![
        ("stamped", stamped),
        ("voided", voided),
        ("cancelled", cancelled),
        ("unknown", unknown),
        ("code", code),
    ];

    caller.post("/v1/orders/{stamped}/stamps", &json!({"document_sha256": "ab".repeat(32)}));
    caller.post("/v1/accounts/buyer/stamps", &json!({"document_sha256": "cd".repeat(32)}));
    for route in
        ["/v1/orders/{cancelled}/cancel", "/v1/orders/{stamped}/cancel", "/v1/orders/{voided}/void"]
    {
        caller.post(route, &json!({}));
    }
    for route in [
        "/v1/orders/{stamped}",
        "/v1/orders/{voided}?consistency=stale",
        "/v1/orders/{unknown}",
        "/v1/payments/bank/twice",
        "/v1/accounts/buyer/orders?states=issued&page_size=1",
        "/v1/accounts/buyer/balance",
        "/readyz",
        "/v1/stock",
        "/v1/stamps/{code}",
        "/v1/stamps/{code}/qr",
        "/v1/stamps/{code}/qr?format=svg",
        "/verify/api/{code}",
        "/verify/{code}",
        "/verify/",
    ] {
        caller.get(route);
    }
}

fn call_level_two_routes(caller: &mut Caller) {
    let order = order_id(1, 5);
    caller.post(
        "/v1/orders",
        &json!({"order_id": order, "account_id": "shop.ani", "series_code": "CPN", "quantity": 1}),
    );
    let payment =
        json!({"gateway": "bank", "payment_id": "sealed", "order_id": order, "amount_idr": 10_000});
    caller.post("/v1/payments", &payment);
    let document = "1a".repeat(32);
    let stamping = caller.post(
        "/v1/accounts/shop.ani/stamps",
        &json!({"document_sha256": document, "document_ref": "letter"}),
    );
    let listed = caller.get("/v1/accounts/shop.ani/stamps?document_ref=letter");
    let seal = "1b".repeat(32);
    caller.values.push(("sealed", listed["stamps"][0]["code"].as_str().unwrap().to_owned()));
    caller.values.push(("seal", seal.clone()));
    caller.post(
        "/v1/stamps/{sealed}/seals",
        &json!({"document_sha256": document, "sealed_sha256": seal}),
    );
    caller.post(
        "/v1/receipts",
        &json!({"recovery_receipt": stamping["recovery_receipt"], "account_id": "shop.ani"}),
    );
    for route in [
        "/docs",
        "/v1/accounts/shop.ani/stamps",
        "/v1/events",
        "/v1/events?start=now",
        "/v1/sealing",
        "/v1/stamps/{sealed}/qr.json",
        "/v1/stamps/{sealed}?document_sha256={seal}",
        "/verify/api/{sealed}?document_sha256={seal}",
    ] {
        caller.get(route);
    }
}

fn request_payout_link(caller: &mut Caller, cluster: &Cluster, gateways: &Gateways) {
    let policy = "settings set --automatic-refunds xendit --payout-links true \
                  --daily-refund-cap-idr 900000 --yes";
    cluster.json(None, &policy.split(' ').collect::<Vec<_>>());
    let order = order_id(1, 6);
    caller.post(
        "/v1/orders",
        &json!({"order_id": order, "account_id": "shop.ani", "series_code": "CPN", "quantity": 2}),
    );
    let mut charge = refunds::charge("py-1", "BCA_VIRTUAL_ACCOUNT");
    charge.order.clone_from(&order);
    gateways.add(charge);
    caller.post("/v1/payments", &json!({"gateway": "xendit", "payment_id": "py-1", "order_id": order, "amount_idr": 10_000}));
    until("the refund needs a link", || {
        cluster.json(None, &["payment", "get", "xendit/py-1"])["refund_state"]
            == "needs_destination"
    });
    caller.post("/v1/payments/xendit/py-1/payout-link", &json!({"email": "ani@buyer.example"}));
    caller.get("/v1/payments/xendit/py-1");
}

#[test]
fn released_routes_respond_as_before() {
    let gateways = Gateways::start();
    let cluster = one_node_with(|cluster| refunds::configure(cluster, &gateways));
    cluster.json(
        None,
        &["portal", "quota", "set", "shop", "--portal-limit", "500", "--account-limit", "50"],
    );
    until("the node is ready", || cluster.http(1, "/readyz").is_some_and(|(code, _)| code == 200));
    let mut caller = Caller { address: cluster.client_address(1), ..Caller::default() };
    call_client_port(&mut caller);
    call_level_two_routes(&mut caller);
    request_payout_link(&mut caller, &cluster, &gateways);

    let receiver = Receiver::plain(|_| Some(200));
    let endpoint = format!("portal webhook set shop {} --allow-network 127.0.0.1", receiver.url);
    cluster.json(None, &endpoint.split(' ').collect::<Vec<_>>());

    caller.address = cluster.admin_address(1);
    for route in [
        "/console/",
        "/console/api/cluster",
        "/console/api/money",
        "/console/api/search?query={code}",
        "/console/api/account?account_id=shop.ani",
        "/console/api/books",
        "/console/api/endpoints",
        "/console/api/movements?kind=sale",
        "/console/api/find?query=shop.ani",
        "/console/api/nodes",
        "/console/api/orders",
        "/console/api/payments",
        "/console/api/quotas",
        "/console/api/refunds",
        "/console/api/sales",
        "/console/api/stamps?account_id=shop.ani",
    ] {
        caller.get(route);
    }
    drop(cluster);
    // The console leaves out a measurement until it has one, so only its top-level keys are
    // certain.
    let has_measurements =
        |key: &str| key.contains("/console/api/cluster") || key.contains("/console/api/nodes");
    caller.keys.retain(|key| !has_measurements(key) || key.matches('.').count() <= 1);
    contract::check("api/rest-routes.txt", &caller.routes);
    json::check_keys("api/rest-keys.txt", &caller.keys);
}
