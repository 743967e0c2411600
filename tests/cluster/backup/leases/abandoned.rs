//! Restores from a target whose leases were abandoned, and whose ceilings the cluster has passed.

use serde_json::Value;

use super::{LEASES, Volume, formed, pay, placed, start_all, until_status_says};
use crate::backup::kill_all;
use crate::backup::restored::NewCluster;
use crate::harness::{Cluster, until};

/// Far more stamps than the abandoned lease has.
const SOLD: u64 = 500;

/// Returns a stopped cluster that has sold above the ceiling in its target, which is still away.
fn abandoned() -> (Cluster, Volume) {
    let volume = Volume::new();
    let mut cluster = formed(1, &volume, &LEASES);
    volume.until_bounded();
    until("a backup is taken", || cluster.log(1).contains("backup_created"));
    until("the node lists the target", || cluster.data_dir(1).join("LEASE_TARGETS").exists());
    let name = volume.newest()["target"].as_str().unwrap().to_owned();
    volume.unmount();
    until_status_says(&cluster, &["abandon-leases"]);
    cluster.json(None, &["backup", "abandon-leases", &name]);
    pay(&cluster, &placed(&cluster, "CPN", SOLD));
    kill_all(&mut cluster);
    (cluster, volume)
}

/// Restores, checks that no sold serial is issued again, and returns the basis of the gap.
#[track_caller]
fn restore(volume: &Volume, flags: &[&str]) -> Value {
    let target = volume.target();
    let command = ["backup", "restore", target.to_str().unwrap()];
    let restored = NewCluster::of(1).json(&[&command[..], flags].concat());
    let gap = &restored["gaps"][0];
    assert!(gap["end_number"].as_u64() >= Some(SOLD), "{restored}");
    gap["basis"].clone()
}

fn until_withdrawn(cluster: &Cluster) {
    until("the lease is withdrawn", || cluster.log(1).contains("lease_withdrawn"));
}

#[test]
fn target_that_returns_is_safe_with_its_new_lease() {
    let (mut cluster, volume) = abandoned();
    volume.mount();
    start_all(&mut cluster, &[]);
    until("a new lease begins", || volume.newest()["series"][0]["ceiling"].as_u64() > Some(SOLD));
    volume.until_bounded();
    kill_all(&mut cluster);
    assert_eq!(restore(&volume, &[]), "lease");
}

#[test]
fn former_target_that_returns_leads_to_the_present_lease() {
    let (mut cluster, former) = abandoned();
    let present = Volume::new();
    start_all(&mut cluster, &[&present.setting()]);
    present.until_bounded();
    former.mount();
    until_withdrawn(&cluster);
    kill_all(&mut cluster);
    assert_eq!(restore(&former, &[]), "lease");
}

#[test]
fn former_target_of_a_cluster_without_leases_proves_no_ceiling() {
    let (mut cluster, former) = abandoned();
    former.mount();
    start_all(&mut cluster, &["backup.target="]);
    until_withdrawn(&cluster);
    kill_all(&mut cluster);
    assert_eq!(restore(&former, &[]), "sealed");
}

#[test]
fn survivor_shows_that_the_leases_were_abandoned() {
    let (cluster, volume) = abandoned();
    volume.mount();
    assert_eq!(restore(&volume, &["--from", cluster.data_dir(1).to_str().unwrap()]), "sealed");
}

#[test]
fn advised_flag_seals_the_series_if_no_evidence_is_left() {
    let (_cluster, volume) = abandoned();
    volume.mount();
    assert_eq!(restore(&volume, &["--distrust-leases"]), "sealed");
}

#[test]
fn cluster_halts_when_it_finds_a_restore_in_its_former_target() {
    let (mut cluster, volume) = abandoned();
    volume.mount();
    restore(&volume, &["--distrust-leases"]);
    start_all(&mut cluster, &["backup.target="]);
    until_status_says(&cluster, &["the cluster has halted"]);
}
