//! HTTP server of the webhook port: `POST /v1/webhooks/midtrans` and `/v1/webhooks/xendit`, and the
//! paths of Midtrans' SNAP notifications.
//!
//! A request goes through these steps: check its size, read the raw bytes, authenticate them, parse
//! them, confirm with the gateway if that is configured, commit and apply `RecordPayment`, respond
//! with 2xx. Gateways resend a notification a few times, and give up on a silent server.
//! So anything that prevents recording the payment yields a 503 within
//! [`limits::WEBHOOK_RESPONSE_TIMEOUT`], plus the wait for Midtrans' status, and a duplicate yields
//! a 200 without a second effect.
//!
//! | status | `outcome` | meaning |
//! |---|---|---|
//! | 200 | `recorded`, `refund_due` | a payment, a dispute or a failed transfer is in the ledger,
//! and no refund or one fell due |
//! | 200 | `replayed` | it was already in the ledger |
//! | 200 | `ignored` | authentic, but a test, or an unpaid or pending charge that is not in the
//! ledger |
//! | 200 | `reversed` | the gateway took money back, which is recorded if there is a `reversal`, or
//! it disagrees with the ledger and needs review |
//! | 400 | `malformed` | not a valid notification, from any sender: `message` names the field |
//! | 400 | `unusable` | authentic, but the ledger cannot accept it: money may have arrived, needs
//! review |
//! | 401 | `forged` | not signed for this merchant |
//! | 404 | `not_configured` | no secret is configured for this gateway, or the path is unknown |
//! | 409 | `conflict` | the id was reported earlier with a different order or amount |
//! | 413 | `oversized` | the body exceeds the size limit |
//! | 422 | `unknown` | authentic, but its status is not recognised, or not confirmed yet: money may
//! have arrived, needs review |
//! | 429 | `unavailable` | shed, behind a load balancer that would repeat a 503: resend it |
//! | 503 | `unavailable` | not recorded, or the outcome is unknown: resend it |
//!
//! For a payment that is in the ledger, `payment` holds the result of its `RecordPayment`. If the
//! ledger refused the command or consensus failed, `error` holds what a gRPC client would receive.
//! `about` holds the ledger's ids for an authentic notification, and so does the log line of one
//! that needs review.
//!
//! Gateways retry after any response other than 2xx. Xendit retries six times within a day,
//! whatever the status, but not after a timeout. Midtrans retries four times within about two hours
//! after a 503, twice after a 400 or 404, and five times within about six hours after a 409 or 422.

use std::io;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use axum::body::{Body, to_bytes};
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Extension, Router};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use stampede_api::handler::Handler;
use stampede_api::ledger_node::LedgerNode;
use stampede_domain::serial_code::SerialKey;
use stampede_domain::{DrillId, Rupiah};
use stampede_input::gateway::SnapService;
use stampede_net::connection::listener::Listener;
use stampede_net::connection::readiness::Readiness;
use stampede_net::drill_ledger;
use stampede_net::subject::Notes;
use stampede_peers::ClusterNode;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::confirm::{Handled, unavailable, unknown};
use super::deadline::Deadline;
use super::midtrans::{self, snap};
use super::response::WebhookResponse;
use super::{
    ForeignIds, MidtransSettings, Outcome, Received, Rejected, ReportedStatus, Secret, Secrets,
    SharedSecrets, SharedSnapKeys, Source, Unconfirmed, WebhookMetrics, connections, xendit,
};
use crate::limits;
use crate::link_checker::LinkChecker;

pub struct WebhookServer<N> {
    pub handler: Handler<N>,
    pub secrets: SharedSecrets,
    pub snap_keys: SharedSnapKeys,
    pub midtrans: MidtransSettings,
    /// The longest time by which Midtrans' status may be behind.
    pub status_lag: Duration,
    /// Checks a notified payout link at Xendit.
    pub links: Option<Arc<dyn LinkChecker>>,
    pub metrics: Arc<WebhookMetrics>,
    pub unconfirmed: Unconfirmed,
}

