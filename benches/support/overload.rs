//! Overload benchmark: goodput at three times the cluster's capacity, as a ratio to its peak.
//!
//! The peak is measured with closed-loop clients before and after each rush. A growing ledger gets
//! slower and the machine is noisy, so the mean of the two is used. The ratio of one rush may be
//! off by a tenth, so the result is the median of several rounds. The nodes have one core and the
//! client has the others: excess requests must cost the nodes something, but generating them must
//! not take the nodes' CPU.
//!
//! Each rush uses a new cluster. With a large ledger, single windows of either kind lose a third or
//! more, presumably to three concurrent compactions on one core. This benchmark therefore does not
//! measure a large ledger under overload.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::cluster::Cluster;
use super::failed::BenchError;
use super::process::{self, pin};
use super::rush::{BackoffPolicy, PORTALS, Rush, rush};
use super::{results, settings};
use crate::load::Plan;
use crate::load::buyers::Buyers;

const GATEWAY_CONNECTIONS: usize = 8;
/// Concurrency for measuring the peak: close to the admission limit. Fewer callers produce smaller
/// log entries than a rush does, and underestimate the peak.
const CALLERS: usize = 512;
/// A node that touches its memory for the first time is below its peak.
const WARM_UP: Duration = Duration::from_secs(3);
const PEAK_WINDOW: Duration = Duration::from_secs(6);
/// Long enough to reach a steady state after the queues fill up.
const PEAK_WINDOWS_PER_RUSH: u32 = 2;
const TIMES_THE_PEAK: f64 = 3.0;

/// # Errors
/// A payment was shed, or the cluster could not be measured.
pub async fn overload() -> Result<(), BenchError> {
    let last = std::thread::available_parallelism().map_or(0, |cores| cores.get() - 1);
    if last == 0 || !pin(std::process::id(), &format!("0-{last}")) {
        println!(
            "overload: skipped, because taskset cannot give the nodes and the client separate \
             cores\n"
        );
        return Ok(());
    }

    let length = settings::window()?.unwrap_or(PEAK_WINDOW);
    let mut held_back = Vec::new();
    let mut deaf = Vec::new();
    for _ in 0..settings::rounds()? {
        for (manners, ratios) in
            [(BackoffPolicy::HoldsBack, &mut held_back), (BackoffPolicy::Deaf, &mut deaf)]
        {
            let cluster = Cluster::start().await;
            assert!(
                pin(std::process::id(), &format!("1-{last}"))
                    && cluster.nodes().all(|node| pin(cluster.pid(node), "0"))
            );
            ratios.push(round(&cluster, manners, length).await?);
            pin(std::process::id(), &format!("0-{last}"));
        }
    }
    print_median("HoldsBack", &mut held_back);
    print_median("Deaf", &mut deaf);
    println!();
    Ok(())
}

/// Returns the goodput as a ratio to the peak.
async fn round(
    cluster: &Cluster,
    manners: BackoffPolicy,
    length: Duration,
) -> Result<f64, BenchError> {
    let leader = cluster.leader().await;
    let portals = cluster.connections(leader, "portal", PORTALS).await?;
    let gateway = cluster.connections(leader, "clerk", GATEWAY_CONNECTIONS).await?;
    let buyers = cluster.buyers(PORTALS).await?;
    buyers.unary(CALLERS, Plan::lasting(WARM_UP)).await?;
    let before = peak(&buyers, length).await?;
    let begun = CoreTimes::now();
    let seen =
        rush(portals, &gateway, TIMES_THE_PEAK * before, PEAK_WINDOWS_PER_RUSH * length, manners)
            .await;
    let busy = begun.busy_percents();
    let after = peak(&buyers, length).await?;
    println!(
        "peak {before:.0} orders/s before, {after:.0} after; offered load is {TIMES_THE_PEAK} \
         times the peak:"
    );
    let ratio = print_round(manners, f64::midpoint(before, after), &seen);
    println!("  CPU use per core: {busy:?} % (the nodes' core is first)");
    println!(
        "  node {leader} was the leader, with a peak of {} MiB; node {} is the leader now",
        process::memory(cluster.pid(leader)).resident_mib_max,
        cluster.leader().await
    );
    match seen.payments_shed.load(Ordering::Relaxed) {
        0 => Ok(ratio),
        count => Err(BenchError::PaymentsShed { count }),
    }
}

/// Orders a second.
async fn peak(buyers: &Buyers, length: Duration) -> Result<f64, BenchError> {
    let window = buyers.unary(CALLERS, Plan::lasting(length)).await?;
    // A peak that is too low would flatter the goodput.
    match window.retries {
        0 => Ok(window.per_second()),
        retries => Err(BenchError::failed(
            "measuring the peak",
            format!("{retries} calls were shed or lost"),
        )),
    }
}

/// Prints the results of a rush, and returns the goodput as a ratio to the peak.
fn print_round(manners: BackoffPolicy, peak: f64, seen: &Rush) -> f64 {
    let of = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    let goodput = *seen.goodput.lock().expect("no panic");
    let ratio = goodput / peak;
    println!("portals {manners:?}: {goodput:.0} orders/s issued (ratio {ratio:.2})");
    println!(
        "  shed: {} new orders, {} payments; held back by their portals: {}; failed: {}",
        of(&seen.orders_shed),
        of(&seen.payments_shed),
        of(&seen.held_back),
        of(&seen.failed)
    );
    ratio
}

fn print_median(who: &str, ratios: &mut [f64]) {
    ratios.sort_by(f64::total_cmp);
    let rounds = ratios.len();
    let median = results::median(ratios.iter().copied()).expect("one round at least");
    println!(
        "portals {who}: goodput at {TIMES_THE_PEAK} times the capacity, ratio to the peak \
         {median:.2} (median of {rounds} rounds, {:.2} to {:.2})",
        ratios[0],
        ratios[rounds - 1]
    );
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
