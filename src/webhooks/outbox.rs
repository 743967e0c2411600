//! Retry policy of one endpoint: which event is sent next, and what a failure leads to. It does no
//! I/O, and times are Unix milliseconds.
//!
//! The cursor is the feed position from which a new leader would resume. There are two kinds of
//! failure. If the endpoint accepts no events at all, the cursor waits, and the endpoint is probed
//! with one event at a time, with backoff. If only some events are refused or keep failing, they
//! move to the list of failures, and the cursor moves on. Once that list is full, they move to the
//! overflow. Events in either place are retried on a separate schedule.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use stampede_base::planted::PortalBug;
use stampede_domain::portal::{DeliveryProblem, DeliveryProgress, FailedDelivery, FeedPosition};

use crate::limits::{
    DELIVERIES_IN_FLIGHT_MAX, DELIVERIES_PENDING_MAX, DELIVERY_BACKOFF_MS_MAX,
    DELIVERY_BACKOFF_MS_MIN, DELIVERY_FAILURES_MAX, DELIVERY_TRIES,
};
use crate::overflow::Overflow;
use crate::schedule;
use crate::streaks::Streaks;

/// An event. The retry policy needs to know only its type.
pub(super) trait Deliverable: Clone {
    fn event_type(&self) -> &str;
}

struct Pending<E> {
    event: E,
    tries: u32,
    not_before: u64,
    /// The endpoint's count of deliveries when this event first failed.
    delivered_before: u64,
}

/// The undelivered events of one endpoint, and the state of their retries. `E` is an event.
pub(super) struct Outbox<E> {
    /// The next position of the feed to read.
    pub(super) unread: FeedPosition,
    /// The feed position at which the search for a probe event continues. The search runs ahead of
    /// `unread`. See `probe_search`.
    searched: FeedPosition,
    streaks: Streaks,
    pending: BTreeMap<FeedPosition, Pending<E>>,
    failures: BTreeMap<FeedPosition, FailedDelivery>,
    overflow: Overflow<E>,
    in_flight: BTreeSet<FeedPosition>,
    pub(super) delivered: u64,
    /// The number of failed attempts at pending events since the last delivery or refusal.
    streak: usize,
    problem: Option<DeliveryProblem>,
    /// Pauses since the last delivery or refusal.
    pauses: u32,
    paused_until: u64,
}

/// Whether the endpoint, or a proxy before it, asks for fewer requests.
pub(super) const fn is_throttling(problem: DeliveryProblem) -> bool {
    matches!(problem, DeliveryProblem::Status(429 | 502 | 503 | 504))
}

/// Whether the status means that the endpoint read the event and rejected it. Such a refusal shows
/// that the endpoint is up.
const fn is_refusal(problem: DeliveryProblem) -> bool {
    matches!(problem, DeliveryProblem::Status(400 | 409 | 413 | 422))
}

/// Whether the failure may concern only one type of event, rather than the whole endpoint.
const fn may_be_about_type(problem: DeliveryProblem) -> bool {
    matches!(problem, DeliveryProblem::Status(status) if status != 410) && !is_throttling(problem)
}

fn backoff_ms(earlier: u32) -> u64 {
    DELIVERY_BACKOFF_MS_MIN
        .saturating_mul(2_u64.saturating_pow(earlier))
        .min(DELIVERY_BACKOFF_MS_MAX)
}

impl<E: Deliverable> Outbox<E> {
    pub(super) fn new(progress: &DeliveryProgress) -> Self {
        Self {
            unread: progress.cursor,
            searched: progress.cursor,
            streaks: Streaks::default(),
            pending: BTreeMap::new(),
            failures: progress
                .failures
                .iter()
                .map(|failure| (failure.position, *failure))
                .collect(),
            overflow: Overflow::new(&progress.overflow),
            in_flight: BTreeSet::new(),
            delivered: 0,
            streak: if progress.problem.is_some() { DELIVERY_TRIES as usize } else { 0 },
            problem: progress.problem,
            pauses: 0,
            paused_until: 0,
        }
    }

