//! Backup and restore of a large ledger, and the latency of writes during a backup.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::cluster::Cluster;
use super::failed::BenchError;
use super::load::{self, Window};

const ORDERS: u64 = 4_000_000;
/// Buyers during a latency window. They leave the machine some idle time, as production does.
const IN_FLIGHT: usize = 2;
const BASELINE: Duration = Duration::from_secs(20);
const STEP: Duration = Duration::from_secs(1);

pub async fn backup_and_restore() -> Result<(), BenchError> {
    // The profile of the deployment samples. The backup shares the nodes' disk, which can stall.
    let mut cluster = Cluster::start_with("[raft]\nprofile = \"zone\"\n").await;
    let orders = async |cluster: &Cluster| {
        let status = cluster.status(cluster.leader().await).await;
        status.and_then(|status| status.totals).map_or(0, |totals| totals.orders_issued)
    };
    while orders(&cluster).await < ORDERS {
        let channels = load::channels(&cluster.client_address(cluster.leader().await), 2).await;
        load::batches(&channels, 2, 1_000, 2 * STEP).await?;
    }
    cluster.caught_up().await;
    // Compactions of the bulk load would slow the baseline down.
    tokio::time::sleep(BASELINE).await;
    let leader = cluster.leader().await;
    let (channels, follower) = (load::channels(&cluster.client_address(leader), 2).await, leader % 3 + 1);
    let (target, admin) = (cluster.path("backups"), cluster.admin_address(follower));
    let create = ["backup", "create", &target, "--admin", &admin];

    let mut without = load::unary(&channels, IN_FLIGHT, BASELINE).await?;
    let (backing_up, mut during) = (tokio::spawn(run(&create)), Window::default());
    while !backing_up.is_finished() {
        during.extend(load::unary(&channels, IN_FLIGHT, STEP).await?);
    }
    let (took, backup) = backing_up.await.expect("the backup ends");
    without.extend(load::unary(&channels, IN_FLIGHT, BASELINE).await?);
    let gib = backup["size_bytes"].as_f64().unwrap_or_default() / f64::from(1 << 30);
    println!("backup of {} orders, {gib:.1} GiB, at the default rate: {took:.0?}", orders(&cluster).await);
    println!("backup again: {:.0?}", run(&create).await.0);
    println!("{:34} {:>10} {:>9} {:>9}", "", "orders/s", "p50 ms", "p99 ms");
    println!("{:34} {without}\n{:34} {during}", "before and after the backup", "during the backup");
    println!(
        "p99 during the backup: {:.2} times that without (target: at most 2)",
        during.latency_ms(99) / without.latency_ms(99)
    );

    cluster.lose_all_disks();
    let config = cluster.path("node-1.toml");
    println!("restore: {:.0?}", run(&["backup", "restore", &target, "--config", &config]).await.0);
    let begun = Instant::now();
    cluster.form().await;
    cluster.caught_up().await;
    println!("start, init and a snapshot to both other nodes: {:.0?}", begun.elapsed());
    assert!(orders(&cluster).await >= ORDERS, "the restored cluster has the orders");
    Ok(())
}

/// Runs a command that must succeed, and returns its duration and output.
fn run(args: &[&str]) -> impl Future<Output = (Duration, Value)> + use<> {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_stampede"));
    command.env("STAMPEDE_CONTEXT", "none").args(args).args(["-o", "json"]);
    let timed = move || {
        let (begun, output) = (Instant::now(), command.output().expect("stampede starts"));
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        (begun.elapsed(), serde_json::from_slice(&output.stdout).expect("JSON"))
    };
    async { tokio::task::spawn_blocking(timed).await.expect("the command ends") }
}
