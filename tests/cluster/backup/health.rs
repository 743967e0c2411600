//! Checks of the target: what the leader repairs, and what `health` and the metrics report.

use std::fs;

use super::prune::make_old;
use super::schedule::{ARCHIVED_AT, BACKUP_AT, scheduled_with, sell_and_archive};
use super::{Folder, assert_refused, flip_a_bit, json_of, stdout_of, text, truncate};
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

const OFTEN: &str = "backup.check_interval=200ms";
const PROBLEM: &str = "stampede_backup_target_problem";

fn is_green(cluster: &Cluster, node: u64) -> bool {
    [BACKUP_AT, ARCHIVED_AT].iter().all(|name| cluster.metric_as(node, name) > Some(0.0))
        && cluster.metric(node, PROBLEM) == Some(0)
}

/// Waits until `health` names a problem, and the node's metrics show it.
fn until_reported(cluster: &Cluster, node: u64, words: &[&str]) {
    until(&format!("health says {words:?}"), || {
        let output = cluster.run("health");
        let said = stdout_of(&output);
        output.status.code() == Some(11) && words.iter().all(|word| said.contains(word))
    });
    until("the metrics show the problem", || {
        [BACKUP_AT, ARCHIVED_AT, PROBLEM].map(|name| cluster.metric_as(node, name))
            == [Some(0.0), Some(0.0), Some(1.0)]
    });
}

fn until_restorable(cluster: &Cluster, target: &str, orders: u64) {
    until("a restore would have every order", || {
        let output = cluster.stampede(&["backup", "verify", target, "-o", "json"]);
        json_of(&output)["orders"] == orders
    });
    until("the metrics are fresh", || is_green(cluster, 1));
}

#[test]
fn leader_repairs_lost_and_damaged_files_and_an_emptied_target() {
    let target = Folder::new();
    let cluster = scheduled_with(1, target.arg(), &[OFTEN]);
    sell_and_archive(&cluster);
    let newest_table = || target.newest_table(target.ids(&cluster).last().unwrap()).1;
    let remove = |key: &str| {
        fs::rename(target.path(key), cluster.path(&uuid::Uuid::now_v7().to_string())).unwrap()
    };
    let empty = || ["cluster.json", "backups", "files", "audit"].into_iter().for_each(remove);
    let damages: [&dyn Fn(); 4] = [
        &|| remove("files"),
        &|| truncate(&newest_table()),
        &|| flip_a_bit(&newest_table()),
        &empty,
    ];
    for damage in damages {
        damage();
        until_restorable(&cluster, target.arg(), 1);
    }
    assert!(cluster.log(1).contains("backup_object_damaged"));
}

#[test]
fn leader_archives_lost_and_damaged_segments_again() {
    let target = Folder::new();
    let mut cluster = scheduled_with(1, target.arg(), &[OFTEN]);
    until("the first backup is taken", || is_green(&cluster, 1));
    (0..3).for_each(|_| sell_and_archive(&cluster));
    let backups = target.ids(&cluster);
    let [first, last] = [0, target.names("audit").len() - 1]
        .map(|nth| target.path("audit").join(&target.names("audit")[nth]));
    fs::remove_file(&last).unwrap();
    until_restorable(&cluster, target.arg(), 3);
    for segment in [&first, &last] {
        flip_a_bit(segment);
        until_restorable(&cluster, target.arg(), 3);
    }

    cluster.kill(1);
    fs::remove_file(&first).unwrap();
    assert_refused(&target.run(&cluster, "list", &[]), 0, &["the audit archive lacks records"]);
    let listed = &target.json(&cluster, "list", &[])[0];
    let lost_from = listed["archived_through"].as_u64().unwrap() + 1;
    assert!(
        listed["archive_gap"].as_str().unwrap().starts_with(&format!("{lost_from}-")),
        "{listed}"
    );
    cluster.start(1);
    until_restorable(&cluster, target.arg(), 3);
    assert!(target.json(&cluster, "list", &[])[0]["archive_gap"].is_null());
    assert_eq!(target.ids(&cluster), backups, "no backup was needed");
}

