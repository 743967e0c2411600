//! Data directories that a release wrote: today's nodes open them whole, finalize, and sell.

use std::ffi::OsStr;
use std::fs;

use serde_json::{Value, json};
use stampede_domain::FeatureLevel;
use stampede_peers::token;
use stampede_storage::{DataDir, LogStore as _, LogWrite, MemoryBudget, Vote};

use super::fixture::{self, Answers, Fixture};
use super::gate;
use crate::harness::{Cluster, until};
use crate::support::json::assert_same_values;
use crate::workload::{Client, level_one, order_id, secure};

#[test]
fn a_released_cluster_opens_whole_finalizes_and_sells() {
    for fixture in fixture::all() {
        let answers = &fixture.answers;
        let mut client = restore(&fixture);
        let members = member_list(&client.cluster, answers);

        // One node alone has no leader, so it cannot expire the unpaid order, however old that is
        // by now. Nor can it check credentials.
        let settings = client.cluster.settings.clone();
        let admin = client.cluster.tls_dir.take();
        client.cluster.settings.retain(|setting| !setting.starts_with("security."));
        start(&mut client.cluster, 1, &members);
        let line =
            format!("order get {} --stale", answers.unpaid_order["order_id"].as_str().unwrap());
        assert_same_values(&line, &answers.unpaid_order, &client.run(&line));
        client.cluster.kill(1);

        client.cluster.settings = settings;
        client.cluster.tls_dir = admin;
        client
            .cluster
            .nodes()
            .into_iter()
            .for_each(|node| start(&mut client.cluster, node, &members));
        client.cluster.until_leader();
        check_records(&mut client, answers);
        if fixture.has_level_one() {
            secure::check_access(&mut client, &[2, 3]);
            level_one::check_drill_ledgers(&client.cluster, &[2, 3]);
        }
        check_new_node_catches_up(&mut client, &members);
        if !fixture.level().sells() {
            gate::check_closed(&mut client, "AA2");
        }

        gate::finalize(&mut client, fixture.level());
        client.run("health --wait");
        check_retries(&mut client, answers);
        check_serial_numbers_continue(&mut client, answers);
        check_released_records_are_indexed(&mut client, &fixture);
        check_replicas(&mut client, &fixture);
    }
}

/// Release 0.6.0 may have stored a vote for the leader in the next term, and then followed it.
#[test]
fn advance_vote_does_not_strand_a_cluster_whose_third_node_is_down() {
    let fixture = fixture::all().into_iter().find(|it| it.level() == FeatureLevel(5)).unwrap();
    let mut client = restore(&fixture);
    let members = member_list(&client.cluster, &fixture.answers);
    client.cluster.nodes().into_iter().for_each(|node| start(&mut client.cluster, node, &members));
    client.run("health --wait");
    let term_of = |cluster: &Cluster, node| cluster.metric(node, "stampede_raft_term").unwrap();
    let leader = client.cluster.until_leader();
    let term = term_of(&client.cluster, leader);
    let holder = leader % 3 + 1;

    // The leader gets the longer log, so that only it can win.
    client.cluster.kill(holder);
    client.run("order place --series AA2");
    client.cluster.kill(holder % 3 + 1);
    let vote = Vote { term: term + 1, node_id: leader, committed: false };
    store_vote(&client.cluster, holder, vote);
    start(&mut client.cluster, holder, &members);

    until("a leader is elected", || term_of(&client.cluster, holder) > vote.term);
    let placed = client.run("order place --series AA2");
    assert_eq!(pay(&mut client, &placed)["state"], "issued");
    assert_eq!(client.cluster.until_leader(), leader);
}

fn store_vote(cluster: &Cluster, node: u64, vote: Vote) {
    let data = DataDir::open(&cluster.data_dir(node), node).unwrap();
    let (log, _ledger) = data.open_stores(MemoryBudget::default()).unwrap();
    let (done, synced) = std::sync::mpsc::channel();
    log.write(LogWrite::SaveVote(vote), Box::new(move |result| done.send(result).unwrap()));
    synced.recv().unwrap().unwrap();
}

fn restore(fixture: &Fixture) -> Client {
    let client = fixture.configure(3);
    for node in client.cluster.nodes() {
        fs::rename(
            fixture.folder.path().join(format!("data-{node}")),
            client.cluster.data_dir(node),
        )
        .unwrap();
    }
    client
}

/// The stored membership names fixed ports, which others may hold. `dial` sends each call to the
/// node's free port instead.
fn member_list(cluster: &Cluster, answers: &Answers) -> String {
    let entry = |member: &Value| {
        let id = member["node"].as_u64().unwrap();
        let client = &member["client"];
        let peer = &member["peer"];
        format!(
            "{{ id = {id}, client = {client}, peer = {peer}, dial = \"{}\" }}",
            cluster.peer_address(id)
        )
    };
    format!("[{}]", answers.members.iter().map(entry).collect::<Vec<_>>().join(", "))
}

fn start(cluster: &mut Cluster, node: u64, members: &str) {
    cluster.start_with(node, &[&format!("cluster.members={members}")]);
    until(&format!("node {node} has started"), || {
        assert!(
            cluster.is_running(node),
            "node {node} does not start on a released data directory; its log follows"
        );
        cluster.http(node, "/startupz").is_some_and(|(code, _)| code == 200)
    });
}

