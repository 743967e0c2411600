//! Wall clock. This is the only module that reads it.
//!
//! Nodes report their readings to each other, and the leader derives the timestamp of each entry
//! from them. A process also reads the clock for its start time. The ledger takes its time from the
//! log.

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns Unix time in milliseconds, or 0 if the system clock is before 1970.
#[must_use]
pub fn unix_ms() -> u64 {
    #[cfg(feature = "drill-controls")]
    return wrong::shown_ms(system_ms());
    #[cfg(not(feature = "drill-controls"))]
    return system_ms();
}

#[expect(clippy::disallowed_methods, reason = "the only reader of the wall clock")]
fn system_ms() -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(feature = "drill-controls")]
pub use wrong::set_wrong;

/// Clock skew and drift, injected by a drill.
#[cfg(feature = "drill-controls")]
mod wrong {

    use parking_lot::Mutex;

    #[derive(Default)]
    struct Skew {
        /// When the skew was set, by the system clock.
        set_at_ms: u64,
        ahead_ms: i64,
        gain_ppm: i64,
    }

    static SKEW: Mutex<Skew> = Mutex::new(Skew { set_at_ms: 0, ahead_ms: 0, gain_ppm: 0 });

    /// Sets this process's clock `ahead_ms` ahead of the system clock, and makes it drift by
    /// `gain_ppm` parts per million from now on.
    pub fn set_wrong(ahead_ms: i64, gain_ppm: i64) {
        let wrong = Skew { set_at_ms: super::system_ms(), ahead_ms, gain_ppm };
        *SKEW.lock() = wrong;
    }

    pub(crate) fn shown_ms(machine_ms: u64) -> u64 {
        SKEW.lock().shown_ms(machine_ms)
    }

    impl Skew {
        fn shown_ms(&self, machine_ms: u64) -> u64 {
            let passed_ms = i128::from(machine_ms) - i128::from(self.set_at_ms);
            let gained_ms = passed_ms * i128::from(self.gain_ppm) / 1_000_000;
            let shown = i128::from(machine_ms) + i128::from(self.ahead_ms) + gained_ms;
            u64::try_from(shown.max(0)).unwrap_or(u64::MAX)
        }
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[test]
        fn unskewed_clock_matches_system_clock() {
            assert_eq!(Skew::default().shown_ms(1_700_000_000_123), 1_700_000_000_123);
        }

        #[test]
        fn skewed_clock_applies_offset_and_drift() {
            let shown = |ahead_ms, gain_ppm, passed_ms: u64| {
                Skew { set_at_ms: 5_000, ahead_ms, gain_ppm }.shown_ms(5_000 + passed_ms)
            };
            assert_eq!(shown(3_600_000, 0, 10), 3_605_010);
            assert_eq!(shown(-2_000, 0, 10), 3_010);
            assert_eq!(shown(-9_000, 0, 10), 0, "before 1970");
            assert_eq!(shown(0, 1_000_000, 700), 6_400, "twice as fast");
            assert_eq!(shown(0, -500_000, 700), 5_350, "half as fast");
        }
    }
}
