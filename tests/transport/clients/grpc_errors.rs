//! Compression and deadlines, and the requests that the gRPC library itself rejects.

use std::io::Write;

use futures_util::stream;
use prost::Message;
use stampede_net::limits;
use stampede_proto::admin::GetStatusRequest;
use stampede_proto::v1;
use stampede_test_support::sales::order_request;
use tonic::codec::CompressionEncoding::{Deflate, Gzip};
use tonic::{Code, Status};

use super::{last_index, order_id, send_in};
use crate::support::{assert_effect, effect, info, ok, start_with_series};

const PLACE_ORDER: &str = "POST /stampede.v1.IssuanceService/PlaceOrder";
const SUBMIT_BATCH: &str = "POST /stampede.v1.IssuanceService/SubmitBatch";
const SUBMIT_STREAM: &str = "POST /stampede.v1.IssuanceService/SubmitStream";

fn order(number: u32) -> v1::PlaceOrderRequest {
    order_request(&order_id(number), "buyer", "AAA", 1)
}

fn batch(order: v1::PlaceOrderRequest) -> v1::SubmitBatchRequest {
    v1::SubmitBatchRequest {
        batch_id: 1,
        commands: vec![v1::Command { command: Some(v1::command::Command::PlaceOrder(order)) }],
    }
}

