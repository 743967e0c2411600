//! Routing of calls to a drill's ledger. `proto/stampede/admin/v1/drill_ledger.proto` describes it.
//!
//! A drill's call is served by a separate instance of the service, whose handler can reach only
//! that drill's ledger. So no method can use the real ledger by mistake.

use std::sync::Arc;
use std::task::{Context, Poll};

use hyper::Request;
use stampede_base::clock;
use stampede_domain::DrillId;
use stampede_domain::serial_code::SerialKey;
use tonic::codegen::Service;
use tonic::server::NamedService;

/// The metadata that names a drill.
pub const METADATA_KEY: &str = "stampede-drill";
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Returns the drill that the access check has attached to a request.
pub fn drill_id<B>(request: &Request<B>) -> Option<DrillId> {
    request.extensions().get().copied()
}

/// Returns today's and yesterday's secret of a drill's webhook routes. They reveal nothing of
/// `key`.
pub fn webhook_secrets(key: &SerialKey, drill: DrillId) -> [String; 2] {
    let secret = key.derive("stampede 2026-12-29 webhook secrets of drills v1");
    let today = clock::unix_ms() / DAY_MS;
    [today, today.saturating_sub(1)].map(|day| {
        blake3::keyed_hash(&secret, format!("{drill}/{day}").as_bytes()).to_hex().to_string()
    })
}

/// A service that builds an `S` for the drill of each request.
pub struct PerDrill<S>(Arc<dyn Fn(DrillId) -> S + Send + Sync>);

impl<S> PerDrill<S> {
    pub fn new(build: impl Fn(DrillId) -> S + Send + Sync + 'static) -> Self {
        Self(Arc::new(build))
    }
}

impl<S> Clone for PerDrill<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: NamedService> NamedService for PerDrill<S> {
    const NAME: &'static str = S::NAME;
}

impl<B, S: Service<Request<B>>> Service<Request<B>> for PerDrill<S> {
    type Response = S::Response;
    type Error = S::Error;
    type Future = S::Future;

    /// The generated gRPC services are always ready.
    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<B>) -> S::Future {
        (self.0)(drill_id(&request).expect("only the calls of a drill are routed here"))
            .call(request)
    }
}
