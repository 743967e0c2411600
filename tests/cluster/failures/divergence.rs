//! Test of ledger divergence: one replica is modified on disk without breaking a checksum, and
//! every node identifies it by its digest.

use prost::Message;
use serde_json::json;
use stampede_domain::{Order, OrderId};
use stampede_storage::keys;
use stampede_storage::proto::OrderRecord;
use stampede_test_support::machine;

use super::damage::{
    assert_sells_nothing, by_role, open_ledger, sell, until_repaired, until_status_says,
};
use crate::alerts::{Prometheus, has_prometheus};
use crate::harness::{CLUSTER_NAME, Cluster, until};
use crate::support::output::{assert_refused, stderr_of};
use crate::support::steps::Steps as _;

/// Alters an order in the ledger of a stopped node. No index has this field, so only the digests
/// show the change.
pub(super) fn backdate_order(order: &str, cluster: &Cluster, node: u64) {
    let db = open_ledger(cluster, node);
    let key =
        keys::of::<Order>(&OrderId::from_bytes(*order.parse::<uuid::Uuid>().unwrap().as_bytes()));
    let mut record = OrderRecord::decode(db.get(&key).unwrap().unwrap().as_slice()).unwrap();
    record.placed_at_ms -= 1;
    db.put(&key, record.encode_to_vec()).unwrap();
}

fn failing_checks(cluster: &Cluster, node: u64) -> Vec<String> {
    let (_, body) = cluster.http(node, "/readyz").unwrap();
    body.lines()
        .filter_map(|line| Some(line.strip_prefix("[-]")?.split(' ').next()?.to_owned()))
        .collect()
}

#[test]
fn diverged_node_is_identified_and_stops_serving() {
    machine::reserve();
    let mut cluster = Cluster::running_with(&["repair.automatic=false"]);
    let placed = cluster.json(None, &["order", "place", "--series", "CPN", "--quantity", "2"]);
    let order = placed["order_id"].as_str().unwrap().to_owned();
    let leader = cluster.until_leader();
    let odd = cluster.others(leader)[0];
    until("all hold the order", || cluster.same_digest());
    cluster.stop(odd);
    backdate_order(&order, &cluster, odd);
    cluster.start(odd);
    until("it is ready: nobody has looked at the order", || cluster.is_ready(odd));
    // Make it the leader, which is the worst case.
    until("it leads", || {
        cluster.stampede(&["leader", "transfer", "--to", &odd.to_string()]);
        cluster.leader() == Some(odd)
    });
    let prometheus = has_prometheus().then(|| Prometheus::start(&cluster));

    assert!(cluster.stampede(&["order", "pay", &order, "--gateway", "manual"]).status.success());
    until("it has found out", || failing_checks(&cluster, odd) == ["ledger"]);
    until("another leads", || cluster.leader().is_some_and(|leader| leader != odd));
    // On a busy machine the command may time out before the node has answered.
    until("a read is refused because of the ledger", || {
        let server = cluster.client_address(odd);
        let refused = cluster.run(&format!("order get {order} --server {server} --timeout 1s"));
        assert!(!refused.status.success(), "{refused:?}");
        stderr_of(&refused).contains("ledger")
    });
    for node in cluster.nodes() {
        let named =
            |of: u64| cluster.metric(node, &format!("stampede_ledger_differs{{node=\"{of}\"}}"));
        until("every node knows which", || {
            cluster.nodes().into_iter().all(|of| named(of) == Some(u64::from(of == odd)))
        });
        if node != odd {
            assert_eq!(cluster.http(node, "/readyz").unwrap().0, 200);
            assert_eq!(cluster.json(Some(node), &["order", "get", &order])["state"], "issued");
        }
    }
    let output = cluster.stampede(&["status"]);
    let named = format!("degraded: node {odd} has diverged from the majority's ledger");
    assert_refused(&output, 11, &named);
    if let Some(prometheus) = prometheus {
        prometheus
            .until_firing("one differs", &["StampedeInvariantViolated", "StampedeNodeNotReady"]);
        assert_eq!(prometheus.labels("StampedeInvariantViolated", "node"), [odd.to_string()]);
    }

    cluster.stop(odd);
    cluster.start(odd);
    until("it is still out", || {
        cluster.http(odd, "/readyz").is_some() && failing_checks(&cluster, odd) == ["ledger"]
    });
}

#[test]
fn two_voters_that_differ_sell_nothing_until_an_operator_names_the_right_ledger() {
    let mut cluster = Cluster::running();
    let placed = cluster.json(None, &["order", "place", "--series", "CPN"]);
    let order = placed["order_id"].as_str().unwrap().to_owned();
    until("all hold the order", || cluster.same_digest());
    let [right, wrong, down] = by_role(&cluster);
    cluster.stop(wrong);
    backdate_order(&order, &cluster, wrong);
    cluster.start(wrong);
    until("it has caught up", || cluster.stampede(&["health"]).status.success());
    cluster.kill(down);

    cluster.pay(&order);
    until_status_says(&cluster, &["sales have stopped", "member choose-ledger"]);
    let knows = |cluster: &Cluster, node| failing_checks(cluster, node).contains(&"ledger".into());
    until("both know", || knows(&cluster, right) && knows(&cluster, wrong));
    assert_sells_nothing(&cluster);

    [right, wrong].into_iter().for_each(|node| cluster.kill(node));
    cluster.start_and_wait(wrong);
    assert!(knows(&cluster, wrong), "it has forgotten");
    cluster.start(right);
    cluster.until_leader();

    let choose = ["member", "choose-ledger", &right.to_string()];
    let plan = cluster.json(None, &[&choose[..], &["--dry-run"]].concat());
    assert_eq!(plan["differing"], json!([wrong]));
    assert!(!cluster.stampede(&choose).status.success(), "it needs a confirmation");
    assert_sells_nothing(&cluster);
    let done = cluster.json(None, &[&choose[..], &["--confirm", CLUSTER_NAME]].concat());
    assert_eq!(done["outcome"], "done");
    until("the right ledger leads", || cluster.leader() == Some(right));
    sell(&cluster);

    cluster.start(down);
    until_repaired(&cluster, wrong, &["divergence"]);
}