/// [`serve`] for a real node. It is boxed for the reason that [`stampede_peers::start_node`] gives.
pub fn serve_cluster(
    listener: Listener,
    server: WebhookServer<ClusterNode>,
    readiness: Readiness,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(serve(listener, server, readiness, stop))
}

/// Serves webhooks until `stop` becomes true, and then answers the notifications in flight.
/// Each notification is authenticated with the secrets that are current when it arrives.
pub async fn serve<N: LedgerNode>(
    listener: impl Into<Listener>,
    server: WebhookServer<N>,
    readiness: Readiness,
    stop: watch::Receiver<bool>,
) {
    let counted = Arc::clone(&server.metrics);
    let mut bounds = connections::LIMITS;
    if server.midtrans.status.is_some() || server.links.is_some() {
        bounds.response_timeout += limits::MIDTRANS_STATUS_TIMEOUT;
    }

    let mut router = Router::new()
        .route("/v1/webhooks/midtrans", post(midtrans_webhook::<N>))
        .route("/v1/webhooks/xendit", post(xendit_webhook::<N>))
        .route("/v1/webhooks/drill/{drill}/{gateway}", post(drill_webhook::<N>));
    for (path, service) in SnapService::PATHS {
        let webhook = move |State(port), Extension(notes), headers: HeaderMap, body: Body| {
            snap_webhook::<N>(port, path, service, notes, headers, body)
        };
        router = router.route(path, post(webhook));
    }

    let server = Arc::new(server);
    let router = router.fallback(unknown_path::<N>).with_state(Arc::clone(&server));
    tokio::select! {
        () = connections::serve(listener, router, bounds, counted, readiness, stop) => {}
        () = server.poll() => {}
        () = server.confirm_remembered() => {}
    }
}

async fn midtrans_webhook<N: LedgerNode>(
    State(port): State<Arc<WebhookServer<N>>>,
    Extension(notes): Extension<Notes>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let secrets = port.secrets.load_full();
    if secrets.midtrans.is_empty() {
        let key = "gateways.midtrans_keys_file";
        return port.not_configured(Source::Midtrans, key, body, &notes).await.into_http(&headers);
    }

    let read = |body: &Bytes, foreign: &ForeignIds| {
        midtrans::read(body, &secrets.midtrans, foreign).map(Received::from)
    };
    port.handle(Source::Midtrans, body, &notes, read).await.into_http(&headers)
}

async fn snap_webhook<N: LedgerNode>(
    port: Arc<WebhookServer<N>>,
    path: &'static str,
    service: SnapService,
    notes: Notes,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let keys = port.snap_keys.load_full();
    let mut signed = Vec::new();
    let read = |body: &Bytes, foreign: &ForeignIds| {
        signed = snap::authenticate(path, &headers, body, &keys)?;
        snap::read(service, &signed, foreign).map(Received::from)
    };
    let response = if keys.is_empty() {
        port.not_configured(Source::Midtrans, "gateways.midtrans_snap_key_file", body, &notes).await
    } else {
        port.handle(Source::Midtrans, body, &notes, read).await
    };

    let now = UNIX_EPOCH + Duration::from_millis(stampede_base::clock::unix_ms());
    let now = humantime::format_rfc3339_seconds(now);
    let response = response
        .into_http_with(&headers, |status| snap::response_members(service, status, &signed));
    ([(snap::TIMESTAMP_HEADER, now.to_string())], response).into_response()
}

async fn xendit_webhook<N: LedgerNode>(
    State(port): State<Arc<WebhookServer<N>>>,
    Extension(notes): Extension<Notes>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let secrets = port.secrets.load_full();
    if secrets.xendit.is_empty() {
        let key = "gateways.xendit_tokens_file";
        return port.not_configured(Source::Xendit, key, body, &notes).await.into_http(&headers);
    }

    let token = headers.get(xendit::TOKEN_HEADER).map(HeaderValue::as_bytes);
    let read =
        |body: &Bytes, foreign: &ForeignIds| xendit::receive(token, body, &secrets.xendit, foreign);
    port.handle(Source::Xendit, body, &notes, read).await.into_http(&headers)
}

