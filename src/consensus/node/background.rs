//! Start of a node's background tasks. Two small tasks are also defined here.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use openraft::AsyncRuntime;
use openraft::type_config::TypeConfigExt;
use stampede_base::planted;
use stampede_storage::{LedgerStore, LogStore};

use super::{Inner, Node, compaction};
use crate::health::isolation::IsolationDetector;
use crate::limits;
use crate::peer_link::{PeerLink, Peers};
use crate::proposer::Proposer;
use crate::proposer::raft_target::RaftTarget;
use crate::raft::leader_view::Leadership;
use crate::raft::log_store::RaftLog;
use crate::read_index::ReadIndexer;
use crate::repair::{digests, inspect, progress};
use crate::types::TypeConfig;

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    /// Spawns the background tasks, which run until the node stops.
    pub(super) fn spawn_background_tasks(&self) {
        let Inner { log, proposer, reads, isolation, .. } = &*self.inner;
        let stopped = || self.inner.stopped.clone();
        drop(TypeConfig::<RT>::spawn(self.clone().expire_orders()));
        drop(TypeConfig::<RT>::spawn(save_committed::<RT, L>(log.clone(), self.leadership())));
        drop(TypeConfig::<RT>::spawn(compaction::run(self.inner.clone())));
        drop(TypeConfig::<RT>::spawn(self.clone().assess_fitness()));
        drop(TypeConfig::<RT>::spawn(self.clone().time_reads()));
        drop(TypeConfig::<RT>::spawn(self.clone().time_slow_syncs()));
        drop(TypeConfig::<RT>::spawn(self.clone().exchange_reports()));
        drop(TypeConfig::<RT>::spawn(self.clone().hand_over_when_unfit()));
        drop(TypeConfig::<RT>::spawn(self.clone().replace_silent_leaders()));
        drop(TypeConfig::<RT>::spawn(self.clone().finish_joint_configurations()));
        drop(TypeConfig::<RT>::spawn(abort_when_isolated(
            isolation.clone(),
            proposer.clone(),
            reads.clone(),
            stopped(),
        )));
        drop(TypeConfig::<RT>::spawn(self.clone().expire_drill_drains()));
        drop(TypeConfig::<RT>::spawn(inspect::watch_peers(self.clone())));
        drop(TypeConfig::<RT>::spawn(progress::record_progress(self.clone())));
        drop(TypeConfig::<RT>::spawn(self.clone().finish_giving_up()));
        drop(TypeConfig::<RT>::spawn(self.clone().follow_target_state()));
        drop(TypeConfig::<RT>::spawn(self.clone().keep_trusted_time()));
        if !planted::disables_repair() {
            drop(TypeConfig::<RT>::spawn(digests::run(self.clone())));
        }
    }
}

/// Aborts waiting writes and reads while this node is isolated.
async fn abort_when_isolated<RT: AsyncRuntime, S: LedgerStore, P: Peers>(
    isolation: Arc<IsolationDetector<RT>>,
    proposer: Arc<Proposer<RT, RaftTarget<RT, S, P>>>,
    reads: Arc<ReadIndexer<RT, S, P>>,
    stopped: Arc<AtomicBool>,
) where
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    let is_waited_for = || proposer.has_waiters() || reads.has_waiters();
    let abort_waiters = || {
        proposer.abort_waiters();
        reads.abort_waiters();
    };
    isolation.watch(is_waited_for, abort_waiters, stopped).await;
}

/// Saves each commit position that no append soon carries. A recovery from a minority keeps only
/// entries that are saved as committed. Saving at once would wake the log's writer before a reply.
async fn save_committed<RT: AsyncRuntime, L: LogStore>(
    log: RaftLog<L>,
    leadership: Leadership<RT>,
) {
    let save = async {
        loop {
            log.committed().await;
            let (_, appends) = log.appends_synced();
            TypeConfig::<RT>::sleep(limits::COMMIT_NOTICE_DELAY).await;
            if log.appends_synced().1 == appends {
                log.save_committed_now();
            }
        }
    };
    TypeConfig::<RT>::cancellable_by(save, leadership.wait_until_stopped()).await;
}
