//! Reconciliation after the heal: the provider writes its statement, and the tool runs
//! `stampede reconcile --apply` on it as an operator would.

use std::fs::File;
use std::io::BufWriter;

use anyhow::Context;
use stampede_chaos_cluster::Cluster;
use stampede_chaos_history::{ReconcileRun, RunFolder};
use stampede_chaos_scenario::Traffic;
use stampede_chaos_traffic::{Workload, incidents};

use super::RunProblems;

/// Writes the statement and, if the scenario asks for it, reconciles it twice. The buyers, the
/// provider and the clerk must have finished, so that the new log entries can be attributed to the
/// command.
///
/// # Errors
/// The statement or the history cannot be written.
pub(crate) async fn reconcile(
    traffic: &Traffic,
    workload: &Workload,
    cluster: &Cluster,
    folder: &RunFolder,
    epoch_ms: u64,
    aftermath: &mut RunProblems,
) -> anyhow::Result<()> {
    let statement = &workload.provider.statement;
    File::create(folder.statement())
        .and_then(|file| statement.write(BufWriter::new(file), epoch_ms))
        .context("writing statement.csv")?;
    if !traffic.reconcile {
        return Ok(());
    }
    let lost = statement.lost_notices();
    let expect = |notice: &_| {
        workload.client.expect_indirect(workload.provider.session(), Clone::clone(notice))
    };
    let _recorded_by_command = lost.iter().map(expect).collect::<Result<Vec<_>, _>>()?;
    workload.left_unknown.lock().extend(lost);
    for nth in 1..=2 {
        aftermath.note(incidents::decide_doubts(workload).await);
        let after_index = applied_index(cluster).await;
        let exit = aftermath.note(run_once(cluster, folder, nth).await).flatten();
        aftermath.reconciliations.push(ReconcileRun {
            after_index,
            through_index: applied_index(cluster).await,
            exit,
        });
    }
    Ok(())
}

/// Returns the command's exit code, and keeps its output in the run's folder.
async fn run_once(cluster: &Cluster, folder: &RunFolder, nth: u32) -> anyhow::Result<Option<i32>> {
    let commands =
        cluster.member_commands().context("traffic.reconcile needs nodes that the tool started")?;
    let output =
        commands.reconcile(&folder.statement().canonicalize()?, &cluster.addresses()).await?;
    let name = format!("reconcile-{nth}.txt");
    std::fs::write(folder.root().join(&name), [output.stdout, output.stderr].concat())
        .with_context(|| format!("writing {name}"))?;
    Ok(output.status.code())
}

/// The highest applied index of any node. It covers every acknowledged write, because the leader
/// applies a write before it responds.
pub(super) async fn applied_index(cluster: &Cluster) -> u64 {
    cluster
        .statuses()
        .await
        .iter()
        .map(|(_, status)| status.applied_index)
        .max()
        .unwrap_or_default()
}
