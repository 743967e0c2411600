//! REST routes and web pages of the client and admin ports: status codes, content types and JSON keys.

use serde_json::{Value, json};

use super::{one_node, request};
use crate::support::contract::{self, Facts};
use crate::support::json;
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
        let path = self.values.iter().fold(route.to_owned(), |path, (name, value)| path.replace(&format!("{{{name}}}"), value));
        let response = request(&self.address, method, &path, "Content-Type: application/json", body);
        let reason = response.json["reason"].as_str().unwrap_or_default();
        self.routes
            .insert(format!("{method} {route}: {} {} {reason}", response.status, response.content_type).trim().to_owned());
        if !response.json.is_null() {
            self.keys.extend(json::keys(&format!("{method} {route} {}", response.status), &response.json));
        }
        response.json
    }
}

fn call_client_port(caller: &mut Caller) {
    let [stamped, voided, cancelled, unknown] = [1, 2, 3, 4].map(|number| order_id(1, number));
    let place =
        |order: &str, quantity| json!({"order_id": order, "account_id": "buyer", "series_code": "CPN", "quantity": quantity});
    let pay = |order: &str, id: &str| json!({"gateway": "bank", "payment_id": id, "order_id": order, "amount_idr": 20_000});
    for order in [&stamped, &cancelled] {
        caller.post("/v1/orders", &place(order, 2));
    }
    caller.post("/v1/orders", &place(&stamped, 3));
    caller.post("/v1/orders", &place(&unknown, 0));
    let code =
        caller.post("/v1/payments", &pay(&stamped, "applied"))["serials"]["codes"][0].as_str().unwrap_or("none").to_owned();
    caller.post("/v1/payments", &pay(&stamped, "twice"));
    let commands = [json!({"place_order": place(&voided, 2)}), json!({"record_payment": pay(&voided, "voided")})];
    caller.post("/v1/batches", &json!({"commands": commands}));
    caller.values =
        vec![("stamped", stamped), ("voided", voided), ("cancelled", cancelled), ("unknown", unknown), ("code", code)];

    caller.post("/v1/orders/{stamped}/stamps", &json!({"document_sha256": "ab".repeat(32)}));
    caller.post("/v1/accounts/buyer/stamps", &json!({"document_sha256": "cd".repeat(32)}));
    for route in ["/v1/orders/{cancelled}/cancel", "/v1/orders/{stamped}/cancel", "/v1/orders/{voided}/void"] {
        caller.post(route, &json!({}));
    }
    for route in [
        "/v1/orders/{stamped}",
        "/v1/orders/{voided}?consistency=stale",
        "/v1/orders/{unknown}",
        "/v1/payments/bank/twice",
        "/v1/accounts/buyer/orders?states=issued&page_size=1",
        "/v1/accounts/buyer/balance",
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

#[test]
fn released_routes_respond_as_before() {
    let cluster = one_node();
    let mut caller = Caller { address: cluster.client_address(1), ..Caller::default() };
    call_client_port(&mut caller);
    caller.address = cluster.admin_address(1);
    for route in ["/console/", "/console/api/cluster", "/console/api/money", "/console/api/search?query={code}"] {
        caller.get(route);
    }
    drop(cluster);
    // The console leaves out a measurement until it has one, so only its top-level keys are certain.
    caller.keys.retain(|key| !key.contains("/console/api/cluster") || key.matches('.').count() <= 1);
    contract::check("api/rest-routes.txt", &caller.routes);
    json::check_keys("api/rest-keys.txt", &caller.keys);
}
