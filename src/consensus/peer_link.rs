//! Interface for RPCs to other nodes, using the messages of `stampede.raft.v1`.
//!
//! `peers` implements it with gRPC, and the simulation with a network that drops and delays
//! messages.

use std::future::Future;
use std::time::Duration;

use futures_util::stream::BoxStream;
use stampede_storage::{StorageError, Vote};

use crate::proto::{
    AppendRequest, AppendResponse, DigestRequest, DigestResponse, FitnessReport, InspectRequest,
    InspectResponse, LevelRequest, LevelResponse, ProposeRequest, ProposeResponse,
    ReadIndexRequest, ReadIndexResponse, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// There is no connection, so nothing was sent.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// The request may have arrived.
    #[error("no response: {0}")]
    NoAnswer(String),
    /// The peer rejected the request, which had no effect: for example it belongs to another
    /// cluster, cannot decode the message, or has no quorum to confirm a read.
    #[error("refused: {0}")]
    Refused(String),
}

/// Failure to send a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotSendError {
    #[error(transparent)]
    Link(#[from] LinkError),
    /// This node could not read its own snapshot.
    #[error(transparent)]
    Unread(#[from] StorageError),
}

/// Factory for links. Each peer has one link, which connects lazily and is reused.
pub trait Peers: Send + Sync + 'static {
    type Link: PeerLink;

    fn link(&self, node_id: u64, peer_address: &str) -> Self::Link;

    /// The peer address to use for this member instead of the one in the log, if any.
    fn moved_to(&self, node_id: u64) -> Option<String>;
}

/// RPC client for one peer. Cheap to clone: clones share the connection.
pub trait PeerLink: Clone + Send + Sync + 'static {
    /// The ledger store's snapshot type.
    type Snapshot: Send + 'static;

    /// Opens a pipelined AppendEntries stream. Responses are in request order, and the stream ends
    /// at the first error. `answer_within` is the timeout for each outstanding response.
    fn append(
        &self,
        requests: BoxStream<'static, AppendRequest>,
        answer_within: Duration,
    ) -> impl Future<
        Output = Result<BoxStream<'static, Result<AppendResponse, LinkError>>, LinkError>,
    > + Send;

    fn vote(
        &self,
        request: VoteRequest,
        within: Duration,
    ) -> impl Future<Output = Result<VoteResponse, LinkError>> + Send;

    fn pre_vote(
        &self,
        request: VoteRequest,
        within: Duration,
    ) -> impl Future<Output = Result<VoteResponse, LinkError>> + Send;

    /// Sends a snapshot. It carries its own metadata, so only the leader's vote is added.
    /// `within` limits the time without progress, not the whole transfer.
    fn install_snapshot(
        &self,
        vote: Vote,
        snapshot: Self::Snapshot,
        within: Duration,
    ) -> impl Future<Output = Result<SnapshotResponse, SnapshotSendError>> + Send;

    fn transfer_leader(
        &self,
        request: TransferLeaderRequest,
        within: Duration,
    ) -> impl Future<Output = Result<TransferLeaderResponse, LinkError>> + Send;

    fn propose(
        &self,
        request: ProposeRequest,
        within: Duration,
    ) -> impl Future<Output = Result<ProposeResponse, LinkError>> + Send;

    fn read_index(
        &self,
        request: ReadIndexRequest,
        within: Duration,
    ) -> impl Future<Output = Result<ReadIndexResponse, LinkError>> + Send;

    fn digest(
        &self,
        request: DigestRequest,
        within: Duration,
    ) -> impl Future<Output = Result<DigestResponse, LinkError>> + Send;

    /// Sends this node's report, and returns the peer's. Needs feature level 6.
    fn fitness(
        &self,
        report: FitnessReport,
        within: Duration,
    ) -> impl Future<Output = Result<FitnessReport, LinkError>> + Send;

    /// Whether the peer's machine responds that nothing listens at its address. A timeout or any
    /// other failure gives false.
    fn refuses_connections(&self, within: Duration) -> impl Future<Output = bool> + Send;

    /// Asks the peer for its state, and passes on what a repair needs.
    fn inspect(
        &self,
        request: InspectRequest,
        within: Duration,
    ) -> impl Future<Output = Result<InspectResponse, LinkError>> + Send;

    /// Asks the peer for its feature levels.
    fn level(
        &self,
        request: LevelRequest,
        within: Duration,
    ) -> impl Future<Output = Result<LevelResponse, LinkError>> + Send;
}
