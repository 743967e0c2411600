//! Public types of [`Node`](super::Node): settings, results, status and errors.
//!
//! No openraft type leaves `consensus`.

use std::sync::Arc;
use std::time::Duration;

use stampede_domain::{FeatureLevel, LevelTooLow, Reply};
use stampede_storage::proto::RepairCause;
use stampede_storage::{LogPosition, StateDigest, StorageError};

use crate::limits;

/// The node's wall clock in Unix milliseconds: `clock::unix_ms` in production, virtual time in
/// simulation. It is read to propose an entry, to check for expired orders and to respond to a
/// peer, but never to apply an entry.
pub type Clock = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Settings that an operator may change. Fixed limits are in `limits`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeSettings {
    /// At least 1. An id is assigned once and never reused.
    pub node_id: u64,
    pub cluster_name: String,
    /// Heartbeat interval. Must be shorter than `election_timeout_min`.
    pub heartbeat: Duration,
    /// Minimum delay before a failed election is repeated. Must be shorter than
    /// `election_timeout_max`.
    pub election_timeout_min: Duration,
    /// Maximum election timeout, and also the leader's lease. The pause after a leader's machine
    /// dies is a little longer than this.
    pub election_timeout_max: Duration,
    /// Maximum number of log entries between two snapshots.
    pub snapshot_after_entries: u64,
    /// Log entries that are kept although a snapshot covers them. A node that was briefly down can
    /// then catch up from the log, and needs no snapshot.
    pub entries_kept_after_snapshot: u64,
    /// Maximum log entries in one AppendEntries message.
    pub append_entries_max: u64,
    /// Maximum command entries that this node has proposed and not yet applied.
    pub entries_in_flight_max: usize,
}

impl NodeSettings {
    /// A member that has acknowledged no heartbeat for this long counts as unreachable.
    pub(super) fn member_heard_within(&self) -> Duration {
        self.election_timeout_max.max(limits::MEMBER_CONTACT_TIMEOUT)
    }
}

/// Limits of the log, in bytes of encoded entries. The entry counts in [`NodeSettings`] apply too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogBudget {
    /// A snapshot is due once the log has grown by this many bytes since the last snapshot.
    pub snapshot_after_bytes: u64,
    /// Maximum bytes of log that are kept although the newest snapshot covers them.
    pub kept_bytes: u64,
    /// Replaces `kept_bytes` while a node that was sent a snapshot still needs older entries.
    pub catch_up_bytes: u64,
}

impl Default for LogBudget {
    fn default() -> Self {
        Self {
            snapshot_after_bytes: limits::LOG_BYTES_DEFAULT,
            kept_bytes: limits::LOG_BYTES_DEFAULT,
            catch_up_bytes: limits::CATCH_UP_LOG_BYTES_DEFAULT,
        }
    }
}

/// A Raft setting that production requires and that a test may turn off.
#[cfg(debug_assertions)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Safeguard {
    PreVote,
    QuorumLossProbe,
}

/// The repair that a node is in.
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

/// Result of one [`Node::submit`](super::Node::submit): `replies[i]` belongs to `commands[i]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Submitted {
    /// Raft term of the leader that replied.
    pub term: u64,
    pub replies: Vec<Reply>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consistency {
    /// The read sees every write that was acknowledged before it began.
    Linearizable,
    /// The read sees whatever this node has applied.
    Stale,
}

/// A view of the ledger to read from.
#[derive(Debug, Clone)]
pub struct Read<V> {
    pub view: V,
    /// Index of the last log entry that the view includes.
    pub index: u64,
    /// This node's current term.
    pub term: u64,
}

