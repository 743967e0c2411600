//! How many new orders may be under way at once: as many as this node answers in time.
//!
//! By Little's law each one beyond those only makes all wait longer, their payments too, which share log entries with them. No fixed
//! number fits every machine, so it follows the answers: one that is quicker than the target raises it, a slower one lowers it, each by
//! half an order at most. Those who waited through an election thus halve it at worst, and as many quick answers take that back.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use crate::limits;

/// Of one order, in which the limit is counted.
const PARTS: usize = 256;
/// The most by which one answer moves it, in those.
const STEP: usize = PARTS / 2;

pub(crate) struct OrderLimit(AtomicUsize);

impl Default for OrderLimit {
    fn default() -> Self {
        Self(AtomicUsize::new(limits::NEW_ORDER_CALLS_MAX * PARTS))
    }
}

impl OrderLimit {
    pub(crate) fn get(&self) -> usize {
        self.0.load(Relaxed) / PARTS
    }

    /// An order has had its answer, or was given up. One that takes half of its caller's `deadline` is slow, too: else all would wait
    /// for just too long. One that was not served shows no room, however soon it ended.
    pub(crate) fn ended(&self, took: Duration, deadline: Duration, was_served: bool) {
        let target = (deadline / 2).clamp(limits::NEW_ORDER_ANSWER_TARGET_MIN, limits::NEW_ORDER_ANSWER_TARGET);
        let took = took.clamp(if was_served { Duration::ZERO } else { target }, 2 * target);
        let down = usize::try_from(STEP as u128 * took.as_nanos() / target.as_nanos()).expect("at most two steps");
        let (least, most) = (limits::NEW_ORDER_CALLS_MIN * PARTS, limits::NEW_ORDER_CALLS_MAX * PARTS);
        let _never_fails = self.0.fetch_update(Relaxed, Relaxed, |limit| Some((limit + STEP - down).clamp(least, most)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATIENT: Duration = Duration::from_secs(5);

    /// Where it is after a rush at a node that takes so long for each order.
    fn settled(limit: &OrderLimit, each_us: u64, deadline: Duration) -> usize {
        for _ in 0..100 {
            let let_in = limit.get();
            (0..let_in).for_each(|_| limit.ended(Duration::from_micros(each_us * let_in as u64), deadline, true));
        }
        limit.get()
    }

    #[test]
    fn it_settles_at_what_is_answered_in_time_and_follows_a_node_that_changes() {
        let limit = OrderLimit::default();
        for (each_us, deadline, expected) in [
            (1_000, PATIENT, 400),
            (100_000, PATIENT, limits::NEW_ORDER_CALLS_MIN),
            (2_000, PATIENT, 200),
            (100, PATIENT, limits::NEW_ORDER_CALLS_MAX),
            (1_000, Duration::from_millis(200), 100),
        ] {
            assert!(settled(&limit, each_us, deadline).abs_diff(expected) <= 2, "{each_us} µs: {}", limit.get());
        }
    }

    #[test]
    fn calls_that_fail_at_once_move_it_neither_way_whatever_their_deadline() {
        let limit = OrderLimit::default();
        let before = settled(&limit, 2_000, PATIENT);
        for deadline in [Duration::ZERO, PATIENT] {
            (0..1_000).for_each(|_| limit.ended(Duration::from_millis(1), deadline, false));
            assert_eq!(limit.get(), before);
        }
    }

    #[test]
    fn one_pause_that_all_have_waited_for_halves_it_at_worst() {
        let limit = OrderLimit::default();
        (0..limit.get()).for_each(|_| limit.ended(PATIENT, PATIENT, false));
        assert_eq!(limit.get(), limits::NEW_ORDER_CALLS_MAX / 2);
    }
}
