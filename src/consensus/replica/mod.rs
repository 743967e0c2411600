//! The replica: Raft with its log and its ledger, and the ways into them.
//!
//! Every other part of a node works on the replica, and it knows none of them. It runs no
//! background task, and holds only the rules that several parts must agree on.

pub(crate) mod gate;
pub(crate) mod restored;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::type_config::TypeConfigExt;
use openraft::{Instant as _, Raft};
use stampede_domain::FeatureLevel;
use stampede_storage::proto::RepairCause;
use stampede_storage::{LedgerStore as _, LogStore as _, StorageError};

use self::gate::Gate;
use crate::api::{NodeSettings, PeerError};
use crate::clock::ClusterClock;
use crate::metrics::Metrics;
use crate::proposer::Proposer;
use crate::proposer::raft_target::RaftTarget;
use crate::raft::cluster_view::ClusterView;
use crate::raft::links::Links;
use crate::raft::log_store::RaftLog;
use crate::raft::replay::Replay;
use crate::raft::state_machine::StateMachine;
use crate::read_index::ReadIndexer;
use crate::types::{ConfigOf, InstantOf, NodeTypes};

pub struct Replica<T: NodeTypes> {
    pub(crate) settings: NodeSettings,
    pub(crate) raft: Raft<ConfigOf<T>, StateMachine<T::Runtime, T::Ledger>>,
    pub(crate) gate: Arc<Gate>,
    pub(crate) log: RaftLog<T::Log>,
    pub(crate) ledger: T::Ledger,
    pub(crate) replay: Arc<Replay>,
    pub(crate) proposer: Arc<Proposer<T::Runtime, RaftTarget<T>>>,
    pub(crate) reads: Arc<ReadIndexer<T>>,
    pub(crate) cluster: ClusterView<T::Runtime>,
    pub(crate) links: Arc<Links<T::Peers>>,
    pub(crate) time: Arc<ClusterClock<T::Runtime>>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) started: InstantOf<T>,
    pub(crate) stopped: AtomicBool,
}

impl<T: NodeTypes> Replica<T> {
    pub(crate) const fn id(&self) -> u64 {
        self.settings.node_id
    }

    pub(crate) fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    pub(crate) fn is_running(&self) -> bool {
        !self.stopped.load(Ordering::Acquire)
    }

    /// Stops Raft because of `error`, and returns the error for the peer whose call found it.
    pub(crate) fn stop_for(&self, error: StorageError) -> PeerError {
        let why = self.log.failure().record(error);
        let raft = self.raft.clone();
        drop(ConfigOf::<T>::spawn(async move { drop(raft.shutdown().await) }));
        PeerError::Stopped(why.to_string())
    }

    /// Returns the term in which this node leads.
    pub fn leader_term(&self) -> Option<u64> {
        self.cluster.my_term().filter(|_| !self.gate.is_closed())
    }

    pub(crate) fn other_leader(&self) -> Option<u64> {
        self.cluster.leader().filter(|leader| *leader != self.id())
    }

    /// Whether the node with this id was removed, according to the applied log.
    #[must_use]
    pub fn was_removed(&self, node_id: u64) -> bool {
        let meta = self.ledger.meta();
        meta.was_removed(node_id)
    }

    /// The feature level in force after the entries that this node has applied.
    pub(crate) fn level(&self) -> FeatureLevel {
        self.ledger.meta().cluster.level
    }

    /// Prepares this node to store data of `level`. It stops if it cannot, because it could never
    /// follow the log again.
    pub(crate) async fn pledge(&self, level: FeatureLevel) -> Result<(), PeerError> {
        if level <= self.ledger.pledged_level() {
            return Ok(());
        }
        self.ledger.pledge_level(level).await.map_err(|error| self.stop_for(error))?;
        tracing::info!(
            event = "level_pledged",
            feature_level = level.0,
            "older programs can no longer open the data directory"
        );
        Ok(())
    }

    pub fn is_replaying(&self) -> bool {
        self.replay.is_running()
    }

    /// Waits until the ledger has every entry that this node knew to be committed at its start.
    /// Returns false if the node has failed or stopped before that.
    pub async fn replayed(&self) -> bool {
        self.replay.completes(&self.ledger).await
    }

    /// Whether this node may start an election. It must not while it replays its log, because as
    /// the leader it could not respond to clients.
    pub(crate) fn may_campaign(&self) -> bool {
        let awaits_init = self.log.vote().as_ref().is_some_and(restored::awaits_init);
        self.gate.check_lead().is_ok() && !awaits_init && !self.replay.is_running()
    }

    /// Turns elections on if this node may campaign.
    pub(crate) fn allow_elections(&self) {
        if self.may_campaign() {
            self.raft.runtime_config().elect(true);
        }
    }

    /// Whether this node proposes nothing until its history is compared with the target.
    pub fn doubts_history(&self) -> bool {
        self.log.store().integrity().is_history_doubted
    }

    /// Holds or releases proposals. While they are held, this node as the leader leaves all
    /// commands in its queue. They stay held while the node [doubts its
    /// history](Self::doubts_history).
    pub fn hold_proposals(&self, is_held: bool) {
        self.proposer.set_held(is_held);
        // Check afterwards, so that a release cannot undo the hold of a concurrent doubt.
        if self.doubts_history() {
            self.proposer.set_held(true);
        }
    }

    pub fn holds_proposals(&self) -> bool {
        self.proposer.is_held()
    }

    /// Whether this node is in repair because of evidence of a loss, not just a distrusted restart.
    /// Such a node was a member before, even if its log is empty now.
    pub(crate) fn has_lost_data(&self) -> bool {
        self.gate.current_repair().is_some_and(|repair| repair.cause != RepairCause::Restart)
    }

    /// Aborts the writes and reads that are waiting.
    pub(crate) fn abort_waiters(&self) {
        self.proposer.abort_waiters();
        self.reads.abort_waiters();
    }
}
