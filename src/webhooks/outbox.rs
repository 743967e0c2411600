//! Retry policy of one endpoint: which event is sent next, and what a failure leads to. It does no
//! I/O, and times are Unix milliseconds.
//!
//! Two kinds of failure are told apart. If the endpoint takes nothing, its events stay before the
//! cursor, and it is probed with one at a time, with backoff. An event that keeps failing
//! moves to the list of failures, which has a schedule of its own, and the cursor moves on.

use std::collections::{BTreeMap, BTreeSet};

use stampede_base::planted::PortalBug;
use stampede_domain::LedgerTime;
use stampede_domain::portal::{DeliveryProblem, DeliveryProgress, FailedDelivery, FeedPosition};

use crate::limits::{
    DELIVERIES_IN_FLIGHT_MAX, DELIVERIES_PENDING_MAX, DELIVERY_BACKOFF_MS_MAX,
    DELIVERY_BACKOFF_MS_MIN, DELIVERY_FAILURES_MAX, DELIVERY_RETRY_SCHEDULE_MS, DELIVERY_TRIES,
};

struct Pending<E> {
    event: E,
    tries: u32,
    not_before: u64,
    /// The endpoint's count of deliveries when this event first failed.
    delivered_before: u64,
}

/// `E` is an event.
pub(super) struct Outbox<E> {
    /// The next position of the feed to read.
    pub(super) unread: FeedPosition,
    pending: BTreeMap<FeedPosition, Pending<E>>,
    failures: BTreeMap<FeedPosition, FailedDelivery>,
    in_flight: BTreeSet<FeedPosition>,
    pub(super) delivered: u64,
    /// Failed attempts at pending events since the last delivery, and the problem of the latest.
    streak: usize,
    problem: Option<DeliveryProblem>,
    /// Pauses since the last delivery.
    pauses: u32,
    paused_until: u64,
}

/// Whether the endpoint, or a proxy before it, asks for fewer requests.
pub(super) const fn is_throttling(problem: DeliveryProblem) -> bool {
    matches!(problem, DeliveryProblem::Status(429 | 502 | 503 | 504))
}

/// Whether the status may be about the event, and not about the URL, the secret or the load.
const fn is_about_event(problem: DeliveryProblem) -> bool {
    matches!(problem, DeliveryProblem::Status(400 | 409 | 413 | 422 | 500))
}

fn backoff_ms(earlier: u32) -> u64 {
    DELIVERY_BACKOFF_MS_MIN
        .saturating_mul(2_u64.saturating_pow(earlier))
        .min(DELIVERY_BACKOFF_MS_MAX)
}

/// The jitter, of up to a tenth, comes from the position, so that it differs between events.
fn retry_at(position: FeedPosition, retries: u32, now: u64) -> Option<LedgerTime> {
    let delay = DELIVERY_RETRY_SCHEDULE_MS.get(retries as usize)?;
    let thousandths = (position.log_index % 100 * 37 + u64::from(position.event) * 11) % 100;
    Some(LedgerTime(now + delay + delay * thousandths / 1_000))
}

impl<E: Clone> Outbox<E> {
    pub(super) fn new(progress: &DeliveryProgress) -> Self {
        Self {
            unread: progress.cursor,
            pending: BTreeMap::new(),
            failures: progress
                .failures
                .iter()
                .map(|failure| (failure.position, *failure))
                .collect(),
            in_flight: BTreeSet::new(),
            delivered: 0,
            streak: if progress.problem.is_some() { DELIVERY_TRIES as usize } else { 0 },
            problem: progress.problem,
            pauses: 0,
            paused_until: 0,
        }
    }

    /// The number of further events that it takes.
    pub(super) fn room(&self) -> usize {
        DELIVERIES_PENDING_MAX - self.pending.len()
    }

    /// Takes a page of the feed, which ends before `next`.
    pub(super) fn add(
        &mut self,
        events: impl IntoIterator<Item = (FeedPosition, E)>,
        next: FeedPosition,
    ) {
        let unlisted =
            events.into_iter().filter(|(position, _)| !self.failures.contains_key(position));
        let pending = |(position, event)| {
            (position, Pending { event, tries: 0, not_before: 0, delivered_before: 0 })
        };
        self.pending.extend(unlisted.map(pending));
        self.unread = next;
    }