#[test]
fn damage_that_cannot_be_repaired_is_reported_until_it_is_gone() {
    let target = Folder::new();
    let cluster = scheduled_with(1, target.arg(), &[OFTEN]);
    until("the first backup is taken", || is_green(&cluster, 1));
    sell_and_archive(&cluster);
    // A file in the folder's place fails every write, for root too.
    cluster.signal(1, "-STOP");
    fs::remove_dir_all(target.path("audit")).unwrap();
    fs::write(target.path("audit"), "").unwrap();
    cluster.signal(1, "-CONT");
    until_reported(&cluster, 1, &["audit"]);
    fs::remove_file(target.path("audit")).unwrap();
    until_restorable(&cluster, target.arg(), 1);

    let id = target.ids(&cluster).remove(0);
    truncate(&target.manifest_path(&id));
    until_reported(&cluster, 1, &["a restore from", "would fail", &id]);
    assert_refused(&cluster.run("status"), 11, &[&format!("remove backups/{id}.json")]);
    fs::remove_file(target.manifest_path(&id)).unwrap();
    until_restorable(&cluster, target.arg(), 1);
}

#[test]
fn another_clusters_target_degrades_a_healthy_cluster() {
    let old = one_node();
    let target = Folder::new();
    let theirs = target.json(&old, "create", &[]);
    let before = target.contents();
    let mut cluster = Cluster::running();
    let setting = target.setting();
    for node in cluster.nodes() {
        cluster.kill(node);
        cluster.start_with(node, &[&setting, OFTEN, "backup.archive_interval=100ms"]);
    }
    until("only the backups have a problem", || {
        let health = cluster.run("health");
        stderr_of(&health).contains("error: backups on node")
    });
    for node in cluster.nodes() {
        until_reported(&cluster, node, &["holds cluster", text(&theirs, "cluster_id")]);
    }
    assert_refused(&cluster.run("status"), 11, &["give each cluster its own folder or prefix"]);
    assert_refused(&cluster.run("health --allow-degraded"), 0, &["warning: backups on node"]);
    assert!(target.contents() == before);
}

#[test]
fn node_makes_no_new_target_under_a_bare_mount_point() {
    let machine = Folder::new();
    let point = machine.path("mnt");
    let disk = machine.path("disk");
    let folder = machine.path("mnt/backups");
    fs::create_dir(&point).unwrap();
    let mut cluster = scheduled_with(1, folder.to_str().unwrap(), &[OFTEN]);
    sell_and_archive(&cluster);
    cluster.kill(1);
    fs::rename(&point, &disk).unwrap();
    fs::create_dir(&point).unwrap();
    cluster.start(1);
    until_reported(&cluster, 1, &["may not be mounted"]);
    cluster.buy(2);
    assert_eq!(machine.names("mnt"), [""; 0]);

    fs::rename(&disk, &point).unwrap();
    until_restorable(&cluster, folder.to_str().unwrap(), 2);

    // The operator gives up a lost volume by taking a backup by hand.
    cluster.kill(1);
    fs::rename(&folder, &disk).unwrap();
    cluster.start(1);
    until_reported(&cluster, 1, &["may not be mounted"]);
    cluster.json(None, &["backup", "create", folder.to_str().unwrap()]);
    until_restorable(&cluster, folder.to_str().unwrap(), 2);
}

#[test]
fn damaged_record_of_the_folder_does_not_hide_a_bare_mount_point() {
    let machine = Folder::new();
    let point = machine.path("mnt");
    let disk = machine.path("disk");
    let folder = machine.path("mnt/backups");
    fs::create_dir(&point).unwrap();
    let mut cluster = scheduled_with(1, folder.to_str().unwrap(), &[OFTEN]);
    sell_and_archive(&cluster);
    cluster.kill(1);
    let record = cluster.data_dir(1).join("BACKUP_FOLDER");
    let intact = fs::read(&record).unwrap();
    fs::write(&record, "{").unwrap();
    fs::rename(&point, &disk).unwrap();
    fs::create_dir(&point).unwrap();
    cluster.start(1);
    until_reported(&cluster, 1, &["BACKUP_FOLDER is damaged"]);
    assert_refused(&cluster.run("status"), 11, &["mount the volume"]);
    assert_eq!(machine.names("mnt"), [""; 0]);

    fs::rename(&disk, &point).unwrap();
    until("the record is repaired", || fs::read(&record).unwrap() == intact);
}

