//! Each answer that a gateway can give to a refund, or fail to give.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};

use super::Fate::{Answered, Error, Lost, Unanswered};
use super::{AMOUNT, SERVER_KEY, Shop, name_of, settings, start_all};
use crate::harness::{Cluster, until};
use crate::operating::stderr;

fn xendit_event(shop: &Shop, event: &str, id: &str, nth: usize) -> Value {
    let mut refund = shop.gateways.books().refund(id, nth).clone();
    refund["id"] = refund["refund_id"].clone();
    refund["currency"] = "IDR".into();
    json!({"event": event, "data": refund})
}

fn midtrans_notification(shop: &Shop, id: &str) -> Value {
    let mut status = shop.gateways.books().midtrans_status(id);
    let signed = format!(
        "{}200{}{SERVER_KEY}",
        status["order_id"].as_str().unwrap(),
        status["gross_amount"].as_str().unwrap()
    );
    status["signature_key"] = hex::encode(Sha512::digest(signed)).into();
    status
}

#[test]
fn refund_is_paid_once_whatever_becomes_of_its_requests() {
    let shop = Shop::paying(1);
    let cases = [
        ("at-once", vec![]),
        ("response-lost", vec![Unanswered("SUCCEEDED")]),
        ("request-lost", vec![Lost]),
        ("both-lost", vec![Lost, Unanswered("SUCCEEDED")]),
        ("server-errors", vec![Error(500, "500"), Error(503, "503"), Error(202, "202")]),
        ("duplicate", vec![Error(409, "406")]),
        ("throttled", vec![Error(429, "429")]),
    ];
    let ids = |case: &str| [format!("t-{case}"), format!("py-{case}")];
    cases
        .iter()
        .for_each(|(case, fates)| ids(case).iter().for_each(|id| shop.owe(id, "qris", fates)));
    shop.owe("t-poor", "gopay", &[Error(200, "414"); 2]);
    shop.owe("py-poor", "DANA", &[Error(400, "INSUFFICIENT_BALANCE"); 2]);
    // The refund that succeeds is on the last page of the list.
    shop.owe(
        "py-failing",
        "DANA",
        &[Answered("FAILED"), Unanswered("FAILED"), Unanswered("SUCCEEDED")],
    );
    let parts =
        ["t-part", "py-part"].map(|id| (id, shop.owe_part(id, "qris", &[Unanswered("SUCCEEDED")])));

    for id in cases
        .iter()
        .flat_map(|(case, _)| ids(case))
        .chain(["t-poor", "py-poor", "py-failing"].map(String::from))
    {
        shop.assert_paid_once(&id, AMOUNT);
        shop.until(&id, "/attempt/state", "paid");
    }
    parts.into_iter().for_each(|(id, part)| shop.assert_paid_once(id, part));
    let keys = |id| shop.gateways.books().keys(id);
    let distinct = |id| keys(id).into_iter().collect::<BTreeSet<_>>().len();
    assert_eq!(
        [keys("t-response-lost").len(), keys("py-response-lost").len()],
        [1, 1],
        "a request that arrived is not repeated"
    );
    assert_eq!(
        [distinct("t-request-lost"), distinct("py-request-lost")],
        [1, 1],
        "a lost request keeps its key"
    );
    assert_eq!(
        [distinct("t-poor"), distinct("py-poor"), distinct("py-failing")],
        [3; 3],
        "an attempt that ended does not"
    );
    shop.assert_sound();
}

#[test]
fn rejection_says_why_and_ends_the_tries() {
    let shop = Shop::paying(1);
    let cases = [
        ("t-1", vec![Error(200, "412")], "gateway_rejected"),
        ("py-1", vec![Error(400, "INELIGIBLE_TRANSACTION")], "gateway_rejected"),
        ("py-2", vec![Error(400, "REFUND_NOT_SUPPORTED")], "method_not_refundable"),
        ("py-3", vec![Answered("FAILED"); 5], "too_many_failures"),
    ];
    cases.iter().for_each(|(id, fates, _)| shop.owe(id, "qris", fates));
    shop.owe("t-account", "bank_transfer", &[]);
    shop.owe("py-account", "BCA_VIRTUAL_ACCOUNT", &[]);
    shop.owe_part("t-whole-only", "shopeepay", &[]);
    for (id, fates, obstacle) in &cases {
        assert_eq!(shop.until(id, "/obstacle", *obstacle)["state"], "needs_destination");
        assert_eq!(shop.gateways.books().keys(id).len(), fates.len(), "{id}");
    }
    shop.assert_unsent("t-account", "method_not_refundable", "portal");
    shop.assert_unsent("py-account", "method_not_refundable", "portal");
    shop.assert_unsent("t-whole-only", "partial_not_supported", "portal");

    shop.cluster.json(None, &["refund", "retry", &name_of("t-1")]);
    shop.assert_paid_once("t-1", AMOUNT);
}