/// Handles a notification for a drill's ledger, which has its own secret and counts in no metric.
async fn drill_webhook<N: LedgerNode>(
    State(port): State<Arc<WebhookServer<N>>>,
    Extension(notes): Extension<Notes>,
    Path((drill, gateway)): Path<(String, String)>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    notes.subject().is_drill = true;
    let source = gateway.parse::<Source>().ok();
    let (Some(drill), Some(source)) = (DrillId::parse(&drill), source) else {
        return StatusCode::NOT_FOUND.into_response();
    };

    let secrets = drill_ledger::webhook_secrets(port.handler.presumed_original_key(), drill)
        .map(Secret::new)
        .to_vec();
    let port = State(Arc::new(WebhookServer {
        unconfirmed: Unconfirmed::default(),
        handler: port.handler.for_ledger(Some(drill)),
        secrets: SharedSecrets::new(
            Arc::new(Secrets { midtrans: secrets.clone(), xendit: secrets }).into(),
        ),
        midtrans: MidtransSettings {
            status: None,
            unconfirmed_fee_max: Rupiah::from_idr(limits::UNCONFIRMED_FEE_IDR_DEFAULT),
            polling: None,
        },
        snap_keys: SharedSnapKeys::default(),
        status_lag: port.status_lag,
        links: None,
        metrics: Arc::default(),
    }));

    match source {
        Source::Midtrans => midtrans_webhook(port, Extension(notes), headers, body).await,
        Source::Xendit => xendit_webhook(port, Extension(notes), headers, body).await,
    }
}

/// Handles an unknown path: an unsupported gateway, or a mistyped webhook URL.
async fn unknown_path<N: LedgerNode>(
    State(port): State<Arc<WebhookServer<N>>>,
    Extension(notes): Extension<Notes>,
    method: Method,
    headers: HeaderMap,
    body: Body,
) -> Response {
    if method != Method::POST {
        return StatusCode::NOT_FOUND.into_response();
    }

    let paths = "notifications are accepted at /v1/webhooks/midtrans and /v1/webhooks/xendit";
    port.turn_away(None, paths.to_owned(), body, &notes).await.into_http(&headers)
}

impl<N: LedgerNode> WebhookServer<N> {
    async fn handle(
        self: &Arc<Self>,
        source: Source,
        body: Body,
        notes: &Notes,
        read: impl FnOnce(&Bytes, &ForeignIds) -> Result<Received, Rejected>,
    ) -> WebhookResponse {
        let mut deadline = Deadline::start();
        let unauthenticated = |response: WebhookResponse, body: &[u8]| {
            self.report_unauthenticated(Some(source), &response, body, notes);
            response
        };
        let body = match receive(body, deadline.at).await {
            Ok(body) => body,
            Err(response) => return unauthenticated(response, &[]),
        };

        let key = self.handler.presumed_original_key();
        let read = read(&body, &ForeignIds::of(key));
        let response = match read {
            Ok(mut received) => {
                let (Ok(response) | Err(response)) =
                    self.process(&mut received, key, &mut deadline).await;
                let response =
                    if deadline.has_written() { response.after_write() } else { response };
                response.about_notification(received.notification)
            }
            Err(Rejected::Unusable(failure, about)) => {
                WebhookResponse::new(Outcome::Unusable, Some(failure.message)).about(*about)
            }
            Err(Rejected::Forged(why)) => {
                let response = WebhookResponse::new(Outcome::Forged, Some(why.to_owned()));
                return unauthenticated(response, &body);
            }
            Err(Rejected::Malformed(failure)) => {
                let response = WebhookResponse::new(Outcome::Malformed, Some(failure.message));
                return unauthenticated(response, &body);
            }
        };
        self.report(source, &response, notes).await;
        response
    }

