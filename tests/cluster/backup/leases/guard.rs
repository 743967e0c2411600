//! The history guard: a cluster that its target contradicts halts, and no other does.

use std::fs;
use std::path::Path;

use stampede_test_support::files::copy;
use stampede_test_support::process::printed;

use super::{FREE, LEASES, Volume, formed, pay, place, placed, start_all, until_status_says};
use crate::backup::restored::{NewCluster, started};
use crate::backup::{flip_a_bit, kill_all};
use crate::failures::damage::{revert_disk, snapshot_disk};
use crate::harness::{CLUSTER_NAME, Cluster, until};
use crate::support::steps::Steps as _;

const ARCHIVE: [&str; 1] = ["backup.archive_interval=100ms"];

fn until_archived(cluster: &Cluster, volume: &Volume) {
    let applied = cluster.statuses().iter().filter_map(|status| status["applied"].as_u64()).max();
    until("every write is archived", || {
        let listed = cluster
            .stampede(&["backup", "list", volume.target().to_str().unwrap(), "-o", "json"])
            .stdout;
        serde_json::from_slice::<serde_json::Value>(&listed)
            .is_ok_and(|listed| listed[0]["archived_through"].as_u64() >= applied)
    });
}

/// Copies all disks, lets `lost` happen, and puts the copies back. The nodes are stopped then.
fn revert_all_disks(cluster: &mut Cluster, lost: impl FnOnce(&Cluster)) {
    let copy_of = |cluster: &Cluster, node| cluster.path(&format!("copy-of-{node}"));
    kill_all(cluster);
    cluster
        .nodes()
        .into_iter()
        .for_each(|node| copy(cluster.data_dir(node), copy_of(cluster, node)));
    start_all(cluster, &[]);
    lost(cluster);
    kill_all(cluster);
    for node in cluster.nodes() {
        fs::remove_dir_all(cluster.data_dir(node)).unwrap();
        fs::rename(copy_of(cluster, node), cluster.data_dir(node)).unwrap();
    }
}

fn assert_halts(cluster: &Cluster, cause: &str) {
    let metric = format!("stampede_history_halted{{cause=\"{cause}\"}}");
    until("every node has halted", || {
        cluster.nodes().into_iter().all(|node| cluster.metric(node, &metric) == Some(1))
    });
    assert_eq!(
        until_status_says(cluster, &["the cluster has halted", "stampede recover"]).status.code(),
        Some(10)
    );
    assert!(!place(cluster, "CPN", 1).status.success());
}

#[test]
fn cluster_on_old_disks_halts_before_it_sells_and_stays_halted() {
    let volume = Volume::new();
    let mut cluster = formed(3, &volume, &ARCHIVE);
    let open = placed(&cluster, "CPN", 1);
    revert_all_disks(&mut cluster, |cluster| {
        pay(cluster, &placed(cluster, "CPN", 2));
        until_archived(cluster, &volume);
    });
    let objects =
        || ["backups", "audit"].map(|folder| volume.0.names(&format!("mounted/backups/{folder}")));
    let before = objects();

    cluster.nodes().into_iter().for_each(|node| cluster.start(node));
    assert!(!cluster.run(&format!("order pay {open} --gateway manual")).status.success());
    assert_halts(&cluster, "target_history");
    assert_eq!(objects(), before);

    kill_all(&mut cluster);
    start_all(&mut cluster, &["backup.target="]);
    assert_halts(&cluster, "target_history");
}

/// Returns a cluster that has started on old disks while its target is away, and that waits.
fn waiting_on_old_disks(nodes: usize, volume: &Volume) -> Cluster {
    let mut cluster = formed(nodes, volume, &ARCHIVE);
    revert_all_disks(&mut cluster, |cluster| {
        pay(cluster, &placed(cluster, "CPN", 2));
        until_archived(cluster, volume);
    });
    volume.unmount();

    // The second start has the proof that the first one lacked.
    for is_restart in [false, true] {
        if is_restart {
            kill_all(&mut cluster);
        }
        start_all(&mut cluster, &[]);
        until_status_says(&cluster, &["waits for the backup target", "member trust-disks"]);
        assert!(!place(&cluster, "CPN", 1).status.success());
    }
    cluster
}

#[test]
fn old_disks_wait_for_their_target_and_halt_when_it_is_back() {
    let volume = Volume::new();
    let mut cluster = waiting_on_old_disks(3, &volume);

    let empty = Volume::new();
    kill_all(&mut cluster);
    start_all(&mut cluster, &[&empty.setting()]);
    until_status_says(&cluster, &["holds nothing of this cluster", "member trust-disks"]);
    assert!(!place(&cluster, "CPN", 1).status.success());

    kill_all(&mut cluster);
    volume.mount();
    cluster.nodes().into_iter().for_each(|node| cluster.start(node));
    assert_halts(&cluster, "target_history");
}

#[test]
fn old_disks_that_an_operator_trusted_halt_when_their_target_is_back() {
    let volume = Volume::new();
    let cluster = waiting_on_old_disks(1, &volume);
    let trusted = cluster.json(None, &["member", "trust-disks", "--confirm", CLUSTER_NAME]);
    assert_eq!(trusted["outcome"], "done");

    // The log grows beyond the archive's end, so only the hashes differ.
    (0..4).for_each(|_| pay(&cluster, &placed(&cluster, "CPN", 1)));
    volume.mount();
    assert_halts(&cluster, "target_history");
    cluster.assert_logged(1, "has another record");
}

