//! API calls after issuance: voids, document stamps, refunds and the policy.

mod accounts;
mod documents;
mod order_payments;
mod refunds;

use stampede_proto::admin::{
    GetPolicyRequest, ListRefundsDueRequest, SetPolicyRequest, SettleRefundRequest,
};
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_test_support::sales::{order_id as id, order_request, payment_request};
use tonic::{Code, Request, Status};

use crate::support::{TestNode, assert_refused, info, ok, settlement, start_with_series};

/// An order of two stamps, paid by `p-<number>`.
async fn buy(node: &mut TestNode, number: u32) -> v1::SerialRange {
    node.client.place_order(order_request(&id(number), "portal-1", "AAA", 2)).await.unwrap();
    pay(node, &format!("p-{number}"), number, 20_000).await.serials.unwrap()
}

async fn pay(
    node: &mut TestNode,
    payment: &str,
    order: u32,
    amount_idr: i64,
) -> v1::RecordPaymentResponse {
    let notice = payment_request("midtrans", payment, &id(order), amount_idr);
    ok(node.client.record_payment(notice).await)
}

fn void(order: u32) -> v1::VoidOrderRequest {
    v1::VoidOrderRequest { order_id: id(order), ..Default::default() }
}

fn stamp(order: u32, document: u8) -> v1::StampDocumentRequest {
    v1::StampDocumentRequest {
        order_id: id(order),
        document_sha256: vec![document; 32],
        ..Default::default()
    }
}

fn settle(payment: &str, amount_idr: i64, reference: &str) -> SettleRefundRequest {
    settlement("midtrans", payment, amount_idr, reference)
}

fn place(order: u32, account: &str, series: &str, quantity: u32) -> Command {
    Command::PlaceOrder(order_request(&id(order), account, series, quantity))
}

fn payment(payment: u32, order: u32, amount_idr: i64) -> Command {
    let payment_id = format!("p-{payment}");
    Command::RecordPayment(payment_request("midtrans", &payment_id, &id(order), amount_idr))
}

fn in_drill<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("stampede-drill", "7".parse().unwrap());
    request
}

#[track_caller]
fn assert_invalid(status: &Status, start: &str) {
    assert_refused(status, Code::InvalidArgument, "INVALID_FIELD");
    assert!(status.message().starts_with(start), "{status:?}");
}

#[tokio::test]
async fn stamping_is_idempotent_and_verifiable() {
    let mut node = start_with_series().await;
    let serials = buy(&mut node, 1).await;
    let stamped = ok(node.client.stamp_document(stamp(1, 7)).await);
    assert_eq!((stamped.number, &stamped.code), (serials.first_number, &serials.codes[0]));
    let again = ok(node.client.stamp_document(stamp(1, 7)).await);
    assert!(again.receipt.unwrap().replayed);
    assert_eq!(
        (again.number, again.code, again.receipt.unwrap().position),
        (stamped.number, stamped.code.clone(), stamped.receipt.unwrap().position)
    );

    let verified = node.verify(&stamped.code, &[7; 32]).await;
    assert_eq!(
        (verified.status(), verified.document_matches, verified.order_id),
        (v1::SerialStatus::Stamped, true, id(1))
    );
    assert!(verified.issued_at_ms > 0 && verified.stamped_at_ms >= verified.issued_at_ms);
    assert!(
        !node.verify(&stamped.code, &[8; 32]).await.document_matches,
        "it is on another document"
    );
    assert!(!node.verify(&stamped.code, &[]).await.document_matches, "no document was asked about");
    assert_eq!(node.verify(&serials.codes[1], &[]).await.status(), v1::SerialStatus::Issued);

    node.client.stamp_document(stamp(1, 8)).await.unwrap();
    let exhausted = node.client.stamp_document(stamp(1, 9)).await.unwrap_err();
    assert_refused(&exhausted, Code::FailedPrecondition, "ORDER_EXHAUSTED");
    let used = node.client.void_order(void(1)).await.unwrap_err();
    assert_refused(&used, Code::FailedPrecondition, "ORDER_STAMPED");
    assert_eq!(node.order(&id(1)).await.stamped, 2);
    node.stop().await;
}

