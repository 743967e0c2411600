//! `reconcile`: statements with invented rows, against a running cluster.

use std::process::Output;

use serde_json::{Value, json};
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::script::Script;

use crate::harness::{Cluster, XENDIT_TOKEN, until};
use crate::support::notifications;
use crate::support::output::{assert_ok, assert_refused, stderr_of};
use crate::support::steps::{Steps as _, midtrans_keys};

const KEY: &str = "SB-server-key-of-the-test";

fn start<const N: usize>() -> (Cluster, [String; N]) {
    let mut cluster = Cluster::new(1);
    let keys = midtrans_keys(&cluster, KEY);
    cluster.start_with(1, &[&keys]);
    cluster.until_started(1);
    cluster.form();
    let place = |()| cluster.place(2);
    let orders = [(); N].map(place);
    (cluster, orders)
}

fn notify(cluster: &Cluster, gateway: &str, body: &Value) -> Value {
    let saved =
        json!({"gateway": gateway, "headers": {"x-callback-token": XENDIT_TOKEN}, "body": body});
    assert_ok(&notifications::replay(cluster, 1, &saved.to_string(), "-o json"))[0]["outcome"]
        .clone()
}

fn settlement(cluster: &Cluster, id: &str) -> Value {
    notify(cluster, "midtrans", &notifications::settlement(id, "20000.00", KEY))
}

fn reconcile(cluster: &Cluster, gateway: &str, statement: impl AsRef<[u8]>, more: &str) -> Output {
    let file = cluster.path("statement.csv");
    std::fs::write(&file, statement).unwrap();
    let args = ["reconcile", "--gateway", gateway, file.to_str().unwrap(), "-o", "json"]
        .into_iter()
        .chain(more.split_whitespace());
    let output = cluster.stampede(&args.collect::<Vec<_>>());
    assert!(
        !String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat())
            .contains("example.com")
    );
    output
}

/// Records the missing payments of Xendit's statement, and returns the counts of the summary.
fn apply_xendit(cluster: &Cluster, statement: &str) -> (i32, Vec<u64>) {
    counts(&reconcile(cluster, "xendit", statement, "--summary --apply --yes"))
}

/// Returns the exit code, and the number of payments of each result.
fn counts(output: &Output) -> (i32, Vec<u64>) {
    let rows: Vec<Value> =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    (
        output.status.code().unwrap(),
        rows.iter().map(|row| row["payments"].as_u64().unwrap()).collect(),
    )
}

#[test]
fn lost_notifications_are_found_and_recorded_once() {
    let (cluster, [notified, lost, cancelled, by_hand, never_paid]) = start();
    assert_eq!(
        [settlement(&cluster, &notified), settlement(&cluster, &never_paid)],
        ["recorded", "recorded"]
    );
    cluster.json(None, &["order", "cancel", &cancelled]);
    cluster.pay(&by_hand);
    let second_charge = format!("{lost}-2");
    let rows =
        [&notified, &second_charge, &cancelled, &by_hand, "shop-17"].map(|id| (id, "Settlement"));
    let line = |(id, status): (&str, &str)| {
        format!("2024-09-02 10:14:51,{id},20000.00,{status},buyer@example.com\n")
    };
    let clean = "Date & time,Order ID,Amount,Transaction status,Customer e-mail\n".to_owned()
        + &rows.into_iter().chain([(never_paid.as_str(), "Expire")]).map(line).collect::<String>();
    let resaved = clean
        .replace(',', ";")
        .replace("20000.00", "Rp 20.000,00")
        .replace("2024-09-02 10:14:51", "02/09/2024 10.14");
    let resaved =
        format!("\u{feff}Laporan transaksi\n\n{resaved}Total;;100.000;;\n").replace('\n', "\r\n");
    let utf16: Vec<u8> =
        resaved.replace(';', "\t").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for saved in [clean.as_bytes(), resaved.as_bytes(), &utf16] {
        let compared =
            reconcile(&cluster, "midtrans", saved, "--summary --date-order dmy --until 2200-01-01");
        assert_eq!(counts(&compared), (12, vec![1, 3, 1, 0, 1]));
    }
    for (saved, flags, code, cause) in [
        (&resaved, "--apply --yes", 2, "row 4, column 1 (datetime) has an ambiguous day and month"),
        (
            &clean.replace("Expire", "Lunas"),
            "--apply --yes",
            2,
            "row 7, column 4 (transactionstatus)",
        ),
        (
            &clean.replace("Date & time", "Dibuat"),
            "--apply --yes",
            2,
            "name it with --column time=HEADING",
        ),
        (
            &clean.replace(&lost, "").replace("-2,", ","),
            "--apply --yes",
            2,
            "row 3, column 2 (orderid) is empty",
        ),
        (&clean, "--apply", 5, "add --yes"),
    ] {
        let output = reconcile(&cluster, "midtrans", saved, flags);
        assert_refused(&output, code, cause);
    }
    assert_eq!(
        cluster.json(None, &["payment", "list"]).as_array().unwrap().len(),
        3,
        "nothing was changed"
    );

    let applied = reconcile(&cluster, "midtrans", &clean, "--apply --yes");
    assert!(
        stderr_of(&applied).contains("1 issued stamps, and 1 left a refund due"),
        "{applied:?}"
    );
    let again = reconcile(&cluster, "midtrans", &clean, "--apply --yes");
    let left: Value = serde_json::from_slice(&again.stdout).unwrap();
    assert_eq!(
        (again.status.code(), left.as_array().unwrap().len(), &left[0]["order_id"]),
        (Some(12), 1, &json!(by_hand))
    );
    assert_eq!(
        [settlement(&cluster, &second_charge), settlement(&cluster, &cancelled)],
        ["replayed", "replayed"]
    );
    assert_eq!(cluster.json(None, &["order", "get", &lost])["state"], "issued");
    let due = cluster.json(None, &["refund", "list"]);
    assert_eq!((due.as_array().unwrap().len(), &due[0]["order_id"]), (1, &json!(cancelled)));
}

