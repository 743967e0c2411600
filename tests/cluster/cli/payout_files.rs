//! `refund settle --file` against a running cluster: transfers that bounce, and other layouts.

use serde_json::{Value, json};

use crate::harness::{Cluster, free_port};
use crate::support::output::{elements, stderr_of};
use crate::support::steps::{Steps as _, one_node};

const ORDER_ID: &str = "0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d";
const HEADER: &str = "payment,amount,reference,status";

/// One node, with Rp20,000 due for each of `payments`. Each names its own unknown order, because
/// payments of one order at different gateways put each other's refunds in doubt.
fn start(payments: &[&str]) -> Cluster {
    let cluster = one_node();
    for name in payments {
        let (gateway, id) = name.split_once('/').unwrap();
        let order = uuid::Uuid::now_v7();
        let pay = format!("order pay {order} --gateway {gateway} --payment-id {id}");
        cluster.ok(&format!("{pay} --amount-idr 20000"));
    }
    cluster
}

fn column(rows: &Value, name: &str) -> Vec<String> {
    elements(rows).map(|row| row[name].as_str().unwrap_or_default().to_owned()).collect()
}

fn due(cluster: &Cluster) -> Vec<String> {
    let mut payments = column(&cluster.ok("refund list --all"), "payment");
    payments.sort();
    payments
}

/// Checks the exit code and the outcomes, and returns all that was printed.
#[track_caller]
fn settle(
    cluster: &Cluster,
    lines: &[&str],
    flags: &[&str],
    code: i32,
    outcomes: &[&str],
) -> String {
    let file = cluster.path("payouts.csv");
    std::fs::write(&file, lines.join("\n")).unwrap();
    let output = cluster.stampede(
        &[&["refund", "settle", "--file", file.to_str().unwrap(), "-o", "json"], flags].concat(),
    );
    let printed = String::from_utf8([&output.stdout[..], &output.stderr].concat()).unwrap();
    let rows = serde_json::from_slice(&output.stdout).unwrap_or(json!([]));
    assert!(
        output.status.code() == Some(code) && column(&rows, "outcome") == outcomes,
        "{}: {printed}",
        output.status
    );
    printed
}

#[test]
fn transfer_that_bounces_is_due_again_in_whatever_order_the_files_come() {
    let cluster = start(&["bank/a", "bank/b", "bank/c"]);
    let monday = [HEADER, "bank/a,20000,2912/FTSCY/WS95031,Berhasil", "bank/b,20000,,"];
    settle(&cluster, &monday, &[], 0, &["settled", "not_paid_out"]);
    let by_hand =
        cluster.ok("refund settle bank/a --amount-idr 20000 --reference 2912/FTSCY/WS95031");
    assert_eq!(by_hand["replayed"], true);
    let unclear = settle(&cluster, &[HEADER, "bank/a,20000,RTR-9,Retur"], &[], 12, &["refused"]);
    assert!(
        unclear.contains("stampede refund bounce bank/a --reference 2912-FTSCY-WS95031."),
        "{unclear}"
    );

    let tuesday = [
        HEADER,
        "bank/a,20000,2912/FTSCY/WS95031,Retur",
        "bank/b,20000,t-2,FAILED",
        "bank/c,20000,t-3,completed",
        "bank/c,20000,t-3,failed",
    ];
    for first in ["bounced", "already_bounced"] {
        settle(
            &cluster,
            &tuesday,
            &[],
            0,
            &[first, "not_paid_out", "not_paid_out", "not_paid_out"],
        );
    }
    let stale = [HEADER, monday[1], "bank/b,20000,t-2,SUCCEEDED", tuesday[3]];
    assert!(
        settle(&cluster, &stale, &[], 12, &["refused"; 3])
            .contains("has this transfer as failed or returned")
    );
    assert_eq!(due(&cluster), ["bank/a", "bank/b", "bank/c"]);

    settle(&cluster, &[HEADER, "bank/a,20000,t-4,success"], &[], 0, &["settled"]);
    let week = [
        HEADER,
        "bank/a,20000,t-4,success",
        "bank/a,20000,t-5,success",
        "bank/a,20000,t-4,reversed",
    ];
    settle(&cluster, &week, &[], 0, &["not_paid_out", "settled", "bounced"]);
    assert_eq!(cluster.ok("payment get bank/a")["reference"], "t-5");
    assert_eq!(due(&cluster), ["bank/b", "bank/c"]);
    assert_eq!(cluster.ok("check invariants")["violations"], json!([]));
}

#[test]
fn only_rows_that_need_the_client_port_are_refused_without_it() {
    let cluster = start(&["bank/a", "bank/b", "bank/c"]);
    settle(&cluster, &[HEADER, "bank/typo,20000,t-0,returned"], &[], 12, &["refused"]);
    let closed = format!("127.0.0.1:{}", free_port());
    let flags = ["--server", &closed, "--timeout", "3s"];
    let plain =
        [HEADER, "bank/a,20000,t-1,success", "bank/b,20000,t-2,failed", "bank/c,20000,,failed"];
    settle(&cluster, &plain, &flags, 0, &["settled", "not_paid_out", "not_paid_out"]);
    let returned = [HEADER, "bank/a,20000,t-1,returned", "bank/b,20000,t-3,success"];
    assert!(
        settle(&cluster, &returned, &flags, 12, &["refused", "settled"]).contains("check --server")
    );
    assert_eq!(due(&cluster), ["bank/c"]);
}

