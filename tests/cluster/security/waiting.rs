//! Ports of a node that waits without stores: what they show, to whom, and their handover.

use std::fs;

use super::{run_as, secure};
use crate::harness::until;
use crate::support::output::{assert_refused, stderr_of};

#[test]
fn node_without_stores_says_why_it_waits_and_hands_its_ports_over() {
    let (mut cluster, ca) = secure(3);
    // Node 3 alone cannot permit a rebuild.
    cluster.kill(1);
    cluster.kill(2);
    fs::write(cluster.data_dir(1).join("ledger/CURRENT"), "damaged").unwrap();
    cluster.start(1);
    until("node 1 waits", || cluster.metric(1, "stampede_waiting_for_stores") == Some(1));

    assert_eq!(cluster.http(1, "/livez").unwrap().0, 200);
    assert_eq!(cluster.http(1, "/startupz").unwrap().0, 503);
    let (code, reason) = cluster.http(1, "/readyz").unwrap();
    assert!(code == 503 && reason.contains("CURRENT"), "{code}: {reason}");

    for command in ["status", "health"] {
        assert_refused(&cluster.stampede(&[command]), 10, "CURRENT");
    }
    for folder in [ca.anonymous(), ca.client("portal", "shop")] {
        let output = run_as(&cluster, &folder, &["status"]);
        assert_refused(&output, 4, "node 1 is running, but cannot use its stores");
        assert!(!stderr_of(&output).contains("CURRENT"));
    }
    assert_eq!(cluster.json(None, &["audit", "head"])["node"], 3, "a call moves on to node 3");

    cluster.kill(3);
    assert_refused(&cluster.stampede(&["status"]), 3, "CURRENT");

    cluster.start(2);
    cluster.start(3);
    until("the cluster is healthy", || cluster.stampede(&["health"]).status.success());
    assert_eq!(cluster.metric(1, "stampede_waiting_for_stores"), Some(0));
    cluster.buy(1);
}
