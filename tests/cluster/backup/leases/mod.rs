//! Serial leases and the history guard, on real nodes.

mod abandoned;
mod guard;
mod keeper;
mod new_cluster;
mod reboots;
mod s3;

use std::fs;
use std::path::PathBuf;
use std::process::Output;

use serde_json::Value;

use super::Folder;
use crate::harness::{Cluster, until};
use crate::support::steps::{Steps as _, until_reported};

const FREE: &str = "stampede_lease_free_serials{series=\"CPN\"}";
/// Leases of 20 stamps, unless more were sold in the last second.
const LEASES: [&str; 4] = [
    "backup.serial_leases=true",
    "backup.lease_stamps_min=20",
    "backup.lease_ahead=1s",
    "backup.archive_interval=100ms",
];

/// A folder target on a volume that can be taken away.
struct Volume(Folder);

impl Volume {
    fn new() -> Self {
        let volume = Self(Folder::new());
        fs::create_dir_all(volume.target()).unwrap();
        volume
    }

    fn target(&self) -> PathBuf {
        self.0.path("mounted/backups")
    }

    fn setting(&self) -> String {
        format!("backup.target={}", self.target().display())
    }

    /// Returns null if there is no readable heartbeat.
    fn heartbeat(&self) -> Value {
        let bytes = fs::read(self.target().join("heartbeat.json")).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    fn unmount(&self) {
        fs::rename(self.0.path("mounted"), self.0.path("away")).unwrap();
        // A write that is in flight would make the folders again, unless a file is in their place.
        until("the volume is gone", || {
            let _ = fs::remove_dir_all(self.0.path("mounted"));
            fs::write(self.0.path("mounted"), "").is_ok()
        });
    }

    fn mount(&self) {
        fs::remove_file(self.0.path("mounted")).unwrap();
        fs::rename(self.0.path("away"), self.0.path("mounted")).unwrap();
    }

    fn records(&self) -> Vec<PathBuf> {
        let names =
            self.0.names("mounted/backups/leases").into_iter().filter(|name| name != "probe");
        names.map(|name| self.target().join("leases").join(name)).collect()
    }

    fn newest(&self) -> Value {
        self.records().last().map_or(Value::Null, |path| {
            serde_json::from_slice(&fs::read(path).unwrap()).unwrap_or_default()
        })
    }

    fn until_bounded(&self) {
        until("the lease is bounded", || {
            self.newest()["is_bounded"] == true && self.newest()["series"][0].is_object()
        });
    }
}

fn start_all(cluster: &mut Cluster, settings: &[&str]) {
    cluster.nodes().into_iter().for_each(|node| cluster.start_with(node, settings));
    cluster.nodes().into_iter().for_each(|node| cluster.until_started(node));
}

fn formed(nodes: usize, volume: &Volume, settings: &[&str]) -> Cluster {
    let mut cluster =
        Cluster::with_settings(nodes, &[&[volume.setting().as_str()], settings].concat());
    start_all(&mut cluster, &[]);
    cluster.form();
    cluster
}

fn place(cluster: &Cluster, series: &str, quantity: u64) -> Output {
    let order = format!("order place --series {series} --quantity {quantity}");
    cluster.run(&format!("{order} --timeout 1s -o json"))
}

/// Places an order, as a client that retries does, and returns its id.
fn placed(cluster: &Cluster, series: &str, quantity: u64) -> String {
    let id = uuid::Uuid::now_v7().to_string();
    let quantity = quantity.to_string();
    let args = ["order", "place", "--order-id", &id, "--series", series, "--quantity", &quantity];
    until("the order is placed", || cluster.stampede(&args).status.success());
    id
}

fn pay(cluster: &Cluster, order: &str) {
    assert_eq!(cluster.pay(order)["outcome"], "applied");
}

/// Waits until `status` prints all of `phrases`, and returns its output.
fn until_status_says(cluster: &Cluster, phrases: &[&str]) -> Output {
    until_reported(cluster, "status", phrases)
}
