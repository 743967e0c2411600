//! A clerk's commands for refunds: claims, bounces, disputes and the refund policy.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::harness::{Cluster, free_port};
use crate::support::output::{assert_refused, stderr_of};
use crate::support::steps::{Steps as _, one_node};

/// One node with an order that `bank/first` has paid. Each further gateway in `due` gets such an
/// order too. Each of `due` has paid its gateway's order again.
fn start(due: &[&str]) -> (Cluster, String) {
    let cluster = one_node();

    let pay = |order: &str, gateway: &str, id: &str| {
        let names = format!("--gateway {gateway} --payment-id {id}");
        cluster.ok(&format!("order pay {order} {names} --method QRIS"));
    };
    let buy = |gateway: &str| {
        let placed = cluster.ok("order place --series CPN");
        let order = placed["order_id"].as_str().unwrap().to_owned();
        pay(&order, gateway, "first");
        order
    };
    let order = buy("bank");
    let mut orders = BTreeMap::from([("bank", order.clone())]);
    for name in due {
        let (gateway, id) = name.split_once('/').unwrap();
        pay(orders.entry(gateway).or_insert_with(|| buy(gateway)), gateway, id);
    }
    (cluster, order)
}

#[track_caller]
fn assert_says(cluster: &Cluster, line: &str, code: i32, words: &str) {
    assert_refused(&cluster.run(line), code, words);
}

fn column(cluster: &Cluster, line: &str, name: &str) -> Value {
    cluster.ok(line).as_array().unwrap().iter().map(|row| row[name].clone()).collect()
}

fn fields(record: &Value, names: &str) -> Value {
    names.split(' ').map(|name| record[name].clone()).collect()
}

#[test]
fn two_batches_never_get_the_same_refund() {
    let (cluster, _) = start(&["bank/a", "bank/b", "bank/c", "cash/d"]);
    let csv = String::from_utf8(cluster.run("refund list -o csv").stdout).unwrap();
    assert!(
        csv.starts_with("payment,order_id,amount_idr,due_at,reason,method,state,obstacle\nbank/a,"),
        "{csv}"
    );
    assert!(csv.ends_with(",already_paid,qris,due,automatic_off\n"), "{csv}");

    let monday = "refund claim --batch monday --limit 2";
    assert_eq!(column(&cluster, monday, "payment"), json!(["bank/a", "bank/b"]));
    assert_eq!(column(&cluster, "refund claim --gateway bank", "payment"), json!(["bank/c"]));
    assert_eq!(
        column(&cluster, monday, "payment"),
        json!(["bank/a", "bank/b"]),
        "a repeat claims no others"
    );
    assert_says(&cluster, monday, 0, "may have claimed 2 refunds");
    assert_says(&cluster, monday, 0, "--limit leaves out further refunds");
    assert_says(&cluster, "refund claim bank/a", 5, "REFUND_CLAIMED");
    assert_says(&cluster, "refund claim bank/a --limit 1", 2, "cannot be used with");
    assert_eq!(column(&cluster, "refund list", "payment"), json!(["cash/d"]));
    assert_says(&cluster, "refund list", 0, "left out: 3 refunds");
    assert_says(&cluster, "refund list --gateway cash", 0, "they need not match the filter");
    assert_eq!(
        column(&cluster, "refund list --all", "state"),
        json!(["in_flight", "in_flight", "in_flight", "due"])
    );
    assert_eq!(
        column(&cluster, "refund list --state in-flight --limit 2", "batch"),
        json!(["monday", "monday"])
    );
    assert_says(
        &cluster,
        "payment list --state refund-due",
        0,
        "Pay only from `stampede refund list`",
    );
    assert_says(&cluster, "report", 0, "Rp30 000 of what is due back is claimed");

    cluster.ok("refund settle bank/a --amount-idr 10000 --reference t-1");
    assert_says(&cluster, "refund unclaim --batch monday", 5, "--yes");
    assert_says(&cluster, "refund unclaim bank/c --batch monday --yes", 7, "no such claim");
    assert_eq!(
        column(&cluster, "refund unclaim --batch monday --yes", "payment"),
        json!(["bank/b"])
    );
    assert_eq!(column(&cluster, "refund unclaim bank/c --yes", "payment"), json!(["bank/c"]));

    let race = || column(&cluster, "refund claim", "payment").as_array().unwrap().clone();
    let mut claimed = std::thread::scope(|scope| {
        [(); 3].map(|()| scope.spawn(race)).map(|it| it.join().unwrap())
    })
    .concat();
    claimed.sort_by_key(Value::to_string);
    assert_eq!(
        claimed,
        ["bank/b", "bank/c", "cash/d"],
        "clerks who claim at once share the refunds"
    );
}

