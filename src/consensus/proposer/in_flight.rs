//! Accounting of the batches in flight, to the local log or to the leader. It determines which
//! lanes and streams may send next.

use super::priority_queue::{Eligibility, EligibleStreams};
use crate::admission::PriorityClass;
use crate::limits;

/// A leader's node id and its term.
pub(crate) type LeaderTerm = (u64, u64);

/// Description of one batch in flight.
#[derive(Clone, Copy)]
pub(crate) struct InFlightBatch {
    pub(crate) leader_term: LeaderTerm,
    /// This node is the leader, so the batch is proposed and not forwarded.
    pub(crate) is_local: bool,
    /// The lane of its first request. In a forwarded batch, all requests share it.
    pub(crate) lane: PriorityClass,
    pub(crate) has_stream_requests: bool,
}

#[derive(Default)]
pub(crate) struct InFlightBatches {
    count: usize,
    /// Forwarded batches in flight. Each lane has its own count, so that low-priority batches that
    /// wait at the leader do not keep this node from forwarding high-priority batches.
    forwards: [usize; PriorityClass::ALL.len()],
    /// Batches in flight that contain stream requests.
    stream_batches: usize,
    /// The leader and term under which this node proposed all `stream_batches`, in order. `None` if
    /// any of them was forwarded or has failed.
    streams_leader_term: Option<LeaderTerm>,
}

impl InFlightBatches {
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// Returns which lanes and streams may send to this leader now.
    pub(crate) fn eligibility(
        &self,
        leader_term: LeaderTerm,
        is_local: bool,
        entries_in_flight_max: usize,
    ) -> Eligibility {
        let lanes = match is_local {
            true => [self.count < entries_in_flight_max; PriorityClass::ALL.len()],
            false => self.forwards.map(|forwards| forwards < limits::FORWARDS_IN_FLIGHT_MAX),
        };
        let streams = match is_local {
            true if self.stream_batches == 0 || self.streams_leader_term == Some(leader_term) => {
                EligibleStreams::All
            }
            // Wait until the failed batches are re-queued in their original order.
            true => EligibleStreams::None,
            false => EligibleStreams::Idle,
        };
        Eligibility { lanes, streams }
    }

    pub(crate) fn start(&mut self, in_flight: InFlightBatch) {
        self.count += 1;
        self.forwards[in_flight.lane as usize] += usize::from(!in_flight.is_local);
        if in_flight.has_stream_requests {
            self.stream_batches += 1;
            self.streams_leader_term = in_flight.is_local.then_some(in_flight.leader_term);
        }
    }

    pub(crate) fn finish(&mut self, in_flight: InFlightBatch) {
        self.count -= 1;
        self.forwards[in_flight.lane as usize] -= usize::from(!in_flight.is_local);
        self.stream_batches -= usize::from(in_flight.has_stream_requests);
    }

    /// Records an attempt that had no effect or whose outcome is unknown. No stream request is
    /// proposed until all those in flight have finished, so that they are retried in order.
    pub(crate) fn record_failure(&mut self, in_flight: InFlightBatch) {
        if in_flight.has_stream_requests {
            self.streams_leader_term = None;
        }
    }
}
