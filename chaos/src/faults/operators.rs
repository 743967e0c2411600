//! Operator actions and mistakes under load: drains, and starts with a wrong id or disk.

use anyhow::Context;
use stampede_chaos_cluster::limits::READY_DEADLINE;
use stampede_chaos_history::{FaultStage, NodeRole, wire};
use stampede_chaos_scenario::ActionKind;
use stampede_chaos_scenario::limits::HAND_OVER_TIME_MAX;
use tokio::time::sleep;

use super::{Injection, Target, kill, poll_until};

impl Injection<'_> {
    /// Takes effect when the node follows another leader, or should have. V14 checks the time.
    pub(crate) async fn drain(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        node.set_drained(true).await?;
        self.record_stage(FaultStage::Injected, target)?;
        let follows = || async {
            node.status()
                .await
                .is_some_and(|status| wire::node_role(status.role) == NodeRole::Follower)
        };
        poll_until(HAND_OVER_TIME_MAX, follows).await;
        self.record_stage(FaultStage::Effective, target)?;

        sleep(self.fault.lasts()).await;
        node.set_drained(false).await?;
        self.wait_healed(target).await?;
        Ok(true)
    }

    /// Takes effect as soon as the node is started with the mistake. V19 checks how that process
    /// exits.
    pub(crate) async fn start_misconfigured(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let other = self
            .cluster
            .nodes()
            .iter()
            .find(|other| other.id() != node.id())
            .context("there is no other node")?;
        let mistake = match self.action() {
            ActionKind::WrongId => format!("node.id={}", other.id()),
            _ => format!("node.data_dir={}", other.data()?.display()),
        };
        if !kill(node).await? {
            return Ok(false);
        }
        self.record_stage(FaultStage::Injected, target)?;
        node.start_wrongly(&mistake)?;
        self.record_stage(FaultStage::Effective, target)?;
        if node.wait_down(READY_DEADLINE).await.is_none() {
            kill(node).await?;
        }
        self.restart_after_fault(target).await?;
        Ok(true)
    }
}
