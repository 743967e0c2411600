//! A stopwatch for repeated work, and an exponential backoff.
//!
//! Neither reads a clock. Every `now` is the time since the node started.

use std::time::Duration;

use crate::limits;

/// The delay of work that is repeated. Work in flight counts too, so a hang needs no timeout.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Stopwatch {
    running_since: Option<Duration>,
    /// The longest recent result, and the time at which it is forgotten.
    peak: Duration,
    peak_until: Duration,
}

impl Stopwatch {
    /// Has no effect on a running stopwatch, so a retry adds to the delay of the failed attempt.
    pub(super) fn start(&mut self, now: Duration) {
        self.running_since.get_or_insert(now);
    }

    pub(super) fn stop(&mut self, now: Duration) {
        let took = self.in_flight(now);
        self.running_since = None;

        if took >= self.peak || now >= self.peak_until {
            self.peak = took;
            self.peak_until = now + limits::FITNESS_PEAK_HOLD;
        }
    }

    pub(super) fn in_flight(&self, now: Duration) -> Duration {
        self.running_since.map_or(Duration::ZERO, |since| now.saturating_sub(since))
    }

    pub(super) fn delay(&self, now: Duration) -> Duration {
        // A slow result also stands while the next attempt has none yet.
        let is_next_running = self.running_since.is_some_and(|since| since < self.peak_until);
        let is_recent = now < self.peak_until || is_next_running;
        let peak = if is_recent { self.peak } else { Duration::ZERO };

        peak.max(self.in_flight(now)).min(limits::FITNESS_DELAY_MAX)
    }
}

/// A wait that doubles while an event keeps recurring.
#[derive(Debug, Default)]
pub(crate) struct Backoff {
    last: Option<Duration>,
    wait: Duration,
}

impl Backoff {
    /// Records the event, and returns whether it recurs less than `within` after the last wait.
    pub(crate) fn record(&mut self, now: Duration, within: Duration) -> bool {
        let recurs = self.since_last(now) < self.wait + within;
        let wait = if recurs { 2 * self.wait } else { limits::FITNESS_BACKOFF_MIN };

        self.wait = wait.min(limits::FITNESS_BACKOFF_MAX);
        self.last = Some(now);
        recurs
    }

    pub(crate) fn since_last(&self, now: Duration) -> Duration {
        self.last.map_or(Duration::MAX, |last| now.saturating_sub(last))
    }

    pub(crate) fn is_waiting(&self, now: Duration) -> bool {
        self.since_last(now) < self.wait
    }
}