#[test]
fn batch_names_each_account_without_the_client_port() {
    const UNKNOWN_ORDER: &str = "0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d";
    let (cluster, _) = start(&[]);
    let pay = |order: &str, id: &str| {
        let line = format!("order pay {order} --gateway bank --payment-id {id} --amount-idr 7");
        cluster.ok(&line);
    };
    for (account, id) in [("shop.siti", "a"), ("007", "b")] {
        let order = cluster.ok(&format!("order place --series CPN --account {account}"));
        pay(order["order_id"].as_str().unwrap(), id);
    }
    pay(UNKNOWN_ORDER, "c");

    let claim = format!("refund claim --batch monday --server 127.0.0.1:{}", free_port());
    assert_eq!(column(&cluster, &claim, "account_id"), json!(["shop.siti", "007"]));
    let csv = String::from_utf8(cluster.run(&format!("{claim} -o csv")).stdout).unwrap();
    let ends = [",method,batch,doubt,account_id", ",monday,,shop.siti", ",,'007"];
    assert_eq!(csv.lines().count(), ends.len(), "{csv}");
    assert!(csv.lines().zip(ends).all(|(line, end)| line.ends_with(end)), "{csv}");
}

#[test]
fn refund_of_an_unreachable_buyer_is_parked_and_paid_later() {
    let (cluster, _) = start(&["bank/a", "bank/b"]);
    assert_says(&cluster, "refund claim --batch unreachable", 2, "name the payment");
    let parked = cluster.run("refund claim bank/a --batch unreachable");
    let advice = stderr_of(&parked);
    assert!(advice.contains("Do not pay it now") && !advice.contains("pay them"), "{advice}");

    assert_eq!(column(&cluster, "refund claim --batch monday", "payment"), json!(["bank/b"]));
    assert_eq!(column(&cluster, "refund list --all", "batch"), json!(["unreachable", "monday"]));
    assert_says(&cluster, "refund list --all", 0, "total Rp20 000");

    cluster.ok("refund unclaim bank/a --yes");
    assert_says(&cluster, "refund claim bank/a", 0, "pay them");
    cluster.ok("refund settle bank/a --amount-idr 10000 --reference t-1");
}

#[test]
fn bounce_undoes_the_transfer_that_exists_or_fails() {
    let (cluster, order) = start(&["bank/a"]);
    let settle = |reference: &str| {
        format!("refund settle bank/a --amount-idr 10000 --reference {reference}")
    };
    assert_says(&cluster, "refund bounce bank/a", 7, "has no payout");
    cluster.ok(&settle("2912/FTSCY/1"));
    assert_says(&cluster, "refund bounce bank/a --reference t-2 --yes", 7, "it has 2912-FTSCY-1.");
    assert_says(&cluster, "payment reinstate bank/a", 7, "stampede refund bounce");
    assert_says(&cluster, "refund bounce bank/a", 5, "--yes");
    assert_says(&cluster, "refund bounce bank/a --yes", 2, "--reference");
    let bounced = cluster.ok("refund bounce bank/a --reference 2912/FTSCY/1 --yes");
    assert_eq!(
        fields(&bounced, "undone made_due_idr replayed"),
        json!(["settlement", 10_000, false])
    );
    assert_eq!(column(&cluster, "refund list", "state"), json!(["bounced"]));
    assert_says(&cluster, &settle("2912/FTSCY/1"), 1, "TRANSFER_FAILED");

    // The mistyped reference was not recorded as failed, and a repeat leaves the new transfer
    // alone.
    cluster.ok(&settle("t-2"));
    assert_eq!(cluster.ok("refund bounce bank/a --reference 2912/FTSCY/1")["replayed"], true);
    let failed = format!("{} of Rp10 000", bounced["reference"].as_str().unwrap());
    let shown = [
        cluster.ok("payment get bank/a"),
        cluster.ok(&format!("order get {order}"))["payments"][1].clone(),
    ];
    for payment in &shown {
        assert_eq!(
            fields(payment, "method refund_state failed_transfers"),
            json!(["qris", "paid", [failed]])
        );
    }
    assert!(
        String::from_utf8_lossy(&cluster.run(&format!("order get {order}")).stdout)
            .contains(&failed)
    );
    cluster.ok("check invariants");
}

