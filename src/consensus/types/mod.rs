//! The type parameters of a node, and openraft's type configuration. In the latter only the async
//! runtime stays generic, so that the simulation runs the same code.

pub(crate) mod append_checksum;
pub(crate) mod codec;
mod entry;
pub(crate) mod wire;

use std::cmp::Ordering;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use bytes::Bytes;
use codec::WireError;
pub(crate) use entry::Entry;
use openraft::impls::{ChangeMembers, InlineBatch, OneshotResponder, leader_id_std};
use openraft::vote::RaftLeaderId;
use openraft::vote::leader_id_std::CommittedLeaderId;
use openraft::{AnyError, AsyncRuntime, OptionalSend, RaftTypeConfig};
use parking_lot::Mutex;
use stampede_base::trace::Spans;
use stampede_domain::cluster::ClusterCommand;
use stampede_domain::{FeatureLevel, Reply};
use stampede_storage::codec::payload_checksum;
use stampede_storage::proto::log_entry;
use stampede_storage::{CommandBatch, LedgerStore, LogStore};

use crate::peer_link::{PeerLink, Peers};

/// The types that a node is made of. Production has one set, and the simulation another.
pub trait NodeTypes: 'static {
    type Runtime: AsyncRuntime;
    type Log: LogStore;
    type Ledger: LedgerStore;
    type Peers: Peers<Link: PeerLink<Snapshot = SnapshotOf<Self>>>;
}

/// openraft's configuration for a node, which also gives access to its runtime.
pub(crate) type ConfigOf<T> = TypeConfig<<T as NodeTypes>::Runtime>;
pub(crate) type InstantOf<T> = <<T as NodeTypes>::Runtime as AsyncRuntime>::Instant;
pub(crate) type SnapshotOf<T> = <<T as NodeTypes>::Ledger as LedgerStore>::Snapshot;

/// Standard Raft: at most one leader per term.
pub(crate) type LeaderId = leader_id_std::LeaderId<u64, u64>;
pub(crate) type LogId = openraft::LogId<CommittedLeaderId<u64>>;
pub(crate) type Vote = openraft::Vote<LeaderId>;
pub(crate) type Payload = openraft::EntryPayload<Batch, Membership>;
pub(crate) type Membership = openraft::Membership<u64, Member>;
pub(crate) type StoredMembership = openraft::StoredMembership<CommittedLeaderId<u64>, Membership>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<CommittedLeaderId<u64>, Membership>;
pub(crate) type Snapshot<S> = openraft::Snapshot<CommittedLeaderId<u64>, Membership, S>;

pub(crate) fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term), index)
}

pub(crate) fn vote(term: u64, node_id: u64, committed: bool) -> Vote {
    Vote { leader_id: LeaderId::new(term, node_id), committed }
}

/// A member's network addresses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Member {
    pub peer_address: String,
    pub client_address: String,
}

/// The commands of one log entry. Cheap to clone.
///
/// The leader encodes them once, and the log and the peers get the same bytes. The decoded form is
/// cached until apply moves it out, so a node never decodes its own batch or copies a decoded one.
#[derive(Clone)]
pub(crate) struct Batch(Arc<BatchForms>);

struct BatchForms {
    encoded: Bytes,
    /// Computed when the batch is created, so that it also detects damage while the proposal waits
    /// in a queue.
    checksum: u32,
    decoded: Mutex<Option<CommandBatch>>,
    /// The traced calls that wait for this batch. They are neither stored nor replicated.
    spans: Mutex<Spans>,
}

impl Batch {
    fn new(encoded: Bytes, decoded: Option<CommandBatch>) -> Self {
        let checksum = payload_checksum(&log_entry::Payload::Commands(encoded.clone()));
        let decoded = Mutex::new(decoded);
        Self(Arc::new(BatchForms { encoded, checksum, decoded, spans: Mutex::default() }))
    }

    /// Wraps a batch that this node proposes.
    pub(crate) fn proposed(batch: CommandBatch) -> Self {
        let encoded = batch.encoded().clone();
        Self::new(encoded, Some(batch))
    }

    /// Wraps a batch from a peer. It is decoded at once, so that an invalid one is never stored.
    pub(crate) fn received(encoded: &Bytes) -> Result<Self, WireError> {
        // Copy it: a slice would keep the whole receive buffer alive while the entry is cached.
        let encoded = Bytes::copy_from_slice(encoded);
        let decoded = codec::decode_batch(&encoded)?;
        Ok(Self::new(encoded, Some(decoded)))
    }

    /// Wraps a batch from the local log. It is decoded only if it is applied.
    pub(crate) fn stored(encoded: Bytes) -> Self {
        Self::new(encoded, None)
    }

    pub(crate) fn encoded(&self) -> &Bytes {
        &self.0.encoded
    }

    pub(crate) fn set_spans(&self, spans: Spans) {
        *self.0.spans.lock() = spans;
    }

    pub(crate) fn take_spans(&self) -> Spans {
        std::mem::take(&mut self.0.spans.lock())
    }

    /// The feature level to which a batch that was just received raises the cluster, if it does.
    pub(crate) fn raised_level(&self) -> Option<FeatureLevel> {
        let command = self.0.decoded.lock().as_ref()?.cluster?;
        let ClusterCommand::RaiseLevel { level } = command else { return None };
        Some(level)
    }

    /// Returns the decoded form. The first caller takes the cached one; later callers decode again.
    pub(crate) fn take_decoded(&self) -> Result<CommandBatch, WireError> {
        let decoded = self.0.decoded.lock().take();
        decoded.map_or_else(|| codec::decode_batch(&self.0.encoded), Ok)
    }
}

impl PartialEq for Batch {
    fn eq(&self, other: &Self) -> bool {
        self.0.encoded == other.0.encoded
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes of commands", self.0.encoded.len())
    }
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The openraft type configuration for the runtime `RT`.
pub(crate) struct TypeConfig<RT>(PhantomData<fn() -> RT>);

impl<RT: AsyncRuntime> RaftTypeConfig for TypeConfig<RT> {
    type D = Batch;
    type R = Vec<Reply>;
    type NodeId = u64;
    type Node = Member;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = Vote;
    type Membership = Membership;
    type MembershipEdit = ChangeMembers<u64, Member>;
    type Payload = Payload;
    type Entry = Entry;
    type AsyncRuntime = RT;
    type Responder<T>
        = OneshotResponder<Self, T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = AnyError;
}

// openraft requires these traits of the marker type. Deriving them would require them of `RT` too.
impl<RT> fmt::Debug for TypeConfig<RT> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TypeConfig")
    }
}

impl<RT> Clone for TypeConfig<RT> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<RT> Copy for TypeConfig<RT> {}

impl<RT> Default for TypeConfig<RT> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<RT> PartialEq for TypeConfig<RT> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<RT> Eq for TypeConfig<RT> {}

impl<RT> PartialOrd for TypeConfig<RT> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<RT> Ord for TypeConfig<RT> {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}
