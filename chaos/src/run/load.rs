//! The start and end of a run's orders: the arrivals, and the bulk load if there is one.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::{OptionFuture, join3};
use stampede_chaos_client::limits::STATUS_INTERVAL;
use stampede_chaos_cluster::Cluster;
use stampede_chaos_scenario::Scenario;
use stampede_chaos_traffic::bulk::BulkLoad;
use stampede_chaos_traffic::documents::{DocumentTraffic, accounts};
use stampede_chaos_traffic::portals::PortalTraffic;
use stampede_chaos_traffic::{self as traffic, Workload};
use stampede_chaos_util::slowdown;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::RunProblems;
use crate::limits;

pub(crate) struct Load {
    workload: Arc<Workload>,
    arrivals: JoinHandle<()>,
    bulk: Option<(Arc<BulkLoad>, JoinHandle<()>)>,
    is_bulk_done: watch::Sender<bool>,
    portals: Option<JoinHandle<anyhow::Result<()>>>,
}

impl Load {
    pub(crate) fn start(
        workload: &Arc<Workload>,
        documents: Option<&Arc<DocumentTraffic>>,
        portals: Option<&Arc<PortalTraffic>>,
        cluster: &Arc<Cluster>,
        scenario: &Scenario,
        seed: u64,
        epoch_ms: u64,
    ) -> Self {
        workload.overtime.begin(scenario.traffic_length());
        let is_bulk_done = watch::Sender::new(false);
        let bulk = BulkLoad::new(workload, scenario, seed, epoch_ms).map(Arc::new).map(|load| {
            let task = tokio::spawn(run_bulk(
                Arc::clone(&load),
                Arc::clone(cluster),
                is_bulk_done.clone(),
            ));
            (load, task)
        });
        let arrivals_workload = Arc::clone(workload);
        let scenario = scenario.clone();
        let with_documents =
            OptionFuture::from(documents.cloned().map(DocumentTraffic::run_arrivals));
        let arrivals = tokio::spawn(async move {
            let with_accounts =
                accounts::run_arrivals(&arrivals_workload, &scenario, seed, epoch_ms);
            join3(
                traffic::run_arrivals(&arrivals_workload, &scenario, seed, epoch_ms),
                with_documents,
                with_accounts,
            )
            .await;
        });
        Self {
            workload: Arc::clone(workload),
            arrivals,
            bulk,
            is_bulk_done,
            portals: portals.cloned().map(PortalTraffic::run).map(tokio::spawn),
        }
    }

    /// Never returns in a run without a bulk load.
    pub(crate) async fn wait_bulk_done(&self) {
        drop(self.is_bulk_done.subscribe().wait_for(|is_done| *is_done).await);
    }

    /// Returns when the last buyer has arrived. Must be called when the fault phase is over.
    pub(crate) async fn finish(
        self,
        settle: Duration,
        aftermath: &mut RunProblems,
    ) -> anyhow::Result<()> {
        self.workload.overtime.end_after(settle);
        if let Some(portals) = self.portals {
            aftermath.note(portals.await.context("the portals' task panicked")?);
        }
        let Some((load, task)) = self.bulk else {
            return self.arrivals.await.context("the arrival task panicked");
        };
        load.stop();
        // The arrivals may have to be cancelled, because they are planned for the longest possible
        // fault phase.
        join_or_cancel(self.arrivals, settle).await.context("the arrival task panicked")?;
        let wait = slowdown::scaled(limits::FINISH_DEADLINE);
        if !join_or_cancel(task, wait).await.context("the bulk load panicked")? {
            let waited_s = wait.as_secs();
            aftermath.problems.push(format!(
                "batches were still waiting for a response {waited_s} s after the heal"
            ));
        }
        Ok(())
    }
}

/// Returns whether the task finished in time. It has ended either way.
async fn join_or_cancel(mut task: JoinHandle<()>, within: Duration) -> anyhow::Result<bool> {
    if let Ok(joined) = timeout(within, &mut task).await {
        return Ok(joined.map(|()| true)?);
    }
    task.abort();
    Ok(task.await.is_ok())
}

async fn run_bulk(load: Arc<BulkLoad>, cluster: Arc<Cluster>, is_done: watch::Sender<bool>) {
    tokio::select! {
        () = load.run() => {}
        never = follow_leader(&load, &cluster) => match never {},
    }
    is_done.send_replace(true);
}

/// Directs the batches to the leader, which saves a follower the work of forwarding them.
async fn follow_leader(load: &BulkLoad, cluster: &Cluster) -> Infallible {
    loop {
        if let Some((node, _)) = cluster.leader().await {
            load.prefer(node);
        }
        sleep(STATUS_INTERVAL).await;
    }
}
