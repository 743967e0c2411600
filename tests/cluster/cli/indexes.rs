//! Nodes that have lost index entries, and rebuild them.

use serde_json::{Value, json};
use stampede_storage::keys::Table;

use crate::failures::damage::open_ledger;
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::{SHORT_LOG, Steps as _};

fn start(cluster: &mut Cluster, node: u64) {
    cluster.start_and_wait(node);
    until("it has caught up", || cluster.is_serving(node) && cluster.same_digest());
}

fn delete_first_keys(cluster: &Cluster, node: u64, tables: &[Table]) {
    let db = open_ledger(cluster, node);
    for &table in tables {
        let (key, _) = db.prefix_iterator(table.start()).next().unwrap().unwrap();
        assert_eq!(key[0], table as u8);
        db.delete(key).unwrap();
    }
}

#[test]
fn lost_index_entries_fail_the_check_until_they_are_rebuilt() {
    let mut cluster = Cluster::running_with(&SHORT_LOG);
    let leader = cluster.until_leader();
    let node = cluster.others(leader)[0];
    let run = |cluster: &Cluster, line: &str| {
        cluster.json(Some(node), &line.split(' ').collect::<Vec<_>>())
    };
    let order =
        run(&cluster, "order place --series CPN --quantity 2 --account shop")["order_id"].clone();
    run(&cluster, &format!("order pay {} --gateway manual", order.as_str().unwrap()));
    let stamp = format!("stamp apply --account shop --sha256 {}", "ab".repeat(32));
    let stamped = run(&cluster, &stamp);
    let verify = format!("stamp verify {}", stamped["code"].as_str().unwrap());
    let genuine = run(&cluster, &verify)["status"].clone();
    until("all hold the stamp", || cluster.same_digest());

    cluster.stop(node);
    delete_first_keys(&cluster, node, &[Table::Holders, Table::AccountDocuments]);
    start(&mut cluster, node);
    until("the log is purged behind a snapshot of the faulty indexes", || {
        run(&cluster, "order place --series CPN");
        cluster.metric(node, "stampede_raft_purged_index") > Some(0)
    });
    let check =
        |cluster: &Cluster, node| cluster.stampede_at(node, &["check", "invariants", "-o", "json"]);
    let failed = check(&cluster, node);
    let shown = serde_json::from_slice::<Value>(&failed.stdout).unwrap();
    let messages = stderr_of(&failed);
    let faults = json!([
        "the index of stamp holders (table 09) lacks entries: it has 0 of 1",
        "the index of stampings by account (table 1b) lacks entries: it has 0 of 1",
    ]);
    assert_eq!(
        (failed.status.code(), &shown["violations"], &shown["indexes_checked"]),
        (Some(12), &faults, &json!(true))
    );
    assert!(
        messages.contains("stamp holders") && messages.contains("stampede repair indexes"),
        "{messages}"
    );
    assert!(check(&cluster, leader).status.success());

    until("it has rebuilt them", || check(&cluster, node).status.success());
    until("it leads, and so decides the replies", || {
        cluster.stampede(&["leader", "transfer", "--to", &node.to_string()]);
        cluster.leader() == Some(node)
    });
    assert_eq!(run(&cluster, &verify)["status"], genuine);
    let again = run(&cluster, &stamp);
    assert_eq!((&again["code"], &again["replayed"]), (&stamped["code"], &json!(true)));
    until("all hold the same", || cluster.same_digest());
    assert!(check(&cluster, node).status.success());
}

#[test]
fn all_nodes_rebuild_an_index_that_an_entry_finds_faulty() {
    let mut cluster = Cluster::running_with(&["repair.automatic=false"]);
    let placed = cluster.json(None, &["order", "place", "--series", "CPN"]);
    let order = placed["order_id"].as_str().unwrap();
    cluster.pay(order);
    until("all hold the order", || cluster.same_digest());
    for node in cluster.nodes() {
        cluster.stop(node);
        delete_first_keys(&cluster, node, &[Table::AccountRows]);
        start(&mut cluster, node);
    }
    let document = "ab".repeat(32);
    let stamp = ["stamp", "apply", order, "--sha256", &document, "--timeout", "60s"];
    assert!(cluster.json(None, &stamp)["code"].is_string());
    let rebuilds = "stampede_storage_derived_data_discarded_total{data=\"indexes\"}";
    for node in cluster.nodes() {
        until("it has rebuilt the index", || cluster.metric(node, rebuilds) == Some(1));
    }
    until("all hold the same", || cluster.same_digest());
}
