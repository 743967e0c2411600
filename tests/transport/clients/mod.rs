//! Stock clients: REST, and the standard behaviour of gRPC.

mod discovery;
mod grpc_errors;
mod new_ids;
mod reference;
mod repeats;
mod rest_calls;
mod rest_headers;
mod rest_input;
mod rest_load;

use bytes::Bytes;
use serde_json::{Value, json};
use stampede_test_support::http::{Reply, Request};
use stampede_test_support::sales::order_id;

use crate::support::TestNode;

const JSON: (&str, &str) = ("content-type", "application/json");

async fn send_in(
    is_http2: bool,
    address: &str,
    route: &str,
    headers: &[(&str, &str)],
    body: impl Into<Bytes>,
) -> Reply {
    let request = Request::new(address, route).http2(is_http2).headers(headers).body(body);
    request.send_async().await.unwrap()
}

/// `route` is a method and a path, with a space between them.
async fn send(
    node: &TestNode,
    route: &str,
    headers: &[(&str, &str)],
    body: impl Into<Bytes>,
) -> Reply {
    send_in(false, &node.client_address, route, headers, body).await
}

async fn get(node: &TestNode, path: &str) -> Reply {
    send(node, &format!("GET {path}"), &[], "").await
}

async fn post(node: &TestNode, path: &str, body: &Value) -> Reply {
    send(node, &format!("POST {path}"), &[JSON], body.to_string()).await
}

fn order(number: u32) -> Value {
    json!({ "order_id": order_id(number), "account_id": "shop.buyer", "series_code": "AAA", "quantity": 2 })
}

fn payment(number: u32) -> Value {
    json!({ "gateway": "manual", "payment_id": format!("p-{number}"), "order_id": order_id(number), "amount_idr": 20_000 })
}

/// Buys two stamps, and returns the code of the first.
async fn buy(node: &TestNode, number: u32) -> String {
    post(node, "/v1/orders", &order(number)).await.ok();
    post(node, "/v1/payments", &payment(number)).await.ok()["serials"]["codes"][0]
        .as_str()
        .unwrap()
        .to_owned()
}

/// Returns the index of the last log entry, once nothing is in flight.
async fn last_index(node: &mut TestNode) -> u64 {
    node.status_when(|status| status.applied_index == status.last_log_index).await.last_log_index
}
