//! Resource-limit faults: CPU, memory and file descriptors.

use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::future::join_all;
use stampede_chaos_cluster::limits::READY_DEADLINE;
use stampede_chaos_cluster::{Exit, Node, NodeUnavailable};
use stampede_chaos_history::FaultStage;
use stampede_chaos_history::cluster::{SIGKILL, STORAGE_IO};
use stampede_chaos_host::limits::KILL_DEADLINE;
use stampede_chaos_host::resources::ControlGroup;
use stampede_chaos_scenario::Share;
use tokio::net::TcpStream;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};

use super::{Injection, POLL_INTERVAL, Target, poll_until};
use crate::limits;

/// Time between attempts to lower a node's memory to its limit.
const RECLAIM_INTERVAL: Duration = Duration::from_millis(50);

impl Injection<'_> {
    fn node_and_group(&self, target: Target) -> anyhow::Result<(&Node, &ControlGroup)> {
        let node = self.cluster.node(target.node);
        Ok((node, node.group().context("this fault needs a control group that the tool created")?))
    }

    /// Takes effect when the kernel has throttled the node.
    pub(crate) async fn limit_cpu(&self, target: Target, share: Share) -> anyhow::Result<bool> {
        let (_, group) = self.node_and_group(target)?;
        let before = group.times_throttled()?;
        group.limit_cpu(Some(share))?;

        let is_throttled = || group.times_throttled().is_ok_and(|times| times > before);
        let took_effect = self.hold_until_end(&[target], is_throttled).await?;
        group.limit_cpu(None)?;
        self.wait_healed(target).await?;
        Ok(took_effect)
    }

    /// Takes effect when the node has reached the limit. The kernel then either reclaims enough
    /// memory or kills the node.
    pub(crate) async fn limit_memory(&self, target: Target, bytes: u64) -> anyhow::Result<bool> {
        let (node, group) = self.node_and_group(target)?;
        let limit_hits = || anyhow::Ok(group.times_short_of_memory()? + group.killed_for_memory()?);
        let before = limit_hits()?;
        let end = Instant::now() + self.fault.lasts();
        node.will_end();
        group.limit_memory(Some(bytes))?;
        self.record_stage(FaultStage::Injected, target)?;

        let mut took_effect = false;
        while Instant::now() < end {
            if !took_effect && limit_hits()? > before {
                self.record_stage(FaultStage::Effective, target)?;
                took_effect = true;
            }
            sleep(RECLAIM_INTERVAL).await;
            // Memory that was in use at the last attempt may be reclaimable by now.
            block_in_place(|| group.limit_memory(Some(bytes)))?;
        }

        group.limit_memory(None)?;
        let is_expected = |exit: Exit| exit.signal == Some(SIGKILL);
        self.restart_if_exited(node, target, is_expected, "by the kernel's SIGKILL").await?;
        Ok(took_effect)
    }

    /// Takes effect when the node has no descriptor left. The tool opens idle connections to use up
    /// the spare descriptors, and any that the node frees meanwhile.
    pub(crate) async fn limit_descriptors(
        &self,
        target: Target,
        spare: u32,
    ) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let end = Instant::now() + self.fault.lasts();
        let mut took_effect = false;
        let mut idle_connections = Vec::new();
        node.will_end();

        // A node that has just exited by itself gets no limit.
        if let Some(limit) = node.leave_descriptors(spare)? {
            self.record_stage(FaultStage::Injected, target)?;
            while Instant::now() < end {
                let is_short = node.is_short_of_descriptors(limit);
                if is_short && !took_effect {
                    self.record_stage(FaultStage::Effective, target)?;
                    took_effect = true;
                }
                if !is_short && idle_connections.len() < limits::IDLE_CONNECTIONS_MAX {
                    idle_connections.extend(open_idle_connections(node).await);
                }
                sleep(POLL_INTERVAL).await;
            }
        }

        node.lift_descriptors()?;
        drop(idle_connections);
        let is_expected = |exit: Exit| exit.code == Some(STORAGE_IO);
        self.restart_if_exited(node, target, is_expected, "with exit code 20").await?;
        ensure!(
            poll_until(READY_DEADLINE, || node.answers_newcomers()).await,
            NodeUnavailable(format!(
                "after fault {}: node {} does not accept new connections",
                self.fault.number, target.node
            ))
        );
        Ok(took_effect)
    }

    /// Restarts a node that was allowed to exit, if it did. The node responds when this returns.
    async fn restart_if_exited(
        &self,
        node: &Node,
        target: Target,
        is_expected: impl Fn(Exit) -> bool,
        expected: &str,
    ) -> anyhow::Result<()> {
        if node.is_running() {
            node.will_go_on();
        } else {
            let exit = node
                .wait_down(KILL_DEADLINE)
                .await
                .context("the stopped process has no exit status")?;
            if !is_expected(exit) {
                let exit = node.describe(exit);
                self.report(&format!("node {} exited with {exit}, not {expected}", target.node));
            }
            node.start().await?;
        }
        self.wait_healed(target).await
    }
}

/// Opens idle connections to the node, and returns those that succeeded.
async fn open_idle_connections(node: &Node) -> Vec<TcpStream> {
    let address = node.address();
    let Ok(client) = address.client.parse() else { return Vec::new() };
    join_all((0..limits::IDLE_CONNECTIONS_PER_ROUND).map(|_| address.door.connect(client)))
        .await
        .into_iter()
        .flatten()
        .collect()
}
