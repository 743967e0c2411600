//! Test of a leader that runs, but that its peers can hardly call.

use std::time::Duration;

use super::{proxies, restart_all, until_healthy, until_reported};
use crate::harness::{Cluster, until};

const UNFIT: &str = "stampede_unfit{cause=\"network\"}";

#[test]
fn slow_leader_hands_over_and_every_signal_names_it_until_it_recovers() {
    let mut cluster = Cluster::running();
    let (proxies, members) = proxies(&cluster, Duration::ZERO);
    // With this interval, heartbeats still get through the slow proxy in time.
    restart_all(&mut cluster, &[&members, "raft.heartbeat=100ms"]);
    until_healthy(&cluster);
    let slow = cluster.until_leader();
    let proxy = &proxies[usize::try_from(slow).unwrap() - 1];

    proxy.set_round_trip(Duration::from_millis(220));
    until("another node leads", || cluster.leader().is_some_and(|leader| leader != slow));
    until("/readyz names the cause", || {
        let (status, text) = cluster.http(slow, "/readyz").unwrap();
        status == 503 && text.contains("[-]fit failed: this node is slow to exchange calls")
    });
    until("gRPC health fails only there", || {
        cluster.nodes().into_iter().all(|node| cluster.is_serving(node) == (node != slow))
    });
    until("the metric names the cause", || cluster.metric(slow, UNFIT) == Some(1));
    until_reported(&cluster, "health", &[&format!("error: node {slow} is slow"), "firewall"]);

    proxy.set_round_trip(Duration::ZERO);
    until_healthy(&cluster);
    until("it serves again", || cluster.is_serving(slow));
}
