//! Failures in a row for each type of event.
//!
//! A status such as 500 or 404 does not say whether the endpoint is down or refuses only one type
//! of event. If a type keeps failing after the endpoint has accepted another event, the endpoint is
//! taken to refuse that type.

use std::collections::BTreeMap;

use crate::limits::DELIVERIES_IN_FLIGHT_MAX;

#[derive(Default)]
pub(super) struct Streaks(BTreeMap<String, Streak>);

#[derive(Default)]
struct Streak {
    failures: usize,
    failed_at: u64,
    /// The endpoint's total of successful deliveries at the time when this streak reached
    /// `DELIVERIES_IN_FLIGHT_MAX` failures. After that many failures, an endpoint counts as down.
    delivered_before: u64,
}

impl Streaks {
    /// Counts a failure. Returns whether the endpoint accepts other types while this type keeps
    /// failing.
    pub(super) fn fail(&mut self, event_type: &str, delivered: u64, now: u64) -> bool {
        let streak = self.0.entry(event_type.to_owned()).or_default();
        streak.failures += 1;
        streak.failed_at = now;
        if streak.failures <= DELIVERIES_IN_FLIGHT_MAX {
            streak.delivered_before = delivered;
        }
        delivered > streak.delivered_before
    }

    pub(super) fn end(&mut self, event_type: &str) {
        self.0.remove(event_type);
    }

    /// Returns when the last attempt with this event type failed, or `None` if the type has no
    /// current streak of failures.
    pub(super) fn failed_at(&self, event_type: &str) -> Option<u64> {
        self.0.get(event_type).map(|streak| streak.failed_at)
    }
}
