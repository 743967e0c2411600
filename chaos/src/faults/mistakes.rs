//! Operator mistakes: nodes are restarted with a mistake in place, which is then corrected.
//!
//! From then on the tool does only what a supervisor does: it restarts a node that has exited. A
//! node is healed once it is a voter in contact with a leader, and V19 reports one that never is.
//!
//! Every mistake is made inside the node's own disk image. So if the tool dies, the unmount in the
//! undo journal leaves none of it on the machine.

use anyhow::{Context, bail};
use futures_util::future::{join_all, try_join_all};
use stampede_chaos_cluster::{Node, NodeUnavailable};
use stampede_chaos_collect as collect;
use stampede_chaos_history::cluster::repair::RepairSample;
use stampede_chaos_history::{FaultStage, NodeRole, wire};
use stampede_chaos_host::data_folder::{DeniedFolder, HiddenFolder, destroy_snapshots};
use stampede_chaos_host::disk::Disk;
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::Mistake;
use stampede_chaos_util::slowdown::{Deadline, timeout};
use tokio::time::sleep;

use super::{Injection, Target};
use crate::limits;

/// An event of `cluster-config/monitoring/log.md`.
const REPAIR_WAITING: &str = "repair_waiting";

/// A mistake that is in place on one node, with the means to confirm and to correct it.
enum Made<'a> {
    DeniedFolder(DeniedFolder),
    MissingFolder { folder: HiddenFolder, waits_logged: usize },
    LateMount(HiddenFolder),
    LostSnapshots { had_any: bool },
    NoSpace(&'a Disk),
    ReadOnly(&'a Disk),
}

impl Made<'_> {
    /// Waits for proof that the node has met the mistake. V19 checks the code of an exit.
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
                    // A starting node frees some space.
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
    /// Takes effect when every target has met the mistake.
    pub(crate) async fn make_mistake(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let mistake = self.fault.kind.mistake().context("this fault is no operator mistake")?;
        try_join_all(targets.iter().map(|target| self.begin_mistake(mistake, *target))).await?;
        self.kill_together(targets).await?;
        let mut hit = Vec::new();
        for target in targets {
            hit.push((*target, self.start_with(mistake, *target).await?));
        }
        let mut took_effect = true;
        for (target, made) in &hit {
            took_effect &= made.takes_effect(self.cluster.node(target.node)).await?;
        }
        if took_effect {
            for target in targets {
                self.record_stage(FaultStage::Effective, *target)?;
            }
        }
        sleep(self.fault.lasts()).await;
        let mut corrections = Vec::new();
        for (target, made) in &hit {
            corrections.push(self.correct_mistake(*target, made));
        }
        // One node's failure must not hide that the others came back.
        for corrected in join_all(corrections).await {
            corrected?;
        }
        Ok(took_effect)
    }

    /// The steps that need a running node.
    async fn begin_mistake(&self, mistake: Mistake, target: Target) -> anyhow::Result<()> {
        let (node, disk) = self.disk_of(target)?;
        if mistake == Mistake::LostSnapshots {
            let _fault_may_miss = node.trigger_snapshot().await;
        }
        node.will_end();
        self.record_stage(FaultStage::Injected, target)?;
        if mistake == Mistake::NoSpace {
            exhaust_space(node, disk).await?;
        }
        Ok(())
    }

    async fn start_with(&self, mistake: Mistake, target: Target) -> anyhow::Result<Made<'_>> {
        let (node, disk) = self.disk_of(target)?;
        let data = node.data()?;
        let choice = self.fault.choice.wrapping_add(target.node.into());
        let store = data.join(if choice.is_multiple_of(2) { "ledger" } else { "log" });
        let aside = disk.at().join("aside");
        let made = match mistake {
            Mistake::DeniedFolder => Made::DeniedFolder(DeniedFolder::deny(&store)?),
            Mistake::MissingFolder => Made::MissingFolder {
                folder: HiddenFolder::hide(&store, aside)?,
                waits_logged: node.times_logged(REPAIR_WAITING)?,
            },
            Mistake::LateMount => Made::LateMount(HiddenFolder::hide(data, aside)?),
            Mistake::LostSnapshots => Made::LostSnapshots {
                had_any: destroy_snapshots(data, choice).context("destroying the snapshots")?,
            },
            Mistake::NoSpace => {
                disk.fill()?;
                Made::NoSpace(disk)
            }
            Mistake::ReadOnly => {
                disk.set_read_only(true)?;
                Made::ReadOnly(disk)
            }
        };
        if mistake == Mistake::DeniedFolder {
            node.start_unprivileged().await?;
        } else {
            node.start_expecting_exit()?;
        }
        Ok(made)
    }

    async fn correct_mistake(&self, target: Target, made: &Made<'_>) -> anyhow::Result<()> {
        let node = self.cluster.node(target.node);
        // An old store must not appear in the middle of a rebuild, or take the place of a new one.
        let is_rebuilt = self.fault.kind.allows_rebuild() && self.rejoins(node).await?;
        if !is_rebuilt {
            made.correct()?;
            self.supervise(node).await?;
        }
        node.will_go_on();
        if let Made::MissingFolder { folder, .. } | Made::LateMount(folder) = made {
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

    /// Returns false if the node exits first, or takes too long.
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

/// The log has preallocated space, so it takes a snapshot to make a write fail.
async fn exhaust_space(node: &Node, disk: &Disk) -> anyhow::Result<()> {
    disk.fill()?;
    let _may_exit = timeout(limits::FULL_DISK_SNAPSHOT_WAIT, node.trigger_snapshot()).await;
    Ok(())
}
