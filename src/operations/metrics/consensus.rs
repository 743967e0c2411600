//! Consensus metrics of this node: its Raft state, admission control and proposer.

use std::fmt;

use stampede_consensus::admission::PriorityClass;
use stampede_consensus::metrics::Metrics;
use stampede_consensus::{NodeStatus, Role};
use stampede_storage::LogPosition;
use stampede_storage::log::LogLatencies;

use super::US_PER_SECOND;
use super::page::{Page, as_f64};
use crate::status_watcher::StatusWatcher;

const ROLES: [(Role, &str); 6] = [
    (Role::Uninitialized, "uninitialized"),
    (Role::Learner, "learner"),
    (Role::Follower, "follower"),
    (Role::Candidate, "candidate"),
    (Role::Leader, "leader"),
    (Role::Shutdown, "shutdown"),
];

/// `unheard` is the number of other voters that this node, as leader, cannot reach.
pub(super) fn encode_state(
    page: &mut Page<'_>,
    status: &NodeStatus,
    unheard: usize,
    seen: &StatusWatcher,
) -> fmt::Result {
    page.gauges(
        "stampede_raft_state",
        "Raft role: 1 for the current one",
        ROLES.map(|(role, name)| ([("state", name)], u64::from(status.role == role))),
    )?;
    page.gauge(
        "stampede_raft_is_leader",
        "1 if this node is the leader",
        u64::from(status.leads()),
    )?;
    page.gauge(
        "stampede_raft_has_leader",
        "1 if this node is a leader in contact with a majority, or is in two-way contact with \
         such a leader",
        u64::from(status.hears_leader),
    )?;
    page.gauge(
        "stampede_raft_leader_node_id",
        "Id of the leader known to this node; 0 if there is none",
        status.leader.unwrap_or(0),
    )?;
    page.gauge(
        "stampede_admission_new_orders_refused",
        "1 while this node rejects new orders because too few voters have enough disk space",
        u64::from(status.refuses_new_orders),
    )?;
    page.gauge(
        "stampede_raft_running",
        "0 after a fatal error",
        u64::from(status.fatal.is_none()),
    )?;
    page.gauge("stampede_raft_term", "Raft term", status.term)?;
    page.counter(
        "stampede_raft_leader_changes_seen",
        "Leader changes seen by this node",
        seen.leader_changes(),
    )?;
    let index = |position: Option<LogPosition>| position.map_or(0, |position| position.index);
    page.gauge(
        "stampede_raft_last_log_index",
        "Last entry in the log",
        status.last_log_index.unwrap_or(0),
    )?;
    page.gauge(
        "stampede_raft_committed_index",
        "Last entry known to be on a majority",
        index(status.committed),
    )?;
    page.gauge(
        "stampede_raft_applied_index",
        "Last entry applied to the ledger",
        index(status.applied),
    )?;
    page.gauge(
        "stampede_raft_snapshot_index",
        "Last entry in the newest snapshot",
        index(status.snapshot),
    )?;
    page.gauge(
        "stampede_raft_purged_index",
        "Last entry purged from the log",
        index(status.purged),
    )?;
    page.gauge(
        "stampede_raft_apply_lag_entries",
        "Committed entries not yet applied",
        status.apply_lag(),
    )?;
    page.gauge(
        "stampede_feature_level",
        "Feature level in force on this node",
        u64::from(status.level.0),
    )?;
    let supported = u64::from(status.supported_level.0);
    page.gauge(
        "stampede_feature_level_supported",
        "Highest feature level that this node supports",
        supported,
    )?;
    let voters = status.members.iter().filter(|member| member.voter).count();
    page.gauge("stampede_raft_voters", "Voting members", voters)?;
    page.gauge(
        "stampede_raft_failure_tolerance",
        "Voters that can fail without losing the quorum; the leader subtracts those it cannot \
         reach",
        // A majority is more than half of the voters.
        (voters.saturating_sub(1) / 2).saturating_sub(unheard),
    )?;
    page.gauge(
        "stampede_raft_membership_joint",
        "1 during joint consensus, including a membership change that was interrupted",
        u64::from(status.joint),
    )?;
    page.gauge(
        "stampede_raft_learners",
        "Non-voting members",
        status.members.iter().filter(|member| !member.voter).count(),
    )
}

