//! Separation of HTTP/1.1 from HTTP/2 on one port.
//!
//! An HTTP/1.1 client needs a connection for each request in flight, whereas a gRPC client sends
//! all its calls over one connection. Each HTTP version therefore has its own connection limit, so
//! that neither can crowd out the other.

use std::sync::Arc;

use futures_util::{Stream, StreamExt, stream};
use hyper::body::Incoming;
use hyper::{Request, Response};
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

/// Serves the HTTP/1.1 connections with `respond`, and yields the HTTP/2 connections. [`Slots`]
/// applies the limit `http2_max` to them. Calls `on_rejected` for each connection that is closed at
/// a limit.
pub fn split<A, F>(
    incoming: impl Stream<Item = Connection> + Send + 'static,
    (server, respond): (http1::Server, A),
    http2_max: usize,
    on_rejected: impl Fn() + Send + 'static,
) -> impl Stream<Item = Connection> + Send
where
    A: Fn(Request<Incoming>, &Remote) -> F + Clone + Send + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let http2 = Slots::new(http2_max);
    let waiting = Arc::new(Semaphore::new(limits::HTTP1_CONNECTIONS_WAITING_MAX));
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
