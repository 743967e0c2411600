//! Persistent storage of the Raft log and the ledger, on RocksDB.
//!
//! The data directory has two stores, each a separate RocksDB. The *log* (`log/`) syncs every write
//! before acknowledging it. The *ledger* (`ledger/`) buffers its writes, and flushes them later.
//! Applies lost in a crash are replayed from the log, which is never purged beyond a durable
//! snapshot.
//!
//! Consensus uses the stores through [`LogStore`] and [`LedgerStore`]. The simulation has its own
//! implementations, which lose unsynced writes. Every [`StorageError`] is fatal: the node reports
//! it and stops, or restarts to repair itself.

pub mod apply;
pub mod audit;
mod audit_record;
pub mod codec;
pub mod crash_point;
pub mod data_dir;
mod diagnostics;
pub mod digest;
mod files;
mod format;
mod identity_file;
pub mod keys;
pub mod ledger;
pub mod limits;
pub mod log;
mod memory_budget;
pub mod metrics;
pub mod offline;
mod parallel;
mod planted;
pub mod proto;
mod sort;
mod stats;
mod wal;

use std::future::Future;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

pub use apply::{AppliedEntry, apply_entry};
pub use audit_record::AuditHash;
use bytes::Bytes;
pub use data_dir::DataDir;
pub use diagnostics::{StoreDiagnostics, read_file_tail};
pub use ledger::snapshot::{RocksSnapshot, SnapshotReceiver};
pub use ledger::{
    BalancePage, DueTotal, EndedState, EventEntries, LedgerScan, OrderPayments, Page, PageBudget,
    RefundsDue, RocksLedger, RocksView, SalesRows, SalesSum, SortedKeys, SpellingSearch,
    StampCursor, StampQuery, TrailCommand, TrailList, UsedStamp, count_reads,
};
pub use log::RocksLog;
pub use log::integrity::{NoRepair, RepairPolicy};
pub use memory_budget::MemoryBudget;
use stampede_domain::cluster::{ClusterCommand, ClusterState};
use stampede_domain::{Command, DrillId, FeatureLevel, LedgerTime, LedgerView, Reply};
pub use stats::{DiskStats, StoreStats};

pub use crate::proto::{AppliedMembership, LogPosition, Membership, Vote};
use crate::proto::{Integrity, MemberMark, MemberNode};

/// A fatal storage failure. It is never retried, and never treated as missing data.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    /// A read, write or sync failed.
    #[error("failed to {operation}: {cause}")]
    Io { operation: &'static str, cause: String },
    /// The stored data is damaged: it differs from what was written.
    #[error("{what} is corrupt: {cause}")]
    Corrupt { what: String, cause: String },
    /// The data is intact but cannot be used: the log and the ledger are inconsistent, or the
    /// directory is locked, belongs to another node or has an unsupported format.
    #[error("{0}")]
    Unusable(String),
}

/// A failure to open a data directory, with the cases that have a remedy of their own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OpenError {
    /// A restore into this directory is running, or was interrupted.
    UnfinishedRestore(PathBuf),
    /// Only the last write to the log is damaged, and [`log::LogRepair`] can cut it.
    TornWrite {
        cause: String,
    },
    /// The directory has lost data, and the node may not repair itself.
    NotRepaired {
        error: StorageError,
        obstacle: NoRepair,
    },
    /// The ledger lacks entries that the log has purged.
    Gap(StorageError),
    Other(StorageError),
}

impl From<StorageError> for OpenError {
    fn from(error: StorageError) -> Self {
        Self::Other(error)
    }
}

impl OpenError {
    /// Converts to a [`StorageError`]. This is not a `From` implementation, because that would
    /// break the type inference of `?`.
    pub fn into_storage_error(self) -> StorageError {
        match self {
            Self::UnfinishedRestore(path) => {
                StorageError::Unusable(format!("{} holds an unfinished restore", path.display()))
            }
            Self::TornWrite { cause } => {
                StorageError::Corrupt { what: log::LAST_WRITE.to_owned(), cause }
            }
            Self::NotRepaired { error, .. } | Self::Gap(error) | Self::Other(error) => error,
        }
    }
}

/// One encoded [`crate::proto::LogEntry`].
#[derive(Debug, Clone)]
pub struct LogRecord {
    pub index: u64,
    pub bytes: Bytes,
}

/// A write to the log. Writes become durable in the order in which they were submitted.
#[derive(Debug)]
pub enum LogWrite {
    /// Appends consecutive records after the last one.
    Append(Vec<LogRecord>),
    /// Deletes `from_index` and everything after it.
    Truncate {
        from_index: u64,
    },
    /// Deletes everything up to and including `through`.
    Purge {
        through: LogPosition,
    },
    SaveVote(Vote),
    SaveCommitted(Option<LogPosition>),
}

