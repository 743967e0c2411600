//! Each answer that a gateway can give to a refund, or fail to give.

use std::time::{Duration, Instant};

use serde_json::json;
use stampede_test_support::gateways::books::Fate::{Answered, Crashed, Error, Lost, Unanswered};
use stampede_test_support::gateways::books::Status::{Pending, Succeeded};

use super::shop::{
    AMOUNT, FAILED, NO_LAG, OUTAGE, QRIS, SHORT_LAG, Shop, Timing, name_of, payment_entry,
};
use crate::harness::until;
use crate::support::output::stderr_of;
use crate::support::steps::Steps as _;

/// Makes many refunds due, in batches.
fn owe_all(shop: &Shop, ids: &[String]) {
    let at_midtrans = shop.place();
    let at_xendit = shop.place();
    for batch in ids.chunks(100) {
        let mut commands = Vec::new();
        for id in batch {
            let order = if id.starts_with("t-") { &at_midtrans } else { &at_xendit };
            shop.charge(id, order, AMOUNT, QRIS, &[]);
            commands.push(json!({"record_payment": payment_entry(id, order, AMOUNT)}));
        }
        shop.rest("/v1/batches", Some(&json!({"commands": commands})));
    }
}

#[test]
fn refund_is_paid_once_whatever_becomes_of_its_requests() {
    let shop = Shop::paying(1, SHORT_LAG);
    // The fates, and the number of requests and of keys. Only an attempt that ended loses its key.
    let at_both = [
        ("outage", vec![OUTAGE, Error(503, "503"), Error(202, "202")], 4, 1),
        ("at-once", vec![], 1, 1),
        ("response-lost", vec![Unanswered(Succeeded)], 1, 1),
        ("crashed", vec![Crashed(Succeeded)], 1, 1),
        ("request-lost", vec![Lost], 2, 1),
        ("both-lost", vec![Lost, Unanswered(Succeeded)], 2, 1),
        ("throttled", vec![Error(429, "429")], 2, 2),
    ];
    let mut cases = Vec::new();
    for (case, fates, requests, keys) in at_both {
        cases.push((format!("t-{case}"), fates.clone(), requests, keys));
        cases.push((format!("py-{case}"), fates, requests, keys));
    }
    let failing = vec![Answered(FAILED), Unanswered(FAILED), Unanswered(Succeeded)];
    cases.extend([
        ("t-poor".to_owned(), vec![Error(200, "414"); 2], 3, 3),
        ("py-poor".to_owned(), vec![Error(400, "INSUFFICIENT_BALANCE"); 2], 3, 3),
        ("py-failing".to_owned(), failing.clone(), 3, 3),
        // The refund that succeeds is on the last page of the list.
        ("qrpy_failing".to_owned(), failing, 3, 3),
    ]);
    let begun = Instant::now();
    cases.iter().for_each(|(id, fates, ..)| shop.owe(id, QRIS, fates));
    let parts =
        ["t-part", "py-part"].map(|id| (id, shop.owe_part(id, QRIS, &[Unanswered(Succeeded)])));

    for (id, _, requests, keys) in &cases {
        shop.assert_paid_once(id, AMOUNT);
        shop.until(id, "/attempt/state", "paid");
        assert_eq!(shop.requests(id), *requests, "{id}");
        // On a busy machine a refusal can come too late, and then its key is kept.
        assert!(shop.keys(id) <= *keys, "{id}");
    }
    parts.into_iter().for_each(|(id, part)| shop.assert_paid_once(id, part));
    for id in ["t-outage", "py-outage"] {
        let (_, third_repeat_at) = shop.gateways.charge(id).requests[3];
        assert!(third_repeat_at >= begun + 3 * SHORT_LAG.repeat_after(), "{id}");
    }
    shop.assert_sound();
}

