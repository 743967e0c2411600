//! Counters, gauges and histograms that any layer may record and `operations::metrics` exports.
//!
//! Values are recorded through handles of the `metrics` facade. A handle is write-only, so each
//! type here pairs one with the storage behind it, from which the exporter and the tests read.
//! The handles belong to their node and not to a global recorder, so nodes in one process stay
//! apart.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;

use crate::limits;

#[derive(Debug)]
pub struct Counter {
    handle: metrics::Counter,
    value: Arc<AtomicU64>,
}

impl Default for Counter {
    fn default() -> Self {
        let value = Arc::<AtomicU64>::default();
        Self { handle: metrics::Counter::from_arc(value.clone()), value }
    }
}

impl Counter {
    pub(crate) fn add(&self, count: usize) {
        self.handle.increment(count as u64);
    }

    #[must_use]
    pub fn get(&self) -> u64 {
        self.value.load(Relaxed)
    }
}

/// Gauge of whole numbers, exact up to 2^53.
#[derive(Debug)]
pub struct Gauge {
    handle: metrics::Gauge,
    /// The bits of an `f64`, as the facade stores a gauge.
    bits: Arc<AtomicU64>,
}

impl Default for Gauge {
    fn default() -> Self {
        let bits = Arc::<AtomicU64>::default();
        Self { handle: metrics::Gauge::from_arc(bits.clone()), bits }
    }
}

impl Gauge {
    pub(crate) fn set(&self, value: usize) {
        self.set_u64(value as u64);
    }

    pub(crate) fn set_u64(&self, value: u64) {
        self.handle.set(value as f64);
    }

    #[must_use]
    pub fn get(&self) -> u64 {
        whole(f64::from_bits(self.bits.load(Relaxed)))
    }
}

/// Histogram of whole numbers. By default its upper bounds are the powers of two.
#[derive(Debug)]
pub struct Histogram {
    handle: metrics::Histogram,
    buckets: Arc<Buckets>,
}

#[derive(Debug)]
struct Buckets(Mutex<metrics_util::storage::Histogram>);

impl metrics::HistogramFn for Buckets {
    fn record(&self, value: f64) {
        self.0.lock().record(value);
    }
}

impl Default for Histogram {
    fn default() -> Self {
        Self::with_bounds((0..limits::HISTOGRAM_BUCKETS - 1).map(|power| 1 << power))
    }
}

impl Histogram {
    /// Adds a last bucket for everything above `bounds`.
    fn with_bounds(bounds: impl IntoIterator<Item = u64>) -> Self {
        let bounds: Vec<f64> = bounds.into_iter().map(|bound| bound as f64).chain([f64::INFINITY]).collect();
        let storage = metrics_util::storage::Histogram::new(&bounds).expect("there is at least one bound");
        let buckets = Arc::new(Buckets(Mutex::new(storage)));
        Self { handle: metrics::Histogram::from_arc(buckets.clone()), buckets }
    }

    pub(crate) fn record(&self, value: u64) {
        self.handle.record(value as f64);
    }

    pub(crate) fn record_us(&self, duration: Duration) {
        self.handle.record(duration.as_micros() as f64);
    }

    /// Returns each bucket's upper bound (`u64::MAX` for the last) and its own count, not cumulative.
    pub fn buckets(&self) -> impl Iterator<Item = (u64, u64)> + '_ {
        let cumulative = self.buckets.0.lock().buckets();
        let mut below = 0;
        cumulative.into_iter().map(move |(bound, count)| (whole(bound), count - std::mem::replace(&mut below, count)))
    }

    #[must_use]
    pub fn sum(&self) -> u64 {
        whole(self.buckets.0.lock().sum())
    }
}

/// Histogram of request latencies. Two of its bounds are the SLOs: 250 ms for writes, 5 s for stamps.
#[derive(Debug)]
pub struct Latencies(Histogram);

impl Default for Latencies {
    fn default() -> Self {
        Self(Histogram::with_bounds(limits::LATENCY_BOUNDS_US))
    }
}

impl Latencies {
    pub(crate) fn record(&self, duration: Duration) {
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

/// Estimates a quantile of the observations between two samples, like Prometheus'
/// `histogram_quantile`: it interpolates linearly within a bucket, and returns the lower bound for
/// the last bucket. A sample has each bucket's upper bound and cumulative count. Returns `None` if
/// there were no observations.
pub(crate) fn quantile(share: f64, before: &[(f64, f64)], now: &[(f64, f64)]) -> Option<f64> {
    // A restarted node counts from 0, so clamp negative differences.
    let came: Vec<(f64, f64)> = now
        .iter()
        .map(|(bound, count)| {
            let earlier = before.iter().find(|(known, _)| known == bound).map_or(0.0, |(_, count)| *count);
            (*bound, (count - earlier).max(0.0))
        })
        .collect();
    let wanted = share * came.last().map(|(_, all)| *all).filter(|all| *all > 0.0)?;
    let at = came.iter().position(|(_, count)| *count >= wanted)?;
    let (lower, below) = if at == 0 { (0.0, 0.0) } else { came[at - 1] };
    let (upper, up_to) = came[at];
    if upper.is_infinite() {
        return Some(lower);
    }
    Some(lower + (upper - lower) * (wanted - below) / (up_to - below).max(f64::MIN_POSITIVE))
}

/// Converts a stored value back. Infinity becomes `u64::MAX`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "only whole, unsigned numbers are recorded")]
fn whole(value: f64) -> u64 {
    value as u64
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
        assert_eq!([one, other].map(|(counter, gauge)| (counter.get(), gauge.get())), [(3, 1 << 53), (0, 0)]);
    }

    #[test]
    fn quantile_covers_observations_between_samples() {
        let at = |a, b, c| vec![(0.1, a), (0.2, b), (f64::INFINITY, c)];
        let table = [
            (at(0.0, 0.0, 0.0), at(0.0, 0.0, 0.0), None),
            (at(5.0, 5.0, 5.0), at(5.0, 5.0, 5.0), None),
            (at(5.0, 5.0, 5.0), at(5.0, 105.0, 105.0), Some(0.199)),
            (at(0.0, 0.0, 0.0), at(100.0, 100.0, 100.0), Some(0.099)),
            (at(0.0, 0.0, 0.0), at(0.0, 0.0, 10.0), Some(0.2)),
            (at(50.0, 50.0, 50.0), at(1.0, 2.0, 2.0), None),
        ];
        for (before, now, expected) in table {
            let found = quantile(0.99, &before, &now);
            let is_near = found.zip(expected).map_or(found == expected, |(a, b): (f64, f64)| (a - b).abs() < 1e-9);
            assert!(is_near, "{before:?} {now:?}: {found:?}");
        }
    }
}
