//! `recover plan|apply` and `audit export --data-dir`, after a majority is lost.

use std::fs;

use serde_json::json;
use stampede_domain::FeatureLevel;
use stampede_test_support::files;

use super::restored::{NewCluster, code_of, serial_status, sold, started};
use super::{assert_refused, dir_of, text};
use crate::harness::{Cluster, until};
use crate::support::drill_controls::arm_crash_point;
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

#[test]
fn survivor_that_lags_becomes_a_cluster_that_sells_no_serial_again() {
    let mut old = Cluster::running();
    let kept = sold(&old, "CPN");
    until("all nodes have the order", || old.same_digest());
    let behind = dir_of(&old, 1);
    assert_refused(
        &old.stampede(&["recover", "plan", "--from", &behind]),
        5,
        &["in use", "stop the node"],
    );
    old.kill(1);
    let lost = sold(&old, "CPN");
    until("both remaining nodes have the order", || {
        old.statuses().windows(2).all(|two| two[0]["applied"] == two[1]["applied"])
    });
    old.kill(2);
    old.kill(3);

    let ahead = dir_of(&old, 2);
    let plan = old
        .json(None, &["recover", "plan", "--from", &behind, "--from", &ahead, "--from", &behind]);
    assert_eq!((&plan["chosen"], &plan["gaps"][0]["first_number"]), (&json!(ahead), &json!(4)));
    assert_refused(
        &old.stampede(&["recover", "plan", "--from", &behind, "--from", &ahead]),
        0,
        &["start them instead", "is lost", "compare `stampede key list`"],
    );

    let file = old.path("audit.jsonl");
    let file = file.to_str().unwrap();
    old.json(None, &["audit", "export", file, "--data-dir", &behind]);
    assert_eq!(old.json(None, &["audit", "verify", file])["serials_issued"], 2);
    assert_eq!(
        old.json(None, &["audit", "export", file, "--data-dir", &ahead])["audit_head"],
        plan["kept_audit_head"]
    );
    assert_eq!(old.json(None, &["audit", "verify", file])["serials_issued"], 4);

    let new = NewCluster::of(3);
    let apply = ["recover", "apply", "--from", &behind, "--floor", "CPN=50"];
    new.refuses(&apply, 5, &["is lost", "stamps_left", "--confirm test"]);
    new.cluster.write_key("08");
    new.refuses(
        &[&apply[..], &["--confirm", "test"]].concat(),
        12,
        &["does not hold the serial key"],
    );
    new.cluster.write_key("07");
    assert!(!new.data_dir().exists());
    let plan = old.json(None, &["recover", "plan", "--from", &behind, "--floor", "CPN=50"]);
    let recovered = new.json(&[&apply[..], &["--confirm", "test"]].concat());
    assert!(
        plan.as_object().unwrap().iter().all(|(key, planned)| recovered[key] == *planned),
        "{plan} and {recovered}"
    );
    let new = started(new);
    assert_eq!([&kept, &lost].map(|order| serial_status(&new, order)), ["issued", "gap"]);
    assert_eq!(new.json(None, &["stamp", "get", code_of(&sold(&new, "CPN"))])["number"], 50);
    new.ok("check invariants");
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn uncommitted_entry_is_not_kept_but_raises_the_lowest_floor() {
    let mut old = Cluster::running();
    let placed = old.ok("order place --series CPN --quantity 2");
    let leader = old.until_leader();
    until("all nodes have the order", || old.same_digest());
    let applied = old.statuses()[0]["applied"].clone();
    // Each follower dies as it receives the payment, so only the leader's log has it.
    for follower in old.others(leader) {
        arm_crash_point(&old, follower, "log.append.before_write");
    }
    let id = text(&placed, "order_id");
    let server = old.client_address(leader);
    let paid = old.run(&format!("order pay {id} --gateway manual --server {server} --timeout 3s"));
    assert!(!paid.status.success());
    old.kill(leader);

    let dir = dir_of(&old, leader);
    let plan = old.json(None, &["recover", "plan", "--from", &dir]);
    assert_eq!(
        [&plan["kept_through"], &plan["discarded_payments"], &plan["gaps"][0]["first_number"]],
        [&applied, &json!(1), &json!(0)]
    );
    assert_refused(
        &old.stampede(&["recover", "plan", "--from", &dir, "--floor", "CPN=1"]),
        5,
        &["too low", "below 2"],
    );
}

#[test]
fn committed_entries_that_only_the_log_has_are_kept() {
    let mut old = one_node();
    let dir = dir_of(&old, 1);
    let stale = old.path("stale-ledger");
    old.kill(1);
    files::copy(old.data_dir(1).join("ledger"), &stale);
    old.start(1);
    old.until_leader();
    let order = sold(&old, "CPN");
    old.stop(1);
    // A power cut can lose the ledger's newest applies.
    fs::remove_dir_all(old.data_dir(1).join("ledger")).unwrap();
    fs::rename(stale, old.data_dir(1).join("ledger")).unwrap();

    let new = NewCluster::of(1);
    assert_eq!(
        new.json(&["recover", "apply", "--from", &dir, "--confirm", "test"])["gaps"][0]["first_number"],
        2
    );
    assert_eq!(serial_status(&started(new), &order), "issued");

    fs::remove_dir_all(old.data_dir(1).join("log")).unwrap();
    assert_refused(
        &old.stampede(&["recover", "plan", "--from", &dir]),
        0,
        &["only the ledger", "log/CURRENT"],
    );
    assert_refused(
        &old.stampede(&["recover", "plan", "--from", &dir, "--floor", "CPN=1"]),
        5,
        &["unreadable log"],
    );
}

#[test]
fn directories_of_two_clusters_or_of_none_are_refused() {
    let [mut one, mut other] = [one_node(), one_node()];
    one.kill(1);
    other.kill(1);
    let plan =
        |dirs: [&str; 2]| one.stampede(&["recover", "plan", "--from", dirs[0], "--from", dirs[1]]);
    assert_refused(&plan([&dir_of(&one, 1), &dir_of(&other, 1)]), 5, &["different clusters"]);
    let missing = one.path("missing");
    assert_refused(
        &plan([&dir_of(&one, 1), missing.to_str().unwrap()]),
        5,
        &["is not a data directory"],
    );
    assert!(!missing.exists());
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn history_of_level_zero_is_recovered_at_the_latest_level_without_its_join_tokens() {
    let mut old = Cluster::new(1);
    old.start_in(1, &[("STAMPEDE_LEVEL_CAP", "0".as_ref())]);
    old.until_started(1);
    old.ok("init --name test");
    old.token();
    let open_tokens = |cluster: &Cluster| stderr_of(&cluster.run("member list")).contains("token");
    assert!(open_tokens(&old));
    old.kill(1);

    let new = NewCluster::of(1);
    new.json(&["recover", "apply", "--from", &dir_of(&old, 1), "--confirm", "test"]);
    let new = started(new);
    assert_eq!(new.ok("upgrade status")["level"], FeatureLevel::LATEST.0);
    assert!(!open_tokens(&new));
}
