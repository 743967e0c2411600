//! The connections of the webhook port, which stands open to whoever finds it: so many at once, each with so much time for the head
//! of a request. (The body's time is the notice's.)
//!
//! Who finds no place waits for one, in the order in which they came, and not for long: meanwhile each connection gets one answer,
//! and [`Bounds::kept_for`] to send what is to be answered. So whoever only opens connections, or sends notices byte by byte, keeps no
//! gateway out, nor does who sends and never reads the answers. A notice that came whole is read and answered, however late this node
//! gets to it. (Not so many places for each address: behind a proxy all gateways have the same one.)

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
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, join};
use tokio::net::TcpListener;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, Interval, Sleep, interval_at, sleep, timeout};
use tonic::codegen::Service as _;

use super::NoticeMetrics;
use crate::limits;
use crate::transport::connection::listener::accept;
use crate::transport::connection::shutdown::stopped;

/// How many there may be, and how long they may take.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    pub(super) connections_max: usize,
    /// How long a new connection may take to send its notice, also while others wait for a place. It is looked at again as often.
    pub(super) kept_for: Duration,
    /// From the opening of a connection, or the last answer on it, to the end of a request's head.
    pub(super) head_within: Duration,
    /// From the end of its head to its answer; and as long may the other end take nothing of what is written.
    pub(super) answer_within: Duration,
}

pub(super) const BOUNDS: Bounds = Bounds {
    connections_max: limits::WEBHOOK_CONNECTIONS_MAX,
    kept_for: limits::WEBHOOK_KEPT_FOR,
    head_within: limits::WEBHOOK_HEAD_WITHIN,
    answer_within: limits::WEBHOOK_ANSWER_WITHIN,
};

/// Takes connections until `stop` turns true, then answers the notices under way. A request whose head is not whole by then has told
/// nothing and is not waited for.
pub(super) async fn serve(
    listener: TcpListener,
    router: Router,
    bounds: Bounds,
    counted: Arc<NoticeMetrics>,
    stop: watch::Receiver<bool>,
) {
    let places = Arc::new(Semaphore::new(bounds.connections_max));
    let mut http = http1::Builder::new();
    // Half-closed: who is read no further is answered all the same.
    http.timer(TokioTimer::new()).header_read_timeout(bounds.head_within).half_close(true);
    let under_way = GracefulShutdown::new();
    let mut stopped = pin!(stopped(stop));
    loop {
        let next = async { (accept(&listener).await, places.clone().acquire_owned().await.expect("nobody closes it")) };
        let (stream, place) = tokio::select! {
            () = &mut stopped => break,
            next = next => next,
        };
        let (reads, writes) = stream.into_split();
        let looks = interval_at(Instant::now() + bounds.kept_for, bounds.kept_for);
        let reads = Reading { reads, looks, places: places.clone(), counted: counted.clone() };
        let writes = Writing { writes, taken_within: bounds.answer_within, stuck: None };
        let (router, places) = (router.clone(), places.clone());
        let service = service_fn(move |request| answer(router.clone(), request, places.clone()));
        let connection = under_way.watch(http.serve_connection(TokioIo::new(join(reads, writes)), service));
        tokio::spawn(async move {
            // What goes wrong with a connection, its other end knows.
            let _ = connection.await;
            drop(place);
        });
    }
    drop(listener);
    // Every notice is answered within this time; what is left then has not told one.
    let _ = timeout(bounds.answer_within, under_way.shutdown()).await;
}

/// The last one of its connection, while others wait for a place.
async fn answer(mut router: Router, request: Request<Incoming>, places: Arc<Semaphore>) -> Result<Response, Infallible> {
    let mut answer = router.call(request).await?;
    if is_full(&places) {
        answer.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(answer)
}

fn is_full(places: &Semaphore) -> bool {
    places.available_permits() == 0
}

/// Reads what has come. What has not is waited for until another needs the place.
struct Reading {
    reads: OwnedReadHalf,
    /// When it is time to see whether one does.
    looks: Interval,
    places: Arc<Semaphore>,
    counted: Arc<NoticeMetrics>,
}

impl AsyncRead for Reading {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.reads).poll_read(context, into);
        while read.is_pending() && self.looks.poll_tick(context).is_ready() {
            if is_full(&self.places) {
                self.counted.made_room.add(1);
                return Poll::Ready(Err(ErrorKind::TimedOut.into()));
            }
        }
        read
    }
}

/// Writes to who reads.
struct Writing {
    writes: OwnedWriteHalf,
    taken_within: Duration,
    /// Ends the wait for room, while there is none.
    stuck: Option<Pin<Box<Sleep>>>,
}

impl Writing {
    fn in_time<T>(&mut self, context: &mut Context<'_>, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.stuck = None;
            return written;
        }
        let taken_within = self.taken_within;
        let stuck = self.stuck.get_or_insert_with(|| Box::pin(sleep(taken_within)));
        stuck.as_mut().poll(context).map(|()| Err(ErrorKind::TimedOut.into()))
    }
}

