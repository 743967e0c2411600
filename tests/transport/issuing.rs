//! Orders, payments and look-ups, as unary calls, batches and streams.

use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_test_support::sales::{order_id, order_request, payment_request};
use tonic::Code;

use crate::support::{assert_error, batch, info, ok, start_with_series};

fn order(number: u32) -> v1::PlaceOrderRequest {
    order_request(&order_id(number), "portal-1", "AAA", 2)
}

fn payment(number: u32) -> v1::RecordPaymentRequest {
    payment_request("midtrans", &format!("p-{number}"), &order_id(number), 20_000)
}

#[tokio::test]
async fn order_is_placed_paid_read_and_verified() {
    let mut node = start_with_series().await;
    let placed = ok(node.client.place_order(order(1)).await);
    let paid = ok(node.client.record_payment(payment(1)).await);
    assert_eq!((placed.amount_idr, paid.outcome()), (20_000, v1::PaymentOutcome::Applied));
    let serials = paid.serials.clone().unwrap();
    assert_eq!((serials.codes.len(), serials.codes[0].len()), (2, 22));

    let again = ok(node.client.record_payment(payment(1)).await);
    assert!(again.receipt.unwrap().replayed);
    assert_eq!(
        (again.serials, again.receipt.unwrap().position),
        (paid.serials, paid.receipt.unwrap().position)
    );

    let get = v1::GetOrderRequest { order_id: order(1).order_id, consistency: 0 };
    let found = ok(node.client.get_order(get).await);
    let found_order = found.order.unwrap();
    assert_eq!(
        (found_order.state(), found_order.serials.unwrap().codes),
        (v1::OrderState::Issued, serials.codes.clone())
    );
    assert!(found.mark.unwrap().read_index >= paid.receipt.unwrap().position.unwrap().log_index);

    let get = v1::GetPaymentRequest {
        gateway: "midtrans".into(),
        payment_id: "p-1".into(),
        consistency: 2,
    };
    assert_eq!(ok(node.client.get_payment(get).await).payment.unwrap().order_id, order(1).order_id);

    let verified = node.verify(&serials.codes[1], &[]).await;
    assert_eq!(
        (verified.status(), verified.order_id),
        (v1::SerialStatus::Issued, order(1).order_id)
    );
    let forged = node.verify("AAA0000000010000000000", &[]).await;
    assert_eq!((forged.status(), forged.mark), (v1::SerialStatus::Forged, None));

    let missing = v1::GetOrderRequest { order_id: order(2).order_id, consistency: 0 };
    let status = node.client.get_order(missing).await.unwrap_err();
    assert_error(&status, Code::NotFound, "ORDER_UNKNOWN");
    assert!(info(&status).metadata.contains_key("read_index"));
    assert_eq!(node.calls.find("/stampede.v1.IssuanceService/GetOrder").unwrap().started(), 2);
    node.stop().await;
}

#[tokio::test]
async fn reused_id_is_refused_and_names_the_field() {
    let mut node = start_with_series().await;
    node.client.place_order(order(1)).await.unwrap();
    let other = v1::PlaceOrderRequest { quantity: 3, ..order(1) };
    let status = node.client.place_order(other).await.unwrap_err();
    assert_error(&status, Code::AlreadyExists, "ORDER_ID_REUSED");
    assert_eq!(info(&status).metadata["field"], "quantity");
    node.stop().await;
}

#[tokio::test]
async fn duplicate_in_a_batch_executes_once() {
    let mut node = start_with_series().await;
    let place = || Command::PlaceOrder(order(1));
    let pay = || Command::RecordPayment(payment(1));
    let other = Command::PlaceOrder(v1::PlaceOrderRequest { quantity: 3, ..order(1) });
    let results = node.submit_all([place(), place(), other, pay(), pay()]).await;
    let [
        CommandResponse::PlaceOrder(first),
        CommandResponse::PlaceOrder(second),
        CommandResponse::Error(reused),
        CommandResponse::RecordPayment(paid),
        CommandResponse::RecordPayment(again),
    ] = results.as_slice()
    else {
        panic!("{results:?}")
    };
    let replayed = |receipt: Option<v1::Receipt>| receipt.unwrap().replayed;
    assert_eq!((replayed(first.receipt), replayed(second.receipt)), (false, true));
    assert_eq!(first.receipt.unwrap().position, second.receipt.unwrap().position);
    assert_eq!((reused.reason.as_str(), reused.field.as_str()), ("ORDER_ID_REUSED", "quantity"));
    assert_eq!((replayed(paid.receipt), replayed(again.receipt)), (false, true));
    assert_eq!(paid.serials, again.serials);
    let totals = node.totals().await;
    assert_eq!(
        (totals.orders_issued, totals.serials_issued, totals.payments_refund_due),
        (1, 2, 0)
    );
    node.stop().await;
}

#[tokio::test]
async fn payment_that_cannot_issue_succeeds_as_refund_due() {
    let mut node = start_with_series().await;
    node.client.place_order(order(1)).await.unwrap();
    let rows = [
        (
            v1::RecordPaymentRequest { amount_idr: 19_999, ..payment(1) },
            v1::PaymentOutcome::RefundDueWrongAmount,
        ),
        (
            v1::RecordPaymentRequest { payment_id: "p-2".into(), ..payment(1) },
            v1::PaymentOutcome::Applied,
        ),
        (
            v1::RecordPaymentRequest { payment_id: "p-3".into(), ..payment(1) },
            v1::PaymentOutcome::RefundDueAlreadyPaid,
        ),
        (
            v1::RecordPaymentRequest { payment_id: "p-4".into(), ..payment(4) },
            v1::PaymentOutcome::RefundDueOrderUnknown,
        ),
    ];
    for (request, expected) in rows {
        let answer = ok(node.client.record_payment(request).await);
        assert_eq!(answer.outcome(), expected);
        assert_eq!(
            answer.serials.is_some(),
            expected == v1::PaymentOutcome::Applied,
            "{expected:?}"
        );
    }
    node.stop().await;
}

#[tokio::test]
async fn stream_answers_every_batch_and_ends_with_the_client() {
    let mut node = start_with_series().await;
    let sale =
        |number| [Command::PlaceOrder(order(number)), Command::RecordPayment(payment(number))];
    let batches: Vec<_> = (1..=20u32).map(|number| batch(number.into(), sale(number))).collect();
    let mut answers = ok(node.client.submit_stream(tokio_stream::iter(batches)).await);
    let mut answered = Vec::new();
    while let Some(answer) = answers.message().await.unwrap() {
        assert!(
            matches!(answer.results[0].result, Some(CommandResponse::PlaceOrder(_))),
            "{answer:?}"
        );
        let Some(CommandResponse::RecordPayment(paid)) = &answer.results[1].result else {
            panic!("{answer:?}")
        };
        assert_eq!(paid.outcome(), v1::PaymentOutcome::Applied);
        answered.push(answer.batch_id);
    }
    answered.sort_unstable();
    assert_eq!(answered, (1..=20).collect::<Vec<u64>>());
    node.stop().await;
}

#[tokio::test]
async fn stream_answers_earlier_batches_before_failing() {
    let mut node = start_with_series().await;
    let good = batch(1, [Command::PlaceOrder(order(1))]);
    let empty = batch(2, []);
    let mut answers = ok(node.client.submit_stream(tokio_stream::iter([good, empty])).await);
    assert_eq!(answers.message().await.unwrap().unwrap().batch_id, 1);
    assert_eq!(answers.message().await.unwrap_err().code(), Code::InvalidArgument);
    node.stop().await;
}
