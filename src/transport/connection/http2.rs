//! The HTTP/2 connections of the clients' port.
//!
//! tonic's own server has a task for each call and a write for each answer. Of a call that is refused that is most of the work, and
//! under three times the load two are refused for each that is served. So here they are answered in the same poll of their
//! connection in which they were read, and what one poll has to say is written at its end, together. A connection that has
//! brought too much then rests for a moment: many calls read at once cost a fraction of as many that are read one by one. (Polling in
//! place of interrupts: Mogul and Ramakrishnan, *Eliminating receive livelock*, 1996.)

use std::convert::Infallible;
use std::future::{poll_fn, ready};
use std::io::{self, IoSlice};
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
use hyper_util::server::graceful::GracefulShutdown;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::body::Body;

use crate::limits;
use crate::transport::connection::listener::Connection;
use crate::transport::connection::send_buffer::Unread;

/// `Err`: the call is refused, and these headers are all of its answer.
pub(crate) type Answer = Result<BoxFuture<'static, Result<Response<Body>, Infallible>>, HeaderMap>;

/// Takes connections until `stopped`, then no new calls, and returns when those under way are answered.
pub(crate) async fn serve(
    incoming: impl Stream<Item = Connection>,
    answer: impl Fn(Request<Incoming>) -> Answer + Clone + Send + 'static,
    stopped: impl Future<Output = ()>,
) {
    let (under_way, unread) = (GracefulShutdown::new(), Arc::default());
    {
        // Closed before the rest is waited for: whoever comes now is to learn that nobody is here.
        let mut incoming = pin!(incoming.take_until(stopped));
        while let Some(connection) = incoming.next().await {
            tokio::spawn(run(connection, answer.clone(), Unread::new(&unread), &under_way));
        }
    }
    under_way.shutdown().await;
}

/// One connection, until it is closed.
fn run<A>(
    connection: Connection,
    answer: A,
    unread: Arc<Unread>,
    under_way: &GracefulShutdown,
) -> impl Future<Output = ()> + Send + use<A>
where
    A: Fn(Request<Incoming>) -> Answer + Send + 'static,
{
    let pass = Arc::<Pass>::default();
    let (calls, charged) = (pass.clone(), unread.clone());
    let service = service_fn(move |request| match answer(request) {
        Ok(served) => {
            let charge = charged.call();
            Either::Left(served.map_ok(|response| response.map(|body| charge.until_read(body))))
        }
        Err(headers) => {
            calls.is_refused.store(true, Ordering::Relaxed);
            calls.has_refused.store(true, Ordering::Relaxed);
            Either::Right(ready(Ok(without_body(headers))))
        }
    });
    let io = TokioIo::new(Held { connection, pass: pass.clone() });
    let served = Box::pin(under_way.watch(settings(AtOnce(pass.clone())).serve_connection(io, service)));
    async move {
        tokio::select! {
            // What goes wrong with a connection, its other end knows.
            _ = pass.until_closed(served) => {}
            () = unread.too_much() => tracing::warn!(event = "answers_unread", "a client that does not read its answers was closed"),
        }
    }
}

pub(crate) fn without_body(headers: HeaderMap) -> Response<Body> {
    let mut response = Response::new(Body::empty());
    *response.headers_mut() = headers;
    response
}

