//! Refunds of a second payment, which wait unless the seller holds the first.

use stampede_test_support::gateways::books::Status::Succeeded;

use super::shop::{ACCOUNT, EMAIL, NO_LAG, PRICE, QRIS, Shop};
use crate::support::output::stderr_of;

/// Has the buyer pay the order at the gateway, which then notifies.
fn pay(shop: &Shop, id: &str, order: &str, method: &'static str) {
    shop.charge(id, order, PRICE, method, &[]);
    shop.report(id);
}

#[test]
fn late_notification_of_a_payment_by_hand_is_not_refunded() {
    let shop = Shop::open(1, NO_LAG);
    let by_hand = [("py-1", "manual"), ("py-2", "xendit --payment-id 7001200002397")];
    for (id, gateway) in by_hand {
        let order = shop.place();
        shop.run(&format!("order pay {order} --gateway {gateway}"));
        pay(&shop, id, &order, QRIS);
        shop.assert_unsent(id, "same_money", "clerk");
    }
    assert_eq!(shop.clerks_list(), [""; 0]);
    assert_eq!(shop.run("refund claim").as_array().unwrap().len(), 0);
    let by_name = shop.cluster.stampede(&["refund", "claim", "xendit/py-1"]);
    assert!(!by_name.status.success() && stderr_of(&by_name).contains("in doubt (same_money)"));

    // A true second payment shows that the leader is at work.
    shop.turn_on();
    let order = shop.place();
    pay(&shop, "py-first", &order, QRIS);
    pay(&shop, "py-second", &order, QRIS);
    shop.assert_paid_once("py-second", PRICE);
    for (id, _) in by_hand {
        shop.assert_unsent(id, "same_money", "clerk");
        assert_eq!(shop.ask_once(id, EMAIL), "REFUND_NOT_AUTOMATIC");
    }

    // The clerk finds that this buyer did pay twice.
    let unconfirmed = shop.cluster.stampede(&["refund", "retry", "xendit/py-1"]);
    assert!(!unconfirmed.status.success() && stderr_of(&unconfirmed).contains("the same money"));
    shop.run("refund retry xendit/py-1 --yes");
    shop.assert_paid_once("py-1", PRICE);

    // A clerk refunds the other one in the gateway's dashboard.
    shop.gateways.charge("py-2").add_refund("dashboard", PRICE, Succeeded);
    assert_eq!(shop.notify_refund("py-2", Succeeded), "reversed");
    shop.assert_sound();
}

#[test]
fn gateway_must_confirm_that_the_seller_holds_the_first_payment() {
    let shop = Shop::open(1, NO_LAG);

    // The first payment went back, and that notification is lost.
    for (first, second, method) in [("py-a", "py-b", QRIS), ("py-c", "py-d", ACCOUNT)] {
        let order = shop.place();
        pay(&shop, first, &order, QRIS);
        shop.gateways.charge(first).add_refund("dashboard", PRICE, Succeeded);
        pay(&shop, second, &order, method);
    }

    // A portal reports a payment under an id of its own, and then under the gateway's.
    let order = shop.place();
    shop.record("t-invented", &order, PRICE);
    pay(&shop, "t-real", &order, QRIS);

    let order = shop.place();
    pay(&shop, "py-disputed", &order, QRIS);
    pay(&shop, "py-waiting", &order, QRIS);
    shop.run("payment dispute xendit/py-disputed --reference d-1");

    shop.turn_on();
    for id in ["py-b", "py-d", "t-real"] {
        shop.assert_unsent(id, "books_differ", "clerk");
    }
    shop.assert_unsent("py-waiting", "first_payment_returned", "clerk");
    assert_eq!(shop.clerks_list(), [""; 0]);

    shop.run("payment reinstate xendit/py-disputed --reference d-1 --yes");
    shop.assert_paid_once("py-waiting", PRICE);
    shop.assert_sound();
}
