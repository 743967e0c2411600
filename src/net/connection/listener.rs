//! Listener of a gRPC port, with a connection limit.
//!
//! An excess connection is closed before anything is read from it, so only admitted connections use
//! memory.
//!
//! HTTP/2 keep-alive detects a dead client, but only after the preface. A connection that does not
//! send the preface in time is closed here, so silent connections cannot block others for long.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::{Buf as _, Bytes};
use futures_util::{Stream, StreamExt, stream};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Sleep, sleep};
use tonic::transport::server::Connected;

use crate::connection::reset_watch::{self, ResetWatch};
use crate::limits;
use crate::security::{self, Acceptor, Access, Remote};

/// The preface that every HTTP/2 client sends first.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// A bound port, and how its connections and calls are protected. A bare socket has no protection.
pub struct Listener {
    pub tcp: TcpListener,
    pub acceptor: Acceptor,
    pub access: Access,
    /// A socket on this machine that serves the same calls, and the id of the user who owns it.
    pub local: Option<(UnixListener, u32)>,
    /// The URL, without a final slash, at which the public reaches this port's pages.
    pub public_url: Option<String>,
}

impl From<TcpListener> for Listener {
    fn from(tcp: TcpListener) -> Self {
        Self {
            tcp,
            acceptor: Acceptor::default(),
            access: Access::default(),
            local: None,
            public_url: None,
        }
    }
}

impl Listener {
    /// Returns the next TCP connection, whose handshake is still to come.
    pub async fn next(&self) -> (security::Stream, Remote) {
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

/// Accepted connection. It holds its permits until it is closed.
pub struct Connection {
    stream: security::Stream,
    pub(super) remote: Remote,
    /// `None` once the whole preface has arrived.
    preface: Option<Preface>,
    /// Bytes that were read to detect the HTTP version. The next read returns them first.
    peeked: Bytes,
    /// Detects whether the first request is reset as malformed. It is `None` once that is known.
    reset_watch: Option<ResetWatch>,
    permits: Vec<Box<dyn Send + Sync>>,
}

struct Preface {
    bytes_missing: usize,
    timeout: Pin<Box<Sleep>>,
}

impl Connection {
    fn new((stream, remote): (security::Stream, Remote), permit: OwnedSemaphorePermit) -> Self {
        let preface = Preface {
            bytes_missing: PREFACE.len(),
            timeout: Box::pin(sleep(limits::HTTP2_PREFACE_TIMEOUT)),
        };
        let reset_watch = Some(ResetWatch::default());
        Self {
            stream,
            remote,
            preface: Some(preface),
            peeked: Bytes::new(),
            reset_watch,
            permits: vec![Box::new(permit)],
        }
    }

    /// Makes the connection hold another permit until it is closed.
    pub(super) fn holding(mut self, permit: impl Send + Sync + 'static) -> Self {
        self.permits.push(Box::new(permit));
        self
    }

    /// Whether the client speaks HTTP/2 rather than HTTP/1.1, going by the TLS handshake or else by
    /// the first bytes.
    pub(super) async fn speaks_http2(&mut self) -> io::Result<bool> {
        // If TLS has negotiated HTTP/2, do not wait for bytes: the client may be waiting for the
        // server's first frame.
        if self.stream.has_negotiated_http2().await? {
            return Ok(true);
        }
        let mut first = Vec::with_capacity(PREFACE.len());
        while first.len() < PREFACE.len() && PREFACE.starts_with(&first) {
            if self.read_buf(&mut first).await? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
        let is_http2 = first.starts_with(PREFACE);
        self.preface = None;
        self.peeked = first.into();
        Ok(is_http2)
    }

    fn watch_for_reset<'a>(
        &mut self,
        written: &Poll<io::Result<usize>>,
        offered: impl Iterator<Item = &'a [u8]>,
    ) {
        let (Some(watch), Poll::Ready(Ok(count))) = (&mut self.reset_watch, written) else {
            return;
        };
        let Some(was_reset) = watch.sent(offered.flatten().copied().take(*count)) else { return };
        self.reset_watch = None;
        if was_reset {
            reset_watch::log_malformed(&self.remote);
        }
    }
}

/// Accepts at most `connections_max` concurrent connections. Calls `on_rejected` for each excess
/// one.
pub fn connections(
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
    let streams =
        stream::unfold(listener, async |listener| Some((listener.next().await, listener)));
    stream::select(streams, local).filter_map(move |stream| {
        let permit = permits.clone().try_acquire_owned().inspect_err(|_| on_rejected());
        std::future::ready(permit.ok().map(|permit| Connection::new(stream, permit)))
    })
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
                // Disable Nagle's algorithm, because responses fit in one segment. Ignore a
                // failure, which only delays them.
                let _ = stream.set_nodelay(true);
                return stream;
            }
            // The client went away before the connection was accepted.
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset
                ) => {}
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
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.peeked.is_empty() {
            let count = self.peeked.len().min(into.remaining());
            into.put_slice(&self.peeked[..count]);
            self.peeked.advance(count);
            return Poll::Ready(Ok(()));
        }
        let before = into.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(context, into);
        let Some(preface) = &mut self.preface else { return read };
        if read.is_pending() {
            return preface
                .timeout
                .as_mut()
                .poll(context)
                .map(|()| Err(ErrorKind::TimedOut.into()));
        }
        preface.bytes_missing = preface.bytes_missing.saturating_sub(into.filled().len() - before);
        if preface.bytes_missing == 0 {
            self.preface = None;
        }
        read
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.watch_for_reset(&written, std::iter::once(bytes));
        written
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.watch_for_reset(&written, slices.iter().map(|slice| &**slice));
        written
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
