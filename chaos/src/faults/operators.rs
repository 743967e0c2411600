//! Operator actions and mistakes under load: drains, and starts with a wrong id or disk.

use anyhow::{Context, ensure};
use tempfile::TempDir;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use super::{Injection, Target, kill, poll_until};
use crate::cluster::{Node, NodeUnavailable};
use crate::history::{FaultStage, NodeRole, wire};
use crate::limits;
use crate::proto::admin::SetDrainedRequest;
use crate::scenario::FaultKind;

impl Injection<'_> {
    /// Takes effect when the node follows another leader.
    pub(super) async fn drain(&self, target: Target, problems: &mut Vec<String>) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        set_drained(node, true).await?;
        self.record_stage(FaultStage::Injected, target)?;
        let follows = || async { node.status().await.is_some_and(|status| wire::node_role(status.role) == NodeRole::Follower) };
        let took_effect = poll_until(limits::DRAINED_WITHIN, follows).await;
        if took_effect {
            self.record_stage(FaultStage::Effective, target)?;
        } else {
            problems.push(format!(
                "fault {}: node {} was drained, but did not transfer leadership",
                self.fault.number, target.node
            ));
        }
        sleep(self.fault.lasts()).await;
        set_drained(node, false).await?;
        self.wait_healed(target).await?;
        Ok(took_effect)
    }

    /// Takes effect as soon as the node is started with the mistake. V19 checks how that process
    /// exits.
    pub(super) async fn start_misconfigured(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let other = self.cluster.nodes().iter().find(|other| other.id() != node.id()).context("there is no other node")?;
        let term = || async { node.status().await.map(|status| status.term) };
        let (mut backup, term_before) = (None, term().await);
        let mistake = match self.fault.kind {
            FaultKind::OldDiskFollower => {
                let Some(outdated) = outdated_backup(node).await? else { return Ok(false) };
                format!("node.data_dir={}", backup.insert(outdated).path().display())
            }
            FaultKind::WrongIdFollower => format!("node.id={}", other.id()),
            _ => format!("node.data_dir={}", other.data()?.display()),
        };
        if !kill(node).await? {
            return Ok(false);
        }
        self.record_stage(FaultStage::Injected, target)?;
        node.start_wrongly(&mistake)?;
        self.record_stage(FaultStage::Effective, target)?;
        if node.wait_down(limits::READY_DEADLINE).await.is_none() {
            ensure!(
                backup.is_none() || term().await == term_before,
                "an election intervened, so no leader can detect the stale backup"
            );
            kill(node).await?;
        }
        sleep(self.fault.lasts()).await;
        node.start().await?;
        self.wait_healed(target).await?;
        Ok(true)
    }
}

/// Takes a consistent copy of the node's data directory, and waits for its log to advance under the
/// same leader. Returns `None` if it did not.
async fn outdated_backup(node: &Node) -> anyhow::Result<Option<TempDir>> {
    let data = node.data()?;
    let backup = tempfile::tempdir_in(data.parent().context("the data directory has no parent")?)?;
    let Some(before) = node.status().await else { return Ok(None) };
    node.pause().await?;
    let copied = Command::new("cp").arg("-R").arg(data.join(".")).arg(backup.path()).kill_on_drop(true).status().await;
    node.resume().await?;
    ensure!(copied?.success(), "failed to copy {}", data.display());
    let Some(then) = node.status().await else { return Ok(None) };
    sleep(limits::BACKUP_AGE).await;
    let is_outdated = node.status().await.is_some_and(|now| now.term == before.term && now.applied_index > then.last_log_index);
    Ok(is_outdated.then_some(backup))
}

async fn set_drained(node: &Node, drained: bool) -> Result<(), NodeUnavailable> {
    match timeout(limits::CONTROL_DEADLINE, node.admin_api().set_drained(SetDrainedRequest { drained })).await {
        Ok(Ok(_)) => Ok(()),
        other => Err(NodeUnavailable(format!("failed to drain or undrain node {}: {other:?}", node.id()))),
    }
}
