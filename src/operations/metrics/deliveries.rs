//! Metrics of the webhooks that the leader sends to portals.

use std::fmt;

use stampede_webhooks::metrics::{DeliveryMetrics, EndpointStats};

use super::page::{Page, as_f64};

pub(super) fn encode(page: &mut Page<'_>, metrics: &DeliveryMetrics) -> fmt::Result {
    let all = metrics.0.lock().clone();
    let by_portal = all.iter().map(|(portal, stats)| (("portal", portal.as_str()), stats));
    page.counters(
        "stampede_portal_webhook_attempts",
        "Leader only: requests to a portal's endpoint, by result: delivered (2xx); throttled \
         (429, 502 to 504); rejected (any other status); unreachable (no response)",
        by_portal.clone().flat_map(|(portal, stats)| {
            EndpointStats::RESULTS
                .into_iter()
                .zip(stats.attempts)
                .map(move |(result, count)| ([portal, ("result", result)], count))
        }),
    )?;
    page.gauges(
        "stampede_portal_webhook_lag_seconds",
        "Leader only: age of the oldest event that waits for an active endpoint, apart from its \
         listed failures; 0 if none waits",
        by_portal.clone().map(|(portal, stats)| ([portal], as_f64(stats.lag_ms) / 1e3)),
    )?;
    page.gauges(
        "stampede_portal_webhook_failures",
        "Leader only: events on the list of failures of an active endpoint",
        by_portal.clone().map(|(portal, stats)| ([portal], stats.failures as u64)),
    )?;
    page.gauges(
        "stampede_portal_webhook_gone",
        "Leader only: 1 if the endpoint is disabled because it answered 410",
        by_portal.clone().map(|(portal, stats)| ([portal], u64::from(stats.is_gone))),
    )?;
    page.gauges(
        "stampede_portal_webhook_held",
        "Leader only: 1 if the endpoint is held after a restore, until an admin enables it",
        by_portal.map(|(portal, stats)| ([portal], u64::from(stats.is_held))),
    )
}
