//! `reconcile` and `refund settle --file` with xlsx workbooks, against a running cluster.

use std::process::Output;

use rust_xlsxwriter::{ExcelDateTime, Format, Workbook};

use crate::harness::Cluster;
use crate::support::output::stderr_of;
use crate::support::steps::one_node;

/// Runs a command whose last argument is the workbook, under an extension that does not fit it.
fn run(cluster: &Cluster, command: &str, workbook: &mut Workbook) -> Output {
    let file = cluster.path("workbook.csv");
    workbook.save(&file).unwrap();
    cluster.stampede(&command.split(' ').chain(file.to_str()).collect::<Vec<_>>())
}

#[test]
fn payment_in_a_workbook_is_recorded_and_refunded() {
    let cluster = one_node();
    let placed = cluster.json(None, &["order", "place", "--series", "CPN", "--quantity", "2"]);
    let order = placed["order_id"].as_str().unwrap();
    cluster.json(None, &["order", "cancel", order]);

    let mut statement = Workbook::new();
    statement.add_worksheet().write(0, 0, "Ringkasan").unwrap();
    let sheet = statement.add_worksheet();
    sheet
        .write_row(
            2,
            0,
            ["Order ID", "Transaction status", "Customer e-mail", "Amount", "Date & time"],
        )
        .unwrap();
    sheet
        .write_row(3, 0, [order, "Settlement", "buyer@example.com"])
        .unwrap()
        .write(3, 3, 20_000)
        .unwrap();
    let paid_at = ExcelDateTime::parse_from_str("2024-09-02 10:14:51").unwrap();
    sheet.write_with_format(3, 4, &paid_at, &Format::new().set_num_format("mm/dd/yy")).unwrap();
    let applied = run(&cluster, "reconcile --gateway midtrans --apply --yes", &mut statement);
    let said = stderr_of(&applied);
    assert!(applied.status.success() && !said.contains("example.com"), "{said}");
    assert!(said.contains("03:14:51"), "{said}");

    let due = || cluster.json(None, &["refund", "list"]).as_array().unwrap().len();
    for (reference, code, left) in [(2.024_090_300_012_345e18, 2, 1), (20_240_903_001.0, 0, 0)] {
        let mut payouts = Workbook::new();
        let sheet = payouts
            .add_worksheet()
            .write_row(0, 0, ["Payment", "Nominal", "No. Referensi"])
            .unwrap();
        sheet
            .write(1, 0, format!("midtrans/{order}"))
            .unwrap()
            .write_row(1, 1, [20_000.0, reference])
            .unwrap();
        let settled = run(&cluster, "refund settle --all-paid --file", &mut payouts);
        assert_eq!((settled.status.code(), due()), (Some(code), left), "{settled:?}");
    }
}
