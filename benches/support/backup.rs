//! Backup and restore of a large ledger, and the latency of writes during a backup.

use std::time::{Duration, Instant};

use super::cluster::Cluster;
use super::failed::BenchError;
use super::{process, settings};
use crate::load::orders::Ids;
use crate::load::{Plan, Window};

const ORDERS: u64 = 4_000_000;
/// Buyers during a latency window. They leave the machine some idle time, as production does.
const IN_FLIGHT: usize = 2;
const BASELINE: Duration = Duration::from_secs(20);
const STEP: Duration = Duration::from_secs(1);

pub async fn backup_and_restore() -> Result<(), BenchError> {
    // The profile of the deployment samples. The backup shares the nodes' disk, which can stall.
    let mut cluster = Cluster::start_with("[raft]\nprofile = \"zone\"\n").await;
    let orders = async |cluster: &Cluster| cluster.orders_issued(cluster.leader().await).await;
    cluster.buyers(1).await?.batches(2, 1_000, Ids::Ordered, Plan::Orders(ORDERS)).await?;
    cluster.caught_up().await;
    // Compactions of the bulk load would slow the baseline down.
    tokio::time::sleep(BASELINE).await;
    let leader = cluster.leader().await;
    let buyers = cluster.buyers(IN_FLIGHT).await?;
    let follower = leader % 3 + 1;
    let target = cluster.path("backups");
    let admin = cluster.admin_address(follower);
    let create = ["backup", "create", &target, "--admin", &admin];

    let mut without = buyers.unary(IN_FLIGHT, Plan::lasting(BASELINE)).await?;
    let backing_up = tokio::spawn(run(&create));
    let mut during = Window::default();
    while !backing_up.is_finished() {
        during.extend(buyers.unary(IN_FLIGHT, Plan::lasting(STEP)).await?);
    }
    let finished = backing_up.await.expect("the backup ends")?;
    let took = finished.took;
    let backup = finished.json()?;
    without.extend(buyers.unary(IN_FLIGHT, Plan::lasting(BASELINE)).await?);
    let gib = backup["size_bytes"].as_f64().unwrap_or_default() / f64::from(1 << 30);
    println!(
        "backup of {} orders, {gib:.1} GiB, at the default rate: {took:.0?}",
        orders(&cluster).await
    );
    println!("backup again: {:.0?}", run(&create).await?.took);
    println!("{:34} {:>10} {:>9} {:>9}", "", "orders/s", "p50 ms", "p99 ms");
    println!("{:34} {without}\n{:34} {during}", "before and after the backup", "during the backup");
    println!(
        "p99 during the backup: {:.2} times that without",
        during.latency_ms(99) / without.latency_ms(99)
    );

    cluster.nodes().for_each(|node| cluster.lose_disk(node));
    let shared = cluster.path("shared.toml");
    let config = cluster.path("node-1.toml");
    println!(
        "restore: {:.0?}",
        run(&["backup", "restore", &target, "--config", &shared, "--config", &config]).await?.took
    );
    let begun = Instant::now();
    cluster.form().await;
    cluster.caught_up().await;
    println!("start, init and a snapshot to both other nodes: {:.0?}", begun.elapsed());
    assert!(orders(&cluster).await >= ORDERS, "the restored cluster has the orders");
    Ok(())
}

fn run(args: &[&str]) -> impl Future<Output = Result<process::Finished, BenchError>> + use<> {
    let mut command = settings::stampede();
    command.args(args).args(["-o", "json"]);
    process::run(command)
}