    async fn not_configured(
        self: &Arc<Self>,
        source: Source,
        key: &str,
        body: Body,
        notes: &Notes,
    ) -> WebhookResponse {
        let why =
            format!("this node does not accept notifications from this gateway: {key} is not set");
        self.turn_away(Some(source), why, body, notes).await
    }

    /// Rejects a notification that no secret can authenticate. Its body is read only to learn
    /// whether a real payment is lost.
    async fn turn_away(
        self: &Arc<Self>,
        source: Option<Source>,
        why: String,
        body: Body,
        notes: &Notes,
    ) -> WebhookResponse {
        let body = receive(body, Deadline::start().at).await.unwrap_or_default();
        let response = WebhookResponse::new(Outcome::NotConfigured, Some(why));
        self.report_unauthenticated(source, &response, &body, notes);
        response
    }

    async fn process(
        &self,
        received: &mut Received,
        key: &SerialKey,
        deadline: &mut Deadline,
    ) -> Handled {
        let Received { notification, transfer, may_hide_fee, shared_request } = received;

        // A cluster that does not sell acknowledges nothing, so the gateway sends it all again.
        self.handler.require_sales(deadline.left()).await.map_err(unavailable)?;

        if let Some(transfer) = transfer {
            return self.handle_transfer(transfer, deadline).await;
        }

        // The order id may be derived from the serial key, so check the key. With the wrong key,
        // this node would derive a different id than other nodes, and the payment would be recorded
        // twice.
        if notification.about.order.is_some_and(ForeignIds::may_include) {
            self.handler
                .check_original_key(key, deadline.at.into_std())
                .await
                .map_err(unavailable)?;
        }

        self.find_extended_order(notification, deadline).await?;
        if let Some(request) = shared_request {
            self.check_shared_request(notification, request, deadline).await?;
        }
        if *may_hide_fee {
            self.infer_fee(notification, deadline).await?;
        }

        match notification.told.clone() {
            ReportedStatus::Paid(report) => self.handle_paid(report, notification, deadline).await,
            ReportedStatus::NotYet => Ok(WebhookResponse::new(Outcome::Ignored, None)),
            ReportedStatus::Ended(words) => self.handle_ended(&words, notification, deadline).await,
            ReportedStatus::Reversed(words) => {
                self.handle_reversed(&words, notification, deadline).await
            }
            ReportedStatus::Unknown(words) => Err(unknown(format!("{words} is not recognised"))),
        }
    }
}

/// Reads a body from any sender.
async fn receive(body: Body, deadline: Instant) -> Result<Bytes, WebhookResponse> {
    match timeout_at(deadline, to_bytes(body, limits::WEBHOOK_BODY_BYTES_MAX)).await {
        Ok(Ok(body)) => Ok(body),
        Ok(Err(error)) if is_too_long(&error) => {
            let limit = limits::WEBHOOK_BODY_BYTES_MAX;
            let why = format!("body must have at most {limit} bytes");
            Err(WebhookResponse::new(Outcome::Oversized, Some(why)))
        }
        Ok(Err(error)) if !is_timeout(&error) => {
            let why = format!("body ended early: {error}");
            Err(WebhookResponse::new(Outcome::Malformed, Some(why)))
        }
        _ => {
            let why = "body was not received in time".to_owned();
            Err(WebhookResponse::new(Outcome::Unavailable, Some(why)))
        }
    }
}

fn is_too_long(error: &axum::Error) -> bool {
    std::error::Error::source(error)
        .is_some_and(|source| source.is::<http_body_util::LengthLimitError>())
}

/// Returns whether [`connections`] stopped waiting for the body.
fn is_timeout(error: &axum::Error) -> bool {
    let causes = std::iter::successors(std::error::Error::source(error), |error| error.source());
    causes
        .filter_map(|error| error.downcast_ref::<io::Error>())
        .any(|error| error.kind() == io::ErrorKind::TimedOut)
}

