//! A cluster member: the entry point to consensus for transport, operations and the simulation.

mod access;
pub(super) mod admin;
mod background;
mod compaction;
mod expiry;
mod leases;
pub(super) mod peer_rpc;
mod replay;
mod startup;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::{InstantOf, WatchReceiverOf};
use openraft::{AsyncRuntime, Config, Instant as _, Raft};
use parking_lot::Mutex;
use stampede_domain::Command;
use stampede_storage::{LedgerState as _, LedgerStore, LogStore, StateDigest, StorageError};
use tokio::sync::Semaphore;

use super::admission;
use super::api::{
    Clock, Consistency, LogBudget, NodeSettings, PeerError, Read, ReadError, RetryReason,
    StartError, SubmitError, Submitted,
};
use super::compaction::catch_up::CatchUps;
use super::health::disk_space::LowDiskState;
use super::health::divergence::DivergenceState;
use super::health::draining::DrainState;
use super::health::isolation::IsolationDetector;
use super::metrics::Metrics;
use super::peer_link::{PeerLink, Peers};
use super::planted;
use super::proposer::Proposer;
use super::proposer::priority_queue::StreamOrder;
use super::proposer::raft_target::RaftTarget;
use super::proposer::request::RequestSource;
use super::raft::config::raft_config;
use super::raft::log_store::RaftLog;
use super::raft::replay::Replay;
use super::raft::state_machine::StateMachine;
use super::read_index::ReadIndexer;
use super::repair::in_step::{HeartbeatRead, Tracker};
use super::types::TypeConfig;
use crate::clock::ClusterClock;
use crate::health::first_catch_up::FirstCatchUp;
use crate::health::fitness::Fitness;
use crate::membership::levels;
use crate::network::{Links, NetworkFactory, PeerHealth};
use crate::raft::leader_view::{LeaderContact, Leadership};
use crate::replica::gate::Gate;
use crate::{limits, repair};

/// Handle to a cluster member. Cheap to clone; all clones share the node.
pub struct Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    pub(super) inner: Arc<Inner<RT, L, S, P>>,
}

pub(super) struct Inner<RT: AsyncRuntime, L, S: LedgerStore, P: Peers> {
    pub(super) settings: NodeSettings,
    pub(super) log_budget: LogBudget,
    pub(super) catch_ups: Arc<CatchUps<RT>>,
    pub(super) raft: Raft<TypeConfig<RT>, StateMachine<RT, S>>,
    leadership: Leadership<RT>,
    pub(super) log: RaftLog<L>,
    pub(super) ledger: S,
    pub(super) metrics: Arc<Metrics>,
    pub(super) proposer: Arc<Proposer<RT, RaftTarget<RT, S, P>>>,
    pub(super) reads: Arc<ReadIndexer<RT, S, P>>,
    pub(super) leader_contact: Arc<LeaderContact<RT>>,
    pub(super) first_catch_up: FirstCatchUp,
    pub(super) time: Arc<ClusterClock<RT>>,
    pub(super) low_disks: Arc<LowDiskState>,
    pub(super) links: Arc<Links<P>>,
    pub(super) divergence: Arc<DivergenceState>,
    pub(super) isolation: Arc<IsolationDetector<RT>>,
    /// Set while a membership change is in progress.
    pub(super) changing_members: Arc<AtomicBool>,
    pub(super) leader_probe: crate::leadership::dead_leader::LeaderProbe<RT>,
    pub(super) replay: Arc<Replay>,
    pub(super) draining: Arc<DrainState>,
    pub(super) gate: Arc<Gate>,
    pub(super) rebuild_permit: repair::rebuild::RebuildPermit<RT>,
    pub(super) in_step: Mutex<Tracker>,
    pub(super) heartbeat_read: Mutex<HeartbeatRead>,
    pub(super) has_had_leader: AtomicBool,
    pub(super) is_cut_off: AtomicBool,
    pub(super) fitness: Mutex<Fitness>,
    pub(super) started: InstantOf<TypeConfig<RT>>,
    pub(super) stopped: Arc<AtomicBool>,
}

