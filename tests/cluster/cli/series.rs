//! `series pause`, `resume` and `close`, as an operator uses them on a cluster that sells.

use std::fs;

use serde_json::{Value, json};

use crate::backup::assert_refused;
use crate::harness::{Cluster, until};
use crate::support::steps::Steps as _;

const ORDER: &str = "order place --series CPN --quantity 2";

/// Checks the state in the command line's output, and in the metrics of every node.
#[track_caller]
fn assert_state(cluster: &Cluster, expected: &str) {
    assert_eq!(cluster.ok("series get CPN")["state"], expected);
    for node in cluster.nodes() {
        for state in ["on_sale", "paused", "closed"] {
            let metric = format!(r#"stampede_series_state{{series="CPN",state="{state}"}}"#);
            until(&metric, || cluster.metric(node, &metric) == Some((state == expected).into()));
        }
    }
}

#[test]
fn series_is_paused_resumed_and_closed_and_its_buyers_keep_their_stamps() {
    let cluster = Cluster::running();
    let placed = cluster.ok(ORDER);
    let order = placed["order_id"].as_str().unwrap();
    assert_state(&cluster, "on_sale");
    assert_refused(&cluster.run("series pause XYZ"), 7, &["no series XYZ", "series list"]);

    cluster.ok("series pause cpn");
    assert_state(&cluster, "paused");
    assert_refused(&cluster.run(ORDER), 1, &["SERIES_PAUSED", "series list"]);

    cluster.ok("series resume CPN");
    cluster.ok(ORDER);

    assert_refused(&cluster.run("series close CPN"), 5, &["cannot be undone", "--yes"]);
    assert_state(&cluster, "on_sale");
    assert_eq!(cluster.ok("series close CPN --yes")["replayed"], false);
    assert_eq!(cluster.ok("series close CPN")["replayed"], true);
    for line in [ORDER, "series resume CPN", "series pause CPN"] {
        assert_refused(&cluster.run(line), 1, &["SERIES_CLOSED"]);
    }

    let listed = &cluster.ok("series list")[0];
    assert_eq!([&listed["free"], &listed["reserved"]], [0, 4]);
    let reopen = format!(
        "series open CPN --capacity {} --payment-window {}ms",
        listed["capacity"], listed["payment_window_ms"]
    );
    assert_refused(&cluster.run(&reopen), 0, &["series CPN is closed"]);
    assert_state(&cluster, "closed");
    assert_eq!(cluster.metric(1, r#"stampede_stock_free_serials{series="CPN"}"#), Some(0));

    assert_eq!(cluster.ok(&format!("{ORDER} --order-id {order}"))["replayed"], true);
    assert_eq!(cluster.pay(order)["outcome"], "applied");
    let codes = &cluster.ok(&format!("order get {order}"))["codes"];
    let verified = cluster.ok(&format!("stamp verify {}", codes[0].as_str().unwrap()));
    assert_eq!(verified["status"], "issued");
    cluster.ok("check invariants");

    assert_changes_are_on_record(&cluster);
}

fn assert_changes_are_on_record(cluster: &Cluster) {
    let events = cluster.run("events --from 0 --limit 6 -o json").stdout;
    let events = serde_json::Deserializer::from_slice(&events).into_iter::<Value>();
    let changes = events.map(Result::unwrap).filter(|event| event["event"] == "series_state_set");
    let states: Value = changes.map(|event| event["state"].clone()).collect();
    assert_eq!(states, json!(["paused", "on_sale", "closed"]));

    let file = cluster.path("audit.jsonl");
    cluster.json(None, &["audit", "export", file.to_str().unwrap()]);
    cluster.json(None, &["audit", "verify", file.to_str().unwrap()]);

    let export = fs::read_to_string(&file).unwrap();
    let lines = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let commands = lines.map(|line| line["commands"][0].clone());
    let changes = commands.filter(|command| command["command"] == "SET_SERIES_STATE");
    let states: Value = changes.map(|change| json!([change["series"], change["state"]])).collect();
    // The export also has the repeated close, and the two refused changes after it.
    let expected = ["paused", "on_sale", "closed", "closed", "on_sale", "paused"];
    assert_eq!(states, json!(expected.map(|state| ["CPN", state])));
}
