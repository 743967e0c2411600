//! Refunds in bulk, and the report: from the list, through a spreadsheet, back into the ledger.

use serde_json::json;

use crate::harness::Cluster;
use crate::support::output::column;
use crate::support::steps::Steps as _;

#[test]
fn refunds_are_listed_paid_out_from_a_file_and_reported() {
    let cluster = Cluster::running();
    let orders = ["-A1", "b", "c"].map(|account| {
        cluster.ok(&format!("order place --series CPN --account={account}"))["order_id"].clone()
    });
    for (order, gateway, id, amount) in [
        (0, "bank", 1, 10_000),
        (0, "bank", 2, 10_000),
        (1, "wallet", 3, 7_000),
        (2, "bank", 4, 9_000),
    ] {
        cluster.ok(&format!(
            "order pay {} --gateway {gateway} --payment-id p-{id} --amount-idr {amount}",
            orders[order].as_str().unwrap()
        ));
    }
    let payments = |line: &str| column(&cluster.ok(line), "payment");
    assert_eq!(
        payments(&format!("payment list --order {}", orders[0].as_str().unwrap())),
        ["bank/p-1", "bank/p-2"]
    );
    assert_eq!(payments("refund list --gateway bank"), ["bank/p-2", "bank/p-4"]);
    assert_eq!(payments("refund list --account b --limit 1"), ["wallet/p-3"]);
    assert_eq!(payments("refund list --from 2024-09-02 --zone Asia/Jakarta").len(), 3);
    assert_eq!(payments("refund list --until 2024-09-02T14:00+07:00").len(), 0);
    let one_day = "refund list --from 2024-12-31 --until 2024-12-31 --zone WIB";
    let refused = cluster.run(one_day);
    crate::backup::assert_refused(&refused, 2, &["is empty", "--until 2025-01-01"]);
    let csv =
        |list| String::from_utf8(cluster.stampede(&[list, "list", "-o", "csv"]).stdout).unwrap();
    assert!(csv("order").contains(",'-A1,CPN,1,10000,issued,20"), "{}", csv("order"));

    let due = csv("refund");
    let added = ["Reference;Status", "t-1;Sukses", "t-2;Gagal", "t-3;Sukses"];
    let saved: String = due
        .lines()
        .zip(added)
        .map(|(line, more)| format!("{};{more}\r\n", line.replace(',', ";")))
        .collect();
    let file = cluster.path("payouts.csv");
    let settle = |text: &str| {
        std::fs::write(&file, format!("\u{feff}{text}")).unwrap();
        let output =
            cluster.stampede(&["refund", "settle", "--file", file.to_str().unwrap(), "-o", "json"]);
        (
            output.status.code().unwrap(),
            json!(column(&serde_json::from_slice(&output.stdout).unwrap_or(json!([])), "outcome")),
        )
    };
    assert_eq!(settle(&saved.replace(";9000;", ";9000,50;")), (2, json!([])));
    assert_eq!(
        settle(&saved.replace(";9000;", ";90.000;")),
        (12, json!(["settled", "not_paid_out", "refused"]))
    );
    assert_eq!(settle(&saved), (0, json!(["already_settled", "not_paid_out", "settled"])));
    assert_eq!(payments("refund list"), ["wallet/p-3"]);

    let sum = |gateway: &str, name| {
        column(&cluster.ok(&format!("report --zone WIB --gateway {gateway}")), name)
            .iter()
            .map(|idr| idr.as_i64().unwrap())
            .sum::<i64>()
    };
    let sums = |gateway| {
        ["payments", "received_idr", "kept_idr", "refund_due_idr", "refunded_idr"]
            .map(|name| sum(gateway, name))
    };
    assert_eq!(
        [sums("bank"), sums("wallet")],
        [[3, 29_000, 10_000, 0, 19_000], [1, 7_000, 0, 7_000, 0]]
    );
    let recorded_at_ms = cluster.ok("payment get wallet/p-3")["recorded_at_ms"].as_i64().unwrap();
    for (zone, hours) in [("+14:00", 14), ("-12:00", -12)] {
        let day = chrono::DateTime::from_timestamp_millis(recorded_at_ms + hours * 3_600_000)
            .unwrap()
            .date_naive();
        assert_eq!(
            column(&cluster.ok(&format!("report --zone {zone} --gateway Wallet")), "day"),
            [day.to_string()]
        );
    }
}

