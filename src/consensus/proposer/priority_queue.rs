//! Priority queue of pending proposals.
//!
//! Payments have one FIFO lane, which is served first. For every other class, each portal has its
//! own lane. A portal's lanes are served in strict priority order, so a low lane can starve.
//! Admission control bounds that lane's length, and a request that is still queued at its deadline
//! fails with `NOT_IN_TIME`.
//!
//! Portals take turns so that each gets the same number of commands, and none waits behind
//! another's backlog. This is start-time fair queueing: Goyal, Vin and Cheng, 1996.
//!
//! A unary client already has the responses that its request depends on, so a payment may safely
//! overtake an order. On a stream, a batch may depend on an earlier one that is still pending: a
//! payment that overtook its order would find no order and become a refund due. So a stream's batch
//! never enters a higher lane than the stream's pending batches ([`StreamOrder`]), and a lane's
//! stream batches are proposed in arrival order, even on a retry ([`Eligibility::streams`]). A
//! request's commands are never split.
//!
//! Load shedding is in `admission`, and the timing of batches in the parent module.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use openraft::AsyncRuntime;
use stampede_domain::portal::PortalName;

use super::request::Request;
use crate::admission::{PriorityClass, portals_of};
use crate::fair_share::Shares;
use crate::limits;

const LANES: usize = PriorityClass::ALL.len();
/// The lanes that each portal has for itself. The first lane, for payments, is common to all.
const PORTAL_LANES: std::ops::RangeFrom<usize> = 1..;

/// Ordering state of one stream: its admitted batches that have no response yet. Clones refer to
/// the same stream.
#[derive(Debug, Clone, Default)]
pub struct StreamOrder(Arc<PendingBatches>);

#[derive(Debug, Default)]
struct PendingBatches {
    /// Pending batches per lane, whether queued or in flight.
    lanes: [AtomicUsize; LANES],
    in_flight: AtomicUsize,
}

impl StreamOrder {
    /// Assigns a slot in the lane of `class`, or in the lowest lane that holds an earlier batch of
    /// this stream. Must be called in stream order.
    pub(crate) fn assign_slot(&self, class: PriorityClass) -> StreamSlot {
        let lowest = PriorityClass::ALL.into_iter().rev().find(|lane| self.has_pending(*lane));
        let lane = lowest.map_or(class, |lowest| lowest.max(class));
        self.0.lanes[lane as usize].fetch_add(1, Ordering::AcqRel);
        StreamSlot { stream: self.clone(), lane, is_in_flight: false }
    }

    fn has_pending(&self, lane: PriorityClass) -> bool {
        self.0.lanes[lane as usize].load(Ordering::Acquire) > 0
    }
}

/// A stream batch's position in the queue, held from admission until its response.
pub(crate) struct StreamSlot {
    stream: StreamOrder,
    lane: PriorityClass,
    is_in_flight: bool,
}

impl StreamSlot {
    pub(crate) fn lane(&self) -> PriorityClass {
        self.lane
    }

    /// Whether no earlier batch of the stream is in flight or queued in a higher lane.
    fn is_next_in_stream(&self) -> bool {
        let stream = &self.stream;
        let is_behind =
            PriorityClass::ALL.into_iter().any(|lane| lane < self.lane && stream.has_pending(lane));
        !is_behind && stream.0.in_flight.load(Ordering::Acquire) == 0
    }

    pub(crate) fn mark_in_flight(&mut self) {
        debug_assert!(!self.is_in_flight, "a stream's batch is in one proposal at a time");

        self.is_in_flight = true;
        self.stream.0.in_flight.fetch_add(1, Ordering::AcqRel);
    }