#[test]
fn volume_in_fstab_must_be_mounted_at_the_first_start_too() {
    let machine = Folder::new();
    let point = machine.path("back ups");
    let fstab = machine.path("fstab");
    let folder = machine.path("back ups/main");
    fs::create_dir(&point).unwrap();
    let row = format!(
        "server:/backups {} nfs defaults,nofail 0 0\n",
        point.display().to_string().replace(' ', "\\040")
    );
    fs::write(&fstab, format!("/dev/root / ext4 defaults 0 1\n{row}")).unwrap();
    let setting = format!("backup.target={}", folder.display());
    let mut cluster =
        Cluster::with_settings(1, &[&setting, OFTEN, "backup.archive_interval=100ms"]);
    cluster.start_in(1, &[("LIBMOUNT_FSTAB", fstab.as_os_str())]);
    cluster.until_started(1);
    assert_refused(&cluster.run("init"), 1, &["is not mounted at"]);
    cluster.kill(1);
    cluster.start_with(1, &["backup.target="]);
    cluster.until_started(1);
    cluster.form();
    cluster.kill(1);
    cluster.start_in(1, &[("LIBMOUNT_FSTAB", fstab.as_os_str())]);
    until_reported(&cluster, 1, &["is not mounted at"]);
    let mut create = cluster.client();
    create.env("LIBMOUNT_FSTAB", &fstab).args(["backup", "create"]).arg(&folder);
    assert_refused(&create.output().unwrap(), 1, &["is not mounted at"]);
    assert_eq!(machine.names("back ups"), [""; 0]);

    fs::write(&fstab, format!("# {row}")).unwrap();
    until("the metrics are fresh", || is_green(&cluster, 1));
}

#[test]
fn node_that_sees_another_folder_is_reported() {
    let shared = Folder::new();
    let machine = Folder::new();
    let mut cluster = scheduled_with(3, shared.arg(), &[OFTEN]);
    sell_and_archive(&cluster);
    let leader = cluster.until_leader();
    let follower = cluster.others(leader)[0];
    cluster.kill(follower);
    let own = machine.path("backups");
    cluster.start_with(follower, &[&format!("backup.target={}", own.display())]);
    until_reported(
        &cluster,
        follower,
        &[&format!("backups on node {follower}"), "does not arrive in"],
    );

    cluster.kill(follower);
    cluster.start(follower);
    until("the cluster is healthy", || cluster.run("health").status.success());
}

#[test]
fn node_that_made_the_last_backup_makes_the_next_until_it_is_gone() {
    let target = Folder::new();
    let mut cluster = scheduled_with(3, target.arg(), &["backup.interval=1s"]);
    sell_and_archive(&cluster);
    let newest = |cluster: &Cluster| target.manifest(target.ids(cluster).last().unwrap());
    let maker = newest(&cluster).node_id;
    let leader = cluster.others(maker)[0];
    cluster.json(None, &["leader", "transfer", "--to", &leader.to_string()]);
    cluster.buy(2);
    let sold_at_ms = stampede_base::clock::unix_ms();
    until("the follower takes a backup", || {
        let ids = target.ids(&cluster).into_iter();
        ids.map(|id| target.manifest(&id))
            .any(|backup| backup.node_id == maker && backup.taken_at_ms > sold_at_ms)
    });
    let sold_at = std::time::Duration::from_millis(sold_at_ms).as_secs_f64();
    until("only the leader reports it", || {
        cluster.metric_as(leader, BACKUP_AT) > Some(sold_at)
            && cluster.metric_as(maker, BACKUP_AT) == Some(0.0)
    });

    // A kill during a backup leaves a marker, and the leader waits until that is five minutes old.
    fs::write(target.path("pending/interrupted"), "\n").unwrap();
    cluster.kill(maker);
    for marker in target.names("pending") {
        make_old(&target.path("pending").join(marker));
    }
    until("another node takes over", || newest(&cluster).node_id != maker);
}