#[tokio::test]
async fn void_creates_refund_due_and_voids_codes() {
    let mut node = start_with_series().await;
    let serials = buy(&mut node, 1).await;
    let voided = ok(node.client.void_order(void(1)).await);
    assert_eq!((voided.refund_idr, voided.receipt.unwrap().replayed), (15_000, false));
    let again = ok(node.client.void_order(void(1)).await);
    assert_eq!((again.refund_idr, again.receipt.unwrap().replayed), (15_000, true));
    let verified = node.verify(&serials.codes[0], &[]).await;
    assert_eq!((verified.status(), verified.order_id), (v1::SerialStatus::Voided, id(1)));
    assert!(verified.voided_at_ms >= verified.issued_at_ms && verified.issued_at_ms > 0);
    let stamped = node.client.stamp_document(stamp(1, 7)).await.unwrap_err();
    assert_refused(&stamped, Code::FailedPrecondition, "ORDER_VOIDED");
    let cancelled =
        node.client.cancel_order(v1::CancelOrderRequest { order_id: id(1) }).await.unwrap_err();
    assert_refused(&cancelled, Code::FailedPrecondition, "ORDER_VOIDED");
    assert_eq!(
        pay(&mut node, "p-9", 1, 20_000).await.outcome(),
        v1::PaymentOutcome::RefundDueOrderVoided
    );

    let order = node.order(&id(1)).await;
    assert_eq!(
        (order.state(), order.serials.unwrap().codes),
        (v1::OrderState::Voided, serials.codes.clone())
    );
    let get = v1::GetPaymentRequest {
        gateway: "midtrans".into(),
        payment_id: "p-1".into(),
        consistency: 0,
    };
    let payment = ok(node.client.get_payment(get).await).payment.unwrap();
    let refund = payment.refund.clone().unwrap();
    assert_eq!(
        (payment.outcome(), refund.amount_idr, refund.reason()),
        (v1::PaymentOutcome::Applied, 15_000, v1::RefundReason::Void)
    );

    let next = buy(&mut node, 2).await;
    assert_eq!(next.first_number, serials.first_number + 2, "the void numbers are not sold again");
    let totals = node.totals().await;
    let money = [
        totals.received_idr,
        totals.issued_value_idr,
        totals.held_idr,
        totals.refund_due_idr,
        totals.refunded_idr,
    ];
    assert_eq!(money, [60_000, 20_000, 5_000, 35_000, 0]);
    assert_eq!((totals.orders_voided, totals.serials_voided, totals.serials_issued), (1, 2, 2));
    node.stop().await;
}

#[tokio::test]
async fn refunds_due_are_paged_oldest_first_until_settled() {
    let mut node = start_with_series().await;
    node.client.place_order(order_request(&id(9), "portal-1", "AAA", 1)).await.unwrap();
    for number in 1..=5 {
        pay(&mut node, &format!("p-{number}"), 9, 10_000 + i64::from(number)).await;
    }
    let page = async |node: &mut TestNode, page_token: String| {
        let request = ListRefundsDueRequest { page_size: 2, page_token, ..Default::default() };
        ok(node.admin.list_refunds_due(request).await)
    };
    let mut found = Vec::new();
    let mut token = String::new();
    loop {
        let answer = page(&mut node, token).await;
        assert!(answer.mark.is_some());
        found.extend(answer.refunds.into_iter().map(|refund| refund.payment.unwrap().payment_id));
        token = answer.next_page_token;
        if token.is_empty() {
            break;
        }
    }
    assert_eq!(found, ["p-1", "p-2", "p-3", "p-4", "p-5"]);

    let settled = ok(node.admin.settle_refund(settle("p-1", 10_001, "t-1")).await);
    let again = ok(node.admin.settle_refund(settle("p-1", 10_001, "t-1")).await);
    assert_eq!((settled.receipt.unwrap().replayed, again.receipt.unwrap().replayed), (false, true));
    let rows = [
        (settle("p-1", 10_001, "t-2"), Code::AlreadyExists, "REFUND_REUSED"),
        (settle("p-2", 1, "t-1"), Code::FailedPrecondition, "REFUND_AMOUNT_WRONG"),
        (settle("p-8", 1, "t-1"), Code::NotFound, "REFUND_UNKNOWN"),
    ];
    for (request, code, reason) in rows {
        assert_refused(&node.admin.settle_refund(request).await.unwrap_err(), code, reason);
    }
    let left = page(&mut node, String::new()).await.refunds;
    assert_eq!(left[0].payment.clone().unwrap().payment_id, "p-2", "what is settled is not due");
    node.stop().await;
}

