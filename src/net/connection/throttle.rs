//! Rate limiter for transfers. It saves no credit, so a stall is not followed by a burst.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

pub struct Throttle {
    /// 0 means no limit.
    bytes_per_second: u64,
    next: Instant,
}

impl Throttle {
    pub fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second, next: Instant::now() }
    }

    /// Returns how many bytes each transfer needs for `per_second` transfers a second to reach the
    /// rate limit. The result is at most `bytes_max`.
    pub fn step_bytes(&self, per_second: u64, bytes_max: u64) -> u64 {
        match self.bytes_per_second {
            0 => bytes_max,
            rate => (rate / per_second).clamp(1, bytes_max),
        }
    }

    /// Waits until `bytes` may be transferred.
    pub async fn admit(&mut self, bytes: u64) {
        let now = Instant::now();
        let start = self.reserve(bytes, now);
        if start > now {
            sleep_until(start).await;
        }
    }

    fn reserve(&mut self, bytes: u64, now: Instant) -> Instant {
        let start = self.next.max(now);
        let transfer_us = bytes.saturating_mul(1_000_000).checked_div(self.bytes_per_second);
        self.next = start + Duration::from_micros(transfer_us.unwrap_or(0));
        start
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spaces_transfers_and_saves_no_credit() {
        let mut throttle = Throttle::new(1_000);
        let begun = throttle.next;
        let second = Duration::from_secs(1);
        assert_eq!(
            [2_000, 1_000, 1].map(|bytes| throttle.reserve(bytes, begun) - begun),
            [0, 2, 3].map(|n| second * n)
        );
        let later = begun + second * 60;
        assert_eq!(
            [1_000, 1_000].map(|bytes| throttle.reserve(bytes, later) - later),
            [Duration::ZERO, second]
        );
    }

    #[test]
    fn zero_means_no_limit() {
        let mut throttle = Throttle::new(0);
        let begun = throttle.next;
        assert_eq!([u64::MAX, 1].map(|bytes| throttle.reserve(bytes, begun)), [begun; 2]);
        assert_eq!((throttle.step_bytes(10, 500), Throttle::new(1).step_bytes(10, 500)), (500, 1));
    }
}