#[test]
fn xendit_reports_match_by_order_and_rows_without_an_id_are_not_recorded() {
    let (cluster, [wallet, invoice, account]) = start();
    let data = json!({"id": "ewc_5b0c1d52", "reference_id": wallet, "status": "SUCCEEDED", "capture_amount": 20_000});
    assert_eq!(
        notify(&cluster, "xendit", &json!({"event": "ewallet.capture", "data": data})),
        "recorded"
    );
    let history = format!(
        "Product ID,Transaction Type,Line Type,Reference,Currency,Amount,Debit or Credit,Created Date ISO,Invoice ID\n\
         5b0c1d52,EWALLET_PAYMENT,TRANSACTION,{wallet},IDR,20000,CREDIT,2024-09-02T03:15:09.120Z,\n\
         5b0c1d52,EWALLET_PAYMENT,FEE,{wallet},IDR,300,DEBIT,2024-09-02T03:15:09.120Z,\n\
         6701aa01,VA_PAYMENT,TRANSACTION,{invoice},IDR,20000,CREDIT,2024-09-02T04:00:00.000Z,66d5aa\n\
         6701aa02,WITHDRAWAL,TRANSACTION,weekly,IDR,30000,DEBIT,2024-09-03T01:00:00.000Z,\n"
    );
    for reference in ["rfd-1", "0f6e7c1a-0000-4000-8000-000000000001"] {
        let refunded = format!(
            "{history}6701aa03,REFUND,TRANSACTION,{reference},IDR,20000,DEBIT,2024-09-03T02:00:00.000Z,\n"
        );
        assert_eq!(apply_xendit(&cluster, &refunded), (12, vec![1, 1, 0, 0, 0]));
    }
    assert_eq!(apply_xendit(&cluster, &history), (0, vec![1, 1, 0, 0, 0]));
    assert_eq!(
        counts(&reconcile(&cluster, "xendit", &history, "--summary")),
        (0, vec![2, 0, 0, 0, 0])
    );
    let paid = json!({"id": "66d5aa", "external_id": invoice, "status": "PAID", "amount": 20_000});
    assert_eq!(notify(&cluster, "xendit", &paid), "replayed");
    let transactions = format!(
        "Status,Type,Currency,Amount,Reference,Created Date\n\
         SUCCESSFUL,PAYMENT,IDR,\"20,000\",{account},\"02 Sep 2024, 10:15:09\"\n\
         SUCCESS,REFUND,IDR,-20000,{wallet},\"03 Sep 2024, 10:15:09\"\n"
    );
    assert_eq!(apply_xendit(&cluster, &transactions), (12, vec![0, 1, 0, 1, 0]));
    let sums: Value =
        serde_json::from_slice(&reconcile(&cluster, "xendit", &transactions, "--summary").stdout)
            .unwrap();
    assert_eq!(sums[3]["gateway_idr"], 20_000, "the refund has its amount");
    assert_eq!(
        reconcile(&cluster, "xendit", transactions.replace("-20000", "n/a"), "").status.code(),
        Some(2)
    );
    assert_eq!(cluster.json(None, &["order", "get", &account])["state"], "awaiting_payment");
    assert_eq!(reconcile(&cluster, "midtrans", &history, "").status.code(), Some(2));
}

