//! The destination of the proposer's batches, and the outcome of one attempt.
//!
//! The trait keeps openraft out of the queueing logic, so that the logic can be read and tested
//! alone. `raft_target` is the production implementation.

use std::time::Duration;

use openraft::AsyncRuntime;
use stampede_base::trace::Spans;
use stampede_domain::{Command, Reply};
use tokio::sync::oneshot;

use crate::api::RetryReason;
use crate::raft::cluster_view::ClusterView;

/// The outcome of one attempt to commit a batch.
#[derive(Debug)]
pub(crate) enum Attempt {
    Done {
        term: u64,
        replies: Vec<Reply>,
    },
    /// The batch was certainly not proposed.
    NotDone(RetryReason),
    /// The batch may have been proposed, and may yet be committed.
    Unknown,
    /// This node has stopped.
    Stopped(String),
}

pub(crate) trait Target<RT: AsyncRuntime>: Send + Sync + 'static {
    fn cluster(&self) -> ClusterView<RT>;

    /// Whether this node, as leader, is in contact with a quorum, without which it commits nothing.
    fn has_quorum_contact(&self) -> bool;

    /// Proposes on this node, the leader of `term`. Drops `sent` once the entry is certain to
    /// precede all later proposals.
    fn propose(
        &self,
        term: u64,
        commands: Vec<Command>,
        spans: Spans,
        sent: oneshot::Sender<()>,
    ) -> impl Future<Output = (Attempt, ReturnedCommands)> + Send;

    /// Forwards to another node, the leader of `term`.
    fn forward(
        &self,
        leader: u64,
        term: u64,
        commands: &[Command],
        spans: &Spans,
        within: Duration,
    ) -> impl Future<Output = Attempt> + Send;
}

/// The commands of an attempt that may need a retry.
pub(crate) type ReturnedCommands = Option<Vec<Command>>;
