//! HTTP/2 server of the client port, tuned to make load shedding cheap.
//!
//! tonic's own server spawns a task for each call and makes a write for each response. That is most
//! of the cost of a shed call, and at three times capacity two calls are shed for each one served.
//!
//! So this server reads a call and rejects it within one poll of the connection. It also corks the
//! socket, so that all output of a poll is written together. A connection with shed calls then
//! pauses briefly, because reading many calls at once costs a fraction of reading them one by one.
//! This is polling in place of interrupts: Mogul and Ramakrishnan, *Eliminating receive livelock*,
//! 1996.

use std::convert::Infallible;
use std::future::{poll_fn, ready};
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use futures_util::future::{BoxFuture, Either};
use futures_util::{FutureExt, Stream, StreamExt, TryFutureExt};
use hyper::body::Incoming;
use hyper::rt::Executor;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::{HeaderMap, Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::watch;
use tonic::body::Body;

use crate::connection::listener::Connection;
use crate::connection::readiness::Readiness;
use crate::connection::send_buffer::SendBuffer;
use crate::connection::shutdown;
use crate::limits;
use crate::security::Remote;

/// `Ok` holds the future of a call's response. `Err` holds a rejection, which consists only of
/// headers.
pub type CallResponse = Result<BoxFuture<'static, Result<Response<Body>, Infallible>>, HeaderMap>;

/// Accepts connections until `stopped`. Then accepts no new calls, and returns once the calls in
/// flight have been answered.
pub async fn serve(
    incoming: impl Stream<Item = Connection>,
    respond: impl Fn(Request<Incoming>, &Remote) -> CallResponse + Clone + Send + 'static,
    readiness: Readiness,
    stopped: impl Future<Output = ()>,
) {
    // Each open connection holds a receiver, so the channel closes when the last connection ends.
    let stop = watch::Sender::new(false);
    let buffer = Arc::default();
    {
        // Close the listener before draining, so that new clients are refused immediately.
        let mut incoming = pin!(incoming.take_until(stopped));
        while let Some(connection) = incoming.next().await {
            let buffer = SendBuffer::new(&buffer);
            let served =
                run(connection, respond.clone(), buffer, readiness.clone(), stop.subscribe());
            tokio::spawn(served);
        }
    }

    stop.send_replace(true);
    stop.closed().await;
}

/// Serves one connection until it closes. Sends GOAWAY if the server stops or stays unready.
fn run<A>(
    connection: Connection,
    respond: A,
    buffer: Arc<SendBuffer>,
    readiness: Readiness,
    stop: watch::Receiver<bool>,
) -> impl Future<Output = ()> + Send + use<A>
where
    A: Fn(Request<Incoming>, &Remote) -> CallResponse + Send + 'static,
{
    let cycle = Arc::<PollCycle>::default();
    let calls = cycle.clone();
    let charged = buffer.clone();
    let remote = connection.remote.clone();
    let service = service_fn(move |request| match respond(request, &remote) {
        Ok(served) => {
            let charge = charged.charge_call();
            Either::Left(served.map_ok(|response| response.map(|body| charge.track_response(body))))
        }
        Err(headers) => {
            calls.is_rejected.store(true, Ordering::Relaxed);
            calls.has_rejected.store(true, Ordering::Relaxed);
            Either::Right(ready(Ok(headers_only_response(headers))))
        }
    });
    let io = TokioIo::new(Corked { connection, cycle: cycle.clone() });
    let mut connection =
        Box::pin(settings(InlineRejections(cycle.clone())).serve_connection(io, service));

    async move {
        let dismissed = async {
            tokio::select! {
                () = shutdown::stopped(stop.clone()) => {}
                () = readiness.lost() => {}
            }
        };
        let mut dismissed = pin!(dismissed.fuse());
        let served = poll_fn(|context| {
            if dismissed.poll_unpin(context).is_ready() {
                connection.as_mut().graceful_shutdown();
            }
            connection.poll_unpin(context)
        });

        tokio::select! {
            // Connection errors are not logged: the client sees them.
            _ = cycle.until_closed(served) => {}
            () = buffer.evicted() => tracing::warn!(event = "answers_unread", "closed the connection of a client that does not read its responses"),
        }
    }
}

pub fn headers_only_response(headers: HeaderMap) -> Response<Body> {
    let mut response = Response::new(Body::empty());
    *response.headers_mut() = headers;
    response
}

fn settings(executor: InlineRejections) -> http2::Builder<InlineRejections> {
    let mut http = http2::Builder::new(executor);
    http.timer(TokioTimer::new())
        // No gRPC client reads the date header, and REST adds its own.
        .auto_date_header(false)
        .max_header_list_size(limits::HTTP2_HEADER_BYTES_MAX)
        .initial_stream_window_size(limits::PUBLIC_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(limits::PUBLIC_CONNECTION_WINDOW_BYTES)
        .max_concurrent_streams(limits::CONNECTION_CALLS_MAX)
        .keep_alive_interval(limits::HTTP2_KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(limits::HTTP2_KEEP_ALIVE_TIMEOUT)
        .max_local_error_reset_streams(limits::CONNECTION_ERROR_RESETS_MAX)
        .max_pending_accept_reset_streams(limits::CONNECTION_CALLS_MAX as usize);
    http
}

/// State of one poll of a connection's task, which reads all pending input and then writes all
/// output.
#[derive(Default)]
struct PollCycle {
    /// The latest call was rejected and its response has not been sent yet.
    is_rejected: AtomicBool,
    /// At least one call was rejected inline during this poll.
    has_rejected: AtomicBool,
    /// Writes are being deferred.
    corked: AtomicBool,
    /// At least one write was deferred.
    has_deferred_write: AtomicBool,
}

impl PollCycle {
    /// Polls the connection until it closes, pausing after each poll that rejected a call.
    async fn until_closed<T>(&self, mut connection: impl Future<Output = T> + Unpin) -> T {
        loop {
            let closed = poll_fn(|context| match self.poll(|| connection.poll_unpin(context)) {
                Poll::Pending if self.has_rejected.swap(false, Ordering::Relaxed) => {
                    Poll::Ready(None)
                }
                polled => polled.map(Some),
            });
            match closed.await {
                Some(closed) => return closed,
                None => tokio::time::sleep(limits::SHED_CONNECTION_PAUSE).await,
            }
        }
    }

    fn poll<T>(&self, mut connection: impl FnMut() -> Poll<T>) -> Poll<T> {
        self.corked.store(true, Ordering::Relaxed);
        let polled = connection();
        self.corked.store(false, Ordering::Relaxed);
        let has_held = self.has_deferred_write.swap(false, Ordering::Relaxed);
        if polled.is_pending() && has_held { connection() } else { polled }
    }
}

/// Executor that sends rejections inline and spawns a task for every other call.
#[derive(Clone)]
struct InlineRejections(Arc<PollCycle>);

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for InlineRejections {
    // hyper passes each call's response future here immediately after calling the service. Its only
    // other use of the executor is for connection upgrades, which this server never accepts.
    fn execute(&self, answered: F) {
        if self.0.is_rejected.swap(false, Ordering::Relaxed) {
            answered.now_or_never().expect("a response without a body is ready immediately");
        } else {
            tokio::spawn(answered);
        }
    }
}

/// Connection that defers writes until the end of a poll.
///
/// It offers no vectored writes. With them, h2 makes a write of its own for each response of 256
/// bytes or more, and another for its trailers. Without them, it buffers responses of up to 1 KiB.
struct Corked {
    connection: Connection,
    cycle: Arc<PollCycle>,
}

impl Corked {
    /// Returns whether a write must be deferred. No waker is needed, because the connection is
    /// polled again in the same cycle.
    fn defers_write(&self) -> bool {
        let holds = self.cycle.corked.load(Ordering::Relaxed);
        if holds {
            self.cycle.has_deferred_write.store(true, Ordering::Relaxed);
        }
        holds
    }
}

impl AsyncRead for Corked {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_read(context, into)
    }
}

impl AsyncWrite for Corked {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.defers_write() {
            Poll::Pending
        } else {
            Pin::new(&mut self.connection).poll_write(context, bytes)
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::{BodyExt, Full};
    use hyper::client::conn::http2::{SendRequest, handshake};
    use hyper_util::rt::TokioExecutor;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::{Notify, oneshot};
    use tokio::task::JoinHandle;

    use super::*;
    use crate::connection::listener::connections;

    async fn connection_pair() -> (Connection, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let other_end = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (Box::pin(connections(listener, 1, || ())).next().await.unwrap(), other_end)
    }

    #[tokio::test]
    async fn corked_write_is_sent_at_end_of_poll() {
        let (connection, _other_end) = connection_pair().await;
        let cycle = Arc::<PollCycle>::default();
        let mut held = Corked { connection, cycle: cycle.clone() };
        let mut polls = 0;
        let writes = poll_fn(|context| {
            cycle.poll(|| {
                polls += 1;
                Pin::new(&mut held).poll_write(context, b"answer")
            })
        });
        assert_eq!(writes.await.unwrap(), b"answer".len());
        assert_eq!(polls, 2, "once corked, and again without a wake-up");
        held.write_all(b"writes outside a poll are not deferred").await.unwrap();
    }

    #[tokio::test]
    async fn connection_pauses_after_rejection_and_resumes_without_wake_up() {
        let cycle = PollCycle::default();
        let begun = tokio::time::Instant::now();
        let mut polls = 0;
        let connection = poll_fn(|_| {
            polls += 1;
            cycle.has_rejected.store(true, Ordering::Relaxed);
            if polls == 1 { Poll::Pending } else { Poll::Ready(begun.elapsed()) }
        });
        assert!(cycle.until_closed(connection).await >= limits::SHED_CONNECTION_PAUSE);
    }

    type Port = (SendRequest<String>, oneshot::Sender<()>, JoinHandle<()>);

    /// Starts a server. Returns a client, the stop signal and the server's task.
    async fn port(
        respond: impl Fn(Request<Incoming>, &Remote) -> CallResponse + Clone + Send + 'static,
    ) -> Port {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (stop, stopped) = oneshot::channel();
        let served = tokio::spawn(serve(
            connections(listener, 1, || ()),
            respond,
            Readiness::default(),
            stopped.map(drop),
        ));
        let io = TokioIo::new(TcpStream::connect(address).await.unwrap());
        let (callers, connection) = handshake(TokioExecutor::new(), io).await.unwrap();
        tokio::spawn(connection);
        (callers, stop, served)
    }

    fn call(path: &str) -> Request<String> {
        Request::builder().uri(format!("http://node{path}")).body("a request".to_owned()).unwrap()
    }

    #[tokio::test]
    async fn only_a_client_that_does_not_read_is_closed() {
        const ANSWERS_MAX: usize = 32;
        let long = bytes::Bytes::from(vec![0; limits::UNREAD_BYTES_MAX / ANSWERS_MAX]);
        let (mut callers, _stop, _served) = port(move |_, _| {
            Ok(ready(Ok(Response::new(Body::new(Full::new(long.clone()))))).boxed())
        })
        .await;
        for _ in 0..ANSWERS_MAX + 8 {
            callers.send_request(call("/")).await.unwrap().collect().await.unwrap();
        }
        let mut buffer = Vec::new();
        while let Ok(respond) = callers.send_request(call("/")).await {
            buffer.push(respond);
            assert!(buffer.len() < ANSWERS_MAX + 8);
        }
    }

    #[tokio::test]
    async fn calls_reset_before_being_read_keep_connection_open() {
        // RFC 9113, section 6.
        let headers = 1;
        let reset = 3;
        let settings = 4;
        let go_away = 7;
        let frame = |kind: u8, flags: u8, call: u8, payload: &[u8]| {
            [&[0, 0, u8::try_from(payload.len()).unwrap(), kind, flags, 0, 0, 0, call], payload]
                .concat()
        };
        // END_STREAM and END_HEADERS, with `POST http /` from the HPACK static table.
        let post = |call| frame(headers, 0b101, call, &[0x83, 0x86, 0x84]);
        let mut sent =
            [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), frame(settings, 0, 0, &[])].concat();
        for call in (1..201).step_by(2) {
            sent.extend(post(call));
            sent.extend(frame(reset, 0, call, &[0, 0, 0, 8]));
        }
        sent.extend(post(201));
        let (connection, mut caller) = connection_pair().await;
        caller.write_all(&sent).await.unwrap();
        tokio::spawn(run(
            connection,
            |_, _: &Remote| Err(HeaderMap::new()),
            SendBuffer::new(&Arc::default()),
            Readiness::default(),
            watch::channel(false).1,
        ));
        let mut head = [0; 9];
        while (head[3], head[8]) != (headers, 201) {
            caller.read_exact(&mut head).await.unwrap();
            assert_ne!(head[3], go_away);
            caller.read_exact(&mut vec![0; head[2].into()]).await.unwrap();
        }
    }

    #[tokio::test]
    async fn rejections_do_not_block_other_calls_and_shutdown_drains() {
        let begun = Arc::new(Notify::new());
        let go_on = Arc::new(Notify::new());
        let begins = begun.clone();
        let waits = go_on.clone();
        let (mut callers, stop, served) = port(move |request, _| {
            if request.uri().path() == "/full" {
                let status = ("grpc-status".parse().unwrap(), "8".parse().unwrap());
                return Err(HeaderMap::from_iter([status]));
            }
            let begins = begins.clone();
            let waits = waits.clone();
            Ok(async move {
                begins.notify_one();
                waits.notified().await;
                Ok(Response::new(Body::empty()))
            }
            .boxed())
        })
        .await;
        let in_flight = tokio::spawn(callers.send_request(call("/served")));
        begun.notified().await;
        for _ in 0..3 {
            let refused = callers.send_request(call("/full")).await.unwrap();
            assert_eq!(refused.headers()["grpc-status"], "8");
        }
        stop.send(()).unwrap();
        while callers.send_request(call("/full")).await.is_ok() {}
        assert!(!served.is_finished());
        go_on.notify_one();
        assert!(in_flight.await.unwrap().unwrap().headers().get("grpc-status").is_none());
        served.await.unwrap();
    }
}
