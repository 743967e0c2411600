//! Old clusters that still run, and earlier restores that have no serial leases.

use std::process::Stdio;

use serde_json::json;
use stampede_test_support::process::send_signal;

use super::super::restored::{NewCluster, restore, restored_from, serial_status, sold, started};
use super::super::{Folder, assert_refused, backed_up, dir_of, fields, text};
use super::{archiving, gap, run_cut_off, successor, until_archived};
use crate::harness::{Cluster, until, until_some};
use crate::security::secure;
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

/// Returns a target with the backup of a cluster that is gone.
fn lost_cluster() -> Folder {
    let mut old = one_node();
    sold(&old, "CPN");
    let folder = backed_up(&old);
    old.kill(1);
    folder
}

#[test]
fn running_member_refuses_the_restore_but_another_cluster_at_its_address_does_not() {
    let mut old = one_node();
    let new = NewCluster::of(1);
    let folder = backed_up(&old);
    new.refuses(
        &restore(&folder, &["--floor", "CPN=9"]),
        5,
        &["still running", &old.peer_address(1)],
    );
    assert!(!new.data_dir().exists() && folder.names("leases").is_empty());

    old.kill(1);
    old.wipe_disk(1);
    old.start_and_wait(1);
    old.form();
    new.json(&restore(&folder, &[]));
}

