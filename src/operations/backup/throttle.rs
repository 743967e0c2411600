//! Rate limiter for transfers. It saves no credit, so a stall is not followed by a burst.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::limits::{BACKUP_READ_BYTES_MAX, BACKUP_READS_PER_SECOND};

pub(super) struct Throttle {
    /// 0 means no limit.
    bytes_per_second: u64,
    next: Instant,
}

impl Throttle {
    pub(super) fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second, next: Instant::now() }
    }

    pub(super) fn read_bytes(&self) -> u64 {
        match self.bytes_per_second {
            0 => BACKUP_READ_BYTES_MAX,
            rate => (rate / BACKUP_READS_PER_SECOND).clamp(1, BACKUP_READ_BYTES_MAX),
        }
    }

    /// Waits until `bytes` may be transferred.
    pub(super) async fn admit(&mut self, bytes: u64) {
        let now = Instant::now();
        let start = self.reserve(bytes, now);
        if start > now {
            sleep_until(start).await;
        }
    }

    fn reserve(&mut self, bytes: u64, now: Instant) -> Instant {
        let start = self.next.max(now);
        self.next =
            start + Duration::from_micros(bytes.saturating_mul(1_000_000).checked_div(self.bytes_per_second).unwrap_or(0));
        start
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spaces_transfers_and_saves_no_credit() {
        let mut throttle = Throttle::new(1_000);
        let (begun, second) = (throttle.next, Duration::from_secs(1));
        assert_eq!([2_000, 1_000, 1].map(|bytes| throttle.reserve(bytes, begun) - begun), [0, 2, 3].map(|n| second * n));
        let later = begun + second * 60;
        assert_eq!([1_000, 1_000].map(|bytes| throttle.reserve(bytes, later) - later), [Duration::ZERO, second]);
    }

    #[test]
    fn zero_means_no_limit() {
        let mut throttle = Throttle::new(0);
        let begun = throttle.next;
        assert_eq!([u64::MAX, 1].map(|bytes| throttle.reserve(bytes, begun)), [begun; 2]);
        assert_eq!((throttle.read_bytes(), Throttle::new(1).read_bytes()), (BACKUP_READ_BYTES_MAX, 1));
    }
}
