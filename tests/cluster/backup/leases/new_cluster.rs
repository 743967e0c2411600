//! An empty cluster in the place of a lost one: it refuses that cluster's target, and prints other
//! codes.

use std::fs;
use std::process::Output;

use super::{LEASES, Volume, formed, start_all};
use crate::backup::restored::{NewCluster, code_of, serial_status, sold};
use crate::backup::{assert_refused, backed_up, kill_all, save_notice};
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

const RESTORE: &str = "stampede backup restore";
const OPEN_SERIES: &str = "series open CPN --capacity 100";

/// Runs a command line in the cluster's folder, which also holds the contexts.
fn run(cluster: &Cluster, line: &str) -> Output {
    let mut command = cluster.client();
    command.env_remove("STAMPEDE_CONTEXT");
    command.env("STAMPEDE_CONTEXTS_FILE", cluster.path("contexts.toml"));
    command.current_dir(cluster.path(""));
    command.args(line.split_whitespace()).args(["--timeout", "90s"]).output().unwrap()
}

#[track_caller]
fn succeed(cluster: &Cluster, line: &str) -> String {
    let output = run(cluster, line);
    assert_refused(&output, 0, &[]);
    stderr_of(&output)
}

fn lose_disks(cluster: &mut Cluster) {
    kill_all(cluster);
    cluster.nodes().into_iter().for_each(|node| cluster.wipe_disk(node));
}

/// Returns a stopped node without its disk, the target with its backups, and a code that it sold.
fn lost_cluster() -> (Cluster, Volume, String) {
    let volume = Volume::new();
    let mut cluster = formed(1, &volume, &LEASES);
    let order = sold(&cluster, "CPN");
    until("a backup is taken", || cluster.log(1).contains("backup_created"));
    lose_disks(&mut cluster);
    (cluster, volume, code_of(&order).to_owned())
}

/// The node must neither call a sold stamp unknown, nor take a payment that it would refund.
fn assert_takes_no_traffic(cluster: &Cluster, code: &str) {
    let file = save_notice(cluster, "inv-1", &uuid::Uuid::now_v7().to_string(), 20_000);
    let webhook = cluster.webhook_address(1);
    let briefly = |args: &[&str]| cluster.stampede(&[args, &["--timeout", "1s"]].concat());

    let paid = briefly(&["webhook", "replay", &file, "--webhook", &webhook]);
    assert!(!paid.status.success(), "{paid:?}");
    let verified = briefly(&["stamp", "verify", code]);
    assert!(!verified.status.success() && verified.stdout.is_empty(), "{verified:?}");
    let opened = briefly(&["series", "open", "CPN", "--capacity", "100"]);
    assert!(!opened.status.success(), "{opened:?}");
    assert_eq!(cluster.http(1, "/readyz").unwrap().0, 503);
    assert_eq!(cluster.statuses()[0]["role"], "uninitialized");
}

#[test]
fn target_of_the_lost_cluster_refuses_init_and_the_node_takes_no_traffic() {
    let (mut cluster, volume, code) = lost_cluster();
    start_all(&mut cluster, &[]);
    assert_refused(&run(&cluster, "health"), 10, &["has ever sold", RESTORE]);
    let init = run(&cluster, "init --wait --portal-limit 5");
    assert_refused(&init, 5, &["TARGET_IN_USE", "holds cluster test", RESTORE]);
    assert_takes_no_traffic(&cluster, &code);

    kill_all(&mut cluster);
    fs::remove_file(volume.target().join("cluster.json")).unwrap();
    start_all(&mut cluster, &[]);
    assert_refused(&run(&cluster, "init"), 5, &["TARGET_IN_USE", "of another cluster"]);
}

#[test]
fn target_that_is_away_refuses_init() {
    let (mut cluster, volume, code) = lost_cluster();
    volume.unmount();
    start_all(&mut cluster, &[]);
    assert_refused(&run(&cluster, "init"), 1, &["TARGET_UNREADABLE", RESTORE]);
    assert_takes_no_traffic(&cluster, &code);
    volume.mount();
    assert_refused(&run(&cluster, "init --wait"), 5, &["TARGET_IN_USE"]);
}

