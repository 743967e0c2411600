//! Readiness of a port that stands behind a load balancer.
//!
//! A balancer chooses a server only for a new connection, or for a new request on its own pooled
//! connections. So a server that stays unready asks its clients to reconnect. The port also answers
//! `/readyz` itself, so that a balancer's health check takes the same path as its calls.

use std::future::{pending, ready};
use std::sync::Arc;

use futures_util::future::Either;
use hyper::{Request, Response, StatusCode};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tonic::body::Body;

use crate::balancer;
use crate::limits::{BALANCER_MEMORY, BALANCER_STOP_DELAY, UNREADY_CONNECTION_TIMEOUT};

const PROBE_PATH: &str = "/readyz";

/// The readiness of one process. Clones share it. The default is always ready.
#[derive(Clone)]
pub struct Readiness {
    is_ready: watch::Receiver<bool>,
    balancer_seen_at: Arc<Mutex<Option<Instant>>>,
}

impl Default for Readiness {
    fn default() -> Self {
        Self::new(watch::channel(true).1)
    }
}

impl Readiness {
    #[must_use]
    pub fn new(is_ready: watch::Receiver<bool>) -> Self {
        Self { is_ready, balancer_seen_at: Arc::default() }
    }

    /// Answers a health check, and passes any other request to `respond`.
    pub fn probe_or<B, F, R>(
        &self,
        request: Request<B>,
        respond: R,
    ) -> Either<std::future::Ready<Response<Body>>, F>
    where
        R: FnOnce(Request<B>) -> F,
    {
        let is_probe = request.uri().path() == PROBE_PATH;
        if is_probe || balancer::may_be_repeat(request.headers()) {
            *self.balancer_seen_at.lock() = Some(Instant::now());
        }
        if !is_probe {
            return Either::Right(respond(request));
        }

        // Only the metrics port names the failing checks, because this port may be public.
        let mut response = Response::new(Body::empty());
        if !*self.is_ready.borrow() {
            *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
        }
        Either::Left(ready(response))
    }

    /// Completes when a connection must ask its client to reconnect.
    ///
    /// Each connection counts the time for itself. While no server is ready, a client therefore
    /// reconnects at intervals, and not for every call.
    pub(super) async fn lost(mut self) {
        while self.is_ready.wait_for(|is_ready| !is_ready).await.is_ok() {
            let recovered = self.is_ready.wait_for(|is_ready| *is_ready);
            if timeout(UNREADY_CONNECTION_TIMEOUT, recovered).await.is_err() {
                return;
            }
            if self.is_ready.has_changed().is_err() {
                break;
            }
        }

        // The sender has gone, which says nothing about readiness.
        pending().await
    }

    /// Gives a load balancer the time to move its traffic away from this process, which has just
    /// become unready. Returns at once if no balancer has called lately.
    pub async fn wait_for_balancer(&self) {
        let seen_at = *self.balancer_seen_at.lock();
        if seen_at.is_some_and(|seen_at| seen_at.elapsed() < BALANCER_MEMORY) {
            sleep(BALANCER_STOP_DELAY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn only_lasting_unreadiness_ends_a_connection() {
        let (ready, is_ready) = watch::channel(false);
        let mut lost = pin!(Readiness::new(is_ready).lost());
        assert!(lost.as_mut().now_or_never().is_none());

        ready.send_replace(true);
        assert!(timeout(UNREADY_CONNECTION_TIMEOUT * 5 / 4, lost.as_mut()).await.is_err());

        let unready_at = Instant::now();
        ready.send_replace(false);
        lost.await;
        assert!(unready_at.elapsed() >= UNREADY_CONNECTION_TIMEOUT);
    }

    #[tokio::test]
    async fn stop_waits_only_after_a_balancer_has_called() {
        let readiness = Readiness::default();
        let call = |path| readiness.probe_or(Request::get(path).body(()).unwrap(), drop);

        assert!(matches!(call("/v1/stock"), Either::Right(())));
        assert!(readiness.wait_for_balancer().now_or_never().is_some());

        assert!(matches!(call(PROBE_PATH), Either::Left(_)));
        assert!(readiness.wait_for_balancer().now_or_never().is_none());
    }
}
