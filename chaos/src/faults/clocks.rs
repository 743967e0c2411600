//! Clock faults. A restarted process has the machine's clock again.

use anyhow::ensure;
use stampede_chaos_cluster::limits::READY_DEADLINE;
use stampede_chaos_cluster::{Clock, Node, NodeUnavailable};
use stampede_chaos_history::FaultStage;
use stampede_chaos_scenario::{FaultKind, Span};
use tokio::time::{Instant, sleep, sleep_until};

use super::{Injection, Target, poll_until};
use crate::limits;

impl Injection<'_> {
    /// Takes effect when the node confirms the change.
    pub(crate) async fn skew_clocks(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let wrong = self.skewed_clock();
        let mut hit = Vec::new();
        for target in targets {
            // A node that does not respond now is skipped.
            if self.cluster.node(target.node).set_clock(wrong).await.is_ok() {
                self.record_stage(FaultStage::Injected, *target)?;
                self.record_stage(FaultStage::Effective, *target)?;
                hit.push(*target);
            }
        }
        let end = Instant::now() + self.fault.lasts();
        if self.fault.kind == FaultKind::ClockStrobeLeader {
            let nodes: Vec<&Node> =
                hit.iter().map(|target| self.cluster.node(target.node)).collect();
            strobe(&nodes, wrong, end).await;
        }
        sleep_until(end).await;
        // Reset every target: one that did not confirm the change may still have applied it.
        for target in targets {
            let node = self.cluster.node(target.node);
            let is_right = || async { node.set_clock(Clock::RIGHT).await.is_ok() };
            ensure!(
                poll_until(READY_DEADLINE, is_right).await,
                NodeUnavailable(format!("failed to reset the clock of node {}", node.id()))
            );
        }
        for target in &hit {
            self.wait_healed(*target).await?;
        }
        Ok(!hit.is_empty())
    }

    fn skewed_clock(&self) -> Clock {
        let offset_ms =
            i64::try_from(self.fault.parameters.offset.map_or(0, Span::ms)).unwrap_or(i64::MAX);
        let lasts_ms = i64::try_from(self.fault.lasts_ms).unwrap_or(i64::MAX).max(1);
        match self.fault.kind {
            FaultKind::ClockBehindLeader => Clock { ahead_ms: -offset_ms, ..Clock::RIGHT },
            FaultKind::ClockFastLeader => {
                Clock { gain_ppm: offset_ms.saturating_mul(1_000_000) / lasts_ms, ..Clock::RIGHT }
            }
            _ => Clock { ahead_ms: offset_ms, ..Clock::RIGHT },
        }
    }
}

async fn strobe(nodes: &[&Node], wrong: Clock, end: Instant) {
    for clock in [Clock::RIGHT, wrong].into_iter().cycle() {
        if Instant::now() + limits::STROBE_INTERVAL >= end {
            return;
        }
        sleep(limits::STROBE_INTERVAL).await;
        for node in nodes {
            // A node that has exited meanwhile has the machine's clock again.
            let _exited = node.set_clock(clock).await;
        }
    }
}
