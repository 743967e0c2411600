//! REST under load: the shedding that it shares with gRPC, and its own connection limit.

use std::time::Instant;

use stampede_api::limits;
use stampede_proto::v1;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_test_support::http::Reply;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{JSON, buy, get, order, order_id, payment, post, send};
use crate::admission::withhold;
use crate::support::{TEST_TIMEOUT, channel, start_with_series};

async fn until_shed(request: impl AsyncFn() -> Reply) -> Reply {
    let until = Instant::now() + TEST_TIMEOUT;
    loop {
        let reply = request().await;
        if reply.status == 429 {
            return reply;
        }
        assert!(Instant::now() < until, "still {reply:?}");
    }
}

#[tokio::test]
async fn grpc_orders_in_flight_shed_rest_orders_unread_but_no_payments() {
    let node = start_with_series().await;
    post(&node, "/v1/orders", &order(1)).await.ok();
    let mut holding = JoinSet::new();
    let connection = channel(&node.client_address).await;
    withhold(&mut holding, &connection, "PlaceOrder", limits::NEW_ORDER_CALLS_MAX, 1);
    let shed = until_shed(async || {
        send(&node, "POST /v1/orders", &[JSON], "not parsed when it is shed").await
    })
    .await;
    assert!(shed.problem(429, "OVERLOADED", "retry")["retry_after_ms"].as_u64().unwrap() > 0);
    assert_eq!(shed.headers["retry-after"], "1");
    assert_eq!(
        shed.problem(429, "OVERLOADED", "retry")["request_id"],
        shed.headers["x-request-id"].to_str().unwrap()
    );
    let in_grpc =
        node.client.clone().place_order(v1::PlaceOrderRequest::default()).await.unwrap_err();
    assert_eq!(in_grpc.metadata().get("stampede-reason").unwrap(), "OVERLOADED");
    assert!(in_grpc.metadata().contains_key("x-request-id"));
    assert_eq!(post(&node, "/v1/payments", &payment(1)).await.ok()["outcome"], "applied");
    holding.shutdown().await;
    node.stop().await;
}

#[tokio::test]
async fn flood_of_public_checks_sheds_only_public_checks() {
    let node = start_with_series().await;
    let mut holding = JoinSet::new();
    let connection = channel(&node.client_address).await;
    withhold(&mut holding, &connection, "CheckStamp", limits::PUBLIC_CALLS_MAX, 1);
    let shed = until_shed(async || get(&node, "/verify/api/CODE").await).await;
    shed.problem(429, "OVERLOADED", "retry");
    let code = buy(&node, 1).await;
    get(&node, &format!("/v1/stamps/{code}")).await.ok();
    holding.shutdown().await;
    node.stop().await;
}

#[tokio::test]
async fn idle_http1_connections_lock_out_neither_rest_nor_grpc() {
    rlimit::increase_nofile_limit(u64::MAX).unwrap();
    let node = start_with_series().await;
    let mut idle = Vec::new();
    for _ in 0..stampede_net::limits::HTTP1_CONNECTIONS_MAX + 50 {
        idle.push(TcpStream::connect(&node.client_address).await.unwrap());
        idle.last_mut().unwrap().write_all(b"GET /v1/sto").await.unwrap();
    }
    buy(&node, 1).await;
    let request = v1::GetOrderRequest { order_id: order_id(1), consistency: 0 };
    IssuanceServiceClient::new(channel(&node.client_address).await)
        .get_order(request)
        .await
        .unwrap();
    assert_eq!(node.calls.client_connections_turned_away.get(), 0);
    node.stop().await;
}

#[tokio::test]
async fn closing_port_answers_the_request_in_flight() {
    let node = start_with_series().await;
    let mut connection = TcpStream::connect(&node.client_address).await.unwrap();
    let body = order(1).to_string();
    let head = "POST /v1/orders HTTP/1.1\r\nHost: node\r\nContent-Type: \
                application/json\r\nExpect: 100-continue";
    connection
        .write_all(format!("{head}\r\nContent-Length: {}\r\n\r\n", body.len()).as_bytes())
        .await
        .unwrap();
    connection.read_exact(&mut [0; b"HTTP/1.1 100 Continue\r\n\r\n".len()]).await.unwrap();
    node.close_ports();
    while TcpStream::connect(&node.client_address).await.is_ok() {}
    connection.write_all(body.as_bytes()).await.unwrap();
    let mut response = String::new();
    timeout(TEST_TIMEOUT, connection.read_to_string(&mut response)).await.unwrap().unwrap();
    assert!(
        response.starts_with("HTTP/1.1 200") && response.contains("connection: close"),
        "{response}"
    );
    node.stop().await;
}
