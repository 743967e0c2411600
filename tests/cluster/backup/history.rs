//! Two histories of one cluster, from a node that was started on an old copy of its disk.

use std::fs;

use serde_json::json;
use stampede_test_support::files::copy;

use super::schedule::{BACKUP_AT, scheduled_with, sell_and_archive};
use super::{Folder, assert_refused, backed_up, flip_a_bit, id_of};
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

const NOT_CONTINUED: &str = "does not continue the one in";

/// Starts the node without serial leases, so that only the archive shows its history.
fn start_archiving(cluster: &mut Cluster, target: &Folder) {
    let target = target.setting();
    cluster
        .start_with(1, &[&target, "backup.archive_interval=100ms", "backup.serial_leases=false"]);
    cluster.until_leader();
}

/// Returns a node on an old copy of its disk, and a target with a backup that both histories share
/// and two archived sales that the node has lost.
fn reverted() -> (Cluster, Folder) {
    let mut cluster = one_node();
    let target = backed_up(&cluster);
    cluster.stop(1);
    copy(cluster.data_dir(1), cluster.path("old"));
    start_archiving(&mut cluster, &target);
    (0..2).for_each(|_| sell_and_archive(&cluster));
    cluster.stop(1);
    cluster.wipe_disk(1);
    copy(cluster.path("old"), cluster.data_dir(1));
    cluster.start(1);
    cluster.until_leader();
    (cluster, target)
}

#[test]
fn reverted_node_adds_nothing_to_the_target() {
    let (mut cluster, target) = reverted();
    let before = target.contents();
    target.refuses(&cluster, "create", &[], 5, &[NOT_CONTINUED, "it ends at log index"]);
    cluster.buy(2);
    target.refuses(&cluster, "create", &["--stale"], 5, &[NOT_CONTINUED, "has another record"]);
    for _ in 0..3 {
        cluster.buy(2);
    }
    target.refuses(&cluster, "create", &[], 5, &[NOT_CONTINUED, "has another record"]);
    fs::remove_file(target.path("cluster.json")).unwrap();
    target.refuses(&cluster, "create", &[], 5, &[NOT_CONTINUED, "has another record"]);
    fs::write(target.path("cluster.json"), &before["cluster.json"]).unwrap();

    cluster.stop(1);
    cluster.start_with(1, &[&target.setting(), "backup.archive_interval=100ms"]);
    until("the node halts", || stderr_of(&cluster.run("health")).contains("has halted"));
    assert_eq!(cluster.metric_as(1, BACKUP_AT), Some(0.0));
    assert!(target.contents() == before);
    assert_eq!(target.json(&cluster, "verify", &[])["orders"], 2);
}

#[test]
fn target_with_two_histories_is_neither_verified_nor_pruned() {
    let (cluster, target) = reverted();
    // An earlier release added such backups: one within the archive's indexes, and one beyond them.
    for sales in [1, 3] {
        for _ in 0..sales {
            cluster.buy(2);
        }
        let other = Folder::new();
        let created = other.json(&cluster, "create", &[]);
        for (key, content) in other.contents() {
            fs::write(target.path(&key), content).unwrap();
        }
        let before = target.contents();
        let words = ["holds two histories", id_of(&created), "audit segment"];
        target.refuses(&cluster, "verify", &[], 12, &words);
        target.refuses(&cluster, "prune", &["--keep-last", "1"], 5, &words);
        assert!(target.contents() == before);
        target.json(&cluster, "verify", &["--no-archive"]);
        fs::remove_file(target.manifest_path(id_of(&created))).unwrap();
    }
}

#[test]
fn stale_backup_behind_the_archive_is_of_the_same_history() {
    let target = Folder::new();
    let mut cluster = scheduled_with(3, target.arg(), &[]);
    sell_and_archive(&cluster);
    let leader = cluster.until_leader();
    let follower = cluster.others(leader)[0];
    until("all nodes have the sale", || cluster.same_digest());
    cluster.kill(follower);
    sell_and_archive(&cluster);
    cluster.others(follower).into_iter().for_each(|node| cluster.kill(node));
    cluster.start_and_wait(follower);
    target.json(&cluster, "create", &["--stale"]);
    target.json(&cluster, "prune", &["--keep-last", "1"]);
    assert_eq!(target.json(&cluster, "verify", &[])["orders"], 2);
}

#[test]
fn prune_keeps_leases_and_a_segment_whose_history_is_unknown() {
    let mut cluster = one_node();
    let target = backed_up(&cluster);
    cluster.stop(1);
    start_archiving(&mut cluster, &target);
    (0..2).for_each(|_| sell_and_archive(&cluster));
    let segments = target.names("audit");
    let newest = target.json(&cluster, "create", &[]);
    cluster.kill(1);
    flip_a_bit(&target.path("audit").join(&segments[0]));
    fs::create_dir_all(target.path("leases")).unwrap();
    fs::write(target.path("leases/00000000000000000001.json"), "{}").unwrap();
    assert_refused(
        &target.run(&cluster, "prune", &["--keep-last", "1"]),
        0,
        &[&segments[0], "is damaged, so it is kept"],
    );
    assert_eq!(
        (json!(target.ids(&cluster)), target.names("leases").len()),
        (json!([newest["id"]]), 1)
    );
    assert_eq!(
        segments.iter().filter(|name| target.names("audit").contains(name)).collect::<Vec<_>>(),
        [&segments[0]]
    );
}
