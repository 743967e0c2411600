//! The payments that `GetOrder` and `ListPayments` show for one order.

use stampede_api::limits::ORDER_PAYMENTS_SHOWN_MAX;
use stampede_proto::admin::payment_service_client::PaymentServiceClient;
use stampede_proto::admin::{CorrectEntryRequest, ListPaymentsRequest};
use stampede_proto::v1;
use stampede_proto::v1::PaymentOutcome::{
    Applied, RefundDueAlreadyPaid, RefundDueOrderUnknown, RefundDueOrderVoided,
    RefundDueWrongAmount,
};
use stampede_proto::v1::command::Command;
use stampede_storage::limits::LIST_RECORDS_EXAMINED_MAX;

use super::{id, payment, place, void};
use crate::support::{TestNode, channel, ok, patiently, start_with_series};

async fn get(node: &mut TestNode, order: u32) -> v1::GetOrderResponse {
    let request = v1::GetOrderRequest { order_id: id(order), consistency: 0 };
    ok(node.client.get_order(request).await)
}

fn ids(payments: &[v1::Payment]) -> Vec<&str> {
    payments.iter().map(|payment| payment.name.as_ref().unwrap().payment_id.as_str()).collect()
}

async fn list(node: &mut TestNode, order: u32, page_size: u32) -> Vec<v1::Payment> {
    let mut request = ListPaymentsRequest { order_id: id(order), page_size, ..Default::default() };
    let mut all = Vec::new();
    loop {
        let page = ok(node.admin.list_payments(patiently(request.clone())).await);
        all.extend(page.payments);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return all;
        }
    }
}

#[tokio::test]
async fn order_shows_every_payment_that_names_it_until_one_is_corrected() {
    let mut node = start_with_series().await;
    let orders = [place(1, "ani", "AAA", 2), place(2, "ani", "AAA", 2)];
    let commands = [payment(9, 1, 20_000)].into_iter().chain(orders).chain([payment(8, 1, 2_000)]);
    node.submit_all(commands).await;
    let unpaid = get(&mut node, 1).await;
    assert_eq!(
        (unpaid.order.unwrap().state(), ids(&unpaid.payments)),
        (v1::OrderState::AwaitingPayment, vec!["p-9", "p-8"])
    );

    let commands = [
        payment(7, 1, 20_000),
        payment(6, 1, 20_000),
        Command::VoidOrder(void(1)),
        payment(5, 1, 20_000),
    ];
    node.submit_all(commands).await;
    let found = get(&mut node, 1).await;
    let summarise =
        |payment: &v1::Payment| (payment.outcome(), payment.refund.as_ref().unwrap().amount_idr);
    let expected = [
        (RefundDueOrderUnknown, 20_000),
        (RefundDueWrongAmount, 2_000),
        (Applied, 15_000),
        (RefundDueAlreadyPaid, 20_000),
        (RefundDueOrderVoided, 20_000),
    ];
    assert_eq!(
        (found.payments.iter().map(summarise).collect::<Vec<_>>(), found.has_more_payments),
        (expected.into(), false)
    );
    assert_eq!(ids(&list(&mut node, 1, 2).await), ["p-5", "p-6", "p-7", "p-8", "p-9"]);
    assert_eq!(get(&mut node, 2).await.payments, []);

    // Both payments were meant for the other order. The first order's `paid_by` still names one.
    let mut clerk = PaymentServiceClient::new(channel(&node.admin_address).await);
    for wrong in &found.payments[1..3] {
        let v1::PaymentName { gateway, payment_id } = wrong.name.clone().unwrap();
        let reason = "mistyped".into();
        let request = CorrectEntryRequest { gateway, payment_id, entry: wrong.recorded, reason };
        clerk.correct_entry(request).await.unwrap();
    }
    node.submit_all([payment(7, 2, 20_000), payment(8, 2, 2_000)]).await;
    assert_eq!(ids(&get(&mut node, 1).await.payments), ["p-9", "p-6", "p-5"]);
    assert_eq!(ids(&get(&mut node, 2).await.payments), ["p-7", "p-8"]);
    node.stop().await;
}

#[tokio::test]
async fn payments_beyond_the_limit_are_announced_and_can_be_listed() {
    let mut node = start_with_series().await;
    let shown = ORDER_PAYMENTS_SHOWN_MAX as u32;
    let all = LIST_RECORDS_EXAMINED_MAX as u32 + 1;
    let first = [place(1, "ani", "AAA", 2), payment(all, 2, 1)];
    node.submit_all(first.into_iter().chain((0..shown).map(|nth| payment(nth, 1, 1)))).await;
    let full = get(&mut node, 1).await;
    assert_eq!((full.payments.len(), full.has_more_payments), (ORDER_PAYMENTS_SHOWN_MAX, false));
    node.submit_all((shown..all).map(|nth| payment(nth, 1, 1))).await;
    let found = get(&mut node, 1).await;
    assert_eq!((found.payments, found.has_more_payments), (full.payments, true));
    assert_eq!(list(&mut node, 1, 1_000).await.len(), all as usize);
    node.stop().await;
}
