//! Connection handling for the webhook port, which is open to any client that finds it.
//!
//! The number of connections is limited, and so is the time for a request head. The notification's
//! own deadline covers the body.
//!
//! Excess connections wait in arrival order, and not for long: while the port is full, each
//! connection gets one response and [`ConnectionLimits::grace_period`] to send its request. So a
//! client that only opens connections, sends byte by byte, or never reads its responses cannot lock
//! a gateway out. A complete notification is always read and answered, however late this node gets
//! to it. There is no per-address limit, because behind a proxy all gateways share one address.

use std::convert::Infallible;
use std::io;
use std::io::ErrorKind;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::graceful::GracefulShutdown;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, ReadHalf, WriteHalf, join, split};
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, Interval, Sleep, interval_at, sleep, timeout};
use tonic::codegen::Service as _;

use super::WebhookMetrics;
use crate::limits;
use crate::transport::connection::listener::Listener;
use crate::transport::connection::shutdown::stopped;
use crate::transport::security::Stream;

/// Connection limit and timeouts.
#[derive(Debug, Clone, Copy)]
pub(super) struct ConnectionLimits {
    pub(super) connections_max: usize,
    /// Time that a new connection has to send its notification even while others are waiting. It is
    /// also the interval of later checks.
    pub(super) grace_period: Duration,
    /// Timeout from opening a connection, or from its last response, to the end of a request head.
    pub(super) head_timeout: Duration,
    /// Timeout from the end of a request head to its response. It is also the write timeout.
    pub(super) response_timeout: Duration,
}

pub(super) const LIMITS: ConnectionLimits = ConnectionLimits {
    connections_max: limits::WEBHOOK_CONNECTIONS_MAX,
    grace_period: limits::WEBHOOK_EVICTION_GRACE,
    head_timeout: limits::WEBHOOK_HEADER_TIMEOUT,
    response_timeout: limits::WEBHOOK_RESPONSE_TIMEOUT,
};

/// Accepts connections until `stop` becomes true, and then answers the notifications in flight. A
/// request whose head is incomplete by then has reported nothing and is not waited for.
pub(super) async fn serve(
    listener: impl Into<Listener>,
    router: Router,
    bounds: ConnectionLimits,
    metrics: Arc<WebhookMetrics>,
    stop: watch::Receiver<bool>,
) {
    let (listener, permits) = (listener.into(), Arc::new(Semaphore::new(bounds.connections_max)));
    let mut http = http1::Builder::new();
    // Allow half-close, so that a client still gets its response after reading has stopped.
    http.timer(TokioTimer::new()).header_read_timeout(bounds.head_timeout).half_close(true);
    let in_flight = GracefulShutdown::new();
    let mut stopped = pin!(stopped(stop));
    loop {
        let next =
            async { (listener.next().await.0, permits.clone().acquire_owned().await.expect("the semaphore is never closed")) };
        let (stream, permit) = tokio::select! {
            () = &mut stopped => break,
            next = next => next,
        };
        let (reads, writes) = split(stream);
        let checks = interval_at(Instant::now() + bounds.grace_period, bounds.grace_period);
        let reads = EvictableReader { reads, checks, permits: permits.clone(), metrics: metrics.clone() };
        let writes = TimeoutWriter { writes, taken_within: bounds.response_timeout, stuck: None };
        let (router, permits) = (router.clone(), permits.clone());
        let service = service_fn(move |request| answer(router.clone(), request, permits.clone()));
        let connection = in_flight.watch(http.serve_connection(TokioIo::new(join(reads, writes)), service));
        tokio::spawn(async move {
            // Connection errors are not logged: the client sees them.
            let _ = connection.await;
            drop(permit);
        });
    }
    drop(listener);
    // Every notification is answered within this time. Connections that remain have not sent one.
    let _ = timeout(bounds.response_timeout, in_flight.shutdown()).await;
}

/// Handles a request. While the port is full, the response closes the connection.
async fn answer(mut router: Router, request: Request<Incoming>, permits: Arc<Semaphore>) -> Result<Response, Infallible> {
    let mut answer = router.call(request).await?;
    if is_full(&permits) {
        answer.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(answer)
}

fn is_full(permits: &Semaphore) -> bool {
    permits.available_permits() == 0
}

/// Read half that waits for more data only until another connection needs the permit.
struct EvictableReader {
    reads: ReadHalf<Stream>,
    /// Ticks when it is time to check whether the port is full.
    checks: Interval,
    permits: Arc<Semaphore>,
    metrics: Arc<WebhookMetrics>,
}

impl AsyncRead for EvictableReader {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.reads).poll_read(context, into);
        while read.is_pending() && self.checks.poll_tick(context).is_ready() {
            if is_full(&self.permits) {
                self.metrics.made_room.add(1);
                return Poll::Ready(Err(ErrorKind::TimedOut.into()));
            }
        }
        read
    }
}

/// Write half that times out if the client does not read.
struct TimeoutWriter {
    writes: WriteHalf<Stream>,
    taken_within: Duration,
    /// Timeout that runs while the socket buffer is full.
    stuck: Option<Pin<Box<Sleep>>>,
}

impl TimeoutWriter {
    fn with_timeout<T>(&mut self, context: &mut Context<'_>, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.stuck = None;
            return written;
        }
        let taken_within = self.taken_within;
        let stuck = self.stuck.get_or_insert_with(|| Box::pin(sleep(taken_within)));
        stuck.as_mut().poll(context).map(|()| Err(ErrorKind::TimedOut.into()))
    }
}

impl AsyncWrite for TimeoutWriter {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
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

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::net::TcpStream;
    use tokio::sync::Notify;
    use tokio::task::JoinHandle;