    /// The event at which the cursor waits.
    pub(super) fn oldest(&self) -> Option<&E> {
        self.pending.values().next().map(|pending| &pending.event)
    }

    pub(super) fn failures(&self) -> usize {
        self.failures.len()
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
            cursor: oldest.copied().unwrap_or(self.unread),
            failures: self.failures.values().copied().collect(),
            problem: self.problem.filter(|_| is_failing || self.is_gone()),
        }
    }

    const fn is_down(&self) -> bool {
        self.streak >= DELIVERIES_IN_FLIGHT_MAX
    }

    /// Starts an attempt. A listed failure comes without its event, which the feed has.
    pub(super) fn start(&mut self, now: u64) -> Option<(FeedPosition, Option<E>)> {
        let in_flight_max = if self.is_down() { 1 } else { DELIVERIES_IN_FLIGHT_MAX };
        if self.is_gone() || now < self.paused_until || self.in_flight.len() >= in_flight_max {
            return None;
        }
        let is_idle = |position: &FeedPosition| !self.in_flight.contains(position);
        // Retries that time out must leave room for the other events.
        let retrying =
            self.in_flight.iter().filter(|position| self.failures.contains_key(position)).count();
        let is_due = |it: &&FailedDelivery| {
            it.retry_at.is_some_and(|at| at.0 <= now) && is_idle(&it.position)
        };
        let may_retry = !self.is_down() || self.pending.is_empty();
        let listed = self
            .failures
            .values()
            .find(is_due)
            .filter(|_| may_retry && retrying < DELIVERIES_IN_FLIGHT_MAX / 4);
        let mut ready = self
            .pending
            .iter()
            .filter(|(position, it)| is_idle(position) && (it.not_before <= now));
        // Probes take turns, so that one bad event cannot make the endpoint look down.
        let pending =
            if self.is_down() { ready.min_by_key(|(_, it)| it.tries) } else { ready.next() };
        let pending = pending.map(|(position, it)| (*position, Some(it.event.clone())));
        let next = listed.map(|failure| (failure.position, None)).or(pending)?;
        self.in_flight.insert(next.0);
        Some(next)
    }

    /// Ends an attempt that has delivered its event.
    pub(super) fn succeed(&mut self, position: FeedPosition) {
        self.forget(position);
        if self.is_down() {
            self.pending.values_mut().for_each(|pending| pending.not_before = 0);
        }
        self.delivered += 1;
        self.streak = 0;
        self.pauses = 0;
        self.problem = self.problem.filter(|_| self.is_gone());
    }

    /// Ends an attempt at an event that is no longer for this endpoint.
    pub(super) fn forget(&mut self, position: FeedPosition) {
        self.in_flight.remove(&position);
        self.pending.remove(&position);
        self.failures.remove(&position);
    }

    /// Ends an attempt that has sent nothing, because its event could not be read.
    pub(super) fn postpone(&mut self, position: FeedPosition, now: u64) {
        self.in_flight.remove(&position);
        self.paused_until = self.paused_until.max(now + DELIVERY_BACKOFF_MS_MIN);
    }

    /// Ends an attempt that has failed. Returns whether that put its event on the list of failures.
    pub(super) fn fail(
        &mut self,
        position: FeedPosition,
        problem: DeliveryProblem,
        retry_after_ms: Option<u64>,
        now: u64,
    ) -> bool {
        self.in_flight.remove(&position);
        let is_pending = self.pending.contains_key(&position);
        if !self.is_gone() && (is_pending || problem == DeliveryProblem::GONE) {
            self.streak += 1;
            self.problem = Some(problem);
        }
        // The attempts that were in flight when a pause began do not lengthen it.
        if (is_throttling(problem) || is_pending && self.is_down()) && now >= self.paused_until {
            self.paused_until = now + backoff_ms(self.pauses);
            self.pauses = self.pauses.saturating_add(1);
        }
        if let Some(asked_ms) = retry_after_ms.filter(|_| is_throttling(problem)) {
            self.paused_until = self.paused_until.max(now + asked_ms);
        }
        if let Some(failure) = self.failures.get_mut(&position) {
            let retries = failure.retries + 1;
            *failure = FailedDelivery {
                position,
                problem,
                retries,
                retry_at: retry_at(position, retries, now),
            };
        }
        let Some(pending) = self.pending.get_mut(&position) else { return false };
        if pending.tries == 0 {
            pending.delivered_before = self.delivered;
        }
        pending.not_before = now + backoff_ms(pending.tries.min(DELIVERY_TRIES));
        pending.tries = pending.tries.saturating_add(1);
        let takes_others = self.delivered > pending.delivered_before
            && !matches!(problem, DeliveryProblem::Status(410 | 429));
        let is_listed = pending.tries >= DELIVERY_TRIES
            && (takes_others || is_about_event(problem) && self.streak < DELIVERIES_IN_FLIGHT_MAX)
            && self.failures.len() < DELIVERY_FAILURES_MAX;
        if is_listed {
            self.pending.remove(&position);
            self.failures.insert(
                position,
                FailedDelivery {
                    position,
                    problem,
                    retries: 0,
                    retry_at: retry_at(position, 0, now),
                },
            );
        }
        is_listed
    }
}