#[test]
fn payment_that_was_recorded_late_is_recognised_by_its_earlier_statement() {
    const HEADER: &str = "Order ID,Amount,Transaction status,Transaction time";
    let (cluster, [repaired, resent, on_time]) = start();
    let row = |order: &str, day: &str| format!("\n{order},20000,settlement,{day} 09:00:05");
    let monday = [HEADER, &row(&repaired, "2024-09-02"), &row(&resent, "2024-09-02")].concat();
    let tuesday = [HEADER, &row(&on_time, "2024-09-03")].concat();
    settlement(&cluster, &resent);
    settlement(&cluster, &on_time);
    assert!(reconcile(&cluster, "midtrans", &monday, "--apply --yes").status.success());

    // The second period includes the present, in which all three payments were recorded.
    let flags = "--summary --until 2200-01-01";
    let alone = reconcile(&cluster, "midtrans", &tuesday, flags);
    assert_eq!(counts(&alone), (12, vec![1, 0, 2, 0, 0]));
    assert!(stderr_of(&alone).contains("--earlier"), "{alone:?}");

    let file = cluster.path("earlier.csv");
    let flags = format!("{flags} --earlier {}", file.display());
    for (earlier, code, missing) in [
        (monday.clone(), 0, 0),
        (monday.replacen(",20000,", ",2000,", 1), 12, 1),
        (monday.replacen("settlement", "expire", 1), 12, 1),
        (monday.replacen("2024-09-02", "2024-09-04", 1), 12, 1),
    ] {
        std::fs::write(&file, &earlier).unwrap();
        let compared = reconcile(&cluster, "midtrans", &tuesday, &flags);
        assert_eq!(counts(&compared), (code, vec![1, 0, missing, 0, 0]), "{earlier}");
    }
}

#[test]
fn refused_payment_does_not_hold_up_the_others() {
    let (cluster, orders) = start::<4>();
    let [mistaken, paid_instead, ..] = &orders;
    cluster.ok(&format!("order pay {paid_instead} --gateway midtrans --payment-id {mistaken}"));
    let rows = [mistaken, &orders[2], &orders[3]]
        .map(|order| format!("{order},20000,settlement,2024-09-02 10:00,Pending\n"));
    let applied = reconcile(
        &cluster,
        "midtrans",
        format!("Order ID,Amount,Transaction status,Transaction time,Status\n{}", rows.concat()),
        "--apply --yes",
    );
    assert_refused(&applied, 12, "PAYMENT_ID_REUSED");
    assert_refused(&applied, 12, "2 issued stamps");
}

#[test]
fn xendit_row_is_recorded_so_that_its_notification_is_a_repeat() {
    const UUID: &str = "5b0c1d52-7f3e-4c11-9a55-0e6f2a41c00";
    const ACCOUNT_PAYMENT: &str = "57fb4e076fa3fa296b7f5a97";
    let (cluster, [wallet, account, old_wallet]) = start();
    let rows = [
        (&format!("{UUID}1")[..], "ID_OVO", &wallet, 20_000),
        (ACCOUNT_PAYMENT, "BNI", &account, 24_000),
        (&format!("{UUID}2"), "ID_DANA", &old_wallet, 20_000),
    ]
    .map(|(id, channel, order, idr)| {
        format!("{id},{channel},PAYMENT,TRANSACTION,{order},{idr},CREDIT,2024-09-02T03:15:09Z,\n")
    });
    let history =
        "Product ID,Payment Channel,Transaction Type,Line Type,Reference,Amount,Debit or Credit,Created Date ISO,Invoice ID\n"
            .to_owned()
            + &rows.concat();
    assert_eq!(
        counts(&reconcile(
            &cluster,
            "xendit",
            &history,
            "--summary --apply --yes --fee-max-idr 4000"
        )),
        (0, vec![0, 3, 0, 0, 0])
    );
    let data = json!({"id": format!("ewc_{UUID}1"), "reference_id": wallet, "status": "SUCCEEDED", "capture_amount": 20_000});
    for notified in [
        json!({"event": "ewallet.capture", "data": data}),
        json!({"id": ACCOUNT_PAYMENT, "payment_id": "1476", "callback_virtual_account_id": "v", "external_id": account, "amount": 24_000}),
        json!({"external_id": old_wallet, "amount": 20_000, "payment_status": "PAID", "ewallet_type": "DANA"}),
    ] {
        assert_eq!(notify(&cluster, "xendit", &notified), "replayed", "{notified}");
    }
    assert_eq!(
        counts(&reconcile(&cluster, "xendit", &history, "--summary")),
        (0, vec![3, 0, 0, 0, 0])
    );
    assert_eq!(cluster.json(None, &["refund", "list"]), json!([]));
}