    use super::*;

    const LONG: Duration = Duration::from_secs(60);
    const SHORT: Duration = Duration::from_millis(50);

    /// Limits whose timeouts never fire.
    fn bounds(connections_max: usize) -> ConnectionLimits {
        ConnectionLimits { connections_max, grace_period: LONG, head_timeout: LONG, response_timeout: LONG }
    }

    struct Port {
        address: String,
        stop: watch::Sender<bool>,
        served: JoinHandle<()>,
        /// Signals that `GET /slow` has arrived.
        begun: Arc<Notify>,
        /// Releases one `GET /slow`.
        go_on: Arc<Notify>,
    }

    async fn port(bounds: ConnectionLimits) -> Port {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (stop, stopped) = watch::channel(false);
        let go_on = Arc::new(Notify::new());
        let begun = Arc::new(Notify::new());
        let (has_begun, waited) = (begun.clone(), go_on.clone());
        let slow = move || async move {
            has_begun.notify_one();
            waited.notified().await;
            "done"
        };
        let router = Router::new().route("/", get(|| async { "done" })).route("/slow", get(slow));
        Port {
            address,
            stop,
            served: tokio::spawn(async move { serve(listener, router, bounds, Arc::default(), stopped).await }),
            begun,
            go_on,
        }
    }

    /// Blocks the test's only thread, so `head` has arrived before the server starts its timeouts.
    fn connection(port: &Port, head: &str) -> TcpStream {
        let mut stream = std::net::TcpStream::connect(&port.address).unwrap();
        io::Write::write_all(&mut stream, head.as_bytes()).unwrap();
        stream.set_nonblocking(true).unwrap();
        TcpStream::from_std(stream).unwrap()
    }

    /// Reads until the server closes the connection.
    async fn answer(mut stream: TcpStream) -> String {
        let mut received = Vec::new();
        timeout(LONG, stream.read_to_end(&mut received)).await.unwrap().unwrap();
        String::from_utf8(received).unwrap()
    }

    fn request(path: &str) -> String {
        format!("GET {path} HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n")
    }

    #[tokio::test]
    async fn client_that_never_reads_does_not_block_others() {
        // With the last permit, the connection would be closed after its first response.
        let port = port(ConnectionLimits { response_timeout: SHORT, ..bounds(2) }).await;
        let mut deaf = connection(&port, "");
        let many = "GET / HTTP/1.1\r\nhost: node\r\n\r\n".repeat(1_000);
        while timeout(LONG, deaf.write_all(many.as_bytes())).await.expect("the server closes the connection").is_ok() {}
        assert!(answer(connection(&port, &request("/"))).await.ends_with("done"));
    }

    #[tokio::test]
    async fn incomplete_head_times_out() {
        let port = port(ConnectionLimits { head_timeout: SHORT, ..bounds(10) }).await;
        assert!(!answer(connection(&port, "GET / HTTP/1.1\r\nho")).await.contains("200 OK"));
        assert!(answer(connection(&port, &request("/"))).await.ends_with("done"));
    }

    #[tokio::test]
    async fn waiting_connection_is_served_after_in_flight_response() {
        let port = port(ConnectionLimits { grace_period: SHORT, ..bounds(1) }).await;
        // A keep-alive request, so the connection would normally stay open.
        let mut first = connection(&port, "GET /slow HTTP/1.1\r\nhost: node\r\n\r\n");
        timeout(LONG, port.begun.notified()).await.unwrap();
        let mut next = connection(&port, &request("/"));
        assert!(timeout(SHORT * 4, next.read(&mut [0; 1])).await.is_err(), "it has no permit yet");
        assert!(timeout(SHORT, first.read(&mut [0; 1])).await.is_err(), "its request is complete");
        port.go_on.notify_one();
        let received = answer(first).await;
        assert!(received.contains("connection: close") && received.ends_with("done"), "{received}");
        assert!(answer(next).await.ends_with("done"));
    }

    #[tokio::test]
    async fn burst_of_complete_requests_is_answered() {
        let port = port(bounds(2)).await;
        // All requests arrive before this thread handles the first.
        let sent: Vec<_> = (0..20).map(|_| connection(&port, &request("/"))).collect();
        for stream in sent {
            let received = answer(stream).await;
            assert!(received.starts_with("HTTP/1.1 "), "closed without an answer: {received:?}");
        }
    }

    #[tokio::test]
    async fn idle_connections_do_not_block_others() {
        let port = port(ConnectionLimits { grace_period: SHORT, ..bounds(2) }).await;
        let mut silent = connection(&port, "");
        let _half = connection(&port, "GET / HT");
        for _ in 0..3 {
            assert!(answer(connection(&port, &request("/"))).await.ends_with("done"));
        }
        assert_eq!(timeout(LONG, silent.read(&mut [0; 1])).await.unwrap().unwrap(), 0, "it is closed");
    }

    #[tokio::test]
    async fn shutdown_drains_requests_and_times_out_incomplete_heads() {
        let port = port(ConnectionLimits { response_timeout: SHORT * 10, ..bounds(10) }).await;
        let in_flight = connection(&port, &request("/slow"));
        let _half = connection(&port, "GET / HT");
        // This connection was opened last, so its response shows that both others were accepted.
        assert!(answer(connection(&port, &request("/"))).await.ends_with("done"));
        port.stop.send_replace(true);
        port.go_on.notify_one();
        assert!(answer(in_flight).await.ends_with("done"));
        timeout(LONG, port.served).await.unwrap().unwrap();
        assert!(TcpStream::connect(&port.address).await.is_err(), "the port is closed");
    }
}