impl<RT, L, S, P> Clone for Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    fn clone(&self) -> Self {
        Self { inner: self.inner.clone() }
    }
}

/// Subscription to possible changes of [`super::NodeStatus`].
pub struct StatusChanges<RT: AsyncRuntime> {
    metrics: WatchReceiverOf<TypeConfig<RT>, RaftMetrics<TypeConfig<RT>>>,
}

impl<RT: AsyncRuntime> StatusChanges<RT> {
    /// Waits for a change since the last call. Returns false if the node has stopped.
    pub async fn changed(&mut self) -> bool {
        self.metrics.changed().await.is_ok()
    }
}

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    /// Starts the node from the state in `log` and `ledger`. It takes part in Raft from then on,
    /// while it may still replay its log. `budget` limits the size of the log.
    ///
    /// # Errors
    /// The settings are invalid, or the log and the ledger are inconsistent.
    pub async fn start(
        budget: LogBudget,
        settings: NodeSettings,
        log: L,
        ledger: S,
        peers: P,
        clock: Clock,
    ) -> Result<Self, StartError> {
        Self::start_with(raft_config(&settings)?, budget, settings, log, ledger, peers, clock).await
    }

    /// Starts the node without a safeguard, which can lose data. Only for the tests that show why
    /// each safeguard is needed; absent from release builds.
    #[cfg(debug_assertions)]
    #[allow(clippy::missing_errors_doc)]
    pub async fn start_without(
        safeguard: super::api::Safeguard,
        settings: NodeSettings,
        log: L,
        ledger: S,
        peers: P,
        clock: Clock,
    ) -> Result<Self, StartError> {
        let config = super::raft::config::without(safeguard, raft_config(&settings)?);
        Self::start_with(config, LogBudget::default(), settings, log, ledger, peers, clock).await
    }

    async fn start_with(
        config: Config,
        log_budget: LogBudget,
        settings: NodeSettings,
        log: L,
        ledger: S,
        peers: P,
        clock: Clock,
    ) -> Result<Self, StartError> {
        let (log, gate) =
            startup::prepare::<RT, L, S>(settings.node_id, log, &ledger, clock()).await?;
        let metrics = Arc::new(Metrics::default());
        let links = Links::new(peers);
        let (mut state_machine, applied_end) =
            StateMachine::<RT, S>::new(ledger.clone(), metrics.clone(), log.failure().clone());
        let replay = Arc::new(startup::background_replay(&log, &ledger, &gate));
        let replaying = state_machine.defer(replay.clone(), log.clone());
        let time = Arc::new(ClusterClock::new(clock, &log.store().integrity()));
        let health = Arc::new(PeerHealth::new(time.clone(), gate.clone()));
        let findings = log.store().integrity().findings.unwrap_or_default();
        health.divergence.restore(settings.node_id, &findings, gate.is_rebuilding());
        let network = NetworkFactory {
            links: links.clone(),
            failure: log.failure().clone(),
            health: health.clone(),
            timeouts: settings.call_timeouts(),
        };
        let raft =
            Raft::new(settings.node_id, Arc::new(config), network, log.clone(), state_machine)
                .await;
        let raft = raft.map_err(|fatal| match log.failure().get() {
            Some(error) => StartError::Storage(error),
            None => StartError::Consensus(fatal.to_string()),
        })?;
        let leadership = Leadership::start(raft.server_metrics());
        time.track_membership(raft.server_metrics());
        health.silence.track_membership(raft.server_metrics());
        let target = RaftTarget::new(
            raft.clone(),
            leadership.clone(),
            links.clone(),
            time.clone(),
            settings.election_timeout_max,
            &ledger,
        );
        let read_permits = Arc::new(Semaphore::new(limits::READS_WAITING_MAX));
        let proposer = Proposer::start(
            target,
            metrics.clone(),
            read_permits.clone(),
            settings.entries_in_flight_max,
        );
        let reads = ReadIndexer::new(
            raft.clone(),
            leadership.clone(),
            links.clone(),
            metrics.clone(),
            applied_end,
            read_permits,
        );
        let leader_contact = Arc::<LeaderContact<RT>>::default();
        let isolation = Arc::new(IsolationDetector::new(
            raft.metrics(),
            leader_contact.clone(),
            settings.election_timeout_max,
        ));
        drop(TypeConfig::<RT>::spawn(links.clone().track_membership(leadership.clone())));
        let fitness = Fitness::new(settings.node_id, settings.election_timeout_min);
        let inner = Inner {
            settings,
            log_budget,
            catch_ups: health.catch_ups.clone(),
            raft,
            leadership,
            log,
            ledger,
            metrics,
            proposer,
            reads,
            leader_contact,
            first_catch_up: FirstCatchUp::default(),
            time,
            low_disks: health.low_disks.clone(),
            links,
            divergence: health.divergence.clone(),
            isolation,
            changing_members: Arc::default(),
            leader_probe: Default::default(),
            replay,
            draining: health.draining.clone(),
            gate,
            rebuild_permit: Default::default(),
            in_step: Mutex::default(),
            heartbeat_read: Mutex::default(),
            has_had_leader: AtomicBool::default(),
            is_cut_off: AtomicBool::default(),
            fitness: Mutex::new(fitness),
            started: TypeConfig::<RT>::now(),
            stopped: Arc::default(),
        };
        let node = Self { inner: Arc::new(inner) };
        node.hold_for_clocks();
        node.spawn_replay(replaying);
        node.spawn_background_tasks();
        Ok(node)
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
        if self.doubts_ledger() {
            self.inner.metrics.submits_retry.add(1);
            return Err(SubmitError::Retry {
                leader: self.other_leader(),
                reason: RetryReason::LedgerDiffers,
            });
        }
        if let Some((leader, reason)) = self.refusal() {
            self.inner.metrics.submits_retry.add(1);
            return Err(SubmitError::Retry { leader, reason });
        }
        if admission::is_new_work(&commands) && self.refuses_new_orders() {
            self.inner.metrics.submits_retry.add(1);
            self.inner.metrics.refused_disk_low.add(1);
            let leader = self.leadership().leader_hint(RetryReason::DiskLow);
            return Err(SubmitError::Retry { leader, reason: RetryReason::DiskLow });
        }

        let called_at = TypeConfig::<RT>::now();
        let needed = levels::level_of(&commands);
        if self.level() < needed {
            self.require_level(needed, within).await?;
            // Later batches of a stream may have overtaken this one while it waited.
            if matches!(sender, RequestSource::Stream(_)) {
                return Err(SubmitError::Retry { leader: None, reason: RetryReason::CatchingUp });
            }
            within = within.saturating_sub(called_at.elapsed());
        }

        let is_real = commands.iter().all(|command| command.in_ledger().0.is_none());
        let refunds = planted::local_refunds(&self.inner.ledger, &commands);
        let submitted = self.inner.proposer.submit(commands, within, sender).await?;
        let submitted = planted::override_replies(submitted, refunds);
        if is_real {
            self.inner.metrics.answered(&submitted.replies, called_at.elapsed());
        }
        Ok(submitted)
    }

    /// Returns a view of the ledger that is as fresh as `consistency` requires.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn read(
        &self,
        consistency: Consistency,
        within: Duration,
    ) -> Result<Read<S::View>, ReadError> {
        if self.doubts_ledger() {
            self.inner.metrics.reads_retry.add(1);
            return Err(ReadError::Retry {
                leader: self.other_leader(),
                reason: RetryReason::LedgerDiffers,
            });
        }
        if (consistency == Consistency::Linearizable || self.inner.gate.is_rebuilding())
            && let Some((leader, reason)) = self.refusal()
        {
            self.inner.metrics.reads_retry.add(1);
            return Err(ReadError::Retry { leader, reason });
        }
        let caught_up = match consistency {
            Consistency::Linearizable => {
                self.inner.reads.catch_up(TypeConfig::<RT>::now() + within).await
            }
            Consistency::Stale => self.wait_for_replay(within).await,
        };
        match &caught_up {
            Ok(()) => self.inner.metrics.reads_answered.add(1),
            Err(_) => self.inner.metrics.reads_retry.add(1),
        }
        caught_up?;
        let view = self.inner.ledger.view();
        let index = view.meta().applied.map_or(0, |applied| applied.index);
        let term = self.inner.raft.server_metrics().borrow_watched().vote.leader_id.term;
        Ok(Read { view, index, term })
    }

    #[must_use]
    pub fn status_changes(&self) -> StatusChanges<RT> {
        StatusChanges { metrics: self.inner.raft.metrics() }
    }

    /// Waits until the entry at `index` is applied here. Returns false if the node has stopped.
    pub async fn applied(&self, index: u64) -> bool {
        self.inner.reads.applied(index).await
    }

    /// State digests after the most recently applied entries, from `from_index` on, oldest first.
    #[must_use]
    pub fn recent_digests(&self, from_index: u64) -> Vec<(u64, StateDigest)> {
        let mut digests = self.inner.ledger.recent_digests();
        digests.retain(|(index, _)| *index >= from_index);
        digests
    }

    #[must_use]
    pub fn ledger(&self) -> &S {
        &self.inner.ledger
    }

    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.inner.metrics
    }

    /// The first log or ledger failure, which stopped Raft. The status has only its text.
    #[must_use]
    pub fn storage_failure(&self) -> Option<StorageError> {
        self.inner.log.failure().get()
    }

    /// Stops Raft because of `error`, and returns the error for the peer whose call found it.
    pub(super) fn stop_for(&self, error: StorageError) -> PeerError {
        let why = self.inner.log.failure().record(error);
        let raft = self.inner.raft.clone();
        drop(TypeConfig::<RT>::spawn(async move { drop(raft.shutdown().await) }));
        PeerError::Stopped(why.to_string())
    }

    /// Sets whether free disk space is below the minimum. Peers learn it from the next responses.
    pub fn set_disk_low(&self, is_low: bool) {
        self.inner.low_disks.set_local_low(is_low);
    }

    /// Whether the current leader rejects new orders, as far as this node knows.
    #[must_use]
    pub fn refuses_new_orders(&self) -> bool {
        let refused_in = self.inner.low_disks.rejecting_term();
        refused_in.is_some_and(|refused_in| {
            self.leadership().current().is_some_and(|(_, term)| term == refused_in)
        })
    }

    /// Whether this node's ledger differs from the majority's, or from another voter's while no
    /// majority agrees. The node then serves no requests.
    #[must_use]
    pub fn doubts_ledger(&self) -> bool {
        self.inner.divergence.doubts(self.inner.settings.node_id)
    }

    pub(super) fn is_running(&self) -> bool {
        !self.inner.stopped.load(Ordering::Acquire)
    }

    /// Whether this node is in repair, or is receiving a snapshot. Calls would wait long for its
    /// ledger, so it refuses them.
    #[must_use]
    pub fn is_far_behind(&self) -> bool {
        self.inner.gate.is_in_repair() || self.inner.reads.awaits_snapshot()
    }

    /// If a call is better sent to another node at once, returns the leader to suggest, and why.
    pub(super) fn refusal(&self) -> Option<(Option<u64>, RetryReason)> {
        if self.inner.isolation.is_isolated() || self.inner.gate.is_closed() {
            return Some((None, RetryReason::NoLeader));
        }
        self.is_far_behind().then(|| (self.other_leader(), RetryReason::CatchingUp))
    }

    pub(super) fn other_leader(&self) -> Option<u64> {
        self.leadership().leader().filter(|leader| *leader != self.inner.settings.node_id)
    }

    /// The settings that the node was started with.
    #[must_use]
    pub fn settings(&self) -> &NodeSettings {
        &self.inner.settings
    }

    /// Stops all tasks. The outcome of proposals in flight is unknown to their callers.
    pub async fn shutdown(&self) {
        self.begin_stop();
        self.inner.stopped.store(true, Ordering::Release);
        self.inner.proposer.stop("the node is stopping");
        self.inner.replay.finish();
        // The result only says whether the task panicked; `status` has the reason.
        let _ = self.inner.raft.shutdown().await;
        self.inner.log.save_committed_now();
    }
}
