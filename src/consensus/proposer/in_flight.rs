//! Accounting of the batches in flight, to the local log or to the leader. It determines which
//! lanes and streams may send next.

use super::priority_queue::{Open, Streams};
use crate::consensus::admission::Class;
use crate::limits;

/// A leader's node id and its term.
pub(crate) type Under = (u64, u64);

/// Description of one batch in flight.
#[derive(Clone, Copy)]
pub(crate) struct Flight {
    pub(crate) leader_term: Under,
    /// This node is the leader, so the batch is proposed and not forwarded.
    pub(crate) is_local: bool,
    /// The lane of its first request. In a forwarded batch, all requests share it.
    pub(crate) lane: Class,
    pub(crate) of_streams: bool,
}

#[derive(Default)]
pub(crate) struct Flights {
    count: usize,
    /// Forwarded batches in flight, per lane, so that low-priority batches waiting at the leader do
    /// not block high-priority ones here.
    forwards: [usize; Class::ALL.len()],
    /// Batches in flight that contain stream requests.
    of_streams: usize,
    /// The leader and term under which this node proposed all of those, in order. `None` if one was
    /// forwarded or has failed.
    streams_under: Option<Under>,
}

impl Flights {
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// Returns which lanes and streams may send to this leader now.
    pub(crate) fn eligible(&self, leader_term: Under, is_local: bool, entries_in_flight_max: usize) -> Open {
        let lanes = match is_local {
            true => [self.count < entries_in_flight_max; Class::ALL.len()],
            false => self.forwards.map(|forwards| forwards < limits::FORWARDS_IN_FLIGHT_MAX),
        };
        let streams = match is_local {
            true if self.of_streams == 0 || self.streams_under == Some(leader_term) => Streams::All,
            // Wait until the failed batches are re-queued in their original order.
            true => Streams::None,
            false => Streams::Back,
        };
        Open { lanes, streams }
    }

    pub(crate) fn take_off(&mut self, in_flight: Flight) {
        self.count += 1;
        self.forwards[in_flight.lane as usize] += usize::from(!in_flight.is_local);
        if in_flight.of_streams {
            self.of_streams += 1;
            self.streams_under = in_flight.is_local.then_some(in_flight.leader_term);
        }
    }

    pub(crate) fn land(&mut self, in_flight: Flight) {
        self.count -= 1;
        self.forwards[in_flight.lane as usize] -= usize::from(!in_flight.is_local);
        self.of_streams -= usize::from(in_flight.of_streams);
    }

    /// Records an attempt that had no effect or whose outcome is unknown. No stream request is
    /// proposed until all those in flight have finished, so that they are retried in order.
    pub(crate) fn failed(&mut self, in_flight: Flight) {
        if in_flight.of_streams {
            self.streams_under = None;
        }
    }
}
