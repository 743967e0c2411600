//! Counters of the leader's deliveries, by portal. A node that does not lead has none.

use std::collections::BTreeMap;

use metrics::{Counter, Gauge, counter, gauge};
use parking_lot::Mutex;
use stampede_base::metrics::Registry;
use stampede_base::metrics::publish::{Page, as_f64};
use stampede_domain::portal::{DeliveryProblem, Endpoint, EndpointState, PortalName};

use super::outbox::is_throttling;

#[derive(Debug)]
pub(crate) struct EndpointStats {
    /// The attempts with each result, in the order of [`Self::RESULTS`].
    attempts: [Counter; 4],
    lag_seconds: Gauge,
    failures: Gauge,
    is_gone: Gauge,
    is_held: Gauge,
}

impl EndpointStats {
    const RESULTS: [&str; 4] = ["delivered", "throttled", "rejected", "unreachable"];

    fn register(registry: &Registry, portal: PortalName) -> Self {
        let attempts = |result: &'static str| {
            counter!(
                description: "Leader only: requests to a portal's endpoint, by result: delivered \
                              (2xx); throttled (429, 502 to 504); rejected (any other status); \
                              unreachable (no response)",
                "stampede_portal_webhook_attempts_total",
                "portal" => portal.as_str().to_owned(),
                "result" => result,
            )
        };
        let gauge = |name: &'static str, help: &'static str| {
            let portal = portal.as_str().to_owned();
            gauge!(description: help, name, "portal" => portal)
        };

        registry.register(|| Self {
            attempts: Self::RESULTS.map(attempts),
            lag_seconds: gauge(
                "stampede_portal_webhook_lag_seconds",
                "Leader only: age of the oldest event that waits for an active endpoint, apart \
                 from its listed failures; 0 if none waits",
            ),
            failures: gauge(
                "stampede_portal_webhook_failures",
                "Leader only: events on the list of failures of an active endpoint",
            ),
            is_gone: gauge(
                "stampede_portal_webhook_gone",
                "Leader only: 1 if the endpoint is disabled because it answered 410",
            ),
            is_held: gauge(
                "stampede_portal_webhook_held",
                "Leader only: 1 if the endpoint is held after a restore, until an admin enables it",
            ),
        })
    }

    pub(super) fn set_backlog(&self, lag_ms: u64, failures: u64) {
        self.lag_seconds.set(as_f64(lag_ms) / 1e3);
        self.failures.set(as_f64(failures));
    }

    pub(super) fn count(&self, problem: Option<DeliveryProblem>) {
        let result = match problem {
            None => 0,
            Some(problem) if is_throttling(problem) => 1,
            Some(DeliveryProblem::Status(_)) => 2,
            Some(_) => 3,
        };
        self.attempts[result].increment(1);
    }
}

#[derive(Debug)]
pub struct DeliveryMetrics {
    registry: Registry,
    by_portal: Mutex<BTreeMap<PortalName, EndpointStats>>,
}

impl Default for DeliveryMetrics {
    fn default() -> Self {
        let metrics = Self { registry: Registry::default(), by_portal: Mutex::default() };

        // The page describes the families even without an endpoint, so add one and drop its series.
        metrics.register(PortalName::NONE);
        metrics.follow(&[]);
        metrics
    }
}

impl DeliveryMetrics {
    /// Creates the series of a portal's endpoint.
    pub fn register(&self, portal: PortalName) {
        self.by_portal.lock().insert(portal, EndpointStats::register(&self.registry, portal));
    }

    /// Updates the metrics of these endpoints, and drops the metrics of all others. The flag says
    /// whether the endpoint is held after a restore.
    pub(super) fn follow(&self, endpoints: &[(bool, Endpoint)]) {
        let mut all = self.by_portal.lock();
        all.retain(|portal, _| {
            let is_kept = endpoints.iter().any(|(_, endpoint)| endpoint.portal == *portal);
            if !is_kept {
                self.registry.remove("portal", portal.as_str());
            }
            is_kept
        });

        for (is_held, endpoint) in endpoints {
            let register = || EndpointStats::register(&self.registry, endpoint.portal);
            let stats = all.entry(endpoint.portal).or_insert_with(register);
            stats.is_gone.set(f64::from(endpoint.state == EndpointState::Gone));
            stats.is_held.set(f64::from(*is_held));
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
    // The lock keeps a new endpoint off the page until its state is set.
    let _endpoints = metrics.by_portal.lock();
    metrics.registry.publish(page);
}
