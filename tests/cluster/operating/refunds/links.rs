//! Payout links, for refunds that the payment's gateway cannot pay.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::books::Fate::{Error, Lost, Unanswered};
use stampede_test_support::gateways::books::LinkState::{Claimed, Expired, Voided};
use stampede_test_support::gateways::books::Status::{self, Failed, Pending, Succeeded};
use stampede_test_support::gateways::xendit::links::disbursement;
use stampede_test_support::has_program;

use super::shop::{AMOUNT, EMAIL, LONG_LAG, NO_LAG, SHORT_LAG, Shop, settings};
use crate::harness::until;
use crate::security::rest::{bearer, curl};
use crate::support::steps::Steps as _;

const MISTYPED: &str = "sri.wulandri@buyer.example";
const BOUNCED: Status = Failed("INVALID_DESTINATION");

/// Gives the payment's latest link a disbursement with this status, and returns its notification.
fn disburse(shop: &Shop, id: &str, status: Status) -> Value {
    let mut charge = shop.gateways.charge(id);
    let link = charge.links.last_mut().unwrap();
    link.state = Claimed(status);
    disbursement(link).unwrap()
}

fn contains(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| contains(&entry.path(), text)),
        Err(_) => {
            path.is_file()
                && fs::read(path)
                    .is_ok_and(|bytes| bytes.windows(text.len()).any(|it| it == text.as_bytes()))
        }
    }
}

#[test]
fn link_pays_once_and_its_address_is_not_kept() {
    let shop = Shop::paying(3, NO_LAG);
    shop.owe_by_link("t-1", &[]);
    assert_eq!(shop.ask_once("t-1", "sri.wulandari"), "INVALID_FIELD");
    assert_eq!(shop.ask_once("t-none", EMAIL), "PAYMENT_UNKNOWN");
    let url = shop.make_link("t-1", EMAIL);
    let repeat = shop.rest("/v1/payments/midtrans/t-1/payout-link", Some(&json!({"email": EMAIL})));
    assert_eq!(repeat["url"], url);
    assert_eq!(repeat["expires_at_ms"], 4_102_444_800_500_u64);
    assert_eq!(repeat["refund"]["state"], "in_flight");

    // Only Xendit's own answer counts, not what a notification says.
    let mut untrue = shop.gateways.charge("t-1").links[0].clone();
    untrue.state = Claimed(Succeeded);
    shop.notify("xendit", &disbursement(&untrue).unwrap());
    assert_eq!(shop.refund("t-1")["state"], "in_flight");

    // The leader finds a link that has expired, and then one that has paid.
    shop.gateways.charge("t-1").links[0].state = Expired;
    assert_eq!(shop.until("t-1", "/obstacle", "link_failed")["state"], "needs_destination");
    shop.make_link("t-1", EMAIL);
    let completed = disburse(&shop, "t-1", Succeeded);
    shop.assert_paid_once("t-1", AMOUNT);
    assert_eq!(shop.notify("xendit", &completed), "replayed");
    assert_eq!(shop.ask("t-1", EMAIL), "REFUND_UNKNOWN");

    shop.notify("xendit", &disburse(&shop, "t-1", BOUNCED));
    assert_eq!(shop.refund("t-1")["state"], "needs_destination");
    shop.make_link("t-1", EMAIL);
    shop.notify("xendit", &disburse(&shop, "t-1", Succeeded));
    shop.assert_paid_once("t-1", AMOUNT);
    let link_id = shop.gateways.charge("t-1").links[2].id.clone();
    assert_eq!(shop.refund("t-1")["attempt"]["reference"], link_id);
    shop.assert_sound();

    until("every node has it all", || shop.cluster.same_digest());
    for node in shop.cluster.nodes() {
        let data = shop.cluster.data_dir(node);
        assert!(contains(&data, &link_id), "the search sees the entries");
        assert!(!contains(&data, "buyer.example"));
        assert!(!shop.cluster.log(node).contains("buyer.example"));
    }
}

#[test]
fn mistyped_address_is_corrected_until_its_link_is_claimed() {
    let shop = Shop::paying(1, LONG_LAG);
    let ids = ["t-unclaimed", "t-lagging", "t-claimed", "t-just-claimed"];
    for id in ids {
        shop.owe_by_link(id, &[]);
        shop.make_link(id, MISTYPED);
    }

    let url = shop.make_link("t-unclaimed", EMAIL);
    assert_eq!(shop.gateways.charge("t-unclaimed").links[0].state, Voided);
    assert_eq!(shop.ask("t-unclaimed", &EMAIL.to_uppercase()), url);

    shop.gateways.charge("t-lagging").hold_status();
    assert_eq!(shop.ask_once("t-lagging", EMAIL), "GATEWAY_UNAVAILABLE");
    assert_eq!(shop.gateways.charge("t-lagging").links[0].state, Voided);
    shop.gateways.charge("t-lagging").release_status();
    shop.make_link("t-lagging", EMAIL);

    shop.gateways.charge("t-just-claimed").hold_status();
    for id in ["t-claimed", "t-just-claimed"] {
        disburse(&shop, id, Pending);
        assert_eq!(shop.ask(id, EMAIL), "ATTEMPT_OPEN", "{id}");
    }
    shop.gateways.charge("t-just-claimed").release_status();

    for id in ids {
        shop.notify("xendit", &disburse(&shop, id, Succeeded));
        shop.assert_paid_once(id, AMOUNT);
    }
    shop.assert_sound();
}