#[test]
fn clerk_corrects_reverses_and_voids_for_the_seller() {
    let cluster = Cluster::running();
    let exit_code = |line: &str| cluster.run(line).status.code().unwrap();
    let [first, second] = [(); 2].map(|()| {
        cluster.ok("order place --series CPN --quantity 2")["order_id"].as_str().unwrap().to_owned()
    });
    let pay = |order: &str, rest: &str| format!("order pay {order} --gateway bank {rest}");
    cluster.ok(&pay(&first, "--payment-id p-1 --amount-idr 2000"));
    cluster.ok("refund settle bank/p-1 --amount-idr 2000 --reference t-1");
    let wrong = cluster.ok("payment get bank/p-1");
    let true_payment = pay(&first, "--payment-id p-1 --amount-idr 20141 --fee-idr 141");
    let correct = |key: &str| {
        format!(
            "payment correct bank/p-1 --reason =typo --entry {} --yes",
            wrong[key].as_str().unwrap()
        )
    };
    assert_eq!(
        [&true_payment, &correct("entry"), "payment correct bank/p-1 --reason typo"].map(exit_code),
        [1, 1, 5]
    );
    assert_eq!(
        [
            cluster.ok(&correct("settlement_entry"))["undone"].clone(),
            cluster.ok(&correct("entry"))["undone"].clone()
        ],
        ["settlement", "payment"]
    );
    assert_eq!(cluster.ok(&true_payment)["outcome"], "applied");
    assert_eq!(cluster.ok(&correct("entry"))["replayed"], true, "the true payment stays");

    let reverse = "payment reverse bank/p-1 --kind chargeback --reference c-1 --amount-idr 15000";
    assert_eq!(exit_code(reverse), 5);
    let reversed = cluster.ok(&format!("{reverse} --yes"));
    assert_eq!(
        [
            &reversed["stamps_voided"],
            &reversed["loss_idr"],
            &cluster.ok(&format!("order get {first}"))["revoked"]
        ],
        [1, 4_859, 1]
    );
    assert_eq!(column(&cluster.ok("payment list --state reversed"), "lost_idr"), [4_859]);
    assert_eq!(cluster.ok(&format!("order void {first} --dry-run"))["refund_idr"], 0);

    cluster.ok(&pay(&second, "--payment-id p-2 --amount-idr 20141 --fee-idr 141"));
    for flag in ["--dry-run", "--yes"] {
        assert_eq!(
            cluster.ok(&format!("order void {second} --seller-fault {flag}"))["refund_idr"],
            20_141
        );
    }
    assert_eq!(column(&cluster.ok("refund list"), "reason"), ["seller_fault"]);
    let report = cluster.ok("report");
    let sum = |name| column(&report, name).iter().map(|idr| idr.as_i64().unwrap()).sum::<i64>();
    assert_eq!(
        ["received_idr", "kept_idr", "refund_due_idr", "reversed_idr", "fees_idr", "lost_idr"]
            .map(sum),
        [40_282, 5_141, 20_141, 15_000, 282, 4_859]
    );

    cluster.ok("payment reverse bank/p-2 --kind refund --reference notified --yes");
    std::fs::write(
        cluster.path("payouts.csv"),
        "payment,amount,reference,status\nbank/p-2,20141,rfd-1,paid\n",
    )
    .unwrap();
    let settle = format!("refund settle --file {}", cluster.path("payouts.csv").display());
    assert_eq!([exit_code(&settle), exit_code(&format!("{settle} --at-gateway"))], [12, 0]);
    assert_eq!(cluster.ok("check invariants")["violations"], json!([]));
}
