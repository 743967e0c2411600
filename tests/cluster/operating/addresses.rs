//! Tests of addresses that are stale, changed or dead, and of what `status` says about them.

use std::net::TcpListener;
use std::time::Duration;

use super::{proxies, restart_all, until_healthy, until_reported};
use crate::harness::{Cluster, free_port, until};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

#[test]
fn cluster_recovers_when_swapped_addresses_are_corrected() {
    let mut cluster = Cluster::running();
    let (names, members) = proxies(&cluster, Duration::ZERO);
    for (node, name) in (1..).zip(&names) {
        name.point_at(cluster.peer_address(node % 3 + 1));
    }
    restart_all(&mut cluster, &[&members]);
    let health = until_reported(
        &cluster,
        "health",
        &["at the address of node", "next: point that address at the right node"],
    );
    assert_eq!(health.status.code(), Some(10));
    until("the log names the address", || {
        cluster.log(1).lines().any(|line| {
            line.contains("\"cause\":\"wrong_peer\"") && line.contains(&names[1].address)
        })
    });

    for (node, name) in (1..).zip(&names) {
        name.point_at(cluster.peer_address(node));
    }
    until_healthy(&cluster);
    cluster.place(1);
    for log in cluster.nodes().into_iter().map(|node| cluster.log(node)) {
        assert!(!log.contains("copy"), "{log}");
        assert!(log.matches("\"event\":\"peer_refused\"").count() < 10, "{log}");
    }
}

#[test]
fn joining_node_requests_admission_at_the_dial_address() {
    let mut cluster = one_node();

    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    silent.set_nonblocking(true).unwrap();
    let (dials, members) = proxies(&cluster, Duration::ZERO);
    dials[0].point_at(silent.local_addr().unwrap().to_string());
    cluster.settings.push(members);

    let token = cluster.token();
    let joiner = cluster.add();
    cluster.start_joining(joiner, &token);
    until("the node calls the dial address", || silent.accept().is_ok());
    cluster.kill(joiner);
    assert_eq!(cluster.members().len(), 1, "it did not use the address in its token");

    dials[0].point_at(cluster.peer_address(1));
    cluster.start_joining(joiner, &token);
    until("the node is admitted", || cluster.members().len() == 2);
}

#[test]
fn name_that_does_not_resolve_is_reported_as_such() {
    // The resolver rejects an empty label without asking a server.
    const NAME: &str = "no..name:7701";
    let mut cluster = Cluster::running();
    let dial = |node| if node == 3 { format!(", dial = '{NAME}'") } else { String::new() };
    let members = cluster
        .members_setting(|node| format!("peer = '{}'{}", cluster.peer_address(node), dial(node)));
    restart_all(&mut cluster, &[&members]);
    for command in ["status", "health"] {
        until_reported(
            &cluster,
            command,
            &["node 3 at no..name:7701: the host name does not resolve", "its DNS record"],
        );
    }
    until("the log says so", || cluster.log(1).contains("\"cause\":\"dns\""));

    let message = stderr_of(&cluster.stampede(&["status", "--admin", NAME]));
    assert!(
        message.contains("does not resolve") && message.contains("next: correct the host name"),
        "{message}"
    );
}

#[test]
fn node_at_a_changed_address_is_advised_to_keep_its_data() {
    let mut cluster = Cluster::running();
    let moved = [(); 3].map(|()| format!("127.0.0.1:{}", free_port()));
    let members = cluster
        .members_setting(|node| format!("peer = '{}'", moved[usize::try_from(node).unwrap() - 1]));
    cluster.nodes().into_iter().for_each(|node| cluster.kill(node));
    for (node, address) in (1..).zip(&moved) {
        cluster.start_with(node, &[&members, &format!("listen.peer={address}")]);
        assert_eq!(cluster.wait(node).code(), Some(22));
        let log = cluster.log(node);
        assert!(log.contains("stampede member set-address --offline"), "{log}");
        assert!(log.contains("next: keep this data directory") && !log.contains("empty"), "{log}");
    }
    restart_all(&mut cluster, &[]);
    until_healthy(&cluster);
}

#[test]
fn status_shows_a_drained_node_and_the_id_of_a_dead_one() {
    let mut cluster = Cluster::running();
    assert!(cluster.stampede(&["drain", "2", "--timeout", "60s"]).status.success());
    until_reported(
        &cluster,
        "status",
        &["next: restart it, or return it to service with `stampede undrain 2`"],
    );
    let drained: Vec<_> =
        cluster.statuses().iter().map(|row| row["drained"].as_bool().unwrap()).collect();
    assert_eq!(drained, [false, true, false]);
    assert!(cluster.stampede(&["undrain", "2"]).status.success());

    cluster.kill(3);
    let refused = format!("node 3 at {}: connection refused", cluster.peer_address(3));
    until_reported(
        &cluster,
        "health",
        &[&refused, "1 of 3 voters (node 3)", "next: start the node"],
    );
    let rows: serde_json::Value =
        serde_json::from_slice(&cluster.run("status -o json").stdout).unwrap();
    assert_eq!((&rows[2]["node"], &rows[2]["role"]), (&3.into(), &"unreachable".into()));
}