    /// The number of further events that fit into the outbox.
    pub(super) fn room(&self) -> usize {
        DELIVERIES_PENDING_MAX.saturating_sub(self.pending.len())
    }

    /// Queues a page of the feed. `next` is the position at which the following page starts.
    pub(super) fn add(
        &mut self,
        events: impl IntoIterator<Item = (FeedPosition, E)>,
        next: FeedPosition,
    ) {
        self.queue(events);
        self.unread = next;
    }

    fn queue(&mut self, events: impl IntoIterator<Item = (FeedPosition, E)>) {
        for (position, event) in events {
            if !self.failures.contains_key(&position) {
                let pending = Pending { event, tries: 0, not_before: 0, delivered_before: 0 };
                self.pending.entry(position).or_insert(pending);
            }
        }
    }

    /// Decides whether to search ahead in the feed for an event with which to probe the endpoint.
    /// An endpoint that seems down may be refusing only the event types that fill the outbox, so
    /// the probe must have another type. Returns the types in the outbox, and the position from
    /// which to search.
    pub(super) fn probe_search(&self) -> Option<(BTreeSet<String>, FeedPosition)> {
        if self.room() > 0 || !self.is_down() || !self.problem.is_some_and(may_be_about_type) {
            return None;
        }
        let types: BTreeSet<&str> =
            self.pending.values().map(|pending| pending.event.event_type()).collect();
        Some((types.into_iter().map(str::to_owned).collect(), self.searched.max(self.unread)))
    }

    /// Queues the event found by the search that `probe_search` asked for. `unread` does not move,
    /// so the event is sent again when the normal reading of the feed reaches it.
    pub(super) fn add_probe(
        &mut self,
        found: impl IntoIterator<Item = (FeedPosition, E)>,
        next: FeedPosition,
    ) {
        self.queue(found);
        self.searched = next;
    }

    /// Returns the event type and start position of each page that must be read to retry the
    /// overflow.
    pub(super) fn advance_overflow(&mut self, now: u64) -> Vec<(String, FeedPosition)> {
        self.overflow.advance(self.unread, now)
    }

    /// Hands the overflow a page that `advance_overflow` asked for. Events that are pending or on
    /// the list of failures are left out, because they are retried separately.
    pub(super) fn fill_overflow(
        &mut self,
        event_type: &str,
        events: impl IntoIterator<Item = (FeedPosition, E)>,
        next: FeedPosition,
    ) {
        let others = events.into_iter().filter(|(position, _)| {
            !self.pending.contains_key(position) && !self.failures.contains_key(position)
        });
        self.overflow.fill(event_type, others, next);
    }

    /// The oldest pending event, which holds back the cursor.
    pub(super) fn oldest(&self) -> Option<&E> {
        self.pending.values().next().map(|pending| &pending.event)
    }

    pub(super) fn is_gone(&self) -> bool {
        self.problem == Some(DeliveryProblem::GONE)
    }

    pub(super) fn progress(&self) -> DeliveryProgress {
        let oldest = self
            .pending
            .keys()
            .next()
            .filter(|_| !PortalBug::RecordCursorBeforeDelivery.is_active());
        let is_failing = self.streak >= DELIVERY_TRIES as usize && !self.pending.is_empty();
        DeliveryProgress {
            cursor: oldest.map_or(self.unread, |oldest| self.unread.min(*oldest)),
            failures: self.failures.values().copied().collect(),
            overflow: self.overflow.ranges(),
            problem: self.problem.filter(|_| is_failing || self.is_gone()),
        }
    }

    const fn is_down(&self) -> bool {
        self.streak >= DELIVERIES_IN_FLIGHT_MAX
    }

    /// Starts an attempt, if one is due. For an entry of the list of failures it returns only the
    /// position, and the caller reads the event from the feed.
    pub(super) fn start(&mut self, now: u64) -> Option<(FeedPosition, Option<E>)> {
        let in_flight_max = if self.is_down() { 1 } else { DELIVERIES_IN_FLIGHT_MAX };
        if self.is_gone() || now < self.paused_until || self.in_flight.len() >= in_flight_max {
            return None;
        }
        let (position, event) = self.next_retry(now).or_else(|| self.next_pending(now))?;
        self.in_flight.insert(position);
        Some((position, event))
    }