#[cfg(test)]
mod tests {
    use stampede_api::admission::sharer::Sharer;
    use stampede_api::wire;
    use stampede_consensus::{
        Consistency, Read, ReadError, RetryReason, StreamOrder, SubmitError, Submitted,
    };
    use stampede_domain::serial_keys::KeyRing;
    use stampede_domain::{Command, FeatureLevel};
    use stampede_net::errors::Reason;
    use stampede_net::methods::CallKind;
    use stampede_peers::ClusterNode;
    use stampede_proto::v1;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    const LONG: Duration = Duration::from_secs(60);
    const ORDER: &str = "0192f0c1-2345-7abc-8def-0123456789ab";

    /// Node that accepts every command and returns no replies.
    #[derive(Clone, Default)]
    struct AcceptingNode {
        /// The time that each submission was allowed.
        timeouts: Arc<parking_lot::Mutex<Vec<Duration>>>,
        is_catching_up: bool,
    }

    impl LedgerNode for AcceptingNode {
        type View = <ClusterNode as LedgerNode>::View;

        stampede_testkit::stub_ledger_node!();

        async fn submit(
            &self,
            _: Vec<Command>,
            within: Duration,
        ) -> Result<Submitted, SubmitError> {
            self.timeouts.lock().push(within);
            Ok(Submitted { term: 1, replies: Vec::new() })
        }

        async fn read(&self, _: Consistency, _: Duration) -> Result<Read<Self::View>, ReadError> {
            Err(ReadError::Retry { leader: None, reason: RetryReason::NoLeader })
        }

        fn level(&self) -> FeatureLevel {
            if self.is_catching_up { FeatureLevel::BASE } else { FeatureLevel::LATEST }
        }

        fn client_address(&self, _: u64) -> Option<String> {
            None
        }
    }

