//! The five failures of September 2024 (`docs/concepts/guarantees.md`), as an integrator would meet
//! them. Each is either impossible or immediately visible.

use serde_json::Value;

use crate::harness::{Cluster, until};
use crate::support::output::elements;
use crate::support::steps::Steps as _;

fn refunds_due(cluster: &Cluster) -> Vec<(String, String)> {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let due = cluster.json(None, &["refund", "list", "--all"]);
    elements(&due).map(|refund| (text(&refund["payment"]), text(&refund["reason"]))).collect()
}

#[test]
fn paid_but_no_quota_payment_and_serials_are_atomic() {
    let mut cluster = Cluster::running();
    let order = cluster.place(2);
    let paid = cluster.pay_through("midtrans", &order, "p-1");
    let leader = cluster.until_leader();
    cluster.kill(leader);
    until("another leads", || cluster.leader().is_some());
    let found = cluster.json(None, &["order", "get", &order]);
    assert_eq!((&found["state"], &found["codes"]), (&"issued".into(), &paid["codes"]));
    // A payment that buys no stamps becomes a refund due in the same step, and is listed without a
    // search.
    let cancelled = cluster.place(1);
    cluster.json(None, &["order", "cancel", &cancelled]);
    assert_eq!(
        cluster.ok(&format!("order pay {cancelled} --gateway manual --payment-id p-2"))["outcome"],
        "refund_due_order_cancelled"
    );
    assert_eq!(refunds_due(&cluster), [("manual/p-2".to_owned(), "order_cancelled".to_owned())]);
}

#[test]
fn paid_twice_second_payment_is_a_full_refund_due() {
    let cluster = Cluster::running();
    let order = cluster.place(1);
    let first = cluster.pay_through("midtrans", &order, "p-1");
    assert_eq!(first["outcome"], "applied");
    // A repeated notification is the same payment. A second payment for the order is a different
    // one.
    assert_eq!(cluster.pay_through("midtrans", &order, "p-1")["replayed"], true);
    assert_eq!(
        cluster.pay_through("midtrans", &order, "p-2")["outcome"],
        "refund_due_already_paid"
    );
    let due = cluster.json(None, &["refund", "list"]);
    assert_eq!(
        (&due[0]["payment"], &due[0]["amount_idr"]),
        (&"midtrans/p-2".into(), &10_000.into())
    );
    assert_eq!(due.as_array().unwrap().len(), 1);
    assert_eq!(cluster.json(None, &["order", "get", &order])["codes"], first["codes"]);
}

#[test]
fn burned_stamp_retried_document_keeps_its_stamp() {
    let mut cluster = Cluster::running();
    let order = cluster.place(2);
    cluster.pay_through("midtrans", &order, "p-1");
    let document = "5a".repeat(32);
    let stamped = cluster.json(None, &["stamp", "apply", &order, "--sha256", &document]);
    // The connection broke and the leader died, so the client retries at another node.
    let leader = cluster.until_leader();
    cluster.kill(leader);
    until("another leads", || cluster.leader().is_some());
    let again = cluster.json(None, &["stamp", "apply", &order, "--sha256", &document]);
    assert_eq!((&again["code"], &again["replayed"]), (&stamped["code"], &true.into()));
    assert_eq!(
        cluster.json(None, &["order", "get", &order])["stamped"],
        1,
        "the second stamp is still there"
    );
    let verified = cluster
        .json(None, &["stamp", "verify", stamped["code"].as_str().unwrap(), "--sha256", &document]);
    assert_eq!(
        (&verified["status"], &verified["document_matches"]),
        (&"stamped".into(), &true.into())
    );
}

#[test]
fn unreachable_purchases_survive_loss_of_any_node() {
    let mut cluster = Cluster::running();
    for node in cluster.nodes() {
        cluster.kill(node);
        until("another leads", || cluster.leader().is_some_and(|leader| leader != node));
        let order = cluster.place(1);
        assert_eq!(
            cluster.pay_through("midtrans", &order, &format!("p-{node}"))["outcome"],
            "applied"
        );
        cluster.start(node);
        until("all hold the same", || cluster.same_digest());
    }
}

#[test]
fn unknown_one_query_lists_payments_without_stamps() {
    let cluster = Cluster::running();
    let bought = cluster.place(1);
    cluster.pay_through("midtrans", &bought, "with-stamps");
    cluster.pay_through("midtrans", &bought, "twice");
    let cancelled = cluster.place(1);
    cluster.json(None, &["order", "cancel", &cancelled]);
    cluster.pay_through("midtrans", &cancelled, "after-cancel");
    let voided = cluster.place(1);
    cluster.pay_through("midtrans", &voided, "voided");
    cluster.json(None, &["order", "void", &voided, "--yes"]);
    let nobody = "0192f0c1-2345-7abc-8def-0123456789ab";
    cluster.ok(&format!(
        "order pay {nobody} --gateway midtrans --payment-id stray --amount-idr 10000"
    ));
    let due = |payment: &str, reason: &str| (format!("midtrans/{payment}"), reason.to_owned());
    let expected = [
        due("twice", "already_paid"),
        due("after-cancel", "order_cancelled"),
        due("voided", "void"),
        due("stray", "order_unknown"),
    ];
    assert_eq!(refunds_due(&cluster), expected, "oldest first");
    let batch = cluster.json(None, &["refund", "claim"]);
    assert_eq!(batch.as_array().unwrap().len(), 3, "another system's payment is in no batch");

    // The books list only the payments that never had stamps.
    let query = ["books", "yesterday", "--through", "today", "--records", "unapplied_payment"];
    let records = cluster.json(None, &query);
    let records = records.as_array().unwrap();
    let payments: Vec<_> = records.iter().map(|record| &record["payment"]).collect();
    assert_eq!(payments, ["midtrans/twice", "midtrans/after-cancel", "midtrans/stray"]);

    // And one metric, with the same answer on each node: how many, why, and how much.
    until("all hold the same", || cluster.same_digest());
    let reasons = [
        ("order_unknown", 1, 10_000),
        ("order_cancelled", 1, 10_000),
        ("order_voided", 0, 0),
        ("already_paid", 1, 10_000),
        ("wrong_amount", 0, 0),
        ("no_stock", 0, 0),
        ("void", 1, 7_500),
    ];
    for node in cluster.nodes() {
        for (reason, orders, idr) in reasons {
            let gauge = |unit| {
                cluster.metric(node, &format!("stampede_refunds_due_{unit}{{reason=\"{reason}\"}}"))
            };
            assert_eq!(
                (gauge("orders"), gauge("amount_idr")),
                (Some(orders), Some(idr)),
                "{reason} at node {node}"
            );
        }
    }
}