    fn next_retry(&mut self, now: u64) -> Option<(FeedPosition, Option<E>)> {
        if self.failures.is_empty() && self.overflow.is_empty() {
            return None;
        }

        let retrying =
            self.in_flight.iter().filter(|position| !self.pending.contains_key(position)).count();
        let is_probing = self.is_down() && !self.pending.is_empty();
        // Retries get only a quarter of the slots, so that slow retries cannot block new events.
        if is_probing || retrying >= DELIVERIES_IN_FLIGHT_MAX / 4 {
            return None;
        }
        let listed = self.failures.values().find(|failure| {
            schedule::is_due(failure, now) && !self.in_flight.contains(&failure.position)
        });
        if let Some(failure) = listed {
            return Some((failure.position, None));
        }
        self.overflow.start().map(|(position, event)| (position, Some(event)))
    }

    fn next_pending(&self, now: u64) -> Option<(FeedPosition, Option<E>)> {
        let mut ready = self.pending.iter().filter(|(position, pending)| {
            !self.in_flight.contains(position) && pending.not_before <= now
        });
        let (position, pending) = if self.is_down() {
            // Probe with each type in turn, and prefer its newest event. Otherwise a long run of
            // bad events would keep the probes from reaching an event that the endpoint accepts.
            ready.min_by_key(|(position, pending)| {
                let failed_at = self.streaks.failed_at(pending.event.event_type());
                (failed_at, pending.tries, Reverse(**position))
            })?
        } else {
            ready.next()?
        };
        Some((*position, Some(pending.event.clone())))
    }

    /// Ends an attempt that has delivered its event.
    pub(super) fn succeed(&mut self, position: FeedPosition) {
        if let Some(pending) = self.pending.get(&position) {
            self.streaks.end(pending.event.event_type());
        }
        self.forget(position);
        self.delivered += 1;
        self.mark_up();
    }

    fn mark_up(&mut self) {
        if self.is_down() {
            self.pending.values_mut().for_each(|pending| pending.not_before = 0);
        }
        self.searched = self.unread;
        self.streak = 0;
        self.pauses = 0;
        self.problem = self.problem.filter(|_| self.is_gone());
    }

    /// Ends an attempt at an event that is no longer for this endpoint.
    pub(super) fn forget(&mut self, position: FeedPosition) {
        self.in_flight.remove(&position);
        self.pending.remove(&position);
        self.failures.remove(&position);
        self.overflow.forget(position);
    }

    /// Ends an attempt that has sent nothing, because its event could not be read.
    pub(super) fn postpone(&mut self, position: FeedPosition, now: u64) {
        self.in_flight.remove(&position);
        self.paused_until = self.paused_until.max(now + DELIVERY_BACKOFF_MS_MIN);
    }

