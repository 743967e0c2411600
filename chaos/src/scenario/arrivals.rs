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

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Arrivals {
    /// The published totals of the 2024 registration.
    Casn2024,
    /// The scenario's [`Curve`].
    Curve,
    /// The same rate throughout.
    Steady,
}

impl Arrivals {
    /// The share of all arrivals that have come when `elapsed` (0 to 1) of the time has passed.
    #[must_use]
    pub(crate) fn share_by(self, elapsed: f64) -> f64 {
        let elapsed = elapsed.clamp(0.0, 1.0);
        match self {
            Self::Steady | Self::Curve => elapsed,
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
        for arrivals in [Arrivals::Casn2024, Arrivals::Steady] {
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
    fn evenings_are_busier_than_nights() {
        let evening = applicants_by(5.0 * 24.0 + 21.0) - applicants_by(5.0 * 24.0 + 19.0);
        let night = applicants_by(5.0 * 24.0 + 9.0) - applicants_by(5.0 * 24.0 + 7.0);
        assert!(evening > 4.0 * night, "{evening} and {night}");
    }
}
