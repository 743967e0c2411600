//! Purchases through the addresses in a cluster file's `[balancer]`.

use std::fs;

use super::{ExternalCluster, without_faults};
use crate::balancer::{PURCHASES, assert_notified_once};
use crate::support::output::assert_says;
use crate::support::ports::free_port;

#[test]
fn purchases_use_the_operators_addresses() {
    let found = ExternalCluster::start();
    let path = found.root.join("cluster.toml");
    let file = fs::read_to_string(&path).unwrap();
    let scenario = without_faults("1s").phases("1s", "1s", "1s").with(PURCHASES);
    let scenario = scenario.with("cluster.tls = false").to_string();
    let run = |name: &str, balancer: &str| {
        fs::write(&path, format!("{file}{balancer}")).unwrap();
        found.drill(&scenario, name, &["--confirm", "drill"])
    };

    assert_says(&run("refused", ""), "add [balancer]");

    // One node stands in for the load balancer.
    let node = &file.parse::<toml::Table>().unwrap()["nodes"][0];
    let portals = format!("[balancer]\nportals = {}\n", node["client"]);

    let lost = run("lost", &format!("{portals}public = '127.0.0.1:{}'", free_port()));
    assert_says(&lost, "no notification of them was accepted");
    assert_notified_once(&found.root.join("lost"), false);

    // The cluster is formed now, so this is a live drill.
    let live = run("live", &format!("{portals}public = {}", node["webhook"]));
    assert_notified_once(&found.assert_safe("live", &live), true);
}
