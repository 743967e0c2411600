//! `recover` with entries that no survivor knows to be committed, as after a power cut.

use serde_json::{Value, json};
use stampede_storage::proto::{Integrity, Repair, RepairCause};

use super::fork::{append, sale, write_integrity};
use super::restored::{NewCluster, started};
use super::{assert_refused, dir_of};
use crate::failures::damage::tear;
use crate::harness::{Cluster, until};
use crate::support::steps::Steps as _;

/// Returns three stopped nodes with equal logs, and their directories.
fn stopped() -> (Cluster, [String; 3]) {
    let mut old = Cluster::running();
    let leader = old.until_leader();
    until("all nodes have the series", || old.same_digest());
    // The leader stops last, so that no election adds an entry.
    let mut nodes = old.nodes();
    nodes.sort_by_key(|node| *node == leader);
    for node in nodes {
        old.kill(node);
    }
    let dirs = [1, 2, 3].map(|node| dir_of(&old, node));
    (old, dirs)
}

/// Returns the numbers of kept stamps and of discarded payments.
fn planned(old: &Cluster, dirs: &[&str]) -> Value {
    let mut args = vec!["recover", "plan"];
    for dir in dirs {
        args.extend(["--from", *dir]);
    }
    let plan = old.json(None, &args);
    json!([plan["gaps"][0]["first_number"], plan["discarded_payments"]])
}

#[test]
fn majority_keeps_the_most_up_to_date_log() {
    let (old, [one, two, three]) = stopped();
    append(&one, 1, sale(1, 2), false);
    append(&two, 1, sale(1, 2), false);
    append(&two, 0, sale(2, 3), false);
    for order in 3..6 {
        append(&three, 0, sale(order, 7), false);
    }
    assert_eq!(planned(&old, &[&two]), json!([0, 2]), "one node is no majority");
    assert_eq!(planned(&old, &[&one, &two]), json!([5, 0]));
    assert_eq!(planned(&old, &[&three, &one]), json!([2, 3]), "the later term wins");

    let repair = Repair { cause: RepairCause::OldCopy.into(), ..Repair::default() };
    write_integrity(&one, &Integrity { repairs: vec![repair], ..Integrity::default() });
    assert_eq!(planned(&old, &[&one, &two]), json!([2, 1]), "both hold only the first sale");
    assert_eq!(planned(&old, &[&one, &three])[0], 0, "only an old copy holds that sale");

    let source = ["--from", &two, "--from", &three];
    let plan = old.stampede(&[&["recover", "plan"], &source[..]].concat());
    assert_refused(&plan, 0, &["a majority of the voters", "is kept through"]);
    let new = NewCluster::of(1);
    let recovered = new.json(&[&["recover", "apply", "--confirm", "test"], &source[..]].concat());
    assert_eq!(recovered["gaps"][0]["first_number"], 5);
    started(new).ok("check invariants");
}

#[test]
fn torn_log_counts_without_its_last_write() {
    let (old, [one, two, _]) = stopped();
    append(&one, 1, sale(1, 2), false);
    append(&two, 1, sale(1, 2), false);
    append(&two, 0, sale(2, 3), false);
    tear(&old, 2);
    assert_eq!(planned(&old, &[&one, &two]), json!([5, 0]));
    let with_floor = ["recover", "plan", "--from", &one, "--from", &two, "--floor", "CPN=9"];
    assert_refused(&old.stampede(&with_floor), 5, &["unreadable log"]);

    std::fs::remove_file(old.data_dir(1).join("MARK")).unwrap();
    assert_eq!(planned(&old, &[&one, &two]), json!([2, 1]), "node 1 may have lost a later term");
}
