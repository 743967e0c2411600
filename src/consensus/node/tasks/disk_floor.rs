//! Leader task that reacts to low disk space ([`crate::health::disk_space`]).
//!
//! The leader either transfers leadership to a voter with enough space, or rejects new orders until
//! there is space again.
//!
//! Once a leadership transfer starts, this node rejects proposals and sends no heartbeats, and
//! openraft cannot undo that within the term. So the task tries at most once per term, with a pause
//! between attempts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use openraft::{AsyncRuntime, Instant, Raft};
use stampede_storage::LedgerStore;

use crate::health::disk_space::{LowDiskAction, LowDiskState, Voter, decide};
use crate::health::leadership::{Leadership, has_recent_ack};
use crate::limits;
use crate::metrics::Metrics;
use crate::raft::state_machine::StateMachine;
use crate::types::TypeConfig;

/// A term in which this node is the leader, and a start time within it.
struct Tenure<RT: AsyncRuntime> {
    term: u64,
    since: InstantOf<TypeConfig<RT>>,
}

pub(crate) async fn run<RT: AsyncRuntime, S: LedgerStore>(
    raft: Raft<TypeConfig<RT>, StateMachine<RT, S>>,
    disks: Arc<LowDiskState>,
    metrics: Arc<Metrics>,
    heard_within: Duration,
    stopped: Arc<AtomicBool>,
) {
    let leadership = Leadership::<RT>::new(raft.server_metrics());
    let mut tenure: Option<Tenure<RT>> = None;
    let mut handed_over: Option<Tenure<RT>> = None;
    while !stopped.load(Ordering::Acquire) {
        TypeConfig::<RT>::sleep(limits::DISK_POLL_INTERVAL).await;
        let now = TypeConfig::<RT>::now();
        let Some(term) = leadership.my_term() else { continue };
        let since = tenure.filter(|tenure| tenure.term == term).map_or(now, |tenure| tenure.since);
        tenure = Some(Tenure { term, since });
        // After a transfer attempt this node proposes nothing more in that term.
        if handed_over.as_ref().is_some_and(|tried| tried.term == term) {
            continue;
        }
        let may_hand_over = handed_over
            .as_ref()
            .is_none_or(|tried| tried.since.elapsed() > limits::DISK_LOW_TRANSFER_INTERVAL);
        // A new leader has not had a response from every voter yet.
        let is_new = since.elapsed() <= heard_within;
        let voters = voters(&raft.metrics().borrow_watched(), &disks, heard_within, is_new);
        let action = decide(*raft.node_id(), &voters, may_hand_over);
        publish_decision(&disks, term, action == LowDiskAction::RejectOrders, &voters);
        let LowDiskAction::TransferLeadershipTo(to) = action else { continue };
        tracing::warn!(
            event = "disk_low_hand_over",
            term,
            to,
            "leader is low on disk space: transferring leadership to a node with enough space"
        );
        metrics.disk_low_step_downs.add(1);
        handed_over = Some(Tenure { term, since: now });
        if raft.trigger().transfer_leader(to).await.is_err() {
            return;
        }
    }
}

/// Publishes the decision for the next appends, and logs it if it changed.
fn publish_decision(disks: &LowDiskState, term: u64, refuses: bool, voters: &[Voter]) {
    if !disks.record_decision(term, refuses) {
        return;
    }
    let ids_where = |pick: fn(&Voter) -> bool| {
        let picked: Vec<String> = voters
            .iter()
            .filter(|voter| pick(voter))
            .map(|voter| voter.node_id.to_string())
            .collect();
        picked.join(",")
    };
    let low = ids_where(|voter| voter.is_low);
    let silent = ids_where(|voter| !voter.is_reachable);
    match refuses {
        true => tracing::error!(
            event = "new_orders_refused",
            low,
            silent,
            "too few nodes have enough disk space: rejecting new orders"
        ),
        false => {
            tracing::info!(
                event = "new_orders_taken",
                low,
                silent,
                "enough nodes have disk space: accepting new orders again"
            )
        }
    }
}

fn voters<RT: AsyncRuntime>(
    metrics: &RaftMetrics<TypeConfig<RT>>,
    disks: &LowDiskState,
    heard_within: Duration,
    is_new: bool,
) -> Vec<Voter> {
    let next = metrics.last_log_index.map_or(0, |last| last + 1);
    let matched = |node_id| {
        metrics.replication.as_ref()?.get(&node_id)?.as_ref().map(|matched| matched.index + 1)
    };
    let voter = |node_id: u64| match node_id == metrics.id {
        true => Voter { node_id, is_low: disks.is_local_low(), is_reachable: true, lag: 0 },
        false => Voter {
            node_id,
            is_low: disks.is_peer_low(node_id),
            is_reachable: is_new || has_recent_ack(metrics, node_id, heard_within),
            lag: next.saturating_sub(matched(node_id).unwrap_or(0)),
        },
    };
    metrics.membership_config.membership().voter_ids().map(voter).collect()
}