#[test]
fn second_transaction_is_recorded_once_and_a_won_chargeback_is_found() {
    const TRANSACTION: &str = "5b0c1d52-7f3e-4c11-9a55-0e6f2a41c00";
    let (cluster, [order]) = start();
    let statement = |statuses: &[&str]| {
        let row = |(number, status)| {
            format!("\n2024-09-02,{order},QRIS,20000,{status},{TRANSACTION}{number}")
        };
        format!(
            "Dibuat,Order ID,Channel,Amount,Status,Transaction ID{}",
            (1..).zip(statuses).map(row).collect::<String>()
        )
    };
    let run = |statuses: &[&str], flags| {
        reconcile(
            &cluster,
            "midtrans",
            statement(statuses),
            &format!("--column time=Dibuat {flags}"),
        )
    };
    assert_eq!(counts(&run(&["Settlement"], "--summary --apply --yes")), (0, vec![0, 1, 0, 0, 0]));
    let first = format!("midtrans/{order}");
    let second = format!("midtrans/{TRANSACTION}2");
    cluster.ok(&format!("payment reverse {first} --kind chargeback --reference d-1 --yes"));

    assert_eq!(
        counts(&run(&["Deny", "Settlement"], "--summary --apply --yes")),
        (0, vec![0, 1, 0, 0, 0])
    );
    assert_eq!(
        counts(&run(&["Deny", "Settlement"], "--summary --apply --yes")),
        (0, vec![1, 0, 0, 0, 0])
    );
    let due = cluster.json(None, &["refund", "list"]);
    assert_eq!(
        (due.as_array().unwrap().len(), &due[0]["payment"], &due[0]["method"]),
        (1, &json!(second), &json!("qris"))
    );

    let won: Value =
        serde_json::from_slice(&run(&["Settlement", "Settlement"], "").stdout).unwrap();
    let (_, command) = won[0]["next"].as_str().unwrap().split_once("stampede ").unwrap();
    cluster.json(None, &command.split(' ').chain(["--yes"]).collect::<Vec<_>>());
    assert_eq!(counts(&run(&["Settlement", "Settlement"], "--summary")), (0, vec![2, 0, 0, 0, 0]));
    assert_eq!(cluster.json(None, &["refund", "list"]).as_array().unwrap().len(), 2);
}

#[test]
fn order_past_its_deadline_is_paid_by_its_status() {
    let mut cluster = Cluster::new(1);
    let gateways = Gateways::scripted(Script::default());
    let keys = midtrans_keys(&cluster, KEY);
    let address = format!("gateways.midtrans_status_address={}", gateways.midtrans);
    cluster.start_with(1, &[&keys, &address]);
    cluster.until_started(1);
    cluster.form();
    cluster.json(None, &["series", "open", "FST", "--capacity", "9", "--payment-window", "12s"]);

    let orders = [(); 3].map(|()| uuid::Uuid::now_v7().to_string());
    let settled = json!({
        "order_id": orders[0], "status_code": "200", "gross_amount": "10000.00",
        "transaction_status": "settlement",
    });
    gateways.script().statuses.insert(orders[0].clone(), settled);
    for (order, series) in orders.iter().zip(["FST", "FST", "CPN"]) {
        cluster.json(None, &["order", "place", "--series", series, "--order-id", order]);
    }

    let states = || {
        orders.each_ref().map(|order| cluster.json(None, &["order", "get", order])["state"].clone())
    };
    until("one order is paid and one has expired", || {
        states() == ["issued", "expired", "awaiting_payment"]
    });
    let polls = |result| {
        cluster.metric(1, &format!("stampede_midtrans_polls_total{{result=\"{result}\"}}"))
    };
    until("both answers are counted", || {
        ["paid", "unpaid", "failed"].map(polls) == [Some(1), Some(1), Some(0)]
    });
    let paid = r#"{gateway="midtrans",portal="_none",outcome="paid",reason="none"}"#;
    assert_eq!(cluster.metric(1, &format!("stampede_payment_outcomes_total{paid}")), Some(1));
}

