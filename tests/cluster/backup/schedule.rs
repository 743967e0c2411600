//! Scheduled backups and the audit archive.

use std::fs;

use serde_json::json;

use super::{Folder, assert_refused, flip_a_bit, id_of, stdout_of, truncate};
use crate::harness::{Cluster, until};
use crate::support::steps::{Steps as _, one_node};

pub(super) const BACKUP_AT: &str = "stampede_backup_timestamp_seconds";
pub(super) const ARCHIVED_AT: &str = "stampede_backup_archive_timestamp_seconds";

fn scheduled(nodes: usize, target: &str, interval: &str) -> Cluster {
    scheduled_with(nodes, target, &[&format!("backup.interval={interval}")])
}

pub(super) fn scheduled_with(nodes: usize, target: &str, settings: &[&str]) -> Cluster {
    let target = format!("backup.target={target}");
    let mut cluster = Cluster::with_settings(
        nodes,
        &[&[&target, "backup.archive_interval=100ms"], settings].concat(),
    );
    cluster.start_all();
    cluster.form();
    cluster
}

/// Sells an order, and waits until the metric says that it is archived.
pub(super) fn sell_and_archive(cluster: &Cluster) {
    // Otherwise the first backup may have the sale, and the archive no segment.
    until("there is a backup", || {
        cluster.nodes().into_iter().any(|node| cluster.metric_as(node, BACKUP_AT) > Some(0.0))
    });
    cluster.buy(2);
    let sold_at =
        std::time::Duration::from_millis(stampede_base::clock::unix_ms() + 1).as_secs_f64();
    until("the sale is archived", || {
        cluster
            .nodes()
            .into_iter()
            .any(|node| cluster.metric_as(node, ARCHIVED_AT) >= Some(sold_at))
    });
}

#[test]
fn archive_continues_across_a_change_of_leader() {
    let target = Folder::new();
    let mut cluster = scheduled(3, target.arg(), "1h");
    sell_and_archive(&cluster);
    let leader = cluster.until_leader();
    let backups = target.ids(&cluster);
    cluster.kill(leader);
    let successor = cluster.until_leader();
    sell_and_archive(&cluster);
    until("the new leader knows the backup", || {
        cluster.metric_as(successor, BACKUP_AT) > Some(0.0)
    });
    assert_eq!(target.ids(&cluster), backups, "no backup is due");

    let head = cluster.ok("audit head");
    cluster.others(leader).into_iter().for_each(|node| cluster.kill(node));
    let verified = target.json(&cluster, "verify", &[]);
    assert_eq!(
        (&verified["orders"], &verified["verified_audit_head"]),
        (&json!(2), &head["audit_head"])
    );
}

#[test]
fn leader_reports_backups_that_await_verification() {
    let target = Folder::new();
    let cluster = scheduled_with(1, target.arg(), &["backup.check_interval=1s"]);
    let waiting_since = || cluster.metric_as(1, "stampede_backup_unverified_timestamp_seconds");
    until("the first backup awaits verification", || waiting_since() > Some(0.0));

    target.json(&cluster, "verify", &[]);
    until("no backup awaits verification", || waiting_since() == Some(0.0));

    cluster.buy(2);
    target.json(&cluster, "create", &[]);
    until("the next backup awaits verification", || waiting_since() > Some(0.0));
}

#[test]
fn damaged_archive_is_refused_and_old_segments_are_pruned() {
    let target = Folder::new();
    let their_target = Folder::new();
    let mut cluster = scheduled(1, target.arg(), "1h");
    let other = scheduled(1, their_target.arg(), "1h");
    (0..3).for_each(|_| sell_and_archive(&cluster));
    (0..2).for_each(|_| sell_and_archive(&other));
    let first = target.ids(&cluster).remove(0);
    let newer = target.json(&cluster, "create", &[]);
    let covered = target.names("audit");
    sell_and_archive(&cluster);
    cluster.kill(1);

    let name = &covered[0];
    let last = target.names("audit").pop().unwrap();
    let segment = target.path("audit").join(name);
    let intact = fs::read(&segment).unwrap();
    let record = target.path(&format!("verified/{first}.json"));
    let assert_broken = |words: &[&str]| target.refuses(&cluster, "verify", &[&first], 12, words);
    for damage in [flip_a_bit, truncate] {
        damage(&segment);
        assert_broken(&[name, "is truncated or altered"]);
    }
    fs::remove_file(&segment).unwrap();
    assert_broken(&["the audit archive lacks records"]);
    assert!(!record.exists(), "a failed run must not clear StampedeBackupUnverified");
    target.json(&cluster, "verify", &[&first, "--no-archive"]);
    assert!(record.exists());
    let theirs =
        fs::read(their_target.path("audit").join(&their_target.names("audit")[0])).unwrap();
    let foreign = target.path(&format!("audit/{}{}", &name[..42], blake3::hash(&theirs)));
    fs::write(&foreign, theirs).unwrap();
    assert_broken(&["is foreign"]);
    fs::remove_file(foreign).unwrap();
    fs::write(&segment, intact).unwrap();
    assert_eq!(target.json(&cluster, "verify", &[&first])["orders"], 4);

    assert_eq!(
        target.json(&cluster, "prune", &["--keep-last", "1"])["segments_removed"],
        covered.len()
    );
    assert!(target.names("audit").contains(&last));
    assert_eq!(target.json(&cluster, "verify", &[id_of(&newer)])["orders"], 4);
}

#[test]
fn unavailable_target_is_reported_and_backups_resume() {
    let volume = Folder::new();
    let path = volume.path("mounted/backups");
    let mut cluster = one_node();
    cluster.kill(1);
    let target = format!("backup.target={}", path.display());
    cluster.start_with(1, &[&target, "backup.archive_interval=100ms", "backup.interval=1s"]);
    for task in ["backup", "archive"] {
        until("a failure is counted", || {
            cluster.metric(1, &format!("stampede_backup_failures_total{{task=\"{task}\"}}"))
                > Some(0)
        });
        until("a failure is logged", || cluster.log(1).contains(&format!("{task}_failed")));
    }
    cluster.buy(2);
    assert_eq!([BACKUP_AT, ARCHIVED_AT].map(|name| cluster.metric_as(1, name)), [Some(0.0); 2]);

    fs::create_dir(volume.path("mounted")).unwrap();
    until("two backups are taken", || volume.names("mounted/backups/backups").len() >= 2);
    cluster.stop(1);
    assert_eq!(cluster.json(None, &["backup", "verify", path.to_str().unwrap()])["orders"], 1);
}

#[test]
fn configured_folder_is_relative_to_its_file_and_a_mistyped_url_is_refused() {
    let cluster = Cluster::new(1);
    let folder = cluster.data_dir(1).with_file_name("");
    let files = ["shared.toml", "node-1.toml", "backup.toml"]
        .map(|name| folder.join(name).display().to_string());
    let print = |target: &str| {
        fs::write(&files[2], format!("[backup]\ntarget = \"{target}\"\n")).unwrap();
        let configs = files.iter().flat_map(|file| ["--config", file.as_str()]);
        cluster.client().args(["config", "print", "--effective"]).args(configs).output().unwrap()
    };
    for (target, resolved) in [
        ("backups", folder.join("backups").display().to_string()),
        ("s3://b/x", "s3://b/x".to_owned()),
    ] {
        let printed = stdout_of(&print(target));
        assert!(printed.contains(&format!("target = \"{resolved}\"")), "{printed}");
    }
    assert_refused(&print("s3:/b/x"), 9, &["backup.target", "s3://bucket/prefix"]);
}
