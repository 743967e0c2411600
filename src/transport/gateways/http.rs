//! The webhook port: `POST /v1/webhooks/midtrans` and `/v1/webhooks/xendit`.
//!
//! In this order: size → raw bytes → origin → contents → the gateway's own word, where it is asked → `RecordPayment`, committed and applied → 2xx. Gateways send a notice again
//! until they see a 2xx, and give up on a silent server: whatever keeps the payment from being recorded is a 503 within
//! [`limits::WEBHOOK_ANSWER_WITHIN`], and the same notice again is a 200 without a second effect.
//!
//! | status | `outcome` | what happened |
//! |---|---|---|
//! | 200 | `recorded`, `refund_due` | the money is in the ledger: stamps were issued, or it is owed back |
//! | 200 | `replayed` | it was there already |
//! | 200 | `ignored` | a genuine notice of a payment that is not made, or not yet, and that the ledger does not have; a test |
//! | 200 | `reversed` | a genuine notice of money that the gateway took back: nothing is recorded, somebody has to look |
//! | 400 | `malformed` | no notice, whoever sent it: `message` names the field |
//! | 400 | `unusable` | the gateway sent it, but the ledger cannot take it: money may have come, somebody has to look |
//! | 401 | `forged` | not of this merchant |
//! | 404 | `not_configured` | no secret for this gateway is configured, or the path is none of a gateway's |
//! | 409 | `conflict` | the id was told before with another order or amount |
//! | 413 | `oversized` | |
//! | 422 | `unknown` | a genuine notice of something that we have no word for: money may have come, somebody has to look |
//! | 503 | `unavailable` | not recorded, or not known: send it again |
//!
//! Of a payment that is in the ledger, `payment` tells what its `RecordPayment` was answered. Of what the ledger refused, or
//! consensus did not do, `error` is what a caller of gRPC would be told. `about` has the ledger's names of what a genuine notice
//! is about; the log line of one that needs somebody has the same.
//!
//! Gateways repeat what is not answered with 2xx: Xendit six times within a day whatever it is, Midtrans a few times, fewer after
//! a 400 than after a 422.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use bytes::Bytes;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::midtrans::{Charge, Now};
use super::midtrans_status::MidtransStatus;
use super::response::Answer;
use super::{
    About, ForeignIds, Gateways, Notice, NoticeMetrics, OTHER_GATEWAY, Outcome, Rejected, Secrets, Source, Told, connections,
    midtrans, xendit,
};
use crate::consensus::Consistency;
use crate::consensus::admission::Class;
use crate::domain::{self, Command, LedgerView};
use crate::limits;
use crate::planted::Bug;
use crate::transport::admission::concurrency_limit::Kind;
use crate::transport::errors::{Effect, Failure, Reason};
use crate::transport::handler::Edge;
use crate::transport::ledger_node::LedgerNode;
use crate::transport::wire;

struct Port<N> {
    edge: Edge<N>,
    secrets: Secrets,
    midtrans_status: Option<MidtransStatus>,
    foreign: ForeignIds,
    metrics: Arc<NoticeMetrics>,
}

/// Until `stop` turns true; then those under way are answered.
pub async fn serve_webhooks<N: LedgerNode>(
    listener: TcpListener,
    edge: Edge<N>,
    gateways: Gateways,
    metrics: Arc<NoticeMetrics>,
    stop: watch::Receiver<bool>,
) {
    let foreign = ForeignIds::of(edge.key());
    let counted = Arc::clone(&metrics);
    let Gateways { secrets, midtrans_status } = gateways;
    let midtrans_status = midtrans_status.map(MidtransStatus::new);
    let router = Router::new()
        .route("/v1/webhooks/midtrans", post(midtrans_notice::<N>))
        .route("/v1/webhooks/xendit", post(xendit_notice::<N>))
        .fallback(notice_elsewhere::<N>)
        .with_state(Arc::new(Port { edge, secrets, midtrans_status, foreign, metrics }));
    connections::serve(listener, router, connections::BOUNDS, counted, stop).await;
}

