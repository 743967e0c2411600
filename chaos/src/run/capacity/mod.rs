//! The capacity search, which replaces the arrivals and the faults of a drill. See
//! `docs/drills/capacity.md`.
//!
//! `search` chooses each rate, `traffic::steps` offers it, and `limit` says why a step missed the
//! goal. The guards, the phases after the heal and the checker are those of every drill.

mod down;
mod limit;
mod search;
mod usage;

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Context;
use stampede_chaos_cluster::{Cluster, Node, Nodes};
use stampede_chaos_history::capacity::{Capacity, Limit, Step};
use stampede_chaos_history::{FaultStage, RunFolder};
use stampede_chaos_traffic::limits::FRESH_ORDERS;
use stampede_chaos_traffic::steps::{Buyers, buyers_in};
use stampede_chaos_util::stats::{float, grouped};

use crate::limits;
use crate::progress::Progress;
use down::Down;
use search::Search;
use usage::Reading;

/// The question that a search answers, and the bounds of its load.
#[derive(Debug, Clone, Copy)]
pub struct Goal {
    pub p99: Duration,
    /// The nodes that must be down, including those that already are.
    pub down: u16,
    pub step: Duration,
    pub per_s_max: u32,
    /// All orders of the run.
    pub purchases_max: u32,
}

impl Goal {
    /// The orders outside the steps: those after the heal, and one that checks a load balancer.
    const OTHER_ORDERS: u32 = FRESH_ORDERS + 1;

    /// The orders of the warm-up and the first step, without which a search measures nothing.
    #[must_use]
    pub fn purchases_min(&self) -> u32 {
        2 * buyers_in(limits::FIRST_RATE.min(self.per_s_max), self.step) + Self::OTHER_ORDERS
    }

    /// Checks that the steps may place this many orders in all. Those that are stored already
    /// count in full, because their compaction may be yet to come.
    fn check_room(&self, orders: u32, spare_disk_bytes: Option<f64>) -> Result<(), Ending> {
        if orders.saturating_add(Self::OTHER_ORDERS) > self.purchases_max {
            return Err((Limit::MaxPurchases, "--max-purchases allows no further step".to_owned()));
        }
        let needed_bytes = float(u64::from(orders) * limits::PURCHASE_PEAK_BYTES);
        if spare_disk_bytes.is_some_and(|spare| spare < needed_bytes) {
            let reason = "a further step could fill a node's disk to node.disk_floor";
            return Err((Limit::DiskSpace, reason.to_owned()));
        }
        Ok(())
    }
}

pub(crate) struct Searcher<'a> {
    pub(crate) goal: Goal,
    pub(crate) nodes: &'a Nodes,
    pub(crate) cluster: &'a Cluster,
    pub(crate) buyers: Buyers<'a>,
    pub(crate) folder: &'a RunFolder,
    pub(crate) progress: &'a Progress,
}

/// A limit, and its description.
type Ending = (Limit, String);