#[test]
fn dispute_holds_a_refund_and_a_won_one_gives_the_money_back_to_the_buyer() {
    let (cluster, _) = start(&["bank/a"]);
    for reference in ["d-1", "d-2"] {
        assert_eq!(
            cluster.ok(&format!("payment dispute bank/a --reference {reference}"))["open"],
            true
        );
    }
    let held = cluster.ok("payment get bank/a");
    assert_eq!(
        fields(&held, "refund_payer obstacle open_disputes"),
        json!(["nobody", "disputed", ["d-1", "d-2"]])
    );
    assert_eq!(cluster.ok("refund claim"), json!([]));
    assert_says(&cluster, "refund claim bank/a", 5, "PAYMENT_DISPUTED");
    assert_says(&cluster, "payment reinstate bank/a", 2, "one of d-1, d-2");
    cluster.ok("payment reinstate bank/a --reference d-2 --yes");
    assert_eq!(
        fields(&cluster.ok("payment reinstate bank/a --reference d-1 --yes"), "reference undone"),
        json!(["d-1", null])
    );
    assert_says(&cluster, "payment dispute bank/a --reference d-1", 0, "already ended");

    cluster.ok("payment reverse bank/first --kind chargeback --reference d-3 --yes");
    assert_says(
        &cluster,
        "refund bounce bank/first --reference d-3 --yes",
        7,
        "stampede payment reinstate",
    );
    assert_eq!(
        fields(
            &cluster.ok("payment reinstate bank/first --reference d-3 --yes"),
            "undone made_due_idr"
        ),
        json!(["chargeback", 10_000])
    );
    assert_eq!(
        column(&cluster, "refund list", "reason"),
        json!(["already_paid", "reversal_undone"])
    );

    let events = String::from_utf8(cluster.run("events --limit 11").stdout).unwrap();
    let names: Vec<_> = events
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap()["event"].clone())
        .collect();
    let opened = "dispute_opened";
    let failed = "transfer_failed";
    assert_eq!(
        names[4..],
        [opened, opened, failed, failed, "payment_reversed", "order_voided", failed]
    );
    cluster.ok("check invariants");
}

#[test]
fn turning_automatic_refunds_on_shows_their_sum_and_asks() {
    let (cluster, _) = start(&["xendit/a", "xendit/b", "midtrans/c", "bank/d"]);
    let order = cluster.ok("order place --series CPN")["order_id"].as_str().unwrap().to_owned();
    cluster
        .ok(&format!("order pay {order} --gateway xendit --payment-id large --amount-idr 70000"));
    let policy = || {
        fields(
            &cluster.ok("settings get"),
            "refund_policy_version automatic_refunds daily_refund_cap_idr",
        )
    };
    let on = "settings set --automatic-refunds xendit --daily-refund-cap-idr 50.000";
    assert_says(
        &cluster,
        "settings set --automatic-refunds xendit --yes",
        2,
        "--daily-refund-cap-idr",
    );
    assert_says(&cluster, "settings set --yes", 2, "required");
    assert_says(&cluster, &format!("{on} --void-refund-percent 80"), 2, "cannot be used with");
    assert_says(&cluster, "settings set --second-clerk-above-idr 1000000", 5, "CALLER_UNKNOWN");
    assert_says(&cluster, on, 5, "2 refunds of Rp20 000");
    assert_eq!(policy(), json!([0, "off", 0]));

    cluster.ok(&format!("{on} --refund-dry-run true"));
    assert_says(&cluster, "refund list", 0, "refunds due: 5,");
    assert_says(&cluster, "settings set --refund-dry-run false --yes", 0, "2 refunds of Rp20 000");
    assert_eq!(
        (cluster.ok(on)["replayed"].clone(), policy()),
        (json!(true), json!([2, "xendit", 50_000]))
    );
    assert_eq!(
        column(&cluster, "refund list", "obstacle"),
        json!(["automatic_off", "automatic_off", "above_daily_cap"])
    );
    assert_says(&cluster, "settings set --daily-refund-cap-idr 70000", 5, "1 refund of Rp70 000");
    assert_says(&cluster, "refund retry bank/d", 0, "automatic refunds are off for this gateway");
    assert_says(&cluster, "refund abandon xendit/a", 7, "no such open attempt");
    assert_says(&cluster, "refund abandon xendit/a --attempt 1 --yes", 1, "ATTEMPT_STALE");
    assert_says(&cluster, "refund abandon xendit/a --attempt 1 --yes", 1, "may have the money");

    cluster.ok("settings set --automatic-refunds off");
    assert_says(&cluster, "refund list", 0, "refunds due: 5,");
    assert_eq!(cluster.ok("settings get")["policy_version"], 0, "the void policy is untouched");
}

#[test]
fn clerk_sees_and_books_a_refund_that_was_paid_twice() {
    let (cluster, _) = start(&["bank/a"]);
    cluster.ok("refund settle bank/a --amount-idr 10000 --reference t-1");
    let reverse = "payment reverse bank/a --kind refund --reference r-1 --yes";
    assert_says(&cluster, reverse, 0, "assumes that the gateway's refund r-1");

    let warning = String::from_utf8(cluster.run("payment get bank/a").stderr).unwrap();
    let (_, advice) = warning.split_once("`stampede ").unwrap();
    let (advice, _) = advice.split_once('`').unwrap();
    assert_says(&cluster, advice, 5, "--yes");
    assert_eq!(cluster.ok(&format!("{advice} --yes"))["undone"], "assumed_duplicate");

    let payment = cluster.ok("payment get bank/a");
    let shown = fields(&payment, "refund_state lost_idr assumed_duplicates");
    assert_eq!(shown, json!(["paid", 10_000, []]));
    let booked = column(&cluster, "books today --records gateway_refund", "payment");
    assert_eq!(booked, json!(["bank/a"]));
}
