//! Grey failures: a node keeps sending heartbeats, but cannot serve its callers.

use std::time::Duration;

use anyhow::Context;
use stampede_chaos_history::FaultStage;
use stampede_chaos_network::Firewall;
use stampede_chaos_scenario::CrashPoint;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Injection, Target, poll_until};
use crate::limits;

impl Injection<'_> {
    /// Drops the packets at the node's `point`. Takes effect with the first dropped packet.
    pub(crate) async fn block(&self, target: Target, point: &str) -> anyhow::Result<bool> {
        let namespace = self.cluster.network().and_then(|network| network.namespace(target.node));
        let namespace = namespace.context("this fault needs a network namespace")?;

        let firewall = if point == CrashPoint::MACHINE {
            Firewall::block_all(namespace)?
        } else {
            Firewall::block(namespace, &self.cluster.node(target.node).listening_ports(point)?)?
        };
        let end = Instant::now() + self.fault.lasts();
        self.record_stage(FaultStage::Injected, target)?;

        let took_effect = poll_until(self.fault.lasts(), || async { firewall.has_dropped() }).await;
        if took_effect {
            self.record_stage(FaultStage::Effective, target)?;
        }

        sleep_until(end).await;
        firewall.remove()?;
        self.wait_healed(target).await?;
        Ok(took_effect)
    }

    /// Pauses the node again and again, with short breaks. Unlike a CPU quota, this also slows a
    /// node that has little work.
    pub(crate) async fn starve(&self, target: Target, pause: Duration) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        if !node.pause().await? {
            return Ok(false);
        }
        self.record_stage(FaultStage::Injected, target)?;
        self.record_stage(FaultStage::Effective, target)?;

        let end = Instant::now() + self.fault.lasts();
        while Instant::now() + pause < end {
            sleep(pause).await;
            node.resume().await?;
            sleep(limits::STARVED_NODE_RUNS_FOR).await;
            node.pause().await?;
        }

        sleep_until(end).await;
        node.resume().await?;
        self.wait_healed(target).await?;
        Ok(true)
    }
}