#[test]
fn receipt_and_its_late_notification_are_reported_until_a_clerk_decides() {
    let (cluster, [once, twice]) = start();
    let mut statement = "Date & time,Order ID,Amount,Transaction status\n".to_owned();
    for order in [&once, &twice] {
        cluster.pay(order);
        assert_eq!(settlement(&cluster, order), "refund_due");
        statement += &format!("2024-09-02 10:14:51,{order},20000.00,Settlement\n");
    }
    let compare = || counts(&reconcile(&cluster, "midtrans", &statement, "--summary"));
    assert_eq!(compare(), (12, vec![2, 0, 0, 2, 0]));

    let name = format!("midtrans/{once}");
    let entry = cluster.json(None, &["payment", "get", &name])["entry"].clone();
    let entry = entry.as_str().unwrap();
    let flags = ["--reason", "same-money", "--entry", entry, "--yes"];
    cluster.json(None, &[&["payment", "correct", &name], &flags[..]].concat());
    assert_eq!(compare(), (12, vec![2, 0, 0, 1, 0]));

    cluster.json(None, &["refund", "retry", &format!("midtrans/{twice}"), "--yes"]);
    assert_eq!(compare(), (0, vec![2, 0, 0, 0, 0]));

    // The gateway returns the money that the clerk's entry now stands for.
    let refunded = statement.replacen("Settlement", "Refund", 1);
    let report = reconcile(&cluster, "midtrans", &refunded, "");
    assert!(format!("{report:?}").contains("stampede payment reverse manual/"), "{report:?}");
}

#[test]
fn payment_above_the_price_is_recorded_only_if_the_clerk_says_what_it_is() {
    let (cluster, [with_fee, overpaid]) = start();
    let apply = |order: &str, flags: &str| {
        let header = "Order ID,Amount,Transaction status,Transaction time";
        let statement = format!("{header}\n{order},24000,settlement,2024-09-02 10:00");
        reconcile(&cluster, "midtrans", statement, &format!("--apply --yes {flags}"))
    };
    let state = |order: &str| cluster.json(None, &["order", "get", order])["state"].clone();
    let refunds = || cluster.json(None, &["refund", "list"]).as_array().unwrap().len();

    assert_refused(&apply(&with_fee, ""), 12, "--fee-max-idr 4000");
    assert_eq!((state(&with_fee), refunds()), (json!("awaiting_payment"), 0));

    assert!(apply(&with_fee, "--fee-max-idr 4000").status.success());
    assert_eq!((state(&with_fee), refunds()), (json!("issued"), 0));

    apply(&overpaid, "--fee-max-idr 0");
    assert_eq!(refunds(), 1);
}

#[test]
fn closed_pipe_changes_neither_the_work_nor_the_exit_code() {
    let (cluster, orders) = start::<3>();
    let rows =
        orders.each_ref().map(|order| format!("\n{order},20000,settlement,2024-09-02 10:00"));
    let file = cluster.path("statement.csv");
    let header = "Order ID,Amount,Transaction status,Transaction time";
    std::fs::write(&file, header.to_owned() + &rows.concat()).unwrap();

    let apply = ["reconcile", "--gateway", "midtrans", file.to_str().unwrap(), "--apply", "--yes"];
    for args in [&apply[..], &["order", "list"]] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = cluster.client();
        command.args(args);
        let status = command.stdout(writer.try_clone().unwrap()).stderr(writer).status().unwrap();
        assert_eq!(status.code(), Some(0), "{args:?}");
    }
    for order in &orders {
        assert_eq!(cluster.json(None, &["order", "get", order])["state"], "issued");
    }
}
