//! The shared parts of a node's ports: connections, TLS, credentials, methods and errors.
//!
//! A call meets these parts, in this order:
//! - [`server`]: the settings of a gRPC port, with health checks and reflection.
//! - [`connection`]: accepts connections, serves HTTP/1.1 and HTTP/2, and bounds send buffers.
//! - [`methods`]: the one table of each method's roles, priority, route and metric labels.
//! - [`security`]: TLS, authentication, and the check of each call against that table.
//! - [`Call`]: the rights and the deadline with which a handler begins.
//! - [`errors`] and [`mod@metrics`]: the table of errors and the call metrics.
//! - [`subject`] and [`crowd`]: what a request is about, and whether its failure is widespread.
//!
//! The crates `api`, `peers`, `admin` and `gateways` each build a port from them.

pub mod balancer;
mod call;
pub mod connection;
pub mod crowd;
pub mod deadline;
pub mod drill_ledger;
pub mod errors;
pub mod fields;
pub mod limits;
pub mod methods;
pub mod metrics;
pub mod security;
pub mod server;
pub mod subject;

pub use call::Call;
pub use connection::http1::{ConnectionLimits, Server as Http1Server};
pub use connection::listener::Listener;
pub use connection::protocols::HTTP1_LIMITS;
pub use connection::request_log::LOG_TARGET as REQUEST_LOG_TARGET;
pub use connection::throttle::Throttle;
pub use metrics::CallMetrics;
pub use server::{ServeError, Signals};