fn framed(is_compressed: bool, message: &[u8]) -> Vec<u8> {
    [&[u8::from(is_compressed)][..], &(message.len() as u32).to_be_bytes(), message].concat()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[tokio::test]
async fn compressed_requests_are_served() {
    let mut node = start_with_series().await;
    for (first, encoding) in [(10, Gzip), (20, Deflate)] {
        let mut client = node.client.clone().send_compressed(encoding);
        client.place_order(order(first)).await.unwrap();
        client.submit_batch(batch(order(first + 1))).await.unwrap();
        let mut responses = ok(client.submit_stream(stream::iter([batch(order(first + 2))])).await);
        responses.message().await.unwrap().unwrap();
        node.admin.clone().send_compressed(encoding).get_status(GetStatusRequest {}).await.unwrap();
    }
    let headers = [("content-type", "application/grpc"), ("grpc-encoding", "gzip")];
    let left_plain = send_in(
        true,
        &node.client_address,
        PLACE_ORDER,
        &headers,
        framed(false, &order(30).encode_to_vec()),
    )
    .await;
    assert!(!left_plain.headers.contains_key("grpc-status"), "{left_plain:?}");
    assert_eq!(node.totals().await.orders_awaiting_payment, 7);
    node.stop().await;
}

#[tokio::test]
async fn size_limits_apply_after_decompression() {
    let node = start_with_series().await;
    let mut client = node.client.clone().send_compressed(Gzip);
    let large = |bytes| v1::PlaceOrderRequest { account_id: "a".repeat(bytes), ..order(1) };
    let too_large = || batch(large(stampede_api::limits::CLIENT_MESSAGE_BYTES_MAX));
    let mut responses = ok(client.submit_stream(stream::iter([too_large()])).await);
    let rows = [
        (
            client.place_order(large(limits::CALL_BYTES_MAX)).await.unwrap_err(),
            "INVALID_FIELD",
            "8192 bytes",
        ),
        (client.submit_batch(too_large()).await.unwrap_err(), "INVALID_FIELD", "4194304 bytes"),
        (responses.message().await.unwrap_err(), "MESSAGE_TOO_LARGE", "4194304 bytes"),
    ];
    for (status, reason, limit) in rows {
        assert_effect(&status, reason, "none");
        assert!(status.message().contains(limit), "{status:?}");
    }
    node.stop().await;
}

#[tokio::test]
async fn request_that_can_never_succeed_is_a_refusal() {
    let mut node = start_with_series().await;
    let before = last_index(&mut node).await;
    let message = order(1).encode_to_vec();
    let client = node.client_address.clone();
    let admin = node.admin_address.clone();
    let unsupported = (Code::Unimplemented, "UNSUPPORTED");
    let malformed = (Code::Internal, "MALFORMED_REQUEST");
    let empty = || framed(false, &[]);
    let garbled = || framed(false, &[0xff]);
    let rows = [
        (&client, PLACE_ORDER, "snappy", framed(true, &message), unsupported),
        (&client, SUBMIT_STREAM, "snappy", Vec::new(), unsupported),
        (&client, "POST /stampede.v1.IssuanceService/Refund", "identity", empty(), unsupported),
        (
            &client,
            "POST /stampede.admin.v1.AdminService/GetStatus",
            "identity",
            empty(),
            unsupported,
        ),
        (&admin, PLACE_ORDER, "identity", framed(false, &message), unsupported),
        (&client, PLACE_ORDER, "identity", garbled(), malformed),
        (&client, SUBMIT_BATCH, "identity", garbled(), malformed),
        (
            &admin,
            "POST /stampede.admin.v1.AdminService/OpenSeries",
            "identity",
            garbled(),
            malformed,
        ),
        (&client, PLACE_ORDER, "identity", framed(true, &gzip(&message)), malformed),
        (&client, PLACE_ORDER, "gzip", framed(true, &message), malformed),
        (
            &client,
            PLACE_ORDER,
            "gzip",
            [framed(false, &message), framed(true, &gzip(&message))].concat(),
            malformed,
        ),
    ];
    for (address, route, encoding, body, expected) in rows {
        let headers = [("content-type", "application/grpc"), ("grpc-encoding", encoding)];
        let reply = send_in(true, address, route, &headers, body).await;
        let status = Status::from_header_map(&reply.headers)
            .unwrap_or_else(|| panic!("{route} {encoding}: {reply:?}"));
        assert_eq!(
            ((status.code(), info(&status).reason.as_str()), effect(&status).as_str()),
            (expected, "none"),
            "{route}"
        );
        if encoding == "snappy" {
            assert_eq!(
                reply.headers.get_all("grpc-accept-encoding").iter().collect::<Vec<_>>(),
                ["gzip,deflate,identity"]
            );
        }
    }
    assert_eq!(last_index(&mut node).await, before);
    node.stop().await;
}

#[tokio::test]
async fn node_ends_a_stream_at_its_deadline() {
    let mut node = start_with_series().await;
    let mut request = tonic::Request::new(stream::pending());
    // The client's own timer covers only the wait for the response's headers.
    request.metadata_mut().insert("grpc-timeout", "2S".parse().unwrap());
    let status = ok(node.client.submit_stream(request).await).message().await.unwrap_err();
    assert_eq!((status.code(), effect(&status).as_str()), (Code::DeadlineExceeded, "retry"));
    node.stop().await;
}

#[tokio::test]
async fn call_without_time_exceeds_its_deadline_and_blames_no_leader() {
    let mut node = start_with_series().await;
    let before = last_index(&mut node).await;
    let stock = |consistency: v1::ReadConsistency| {
        v1::GetStockRequest { consistency: consistency.into() }.encode_to_vec()
    };
    let client = &node.client_address;
    let admin = &node.admin_address;
    let reads = [
        (client, "stampede.v1.IssuanceService/GetStock", stock(v1::ReadConsistency::Linearizable)),
        (client, "stampede.v1.IssuanceService/GetStock", stock(v1::ReadConsistency::Stale)),
    ];
    let others = [
        (client, "stampede.v1.IssuanceService/PlaceOrder", order(1).encode_to_vec()),
        (client, "stampede.v1.IssuanceService/SubmitBatch", batch(order(2)).encode_to_vec()),
        (client, "stampede.v1.IssuanceService/SubmitStream", batch(order(3)).encode_to_vec()),
        (admin, "stampede.admin.v1.AdminService/ListSeries", Vec::new()),
        (admin, "stampede.admin.v1.AdminService/GetStatus", Vec::new()),
    ];
    let failure = async |timeout, (address, method, message): &(&String, &str, Vec<u8>)| {
        let headers = [("content-type", "application/grpc"), ("grpc-timeout", timeout)];
        let reply =
            send_in(true, address, &format!("POST /{method}"), &headers, framed(false, message))
                .await;
        Status::from_header_map(&reply.headers)
            .map(|status| (status.code(), info(&status).reason, effect(&status)))
    };
    let not_in_time = (Code::DeadlineExceeded, "NOT_IN_TIME".to_owned(), "retry".to_owned());
    for call in reads.iter().chain(&others) {
        for timeout in ["0S", "0n"] {
            assert_eq!(
                failure(timeout, call).await.as_ref(),
                Some(&not_in_time),
                "{} within {timeout}",
                call.1
            );
        }
    }
    // With hardly any time a read may succeed, or run out of time at any step.
    for call in &reads {
        for timeout in ["1n", "1u", "30u", "100u", "300u", "1m"] {
            let failure = failure(timeout, call).await;
            assert!(
                failure.as_ref().is_none_or(|failure| *failure == not_in_time),
                "within {timeout}: {failure:?}"
            );
        }
    }
    assert_eq!(last_index(&mut node).await, before);
    node.stop().await;
}
