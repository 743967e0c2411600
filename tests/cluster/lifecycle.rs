//! Tests that clients do not notice a graceful shutdown or a drain.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_test_support::sales::order_request;
use stampede_test_support::unsent::was_never_sent;
use tonic::transport::Endpoint;

use crate::harness::{Cluster, until};
use crate::support::output::assert_refused;
use crate::support::proxy::background_runtime;
use crate::support::steps::Steps as _;

/// Buyers at each node.
const BUYERS_PER_NODE: usize = 4;
/// Orders acknowledged before a node is told to stop, and after it has gone.
const ORDERS_EACH_SIDE: u64 = 200;

#[derive(Default)]
struct Sales {
    acknowledged: AtomicU64,
    is_over: AtomicBool,
}

/// Places orders at one node until the test ends or the node closes its port. Any other error fails
/// the test.
async fn buy(address: String, sales: Arc<Sales>) -> Result<(), tonic::Status> {
    let channel =
        Endpoint::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
    let mut client = Client::new(channel);
    while !sales.is_over.load(Relaxed) {
        let order_id = uuid::Uuid::now_v7().to_string();
        let request = order_request(&order_id, "load", "CPN", 1);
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
fn simultaneous_shutdowns_do_not_wait_for_each_other() {
    // A node that waited would outlast this test's timeout.
    let mut cluster = Cluster::running_with(&["node.shutdown_timeout=10min"]);
    for node in cluster.nodes() {
        cluster.send_sigterm(node);
    }
    for node in cluster.nodes() {
        assert_eq!(cluster.wait(node).code(), Some(0), "node {node}");
    }
}

#[test]
fn full_log_volume_does_not_affect_orders_or_shutdown() {
    let mut cluster = Cluster::running();
    for node in cluster.nodes() {
        cluster.kill(node);
        let mut without_room = Command::new("sh");
        without_room.args(["-c", "exec \"$0\" \"$@\" 2>/dev/full"]);
        cluster.start_within(node, without_room);
    }
    until("an order is placed", || cluster.run("order place --series CPN").status.success());
    let leader = cluster.until_leader();
    cluster.stop(leader);

    let full = std::fs::File::create("/dev/full").unwrap();
    let refused =
        cluster.command(leader).args(["--set", "no.such=key"]).stderr(full).status().unwrap();
    assert_eq!(refused.code(), Some(9), "the exit code reports what it cannot log");
}

/// Clients that place orders while nodes restart.
struct Load {
    sales: Arc<Sales>,
    runtime: tokio::runtime::Runtime,
    buyers: Vec<tokio::task::JoinHandle<Result<(), tonic::Status>>>,
}

impl Load {
    fn new() -> Self {
        let runtime = background_runtime();
        Self { sales: Arc::default(), runtime, buyers: Vec::new() }
    }

    fn at(&mut self, address: &str) {
        let buyers = std::iter::repeat_with(|| {
            self.runtime.spawn(buy(address.to_owned(), self.sales.clone()))
        });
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
        let placed = cluster.metric(1, "stampede_orders{state=\"awaiting_payment\"}");
        assert_eq!(
            placed,
            Some(self.sales.acknowledged.load(Relaxed)),
            "what was not acknowledged did nothing"
        );
    }
}

#[test]
fn rolling_restart_under_load_fails_no_request() {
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
        // Wait for readiness, as a load balancer would.
        until("it is ready", || cluster.is_ready(node));
        load.at(&cluster.client_address(node));
    }
    load.until_sold(ORDERS_EACH_SIDE);
    load.end(&cluster);
    let log = cluster.log(leader);
    assert!(log.contains("\"event\":\"leadership_handed_over\""), "{log}");
}

#[test]
fn drained_leader_transfers_leadership_and_fails_no_request() {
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
    assert_refused(&second, 5, "the quorum is 2");
    assert_eq!(cluster.metric(successor, "stampede_draining"), Some(0));
    assert_eq!(cluster.stampede(&["drain", "9"]).status.code(), Some(7));

    cluster.json(None, &["undrain", &leader.to_string()]);
    until("it is ready", || cluster.is_ready(leader));
    load.end(&cluster);
}