    /// Ends an attempt that has failed. Returns whether the list of failures has a new entry.
    pub(super) fn fail(
        &mut self,
        position: FeedPosition,
        problem: DeliveryProblem,
        retry_after_ms: Option<u64>,
        now: u64,
    ) -> bool {
        self.in_flight.remove(&position);
        let is_pending = self.pending.contains_key(&position);
        if is_pending && is_refusal(problem) {
            self.mark_up();
            return self.set_aside(position, problem, now);
        }
        if let Some(pending) = self.pending.get(&position) {
            let takes_other_types =
                self.streaks.fail(pending.event.event_type(), self.delivered, now);
            if takes_other_types && may_be_about_type(problem) && !self.is_down() {
                return self.set_aside(position, problem, now);
            }
        }
        if !self.is_gone() && (is_pending || problem == DeliveryProblem::GONE) {
            self.streak += 1;
            self.problem = Some(problem);
        }
        let needs_pause = is_throttling(problem) || (is_pending && self.is_down());
        // An attempt that fails during a pause was sent before the pause, so it adds no backoff.
        if needs_pause && now >= self.paused_until {
            self.paused_until = now + backoff_ms(self.pauses);
            self.pauses = self.pauses.saturating_add(1);
        }
        if let Some(asked_ms) = retry_after_ms.filter(|_| is_throttling(problem)) {
            self.paused_until = self.paused_until.max(now + asked_ms);
        }
        if let Some(failure) = self.failures.get_mut(&position) {
            *failure = schedule::failure(position, problem, failure.retries + 1, now);
        }
        self.overflow.fail(position, problem, now);
        let Some(pending) = self.pending.get_mut(&position) else { return false };
        if pending.tries == 0 {
            pending.delivered_before = self.delivered;
        }
        pending.not_before = now + backoff_ms(pending.tries.min(DELIVERY_TRIES));
        pending.tries = pending.tries.saturating_add(1);
        let takes_others = self.delivered > pending.delivered_before
            && !matches!(problem, DeliveryProblem::Status(410 | 429));
        let keeps_failing = pending.tries >= DELIVERY_TRIES;
        let may_be_about_event = problem == DeliveryProblem::Status(500) && !self.is_down();
        if keeps_failing && (takes_others || may_be_about_event) {
            return self.set_aside(position, problem, now);
        }
        false
    }

    /// Moves a pending event to the list of failures or the overflow, so that the cursor can pass
    /// it. Returns whether a new entry or range was created.
    fn set_aside(&mut self, position: FeedPosition, problem: DeliveryProblem, now: u64) -> bool {
        let Some(pending) = self.pending.remove(&position) else { return false };
        if self.failures.len() >= DELIVERY_FAILURES_MAX {
            return self.overflow.add(pending.event.event_type(), position, problem, now);
        }
        self.failures.insert(position, schedule::failure(position, problem, 0, now));
        true
    }
}

#[cfg(test)]
mod tests {
    use DeliveryProblem::{Status, TimedOut, Unreachable};

    use super::*;
    use crate::limits::{DELIVERY_RETRY_SCHEDULE_MS, OVERFLOW_PAGE_EVENTS};

    const HOUR_MS: u64 = 3_600_000;

    impl Deliverable for u64 {
        fn event_type(&self) -> &str {
            match self {
                2_500 => "refund.due",
                _ if self % 1_000 == 999 => "order.paid",
                _ => "order.expired",
            }
        }
    }

    /// Pairs an event with its position in the feed.
    fn placed(event: u64) -> (FeedPosition, u64) {
        (FeedPosition::start_of(event), event)
    }

    fn refuse_expired(event: u64) -> Option<DeliveryProblem> {
        (event.event_type() == "order.expired").then_some(Status(400))
    }

    /// An outbox, with a feed whose event `n` is at log index `n`, and a clock.
    struct Run {
        outbox: Outbox<u64>,
        events: u64,
        now: u64,
        attempts: Vec<(u64, u64)>,
        received: BTreeSet<u64>,
    }

    impl Run {
        fn of(events: u64) -> Self {
            let progress = DeliveryProgress {
                cursor: FeedPosition::start_of(0),
                failures: Vec::new(),
                overflow: Vec::new(),
                problem: None,
            };
            Self {
                outbox: Outbox::new(&progress),
                events,
                now: 0,
                attempts: Vec::new(),
                received: BTreeSet::new(),
            }
        }

        /// Steps by `step_ms`, and checks after each step that the progress skips no event.
        fn run(
            &mut self,
            for_ms: u64,
            step_ms: u64,
            respond: impl Fn(u64) -> Option<DeliveryProblem>,
        ) {
            let until = self.now + for_ms;
            while self.now < until {
                let from = self.outbox.unread.log_index;
                let to = self.events.min(from + self.outbox.room() as u64);
                self.outbox.add((from..to).map(placed), FeedPosition::start_of(to));
                self.fill_overflow();
                self.find_probe();
                let started: Vec<_> = std::iter::from_fn(|| self.outbox.start(self.now)).collect();
                assert!(started.len() <= DELIVERIES_IN_FLIGHT_MAX);
                for (position, _) in started {
                    self.attempts.push((position.log_index, self.now));
                    if let Some(problem) = respond(position.log_index) {
                        self.outbox.fail(position, problem, None, self.now);
                    } else {
                        self.received.insert(position.log_index);
                        self.outbox.succeed(position);
                    }
                }
                self.assert_nothing_is_skipped();
                self.now += step_ms;
            }
        }

