//! Log compaction task, which triggers the snapshots and purges that the policy asks for.

use std::sync::Arc;

use openraft::LogIdOptionExt as _;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;

use crate::api::LogBudget;
use crate::compaction::catch_up::CatchUps;
use crate::compaction::policy::{LogEnds, Policy, Turn};
use crate::health::disk_space::LowDiskState;
use crate::limits;
use crate::replica::Replica;
use crate::types::{ConfigOf, NodeTypes};

pub(super) struct Compaction<T: NodeTypes> {
    pub(super) replica: Arc<Replica<T>>,
    pub(super) low_disks: Arc<LowDiskState>,
    pub(super) budget: LogBudget,
    pub(super) catch_ups: Arc<CatchUps<T::Runtime>>,
}

impl<T: NodeTypes> Compaction<T> {
    pub(super) async fn run(self) {
        let replica = &self.replica;
        if let Err(error) = replica.log.estimate_stored_sizes().await {
            replica.log.failure().record(error);
            drop(replica.raft.shutdown().await);
            return;
        }
        while replica.is_running() {
            let (is_snapshot_due, purge_through) = self.decide();
            // openraft ignores a trigger for work that is already running. A trigger fails only if
            // Raft has stopped.
            if is_snapshot_due && replica.raft.trigger().snapshot().await.is_err() {
                return;
            }
            if let Some(index) = purge_through
                && replica.raft.trigger().purge_log(index).await.is_err()
            {
                return;
            }
            ConfigOf::<T>::sleep(limits::LOG_COMPACTION_INTERVAL).await;
        }
    }

    /// Returns whether a snapshot is due, and the last entry to purge.
    fn decide(&self) -> (bool, Option<u64>) {
        let replica = &self.replica;
        let metrics = replica.raft.metrics().borrow_watched().clone();
        let members = || metrics.membership_config.nodes();
        let rank = members().filter(|(node_id, _)| **node_id < metrics.id).count() as u64;
        let turn =
            Turn { rank, members: members().count() as u64, now_ms: replica.time.local_ms() };
        let ends = LogEnds {
            purged: replica.log.first_index(),
            snapshot: metrics.snapshot.next_index(),
            applied: metrics.last_applied.next_index(),
        };
        let policy = Policy::new(&replica.settings, self.budget, self.low_disks.is_local_low());
        let oldest_allowed =
            replica.log.with_sizes(|sizes| policy.oldest_for_catch_up(sizes, ends));
        let matched_end = |node_id| Some(metrics.replication.as_ref()?.get(&node_id)?.next_index());
        let needed = self.catch_ups.advance(oldest_allowed, ends.applied, matched_end);
        replica.log.with_sizes(|sizes| {
            (policy.is_snapshot_due(sizes, ends, turn), policy.purge_through(sizes, ends, needed))
        })
    }
}
