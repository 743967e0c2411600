//! Time budget of one notification. It also tracks whether the notification has changed the ledger.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use crate::limits::{MIDTRANS_STATUS_TIMEOUT, WEBHOOK_RESPONSE_TIMEOUT};

/// The ledger and the gateway's API each have a budget, so a slow gateway leaves time to commit.
pub struct Deadline {
    pub at: Instant,
    gateway_left: Duration,
    has_written: AtomicBool,
}

impl Deadline {
    pub(super) fn start() -> Self {
        let at = Instant::now() + WEBHOOK_RESPONSE_TIMEOUT;
        Self { at, gateway_left: MIDTRANS_STATUS_TIMEOUT, has_written: AtomicBool::new(false) }
    }

    /// Notes that the ledger has accepted a command. A replay counts as a write too, because this
    /// node may have made the original write and missed its response.
    pub(super) fn mark_written(&self) {
        self.has_written.store(true, Ordering::Relaxed);
    }

    pub(super) fn has_written(&self) -> bool {
        self.has_written.load(Ordering::Relaxed)
    }

    pub(super) fn left(&self) -> Duration {
        self.at.saturating_duration_since(Instant::now())
    }

    /// Runs a call to a gateway on the gateway's time budget. `call` receives the instant by which
    /// it must end.
    pub(super) async fn at_gateway<F: Future>(
        &mut self,
        call: impl FnOnce(Instant) -> F,
    ) -> F::Output {
        let begun = Instant::now();
        let result = call(begun + self.gateway_left).await;
        self.at += begun.elapsed();
        self.gateway_left = self.gateway_left.saturating_sub(begun.elapsed());
        result
    }
}
