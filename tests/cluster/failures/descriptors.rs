//! Tests of a node with a low limit on open files.

use std::io::Write as _;
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use rlimit::Resource;
use stampede_proto::admin::TriggerSnapshotRequest;
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use tokio::runtime::Runtime;

use super::damage::sell;
use crate::harness::{Cluster, until};
use crate::support::steps::{Steps as _, unhurried};

const OPEN_FILES_MAX: usize = 1_024;

/// Returns a cluster of one node that has sold a stamp, and the node's process id.
fn limited_node() -> (Cluster, u32) {
    let mut limited = Command::new("bash");
    limited.args(["-c", "ulimit -n \"$0\"; exec \"$@\""]).arg(OPEN_FILES_MAX.to_string());

    let mut cluster = Cluster::new(1);
    let pid = cluster.start_within(1, limited);
    cluster.until_started(1);
    cluster.form();
    sell(&cluster);
    (cluster, pid)
}

/// Connects to the node now. The returned function builds a snapshot, and says whether that worked.
fn snapshot_builder(cluster: &Cluster) -> impl FnOnce() -> bool + use<> {
    let runtime = Runtime::new().unwrap();
    let address = format!("http://{}", cluster.admin_address(1));
    let mut admin = runtime.block_on(AdminServiceClient::connect(address)).unwrap();
    runtime.block_on(admin.trigger_snapshot(unhurried(TriggerSnapshotRequest {}))).unwrap();

    // The next snapshot must have something to write.
    sell(cluster);
    move || runtime.block_on(admin.trigger_snapshot(unhurried(TriggerSnapshotRequest {}))).is_ok()
}

/// Opens as many connections as the node may have files, or until the port accepts no more.
fn leak_connections(address: &str) -> Vec<TcpStream> {
    let address = address.parse().unwrap();
    let openings = ["GET / HTTP/1.1\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", ""];
    let connect = |opening: &str| {
        let mut stream = TcpStream::connect_timeout(&address, Duration::from_secs(2)).ok()?;
        // The node may have closed the connection already.
        let _ = stream.write_all(opening.as_bytes());
        Some(stream)
    };
    openings.into_iter().cycle().take(OPEN_FILES_MAX).map_while(connect).collect()
}

#[test]
fn leaked_connections_on_all_ports_leave_descriptors_for_storage() {
    rlimit::increase_nofile_limit(u64::MAX).unwrap();
    let (cluster, _) = limited_node();
    let build_snapshot = snapshot_builder(&cluster);

    let addresses = [
        cluster.webhook_address(1),
        cluster.metrics_address(1),
        cluster.admin_address(1),
        cluster.peer_address(1),
        cluster.client_address(1),
    ];
    let leaked = addresses.map(|address| leak_connections(&address));
    assert!(build_snapshot());
    drop(leaked);

    sell(&cluster);
    until("the node is ready", || cluster.is_ready(1));
    let log = cluster.log(1);
    assert!(!log.contains("Too many open files"));
    assert!(log.contains("the limit on open files is 1024"));
}

#[test]
fn idle_connections_cannot_starve_the_probes() {
    rlimit::increase_nofile_limit(u64::MAX).unwrap();
    let (cluster, _) = limited_node();

    let idle = leak_connections(&cluster.metrics_address(1));
    assert_eq!(idle.len(), OPEN_FILES_MAX);
    for path in ["/livez", "/startupz", "/metrics"] {
        assert_eq!(cluster.http(1, path).map(|(code, _)| code), Some(200), "{path}");
    }
}

#[test]
fn lack_of_descriptors_is_not_reported_as_a_bad_disk() {
    let (mut cluster, pid) = limited_node();
    let build_snapshot = snapshot_builder(&cluster);

    rlimit::prlimit(pid.cast_signed(), Resource::NOFILE, Some((3, 3)), None).unwrap();
    assert!(!build_snapshot());

    assert_eq!(cluster.wait(1).code(), Some(20));
    let log = cluster.log(1);
    assert!(log.contains("next: raise the limit on open files") && !log.contains("check the disk"));
}
