//! Tests of a leader that runs, but that its peers can hardly call, or that cannot call out.

use std::time::Duration;

use stampede_test_support::gateways::{Gateways, midtrans};
use stampede_test_support::http::Request;

use super::{proxies, restart_all, until_healthy, until_reported};
use crate::harness::{Cluster, free_port, until};
use crate::support::notifications::settlement;
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, midtrans_keys};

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

#[test]
fn transfer_says_why_the_only_follower_could_not_win() {
    let mut cluster = Cluster::running();
    let (proxies, members) = proxies(&cluster, Duration::ZERO);
    restart_all(&mut cluster, &[&members]);
    until_healthy(&cluster);
    let leader = cluster.until_leader();
    let dead = leader % 3 + 1;

    cluster.kill(dead);
    proxies[usize::try_from(leader).unwrap() - 1].set_round_trip(Duration::from_secs(5));
    let reason = format!("its calls do not reach node {leader} in time");
    until("the follower's calls are late", || {
        let follower = 6 - leader - dead;
        let delay = cluster.metric_as(follower, "stampede_fitness_delay_seconds{step=\"network\"}");
        delay > Some(2.0)
    });

    let refused = cluster.stampede(&["leader", "transfer"]);
    let said = stderr_of(&refused);
    assert!(said.contains(&reason) && said.contains("NOT_ELIGIBLE"), "{said}");
    assert_eq!(cluster.leader(), Some(leader));
}

#[test]
fn node_without_a_route_to_a_gateway_is_named_and_leaves_its_work_to_the_others() {
    let gateways = Gateways::start();
    let mut cluster = Cluster::new(3);
    let keys = midtrans_keys(&cluster, midtrans::SERVER_KEY);
    let closed = format!("127.0.0.1:{}", free_port());
    let open = gateways.midtrans.to_string();
    for (node, address) in [(1, &closed), (2, &open), (3, &open)] {
        cluster.start_with(node, &[&keys, &format!("gateways.midtrans_status_address={address}")]);
        cluster.until_started(node);
    }
    cluster.form();
    until("node 1 leads", || cluster.run("leader transfer --to 1").status.success());

    let order = cluster.place(1);
    let notification = settlement(&order, "10000.00", midtrans::SERVER_KEY);
    let request = Request::post(&cluster.webhook_address(1), "/v1/webhooks/midtrans");
    assert_eq!(request.json(&notification).send().unwrap().status, 503);

    until_reported(&cluster, "health", &["node 1 cannot connect to gateway midtrans", "firewall"]);
    until("another node leads", || cluster.leader().is_some_and(|leader| leader != 1));
    until("only node 1 is unready", || {
        cluster.nodes().into_iter().all(|node| cluster.is_serving(node) == (node != 1))
    });
    assert_eq!(cluster.metric(1, "stampede_unfit{cause=\"route\"}"), Some(1));

    let _repaired = std::net::TcpListener::bind(&closed).unwrap();
    until_healthy(&cluster);
}
