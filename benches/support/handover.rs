//! Handover benchmark: the pause in writes when the leader gets SIGTERM.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use stampede_proto::v1;
use stampede_test_support::unsent::was_never_sent;

use super::cluster::Cluster;
use crate::load::orders;

const HANDOVERS: usize = 10;

/// Places orders continuously at any node that responds, and records the gaps between
/// acknowledgements.
struct Acknowledgements {
    stop: Arc<AtomicBool>,
    /// Nanoseconds since `start` of the last acknowledgement, and the longest gap since the last
    /// reset.
    last_ns: Arc<AtomicU64>,
    longest_gap_ns: Arc<AtomicU64>,
    not_ok: Arc<AtomicU64>,
    workers: Vec<tokio::task::JoinHandle<()>>,
}

impl Acknowledgements {
    /// Long enough that only the node's own response can end an attempt.
    const ATTEMPT: Duration = Duration::from_secs(5);
    const WORKERS: usize = 32;

    async fn start(cluster: &Cluster) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let start = Instant::now();
        let last_ns = Arc::new(AtomicU64::new(0));
        let longest_gap_ns = Arc::new(AtomicU64::new(0));
        let not_ok = Arc::new(AtomicU64::new(0));
        let mut workers = Vec::new();
        let mut clients = Vec::new();
        for node in cluster.nodes() {
            clients.push(cluster.client_channel(node));
        }
        for worker in 0..Self::WORKERS {
            let stop = stop.clone();
            let last_ns = last_ns.clone();
            let longest = longest_gap_ns.clone();
            let not_ok = not_ok.clone();
            let clients = clients.clone();
            workers.push(tokio::spawn(async move {
                let mut at = worker % clients.len();
                while !stop.load(Ordering::Relaxed) {
                    let order = orders::new_order();
                    // The same order id until it is acknowledged: that is what the id is for.
                    while !stop.load(Ordering::Relaxed) {
                        let mut client = v1::issuance_service_client::IssuanceServiceClient::new(
                            clients[at].clone(),
                        );
                        let call =
                            tokio::time::timeout(Self::ATTEMPT, client.place_order(order.clone()));
                        let answer = call.await;
                        if matches!(answer, Ok(Ok(_))) {
                            let now = u64::try_from(start.elapsed().as_nanos())
                                .expect("a run of minutes");
                            let gap = now.saturating_sub(last_ns.fetch_max(now, Ordering::Relaxed));
                            longest.fetch_max(gap, Ordering::Relaxed);
                            break;
                        }
                        // A stopped node accepts no connection. Nothing was sent, so this is not a
                        // failed request.
                        if !matches!(&answer, Ok(Err(status)) if was_never_sent(status)) {
                            not_ok.fetch_add(1, Ordering::Relaxed);
                            eprintln!("request failed at node {}: {answer:?}", at + 1);
                        }
                        at = (at + 1) % clients.len();
                        tokio::time::sleep(Duration::from_millis(1)).await;
                    }
                }
            }));
        }
        let started = Self { stop, last_ns, longest_gap_ns, not_ok, workers };
        while started.last_ns.load(Ordering::Relaxed) == 0 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        started
    }

    fn reset(&self) {
        self.longest_gap_ns.store(0, Ordering::Relaxed);
        self.not_ok.store(0, Ordering::Relaxed);
    }

    fn longest_gap_ms(&self) -> f64 {
        Duration::from_nanos(self.longest_gap_ns.load(Ordering::Relaxed)).as_secs_f64() * 1e3
    }

    async fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        for worker in self.workers {
            worker.await.expect("worker ends");
        }
    }
}

pub async fn handover(cluster: &mut Cluster) {
    let acknowledged = Acknowledgements::start(cluster).await;
    let mut pauses = Vec::new();
    let mut failed = 0;
    for _ in 0..HANDOVERS {
        let leader = cluster.leader().await;
        acknowledged.reset();
        cluster.terminate(leader).await;
        cluster.leader_other_than(leader).await;
        tokio::time::sleep(Duration::from_millis(300)).await;
        pauses.push(acknowledged.longest_gap_ms());
        failed += acknowledged.not_ok.load(Ordering::Relaxed);
        cluster.restart(leader).await;
        cluster.caught_up().await;
    }
    acknowledged.stop().await;
    pauses.sort_by(f64::total_cmp);
    let median = pauses[HANDOVERS / 2];
    let max = pauses[HANDOVERS - 1];
    println!(
        "SIGTERM of the leader: writes pause for {median:.0} ms (median), {max:.0} ms (maximum of \
         {HANDOVERS})"
    );
    println!("requests rejected or with unknown outcome: {failed}\n");
}
