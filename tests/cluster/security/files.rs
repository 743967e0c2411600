//! Statements and payout files under the rule of the second clerk.

use serde_json::Value;

use super::{run_as, secure};
use crate::support::output::{assert_ok, assert_refused};

const ORDERS: [&str; 3] = [
    "0192f8c0-0000-7000-8000-000000000001",
    "0192f8c0-0000-7000-8000-000000000002",
    "0192f8c0-0000-7000-8000-000000000003",
];

#[test]
fn large_rows_wait_for_the_second_clerk_and_the_others_go_on() {
    let (cluster, ca) = secure(1);
    let [ani, budi] = ["ani", "budi"].map(|name| ca.client("clerk", name));
    cluster.json(None, &["settings", "set", "--second-clerk-above-idr", "50000"]);
    let file = cluster.path("file.csv").display().to_string();
    let run = |clerk: &str, line: &str| {
        run_as(&cluster, clerk, &line.split(' ').chain([file.as_str()]).collect::<Vec<_>>())
    };
    let recorded = || cluster.json(None, &["payment", "list"]).as_array().unwrap().len();
    let [large, small, claimed] = ORDERS;

    let rows = [(large, 90_000), (small, 9_000), (claimed, 9_000)]
        .map(|(id, idr)| format!("\n{id},{idr},Settlement,2026-11-03"));
    std::fs::write(&file, format!("Order ID,Amount,Status,Date{}", rows.concat())).unwrap();
    let apply = "reconcile --gateway midtrans --apply --yes";
    let alone = run(&ani, apply);
    assert_refused(&alone, 12, "--approve");
    assert_ok(&run(&budi, &format!("{apply} --approve")));
    assert_eq!(recorded(), 2);
    assert_ok(&run(&ani, apply));
    assert_eq!(recorded(), 3);

    // Returns the exit code, and each row's outcome with the reason of a refusal.
    let settle = |clerk: &str, flag: &str| {
        let output = run(clerk, &format!("refund settle{flag} --file"));
        let rows: Vec<Value> =
            serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        let reason = |row: &Value| {
            ["APPROVAL_REQUIRED", "REFUND_CLAIMED"]
                .into_iter()
                .find(|it| row["message"].to_string().contains(it))
        };
        let results: Vec<_> =
            rows.iter().map(|row| reason(row).or(row["outcome"].as_str()).unwrap()).collect();
        format!("{}: {}", output.status.code().unwrap(), results.join(" "))
    };
    let write = |rows: &[String]| {
        std::fs::write(&file, format!("payment,amount,reference,status\n{}", rows.join("\n")))
            .unwrap()
    };
    let paid = |id, idr, reference| format!("midtrans/{id},{idr},{reference},success");
    assert_ok(&run_as(
        &cluster,
        &budi,
        &["refund", "claim", &format!("midtrans/{claimed}"), "--yes"],
    ));
    write(&[paid(large, 90_000, "t-1"), paid(claimed, 9_000, "t-2"), paid(small, 9_000, "t-3")]);
    assert_eq!(settle(&ani, ""), "12: APPROVAL_REQUIRED REFUND_CLAIMED settled");
    assert_eq!(settle(&budi, " --approve"), "0: approved approved already_settled");
    assert_eq!(settle(&ani, ""), "12: settled REFUND_CLAIMED already_settled");

    write(&[format!("midtrans/{large},90000,t-1,returned"), paid(large, 90_000, "t-4")]);
    assert_eq!(settle(&ani, ""), "12: APPROVAL_REQUIRED refused");
    assert_eq!(settle(&budi, " --approve"), "12: approved refused");
    assert_eq!(settle(&ani, ""), "12: bounced APPROVAL_REQUIRED");
    assert_eq!(settle(&budi, " --approve"), "0: already_bounced approved");
    assert_eq!(settle(&ani, ""), "0: already_bounced settled");
}
