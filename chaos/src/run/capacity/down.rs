//! The nodes that are down during a capacity search.
//!
//! The tool takes down followers, because the loss of a leader leaves the same nodes after an
//! election, which customers would notice. A node counts as down while the leader does not hear it.

use anyhow::ensure;
use futures_util::future::join_all;
use stampede_chaos_cluster::limits::GUARD_POLL_INTERVAL;
use stampede_chaos_cluster::{Cluster, Hold, Node};
use stampede_chaos_faults::healthy_nodes;
use stampede_chaos_history::{FaultEvent, FaultStage, HistoryClosed, NodeRole, Record, Recorder};
use stampede_chaos_proto::admin::NodeRole as WireRole;
use stampede_chaos_util::slowdown::timeout;
use tokio::time::sleep;

use crate::limits;
use crate::retry::patiently;

pub(super) struct Down<'a> {
    cluster: &'a Cluster,
    recorder: &'a Recorder,
    /// The fault on each node that the tool holds down.
    held: Vec<FaultEvent>,
}

/// Chooses `count` followers, and returns them with the current term.
///
/// # Errors
/// No healthy majority would remain.
pub(super) async fn choose(cluster: &Cluster, count: usize) -> anyhow::Result<(Vec<u16>, u64)> {
    patiently(|| async {
        let healthy = healthy_nodes(&cluster.statuses().await);
        let (leader, term) = cluster.leader().await.unwrap_or_default();
        let left = healthy.len().saturating_sub(count);
        let size = cluster.size();
        ensure!(
            healthy.contains(&leader) && left > size / 2,
            "--down would leave {left} healthy nodes of {size}, which is no majority"
        );
        Ok((healthy.into_iter().rev().filter(|node| *node != leader).take(count).collect(), term))
    })
    .await
}

impl<'a> Down<'a> {
    /// The nodes that were down before the run.
    pub(super) fn new(cluster: &'a Cluster, recorder: &'a Recorder) -> Self {
        Self { cluster, recorder, held: Vec::new() }
    }

    pub(super) async fn hold(&mut self, hold: Hold, node: u16, term: u64) -> anyhow::Result<()> {
        let kind = hold.fault().into();
        let role = NodeRole::Follower;
        let fault =
            FaultEvent { at_ns: 0, fault: 1, stage: FaultStage::Planned, kind, node, role, term };

        self.record(&fault, FaultStage::Planned)?;
        hold.apply(self.cluster, node).await?;
        self.record(&fault, FaultStage::Injected)?;
        self.held.push(fault);
        Ok(())
    }

    pub(super) fn nodes(&self) -> Vec<u16> {
        let held = self.held.iter().map(|fault| fault.node);
        self.cluster.absent().iter().copied().chain(held).collect()
    }

    /// Returns false if the leader still hears a node when the time is up.
    pub(super) async fn takes_effect(&self) -> Result<bool, HistoryClosed> {
        let is_down = timeout(limits::DOWN_DEADLINE, self.wait_until(true)).await.is_ok();
        if is_down {
            self.record_all(FaultStage::Effective)?;
        }
        Ok(is_down)
    }

    /// Waits until all of the nodes are down, or else until one of them is not.
    pub(super) async fn wait_until(&self, are_down: bool) {
        while self.are_down().await != Some(are_down) {
            sleep(GUARD_POLL_INTERVAL).await;
        }
    }

    /// Returns `None` if there is no leader to tell.
    pub(super) async fn are_down(&self) -> Option<bool> {
        let nodes = self.nodes();
        let is_one = |id: u64| nodes.iter().any(|node| u64::from(*node) == id);
        let others = self.cluster.nodes().iter().filter(|node| !nodes.contains(&node.id()));
        let statuses = join_all(others.map(Node::status_patiently)).await;

        let newest = statuses
            .iter()
            .flatten()
            .max_by_key(|status| (status.term, status.role() == WireRole::Leader))?;
        if newest.role() != WireRole::Leader {
            return is_one(newest.leader_id).then_some(false);
        }
        Some(!newest.members.iter().any(|member| member.heard && is_one(member.node_id)))
    }

    pub(super) fn record_all(&self, stage: FaultStage) -> Result<(), HistoryClosed> {
        self.held.iter().try_for_each(|fault| self.record(fault, stage))
    }

    fn record(&self, fault: &FaultEvent, stage: FaultStage) -> Result<(), HistoryClosed> {
        let at_ns = self.recorder.now_ns();
        self.recorder.record(Record::Fault(FaultEvent { at_ns, stage, ..fault.clone() }))
    }
}
