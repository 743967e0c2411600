//! Overload benchmark: goodput at three times the cluster's capacity, as a ratio to its peak.
//!
//! The peak is measured with closed-loop clients before and after each rush. A growing ledger gets
//! slower and the machine is noisy, so the mean of the two is used.
//!
//! On a new ledger, each rush has a new cluster, and the nodes have one core and the client the
//! others: excess requests must cost the nodes something, but generating them must not take the
//! nodes' CPU. [`full_ledger`] then repeats the rushes on a large ledger, and kills its leader.

mod client;
mod full_ledger;
mod rush;

use std::sync::atomic::Ordering;
use std::time::Duration;

use self::rush::{BackoffPolicy, Outcome, PORTALS, Rush};
use crate::load::Plan;
use crate::load::realistic::{Api, Unpaid};
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::process::pin;
use crate::support::{results, settings};

/// Concurrency for measuring the peak: close to the admission limit. Fewer callers produce smaller
/// log entries than a rush does, and underestimate the peak.
const CALLERS: usize = 512;
/// A node that touches its memory for the first time is below its peak.
const WARM_UP: Duration = Duration::from_secs(3);
const PEAK_WINDOW: Duration = Duration::from_secs(6);
/// Long enough to reach a steady state after the queues fill up.
const PEAK_WINDOWS_PER_RUSH: u32 = 3;
const TIMES_THE_PEAK: f64 = 3.0;

/// # Errors
/// A payment was shed or lost, or the cluster could not be measured.
pub async fn run() -> Result<(), BenchError> {
    on_new_ledgers().await?;
    full_ledger::run().await
}

async fn on_new_ledgers() -> Result<(), BenchError> {
    let last = std::thread::available_parallelism().map_or(0, |cores| cores.get() - 1);
    if last == 0 || !pin(std::process::id(), &format!("0-{last}")) {
        println!("new ledger: skipped, because taskset cannot give the client its own cores\n");
        return Ok(());
    }

    for policy in [BackoffPolicy::HoldsBack, BackoffPolicy::Deaf] {
        let mut ratios = Vec::new();
        for _ in 0..settings::rounds()? {
            let cluster = Cluster::start().await;
            assert!(pin(std::process::id(), &format!("1-{last}")));
            assert!(cluster.nodes().all(|node| pin(cluster.pid(node), "0")));

            ratios.push(overload(&cluster, policy).await?.0);
            pin(std::process::id(), &format!("0-{last}"));
        }

        let median = results::median(ratios).expect("one round at least");
        println!("new ledger, portals {policy:?}: the median ratio to the peak is {median:.2}\n");
    }
    Ok(())
}

/// Returns the goodput of a rush as a ratio to the peak, and the rush's outcome.
async fn overload(cluster: &Cluster, policy: BackoffPolicy) -> Result<(f64, Outcome), BenchError> {
    let before = peak(cluster).await?;
    let rush = Rush::at_leader(cluster, policy).await?;
    let length = PEAK_WINDOWS_PER_RUSH * window()?;

    let begun = CoreTimes::now();
    let outcome = rush.run(TIMES_THE_PEAK * before, tokio::time::sleep(length)).await?;
    let busy = begun.busy_percents();
    let after = peak(cluster).await?;

    let ratio = outcome.goodput / f64::midpoint(before, after);
    println!(
        "portals {policy:?}: peak {before:.0} orders/s before, {after:.0} after; ratio {ratio:.2}"
    );
    println!("  CPU use per core: {busy:?} %");
    check(&outcome)?;
    Ok((ratio, outcome))
}

fn window() -> Result<Duration, BenchError> {
    Ok(settings::window()?.unwrap_or(PEAK_WINDOW))
}

/// Orders a second.
async fn peak(cluster: &Cluster) -> Result<f64, BenchError> {
    let plan = Plan::Time { warm_up: WARM_UP, length: window()? };
    let buyers = cluster.buyers(PORTALS).await?;
    let window = buyers.sales(&Unpaid::default(), Api::Grpc, CALLERS, 1, plan).await?;

    if window.retries > 0 {
        println!("  the next peak may be too low: {} calls were shed or lost", window.retries);
    }
    Ok(window.per_second())
}

/// Prints the outcome of a rush, and fails if a payment was shed.
fn check(Outcome { goodput, payments, counts }: &Outcome) -> Result<(), BenchError> {
    println!(
        "  {goodput:.0} orders/s issued; a payment took {:.0} ms (p50) and {:.0} ms (p99)",
        payments.latency_ms(50),
        payments.latency_ms(99)
    );
    println!("  {counts:?}");

    match counts.payments_shed.load(Ordering::Relaxed) {
        0 => Ok(()),
        count => Err(BenchError::PaymentsShed { count }),
    }
}

/// Idle and total ticks of each core since boot. If the client's core is saturated, the benchmark
/// measures the client.
struct CoreTimes(Vec<(u64, u64)>);

impl CoreTimes {
    fn now() -> Self {
        let of_core = |line: &str| {
            // proc_stat(5): user, nice, system, idle, iowait, irq, softirq, steal.
            let ticks: Vec<u64> = line
                .split(' ')
                .skip(1)
                .take(8)
                .map(|ticks| ticks.parse().expect("a count"))
                .collect();
            (ticks[3] + ticks[4], ticks.iter().sum())
        };
        let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
        Self(stat.lines().skip(1).take_while(|line| line.starts_with("cpu")).map(of_core).collect())
    }

    /// Returns each core's utilisation since this sample.
    fn busy_percents(&self) -> Vec<u64> {
        self.0
            .iter()
            .zip(Self::now().0)
            .map(|(then, now)| 100 - 100 * now.0.saturating_sub(then.0) / (now.1 - then.1))
            .collect()
    }
}
