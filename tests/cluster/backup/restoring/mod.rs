//! The commands that make a cluster use all evidence, so that no code is sold twice whatever the
//! operator does.

mod discarded;
mod earlier;
mod evidence;
mod floors;
mod leased;
mod questions;
mod revocations;
mod start;

use std::process::Output;

use serde_json::Value;

use super::restored::{NewCluster, code_of, sold};
use super::{Folder, applied};
use crate::harness::{Cluster, free_port, until};
use crate::support::steps::Steps as _;

const LEASES: [&str; 3] =
    ["backup.serial_leases=true", "backup.lease_stamps_min=100", "backup.lease_ahead=1s"];

/// Configures one node that archives to `folder`. It has serial leases only if `more` says so.
fn configured(folder: &Folder, more: &[&str]) -> Cluster {
    let target = folder.setting();
    let settings = [target.as_str(), "backup.archive_interval=200ms", "backup.serial_leases=false"];
    Cluster::with_settings(1, &[&settings, more].concat())
}

/// Starts one node with the series `CPN`, and waits for its first backup.
fn archiving(more: &[&str]) -> (Cluster, Folder) {
    let folder = Folder::new();
    let mut cluster = configured(&folder, more);
    cluster.start_and_wait(1);
    cluster.form();
    until("the first backup exists", || !folder.names("backups").is_empty());
    (cluster, folder)
}

/// A cluster to restore, with a target of its own.
fn successor(more: &[&str]) -> (NewCluster, Folder) {
    let folder = Folder::new();
    (NewCluster::with(configured(&folder, more)), folder)
}

/// Waits until the target has every write, and returns the last log index.
fn until_archived(cluster: &Cluster, folder: &Folder) -> u64 {
    let last = applied(cluster);
    until("a backup exists", || !folder.names("backups").is_empty());
    until("all is archived", || {
        let backups = folder.json(cluster, "list", &[]);
        ["archived_through", "log_index"].iter().any(|key| backups[0][key].as_u64() >= Some(last))
    });
    last
}

/// Sells two stamps once the series has a lease, and returns the number of the first.
fn sell_number(cluster: &Cluster, series: &str) -> u64 {
    number_of(cluster, &sold(cluster, series))
}

fn number_of(cluster: &Cluster, order: &Value) -> u64 {
    cluster.json(None, &["stamp", "get", code_of(order)])["number"].as_u64().unwrap()
}

fn gap<'a>(restored: &'a Value, series: &str) -> &'a Value {
    let mut gaps = restored["gaps"].as_array().unwrap().iter();
    gaps.find(|gap| gap["series"] == series)
        .unwrap_or_else(|| panic!("no gap of {series} in {restored}"))
}

fn end_of(restored: &Value, series: &str) -> u64 {
    gap(restored, series)["end_number"].as_u64().unwrap()
}

/// Runs a restore that cannot reach the old members.
fn run_cut_off(new: &NewCluster, args: &[&str]) -> Output {
    let nowhere = format!("127.0.0.1:{}", free_port());
    new.command(args).env("STAMPEDE_OLD_MEMBERS_AT", nowhere).output().unwrap()
}
