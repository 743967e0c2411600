//! Payout links, for refunds that the payment's gateway cannot pay.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::Fate::{Error, Lost, Unanswered};
use super::{AMOUNT, Fate, Gateways, Shop, name_of, settings, start_all};
use crate::harness::until;
use crate::support::skip;

const EMAIL: &str = "sri.wulandari@buyer.example";

impl Shop {
    fn owe_by_link(&self, id: &str, fates: &[Fate]) {
        self.owe(id, "bank_transfer", fates);
        self.until(id, "/state", "needs_destination");
    }

    /// Returns the link's URL, or the reason of the error.
    fn ask(&self, id: &str, email: &str) -> String {
        let (_, body) = self.call(
            &format!("/v1/payments/{}/payout-link", name_of(id)),
            Some(&json!({"email": email})),
        );
        assert!(!body.to_string().contains(EMAIL), "{body}");
        body["url"].as_str().or(body["reason"].as_str()).unwrap().to_owned()
    }

    /// Asks again for as long as the result is unknown, as a portal does.
    fn link(&self, id: &str) -> String {
        let mut result = String::new();
        until("the result is known", || {
            result = self.ask(id, EMAIL);
            !["GATEWAY_UNAVAILABLE", "OUTCOME_UNKNOWN"].contains(&result.as_str())
        });
        result
    }

    /// Sets a link's status at Xendit, and returns its notification.
    fn end_link(&self, nth: usize, status: &str) -> Value {
        let link = &mut self.gateways.books().links[nth];
        link["status"] = status.into();
        link.clone()
    }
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
    let shop = Shop::paying(3);
    shop.owe_by_link("t-1", &[]);
    assert_eq!(shop.ask("t-1", "sri.wulandari"), "INVALID_FIELD");
    assert_eq!(shop.ask("t-none", EMAIL), "PAYMENT_UNKNOWN");
    assert_eq!(shop.link("t-1"), "https://payout.example/link-1");
    let repeat = shop.rest(
        "/v1/payments/midtrans/t-1/payout-link",
        Some(&json!({"email": "other@buyer.example"})),
    );
    let shown = json!([repeat["url"], repeat["expires_at_ms"], repeat["refund"]["state"]]);
    assert_eq!(shown, json!(["https://payout.example/link-1", 1_893_456_000_500_u64, "in_flight"]));
    assert_eq!(shop.gateways.books().links[0]["email"], EMAIL);

    // Only Xendit's own answer counts, not what a notification says.
    let mut untrue = shop.end_link(0, "PENDING");
    untrue["status"] = "COMPLETED".into();
    shop.notify("xendit", &untrue);
    assert_eq!(shop.payment("t-1")["refund"]["state"], "in_flight");

    // The leader finds a link that has expired, and then one that has paid.
    shop.end_link(0, "VOIDED");
    assert_eq!(shop.until("t-1", "/obstacle", "link_failed")["state"], "needs_destination");
    assert_eq!(shop.link("t-1"), "https://payout.example/link-2");
    let completed = shop.end_link(1, "COMPLETED");
    shop.assert_paid_once("t-1", AMOUNT);
    assert_eq!(shop.notify("xendit", &completed), "replayed");
    assert_eq!(shop.link("t-1"), "REFUND_UNKNOWN");

    shop.notify("xendit", &shop.end_link(1, "FAILED"));
    assert_eq!(shop.payment("t-1")["refund"]["state"], "needs_destination");
    assert_eq!(shop.link("t-1"), "https://payout.example/link-3");
    shop.notify("xendit", &shop.end_link(2, "COMPLETED"));
    shop.assert_paid_once("t-1", AMOUNT);
    shop.assert_sound();

    until("every node has it all", || shop.cluster.same_digest());
    for node in shop.cluster.nodes() {
        let data = shop.cluster.data_dir(node);
        assert!(contains(&data, "link-3"), "the search sees the entries");
        assert!(
            !contains(&data, "buyer.example") && !shop.cluster.log(node).contains("buyer.example")
        );
    }
}

#[test]
fn link_that_fails_before_its_creation_is_recorded_needs_no_clerk() {
    let shop = Shop::paying(1);
    shop.owe_by_link("t-1", &[]);
    shop.gateways.books().holds_responses = true;
    let address = shop.cluster.client_address(shop.node);
    let path = format!("/v1/payments/{}/payout-link", name_of("t-1"));
    let asking =
        std::thread::spawn(move || super::http(&address, &path, Some(&json!({"email": EMAIL}))));
    until("Xendit has made the link", || !shop.gateways.books().links.is_empty());
    shop.notify("xendit", &shop.end_link(0, "VOIDED"));
    shop.gateways.books().holds_responses = false;
    asking.join().unwrap();
    let refund = &shop.payment("t-1")["refund"];
    assert_eq!(
        json!([refund["state"], refund["obstacle"]]),
        json!(["needs_destination", "link_failed"])
    );
    assert_eq!(shop.link("t-1"), "https://payout.example/link-2");
}

