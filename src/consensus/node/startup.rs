//! The start of a node: checks that the log and the ledger fit together, starts openraft on them,
//! and assembles the parts.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use openraft::type_config::TypeConfigExt;
use openraft::{Config, Raft};
use stampede_storage::proto::RepairCause;
use stampede_storage::{LedgerMeta, LedgerStore, LogStore, StorageError};
use tokio::sync::Semaphore;

use super::{Node, Parts};
use crate::api::{Clock, LogBudget, NodeSettings, StartError};
use crate::clock::ClusterClock;
use crate::network::{NetworkFactory, PeerHealth};
use crate::proposer::Proposer;
use crate::proposer::raft_target::RaftTarget;
use crate::raft::cluster_view::ClusterView;
use crate::raft::config::raft_config;
use crate::raft::links::Links;
use crate::raft::log_store::RaftLog;
use crate::raft::replay::Replay;
use crate::raft::state_machine::StateMachine;
use crate::read_index::ReadIndexer;
use crate::repair::start::begin_run;
use crate::replica::gate::Gate;
use crate::types::{ConfigOf, NodeTypes};
use crate::{Health, Leadership, Membership, Metrics, Repairer, Replica, limits};

impl<T: NodeTypes> Node<T> {
    /// Starts the node from the state in `log` and `ledger`. It takes part in Raft from then on,
    /// while it may still replay its log. `budget` limits the size of the log.
    ///
    /// # Errors
    /// The settings are invalid, or the log and the ledger are inconsistent.
    pub async fn start(
        budget: LogBudget,
        settings: NodeSettings,
        log: T::Log,
        ledger: T::Ledger,
        peers: T::Peers,
        clock: Clock,
    ) -> Result<Self, StartError> {
        Self::start_with(raft_config(&settings)?, budget, settings, log, ledger, peers, clock).await
    }

    /// Starts the node without a safeguard, which can lose data. Only for the tests that show why
    /// each safeguard is needed; absent from release builds.
    #[cfg(debug_assertions)]
    #[allow(clippy::missing_errors_doc)]
    pub async fn start_without(
        safeguard: crate::api::Safeguard,
        settings: NodeSettings,
        log: T::Log,
        ledger: T::Ledger,
        peers: T::Peers,
        clock: Clock,
    ) -> Result<Self, StartError> {
        let config = crate::raft::config::without(safeguard, raft_config(&settings)?);
        Self::start_with(config, LogBudget::default(), settings, log, ledger, peers, clock).await
    }

    async fn start_with(
        config: Config,
        log_budget: LogBudget,
        settings: NodeSettings,
        log: T::Log,
        ledger: T::Ledger,
        peers: T::Peers,
        clock: Clock,
    ) -> Result<Self, StartError> {
        let (log, gate) = prepare::<T>(settings.node_id, log, &ledger, clock()).await?;
        let metrics = Arc::new(Metrics::default());
        let links = Links::new(peers);
        let (mut state_machine, applied_end) =
            StateMachine::new(ledger.clone(), metrics.clone(), log.failure().clone());
        let replay = Arc::new(background_replay(&log, &ledger, &gate));
        let replaying = state_machine.defer(replay.clone(), log.clone());
        let time = Arc::new(ClusterClock::new(clock, &log.store().integrity()));
        let shared = Arc::new(PeerHealth::new(time.clone(), gate.clone()));
        let findings = log.store().integrity().findings.unwrap_or_default();
        shared.divergence.restore(settings.node_id, &findings, gate.is_rebuilding());
        let network = NetworkFactory {
            links: links.clone(),
            failure: log.failure().clone(),
            health: shared.clone(),
            timeouts: settings.call_timeouts(),
        };
        let raft =
            Raft::new(settings.node_id, Arc::new(config), network, log.clone(), state_machine)
                .await;
        let raft = raft.map_err(|fatal| match log.failure().get() {
            Some(error) => StartError::Storage(error),
            None => StartError::Consensus(fatal.to_string()),
        })?;

        let cluster = ClusterView::start(raft.server_metrics());
        time.track_membership(raft.server_metrics());
        shared.silence.track_membership(raft.server_metrics());
        let target = RaftTarget::new(
            raft.clone(),
            cluster.clone(),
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
            cluster.clone(),
            links.clone(),
            metrics.clone(),
            applied_end,
            read_permits,
        );
        drop(ConfigOf::<T>::spawn(links.clone().track_membership(cluster.clone())));
        let replica = Replica {
            settings,
            raft,
            gate,
            log,
            ledger,
            replay,
            proposer,
            reads,
            cluster,
            links,
            time,
            metrics,
            started: ConfigOf::<T>::now(),
            stopped: AtomicBool::default(),
        };

        let node = Self::around(Arc::new(replica), &shared);
        node.health().hold_for_clocks();
        node.spawn_replay(replaying);
        node.spawn_background_tasks(log_budget, shared.catch_ups.clone());
        Ok(node)
    }

