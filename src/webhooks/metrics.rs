//! Counters of the leader's deliveries, by portal. A node that does not lead has none.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use stampede_base::metrics::publish::{Page, as_f64};
use stampede_base::metrics::{Counter, Gauge};
use stampede_domain::portal::{DeliveryProblem, Endpoint, EndpointState, PortalName};

use super::outbox::is_throttling;

#[derive(Debug, Default)]
pub(crate) struct EndpointStats {
    /// The attempts with each result, in the order of [`Self::RESULTS`].
    attempts: [Counter; 4],
    lag_ms: Gauge,
    failures: Gauge,
    is_gone: Gauge,
    is_held: Gauge,
}

impl EndpointStats {
    const RESULTS: [&str; 4] = ["delivered", "throttled", "rejected", "unreachable"];

    pub(super) fn set_backlog(&self, lag_ms: u64, failures: u64) {
        self.lag_ms.set_u64(lag_ms);
        self.failures.set_u64(failures);
    }

    pub(super) fn count(&self, problem: Option<DeliveryProblem>) {
        let result = match problem {
            None => 0,
            Some(problem) if is_throttling(problem) => 1,
            Some(DeliveryProblem::Status(_)) => 2,
            Some(_) => 3,
        };
        self.attempts[result].add(1);
    }
}

#[derive(Debug, Default)]
pub struct DeliveryMetrics {
    by_portal: Mutex<BTreeMap<PortalName, EndpointStats>>,
}

impl DeliveryMetrics {
    /// Creates the series of a portal's endpoint.
    pub fn register(&self, portal: PortalName) {
        self.by_portal.lock().entry(portal).or_default();
    }

    /// Updates the metrics of these endpoints, and drops the metrics of all others. The flag says
    /// whether the endpoint is held after a restore.
    pub(super) fn follow(&self, endpoints: &[(bool, Endpoint)]) {
        let mut all = self.by_portal.lock();
        all.retain(|portal, _| endpoints.iter().any(|(_, endpoint)| endpoint.portal == *portal));

        for (is_held, endpoint) in endpoints {
            let stats = all.entry(endpoint.portal).or_default();
            stats.is_gone.set(usize::from(endpoint.state == EndpointState::Gone));
            stats.is_held.set(usize::from(*is_held));
            if endpoint.state != EndpointState::Active {
                stats.set_backlog(0, 0);
            }
        }
    }

    pub(super) fn update(&self, portal: PortalName, update: impl FnOnce(&EndpointStats)) {
        self.by_portal.lock().get(&portal).map(update);
    }
}

pub fn publish(page: &mut Page, metrics: &DeliveryMetrics) {
    let by_portal = metrics.by_portal.lock();
    let all = || by_portal.iter().map(|(portal, stats)| (("portal", portal.as_str()), stats));

    let attempts = all().flat_map(|(portal, stats)| {
        let counts = EndpointStats::RESULTS.into_iter().zip(&stats.attempts);
        counts.map(move |(result, count)| ([portal, ("result", result)], count.get()))
    });
    page.counters(
        "stampede_portal_webhook_attempts_total",
        "Leader only: requests to a portal's endpoint, by result: delivered (2xx); throttled \
         (429, 502 to 504); rejected (any other status); unreachable (no response)",
        attempts,
    );

    page.gauges(
        "stampede_portal_webhook_lag_seconds",
        "Leader only: age of the oldest event that waits for an active endpoint, apart from its \
         listed failures; 0 if none waits",
        all().map(|(portal, stats)| ([portal], as_f64(stats.lag_ms.get()) / 1e3)),
    );
    page.gauges(
        "stampede_portal_webhook_failures",
        "Leader only: events on the list of failures of an active endpoint",
        all().map(|(portal, stats)| ([portal], stats.failures.get())),
    );
    page.gauges(
        "stampede_portal_webhook_gone",
        "Leader only: 1 if the endpoint is disabled because it answered 410",
        all().map(|(portal, stats)| ([portal], stats.is_gone.get())),
    );
    page.gauges(
        "stampede_portal_webhook_held",
        "Leader only: 1 if the endpoint is held after a restore, until an admin enables it",
        all().map(|(portal, stats)| ([portal], stats.is_held.get())),
    );
}
