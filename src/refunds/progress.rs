//! The leader's memory of one refund: its timers and its backoff. Losing it only makes the leader
//! wait longer or ask sooner.

use tokio::time::Instant;

use crate::{Settings, limits};

/// A request, as the number of its attempt and the count of that attempt's requests.
type RequestId = (u32, u32);

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Progress {
    /// The latest request of the open attempt, and when this node first saw it.
    seen: Option<(RequestId, Instant)>,
    /// How often the gateway was polled about the request in `seen`.
    polls: u32,
    /// Examinations that ended with no attempt open and nothing paid.
    retries: u32,
    /// Examinations in a row in which the gateway failed.
    pub(crate) failures: u32,
    /// Examinations in a row in which a look-up failed.
    pub(crate) failed_look_ups: u32,
}

impl Progress {
    /// Notes the latest committed request of the open attempt, or that no attempt is open.
    pub(crate) fn see(&mut self, request: Option<RequestId>) {
        if request != self.seen.map(|(request, _)| request) {
            self.seen = request.map(|request| (request, Instant::now()));
            self.polls = 0;
        }
    }

    /// Whether enough time has passed for a look-up to show every request of the open attempt that
    /// reached the gateway.
    pub(crate) fn is_overdue(&self, settings: Settings) -> bool {
        self.overdue_at(settings).is_some_and(|at| at <= Instant::now())
    }

    /// Returns the time by which the gateway's status must show the latest request, if it arrived.
    ///
    /// The request was proposed before this node saw it, and has one timeout to reach the gateway.
    /// The gateway gets a second timeout to process it. After that, the status may still lag.
    fn overdue_at(&self, settings: Settings) -> Option<Instant> {
        let (_, seen_at) = self.seen?;
        Some(seen_at + 2 * settings.request_timeout + settings.status_lag)
    }

    /// Acts as if this much more time had passed since the latest request.
    #[cfg(test)]
    pub(crate) fn age(&mut self, by: std::time::Duration) {
        self.seen = self.seen.map(|(request, at)| (request, at - by));
    }

    /// Returns when to examine the refund again.
    pub(crate) fn back_off(&mut self, settings: Settings) -> Instant {
        let interval = settings.retry_interval;
        let (first_delay, doublings) = match self.seen {
            Some(_) => (interval.min(limits::REFUND_POLL_DELAY_MIN), &mut self.polls),
            None => (interval, &mut self.retries),
        };
        let delay = first_delay.saturating_mul(2u32.saturating_pow(*doublings));
        *doublings = doublings.saturating_add(1);

        let now = Instant::now();
        let next = now + delay.min(interval * limits::REFUND_BACKOFF_FACTOR_MAX);
        match self.overdue_at(settings) {
            Some(overdue_at) if overdue_at > now => next.min(overdue_at),
            _ => next,
        }
    }
}
