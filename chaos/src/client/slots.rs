//! The concurrency limits of a node's connections.

use std::sync::Arc;

use stampede_chaos_history::Request;
use stampede_chaos_scenario::limits::CONNECTION_CALLS_MAX;
use tokio::sync::Semaphore;

use super::unary::{clerk_requests, operator_requests, refund_requests};
use super::{Call, Transport, rest};
use crate::limits;

/// One limit for each gRPC connection, and for each pool of HTTP connections. A call holds its
/// slot until the response, even if its caller no longer waits.
pub(crate) struct ConnectionSlots {
    public: Arc<Semaphore>,
    gateways: Arc<Semaphore>,
    operators: Arc<Semaphore>,
    webhook: Arc<Semaphore>,
    rest_portal: Arc<Semaphore>,
    rest_clerk: Arc<Semaphore>,
    /// A surge's orders. The limit is above a node's, so that the node sheds them and not the tool.
    surge: Arc<Semaphore>,
}

impl ConnectionSlots {
    pub(crate) fn new(connection_calls_max: u32) -> Self {
        let slots = |count: u32| Arc::new(Semaphore::new(count as usize));
        let [public, gateways, operators] = [connection_calls_max; 3].map(slots);
        let [rest_portal, rest_clerk] =
            [connection_calls_max.min(limits::REST_CALLS_IN_FLIGHT_MAX); 2].map(slots);
        Self {
            public,
            gateways,
            operators,
            webhook: slots(limits::WEBHOOKS_IN_FLIGHT_MAX),
            rest_portal,
            rest_clerk,
            surge: slots(CONNECTION_CALLS_MAX),
        }
    }

    /// The limit of the connection that carries this call.
    pub(crate) fn for_call(&self, call: &Call) -> &Arc<Semaphore> {
        match (call.way, &call.request) {
            (Transport::Webhook(_) | Transport::ReversalWebhook(..), _) => &self.webhook,
            (Transport::Rest { .. }, request) if rest::is_about_payment(request) => {
                &self.rest_clerk
            }
            (Transport::Rest { .. }, _) => &self.rest_portal,
            (_, Request::RecordPayment { .. }) => &self.gateways,
            (_, operator_requests!() | clerk_requests!() | refund_requests!()) => &self.operators,
            _ if call.is_surge_order() => &self.surge,
            _ => &self.public,
        }
    }
}
