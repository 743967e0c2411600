//! Counters of the leader's deliveries, by portal. A node that does not lead has none.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use stampede_domain::portal::{DeliveryProblem, Endpoint, EndpointState, PortalName};

use super::outbox::is_throttling;

#[derive(Debug, Clone, Copy, Default)]
pub struct EndpointStats {
    /// In the order of [`Self::RESULTS`].
    pub attempts: [u64; 4],
    /// The age of the event at which the cursor waits.
    pub lag_ms: u64,
    pub failures: usize,
    pub is_gone: bool,
    pub is_held: bool,
}

impl EndpointStats {
    pub const RESULTS: [&str; 4] = ["delivered", "throttled", "rejected", "unreachable"];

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
    /// Keeps the series of exactly these endpoints, each of which comes with whether it is held.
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
