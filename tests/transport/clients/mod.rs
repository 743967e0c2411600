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
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Request};
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};

use crate::support::TestNode;

const JSON: (&str, &str) = ("content-type", "application/json");

#[derive(Debug)]
struct Reply {
    status: u16,
    headers: HeaderMap,
    body: Bytes,
}

impl Reply {
    #[track_caller]
    fn ok(&self) -> Value {
        assert_eq!(
            (self.status, self.headers["content-type"].to_str().unwrap()),
            (200, JSON.1),
            "{self:?}"
        );
        serde_json::from_slice(&self.body).unwrap()
    }

    /// Returns the problem, which must have this status, reason and effect.
    #[track_caller]
    fn problem(&self, status: u16, reason: &str, effect: &str) -> Value {
        assert_eq!(self.headers["content-type"], "application/problem+json", "{self:?}");
        let problem: Value = serde_json::from_slice(&self.body).unwrap();
        let found = json!([self.status, problem["status"], problem["reason"], problem["effect"]]);
        assert_eq!(found, json!([status, status, reason, effect]), "{problem}");
        problem
    }
}

async fn send_in(
    is_http2: bool,
    address: &str,
    route: &str,
    headers: &[(&str, &str)],
    body: impl Into<Bytes>,
) -> Reply {
    let (method, path) = route.split_once(' ').unwrap();
    let request = Request::builder().method(method).uri(format!("http://{address}{path}"));
    let request =
        headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    let client = Client::builder(TokioExecutor::new()).http2_only(is_http2).build_http();
    let (head, body) =
        client.request(request.body(Full::new(body.into())).unwrap()).await.unwrap().into_parts();
    Reply {
        status: head.status.as_u16(),
        headers: head.headers,
        body: body.collect().await.unwrap().to_bytes(),
    }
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

fn order_id(number: u32) -> String {
    format!("0192f0c1-2345-7abc-8def-{number:012}")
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