#[test]
fn target_that_is_set_after_init_refuses_the_first_series() {
    let (mut cluster, volume, _) = lost_cluster();
    start_all(&mut cluster, &["backup.target="]);
    succeed(&cluster, "init");
    cluster.until_leader();
    kill_all(&mut cluster);
    volume.unmount();
    start_all(&mut cluster, &[]);
    assert_refused(&run(&cluster, OPEN_SERIES), 1, &["TARGET_UNREADABLE"]);
    volume.mount();
    until("the node finds the lost cluster", || {
        let opened = run(&cluster, OPEN_SERIES);
        assert!(!opened.status.success());
        stderr_of(&opened).contains("TARGET_IN_USE")
    });
}

#[test]
fn new_cluster_waits_for_its_target_but_one_that_sells_does_not() {
    let volume = Volume::new();
    volume.unmount();
    let mut cluster = Cluster::with_settings(1, &[&volume.setting(), "backup.serial_leases=false"]);
    start_all(&mut cluster, &[]);
    assert_refused(&run(&cluster, "init"), 1, &["TARGET_UNREADABLE"]);
    volume.mount();
    assert!(!succeed(&cluster, "init --wait").contains("no backups"));
    succeed(&cluster, OPEN_SERIES);

    kill_all(&mut cluster);
    volume.unmount();
    start_all(&mut cluster, &[]);
    succeed(&cluster, "series open NEW --capacity 100");
    for series in ["CPN", "NEW"] {
        let order = sold(&cluster, series);
        assert_eq!(serial_status(&cluster, &order), "issued");
    }
}

#[test]
fn repeated_set_up_prints_other_codes_and_the_old_ones_can_still_be_checked() {
    let mut cluster = one_node();
    let old_order = sold(&cluster, "CPN");
    // This context was not used for `init`, and learns of the cluster from its status.
    succeed(&cluster, "context set prod");
    succeed(&cluster, "health --wait --allow-degraded");
    lose_disks(&mut cluster);

    start_all(&mut cluster, &[]);
    succeed(&cluster, "init --wait");
    succeed(&cluster, OPEN_SERIES);
    let new_order = sold(&cluster, "CPN");
    let [old, new] = [&old_order, &new_order].map(code_of);
    assert_eq!(old[..12], new[..12], "the series and the number are the same");
    assert_ne!(old, new);
    assert_eq!(serial_status(&cluster, &old_order), "forged");

    kill_all(&mut cluster);
    let record = fs::read_dir(cluster.path("contexts.initialised")).unwrap().next().unwrap();
    let origins = fs::read_to_string(record.unwrap().path()).unwrap();
    let exit_codes = origins.lines().map(|origin| {
        let line = format!("serial-key check {old} --key-file serial.key --origin {origin}");
        run(&cluster, &line).status.code()
    });
    assert_eq!(exit_codes.collect::<Vec<_>>(), [Some(0), Some(12)]);
}

#[test]
fn init_finds_the_restored_node_and_keeps_its_limits() {
    let mut cluster = Cluster::running();
    succeed(&cluster, "context set prod");
    succeed(&cluster, "health --wait");
    succeed(&cluster, "portal quota set --portal-limit 500");
    let order = sold(&cluster, "CPN");
    let backups = backed_up(&cluster);
    lose_disks(&mut cluster);

    let mut new = NewCluster::with(cluster).restoring_node(2);
    new.json(&["backup", "restore", backups.arg()]);
    new.start();
    let cluster = new.cluster;
    assert_refused(&run(&cluster, "health"), 10, &["node 2 holds a restored ledger"]);
    let stderr = succeed(&cluster, "init --wait --portal-limit 7");
    assert!(stderr.contains("the restored limits"), "{stderr}");
    succeed(&cluster, "health --wait");
    assert_eq!(cluster.ok("portal quota list")[0]["portal_limit"], 500);
    assert_eq!(serial_status(&cluster, &order), "issued");
}

#[test]
fn cluster_without_backups_says_so() {
    let cluster = one_node();
    for command in ["status", "health"] {
        assert_refused(&run(&cluster, command), 11, &["warning: the nodes take no backups"]);
    }
}