async fn midtrans_notice<N: LedgerNode>(State(port): State<Arc<Port<N>>>, body: Body) -> Response {
    if port.secrets.midtrans.is_empty() {
        return port.not_configured(Source::Midtrans, "gateways.midtrans_keys_file");
    }
    let read = |body: &Bytes| midtrans::read(body, &port.secrets.midtrans, &port.foreign);
    port.answer(Source::Midtrans, body, read).await
}

async fn xendit_notice<N: LedgerNode>(State(port): State<Arc<Port<N>>>, headers: HeaderMap, body: Body) -> Response {
    if port.secrets.xendit.is_empty() {
        return port.not_configured(Source::Xendit, "gateways.xendit_tokens_file");
    }
    let token = headers.get(xendit::TOKEN_HEADER).map(HeaderValue::as_bytes);
    let read = |body: &Bytes| xendit::read(token, body, &port.secrets.xendit, &port.foreign);
    port.answer(Source::Xendit, body, read).await
}

/// Of a gateway that is not read here, or whose address was given out with a slip.
async fn notice_elsewhere<N: LedgerNode>(State(port): State<Arc<Port<N>>>, method: Method) -> Response {
    if method != Method::POST {
        return StatusCode::NOT_FOUND.into_response();
    }
    port.metrics.elsewhere.add(1);
    let paths = "notices are taken at /v1/webhooks/midtrans and /v1/webhooks/xendit";
    let answer = Answer::new(Outcome::NotConfigured, Some(paths.to_owned()));
    answer.log(OTHER_GATEWAY);
    answer.response()
}

impl<N: LedgerNode> Port<N> {
    async fn answer(&self, source: Source, body: Body, read: impl Fn(&Bytes) -> Result<Notice, Rejected>) -> Response {
        let deadline = Instant::now() + limits::WEBHOOK_ANSWER_WITHIN;
        let answer = match take_in(body, deadline, read).await {
            Ok(Notice { about, told, charge }) => self.act_on(told, &about, charge.as_ref(), deadline).await.about(about),
            Err(answer) => answer,
        };
        self.tell(source, answer)
    }

    /// As long as one is, no new order is let in (`edge`).
    fn turned_away(&self) -> Answer {
        self.metrics.turned_away.add(1);
        self.edge.node().shed(Class::Confirmation);
        Answer::of_failure(Outcome::Unavailable, Failure::new(Reason::Overloaded, self.edge.room().refusal(Kind::Notice)))
    }

    fn not_configured(&self, source: Source, key: &str) -> Response {
        let why = format!("this node takes no notices of this gateway: {key} is not set");
        self.tell(source, Answer::new(Outcome::NotConfigured, Some(why)))
    }

    fn tell(&self, source: Source, answer: Answer) -> Response {
        self.metrics.of(source, answer.outcome).add(1);
        answer.log(source.name());
        answer.response()
    }

    async fn act_on(&self, told: Told, about: &About, charge: Option<&Charge>, deadline: Instant) -> Answer {
        // With another key this node has another name for the same money, which would count twice.
        if about.order.is_some_and(ForeignIds::may_include)
            && let Err(failure) = self.edge.check_own_key(None, deadline.into_std()).await
        {
            return Answer::of_failure(Outcome::Unavailable, failure);
        }
        match told {
            Told::Paid(command) => match self.confirm(about, charge, deadline).await {
                Ok(()) => self.record(command, deadline).await,
                Err(answer) => answer,
            },
            Told::NotYet => Answer::new(Outcome::Ignored, None),
            Told::Ended(words) => self.end(words, about, deadline).await,
            Told::Reversed(words) => reversed(&words),
            Told::Unknown(words) => Answer::new(Outcome::Unknown, Some(format!("{words} is not known here"))),
        }
    }

