//! Evidence past damage, in newer backups, in the archive and in survivors.

use std::fs;
use std::path::Path;

use serde_json::json;
use stampede_test_support::files;

use super::super::fork::{append, sale};
use super::super::restored::{NewCluster, restore, serial_status, sold, started};
use super::super::{Folder, assert_refused, backed_up, dir_of, fields, flip_a_bit, id_of};
use super::{archiving, gap, sell_number, until_archived};
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

/// Copies the directory of the node, which is stopped meanwhile.
fn snapshot(cluster: &mut Cluster) -> String {
    cluster.kill(1);
    let copy = cluster.path("copy");
    files::copy(cluster.data_dir(1), &copy);
    cluster.start(1);
    cluster.until_leader();
    copy.display().to_string()
}

#[test]
fn segments_past_a_damaged_or_missing_one_are_read_and_no_floor_is_accepted() {
    let (mut old, folder) = archiving(&[]);
    sold(&old, "CPN");
    let intact = until_archived(&old, &folder).to_string();
    sold(&old, "CPN");
    until_archived(&old, &folder);
    let middle = folder.names("audit").pop().unwrap();
    old.ok("series open NEW --capacity 10");
    sold(&old, "NEW");
    until_archived(&old, &folder);
    old.kill(1);

    for damage in [flip_a_bit, |path: &Path| fs::remove_file(path).unwrap()] {
        let damaged = folder.copy();
        let new = NewCluster::of(1);
        damage(&damaged.path(&format!("audit/{middle}")));
        let floored = new.run(&restore(&damaged, &["--through", &intact, "--floor", "CPN=900"]));
        assert_refused(&floored, 5, &["a floor cannot be checked", "gap or a damaged segment"]);
        let restored = new.json(&restore(&damaged, &["--through", &intact]));
        assert_eq!(
            (&gap(&restored, "NEW")["sealed"], &restored["discarded_payments"]),
            (&json!(true), &json!(1))
        );
    }
}

#[test]
fn newer_backup_is_evidence_against_a_floor_for_an_older_one() {
    let mut old = one_node();
    let folder = Folder::new();
    let new = NewCluster::of(1);
    let older = folder.json(&old, "create", &[]);
    sold(&old, "CPN");
    let newer = folder.json(&old, "create", &[]);
    old.kill(1);
    new.refuses(
        &restore(&folder, &[id_of(&older), "--floor", "CPN=1"]),
        5,
        &["too low", "below 2"],
    );

    let damaged = folder.copy();
    flip_a_bit(&damaged.manifest_path(id_of(&newer)));
    new.refuses(
        &restore(&damaged, &[id_of(&older), "--floor", "CPN=9"]),
        5,
        &["cannot be checked", id_of(&newer)],
    );
    assert_eq!(
        new.json(&restore(&folder, &[id_of(&older), "--floor", "CPN=2"]))["discarded_payments"],
        1
    );
}

#[test]
fn recover_keeps_the_archived_records_that_continue_the_survivor() {
    let (mut old, folder) = archiving(&[]);
    let behind = snapshot(&mut old);
    let later = sold(&old, "CPN");
    let last = until_archived(&old, &folder);
    old.kill(1);

    assert_refused(
        &old.stampede(&["recover", "plan", "--from", &behind]),
        0,
        &["no backup target was read"],
    );
    let source = ["--from", &behind, "--target", folder.arg()];
    let plan = |more: &[&str]| old.stampede(&[&["recover", "plan"], &source[..], more].concat());
    assert_refused(&plan(&["--floor", "CPN=1"]), 5, &["too low", "below 2"]);
    let planned = old.json(None, &[&["recover", "plan"], &source[..]].concat());
    let new = NewCluster::of(1);
    let recovered = new.json(&[&["recover", "apply", "--confirm", "test"], &source[..]].concat());
    assert_eq!(fields(&recovered, &["kept_through", "discarded_entries"]), json!([last, 0]));
    assert_eq!(recovered["kept_audit_head"], planned["kept_audit_head"]);
    assert_eq!(serial_status(&started(new), &later), "issued");

    let other = one_node();
    let foreign = backed_up(&other);
    assert_refused(
        &old.stampede(&["recover", "plan", "--from", &behind, "--target", foreign.arg()]),
        5,
        &["holds cluster"],
    );
}

#[test]
fn archive_wins_over_the_uncommitted_entries_of_an_old_copy() {
    let (mut old, folder) = archiving(&[]);
    let copy = snapshot(&mut old);
    append(&copy, 0, sale(1, 7), false);
    sold(&old, "CPN");
    until_archived(&old, &folder);
    old.kill(1);

    let plan = ["recover", "plan", "--from", &copy, "--target", folder.arg()];
    assert_refused(&old.stampede(&plan), 0, &["is an old copy"]);
    let planned = old.json(None, &plan);
    assert_eq!(planned["gaps"][0]["first_number"], 2);
    assert_eq!(planned["discarded_payments"], 1);
}

#[test]
fn survivor_is_evidence_for_a_restore_from_a_backup() {
    let mut old = one_node();
    let new = NewCluster::of(1);
    let folder = backed_up(&old);
    sold(&old, "CPN");
    old.kill(1);
    let dir = dir_of(&old, 1);
    new.refuses(
        &restore(&folder, &["--from", &dir, "--floor", "CPN=1"]),
        5,
        &["too low", "below 2"],
    );
    assert_refused(
        &new.run(&restore(&folder, &["--from", &dir, "--floor", "CPN=2"])),
        0,
        &["`stampede recover` would keep"],
    );
}

#[test]
fn cluster_that_its_target_has_halted_is_recovered_above_the_archive() {
    let (mut old, folder) = archiving(&[]);
    let copy = snapshot(&mut old);
    sold(&old, "CPN");
    until_archived(&old, &folder);
    old.kill(1);
    old.wipe_disk(1);
    files::copy(&copy, old.data_dir(1));
    old.start(1);
    until("the cluster has halted", || stderr_of(&old.run("status")).contains("stampede recover"));
    old.kill(1);

    let dir = dir_of(&old, 1);
    let new = NewCluster::of(1);
    let apply = |more: &[&str]| {
        new.run(&[&["recover", "apply", "--from", &dir, "--confirm", "test"], more].concat())
    };
    assert_refused(&apply(&["--floor", "CPN=9"]), 5, &["was halted", "--target"]);
    assert_refused(&apply(&["--target", folder.arg(), "--floor", "CPN=1"]), 5, &["too low"]);
    assert_refused(&apply(&["--target", folder.arg(), "--floor", "CPN=9"]), 0, &[]);
    assert_eq!(sell_number(&started(new), "CPN"), 9);
}
