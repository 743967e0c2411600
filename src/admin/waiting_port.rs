//! Admin port of a node that is waiting and has no open stores. It refuses every call, and says
//! why.

use std::convert::Infallible;
use std::future::ready;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _};
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::{Request, Response, StatusCode};
use stampede_api::rest;
use stampede_api::wire::waiting::WaitingNode;
use stampede_base::descriptors::Share;
use stampede_net::connection::listener::{Listener, connections};
use stampede_net::connection::shutdown::stopped;
use stampede_net::connection::{http1, protocols};
use stampede_net::errors::Failure;
use stampede_net::limits;
use stampede_net::security::{AccessWithoutLedger, Remote};
use stampede_net::server::{ServeError, Signals, settings, standard_services};
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::service::Routes;

const HEALTH_SERVICE: &str = "/grpc.health.v1.Health/";
const DETAIL_WITHHELD: &str =
    "its log has the details, which it shows only to a client certificate or on its local socket";
const PAGE: &str =
    "This node is not serving. Open the console of another node, or run `stampede status`.\n";

/// Serves until `stop` becomes true.
///
/// # Errors
/// The listener failed.
pub async fn serve(
    listener: Listener,
    access: AccessWithoutLedger,
    node: watch::Receiver<WaitingNode>,
    stop: watch::Receiver<bool>,
) -> Result<(), ServeError> {
    let is_serving = watch::Sender::new(false);
    let signals = Signals { serving: is_serving.subscribe(), stop };
    let standard = standard_services(stampede_proto::OPERATOR_DESCRIPTORS, &signals)?.prepare();
    let http1 =
        http1::Server::new(protocols::http1_limits(Share::ADMIN_PORT), || (), signals.stop.clone());
    let respond = |_: Request<Incoming>, _: &Remote| ready(unavailable_page());
    let incoming = protocols::split(
        connections(listener, Share::ADMIN_PORT.count(), || ()),
        (http1, respond),
        Share::ADMIN_PORT,
        usize::MAX,
        || (),
    );
    settings()
        .http2_max_header_list_size(limits::HTTP2_HEADER_BYTES_MAX)
        .initial_stream_window_size(limits::PUBLIC_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(limits::PUBLIC_CONNECTION_WINDOW_BYTES)
        .serve_with_incoming_shutdown(
            WaitingPort { access, node, standard },
            incoming.map(Ok::<_, Infallible>),
            stopped(signals.stop),
        )
        .await?;
    Ok(())
}

fn unavailable_page() -> Response<Body> {
    let mut response = Response::new(Body::new(PAGE.to_owned()));
    *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    let plain_text = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, plain_text);
    response
}

#[derive(Clone)]
struct WaitingPort {
    access: AccessWithoutLedger,
    node: watch::Receiver<WaitingNode>,
    /// The standard gRPC services. Only health checks are routed here, and they need neither TLS
    /// nor credentials.
    standard: Routes,
}

impl WaitingPort {
    fn refusal(&self, request: &Request<Body>) -> Failure {
        let remote = request.extensions().get::<Remote>().cloned().unwrap_or_default();
        let node = self.node.borrow().clone();
        match self.access.may_read_status(request.headers(), &remote) {
            Ok(true) => node.refusal(),
            Ok(false) => WaitingNode { detail: DETAIL_WITHHELD.to_owned(), ..node }.refusal(),
            Err(denial) => denial,
        }
    }
}

impl Service<Request<Body>> for WaitingPort {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if !rest::is_grpc(&request) {
            return ready(Ok(unavailable_page())).boxed();
        }
        if request.uri().path().starts_with(HEALTH_SERVICE) {
            return self.standard.call(request).boxed();
        }
        ready(Ok(self.refusal(&request).status().into_http())).boxed()
    }
}
