//! HTTP/1.1 server of the webhook and metrics ports, of REST and the pages, and of the sealer.
//!
//! The number of connections is limited, and so is the time for a request head. The request's own
//! deadline covers the body.
//!
//! Excess connections wait in arrival order. While the port is full, a connection has
//! [`ConnectionLimits::grace_period`] to send its request, and is closed after one response. So a
//! client that only opens connections, sends byte by byte, or never reads its responses cannot lock
//! others out. A complete request is always read and answered, however late this node gets to it.
//! There is no per-address limit, because behind a proxy all clients share one address.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::Router;
use futures_util::FutureExt;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, ReadHalf, WriteHalf, join, split};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, Interval, Sleep, interval_at, sleep, timeout};
use tonic::body::Body;
use tonic::codegen::Service as _;

use crate::connection::listener::Listener;
use crate::connection::readiness::Readiness;
use crate::connection::shutdown::stopped;
use crate::limits;
use crate::security::Remote;

/// Connection limit and timeouts.
#[derive(Debug, Clone, Copy)]
pub struct ConnectionLimits {
    pub connections_max: usize,
    /// Time that a new connection has to send its request, even while other connections are
    /// waiting. It is also the interval at which an idle connection checks whether it must close to
    /// make room.
    pub grace_period: Duration,
    /// Timeout from opening a connection, or from its last response, to the end of a request head.
    pub head_timeout: Duration,
    /// Write timeout, and the time that a shutdown waits for the requests in flight.
    pub response_timeout: Duration,
}

/// The HTTP/1.1 connections of one port. Clones share them.
#[derive(Clone)]
pub struct Server {
    bounds: ConnectionLimits,
    permits: Arc<Semaphore>,
    on_evicted: Arc<dyn Fn() + Send + Sync>,
    stop: watch::Receiver<bool>,
    readiness: Readiness,
    /// Each open connection holds a receiver of this channel, so the channel closes when the last
    /// connection ends.
    open: watch::Sender<()>,
}

impl Server {
    /// Once `stop` is true, each connection closes after its request in flight.
    pub fn new(
        bounds: ConnectionLimits,
        on_evicted: impl Fn() + Send + Sync + 'static,
        stop: watch::Receiver<bool>,
    ) -> Self {
        let permits = Arc::new(Semaphore::new(bounds.connections_max));
        Self {
            bounds,
            permits,
            on_evicted: Arc::new(on_evicted),
            stop,
            readiness: Readiness::default(),
            open: watch::Sender::new(()),
        }
    }

    /// Makes the server ask its clients to reconnect while it stays unready.
    #[must_use]
    pub fn following(self, readiness: Readiness) -> Self {
        Self { readiness, ..self }
    }

    /// Serves a port that has only HTTP/1.1, until it has stopped and [drained](Self::drained).
    pub async fn run<A, F>(self, listener: Listener, respond: A)
    where
        A: Fn(Request<Incoming>, &Remote) -> F + Clone + Send + 'static,
        F: Future<Output = Response<Body>> + Send + 'static,
    {
        let mut stopped = pin!(stopped(self.stop.clone()));
        loop {
            let ((stream, remote), permit) = tokio::select! {
                () = &mut stopped => break,
                next = async { (listener.next().await, self.permit().await) } => next,
            };
            let respond = respond.clone();
            tokio::spawn(self.serve(stream, permit, move |request| respond(request, &remote)));
        }
        drop(listener);
        self.drained().await;
    }

    /// Like [`Self::run`], but no connection waits: on a full port, a new one takes the place of
    /// the oldest. That may end a request in flight, so it suits only short reads.
    pub async fn run_evicting(self, listener: Listener, router: Router) {
        let respond = move |request: Request<Incoming>| {
            router.clone().call(request).map(|Ok(response)| response.map(Body::new))
        };
        let mut stopped = pin!(stopped(self.stop.clone()));
        let mut tasks = VecDeque::<JoinHandle<()>>::new();
        loop {
            let (stream, _) = tokio::select! {
                () = &mut stopped => break,
                next = listener.next() => next,
            };

            tasks.retain(|task| !task.is_finished());
            if tasks.len() >= self.bounds.connections_max
                && let Some(oldest) = tasks.pop_front()
            {
                oldest.abort();
            }
            let permit = self.permit().await;
            tasks.push_back(tokio::spawn(self.serve(stream, permit, respond.clone())));
        }
        drop(listener);
        self.drained().await;
    }