/// Called once, after the write is synced or has failed. After one failure every later write fails
/// too.
pub type WriteCallback = Box<dyn FnOnce(Result<(), StorageError>) + Send>;

/// The state of a log when it is opened.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LogState {
    pub vote: Option<Vote>,
    pub committed: Option<LogPosition>,
    pub purged: Option<LogPosition>,
    /// The position of the last record, or `purged` if the log is empty.
    pub last: Option<LogPosition>,
}

/// The durable Raft log: a FIFO queue of writes, each acknowledged after its sync.
pub trait LogStore: Clone + Send + Sync + 'static {
    /// Queues `write` and returns at once.
    fn write(&self, write: LogWrite, done: WriteCallback);

    /// Queues a save of the commit position, and then `write`. A store may do both in one step.
    fn write_after_commit(&self, committed: LogPosition, write: LogWrite, done: WriteCallback) {
        self.write(LogWrite::SaveCommitted(Some(committed)), Box::new(|_| ()));
        self.write(write, done);
    }

    /// Returns the durable state. Call it at start-up, before the first write.
    fn state(&self) -> impl Future<Output = Result<LogState, StorageError>> + Send;

    /// Returns the records of `range` that are on disk, in order and without gaps. Records are
    /// missing at the start only if they were purged. Records that are still queued may be missing
    /// at the end, so the caller keeps those in memory.
    fn read(
        &self,
        range: Range<u64>,
    ) -> impl Future<Output = Result<Vec<LogRecord>, StorageError>> + Send;

    /// The time that a sync typically takes at present.
    fn sync_time(&self) -> Duration;

    /// The rules for automatic repairs.
    fn repair_policy(&self) -> RepairPolicy;

    /// The durable record of this node's starts, repairs and forks.
    fn integrity(&self) -> Integrity;

    /// Durably changes the record that [`Self::integrity`] returns.
    fn update_integrity(
        &self,
        change: impl FnOnce(&mut Integrity) + Send + 'static,
    ) -> impl Future<Output = Result<(), StorageError>> + Send;

    /// Returns the progress records that were saved last. A crash may lose the latest save, in
    /// which case this returns older records.
    fn progress_records(&self) -> Vec<MemberMark>;

    /// Saves the progress records in the background, and returns at once.
    fn save_progress_records(&self, members: Vec<MemberMark>);
}

/// A committed entry, to be applied.
#[derive(Debug, Clone)]
pub struct CommittedEntry {
    pub position: LogPosition,
    pub body: EntryBody,
}

#[derive(Debug, Clone)]
#[expect(clippy::large_enum_variant, reason = "nearly every entry has commands")]
pub enum EntryBody {
    Blank,
    Commands(CommandBatch),
    Membership(Membership),
}

/// The commands of one entry and the leader's timestamp. `apply` clamps the timestamp, so ledger
/// time never goes back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandBatch {
    pub proposed_at: LedgerTime,
    pub commands: Vec<Command>,
    /// A cluster command. If it is set, `commands` is empty.
    pub cluster: Option<ClusterCommand>,
    /// The encoded batch. The leader encodes it once, and the log, the peers and the audit record
    /// keep these bytes unchanged.
    encoded: Bytes,
}

impl CommandBatch {
    #[must_use]
    pub fn new(proposed_at: LedgerTime, commands: Vec<Command>) -> Self {
        let encoded = codec::encode_commands(proposed_at, &commands, None);
        Self { proposed_at, commands, cluster: None, encoded }
    }

    #[must_use]
    pub fn of_cluster(proposed_at: LedgerTime, command: ClusterCommand) -> Self {
        let encoded = codec::encode_commands(proposed_at, &[], Some(&command));
        Self { proposed_at, commands: Vec::new(), cluster: Some(command), encoded }
    }

    /// # Errors
    /// [`StorageError::Corrupt`] if the bytes are not a batch, a command violates a limit, or the
    /// batch has too many commands.
    pub fn decode(encoded: Bytes) -> Result<Self, StorageError> {
        let (proposed_at, commands, cluster) = codec::decode_commands(&encoded)?;
        Ok(Self { proposed_at, commands, cluster, encoded })
    }

    #[must_use]
    pub fn encoded(&self) -> &Bytes {
        &self.encoded
    }
}

/// The ledger's metadata, updated in the same write as its records.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LedgerMeta {
    pub applied: Option<LogPosition>,
    pub membership: Option<AppliedMembership>,
    pub digest: StateDigest,
    /// The hash of the newest audit record.
    pub audit_head: AuditHash,
    /// Join tokens, allocated node ids and the feature level.
    pub cluster: ClusterState,
}

impl LedgerMeta {
    /// The voters and learners of the applied membership.
    #[must_use]
    pub fn members(&self) -> &[MemberNode] {
        self.membership.as_ref().map_or(&[], AppliedMembership::members)
    }

    /// The log index of the applied membership.
    #[must_use]
    pub fn membership_index(&self) -> u64 {
        self.membership.as_ref().map_or(0, AppliedMembership::index)
    }

