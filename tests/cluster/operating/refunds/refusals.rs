//! Refusals of a first request: a final one ends the tries, and a temporary one does not.

use std::time::Instant;

use stampede_test_support::gateways::books::Fate::{Answered, Error};
use stampede_test_support::gateways::books::Status::{Failed, Pending, Succeeded};

use super::shop::{ACCOUNT, AMOUNT, DAY, FAILED, NO_LAG, QRIS, RETRY_INTERVAL, Shop};
use crate::harness::until;

/// The failed transfers after which a refund needs a destination, unless their cause is temporary.
const FAILURES_MAX: usize = 5;

#[test]
fn rejection_says_why_and_ends_the_tries() {
    let shop = Shop::paying(1, NO_LAG);
    let cases = [
        ("t-1", vec![Error(200, "412")], "gateway_rejected"),
        ("py-1", vec![Error(403, "INELIGIBLE_TRANSACTION")], "gateway_rejected"),
        ("py-2", vec![Error(400, "REFUND_NOT_SUPPORTED")], "method_not_refundable"),
        ("py-3", vec![Answered(FAILED); FAILURES_MAX], "too_many_failures"),
        ("py-4", vec![Answered(Failed("ACCOUNT_NOT_FOUND"))], "gateway_rejected"),
    ];
    cases.iter().for_each(|(id, fates, _)| shop.owe(id, QRIS, fates));
    shop.owe("py-duplicate", QRIS, &[Answered(Failed("DUPLICATE_ERROR"))]);
    shop.owe("t-account", ACCOUNT, &[]);
    shop.owe_part("t-whole-only", "shopeepay", &[]);
    for (id, fates, obstacle) in &cases {
        assert_eq!(shop.until(id, "/obstacle", *obstacle)["state"], "needs_destination");
        assert_eq!(shop.requests(id), fates.len(), "{id}");
    }
    assert_eq!(shop.until("py-duplicate", "/obstacle", "books_differ")["payer"], "clerk");
    shop.assert_unsent("t-account", "method_not_refundable", "portal");
    shop.assert_unsent("t-whole-only", "partial_not_supported", "portal");

    shop.run("refund retry midtrans/t-1");
    shop.assert_paid_once("t-1", AMOUNT);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn temporary_refusal_is_retried_until_the_window_closes() {
    // Midtrans' reference for refunds lacks 418. Merchants' logs show it.
    let at_midtrans = Error(200, "418");
    let at_xendit = Error(400, "REFUND_TEMPORARILY_UNAVAILABLE");
    let cases = [
        ("t-year", "shopeepay", at_midtrans),
        ("py-year", "SHOPEEPAY", at_xendit),
        ("t-week", QRIS, at_midtrans),
        ("py-no-window", "BRI_DIRECT_DEBIT", at_xendit),
    ];
    let shop = Shop::open(1, NO_LAG);
    for (id, method, refusal) in cases {
        shop.owe(id, method, &[]);
        shop.gateways.charge(id).usual_fate = refusal;
    }
    shop.turn_on();
    for (id, ..) in cases {
        until("it is retried with new keys", || shop.keys(id) > FAILURES_MAX);
        assert_eq!(shop.until(id, "/obstacle", "temporarily_refused")["payer"], "automatic");
    }

    shop.turn_off();
    for (id, ..) in cases {
        shop.until(id, "/state", "due");
    }
    shop.set_clock_ahead(8 * DAY);
    for (id, _, refusal) in &cases[..2] {
        let mut charge = shop.gateways.charge(id);
        charge.fates.push_back(*refusal);
        charge.usual_fate = Answered(Succeeded);
    }
    shop.turn_on();
    for id in ["t-year", "py-year"] {
        shop.assert_paid_once(id, AMOUNT);
    }
    for id in ["t-week", "py-no-window"] {
        assert_eq!(shop.until(id, "/obstacle", "window_closed")["state"], "needs_destination");
    }
}

#[test]
fn transfer_that_fails_for_a_temporary_cause_is_retried_with_a_doubling_pause() {
    let shop = Shop::paying(1, NO_LAG);
    let poor = Failed("INSUFFICIENT_BALANCE");
    let begun = Instant::now();
    shop.owe("py-often", "DANA", &[Answered(poor); FAILURES_MAX + 2]);

    shop.owe("py-notified", "DANA", &[Answered(Pending)]);
    shop.until_accepted("py-notified");
    shop.notify_refund("py-notified", poor);
    shop.gateways.charge("py-notified").refunds[0].status = poor;
    shop.assert_paid_once("py-notified", AMOUNT);

    shop.assert_paid_once("py-often", AMOUNT);
    // The seven pauses add up to 127 intervals, less the rounding of the ledger's clock.
    assert!(begun.elapsed() >= 120 * RETRY_INTERVAL);
    shop.assert_sound();
}
