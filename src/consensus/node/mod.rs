//! A cluster member: the entry point to consensus for the services and the simulation.
//!
//! The node serves writes, reads and the calls of its peers, and runs the background tasks. All
//! other work belongs to one of its parts. Each part owns its state, and knows only the parts that
//! are listed before it:
//!
//! 1. [`Replica`] holds Raft, the log and the ledger.
//! 2. [`Health`] knows the condition of this node and of its peers.
//! 3. [`Leadership`] moves leadership to a node that can serve.
//! 4. [`Membership`] changes the members and the feature level.
//! 5. [`Repairer`] recovers from lost or differing data.

mod access;
mod admin;
mod background;
mod compaction;
mod expiry;
mod leases;
mod peer_rpc;
mod replay;
mod startup;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::WatchReceiverOf;
use stampede_domain::{Command, FeatureLevel};
use stampede_storage::{LedgerState as _, LedgerStore, StateDigest, StorageError};

use crate::api::{
    Consistency, NodeSettings, NodeStatus, Read, ReadError, RetryReason, SubmitError, Submitted,
};
use crate::proposer::priority_queue::StreamOrder;
use crate::proposer::request::RequestSource;
use crate::types::{ConfigOf, NodeTypes};
use crate::{Health, Leadership, Membership, Metrics, Repairer, Replica, admission, planted};

/// Handle to a cluster member. Cheap to clone; all clones share the node.
pub struct Node<T: NodeTypes>(Arc<Parts<T>>);

struct Parts<T: NodeTypes> {
    replica: Arc<Replica<T>>,
    health: Arc<Health<T>>,
    leadership: Arc<Leadership<T>>,
    membership: Arc<Membership<T>>,
    repair: Arc<Repairer<T>>,
}

impl<T: NodeTypes> Clone for Node<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// Subscription to possible changes of [`NodeStatus`].
pub struct StatusChanges<T: NodeTypes> {
    metrics: WatchReceiverOf<ConfigOf<T>, RaftMetrics<ConfigOf<T>>>,
}

impl<T: NodeTypes> StatusChanges<T> {
    /// Waits for a change since the last call. Returns false if the node has stopped.
    pub async fn changed(&mut self) -> bool {
        self.metrics.changed().await.is_ok()
    }
}

impl<T: NodeTypes> Node<T> {
    #[must_use]
    pub fn replica(&self) -> &Arc<Replica<T>> {
        &self.0.replica
    }

    #[must_use]
    pub fn health(&self) -> &Arc<Health<T>> {
        &self.0.health
    }

    #[must_use]
    pub fn leadership(&self) -> &Arc<Leadership<T>> {
        &self.0.leadership
    }

    #[must_use]
    pub fn membership(&self) -> &Arc<Membership<T>> {
        &self.0.membership
    }

    #[must_use]
    pub fn repair(&self) -> &Arc<Repairer<T>> {
        &self.0.repair
    }

    /// Proposes 1 to `stampede_domain::limits::BATCH_COMMANDS_MAX` validated commands through the
    /// leader, and returns once a quorum has synced them and they are applied. Dropping the future
    /// does not cancel the proposal.
    ///
    /// # Errors
    /// See [`SubmitError`]; the variant says whether the commands may have taken effect.
    pub async fn submit(
        &self,
        commands: Vec<Command>,
        within: Duration,
    ) -> Result<Submitted, SubmitError> {
        self.submit_from(RequestSource::Unary, commands, within).await
    }

    /// Like [`Self::submit`], for a batch from a stream. The admitted batches of a stream take
    /// effect in the order in which their futures are first polled. A failed batch does not block
    /// later ones.
    ///
    /// # Errors
    /// See [`SubmitError`].
    pub async fn submit_on(
        &self,
        stream: &StreamOrder,
        commands: Vec<Command>,
        within: Duration,
    ) -> Result<Submitted, SubmitError> {
        self.submit_from(RequestSource::Stream(stream), commands, within).await
    }

    async fn submit_from(
        &self,
        sender: RequestSource<'_>,
        commands: Vec<Command>,
        mut within: Duration,
    ) -> Result<Submitted, SubmitError> {
        if self.health().doubts_ledger() {
            self.metrics().submits_retry.add(1);
            return Err(SubmitError::Retry {
                leader: self.replica().other_leader(),
                reason: RetryReason::LedgerDiffers,
            });
        }
        if let Some((leader, reason)) = self.refusal() {
            self.metrics().submits_retry.add(1);
            return Err(SubmitError::Retry { leader, reason });
        }
        if admission::is_new_work(&commands) && self.health().refuses_new_orders() {
            self.metrics().submits_retry.add(1);
            self.metrics().refused_disk_low.add(1);
            let leader = self.replica().cluster.leader_hint(RetryReason::DiskLow);
            return Err(SubmitError::Retry { leader, reason: RetryReason::DiskLow });
        }

        let called_at = ConfigOf::<T>::now();
        let needed = level_of(&commands);
        if self.level() < needed {
            self.require_level(needed, within).await?;
            // Later batches of a stream may have overtaken this one while it waited.
            if matches!(sender, RequestSource::Stream(_)) {
                return Err(SubmitError::Retry { leader: None, reason: RetryReason::CatchingUp });
            }
            within = within.saturating_sub(called_at.elapsed());
        }

        let is_real = commands.iter().all(|command| command.drill.is_none());
        let refunds = planted::local_refunds(self.ledger(), &commands);
        let submitted = self.replica().proposer.submit(commands, within, sender).await?;
        let submitted = planted::override_replies(submitted, refunds);
        if is_real {
            self.metrics().answered(&submitted.replies, called_at.elapsed());
        }
        Ok(submitted)
    }

