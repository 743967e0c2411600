//! Requests with an unknown outcome: while a refund may have been paid, nothing else pays it.

use std::thread::sleep;

use stampede_test_support::gateways::books::Fate::{Answered, Error, Unanswered};
use stampede_test_support::gateways::books::Status::{Failed, Pending, Succeeded};

use super::shop::{AMOUNT, DAY, EMAIL, OUTAGE, QRIS, SHORT_LAG, Shop, name_of};
use crate::harness::until;
use crate::support::output::stderr_of;

/// Asserts that the first attempt is open, and that no new key, link or clerk pays the refund.
#[track_caller]
fn assert_in_doubt(shop: &Shop, id: &str, obstacle: &str) {
    let refund = shop.until(id, "/obstacle", obstacle);
    assert_eq!(refund["state"], "in_flight", "{id}");
    assert_eq!(refund["attempt"]["number"], 1, "{id}");
    assert_eq!(shop.keys(id), 1, "{id}");
    assert_eq!(shop.ask(id, EMAIL), "REFUND_NOT_AUTOMATIC", "{id}");
    assert!(!shop.clerks_list().contains(&name_of(id)), "{id}");
}

/// Makes refunds due whose requests keep failing without an effect, and waits for the first ones.
fn shop_with_outage(ids: &[&str]) -> Shop {
    let shop = Shop::open(1, SHORT_LAG);
    for id in ids {
        shop.owe(id, QRIS, &[]);
        shop.gateways.charge(id).usual_fate = OUTAGE;
    }
    shop.turn_on();
    until("the requests have arrived", || ids.iter().all(|id| shop.requests(id) > 0));
    shop
}

/// Returns how many requests the ledger has permitted for the latest attempt.
fn sends(shop: &Shop, id: &str) -> u64 {
    shop.refund(id)["attempt"]["sends"].as_u64().unwrap()
}

#[test]
fn duplicate_keeps_the_attempt_open_however_long_the_status_lags() {
    let shop = Shop::open(1, SHORT_LAG);
    let paid = ["t-1", "py-1", "qrpy_1"];
    paid.iter().for_each(|id| shop.owe(id, QRIS, &[Unanswered(Succeeded)]));
    shop.owe("py-failed", QRIS, &[Unanswered(Failed("ACCOUNT_NOT_FOUND"))]);
    shop.owe("py-forgotten", QRIS, &[Unanswered(Succeeded)]);
    shop.gateways.charge("py-forgotten").forgets_keys = true;
    for charge in shop.gateways.books().charges.values_mut() {
        charge.hold_status();
    }
    shop.turn_on();

    let duplicates = ["t-1", "py-1", "qrpy_1", "py-failed"];
    for id in duplicates {
        let refund = shop.until(id, "/obstacle", "duplicate_request");
        assert_eq!(refund["attempt"]["reference"], refund["attempt"]["key"], "{id}");
    }
    let sent = duplicates.map(|id| shop.requests(id));
    sleep(SHORT_LAG.repeat_after());
    shop.until_examined(&duplicates);
    assert_eq!(duplicates.map(|id| shop.requests(id)), sent);
    duplicates.iter().for_each(|id| assert_in_doubt(&shop, id, "duplicate_request"));

    // A gateway that has forgotten the key refuses a repeat only because nothing is left to refund.
    until("a refused repeat is repeated", || shop.requests("py-forgotten") >= 3);
    assert_in_doubt(&shop, "py-forgotten", "outcome_unknown");

    for charge in shop.gateways.books().charges.values_mut() {
        charge.release_status();
    }
    paid.iter().for_each(|id| shop.assert_paid_once(id, AMOUNT));
    shop.assert_paid_once("py-forgotten", AMOUNT);
    let id_at_xendit = shop.gateways.charge("py-1").refunds[0].id.clone();
    assert_eq!(shop.refund("py-1")["attempt"]["reference"], id_at_xendit);
    let failed = shop.until("py-failed", "/obstacle", "gateway_rejected");
    assert_eq!(failed["attempt"]["reference"], failed["attempt"]["key"]);
    shop.assert_sound();
}