    /// Builds the other parts, each on those before it.
    fn around(replica: Arc<Replica<T>>, shared: &PeerHealth<T::Runtime>) -> Self {
        let health = Health::new(
            replica.clone(),
            shared.low_disks.clone(),
            shared.peers.clone(),
            shared.divergence.clone(),
        );
        let leadership = Leadership::new(replica.clone(), health.clone());
        let membership = Membership::new(replica.clone(), health.clone(), leadership.clone());
        let repair = Repairer::new(replica.clone(), health.clone(), membership.clone());
        Self(Arc::new(Parts { replica, health, leadership, membership, repair }))
    }
}

/// Opens the log, checks it against `ledger`, and records this start of the node.
async fn prepare<T: NodeTypes>(
    node_id: u64,
    log: T::Log,
    ledger: &T::Ledger,
    now_ms: u64,
) -> Result<(RaftLog<T::Log>, Arc<Gate>), StorageError> {
    let (log, _) = RaftLog::open(log).await?;
    check_no_gap(&log, ledger)?;
    let gate = begin_run::<T>(node_id, &log, ledger, now_ms).await?;
    ensure_snapshot_covers_purged_log(&log, ledger).await?;
    Ok((log, gate))
}

/// Returns the entries to replay in the background. There are none if the node has evidence of a
/// loss, because it cannot vote anyway. There are also none if openraft first has to install a
/// snapshot.
fn background_replay<L: LogStore, S: LedgerStore>(
    log: &RaftLog<L>,
    ledger: &S,
    gate: &Gate,
) -> Replay {
    let applied = applied_end_of(&ledger.meta());
    let committed = log.committed_and_last().0.map_or(0, |at| at.index + 1);
    let is_intact = gate.repair.as_ref().is_none_or(|it| it.cause() == RepairCause::Restart);
    let is_deferred = is_intact && (snapshot_end(ledger)..committed).contains(&applied);
    Replay::until(if is_deferred { committed } else { 0 })
}

/// Fails if the log was purged past the ledger. openraft would silently skip the gap.
fn check_no_gap<L: LogStore, S: LedgerStore>(
    log: &RaftLog<L>,
    ledger: &S,
) -> Result<(), StorageError> {
    let next = applied_end_of(&ledger.meta()).max(snapshot_end(ledger));
    let first = log.first_index();
    if next < first {
        return Err(StorageError::Unusable(format!(
            "the ledger needs log entry {next}, the log starts at {first}"
        )));
    }
    Ok(())
}

/// Builds a snapshot if the newest one ends before the log begins.
///
/// Otherwise a follower that needs purged entries would be sent the stale snapshot endlessly.
///
/// Two kinds of crash leave such a snapshot. In the first, the ledger keeps entries that the log
/// loses, because applies may run ahead of the local log sync. The second falls between switching
/// to an installed snapshot and adopting it. In both cases, openraft restarts the log after the
/// ledger's position, and does not check that the snapshot reaches that far.
async fn ensure_snapshot_covers_purged_log<L: LogStore, S: LedgerStore>(
    log: &RaftLog<L>,
    ledger: &S,
) -> Result<(), StorageError> {
    let applied = applied_end_of(&ledger.meta());
    let log_will_begin = if applied > log.next_index() { applied } else { log.first_index() };
    if snapshot_end(ledger) < log_will_begin {
        ledger.build_snapshot().await?;
    }
    Ok(())
}

/// The index after the last applied entry.
fn applied_end_of(meta: &LedgerMeta) -> u64 {
    meta.applied.map_or(0, |applied| applied.index + 1)
}

fn snapshot_end<S: LedgerStore>(ledger: &S) -> u64 {
    ledger.current_snapshot().map_or(0, |(meta, _)| applied_end_of(&meta))
}
