//! Restart benchmarks: client latency during a rolling restart, compared with a leadership
//! transfer, and the recovery time of a node with a large ledger.
//!
//! Unlike in a real cluster, the nodes here share two cores and a disk, so any process that starts
//! or exits delays the others. The transfer is therefore measured twice: on a quiet machine, and
//! while a second, idle cluster is restarted at the same pace.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join;
use stampede_proto::admin::TransferLeaderRequest;
use stampede_proto::v1::ReadConsistency;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_test_support::unsent::was_never_sent;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep_until};
use tonic::transport::Channel;

use super::cluster::Cluster;
use super::failed::BenchError;
use crate::load::Plan;
use crate::load::buyers::Buyers;
use crate::load::orders::{self, Ids};

const ROUNDS: usize = 10;
/// Interval between arrivals, regardless of earlier requests: 500 per second.
const ARRIVAL: Duration = Duration::from_millis(2);
/// Requests that arrive within this time after a step begins are attributed to it.
const STEP_WINDOW: Duration = Duration::from_secs(1);
const LARGE_LEDGER_ORDERS: u64 = 1_000_000;
const STARTS: usize = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Nothing,
    HandOver,
    NothingBeside,
    HandOverBeside,
    StopLeader,
    StopFollower,
    Start,
}

/// A load balancer that is not told about shutdowns, and only finds the port closed.
struct Balancer {
    nodes: Vec<(u64, Channel)>,
    /// The node that has ended and is not ready again; 0: none.
    away: AtomicU64,
    is_over: AtomicBool,
}

impl Balancer {
    /// Returns the arrival time and latency of each request.
    async fn sell(self: Arc<Self>) -> Result<Vec<(Instant, Duration)>, BenchError> {
        let mut arrivals = interval(ARRIVAL);
        let mut buyers = JoinSet::new();
        while !self.is_over.load(Ordering::Relaxed) {
            let came = arrivals.tick().await;
            let balancer = self.clone();
            let nth = buyers.len();
            buyers.spawn(async move { balancer.place(nth).await.map(|()| (came, came.elapsed())) });
        }
        buyers.join_all().await.into_iter().collect()
    }

    /// No call that was sent is sent again.
    async fn place(&self, nth: usize) -> Result<(), BenchError> {
        let in_turn = self.nodes.iter().cycle().skip(nth % self.nodes.len()).take(self.nodes.len());
        for (node, channel) in in_turn {
            if *node == self.away.load(Ordering::Relaxed) {
                continue;
            }
            match Client::new(channel.clone()).place_order(orders::new_order()).await {
                Ok(_) => return Ok(()),
                Err(status) if was_never_sent(&status) => {}
                Err(status) => {
                    return Err(BenchError::Call {
                        what: "an order",
                        cause: format!("node {node}: {status:?}"),
                    });
                }
            }
        }
        Err(BenchError::Call { what: "an order", cause: "no node accepted it".to_owned() })
    }
}

/// # Errors
/// A call failed.
pub async fn rolling(cluster: &mut Cluster) -> Result<(), BenchError> {
    let nodes = cluster.nodes().map(|node| (node, cluster.client_channel(node))).collect();
    let balancer =
        Arc::new(Balancer { nodes, away: AtomicU64::new(0), is_over: AtomicBool::new(false) });
    let selling = tokio::spawn(balancer.clone().sell());
    let mut steps = Vec::new();
    for _ in 0..ROUNDS {
        steps.push((Step::Nothing, step_window(async {}).await));
        steps.push((Step::HandOver, step_window(hand_over(cluster)).await));
    }
    let mut other = Cluster::start().await;
    for _ in 0..ROUNDS {
        steps.extend(
            during_restarts(&mut other, async || {})
                .await
                .map(|impact| (Step::NothingBeside, impact)),
        );
        steps.extend(
            during_restarts(&mut other, async || hand_over(cluster).await)
                .await
                .map(|impact| (Step::HandOverBeside, impact)),
        );
        for node in cluster.nodes() {
            let step =
                if cluster.leader().await == node { Step::StopLeader } else { Step::StopFollower };
            let stop = async {
                cluster.terminate(node).await;
                balancer.away.store(node, Ordering::Relaxed);
            };
            steps.push((step, step_window(stop).await));
            let start = async {
                cluster.restart(node).await;
                cluster.until_ready(node).await;
                balancer.away.store(0, Ordering::Relaxed);
            };
            steps.push((Step::Start, step_window(start).await));
        }
    }
    balancer.is_over.store(true, Ordering::Relaxed);
    print_steps(&steps, &selling.await.expect("no panic")?);
    Ok(())
}