/// The election after the restart makes up for the one entry that is lost.
#[test]
fn heartbeat_alone_shows_a_lost_entry() {
    let volume = Volume::new();
    let mut cluster =
        formed(1, &volume, &["backup.archive_interval=0s", "backup.serial_leases=false"]);
    let order = placed(&cluster, "CPN", 1);
    let snapshot = snapshot_disk(&cluster, 1);
    pay(&cluster, &order);
    let applied = cluster.statuses()[0]["applied"].as_u64().unwrap();
    until("the heartbeat has the payment", || {
        volume.heartbeat()["in_step"]["1"].as_u64() > Some(applied)
    });

    cluster.kill(1);
    revert_disk(&cluster, 1, &snapshot);
    cluster.start(1);
    assert_halts(&cluster, "target_history");
}

#[test]
fn lease_record_of_a_lost_history_halts_a_cluster_without_an_archive() {
    let volume = Volume::new();
    let mut cluster = formed(1, &volume, &[LEASES[0], LEASES[1], "backup.archive_interval=0s"]);
    until("a backup is taken", || cluster.log(1).contains("backup_created"));
    revert_all_disks(&mut cluster, |cluster| pay(cluster, &placed(cluster, "CPN", 500)));
    let records = volume.records();
    start_all(&mut cluster, &[]);
    assert_halts(&cluster, "target_history");
    assert_eq!(volume.records(), records);
}

#[test]
fn restarts_and_changes_of_leader_during_renewals_halt_nothing() {
    let volume = Volume::new();
    let mut cluster = formed(3, &volume, &[&LEASES[..], &["backup.check_interval=1s"]].concat());
    for round in 1..=4 {
        let leader = cluster.until_leader();
        // The refusal starts a renewal, which the signal may interrupt.
        place(&cluster, "CPN", 2_000 * round);
        if round % 2 == 0 {
            cluster.kill(leader);
            cluster.start(leader);
        } else {
            cluster.signal(leader, "-STOP");
            until("another node leads", || {
                let leads =
                    |node| cluster.metric(node, "stampede_raft_leader_node_id") == Some(node);
                cluster.others(leader).into_iter().any(leads)
            });
            cluster.signal(leader, "-CONT");
        }
        pay(&cluster, &placed(&cluster, "CPN", 2_000 * round));
    }
    volume.until_bounded();
    assert!(cluster.nodes().into_iter().all(|node| !cluster.log(node).contains("cluster_halted")));
}

/// Forms a node with the series `XYZ`, and only then gives it `settings`.
fn reconfigured(settings: &[&str]) -> Cluster {
    let mut cluster = Cluster::new(1);
    start_all(&mut cluster, &[]);
    cluster.ok("init --name other");
    cluster.until_leader();
    cluster.ok("series open XYZ --capacity 100");
    kill_all(&mut cluster);
    start_all(&mut cluster, settings);
    cluster.until_leader();
    cluster
}

#[test]
fn unrelated_cluster_neither_halts_nor_takes_the_lease() {
    let volume = Volume::new();
    let first = formed(1, &volume, &LEASES);
    volume.until_bounded();
    let holder = volume.newest()["holder"].clone();
    let second = reconfigured(&[&volume.setting(), LEASES[0], LEASES[3]]);
    until_status_says(
        &second,
        &["belongs to cluster", holder.as_str().unwrap(), "without a restore"],
    );
    second.ok("series open NEW --capacity 100");
    pay(&second, &placed(&second, "NEW", 1));
    pay(&first, &placed(&first, "CPN", 500));
    assert_eq!(volume.newest()["holder"], holder);
}

#[test]
fn restore_halts_the_old_cluster_and_its_successor_renews_in_the_same_target() {
    let volume = Volume::new();
    let mut old = formed(1, &volume, &LEASES);
    pay(&old, &placed(&old, "CPN", 2));
    until_archived(&old, &volume);
    volume.until_bounded();
    kill_all(&mut old);

    let cluster = Cluster::with_settings(1, &[&[volume.setting().as_str()], &LEASES[..]].concat());
    let new = NewCluster::with(cluster);
    let restored = new.json(&["backup", "restore", volume.target().to_str().unwrap()]);
    assert_eq!(restored["gaps"][0]["basis"], "lease");
    let new = started(new);
    pay(&new, &placed(&new, "CPN", 500));

    start_all(&mut old, &[]);
    assert_halts(&old, "restored_elsewhere");
    pay(&new, &placed(&new, "CPN", 5_000));
    assert_eq!(volume.newest()["holder"], restored["cluster_id"]);
}

#[test]
fn lost_or_damaged_newest_record_proves_no_ceiling() {
    type Loss = fn(&Path);
    let losses: [(Loss, &str); 2] = [
        (|record| fs::remove_file(record).unwrap(), "lacks lease records"),
        (flip_a_bit, "leases/0000"),
    ];
    for (lose, reason) in losses {
        let volume = Volume::new();
        let mut old = formed(1, &volume, &[LEASES[0], LEASES[1], LEASES[3]]);
        volume.until_bounded();
        pay(&old, &placed(&old, "CPN", 500));
        until("the lease is renewed", || old.metric(1, FREE) >= Some(250));
        until_archived(&old, &volume);
        kill_all(&mut old);
        lose(volume.records().last().unwrap());
        let target = volume.target().display().to_string();
        let output = NewCluster::of(1).run(&["backup", "restore", &target, "-o", "json"]);
        let said = printed(&output);
        assert!(said.contains(reason) && !said.contains("\"lease\""), "{said}");
    }
}
