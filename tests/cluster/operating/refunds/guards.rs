//! Guards that keep automatic refunds from becoming a way to take money.

use serde_json::json;
use stampede_test_support::gateways::books::Status::Pending;

use super::shop::{ACCOUNT, AMOUNT, NO_LAG, QRIS, Shop, payment_entry};

#[test]
fn nothing_is_paid_by_default_in_a_dry_run_or_above_the_cap() {
    let shop = Shop::open(1, NO_LAG);
    let ids = ["t-1", "t-2", "py-1"];
    ids.iter().for_each(|id| shop.owe(id, QRIS, &[]));
    shop.owe("t-account", ACCOUNT, &[]);
    shop.assert_unsent("t-1", "automatic_off", "clerk");
    assert_eq!(shop.gateways.books().calls, 0);

    shop.turn_on_with("--refund-dry-run true --daily-refund-cap-idr 30000");
    ids.iter().for_each(|id| shop.assert_unsent(id, "dry_run", "clerk"));
    shop.assert_unsent("t-account", "method_not_refundable", "clerk");

    shop.set("--refund-dry-run false");
    let states =
        || ids.map(|id| shop.refund(id)).map(|refund| json!([refund["state"], refund["obstacle"]]));
    let count = |state: &serde_json::Value| states().iter().filter(|it| *it == state).count();
    crate::harness::until("two are paid", || count(&json!(["paid", ""])) >= 2);
    assert_eq!(
        (count(&json!(["due", "daily_cap_reached"])), shop.gateways.books().requests()),
        (1, 2)
    );

    shop.set("--daily-refund-cap-idr 45000");
    ids.iter().for_each(|id| shop.assert_paid_once(id, AMOUNT));
}

#[test]
fn only_what_the_gateway_received_for_this_payment_is_refunded() {
    let shop = Shop::open(1, NO_LAG);
    for (prefix, unpaid) in [("t", "deny"), ("py", "AUTHORIZED")] {
        let id = |case| format!("{prefix}-{case}");
        shop.record(&id("invented"), &shop.place(), AMOUNT);
        let order = shop.place();
        shop.charge(&id("inflated"), &order, 1_000, ACCOUNT, &[]);
        shop.record(&id("inflated"), &order, AMOUNT);
        shop.charge(&id("of-another-order"), &shop.place(), AMOUNT, QRIS, &[]);
        shop.record(&id("of-another-order"), &shop.place(), AMOUNT);
        shop.owe(&id("unpaid"), QRIS, &[]);
        shop.owe(&id("refunded"), QRIS, &[]);
        shop.gateways.charge(&id("unpaid")).status = Some(unpaid);
        shop.gateways.charge(&id("refunded")).add_refund("dashboard", 1_000, Pending);
    }
    // One transaction, recorded under its order's id and again under its own.
    let order = shop.place();
    shop.charge("t-twice", &order, 10_000, QRIS, &[]);
    shop.record(&order, &order, 10_000);
    shop.record("t-twice", &order, 10_000);
    shop.owe("t-card", "credit_card", &[]);
    shop.gateways.charge("t-card").status = Some("capture");
    // Each of Xendit's older products has its own way to say that it has no such payment.
    let unknown = ["65fc00000000000000000000", "ewc_invented", "qrpy_invented", "fixed-invented"];
    for id in unknown {
        let mut payment = payment_entry(id, &shop.place(), AMOUNT);
        if id == "qrpy_invented" {
            payment["other_ids"] = json!(["pr-invented"]);
        }
        shop.rest("/v1/payments", Some(&payment));
    }

    shop.turn_on();
    unknown.iter().for_each(|id| shop.assert_unsent(id, "not_confirmed", "clerk"));
    for prefix in ["t", "py"] {
        for case in ["invented", "inflated", "of-another-order", "unpaid"] {
            shop.assert_unsent(&format!("{prefix}-{case}"), "not_confirmed", "clerk");
        }
        shop.assert_unsent(&format!("{prefix}-refunded"), "books_differ", "clerk");
    }
    shop.assert_unsent("t-twice", "same_money", "clerk");
    shop.run("refund retry midtrans/t-twice --yes");
    shop.assert_unsent("t-twice", "not_confirmed", "clerk");
    shop.assert_unsent("t-card", "not_settled", "automatic");
    shop.gateways.charge("t-card").status = None;
    shop.assert_paid_once("t-card", AMOUNT);
}

#[test]
fn refund_goes_to_its_own_transaction_of_an_order_id() {
    let shop = Shop::paying(1, NO_LAG);
    let order = shop.place();
    shop.charge("t-1", &order, AMOUNT, QRIS, &[]);
    shop.charge("t-2", &order, AMOUNT, QRIS, &[]);
    let payment = json!({"gateway": "midtrans", "payment_id": order, "order_id": order, "amount_idr": AMOUNT, "other_ids": ["t-1"]});
    shop.rest("/v1/payments", Some(&payment));
    shop.assert_paid_once("t-1", AMOUNT);
    assert_eq!(shop.requests("t-2"), 0);
    shop.record("t-2", &order, AMOUNT);
    shop.run("refund retry midtrans/t-2 --yes");
    ["t-2", "t-1"].iter().for_each(|id| shop.assert_paid_once(id, AMOUNT));
}
