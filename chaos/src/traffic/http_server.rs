//! The HTTP/1.1 server of the simulated gateways and of the portals' endpoints. It is not built on
//! axum, whose handlers cannot close a connection without a response.

use std::io;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use stampede_chaos_client::limits::WEBHOOK_RESPONSE_BYTES_MAX;
use stampede_chaos_util::task_group::TaskGroup;
use tokio::net::TcpListener;

use crate::limits;

/// An error closes the connection without a response.
pub(crate) type Handled = io::Result<Response<Full<Bytes>>>;

pub(crate) async fn serve<F: Future<Output = Handled> + Send + 'static>(
    listener: TcpListener,
    connections: &TaskGroup,
    respond: impl FnOnce(Parts, Bytes) -> F + Clone + Send + 'static,
) {
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            // Pause, because an error such as "too many open files" would recur at once.
            tokio::time::sleep(limits::SCRAPE_ACCEPT_PAUSE).await;
            continue;
        };
        let respond = respond.clone();
        let service = service_fn(move |request: Request<Incoming>| {
            let respond = respond.clone();
            async move {
                let (head, body) = request.into_parts();
                let body = Limited::new(body, WEBHOOK_RESPONSE_BYTES_MAX)
                    .collect()
                    .await
                    .map_err(io::Error::other)?;
                respond(head, body.to_bytes()).await
            }
        });
        // An error only means that the node disconnected, or that the handler closed the
        // connection on purpose.
        connections.admit(async move {
            drop(http1::Builder::new().serve_connection(TokioIo::new(stream), service).await);
        });
    }
}
