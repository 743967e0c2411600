//! Disk-stall monitor, which makes a leader step down when its disk stalls.
//!
//! Heartbeats need no disk, and a commit needs only a quorum of disks. Without this task, a leader
//! that can no longer sync its log or write its ledger would stay the leader for the whole stall.
//! It starts a leadership transfer, after which it rejects proposals and sends no heartbeats, so
//! the others elect a leader even if the transfer message is lost. It cannot be re-elected before
//! its disk recovers, because it must sync its own vote.
//!
//! The stall timer restarts when a node becomes the leader. Otherwise leadership would keep
//! rotating while all disks are briefly slow. If all logs stall, the leader loses contact with its
//! quorum and has no transfer target.
//!
//! Not covered: a failed sync (see `raft::first_failure`), and a stall while nothing is written,
//! which goes unnoticed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use openraft::{AsyncRuntime, Instant, Raft};
use stampede_storage::{LedgerStore, LogStore};

use crate::health::leadership::{Leadership, last_ack};
use crate::limits;
use crate::metrics::Metrics;
use crate::raft::log_store::RaftLog;
use crate::raft::state_machine::StateMachine;
use crate::types::TypeConfig;

pub(crate) async fn run<RT: AsyncRuntime, L: LogStore, S: LedgerStore>(
    raft: Raft<TypeConfig<RT>, StateMachine<RT, S>>,
    log: RaftLog<L>,
    ledger: S,
    metrics: Arc<Metrics>,
    stopped: Arc<AtomicBool>,
) {
    let leadership = Leadership::<RT>::new(raft.server_metrics());
    let mut synced = Progress::<RT>::default();
    let mut applied = Progress::<RT>::default();
    let mut leader_term = None;
    let mut stepped_down_in = None;
    while !stopped.load(Ordering::Acquire) {
        TypeConfig::<RT>::sleep(limits::DISK_POLL_INTERVAL).await;
        if leader_term != leadership.my_term() {
            leader_term = leadership.my_term();
            synced = Progress::default();
            applied = Progress::default();
        }
        // `|`, not `||`: both trackers must observe their progress on every pass.
        let is_stalled = synced.is_stalled(log.appends_synced())
            | applied.is_stalled(applied_and_committed(&ledger, &log));
        // At most once per term: openraft cannot undo a transfer within the term.
        let term = leader_term.filter(|term| is_stalled && stepped_down_in != Some(*term));
        let Some((term, to)) =
            term.zip(most_up_to_date_voter(&raft.metrics().borrow_watched(), |_| true))
        else {
            continue;
        };
        tracing::warn!(event = "disk_stalled", term, to, "disk stalled: leader is stepping down");
        metrics.disk_stall_step_downs.add(1);
        stepped_down_in = Some(term);
        if raft.trigger().transfer_leader(to).await.is_err() {
            return;
        }
    }
}

/// Returns the most up-to-date other voter that satisfies `may_lead`. In a tie, it prefers the
/// voter that responded most recently, which is the least likely to be dead.
pub(crate) fn most_up_to_date_voter<RT: AsyncRuntime>(
    metrics: &RaftMetrics<TypeConfig<RT>>,
    may_lead: impl Fn(u64) -> bool,
) -> Option<u64> {
    let replication = metrics.replication.as_ref()?;
    let others = metrics
        .membership_config
        .membership()
        .voter_ids()
        .filter(|voter| *voter != metrics.id && may_lead(*voter));
    others
        .max_by_key(|voter| (replication.get(voter).copied().flatten(), last_ack(metrics, *voter)))
}

/// Returns the applied and the committed log index.
fn applied_and_committed<L: LogStore, S: LedgerStore>(ledger: &S, log: &RaftLog<L>) -> (u64, u64) {
    let applied = ledger.meta().applied.map_or(0, |applied| applied.index);
    let (committed, _) = log.committed_and_last();
    // After a restart the ledger can be ahead of the log's saved commit position.
    (applied, committed.map_or(0, |committed| committed.index).max(applied))
}

/// The disk's progress, and the time at which it last advanced or was idle.
struct Progress<RT: AsyncRuntime> {
    done: u64,
    since: InstantOf<TypeConfig<RT>>,
}

impl<RT: AsyncRuntime> Default for Progress<RT> {
    fn default() -> Self {
        Self { done: 0, since: TypeConfig::<RT>::now() }
    }
}

impl<RT: AsyncRuntime> Progress<RT> {
    /// Whether work is pending and none has completed for [`limits::DISK_STALL_MAX`].
    fn is_stalled(&mut self, (done, to_do): (u64, u64)) -> bool {
        if done != self.done || done == to_do {
            *self = Self { done, since: TypeConfig::<RT>::now() };
        }
        self.since.elapsed() > limits::DISK_STALL_MAX
    }
}
