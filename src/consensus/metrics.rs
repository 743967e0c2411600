//! Metrics of the consensus layer, exported by `operations::metrics`.
//!
//! Each value is updated on its own, so a reader may see one of a pair change before the other.

use std::time::Duration;

pub use stampede_base::counters::{Counter, Gauge, Histogram, Latencies};
use stampede_domain::{Outcome, PaymentOutcome, Reply};

use super::admission::{ClassCounters, QueueDepths};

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
                // A refusal is decided again each time, a seal is repeated only with its stamping,
                // and the other commands are rare.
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
