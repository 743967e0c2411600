//! Link faults of an external cluster, made with the commands of its cluster file.

use anyhow::Context;
use stampede_chaos_cluster::Node;
use stampede_chaos_history::FaultStage;
use stampede_chaos_network::Direction;
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::FaultKind;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Injection, Target, partitions, poll_until, target};
use crate::limits;

impl Injection<'_> {
    /// The tool cannot see the traffic, so this takes effect when a node has lost its leader or the
    /// term has changed.
    pub(crate) async fn partition_by_commands(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let links = self
            .cluster
            .links()
            .context("the cluster file has no commands.cut and commands.heal")?;
        let all: Vec<u16> = self.cluster.nodes().iter().map(Node::id).collect();
        let directions: Vec<Direction> = partitions::directions(
            self.fault.kind,
            self.fault.choice,
            &target::nodes(targets),
            &all,
        );
        let term = targets.iter().map(|target| target.term).max().unwrap_or_default();
        links.cut(&directions).await?;
        let begun = Instant::now();
        let lasts = self.fault.lasts();
        for target in targets {
            self.record_stage(FaultStage::Injected, *target)?;
        }
        let took_effect = poll_until(lasts, || async {
            partition_is_visible(&self.cluster.statuses().await, term)
        })
        .await;
        if took_effect {
            for target in targets {
                self.record_stage(FaultStage::Effective, *target)?;
            }
        }
        if self.fault.kind == FaultKind::FlapFollower {
            while begun.elapsed() + 2 * limits::FLAP_INTERVAL < lasts {
                sleep(limits::FLAP_INTERVAL).await;
                links.join().await?;
                sleep(limits::FLAP_INTERVAL).await;
                links.cut(&directions).await?;
            }
        }
        sleep_until(begun + lasts).await;
        links.join().await?;
        for target in targets {
            self.wait_healed(*target).await?;
        }
        Ok(took_effect)
    }

    /// A node reports nothing about a slow or lossy link, so this takes effect when the commands
    /// have succeeded.
    pub(crate) async fn impair_by_commands(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let links = self
            .cluster
            .links()
            .context("the cluster file has no commands.impair and commands.restore")?;
        let all: Vec<u16> = self.cluster.nodes().iter().map(Node::id).collect();
        // Every impairment affects only the links of its single target. `SlowLeader` selects
        // exactly those links, so it is passed here whatever the fault's kind.
        let directions = partitions::directions(
            FaultKind::SlowLeader,
            self.fault.choice,
            &target::nodes(targets),
            &all,
        );
        let record =
            |stage| targets.iter().try_for_each(|target| self.record_stage(stage, *target));
        record(FaultStage::Injected)?;
        links.impair(&directions, &self.fault.impairment(), self.fault.lasts()).await?;
        record(FaultStage::Effective)?;
        sleep(self.fault.lasts()).await;
        links.join().await?;
        for target in targets {
            self.wait_healed(*target).await?;
        }
        Ok(true)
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