#[test]
fn open_attempt_blocks_a_clerk_and_is_followed_with_the_policy_off() {
    let shop = Shop::paying(1);
    let ids = ["t-1", "py-1"];
    ids.iter().for_each(|id| shop.owe(id, "qris", &[Answered("PENDING")]));
    for id in ids {
        until("the gateway has accepted it", || {
            shop.payment(id)["refund"]["attempt"]["reference"].as_str() > Some("")
        });
        let settle = shop.cluster.stampede(&[
            "refund",
            "settle",
            &name_of(id),
            "--amount-idr",
            "15000",
            "--reference",
            "TRF-1",
        ]);
        assert!(
            !settle.status.success() && stderr(&settle).contains("may be paying"),
            "{}",
            stderr(&settle)
        );
        assert_eq!(shop.payment(id)["refund"]["state"], "in_flight");
    }
    shop.set(&["--automatic-refunds", "off", "--payout-links", "false"]);
    let Shop { mut cluster, gateways, node } = shop;
    cluster.kill(1);
    ids.iter().for_each(|id| gateways.books().refund(id, 0)["status"] = "SUCCEEDED".into());
    start_all(&mut cluster);
    let shop = Shop { cluster, gateways, node };
    ids.iter().for_each(|id| shop.assert_paid_once(id, AMOUNT));
}

#[test]
fn notification_and_answer_record_one_refund_in_either_order() {
    let shop = Shop::paying(1);
    for (case, fate) in [("after", Answered("SUCCEEDED")), ("before", Unanswered("SUCCEEDED"))] {
        let midtrans = format!("t-{case}");
        let xendit = format!("py-{case}");
        for id in [&midtrans, &xendit] {
            let part = shop.owe_part(id, "qris", &[fate]);
            until("the gateway has paid", || !shop.gateways.books().paid(id).is_empty());
            if case == "after" {
                shop.assert_paid_once(id, part);
            }
            match *id == midtrans {
                true => shop.notify("midtrans", &midtrans_notification(&shop, id)),
                false => shop.notify("xendit", &xendit_event(&shop, "refund.succeeded", id, 0)),
            };
            assert_eq!(shop.payment(id)["refund"]["state"], "paid");
            shop.until(id, "/attempt/state", "paid");
            shop.assert_paid_once(id, part);
        }
    }
    shop.assert_sound();
}

#[test]
fn late_bounce_is_paid_again_only_if_the_gateway_confirms_it() {
    let shop = Shop::paying(1);
    for id in ["py-1", "py-2"] {
        shop.owe(id, "DANA", &[]);
        shop.assert_paid_once(id, AMOUNT);
    }
    shop.gateways.books().refund("py-1", 0)["status"] = "FAILED".into();
    shop.notify("xendit", &xendit_event(&shop, "refund.failed", "py-1", 0));
    shop.assert_paid_once("py-1", AMOUNT);
    assert_eq!(shop.gateways.books().keys("py-1").len(), 2);

    let mut untrue = xendit_event(&shop, "refund.failed", "py-2", 0);
    untrue["data"]["status"] = "FAILED".into();
    shop.notify("xendit", &untrue);
    assert_eq!(shop.until("py-2", "/obstacle", "books_differ")["payer"], "clerk");
    assert_eq!(shop.gateways.books().keys("py-2").len(), 1);
    shop.assert_sound();
}

#[test]
fn new_leader_looks_up_the_attempts_of_a_killed_one() {
    let mut shop = Shop::open(3);
    let cases = [
        ("t-1", Lost),
        ("py-1", Lost),
        ("t-2", Unanswered("SUCCEEDED")),
        ("py-2", Unanswered("SUCCEEDED")),
    ];
    cases.iter().for_each(|(id, fate)| shop.owe(id, "qris", &[*fate]));
    let leader = shop.cluster.until_leader();
    shop.turn_on(&[]);
    until("every attempt is committed", || shop.gateways.books().requests.len() >= cases.len());
    shop.cluster.kill(leader);
    shop.node = leader % 3 + 1;
    cases.iter().for_each(|(id, _)| shop.assert_paid_once(id, AMOUNT));
    assert_eq!(["t-2", "py-2"].map(|id| shop.gateways.books().keys(id).len()), [1, 1]);
}

