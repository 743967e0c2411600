//! Operator tasks whose cost may depend on the size of the ledger.

use std::cell::Cell;
use std::ffi::OsStr;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use stampede_proto::admin::TriggerSnapshotRequest;
use stampede_test_support::harness::CLUSTER_NAME;
use tokio::io::{AsyncBufReadExt, BufReader};
use tonic::Code;

use super::report::Replace;
use crate::load::{Plan, Window};
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::settings;

const SNAPSHOT_TIME_MAX: Duration = Duration::from_secs(900);
/// Buyers during a replacement. They leave the machine some idle time, as production does.
const MODERATE_CALLERS: usize = 4;
const BASELINE: Duration = Duration::from_secs(5);
const LOAD_STEP: Duration = Duration::from_millis(500);

fn command(cluster: &Cluster, arguments: &[&str]) -> Command {
    let admins: Vec<_> = cluster.nodes().map(|node| cluster.admin_address(node)).collect();
    let mut command = settings::stampede();
    command.args(arguments).args(["--admin", &admins.join(","), "--timeout", "1h", "-o", "json"]);
    command
}

/// Returns the size of the largest data directory. `du` counts hard links once.
pub async fn disk_mib(folders: impl IntoIterator<Item: AsRef<OsStr>>) -> Result<u64, BenchError> {
    // Its exit code is ignored, because files vanish while it runs.
    let output = tokio::process::Command::new("du").arg("-sm").args(folders).output().await?;
    let sizes = String::from_utf8_lossy(&output.stdout);
    let largest =
        sizes.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok()).max();
    largest.ok_or_else(|| BenchError::failed("du", String::from_utf8_lossy(&output.stderr)))
}

/// Times a snapshot on the leader.
pub async fn snapshot(cluster: &Cluster) -> Result<Duration, BenchError> {
    let mut admin = cluster.admin(cluster.leader().await);
    let begun = Instant::now();
    while let Err(status) = admin.trigger_snapshot(TriggerSnapshotRequest {}).await {
        // The snapshot continues after a call's deadline, and the next call waits for it.
        if status.code() != Code::DeadlineExceeded || begun.elapsed() > SNAPSHOT_TIME_MAX {
            return Err(BenchError::call("a snapshot", &status));
        }
    }
    Ok(begun.elapsed())
}

/// Deletes a follower's data, and replaces it under a moderate load.
pub async fn replace_follower(cluster: &mut Cluster) -> Result<Replace, BenchError> {
    let buyers = cluster.buyers(1).await?;
    let node = cluster.leader().await % 3 + 1;
    let before = buyers.unary(MODERATE_CALLERS, Plan::lasting(BASELINE)).await?;
    cluster.lose_disk(node);
    println!("replacing node {node}");
    let begun = Instant::now();
    let is_over = Cell::new(false);
    let replacing = async {
        replace(cluster, node).await?;
        is_over.set(true);
        Ok::<_, BenchError>(begun.elapsed())
    };
    let selling = async {
        let mut during = Window::default();
        while !is_over.get() {
            during.extend(buyers.unary(MODERATE_CALLERS, Plan::lasting(LOAD_STEP)).await?);
        }
        Ok(during)
    };
    let (took, during) = tokio::try_join!(replacing, selling)?;
    cluster.caught_up().await;
    BenchError::check_issued(
        cluster.orders_issued(cluster.leader().await).await,
        cluster.orders_issued(node).await,
    )?;
    let by_snapshot =
        cluster.status(node).await.is_some_and(|status| status.installed_snapshot_index > 0);
    Ok(Replace {
        seconds: took.as_secs_f64(),
        by_snapshot,
        before: (&before).into(),
        during: (&during).into(),
    })
}

/// Runs `member replace`, starts the new node with the token that it prints, and waits until that
/// node votes and has applied the log.
async fn replace(cluster: &mut Cluster, node: u64) -> Result<(), BenchError> {
    let arguments = [
        "member",
        "replace",
        &node.to_string(),
        "--with",
        &cluster.peer_address(node),
        "--confirm",
        CLUSTER_NAME,
    ];
    let mut command = tokio::process::Command::from(command(cluster, &arguments));
    let mut child =
        command.stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut lines = BufReader::new(child.stderr.take().expect("piped")).lines();
    let mut messages = Vec::new();
    loop {
        // The command would wait an hour for a node that has exited.
        cluster.assert_running();
        let Ok(line) = tokio::time::timeout(LOAD_STEP, lines.next_line()).await else { continue };
        let Some(line) = line? else { break };
        match line.split_once("--join ") {
            Some((_, token)) => cluster.join(node, token),
            None => messages.push(line),
        }
    }
    if !child.wait().await?.success() {
        return Err(BenchError::failed("member replace", messages.join("\n")));
    }
    cluster.caught_up().await;
    Ok(())
}