    /// Asks the gateway whether it is still paid, if there is a way to. What the ledger has needs no answer: it is told again.
    async fn confirm(&self, about: &About, charge: Option<&Charge>, deadline: Instant) -> Result<(), Answer> {
        let (Some(status), Some(charge)) = (&self.midtrans_status, charge) else { return Ok(()) };
        let (outcome, why) = match status.ask(charge, &self.secrets.midtrans, deadline).await {
            Ok(Now::Paid) => return Ok(()),
            Ok(Now::TakenBack(words)) => return Err(reversed(&format!("told as paid, now {words}"))),
            Ok(Now::NotPaid(words)) => (Outcome::Unknown, format!("told as paid, GET Status says {words}")),
            Ok(Now::NotThere) => (Outcome::Unknown, "told as paid, GET Status knows no such charge".to_owned()),
            Err(why) => (Outcome::Unavailable, why),
        };
        match self.is_recorded(about, deadline).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(Answer::new(outcome, Some(why))),
            Err(_) => Err(Answer::new(Outcome::Unavailable, Some(why))),
        }
    }

    async fn is_recorded(&self, about: &About, deadline: Instant) -> Result<bool, Failure> {
        let Some(payment) = about.payment.clone() else { return Ok(false) };
        let within = deadline.saturating_duration_since(Instant::now());
        let (_, found) = self.edge.read(Consistency::Linearizable, within, move |view| view.payment(&payment)).await?;
        Ok(found.is_some())
    }

    /// A payment that ended before it was made is nothing; one that the ledger has was taken back.
    async fn end(&self, words: String, about: &About, deadline: Instant) -> Answer {
        if about.payment.is_none() {
            return Answer::new(Outcome::Unknown, Some(format!("{words} names no payment")));
        }
        match self.is_recorded(about, deadline).await {
            Ok(false) => Answer::new(Outcome::Ignored, None),
            Ok(true) => reversed(&words),
            Err(failure) => Answer::of_failure(Outcome::Unavailable, failure),
        }
    }

    async fn record(&self, command: Command, deadline: Instant) -> Answer {
        let Some(_under_way) = self.edge.room().enter(Kind::Notice) else { return self.turned_away() };
        let within = deadline.saturating_duration_since(Instant::now());
        let committed = self.commit(command, within);
        if Bug::AcknowledgeWebhookBeforeCommit.is_active() {
            // 2xx before the commit. (Who stops waiting does not stop the proposal.)
            let unawaited = timeout_at(Instant::now(), committed).await;
            return unawaited.unwrap_or_else(|_| Answer::new(Outcome::Recorded, None));
        }
        committed.await
    }

    async fn commit(&self, command: Command, within: Duration) -> Answer {
        let (reply, term) = match self.edge.submit(vec![command], within).await {
            Ok(submitted) => (submitted.replies.into_iter().next(), submitted.term),
            Err(failure) => return Answer::of_failure(Outcome::Unavailable, failure),
        };
        let Some(reply) = reply else { return misfit() };
        match &reply.outcome {
            domain::Outcome::PaymentRecorded(payment) => Answer::of_payment(payment, &reply, term),
            domain::Outcome::Refused(refusal) => {
                let failure = Failure::refused(*refusal, Some(wire::receipt(reply.place, reply.replayed, term)));
                debug_assert!(failure.reason == Reason::PaymentIdReused && failure.reason.effect() == Effect::None);
                Answer::of_failure(Outcome::Conflict, failure)
            }
            _ => misfit(),
        }
    }
}

