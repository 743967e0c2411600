//! Log compaction task, which triggers the snapshots and purges that the policy asks for.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use openraft::{AsyncRuntime, LogIdOptionExt as _};
use stampede_storage::{LedgerStore, LogStore};

use crate::compaction::policy::{LogEnds, Policy, Turn};
use crate::limits;
use crate::node::Inner;
use crate::peer_link::Peers;
use crate::types::TypeConfig;

pub(crate) async fn run<RT: AsyncRuntime, L: LogStore, S: LedgerStore, P: Peers>(
    node: Arc<Inner<RT, L, S, P>>,
) {
    if let Err(error) = node.log.estimate_stored_sizes().await {
        node.log.failure().record(error);
        drop(node.raft.shutdown().await);
        return;
    }
    while !node.stopped.load(Ordering::Acquire) {
        let (is_snapshot_due, purge_through) = decide(&node);
        // openraft ignores a trigger for work that is already running. A trigger fails only if Raft
        // has stopped.
        if is_snapshot_due && node.raft.trigger().snapshot().await.is_err() {
            return;
        }
        if let Some(index) = purge_through
            && node.raft.trigger().purge_log(index).await.is_err()
        {
            return;
        }
        TypeConfig::<RT>::sleep(limits::LOG_COMPACTION_INTERVAL).await;
    }
}

/// Returns whether a snapshot is due, and the last entry to purge.
fn decide<RT: AsyncRuntime, L: LogStore, S: LedgerStore, P: Peers>(
    node: &Inner<RT, L, S, P>,
) -> (bool, Option<u64>) {
    let metrics = node.raft.metrics().borrow_watched().clone();
    let members = || metrics.membership_config.nodes();
    let rank = members().filter(|(node_id, _)| **node_id < metrics.id).count() as u64;
    let turn = Turn { rank, members: members().count() as u64, now_ms: node.time.local_ms() };
    let ends = LogEnds {
        purged: node.log.first_index(),
        snapshot: metrics.snapshot.next_index(),
        applied: metrics.last_applied.next_index(),
    };
    let policy = Policy::new(&node.settings, node.log_budget, node.low_disks.is_local_low());
    let oldest_allowed = node.log.with_sizes(|sizes| policy.oldest_for_catch_up(sizes, ends));
    let matched_end = |node_id| Some(metrics.replication.as_ref()?.get(&node_id)?.next_index());
    let needed = node.catch_ups.advance(oldest_allowed, ends.applied, matched_end);
    node.log.with_sizes(|sizes| {
        (policy.is_snapshot_due(sizes, ends, turn), policy.purge_through(sizes, ends, needed))
    })
}
