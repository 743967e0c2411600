//! Admission control: priorities and isolation between the clients of one node.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use stampede_api::limits;
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_test_support::sales::{order_id, order_request, payment_request};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::codegen::{Bytes, Service, http};
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::support::{TEST_TIMEOUT, batch, channel, info, ok, start_with_series};

fn order(series: &str, number: u32) -> v1::PlaceOrderRequest {
    order_request(&order_id(number), "portal-1", series, 1)
}

fn payment(number: u32) -> v1::RecordPaymentRequest {
    payment_request("midtrans", &format!("p-{number}"), &order_id(number), 10_000)
}

/// Sends batches of orders and single payments until it is shut down.
fn flood(client: &IssuanceServiceClient<Channel>) -> JoinSet<()> {
    let mut flood = JoinSet::new();
    // Apart from the numbers of the test's own orders.
    let next = Arc::new(AtomicU32::new(1_000));
    for _ in 0..2 {
        let mut client = client.clone();
        let next = next.clone();
        flood.spawn(async move {
            loop {
                let orders = (0..200).map(|_| order("FXD", next.fetch_add(1, Ordering::Relaxed)));
                let commands: Vec<_> = orders.map(Command::PlaceOrder).collect();
                // It does not matter whether the batch is shed.
                let _ = client.submit_batch(batch(0, commands)).await;
            }
        });
    }
    for _ in 0..8 {
        let mut client = client.clone();
        let next = next.clone();
        flood.spawn(async move {
            loop {
                let _ = client.record_payment(payment(next.fetch_add(1, Ordering::Relaxed))).await;
            }
        });
    }
    flood
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn pipelined_stream_keeps_its_order_under_a_flood() {
    const ORDERS: u32 = 100;
    let mut node = start_with_series().await;
    node.open_series("FXD", stampede_domain::limits::SERIES_CAPACITY_MAX).await;
    let mut flood = flood(&node.client);
    let batches = (0..ORDERS).flat_map(|number| {
        [
            batch(2 * u64::from(number), [Command::PlaceOrder(order("AAA", number))]),
            batch(2 * u64::from(number) + 1, [Command::RecordPayment(payment(number))]),
        ]
    });
    let mut answers =
        ok(node.client.submit_stream(tokio_stream::iter(batches.collect::<Vec<_>>())).await);
    let mut paid = 0;
    while let Some(answer) = answers.message().await.unwrap() {
        match &answer.results[0].result {
            Some(CommandResponse::PlaceOrder(_)) => {}
            Some(CommandResponse::RecordPayment(payment)) => {
                assert_eq!(payment.outcome(), v1::PaymentOutcome::Applied, "{answer:?}");
                paid += 1;
            }
            _ => panic!("{answer:?}"),
        }
    }
    assert_eq!(paid, ORDERS);
    flood.shutdown().await;
    node.stop().await;
}

/// Builds a call that sends `bytes` of its message and withholds the rest.
fn withheld(method: &str, bytes: usize) -> http::Request<tonic::body::Body> {
    let length = u32::try_from(bytes + 1).unwrap().to_be_bytes();
    let begun =
        hyper::body::Frame::data(Bytes::from([&[0][..], &length, &vec![0; bytes]].concat()));
    let body = http_body_util::StreamBody::new(
        stream::iter([Ok::<_, Status>(begun)]).chain(stream::pending()),
    );
    let service = if method == "CheckStamp" { "StampService" } else { "IssuanceService" };
    http::Request::post(format!("/stampede.v1.{service}/{method}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(tonic::body::Body::new(body))
        .unwrap()
}

/// Keeps `calls` incomplete calls in flight on one connection.
pub(crate) fn withhold(
    holding: &mut JoinSet<()>,
    connection: &Channel,
    method: &'static str,
    calls: usize,
    bytes: usize,
) {
    for _ in 0..calls {
        let mut connection = connection.clone();
        holding.spawn(async move {
            // None is held longer than `stampede_net::limits::CALL_BODY_TIMEOUT`.
            loop {
                std::future::poll_fn(|context| connection.poll_ready(context)).await.unwrap();
                let _ = connection.call(withheld(method, bytes)).await;
            }
        });
    }
}

#[tokio::test]
async fn many_small_batches_block_neither_payments_nor_orders() {
    let mut node = start_with_series().await;
    let busy = channel(&node.client_address).await;
    let mut holding = JoinSet::new();
    withhold(&mut holding, &busy, "SubmitBatch", 400, 1);
    let pay = async |number| {
        let request = batch(1, [Command::RecordPayment(payment(number))]);
        ok(IssuanceServiceClient::new(busy.clone()).submit_batch(request).await)
    };
    for response in join_all((100..500).map(pay)).await {
        assert!(
            matches!(response.results[0].result, Some(CommandResponse::RecordPayment(_))),
            "{response:?}"
        );
    }
    node.client.place_order(order("AAA", 1)).await.unwrap();
    holding.shutdown().await;
    node.stop().await;
}

#[tokio::test]
async fn incomplete_batches_are_limited_by_bytes_and_payments_continue() {
    let mut node = start_with_series().await;
    let (on_stream, batches) = tokio::sync::mpsc::channel(1);
    let mut answers = ok(node.client.submit_stream(ReceiverStream::new(batches)).await);
    let mut on_stream = async |of: Command| {
        on_stream.send(batch(1, [of])).await.unwrap();
        answers.message().await.unwrap().unwrap().results.remove(0).result.unwrap()
    };
    let mut holding = JoinSet::new();
    // A batch is charged for the commands that its bytes could hold, two bytes each. Small batches
    // therefore reach the limit without much having to arrive before the first of them times out.
    let each_bytes = 2 * stampede_domain::limits::BATCH_COMMANDS_MAX;
    let calls = limits::BATCHES_BYTES_HIGH
        .div_ceil(stampede_domain::limits::BATCH_COMMANDS_MAX * limits::BATCH_COMMAND_BYTES);
    let greedy = channel(&node.client_address).await;
    withhold(&mut holding, &greedy, "SubmitBatch", calls, each_bytes);
    // Invalid input, which is noticed only if the batch is admitted.
    let none = || batch(1, []);
    let until = Instant::now() + TEST_TIMEOUT;
    let is_full = |answer: Result<(), Status>| {
        assert!(Instant::now() < until, "{answer:?}");
        answer.is_err_and(|status| {
            status.code() == Code::ResourceExhausted && info(&status).reason == "OVERLOADED"
        })
    };
    // The shed batches may contain payments.
    while !is_full(node.client.place_order(order("AAA", 1)).await.map(drop)) {}
    while !is_full(node.client.submit_batch(none()).await.map(drop)) {}
    let is_overloaded =
        |answer| matches!(answer, CommandResponse::Error(error) if error.reason == "OVERLOADED");
    while !is_overloaded(on_stream(Command::PlaceOrder(order("AAA", 4))).await) {
        assert!(Instant::now() < until, "a new order on an open stream is admitted");
    }
    node.client.record_payment(payment(2)).await.unwrap();
    assert!(matches!(
        on_stream(Command::RecordPayment(payment(5))).await,
        CommandResponse::RecordPayment(_)
    ));

    holding.shutdown().await;
    while is_full(node.client.submit_batch(none()).await.map(drop)) {}
    node.client.place_order(order("AAA", 3)).await.unwrap();
    node.stop().await;
}

#[tokio::test]
async fn shedding_orders_sheds_order_batches_but_not_payment_batches() {
    let mut node = start_with_series().await;
    let mut holding = JoinSet::new();
    let connection = channel(&node.client_address).await;
    withhold(&mut holding, &connection, "PlaceOrder", limits::NEW_ORDER_CALLS_MAX, 1);
    let mut is_shed = async |of: [Command; 2]| {
        let response = node.client.submit_batch(batch(1, of)).await.expect("the batch is admitted");
        matches!(&response.get_ref().results[0].result, Some(CommandResponse::Error(error)) if error.reason == "OVERLOADED")
    };
    let until = Instant::now() + TEST_TIMEOUT;
    while !is_shed([1, 2].map(|number| Command::PlaceOrder(order("AAA", number)))).await {
        assert!(Instant::now() < until, "a batch goes before single orders");
    }
    assert!(!is_shed([1, 2].map(|number| Command::RecordPayment(payment(number)))).await);
    holding.shutdown().await;
    node.stop().await;
}

/// Starts HTTP/2. Returns true if the node sends its first byte, and false if it closes the
/// connection.
async fn is_admitted(connection: &mut TcpStream) -> bool {
    connection.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.unwrap();
    let first =
        timeout(TEST_TIMEOUT, connection.read(&mut [0; 1])).await.expect("one or the other");
    matches!(first, Ok(1))
}

#[tokio::test]
async fn excess_connection_is_closed_until_another_closes() {
    let node = start_with_series().await;
    let open = || async { TcpStream::connect(&node.client_address).await.unwrap() };
    // One is the node's own client.
    let mut connections = Vec::new();
    for _ in 1..stampede_net::limits::CLIENT_CONNECTIONS_MAX {
        let mut connection = open().await;
        assert!(is_admitted(&mut connection).await);
        connections.push(connection);
    }
    assert!(!is_admitted(&mut open().await).await);
    assert_eq!(node.calls.client_connections_turned_away.get(), 1);
    connections.pop();
    let until = Instant::now() + TEST_TIMEOUT;
    while !is_admitted(&mut open().await).await {
        assert!(Instant::now() < until, "one has gone");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    node.stop().await;
}

#[tokio::test]
async fn connection_without_preface_is_closed() {
    let node = start_with_series().await;
    let closed = ["", "PRI * HTTP/2.0"].map(|begun| async {
        let mut connection = TcpStream::connect(&node.client_address).await.unwrap();
        connection.write_all(begun.as_bytes()).await.unwrap();
        timeout(TEST_TIMEOUT, connection.read_to_end(&mut Vec::new())).await.is_ok()
    });
    assert_eq!(join_all(closed).await, [true, true]);
    node.stop().await;
}