#[test]
fn restored_cluster_adopts_what_its_lost_history_paid() {
    let mut shop = Shop::open(1);
    let parts = ["t-1", "py-1"].map(|id| (id, shop.owe_part(id, "qris", &[])));
    shop.owe("py-pending", "qris", &[Answered("FAILED"), Answered("PENDING")]);
    let folder = tempfile::tempdir().unwrap();
    let target = folder.path().to_str().unwrap();
    shop.cluster.json(None, &["backup", "create", target]);
    shop.turn_on(&[]);
    parts.into_iter().for_each(|(id, part)| shop.assert_paid_once(id, part));
    let lost_part = shop.owe_part("t-lost", "qris", &[]);
    shop.assert_paid_once("t-lost", lost_part);
    until("the second attempt is pending", || shop.gateways.books().paid("py-pending") == [AMOUNT]);
    shop.cluster.kill(1);

    let mut cluster = Cluster::new(1);
    cluster.settings = settings(&cluster, &shop.gateways);
    let mut restore = std::process::Command::new(env!("CARGO_BIN_EXE_stampede"));
    restore
        .args(["backup", "restore", target, "--floor", "CPN=1000"])
        .args(cluster.command(1).get_args().skip(1));
    let restored = restore.output().unwrap();
    assert!(restored.status.success(), "{}", stderr(&restored));
    start_all(&mut cluster);
    assert!(cluster.stampede_at(1, &["init"]).status.success());
    shop.cluster = cluster;

    // The backup is older than the policy.
    parts.into_iter().for_each(|(id, part)| shop.assert_paid_once(id, part));
    assert_eq!(shop.until("py-pending", "/state", "in_flight")["attempt"]["number"], 2);
    shop.gateways.books().refund("py-pending", 1)["status"] = "SUCCEEDED".into();
    shop.assert_paid_once("py-pending", AMOUNT);

    // A payment that overtakes its lost order still issues it, although its void was refunded.
    let order = shop.gateways.books().charges["t-lost"].order.clone();
    shop.record("t-lost", &order, 10_000);
    assert_eq!(shop.until("t-lost", "/state", "due")["reason"], "order_unknown");
    until("the leader has looked it up", || shop.cluster.log(1).contains("books_differ"));
    shop.rest("/v1/orders", Some(&json!({"order_id": order, "account_id": "shop.buyer", "series_code": "CPN", "quantity": 1})));
    until("the payment issues its order", || shop.payment("t-lost")["refund"].is_null());
    assert_eq!(shop.gateways.books().requests.len(), 5);
}

#[test]
fn backlog_of_several_pages_is_paid_while_the_other_gateway_is_down() {
    const EACH: usize = 300;
    let shop = Shop::open(1);
    let order = shop.place();
    let ids =
        (0..EACH).flat_map(|nth| [format!("t-{nth}"), format!("py-{nth}")]).collect::<Vec<_>>();
    for batch in ids.chunks(100) {
        batch.iter().for_each(|id| shop.charge(id, &order, AMOUNT, "qris", &[]));
        let payment = |id: &String| json!({"gateway": super::gateway_of(id), "payment_id": id, "order_id": order, "amount_idr": AMOUNT});
        let commands: Vec<_> =
            batch.iter().map(|id| json!({"record_payment": payment(id)})).collect();
        shop.rest("/v1/batches", Some(&json!({"commands": commands})));
    }
    // A rejected key is no verdict on a payment.
    shop.gateways.books().midtrans_error = Some(401);
    shop.turn_on(&[]);
    ids.iter().skip(1).step_by(2).for_each(|id| shop.assert_paid_once(id, AMOUNT));
    until("the leader reports it", || shop.cluster.log(1).contains("refunds_paused"));
    let waiting = shop.payment("t-0")["refund"].clone();
    assert_eq!(
        json!([waiting["state"], waiting["payer"], waiting["obstacle"]]),
        json!(["due", "automatic", ""])
    );

    shop.gateways.books().midtrans_error = None;
    ids.iter().step_by(2).for_each(|id| shop.assert_paid_once(id, AMOUNT));
    assert_eq!(shop.gateways.books().requests.len(), 2 * EACH);
    shop.assert_sound();
}
