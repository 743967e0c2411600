//! Fair shares: whatever one caller floods the client port with, another's orders are admitted.
//! Without credentials, callers differ by their loopback address.

use std::time::Instant;

use stampede_api::limits;
use stampede_proto::v1;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_test_support::sales::{order_id, order_request};
use tokio::task::JoinSet;
use tonic::Code;
use tonic::transport::Channel;

use crate::admission::withhold;
use crate::support::{TEST_TIMEOUT, TestNode, batch, channel, start_with_series};

type Client = IssuanceServiceClient<Channel>;

async fn from_other_address(node: &TestNode) -> Client {
    let endpoint = Channel::from_shared(format!("http://{}", node.client_address)).unwrap();
    Client::new(endpoint.local_address(Some([127, 0, 0, 2].into())).connect().await.unwrap())
}

/// Sends an order as a unary call, in a batch and on a stream, and returns which were shed.
async fn shed(client: &mut Client) -> [bool; 3] {
    let order = order_request(&order_id(1), "portal-1", "AAA", 1);
    let batch = batch(1, [v1::command::Command::PlaceOrder(order.clone())]);
    let is_shed_inside =
        |mut response: v1::SubmitBatchResponse| match response.results.remove(0).result.unwrap() {
            CommandResponse::PlaceOrder(_) => false,
            CommandResponse::Error(error) if error.reason == "OVERLOADED" => true,
            other => panic!("{other:?}"),
        };
    let unary = client.place_order(order).await.map(|_| false);
    let batched = client
        .submit_batch(batch.clone())
        .await
        .map(|response| is_shed_inside(response.into_inner()));
    let streamed = match client.submit_stream(tokio_stream::iter([batch])).await {
        Ok(responses) => {
            Ok(is_shed_inside(responses.into_inner().message().await.unwrap().unwrap()))
        }
        Err(status) => Err(status),
    };
    [unary, batched, streamed].map(|is_shed| {
        is_shed.unwrap_or_else(|status| {
            assert_eq!(status.code(), Code::ResourceExhausted, "{status:?}");
            true
        })
    })
}

async fn until_shed_is(client: &mut Client, expected: [bool; 3]) {
    let until = Instant::now() + TEST_TIMEOUT;
    while shed(client).await != expected {
        assert!(Instant::now() < until, "never {expected:?}");
    }
}

#[tokio::test]
async fn flood_sheds_its_senders_orders_in_every_framing_and_nobody_elses() {
    let mut node = start_with_series().await;
    let mut modest = from_other_address(&node).await;
    let batches = limits::BATCHES_BYTES_HIGH
        .div_ceil(stampede_domain::limits::BATCH_COMMANDS_MAX * limits::BATCH_COMMAND_BYTES);
    for (method, calls, bytes) in [
        ("PlaceOrder", limits::NEW_ORDER_CALLS_MAX, 1),
        ("GetOrder", limits::READ_CALLS_MAX, 1),
        ("SubmitBatch", batches, 2 * stampede_domain::limits::BATCH_COMMANDS_MAX),
    ] {
        let mut holding = JoinSet::new();
        for _ in 0..2 {
            let connection = channel(&node.client_address).await;
            withhold(&mut holding, &connection, method, calls.div_ceil(2), bytes);
        }
        until_shed_is(&mut node.client, [true; 3]).await;
        assert_eq!(shed(&mut modest).await, [false; 3], "{method}");
        modest.get_stock(v1::GetStockRequest::default()).await.unwrap();
        holding.shutdown().await;
        until_shed_is(&mut node.client, [false; 3]).await;
    }
    node.stop().await;
}

#[tokio::test]
async fn caller_with_every_stream_and_connection_locks_out_nobody_else() {
    let mut node = start_with_series().await;
    let mut streams = Vec::new();
    let mut connections = Vec::new();
    for _ in 0..limits::STREAM_CALLS_MAX {
        streams.push(node.client.submit_stream(tokio_stream::pending()).await.unwrap());
    }
    // One is the node's own client.
    for _ in 1..stampede_net::limits::CLIENT_CONNECTIONS_MAX {
        let mut client = Client::new(channel(&node.client_address).await);
        client.get_stock(v1::GetStockRequest::default()).await.unwrap();
        connections.push(client);
    }
    assert_eq!(shed(&mut node.client).await, [false, false, true]);
    assert_eq!(shed(&mut from_other_address(&node).await).await, [false; 3]);
    node.stop().await;
}
