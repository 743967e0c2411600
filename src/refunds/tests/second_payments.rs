//! The check of the payment that bought the stamps, before the order's second payment is refunded.

use serde_json::json;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{Command, OrderId, PaymentReport};

use super::shop::{ROUND_MS, Shop};
use crate::machine::Action;
use crate::statement::stub::{AMOUNT, ORDER, payment};

#[tokio::test]
async fn void_during_the_look_up_does_not_leave_the_refund_to_a_clerk() {
    let mut shop = Shop::start().await;
    shop.sell(2, "midtrans", PaymentMethod::Card);
    let order = OrderId::parse(ORDER).unwrap();
    shop.payment = payment("midtrans", &["py-2"]).name;
    shop.apply(&Command::from(PaymentReport::new(shop.payment.clone(), order, AMOUNT)));
    shop.state().now.0 += ROUND_MS;
    // Any entry moves the ledger's time past the status lag.
    shop.apply(&Command::from(PaymentReport::new(
        payment("midtrans", &["py-3"]).name,
        order,
        AMOUNT,
    )));
    let records = shop.records().await;
    let dry_run = Action::Explain(Obstacle::DryRun);
    let check = || shop.refunder.check_before_paying(&records, dry_run.clone());
    assert_eq!(check().await.unwrap(), dry_run);

    shop.gateways().respond("POST /refund", &json!({"refund_key": "first"}));
    assert_eq!(check().await.unwrap(), Action::Explain(Obstacle::BooksDiffer));

    shop.apply(&Command::new(stampede_domain::Action::VoidOrder {
        order,
        paid_by: None,
        is_seller_fault: true,
    }));
    assert_eq!(check().await.unwrap(), Action::Explain(Obstacle::StatusLagging));
}
