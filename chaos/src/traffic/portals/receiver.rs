//! A portal's endpoint: an HTTP server on loopback that records every webhook before it reacts.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use http_body_util::{BodyExt, Empty, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::limits::WEBHOOK_RESPONSE_BYTES_MAX;
use stampede_chaos_history::wire::portals::{Delivery, Reaction, Seen, portal_name};
use stampede_chaos_scenario::{Share, Webhooks};
use tokio::net::TcpListener;
use tokio::time::sleep;

use super::PortalTraffic;
use crate::limits;

/// The indexes of the portals whose endpoints fail until the drain.
const FLAKY: u32 = 1;
pub(super) const DEAD: u32 = 2;
const SELECTIVE: u32 = 3;

/// The event type that the selective endpoint refuses. It is the most frequent type, so that the
/// refusals overflow the list of failures.
const REFUSED_TYPE: &str = "order.paid";
const CHOSEN_TYPES: [&str; 3] = [REFUSED_TYPE, "order.expired", "refund.due"];

/// Returns the event types that a portal's endpoint subscribes to. An empty list means all types.
pub(super) fn chosen_types(terms: Option<Webhooks>, portal: u32) -> Vec<String> {
    let is_selective = portal == SELECTIVE && terms.is_some_and(|terms| terms.selective);
    if is_selective { CHOSEN_TYPES.map(str::to_owned).into() } else { Vec::new() }
}

/// Returns false for a body that is not an event. The checker reports such a body.
fn has_refused_type(body: &[u8]) -> bool {
    serde_json::from_slice::<serde_json::Value>(body).is_ok_and(|body| body["type"] == REFUSED_TYPE)
}

pub(super) struct Receiver {
    traffic: Arc<PortalTraffic>,
    portal: u32,
    deliveries: AtomicU64,
}

/// Chooses the flaky endpoint's reaction to its `nth` delivery. The first gets an error and the
/// second loses its response, so that even a short run has both kinds of failure.
fn flaky_reaction(terms: Webhooks, seed: u64, nth: u64) -> Reaction {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(u64::MAX - nth);
    match (nth, rng.random_range(0..Share::WHOLE)) {
        (0, _) => Reaction::Error,
        (1, _) => Reaction::LostResponse,
        (_, drawn) if drawn < terms.errors.ppm() => Reaction::Error,
        (_, drawn) if drawn < terms.errors.ppm() + terms.lost_responses.ppm() => {
            Reaction::LostResponse
        }
        _ => Reaction::Accepted,
    }
}

impl Receiver {
    /// Serves until the tool's runtime ends. Returns the endpoint's URL.
    pub(super) async fn start(traffic: &Arc<PortalTraffic>, portal: u32) -> io::Result<String> {
        let listener = TcpListener::bind((std::net::Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}/events", listener.local_addr()?);
        tokio::spawn(
            Arc::new(Self { traffic: Arc::clone(traffic), portal, deliveries: AtomicU64::new(0) })
                .serve(listener),
        );
        Ok(url)
    }

    async fn serve(self: Arc<Self>, listener: TcpListener) {
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                // Pause, because an error such as "too many open files" would recur at once.
                sleep(limits::SCRAPE_ACCEPT_PAUSE).await;
                continue;
            };
            let receiver = Arc::clone(&self);
            let service = service_fn(move |request| Arc::clone(&receiver).respond(request));
            // An error only means that the node disconnected, or that the endpoint closed the
            // connection on purpose.
            let connection = async move {
                drop(http1::Builder::new().serve_connection(TokioIo::new(stream), service).await)
            };
            self.traffic.connections.admit(connection);
        }
    }

    async fn respond(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> io::Result<Response<Empty<Bytes>>> {
        let (head, body) = request.into_parts();
        let body = Limited::new(body, WEBHOOK_RESPONSE_BYTES_MAX)
            .collect()
            .await
            .map_err(io::Error::other)?
            .to_bytes();
        let header = |name| {
            head.headers
                .get(name)
                .and_then(|value| value.to_str().ok())
                .unwrap_or_default()
                .to_owned()
        };
        let traffic = &self.traffic;
        let nth = self.deliveries.fetch_add(1, Ordering::Relaxed);
        let reaction = match (self.portal, traffic.terms.webhooks) {
            _ if traffic.is_healed.load(Ordering::Relaxed) => Reaction::Accepted,
            (DEAD, _) => Reaction::Silence,
            (FLAKY, Some(terms)) => flaky_reaction(terms, traffic.seed, nth),
            (SELECTIVE, Some(terms)) if terms.selective && has_refused_type(&body) => {
                Reaction::Refused
            }
            _ => Reaction::Accepted,
        };
        traffic.record(Seen::Delivery(Delivery {
            portal: portal_name(self.portal),
            id: header("webhook-id"),
            timestamp: header("webhook-timestamp"),
            signatures: header("webhook-signature"),
            body: body.into(),
            received_at_ms: traffic.now_ms().cast_signed(),
            reaction: reaction.into(),
        }));
        let status = match reaction {
            Reaction::Accepted => StatusCode::NO_CONTENT,
            Reaction::Error => StatusCode::INTERNAL_SERVER_ERROR,
            Reaction::Refused => StatusCode::BAD_REQUEST,
            Reaction::LostResponse => return Err(io::ErrorKind::ConnectionAborted.into()),
            Reaction::Silence => std::future::pending().await,
        };
        Response::builder().status(status).body(Empty::new()).map_err(io::Error::other)
    }
}
