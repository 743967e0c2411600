//! Keys and types of `-o json`, from the output of every command that has it, on a running cluster.
//! The lines of an audit export are checked in the same way.

use std::fs;

use serde_json::json;

use crate::harness::{Cluster, XENDIT_TOKEN};
use crate::support::json;
use crate::workload::{self, Client, EVENTS_PER_ROUND, order_id};

fn read_ledger(client: &mut Client) {
    for line in workload::reads(client) {
        client.run(&line);
    }
    let order = client.run(&format!("order get {}", order_id(1, 1)));
    let code = order["codes"][0].as_str().unwrap();
    client.run(&format!("stamp verify {code} --sha256 {}", "ab".repeat(32)));
    client.run_expecting(12, &format!("stamp verify {code} --sha256 {}", "cd".repeat(32)));
    client.run_expecting(7, &format!("order get {}", order_id(9, 9)));
    client.run("series list");
    client.run(&format!("events --limit {EVENTS_PER_ROUND}"));
}

fn export_audit(client: &mut Client) {
    let folder = tempfile::tempdir().unwrap();
    let export = folder.path().join("audit.jsonl");
    client.run("audit head");
    client.run(&format!("audit export {}", export.display()));
    client.run(&format!("audit verify {}", export.display()));
    for line in fs::read_to_string(export).unwrap().lines() {
        client.keys.extend(json::keys("audit.jsonl", &serde_json::from_str(line).unwrap()));
    }
}

fn use_files(client: &mut Client) {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name).display().to_string();
    client.run(&format!("debug bundle --metrics-apart 100ms --file {}", file("bundle.tar.gz")));

    let invoice = json!({"id": "invoice-1", "external_id": order_id(9, 9), "status": "PAID", "amount": 10_000});
    let notice = json!({"gateway": "xendit", "headers": {"x-callback-token": XENDIT_TOKEN}, "body": invoice.to_string()});
    fs::write(file("notices.jsonl"), notice.to_string()).unwrap();
    client.run(&format!("webhook replay {} --webhook {}", file("notices.jsonl"), client.cluster.webhook_address(1)));
}

fn operate(client: &mut Client) {
    for line in [
        "version",
        "status",
        "top --looks 2 --every 200ms",
        "check hash",
        "check invariants",
        "member list",
        "log-level set debug --for 1m",
        "log-level show",
        "log-level reset",
        "leader show",
        "leader transfer",
        "health --wait",
        "drain 2",
        "undrain 2",
        "health --wait",
    ] {
        client.run(line);
    }
}

#[test]
fn released_keys_are_printed() {
    let mut cluster = Cluster::new(3);
    cluster.nodes().into_iter().for_each(|node| cluster.start(node));
    let mut client = workload::initialise(cluster);
    workload::trade(&mut client, 1);
    read_ledger(&mut client);
    use_files(&mut client);
    operate(&mut client);
    workload::change_members(&mut client);
    export_audit(&mut client);
    drop(client.cluster);
    json::check_keys("json-output.txt", &client.keys);
}
