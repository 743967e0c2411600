//! State of a node's repairs, for its status, readiness and metrics.

use crate::proto::storage::{Fork, HaltCause, Repair, RepairCause};

#[derive(Debug, Clone, Default, PartialEq)]
pub struct RepairReport {
    /// Set while the node does not vote as usual.
    pub current: Option<CurrentRepair>,
    /// The most recent repairs, oldest first. Those caused only by a restart are not listed.
    pub history: Vec<Repair>,
    pub fork: Option<Fork>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CurrentRepair {
    pub cause: RepairCause,
    pub detail: String,
    /// The node neither votes nor acknowledges. Otherwise it is catching up.
    pub is_waiting: bool,
    /// While there is no leader: the members that do not respond.
    pub waits_for: Vec<u64>,
    /// All members respond, and none has all entries that may have been acknowledged.
    pub is_history_lost: bool,
}

impl RepairCause {
    /// The name in the admin API, the log and the metrics.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::TornWrite => "torn_write",
            Self::LostWrites => "lost_writes",
            Self::OldCopy => "old_copy",
            Self::Corruption => "corruption",
            Self::Divergence => "divergence",
            Self::Restart => "restart",
        }
    }
}

impl HaltCause {
    /// The name in logs and metrics.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::TargetHistory => "target_history",
            Self::RestoredElsewhere => "restored_elsewhere",
        }
    }
}
