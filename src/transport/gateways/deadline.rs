//! Time budget of one notification.

use std::time::Duration;

use tokio::time::Instant;

use crate::limits::{MIDTRANS_STATUS_TIMEOUT, WEBHOOK_RESPONSE_TIMEOUT};

/// The ledger and the gateway's API each have a budget, so a slow gateway leaves time to commit.
pub(super) struct Deadline {
    pub(super) at: Instant,
    gateway_left: Duration,
}

impl Deadline {
    pub(super) fn start() -> Self {
        Self { at: Instant::now() + WEBHOOK_RESPONSE_TIMEOUT, gateway_left: MIDTRANS_STATUS_TIMEOUT }
    }

    pub(super) fn left(&self) -> Duration {
        self.at.saturating_duration_since(Instant::now())
    }

    /// Runs a call to a gateway, which must end by the instant that it is given.
    pub(super) async fn at_gateway<F: Future>(&mut self, call: impl FnOnce(Instant) -> F) -> F::Output {
        let begun = Instant::now();
        let result = call(begun + self.gateway_left).await;
        self.at += begun.elapsed();
        self.gateway_left = self.gateway_left.saturating_sub(begun.elapsed());
        result
    }
}