#[test]
fn link_that_ends_before_its_creation_is_recorded_needs_no_clerk() {
    let shop = Shop::paying(1, NO_LAG);
    for (id, status) in [("t-paid", Succeeded), ("t-failed", BOUNCED)] {
        shop.owe_by_link(id, &[]);
        shop.gateways.books().holds_responses = true;
        std::thread::scope(|scope| {
            scope.spawn(|| shop.ask_once(id, EMAIL));
            until("Xendit has made the link", || shop.requests(id) > 0);
            shop.notify("xendit", &disburse(&shop, id, status));
            shop.gateways.books().holds_responses = false;
        });
    }
    shop.assert_paid_once("t-paid", AMOUNT);
    assert_eq!(shop.until("t-failed", "/obstacle", "link_failed")["state"], "needs_destination");
    shop.make_link("t-failed", EMAIL);
    shop.assert_sound();
}

#[test]
fn link_whose_id_was_lost_is_followed_by_its_disbursement() {
    let shop = Shop::paying(1, SHORT_LAG);
    let ids = ["py-polled", "py-notified"];
    for id in ids {
        shop.owe_by_link(id, &[Unanswered(Pending)]);
        assert_eq!(shop.ask(id, EMAIL), "ATTEMPT_OPEN");
    }
    assert_eq!(shop.ask("py-polled", MISTYPED), "ATTEMPT_OPEN");

    // An unclaimed link has no disbursement, so the lack of one proves nothing.
    std::thread::sleep(SHORT_LAG.repeat_after());
    shop.until_examined(&ids);
    for id in ids {
        assert_eq!(shop.refund(id)["state"], "in_flight", "{id}");
    }
    let completed = disburse(&shop, "py-polled", Succeeded);
    shop.assert_paid_once("py-polled", AMOUNT);
    assert_eq!(shop.refund("py-polled")["attempt"]["reference"], completed["id"]);

    // Xendit has to repeat a notification until its status shows the same.
    for (status, state) in [(Succeeded, "paid"), (BOUNCED, "needs_destination")] {
        shop.gateways.charge("py-notified").hold_status();
        let notification = disburse(&shop, "py-notified", status);
        assert_eq!(shop.notify_once("xendit", &notification).0, 503, "{status:?}");
        shop.gateways.charge("py-notified").release_status();
        shop.notify("xendit", &notification);
        shop.until("py-notified", "/state", state);
    }
    shop.make_link("py-notified", EMAIL);
    shop.assert_sound();
}

#[test]
fn unknown_outcome_never_leads_to_a_second_link() {
    let shop = Shop::paying(1, SHORT_LAG);
    // A rejection ends an attempt only if no earlier request can have made the link.
    let poor = Error(400, "INSUFFICIENT_BALANCE");
    shop.owe_by_link("py-1", &[poor, Lost, poor]);
    for state in ["needs_destination", "in_flight"] {
        assert_eq!(shop.ask("py-1", EMAIL), "GATEWAY_REJECTED");
        assert_eq!(shop.refund("py-1")["state"], state);
    }
    shop.make_link("py-1", EMAIL);
    assert_eq!(shop.keys("py-1"), 1);
    assert_eq!(shop.gateways.charge("py-1").links[0].key, "stampede-refund-1-xendit_py-1");

    // Xendit documents no notification with a link's own id. Here one stands in for a link of
    // feature level 2, whose address the ledger does not know.
    shop.owe_by_link("py-2", &[Unanswered(Pending)]);
    assert_eq!(shop.ask("py-2", EMAIL), "ATTEMPT_OPEN");
    let link = shop.gateways.charge("py-2").links[0].clone();
    shop.notify("xendit", &json!({"id": link.id, "external_id": link.key, "status": "PENDING"}));
    shop.make_link("py-2", EMAIL);
    assert_eq!(shop.gateways.charge("py-2").links[0].state, Voided);
}

