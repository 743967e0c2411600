//! Disk faults: power cuts, stalls, I/O errors, and full or low disks.

use std::time::Duration;

use anyhow::Context;
use stampede_chaos_cluster::{Exit, Node};
use stampede_chaos_history::cluster::STORAGE_IO;
use stampede_chaos_history::{FaultStage, NodeRole, wire};
use stampede_chaos_host::disk::Disk;
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::FaultTarget;
use stampede_chaos_scenario::limits::HAND_OVER_TIME_MAX;
use stampede_chaos_util::slowdown::timeout;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Injection, Target, kill, poll_until, wait_killed};
use crate::limits;

/// A single node with low disk space does not lead. If all disks are low, new orders are rejected.
fn reacted_to_low_disk(hit: FaultTarget, status: &GetStatusResponse) -> bool {
    let leads = wire::node_role(status.role) == NodeRole::Leader;
    status.disk_low && if hit == FaultTarget::All { status.refuses_new_orders } else { !leads }
}

impl Injection<'_> {
    pub(crate) fn node_and_disk(&self, target: Target) -> anyhow::Result<(&Node, &Disk)> {
        let node = self.cluster.node(target.node);
        Ok((node, node.disk().context("this fault needs a disk that the tool created")?))
    }

    fn disk(&self, target: Target) -> anyhow::Result<&Disk> {
        self.node_and_disk(target).map(|(_, disk)| disk)
    }

    /// Cuts the power of all targets at once, as in one rack. Each process is killed first, so that
    /// it cannot acknowledge a write that its disk loses ([`Disk::cut_power`]).
    pub(crate) async fn cut_power(&self, targets: &[Target]) -> anyhow::Result<bool> {
        for target in targets {
            let (node, _) = self.node_and_disk(*target)?;
            node.will_end();
            self.record_stage(FaultStage::Injected, *target)?;
            let _exited = node.kill().await?;
        }
        for target in targets {
            let (node, disk) = self.node_and_disk(*target)?;
            wait_killed(node).await?;
            disk.cut_power()?;
            self.record_stage(FaultStage::Effective, *target)?;
        }
        self.remount_and_restart(targets).await?;
        Ok(true)
    }

    /// Takes effect as soon as the kernel reports the file system frozen.
    pub(crate) async fn stall_disk(&self, target: Target) -> anyhow::Result<bool> {
        let disk = self.disk(target)?;
        disk.freeze(self.fault.lasts())?;
        self.hold_until_end(&[target], || true).await?;
        disk.thaw()?;
        self.wait_healed(target).await?;
        Ok(true)
    }

    /// Freezes the disk again and again, with short breaks, so that nearly every write must wait
    /// for a thaw.
    pub(crate) async fn slow_disk(&self, target: Target, delay: Duration) -> anyhow::Result<bool> {
        let disk = self.disk(target)?;
        let end = Instant::now() + self.fault.lasts();
        self.record_stage(FaultStage::Injected, target)?;
        // The fault can count as effective in advance, because a failed freeze ends the run.
        self.record_stage(FaultStage::Effective, target)?;
        while Instant::now() < end {
            block_in_place(|| disk.freeze(delay))?;
            sleep(delay).await;
            block_in_place(|| disk.thaw())?;
            sleep(limits::SLOW_DISK_WORKS_FOR).await;
        }
        self.wait_healed(target).await?;
        Ok(true)
    }

    /// The node must detect the failure and exit by itself.
    pub(crate) async fn fail_disk(&self, target: Target) -> anyhow::Result<bool> {
        let (node, disk) = self.node_and_disk(target)?;
        node.will_end();
        disk.fail()?;
        self.record_stage(FaultStage::Injected, target)?;

        let exit = node.wait_down(limits::DISK_FAILURE_EXIT_TIMEOUT).await;
        let took_effect = self.expect_io_exit(target, exit).await?;
        self.remount_and_restart(&[target]).await?;
        Ok(took_effect)
    }

    /// Takes effect when the node has used up its preallocated space and exited by itself. A node
    /// that still runs halfway through the fault is asked for a snapshot, which needs more space.
    pub(crate) async fn fill_disk(&self, target: Target) -> anyhow::Result<bool> {
        let (node, disk) = self.node_and_disk(target)?;
        node.will_end();
        disk.fill()?;
        self.record_stage(FaultStage::Injected, target)?;
        let end = Instant::now() + self.fault.lasts();
        let half = self.fault.lasts() / 2;
        let mut exit = node.wait_down(half).await;
        if exit.is_none() {
            disk.fill()?;
            let _may_exit = timeout(half, node.trigger_snapshot()).await;
            exit = node.wait_down(limits::DISK_FAILURE_EXIT_TIMEOUT).await;
        }
        let took_effect = self.expect_io_exit(target, exit).await?;
        sleep_until(end).await;
        disk.make_room()?;
        node.start().await?;
        self.wait_healed(target).await?;
        Ok(took_effect)
    }

    /// No node may exit, because the remaining space suffices for the work that continues.
    pub(crate) async fn reduce_free_space(&self, targets: &[Target]) -> anyhow::Result<bool> {
        for target in targets {
            self.disk(*target)?.leave(limits::LOW_DISK_BYTES)?;
            self.record_stage(FaultStage::Injected, *target)?;
        }
        let hit = self.fault.kind().target;
        let must_hand_over = hit == FaultTarget::Leader;
        let within =
            if must_hand_over { HAND_OVER_TIME_MAX } else { limits::LOW_DISK_REACTION_TIMEOUT };

        let mut took_effect = true;
        for target in targets {
            let node = self.cluster.node(target.node);
            let acts = || async {
                node.status().await.is_some_and(|status| reacted_to_low_disk(hit, &status))
            };
            let has_reacted = poll_until(within, acts).await;

            // V14 reports a leader that has noticed its low disk, and still leads.
            let has_noticed = node.status().await.is_some_and(|status| status.disk_low);
            if has_reacted || (has_noticed && must_hand_over) {
                self.record_stage(FaultStage::Effective, *target)?;
                continue;
            }
            took_effect = false;
            self.report(&format!("node {} did not react within {within:?}", target.node));
        }
        sleep(self.fault.lasts()).await;
        for target in targets {
            self.disk(*target)?.make_room()?;
        }
        self.wait_all_healed(targets).await?;
        Ok(took_effect)
    }

    /// Returns whether the node exited with the code for an I/O error. It is down either way.
    async fn expect_io_exit(&self, target: Target, exit: Option<Exit>) -> anyhow::Result<bool> {
        if matches!(exit, Some(Exit { code: Some(STORAGE_IO), .. })) {
            self.record_stage(FaultStage::Effective, target)?;
            return Ok(true);
        }
        let how = exit.map_or("did not exit".to_owned(), |exit| format!("exited with {exit}"));
        self.report(&format!("node {} {how}; expected exit code {STORAGE_IO}", target.node));
        kill(self.cluster.node(target.node)).await?;
        Ok(false)
    }

    /// Unmounts the disks, waits for the fault's duration, and restarts the nodes on the data that
    /// survived.
    async fn remount_and_restart(&self, targets: &[Target]) -> anyhow::Result<()> {
        for target in targets {
            self.disk(*target)?.unmount()?;
        }
        sleep(self.fault.lasts()).await;
        for target in targets {
            let (node, disk) = self.node_and_disk(*target)?;
            disk.mount()?;
            node.start().await?;
        }
        self.wait_all_healed(targets).await
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::NodeRole as WireRole;

    use super::*;

    #[test]
    fn low_disk_leads_to_step_down_or_rejected_orders() {
        let status = |role: WireRole, disk_low, refuses_new_orders| GetStatusResponse {
            role: role.into(),
            disk_low,
            refuses_new_orders,
            ..GetStatusResponse::default()
        };
        for (hit, status, acts) in [
            (FaultTarget::Leader, status(WireRole::Follower, true, false), true),
            (FaultTarget::Leader, status(WireRole::Leader, true, false), false),
            (FaultTarget::Leader, status(WireRole::Follower, false, false), false),
            (FaultTarget::All, status(WireRole::Leader, true, true), true),
            (FaultTarget::All, status(WireRole::Follower, true, false), false),
            (FaultTarget::All, status(WireRole::Leader, false, true), false),
        ] {
            assert_eq!(reacted_to_low_disk(hit, &status), acts, "{hit:?} {status:?}");
        }
    }
}
