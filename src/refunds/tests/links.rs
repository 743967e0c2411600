//! Payout links that Xendit refuses, cancels, or shows with an unknown status.

use stampede_domain::SettlementReference;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::status::Payer;
use stampede_net::errors::Reason;

use super::gateways::Answer::{Refusal, UnknownStatus};
use super::gateways::Call::{CreateLink, ReadLink, ReadPayment, VoidLink};
use super::gateways::{Fault, Stage};
use super::shop::{EMAIL, OTHER_EMAIL, Shop};

async fn after_first_request(fault: Option<Fault>) -> Shop {
    let mut shop = Shop::start().await;
    shop.owe("xendit", PaymentMethod::VirtualAccount);
    shop.gateways().fault = fault;
    shop.round().await;
    shop
}

#[tokio::test]
async fn refused_link_shows_its_cause() {
    for (refusal, payer, cause) in [
        (Refusal(400, "API_VALIDATION_ERROR"), Payer::Clerk, Obstacle::LinkRejected),
        (Refusal(400, "INSUFFICIENT_BALANCE"), Payer::Portal, Obstacle::LinkLowBalance),
        (Refusal(403, "UNAUTHORIZED"), Payer::Portal, Obstacle::LinkCallFailed),
    ] {
        let fault = Some((CreateLink, refusal));
        let status = after_first_request(fault).await.status().await;
        assert_eq!((status.payer, status.obstacle), (payer, Some(cause)));
    }
}

#[tokio::test]
async fn active_link_can_be_corrected_and_cancelled_link_is_replaced() {
    let mut shop = after_first_request(None).await;
    assert_eq!(shop.request_link(OTHER_EMAIL).await, None);

    shop.gateways().end_open_transfers(Stage::Cancelled);
    shop.round().await;

    let stages: Vec<_> = shop.gateways().transfers.iter().map(|link| link.stage).collect();
    assert_eq!(stages, [Stage::Cancelled, Stage::Cancelled, Stage::Open]);
}

#[tokio::test]
async fn failed_look_up_for_a_link_is_shown() {
    let shop = after_first_request(None).await;
    shop.gateways().fault = Some((ReadPayment, Refusal(500, "SERVER_ERROR")));

    assert_eq!(shop.request_link(OTHER_EMAIL).await, Some(Reason::GatewayUnavailable));
    assert_eq!(shop.status().await.obstacle, Some(Obstacle::LinkCallFailed));
}

#[tokio::test]
async fn link_with_an_unknown_status_is_in_doubt_until_the_status_is_known() {
    let mut shop = after_first_request(Some((ReadLink, UnknownStatus))).await;
    shop.round().await;
    assert_eq!(shop.status().await.obstacle, Some(Obstacle::StatusUnknown));
    assert_eq!(shop.request_link(EMAIL).await, Some(Reason::AttemptOpen));

    shop.gateways().fault = None;
    shop.round().await;
    assert_eq!(shop.status().await.obstacle, None);
}

#[tokio::test]
async fn refused_void_of_a_disputed_link_is_shown() {
    let fault = (VoidLink, Refusal(403, "UNAUTHORIZED"));
    let mut shop = after_first_request(Some(fault)).await;
    let reference = SettlementReference::new("case-1").unwrap();
    shop.apply(&RefundStep::OpenDispute { reference }.into_command(shop.payment.clone()));
    shop.round().await;
    assert_eq!(shop.status().await.obstacle, Some(Obstacle::LinkCallFailed));

    shop.gateways().fault = None;
    shop.round().await;
    assert_eq!(shop.status().await.obstacle, Some(Obstacle::Disputed));
}