/// Failure of [`Node::submit`](super::Node::submit), classified by its possible effect.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// Nothing was or will be proposed. The request is safe to retry.
    #[error("not done: {reason}")]
    Retry { leader: Option<u64>, reason: RetryReason },
    /// The request may have taken effect, or may yet. Look it up by id, or retry.
    #[error("unknown: {reason}")]
    Unknown { leader: Option<u64>, reason: UnknownReason },
    /// A command needs a higher feature level. Nothing was proposed.
    #[error(transparent)]
    LevelTooLow(#[from] LevelTooLow),
    /// This node has stopped. The request may have taken effect.
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RetryReason {
    /// There is no leader, or the leader cannot reach a quorum.
    #[error("no leader with a quorum is known")]
    NoLeader,
    #[error("the leader is unreachable")]
    LeaderUnreachable,
    #[error("the node is overloaded: too many requests are queued")]
    Overloaded,
    /// Free disk space is below the minimum. Only new orders are rejected for this reason.
    #[error("too few nodes have enough disk space to accept new orders")]
    DiskLow,
    /// The request was admitted, but its deadline passed while it waited.
    #[error("the deadline passed before the request was processed")]
    NotInTime,
    #[error("the node is stopping")]
    Draining,
    /// This node's ledger has diverged from the majority's, or no majority agrees on one. Retry on
    /// another node.
    #[error("this node's ledger differs from another voter's, and is not known to be right")]
    LedgerDiffers,
    /// The cluster is below [`FeatureLevel::SELLING`]. The refusal is not final, because the same
    /// request may report a payment, or repeat one that took effect before the upgrade.
    #[error(
        "the cluster's feature level is too low for this program to accept writes: run `stampede \
         upgrade finalize`"
    )]
    NotFinalized,
    #[error("this node has not caught up with the leader yet")]
    CatchingUp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnknownReason {
    /// The request was proposed, but the deadline passed before the result arrived.
    #[error("no response before the deadline")]
    Deadline,
    #[error("the leader changed while the request was in flight")]
    LeaderChanged,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The read is safe to retry.
    #[error("not done: {reason}")]
    Retry { leader: Option<u64>, reason: RetryReason },
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    #[error("settings: {0}")]
    Settings(String),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("consensus: {0}")]
    Consensus(String),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InitError {
    #[error("the cluster is already initialised")]
    AlreadyInitialized,
    /// The member list is invalid.
    #[error("members: {0}")]
    Members(String),
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// Only the leader can transfer leadership.
    #[error("this node is not the leader")]
    NotLeader { leader: Option<u64> },
    /// The target is not a voter, its ledger has diverged, or it could not win an election.
    #[error("node {0} is not eligible to take over leadership")]
    NotEligible(u64),
    /// No other voter is caught up, or the target did not take over in time. This node may still be
    /// the leader.
    #[error("leadership was not transferred before the deadline")]
    Deadline,
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The deadline passed. The node goes on building the snapshot in the background.
    #[error("the snapshot was not built before the deadline")]
    Deadline,
    #[error("no log entry has been applied yet")]
    NothingApplied,
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ExportError {
    /// The requested entries have been purged.
    #[error("the log starts at index {first_index}")]
    Purged { first_index: u64 },
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// Failure to handle a peer's RPC.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// The RPC was rejected and had no effect: for example an undecodable message, or a read that
    /// no quorum confirmed.
    #[error("refused: {0}")]
    Refused(String),
    /// The RPC may have taken effect.
    #[error("unknown: {0}")]
    Unknown(String),
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The node has neither a log nor a vote. It waits for `initialize`, or for a leader's first
    /// message.
    Uninitialized,
    Learner,
    Follower,
    Candidate,
    Leader,
    Shutdown,
}

/// This node's view of the cluster, read without waiting. Each field is accurate, but the fields
/// may be sampled at slightly different moments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeStatus {
    pub node_id: u64,
    pub role: Role,
    pub term: u64,
    /// The node that this node voted for in `term`.
    pub voted_for: Option<u64>,
    /// The last known leader. It can stay set long after that node has died, because Pre-Vote keeps
    /// the term unchanged.
    pub leader: Option<u64>,
    /// This node is in contact with a leader: see
    /// [`Node::hears_leader`](super::Node::hears_leader).
    pub hears_leader: bool,
    pub last_log_index: Option<u64>,
    pub committed: Option<LogPosition>,
    /// Commit position that the leader last reported. It is ahead of `committed` while this node's
    /// log lacks entries.
    pub leader_committed: Option<LogPosition>,
    pub applied: Option<LogPosition>,
    pub snapshot: Option<LogPosition>,
    pub purged: Option<LogPosition>,
    /// State digest at `applied`.
    pub digest: StateDigest,
    /// Feature level in force at `applied`.
    pub level: FeatureLevel,
    /// The highest feature level that this node supports.
    pub supported_level: FeatureLevel,
    pub members: Vec<MemberStatus>,
    /// The cluster is in a joint configuration: a membership change is in progress.
    pub joint: bool,
    /// According to the applied log, this node was removed from the cluster. Removal is permanent.
    pub removed: bool,
    /// The cluster has been initialised, as far as this node knows.
    pub initialized: bool,
    /// This node is drained or stopping.
    pub draining: bool,
    /// This node's free disk space is below the minimum.
    pub disk_low: bool,
    /// The leader rejects new orders, on every node, because too few nodes have enough disk space.
    pub refuses_new_orders: bool,
    /// A snapshot is arriving that is ahead of the ledger. Meanwhile the node refuses calls.
    pub awaits_snapshot: bool,
    /// The members' ledgers differ and no majority agrees, so the correct one is unknown.
    pub ledgers_disagree: bool,
    /// Only the leader knows the voters' clocks.
    pub clocks: Option<ClockStatus>,
    /// The fatal error that stopped the node, if any. The node must be restarted or replaced.
    pub fatal: Option<String>,
}

/// How cluster time relates to the voters' clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockStatus {
    /// The time that a quorum of the clocks has reached, in Unix milliseconds.
    pub quorum_ms: u64,
    /// How far that is ahead of cluster time, because the leader has not followed a jump.
    pub refused_ms: u64,
    /// The jump happened while the node was down, so it proposes nothing.
    pub awaits_confirmation: bool,
}

impl NodeStatus {
    #[must_use]
    pub fn leads(&self) -> bool {
        self.role == Role::Leader
    }

    /// Number of entries known to be committed but not applied here, including those that this node
    /// has not received yet.
    #[must_use]
    pub fn apply_lag(&self) -> u64 {
        let index = |position: Option<LogPosition>| position.map_or(0, |position| position.index);
        index(self.committed).max(index(self.leader_committed)).saturating_sub(index(self.applied))
    }

    /// [`MemberStatus::ledger_differs`] for this node.
    #[must_use]
    pub fn ledger_differs(&self) -> Option<u64> {
        self.members.iter().find(|member| member.node_id == self.node_id)?.ledger_differs
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    pub node_id: u64,
    pub peer_address: String,
    pub client_address: String,
    pub voter: bool,
    /// On the leader: whether the member has responded recently.
    pub heard: Option<bool>,
    /// On the leader: the last log index known to be on the member's disk.
    pub matched: Option<u64>,
    /// On the leader: how far the member's clock is ahead of cluster time, in milliseconds.
    pub clock_ahead_ms: Option<i64>,
    /// On the leader: whether the member's free disk space is below the minimum.
    pub disk_low: Option<bool>,
    /// The log index at which this node first saw the member's ledger differ from that of a
    /// majority of the voters. `None` if it does not differ.
    pub ledger_differs: Option<u64>,
}
