//! The `[surge]` table: further buyers, who overload the cluster for some seconds.

use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Multiple, Rate, Span};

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
    /// Sets the peak rate to this multiple of the measured capacity, but at most to `orders`. With
    /// `false`, the peak rate is `orders`.
    pub times_capacity: Multiple,
    /// `ordinary` buyers order like those of `[traffic]`. `impatient` buyers leave if their order
    /// is shed.
    pub buyers: SurgeBuyers,
    /// The objective for the time from the surge's end until its backlog is gone (V22).
    pub drained_within: Span,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum SurgeBuyers {
    Impatient,
    Ordinary,
}

impl SurgeBuyers {
    /// The numbers of these buyers, which are also their sessions.
    #[must_use]
    pub const fn numbers(self) -> Range<u32> {
        match self {
            Self::Impatient => (5 << 25)..(6 << 25),
            Self::Ordinary => (3 << 25)..(4 << 25),
        }
    }
}

impl Default for Surge {
    fn default() -> Self {
        Self {
            at: Span::from_millis(2_000),
            ramp: Span::from_millis(2_000),
            lasts: Span::from_millis(5_000),
            orders: Rate::new(12_000),
            times_capacity: Multiple::whole(3),
            buyers: SurgeBuyers::Impatient,
            drained_within: Span::from_millis(10_000),
        }
    }
}

impl Surge {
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrivals_climb_stay_and_stop() {
        let per_second = |ramp_ms| {
            let surge = Surge {
                ramp: Span::from_millis(ramp_ms),
                lasts: Span::from_millis(2_000),
                orders: Rate::new(100),
                ..Surge::default()
            };
            [0, 1, 2, 3, 4]
                .map(|second| surge.arrivals().filter(|at| at.as_secs() == second).count())
        };

        assert_eq!(per_second(2_000), [25, 75, 100, 100, 0]);
        assert_eq!(per_second(0), [100, 100, 0, 0, 0]);
    }
}
