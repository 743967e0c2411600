//! Metrics of a node's background tasks.
//!
//! They are created with the node, so their series exist even if a task never starts.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use stampede_backup::leases::LeaseStats;
use stampede_refunds::RefundMetrics;
use stampede_webhooks::metrics::DeliveryMetrics;

#[derive(Debug, Default)]
pub(crate) struct TaskMetrics {
    pub(crate) refunds: Arc<RefundMetrics>,
    pub(crate) leases: Arc<LeaseStats>,
    pub(crate) deliveries: Arc<DeliveryMetrics>,
    pub(crate) is_unclean_start: AtomicBool,
}
