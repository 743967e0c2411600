//! Values that the program can read back, which the handles of the `metrics` crate do not allow.
//!
//! The console, the peer watch and the fitness measure read them.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use crate::limits;

#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    pub fn add(&self, count: usize) {
        self.0.fetch_add(count as u64, Relaxed);
    }

    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

#[derive(Debug, Default)]
pub struct Gauge(AtomicU64);

impl Gauge {
    pub fn set(&self, value: usize) {
        self.set_u64(value as u64);
    }

    pub fn set_u64(&self, value: u64) {
        self.0.store(value, Relaxed);
    }

    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

/// Histogram of whole numbers. By default its upper bounds are the powers of two.
#[derive(Debug)]
pub struct Histogram {
    /// Inclusive upper bounds in ascending order, each with its own count.
    buckets: Box<[(u64, AtomicU64)]>,
    sum: AtomicU64,
}

impl Default for Histogram {
    fn default() -> Self {
        Self::with_bounds((0..limits::HISTOGRAM_BUCKETS - 1).map(|power| 1 << power))
    }
}

impl Histogram {
    /// Adds a last bucket for everything above `bounds`.
    fn with_bounds(bounds: impl IntoIterator<Item = u64>) -> Self {
        let buckets =
            bounds.into_iter().chain([u64::MAX]).map(|bound| (bound, AtomicU64::new(0))).collect();
        Self { buckets, sum: AtomicU64::new(0) }
    }

    pub fn record(&self, value: u64) {
        let bucket = self.buckets.partition_point(|(bound, _)| *bound < value);
        self.buckets[bucket].1.fetch_add(1, Relaxed);
        self.sum.fetch_add(value, Relaxed);
    }

    pub fn record_us(&self, duration: Duration) {
        self.record(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX));
    }

    /// Returns each bucket's upper bound and count. The counts are not cumulative, and the last
    /// bound is `u64::MAX`.
    pub fn buckets(&self) -> impl Iterator<Item = (u64, u64)> + '_ {
        self.buckets.iter().map(|(bound, count)| (*bound, count.load(Relaxed)))
    }

    #[must_use]
    pub fn sum(&self) -> u64 {
        self.sum.load(Relaxed)
    }
}

/// Histogram of request latencies. Two of its bounds are the SLOs: 250 ms for writes, 5 s for
/// stamps.
#[derive(Debug)]
pub struct Latencies(Histogram);

impl Default for Latencies {
    fn default() -> Self {
        Self(Histogram::with_bounds(limits::LATENCY_BOUNDS_US))
    }
}

impl Latencies {
    pub fn record(&self, duration: Duration) {
        self.0.record_us(duration);
    }

    /// Returns the buckets as [`Histogram::buckets`] does, with bounds in microseconds.
    pub fn buckets(&self) -> impl Iterator<Item = (u64, u64)> + '_ {
        self.0.buckets()
    }

    #[must_use]
    pub fn sum_us(&self) -> u64 {
        self.0.sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_is_counted_in_the_first_bucket_that_holds_it() {
        let histogram = Histogram::default();
        for value in [0, 1, 2, 3, 4, 5, 1 << 26, (1 << 26) + 1, u64::MAX] {
            histogram.record(value);
        }
        let counts: Vec<_> = histogram.buckets().filter(|(_, count)| *count > 0).collect();
        assert_eq!(counts, [(1, 2), (2, 1), (4, 2), (8, 1), (1 << 26, 1), (u64::MAX, 2)]);
        assert_eq!(histogram.buckets().count(), limits::HISTOGRAM_BUCKETS);
    }

    #[test]
    fn latency_equal_to_an_slo_bound_meets_it() {
        let latencies = Latencies::default();
        for us in [250_000, 250_001, 5_000_000, 5_000_001] {
            latencies.record(Duration::from_micros(us));
        }
        let counts: Vec<_> = latencies.buckets().filter(|(_, count)| *count > 0).collect();
        assert_eq!(counts, [(250_000, 1), (500_000, 1), (5_000_000, 1), (u64::MAX, 1)]);
        assert_eq!(latencies.sum_us(), 10_500_002);
    }

    #[test]
    fn metrics_in_one_process_stay_apart() {
        let [one, other]: [(Counter, Gauge); 2] = Default::default();
        one.0.add(3);
        one.1.set_u64(1 << 53);
        assert_eq!(
            [one, other].map(|(counter, gauge)| (counter.get(), gauge.get())),
            [(3, 1 << 53), (0, 0)]
        );
    }
}
