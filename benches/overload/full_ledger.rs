//! Rushes on a large ledger, with and without a killed leader.
//!
//! The ledger is filled once. Each program then has a turn on it, so the later ones find it a
//! little larger. The nodes and the client share all cores.

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::rush::{BackoffPolicy, Rush};
use super::{TIMES_THE_PEAK, check, overload, peak};
use crate::compare::ledger::{Ledger as _, fill};
use crate::compare::loads;
use crate::load::Plan;
use crate::load::realistic::Unpaid;
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::{process, settings};

const ORDERS: u64 = 4_000_000;
/// Enough for several flushes, so that their cost counts.
const BATCH_ORDERS: u64 = 200_000;
/// A node without a saved key filter waits this long before it scans its keys.
const KEY_SCAN_DELAY: Duration = Duration::from_secs(62);
/// The nodes are idle once they use less CPU time than this in a second.
const IDLE_CPU: Duration = Duration::from_millis(150);
/// The load before a kill, as a multiple of the peak and a time. It fills most of a write buffer.
const HALF_LOAD: (f64, Duration) = (0.5, Duration::from_secs(45));
const RUSH: (f64, Duration) = (TIMES_THE_PEAK, Duration::from_secs(20));
/// The load ends when the killed node is ready, or after this time.
const LOAD_AFTER_KILL_MAX: Duration = Duration::from_secs(60);

/// The names and values of a turn's results.
type Stats = Vec<(&'static str, f64)>;

pub async fn run() -> Result<(), BenchError> {
    let orders = settings::value("BENCH_ORDERS")?.unwrap_or(ORDERS);
    let mut programs: Vec<PathBuf> = settings::list("BENCH_PROGRAMS", "")?;
    if programs.is_empty() {
        programs.push(settings::program());
    }

    println!("filling the ledger with {orders} orders");
    let mut cluster =
        Cluster::start_program(programs[0].clone(), "[raft]\nprofile = \"zone\"\n").await;
    cluster.open_sales().await?;
    fill_to(&cluster, orders).await?;

    let mut turns = Vec::new();
    for program in &programs {
        println!("\nfull ledger, {}", program.display());
        if !turns.is_empty() {
            cluster.switch_to(program.clone()).await;
            sleep(KEY_SCAN_DELAY).await;
        }
        turns.push(turn(&mut cluster).await?);
        print(&turns);
    }
    Ok(())
}

/// A leader that steps down closes its connections, which must not end a long fill.
async fn fill_to(cluster: &Cluster, orders: u64) -> Result<(), BenchError> {
    let issued = async || cluster.orders_issued(cluster.leader().await).await;
    loop {
        let before = issued().await;
        match fill(cluster, orders.saturating_sub(before)).await {
            Err(error) if issued().await > before => println!("  going on after: {error}"),
            result => return result.map(drop),
        }
    }
}

async fn turn(cluster: &mut Cluster) -> Result<Stats, BenchError> {
    until_idle(cluster).await;
    let batches = cluster.sell(&Unpaid::default(), loads::FILL, Plan::Orders(BATCH_ORDERS)).await?;
    let (waiting_ratio, waiting) = overload(cluster, BackoffPolicy::HoldsBack).await?;
    let (deaf_ratio, deaf) = overload(cluster, BackoffPolicy::Deaf).await?;
    let memory = cluster.nodes().map(|node| process::memory(cluster.pid(node)).resident_mib_max);
    let memory_mib = memory.max().unwrap_or(0);

    let peak = peak(cluster).await?;
    let (at_half_s, _) = kill_leader(cluster, peak, HALF_LOAD).await?;
    let (in_rush_s, goodput) = kill_leader(cluster, peak, RUSH).await?;

    Ok(vec![
        ("orders a second, in batches", batches.per_second()),
        ("orders a second, in single calls", peak),
        ("portals wait: goodput to the peak", waiting_ratio),
        ("portals wait: p99 of a payment, ms", waiting.payments.latency_ms(99)),
        ("portals ignore the delay: goodput to the peak", deaf_ratio),
        ("portals ignore the delay: p99 of a payment, ms", deaf.payments.latency_ms(99)),
        ("restart until ready at half of the peak, s", at_half_s),
        ("restart until ready in a rush, s", in_rush_s),
        ("goodput of that rush, to the peak", goodput / peak),
        ("peak memory of a node, MiB", memory_mib as f64),
    ])
}

/// Waits for the compactions and scans that an earlier load or a start has left.
async fn until_idle(cluster: &Cluster) {
    let used =
        || cluster.nodes().map(|node| process::cpu_time(cluster.pid(node))).sum::<Duration>();
    let is_idle = async || {
        let before = used();
        sleep(Duration::from_secs(1)).await;
        used() - before < IDLE_CPU
    };
    cluster.until("the nodes are idle", is_idle).await;
}

/// Kills and restarts the leader under load. Returns the seconds until it is ready, and the goodput.
async fn kill_leader(
    cluster: &mut Cluster,
    peak: f64,
    (times_the_peak, before_kill): (f64, Duration),
) -> Result<(f64, f64), BenchError> {
    let issued_before = cluster.orders_issued(cluster.leader().await).await;
    let rush = Rush::at_leader(cluster, BackoffPolicy::Deaf).await?;
    let (ready, is_ready) = oneshot::channel();
    let end = tokio::time::timeout(before_kill + LOAD_AFTER_KILL_MAX, is_ready).map(drop);
    let load = tokio::spawn(rush.run(times_the_peak * peak, end));

    sleep(before_kill).await;
    let leader = cluster.leader().await;
    cluster.kill(leader);
    let restarted = Instant::now();
    cluster.spawn(leader, &[]);
    cluster.until_ready(leader).await;
    let took = restarted.elapsed();

    let _load_may_have_ended = ready.send(());
    let outcome = load.await.expect("no panic")?;
    println!("{times_the_peak} times the peak: the killed leader was ready after {took:.1?}");
    check(&outcome)?;

    cluster.caught_up().await;
    let issued = issued_before + outcome.counts.issued.load(Ordering::Relaxed);
    BenchError::check_issued(issued, cluster.orders_issued(leader).await)?;
    Ok((took.as_secs_f64(), outcome.goodput))
}

/// Prints the last turn, with its ratios to the first.
fn print(turns: &[Stats]) {
    let last = turns.last().expect("one turn at least");
    for ((name, value), (_, first)) in last.iter().zip(&turns[0]) {
        println!("{name:<48} {value:>9.2} {:>6.2}", value / first);
    }
}
