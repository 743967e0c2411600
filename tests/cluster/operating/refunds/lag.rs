//! Waits of `refunds.status_lag`, after each event that a gateway's status may not show yet.

use std::process::Command;
use std::time::Duration;

use stampede_test_support::gateways::books::Fate::{Answered, Crashed, Error};
use stampede_test_support::gateways::books::LinkState::Claimed;
use stampede_test_support::gateways::books::Status::{Pending, Succeeded};
use tempfile::TempDir;

use super::shop::{AMOUNT, EMAIL, FAILED, LONG_LAG, NO_LAG, OUTAGE, PRICE, QRIS, Shop, settings};
use crate::harness::{Cluster, until};
use crate::support::output::assert_ok;
use crate::support::steps::Steps as _;

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn difference_that_lag_can_explain_is_waited_out() {
    let shop = Shop::open(1, LONG_LAG);
    for (id, unpaid) in [("t-new", "pending"), ("py-new", "PENDING")] {
        shop.owe(id, QRIS, &[]);
        let mut charge = shop.gateways.charge(id);
        charge.status = Some(unpaid);
        charge.hold_status();
        charge.status = None;
    }
    shop.record("t-invented", &shop.place(), AMOUNT);
    shop.owe("py-reversed", QRIS, &[]);
    shop.gateways.charge("py-reversed").hold_status();
    shop.gateways.charge("py-reversed").add_refund("dashboard", 5_000, Succeeded);
    shop.notify_refund("py-reversed", Succeeded);
    shop.turn_on();
    for id in ["t-new", "py-new", "t-invented", "py-reversed"] {
        shop.assert_unsent(id, "status_lagging", "automatic");
    }
    for id in ["py-bounced", "py-not-bounced"] {
        shop.owe(id, "DANA", &[]);
        shop.assert_paid_once(id, AMOUNT);
        shop.notify_refund(id, FAILED);
        shop.until(id, "/obstacle", "status_lagging");
    }
    shop.owe_by_link("t-link", &[]);
    shop.gateways.charge("t-link").status = Some("pending");
    assert_eq!(shop.ask_once("t-link", EMAIL), "GATEWAY_UNAVAILABLE");
    assert_eq!(shop.clerks_list(), [""; 0]);

    // The status catches up.
    for id in ["t-new", "py-new", "py-reversed"] {
        shop.gateways.charge(id).release_status();
    }
    shop.gateways.charge("py-bounced").refunds[0].status = FAILED;
    shop.gateways.charge("t-link").status = None;
    for id in ["t-new", "py-new", "py-bounced"] {
        shop.assert_paid_once(id, AMOUNT);
    }
    shop.until("py-reversed", "/state", "paid");
    assert_eq!(shop.gateways.charge("py-reversed").paid(), [5_000, AMOUNT - 5_000]);
    shop.make_link("t-link", EMAIL);

    // A difference that outlasts the lag is real.
    shop.set_clock_ahead(LONG_LAG.status_lag);
    shop.assert_unsent("t-invented", "not_confirmed", "clerk");
    assert_eq!(shop.until("py-not-bounced", "/obstacle", "books_differ")["payer"], "clerk");
    assert_eq!(shop.requests("py-not-bounced"), 1);
    shop.assert_sound();
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn rejection_is_believed_only_after_the_lag() {
    let shop = Shop::open(1, LONG_LAG);
    shop.owe("t-rejected", QRIS, &[Error(200, "412"), Error(200, "412")]);
    shop.owe("t-by-hand", QRIS, &[Error(200, "412")]);
    shop.gateways.charge("t-by-hand").hold_status();
    shop.gateways.charge("t-by-hand").add_refund("dashboard", AMOUNT, Succeeded);
    shop.turn_on();
    for id in ["t-rejected", "t-by-hand"] {
        shop.until(id, "/obstacle", "status_lagging");
        assert_eq!(shop.ask_once(id, EMAIL), "REFUND_NOT_AUTOMATIC");
    }
    assert_eq!(shop.clerks_list(), [""; 0]);

    shop.gateways.charge("t-by-hand").release_status();
    shop.until("t-by-hand", "/obstacle", "books_differ");
    shop.set_clock_ahead(LONG_LAG.status_lag);
    shop.until("t-rejected", "/obstacle", "gateway_rejected");
    assert_eq!([shop.requests("t-by-hand"), shop.requests("t-rejected")], [1, 2]);
    shop.assert_sound();
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn abandoned_attempt_is_waited_out_and_looked_up_before_the_next() {
    let shop = Shop::paying(1, LONG_LAG);
    shop.owe("py-lost", QRIS, &[OUTAGE]);
    shop.until("py-lost", "/obstacle", "outcome_unknown");
    shop.owe_by_link("py-link", &[Crashed(Pending)]);
    assert_eq!(shop.ask_once("py-link", EMAIL), "GATEWAY_UNAVAILABLE");

    // The ledger lets a clerk abandon an attempt after ten minutes.
    shop.set_clock_ahead(Duration::from_secs(11 * 60));
    for id in ["py-lost", "py-link"] {
        shop.run(&format!("refund abandon xendit/{id} --attempt 1 --yes"));
        shop.run(&format!("refund retry xendit/{id}"));
        shop.until(id, "/obstacle", "status_lagging");
        assert_eq!(shop.requests(id), 1, "{id}");
    }

    shop.set_clock_ahead(LONG_LAG.status_lag);
    shop.assert_paid_once("py-lost", AMOUNT);
    shop.until("py-link", "/state", "needs_destination");
    shop.gateways.charge("py-link").links[0].state = Claimed(Succeeded);
    assert_eq!(shop.ask("py-link", EMAIL), "ATTEMPT_STALE");
    shop.assert_paid_once("py-link", AMOUNT);
    shop.assert_sound();
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn restored_cluster_adopts_what_its_lost_history_paid() {
    let mut shop = Shop::open(1, NO_LAG);
    let parts = ["t-1", "py-1"].map(|id| (id, shop.owe_part(id, QRIS, &[])));
    shop.owe("py-pending", QRIS, &[Answered(FAILED), Answered(Pending)]);
    shop.owe("t-unseen", QRIS, &[]);
    shop.gateways.charge("t-unseen").hold_status();
    let backup = back_up(&shop);

    shop.turn_on();
    parts.into_iter().for_each(|(id, part)| shop.assert_paid_once(id, part));
    let lost = [("midtrans", "t-lost"), ("xendit", "py-lost")];
    for (_, id) in lost {
        shop.assert_paid_once(id, shop.owe_part(id, QRIS, &[]));
    }
    for id in ["py-pending", "t-unseen"] {
        until("the gateway has the refund", || shop.gateways.charge(id).paid() == [AMOUNT]);
    }
    let sent = shop.gateways.books().requests();
    restore(&mut shop, &backup);

    // The backup is older than the policy.
    parts.into_iter().for_each(|(id, part)| shop.assert_paid_once(id, part));
    assert_eq!(shop.until("py-pending", "/state", "in_flight")["attempt"]["number"], 2);
    shop.gateways.charge("py-pending").refunds[1].status = Succeeded;
    shop.assert_paid_once("py-pending", AMOUNT);

    // A payment that overtakes its lost order still issues it, although its void was refunded.
    // Neither the leader's look-up nor a notification may record that refund first.
    for (gateway, id) in lost {
        let order = shop.gateways.charge(id).order.clone();
        shop.record(id, &order, PRICE);
        assert_eq!(shop.until(id, "/state", "due")["reason"], "order_unknown");
        until("the leader has looked it up", || shop.cluster.log(1).contains("books_differ"));

        let (status, body) = shop.notify_once(gateway, &shop.refund_notification(id, Succeeded));
        assert_eq!(status, 503, "{body}");
        assert!(body["message"].as_str().unwrap().contains("waits for an order"), "{body}");

        shop.place_as(&order);
        until("the payment issues its order", || shop.refund(id).is_null());
        assert_eq!(shop.notify_refund(id, Succeeded), "reversed");
    }

    // No attempt starts until the last requests of the lost history have had time to show.
    shop.run("recover finish --no-payouts");
    shop.turn_on();
    shop.owe("py-unpaid", QRIS, &[]);
    for id in ["t-unseen", "py-unpaid"] {
        shop.until(id, "/obstacle", "status_lagging");
    }
    shop.gateways.charge("t-unseen").release_status();
    shop.assert_paid_once("t-unseen", AMOUNT);
    assert_eq!(shop.gateways.books().requests(), sent);
    shop.set_clock_ahead(LONG_LAG.status_lag);
    shop.assert_paid_once("py-unpaid", AMOUNT);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn rest_of_a_payment_whose_void_was_lost_waits_for_a_clerk() {
    let mut shop = Shop::paying(1, NO_LAG);
    let backup = back_up(&shop);
    let part = shop.owe_part("t-voided", QRIS, &[]);
    shop.assert_paid_once("t-voided", part);
    restore(&mut shop, &backup);

    // This time the order's other payment arrives first.
    let order = shop.gateways.charge("t-voided").order.clone();
    shop.place_as(&order);
    shop.record("t-other", &order, PRICE);
    shop.record("t-voided", &order, PRICE);
    shop.run("recover finish --no-payouts");
    shop.set_clock_ahead(LONG_LAG.status_lag);
    assert_eq!(shop.until("t-voided", "/obstacle", "books_differ")["payer"], "clerk");
    assert_eq!(shop.gateways.charge("t-voided").paid(), [part]);

    shop.run("refund retry midtrans/t-voided");
    until("the rest is paid", || shop.gateways.charge("t-voided").paid() == [part, PRICE - part]);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn swapped_payment_goes_back_whole_unless_its_stamp_is_used() {
    let mut shop = Shop::paying(1, NO_LAG);
    let backup = back_up(&shop);
    restore(&mut shop, &backup);

    // The payment that the lost history returned as the second one now arrives first.
    for (id, is_used) in [("t-used", true), ("t-unused", false)] {
        let order = shop.place();
        let other = format!("{id}-other");
        shop.charge(id, &order, PRICE, QRIS, &[]);
        shop.charge(&other, &order, PRICE, QRIS, &[]);
        shop.gateways.charge(&other).add_refund("r-1", PRICE, Succeeded);
        shop.record(&other, &order, PRICE);
        shop.record(id, &order, PRICE);
        if is_used {
            shop.run(&format!("stamp apply {order} --sha256 {}", "a".repeat(64)));
        }
        shop.run(&format!("payment reverse midtrans/{other} --kind refund --reference r-1 --yes"));
    }
    shop.run("recover finish --no-payouts");
    shop.set_clock_ahead(LONG_LAG.status_lag);
    shop.assert_paid_once("t-unused", PRICE);
    shop.assert_unsent("t-used", "first_payment_returned", "clerk");
    shop.assert_sound();
}

#[test]
fn unpaid_stamp_holds_the_refund_until_a_clerk_decides() {
    let shop = Shop::open(1, NO_LAG);
    let order = shop.place();
    shop.charge("t-second", &order, PRICE, QRIS, &[]);
    shop.record("t-first", &order, PRICE);
    shop.record("t-second", &order, PRICE);
    shop.run(&format!("stamp apply {order} --sha256 {}", "a".repeat(64)));
    shop.run("payment reverse midtrans/t-first --kind refund --reference r-1 --yes");
    assert_eq!(shop.payment("t-first")["lost_idr"], PRICE);
    shop.turn_on();
    shop.assert_unsent("t-second", "first_payment_returned", "clerk");

    shop.run("refund retry midtrans/t-second --yes");
    shop.assert_paid_once("t-second", PRICE);
}

fn back_up(shop: &Shop) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    shop.cluster.json(None, &["backup", "create", folder.path().to_str().unwrap()]);
    folder
}

/// Replaces the shop's cluster with one that is restored from `backup`.
fn restore(shop: &mut Shop, backup: &TempDir) {
    let target = backup.path().to_str().unwrap();
    shop.cluster.kill(1);
    let mut cluster = Cluster::new(1);
    cluster.settings = settings(&cluster, &shop.gateways, LONG_LAG);
    let restored = Command::new(env!("CARGO_BIN_EXE_stampede"))
        .args(["backup", "restore", target, "--floor", "CPN=1000", "--yes", "--no-hold"])
        .args(cluster.command(1).get_args().skip(1))
        .output()
        .unwrap();
    assert_ok(&restored);
    cluster.start_all();
    assert!(cluster.stampede_at(1, &["init"]).status.success());
    shop.cluster = cluster;
}
