//! Disk faults: power cuts, stalls, I/O errors, and full or low disks.

use anyhow::Context;
use stampede_chaos_cluster::{Exit, Node};
use stampede_chaos_history::cluster::STORAGE_IO;
use stampede_chaos_history::{FaultStage, NodeRole, wire};
use stampede_chaos_host::disk::Disk;
use stampede_chaos_host::limits::KILL_DEADLINE;
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::FaultKind;
use stampede_chaos_scenario::limits::HAND_OVER_TIME_MAX;
use stampede_chaos_util::slowdown::timeout;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Injection, Target, kill, poll_until};
use crate::limits;

/// A leader with low disk space steps down. If all disks are low, new orders are rejected.
fn reacted_to_low_disk(kind: FaultKind, status: &GetStatusResponse) -> bool {
    let leads = wire::node_role(status.role) == NodeRole::Leader;
    status.disk_low
        && if kind == FaultKind::LowDiskAll { status.refuses_new_orders } else { !leads }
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
            node.wait_down(KILL_DEADLINE)
                .await
                .with_context(|| format!("node {} survived SIGKILL", target.node))?;
            disk.cut_power()?;
            self.record_stage(FaultStage::Effective, *target)?;
        }
        self.remount_and_restart(targets).await?;
        Ok(true)
    }

    /// Takes effect as soon as the kernel reports the file system frozen.
    pub(crate) async fn stall_disks(&self, targets: &[Target]) -> anyhow::Result<bool> {
        for target in targets {
            self.disk(*target)?.freeze(self.fault.lasts())?;
            self.record_stage(FaultStage::Injected, *target)?;
            self.record_stage(FaultStage::Effective, *target)?;
        }
        sleep(self.fault.lasts()).await;
        for target in targets {
            self.disk(*target)?.thaw()?;
        }
        for target in targets {
            self.wait_healed(*target).await?;
        }
        Ok(true)
    }

    /// Freezes the disk again and again, with short breaks, so that nearly every write must wait
    /// for a thaw.
    pub(crate) async fn slow_disk(&self, target: Target) -> anyhow::Result<bool> {
        let delay =
            self.fault.parameters.delay.context("the plan has no delay for this fault")?.get();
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
    pub(crate) async fn fail_disks(
        &self,
        targets: &[Target],
        problems: &mut Vec<String>,
    ) -> anyhow::Result<bool> {
        for target in targets {
            let (node, disk) = self.node_and_disk(*target)?;
            node.will_end();
            disk.fail()?;
            self.record_stage(FaultStage::Injected, *target)?;
        }
        let mut took_effect = false;
        for target in targets {
            let node = self.cluster.node(target.node);
            let exit = node.wait_down(limits::DISK_FAILURE_EXIT_TIMEOUT).await;
            if matches!(exit, Some(Exit { code: Some(STORAGE_IO), .. })) {
                self.record_stage(FaultStage::Effective, *target)?;
                took_effect = true;
                continue;
            }
            problems.push(self.unexpected_exit_message(*target, exit));
            kill(node).await?;
        }
        self.remount_and_restart(targets).await?;
        Ok(took_effect)
    }

    /// Takes effect when the node has used up its preallocated space and exited by itself. A node
    /// that still runs halfway through the fault is asked for a snapshot, which needs more space.
    pub(crate) async fn fill_disk(
        &self,
        target: Target,
        problems: &mut Vec<String>,
    ) -> anyhow::Result<bool> {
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
        let took_effect = matches!(exit, Some(Exit { code: Some(STORAGE_IO), .. }));
        if took_effect {
            self.record_stage(FaultStage::Effective, target)?;
        } else {
            problems.push(self.unexpected_exit_message(target, exit));
            kill(node).await?;
        }
        sleep_until(end).await;
        disk.make_room()?;
        node.start().await?;
        self.wait_healed(target).await?;
        Ok(took_effect)
    }

    /// No node may exit, because the remaining space suffices for the work that continues.
    pub(crate) async fn reduce_free_space(
        &self,
        targets: &[Target],
        problems: &mut Vec<String>,
    ) -> anyhow::Result<bool> {
        for target in targets {
            self.disk(*target)?.leave(limits::LOW_DISK_BYTES)?;
            self.record_stage(FaultStage::Injected, *target)?;
        }
        let kind = self.fault.kind;
        let must_hand_over = kind == FaultKind::LowDiskLeader;
        let within =
            if must_hand_over { HAND_OVER_TIME_MAX } else { limits::LOW_DISK_REACTION_TIMEOUT };

        let mut took_effect = true;
        for target in targets {
            let node = self.cluster.node(target.node);
            let acts = || async {
                node.status().await.is_some_and(|status| reacted_to_low_disk(kind, &status))
            };
            let has_reacted = poll_until(within, acts).await;

            // V14 reports a leader that has noticed its low disk, and still leads.
            let has_noticed = node.status().await.is_some_and(|status| status.disk_low);
            if has_reacted || (has_noticed && must_hand_over) {
                self.record_stage(FaultStage::Effective, *target)?;
                continue;
            }
            took_effect = false;
            let fault = self.fault.number;
            problems.push(format!(
                "fault {fault} ({}): node {} did not react within {within:?}",
                kind.name(),
                target.node
            ));
        }
        sleep(self.fault.lasts()).await;
        for target in targets {
            self.disk(*target)?.make_room()?;
        }
        for target in targets {
            self.wait_healed(*target).await?;
        }
        Ok(took_effect)
    }

    fn unexpected_exit_message(&self, target: Target, exit: Option<Exit>) -> String {
        let how = exit.map_or("did not exit".to_owned(), |exit| format!("exited with {exit}"));
        let fault = self.fault.number;
        let kind = self.fault.kind.name();
        let node = target.node;
        format!("fault {fault} ({kind}): node {node} {how}; expected exit code {STORAGE_IO}")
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
        for target in targets {
            self.wait_healed(*target).await?;
        }
        Ok(())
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
        for (kind, status, acts) in [
            (FaultKind::LowDiskLeader, status(WireRole::Follower, true, false), true),
            (FaultKind::LowDiskLeader, status(WireRole::Leader, true, false), false),
            (FaultKind::LowDiskLeader, status(WireRole::Follower, false, false), false),
            (FaultKind::LowDiskAll, status(WireRole::Leader, true, true), true),
            (FaultKind::LowDiskAll, status(WireRole::Follower, true, false), false),
            (FaultKind::LowDiskAll, status(WireRole::Leader, false, true), false),
        ] {
            assert_eq!(reacted_to_low_disk(kind, &status), acts, "{kind:?} {status:?}");
        }
    }
}
