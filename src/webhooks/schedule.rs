//! Retry schedule of the events that have left an endpoint's queue. Times are Unix milliseconds.

use stampede_domain::LedgerTime;
use stampede_domain::portal::{DeliveryProblem, FailedDelivery, FeedPosition};

use crate::limits::DELIVERY_RETRY_SCHEDULE_MS;

/// Returns a failure with the time of its next retry. The delay gets up to 10 % of jitter, which is
/// derived from the feed position so that different events are retried at different times.
pub(super) fn failure(
    position: FeedPosition,
    problem: DeliveryProblem,
    retries: u32,
    now: u64,
) -> FailedDelivery {
    let thousandths = (position.log_index % 100 * 37 + u64::from(position.event) * 11) % 100;
    let delay = DELIVERY_RETRY_SCHEDULE_MS.get(retries as usize);
    let retry_at = delay.map(|delay| LedgerTime(now + delay + delay * thousandths / 1_000));
    FailedDelivery { position, problem, retries, retry_at }
}

pub(super) fn is_due(failure: &FailedDelivery, now: u64) -> bool {
    failure.retry_at.is_some_and(|at| at.0 <= now)
}
