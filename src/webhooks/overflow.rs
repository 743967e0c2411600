//! Overflow of an endpoint's list of failures: one range of the feed for each type of event.
//!
//! A range stores only its first and last position, not which events failed, so its size stays
//! constant. A retry is therefore a *pass* that resends every event of that type in the range. When
//! the pass ends, the range shrinks to cover only the events that failed again. It never shrinks
//! earlier, so a new leader skips nothing.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use stampede_domain::portal::{DeliveryProblem, FailureRange, FeedPosition};

use crate::limits::{OVERFLOW_PAGE_EVENTS, OVERFLOW_RETRIES_KEPT_MAX};
use crate::schedule;

/// The ranges by their type of event. `E` is an event.
pub(super) struct Overflow<E>(BTreeMap<String, Entry<E>>);

struct Entry<E> {
    range: FailureRange,
    pass: Option<Pass<E>>,
}

struct Pass<E> {
    unread: FeedPosition,
    /// The end of the range when the pass began.
    last: FeedPosition,
    queue: VecDeque<(FeedPosition, E)>,
    in_flight: BTreeSet<FeedPosition>,
    /// The range of the events that have failed since the pass began, including new events that the
    /// pass did not send.
    failed: Option<FailureRange>,
}

/// Returns a range at `position` that counts no events yet. The caller adds the first with `widen`.
fn empty_range(
    event_type: &str,
    position: FeedPosition,
    problem: DeliveryProblem,
    now: u64,
) -> FailureRange {
    FailureRange {
        event_type: event_type.to_owned(),
        first: schedule::failure(position, problem, 0, now),
        last: position,
        events: 0,
    }
}

fn widen(range: &mut FailureRange, position: FeedPosition, problem: DeliveryProblem) {
    range.first.position = range.first.position.min(position);
    range.first.problem = problem;
    range.last = range.last.max(position);
    range.events += 1;
}

impl<E> Pass<E> {
    fn new(range: &FailureRange) -> Self {
        Self {
            unread: range.first.position,
            last: range.last,
            queue: VecDeque::new(),
            in_flight: BTreeSet::new(),
            failed: None,
        }
    }

    fn has_ended(&self) -> bool {
        self.unread > self.last && self.queue.is_empty() && self.in_flight.is_empty()
    }

    fn fail(
        &mut self,
        event_type: &str,
        position: FeedPosition,
        problem: DeliveryProblem,
        now: u64,
    ) {
        let failed =
            self.failed.get_or_insert_with(|| empty_range(event_type, position, problem, now));
        widen(failed, position, problem);
    }
}

impl<E> Entry<E> {
    /// Ends the pass if it has sent all its events. Returns whether the range still has events to
    /// retry.
    fn finish_pass(&mut self, now: u64) -> bool {
        let Some(pass) = self.pass.take_if(|pass| pass.has_ended()) else { return true };
        let Some(failed) = pass.failed else { return false };
        let retries = self.range.first.retries + 1;
        let first = schedule::failure(failed.first.position, failed.first.problem, retries, now);
        self.range = FailureRange { first, ..failed };
        true
    }
}

impl<E> Overflow<E> {
    pub(super) fn new(ranges: &[FailureRange]) -> Self {
        let entry = |range: &FailureRange| {
            (range.event_type.clone(), Entry { range: range.clone(), pass: None })
        };
        Self(ranges.iter().map(entry).collect())
    }

    pub(super) fn ranges(&self) -> Vec<FailureRange> {
        self.0.values().map(|entry| entry.range.clone()).collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a failed event to the range of its type. Returns whether the range is new.
    pub(super) fn add(
        &mut self,
        event_type: &str,
        position: FeedPosition,
        problem: DeliveryProblem,
        now: u64,
    ) -> bool {
        let entry = self.0.entry(event_type.to_owned()).or_insert_with(|| Entry {
            range: empty_range(event_type, position, problem, now),
            pass: None,
        });
        widen(&mut entry.range, position, problem);
        if let Some(pass) = &mut entry.pass {
            pass.fail(event_type, position, problem, now);
        }
        // The new event needs retries, even if the range has already used up its schedule.
        let first = &mut entry.range.first;
        first.retries = first.retries.min(OVERFLOW_RETRIES_KEPT_MAX);
        let latest = schedule::failure(position, problem, first.retries, now).retry_at;
        first.retry_at = first.retry_at.into_iter().chain(latest).min();
        entry.range.events == 1
    }

    /// Ends the passes that are complete, and begins the passes that are due. Returns the event
    /// type and start position of each page that a pass needs next. A pass begins only if its range
    /// lies before `unread`, so the outbox and a pass never both queue an event.
    pub(super) fn advance(
        &mut self,
        unread: FeedPosition,
        now: u64,
    ) -> Vec<(String, FeedPosition)> {
        self.0.retain(|_, entry| entry.finish_pass(now));
        let mut pages = Vec::new();
        for Entry { range, pass } in self.0.values_mut() {
            if pass.is_none() && schedule::is_due(&range.first, now) && range.last < unread {
                *pass = Some(Pass::new(range));
            }
            if let Some(pass) = pass
                && pass.unread <= pass.last
                && pass.queue.len() < OVERFLOW_PAGE_EVENTS
            {
                pages.push((range.event_type.clone(), pass.unread));
            }
        }
        pages
    }

    /// Queues a page of the feed for a pass. `next` is where the following page starts.
    pub(super) fn fill(
        &mut self,
        event_type: &str,
        events: impl Iterator<Item = (FeedPosition, E)>,
        next: FeedPosition,
    ) {
        let Some(Entry { pass: Some(pass), .. }) = self.0.get_mut(event_type) else { return };
        let last = pass.last;
        pass.queue.extend(events.filter(|(position, _)| *position <= last));
        pass.unread = next;
    }

    /// Starts an attempt in the pass that has the fewest attempts in flight.
    pub(super) fn start(&mut self) -> Option<(FeedPosition, E)> {
        let passes = self.0.values_mut().filter_map(|entry| entry.pass.as_mut());
        let ready = passes.filter(|pass| !pass.queue.is_empty());
        let pass = ready.min_by_key(|pass| pass.in_flight.len())?;
        let (position, event) = pass.queue.pop_front()?;
        pass.in_flight.insert(position);
        Some((position, event))
    }

    /// Ends an attempt whose event needs no retry, if a pass started it.
    pub(super) fn forget(&mut self, position: FeedPosition) {
        for pass in self.0.values_mut().filter_map(|entry| entry.pass.as_mut()) {
            pass.in_flight.remove(&position);
        }
    }

    /// Ends an attempt that has failed, if a pass started it.
    pub(super) fn fail(&mut self, position: FeedPosition, problem: DeliveryProblem, now: u64) {
        for (event_type, entry) in &mut self.0 {
            if let Some(pass) = &mut entry.pass
                && pass.in_flight.remove(&position)
            {
                pass.fail(event_type, position, problem, now);
            }
        }
    }
}
