//! `capacity` on an external cluster, and drills of a cluster that already has a node down.

use stampede_chaos_history::capacity::Limit;

use super::live::{LiveCluster, scenario};
use super::*;
use crate::capacity::{printed_result, result_of, search};

fn search_on(cluster: &ExternalCluster, name: &str) -> Command {
    let mut command = search(&cluster.root.join(name));
    command.arg("--cluster").arg(cluster.root.join("cluster.toml"));
    command
}

#[test]
fn node_that_is_down_already_counts_and_is_left_alone() {
    let live = LiveCluster::without_orders(node_program().to_str().unwrap());
    let root = &live.0.root;
    live.0.control("kill", 2);

    let unconfirmed = search_on(&live.0, "search").output().unwrap();
    assert_ends(&unconfirmed, 64, "at most 2,000,000 orders");

    let output = search_on(&live.0, "search").args(["--confirm", "found"]).output().unwrap();
    let capacity = result_of(&output, 0, &root.join("search"));
    assert_eq!(capacity.nodes_down, [2]);
    assert!(!root.join("search/commands.log").exists(), "no node was taken down or started");

    let run = |name: &str, faults: &str, flags: &[&str]| {
        live.0.drill(&scenario("1s", faults), name, &[&["--confirm", "found"][..], flags].concat())
    };
    assert_says(&run("refused", "", &[]), "not healthy: node 2 is down.");
    let allowed = run("allowed", "", &["--allow-unhealthy"]);
    assert_says(&allowed, "node 2 was down before the run");
    live.0.assert_safe("allowed", &allowed);

    let kill = "faults.at = [{ kind = 'kill-follower', at = '0s', lasts = '100ms' }]";
    assert_says(&run("guarded", kill, &["--allow-unhealthy"]), "would leave 1 of 3 nodes");
    assert_eq!(live.0.state(2), 'Z');
}

#[test]
fn search_pauses_a_supervised_node_and_counts_no_step_if_it_can_only_kill() {
    let found = ExternalCluster::start();
    std::fs::write(found.root.join("supervised"), "").unwrap();
    let path = found.root.join("cluster.toml");
    let mut file: toml::Table = std::fs::read_to_string(&path).unwrap().parse().unwrap();

    let output = search_on(&found, "paused").output().unwrap();
    assert_eq!(result_of(&output, 0, &found.root.join("paused")).nodes_down.len(), 1);
    assert!(found.runs());

    file["commands"].as_table_mut().unwrap().retain(|name, _| ["kill", "start"].contains(&name));
    std::fs::write(&path, file.to_string()).unwrap();
    let output = search_on(&found, "killed").args(["--confirm", "drill"]).output().unwrap();
    // Safety may be inconclusive too, because a restart can undo the kill before it has an effect.
    assert_eq!(output.status.code(), Some(2), "{}", text(&output));
    let capacity = printed_result(&output);
    assert_eq!((capacity.limit, &*capacity.headline()), (Limit::NodeNotDown, "not measured"));
}