async fn hand_over(cluster: &Cluster) {
    cluster
        .admin(cluster.leader().await)
        .transfer_leader(TransferLeaderRequest::default())
        .await
        .expect("a hand-over");
}

/// `step` with each stop and each start of the nodes of `other`.
async fn during_restarts(
    other: &mut Cluster,
    step: impl AsyncFn(),
) -> std::vec::IntoIter<Range<Instant>> {
    let mut steps = Vec::new();
    for node in other.nodes() {
        steps.push(step_window(join(step(), other.terminate(node))).await);
        steps.push(step_window(join(step(), other.restart(node))).await);
    }
    steps.into_iter()
}

async fn step_window(step: impl Future) -> Range<Instant> {
    let begun = Instant::now();
    step.await;
    sleep_until(begun + STEP_WINDOW).await;
    begun..Instant::now()
}

fn print_steps(steps: &[(Step, Range<Instant>)], buyers: &[(Instant, Duration)]) {
    println!("{ROUNDS} rolling restarts, {} requests, none failed", buyers.len());
    println!("{:34} {:>9} {:>9} {:>9}", "in the second after", "p50", "p99", "max");
    for (what, wanted) in [
        ("nothing", &[Step::Nothing][..]),
        ("a leadership transfer", &[Step::HandOver]),
        ("nothing, with other restarts", &[Step::NothingBeside]),
        ("a transfer, with other restarts", &[Step::HandOverBeside]),
        ("any step of a rolling restart", &[Step::StopLeader, Step::StopFollower, Step::Start]),
        ("  SIGTERM of the leader", &[Step::StopLeader]),
        ("  SIGTERM of a follower", &[Step::StopFollower]),
        ("  a start", &[Step::Start]),
    ] {
        let counts = |came| {
            steps.iter().any(|(step, impact)| wanted.contains(step) && impact.contains(came))
        };
        let mut waits: Vec<Duration> =
            buyers.iter().filter(|(came, _)| counts(came)).map(|(_, waited)| *waited).collect();
        waits.sort_unstable();
        let [p50, p99, max] = [50, 99, 100].map(|percent| {
            waits.get(waits.len().saturating_sub(1) * percent / 100).copied().unwrap_or_default()
        });
        println!("{what:34} {p50:>9.1?} {p99:>9.1?} {max:>9.1?}");
    }
    println!();
}

#[derive(Clone, Copy)]
pub enum Stop {
    Terminate,
    Kill,
}

/// Measures the time from process start until the node is ready and has served a linearizable read
/// of the one order that it missed. The machine is not rebooted, so the node's files are in the
/// page cache.
pub async fn restart_leader(cluster: &mut Cluster, stop: Stop) -> Result<Duration, BenchError> {
    let node = cluster.leader().await;
    match stop {
        Stop::Terminate => cluster.terminate(node).await,
        Stop::Kill => cluster.kill(node),
    }
    let missed = orders::next_number();
    cluster.buyers(1).await?.unary(1, Plan::Orders(1)).await?;
    let begun = Instant::now();
    cluster.restart(node).await;
    cluster.until_ready(node).await;
    let at_node = cluster.connections(node, "portal", 1).await?;
    Buyers::new(at_node.clone(), at_node)
        .reads(1, &(missed..missed + 1), ReadConsistency::Linearizable, Plan::Orders(1))
        .await?;
    Ok(begun.elapsed())
}

/// # Errors
/// A call failed.
pub async fn with_a_million_orders(cluster: &mut Cluster) -> Result<(), BenchError> {
    while sell_for_a_second(cluster).await? < LARGE_LEDGER_ORDERS {}
    for (how, stop) in [("SIGTERM", Stop::Terminate), ("kill -9", Stop::Kill)] {
        let mut took = Vec::new();
        let mut orders = 0;
        for _ in 0..STARTS {
            // So that each start finds recent writes to recover.
            orders = sell_for_a_second(cluster).await?;
            took.push(restart_leader(cluster, stop).await?);
        }
        took.sort_unstable();
        println!(
            "after {how} with up to {orders} orders, a node serves again in {:.2?} (median), \
             {:.2?} (maximum)",
            took[STARTS / 2],
            took[STARTS - 1]
        );
    }
    Ok(())
}

/// Sells for one second, and returns the total number of issued orders.
async fn sell_for_a_second(cluster: &Cluster) -> Result<u64, BenchError> {
    cluster
        .buyers(1)
        .await?
        .batches(1, 1_000, Ids::Ordered, Plan::lasting(Duration::from_secs(1)))
        .await?;
    Ok(cluster.orders_issued(cluster.leader().await).await)
}
