//! The gRPC channel to a node. It adds the drill's id and API key to every call, so that no caller
//! can forget them and reach the real ledger of a live cluster.

use std::task::{Context, Poll};

use hyper::Request;
use hyper::header::AUTHORIZATION;
use stampede_chaos_network::{Connector, Dialer, External};
use tonic::body::Body;
use tonic::transport::{self, Endpoint};
use tower_service::Service;

use crate::limits;

/// The metadata that selects a drill's ledger (`drill_ledger.proto`).
pub(crate) const DRILL_KEY: &str = "stampede-drill";

#[derive(Debug, Clone)]
pub struct Channel {
    inner: transport::Channel,
    external: External,
}

/// A channel that connects when it is first used, and again after a break.
pub fn channel(address: &str, dialer: &Dialer) -> Channel {
    Channel {
        inner: channel_without_metadata(address, dialer),
        external: dialer.external.clone().unwrap_or_default(),
    }
}

fn channel_without_metadata(address: &str, dialer: &Dialer) -> transport::Channel {
    let mut endpoint = Endpoint::from_shared(format!("http://{address}"))
        .expect("addresses are checked when they are read");
    if dialer.external.is_some() {
        // A machine or a pod can vanish without closing its connections, so send pings to detect a
        // dead connection.
        endpoint = endpoint
            .http2_keep_alive_interval(limits::KEEP_ALIVE_INTERVAL)
            .keep_alive_timeout(limits::KEEP_ALIVE_TIMEOUT);
    }
    endpoint.connect_with_connector_lazy(Connector(dialer.clone()))
}

impl Service<Request<Body>> for Channel {
    type Response = <transport::Channel as Service<Request<Body>>>::Response;
    type Error = transport::Error;
    type Future = <transport::Channel as Service<Request<Body>>>::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if let Some(drill_id) = self.external.drill_id {
            request.headers_mut().insert(DRILL_KEY, drill_id.into());
        }
        if let Some(authorization) = &self.external.authorization {
            request.headers_mut().insert(AUTHORIZATION, authorization.clone());
        }
        self.inner.call(request)
    }
}
