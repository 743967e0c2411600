//! Listener of a gRPC port, with a connection limit.
//!
//! An excess connection is closed before anything is read from it, so memory only has to hold what
//! the admitted connections can have in flight.
//!
//! HTTP/2 keep-alive detects a dead client, but only after the preface. A connection that does not
//! send the preface in time is closed here, so silent connections cannot block others for long.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::{Stream, StreamExt, stream};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Sleep, sleep};
use tonic::transport::server::Connected;

use crate::limits;

/// Length of the preface that every HTTP/2 client sends first.
const PREFACE_BYTES: usize = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".len();

/// Accepted connection. It holds its permit until it is closed.
pub(crate) struct Connection {
    stream: TcpStream,
    /// `None` once the whole preface has arrived.
    preface: Option<Preface>,
    _permit: OwnedSemaphorePermit,
}

struct Preface {
    bytes_missing: usize,
    timeout: Pin<Box<Sleep>>,
}

impl Connection {
    fn new(stream: TcpStream, permit: OwnedSemaphorePermit) -> Self {
        let preface = Preface { bytes_missing: PREFACE_BYTES, timeout: Box::pin(sleep(limits::HTTP2_PREFACE_TIMEOUT)) };
        Self { stream, preface: Some(preface), _permit: permit }
    }
}

/// Accepts at most `connections_max` concurrent connections. Calls `on_rejected` for each excess
/// one.
pub(crate) fn connections(
    listener: TcpListener,
    connections_max: usize,
    on_rejected: impl Fn() + Send + 'static,
) -> impl Stream<Item = Connection> + Send {
    let permits = Arc::new(Semaphore::new(connections_max));
    let streams = stream::unfold(listener, async |listener| Some((accept(&listener).await, listener)));
    streams.filter_map(move |stream| {
        let permit = permits.clone().try_acquire_owned().inspect_err(|_| on_rejected());
        std::future::ready(permit.ok().map(|permit| Connection::new(stream, permit)))
    })
}

/// Accepts connections without a limit, for a port that only operators or peers can reach.
pub(crate) fn unlimited_connections(listener: TcpListener) -> impl Stream<Item = io::Result<Connection>> + Send {
    connections(listener, Semaphore::MAX_PERMITS, || ()).map(Ok)
}

/// Returns the next connection, retrying after errors.
pub(crate) async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                // Responses fit in one segment. If this fails, they are merely delayed.
                let _ = stream.set_nodelay(true);
                return stream;
            }
            // The client went away before the connection was accepted.
            Err(error) if matches!(error.kind(), ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset) => {}
            // Out of file descriptors or memory: wait for other connections to close.
            Err(error) => {
                tracing::warn!(event = "accept_failed", %error, "failed to accept a connection");
                sleep(limits::ACCEPT_BACKOFF).await;
            }
        }
    }
}

impl Connected for Connection {
    type ConnectInfo = ();

    fn connect_info(&self) {}
}

impl AsyncRead for Connection {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = into.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(context, into);
        let Some(preface) = &mut self.preface else { return read };
        if read.is_pending() {
            return preface.timeout.as_mut().poll(context).map(|()| Err(ErrorKind::TimedOut.into()));
        }
        preface.bytes_missing = preface.bytes_missing.saturating_sub(into.filled().len() - before);
        if preface.bytes_missing == 0 {
            self.preface = None;
        }
        read
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