#[cfg(test)]
mod tests {
    use DeliveryProblem::{Status, TimedOut, Unreachable};

    use super::*;

    const HOUR_MS: u64 = 3_600_000;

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
                self.outbox.add(
                    (from..to).map(|event| (FeedPosition::start_of(event), event)),
                    FeedPosition::start_of(to),
                );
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
                let (cursor, listed, _) = self.progress();
                assert!(
                    (0..cursor)
                        .all(|event| self.received.contains(&event) || listed.contains(&event))
                );
                self.now += step_ms;
            }
        }

        fn progress(&self) -> (u64, Vec<u64>, Option<DeliveryProblem>) {
            let DeliveryProgress { cursor, failures, problem } = self.outbox.progress();
            (
                cursor.log_index,
                failures.iter().map(|failure| failure.position.log_index).collect(),
                problem,
            )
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
            [(1, Status(422)), (40, Status(500)), (40, TimedOut), (40, Status(404))]
        {
            let mut run = Run::of(events);
            let respond = |event| (event == 0).then_some(problem);
            run.run(4_000, 1_000, respond);
            assert_eq!(run.progress(), (events, vec![0], None), "{problem}");
            run.run(100 * HOUR_MS, 30_000, respond);
            let times: Vec<_> = run
                .attempts
                .iter()
                .filter(|(event, _)| *event == 0)
                .map(|(_, at)| *at)
                .skip(2)
                .collect();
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
    fn cursor_waits_when_the_list_is_full() {
        let mut run = Run::of(4 * DELIVERY_FAILURES_MAX as u64);
        run.run(200_000, 250, |event| (event % 3 == 0).then_some(Status(422)));
        let (cursor, listed, _) = run.progress();
        assert!(
            listed.len() == DELIVERY_FAILURES_MAX && cursor < run.events,
            "{cursor} {}",
            listed.len()
        );
        assert!((0..run.events).all(|event| event % 3 == 0 || run.received.contains(&event)));
    }

    #[test]
    fn retry_after_pauses_the_endpoint_and_gone_ends_it() {
        let mut outbox = Run::of(0).outbox;
        let at = FeedPosition::start_of;
        outbox.add([(at(0), 0), (at(1), 1), (at(2), 2)], at(3));
        let [first, second] = [(); 2].map(|()| outbox.start(0).unwrap().0);
        assert!(!outbox.fail(first, Status(429), Some(90_000), 0));
        outbox.succeed(second);
        assert_eq!([outbox.start(89_999), outbox.start(90_000)], [None, Some((at(0), Some(0)))]);
        let (third, _) = outbox.start(90_000).unwrap();
        outbox.fail(first, DeliveryProblem::GONE, None, 90_000);
        outbox.succeed(third);
        let progress = outbox.progress();
        assert_eq!(
            (outbox.start(HOUR_MS), progress.cursor, progress.problem),
            (None, at(0), Some(DeliveryProblem::GONE))
        );
    }
}
