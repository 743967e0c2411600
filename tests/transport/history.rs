//! Audit record streams: full export, and watching events.

use std::time::{Duration, Instant};

use stampede_admin::limits;
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_proto::admin::ledger_event::Event;
use stampede_proto::admin::{ExportAuditRequest, WatchLedgerRequest, WatchLedgerResponse};
use stampede_proto::v1::command::Command;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_proto::v1::{
    PaymentOutcome, PlaceOrderRequest, RecordPaymentRequest, StampDocumentRequest, VoidOrderRequest,
};
use stampede_storage::audit::Replay;
use stampede_test_support::sales::{order_id as id, order_request, payment_request};
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use crate::support::{
    TEST_TIMEOUT, TestNode, assert_error, batch, info, ok, settlement, start_with_series,
};

/// Of two stamps.
fn order(number: u32) -> PlaceOrderRequest {
    order_request(&id(number), "portal-1", "AAA", 2)
}

fn payment(name: &str, order: u32) -> RecordPaymentRequest {
    payment_request("midtrans", name, &id(order), 20_000)
}

async fn watch(
    node: &mut TestNode,
    from_index: u64,
) -> Result<Streaming<WatchLedgerResponse>, Status> {
    watch_after(node, from_index, Vec::new()).await
}

async fn watch_after(
    node: &mut TestNode,
    from_index: u64,
    after: Vec<u8>,
) -> Result<Streaming<WatchLedgerResponse>, Status> {
    node.admin
        .watch_ledger(WatchLedgerRequest { from_index, after })
        .await
        .map(tonic::Response::into_inner)
}

/// The next answer with events.
async fn next(events: &mut Streaming<WatchLedgerResponse>) -> WatchLedgerResponse {
    loop {
        let answer = timeout(TEST_TIMEOUT, events.message()).await.unwrap().unwrap().unwrap();
        if answer.entry.is_some() {
            return answer;
        }
    }
}

fn only_event(answer: &WatchLedgerResponse) -> Event {
    let [event] = answer.entry.as_ref().unwrap().events.as_slice() else {
        panic!("one event: {answer:?}")
    };
    event.event.clone().unwrap()
}

fn metadata(status: &Status, key: &str) -> Option<String> {
    info(status).metadata.get(key).cloned()
}

#[tokio::test]
async fn events_arrive_in_order_and_resume() {
    let mut node = start_with_series().await;
    let mut events = watch(&mut node, 0).await.unwrap();
    assert!(
        matches!(only_event(&next(&mut events).await), Event::SeriesOpened(terms) if terms.series_code == "AAA")
    );

    node.client.place_order(order(1)).await.unwrap();
    // Neither a replay nor a refusal is an event.
    node.client.place_order(order(1)).await.unwrap();
    let void = VoidOrderRequest { order_id: id(1), ..Default::default() };
    node.client.void_order(void).await.unwrap_err();
    node.client.record_payment(payment("p1", 1)).await.unwrap();
    node.client.record_payment(payment("p2", 1)).await.unwrap();
    let document = StampDocumentRequest {
        order_id: id(1),
        document_sha256: vec![7; 32],
        ..Default::default()
    };
    let stamped = ok(node.client.stamp_document(document).await);
    let settle = settlement("midtrans", "p2", payment("p2", 1).amount_idr, "t1");
    node.admin.settle_refund(settle).await.unwrap();

    let placed = next(&mut events).await;
    assert!(matches!(only_event(&placed), Event::OrderPlaced(placed) if placed.order_id == id(1)));
    let paid = only_event(&next(&mut events).await);
    let Event::PaymentRecorded(paid) = paid else { panic!("paid: {paid:?}") };
    assert_eq!(
        (paid.outcome(), paid.serials.unwrap().first_number),
        (PaymentOutcome::Applied, stamped.number)
    );
    let again = only_event(&next(&mut events).await);
    assert!(
        matches!(again, Event::PaymentRecorded(again) if again.outcome() == PaymentOutcome::RefundDueAlreadyPaid)
    );
    assert!(
        matches!(only_event(&next(&mut events).await), Event::DocumentStamped(on) if on.number == stamped.number)
    );
    assert!(
        matches!(only_event(&next(&mut events).await), Event::RefundSettled(refund) if refund.reference == "t1")
    );

    let mut resumed =
        watch_after(&mut node, placed.next_index, placed.next_after.clone()).await.unwrap();
    assert!(
        matches!(only_event(&next(&mut resumed).await), Event::PaymentRecorded(first) if first.payment == paid.payment)
    );
    let gone =
        watch_after(&mut node, placed.next_index, vec![7; 32]).await.map(|_| ()).unwrap_err();
    assert_eq!(
        (gone.code(), info(&gone).reason.as_str()),
        (Code::OutOfRange, "POSITION_GONE"),
        "of another history"
    );
}

#[tokio::test]
async fn idle_watch_sends_progress_and_shutdown_reports_resume_index() {
    let mut node = start_with_series().await;
    let mut events = watch(&mut node, 0).await.unwrap();
    let opened = next(&mut events).await;
    let mark = timeout(TEST_TIMEOUT, events.message()).await.unwrap().unwrap().unwrap();
    assert_eq!((mark.entry.is_some(), mark.next_index >= opened.next_index), (false, true));
    node.close_ports();
    let status = loop {
        match timeout(TEST_TIMEOUT, events.message()).await.unwrap() {
            Ok(answer) => {
                assert!(answer.is_some_and(|mark| mark.entry.is_none()), "the end is an error")
            }
            Err(status) => break status,
        }
    };
    assert_eq!(
        (status.code(), metadata(&status, "effect").as_deref()),
        (Code::Unavailable, Some("retry"))
    );
    assert_eq!(metadata(&status, "next_index"), Some(mark.next_index.to_string()));
}

