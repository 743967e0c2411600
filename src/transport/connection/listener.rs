//! The connections of a gRPC port: so many at once. One more is closed before it has said anything, so that what the others may
//! have under way is all that memory has to hold.
//!
//! HTTP/2 sees for itself whether the other end is still there, but only from its preface on. Whoever does not send it in time is
//! closed here: connections that say nothing keep nobody out for long.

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

/// What every client of HTTP/2 says first.
const PREFACE_BYTES: usize = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".len();

/// Holds its place until it is closed.
pub(crate) struct Connection {
    stream: TcpStream,
    /// Until it has come.
    preface: Option<Preface>,
    _place: OwnedSemaphorePermit,
}

struct Preface {
    bytes_missing: usize,
    late: Pin<Box<Sleep>>,
}

impl Connection {
    fn new(stream: TcpStream, place: OwnedSemaphorePermit) -> Self {
        let preface = Preface { bytes_missing: PREFACE_BYTES, late: Box::pin(sleep(limits::HTTP2_PREFACE_WITHIN)) };
        Self { stream, preface: Some(preface), _place: place }
    }
}

/// `turned_away` counts those for which there was no place.
pub(crate) fn connections(
    listener: TcpListener,
    connections_max: usize,
    turned_away: impl Fn() + Send + 'static,
) -> impl Stream<Item = Connection> + Send {
    let places = Arc::new(Semaphore::new(connections_max));
    let streams = stream::unfold(listener, async |listener| Some((accept(&listener).await, listener)));
    streams.filter_map(move |stream| {
        let place = places.clone().try_acquire_owned().inspect_err(|_| turned_away());
        std::future::ready(place.ok().map(|place| Connection::new(stream, place)))
    })
}

/// Of a port that only operators or peers reach.
pub(crate) fn all_connections(listener: TcpListener) -> impl Stream<Item = io::Result<Connection>> + Send {
    connections(listener, Semaphore::MAX_PERMITS, || ()).map(Ok)
}

/// The next connection, whatever becomes of those before it.
pub(crate) async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                // Answers are one segment; without it they would only be later.
                let _ = stream.set_nodelay(true);
                return stream;
            }
            // It broke off before it was taken.
            Err(error) if matches!(error.kind(), ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset) => {}
            // No descriptor is left, or no memory: others have to close first.
            Err(error) => {
                tracing::warn!(event = "accept_failed", %error, "a connection could not be taken");
                sleep(limits::ACCEPT_PAUSE).await;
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
            return preface.late.as_mut().poll(context).map(|()| Err(ErrorKind::TimedOut.into()));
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
