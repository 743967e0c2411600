//! Purchases through the addresses in a cluster file's `[balancer]`.

use std::fs;

use super::{ExternalCluster, text, without_faults};
use crate::balancer::{PURCHASES, assert_notified_once};
use crate::support::ports::free_port;
use crate::support::verdict;

#[test]
fn purchases_use_the_operators_addresses() {
    let found = ExternalCluster::start();
    let path = found.root.join("cluster.toml");
    let file = fs::read_to_string(&path).unwrap();
    let scenario = without_faults("1s").phases("1s", "1s", "1s").with(PURCHASES);
    let scenario = scenario.with("cluster.tls = false").to_string();
    let run = |name: &str, balancer: &str| {
        fs::write(&path, format!("{file}{balancer}")).unwrap();
        found.run_scenario(&scenario, name).args(["--confirm", "drill"]).output().unwrap()
    };

    let refused = text(&run("refused", ""));
    assert!(refused.contains("add [balancer]"), "{refused}");

    // One node stands in for the load balancer.
    let node = &file.parse::<toml::Table>().unwrap()["nodes"][0];
    let portals = format!("[balancer]\nportals = {}\n", node["client"]);

    let lost = run("lost", &format!("{portals}public = '127.0.0.1:{}'", free_port()));
    assert!(text(&lost).contains("no notification of them was accepted"), "{}", text(&lost));
    assert_notified_once(&found.root.join("lost"), false);

    // The cluster is formed now, so this is a live drill.
    let live = run("live", &format!("{portals}public = {}", node["webhook"]));
    assert_eq!(verdict::broken(&found.root.join("live")), Vec::<String>::new(), "{}", text(&live));
    assert_notified_once(&found.root.join("live"), true);
}
