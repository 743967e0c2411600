//! Separation of HTTP/1.1 from HTTP/2 on one port.
//!
//! An HTTP/1.1 client needs a connection for each request in flight, whereas a gRPC client sends
//! all its calls over one connection. Each HTTP version therefore has its own connection limit, so
//! that neither can crowd out the other.
//!
//! These limits also fit into the port's share of the file descriptors. Each version gets at most a
//! third of it, waiting HTTP/1.1 connections a sixth, and the overdraft of HTTP/2 a twelfth. The
//! rest is for connections that have not shown their protocol yet.

use std::sync::Arc;

use futures_util::{Stream, StreamExt, stream};
use hyper::body::Incoming;
use hyper::{Request, Response};
use stampede_base::descriptors::Share;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tonic::body::Body;

use crate::connection::http1::{self, ConnectionLimits};
use crate::connection::listener::Connection;
use crate::connection::slots::Slots;
use crate::limits;
use crate::security::Remote;

pub const HTTP1_LIMITS: ConnectionLimits = ConnectionLimits {
    connections_max: limits::HTTP1_CONNECTIONS_MAX,
    grace_period: limits::HTTP1_EVICTION_GRACE,
    head_timeout: limits::HTTP1_IDLE_TIMEOUT,
    response_timeout: limits::HTTP1_WRITE_TIMEOUT,
};

/// Returns [`HTTP1_LIMITS`] for a port that has `share` of the descriptors.
#[must_use]
pub fn http1_limits(share: Share) -> ConnectionLimits {
    let connections_max = limits::HTTP1_CONNECTIONS_MAX.min(share.count().div_ceil(3));
    ConnectionLimits { connections_max, ..HTTP1_LIMITS }
}

/// Serves the HTTP/1.1 connections with `respond`, and yields the HTTP/2 connections. [`Slots`]
/// applies the limit `http2_max` to them. Calls `on_rejected` for each connection that is closed at
/// a limit.
pub fn split<A, F>(
    incoming: impl Stream<Item = Connection> + Send + 'static,
    (server, respond): (http1::Server, A),
    share: Share,
    http2_max: usize,
    on_rejected: impl Fn() + Send + 'static,
) -> impl Stream<Item = Connection> + Send
where
    A: Fn(Request<Incoming>, &Remote) -> F + Clone + Send + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let sockets = share.count();
    let http2_max = http2_max.min(sockets.div_ceil(3));
    let overdraft_max = limits::CONNECTIONS_OVERDRAFT_MAX.min(sockets / 12);
    let waiting_max = limits::HTTP1_CONNECTIONS_WAITING_MAX.min(sockets.div_ceil(6));

    let http2 = Slots::new(http2_max, overdraft_max);
    let waiting = Arc::new(Semaphore::new(waiting_max));
    identified(incoming).filter_map(move |(connection, is_http2)| {
        if is_http2 {
            let slot = http2.try_acquire(connection.remote.address()).ok_or_else(&on_rejected);
            return std::future::ready(slot.ok().map(|slot| connection.holding(slot)));
        }
        let permit = waiting.clone().try_acquire_owned().inspect_err(|_| on_rejected());
        if let Ok(permit) = permit {
            let server = server.clone();
            let respond = respond.clone();
            let remote = connection.remote.clone();
            tokio::spawn(async move {
                let served = server.permit().await;
                drop(permit);
                server.serve(connection, served, move |request| respond(request, &remote)).await;
            });
        }
        std::future::ready(None)
    })
}

/// Yields each connection with a flag that says whether it speaks HTTP/2. The TLS handshake and the
/// detection run in a separate task for each connection, so a slow client delays no other.
fn identified(
    incoming: impl Stream<Item = Connection> + Send + 'static,
) -> impl Stream<Item = (Connection, bool)> + Send {
    stream::unfold((incoming.boxed(), JoinSet::new()), async |(mut incoming, mut undecided)| {
        loop {
            tokio::select! {
                Some(decided) = undecided.join_next() => if let Ok(Some(decided)) = decided {
                    return Some((decided, (incoming, undecided)));
                },
                next = incoming.next() => {
                    let mut connection = next?;
                    undecided.spawn(async move { connection.speaks_http2().await.ok().map(|is_http2| (connection, is_http2)) });
                }
            }
        }
    })
}