/// More than the buffers of a connection and its two ends can hold for one watch.
const BATCHES: usize = 20;

/// Places orders in batches of one log entry, each followed by an entry without events. Returns the
/// order ids.
async fn place_batches(node: &mut TestNode) -> Vec<String> {
    let orders: Vec<String> = (0..BATCHES * stampede_domain::limits::BATCH_COMMANDS_MAX)
        .map(|number| id(u32::try_from(number).unwrap()))
        .collect();
    node.open_series("BBB", orders.len() as u64).await;
    let account_id = "a".repeat(stampede_domain::limits::ACCOUNT_ID_CHARS_MAX);
    for chunk in orders.chunks(stampede_domain::limits::BATCH_COMMANDS_MAX) {
        let placed = chunk.iter().map(|id| order_request(id, &account_id, "BBB", 1));
        // The call keeps the default deadline, which a stalled watcher must not make it miss.
        let request = batch(1, placed.map(Command::PlaceOrder));
        for result in ok(node.client.submit_batch(request).await).results {
            assert!(matches!(result.result, Some(CommandResponse::PlaceOrder(_))), "{result:?}");
        }
        let void = VoidOrderRequest { order_id: orders[0].clone(), ..Default::default() };
        node.client.void_order(void).await.unwrap_err();
    }
    orders
}

fn placed(answer: &WatchLedgerResponse) -> impl Iterator<Item = String> {
    let events = answer.entry.iter().flat_map(|entry| &entry.events);
    events.filter_map(|event| match &event.event {
        Some(Event::OrderPlaced(order)) => Some(order.order_id.clone()),
        _ => None,
    })
}

#[tokio::test]
async fn stalled_watcher_blocks_nothing_and_resumes_without_a_gap() {
    let mut node = start_with_series().await;
    // Use HTTP/2's small default window, and take every watch permit.
    let endpoint = Channel::from_shared(format!("http://{}", node.admin_address))
        .unwrap()
        .initial_stream_window_size(65_535);
    let mut idler = AdminServiceClient::new(endpoint.connect().await.unwrap());
    let mut unread = Vec::new();
    for _ in 0..limits::WATCHES_MAX {
        let request = WatchLedgerRequest { from_index: 0, after: Vec::new() };
        unread.push(ok(idler.watch_ledger(request).await));
    }
    let rejected = watch(&mut node, 0).await.map(|_| ()).unwrap_err();
    assert_eq!(info(&rejected).reason, "OVERLOADED", "every permit is taken");
    // A command that waited until a watcher was closed would miss its own deadline.
    const _: () = assert!(
        stampede_consensus::limits::CALL_DEADLINE_DEFAULT.as_secs()
            < limits::STREAMING_READ_TIMEOUT.as_secs()
    );
    let orders = place_batches(&mut node).await;

    let end = node.status_when(|_| true).await.applied_index + 1;
    let until = Instant::now() + limits::STREAMING_READ_TIMEOUT + TEST_TIMEOUT;
    let mut in_their_place = Vec::new();
    while in_their_place.len() < limits::WATCHES_MAX {
        in_their_place.extend(watch(&mut node, end).await);
        assert!(
            Instant::now() < until,
            "{} are still there",
            limits::WATCHES_MAX - in_their_place.len()
        );
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    drop(in_their_place);
    let mut seen = Vec::new();
    let mut last = WatchLedgerResponse::default();
    let closed = loop {
        match unread[0].message().await {
            Ok(answer) => last = answer.expect("the end is an error"),
            Err(status) => break status,
        }
        seen.extend(placed(&last));
    };
    assert_error(&closed, Code::ResourceExhausted, "OVERLOADED");
    assert!(seen.len() < orders.len(), "it stopped before the end");

    // Resume at the index in the error, after the record that the last response named.
    let next_index = metadata(&closed, "next_index").unwrap().parse().unwrap();
    let mut resumed = watch_after(&mut node, next_index, last.next_after).await.unwrap();
    while seen.len() < orders.len() {
        seen.extend(placed(&next(&mut resumed).await));
    }
    assert!(seen == orders, "each order once, in the order of the log");
}

#[tokio::test]
async fn position_beyond_the_log_is_rejected() {
    let mut node = start_with_series().await;
    let next_index = node.status_when(|_| true).await.applied_index + 1;
    drop(watch(&mut node, next_index).await.unwrap());
    let ahead = next_index + 1;
    let watched = watch(&mut node, ahead).await.map(|_| ()).unwrap_err();
    let request = ExportAuditRequest { from_index: ahead };
    let exported = node.admin.export_audit(request).await.map(|_| ()).unwrap_err();
    for status in [watched, exported] {
        assert_error(&status, Code::OutOfRange, "POSITION_AHEAD");
        assert_eq!(metadata(&status, "next_index"), Some(next_index.to_string()));
    }
}

#[tokio::test]
async fn export_replays_to_the_reported_state() {
    let mut node = start_with_series().await;
    for number in 1..20 {
        node.client.place_order(order(number)).await.unwrap();
        node.client.record_payment(payment(&format!("p{number}"), number)).await.unwrap();
    }
    let mut records = ok(node.admin.export_audit(ExportAuditRequest { from_index: 0 }).await);
    let mut replay = Replay::default();
    while let Some(answer) = records.message().await.unwrap() {
        assert_eq!(replay.feed(&answer.record).unwrap().position.index, answer.log_index);
    }
    let status = node.status_when(|_| true).await;
    let reported = (status.applied_index, status.digest, status.audit_head);
    let meta = replay.meta();
    assert_eq!(
        reported,
        (meta.applied.unwrap().index, meta.digest.to_string(), meta.audit_head.to_string())
    );
    assert_eq!(replay.violations(), []);
}
