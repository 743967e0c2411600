//! Grey failures: a node keeps sending heartbeats, but cannot serve its callers.

use std::time::Duration;

use anyhow::Context;
use stampede_chaos_history::FaultStage;
use stampede_chaos_network::Firewall;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Injection, Target};
use crate::limits;

impl Injection<'_> {
    /// Drops the packets to the listeners under the configuration key `listeners`, or else all of
    /// the node's packets. Takes effect with the first dropped packet.
    pub(crate) async fn block(
        &self,
        target: Target,
        listeners: Option<&str>,
    ) -> anyhow::Result<bool> {
        let namespace = self.cluster.network().and_then(|network| network.namespace(target.node));
        let namespace = namespace.context("this fault needs a network namespace")?;

        let node = self.cluster.node(target.node);
        let firewall = match listeners {
            Some(key) => Firewall::block(namespace, &node.listening_ports(key)?)?,
            None => Firewall::block_all(namespace)?,
        };
        let took_effect = self.hold_until_end(&[target], || firewall.has_dropped()).await?;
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