    /// Checks that the cluster has reached `needed`. Levels never fall, so success holds for
    /// everything that is proposed afterwards.
    ///
    /// # Errors
    /// [`SubmitError::LevelTooLow`]. The error is a retry instead if the cluster does not sell, or
    /// if this node cannot learn the current level.
    pub async fn require_level(
        &self,
        needed: FeatureLevel,
        within: Duration,
    ) -> Result<(), SubmitError> {
        if self.level() >= needed {
            return Ok(());
        }
        if let Some((leader, reason)) = self.refusal() {
            return Err(SubmitError::Retry { leader, reason });
        }

        // The level may have risen in an entry that this node has not applied yet. Catch up, and
        // check again.
        self.replica().reads.catch_up(ConfigOf::<T>::now() + within).await.map_err(|error| {
            match error {
                ReadError::Retry { leader, reason } => SubmitError::Retry { leader, reason },
                ReadError::Stopped(reason) => SubmitError::Stopped(reason),
            }
        })?;

        let level = self.level();
        if !level.sells() {
            return Err(SubmitError::Retry { leader: None, reason: RetryReason::NotFinalized });
        }
        Ok(level.require(needed)?)
    }

    /// Returns a view of the ledger that is as fresh as `consistency` requires.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn read(
        &self,
        consistency: Consistency,
        within: Duration,
    ) -> Result<Read<<T::Ledger as LedgerStore>::View>, ReadError> {
        if self.health().doubts_ledger() {
            self.metrics().reads_retry.add(1);
            return Err(ReadError::Retry {
                leader: self.replica().other_leader(),
                reason: RetryReason::LedgerDiffers,
            });
        }
        if (consistency == Consistency::Linearizable || self.replica().gate.is_rebuilding())
            && let Some((leader, reason)) = self.refusal()
        {
            self.metrics().reads_retry.add(1);
            return Err(ReadError::Retry { leader, reason });
        }
        let caught_up = match consistency {
            Consistency::Linearizable => {
                self.replica().reads.catch_up(ConfigOf::<T>::now() + within).await
            }
            Consistency::Stale => self.wait_for_replay(within).await,
        };
        match &caught_up {
            Ok(()) => self.metrics().reads_answered.add(1),
            Err(_) => self.metrics().reads_retry.add(1),
        }
        caught_up?;
        let view = self.ledger().view();
        let index = view.meta().applied.map_or(0, |applied| applied.index);
        let term = self.replica().raft.server_metrics().borrow_watched().vote.leader_id.term;
        Ok(Read { view, index, term })
    }

    #[must_use]
    pub fn status(&self) -> NodeStatus {
        self.health().status()
    }

    /// The feature level in force after the entries that this node has applied.
    #[must_use]
    pub fn level(&self) -> FeatureLevel {
        self.replica().level()
    }

    #[must_use]
    pub fn status_changes(&self) -> StatusChanges<T> {
        StatusChanges { metrics: self.replica().raft.metrics() }
    }

    /// Waits until the entry at `index` is applied here. Returns false if the node has stopped.
    pub async fn applied(&self, index: u64) -> bool {
        self.replica().reads.applied(index).await
    }

    /// State digests after the most recently applied entries, from `from_index` on, oldest first.
    #[must_use]
    pub fn recent_digests(&self, from_index: u64) -> Vec<(u64, StateDigest)> {
        let mut digests = self.ledger().recent_digests();
        digests.retain(|(index, _)| *index >= from_index);
        digests
    }

    #[must_use]
    pub fn ledger(&self) -> &T::Ledger {
        &self.replica().ledger
    }

    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.replica().metrics
    }

    /// The first log or ledger failure, which stopped Raft. The status has only its text.
    #[must_use]
    pub fn storage_failure(&self) -> Option<StorageError> {
        self.replica().log.failure().get()
    }

    /// Whether this node is in repair, or is receiving a snapshot. Calls would wait long for its
    /// ledger, so it refuses them.
    #[must_use]
    pub fn is_far_behind(&self) -> bool {
        self.replica().gate.is_in_repair() || self.replica().reads.awaits_snapshot()
    }

    /// If a call is better sent to another node at once, returns the leader to suggest, and why.
    fn refusal(&self) -> Option<(Option<u64>, RetryReason)> {
        if self.health().isolation.is_isolated() || self.replica().gate.is_closed() {
            return Some((None, RetryReason::NoLeader));
        }
        self.is_far_behind().then(|| (self.replica().other_leader(), RetryReason::CatchingUp))
    }

    /// The settings that the node was started with.
    #[must_use]
    pub fn settings(&self) -> &NodeSettings {
        &self.replica().settings
    }

    /// Stops all tasks. The outcome of proposals in flight is unknown to their callers.
    pub async fn shutdown(&self) {
        self.leadership().begin_stop();
        self.replica().stopped.store(true, Ordering::Release);
        self.replica().proposer.stop("the node is stopping");
        self.replica().replay.finish();
        // The result only says whether the task panicked; `status` has the reason.
        let _ = self.replica().raft.shutdown().await;
        self.replica().log.save_committed_now();
    }
}

/// Returns the lowest level at which these commands may be proposed.
fn level_of(commands: &[Command]) -> FeatureLevel {
    commands.iter().map(Command::level).fold(FeatureLevel::SELLING, Ord::max)
}
