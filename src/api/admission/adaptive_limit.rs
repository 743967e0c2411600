//! Adaptive concurrency limit for new orders: as many in flight as this node can serve in time.
//!
//! By Little's law, admitting more orders than the node can serve only adds latency, both for
//! orders and for the payments that share log entries with them. No fixed number suits every
//! machine, so the limit follows latency. A response faster than the target raises the limit, and a
//! slower response lowers it, by at most half an order each. Orders that waited through an election
//! therefore halve the limit at worst, and the same number of fast responses restores it.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use crate::limits;

/// Fixed-point scale of the limit: units per order.
const SCALE: usize = 256;
/// Largest change that one response makes to the limit, in units of `1 / SCALE` orders.
const STEP: usize = SCALE / 2;

pub(crate) struct AdaptiveLimit(AtomicUsize);

impl Default for AdaptiveLimit {
    fn default() -> Self {
        Self(AtomicUsize::new(limits::NEW_ORDER_CALLS_MAX * SCALE))
    }
}

impl AdaptiveLimit {
    pub(crate) fn get(&self) -> usize {
        self.0.load(Relaxed) / SCALE
    }

    /// Records an order that completed or was abandoned.
    ///
    /// The latency target is lowered to half of the client's `deadline`, but not below
    /// `NEW_ORDER_LATENCY_TARGET_MIN`. With a fixed target, the latency could settle just above the
    /// deadline, and every order would time out. An order that was not served never raises the
    /// limit, however quickly it ended.
    pub(crate) fn record(&self, took: Duration, deadline: Duration, was_served: bool) {
        let target = (deadline / 2)
            .clamp(limits::NEW_ORDER_LATENCY_TARGET_MIN, limits::NEW_ORDER_LATENCY_TARGET);
        let took = took.clamp(if was_served { Duration::ZERO } else { target }, 2 * target);
        let down = usize::try_from(STEP as u128 * took.as_nanos() / target.as_nanos())
            .expect("at most two steps");
        let least = limits::NEW_ORDER_CALLS_MIN * SCALE;
        let most = limits::NEW_ORDER_CALLS_MAX * SCALE;
        let _never_fails = self
            .0
            .fetch_update(Relaxed, Relaxed, |limit| Some((limit + STEP - down).clamp(least, most)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG_DEADLINE: Duration = Duration::from_secs(5);

    /// Returns the limit after a sustained surge on a node that needs `each_us` per order.
    fn settled(limit: &AdaptiveLimit, each_us: u64, deadline: Duration) -> usize {
        for _ in 0..100 {
            let admitted = limit.get();
            (0..admitted).for_each(|_| {
                limit.record(Duration::from_micros(each_us * admitted as u64), deadline, true)
            });
        }
        limit.get()
    }

    #[test]
    fn converges_on_latency_target_and_tracks_changes() {
        let limit = AdaptiveLimit::default();
        for (each_us, deadline, expected) in [
            (1_000, LONG_DEADLINE, 400),
            (100_000, LONG_DEADLINE, limits::NEW_ORDER_CALLS_MIN),
            (2_000, LONG_DEADLINE, 200),
            (100, LONG_DEADLINE, limits::NEW_ORDER_CALLS_MAX),
            (1_000, Duration::from_millis(200), 100),
        ] {
            let found = settled(&limit, each_us, deadline);
            assert!(found.abs_diff(expected) <= 2, "{each_us} µs: {found}");
        }
    }

    #[test]
    fn fast_failures_leave_limit_unchanged() {
        let limit = AdaptiveLimit::default();
        let before = settled(&limit, 2_000, LONG_DEADLINE);
        for deadline in [Duration::ZERO, LONG_DEADLINE] {
            (0..1_000).for_each(|_| limit.record(Duration::from_millis(1), deadline, false));
            assert_eq!(limit.get(), before);
        }
    }

    #[test]
    fn one_stall_at_most_halves_limit() {
        let limit = AdaptiveLimit::default();
        (0..limit.get()).for_each(|_| limit.record(LONG_DEADLINE, LONG_DEADLINE, false));
        assert_eq!(limit.get(), limits::NEW_ORDER_CALLS_MAX / 2);
    }
}
