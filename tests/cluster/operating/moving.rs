//! Tests of `member set-address`, online and offline.

use std::ffi::OsStr;
use std::process::Output;

use serde_json::Value;
use stampede_test_support::files;

use super::{restart_all, until_healthy};
use crate::failures::damage::assert_refuses;
use crate::harness::{Cluster, free_port, until};
use crate::support::output::{assert_ok, assert_refused, stderr_of};
use crate::support::steps::Steps as _;

/// Sells two stamps, and returns the order's id and its first serial number.
fn sell(cluster: &Cluster) -> (String, u64) {
    let order = cluster.place(2);
    let paid = cluster.pay(&order);
    (order, paid["first_number"].as_u64().unwrap())
}

fn followers(cluster: &Cluster) -> Vec<u64> {
    let leader = cluster.until_leader();
    cluster.others(leader)
}

/// Sets the node's configured addresses through the leader.
fn set_address(cluster: &Cluster, node: u64) -> Value {
    let id = node.to_string();
    let peer = cluster.peer_address(node);
    let client = cluster.client_address(node);
    cluster.ok(&format!("member set-address {id} --peer {peer} --client {client} --timeout 60s"))
}

/// Runs the offline command with the arguments of the node.
fn try_offline(cluster: &Cluster, node: u64, settings: &[&str]) -> Output {
    let command = cluster.command(node);
    let mut args = vec!["member", "set-address", "--offline"];
    args.extend(command.get_args().skip(1).map(|arg| arg.to_str().unwrap()));
    args.extend(settings.iter().flat_map(|setting| ["--set", setting]));
    cluster.stampede(&args)
}

fn set_offline(cluster: &Cluster, node: u64) {
    let output = try_offline(cluster, node, &[]);
    assert_ok(&output);
}

fn until_logged(cluster: &Cluster, node: u64, event: &str) {
    until(&format!("node {node} logs {event}"), || {
        cluster.log(node).contains(&format!("\"event\":\"{event}\""))
    });
}

/// Waits for a healthy cluster with one ledger, and checks that it has the configured addresses.
fn assert_at_configured_addresses(cluster: &Cluster) {
    until_healthy(cluster);
    until("all hold the same", || cluster.same_digest());
    let members = cluster.json(None, &["member", "list"]);
    for (node, member) in (1..).zip(members.as_array().unwrap()) {
        assert_eq!(member["peer"], cluster.peer_address(node));
        assert_eq!(member["client"], cluster.client_address(node));
    }
}

#[test]
fn node_moves_before_or_after_the_command_without_an_election() {
    let mut cluster =
        Cluster::running_with(&["raft.election_timeout_min=3s", "raft.election_timeout_max=4s"]);
    let nodes = followers(&cluster);
    let term = cluster.statuses()[0]["term"].as_u64().unwrap();
    let (_, first) = sell(&cluster);

    cluster.kill(nodes[0]);
    cluster.move_node(nodes[0]);
    assert_eq!(set_address(&cluster, nodes[0])["outcome"], "done");
    cluster.start(nodes[0]);
    assert_at_configured_addresses(&cluster);
    assert_eq!(set_address(&cluster, nodes[0])["outcome"], "was done before");

    cluster.kill(nodes[1]);
    cluster.move_node(nodes[1]);
    cluster.start(nodes[1]);
    until_logged(&cluster, nodes[1], "waiting_for_address");
    assert!(cluster.log(nodes[1]).contains(&format!(
        "set-address {} --peer {}",
        nodes[1],
        cluster.peer_address(nodes[1])
    )));
    assert_eq!(sell(&cluster).1, first + 2);
    set_address(&cluster, nodes[1]);
    assert_at_configured_addresses(&cluster);
    assert_eq!(sell(&cluster).1, first + 4);
    assert_eq!(cluster.statuses()[0]["term"], term);
}

