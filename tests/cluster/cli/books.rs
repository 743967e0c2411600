//! `books`: a clerk closes a month on an idle cluster, and later entries leave it as it was.

use serde_json::{Value, json};
use stampede_base::clock;

use crate::harness::{Cluster, until};
use crate::support::drill_controls::jump_clocks;
use crate::support::steps::Steps as _;

/// Returns the exit code, the standard output and the standard error.
fn output(cluster: &Cluster, line: &str) -> (Option<i32>, String, String) {
    let output = cluster.run(line);
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}

/// Sets every node's clock, and waits until the books say that `period` has ended.
fn end_period(cluster: &Cluster, period: &str, time: &str) {
    let then_ms = chrono::DateTime::parse_from_rfc3339(time).unwrap().timestamp_millis();
    let ahead_ms = then_ms - clock::unix_ms().cast_signed();
    jump_clocks(cluster, ahead_ms);
    until("the period has ended", || cluster.ok(&format!("books {period}"))[0]["ended"] == true);
}

/// Returns each line of one book with its amount in one column.
fn column(books: &Value, name: &str, column: &str) -> Value {
    let rows = books.as_array().unwrap().iter().filter(|row| row["name"] == name);
    rows.map(|row| json!([row["line"], row[column]])).collect()
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn closed_month_stays_as_it_was_signed() {
    let mut cluster = Cluster::running();
    end_period(&cluster, "2099-01-30", "2099-01-31T12:00:00+07:00");
    let placed = cluster.ok("order place --series CPN --quantity 2");
    let order = placed["order_id"].as_str().unwrap();
    cluster.ok(&format!("order pay {order} --gateway bank --payment-id p-1"));
    let (_, table, warning) = output(&cluster, "books 2099-01");
    assert!(
        table.contains("2099-01-01 to 2099-01-31") && table.contains("Asia/Jakarta"),
        "{table}"
    );
    assert!(warning.contains("has not ended"), "{warning}");

    // In UTC it is still January.
    end_period(&cluster, "2099-01", "2099-02-01T01:00:00+07:00");
    let january = cluster.ok("books 2099-01");
    assert_eq!(
        column(&january, "bank", "balance_idr"),
        json!([["opening", 0], ["sale", 20_000], ["closing", 20_000]])
    );
    assert_eq!(
        column(&january, "CPN", "stock"),
        json!([["opening", 1_000_000], ["sale", -2], ["closing", 999_998]])
    );

    cluster.ok(&format!("order void {order} --yes"));
    cluster.ok("refund settle bank/p-1 --amount-idr 15000 --reference t-1");
    assert_eq!(
        column(&cluster.ok("books 2099-02-01"), "bank", "balance_idr"),
        json!([["opening", 20_000], ["void", 0], ["payout", -15_000], ["closing", 5_000]])
    );
    let payouts = cluster.ok("books 2099-01 --through 2099-02 --records payout --gateway bank");
    let shown = ["day", "payment", "order_id", "reference"].map(|key| payouts[0][key].clone());
    assert_eq!(json!(shown), json!(["2099-02-01", "bank/p-1", order, "t-1"]));
    assert_eq!(cluster.ok("books 2099-01 --records payout"), json!([]));
    assert_eq!(cluster.ok("books 2099-01 --records sale --gateway other"), json!([]));
    assert_eq!(cluster.ok("books 2099-01 --records sale --series cpn")[0]["issued"], 2);

    let (_, csv, _) = output(&cluster, "books 2099-02 --records payout -o csv");
    assert!(csv.contains("2099-02-01,Asia/Jakarta,2099-02-01T0"), "{csv}");
    assert!(csv.contains("+07:00,") && csv.ends_with(",bank\n"), "{csv}");
    assert!(payouts[0]["booked_at_ms"].is_i64());

    let (_, csv, _) = output(&cluster, "books 2099-01 -o csv");
    let sale = "2099-01-01,2099-01-31,Asia/Jakarta,true,money,bank,sale,1,20000,20000,0,";
    assert!(csv.contains(sale), "{csv}");
    let (_, _, notes) = output(&cluster, "report --from 2099-01-01");
    assert!(notes.contains("days are in UTC") && notes.contains("is read in UTC"), "{notes}");
    for wrong in ["2099-13", "2099-02 --through 2099-01", "--records opening", "--gateway bank"] {
        assert_eq!(output(&cluster, &format!("books {wrong}")).0, Some(2), "{wrong}");
    }

    cluster.kill(1);
    cluster.start_and_wait(1);
    cluster.until_leader();
    for node in cluster.nodes() {
        let admin = cluster.admin_address(node);
        assert_eq!(cluster.ok(&format!("books 2099-01 --admin {admin}")), january);
    }
}
