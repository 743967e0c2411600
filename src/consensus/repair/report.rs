//! State of a node's repairs, for its status, readiness and metrics.

use stampede_storage::proto::{Fork, Repair};

use crate::api::CurrentRepair;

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