#[test]
fn unknown_outcome_never_leads_to_a_second_link() {
    let shop = Shop::paying(1);
    shop.owe_by_link("py-1", &[Unanswered("PENDING")]);
    assert_eq!(shop.link("py-1"), "ATTEMPT_OPEN");
    assert_eq!(
        (shop.gateways.books().links.len(), &shop.payment("py-1")["refund"]["state"]),
        (1, &json!("in_flight"))
    );
    shop.notify("xendit", &shop.end_link(0, "COMPLETED"));
    shop.assert_paid_once("py-1", AMOUNT);

    // A rejection ends an attempt only if no earlier request can have made the link.
    let poor = Error(400, "INSUFFICIENT_BALANCE");
    shop.owe_by_link("py-2", &[poor, Lost, poor]);
    for state in ["needs_destination", "in_flight"] {
        assert_eq!(shop.link("py-2"), "GATEWAY_REJECTED");
        assert_eq!(shop.payment("py-2")["refund"]["state"], state);
    }
    assert_eq!(shop.link("py-2"), "https://payout.example/link-2");
    assert_eq!(shop.gateways.books().keys("py-2"), ["stampede-refund-1-xendit_py-2"; 4]);
}

#[test]
fn link_needs_a_payment_that_the_gateway_still_holds() {
    let shop = Shop::paying(1);
    ["t-denied", "t-disputed", "t-undone"].iter().for_each(|id| shop.owe_by_link(id, &[]));
    shop.gateways.books().charges.get_mut("t-denied").unwrap().status = Some("deny");
    assert_eq!(shop.link("t-denied"), "REFUND_NOT_AUTOMATIC");
    shop.assert_unsent("t-denied", "not_confirmed", "clerk");

    shop.link("t-disputed");
    shop.cluster
        .json(None, &["payment", "dispute", "midtrans/t-disputed", "--reference", "case-1"]);
    assert_eq!(shop.until("t-disputed", "/obstacle", "disputed")["attempt"]["state"], "failed");
    assert_eq!(shop.gateways.books().links[0]["status"], "VOIDED");
    assert_eq!(shop.link("t-disputed"), "PAYMENT_DISPUTED");

    // A clerk's word that a link has bounced does not pay it again.
    shop.link("t-undone");
    shop.notify("xendit", &shop.end_link(1, "COMPLETED"));
    shop.cluster
        .json(None, &["refund", "bounce", "midtrans/t-undone", "--reference", "link-2", "--yes"]);
    shop.cluster.json(None, &["refund", "retry", "midtrans/t-undone"]);
    shop.until("t-undone", "/state", "needs_destination");
    assert_eq!(shop.link("t-undone"), "REFUND_NOT_AUTOMATIC");
    assert_eq!(shop.until("t-undone", "/obstacle", "books_differ")["payer"], "clerk");
    assert_eq!(shop.gateways.books().links.len(), 2);
}

#[test]
fn portal_gets_links_only_for_its_own_orders() {
    if Command::new("curl").arg("--version").output().is_err() {
        return skip("curl");
    }
    let (mut cluster, _ca) = crate::security::secure(1);
    let gateways = Gateways::start();
    cluster.kill(1);
    cluster.settings.extend(settings(&cluster, &gateways));
    start_all(&mut cluster);
    let shop = Shop { cluster, gateways, node: 1 };
    shop.turn_on(&[]);
    let placed =
        shop.cluster.json(None, &["order", "place", "--series", "CPN", "--account", "shop.buyer"]);
    let order = placed["order_id"].as_str().unwrap();
    shop.charge("py-1", order, AMOUNT, "ALFAMART", &[]);
    shop.cluster.stampede(&[
        "order",
        "pay",
        order,
        "--gateway",
        "xendit",
        "--payment-id",
        "py-1",
        "--amount-idr",
        "15000",
    ]);
    until("it needs a destination", || {
        shop.cluster.json(None, &["refund", "list", "--all"])[0]["state"] == "needs_destination"
    });

    let ask = |role: &str, name: &str| {
        let file = shop.cluster.path(&format!("{name}.key"));
        shop.cluster.json(None, &["key", "create", role, name, "--file", file.to_str().unwrap()]);
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--noproxy", "*", "--max-time", "60", "--cacert"])
            .arg(shop.cluster.path("certs/ca.crt"));
        curl.args([
            "--header",
            &format!("Authorization: Bearer {}", fs::read_to_string(file).unwrap().trim()),
        ]);
        curl.args([
            "--header",
            "Content-Type: application/json",
            "--data",
            &json!({"email": EMAIL}).to_string(),
        ]);
        curl.arg(format!(
            "https://{}/v1/payments/xendit/py-1/payout-link",
            shop.cluster.client_address(1)
        ));
        let body: Value = serde_json::from_slice(&curl.output().unwrap().stdout).unwrap();
        body["url"].as_str().or(body["reason"].as_str()).unwrap().to_owned()
    };
    assert_eq!([ask("portal", "rival"), ask("clerk", "ani")], ["PAYMENT_UNKNOWN", "NOT_PERMITTED"]);
    assert_eq!(ask("portal", "shop"), "https://payout.example/link-1");
    assert_eq!(ask("portal", "latecomer"), "PAYMENT_UNKNOWN", "the open link is not shown either");
}