impl AsyncWrite for Writing {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.writes).poll_write(context, bytes);
        self.in_time(context, written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.writes).poll_flush(context);
        self.in_time(context, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let shut = Pin::new(&mut self.writes).poll_shutdown(context);
        self.in_time(context, shut)
    }
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;
    use tokio::sync::Notify;
    use tokio::task::JoinHandle;

    use super::*;

    const LONG: Duration = Duration::from_secs(60);
    const SHORT: Duration = Duration::from_millis(50);

    /// Nobody is in a hurry.
    fn bounds(connections_max: usize) -> Bounds {
        Bounds { connections_max, kept_for: LONG, head_within: LONG, answer_within: LONG }
    }

    struct Port {
        address: String,
        stop: watch::Sender<bool>,
        served: JoinHandle<()>,
        /// `GET /slow` has come.
        begun: Arc<Notify>,
        /// Lets it be answered, once.
        go_on: Arc<Notify>,
    }

    async fn port(bounds: Bounds) -> Port {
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

    /// All that comes until the other end closes.
    async fn answer(mut stream: TcpStream) -> String {
        let mut told = Vec::new();
        timeout(LONG, stream.read_to_end(&mut told)).await.unwrap().unwrap();
        String::from_utf8(told).unwrap()
    }

    fn request(path: &str) -> String {
        format!("GET {path} HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n")
    }

    #[tokio::test]
    async fn who_sends_and_never_reads_keeps_nobody_out() {
        // With the last place it would be closed behind its first answer.
        let port = port(Bounds { answer_within: SHORT, ..bounds(2) }).await;
        let mut deaf = connection(&port, "");
        let many = "GET / HTTP/1.1\r\nhost: node\r\n\r\n".repeat(1_000);
        while timeout(LONG, deaf.write_all(many.as_bytes())).await.expect("it is given up").is_ok() {}
        assert!(answer(connection(&port, &request("/"))).await.ends_with("done"));
    }

    #[tokio::test]
    async fn half_a_head_is_not_waited_for() {
        let port = port(Bounds { head_within: SHORT, ..bounds(10) }).await;
        assert!(!answer(connection(&port, "GET / HTTP/1.1\r\nho")).await.contains("200 OK"));
        assert!(answer(connection(&port, &request("/"))).await.ends_with("done"));
    }

    #[tokio::test]
    async fn who_waits_for_a_place_gets_it_after_the_answer_to_another_which_is_not_cut_short() {
        let port = port(Bounds { kept_for: SHORT, ..bounds(1) }).await;
        // It would stay.
        let mut first = connection(&port, "GET /slow HTTP/1.1\r\nhost: node\r\n\r\n");
        timeout(LONG, port.begun.notified()).await.unwrap();
        let mut next = connection(&port, &request("/"));
        assert!(timeout(SHORT * 4, next.read(&mut [0; 1])).await.is_err(), "it has no place yet");
        assert!(timeout(SHORT, first.read(&mut [0; 1])).await.is_err(), "its notice came whole");
        port.go_on.notify_one();
        let told = answer(first).await;
        assert!(told.contains("connection: close") && told.ends_with("done"), "{told}");
        assert!(answer(next).await.ends_with("done"));
    }

    #[tokio::test]
    async fn of_whole_notices_that_come_all_at_once_each_is_answered() {
        let port = port(bounds(2)).await;
        // All are there before this thread gets to the first.
        let sent: Vec<_> = (0..20).map(|_| connection(&port, &request("/"))).collect();
        for stream in sent {
            let told = answer(stream).await;
            assert!(told.starts_with("HTTP/1.1 "), "closed without an answer: {told:?}");
        }
    }

    #[tokio::test]
    async fn connections_on_which_no_whole_notice_came_keep_nobody_out() {
        let port = port(Bounds { kept_for: SHORT, ..bounds(2) }).await;
        let mut silent = connection(&port, "");
        let _half = connection(&port, "GET / HT");
        for _ in 0..3 {
            assert!(answer(connection(&port, &request("/"))).await.ends_with("done"));
        }
        assert_eq!(timeout(LONG, silent.read(&mut [0; 1])).await.unwrap().unwrap(), 0, "it is closed");
    }

    #[tokio::test]
    async fn a_stop_waits_for_what_is_under_way_and_for_half_a_head_not_longer_than_for_an_answer() {
        let port = port(Bounds { answer_within: SHORT * 10, ..bounds(10) }).await;
        let under_way = connection(&port, &request("/slow"));
        let _half = connection(&port, "GET / HT");
        // Both are taken: this one came behind them.
        assert!(answer(connection(&port, &request("/"))).await.ends_with("done"));
        port.stop.send_replace(true);
        port.go_on.notify_one();
        assert!(answer(under_way).await.ends_with("done"));
        timeout(LONG, port.served).await.unwrap().unwrap();
        assert!(TcpStream::connect(&port.address).await.is_err(), "the port is closed");
    }
}
