//! An orderly stop of a node is not noticed by those who buy.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use stampede::proto::v1::PlaceOrderRequest;
use stampede::proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use tonic::transport::Endpoint;

use crate::harness::{Cluster, until};
use crate::unsent::was_never_sent;

/// Buyers at each node.
const BUYERS_PER_NODE: usize = 4;
/// Orders acknowledged before a node is told to stop, and after it has gone.
const ORDERS_EACH_SIDE: u64 = 200;

#[derive(Default)]
struct Sales {
    acknowledged: AtomicU64,
    is_over: AtomicBool,
}

/// Buys at one node until the end, or until that node has closed its port; any other error is the answer that must not be.
async fn buy(address: String, sales: Arc<Sales>) -> Result<(), tonic::Status> {
    let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
    let mut client = Client::new(channel);
    while !sales.is_over.load(Relaxed) {
        let order_id = uuid::Uuid::now_v7().to_string();
        let request = PlaceOrderRequest { order_id, account_id: "load".into(), series_code: "CPN".into(), quantity: 1 };
        match client.place_order(request).await {
            Ok(_) => drop(sales.acknowledged.fetch_add(1, Relaxed)),
            // No connection: nothing was sent, and this node has gone. Its clients go elsewhere.
            Err(status) if was_never_sent(&status) => return Ok(()),
            Err(status) => return Err(status),
        }
    }
    Ok(())
}

#[test]
fn nodes_that_are_all_told_to_stop_do_not_wait_for_each_other() {
    // Who waited would do so for longer than this test.
    let mut cluster = Cluster::running_with(&["node.shutdown_timeout=10min"]);
    for node in cluster.nodes() {
        cluster.send_sigterm(node);
    }
    for node in cluster.nodes() {
        assert_eq!(cluster.wait(node).code(), Some(0), "node {node}");
    }
}

#[test]
fn nodes_whose_log_volume_is_full_sell_and_stop_as_ever() {
    let mut cluster = Cluster::running();
    for node in cluster.nodes() {
        cluster.kill(node);
        let mut without_room = Command::new("sh");
        without_room.args(["-c", "exec \"$0\" \"$@\" 2>/dev/full"]);
        cluster.start_within(node, without_room);
    }
    until("an order is placed", || cluster.stampede(&["order", "place", "--series", "CPN"]).status.success());
    let leader = cluster.until_leader();
    cluster.send_sigterm(leader);
    assert_eq!(cluster.wait(leader).code(), Some(0));

    let full = std::fs::File::create("/dev/full").unwrap();
    let refused = cluster.command(leader).args(["--set", "no.such=key"]).stderr(full).status().unwrap();
    assert_eq!(refused.code(), Some(9), "what it cannot say, its code does");
}

/// Who buys while nodes come and go.
struct Load {
    sales: Arc<Sales>,
    runtime: tokio::runtime::Runtime,
    buyers: Vec<tokio::task::JoinHandle<Result<(), tonic::Status>>>,
}

impl Load {
    fn new() -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        Self { sales: Arc::default(), runtime, buyers: Vec::new() }
    }

    fn at(&mut self, address: &str) {
        let buyers = std::iter::repeat_with(|| self.runtime.spawn(buy(address.to_owned(), self.sales.clone())));
        self.buyers.extend(buyers.take(BUYERS_PER_NODE));
    }

    /// Returns when so many more orders are acknowledged.
    fn until_sold(&self, more: u64) {
        let target = self.sales.acknowledged.load(Relaxed) + more;
        until("orders are acknowledged", || self.sales.acknowledged.load(Relaxed) >= target);
    }

    fn end(self, cluster: &Cluster) {
        self.sales.is_over.store(true, Relaxed);
        for buyer in self.buyers {
            let ended = self.runtime.block_on(buyer).unwrap();
            assert!(ended.is_ok(), "{ended:?}");
        }
        until("the nodes have applied the same", || cluster.same_digest());
        let placed = cluster.figure(1, "stampede_orders{state=\"awaiting_payment\"}");
        assert_eq!(placed, Some(self.sales.acknowledged.load(Relaxed)), "what was not acknowledged did nothing");
    }
}

#[test]
fn a_rolling_restart_of_all_nodes_under_load_refuses_nothing_and_leaves_nothing_unknown() {
    let mut cluster = Cluster::running();
    let mut load = Load::new();
    cluster.nodes().into_iter().for_each(|node| load.at(&cluster.client_address(node)));
    let leader = cluster.until_leader();
    let followers = cluster.nodes().into_iter().filter(|node| *node != leader);
    for node in std::iter::once(leader).chain(followers) {
        load.until_sold(ORDERS_EACH_SIDE);
        cluster.send_sigterm(node);
        assert_eq!(cluster.wait(node).code(), Some(0), "an orderly stop");
        load.until_sold(ORDERS_EACH_SIDE);
        cluster.start(node);
        // What a load balancer asks before it sends anybody there.
        until("it is ready", || cluster.http(node, "/readyz").is_some_and(|(code, _)| code == 200));
        load.at(&cluster.client_address(node));
    }
    load.until_sold(ORDERS_EACH_SIDE);
    load.end(&cluster);
    let log = cluster.log(leader);
    assert!(log.contains("\"event\":\"leadership_handed_over\""), "{log}");
}

#[test]
fn a_drained_leader_has_handed_over_is_not_ready_and_fails_no_call() {
    let cluster = Cluster::running();
    let mut load = Load::new();
    cluster.nodes().into_iter().for_each(|node| load.at(&cluster.client_address(node)));
    load.until_sold(ORDERS_EACH_SIDE);
    cluster.json(None, &["health", "--wait"]);
    let leader = cluster.until_leader();
    let successor = cluster.json(None, &["drain", &leader.to_string()])["leader"].as_u64().unwrap();
    assert_ne!(successor, leader);
    let (code, checks) = cluster.http(leader, "/readyz?verbose").unwrap();
    assert!(code == 503 && checks.contains("drained"), "{checks}");
    load.until_sold(ORDERS_EACH_SIDE);

    let second = cluster.stampede(&["drain", &successor.to_string()]);
    assert_eq!(second.status.code(), Some(5), "{second:?}");
    assert!(String::from_utf8_lossy(&second.stderr).contains("the quorum is 2"), "{second:?}");
    assert_eq!(cluster.figure(successor, "stampede_draining"), Some(0));
    assert_eq!(cluster.stampede(&["drain", "9"]).status.code(), Some(7));

    cluster.json(None, &["undrain", &leader.to_string()]);
    until("it is ready", || cluster.http(leader, "/readyz").is_some_and(|(code, _)| code == 200));
    load.end(&cluster);
}
