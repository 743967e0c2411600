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
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Sleep, sleep};
use tonic::transport::server::Connected;

use crate::limits;
use crate::transport::security::{self, Acceptor, Access, Remote};

/// Length of the preface that every HTTP/2 client sends first.
const PREFACE_BYTES: usize = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".len();

/// A bound port, and how its connections and calls are protected. A bare socket has no protection.
pub struct Listener {
    pub tcp: TcpListener,
    pub acceptor: Acceptor,
    pub access: Access,
    /// A socket on this machine that serves the same calls, and the id of the user who owns it.
    pub local: Option<(UnixListener, u32)>,
}

impl From<TcpListener> for Listener {
    fn from(tcp: TcpListener) -> Self {
        Self { tcp, acceptor: Acceptor::default(), access: Access::default(), local: None }
    }
}

impl Listener {
    /// Returns the next TCP connection, whose handshake is still to come.
    pub(crate) async fn next(&self) -> (security::Stream, Remote) {
        self.acceptor.accept(accept(&self.tcp).await)
    }
}

impl axum::serve::Listener for Listener {
    type Io = security::Stream;
    type Addr = ();

    async fn accept(&mut self) -> (Self::Io, ()) {
        (self.next().await.0, ())
    }

    fn local_addr(&self) -> io::Result<()> {
        Ok(())
    }
}

/// Accepted connection. It holds its permit until it is closed.
pub(crate) struct Connection {
    stream: security::Stream,
    pub(super) remote: Remote,
    /// `None` once the whole preface has arrived.
    preface: Option<Preface>,
    _permit: OwnedSemaphorePermit,
}

struct Preface {
    bytes_missing: usize,
    timeout: Pin<Box<Sleep>>,
}

impl Connection {
    fn new((stream, remote): (security::Stream, Remote), permit: OwnedSemaphorePermit) -> Self {
        let preface = Preface { bytes_missing: PREFACE_BYTES, timeout: Box::pin(sleep(limits::HTTP2_PREFACE_TIMEOUT)) };
        Self { stream, remote, preface: Some(preface), _permit: permit }
    }
}

/// Accepts at most `connections_max` concurrent connections. Calls `on_rejected` for each excess
/// one.
pub(crate) fn connections(
    listener: impl Into<Listener>,
    connections_max: usize,
    on_rejected: impl Fn() + Send + 'static,
) -> impl Stream<Item = Connection> + Send {
    let permits = Arc::new(Semaphore::new(connections_max));
    let mut listener = listener.into();
    let local = stream::unfold(listener.local.take(), async |local| {
        let (socket, owner) = local?;
        Some((accept_local(&socket, owner).await, Some((socket, owner))))
    });
    let streams = stream::unfold(listener, async |listener| Some((listener.next().await, listener)));
    stream::select(streams, local).filter_map(move |stream| {
        let permit = permits.clone().try_acquire_owned().inspect_err(|_| on_rejected());
        std::future::ready(permit.ok().map(|permit| Connection::new(stream, permit)))
    })
}

/// Accepts connections without a limit, for a port that only operators or peers can reach.
pub(crate) fn unlimited_connections(listener: Listener) -> impl Stream<Item = io::Result<Connection>> + Send {
    connections(listener, Semaphore::MAX_PERMITS, || ()).map(Ok)
}

async fn accept_local(socket: &UnixListener, owner: u32) -> (security::Stream, Remote) {
    loop {
        match socket.accept().await.map(|(stream, _)| Acceptor::accept_local(stream, owner)) {
            Ok(Some(accepted)) => return accepted,
            Ok(None) => {}
            Err(_out_of_descriptors) => sleep(limits::ACCEPT_BACKOFF).await,
        }
    }
}

/// Returns the next connection, retrying after errors.
async fn accept(listener: &TcpListener) -> TcpStream {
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
    type ConnectInfo = Remote;

    fn connect_info(&self) -> Remote {
        self.remote.clone()
    }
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