    /// Sends a request and reads until the server closes the connection.
    async fn answer(address: &str, sent: &str) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(sent.as_bytes()).await.unwrap();
        let mut response = String::new();
        tokio::time::timeout(LONG, stream.read_to_string(&mut response)).await.unwrap().unwrap();
        response
    }

    fn notice() -> String {
        let body =
            format!(r#"{{"id":"inv-1","external_id":"{ORDER}","status":"PAID","amount":10000}}"#);
        let head = "POST /v1/webhooks/xendit HTTP/1.1\r\nhost: node\r\nconnection: \
                    close\r\nx-callback-token: token";
        format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len())
    }

    /// Returns whether an order is shed as a unary call, in a batch, and on a stream.
    async fn orders_shed(handler: &Handler<AcceptingNode>) -> [bool; 3] {
        let account_id = "portal-1".to_owned();
        let series_code = "AAA".to_owned();
        let order = v1::PlaceOrderRequest {
            order_id: ORDER.to_owned(),
            account_id,
            series_code,
            quantity: 1,
        };
        let orders = |count| vec![wire::validate::place_order(&order).unwrap(); count];
        [
            handler.submit(orders(1), LONG).await,
            handler.submit_from(Sharer::Others, None, orders(2), LONG).await,
            handler
                .submit_from(Sharer::Others, Some(&StreamOrder::default()), orders(2), LONG)
                .await,
        ]
        .map(|submitted| submitted.is_err_and(|failure| failure.reason == Reason::Overloaded))
    }

    /// Serves webhooks until the sender is dropped.
    async fn serve(
        node: AcceptingNode,
        metrics: Arc<WebhookMetrics>,
    ) -> (String, Handler<AcceptingNode>, watch::Sender<bool>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let keys = KeyRing::new(SerialKey::from_bytes([7; 32]));
        let handler = Handler::start(node, keys, Arc::new(|_| ())).unwrap();
        let secrets = Secrets { midtrans: Vec::new(), xendit: vec![Secret::new("token")] };
        let secrets = SharedSecrets::new(Arc::new(secrets).into());
        let midtrans =
            MidtransSettings { status: None, unconfirmed_fee_max: Rupiah::ZERO, polling: None };
        let (port, stop) = watch::channel(false);
        let server = WebhookServer {
            unconfirmed: Unconfirmed::default(),
            handler: handler.clone(),
            secrets,
            snap_keys: SharedSnapKeys::default(),
            midtrans,
            status_lag: LONG,
            links: None,
            metrics,
        };
        tokio::spawn(super::serve(listener, server, Readiness::default(), stop));
        (address, handler, port)
    }

    #[tokio::test]
    async fn node_that_cannot_learn_the_feature_level_submits_nothing() {
        let node = AcceptingNode { is_catching_up: true, ..AcceptingNode::default() };
        let (address, _handler, _port) = serve(node.clone(), Arc::default()).await;
        let response = answer(&address, &notice()).await;
        assert!(response.starts_with("HTTP/1.1 503 "), "{response}");
        assert!(node.timeouts.lock().is_empty());
    }

    #[tokio::test]
    async fn submit_timeout_is_within_the_webhook_deadline() {
        let node = AcceptingNode::default();
        let (address, _handler, _port) = serve(node.clone(), Arc::default()).await;
        answer(&address, &notice()).await;
        let timeouts = node.timeouts.lock();
        assert!(
            matches!(timeouts[..], [within] if within <= limits::WEBHOOK_RESPONSE_TIMEOUT),
            "{timeouts:?}"
        );
    }

    #[tokio::test]
    async fn shedding_notifications_also_sheds_new_orders() {
        let metrics = Arc::<WebhookMetrics>::default();
        let (address, handler, _port) = serve(AcceptingNode::default(), metrics.clone()).await;
        let mut permits: Vec<_> =
            std::iter::from_fn(|| handler.limiter().try_acquire(CallKind::Webhook)).collect();
        assert_eq!(permits.len(), stampede_api::limits::WEBHOOKS_IN_FLIGHT_MAX);

        let response = answer(&address, &notice()).await;
        assert!(
            response.starts_with("HTTP/1.1 503 ") && response.contains("retry-after: 1"),
            "{response}"
        );
        let response: serde_json::Value =
            serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap();
        let error = &response["error"];
        assert_eq!(
            (&error["reason"], &error["metadata"]["effect"]),
            (&"OVERLOADED".into(), &"retry".into()),
            "{response}"
        );
        assert_eq!(metrics.turned_away.get(), 1);
        assert_eq!(orders_shed(&handler).await, [true; 3]);

        let header = "\r\nstampede-attempt-timeout-ms: 2000\r\n";
        let behind_balancer = answer(&address, &notice().replacen("\r\n", header, 1)).await;
        assert!(behind_balancer.starts_with("HTTP/1.1 429 "), "{behind_balancer}");
        assert!(behind_balancer.contains(r#""effect":"unknown""#), "{behind_balancer}");

        permits.pop();
        assert_eq!(orders_shed(&handler).await, [false; 3]);
        assert!(!answer(&address, &notice()).await.contains("OVERLOADED"), "one permit is free");
    }

    #[tokio::test]
    async fn evicted_partial_request_gets_503() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let take = |body: Body| async {
            let taken = receive(body, Instant::now() + LONG).await;
            taken.expect_err("the body is incomplete").into_http(&HeaderMap::new())
        };
        let bounds = connections::ConnectionLimits {
            connections_max: 1,
            grace_period: Duration::from_millis(50),
            ..connections::LIMITS
        };
        let (_port, stop) = watch::channel(false);
        tokio::spawn(connections::serve(
            listener,
            Router::new().fallback(take),
            bounds,
            Arc::default(),
            Readiness::default(),
            stop,
        ));
        let response =
            answer(&address, "POST / HTTP/1.1\r\nhost: node\r\ncontent-length: 100\r\n\r\n{").await;
        assert!(
            response.starts_with("HTTP/1.1 503 ") && response.contains("retry-after: 1"),
            "{response}"
        );
    }
}