#[test]
fn running_member_is_recognised_over_tls() {
    let (old, _ca) = secure(1);
    let folder = backed_up(&old);
    let mut new = NewCluster::of(1);
    new.cluster.settings.clone_from(&old.settings);
    new.refuses(&restore(&folder, &[]), 5, &["still running"]);
    assert_refused(&NewCluster::of(1).run(&restore(&folder, &[])), 0, &["cannot be identified"]);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn archive_that_grows_refuses_the_restore() {
    let (old, folder) = archiving(&[]);
    // The old member's address accepts connections and stays silent, so the restore has to wait.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let new = NewCluster::of(1);
    let mut command = new.command(&restore(&folder, &[]));
    command.env("STAMPEDE_OLD_MEMBERS_AT", silent.local_addr().unwrap().to_string());
    let running = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let _first_probe = silent.accept().unwrap();
    send_signal(running.id(), "-STOP");
    sold(&old, "CPN");
    until_archived(&old, &folder);
    send_signal(running.id(), "-CONT");
    assert_refused(&running.wait_with_output().unwrap(), 5, &["grew during the restore"]);
    assert!(!new.data_dir().exists());
}

#[test]
fn repeated_runbook_does_not_sell_the_series_of_the_first_restore_again() {
    let folder = lost_cluster();
    let (first, its_target) = successor(&[]);
    let first_id =
        text(&first.json(&restore(&folder, &["--floor", "CPN=50"])), "cluster_id").to_owned();
    let mut first = started(first);
    let key = first.ok("key create clerk desk");
    until("its first backup exists", || !its_target.names("backups").is_empty());
    first.ok("series open CPB --capacity 10 --floor 0");
    let orders = [sold(&first, "CPN"), sold(&first, "CPB")];
    first.json(None, &["key", "revoke", text(&key, "id")]);
    until_archived(&first, &its_target);
    first.kill(1);

    let second = NewCluster::of(1);
    second.refuses(&restore(&folder, &["--floor", "CPN=50"]), 5, &["too low", &first_id]);
    second.refuses(&restore(&folder, &["--floor", "CPN=51"]), 5, &["too low", "below 52"]);
    second.refuses(
        &restore(&folder, &["--unused-restore", &first_id]),
        5,
        &["not an unused restore"],
    );
    let records = folder.names("leases");
    let advice = format!("restore {} instead", its_target.arg());
    second.refuses(&restore(&folder, &["--yes"]), 5, &["2 payments", &advice]);
    assert_eq!(folder.names("leases"), records);
    assert!(!second.data_dir().exists());

    let restored = second.json(&restore(&folder, &["--floor", "CPN=52", "--discard-later-sales"]));
    assert_eq!([&gap(&restored, "CPB")["sealed"], &restored["needs_new_key"]], [true, false]);
    assert_eq!(restored["discarded_payments"], 2);
    let second = started(second);
    assert_eq!(orders.each_ref().map(|order| serial_status(&second, order)), ["gap", "gap"]);
    let _ = second.run("series open CPB --capacity 10 --floor 0");
    assert_refused(&second.run("order place --series CPB"), 1, &["STOCK_EXHAUSTED"]);
}

fn assert_needs_new_key(cluster: &Cluster) {
    let opened = cluster.run("series open CPB --capacity 10 --floor 0");
    assert!(
        !opened.status.success() && stderr_of(&opened).contains("NEW_KEY_REQUIRED"),
        "{opened:?}"
    );
}

#[test]
fn earlier_restore_without_records_requires_a_new_key_unless_it_never_ran() {
    let folder = lost_cluster();
    let first_id = text(&NewCluster::of(1).json(&restore(&folder, &[])), "cluster_id").to_owned();
    let unknown = ["--unused-restore", "0191b0a0-0000-7000-8000-000000000000"];
    NewCluster::of(1).refuses(&restore(&folder, &unknown), 7, &["no target knows"]);
    let unused = NewCluster::of(1)
        .json(&restore(&folder, &["--unused-restore", &first_id, "--floor", "CPN=2"]));
    assert_eq!(fields(&unused, &["needs_new_key", "earlier_restores"]), json!([false, []]));

    let third = NewCluster::of(1);
    assert_refused(
        &third.run(&restore(&folder, &[])),
        0,
        &["newly generated serial key", &first_id],
    );
    let mut third = started(third);
    assert_needs_new_key(&third);

    // The doubt outlives a further restore.
    let later = backed_up(&third);
    third.kill(1);
    assert_needs_new_key(&restored_from(&later, &[]));
}

#[test]
fn second_recovery_from_one_directory_knows_the_first_without_any_target() {
    let mut old = one_node();
    old.kill(1);
    let dir = dir_of(&old, 1);
    let apply = |floor| ["recover", "apply", "--from", &dir, "--confirm", "test", "--floor", floor];
    let first_id = text(&NewCluster::of(1).json(&apply("CPN=50")), "cluster_id").to_owned();
    NewCluster::of(1).refuses(&apply("CPN=50"), 5, &["too low", &first_id]);
    assert_eq!(NewCluster::of(1).json(&apply("CPN=900"))["needs_new_key"], true);
}

#[test]
fn restore_of_every_node_is_explained() {
    let folder = lost_cluster();
    let first = NewCluster::of(2);
    first.json(&restore(&folder, &[]));
    let mut both = first.restoring_node(2);
    assert_refused(&both.run(&restore(&folder, &[])), 0, &["Only one node is restored"]);
    both.cluster.start(1);
    both.cluster.start(2);
    let exited = until_some("a node exits", || {
        [1, 2].into_iter().find(|node| !both.cluster.is_running(*node))
    });
    assert_eq!(both.cluster.wait(exited).code(), Some(22));
    let log = both.cluster.log(exited);
    assert!(log.contains("one node only") && !log.contains("member add"), "{log}");
}

#[test]
fn target_may_be_a_relative_path() {
    let folder = lost_cluster();
    let new = NewCluster::of(1);
    let target = std::path::Path::new(folder.arg());
    let name = target.file_name().unwrap().to_str().unwrap();
    let mut command = new.command(&["backup", "restore", name, "--floor", "CPN=9"]);
    assert_refused(&command.current_dir(target.parent().unwrap()).output().unwrap(), 0, &[]);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn configuration_with_the_old_target_is_pointed_out() {
    let folder = lost_cluster();
    let new = NewCluster::of(1);
    let same = folder.setting();
    assert_refused(
        &run_cut_off(&new, &restore(&folder, &["--set", &same])),
        0,
        &["backup.target is still"],
    );
}
