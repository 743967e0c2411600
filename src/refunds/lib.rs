//! Automatic refunds: the leader pays the refunds due through the gateways' APIs, and any node
//! makes a payout link for those that an API cannot pay.
//!
//! The ledger decides whether money may be sent, and this crate only proposes. Start reading at
//! [`machine`], which chooses every step. **While a refund may have been paid, nothing else pays
//! it.** No gateway keeps an idempotency key for long, so four rules uphold that:
//!
//! 1. A request is sent only after a look-up of the payment and its refunds ([`look_up`]).
//! 2. A request is sent only with a permit: a step that has just been committed ([`commit`]).
//! 3. A request without an answer keeps its attempt open, and is repeated only with the same key,
//!    after a look-up that began late enough to show it ([`progress`]).
//! 4. The answer "duplicate" counts as acceptance ([`machine::responses`]).
//!
//! What a buyer is owed is decided in [`stampede_domain::refund`]. Clerks pay the remaining refunds
//! with payout files, which the crate `reconciliation` reads.
//!
//! `tests/cluster/operating/refunds` shows each rule against mocks of the gateways.

mod commit;
mod examine;
pub mod groups;
mod leader;
pub mod ledger_metrics;
pub mod limits;
mod links;
mod look_up;
mod machine;
mod metrics;
mod midtrans;
mod planted;
mod progress;
mod records;
mod schedule;
mod statement;
pub mod survey;
#[cfg(test)]
mod tests;
mod xendit;

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
pub use links::payout_links;
use stampede_api::handler::Handler;
use stampede_api::ledger_node::LedgerNode;
use stampede_gateways::endpoint::Endpoint;
use stampede_gateways::{Secret, SharedSecrets, Source};
use stampede_net::errors::{Failure, Reason};
use tokio::sync::Semaphore;
use tokio::time::Instant;

pub use self::metrics::RefundMetrics;
use self::midtrans::Midtrans;
use self::xendit::Xendit;

/// The section `refunds` of the configuration.
#[derive(Debug, Clone, Copy)]
pub struct Settings {
    pub request_timeout: Duration,
    pub status_lag: Duration,
    pub retry_interval: Duration,
    pub per_second: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            request_timeout: Duration::from_millis(limits::REFUND_REQUEST_TIMEOUT_MS_DEFAULT),
            status_lag: Duration::from_millis(limits::REFUND_STATUS_LAG_MS_DEFAULT),
            retry_interval: Duration::from_millis(limits::REFUND_RETRY_INTERVAL_MS_DEFAULT),
            per_second: limits::REFUNDS_PER_SECOND_DEFAULT,
        }
    }
}

/// The APIs that this node can call, with keys that can be replaced while it runs.
#[derive(Default)]
pub struct Apis {
    pub midtrans: Option<(Endpoint, SharedSecrets)>,
    pub xendit: Option<(Endpoint, Arc<ArcSwapOption<Secret>>)>,
}

/// The refund engine of one node. It pays only the refunds of the real ledger.
pub struct Refunder<N> {
    handler: Handler<N>,
    midtrans: Option<Midtrans>,
    xendit: Option<Xendit>,
    settings: Settings,
    metrics: Arc<RefundMetrics>,
    link_requests: Arc<Semaphore>,
}

impl<N: LedgerNode> Refunder<N> {
    pub fn new(
        handler: Handler<N>,
        apis: Apis,
        settings: Settings,
        metrics: Arc<RefundMetrics>,
    ) -> Arc<Self> {
        Arc::new(Self {
            handler,
            midtrans: apis.midtrans.map(|(endpoint, secrets)| Midtrans {
                endpoint,
                secrets,
                metrics: metrics.clone(),
            }),
            xendit: apis.xendit.map(|(endpoint, key)| Xendit {
                endpoint,
                key,
                metrics: metrics.clone(),
            }),
            settings,
            metrics,
            link_requests: Arc::new(Semaphore::new(limits::LINK_REQUESTS_IN_FLIGHT_MAX)),
        })
    }

    fn midtrans(&self) -> Result<&Midtrans, Failure> {
        self.midtrans
            .as_ref()
            .ok_or_else(|| unavailable(Source::Midtrans, "gateways.midtrans_status_url is not set"))
    }

    fn xendit(&self) -> Result<&Xendit, Failure> {
        self.xendit
            .as_ref()
            .ok_or_else(|| unavailable(Source::Xendit, "gateways.xendit_api_url is not set"))
    }

    fn deadline(&self) -> Instant {
        Instant::now() + self.settings.request_timeout
    }
}

fn unavailable(source: Source, why: impl Display) -> Failure {
    Failure::new(
        Reason::GatewayUnavailable,
        format!("the API of {} gave no result: {why}", source.name()),
    )
}
