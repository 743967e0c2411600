//! Floors from the gateways' statements: above every lost sale, or refused.

use std::fs;
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};

use super::super::restored::{NewCluster, restore, started};
use super::super::{Folder, assert_refused, dir_of, text};
use super::{gap, sell_number};
use crate::harness::Cluster;
use crate::support::steps::one_node;

const HEADER: &str = "Order ID,Amount,Transaction status,Transaction time";

/// Returns the time that is this many minutes from now.
fn time(minutes: i64) -> String {
    let offset = Duration::from_secs(minutes.unsigned_abs() * 60);
    let now = SystemTime::UNIX_EPOCH + Duration::from_millis(stampede_base::clock::unix_ms());
    let time = if minutes < 0 { now - offset } else { now + offset };
    humantime::format_rfc3339_seconds(time).to_string()
}

fn row(order: &str, stamps: u32, status: &str, minutes: i64) -> String {
    format!("{order},{},{status},{}", stamps * 10_000, time(minutes))
}

fn place(cluster: &Cluster, stamps: u32) -> String {
    let order = ["order", "place", "--series", "CPN", "--quantity", &stamps.to_string()];
    text(&cluster.json(None, &order), "order_id").to_owned()
}

fn sell(cluster: &Cluster, stamps: u32) -> String {
    let order = place(cluster, stamps);
    cluster.pay_through("midtrans", &order, &order);
    order
}

/// A stopped cluster without leases, which sold 2 stamps before its backup, and 12 after it.
struct Disaster {
    old: Cluster,
    folder: Folder,
    /// Midtrans' rows: the kept sale, two lost sales, and a transaction after the disaster.
    rows: [String; 4],
}

impl Disaster {
    fn new() -> Self {
        let mut old = one_node();
        let kept = sell(&old, 2);
        let unpaid = place(&old, 3);
        let folder = Folder::new();
        folder.json(&old, "create", &[]);

        // No statement has the first of these sales or the last, which is paid by hand.
        old.pay_through("midtrans", &unpaid, &unpaid);
        let lost = sell(&old, 4);
        let denied = sell(&old, 1);
        old.pay(&place(&old, 4));
        old.kill(1);

        let rows = [
            row(&kept, 2, "settlement", -10),
            row(&lost, 4, "settlement", 1),
            row(&denied, 1, "deny", 1),
            row("another-shop-1", 50, "settlement", 4),
        ];
        Self { old, folder, rows }
    }

    /// Saves one statement for each list of rows, and returns the flags that pass them.
    fn flags(&self, files: &[&[usize]], stopped_by: i64, other_idr: u32) -> Vec<String> {
        let mut flags = vec![
            format!("--stopped-by={}", time(stopped_by)),
            format!("--other-payments-idr={other_idr}"),
        ];
        for (nth, rows) in files.iter().enumerate() {
            let file = self.old.path(&format!("statement-{nth}.csv"));
            let rows: Vec<_> = rows.iter().map(|row| self.rows[*row].as_str()).collect();
            fs::write(&file, format!("{HEADER}\n{}\n", rows.join("\n"))).unwrap();
            flags.push(format!("--statement=midtrans={}", file.display()));
        }
        flags
    }

    /// Returns flags with two statements, whose common rows must count once.
    fn complete_flags(&self) -> Vec<String> {
        self.flags(&[&[0, 1, 2, 3], &[0, 1, 3]], 2, 40_000)
    }
}

fn with<'a>(command: &[&'a str], flags: &'a [String]) -> Vec<&'a str> {
    command.iter().copied().chain(flags.iter().map(String::as_str)).collect()
}

fn end_and_basis(restored: &Value) -> Value {
    json!([gap(restored, "CPN")["end_number"], gap(restored, "CPN")["basis"]])
}

#[test]
fn computed_floor_lies_right_above_the_lost_sales() {
    let disaster = Disaster::new();
    let flags = disaster.complete_flags();
    let rehearsal = restore(&disaster.folder, &["--rehearsal"]);
    assert_eq!(NewCluster::of(1).json(&with(&rehearsal, &flags))["floor_flags"], "--floor CPN=14");

    let new = NewCluster::of(1);
    let restored = new.json(&with(&restore(&disaster.folder, &[]), &flags));
    assert_eq!(end_and_basis(&restored), json!([14, "statements"]));
    let mut new = started(new);
    assert_eq!(sell_number(&new, "CPN"), 14);

    // Neither the old history nor its successor can be bounded by statements any more.
    new.kill(1);
    let dir = dir_of(&new, 1);
    let successor = vec!["recover", "apply", "--from", &dir, "--confirm", "test"];
    for command in [restore(&disaster.folder, &[]), successor] {
        let refused = NewCluster::of(1).run(&with(&command, &flags));
        assert_refused(&refused, 5, &["prove no floor", "was restored before"]);
    }
}

#[test]
fn statements_that_may_lack_a_sale_are_refused() {
    let mut disaster = Disaster::new();
    let new = NewCluster::of(1);
    let dir = dir_of(&disaster.old, 1);
    let refuses = |disaster: &Disaster, flags: Vec<String>, cause: &str| {
        let command = restore(&disaster.folder, &["--from", &dir]);
        new.refuses(&with(&command, &flags), 5, &["prove no floor", cause]);
        assert!(!new.data_dir().exists());
    };

    let begins_late: &[&[usize]] = &[&[1, 2, 3]];
    let ends_early: &[&[usize]] = &[&[0, 1, 2]];
    let one_ends_early: &[&[usize]] = &[&[0, 1, 2, 3], &[0, 1]];
    for files in [begins_late, ends_early, one_ends_early] {
        refuses(&disaster, disaster.flags(files, 2, 40_000), "do not reach");
    }
    refuses(&disaster, disaster.flags(&[&[0, 1, 2, 3]], -5, 40_000), "still running");
    refuses(&disaster, disaster.flags(&[&[0, 1, 2, 3]], 2, 0), "show more sales of series CPN");

    disaster.rows[0] = row("another-account-1", 2, "settlement", -10);
    refuses(&disaster, disaster.complete_flags(), "no statement has it");
    disaster.rows[3] = row("in-another-zone-1", 1, "settlement", 60);
    refuses(&disaster, disaster.complete_flags(), "in the future");
}

#[test]
fn every_gateway_of_the_ledger_needs_a_statement() {
    let disaster = Disaster::new();
    let mut old = one_node();
    old.pay_through("xendit", &place(&old, 1), "invoice-1");
    old.kill(1);

    let dir = dir_of(&old, 1);
    let command = ["recover", "apply", "--from", &dir, "--confirm", "test"];
    let refused = NewCluster::of(1).run(&with(&command, &disaster.complete_flags()));
    assert_refused(&refused, 5, &["prove no floor", "--statement xendit=FILE"]);
}
