//! Lost writes: a lost tail of the log, an old copy of the disk, and a torn last write.
//!
//! The node must repair itself and rejoin, or exit. After an exit, the tool puts the undamaged
//! files back and starts it again. V19 checks what the node reported.
//!
//! In an outage, the damaged node is restarted together with a minority that lacks the same
//! entries. That majority must wait, because every intact copy is on a node that is down.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use futures_util::future::try_join_all;
use stampede_chaos_cluster::limits::READY_DEADLINE;
use stampede_chaos_cluster::{Exit, Node, NodeUnavailable};
use stampede_chaos_collect as collect;
use stampede_chaos_history::FaultStage;
use stampede_chaos_history::cluster::repair::RepairSample;
use stampede_chaos_host::data_folder::simulate_reboot;
use stampede_chaos_host::journal_tail::{JournalEnd, tear_page};
use stampede_chaos_util::slowdown::Deadline;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::time::sleep;

use super::{Injection, POLL_INTERVAL, Target, kill, poll_until, target};
use crate::limits;

/// An event of `cluster-config/monitoring/log.md`.
const REPAIR_STARTED: &str = "repair_started";

/// The state to which a node is set back.
enum Earlier {
    Log(JournalEnd),
    Disk(DataCopy),
}

/// A damaged node that is down.
struct Damaged {
    target: Target,
    intact: DataCopy,
    /// The first entry that the node lost. The node has rejoined once it has applied this entry.
    lost_index: u64,
    /// The number of repairs that the node had logged before the damage.
    repairs_logged: usize,
}

impl Damaged {
    /// Must be called before the damage.
    async fn prepare(node: &Node, target: Target, lost_index: u64) -> anyhow::Result<Self> {
        Ok(Self {
            target,
            intact: DataCopy::from_node(node).await?,
            lost_index,
            repairs_logged: node.times_logged(REPAIR_STARTED)?,
        })
    }
}