    fn mark_returned(&mut self) {
        if std::mem::take(&mut self.is_in_flight) {
            self.stream.0.in_flight.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

impl Drop for StreamSlot {
    fn drop(&mut self) {
        self.mark_returned();
        self.stream.0.lanes[self.lane as usize].fetch_sub(1, Ordering::AcqRel);
    }
}

/// The requests of one lane, in arrival order.
struct Lane<RT: AsyncRuntime> {
    unary: VecDeque<Request<RT>>,
    /// Stream requests are kept apart, because they may have to wait while unary ones proceed.
    streamed: VecDeque<Request<RT>>,
}

struct PortalLanes<RT: AsyncRuntime> {
    portal: PortalName,
    /// The lanes of [`PORTAL_LANES`].
    lanes: [Lane<RT>; LANES - 1],
    /// The virtual time, in commands, at which this portal's next request is due.
    turn: u64,
}

/// An eligible request's place in its lane.
#[derive(Clone, Copy)]
enum Position {
    FirstUnary,
    Streamed(usize),
}

/// The lanes and streams whose requests may be dequeued now.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Eligibility {
    pub(crate) lanes: [bool; LANES],
    pub(crate) streams: EligibleStreams,
}

/// The streams whose batches may be dequeued now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EligibleStreams {
    /// All streams: the batches in flight are certain to be proposed before the next one.
    All,
    /// Only streams with nothing in flight, because forwarded batches can overtake each other.
    Idle,
    None,
}

impl Eligibility {
    pub(crate) fn only(self, lane: PriorityClass) -> Self {
        Self { lanes: PriorityClass::ALL.map(|other| other == lane), ..self }
    }
}

pub(crate) struct PriorityQueue<RT: AsyncRuntime> {
    confirmations: Lane<RT>,
    /// Portals with queued requests, or whose next turn has not come yet.
    portals: Vec<PortalLanes<RT>>,
    /// The virtual time: the turn of the latest request that was dequeued.
    turn: u64,
    /// Number of commands in each portal's lanes.
    shares: Shares<PortalName>,
    /// Number of queued commands in each lane.
    waiting: [usize; LANES],
    /// Number of queued requests from peers. This count avoids a scan of the queue before each
    /// batch.
    from_peers: usize,
    arrivals: u64,
}

impl<RT: AsyncRuntime> PriorityQueue<RT> {
    pub(crate) fn new() -> Self {
        let confirmations = Lane::new();
        let portals = Vec::new();
        let shares = Shares::default();
        Self {
            confirmations,
            portals,
            turn: 0,
            shares,
            waiting: [0; LANES],
            from_peers: 0,
            arrivals: 0,
        }
    }

    pub(crate) fn waiting(&self) -> [usize; LANES] {
        self.waiting
    }

    /// Number of queued commands in all lanes.
    pub(crate) fn commands(&self) -> usize {
        self.waiting.iter().sum()
    }

    pub(crate) fn has_peer_requests(&self) -> bool {
        self.from_peers > 0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.commands() == 0
    }

    /// Whether the queue is below the limit of the request's class, or the request's portal is
    /// below its fair share.
    pub(crate) fn has_room_for(&self, request: &Request<RT>) -> bool {
        let queued = self.commands();
        debug_assert_eq!(
            queued,
            self.waiting[PriorityClass::Confirmation as usize] + self.shares.total(),
            "every queued command is in the payments' lane or in a portal's share"
        );

        let limit = request.class.queue_commands_max();
        let left = limit.saturating_sub(queued - self.shares.total());
        let has_share = || {
            portals_of(&request.commands)
                .holders()
                .any(|(portal, _)| self.shares.has_room(portal, left))
        };
        queued < limit || (queued < limits::QUEUE_COMMANDS_OVERDRAFT_MAX && has_share())
    }

    /// Appends the request to its lane.
    pub(crate) fn push(&mut self, mut request: Request<RT>, stream: Option<&StreamOrder>) {
        request.slot = stream.map(|stream| stream.assign_slot(request.class));
        self.arrivals += 1;
        request.arrival = self.arrivals;

        self.count_in(&request);
        self.queue_of(&request).push_back(request);
    }

