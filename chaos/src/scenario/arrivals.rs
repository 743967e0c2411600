//! Arrival curves: the cumulative share of buyers as a function of elapsed time.
//!
//! The `casn2024` curve passes through the running totals of applicants that BKN, the civil-service
//! agency, published for the 2024 registration: 2,922,336 by 5 September 08:00 WIB, 3,279,427 by 6
//! September 20:00, and 3,963,832 at the close, 10 September 23:59. Registration opened on 20
//! August. The hour is not published, so 00:00 is assumed.
//!
//! There is no data between two published totals. The curve assumes a daily cycle there, quiet at
//! night and busiest in the evening (`DAY_SWING`, `DAY_PEAK_HOURS`), scaled to meet every published
//! total.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Curve, Scenario, Share};

/// Hours since 20 August 00:00 WIB, and the running total of applicants by then.
pub(crate) const CASN2024_TOTALS: [(f64, f64); 4] = [
    (0.0, 0.0),
    (16.0 * 24.0 + 8.0, 2_922_336.0),
    (17.0 * 24.0 + 20.0, 3_279_427.0),
    (21.0 * 24.0 + 23.0 + 59.0 / 60.0, 3_963_832.0),
];

/// The amplitude of the daily cycle: the rate is 70 % above the day's mean in the busiest hour, and
/// 70 % below it in the quietest hour.
const DAY_SWING: f64 = 0.7;
/// The busiest hour of the day.
const DAY_PEAK_HOURS: f64 = 20.0;

/// The shape of a surge. The ramp's start and end are fractions of the total time, and the peak is
/// a multiple of the base rate. The ramp is slow enough to reveal the cluster's capacity, wherever
/// that lies between the base rate and the peak.
const SURGE_RAMP_START: f64 = 0.15;
const SURGE_RAMP_END: f64 = 0.4;
const SURGE_PEAK: f64 = 3.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Arrivals {
    /// The published totals of the 2024 registration.
    Casn2024,
    /// The scenario's [`Curve`].
    Curve,
    /// The same rate throughout.
    Steady,
    /// A base rate, a ramp, and three times the base rate for the last three fifths of the time.
    Surge,
}

/// The mean rate of a surge, as a multiple of its base rate.
const SURGE_MEAN: f64 = SURGE_RAMP_START
    + (SURGE_RAMP_END - SURGE_RAMP_START) * f64::midpoint(1.0, SURGE_PEAK)
    + SURGE_PEAK * (1.0 - SURGE_RAMP_END);

impl Arrivals {
    /// The share of all arrivals that have come when `elapsed` (0 to 1) of the time has passed.
    #[must_use]
    pub(crate) fn share_by(self, elapsed: f64) -> f64 {
        let elapsed = elapsed.clamp(0.0, 1.0);
        match self {
            Self::Steady | Self::Curve => elapsed,
            Self::Surge => {
                let before = elapsed.min(SURGE_RAMP_START);
                let during = (elapsed - SURGE_RAMP_END).max(0.0);
                let length = SURGE_RAMP_END - SURGE_RAMP_START;
                let climbed = (elapsed - SURGE_RAMP_START).clamp(0.0, length);
                let climbing = climbed + (SURGE_PEAK - 1.0) * climbed * climbed / (2.0 * length);
                (before + climbing + SURGE_PEAK * during) / SURGE_MEAN
            }
            Self::Casn2024 => {
                let (length_hours, total) = CASN2024_TOTALS[CASN2024_TOTALS.len() - 1];
                applicants_by(elapsed * length_hours) / total
            }
        }
    }
}

/// Applicants by `hour` after 20 August 00:00 WIB.
#[must_use]
pub(crate) fn applicants_by(hour: f64) -> f64 {
    let segment = CASN2024_TOTALS.windows(2).find(|pair| hour <= pair[1].0);
    match segment {
        Some(pair) => {
            let (from, from_total) = pair[0];
            let (to, to_total) = pair[1];
            let passed =
                (activity_by(hour) - activity_by(from)) / (activity_by(to) - activity_by(from));
            from_total + passed * (to_total - from_total)
        }
        None => CASN2024_TOTALS[CASN2024_TOTALS.len() - 1].1,
    }
}

/// Integral of `1 + swing · cos(2π (hour − peak) / 24)` from 0.
fn activity_by(hour: f64) -> f64 {
    let per_hour = std::f64::consts::TAU / 24.0;
    let wave = |hour: f64| (per_hour * (hour - DAY_PEAK_HOURS)).sin() / per_hour;
    hour + DAY_SWING * (wave(hour) - wave(0.0))
}

/// The mean rate of a surge that peaks at `highest` arrivals a second.
#[must_use]
pub(crate) fn mean_of_surge(highest: u32) -> u32 {
    round_down((f64::from(highest) * SURGE_MEAN / SURGE_PEAK).round())
}

impl Scenario {
    /// Returns a function from the time since the start of the warm-up to the buyers by then.
    pub fn arrived_by(&self) -> impl Fn(Duration) -> u32 {
        let total = self.buyers();
        let length = self.traffic_length();
        let recorded = self.curve.as_ref().map(Curve::share_by);

        move |elapsed| {
            if elapsed >= length {
                return total;
            }
            let elapsed = elapsed.div_duration_f64(length);
            let share = match &recorded {
                Some(share_by) => share_by(elapsed),
                None => self.traffic.arrivals.share_by(elapsed),
            };
            round_down(f64::from(total) * share).min(total)
        }
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a share of a u32, checked to be within it"
)]
pub(crate) fn round_down(value: f64) -> u32 {
    assert!((0.0..=f64::from(u32::MAX)).contains(&value));
    value as u32
}

/// Returns true with probability `share`.
pub fn draw(rng: &mut impl rand::RngExt, share: Share) -> bool {
    rng.random_range(0..Share::WHOLE) < share.ppm()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn curve_meets_every_published_total() {
        for (hour, total) in CASN2024_TOTALS {
            assert!(
                (applicants_by(hour) - total).abs() < 1.0,
                "at hour {hour}: {} instead of {total}",
                applicants_by(hour)
            );
        }
    }

    #[test]
    fn arrivals_are_monotonic_and_complete() {
        for arrivals in [Arrivals::Casn2024, Arrivals::Steady, Arrivals::Surge] {
            let (mut scenario, _) = Scenario::load("smoke").unwrap();
            scenario.traffic.arrivals = arrivals;
            let times = (0..=10_000).map(|step| scenario.traffic_length() * step / 10_000);
            let counts: Vec<u32> = times.map(scenario.arrived_by()).collect();
            assert!(counts.is_sorted());
            assert_eq!(counts[10_000], scenario.buyers());
            assert_eq!(counts[0], 0);
        }
    }

    #[test]
    fn surge_ramps_to_three_times_base_rate() {
        let in_a_tenth_from =
            |share| Arrivals::Surge.share_by(share + 0.1) - Arrivals::Surge.share_by(share);
        let ratio = |share| in_a_tenth_from(share) / in_a_tenth_from(0.0);
        for (share, times) in [(0.05, 1.0), (0.225, 2.0), (0.4, 3.0), (0.9, 3.0)] {
            assert!((ratio(share) - times).abs() < 1e-9, "{share}: {}", ratio(share));
        }
    }

    #[test]
    fn evenings_are_busier_than_nights() {
        let evening = applicants_by(5.0 * 24.0 + 21.0) - applicants_by(5.0 * 24.0 + 19.0);
        let night = applicants_by(5.0 * 24.0 + 9.0) - applicants_by(5.0 * 24.0 + 7.0);
        assert!(evening > 4.0 * night, "{evening} and {night}");
    }
}
