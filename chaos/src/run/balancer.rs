//! The task that runs a scenario's load balancer: its readiness probes and its purchases.

use std::sync::Arc;

use futures_util::future::{join, join_all};
use stampede_chaos_cluster::{Cluster, Node};
use stampede_chaos_collect::probe_readiness;
use stampede_chaos_history::RunFolder;
use stampede_chaos_scenario::{Balancer, Scenario};
use stampede_chaos_traffic::Workload;
use stampede_chaos_traffic::balancer::LoadBalancer;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::limits;

/// An external cluster's metrics addresses are unknown, so it gets no probes. It gets only the
/// purchases through its own load balancer.
pub(crate) fn settings(scenario: &Scenario, cluster: &Cluster) -> Option<Balancer> {
    let balancer = scenario.balancer?;
    if cluster.nodes().iter().all(Node::is_local) {
        return Some(balancer);
    }
    balancer.program.map(|_| Balancer { nodes_stay_ready: false, leader_stays: false, ..balancer })
}

/// Runs the load balancer, if there is one, until the result is dropped.
pub(crate) fn start(
    balancer: Option<&Arc<LoadBalancer>>,
    cluster: &Arc<Cluster>,
    workload: &Arc<Workload>,
    scenario: &Scenario,
    seed: u64,
    epoch_ms: u64,
) -> JoinSet<()> {
    let mut task = JoinSet::new();
    let Some(balancer) = balancer.cloned() else { return task };
    let cluster = Arc::clone(cluster);
    let workload = Arc::clone(workload);
    let scenario = scenario.clone();

    task.spawn(async move {
        let local = cluster.nodes().iter().filter(|node| node.is_local());
        let probes = join_all(local.map(|node| probe(node, &balancer, &workload)));
        join(probes, balancer.run_arrivals(&workload, &scenario, seed, epoch_ms)).await;
    });
    task
}

/// Saves the load balancer's log when it is dropped, so that a stopped run shows its outages too.
pub(crate) struct SaveOnDrop<'a> {
    pub(crate) balancer: &'a LoadBalancer,
    pub(crate) folder: &'a RunFolder,
}

impl Drop for SaveOnDrop<'_> {
    fn drop(&mut self) {
        // Without the file, the checker reports the purchases as not measured.
        self.balancer.log.lock().write(self.folder).ok();
    }
}

async fn probe(node: &Node, balancer: &LoadBalancer, workload: &Workload) {
    loop {
        let at_ns = workload.client.recorder().now_ns();
        let failure = probe_readiness(node).await.err().map(|error| format!("{error:#}"));
        balancer.note_probe(at_ns, node.id(), failure);
        sleep(limits::READINESS_PAUSE).await;
    }
}