fn settings(executor: AtOnce) -> http2::Builder<AtOnce> {
    let mut http = http2::Builder::new(executor);
    http.timer(TokioTimer::new())
        // No gRPC client reads it.
        .auto_date_header(false)
        .initial_stream_window_size(limits::PUBLIC_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(limits::PUBLIC_CONNECTION_WINDOW_BYTES)
        .max_concurrent_streams(limits::CONNECTION_CALLS_MAX)
        .keep_alive_interval(limits::HTTP2_KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(limits::HTTP2_KEEP_ALIVE_TIMEOUT)
        .max_local_error_reset_streams(limits::CONNECTION_BROKEN_CALLS_MAX)
        .max_pending_accept_reset_streams(limits::CONNECTION_CALLS_MAX as usize);
    http
}

/// One poll of a connection's task: what has come is read, and what there is to say is said.
#[derive(Default)]
struct Pass {
    /// The call that came last, until it has its answer.
    is_refused: AtomicBool,
    /// Any of its calls was, at once.
    has_refused: AtomicBool,
    /// Nothing is written yet.
    holds: AtomicBool,
    /// Something would have been.
    has_held: AtomicBool,
}

impl Pass {
    /// One after the other, with a rest behind each that has refused.
    async fn until_closed<T>(&self, mut connection: impl Future<Output = T> + Unpin) -> T {
        loop {
            let closed = poll_fn(|context| match self.poll(|| connection.poll_unpin(context)) {
                Poll::Pending if self.has_refused.swap(false, Ordering::Relaxed) => Poll::Ready(None),
                polled => polled.map(Some),
            });
            match closed.await {
                Some(closed) => return closed,
                None => tokio::time::sleep(limits::REFUSED_CONNECTION_RESTS).await,
            }
        }
    }

    fn poll<T>(&self, mut connection: impl FnMut() -> Poll<T>) -> Poll<T> {
        self.holds.store(true, Ordering::Relaxed);
        let polled = connection();
        self.holds.store(false, Ordering::Relaxed);
        let has_held = self.has_held.swap(false, Ordering::Relaxed);
        if polled.is_pending() && has_held { connection() } else { polled }
    }
}

/// Answers who is refused; all others get a task each.
#[derive(Clone)]
struct AtOnce(Arc<Pass>);

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for AtOnce {
    // hyper brings each call's answer here straight after the service was called; and connections that become something else, which
    // nobody here asks for.
    fn execute(&self, answered: F) {
        if self.0.is_refused.swap(false, Ordering::Relaxed) {
            answered.now_or_never().expect("an answer without a body waits for nothing");
        } else {
            tokio::spawn(answered);
        }
    }
}

/// Writes at the end of a pass.
struct Held {
    connection: Connection,
    pass: Arc<Pass>,
}

impl Held {
    /// Who is told so is polled again in the same pass: no waker is needed.
    fn is_held(&self) -> bool {
        let holds = self.pass.holds.load(Ordering::Relaxed);
        if holds {
            self.pass.has_held.store(true, Ordering::Relaxed);
        }
        holds
    }
}

impl AsyncRead for Held {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_read(context, into)
    }
}

impl AsyncWrite for Held {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if self.is_held() { Poll::Pending } else { Pin::new(&mut self.connection).poll_write(context, bytes) }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.is_held() { Poll::Pending } else { Pin::new(&mut self.connection).poll_write_vectored(context, slices) }
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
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
    use crate::transport::connection::listener::connections;

    async fn connection_and_its_other_end() -> (Connection, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let other_end = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (Box::pin(connections(listener, 1, || ())).next().await.unwrap(), other_end)
    }

    #[tokio::test]
    async fn what_is_written_in_a_pass_goes_out_at_its_end() {
        let (connection, _other_end) = connection_and_its_other_end().await;
        let pass = Arc::<Pass>::default();
        let mut held = Held { connection, pass: pass.clone() };
        let mut polls = 0;
        let writes = poll_fn(|context| {
            pass.poll(|| {
                polls += 1;
                Pin::new(&mut held).poll_write(context, b"answer")
            })
        });
        assert_eq!(writes.await.unwrap(), b"answer".len());
        assert_eq!(polls, 2, "once in vain, and again without being woken");
        held.write_all(b"beside a pass nothing is held back").await.unwrap();
    }

    #[tokio::test]
    async fn a_connection_rests_after_a_pass_that_has_refused_and_is_then_polled_without_being_woken() {
        let (pass, begun, mut polls) = (Pass::default(), tokio::time::Instant::now(), 0);
        let connection = poll_fn(|_| {
            polls += 1;
            pass.has_refused.store(true, Ordering::Relaxed);
            if polls == 1 { Poll::Pending } else { Poll::Ready(begun.elapsed()) }
        });
        assert!(pass.until_closed(connection).await >= limits::REFUSED_CONNECTION_RESTS);
    }

    type Port = (SendRequest<String>, oneshot::Sender<()>, JoinHandle<()>);

    /// Its callers, what stops it, and its end.
    async fn port(answer: impl Fn(Request<Incoming>) -> Answer + Clone + Send + 'static) -> Port {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (stop, stopped) = oneshot::channel();
        let served = tokio::spawn(serve(connections(listener, 1, || ()), answer, stopped.map(drop)));
        let io = TokioIo::new(TcpStream::connect(address).await.unwrap());
        let (callers, connection) = handshake(TokioExecutor::new(), io).await.unwrap();
        tokio::spawn(connection);
        (callers, stop, served)
    }

    fn call(path: &str) -> Request<String> {
        Request::builder().uri(format!("http://node{path}")).body("a request".to_owned()).unwrap()
    }

    #[tokio::test]
    async fn who_reads_may_be_sent_any_amount_and_who_does_not_is_closed() {
        const ANSWERS_MAX: usize = 32;
        let long = bytes::Bytes::from(vec![0; limits::UNREAD_BYTES_MAX / ANSWERS_MAX]);
        let (mut callers, _stop, _served) =
            port(move |_| Ok(ready(Ok(Response::new(Body::new(Full::new(long.clone()))))).boxed())).await;
        for _ in 0..ANSWERS_MAX + 8 {
            callers.send_request(call("/")).await.unwrap().collect().await.unwrap();
        }
        let mut unread = Vec::new();
        while let Ok(answer) = callers.send_request(call("/")).await {
            unread.push(answer);
            assert!(unread.len() < ANSWERS_MAX + 8);
        }
    }

    #[tokio::test]
    async fn calls_that_were_given_up_before_the_node_looked_do_not_close_their_connection() {
        // RFC 9113, section 6.
        let (headers, reset, settings, go_away) = (1, 3, 4, 7);
        let frame = |kind: u8, flags: u8, call: u8, payload: &[u8]| {
            [&[0, 0, u8::try_from(payload.len()).unwrap(), kind, flags, 0, 0, 0, call], payload].concat()
        };
        // Whole, and `POST http /` from the static table.
        let post = |call| frame(headers, 0b101, call, &[0x83, 0x86, 0x84]);
        let mut sent = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), frame(settings, 0, 0, &[])].concat();
        sent.extend((1..201).step_by(2).flat_map(|call| [post(call), frame(reset, 0, call, &[0, 0, 0, 8])].concat()));
        sent.extend(post(201));
        let (connection, mut caller) = connection_and_its_other_end().await;
        caller.write_all(&sent).await.unwrap();
        let under_way = GracefulShutdown::new();
        tokio::spawn(run(connection, |_| Err(HeaderMap::new()), Unread::new(&Arc::default()), &under_way));
        let mut head = [0; 9];
        while (head[3], head[8]) != (headers, 201) {
            caller.read_exact(&mut head).await.unwrap();
            assert_ne!(head[3], go_away);
            caller.read_exact(&mut vec![0; head[2].into()]).await.unwrap();
        }
    }

    #[tokio::test]
    async fn who_is_refused_is_told_so_while_others_are_served_and_a_stop_waits_for_those() {
        let (begun, go_on) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let (begins, waits) = (begun.clone(), go_on.clone());
        let (mut callers, stop, served) = port(move |request| {
            if request.uri().path() == "/full" {
                return Err(HeaderMap::from_iter([("grpc-status".parse().unwrap(), "8".parse().unwrap())]));
            }
            let (begins, waits) = (begins.clone(), waits.clone());
            Ok(async move {
                begins.notify_one();
                waits.notified().await;
                Ok(Response::new(Body::empty()))
            }
            .boxed())
        })
        .await;
        let under_way = tokio::spawn(callers.send_request(call("/served")));
        begun.notified().await;
        for _ in 0..3 {
            let refused = callers.send_request(call("/full")).await.unwrap();
            assert_eq!(refused.headers()["grpc-status"], "8");
        }
        stop.send(()).unwrap();
        while callers.send_request(call("/full")).await.is_ok() {}
        assert!(!served.is_finished());
        go_on.notify_one();
        assert!(under_way.await.unwrap().unwrap().headers().get("grpc-status").is_none());
        served.await.unwrap();
    }
}
