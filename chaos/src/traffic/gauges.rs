//! Counters for the progress line. The verdict comes from the history, not from these.

use std::sync::atomic::{AtomicU64, Ordering};

use hdrhistogram::Histogram;
use parking_lot::Mutex;

/// The histogram's upper bound, in microseconds.
const LATENCY_US_MAX: u64 = 120_000_000;

pub struct Gauges {
    pub placed: AtomicU64,
    /// Orders whose payment was acknowledged as applied.
    pub issued: AtomicU64,
    /// Calls that ended unknown.
    pub unknown: AtomicU64,
    /// Requests with an unknown outcome now.
    pub unknown_now: AtomicU64,
    /// Arrivals that the tool could not start.
    pub shed: AtomicU64,
    /// Time from an order's intended start to its response, since the last reading.
    latency_us: Mutex<Histogram<u64>>,
}

impl Default for Gauges {
    fn default() -> Self {
        Self {
            placed: AtomicU64::default(),
            issued: AtomicU64::default(),
            unknown: AtomicU64::default(),
            unknown_now: AtomicU64::default(),
            shed: AtomicU64::default(),
            latency_us: Mutex::new(
                Histogram::new_with_max(LATENCY_US_MAX, 2)
                    .expect("the histogram's bounds are valid"),
            ),
        }
    }
}

impl Gauges {
    pub(crate) fn order_placed(&self, latency_ns: u64) {
        self.placed.fetch_add(1, Ordering::Relaxed);
        self.latency_us.lock().saturating_record(latency_ns / 1_000);
    }

    /// The 99th percentile in milliseconds since the last call, or `None` without any response.
    pub fn take_p99_ms(&self) -> Option<u64> {
        let mut latency = self.latency_us.lock();
        let p99 = (!latency.is_empty()).then(|| latency.value_at_quantile(0.99) / 1_000);
        latency.reset();
        p99
    }
}
