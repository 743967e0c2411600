//! Counters of the leader's deliveries, by portal. A node that does not lead has none.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use stampede_base::metrics::publish::{self, as_f64};
use stampede_domain::portal::{DeliveryProblem, Endpoint, EndpointState, PortalName};

use super::outbox::is_throttling;

#[derive(Debug, Clone, Copy, Default)]
pub struct EndpointStats {
    /// The number of attempts with each result, in the order of [`Self::RESULTS`].
    pub(crate) attempts: [u64; 4],
    /// The age of the oldest event that waits for delivery.
    pub(crate) lag_ms: u64,
    pub(crate) failures: u64,
    pub(crate) is_gone: bool,
    pub(crate) is_held: bool,
}

impl EndpointStats {
    pub(crate) const RESULTS: [&str; 4] = ["delivered", "throttled", "rejected", "unreachable"];

    pub(super) const fn count(&mut self, problem: Option<DeliveryProblem>) {
        let result = match problem {
            None => 0,
            Some(problem) if is_throttling(problem) => 1,
            Some(DeliveryProblem::Status(_)) => 2,
            Some(_) => 3,
        };
        self.attempts[result] += 1;
    }
}

#[derive(Debug, Default)]
pub struct DeliveryMetrics(pub Mutex<BTreeMap<PortalName, EndpointStats>>);

impl DeliveryMetrics {
    /// Updates the metrics of these endpoints, and drops the metrics of all others. The flag says
    /// whether the endpoint is held after a restore.
    pub(super) fn follow(&self, endpoints: &[(bool, Endpoint)]) {
        let mut all = self.0.lock();
        all.retain(|portal, _| endpoints.iter().any(|(_, endpoint)| endpoint.portal == *portal));
        for (is_held, endpoint) in endpoints {
            let stats = all.entry(endpoint.portal).or_default();
            stats.is_gone = endpoint.state == EndpointState::Gone;
            stats.is_held = *is_held;
            if endpoint.state != EndpointState::Active {
                stats.lag_ms = 0;
                stats.failures = 0;
            }
        }
    }

    pub(super) fn update(&self, portal: PortalName, update: impl FnOnce(&mut EndpointStats)) {
        self.0.lock().get_mut(&portal).map(update);
    }
}

pub fn publish(metrics: &DeliveryMetrics) {
    let all = metrics.0.lock().clone();
    let by_portal = all.iter().map(|(portal, stats)| (("portal", portal.as_str()), stats));
    publish::counters(
        "stampede_portal_webhook_attempts_total",
        "Leader only: requests to a portal's endpoint, by result: delivered (2xx); throttled \
         (429, 502 to 504); rejected (any other status); unreachable (no response)",
        by_portal.clone().flat_map(|(portal, stats)| {
            EndpointStats::RESULTS
                .into_iter()
                .zip(stats.attempts)
                .map(move |(result, count)| ([portal, ("result", result)], count))
        }),
    );
    publish::gauges(
        "stampede_portal_webhook_lag_seconds",
        "Leader only: age of the oldest event that waits for an active endpoint, apart from its \
         listed failures; 0 if none waits",
        by_portal.clone().map(|(portal, stats)| ([portal], as_f64(stats.lag_ms) / 1e3)),
    );
    publish::gauges(
        "stampede_portal_webhook_failures",
        "Leader only: events on the list of failures of an active endpoint",
        by_portal.clone().map(|(portal, stats)| ([portal], as_f64(stats.failures))),
    );
    publish::gauges(
        "stampede_portal_webhook_gone",
        "Leader only: 1 if the endpoint is disabled because it answered 410",
        by_portal.clone().map(|(portal, stats)| ([portal], stats.is_gone)),
    );
    publish::gauges(
        "stampede_portal_webhook_held",
        "Leader only: 1 if the endpoint is held after a restore, until an admin enables it",
        by_portal.map(|(portal, stats)| ([portal], stats.is_held)),
    );
}
