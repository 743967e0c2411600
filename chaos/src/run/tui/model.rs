//! View model of the terminal view. `watcher` builds it and `draw` renders it.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use stampede_chaos_history::NodeRole;
use stampede_chaos_network::{Direction, LinkState};

/// Seconds that the two sparklines cover.
pub(crate) const CURVE_SECONDS: usize = 60;

#[derive(Debug, Clone, Default)]
pub(crate) struct Model {
    /// The scenario's name and the seed.
    pub title: String,
    pub phase: &'static str,
    /// The time since the start of the run. All times in the model come from the run's clock.
    pub elapsed: Duration,
    pub nodes: Vec<NodeRow>,
    /// `None` if the nodes connect directly, without the tool's network.
    pub links: Option<BTreeMap<Direction, LinkState>>,
    pub faults: Faults,
    pub traffic: Traffic,
    /// One line for each guard, with its current value and its limit.
    pub guards: Vec<String>,
    pub lights: Vec<Indicator>,
}

#[derive(Debug, Clone)]
pub(crate) struct NodeRow {
    pub node: u16,
    pub state: NodeState,
    /// The node's last status, which is current if the node responds.
    pub said: Option<NodeStatus>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum NodeState {
    Up,
    /// Isolated from all peers in at least one direction. It still responds to admin calls.
    Cut,
    /// A fault stopped its process.
    Paused,
    /// The process is running but does not respond.
    Silent,
    #[default]
    Down,
}

impl NodeState {
    #[must_use]
    pub(crate) fn answers(self) -> bool {
        matches!(self, Self::Up | Self::Cut)
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct NodeStatus {
    /// The member id, which differs from the node's number after it has lost its disk.
    pub member: u64,
    pub role: NodeRole,
    pub term: u64,
    pub last_log_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    /// Entries of the longest log that this node has not applied.
    pub behind: u64,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Faults {
    /// One line for each active fault: number, kind, targets, age, and whether it took effect.
    pub on: Vec<String>,
    pub landed: usize,
    pub planned: usize,
    pub required: u32,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Traffic {
    /// Orders issued in each of the last seconds, the newest last.
    pub issued_per_s: VecDeque<u64>,
    /// The p99 of each second; `None` if no order got a response in it.
    pub p99_ms: VecDeque<Option<u64>>,
    pub placed: u64,
    pub issued: u64,
    /// Requests whose outcome is unknown now.
    pub unknown: u64,
    /// Arrivals that the tool could not start.
    pub shed: u64,
}

/// Live estimate of one invariant. The checker decides later, from the history.
#[derive(Debug, Clone)]
pub(crate) struct Indicator {
    /// The invariant's id.
    pub invariant: &'static str,
    pub what: &'static str,
    pub shows: IndicatorState,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum IndicatorState {
    /// There is no data, for this reason.
    Nothing(String),
    /// The invariant has held so far. The text says what was checked.
    Held(String),
    /// The first violation and its time. This state is final.
    Broken { at: Duration, seen: String },
}
