//! Tests of mistakes that damage nothing, after which correcting the cause is enough.

use std::fs;

use super::damage::{code_of, sell};
use crate::harness::{Cluster, until};
use crate::support::steps::{Steps as _, one_node};

#[test]
fn cluster_resumes_when_its_ledgers_are_put_back() {
    let mut cluster = Cluster::running();
    let (order, code) = sell(&cluster);
    until("all hold the order", || cluster.same_digest());
    for node in cluster.nodes() {
        cluster.kill(node);
        let dir = cluster.data_dir(node);
        fs::rename(dir.join("ledger"), dir.join("aside")).unwrap();
    }
    for node in cluster.nodes() {
        cluster.start(node);
        until("it waits", || cluster.log(node).contains("repair_waiting"));
    }
    for node in cluster.nodes() {
        let dir = cluster.data_dir(node);
        fs::rename(dir.join("aside"), dir.join("ledger")).unwrap();
    }
    assert_ne!(sell(&cluster).1, code);
    assert_eq!(code_of(&cluster, &order), code);
    for node in cluster.nodes() {
        cluster.until_started(node);
        assert!(!cluster.data_dir(node).join("repairs/1/ledger").exists());
    }
}

#[test]
#[cfg(target_os = "linux")]
fn volume_that_is_mounted_late_is_left_whole() {
    let mut cluster = one_node();
    let (order, code) = sell(&cluster);
    cluster.stop(1);
    let dir = cluster.data_dir(1);
    fs::rename(&dir, cluster.path("volume")).unwrap();

    let fstab = cluster.path("fstab");
    fs::write(&fstab, format!("LABEL=data {} ext4 nofail 0 0\n", dir.display())).unwrap();
    cluster.start_in(1, &[("LIBMOUNT_FSTAB", fstab.as_os_str())]);
    assert_eq!(cluster.wait(1).code(), Some(20), "{}", cluster.log(1));
    assert!(!dir.exists());

    // Without that line, the node cannot know of the volume until it appears.
    cluster.start_and_wait(1);
    fs::rename(&dir, cluster.path("mount-point")).unwrap();
    fs::rename(cluster.path("volume"), &dir).unwrap();
    assert_eq!(cluster.wait(1).code(), Some(20), "{}", cluster.log(1));

    cluster.start(1);
    assert_ne!(sell(&cluster).1, code);
    assert_eq!(code_of(&cluster, &order), code);
}
