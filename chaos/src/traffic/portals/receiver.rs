//! A portal's endpoint: an HTTP server on loopback that records every webhook before it reacts.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::http::request::Parts;
use hyper::{Response, StatusCode};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_history::wire::portals::{Delivery, Reaction, Seen, portal_name};
use stampede_chaos_scenario::{Share, Webhooks};
use tokio::net::TcpListener;

use super::PortalTraffic;
use crate::http_server::{self, Handled};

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
        let traffic = Arc::clone(traffic);
        let receiver =
            Arc::new(Self { traffic: Arc::clone(&traffic), portal, deliveries: AtomicU64::new(0) });
        let respond = move |head, body| receiver.respond(head, body);
        tokio::spawn(
            async move { http_server::serve(listener, &traffic.connections, respond).await },
        );
        Ok(url)
    }

    async fn respond(self: Arc<Self>, head: Parts, body: Bytes) -> Handled {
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
        Response::builder().status(status).body(Full::default()).map_err(io::Error::other)
    }
}
