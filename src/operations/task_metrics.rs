//! Metrics of a node's background tasks.
//!
//! They are created with the node, so their series exist even if a task never starts.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use stampede_backup::leases::LeaseStats;
use stampede_base::metrics::Registry;
use stampede_refunds::RefundMetrics;
use stampede_webhooks::metrics::DeliveryMetrics;

#[derive(Debug)]
pub(crate) struct TaskMetrics {
    pub(crate) registry: Registry,
    pub(crate) refunds: Arc<RefundMetrics>,
    pub(crate) leases: Arc<LeaseStats>,
    pub(crate) deliveries: Arc<DeliveryMetrics>,
    pub(crate) is_unclean_start: AtomicBool,
}

impl Default for TaskMetrics {
    fn default() -> Self {
        let registry = Registry::default();
        let refunds = registry.register(RefundMetrics::register);
        let leases = registry.register(LeaseStats::register);
        Self {
            registry,
            refunds: refunds.into(),
            leases: leases.into(),
            deliveries: Arc::default(),
            is_unclean_start: AtomicBool::default(),
        }
    }
}
