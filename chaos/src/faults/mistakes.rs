//! Operator mistakes: nodes are restarted with a mistake in place, which is then corrected.
//!
//! After the correction, the tool does only what a supervisor does: it restarts a node that has
//! exited. A node is healed once it is a voter in contact with a leader. V19 reports a node that
//! never gets there.
//!
//! Every mistake is made inside the node's own disk image. If the tool dies, the undo journal
//! unmounts the image, so no mistake stays on the machine.

use anyhow::{Context, bail};
use futures_util::future::{join_all, try_join_all};
use stampede_chaos_cluster::{Node, NodeUnavailable};
use stampede_chaos_collect as collect;
use stampede_chaos_history::cluster::repair::RepairSample;
use stampede_chaos_history::{FaultStage, NodeRole, wire};
use stampede_chaos_host::data_folder::{DeniedFolder, HiddenFolder, destroy_snapshots};
use stampede_chaos_host::disk::Disk;
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::ActionKind;
use stampede_chaos_util::slowdown::{Deadline, timeout};
use tokio::time::sleep;

use super::{Injection, Target};
use crate::limits;

/// An event of `cluster-config/monitoring/log.md`.
const REPAIR_WAITING: &str = "repair_waiting";

/// A mistake that is in place on one node, with the means to confirm and to correct it.
enum ActiveMistake<'a> {
    DeniedFolder(DeniedFolder),
    MissingFolder { folder: HiddenFolder, waits_logged: usize },
    LateMount(HiddenFolder),
    LostSnapshots { had_any: bool },
    NoSpace(&'a Disk),
    ReadOnly(&'a Disk),
}

impl ActiveMistake<'_> {
    /// Waits for proof that the node has run into the mistake. Any exit counts, because V19 checks
    /// the exit code.
    async fn takes_effect(&self, node: &Node) -> anyhow::Result<bool> {
        let end = Deadline::after(limits::MISTAKE_NOTICED_WITHIN);
        while !end.has_passed() {
            let is_noticed = match self {
                Self::LostSnapshots { had_any } => return Ok(*had_any),
                Self::MissingFolder { waits_logged, .. } => {
                    node.times_logged(REPAIR_WAITING)? > *waits_logged
                }
                Self::LateMount(_) => {
                    let role = node.status().await.map(|status| wire::node_role(status.role));
                    role == Some(NodeRole::Uninitialized)
                }
                Self::NoSpace(disk) => {
                    // Fill the disk again, because a starting node frees some space.
                    exhaust_space(node, disk).await?;
                    false
                }
                Self::DeniedFolder(_) | Self::ReadOnly(_) => false,
            };
            if is_noticed || node.wait_down(limits::REPAIR_POLL_INTERVAL).await.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn correct(&self) -> anyhow::Result<()> {
        match self {
            Self::DeniedFolder(folder) => folder.allow(),
            Self::MissingFolder { folder, .. } | Self::LateMount(folder) => folder.put_back(),
            Self::LostSnapshots { .. } => Ok(()),
            Self::NoSpace(disk) => disk.make_room(),
            Self::ReadOnly(disk) => disk.set_read_only(false),
        }
    }
}

impl Injection<'_> {
    /// Takes effect when every target has run into the mistake.
    pub(crate) async fn make_mistake(&self, targets: &[Target]) -> anyhow::Result<bool> {
        try_join_all(targets.iter().map(|target| self.begin_mistake(*target))).await?;
        self.kill_together(targets).await?;
        let mut hit = Vec::new();
        for target in targets {
            hit.push((*target, self.start_with(*target).await?));
        }
        let mut took_effect = true;
        for (target, active) in &hit {
            took_effect &= active.takes_effect(self.cluster.node(target.node)).await?;
        }
        if took_effect {
            self.record_for_all(FaultStage::Effective, targets)?;
        }
        sleep(self.fault.lasts()).await;
        let mut corrections = Vec::new();
        for (target, active) in &hit {
            corrections.push(self.correct_mistake(*target, active));
        }
        // One node's failure must not hide that the others came back.
        for corrected in join_all(corrections).await {
            corrected?;
        }
        Ok(took_effect)
    }

    /// The steps that need a running node.
    async fn begin_mistake(&self, target: Target) -> anyhow::Result<()> {
        let (node, disk) = self.node_and_disk(target)?;
        if self.action() == ActionKind::LostSnapshots {
            let _fault_may_miss = node.trigger_snapshot().await;
        }
        node.will_end();
        self.record_stage(FaultStage::Injected, target)?;
        if self.action() == ActionKind::NoSpace {
            exhaust_space(node, disk).await?;
        }
        Ok(())
    }

    async fn start_with(&self, target: Target) -> anyhow::Result<ActiveMistake<'_>> {
        let (node, disk) = self.node_and_disk(target)?;
        let data = node.data()?;
        let choice = self.fault.choice.wrapping_add(target.node.into());
        let store = data.join(if choice.is_multiple_of(2) { "ledger" } else { "log" });
        let aside = disk.at().join("aside");
        let active = match self.action() {
            ActionKind::DeniedFolder => ActiveMistake::DeniedFolder(DeniedFolder::deny(&store)?),
            ActionKind::MissingFolder => ActiveMistake::MissingFolder {
                folder: HiddenFolder::hide(&store, aside)?,
                waits_logged: node.times_logged(REPAIR_WAITING)?,
            },
            ActionKind::LateMount => ActiveMistake::LateMount(HiddenFolder::hide(data, aside)?),
            ActionKind::LostSnapshots => ActiveMistake::LostSnapshots {
                had_any: destroy_snapshots(data, choice).context("destroying the snapshots")?,
            },
            ActionKind::NoSpace => {
                disk.fill()?;
                ActiveMistake::NoSpace(disk)
            }
            ActionKind::ReadOnly => {
                disk.set_read_only(true)?;
                ActiveMistake::ReadOnly(disk)
            }
            other => bail!("{other:?} is no operator mistake"),
        };
        if self.action() == ActionKind::DeniedFolder {
            node.start_unprivileged().await?;
        } else {
            node.start_expecting_exit()?;
        }
        Ok(active)
    }

    async fn correct_mistake(
        &self,
        target: Target,
        active: &ActiveMistake<'_>,
    ) -> anyhow::Result<()> {
        let node = self.cluster.node(target.node);
        // If the node may rebuild its store, wait for the rebuild first. The old store must not
        // reappear in the middle of a rebuild, or replace the rebuilt store.
        let is_rebuilt = self.fault.kind().allows_rebuild() && self.rejoins(node).await?;
        if !is_rebuilt {
            active.correct()?;
            self.supervise(node).await?;
        }
        node.will_go_on();
        if let ActiveMistake::MissingFolder { folder, .. } | ActiveMistake::LateMount(folder) =
            active
        {
            folder.remove_leftover()?;
        }
        self.wait_healed(target).await
    }

    /// Restarts the node whenever it is down, until it has rejoined.
    async fn supervise(&self, node: &Node) -> anyhow::Result<()> {
        for _ in 0..limits::STARTS_AFTER_MISTAKE_MAX {
            if !node.is_running() {
                node.start_expecting_exit()?;
            }
            if self.rejoins(node).await? {
                return Ok(());
            }
            if node.is_running() {
                break;
            }
        }
        bail!(NodeUnavailable(format!(
            "after fault {}: node {} did not rejoin, although the mistake was corrected",
            self.fault.number,
            node.id()
        )))
    }

    /// Waits for the node to rejoin. Returns false if it exits first, or takes too long.
    async fn rejoins(&self, node: &Node) -> anyhow::Result<bool> {
        let end = Deadline::after(limits::REPAIRED_WITHIN);
        while node.is_running() && !end.has_passed() {
            let status = collect::recorded_status(node, self.recorder).await?;
            if status.as_ref().is_some_and(has_rejoined) {
                return Ok(true);
            }
            sleep(limits::REPAIR_POLL_INTERVAL).await;
        }
        Ok(false)
    }
}

fn has_rejoined(status: &GetStatusResponse) -> bool {
    wire::node_role(status.role).has_vote()
        && status.hears_leader
        && !RepairSample::from_status(status).is_in_progress()
}

/// Fills the disk, and triggers a snapshot so that a write fails. Log writes alone would not fail,
/// because the log has preallocated space.
async fn exhaust_space(node: &Node, disk: &Disk) -> anyhow::Result<()> {
    disk.fill()?;
    let _may_exit = timeout(limits::FULL_DISK_SNAPSHOT_WAIT, node.trigger_snapshot()).await;
    Ok(())
}
