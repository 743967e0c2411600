//! Metrics of the consensus layer: admission control, the proposer and the state machine.
//!
//! Each value is updated on its own, so two related values may briefly disagree.

use std::time::Duration;

use stampede_base::metrics::publish::{Page, US_PER_SECOND};
pub use stampede_base::metrics::{Counter, Gauge, Histogram, Latencies};
use stampede_domain::{Outcome, PaymentOutcome, Reply};

use super::admission::{ClassCounters, PriorityClass, QueueDepths};

/// Counts since the node started.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Calls of `submit`, by outcome.
    pub submits_answered: Counter,
    pub submits_retry: Counter,
    pub submits_overloaded: Counter,
    pub submits_unknown: Counter,
    /// Calls shed on arrival because the queue was full for their class, here or at the leader.
    pub shed: ClassCounters,
    /// Calls that were admitted but not proposed before their deadline.
    pub not_in_time: ClassCounters,
    /// Calls with new orders that were rejected because of low disk space.
    pub refused_disk_low: Counter,
    /// Commands that got a reply.
    pub commands_answered: Counter,
    /// Duplicate commands from this node's own clients that got the stored result, by command.
    pub replayed_series: Counter,
    pub replayed_orders: Counter,
    pub replayed_payments: Counter,
    pub replayed_cancellations: Counter,
    pub replayed_voids: Counter,
    pub replayed_stampings: Counter,
    pub replayed_settlements: Counter,
    pub replayed_policies: Counter,
    /// Time from a payment's arrival at this node until its stamps were issued.
    pub issued_after: Latencies,
    /// Commands in this node's queue now.
    pub queued_commands: QueueDepths,
    /// Entries proposed by this node that are still in flight.
    pub entries_in_flight: Gauge,
    /// Entries that this node proposed as leader, and batches that it forwarded to another leader.
    pub entries_proposed: Counter,
    pub batches_forwarded: Counter,
    /// Entries and batches that were proposed again after an unknown outcome.
    pub batches_repeated: Counter,
    /// Times that this node, as leader, stepped down because its disk stalled.
    pub disk_stall_step_downs: Counter,
    /// Times that this node transferred its leadership because of low disk space.
    pub disk_low_step_downs: Counter,
    /// Appends that this node refused because of a wrong checksum.
    pub appends_damaged: Counter,
    /// Commands in an entry or a forwarded batch.
    pub batch_commands: Histogram,
    /// Microseconds from `submit` until the entry was proposed.
    pub queue_us: Histogram,
    /// Microseconds from the proposal until the replies: replication, sync and apply.
    pub commit_us: Histogram,
    /// Microseconds in the ledger store's `apply`, and the number of entries in each call.
    pub apply_us: Histogram,
    pub apply_entries: Histogram,
    /// Microseconds to build and to install a snapshot. Failed attempts are not counted.
    pub snapshot_build_us: Histogram,
    pub snapshot_install_us: Histogram,
    /// Log index of the newest snapshot that was installed; 0 if none was.
    pub installed_snapshot_index: Gauge,
    /// Reads by outcome, and the rounds that confirmed leadership for them.
    pub reads_answered: Counter,
    pub reads_retry: Counter,
    pub read_rounds: Counter,
}

impl Metrics {
    /// Counts the replies to a request from one of this node's own clients.
    pub(super) fn answered(&self, replies: &[Reply], took: Duration) {
        for reply in replies {
            let replayed = match &reply.outcome {
                Outcome::SeriesOpened => &self.replayed_series,
                Outcome::OrderPlaced { .. } => &self.replayed_orders,
                Outcome::PaymentRecorded(_) => &self.replayed_payments,
                Outcome::OrderCancelled => &self.replayed_cancellations,
                Outcome::OrderVoided { .. } => &self.replayed_voids,
                Outcome::DocumentStamped { .. } | Outcome::StampedFromAccount { .. } => {
                    &self.replayed_stampings
                }
                Outcome::RefundSettled => &self.replayed_settlements,
                Outcome::PolicySet => &self.replayed_policies,
                // Other outcomes have no counter of replays. A refusal is never replayed, a seal is
                // repeated only with its stamping, and the other commands are rare.
                _ => continue,
            };
            if reply.replayed {
                replayed.add(1);
            } else if matches!(reply.outcome, Outcome::PaymentRecorded(PaymentOutcome::Applied(_)))
            {
                self.issued_after.record(took);
            }
        }
    }
}

pub fn publish(page: &mut Page, metrics: &Metrics) {
    publish_client_results(page, metrics);
    publish_work(page, metrics);
    publish_latencies(page, metrics);
}

/// Publishes the results for this node's own clients.
fn publish_client_results(page: &mut Page, metrics: &Metrics) {
    page.counters(
        "stampede_duplicates_suppressed_total",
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
    );
    page.latencies(
        "stampede_issue_latency_seconds",
        "Time from a payment's arrival until its stamps were issued",
        &metrics.issued_after,
    );
}

