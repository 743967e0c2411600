//! Clock faults. A restarted process has the machine's clock again.

use anyhow::ensure;
use stampede_chaos_cluster::limits::READY_DEADLINE;
use stampede_chaos_cluster::{Clock, Node, NodeUnavailable};
use stampede_chaos_history::FaultStage;
use stampede_chaos_scenario::{ActionKind, Span};
use tokio::time::{Instant, sleep, sleep_until};

use super::{Injection, Target, poll_until};
use crate::limits;

impl Injection<'_> {
    /// Takes effect when the node confirms the change.
    pub(crate) async fn skew_clock(&self, target: Target, offset: Span) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let wrong = self.skewed_clock(offset);
        let is_confirmed = node.set_clock(wrong).await.is_ok();
        let end = Instant::now() + self.fault.lasts();

        if is_confirmed {
            self.record_stage(FaultStage::Injected, target)?;
            self.record_stage(FaultStage::Effective, target)?;
            if self.action() == ActionKind::ClockStrobe {
                strobe(node, wrong, end).await;
            }
        }
        sleep_until(end).await;

        // A node that did not confirm the change may still have applied it.
        let is_right = || async { node.set_clock(Clock::RIGHT).await.is_ok() };
        ensure!(
            poll_until(READY_DEADLINE, is_right).await,
            NodeUnavailable(format!("failed to reset the clock of node {}", node.id()))
        );
        if is_confirmed {
            self.wait_healed(target).await?;
        }
        Ok(is_confirmed)
    }

    fn skewed_clock(&self, offset: Span) -> Clock {
        let offset_ms = i64::try_from(offset.ms()).unwrap_or(i64::MAX);
        let lasts_ms = i64::try_from(self.fault.lasts_ms).unwrap_or(i64::MAX).max(1);
        match self.action() {
            ActionKind::ClockBehind => Clock { ahead_ms: -offset_ms, ..Clock::RIGHT },
            ActionKind::ClockFast => {
                Clock { gain_ppm: offset_ms.saturating_mul(1_000_000) / lasts_ms, ..Clock::RIGHT }
            }
            _ => Clock { ahead_ms: offset_ms, ..Clock::RIGHT },
        }
    }
}

async fn strobe(node: &Node, wrong: Clock, end: Instant) {
    for clock in [Clock::RIGHT, wrong].into_iter().cycle() {
        if Instant::now() + limits::STROBE_INTERVAL >= end {
            return;
        }
        sleep(limits::STROBE_INTERVAL).await;
        // A node that has exited meanwhile has the machine's clock again.
        let _exited = node.set_clock(clock).await;
    }
}