#[tokio::test]
async fn policy_is_set_once_per_version() {
    let mut node = start_with_series().await;
    let in_force = async |node: &mut TestNode| {
        let policy = ok(node.admin.get_policy(GetPolicyRequest {}).await).policy.unwrap();
        (policy.version, policy.void_refund_percent, policy.void_window_ms, policy.set.is_some())
    };
    assert_eq!(in_force(&mut node).await, (0, 75, 259_200_000, false));
    let policy = |version, void_refund_percent| SetPolicyRequest {
        version,
        void_refund_percent,
        void_window_ms: 60_000,
    };
    let set = ok(node.admin.set_policy(policy(1, 50)).await);
    let again = ok(node.admin.set_policy(policy(1, 50)).await);
    assert_eq!((set.receipt.unwrap().replayed, again.receipt.unwrap().replayed), (false, true));
    assert_eq!(in_force(&mut node).await, (1, 50, 60_000, true));
    let reused = node.admin.set_policy(policy(1, 60)).await.unwrap_err();
    assert_refused(&reused, Code::AlreadyExists, "POLICY_VERSION_REUSED");
    assert_eq!(info(&reused).metadata["field"], "void_refund_percent");
    let skipped = node.admin.set_policy(policy(3, 60)).await.unwrap_err();
    assert_refused(&skipped, Code::FailedPrecondition, "POLICY_VERSION_SKIPPED");
    buy(&mut node, 1).await;
    assert_eq!(ok(node.client.void_order(void(1)).await).refund_idr, 10_000);
    node.stop().await;
}

/// The batch is long enough for the read pool, and mixes in commands that need no records.
#[tokio::test]
async fn batch_gives_each_stamping_the_receipt_of_a_single_call() {
    let mut node = start_with_series().await;
    let commands = (1..=20).flat_map(|order| {
        let invalid = place(order, "ani", "AAA", 0);
        let placed = place(order, "ani", "AAA", 1);
        [invalid, placed, payment(order, order, 10_000), Command::StampDocument(stamp(order, 7))]
    });
    let results = node.submit_all(commands).await;
    assert_eq!(results.len(), 80);
    for (order, results) in (1..).zip(results.chunks(4)) {
        let CommandResponse::StampDocument(batched) = &results[3] else { panic!("{results:?}") };
        let single = ok(node.client.stamp_document(stamp(order, 7)).await);
        assert!(!batched.recovery_receipt.is_empty());
        assert_eq!(batched.recovery_receipt, single.recovery_receipt);
    }
    node.stop().await;
}

#[tokio::test]
async fn batches_carry_stamps_and_voids() {
    let mut node = start_with_series().await;
    let serials = buy(&mut node, 1).await;
    buy(&mut node, 2).await;
    let short = v1::StampDocumentRequest { document_sha256: vec![1; 31], ..stamp(1, 7) };
    let commands = [
        Command::StampDocument(stamp(1, 7)),
        Command::StampDocument(stamp(1, 7)),
        Command::VoidOrder(void(1)),
        Command::VoidOrder(void(2)),
        Command::StampDocument(short),
    ];
    let results = node.submit_all(commands).await;
    let [
        CommandResponse::StampDocument(first),
        CommandResponse::StampDocument(second),
        CommandResponse::Error(used),
        CommandResponse::VoidOrder(voided),
        CommandResponse::Error(bad),
    ] = results.as_slice()
    else {
        panic!("{results:?}")
    };
    assert_eq!(
        (&first.code, second.number, second.receipt.unwrap().replayed),
        (&serials.codes[0], serials.first_number, true)
    );
    assert_eq!((used.reason.as_str(), voided.refund_idr), ("ORDER_STAMPED", 15_000));
    assert_eq!(
        (bad.reason.as_str(), bad.field.as_str()),
        ("INVALID_FIELD", "commands[4].stamp_document.document_sha256")
    );
    node.stop().await;
}

#[tokio::test]
async fn unpaid_order_cannot_stamp_and_old_order_cannot_be_voided() {
    let mut node = start_with_series().await;
    node.client.place_order(order_request(&id(1), "portal-1", "AAA", 1)).await.unwrap();
    let stamped = node.client.stamp_document(stamp(1, 7)).await.unwrap_err();
    assert_refused(&stamped, Code::FailedPrecondition, "ORDER_NOT_ISSUED");
    let voided = node.client.void_order(void(1)).await.unwrap_err();
    assert_refused(&voided, Code::FailedPrecondition, "ORDER_NOT_ISSUED");
    buy(&mut node, 2).await;
    let shortest = SetPolicyRequest { version: 1, void_refund_percent: 50, void_window_ms: 1_000 };
    node.admin.set_policy(shortest).await.unwrap();
    let issued_at_ms = node.order(&id(2)).await.issued_at_ms;
    // Any command moves the ledger's clock.
    while node.totals().await.ledger_time_ms <= issued_at_ms + 1_000 {
        pay(&mut node, "stray", 9, 1).await;
    }
    let late = node.client.void_order(void(2)).await.unwrap_err();
    assert_refused(&late, Code::FailedPrecondition, "VOID_WINDOW_CLOSED");
    node.stop().await;
}