#[test]
fn member_that_missed_the_move_follows_the_moved_node() {
    let mut cluster = Cluster::new(5);
    cluster.start_all();
    cluster.form();
    until("all hold the same", || cluster.same_digest());
    let moved = 4;
    let lagging = 5;
    cluster.kill(lagging);
    cluster.kill(moved);
    cluster.move_node(moved);
    set_address(&cluster, moved);
    cluster.start(moved);
    // The leader's view would not do: it counts a node as reachable for a while after it stops.
    until("the moved node has applied its move", || {
        let statuses = cluster.statuses();
        statuses.len() == 4 && statuses.iter().all(|node| node["applied"] == statuses[0]["applied"])
    });

    cluster.json(None, &["leader", "transfer", "--to", "4", "--timeout", "60s"]);
    cluster.start(lagging);
    assert_at_configured_addresses(&cluster);
    assert!(!cluster.log(lagging).contains("is a member at"), "{}", cluster.log(lagging));
}

#[test]
fn disk_left_at_the_old_address_is_refused() {
    let mut cluster = Cluster::running();
    let node = followers(&cluster)[0];
    cluster.kill(node);
    let id = node.to_string();
    let elsewhere = format!("127.0.0.1:{}", free_port());
    cluster.json(None, &["member", "set-address", &id, "--peer", &elsewhere, "--timeout", "60s"]);
    assert_refuses(&mut cluster, node, 22, &format!("node {node} is a member at {elsewhere}"));

    // That is also how a mistyped address looks, and the same command corrects it.
    set_address(&cluster, node);
    cluster.start(node);
    assert_at_configured_addresses(&cluster);
}

#[test]
fn copy_that_was_moved_offline_is_refused_while_the_original_runs() {
    let mut cluster = Cluster::running();
    cluster.kill(1);
    let copy = cluster.add();
    files::copy(cluster.data_dir(1), cluster.data_dir(copy));
    cluster.start_and_wait(1);
    let members = format!(
        "cluster.members=[{{ id = 2, client = '{}', peer = '{}' }}]",
        cluster.client_address(2),
        cluster.peer_address(2)
    );
    assert_refused(&try_offline(&cluster, copy, &[]), 9, "but it advertises");
    let set = try_offline(&cluster, copy, &[&members]);
    assert!(
        set.status.success() && stderr_of(&set).contains("node 3 keeps its addresses"),
        "{}",
        stderr_of(&set)
    );
    let refusal = format!("already running at {}", cluster.peer_address(1));
    assert_refuses(&mut cluster, copy, 22, &refusal);
}

#[test]
fn all_nodes_move_offline_and_continue_the_serials() {
    let mut cluster = Cluster::running();
    let short = followers(&cluster)[0];
    cluster.kill(short);
    let (order_id, first) = sell(&cluster);
    for node in cluster.nodes() {
        if node != short {
            cluster.kill(node);
        }
    }
    // The second round replaces the addresses of the first.
    for _ in 0..2 {
        cluster.nodes().into_iter().for_each(|node| cluster.move_node(node));
        cluster.nodes().into_iter().for_each(|node| set_offline(&cluster, node));
    }
    restart_all(&mut cluster, &[]);
    cluster.nodes().into_iter().for_each(|node| until_logged(&cluster, node, "addresses_recorded"));
    assert_at_configured_addresses(&cluster);
    assert_eq!(cluster.json(Some(short), &["order", "get", &order_id])["first_number"], first);
    assert_eq!(sell(&cluster).1, first + 2);

    restart_all(&mut cluster, &[]);
    assert_at_configured_addresses(&cluster);
    assert!(
        cluster.nodes().into_iter().all(|node| !cluster.data_dir(node).join("ADDRESSES").exists())
    );
}

#[test]
fn late_node_drops_offline_addresses_that_have_changed_again() {
    let mut cluster = Cluster::new(5);
    cluster.start_all();
    cluster.form();
    until("all hold the same", || cluster.same_digest());
    for node in cluster.nodes() {
        cluster.kill(node);
        cluster.move_node(node);
    }
    cluster.nodes().into_iter().for_each(|node| set_offline(&cluster, node));
    (1..=4).for_each(|node| cluster.start(node));
    (1..=4).for_each(|node| until_logged(&cluster, node, "addresses_recorded"));
    cluster.kill(4);
    cluster.move_node(4);
    set_address(&cluster, 4);
    cluster.start(4);

    cluster.start(5);
    until_logged(&cluster, 5, "addresses_recorded");
    until_healthy(&cluster);
    cluster.json(None, &["leader", "transfer", "--to", "5", "--timeout", "60s"]);
    sell(&cluster);
    assert_at_configured_addresses(&cluster);
}

