//! Refunds in bulk, and the report: from the list, through a spreadsheet, back into the ledger.

use serde_json::{Value, json};

use crate::harness::Cluster;

fn column(rows: &Value, name: &str) -> Vec<Value> {
    rows.as_array().unwrap().iter().map(|row| row[name].clone()).collect()
}

#[test]
fn refunds_are_listed_paid_out_from_a_file_and_reported() {
    let cluster = Cluster::running();
    let run = |line: &str| cluster.json(None, &line.split(' ').collect::<Vec<_>>());
    let orders = ["-A1", "b"].map(|account| run(&format!("order place --series CPN --account={account}"))["order_id"].clone());
    for (order, gateway, id, amount) in
        [(0, "bank", 1, 10_000), (0, "bank", 2, 10_000), (1, "wallet", 3, 7_000), (1, "bank", 4, 9_000)]
    {
        run(&format!(
            "order pay {} --gateway {gateway} --payment-id p-{id} --amount-idr {amount}",
            orders[order].as_str().unwrap()
        ));
    }
    let payments = |line: &str| column(&run(line), "payment");
    assert_eq!(payments(&format!("payment list --order {}", orders[1].as_str().unwrap())), ["bank/p-4", "wallet/p-3"]);
    assert_eq!(payments("refund list --gateway bank"), ["bank/p-2", "bank/p-4"]);
    assert_eq!(payments("refund list --account b --limit 1"), ["wallet/p-3"]);
    assert_eq!(payments("refund list --from 2024-09-02 --zone Asia/Jakarta").len(), 3);
    assert_eq!(payments("refund list --until 2024-09-02T14:00+07:00").len(), 0);
    let csv = |list| String::from_utf8(cluster.stampede(&[list, "list", "-o", "csv"]).stdout).unwrap();
    assert!(csv("order").contains(",'-A1,CPN,1,10000,issued,20"), "{}", csv("order"));

    let (due, added) = (csv("refund"), ["Reference;Status", "t-1;Sukses", "t-2;Gagal", "t-3;Sukses"]);
    let saved: String = due.lines().zip(added).map(|(line, more)| format!("{};{more}\r\n", line.replace(',', ";"))).collect();
    let file = cluster.path("payouts.csv");
    let settle = |text: &str| {
        std::fs::write(&file, format!("\u{feff}{text}")).unwrap();
        let output = cluster.stampede(&["refund", "settle", "--file", file.to_str().unwrap(), "-o", "json"]);
        (output.status.code().unwrap(), json!(column(&serde_json::from_slice(&output.stdout).unwrap_or(json!([])), "outcome")))
    };
    assert_eq!(settle(&saved.replace(";9000;", ";9000,50;")), (2, json!([])));
    assert_eq!(settle(&saved.replace(";9000;", ";90.000;")), (12, json!(["settled", "not_paid_out", "refused"])));
    assert_eq!(settle(&saved), (0, json!(["already_settled", "not_paid_out", "settled"])));
    assert_eq!(payments("refund list"), ["wallet/p-3"]);

    let sum = |gateway: &str, name| {
        column(&run(&format!("report --zone WIB --gateway {gateway}")), name)
            .iter()
            .map(|idr| idr.as_i64().unwrap())
            .sum::<i64>()
    };
    let sums =
        |gateway| ["payments", "received_idr", "kept_idr", "refund_due_idr", "refunded_idr"].map(|name| sum(gateway, name));
    assert_eq!([sums("bank"), sums("wallet")], [[3, 29_000, 10_000, 0, 19_000], [1, 7_000, 0, 7_000, 0]]);
}