    /// Re-queues a request at its original position after a failed attempt.
    pub(crate) fn requeue(&mut self, mut request: Request<RT>) {
        debug_assert!(
            (1..=self.arrivals).contains(&request.arrival),
            "only an admitted request is queued again"
        );

        request.slot.iter_mut().for_each(StreamSlot::mark_returned);
        self.count_in(&request);

        let lane = self.queue_of(&request);
        let at = lane.partition_point(|other| other.arrival < request.arrival);
        debug_assert!(
            lane.get(at).is_none_or(|next| next.arrival > request.arrival),
            "a request is in its lane only once"
        );
        lane.insert(at, request);
    }

    /// Dequeues the next eligible request, if `fits` accepts it for the batch.
    pub(crate) fn pop_eligible(
        &mut self,
        eligible: Eligibility,
        fits: impl FnOnce(&Request<RT>) -> bool,
    ) -> Option<Request<RT>> {
        let is_open = eligible.lanes[PriorityClass::Confirmation as usize];
        let request = match is_open.then(|| self.confirmations.first(eligible.streams)).flatten() {
            Some(position) => self.confirmations.take_if(position, fits)?,
            None => self.pop_in_turn(eligible, fits)?,
        };
        debug_assert!(eligible.lanes[request.lane() as usize], "a closed lane is not served");

        self.count_out(&request);
        Some(request)
    }

    /// Dequeues from the portal whose turn is earliest.
    fn pop_in_turn(
        &mut self,
        eligible: Eligibility,
        fits: impl FnOnce(&Request<RT>) -> bool,
    ) -> Option<Request<RT>> {
        let ready =
            self.portals.iter_mut().filter_map(|portal| Some((portal.first(eligible)?, portal)));
        let ((lane, position), portal) = ready.min_by_key(|(_, portal)| portal.turn)?;
        let request = portal.lanes[lane].take_if(position, fits)?;

        // Count the portal's next turn from the current virtual time, so that a portal gains no
        // extra turns from a period in which its requests were not eligible.
        self.turn = self.turn.max(portal.turn);
        portal.turn = self.turn + request.count as u64;

        let now = self.turn;
        self.portals.retain(|portal| portal.turn > now || !portal.lanes.iter().all(Lane::is_empty));
        Some(request)
    }

    fn lanes_of(&mut self, portal: PortalName) -> &mut PortalLanes<RT> {
        let known = self.portals.iter().position(|queued| queued.portal == portal);
        let at = known.unwrap_or_else(|| {
            let lanes = std::array::from_fn(|_| Lane::new());
            self.portals.push(PortalLanes { portal, lanes, turn: self.turn });
            self.portals.len() - 1
        });
        &mut self.portals[at]
    }

    /// Removes and returns all requests that match `is_out`.
    pub(crate) fn remove_where(
        &mut self,
        is_out: impl Fn(&Request<RT>) -> bool,
    ) -> Vec<Request<RT>> {
        let mut out = Vec::new();
        let lanes = std::iter::once(&mut self.confirmations)
            .chain(self.portals.iter_mut().flat_map(|queued| &mut queued.lanes));
        for lane in lanes.flat_map(|lane| [&mut lane.unary, &mut lane.streamed]) {
            if lane.iter().any(&is_out) {
                let (taken, waiting): (VecDeque<_>, _) =
                    std::mem::take(lane).into_iter().partition(&is_out);
                *lane = waiting;
                out.extend(taken);
            }
        }

        out.iter().for_each(|request| self.count_out(request));
        out
    }

    fn count_in(&mut self, request: &Request<RT>) {
        debug_assert!(request.lane() >= request.class, "no request is queued above its priority");

        self.waiting[request.lane() as usize] += request.count;
        self.from_peers += usize::from(request.from_peer);
        self.shares.add(request.portal, shared_commands(request));
    }

    fn count_out(&mut self, request: &Request<RT>) {
        self.waiting[request.lane() as usize] -= request.count;
        self.from_peers -= usize::from(request.from_peer);
        self.shares.remove(request.portal, shared_commands(request));
    }

