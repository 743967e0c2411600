//! History records about the cluster: injected faults, process events and status samples.

use super::observed::LedgerTotals;
use super::values::Text;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultStage {
    Planned,
    /// The signal was sent.
    Injected,
    /// It was seen to have hurt (the process is gone).
    Effective,
    Healed,
}

/// One step of one fault at one node. A fault that hits several nodes has a record for each, under
/// one number.
#[derive(Debug, Clone, PartialEq)]
pub struct FaultEvent {
    pub at_ns: u64,
    /// Number in the run's plan.
    pub fault: u32,
    pub stage: FaultStage,
    /// As in the scenario, such as `kill-leader`.
    pub kind: Text,
    pub node: u16,
    /// The target's role and term when the fault fired.
    pub role: NodeRole,
    pub term: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum NodeRole {
    #[default]
    Unknown,
    Uninitialized,
    Learner,
    Follower,
    Candidate,
    Leader,
    Shutdown,
}

impl NodeRole {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Uninitialized => "uninitialized",
            Self::Learner => "learner",
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
            Self::Shutdown => "shutdown",
        }
    }

    #[must_use]
    pub const fn has_vote(self) -> bool {
        matches!(self, Self::Follower | Self::Candidate | Self::Leader)
    }

    /// Of the cluster's work, with a vote or without.
    #[must_use]
    pub const fn takes_part(self) -> bool {
        matches!(self, Self::Learner) || self.has_vote()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProcessEvent {
    pub at_ns: u64,
    pub node: u16,
    pub step: ProcessStep,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessStep {
    Started {
        /// 0: a process that the tool did not start itself.
        pid: u32,
    },
    /// It answered its first status call since it started: from here it counts as healthy.
    Ready,
    Exited {
        code: Option<i32>,
        signal: Option<i32>,
    },
}

/// What one node said of itself, at once.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StatusSample {
    pub at_ns: u64,
    pub node: u16,
    pub role: NodeRole,
    pub term: u64,
    pub voted_for: u64,
    pub leader: u64,
    pub last_log_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    pub purged_index: u64,
    /// At `applied_index`, hexadecimal.
    pub digest: Text,
    /// At `applied_index`.
    pub totals: Option<LedgerTotals>,
    /// Not told by a node that has no id yet.
    pub member: Appended,
    /// Of the newest snapshot that this process took over from another node.
    pub installed_index: Appended,
    /// Of the process.
    pub uptime_ms: Appended,
}

impl StatusSample {
    /// The id under which the node is a member of the cluster, by which votes and leaders are
    /// named. A node that lost its disk comes back under another one; before that it is the node's
    /// own number.
    #[must_use]
    pub fn member(&self) -> u64 {
        if self.member == Appended::default() { self.node.into() } else { self.member.0 }
    }
}

/// A number at the end of its record, which histories of earlier versions lack. 0: not told.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Appended(pub u64);

/// What a node has taken of the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Footprint {
    /// Of the process that has the memory and the descriptors.
    pub pid: u32,
    pub resident_bytes: u64,
    /// At any time since its start.
    pub resident_bytes_max: u64,
    pub descriptors: u64,
    /// On the disk.
    pub log_bytes: u64,
    /// All else of its data directory: the ledger and its snapshots.
    pub ledger_bytes: u64,
}

/// A phase lasts until the next mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    WarmUp,
    Faults,
    /// All faults are healed from here on.
    Heal,
    Ask,
    Drain,
    Scan,
    /// The tool finished its part. Without it the run is inconclusive.
    End,
}