#[test]
fn refund_that_no_link_can_pay_is_offered_to_a_clerk() {
    let shop = Shop::paying(1, NO_LAG);
    let refusals = [Error(400, "INSUFFICIENT_BALANCE"), Error(400, "API_VALIDATION_ERROR")];
    shop.owe_by_link("py-1", &refusals);
    for obstacle in ["link_low_balance", "link_rejected"] {
        assert_eq!(shop.ask("py-1", EMAIL), "GATEWAY_REJECTED");
        assert_eq!(shop.refund("py-1")["obstacle"], obstacle);
    }

    assert_eq!(shop.clerks_list(), ["xendit/py-1"]);
    assert_eq!(shop.ask("py-1", EMAIL), "REFUND_NOT_AUTOMATIC");
    shop.assert_sound();
}

#[test]
fn link_needs_a_payment_that_the_gateway_still_holds() {
    let shop = Shop::paying(1, NO_LAG);
    ["t-denied", "t-disputed", "t-undone"].iter().for_each(|id| shop.owe_by_link(id, &[]));
    shop.gateways.charge("t-denied").status = Some("deny");
    assert_eq!(shop.ask("t-denied", EMAIL), "REFUND_NOT_AUTOMATIC");
    shop.assert_unsent("t-denied", "not_confirmed", "clerk");

    shop.make_link("t-disputed", EMAIL);
    shop.run("payment dispute midtrans/t-disputed --reference case-1");
    assert_eq!(shop.until("t-disputed", "/obstacle", "disputed")["attempt"]["state"], "failed");
    assert_eq!(shop.gateways.charge("t-disputed").links[0].state, Voided);
    assert_eq!(shop.ask("t-disputed", EMAIL), "PAYMENT_DISPUTED");

    // A clerk's word that a link has bounced does not pay it again.
    shop.make_link("t-undone", EMAIL);
    shop.notify("xendit", &disburse(&shop, "t-undone", Succeeded));
    let link_id = shop.gateways.charge("t-undone").links[0].id.clone();
    shop.run(&format!("refund bounce midtrans/t-undone --reference {link_id} --yes"));
    shop.run("refund retry midtrans/t-undone");
    shop.until("t-undone", "/state", "needs_destination");
    assert_eq!(shop.ask("t-undone", EMAIL), "REFUND_NOT_AUTOMATIC");
    assert_eq!(shop.until("t-undone", "/obstacle", "books_differ")["payer"], "clerk");
    assert_eq!(shop.requests("t-undone"), 1);
}

#[test]
fn link_that_a_chargeback_made_needless_is_voided_by_a_later_leader() {
    let mut shop = Shop::paying(1, NO_LAG);
    shop.owe_by_link("t-charged-back", &[]);
    shop.make_link("t-charged-back", "buyer@example.com");

    // The leader that records the chargeback cannot reach Xendit.
    let away = format!("gateways.xendit_api_address=127.0.0.1:{}", crate::harness::free_port());
    shop.cluster.kill(1);
    shop.cluster.start_with(1, &[&away]);
    shop.cluster.until_started(1);
    shop.run("payment reverse midtrans/t-charged-back --kind chargeback --reference c-1 --yes");
    shop.until("t-charged-back", "/state", "paid");
    assert_ne!(shop.gateways.charge("t-charged-back").links[0].state, Voided);

    shop.cluster.kill(1);
    shop.cluster.start_all();
    until("the link is void", || shop.gateways.charge("t-charged-back").links[0].state == Voided);
}

#[test]
fn portal_gets_links_only_for_its_own_orders() {
    if !has_program("curl") {
        return;
    }
    let (mut cluster, ca) = crate::security::secure(1);
    let gateways = Gateways::start();
    cluster.kill(1);
    cluster.settings.extend(settings(&cluster, &gateways, NO_LAG));
    cluster.start_all();
    let shop = Shop { cluster, gateways, node: 1 };
    shop.turn_on();
    let placed = shop.cluster.ok("order place --series CPN --account shop.buyer");
    let order = placed["order_id"].as_str().unwrap();
    shop.charge("py-1", order, AMOUNT, "ALFAMART", &[]);
    shop.cluster
        .run(&format!("order pay {order} --gateway xendit --payment-id py-1 --amount-idr 15000"));
    until("it needs a destination", || {
        shop.cluster.ok("refund list --all")[0]["state"] == "needs_destination"
    });

    let ask = |role: &str, name: &str| {
        let key = bearer(&shop.cluster, role, name);
        let url = format!(
            "https://{}/v1/payments/xendit/py-1/payout-link",
            shop.cluster.client_address(1)
        );
        let (_, body) = curl(&ca, &url, &["--header", &key], Some(&json!({"email": EMAIL})));
        body["url"].as_str().or(body["reason"].as_str()).unwrap().to_owned()
    };
    assert_eq!([ask("portal", "rival"), ask("clerk", "ani")], ["PAYMENT_UNKNOWN", "NOT_PERMITTED"]);
    let url = ask("portal", "shop");
    assert_eq!(url, shop.gateways.charge("py-1").links[0].url());
    assert_eq!(ask("portal", "latecomer"), "PAYMENT_UNKNOWN", "the open link is not shown either");
}
