//! Going back in time: revocations are kept, and the other writes are listed and can be put back.

use std::fs;

use serde_json::json;

use super::super::restored::{NewCluster, restore, serial_status, sold, started};
use super::super::{
    Folder, applied, assert_refused, backed_up, fields, json_lines, stdout_of, text,
};
use crate::harness::Cluster;
use crate::support::output::{elements, stderr_of};
use crate::support::steps::{Steps as _, one_node};

fn settle(cluster: &Cluster, payment: &str, amount: &str, reference: &str) {
    cluster.ok(&format!("refund settle {payment} --amount-idr {amount} --reference {reference}"));
}

#[test]
fn discarded_writes_are_listed_and_put_back_and_revocations_stay() {
    let mut old = one_node();
    let key = old.ok("key create clerk desk");
    let [stamped, voided] = [sold(&old, "CPN"), sold(&old, "CPN")];
    let refund =
        old.json(None, &["order", "void", text(&voided, "order_id"), "--yes"])["refund_idr"]
            .to_string();
    let point = applied(&old);
    let document = "ab".repeat(32);
    old.json(None, &["stamp", "apply", text(&stamped, "order_id"), "--sha256", &document]);
    let later = sold(&old, "CPN");
    settle(&old, text(&voided, "paid_by"), &refund, "t-1");
    old.json(None, &["key", "revoke", text(&key, "id")]);
    let unknown = old.ok("key create clerk later");
    old.json(None, &["key", "revoke", text(&unknown, "id")]);
    let name = old.ok("key revoke --role clerk --name leaver");
    let last = applied(&old);
    let folder = backed_up(&old);
    old.kill(1);

    let new = NewCluster::of(1);
    let file = old.path("lost.jsonl");
    let through = point.to_string();
    let args = restore(
        &folder,
        &["--through", &through, "--floor", "CPN=6", "--discarded", file.to_str().unwrap()],
    );
    fs::write(&file, "mine").unwrap();
    new.refuses(&args, 5, &["already exists"]);
    assert!(fs::read_to_string(&file).unwrap() == "mine" && !new.data_dir().exists());
    fs::remove_file(&file).unwrap();
    let restored = new.json(&args);
    assert_eq!(restored["revocations_repeated"], 2);
    let lines = fs::read_to_string(text(&restored, "discarded_file")).unwrap();
    let indexes = json_lines(&lines).into_iter().map(|line| line["index"].as_u64().unwrap());
    assert!(indexes.eq(point + 1..=last), "{lines}");

    let new = started(new);
    assert_eq!(new.ok("recover status")["refunds_held"], 0, "the payout is repeated");
    let keys = new.ok("key list");
    assert_eq!((keys.as_array().unwrap().len(), &keys[0]["revoked"]), (2, &json!(true)));
    let until = std::time::UNIX_EPOCH
        + std::time::Duration::from_millis(
            name["new_certificates_at_ms"].as_u64().unwrap() - 3_601_000,
        );
    assert_eq!(
        keys[1]["id"],
        format!("valid from {} or earlier", humantime::format_rfc3339_seconds(until))
    );
    assert_eq!([&stamped, &later].map(|order| serial_status(&new, order)), ["issued", "gap"]);
    new.json(None, &["recover", "receipts", text(&restored, "receipts_file")]);
    assert_eq!([&stamped, &later].map(|order| serial_status(&new, order)), ["stamped", "issued"]);
    new.json(None, &["recover", "finish", "--payouts", text(&restored, "payouts_file")]);
    assert_eq!(new.ok("refund list"), json!([]));
    new.ok("check invariants");
}

#[test]
fn report_admits_the_unknown_loss_and_lists_the_known_in_the_data_directory() {
    let mut old = one_node();
    let through = applied(&old).to_string();
    sold(&old, "CPN");
    let folder = backed_up(&old);
    old.kill(1);

    let whole = NewCluster::of(1);
    whole.refuses(&restore(&folder, &["--until", "2099-01-01T00:00:00Z"]), 7, &["in the future"]);
    let output = whole.run(&restore(&folder.copy(), &[]));
    assert_refused(&output, 0, &["stampede recover status"]);
    assert!(stdout_of(&output).contains("0 known, and an unknown number"), "{output:?}");
    assert!(
        !stderr_of(&output).contains("replaying")
            && !whole.data_dir().join("discarded.jsonl").exists()
    );

    let earlier = NewCluster::of(1);
    let restored = earlier.json(&restore(&folder, &["--through", &through, "--hold"]));
    assert_eq!(
        restored["discarded_file"],
        earlier.data_dir().join("discarded.jsonl").to_str().unwrap()
    );
    assert_eq!(fields(&restored, &["payouts_file", "traffic_held"]), json!([null, true]));
    assert_eq!(started(earlier).ok("recover status")["traffic_held"], true);
}

#[test]
fn payout_that_bounced_in_the_discarded_writes_is_due_and_not_listed() {
    let mut old = one_node();
    let folder = Folder::new();
    let orders = [(); 4].map(|()| sold(&old, "CPN"));
    let refunds = orders.each_ref().map(|it| {
        old.json(None, &["order", "void", text(it, "order_id"), "--yes"])["refund_idr"].to_string()
    });
    let [bounced, paid_again, reversed, kept] =
        orders.each_ref().map(|order| text(order, "paid_by"));
    let amount = &refunds[0];
    settle(&old, kept, amount, "t-0");
    let through = applied(&old).to_string();
    for payment in [bounced, paid_again] {
        settle(&old, payment, amount, "t-1");
    }
    let reverse = format!("payment reverse {reversed} --kind refund --reference r-1");
    old.ok(&format!("{reverse} --amount-idr {amount} --yes"));
    for (payment, reference) in
        [(bounced, "t-1"), (paid_again, "t-1"), (reversed, "r-1"), (kept, "t-0")]
    {
        old.ok(&format!("refund bounce {payment} --reference {reference} --yes"));
    }
    settle(&old, paid_again, amount, "t-2");
    folder.json(&old, "create", &[]);
    old.kill(1);

    let new = NewCluster::of(1);
    let restored = new.json(&restore(&folder, &["--through", &through]));
    let listed = fs::read_to_string(text(&restored, "payouts_file")).unwrap();
    assert_eq!(
        listed,
        format!("payment,amount,reference,status\n\"{paid_again}\",{amount},\"t-2\",paid\n")
    );
    let new = started(new);
    new.json(None, &["recover", "finish", "--payouts", text(&restored, "payouts_file")]);
    let due = new.ok("refund list");
    assert_eq!(
        elements(&due).map(|refund| text(refund, "payment")).collect::<Vec<_>>(),
        [bounced, reversed, kept]
    );
    assert_eq!(new.ok(&format!("payment get {paid_again}"))["reference"], "t-2");
}