impl Injection<'_> {
    /// Takes effect when the node has lost entries that it had acknowledged.
    pub(crate) async fn lose_writes(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let earlier = self.current_state(node).await?;
        let Some(lost_index) = self.wait_for_later_entries(node).await else { return Ok(false) };
        if !kill(node).await? {
            return Ok(false);
        }
        let Some(damaged) = self.set_back(target, earlier, lost_index).await? else {
            return self.restart(&[target]).await.map(|()| false);
        };
        sleep(self.fault.lasts()).await;
        start_damaged(node).await?;
        self.rejoin(damaged).await?;
        Ok(true)
    }

    /// Takes effect when the damaged node has lost acknowledged entries that the lagging nodes
    /// lack. Only the damaged node is recorded as hit; the history has the exits of the others.
    pub(crate) async fn lose_writes_in_outage(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let (target, lagging, holders) = outage_roles(targets, self.fault.choice)?;
        let node = self.cluster.node(target.node);
        // Pause the leader and the other `holders`, so that the logs of the target and the lagging
        // nodes become equal. The target is later set back to this point. When these nodes restart,
        // none knows of the lost entries, and none is refused a vote merely because its log is
        // shorter.
        let paused = || holders.iter().map(|holder| self.cluster.node(holder.node));
        try_join_all(paused().map(Node::pause)).await?;
        sleep(limits::APPENDS_DRAIN_WITHIN).await;
        self.kill_together(&lagging).await?;
        let earlier = self.current_state(node).await?;
        try_join_all(paused().map(Node::resume)).await?;
        let Some(lost_index) = self.wait_for_later_entries(node).await else {
            return self.restart(&lagging).await.map(|()| false);
        };
        self.kill_together(&[&holders[..], &[target]].concat()).await?;
        let Some(damaged) = self.set_back(target, earlier, lost_index).await? else {
            return self.restart(targets).await.map(|()| false);
        };
        start_damaged(node).await?;
        self.restart(&lagging).await?;
        self.hold(node).await?;
        self.restart(&holders).await?;
        self.rejoin(damaged).await?;
        for other in lagging.iter().chain(&holders) {
            self.wait_repaired(self.cluster.node(other.node)).await?;
        }
        Ok(true)
    }

    /// Kills all targets at once, as a power cut does, and restarts each on a torn write.
    pub(crate) async fn tear_pages(&self, targets: &[Target]) -> anyhow::Result<bool> {
        self.kill_together(targets).await?;
        let mut torn = Vec::new();
        for target in targets {
            self.record_stage(FaultStage::Injected, *target)?;
            let node = self.cluster.node(target.node);
            torn.push(Damaged::prepare(node, *target, 0).await?);
            self.tear_in_power_cut(*target)?;
            self.record_stage(FaultStage::Effective, *target)?;
        }
        sleep(self.fault.lasts()).await;
        for target in targets {
            start_damaged(self.cluster.node(target.node)).await?;
        }
        try_join_all(torn.into_iter().map(|damaged| self.rejoin(damaged))).await?;
        Ok(true)
    }

    /// Tears the last write of the node's log, and simulates a reboot. Without the reboot, the node
    /// would know that it never acknowledged the torn write.
    pub(crate) fn tear_in_power_cut(&self, target: Target) -> anyhow::Result<()> {
        let node = self.cluster.node(target.node);
        tear_page(&log_directory(node)?, self.fault.choice.wrapping_add(target.node.into()))?;
        simulate_reboot(node.data()?)
    }

    async fn current_state(&self, node: &Node) -> anyhow::Result<Earlier> {
        if !self.action().reverts_disk() {
            return JournalEnd::read(&log_directory(node)?).map(Earlier::Log);
        }
        node.pause().await?;
        let copy = DataCopy::from_node(node).await;
        node.resume().await?;
        copy.map(Earlier::Disk)
    }

    /// Waits until the node has applied an entry beyond the current end of every running node's
    /// log. Returns the index of the first such entry, or `None` if the log does not advance.
    async fn wait_for_later_entries(&self, node: &Node) -> Option<u64> {
        let mut first = 0;
        for running in self.cluster.nodes().iter().filter(|node| node.is_running()) {
            first = first.max(running.status_patiently().await?.last_log_index + 1);
        }
        let has_applied_first =
            || async { node.status().await.is_some_and(|status| status.applied_index >= first) };
        if !poll_until(limits::TARGET_WAIT_MAX, has_applied_first).await {
            return None;
        }
        sleep(limits::BACKUP_AGE).await;
        Some(first)
    }

    /// Reverts a stopped node to the state `earlier`. Returns `None`, and changes nothing, if
    /// `earlier` points into a write-ahead log file that is no longer the newest.
    async fn set_back(
        &self,
        target: Target,
        earlier: Earlier,
        lost_index: u64,
    ) -> anyhow::Result<Option<Damaged>> {
        let node = self.cluster.node(target.node);
        if let Earlier::Log(end) = &earlier
            && !end.is_in_newest(&log_directory(node)?)?
        {
            return Ok(None);
        }
        self.record_stage(FaultStage::Injected, target)?;
        let damaged = Damaged::prepare(node, target, lost_index).await?;
        match earlier {
            Earlier::Log(end) => end.lose_later_writes(self.fault.choice)?,
            Earlier::Disk(copy) => copy.put_back(node).await?,
        }
        self.record_stage(FaultStage::Effective, target)?;
        Ok(Some(damaged))
    }

    /// Keeps the outage going for the fault's duration. Then records the damaged node's status,
    /// which names the members that it waits for.
    async fn hold(&self, node: &Node) -> anyhow::Result<()> {
        // The damaged node may exit instead of responding.
        let _responds = node.wait_ready(READY_DEADLINE).await;
        sleep(self.fault.lasts()).await;
        let end = Deadline::after(limits::TARGET_WAIT_MAX);
        while node.is_running() && !end.has_passed() {
            let status = collect::recorded_status(node, self.recorder).await?;
            if status.is_some_and(|status| {
                status.repair.is_none_or(|repair| !repair.waits_for.is_empty())
            }) {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn rejoin(
        &self,
        Damaged { target, intact, lost_index, repairs_logged }: Damaged,
    ) -> anyhow::Result<()> {
        let node = self.cluster.node(target.node);
        if self.wait_caught_up(node, lost_index).await?.is_some() {
            intact.put_back(node).await?;
            node.start().await?;
        } else if node.times_logged(REPAIR_STARTED)? > repairs_logged {
            collect::record_logged_repair(node, self.recorder).await?;
        }
        node.will_go_on();
        self.wait_healed(target).await
    }

    /// Waits until the node is not in repair.
    pub(crate) async fn wait_repaired(&self, node: &Node) -> anyhow::Result<()> {
        let Some(exit) = self.wait_caught_up(node, 0).await? else { return Ok(()) };
        bail!(NodeUnavailable(format!(
            "after fault {}: node {} exited with {}",
            self.fault.number,
            node.id(),
            node.describe(exit)
        )))
    }

    /// Waits until the node has applied `index` and is not in repair. Returns its exit, if it exits
    /// first.
    async fn wait_caught_up(&self, node: &Node, index: u64) -> anyhow::Result<Option<Exit>> {
        let fault = self.fault.number;
        let id = node.id();
        let end = Deadline::after(limits::REPAIRED_WITHIN);
        while !end.has_passed() {
            if let Some(status) = collect::recorded_status(node, self.recorder).await? {
                let repair = RepairSample::from_status(&status);
                if let Some(why) = repair.dead_end() {
                    bail!(NodeUnavailable(format!("after fault {fault}: node {id} reports {why}")));
                }
                if status.applied_index >= index && !repair.is_in_progress() {
                    return Ok(None);
                }
            }
            if let Some(exit) = node.wait_down(limits::REPAIR_POLL_INTERVAL).await {
                return Ok(Some(exit));
            }
        }
        let within_s = limits::REPAIRED_WITHIN.as_secs();
        bail!(NodeUnavailable(format!(
            "after fault {fault}: node {id} had not rejoined within {within_s} s"
        )))
    }

    pub(crate) async fn kill_together(&self, targets: &[Target]) -> anyhow::Result<()> {
        try_join_all(targets.iter().map(|target| kill(self.cluster.node(target.node))))
            .await
            .map(drop)
    }

    pub(crate) async fn restart(&self, targets: &[Target]) -> anyhow::Result<()> {
        let nodes = || targets.iter().map(|target| self.cluster.node(target.node));
        try_join_all(nodes().map(Node::start)).await?;
        try_join_all(nodes().map(|node| node.wait_ready(READY_DEADLINE))).await?;
        Ok(())
    }
}

/// Splits all nodes into the follower to damage, the largest minority of followers, which will lag,
/// and the rest, which includes the leader.
fn outage_roles(
    targets: &[Target],
    choice: u32,
) -> anyhow::Result<(Target, Vec<Target>, Vec<Target>)> {
    let (leader, mut others) = target::split_leader(targets)?;
    let damaged = others.remove(choice as usize % others.len());
    let mut holders = others.split_off((targets.len() - 1) / 2);
    holders.push(leader);
    Ok((damaged, others, holders))
}

fn log_directory(node: &Node) -> anyhow::Result<PathBuf> {
    Ok(node.data()?.join("log"))
}

async fn start_damaged(node: &Node) -> anyhow::Result<()> {
    node.start().await?;
    node.will_end();
    Ok(())
}

/// A copy of a data directory, beside it. It is removed when dropped.
struct DataCopy(TempDir);

impl DataCopy {
    const NAME: &str = "data";

    /// The node must be paused or down.
    async fn from_node(node: &Node) -> anyhow::Result<Self> {
        let data = node.data()?;
        let copy =
            Self(tempfile::tempdir_in(data.parent().context("the data directory has no parent")?)?);
        run(Command::new("cp").arg("-a").arg(data).arg(copy.0.path().join(Self::NAME)), data)
            .await?;
        Ok(copy)
    }

    /// Replaces the data directory of a node that is down.
    async fn put_back(self, node: &Node) -> anyhow::Result<()> {
        let data = node.data()?;
        node.lose_disk()?;
        std::fs::rename(self.0.path().join(Self::NAME), data)
            .with_context(|| format!("replacing {}", data.display()))?;
        if node.disk().is_some() {
            // Otherwise a later power cut would lose the copy.
            run(Command::new("sync").arg("--file-system").arg(data), data).await?;
        }
        Ok(())
    }
}

async fn run(command: &mut Command, data: &Path) -> anyhow::Result<()> {
    let status = command.kill_on_drop(true).status().await?;
    ensure!(status.success(), "failed to copy {}: {status}", data.display());
    Ok(())
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::NodeRole;

    use super::*;
    use crate::target::nodes;

    #[test]
    fn damaged_and_lagging_nodes_are_a_majority_without_the_leader() {
        let roles = |count: u16, choice| {
            let role = |node| if node == 2 { NodeRole::Leader } else { NodeRole::Follower };
            let targets: Vec<Target> =
                (1..=count).map(|node| Target { node, role: role(node), term: 1 }).collect();
            let (damaged, lagging, holders) = outage_roles(&targets, choice).unwrap();
            (damaged.node, nodes(&lagging), nodes(&holders))
        };
        assert_eq!([roles(3, 0), roles(3, 1)], [(1, vec![3], vec![2]), (3, vec![1], vec![2])]);
        assert_eq!(roles(5, 6), (4, vec![1, 3], vec![5, 2]));
    }
}