/// The notice that a body holds, whoever sent it.
async fn take_in(body: Body, deadline: Instant, read: impl Fn(&Bytes) -> Result<Notice, Rejected>) -> Result<Notice, Answer> {
    let body = match timeout_at(deadline, to_bytes(body, limits::WEBHOOK_BODY_BYTES_MAX)).await {
        Ok(Ok(body)) => body,
        Ok(Err(error)) if is_too_long(&error) => {
            let limit = limits::WEBHOOK_BODY_BYTES_MAX;
            return Err(Answer::new(Outcome::Oversized, Some(format!("body must have at most {limit} bytes"))));
        }
        Ok(Err(error)) if !is_too_slow(&error) => {
            return Err(Answer::new(Outcome::Malformed, Some(format!("body ended early: {error}"))));
        }
        _ => return Err(Answer::new(Outcome::Unavailable, Some("body did not come in time".to_owned()))),
    };
    read(&body).map_err(|why| match why {
        Rejected::Forged(why) => Answer::new(Outcome::Forged, Some(why.to_owned())),
        Rejected::Malformed(failure) => Answer::new(Outcome::Malformed, Some(failure.message)),
        Rejected::Unusable(failure, about) => Answer::new(Outcome::Unusable, Some(failure.message)).about(*about),
    })
}

fn is_too_long(error: &axum::Error) -> bool {
    std::error::Error::source(error).is_some_and(|source| source.is::<http_body_util::LengthLimitError>())
}

/// Its connection was not waited for any longer ([`connections`]).
fn is_too_slow(error: &axum::Error) -> bool {
    let causes = std::iter::successors(std::error::Error::source(error), |error| error.source());
    causes.filter_map(|error| error.downcast_ref::<io::Error>()).any(|error| error.kind() == io::ErrorKind::TimedOut)
}

fn reversed(words: &str) -> Answer {
    Answer::new(Outcome::Reversed, Some(format!("{words}: compare the gateway's books")))
}