impl Searcher<'_> {
    /// Takes the nodes down, searches, and heals the cluster. Returns the reason if no majority
    /// would remain, and then does none of that.
    pub(crate) async fn run(mut self) -> anyhow::Result<Option<String>> {
        let workload = self.buyers.workload;
        let count = usize::from(self.goal.down).saturating_sub(self.cluster.absent().len());
        let (followers, term) = match down::choose(self.cluster, count).await {
            Ok(chosen) => chosen,
            Err(refusal) => return Ok(Some(refusal.to_string())),
        };

        let mut down = Down::new(self.cluster, workload.client.recorder());
        for node in followers {
            let hold = self.nodes.hold()?;
            self.progress.say(&format!("taking node {node} down ({})", hold.fault()));
            down.hold(hold, node, term).await?;
        }
        *workload.avoided_nodes.lock() = down.nodes();

        let mut capacity = Capacity {
            is_lower_bound: true,
            reason: "the run was stopped before it found the limit".to_owned(),
            p99_goal_ms: u64::try_from(self.goal.p99.as_millis())?,
            nodes_down: down.nodes(),
            through_balancer: workload.client.has_balancer(),
            shares_cores: self.nodes.share_cores(),
            ..Capacity::default()
        };
        (capacity.limit, capacity.reason) = self.search(&down, &mut capacity).await?;
        capacity.is_lower_bound = capacity.limit.gives_lower_bound();
        capacity.write(self.folder).context("writing capacity.json")?;

        self.progress.say("healing the cluster, and checking every purchase");
        self.cluster.heal().await?;
        down.record_all(FaultStage::Healed)?;
        workload.avoided_nodes.lock().clear();
        Ok(None)
    }

    /// Saves the result after each step, so that a stopped run has its steps too.
    async fn search(&mut self, down: &Down<'_>, capacity: &mut Capacity) -> anyhow::Result<Ending> {
        if !down.takes_effect().await? {
            return Ok(not_down());
        }

        let p99 = capacity.goal_text();
        self.progress.say(&format!("each step must keep up with its rate, within a p99 of {p99}"));
        let mut search = Search::new(self.goal.per_s_max);
        // The first step does not count. It opens the connections, and gives a load balancer time
        // to notice the nodes that are down.
        let mut is_warm = false;
        while let Some(per_s) = search.next_rate() {
            let step = match self.step(per_s, down).await {
                Ok(step) => step,
                Err(ending) => return Ok(ending),
            };
            self.progress.say(&progress_line(&step, is_warm));
            if std::mem::replace(&mut is_warm, true) {
                search.record(per_s, step.is_met);
                capacity.steps.push(step);
                capacity.per_s = search.met().unwrap_or(0);
            }
            capacity.write(self.folder).context("writing capacity.json")?;

            if !self.buyers.workload.wait_finished(Duration::ZERO).await {
                let waited_s = limits::STEP_DRAIN_DEADLINE.as_secs();
                let reason =
                    format!("purchases still waited {waited_s} s after a step at {per_s}/s");
                return Ok((Limit::Stopped, reason));
            }
        }

        let is_at_limit =
            |step: &&Step| Some(step.offered_per_s) == search.missed() && !step.is_met;
        Ok(match capacity.steps.iter().rfind(is_at_limit) {
            Some(step) => limit::diagnose(capacity, step),
            None => (Limit::MaxRate, "--max-rate allows no higher rate".to_owned()),
        })
    }

    /// Offers one rate, unless the search must end.
    async fn step(&mut self, per_s: u32, down: &Down<'_>) -> Result<Step, Ending> {
        let workload = self.buyers.workload;
        let avoided = down.nodes();
        let nodes = self.cluster.nodes().iter();
        let nodes: Vec<&Node> = nodes.filter(|node| !avoided.contains(&node.id())).collect();

        let before = Reading::take(&nodes).await;
        let orders = self.buyers.arrived.saturating_add(buyers_in(per_s, self.goal.step));
        self.goal.check_room(orders, before.spare_disk_bytes())?;

        let purchases = tokio::select! {
            purchases = self.buyers.arrive(per_s, self.goal.step, self.goal.p99) => purchases,
            () = down.wait_until(false) => return Err(not_down()),
        };
        let after = Reading::take(&nodes).await;

        workload.wait_finished(limits::STEP_DRAIN_DEADLINE).await;
        if down.are_down().await == Some(false) {
            return Err(not_down());
        }
        let queued_calls = workload.client.queued_calls.swap(0, Ordering::Relaxed);
        Ok(after.add_to(Step { queued_calls, ..purchases.sum_up() }, &before))
    }
}

fn not_down() -> Ending {
    let reason = "a node did not stay down, as when systemd restarts it, so its step does not \
                  count: give the cluster file pause and resume, or stop the node yourself";
    (Limit::NodeNotDown, reason.to_owned())
}

fn progress_line(step: &Step, counts: bool) -> String {
    let [offered, served, failed] =
        [step.offered_per_s, step.served_per_s, step.failed()].map(|count| grouped(count.into()));
    let p99 = step.p99_text();
    let result = if counts { step.result() } else { "warm-up" };
    format!(
        "offered {offered:>6}/s  served {served:>6}/s  p99 {p99:>7}  failed {failed:>6}  {result}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_needs_room_in_the_budget_and_on_every_disk() {
        let step = Duration::from_secs(10);
        let goal = Goal { p99: step, down: 0, step, per_s_max: 300, purchases_max: 5_021 };
        let limit = |orders, spare| goal.check_room(orders, spare).err().map(|(limit, _)| limit);

        assert_eq!(goal.purchases_min(), 5_021);
        assert_eq!([limit(5_000, None), limit(5_000, Some(1e7))], [None; 2]);
        assert_eq!(limit(5_001, None), Some(Limit::MaxPurchases));
        assert_eq!(limit(5_000, Some(9e6)), Some(Limit::DiskSpace));
    }
}