/// Encodes what this node knows of each member.
pub(super) fn encode_members(
    page: &mut Page<'_>,
    status: &NodeStatus,
    seen: &StatusWatcher,
) -> fmt::Result {
    let peers = seen.peers(status);
    page.gauges(
        "stampede_raft_replication_lag_entries",
        "Leader only: entries not known to be durable on a peer; NaN if the peer has not \
         responded to this leader",
        peers.iter().map(|(id, name)| ([("peer", name.as_str())], replication_lag(status, *id))),
    )?;
    let own = (status.node_id, status.node_id.to_string());
    page.gauges(
        "stampede_clock_offset_seconds",
        "How far a node's clock is ahead of the cluster time; NaN if this node does not know",
        peers
            .iter()
            .chain([&own])
            .map(|(id, name)| ([("node", name.as_str())], clock_ahead_seconds(status, *id))),
    )?;
    let differs = |id: u64| {
        status.members.iter().any(|member| member.node_id == id && member.ledger_differs.is_some())
    };
    page.gauges(
        "stampede_ledger_differs",
        "1 if this node found that a node's state digest differs from that of the majority",
        peers
            .iter()
            .chain([&own])
            .map(|(id, name)| ([("node", name.as_str())], u64::from(differs(*id)))),
    )?;
    page.gauge(
        "stampede_ledgers_disagree",
        "1 if this node found that state digests differ and no majority agrees on one",
        u64::from(status.ledgers_disagree),
    )
}

/// Only the leader knows the lag; elsewhere the series stay, at 0. A new leader knows nothing of a
/// peer's log until the peer responds.
pub(super) fn replication_lag(status: &NodeStatus, node_id: u64) -> f64 {
    match status.members.iter().find(|member| member.node_id == node_id) {
        _ if !status.leads() => 0.0,
        Some(member) if member.matched.is_some() || member.heard == Some(true) => {
            as_f64(status.last_log_index.unwrap_or(0).saturating_sub(member.matched.unwrap_or(0)))
        }
        _ => f64::NAN,
    }
}

/// The offset is in whole milliseconds, far below the range where a float loses precision.
#[expect(clippy::cast_precision_loss, reason = "a metric is read by its leading digits")]
fn clock_ahead_seconds(status: &NodeStatus, node_id: u64) -> f64 {
    let member = status.members.iter().find(|member| member.node_id == node_id);
    member
        .and_then(|member| member.clock_ahead_ms)
        .map_or(f64::NAN, |ahead_ms| ahead_ms as f64 / 1e3)
}

/// Encodes the results for this node's own clients.
pub(super) fn encode_client_results(page: &mut Page<'_>, metrics: &Metrics) -> fmt::Result {
    page.counters(
        "stampede_duplicates_suppressed",
        "Duplicate commands that got the stored result",
        [
            ([("kind", "open_series")], metrics.replayed_series.get()),
            ([("kind", "place_order")], metrics.replayed_orders.get()),
            ([("kind", "record_payment")], metrics.replayed_payments.get()),
            ([("kind", "cancel_order")], metrics.replayed_cancellations.get()),
            ([("kind", "void_order")], metrics.replayed_voids.get()),
            ([("kind", "stamp_document")], metrics.replayed_stampings.get()),
            ([("kind", "settle_refund")], metrics.replayed_settlements.get()),
            ([("kind", "set_policy")], metrics.replayed_policies.get()),
        ],
    )?;
    page.latencies(
        "stampede_issue_latency_seconds",
        "Time from a payment's arrival until its stamps were issued",
        &metrics.issued_after,
    )
}

