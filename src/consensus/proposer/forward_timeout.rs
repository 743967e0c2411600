//! Adaptive timeout for a batch forwarded to the leader.
//!
//! A leader that sends heartbeats but cannot be reached must not hold a batch until its clients
//! give up. But retrying too early doubles the work of a leader that is merely slow, which slows it
//! further until the buyers leave. So the timeout tracks the measured response time and doubles
//! after each expiry, like TCP's retransmission timeout (RFC 6298, sections 2 and 5.5).

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use crate::limits;

/// The timeout of one lane. Lanes differ in latency, because the leader also serves by priority.
#[derive(Debug, Default)]
pub(crate) struct ForwardTimeout(Mutex<Estimate>);

#[derive(Debug, Default, Clone, Copy)]
struct Estimate {
    /// Exponentially weighted mean of the response time; `variation` is its mean deviation.
    smoothed: Option<Duration>,
    variation: Duration,
    /// Timeouts since the last response.
    doublings: u32,
}

impl ForwardTimeout {
    fn estimate(&self) -> MutexGuard<'_, Estimate> {
        self.0.lock()
    }

    /// The timeout for the next batch.
    pub(crate) fn timeout(&self) -> Duration {
        self.estimate().timeout()
    }

    pub(crate) fn record_response(&self, took: Duration) {
        let mut estimate = self.estimate();
        let (smoothed, variation) = match estimate.smoothed {
            None => (took, took / 2),
            Some(mean) => {
                ((mean * 7 + took) / 8, (estimate.variation * 3 + mean.abs_diff(took)) / 4)
            }
        };
        *estimate = Estimate { smoothed: Some(smoothed), variation, doublings: 0 };
    }

    /// Records that a batch sent with `timeout` timed out, and doubles the lane's timeout. If
    /// several batches were sent with the same `timeout`, only the first of them doubles it.
    pub(crate) fn record_timeout(&self, timeout: Duration) {
        let mut estimate = self.estimate();
        if timeout == estimate.timeout() && timeout < limits::CALL_DEADLINE_MAX {
            estimate.doublings += 1;
        }
    }
}

impl Estimate {
    fn timeout(&self) -> Duration {
        let usual = self.smoothed.unwrap_or_default() + self.variation * 4;
        usual.max(limits::FORWARD_TIMEOUT_MIN) * 2_u32.pow(self.doublings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEAST: Duration = limits::FORWARD_TIMEOUT_MIN;

    #[test]
    fn fast_leader_gets_the_minimum_timeout() {
        let time = ForwardTimeout::default();
        assert_eq!(time.timeout(), LEAST, "no samples yet");
        time.record_response(Duration::from_millis(3));
        assert_eq!(time.timeout(), LEAST);
    }

    #[test]
    fn timeout_doubles_once_per_round_and_resets_on_a_response() {
        let time = ForwardTimeout::default();
        (0..limits::FORWARDS_IN_FLIGHT_MAX).for_each(|_| time.record_timeout(LEAST));
        assert_eq!(time.timeout(), LEAST * 2);
        time.record_timeout(LEAST * 2);
        assert_eq!(time.timeout(), LEAST * 4);
        time.record_response(Duration::from_millis(3));
        assert_eq!(time.timeout(), LEAST);
    }

    #[test]
    fn timeout_adapts_to_a_slow_leader() {
        let time = ForwardTimeout::default();
        let slow = LEAST * 3 / 2;
        time.record_response(slow);
        assert_eq!(time.timeout(), slow * 3);
        (0..50).for_each(|_| time.record_response(slow));
        assert!(time.timeout() > slow && time.timeout() < slow * 11 / 10, "{:?}", time.timeout());
    }
}