    /// Waits until there is room for a connection.
    pub async fn permit(&self) -> OwnedSemaphorePermit {
        self.permits.clone().acquire_owned().await.expect("the semaphore is never closed")
    }

    /// Returns a future that serves one connection until it closes.
    pub fn serve<S, A, F>(
        &self,
        stream: S,
        permit: OwnedSemaphorePermit,
        respond: A,
    ) -> impl Future<Output = ()> + Send + use<S, A, F>
    where
        S: AsyncRead + AsyncWrite + Send + 'static,
        A: Fn(Request<Incoming>) -> F + Send + 'static,
        F: Future<Output = Response<Body>> + Send + 'static,
    {
        let Self { bounds, permits, on_evicted, stop, readiness, open } = self.clone();
        let (reads, writes) = split(stream);
        let checks = interval_at(Instant::now() + bounds.grace_period, bounds.grace_period);
        let reads = EvictableReader { reads, checks, permits: permits.clone(), on_evicted };
        let writes = TimeoutWriter { writes, taken_within: bounds.response_timeout, stuck: None };

        let is_dismissed = Arc::new(AtomicBool::new(false));
        let must_close = {
            let is_dismissed = is_dismissed.clone();
            move || is_dismissed.load(Ordering::Relaxed) || is_full(&permits)
        };
        let service = service_fn(move |request| {
            let must_close = must_close.clone();
            respond(request).map(move |mut response| {
                if must_close() {
                    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
                }
                Ok::<_, Infallible>(response)
            })
        });
        // An idle connection stays open until its next response, because closing it now could cross
        // a request.
        let dismissal = async move {
            readiness.lost().await;
            is_dismissed.store(true, Ordering::Relaxed);
            std::future::pending::<()>().await;
        };

        let mut http = http1::Builder::new();
        // Allow half-close, so that a client still gets its response after reading has stopped.
        http.timer(TokioTimer::new()).header_read_timeout(bounds.head_timeout).half_close(true);
        let connection = http
            .max_buf_size(limits::HTTP1_BUFFER_BYTES_MAX)
            .serve_connection(TokioIo::new(join(reads, writes)), service);
        let held = (permit, open.subscribe());
        async move {
            let _held = held;
            let mut connection = pin!(connection);
            // Connection errors are not logged: the client sees them.
            tokio::select! {
                _ = connection.as_mut() => return,
                () = dismissal => {}
                () = stopped(stop) => connection.as_mut().graceful_shutdown(),
            }
            let _ = connection.await;
        }
    }

    /// Waits for the stop signal, and then for the requests in flight. The wait is limited, because
    /// a request whose head is incomplete might never end.
    pub async fn drained(&self) {
        stopped(self.stop.clone()).await;
        let _ = timeout(self.bounds.response_timeout, self.open.closed()).await;
    }
}

fn is_full(permits: &Semaphore) -> bool {
    permits.available_permits() == 0
}

/// Read half of a connection. If the port is full while a read waits for data, the read times out,
/// which frees the permit for another connection.
struct EvictableReader<S> {
    reads: ReadHalf<S>,
    /// Ticks when it is time to check whether the port is full.
    checks: Interval,
    permits: Arc<Semaphore>,
    on_evicted: Arc<dyn Fn() + Send + Sync>,
}

impl<S: AsyncRead> AsyncRead for EvictableReader<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.reads).poll_read(context, into);
        while read.is_pending() && self.checks.poll_tick(context).is_ready() {
            if is_full(&self.permits) {
                (self.on_evicted)();
                return Poll::Ready(Err(ErrorKind::TimedOut.into()));
            }
        }
        read
    }
}

/// Write half that times out if the client does not read.
struct TimeoutWriter<S> {
    writes: WriteHalf<S>,
    taken_within: Duration,
    /// Timeout that runs while the socket buffer is full.
    stuck: Option<Pin<Box<Sleep>>>,
}

impl<S> TimeoutWriter<S> {
    fn with_timeout<T>(
        &mut self,
        context: &mut Context<'_>,
        written: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.stuck = None;
            return written;
        }
        let taken_within = self.taken_within;
        let stuck = self.stuck.get_or_insert_with(|| Box::pin(sleep(taken_within)));
        stuck.as_mut().poll(context).map(|()| Err(ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncWrite> AsyncWrite for TimeoutWriter<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.writes).poll_write(context, bytes);
        self.with_timeout(context, written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.writes).poll_flush(context);
        self.with_timeout(context, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let shut = Pin::new(&mut self.writes).poll_shutdown(context);
        self.with_timeout(context, shut)
    }
}