pub(super) fn encode_work(page: &mut Page<'_>, metrics: &Metrics) -> fmt::Result {
    page.counters(
        "stampede_raft_proposals",
        "Write calls by outcome: committed; retry (no effect); overloaded (no effect); unknown",
        [
            ([("outcome", "committed")], metrics.submits_answered.get()),
            ([("outcome", "retry")], metrics.submits_retry.get()),
            ([("outcome", "overloaded")], metrics.submits_overloaded.get()),
            ([("outcome", "unknown")], metrics.submits_unknown.get()),
        ],
    )?;
    page.counters(
        "stampede_admission_shed",
        "Calls shed because the queue or concurrency limit of their priority class was reached",
        PriorityClass::ALL.map(|class| ([("class", class.name())], metrics.shed.of(class).get())),
    )?;
    page.counters(
        "stampede_admission_not_in_time",
        "Calls admitted but not proposed before their deadline",
        PriorityClass::ALL
            .map(|class| ([("class", class.name())], metrics.not_in_time.of(class).get())),
    )?;
    page.counter(
        "stampede_admission_disk_low",
        "Calls with new orders rejected because too few voters have enough disk space",
        metrics.refused_disk_low.get(),
    )?;
    page.gauges(
        "stampede_admission_queue_commands_max",
        "Total queue length up to which a priority class is admitted",
        PriorityClass::ALL
            .map(|class| ([("class", class.name())], class.queue_commands_max() as u64)),
    )?;
    page.gauges(
        "stampede_admission_queued_commands",
        "Commands waiting to be proposed, by priority class; a stream's commands queue behind its \
         earlier ones",
        PriorityClass::ALL
            .map(|class| ([("class", class.name())], metrics.queued_commands.of(class))),
    )?;
    page.counter(
        "stampede_raft_commands_answered",
        "Commands that got a reply",
        metrics.commands_answered.get(),
    )?;
    page.gauge(
        "stampede_raft_proposals_queued_commands",
        "Commands waiting to be proposed",
        metrics.queued_commands.get(),
    )?;
    page.gauge(
        "stampede_raft_proposals_pending",
        "Entries and forwarded batches in flight",
        metrics.entries_in_flight.get(),
    )?;
    page.counter(
        "stampede_raft_entries_proposed",
        "Entries that this node proposed as leader",
        metrics.entries_proposed.get(),
    )?;
    page.counter(
        "stampede_raft_forwarded_batches",
        "Batches forwarded to the leader",
        metrics.batches_forwarded.get(),
    )?;
    page.counter(
        "stampede_raft_repeated_batches",
        "Batches proposed again after an unknown outcome",
        metrics.batches_repeated.get(),
    )?;
    page.counter(
        "stampede_raft_disk_stall_step_downs",
        "Times that this node, as leader, stepped down because its disk stalled",
        metrics.disk_stall_step_downs.get(),
    )?;
    page.counter(
        "stampede_raft_disk_low_step_downs",
        "Times that this node transferred its leadership because of low disk space",
        metrics.disk_low_step_downs.get(),
    )?;
    page.counters(
        "stampede_raft_reads",
        "Reads by outcome",
        [
            ([("outcome", "answered")], metrics.reads_answered.get()),
            ([("outcome", "retry")], metrics.reads_retry.get()),
        ],
    )?;
    page.counter(
        "stampede_raft_read_rounds",
        "Rounds that confirmed leadership for reads",
        metrics.read_rounds.get(),
    )
}

/// Encodes the latency of each stage of a write, and of snapshots.
pub(super) fn encode_latencies(
    page: &mut Page<'_>,
    metrics: &Metrics,
    log: &LogLatencies,
) -> fmt::Result {
    page.histogram(
        "stampede_raft_batch_commands",
        "Commands in one entry or forwarded batch",
        &metrics.batch_commands,
        1.0,
    )?;
    page.histogram(
        "stampede_raft_proposal_queue_duration_seconds",
        "Time from a call's arrival until its entry was proposed",
        &metrics.queue_us,
        US_PER_SECOND,
    )?;
    page.histogram(
        "stampede_raft_proposal_commit_duration_seconds",
        "Time from the proposal until the replies: replication, fsync and apply",
        &metrics.commit_us,
        US_PER_SECOND,
    )?;
    page.histogram(
        "stampede_raft_log_sync_duration_seconds",
        "Time of one log write with its fsync",
        &log.sync_us,
        US_PER_SECOND,
    )?;
    page.histogram(
        "stampede_raft_log_persist_duration_seconds",
        "Time from queueing an append until it was durable",
        &log.persist_us,
        US_PER_SECOND,
    )?;
    page.histogram(
        "stampede_raft_apply_duration_seconds",
        "Time of one write to the ledger",
        &metrics.apply_us,
        US_PER_SECOND,
    )?;
    page.histogram(
        "stampede_raft_apply_batch_entries",
        "Entries in one write to the ledger",
        &metrics.apply_entries,
        1.0,
    )?;
    page.histogram(
        "stampede_raft_snapshot_build_duration_seconds",
        "Time to build a snapshot",
        &metrics.snapshot_build_us,
        US_PER_SECOND,
    )?;
    page.histogram(
        "stampede_raft_snapshot_install_duration_seconds",
        "Time to install a snapshot after it was received",
        &metrics.snapshot_install_us,
        US_PER_SECOND,
    )
}
