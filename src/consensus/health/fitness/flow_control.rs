//! Flow control on the voters' backlog of entries to apply.
//!
//! Raft commits an entry once a majority has stored it, however far their ledgers are behind. But a
//! new leader responds only after it has applied its log, so a backlog becomes a pause in sales
//! when the leader dies. Every node therefore compares the backlogs in the fitness reports, and
//! slows its own clients: batches first, then new orders, and never payments.
//!
//! A majority that is behind slows sales until it has caught up. A minority, such as a restarted or
//! sick node, slows only batches, and only for a limited time.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::admission::Throttle;
use crate::limits;

#[derive(Debug, Default)]
pub(super) struct FlowControl {
    /// A leaky bucket for each voter, which fills while the voter is behind.
    waited_for: BTreeMap<u64, Duration>,
    pub(super) throttle: Throttle,
}

impl FlowControl {
    /// `backlogs` has the bytes of each voter that reports, out of `voters` in all. `elapsed` is
    /// the time since the last call.
    pub(super) fn update(&mut self, backlogs: &[(u64, u64)], voters: usize, elapsed: Duration) {
        // A backlog that all nodes share is only the work in flight.
        let shared = backlogs.iter().map(|(_, bytes)| *bytes).min().unwrap_or(0);
        let limit = shared + limits::BACKLOG_BYTES_MAX;

        let mut is_worth_waiting = false;
        for (voter, bytes) in backlogs {
            let waited = self.waited_for.entry(*voter).or_default();
            if *bytes > limit {
                *waited = (*waited + elapsed).min(limits::BACKLOG_WAIT_MAX);
                is_worth_waiting |= *waited < limits::BACKLOG_WAIT_MAX;
            } else {
                *waited = waited.saturating_sub(elapsed / limits::BACKLOG_WAIT_REFILL_DIVISOR);
            }
        }

        let is_majority_above =
            |limit| backlogs.iter().filter(|(_, bytes)| *bytes > limit).count() > voters / 2;
        self.throttle = if is_majority_above(limit + limits::BACKLOG_BYTES_MAX) {
            Throttle::BatchesAndOrders
        } else if is_majority_above(limit) || is_worth_waiting {
            Throttle::Batches
        } else {
            Throttle::Off
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEHIND: u64 = limits::BACKLOG_BYTES_MAX + 1;

    fn after(seconds: u64, backlogs: &[u64], control: &mut FlowControl) -> Throttle {
        let backlogs: Vec<_> = (1..).zip(backlogs.iter().copied()).collect();
        control.update(&backlogs, 3, Duration::from_secs(seconds));
        control.throttle
    }

    #[test]
    fn only_a_majority_slows_orders_or_slows_for_long() {
        use Throttle::{Batches, BatchesAndOrders, Off};

        for (backlogs, at_first, later) in [
            (&[0, 0, 0][..], Off, Off),
            (&[9 * BEHIND; 3], Off, Off),
            (&[0, 0, 9 * BEHIND], Batches, Off),
            (&[0, 9 * BEHIND], Batches, Off),
            (&[0, BEHIND, 9 * BEHIND], Batches, Batches),
            (&[0, 2 * BEHIND, 2 * BEHIND], BatchesAndOrders, BatchesAndOrders),
        ] {
            let mut control = FlowControl::default();
            assert_eq!(after(1, backlogs, &mut control), at_first, "{backlogs:?}");
            assert_eq!(after(60, backlogs, &mut control), later, "{backlogs:?}");
        }
    }

    #[test]
    fn voter_earns_another_wait_only_by_keeping_up() {
        let mut control = FlowControl::default();
        after(60, &[0, 0, BEHIND], &mut control);

        after(1, &[0, 0, 0], &mut control);
        assert_eq!(after(1, &[0, 0, BEHIND], &mut control), Throttle::Off);

        after(60, &[0, 0, 0], &mut control);
        assert_eq!(after(1, &[0, 0, BEHIND], &mut control), Throttle::Batches);
    }
}
