//! History records about the cluster: injected faults, process events and status samples.

pub mod repair;

use super::observed::LedgerTotals;
use super::values::Text;
use repair::RepairSample;

/// A node's exit code for an invalid configuration, such as a missing node id.
/// `docs/reference/cli.md` lists all exit codes.
pub const INVALID_CONFIGURATION: i32 = 9;
/// A node's exit code for a failed read, write or sync of its disk.
pub const STORAGE_IO: i32 = 20;
/// A node's exit code for corrupt data on its disk.
pub const STORAGE_CORRUPT: i32 = 21;
/// The signal of a kill from outside the process, for example by the kernel when memory runs out.
pub const SIGKILL: i32 = 9;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultStage {
    Planned,
    /// The signal was sent.
    Injected,
    /// The fault's effect was observed, for example the exit of the process.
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

    /// Whether the node takes part in the cluster, as a voter or a learner.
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
        /// 0 for a process that the tool did not start.
        pid: u32,
    },
    /// The process answered its first status call, and counts as healthy from now on.
    Ready,
    Exited {
        code: Option<i32>,
        signal: Option<i32>,
    },
}

/// A node's status at one instant.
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
    /// The state digest at `applied_index`, in hexadecimal.
    pub digest: Text,
    /// The totals at `applied_index`.
    pub totals: Option<LedgerTotals>,
    /// The member id, or 0 if the node has none yet.
    pub member: Appended,
    /// The index of the newest snapshot that this process installed from another node.
    pub installed_index: Appended,
    /// The uptime of the process.
    pub uptime_ms: Appended,
    pub repair: RepairSample,
}

impl StatusSample {
    /// The node's member id, which votes and leaders refer to. It equals the node's number until
    /// the node loses its disk and rejoins with a new id.
    #[must_use]
    pub fn member(&self) -> u64 {
        if self.member == Appended::default() { self.node.into() } else { self.member.0 }
    }
}

/// A trailing field that older histories lack. 0 means absent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Appended(pub u64);

/// A node's resource usage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Footprint {
    /// The process whose memory and descriptors were measured.
    pub pid: u32,
    pub resident_bytes: u64,
    /// The peak since the process started.
    pub resident_bytes_max: u64,
    pub descriptors: u64,
    /// The size of the Raft log on disk.
    pub log_bytes: u64,
    /// The rest of the data directory: the ledger and its snapshots.
    pub ledger_bytes: u64,
}

/// A phase of the run. It lasts until the history records the next phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    WarmUp,
    Faults,
    /// All faults are healed from here on.
    Heal,
    Ask,
    Drain,
    Scan,
    /// The tool finished its part. If the history lacks this record, the run is inconclusive.
    End,
}