fn publish_work(page: &mut Page, metrics: &Metrics) {
    page.counters(
        "stampede_raft_proposals_total",
        "Write calls by outcome: committed; retry (no effect); overloaded (no effect); unknown",
        [
            ([("outcome", "committed")], metrics.submits_answered.get()),
            ([("outcome", "retry")], metrics.submits_retry.get()),
            ([("outcome", "overloaded")], metrics.submits_overloaded.get()),
            ([("outcome", "unknown")], metrics.submits_unknown.get()),
        ],
    );
    page.counters(
        "stampede_admission_shed_total",
        "Calls shed because the queue or concurrency limit of their priority class was reached",
        PriorityClass::ALL.map(|class| ([("class", class.name())], metrics.shed.of(class).get())),
    );
    page.counters(
        "stampede_admission_not_in_time_total",
        "Calls admitted but not proposed before their deadline",
        PriorityClass::ALL
            .map(|class| ([("class", class.name())], metrics.not_in_time.of(class).get())),
    );
    page.counter(
        "stampede_admission_disk_low_total",
        "Calls with new orders rejected because too few voters have enough disk space",
        metrics.refused_disk_low.get(),
    );
    page.gauges(
        "stampede_admission_queue_commands_max",
        "Total queue length up to which a priority class is admitted",
        PriorityClass::ALL.map(|class| ([("class", class.name())], class.queue_commands_max())),
    );
    page.gauges(
        "stampede_admission_queued_commands",
        "Commands waiting to be proposed, by priority class; a stream's commands queue behind its \
         earlier ones",
        PriorityClass::ALL
            .map(|class| ([("class", class.name())], metrics.queued_commands.of(class))),
    );
    page.counter(
        "stampede_raft_appends_damaged_total",
        "Appends that this node refused because of a wrong checksum",
        metrics.appends_damaged.get(),
    );
    page.counter(
        "stampede_raft_commands_answered_total",
        "Commands that got a reply",
        metrics.commands_answered.get(),
    );
    page.gauge(
        "stampede_raft_proposals_queued_commands",
        "Commands waiting to be proposed",
        metrics.queued_commands.get(),
    );
    page.gauge(
        "stampede_raft_proposals_pending",
        "Entries and forwarded batches in flight",
        metrics.entries_in_flight.get(),
    );
    page.counter(
        "stampede_raft_entries_proposed_total",
        "Entries that this node proposed as leader",
        metrics.entries_proposed.get(),
    );
    page.counter(
        "stampede_raft_forwarded_batches_total",
        "Batches forwarded to the leader",
        metrics.batches_forwarded.get(),
    );
    page.counter(
        "stampede_raft_repeated_batches_total",
        "Batches proposed again after an unknown outcome",
        metrics.batches_repeated.get(),
    );
    page.counter(
        "stampede_raft_disk_stall_step_downs_total",
        "Times that this node, as leader, stepped down because its disk stalled",
        metrics.disk_stall_step_downs.get(),
    );
    page.counter(
        "stampede_raft_disk_low_step_downs_total",
        "Times that this node transferred its leadership because of low disk space",
        metrics.disk_low_step_downs.get(),
    );
    page.counters(
        "stampede_raft_reads_total",
        "Reads by outcome",
        [
            ([("outcome", "answered")], metrics.reads_answered.get()),
            ([("outcome", "retry")], metrics.reads_retry.get()),
        ],
    );
    page.counter(
        "stampede_raft_read_rounds_total",
        "Rounds that confirmed leadership for reads",
        metrics.read_rounds.get(),
    );
}

/// Publishes the latency of each stage of a write, and of snapshots.
fn publish_latencies(page: &mut Page, metrics: &Metrics) {
    page.histogram(
        "stampede_raft_batch_commands",
        "Commands in one entry or forwarded batch",
        &metrics.batch_commands,
        1.0,
    );
    page.histogram(
        "stampede_raft_proposal_queue_duration_seconds",
        "Time from a call's arrival until its entry was proposed",
        &metrics.queue_us,
        US_PER_SECOND,
    );
    page.histogram(
        "stampede_raft_proposal_commit_duration_seconds",
        "Time from the proposal until the replies: replication, fsync and apply",
        &metrics.commit_us,
        US_PER_SECOND,
    );
    page.histogram(
        "stampede_raft_apply_duration_seconds",
        "Time of one write to the ledger",
        &metrics.apply_us,
        US_PER_SECOND,
    );
    page.histogram(
        "stampede_raft_apply_batch_entries",
        "Entries in one write to the ledger",
        &metrics.apply_entries,
        1.0,
    );
    page.histogram(
        "stampede_raft_snapshot_build_duration_seconds",
        "Time to build a snapshot",
        &metrics.snapshot_build_us,
        US_PER_SECOND,
    );
    page.histogram(
        "stampede_raft_snapshot_install_duration_seconds",
        "Time to install a snapshot after it was received",
        &metrics.snapshot_install_us,
        US_PER_SECOND,
    );
}

#[cfg(test)]
mod tests {
    use stampede_domain::{Place, Quantity, SerialRange, SeriesCode, StampNumber};

    use super::*;

    #[test]
    fn replay_is_counted_by_command_and_not_as_an_issuance() {
        let range = SerialRange {
            series: SeriesCode::new("A24").expect("three of base 32"),
            first: StampNumber::new(7).expect("in range"),
            quantity: Quantity::new(3).expect("in range"),
        };
        let applied = || Outcome::PaymentRecorded(PaymentOutcome::Applied(range));
        let reply = |replayed, outcome| Reply {
            place: Place { log_index: 9, offset: 0 },
            replayed,
            outcome,
        };
        let metrics = Metrics::default();
        let refund_due = Outcome::PaymentRecorded(PaymentOutcome::AlreadyPaid);
        let replies = [
            reply(false, applied()),
            reply(true, applied()),
            reply(true, Outcome::OrderCancelled),
            reply(false, Outcome::SeriesOpened),
            reply(false, refund_due),
        ];
        metrics.answered(&replies, Duration::from_millis(3));
        let counted = [
            &metrics.replayed_series,
            &metrics.replayed_orders,
            &metrics.replayed_payments,
            &metrics.replayed_cancellations,
        ];
        assert_eq!(counted.map(Counter::get), [0, 0, 1, 1]);
        assert_eq!(
            (
                metrics.issued_after.buckets().map(|(_, count)| count).sum::<u64>(),
                metrics.issued_after.sum_us()
            ),
            (1, 3_000)
        );
    }
}
