//! Link faults, made by the tool's own network, or by the commands of an external cluster's file.

use anyhow::Context;
use stampede_chaos_cluster::Node;
use stampede_chaos_history::FaultStage;
use stampede_chaos_network::{Direction, LinkEffect, LinkState};
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::ActionKind;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Injection, Target, partitions, target};
use crate::limits;

impl Injection<'_> {
    /// In an external cluster the tool cannot see the traffic. There, this takes effect when a node
    /// has lost its leader or the term has changed.
    pub(crate) async fn cut_links(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let Some(links) = self.cluster.links() else {
            return self.change_network(targets, LinkState::Cut, LinkEffect::Cut).await;
        };
        let directions = self.directions(self.action(), targets);
        let term = targets.iter().map(|target| target.term).max().unwrap_or_default();

        links.cut(&directions).await?;
        let end = Instant::now() + self.fault.lasts();
        let is_visible = || async { partition_is_visible(&self.cluster.statuses().await, term) };
        let took_effect = self.wait_for_effect(targets, is_visible).await?;

        while self.action() == ActionKind::Flap && Instant::now() + 2 * limits::FLAP_INTERVAL < end
        {
            sleep(limits::FLAP_INTERVAL).await;
            links.join().await?;
            sleep(limits::FLAP_INTERVAL).await;
            links.cut(&directions).await?;
        }
        sleep_until(end).await;
        links.join().await?;
        self.wait_all_healed(targets).await?;
        Ok(took_effect)
    }

    /// A node reports nothing about a slow or lossy link. So in an external cluster, this takes
    /// effect when the commands have succeeded.
    pub(crate) async fn impair_links(
        &self,
        targets: &[Target],
        hit: LinkEffect,
    ) -> anyhow::Result<bool> {
        let impairment = self.fault.impairment();
        let Some(links) = self.cluster.links() else {
            return self.change_network(targets, LinkState::Impaired(impairment), hit).await;
        };
        // Here every impairment affects only the links of its single target, as a slow link does.
        let directions = self.directions(ActionKind::Slow, targets);

        self.record_for_all(FaultStage::Injected, targets)?;
        links.impair(&directions, &impairment, self.fault.lasts()).await?;
        self.record_for_all(FaultStage::Effective, targets)?;

        sleep(self.fault.lasts()).await;
        links.join().await?;
        self.wait_all_healed(targets).await?;
        Ok(true)
    }

    /// Takes effect when the network has applied the effect `hit` to traffic on one of the links.
    pub(crate) async fn change_network(
        &self,
        targets: &[Target],
        link_state: LinkState,
        hit: LinkEffect,
    ) -> anyhow::Result<bool> {
        let network =
            self.cluster.network().context("this fault needs a network that the tool controls")?;
        let directions = self.directions(self.action(), targets);

        let end = Instant::now() + self.fault.lasts();
        network.set(directions.iter().copied(), link_state)?;
        // An error of the back end can be ignored here, because healing the links will report it.
        let has_hit = |direction: &Direction| network.has_hit(*direction, hit).unwrap_or_default();
        let took_effect =
            self.wait_for_effect(targets, || async { directions.iter().any(has_hit) }).await?;

        for next in [LinkState::Free, link_state].into_iter().cycle() {
            if self.action() != ActionKind::Flap || Instant::now() + limits::FLAP_INTERVAL >= end {
                break;
            }
            sleep(limits::FLAP_INTERVAL).await;
            network.set(directions.iter().copied(), next)?;
        }
        sleep_until(end).await;
        network.set(directions, LinkState::Free)?;
        self.wait_all_healed(targets).await?;
        Ok(took_effect)
    }

    fn directions(&self, action: ActionKind, targets: &[Target]) -> Vec<Direction> {
        let all: Vec<u16> = self.cluster.nodes().iter().map(Node::id).collect();
        partitions::directions(action, self.fault.choice, &target::nodes(targets), &all)
    }
}

fn partition_is_visible(statuses: &[(u16, GetStatusResponse)], term: u64) -> bool {
    statuses.iter().any(|(_, status)| !status.hears_leader || status.term > term)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_is_visible_as_lost_leader_or_new_term() {
        let status = |hears_leader, term| {
            (1, GetStatusResponse { hears_leader, term, ..GetStatusResponse::default() })
        };
        assert!(!partition_is_visible(&[status(true, 3), status(true, 3)], 3));
        assert!(partition_is_visible(&[status(true, 3), status(false, 3)], 3));
        assert!(partition_is_visible(&[status(true, 3), status(true, 4)], 3));
        assert!(!partition_is_visible(&[status(true, 3)], 3), "a response may be late");
    }
}