#[test]
fn payment_is_found_by_any_id_and_in_any_layout() {
    const UUID: &str = "5b0c1d52-7f3e-4c11-9a55-0e6f2a41c000";
    let cluster = start(&[&format!("xendit/ewc_{UUID}"), "midtrans/p-1", "bank/a", "bank/b"]);
    let by_product = format!("xendit/{UUID},20000,t-1,success");
    settle(
        &cluster,
        &[HEADER, &by_product, "bank/none,20000,t-2,failed"],
        &[],
        0,
        &["settled", "not_paid_out"],
    );
    settle(&cluster, &[HEADER, &by_product], &["--at-gateway"], 0, &["already_settled"]);

    let link = "SUCCESS,DISBURSEMENT,20000,stampede-refund-1-midtrans_p-1,disb-7";
    settle(
        &cluster,
        &["Status,Type,Amount,Reference,Product ID", "SUCCESS,PAYMENT,9000,shop-1,p", link],
        &[],
        0,
        &["settled"],
    );
    assert_eq!(cluster.ok("payment get midtrans/p-1")["reference"], "disb-7");

    let bank = [
        "Berita;Nominal;No. Ref;Keterangan",
        "bank/a;20.000;t-3;Berhasil",
        "bank/b;20.000;t-4;GAGAL",
    ];
    assert!(settle(&cluster, &bank, &[], 2, &[]).contains("--column payment=HEADING"));
    assert!(
        settle(&cluster, &bank, &["--column", "payment=Berita"], 2, &[])
            .contains("--column status=HEADING")
    );
    settle(
        &cluster,
        &bank,
        &["--column", "payment=Berita", "--column", "status=Keterangan"],
        0,
        &["settled", "not_paid_out"],
    );
    assert_eq!(due(&cluster), ["bank/b"]);
}

#[test]
fn credit_with_the_reference_of_a_settlement_is_not_a_repeat() {
    let cluster = start(&["bank/a"]);
    let header = "payment,amount,reference,Db/Cr";
    settle(&cluster, &[header, "bank/a,20000,j-1,D"], &[], 2, &[]);
    settle(&cluster, &[header, "bank/a,20000,j-1,D"], &["--all-paid"], 0, &["settled"]);
    let refusal = settle(&cluster, &[header, "bank/a,20000,j-1,C"], &["--all-paid"], 2, &[]);
    assert!(refusal.contains("column 4 marks it as a credit"), "{refusal}");

    let with_status = [&format!("{header},status"), "bank/a,20000,j-1,C,returned"];
    settle(&cluster, &with_status, &[], 0, &["bounced"]);
    assert_eq!(due(&cluster), ["bank/a"]);
}

#[test]
fn description_may_have_the_words_and_capitals_of_a_bank() {
    let by_order = format!("midtrans/{ORDER_ID}");
    let by_wallet = format!("xendit/DANA-{ORDER_ID}");
    let names = [&by_order, &by_wallet, "xendit/inv-1", "xendit/INV-2"];
    let cluster = start(&names);
    let row = |number: usize, status: &str| {
        let name = names[number].to_uppercase();
        format!("TRSF 2912/FTSCY/WS95031 {name} SITI,20000,t-{number},{status}")
    };

    let paid = [0, 1, 2, 3].map(|number| row(number, "success")).join("\n");
    let printed = settle(&cluster, &[HEADER, &paid], &[], 0, &["settled"; 4]);
    assert!(!printed.to_uppercase().contains("SITI"), "{printed}");
    settle(&cluster, &[HEADER, &paid], &[], 0, &["already_settled"; 4]);

    let undone = [HEADER, &row(0, "returned"), &row(2, "failed")];
    settle(&cluster, &undone, &[], 0, &["bounced"; 2]);
    assert_eq!(due(&cluster), [&by_order, "xendit/inv-1"]);
    settle(&cluster, &[HEADER, "TRSF XENDIT/INV-3,20000,t-9,success"], &[], 12, &["refused"]);
}

#[test]
fn file_that_is_recorded_again_does_not_undo_a_correction() {
    let cluster = start(&["bank/a", "bank/b"]);
    let file = [HEADER, "bank/a,20000,t-1,berhasil", "bank/b,20000,t-2,berhasil"];
    settle(&cluster, &file, &[], 0, &["settled", "settled"]);
    let payment = cluster.ok("payment get bank/a");
    let entry = payment["settlement_entry"].as_str().unwrap();
    cluster
        .ok(&format!("payment correct bank/a --settlement --reason unpaid --entry {entry} --yes"));

    let printed = settle(&cluster, &file, &[], 12, &["refused", "already_settled"]);
    assert!(printed.contains("a clerk has corrected this entry"), "{printed}");
    assert_eq!(due(&cluster), ["bank/a"]);

    // Without a terminal, the command names the flags that confirm it.
    let unconfirmed = cluster.stampede(&["payment", "allow", "bank/a"]);
    let flags = format!("--entry {entry} --yes");
    assert!(!unconfirmed.status.success());
    assert!(stderr_of(&unconfirmed).contains(&flags), "{unconfirmed:?}");

    cluster.ok(&format!("payment allow bank/a {flags}"));
    settle(&cluster, &file, &[], 0, &["settled", "already_settled"]);
}
