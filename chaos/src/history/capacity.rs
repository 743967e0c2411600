//! The steps and the result of a capacity search, `capacity.json`. The purchases' calls are in the
//! history, like all others.

use std::collections::BTreeMap;
use std::io;

use serde::{Deserialize, Serialize};
use stampede_chaos_util::stats::{duration, float, grouped};

use super::final_state::read_if_present;
use super::folder::RunFolder;

const FILE: &str = "capacity.json";

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Capacity {
    /// The highest rate of purchases that met the goal, or 0.
    pub per_s: u32,
    /// The cluster may take more, because something else limited the search.
    pub is_lower_bound: bool,
    pub limit: Limit,
    /// The limit in words.
    pub reason: String,
    pub p99_goal_ms: u64,
    pub nodes_down: Vec<u16>,
    pub through_balancer: bool,
    /// The nodes run on the tool's machine.
    pub shares_cores: bool,
    /// In the order in which they ran.
    pub steps: Vec<Step>,
}

/// The reason why the rate is not higher. `docs/drills/capacity.md` explains each.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Limit {
    P99,
    Backlog,
    Shed,
    FailedCalls,
    Quota,
    Stock,
    NodeCpu,
    NodeDisk,
    Tool,
    SharedCpu,
    MaxRate,
    MaxPurchases,
    DiskSpace,
    NodeNotDown,
    #[default]
    Stopped,
}

/// Purchases at one rate.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Step {
    pub offered_per_s: u32,
    /// Purchases that succeeded while buyers arrived, without the start of the step.
    pub served_per_s: u32,
    pub purchases: u32,
    /// From the intended arrival until the buyer saw the stamp. A failed purchase never ends, so
    /// this is `None` if over 1 % failed.
    pub p99_ms: Option<f64>,
    /// The number of failed purchases, by reason.
    pub failures: BTreeMap<String, u32>,
    pub is_met: bool,
    /// The p99 of the time from an intended arrival until the tool began the purchase.
    pub tool_lag_ms: f64,
    /// The calls that waited in the tool, because its connections were full.
    pub queued_calls: u64,
    /// The CPU use of the tool's machine.
    pub machine_cpu_percent: u64,
    /// The nodes that gave their metrics.
    pub nodes: Vec<NodeUsage>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct NodeUsage {
    pub node: u16,
    pub cores_used: f64,
    /// The threads that serve clients. By default a node has one for each core.
    pub threads: f64,
    /// The slowest sync of the Raft log took longer than this.
    pub slowest_sync_ms: f64,
}

impl Capacity {
    pub fn write(&self, folder: &RunFolder) -> io::Result<()> {
        std::fs::write(folder.root().join(FILE), serde_json::to_vec_pretty(self)?)
    }

    pub fn read(folder: &RunFolder) -> io::Result<Option<Self>> {
        read_if_present(&folder.root().join(FILE))
    }

    #[must_use]
    pub fn headline(&self) -> String {
        let bound = if self.is_lower_bound { "at least " } else { "" };
        match self.per_s {
            0 if self.steps.is_empty() => "not measured".to_owned(),
            0 => "no rate met the goal".to_owned(),
            per_s => format!("{bound}{} purchases a second", grouped(per_s.into())),
        }
    }

    #[must_use]
    pub fn goal_text(&self) -> String {
        duration(float(self.p99_goal_ms)).replace(".00", "")
    }

    /// The conditions and the limit of the result, as labelled lines.
    #[must_use]
    pub fn lines(&self) -> Vec<(&'static str, String)> {
        let p99 = self.goal_text();
        let down: Vec<_> = self.nodes_down.iter().map(|node| format!("node {node}")).collect();
        let down = if down.is_empty() { "no node".to_owned() } else { down.join(" and ") };
        let route = if self.through_balancer { "the load balancer" } else { "direct calls" };
        let goal = format!("a p99 of {p99}, with {down} down, through {route}");

        let mut lines = vec![("goal", goal), ("limit", self.reason.clone())];
        if self.shares_cores {
            let note = "the tool shares this machine's cores with the nodes, so nodes on machines \
                        of their own may serve more";
            lines.push(("note", note.to_owned()));
        }
        lines
    }
}

impl Limit {
    /// Whether the search ended before the cluster's speed was the limit.
    #[must_use]
    pub const fn gives_lower_bound(self) -> bool {
        use Limit::{DiskSpace, MaxPurchases, MaxRate, NodeNotDown, SharedCpu, Stopped, Tool};
        matches!(
            self,
            Tool | SharedCpu | MaxRate | MaxPurchases | DiskSpace | NodeNotDown | Stopped
        )
    }
}

impl Step {
    #[must_use]
    pub const fn result(&self) -> &'static str {
        if self.is_met { "met" } else { "missed" }
    }

    #[must_use]
    pub fn failed(&self) -> u32 {
        self.failures.values().sum()
    }

    #[must_use]
    pub fn p99_text(&self) -> String {
        self.p99_ms.map_or_else(|| "-".to_owned(), duration)
    }
}