/// Every record reads back as released.
fn check_records(client: &mut Client, answers: &Answers) {
    for (line, released) in answers.by_command.iter().filter(|(line, _)| gate::is_read(line)) {
        assert_same_values(line, released, &client.run(line));
    }
    let series = client.run("series list");
    assert_same_values(
        "series list",
        &json!(answers.series),
        &json!(series.as_array().unwrap()[..answers.series.len()]),
    );
}

/// Every retry of a write gets its stored result.
fn check_retries(client: &mut Client, answers: &Answers) {
    for (line, released) in answers.by_command.iter().filter(|(line, _)| !gate::is_read(line)) {
        assert_same_values(line, released, &client.run(line));
    }
}

fn check_serial_numbers_continue(client: &mut Client, answers: &Answers) {
    // The series has void stamps at its end, which must not be issued again either.
    let series = answers.series.iter().find(|series| series["series"] == "AA2").unwrap();
    let next_number = ["first_number", "issued", "voided"]
        .iter()
        .map(|key| series[key].as_u64().unwrap())
        .sum::<u64>();
    let placed =
        client.run(&format!("order place --series {}", series["series"].as_str().unwrap()));
    assert_same_values(
        "a new order",
        &json!({"state": "issued", "first_number": next_number}),
        &pay(client, &placed),
    );

    // A late payment gets its stamps while there is stock, so it does not matter whether the order
    // has expired.
    assert_same_values(
        "the unpaid order",
        &json!({"state": "issued", "first_number": 0}),
        &pay(client, &answers.unpaid_order),
    );
}

fn pay(client: &mut Client, order: &Value) -> Value {
    let id = order["order_id"].as_str().unwrap();
    client.run(&format!("order pay {id} --gateway manual"));
    client.run(&format!("order get {id}"))
}

/// The log is purged up to the snapshot, so a new node must install the released snapshot and apply
/// the released log.
fn check_new_node_catches_up(client: &mut Client, members: &str) {
    // A joining node calls the addresses in its token without regard to `dial`.
    let mut token = token::parse(&client.cluster.token()).unwrap();
    token.peer_addresses =
        client.cluster.nodes().into_iter().map(|node| client.cluster.peer_address(node)).collect();
    let token = token::encode(&token);
    let node = client.cluster.add();
    let environment =
        [("STAMPEDE_JOIN", OsStr::new(&token)), ("STAMPEDE_CLUSTER__MEMBERS", OsStr::new(members))];
    client.cluster.start_in(node, &environment);
    until("the new node has the same digest as the others", || client.cluster.same_digest());
}

/// Today's indexes cover the released records, also on the node that got them in a snapshot.
fn check_released_records_are_indexed(client: &mut Client, fixture: &Fixture) {
    let oldest = order_id(1, 1);
    let orders = client.run("order list --account buyer --state issued");
    let ids = orders.as_array().unwrap().iter().map(|order| order["order_id"].as_str().unwrap());
    let orders: Vec<_> = ids.map(|id| client.run(&format!("order get {id}"))).collect();
    let unused: u64 = orders
        .iter()
        .map(|order| order["quantity"].as_u64().unwrap() - order["stamped"].as_u64().unwrap())
        .sum();
    assert!(unused > 2, "the release left unused stamps in several orders");
    let nodes: Vec<_> = client
        .cluster
        .nodes()
        .into_iter()
        .map(|node| client.cluster.client_address(node))
        .collect();
    for node in &nodes {
        assert_eq!(client.run(&format!("stamp balance buyer --server {node}"))["unused"], unused);
        let payments = ["wrong-amount", "applied", "already-paid"]
            .map(|id| json!({"payment": format!("manual/{id}-1")}));
        assert_same_values(
            "its payments",
            &json!({"payments": payments}),
            &client.run(&format!("order get {oldest} --server {node}")),
        );
    }

    let stamp = |document: u64| {
        format!("stamp apply --account buyer --sha256 {}", format!("{document:02x}").repeat(32))
    };
    assert_same_values(
        "a released stamping",
        &json!({"order_id": oldest, "number": 1000, "replayed": true}),
        &client.run(&stamp(0xab)),
    );
    // From level 2, a stamp from before the fixture's restore gets a replacement at the floor.
    let number = if fixture.level() < FeatureLevel::TWO { 1001 } else { 1050 };
    assert_same_values(
        "the oldest stamp",
        &json!({"order_id": oldest, "number": number, "replayed": false}),
        &client.run(&stamp(0xff)),
    );
    for document in 1..unused {
        assert_eq!(client.run(&stamp(document))["replayed"], false);
    }
    client.run_expecting(1, &stamp(unused));
    for node in &nodes {
        assert_eq!(client.run(&format!("stamp balance buyer --server {node}"))["unused"], 0);
    }
}

/// Each node holds the same ledger, keeps the invariants, and extends the released audit export.
fn check_replicas(client: &mut Client, fixture: &Fixture) {
    client.run("check hash");
    let head = fixture.answers.audit["audit_head"].as_str().unwrap();
    for node in client.cluster.nodes() {
        let admin = client.cluster.admin_address(node);
        client.run(&format!("check invariants --admin {admin}"));
        // This fails unless the books that the node has built equal the totals.
        client.run(&format!("books --admin {admin}"));

        let export = fixture.folder.path().join(format!("audit-{node}.jsonl"));
        fs::copy(fixture.folder.path().join("audit.jsonl"), &export).unwrap();
        client.run(&format!("audit export {} --admin {admin}", export.display()));
        client.run(&format!("audit verify {} --known-head {head}", export.display()));
    }
}
