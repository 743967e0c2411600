//! Loss of the leader's machine in a power cut that also tears other logs.
//!
//! The other nodes must wait for the lost member until an operator gives it up. The torn writes
//! were never acknowledged, so the checker accepts no loss of data. The lost node then joins as a
//! new member.

use anyhow::Context;
use stampede_chaos_cluster::Node;
use stampede_chaos_cluster::limits::CAUGHT_UP_WITHIN;
use stampede_chaos_collect as collect;
use stampede_chaos_history::FaultStage;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::sleep;

use super::target::{all_statuses, split_leader};
use super::{Injection, Target, poll_until};
use crate::limits;

impl Injection<'_> {
    /// Takes effect when `member give-up` has removed a member that the cluster waited for. Only
    /// the lost node is recorded as hit; the history has the exits of the others.
    pub(crate) async fn give_up_member(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let commands =
            self.cluster.member_commands().context("the tool did not start these nodes")?;
        let (absent, rest) = split_leader(targets)?;
        let node = self.cluster.node(absent.node);
        let Some(status) = node.status_patiently().await else { return Ok(false) };
        let member = status.node_id;
        // Tear so many logs that the nodes with intact logs are one short of a majority. Of five
        // nodes, one is lost, two are torn and two stay intact.
        let torn = &rest[targets.len() / 2..];

        self.kill_together(targets).await?;
        for target in torn {
            self.tear_in_power_cut(*target)?;
        }
        self.restart(&rest).await?;
        if !self.waits_for(self.cluster.node(torn[0].node), member).await? {
            self.report(&format!(
                "node {} has a torn log, but did not wait for member {member}",
                torn[0].node
            ));
            self.restart(&[absent]).await?;
            return Ok(false);
        }

        self.record_stage(FaultStage::Injected, absent)?;
        node.lose_disk()?;
        sleep(self.fault.lasts()).await;
        commands.give_up(member).await?;
        self.record_stage(FaultStage::Effective, absent)?;
        for target in &rest {
            self.wait_repaired(self.cluster.node(target.node)).await?;
        }

        let learner = self.join_as_learner(node, member).await?;
        // The result can be ignored: if the learner still lags, `member promote` refuses and says
        // why.
        poll_until(CAUGHT_UP_WITHIN, || self.has_no_lagging_node()).await;
        commands.promote(learner).await?;
        self.wait_for_vote(node).await?;
        self.wait_healed(absent).await?;
        Ok(true)
    }

    async fn has_no_lagging_node(&self) -> bool {
        let Some(statuses) = all_statuses(self.cluster).await else { return false };
        let applied: Vec<u64> = statuses.iter().map(|(_, status)| status.applied_index).collect();
        let newest = applied.iter().copied().max().unwrap_or_default();
        applied.iter().all(|index| newest - index <= limits::PROMOTE_LAG_ENTRIES_MAX)
    }

    /// Polls until the node reports that it waits for `member` and for no other member. Returns
    /// false on a timeout.
    async fn waits_for(&self, node: &Node, member: u64) -> anyhow::Result<bool> {
        let end = Deadline::after(limits::MISTAKE_NOTICED_WITHIN);
        while !end.has_passed() {
            let status = collect::recorded_status(node, self.recorder).await?;
            let repair = status.and_then(|status| status.repair);
            if repair.is_some_and(|repair| repair.waits_for == [member]) {
                return Ok(true);
            }
            sleep(limits::REPAIR_POLL_INTERVAL).await;
        }
        Ok(false)
    }
}
