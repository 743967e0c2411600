//! The `[calls.surge]` table: further buyers, who overload the cluster for some seconds.

use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Rate, Scenario, Span};

/// Arrivals whose rate climbs evenly from zero, stays at its peak, and then stops at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Surge {
    /// The start of the ramp, from the start of the fault phase.
    pub at: Span,
    /// The time in which the rate climbs from zero to its peak.
    pub ramp: Span,
    /// The time at the peak.
    pub lasts: Span,
    /// The peak rate.
    pub orders: Rate,
    /// Sets the peak rate to this multiple of the capacity, if the run measures the capacity.
    /// `orders` is then the upper limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub times_capacity: Option<u32>,
    /// The objective for the time from the surge's end until its backlog is gone (V22).
    pub drained_within: Span,
}

impl Default for Surge {
    fn default() -> Self {
        Self {
            at: Span::from_millis(2_000),
            ramp: Span::from_millis(2_000),
            lasts: Span::from_millis(5_000),
            orders: Rate::new(12_000),
            times_capacity: None,
            drained_within: Span::from_millis(10_000),
        }
    }
}

impl Surge {
    /// The numbers of the surge's buyers, which are also their sessions.
    pub const BUYERS: Range<u32> = (5 << 25)..(6 << 25);

    #[must_use]
    pub fn length(self) -> Duration {
        self.ramp.get() + self.lasts.get()
    }

    /// When the backlog must be gone, from the start of the fault phase.
    #[must_use]
    pub fn drained_by(self) -> Span {
        Span::from(self.at.get() + self.length() + self.drained_within.get())
    }

    /// When each buyer arrives, from the start of the ramp.
    pub fn arrivals(self) -> impl Iterator<Item = Duration> {
        let ramp_s = self.ramp.get().as_secs_f64();
        let arrival = move |nth: u32| {
            let at_peak_rate_s = f64::from(nth) / f64::from(self.orders.per_second());

            // The ramp brings half as many buyers as the same time at the peak.
            Duration::from_secs_f64(if at_peak_rate_s < ramp_s / 2.0 {
                (2.0 * ramp_s * at_peak_rate_s).sqrt()
            } else {
                at_peak_rate_s + ramp_s / 2.0
            })
        };

        (0..).map(arrival).take_while(move |after| *after < self.length())
    }

    pub(crate) fn scale_to(&mut self, capacity_per_s: u32) {
        if let Some(times) = self.times_capacity {
            self.orders = Rate::new(capacity_per_s.saturating_mul(times).max(1)).min(self.orders);
        }
    }
}

impl Scenario {
    #[must_use]
    pub fn surge(&self) -> Option<Surge> {
        self.calls?.surge
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn surge(ramp_ms: u64) -> Surge {
        Surge {
            at: Span::default(),
            ramp: Span::from_millis(ramp_ms),
            lasts: Span::from_millis(2_000),
            orders: Rate::new(100),
            times_capacity: Some(3),
            drained_within: Span::default(),
        }
    }

    #[test]
    fn arrivals_climb_stay_and_stop() {
        let per_second = |surge: Surge| {
            [0, 1, 2, 3, 4]
                .map(|second| surge.arrivals().filter(|at| at.as_secs() == second).count())
        };

        assert_eq!(per_second(surge(2_000)), [25, 75, 100, 100, 0]);
        assert_eq!(per_second(surge(0)), [100, 100, 0, 0, 0]);
    }

    #[test]
    fn peak_follows_the_capacity_up_to_its_limit() {
        let (mut scenario, _) = Scenario::load("casn2024-leader-kill").unwrap();
        scenario.calls.as_mut().unwrap().surge = Some(surge(0));
        let peak = |capacity| scenario.where_served(capacity).surge().unwrap().orders.per_second();

        assert_eq!([0, 20, u32::MAX].map(peak), [1, 60, 100]);
    }
}
