//! Settings that the HTTP connection pools share.

use hyper_util::client::legacy::{Builder, Client};
use hyper_util::rt::{TokioExecutor, TokioTimer};

use crate::limits;

/// Each attempt is one call in the history, so a pool must not retry it. An HTTP/2 connection
/// outlives the calls that time out on it, so pings detect a server that has vanished.
pub(crate) fn pool_builder() -> Builder {
    let mut builder = Client::builder(TokioExecutor::new());
    builder
        .retry_canceled_requests(false)
        .timer(TokioTimer::new())
        .http2_keep_alive_interval(limits::KEEP_ALIVE_INTERVAL)
        .http2_keep_alive_timeout(limits::KEEP_ALIVE_TIMEOUT);
    builder
}