        fn fill_overflow(&mut self) {
            for (event_type, from) in self.outbox.advance_overflow(self.now) {
                let to = self.events.min(from.log_index + OVERFLOW_PAGE_EVENTS as u64);
                let page = (from.log_index..to)
                    .filter(|event| event.event_type() == event_type)
                    .map(placed);
                self.outbox.fill_overflow(&event_type, page, FeedPosition::start_of(to));
            }
        }

        fn find_probe(&mut self) {
            let Some((types, from)) = self.outbox.probe_search() else { return };
            let found =
                (from.log_index..self.events).find(|event| !types.contains(event.event_type()));
            let next = FeedPosition::start_of(found.map_or(self.events, |event| event + 1));
            self.outbox.add_probe(found.map(placed), next);
        }

        fn assert_nothing_is_skipped(&self) {
            let DeliveryProgress { cursor, failures, overflow, .. } = self.outbox.progress();
            for event in (0..cursor.log_index).filter(|event| !self.received.contains(event)) {
                let position = FeedPosition::start_of(event);
                let is_listed = failures.binary_search_by_key(&position, |it| it.position).is_ok();
                let has_overflowed = overflow.iter().any(|range| {
                    range.event_type == event.event_type()
                        && (range.first.position..=range.last).contains(&position)
                });
                assert!(is_listed || has_overflowed, "event {event} is skipped");
            }
        }

        fn progress(&self) -> (u64, Vec<u64>, Option<DeliveryProblem>) {
            let DeliveryProgress { cursor, failures, problem, .. } = self.outbox.progress();
            let failed = failures.iter().map(|failure| failure.position.log_index).collect();
            (cursor.log_index, failed, problem)
        }
    }

    #[test]
    fn endpoint_that_takes_nothing_is_probed_slowly_and_loses_nothing() {
        for problem in
            [Unreachable, TimedOut, Status(500), Status(503), Status(429), Status(404), Status(301)]
        {
            let mut run = Run::of(600);
            run.run(HOUR_MS, 1_000, |_| Some(problem));
            assert_eq!(run.progress(), (0, Vec::new(), Some(problem)));
            assert!((60..100).contains(&run.attempts.len()), "{problem}: {}", run.attempts.len());
            run.run(120_000, 1_000, |_| None);
            assert_eq!((run.progress(), run.received.len()), ((600, Vec::new(), None), 600));
        }
    }

    #[test]
    fn event_that_keeps_failing_is_listed_and_follows_the_schedule() {
        for (events, problem) in
            [(1, Status(500)), (40, Status(500)), (40, TimedOut), (40, Status(404))]
        {
            let mut run = Run::of(events);
            let respond = |event| (event == 0).then_some(problem);
            run.run(4_000, 1_000, respond);
            assert_eq!(run.progress(), (events, vec![0], None), "{problem}");
            run.run(100 * HOUR_MS, 30_000, respond);
            let attempts = run.attempts.iter().filter(|(event, _)| *event == 0);
            let times: Vec<_> = attempts.map(|(_, at)| *at).skip(2).collect();
            let delays: Vec<_> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
            assert_eq!(delays[1..], DELIVERY_RETRY_SCHEDULE_MS[1..], "{problem}");
            assert_eq!(run.outbox.progress().failures[0].retry_at, None);
        }
    }

    #[test]
    fn listed_event_leaves_the_list_once_it_is_delivered_also_under_a_new_leader() {
        let mut run = Run::of(3);
        run.run(4_000, 1_000, |event| (event == 1).then_some(Status(500)));
        run.outbox = Outbox::new(&DeliveryProgress {
            cursor: FeedPosition::start_of(0),
            ..run.outbox.progress()
        });
        run.run(1_000, 1_000, |_| None);
        assert_eq!(run.progress(), (3, vec![1], None));
        run.run(10_000, 1_000, |_| None);
        assert_eq!((run.progress(), run.received.len()), ((3, Vec::new(), None), 3));
    }