#[test]
fn open_attempt_blocks_a_clerk_and_is_followed_with_the_policy_off() {
    let mut shop = Shop::paying(1, NO_LAG);
    let ids = ["t-1", "py-1"];
    ids.iter().for_each(|id| shop.owe(id, QRIS, &[Answered(Pending)]));
    for id in ids {
        shop.until_accepted(id);
        let name = name_of(id);
        let settle = ["refund", "settle", &name, "--amount-idr", "15000", "--reference", "TRF-1"];
        let output = shop.cluster.stampede(&settle);
        assert!(!output.status.success());
        assert!(stderr_of(&output).contains("may be paying"), "{}", stderr_of(&output));
        assert_eq!(shop.refund(id)["state"], "in_flight");
    }
    shop.turn_off();
    shop.cluster.kill(1);
    for id in ids {
        shop.gateways.charge(id).refunds[0].status = Succeeded;
    }
    shop.cluster.start_all();
    ids.iter().for_each(|id| shop.assert_paid_once(id, AMOUNT));
}

#[test]
fn notification_and_answer_record_one_refund_in_either_order() {
    let shop = Shop::paying(1, SHORT_LAG);
    for (case, fate) in [("after", Answered(Succeeded)), ("before", Unanswered(Succeeded))] {
        for id in &[format!("t-{case}"), format!("py-{case}")] {
            let part = shop.owe_part(id, QRIS, &[fate]);
            until("the gateway has paid", || shop.requests(id) > 0);
            if case == "after" {
                shop.assert_paid_once(id, part);
            }
            shop.notify_refund(id, Succeeded);
            assert_eq!(shop.refund(id)["state"], "paid");
            shop.until(id, "/attempt/state", "paid");
            shop.assert_paid_once(id, part);
        }
    }
    shop.assert_sound();
}

#[test]
fn new_leader_looks_up_the_attempts_of_a_killed_one() {
    let mut shop = Shop::open(3, SHORT_LAG);
    let cases = [
        ("t-1", Lost),
        ("py-1", Lost),
        ("t-2", Unanswered(Succeeded)),
        ("py-2", Unanswered(Succeeded)),
    ];
    cases.iter().for_each(|(id, fate)| shop.owe(id, QRIS, &[*fate]));
    let leader = shop.cluster.until_leader();
    shop.turn_on();
    until("every attempt is committed", || shop.gateways.books().requests() >= cases.len());
    shop.cluster.kill(leader);
    shop.node = leader % 3 + 1;
    for (id, _) in cases {
        shop.assert_paid_once(id, AMOUNT);
        assert_eq!(shop.keys(id), 1, "{id}");
    }
    assert_eq!(["t-2", "py-2"].map(|id| shop.requests(id)), [1, 1]);
}

#[test]
fn backlog_of_several_pages_is_paid_while_the_other_gateway_is_down() {
    const EACH: usize = 300;
    let shop = Shop::open(1, NO_LAG);
    let ids: Vec<_> = (0..EACH).flat_map(|nth| [format!("t-{nth}"), format!("py-{nth}")]).collect();
    owe_all(&shop, &ids);
    // A rejected key is no verdict on a payment.
    shop.gateways.books().is_server_key_revoked = true;
    shop.turn_on();
    ids.iter().skip(1).step_by(2).for_each(|id| shop.assert_paid_once(id, AMOUNT));
    until("the leader reports it", || shop.cluster.log(1).contains("refunds_paused"));
    let waiting = shop.refund("t-0");
    assert_eq!(waiting["state"], "due");
    assert_eq!(waiting["payer"], "automatic");

    shop.gateways.books().is_server_key_revoked = false;
    ids.iter().step_by(2).for_each(|id| shop.assert_paid_once(id, AMOUNT));
    assert_eq!(shop.gateways.books().requests(), 2 * EACH);
    shop.assert_sound();
}

#[test]
fn xendit_gets_at_most_half_of_the_pace() {
    let shop = Shop::open(1, Timing { per_second: 10, ..NO_LAG });
    let ids: Vec<_> = (0..20).map(|nth| format!("py-{nth}")).collect();
    owe_all(&shop, &ids);
    let begun = Instant::now();
    shop.turn_on();
    until("every request has arrived", || shop.gateways.books().requests() >= ids.len());
    // Twenty take four seconds less a short burst, and would take two at the full pace.
    assert!(begun.elapsed() >= Duration::from_secs(3));
}