#[test]
fn refused_repeat_ends_the_attempt_only_if_the_method_cannot_be_refunded() {
    let left_open = [
        ("t-rejected", Error(200, "412"), "outcome_unknown"),
        ("py-rejected", Error(403, "INELIGIBLE_TRANSACTION"), "outcome_unknown"),
        ("t-closed", Error(200, "418"), "temporarily_refused"),
        ("py-poor", Error(400, "INSUFFICIENT_BALANCE"), "low_balance"),
    ];
    let ended = [
        ("py-never", Error(400, "REFUND_NOT_SUPPORTED"), "method_not_refundable"),
        ("py-in-full", Error(400, "PARTIAL_REFUND_NOT_SUPPORTED"), "partial_not_supported"),
    ];
    let shop = Shop::open(1, SHORT_LAG);
    for (id, refusal, _) in left_open.into_iter().chain(ended) {
        shop.owe(id, QRIS, &[OUTAGE]);
        shop.gateways.charge(id).usual_fate = refusal;
    }
    shop.turn_on();

    for (id, _, obstacle) in ended {
        assert_eq!(shop.until(id, "/obstacle", obstacle)["state"], "needs_destination", "{id}");
    }
    for (id, _, obstacle) in left_open {
        until("the repeat is refused", || shop.requests(id) >= 2);
        assert_in_doubt(&shop, id, obstacle);
        shop.gateways.charge(id).usual_fate = Answered(Succeeded);
    }
    for (id, ..) in left_open {
        shop.assert_paid_once(id, AMOUNT);
        assert_eq!(shop.keys(id), 1, "{id}");
    }
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn attempt_stays_open_while_its_request_may_not_be_repeated() {
    let ids = ["py-disputed", "py-1"];
    let shop = shop_with_outage(&ids);
    let assert_not_repeated = |id: &str, sent: u64, why: &str| {
        shop.until_examined(&[id]);
        assert_eq!(sends(&shop, id), sent, "{why}");
        assert_in_doubt(&shop, id, "outcome_unknown");
    };

    shop.turn_off();
    let [sent_disputed, sent] = ids.map(|id| sends(&shop, id));
    sleep(SHORT_LAG.repeat_after());
    assert_not_repeated("py-1", sent, "the policy is off");

    // A repeat counts against the cap only on a later day.
    shop.set_clock_ahead(DAY);
    shop.turn_on_with("--daily-refund-cap-idr 10000");
    assert_not_repeated("py-1", sent, "the cap is too low");

    shop.run("payment dispute xendit/py-disputed --reference case-1");
    shop.turn_on();
    until("the request is repeated", || sends(&shop, "py-1") > sent);
    assert_not_repeated("py-disputed", sent_disputed, "the payment is disputed");

    shop.set_clock_ahead(8 * DAY);
    shop.until_examined(&["py-1"]);
    let sent = sends(&shop, "py-1");
    sleep(SHORT_LAG.repeat_after());
    assert_not_repeated("py-1", sent, "the key is older than seven days");
}

fn assert_claim_needs_confirmation(shop: &Shop, id: &str, doubt: &str) {
    let name = name_of(id);
    let refused = shop.cluster.stampede(&["refund", "claim", &name]);
    let said = stderr_of(&refused);
    assert_eq!(refused.status.code(), Some(5), "{said}");
    assert!(said.contains(doubt) && !said.contains("pay them"), "{said}");
    assert_eq!(shop.refund(id)["state"], "due");

    let claimed = shop.cluster.json(None, &["refund", "claim", &name, "--yes"]);
    assert_eq!(claimed[0]["doubt"], doubt);
    assert_eq!(shop.until(id, "/state", "in_flight")["obstacle"], doubt);
}

#[test]
fn attempt_ends_once_its_request_can_never_be_repeated() {
    let shop = shop_with_outage(&["py-less", "py-settled", "t-by-hand", "t-overtaken"]);
    for (id, amount) in [("py-less", 5_000), ("py-settled", AMOUNT)] {
        let flags = "--kind chargeback --reference case-1 --yes";
        shop.run(&format!("payment reverse xendit/{id} --amount-idr {amount} {flags}"));
    }
    shop.gateways.charge("t-by-hand").add_refund("dashboard", 1_000, Succeeded);
    // A lost history went on to the second attempt.
    let (first_key, _) = shop.gateways.charge("t-overtaken").requests[0].clone();
    let second_key = format!("{}-2", first_key.strip_suffix("-1").unwrap());
    shop.gateways.charge("t-overtaken").add_refund(&second_key, AMOUNT, Pending);

    let less = shop.until("py-less", "/attempt/number", 2);
    assert_eq!(less["attempt"]["amount_idr"], AMOUNT - 5_000);
    assert_eq!(shop.until("py-settled", "/attempt/state", "failed")["state"], "paid");
    assert_eq!(shop.until("t-by-hand", "/obstacle", "books_differ")["payer"], "clerk");
    assert_eq!(shop.clerks_list(), [""; 0]);

    assert_claim_needs_confirmation(&shop, "t-by-hand", "books_differ");

    shop.until("t-overtaken", "/attempt/number", 2);
    shop.gateways.charge("t-overtaken").refunds[0].status = Succeeded;
    shop.assert_paid_once("t-overtaken", AMOUNT);
    assert_eq!(shop.keys("t-overtaken"), 1);
    shop.assert_sound();
}
