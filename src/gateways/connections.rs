//! Accept loop of the webhook port, which is open to any client that finds it.

use std::sync::Arc;

use axum::Router;
use futures_util::FutureExt;
use hyper::Request;
use hyper::body::Incoming;
use stampede_api::rest::envelope::{Envelope, check_host};
use stampede_base::descriptors::Share;
pub(super) use stampede_net::connection::http1::ConnectionLimits;
use stampede_net::connection::http1::Server;
use stampede_net::connection::listener::Listener;
use stampede_net::connection::readiness::Readiness;
use stampede_net::connection::request_log::WEBHOOK;
use stampede_net::security::Remote;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::Service as _;

use super::WebhookMetrics;
use crate::limits;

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
    readiness: Readiness,
    stop: watch::Receiver<bool>,
) {
    let respond = move |mut request: Request<Incoming>, remote: &Remote| {
        let mut envelope = Envelope::new(&request, remote, false);
        let mut router = router.clone();
        envelope.name(WEBHOOK);
        envelope.trace.follow(&mut request);
        let spans = envelope.trace.spans();
        let routed = check_host(&request).map(|()| spans.scope(router.call(request)));
        async move {
            envelope.close(match routed {
                Ok(routed) => routed.map(|Ok(response)| Ok(response.map(Body::new))).await,
                Err(problem) => Err(problem),
            })
        }
    };

    let connections_max = bounds.connections_max.min(Share::WEBHOOK_PORT.count());
    let bounds = ConnectionLimits { connections_max, ..bounds };
    let server = Server::new(bounds, move || metrics.made_room.add(1), stop);
    let server = server.following(readiness.clone());
    let respond = move |request, remote: &Remote| {
        readiness.probe_or(request, |request| respond(request, remote))
    };
    server.run(listener.into(), respond).await;
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::Notify;
    use tokio::task::JoinHandle;
    use tokio::time::timeout;

    use super::*;

    const LONG: Duration = Duration::from_secs(60);
    const SHORT: Duration = Duration::from_millis(50);

    /// Limits whose timeouts never fire.
    fn bounds(connections_max: usize) -> ConnectionLimits {
        ConnectionLimits {
            connections_max,
            grace_period: LONG,
            head_timeout: LONG,
            response_timeout: LONG,
        }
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
        let has_begun = begun.clone();
        let waited = go_on.clone();
        let slow = move || async move {
            has_begun.notify_one();
            waited.notified().await;
            "done"
        };
        let router = Router::new().route("/", get(|| async { "done" })).route("/slow", get(slow));
        Port {
            address,
            stop,
            served: tokio::spawn(async move {
                serve(listener, router, bounds, Arc::default(), Readiness::default(), stopped).await
            }),
            begun,
            go_on,
        }
    }

    /// Blocks the test's only thread, so `head` has arrived before the server starts its timeouts.
    fn connection(port: &Port, head: &str) -> TcpStream {
        let mut stream = std::net::TcpStream::connect(&port.address).unwrap();
        std::io::Write::write_all(&mut stream, head.as_bytes()).unwrap();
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
        // Allow two connections. A connection that takes the last permit is closed after its first
        // response.
        let port = port(ConnectionLimits { response_timeout: SHORT, ..bounds(2) }).await;
        let mut deaf = connection(&port, "");
        let many = "GET / HTTP/1.1\r\nhost: node\r\n\r\n".repeat(1_000);
        while timeout(LONG, deaf.write_all(many.as_bytes()))
            .await
            .expect("the server closes the connection")
            .is_ok()
        {}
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
        assert_eq!(
            timeout(LONG, silent.read(&mut [0; 1])).await.unwrap().unwrap(),
            0,
            "it is closed"
        );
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