    #[test]
    fn refused_events_hold_up_no_other_and_are_retried_under_a_new_leader() {
        let mut run = Run::of(2_000);
        run.run(2_000, 10, refuse_expired);
        assert_eq!(run.received, BTreeSet::from([999, 1_999]));
        assert_eq!(run.attempts.len(), 2_000);
        let progress = run.outbox.progress();
        assert_eq!(progress.cursor.log_index, 2_000);
        assert_eq!(progress.problem, None);
        assert_eq!(progress.failed_events(), 1_998);

        // The leader changes in the middle of a pass.
        run.run(100_000, 1_000, refuse_expired);
        run.outbox = Outbox::new(&run.outbox.progress());
        run.events = 3_000;
        run.run(100_000, 1_000, refuse_expired);
        assert_eq!(run.received, BTreeSet::from([999, 1_999, 2_500, 2_999]));

        run.run(20 * HOUR_MS, 60_000, |_| None);
        assert_eq!(run.received.len(), 3_000);
        assert_eq!(run.outbox.progress().failed_events(), 0);
    }

    #[test]
    fn type_that_gets_any_other_error_holds_up_no_event_beyond_a_full_outbox() {
        for problem in [Status(500), Status(404)] {
            let mut run = Run::of(2_600);
            let respond = |event| (event != 2_500).then_some(problem);
            run.run(10_000, 100, respond);
            assert_eq!(run.received, BTreeSet::from([2_500]), "{problem}");
            run.run(20_000, 100, respond);
            assert_eq!(run.outbox.unread.log_index, 2_600, "{problem}");
            run.run(20 * HOUR_MS, 60_000, |_| None);
            assert_eq!(run.received.len(), 2_600, "{problem}");
        }
    }

    #[test]
    fn overflow_shrinks_to_what_still_fails_and_a_further_event_renews_its_retries() {
        let mut run = Run::of(300);
        run.run(1_000, 10, refuse_expired);
        let respond = |event| (event < 256 || event == 280).then_some(Status(422));
        run.run(200 * HOUR_MS, 600_000, respond);
        let range = run.outbox.progress().overflow.remove(0);
        assert_eq!([range.first.position.log_index, range.last.log_index], [280, 280]);
        assert_eq!((range.events, range.first.retry_at), (1, None));

        run.events = 301;
        run.run(1_000, 1_000, refuse_expired);
        assert!(!run.received.contains(&300));
        run.run(HOUR_MS, 60_000, respond);
        assert!(run.received.contains(&300));
    }

    #[test]
    fn endpoint_that_looks_down_is_probed_with_the_newest_event() {
        let respond = |event| (event < 60).then_some(Status(500));
        let mut run = Run::of(60);
        run.run(200_000, 1_000, respond);
        let before = run.attempts.len();
        run.events = 61;
        run.run(61_000, 1_000, respond);
        assert_eq!(run.attempts[before].0, 60);
    }

    #[test]
    fn retry_after_pauses_the_endpoint_and_gone_ends_it() {
        let mut outbox = Run::of(0).outbox;
        let at = FeedPosition::start_of;
        outbox.add([0, 1, 2].map(placed), at(3));
        let [first, second] = [(); 2].map(|()| outbox.start(0).unwrap().0);
        assert!(!outbox.fail(first, Status(429), Some(90_000), 0));
        outbox.succeed(second);
        assert_eq!([outbox.start(89_999), outbox.start(90_000)], [None, Some((at(0), Some(0)))]);
        let (third, _) = outbox.start(90_000).unwrap();
        outbox.fail(first, DeliveryProblem::GONE, None, 90_000);
        outbox.succeed(third);
        let progress = outbox.progress();
        assert_eq!(outbox.start(HOUR_MS), None);
        assert_eq!(progress.cursor, at(0));
        assert_eq!(progress.problem, Some(DeliveryProblem::GONE));
    }
}
