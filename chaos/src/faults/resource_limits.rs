//! Resource-limit faults: CPU, memory and file descriptors.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use futures_util::future::join_all;
use stampede_chaos_cluster::limits::READY_DEADLINE;
use stampede_chaos_cluster::{Exit, Node, NodeUnavailable};
use stampede_chaos_history::FaultStage;
use stampede_chaos_history::cluster::{SIGKILL, STORAGE_IO};
use stampede_chaos_host::limits::KILL_DEADLINE;
use stampede_chaos_host::resources::ControlGroup;
use stampede_chaos_scenario::Limit;
use tokio::net::TcpStream;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, sleep_until};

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
    pub(crate) async fn limit_cpu(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let Some(Limit::Cpu(share)) = self.fault.parameters.limit else {
            bail!("the plan has no CPU limit")
        };
        let end = Instant::now() + self.fault.lasts();
        let mut took_effect = false;
        for target in targets {
            let (_, group) = self.node_and_group(*target)?;
            let before = group.times_throttled()?;
            group.limit_cpu(Some(share))?;
            self.record_stage(FaultStage::Injected, *target)?;
            if poll_until(self.fault.lasts(), || async {
                group.times_throttled().is_ok_and(|times| times > before)
            })
            .await
            {
                self.record_stage(FaultStage::Effective, *target)?;
                took_effect = true;
            }
        }
        sleep_until(end).await;
        for target in targets {
            let (_, group) = self.node_and_group(*target)?;
            group.limit_cpu(None)?;
        }
        for target in targets {
            self.wait_healed(*target).await?;
        }
        Ok(took_effect)
    }

    /// Takes effect when the node has reached the limit. The kernel then either reclaims enough
    /// memory or kills the node.
    pub(crate) async fn limit_memory(
        &self,
        targets: &[Target],
        problems: &mut Vec<String>,
    ) -> anyhow::Result<bool> {
        let Some(Limit::Memory(limit)) = self.fault.parameters.limit else {
            bail!("the plan has no memory limit")
        };
        let end = Instant::now() + self.fault.lasts();
        let mut took_effect = false;
        for target in targets {
            let (node, group) = self.node_and_group(*target)?;
            let limit_hits =
                || anyhow::Ok(group.times_short_of_memory()? + group.killed_for_memory()?);
            let before = limit_hits()?;
            node.will_end();
            group.limit_memory(Some(limit.bytes()))?;
            self.record_stage(FaultStage::Injected, *target)?;
            let mut has_hit_limit = false;
            while Instant::now() < end {
                if !has_hit_limit && limit_hits()? > before {
                    self.record_stage(FaultStage::Effective, *target)?;
                    has_hit_limit = true;
                }
                sleep(RECLAIM_INTERVAL).await;
                // Memory that was in use at the last attempt may be reclaimable by now.
                block_in_place(|| group.limit_memory(Some(limit.bytes())))?;
            }
            took_effect |= has_hit_limit;
        }
        for target in targets {
            let (node, group) = self.node_and_group(*target)?;
            group.limit_memory(None)?;
            let is_expected = |exit: Exit| exit.signal == Some(SIGKILL);
            self.restart_if_exited(node, *target, is_expected, "by the kernel's SIGKILL", problems)
                .await?;
        }
        Ok(took_effect)
    }

    /// Takes effect when the node has no descriptor left. The tool opens idle connections to use up
    /// the spare descriptors, and any that the node frees meanwhile.
    pub(crate) async fn limit_descriptors(
        &self,
        targets: &[Target],
        problems: &mut Vec<String>,
    ) -> anyhow::Result<bool> {
        let Some(Limit::Descriptors(spare)) = self.fault.parameters.limit else {
            bail!("the plan has no descriptor limit")
        };
        let end = Instant::now() + self.fault.lasts();
        let mut took_effect = false;
        let mut idle_connections = Vec::new();
        for target in targets {
            let node = self.cluster.node(target.node);
            node.will_end();
            // A node that has just exited by itself is skipped.
            let Some(limit) = node.leave_descriptors(spare)? else { continue };
            self.record_stage(FaultStage::Injected, *target)?;
            let mut is_short = false;
            while Instant::now() < end {
                if !is_short && node.is_short_of_descriptors(limit) {
                    self.record_stage(FaultStage::Effective, *target)?;
                    is_short = true;
                }
                if idle_connections.len() < limits::IDLE_CONNECTIONS_MAX
                    && !node.is_short_of_descriptors(limit)
                {
                    idle_connections.extend(open_idle_connections(node).await);
                }
                sleep(POLL_INTERVAL).await;
            }
            took_effect |= is_short;
        }
        for target in targets {
            self.cluster.node(target.node).lift_descriptors()?;
        }
        drop(idle_connections);
        for target in targets {
            let node = self.cluster.node(target.node);
            let is_expected = |exit: Exit| exit.code == Some(STORAGE_IO);
            self.restart_if_exited(node, *target, is_expected, "with exit code 20", problems)
                .await?;
            let fault = self.fault.number;
            let id = node.id();
            ensure!(
                poll_until(READY_DEADLINE, || node.answers_newcomers()).await,
                NodeUnavailable(format!(
                    "after fault {fault}: node {id} does not accept new connections"
                ))
            );
        }
        Ok(took_effect)
    }

    /// Restarts a node that was allowed to exit, if it did. The node responds when this returns.
    async fn restart_if_exited(
        &self,
        node: &Node,
        target: Target,
        is_expected: impl Fn(Exit) -> bool,
        expected: &str,
        problems: &mut Vec<String>,
    ) -> anyhow::Result<()> {
        if node.is_running() {
            node.will_go_on();
        } else {
            let exit = node
                .wait_down(KILL_DEADLINE)
                .await
                .context("the stopped process has no exit status")?;
            if !is_expected(exit) {
                let fault = self.fault.number;
                let kind = self.fault.kind.name();
                let id = node.id();
                problems.push(format!(
                    "fault {fault} ({kind}): node {id} exited with {}, not {expected}",
                    node.describe(exit)
                ));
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
