//! The proposer's planted bug; see [`stampede_base::planted`].

use std::sync::atomic::{AtomicBool, Ordering};

use stampede_base::planted::SilentBug;

use super::in_flight::LeaderTerm;
use super::pacer::Pacer;
use crate::admission::PriorityClass;
use crate::admission::Throttle;
use crate::api::RetryReason;
use crate::limits;

/// Bug 61: once new orders have been held back, their lane gets one command in each interval.
///
/// Flow control holds them back only on a machine that is too slow for its load. A failed proposal
/// counts too, so that a drill provokes the bug on any machine.
pub(super) fn stay_throttled(
    throttle: Throttle,
    last_failure: Option<(RetryReason, LeaderTerm)>,
    waiting: [usize; PriorityClass::ALL.len()],
    pacer: &mut Pacer,
) {
    static IS_STUCK: AtomicBool = AtomicBool::new(false);

    if !SilentBug::StayThrottled.is_active() {
        return;
    }

    let are_orders_retried =
        last_failure.is_some() && waiting[PriorityClass::NewOrder as usize] > 0;
    if are_orders_retried || throttle == Throttle::BatchesAndOrders {
        IS_STUCK.store(true, Ordering::Relaxed);
    }

    if IS_STUCK.load(Ordering::Relaxed) {
        pacer.refill(Throttle::BatchesAndOrders);
        pacer.charge(PriorityClass::NewOrder, limits::SLOWED_ORDER_COMMANDS.unsigned_abs() - 1);
    }
}
