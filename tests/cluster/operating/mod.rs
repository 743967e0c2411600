//! Tests of what operators and their surroundings do to a node.

mod addresses;
mod console;
mod distance;
mod fitness;
mod gateway_secrets;
mod midtrans_https;
mod moving;
mod process;
mod refunds;
mod serial_key;

use std::time::Duration;

use crate::harness::{Cluster, until};
use crate::support::proxy::Proxy;
use crate::support::steps::until_reported;

fn until_healthy(cluster: &Cluster) {
    until("the cluster is healthy", || cluster.stampede(&["health"]).status.success());
}

/// Returns a proxy for each node's peer port, and the setting that makes all nodes dial them.
fn proxies(cluster: &Cluster, round_trip: Duration) -> (Vec<Proxy>, String) {
    let proxies: Vec<Proxy> = cluster
        .nodes()
        .into_iter()
        .map(|node| Proxy::start(cluster.peer_address(node), round_trip))
        .collect();
    let dial = |node| &proxies[usize::try_from(node).unwrap() - 1].address;
    let setting = cluster.members_setting(|node| {
        format!("peer = '{}', dial = '{}'", cluster.peer_address(node), dial(node))
    });
    (proxies, setting)
}

/// Stops every node that runs, and starts all with these settings.
fn restart_all(cluster: &mut Cluster, settings: &[&str]) {
    for node in cluster.nodes() {
        if cluster.is_running(node) {
            cluster.kill(node);
        }
    }
    cluster.nodes().into_iter().for_each(|node| cluster.start_with(node, settings));
    cluster.nodes().into_iter().for_each(|node| cluster.until_started(node));
}