fn misfit() -> Answer {
    Answer::new(Outcome::Unavailable, Some("the ledger's answer does not fit the command".to_owned()))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;
    use crate::consensus::{Read, ReadError, RetryReason, StreamOrder, SubmitError, Submitted};
    use crate::domain::serial_code::SerialKey;
    use crate::proto::v1;
    use crate::transport::gateways::Secret;
    use crate::transport::ledger_node::ClusterNode;

    const LONG: Duration = Duration::from_secs(60);
    const ORDER: &str = "0192f0c1-2345-7abc-8def-0123456789ab";

    /// Takes every command, and has no answer to any.
    #[derive(Clone, Default)]
    struct Taker {
        /// The time that each submission was allowed.
        timeouts: Arc<parking_lot::Mutex<Vec<Duration>>>,
    }

    impl LedgerNode for Taker {
        type View = <ClusterNode as LedgerNode>::View;

        async fn submit(&self, _: Vec<Command>, within: Duration) -> Result<Submitted, SubmitError> {
            self.timeouts.lock().push(within);
            Ok(Submitted { term: 1, replies: Vec::new() })
        }

        async fn read(&self, _: Consistency, _: Duration) -> Result<Read<Self::View>, ReadError> {
            Err(ReadError::Retry { leader: None, reason: RetryReason::NoLeader })
        }

        fn client_address(&self, _: u64) -> Option<String> {
            None
        }
    }

    /// Sends this, and waits until the other end closes.
    async fn answer(address: &str, sent: &str) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(sent.as_bytes()).await.unwrap();
        let mut told = String::new();
        tokio::time::timeout(LONG, stream.read_to_string(&mut told)).await.unwrap().unwrap();
        told
    }

    fn notice() -> String {
        let body = format!(r#"{{"id":"inv-1","external_id":"{ORDER}","status":"PAID","amount":10000}}"#);
        let head = "POST /v1/webhooks/xendit HTTP/1.1\r\nhost: node\r\nconnection: close\r\nx-callback-token: token";
        format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len())
    }

    /// Why one is turned away that comes on its own, in a batch, and on a stream.
    async fn orders_turned_away(edge: &Edge<Taker>) -> [bool; 3] {
        let (account_id, series_code) = ("portal-1".to_owned(), "AAA".to_owned());
        let order = v1::PlaceOrderRequest { order_id: ORDER.to_owned(), account_id, series_code, quantity: 1 };
        let command = v1::Command { command: Some(v1::command::Command::PlaceOrder(order.clone())) };
        let batch = || v1::SubmitBatchRequest { batch_id: 1, commands: vec![command.clone(); 2] };
        let is_overloaded = |answer: &v1::SubmitBatchResponse| format!("{answer:?}").contains("OVERLOADED");
        let alone = edge.submit(vec![wire::validate::place_order(&order).unwrap()], LONG).await;
        [
            alone.is_err_and(|failure| failure.reason == Reason::Overloaded),
            is_overloaded(&edge.submit_batch(batch(), None, LONG).await),
            is_overloaded(&edge.submit_batch(batch(), Some(&StreamOrder::default()), LONG).await),
        ]
    }

    /// Serves webhooks until the sender is dropped.
    async fn serve(node: Taker, metrics: Arc<NoticeMetrics>) -> (String, Edge<Taker>, watch::Sender<bool>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let edge = Edge::start(node, SerialKey::from_bytes([7; 32]), Arc::new(|_| ())).unwrap();
        let gateways =
            Gateways { secrets: Secrets { midtrans: Vec::new(), xendit: vec![Secret::new("token")] }, midtrans_status: None };
        let (port, stop) = watch::channel(false);
        tokio::spawn(serve_webhooks(listener, edge.clone(), gateways, metrics, stop));
        (address, edge, port)
    }

    #[tokio::test]
    async fn a_payment_may_wait_for_consensus_no_longer_than_its_gateway_is_promised() {
        let node = Taker::default();
        let (address, _edge, _port) = serve(node.clone(), Arc::default()).await;
        answer(&address, &notice()).await;
        let timeouts = node.timeouts.lock();
        assert!(matches!(timeouts[..], [within] if within <= limits::WEBHOOK_ANSWER_WITHIN), "{timeouts:?}");
    }

    #[tokio::test]
    async fn while_notices_are_turned_away_new_orders_are_too() {
        let metrics = Arc::<NoticeMetrics>::default();
        let (address, edge, _port) = serve(Taker::default(), metrics.clone()).await;
        let mut under_way: Vec<_> = std::iter::from_fn(|| edge.room().enter(Kind::Notice)).collect();
        assert_eq!(under_way.len(), limits::WEBHOOK_NOTICES_MAX);

        let told = answer(&address, &notice()).await;
        assert!(told.starts_with("HTTP/1.1 503 ") && told.contains("retry-after: 1"), "{told}");
        let told: serde_json::Value = serde_json::from_str(told.split_once("\r\n\r\n").unwrap().1).unwrap();
        let error = &told["error"];
        assert_eq!((&error["reason"], &error["metadata"]["effect"]), (&"OVERLOADED".into(), &"retry".into()), "{told}");
        assert_eq!(metrics.turned_away.get(), 1);
        assert_eq!(orders_turned_away(&edge).await, [true; 3]);

        under_way.pop();
        assert_eq!(orders_turned_away(&edge).await, [false; 3]);
        assert!(!answer(&address, &notice()).await.contains("OVERLOADED"), "there is room for one");
    }

    #[tokio::test]
    async fn half_a_notice_that_is_given_up_for_another_is_told_to_come_again() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let take = |body: Body| async {
            let taken = take_in(body, Instant::now() + LONG, |_| panic!("half of it is read")).await;
            taken.expect_err("it did not come whole").response()
        };
        let bounds = connections::Bounds { connections_max: 1, kept_for: Duration::from_millis(50), ..connections::BOUNDS };
        let (_port, stop) = watch::channel(false);
        tokio::spawn(connections::serve(listener, Router::new().fallback(take), bounds, Arc::default(), stop));
        let told = answer(&address, "POST / HTTP/1.1\r\nhost: node\r\ncontent-length: 100\r\n\r\n{").await;
        assert!(told.starts_with("HTTP/1.1 503 ") && told.contains("retry-after: 1"), "{told}");
    }
}
