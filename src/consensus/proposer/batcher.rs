//! The proposer's state: the priority queue and the batches in flight. Admits requests and
//! coalesces them into batches.

use std::time::Duration;

use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use openraft::{AsyncRuntime, Instant};
use stampede_domain::limits;

use super::Proposer;
use super::in_flight::{InFlightBatch, InFlightBatches, LeaderTerm};
use super::pacer::Pacer;
use super::planted::stay_throttled;
use super::priority_queue::{PriorityQueue, StreamOrder, StreamSlot};
use super::request::{Request, RequestBatch};
use super::target::Target;
use crate::admission::PriorityClass;
use crate::admission::Throttle;
use crate::api::RetryReason;
use crate::types::TypeConfig;

pub(crate) struct Batcher<RT: AsyncRuntime> {
    pub(crate) lanes: PriorityQueue<RT>,
    pub(crate) in_flight_batches: InFlightBatches,
    /// Back-off after a failed attempt, so that it is not retried in a tight loop.
    pub(crate) paused_until: Option<InstantOf<TypeConfig<RT>>>,
    /// When expired requests were last removed.
    pub(crate) swept_at: Option<InstantOf<TypeConfig<RT>>>,
    /// The reason why the last attempt had no effect, with the leader and term of that attempt.
    pub(crate) last_failure: Option<(RetryReason, LeaderTerm)>,
    pub(crate) stopped: Option<String>,
    /// While this is set, the node proposes nothing as the leader. As a follower, it still
    /// forwards.
    is_held: bool,
    /// Like `is_held`, until an operator has confirmed the date.
    awaits_clocks: bool,
    pacer: Pacer,
}

/// Requests dequeued in one pass.
pub(crate) struct Dequeued<RT: AsyncRuntime> {
    pub(crate) batch: RequestBatch<RT>,
    /// `None` if there was nothing to propose, or the in-flight limit is reached.
    pub(crate) in_flight: Option<InFlightBatch>,
    /// Requests whose deadline had passed.
    pub(crate) expired: Vec<Request<RT>>,
}

impl<RT: AsyncRuntime, T: Target<RT>> Proposer<RT, T> {
    pub(crate) fn is_held(&self) -> bool {
        self.queue().holds()
    }

    pub(crate) fn set_held(&self, is_held: bool) {
        self.queue().is_held = is_held;
        self.changed.notify_one();
    }

    pub(crate) fn set_awaits_clocks(&self, awaits: bool) {
        if std::mem::replace(&mut self.queue().awaits_clocks, awaits) != awaits {
            self.changed.notify_one();
        }
    }

    /// Applies the decision of flow control. Call it once in each `FITNESS_INTERVAL`.
    pub(crate) fn pace(&self, throttle: Throttle) {
        let mut queue = self.queue();
        queue.pacer.refill(throttle);
        stay_throttled(throttle, queue.last_failure, queue.lanes.waiting(), &mut queue.pacer);
        if !queue.lanes.is_empty() {
            self.changed.notify_one();
        }
    }

    pub(crate) const fn target(&self) -> &T {
        &self.target
    }
}

impl<RT: AsyncRuntime> Batcher<RT> {
    pub(crate) fn new() -> Self {
        Self {
            lanes: PriorityQueue::new(),
            in_flight_batches: InFlightBatches::default(),
            paused_until: None,
            swept_at: None,
            last_failure: None,
            stopped: None,
            is_held: false,
            awaits_clocks: false,
            pacer: Pacer::default(),
        }
    }

    const fn holds(&self) -> bool {
        self.is_held || self.awaits_clocks
    }

    /// Queues the request, or sheds it. `reads_are_shed` says that the read limit is reached.
    ///
    /// # Errors
    /// The reason why the request is rejected.
    pub(crate) fn admit(
        &mut self,
        request: Request<RT>,
        stream: Option<&StreamOrder>,
        reads_are_shed: bool,
    ) -> Result<(), RetryReason> {
        if self.stopped.is_some() {
            return Err(RetryReason::Draining);
        }

        let is_shed = request.class.is_shed_with_reads() && reads_are_shed;
        if is_shed || !self.lanes.has_room_for(&request) {
            return Err(RetryReason::Overloaded);
        }

        self.lanes.push(request, stream);
        Ok(())
    }

    /// Dequeues the next batch for the given leader; `is_local` says that it is this node. `waited`
    /// is called with each request's queueing time.
    pub(crate) fn next_batch(
        &mut self,
        leader_term: LeaderTerm,
        is_local: bool,
        entries_in_flight_max: usize,
        waited: impl Fn(Duration),
    ) -> Dequeued<RT> {
        let now = TypeConfig::<RT>::now();
        let mut taken = Dequeued {
            batch: RequestBatch { requests: Vec::new(), commands: 0 },
            in_flight: None,
            expired: Vec::new(),
        };
        if self.paused_until.is_some_and(|until| until > now) || is_local && self.holds() {
            return taken;
        }

        let batch = &mut taken.batch;
        let mut eligible =
            self.in_flight_batches.eligibility(leader_term, is_local, entries_in_flight_max);
        self.pacer.restrict(&mut eligible);
        let fits = |batch: &RequestBatch<RT>, request: &Request<RT>| {
            batch.requests.is_empty()
                || batch.commands + request.count <= limits::BATCH_COMMANDS_MAX
        };

        while let Some(request) = self.lanes.pop_eligible(eligible, |request| fits(batch, request))
        {
            if request.deadline <= now {
                taken.expired.push(request);
                continue;
            }
            if !request.progress.mark_proposed() {
                continue;
            }
            waited(now.saturating_duration_since(request.queued_at));

            if !is_local {
                eligible = eligible.only(request.lane());
            }
            // A peer has paced its own clients. A stream's payment may wait in a slowed lane, but
            // does not count towards its rate.
            if !request.from_peer && request.class >= PriorityClass::NewOrder {
                self.pacer.charge(request.lane(), request.count);
                self.pacer.restrict(&mut eligible);
            }

            batch.commands += request.count;
            batch.requests.push(request);
        }

        taken.in_flight = self.start_batch(batch, leader_term, is_local);
        taken
    }

    /// Counts the batch and its streams as in flight. Returns `None` if the batch is empty.
    fn start_batch(
        &mut self,
        batch: &mut RequestBatch<RT>,
        leader_term: LeaderTerm,
        is_local: bool,
    ) -> Option<InFlightBatch> {
        let lane = batch.requests.first()?.lane();
        debug_assert!(
            batch.commands <= limits::BATCH_COMMANDS_MAX || batch.requests.len() == 1,
            "requests are combined only up to the limit of an entry"
        );
        debug_assert!(
            is_local || batch.requests.iter().all(|request| request.lane() == lane),
            "a forwarded batch comes from one lane"
        );

        let slots = batch.requests.iter_mut().filter_map(|request| request.slot.as_mut());
        slots.for_each(StreamSlot::mark_in_flight);

        let has_stream_requests = batch.has_stream_requests();
        let in_flight = InFlightBatch { leader_term, is_local, lane, has_stream_requests };
        self.in_flight_batches.start(in_flight);
        Some(in_flight)
    }
}
