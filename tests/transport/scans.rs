//! Ledger scans whose clients do not read them.

use std::time::Instant;

use stampede_domain::limits;
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_proto::admin::scan_ledger_response::Item;
use stampede_proto::admin::{ExportLogRequest, ScanLedgerRequest, ScanLedgerResponse};
use stampede_proto::v1::command::Command;
use stampede_test_support::sales::{order_id, order_request};
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use crate::support::{TEST_TIMEOUT, TestNode, assert_error, start_with_series};

/// More than the buffers of a connection and its two ends can hold for one scan.
const ORDERS: usize = 10 * limits::BATCH_COMMANDS_MAX;

async fn place_orders(node: &mut TestNode) {
    node.open_series("BBB", ORDERS as u64).await;
    let account = "a".repeat(limits::ACCOUNT_ID_CHARS_MAX);
    let place = |number| Command::PlaceOrder(order_request(&order_id(number), &account, "BBB", 1));
    node.submit_all((0..ORDERS as u32).map(place)).await;
}

async fn scan(
    admin: &mut AdminServiceClient<Channel>,
) -> Result<Streaming<ScanLedgerResponse>, Status> {
    admin.scan_ledger(ScanLedgerRequest {}).await.map(tonic::Response::into_inner)
}

#[tokio::test]
async fn excess_scan_is_rejected_until_one_ends() {
    let mut node = start_with_series().await;
    place_orders(&mut node).await;
    // Use HTTP/2's small default window.
    let endpoint = Channel::from_shared(format!("http://{}", node.admin_address))
        .unwrap()
        .initial_stream_window_size(65_535);
    let mut admin = AdminServiceClient::new(endpoint.connect().await.unwrap());
    let mut unread = Vec::new();
    for _ in 0..stampede_admin::limits::STREAMING_RESPONSES_MAX {
        unread.push(scan(&mut admin).await.unwrap());
    }
    let exported = admin.export_log(ExportLogRequest { from_index: 1 }).await.map(|_| ());
    for status in [scan(&mut admin).await.map(|_| ()).unwrap_err(), exported.unwrap_err()] {
        assert_error(&status, Code::ResourceExhausted, "OVERLOADED");
    }

    unread.pop();
    let until = Instant::now() + TEST_TIMEOUT;
    let mut whole = loop {
        match scan(&mut admin).await {
            Ok(whole) => break whole,
            Err(status) => assert!(Instant::now() < until, "still {status:?}"),
        }
    };
    let mut orders = 0;
    while let Some(record) = whole.message().await.unwrap() {
        orders += usize::from(matches!(record.item, Some(Item::Order(_))));
    }
    assert_eq!(orders, ORDERS, "one that is read is complete");
}

#[tokio::test]
async fn scan_announces_its_log_index_before_its_header_is_read() {
    let mut node = start_with_series().await;
    let response = node.admin.scan_ledger(ScanLedgerRequest {}).await.unwrap();
    let announced = response.metadata().get(stampede_proto::SCAN_INDEX_KEY).unwrap().clone();
    let first = response.into_inner().message().await.unwrap().unwrap();
    let Some(Item::Header(header)) = first.item else { panic!("the header comes first") };
    assert_eq!(announced.to_str().unwrap(), header.applied_index.to_string());
}
