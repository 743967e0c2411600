//! Settings and standard services that the gRPC ports share.
//!
//! A port is served until `stop` becomes true. It then accepts no new calls, finishes those in
//! flight, and closes. The code that stops the node limits how long it waits for that.

/// Sets the size limit of a service's requests, and accepts compressed ones.
#[macro_export]
macro_rules! accepting {
    ($service:expr, $bytes_max:expr) => {
        $service
            .max_decoding_message_size($bytes_max)
            .accept_compressed(tonic::codec::CompressionEncoding::Gzip)
            .accept_compressed(tonic::codec::CompressionEncoding::Deflate)
    };
}

mod health;
mod reflection;

use hyper::Response;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::{Code, Status};
use tonic_health::pb::health_server::HealthServer;

use crate::errors::{Failure, Reason, of_library};
use crate::limits;
use crate::methods::Port;

#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error("the listener failed: {0}")]
    Listener(#[from] tonic::transport::Error),
    #[error("failed to set up reflection: {0}")]
    Reflection(String),
}

/// Signals from the process that runs the node to its ports.
#[derive(Debug, Clone)]
pub struct Signals {
    /// Health status for `grpc.health.v1`: true means SERVING.
    pub serving: watch::Receiver<bool>,
    /// Becomes true to close the port.
    pub stop: watch::Receiver<bool>,
}

/// Returns a function that adds a reason to the gRPC library's rejections, as
/// [`of_library::explain`] does. If the method is served on the other port, the error says so. An
/// access denial is not changed.
pub fn explaining(port: Port, path: &str) -> impl FnOnce(Response<Body>) -> Response<Body> + use<> {
    let redirection = port.redirection(path);
    move |response| match redirection {
        Some(message)
            if Status::from_header_map(response.headers())
                .is_some_and(|it| it.code() == Code::Unimplemented) =>
        {
            Failure::new(Reason::Unsupported, message).status().into_http()
        }
        _ => of_library::explain(response),
    }
}

/// Returns the base settings of a gRPC server. The large windows suit the peer port, which has few
/// connections.
pub fn settings() -> Server {
    Server::builder()
        .tcp_nodelay(true)
        .initial_stream_window_size(limits::HTTP2_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(limits::HTTP2_CONNECTION_WINDOW_BYTES)
        .max_concurrent_streams(limits::CONNECTION_CALLS_MAX)
        .http2_keepalive_interval(Some(limits::HTTP2_KEEP_ALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(limits::HTTP2_KEEP_ALIVE_TIMEOUT))
        .http2_max_pending_accept_reset_streams(Some(limits::CONNECTION_CALLS_MAX as usize))
}

/// Returns the standard services of a port: health checks and reflection.
pub fn standard_services(descriptors: &[u8], signals: &Signals) -> Result<Routes, ServeError> {
    let described = reflection::Reflection::new(descriptors).map_err(ServeError::Reflection)?;
    let health = health::Health::new(described.service_names(), signals.clone());
    Ok(described.add_to(Routes::new(accepting!(HealthServer::new(health), limits::CALL_BYTES_MAX))))
}