    /// See [`ClusterState::next_node_id`].
    #[must_use]
    pub fn next_node_id(&self) -> u64 {
        self.cluster.next_node_id(self.members().iter().map(|member| member.node_id))
    }

    /// See [`ClusterState::was_removed`].
    #[must_use]
    pub fn was_removed(&self, node_id: u64) -> bool {
        self.cluster.was_removed(node_id, self.members().iter().map(|member| member.node_id))
    }
}

impl AppliedMembership {
    /// The voters and learners.
    #[must_use]
    pub fn members(&self) -> &[MemberNode] {
        self.membership.as_ref().map_or(&[], |membership| &membership.nodes)
    }

    /// The log index of the entry that set this membership.
    #[must_use]
    pub fn index(&self) -> u64 {
        self.position.map_or(0, |position| position.index)
    }
}

/// The sum of the hashes of every key and record. Equal contents give equal digests, whatever the
/// order of the writes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StateDigest(pub [u64; 4]);

/// One state of the ledger.
pub trait LedgerState: LedgerView<Error = StorageError> {
    /// The metadata that was written with this state's records.
    fn meta(&self) -> &LedgerMeta;

    /// The same state, showing the records of a drill, or `None` if the store has no drills.
    fn of_drill(&self, drill: DrillId) -> Option<Self>
    where
        Self: Sized;

    /// The same state with its secondary indexes, or `None` if the store has none.
    fn indexed(&self) -> Option<&RocksView>;

    /// Returns a view of the same state whose look-ups fail instead of waiting for the disk.
    /// Returns `None` if the store does not support that. Do not use the view for range reads.
    fn memory_only(&self) -> Option<Self>
    where
        Self: Sized;
}

/// The durable state machine. It is a trait so that the simulation can substitute its own.
pub trait LedgerStore: Clone + Send + Sync + 'static {
    /// The state as of one log index. Later applies are not visible in it.
    type View: LedgerState + Send + Sync + 'static;
    /// A handle to the whole ledger as of one log index, ready to stream or install. Cheap to
    /// clone.
    type Snapshot: Clone + Send + Sync + 'static;

    /// The metadata as of the last apply or install.
    fn meta(&self) -> LedgerMeta;

    /// The highest feature level that this program can store and apply.
    fn supported_level(&self) -> FeatureLevel;

    /// The level that a program must support to open this node's data.
    fn pledged_level(&self) -> FeatureLevel;

    /// Durably raises [`Self::pledged_level`] to `level`. Call it before the log or the ledger
    /// receives anything of that level. Fails with [`StorageError::Unusable`] above
    /// [`Self::supported_level`].
    fn pledge_level(
        &self,
        level: FeatureLevel,
    ) -> impl Future<Output = Result<(), StorageError>> + Send;

    /// Applies consecutive entries in one atomic write. Returns one vector of replies per entry.
    fn apply(
        &self,
        entries: Vec<CommittedEntry>,
    ) -> impl Future<Output = Result<Vec<Vec<Reply>>, StorageError>> + Send;

    fn view(&self) -> Self::View;

    /// Returns whether any unpaid order can expire at `now`. After an error the ledger applies
    /// nothing more, as after a failed `apply`.
    fn has_expired(
        &self,
        now: LedgerTime,
    ) -> impl Future<Output = Result<bool, StorageError>> + Send;

    /// Returns the drills that have an unpaid order that can expire at the given time. Errors have
    /// the same effect as in [`Self::has_expired`].
    fn drills_with_expired(
        &self,
        now: LedgerTime,
    ) -> impl Future<Output = Result<Vec<DrillId>, StorageError>> + Send;

    /// The digest after each of the most recently applied entries, oldest first.
    fn recent_digests(&self) -> Vec<(u64, StateDigest)>;

    /// Returns the stored audit record at log index `index`. It reads `snapshot` if one is given,
    /// and the live ledger otherwise. Returns `None` if that state does not include the entry.
    fn audit_record(
        &self,
        snapshot: Option<&Self::Snapshot>,
        index: u64,
    ) -> impl Future<Output = Result<Option<Vec<u8>>, StorageError>> + Send;

    /// Builds a snapshot of the state at the time of the call. It is durable when the future
    /// resolves.
    fn build_snapshot(
        &self,
    ) -> impl Future<Output = Result<(LedgerMeta, Self::Snapshot), StorageError>> + Send;

    /// Returns a handle to the newest durable snapshot, without any I/O.
    fn current_snapshot(&self) -> Option<(LedgerMeta, Self::Snapshot)>;

    /// Verifies a received snapshot against its digest, then replaces the ledger with it. On an
    /// error the old ledger remains.
    fn install_snapshot(
        &self,
        snapshot: Self::Snapshot,
    ) -> impl Future<Output = Result<LedgerMeta, StorageError>> + Send;
}