#[test]
fn unsafe_or_invalid_change_is_refused_and_changes_nothing() {
    let mut cluster = Cluster::running();
    let free = format!("127.0.0.1:{}", free_port());
    let taken = cluster.peer_address(2);
    let set = |cluster: &Cluster, args: &[&str]| {
        cluster.stampede(&[&["member", "set-address"], args].concat())
    };
    let table: [(&[&str], i32, &str); 9] = [
        (&["1"], 2, "--peer"),
        (&["--peer", &free], 2, "NODE_ID"),
        (&["1", "--peer", "no-port"], 2, "expected host:port"),
        (&["1", "--peer", &free, "--offline"], 2, "cannot be used with"),
        (&["1", "--peer", &free, "--config", "node.toml"], 2, "cannot be used with"),
        (&["0", "--peer", &free], 2, "must be a node id"),
        (&["9", "--peer", &free], 7, "node 9 is not a member"),
        (&["1", "--client", &taken], 5, "already an address of node 2"),
        (&["1", "--peer", &free], 5, "next: stop that node"),
    ];
    for (args, code, part) in table {
        assert_refused(&set(&cluster, args), code, part);
    }
    assert_refused(&try_offline(&cluster, 1, &[]), 5, "in use by another process");
    let missing = cluster.data_dir(9);
    assert_refused(
        &try_offline(&cluster, 1, &[&format!("node.data_dir={}", missing.display())]),
        5,
        "not the data directory",
    );
    assert!(!missing.exists());

    let nodes = followers(&cluster);
    let down = nodes[0];
    let needed = nodes[1];
    cluster.kill(down);
    assert_refused(&set(&cluster, &[&needed.to_string(), "--peer", &free]), 5, "QUORUM_AT_RISK");
    assert_refused(
        &try_offline(&cluster, down, &[&format!("node.id={needed}")]),
        5,
        &format!("belongs to node {down}"),
    );
    let clash = format!(
        "cluster.members=[{{ id = {down}, client = '{free}', peer = '{}' }}]",
        cluster.peer_address(needed)
    );
    assert_refused(
        &try_offline(&cluster, down, &[&clash]),
        9,
        &format!("already an address of node {needed}"),
    );
    assert!(
        cluster.nodes().into_iter().all(|node| !cluster.data_dir(node).join("ADDRESSES").exists())
    );
    cluster.start(down);
    assert_at_configured_addresses(&cluster);

    let changed = cluster.json(None, &["member", "set-address", "1", "--client", &free]);
    assert_eq!(
        (&changed["client"], &changed["peer"]),
        (&free.into(), &cluster.peer_address(1).into()),
        "it may keep running"
    );
}

#[test]
fn offline_command_on_one_node_does_not_move_it_in_a_live_cluster() {
    let mut cluster = Cluster::running();
    let node = followers(&cluster)[0];
    cluster.kill(node);
    cluster.move_node(node);
    set_offline(&cluster, node);
    assert_refuses(&mut cluster, node, 22, &format!("stampede member set-address {node} --peer"));
    set_address(&cluster, node);
    cluster.start(node);
    assert_at_configured_addresses(&cluster);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn member_moves_at_level_0() {
    let mut cluster = Cluster::new(1);
    cluster.start_in(1, &[("STAMPEDE_LEVEL_CAP", OsStr::new("0"))]);
    cluster.until_started(1);
    cluster.json(None, &["init", "--name", "test"]);
    let client = format!("127.0.0.1:{}", free_port());
    cluster.json(None, &["member", "set-address", "1", "--client", &client]);
    assert_eq!(cluster.json(None, &["member", "list"])[0]["client"], client);
}