    fn queue_of(&mut self, request: &Request<RT>) -> &mut VecDeque<Request<RT>> {
        let lane = match (request.lane() as usize).checked_sub(PORTAL_LANES.start) {
            None => &mut self.confirmations,
            Some(lane) => &mut self.lanes_of(request.portal).lanes[lane],
        };
        if request.slot.is_some() { &mut lane.streamed } else { &mut lane.unary }
    }
}

fn shared_commands<RT: AsyncRuntime>(request: &Request<RT>) -> usize {
    if request.lane() == PriorityClass::Confirmation { 0 } else { request.count }
}

impl<RT: AsyncRuntime> PortalLanes<RT> {
    /// Returns the lane and the position of the highest-priority eligible request.
    fn first(&self, eligible: Eligibility) -> Option<(usize, Position)> {
        let open_lanes = self.lanes.iter().enumerate().zip(&eligible.lanes[PORTAL_LANES]);
        open_lanes
            .filter(|(_, is_open)| **is_open)
            .find_map(|((at, lane), _)| Some((at, lane.first(eligible.streams)?)))
    }
}

impl<RT: AsyncRuntime> Lane<RT> {
    const fn new() -> Self {
        Self { unary: VecDeque::new(), streamed: VecDeque::new() }
    }

    fn is_empty(&self) -> bool {
        self.unary.is_empty() && self.streamed.is_empty()
    }

    /// Returns the position of the oldest eligible request.
    fn first(&self, streams: EligibleStreams) -> Option<Position> {
        match (self.unary.front(), self.first_streamed(streams)) {
            (Some(unary), Some(at)) if self.streamed[at].arrival < unary.arrival => {
                Some(Position::Streamed(at))
            }
            (Some(_), _) => Some(Position::FirstUnary),
            (None, streamed) => streamed.map(Position::Streamed),
        }
    }

    fn take_if(
        &mut self,
        position: Position,
        fits: impl FnOnce(&Request<RT>) -> bool,
    ) -> Option<Request<RT>> {
        let (requests, at) = match position {
            Position::FirstUnary => (&mut self.unary, 0),
            Position::Streamed(at) => (&mut self.streamed, at),
        };
        if requests.get(at).is_some_and(fits) { requests.remove(at) } else { None }
    }

    fn first_streamed(&self, streams: EligibleStreams) -> Option<usize> {
        match streams {
            EligibleStreams::All => (!self.streamed.is_empty()).then_some(0),
            EligibleStreams::None => None,
            EligibleStreams::Idle => {
                // A concurrent response may unblock a stream during the scan. Remember the skipped
                // streams, so that no later batch overtakes a skipped one.
                let mut skipped: Vec<&StreamOrder> = Vec::new();
                self.streamed.iter().position(|request| {
                    let Some(slot) = &request.slot else { return true };
                    if skipped.iter().any(|stream| Arc::ptr_eq(&stream.0, &slot.stream.0)) {
                        return false;
                    }

                    let is_first = slot.is_next_in_stream();
                    if !is_first {
                        skipped.push(&slot.stream);
                    }
                    is_first
                })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stream_batch_never_enters_a_higher_lane_than_its_pending_predecessors() {
        let stream = StreamOrder::default();
        let orders = stream.assign_slot(PriorityClass::Batch);
        let payment = stream.assign_slot(PriorityClass::Confirmation);
        assert_eq!(
            (orders.lane(), payment.lane()),
            (PriorityClass::Batch, PriorityClass::Batch),
            "the payment may be for that order"
        );
        assert_eq!(
            StreamOrder::default().assign_slot(PriorityClass::Confirmation).lane(),
            PriorityClass::Confirmation,
            "another stream"
        );
        drop(orders);
        assert_eq!(
            stream.assign_slot(PriorityClass::Confirmation).lane(),
            PriorityClass::Batch,
            "an earlier payment is still in that lane"
        );
        drop(payment);
        let payment = stream.assign_slot(PriorityClass::Confirmation);
        assert_eq!(payment.lane(), PriorityClass::Confirmation);
        assert_eq!(
            stream.assign_slot(PriorityClass::NewOrder).lane(),
            PriorityClass::NewOrder,
            "a lower class keeps its own lane"
        );
    }
}
