//! State of a node's repairs, for its status, readiness and metrics.

use stampede_storage::proto::{Fork, Repair, RepairCause};

#[derive(Debug, Clone, Default, PartialEq)]
pub struct RepairReport {
    /// Set while the node does not vote as usual.
    pub current: Option<CurrentRepair>,
    /// The most recent repairs, oldest first. Those caused only by a restart are not listed.
    pub history: Vec<Repair>,
    pub fork: Option<Fork>,
    /// The members that an operator has given up, removed or not.
    pub given_up: Vec<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CurrentRepair {
    pub cause: RepairCause,
    pub detail: String,
    /// True while the node neither votes nor acknowledges entries. False once it is catching up.
    pub is_waiting: bool,
    /// While there is no leader: the members that do not respond. Members that are given up are
    /// listed only if the remaining voters are no majority.
    pub waits_for: Vec<u64>,
    /// All remaining members respond, and none has all entries that may have been acknowledged.
    pub is_history_lost: bool,
}
