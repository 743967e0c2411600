//! Open-loop load: buyers arrive whether or not earlier ones were served.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use hyper::HeaderMap;
use prost::Message;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinSet;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::client::Client;
use crate::load::orders::{self, PaymentResponse};
use crate::load::{Window, realistic};
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;

/// Number of portals, each with one connection: enough that HTTP/2's stream limit alone does not
/// throttle them.
pub const PORTALS: usize = 32;
const GATEWAY_CONNECTIONS: usize = 8;
const TICK: Duration = Duration::from_millis(5);
/// The queues fill during this time, so it does not count towards the goodput.
const RAMP_UP: Duration = Duration::from_secs(3);
const PAYMENT_RETRY_PAUSE: Duration = Duration::from_millis(100);
const PAYMENT_TIME_MAX: Duration = Duration::from_secs(60);

/// A gateway is another machine, so its calls must not wait for the portals' tasks.
static GATEWAY: LazyLock<Runtime> = LazyLock::new(|| {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime")
});

/// The result of one rush.
pub struct Outcome {
    /// Orders issued per second while buyers arrived.
    pub goodput: f64,
    /// The time from the first attempt of each payment until its stamps were issued.
    pub payments: Window,
    pub counts: Arc<Counts>,
}

#[derive(Debug, Default)]
pub struct Counts {
    pub issued: AtomicU64,
    /// Buyers who left because their portal was backing off.
    pub held_back: AtomicU64,
    pub orders_shed: AtomicU64,
    /// Orders that met a broken connection or a deadline.
    pub orders_failed: AtomicU64,
    pub payments_shed: AtomicU64,
}

/// How portals respond to `RetryInfo`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackoffPolicy {
    /// After a rejection, the portal sends no new order until the retry delay has passed.
    HoldsBack,
    /// The portal ignores the delay and sends every order.
    Deaf,
}

/// Circuit breaker that decides whether a portal sends new orders (Nygard, *Release It!*).
enum Breaker {
    Passing,
    TrippedUntil(Instant),
    /// One order was sent to see whether it is taken.
    Probing,
}

#[derive(Clone)]
struct Portal {
    client: Arc<Client>,
    breaker: Arc<Mutex<Breaker>>,
    policy: BackoffPolicy,
}

impl Portal {
    fn new(client: Arc<Client>, policy: BackoffPolicy) -> Self {
        Self { client, breaker: Arc::new(Mutex::new(Breaker::Passing)), policy }
    }

    fn sends(&self) -> bool {
        let mut breaker = self.breaker.lock().expect("no panic");
        match *breaker {
            Breaker::Passing => true,
            Breaker::TrippedUntil(until) if Instant::now() >= until => {
                *breaker = Breaker::Probing;
                true
            }
            Breaker::TrippedUntil(_) | Breaker::Probing => false,
        }
    }

    fn record_response(&self, headers: &HeaderMap) {
        if self.policy == BackoffPolicy::Deaf {
            return;
        }
        let retry_delay = Status::from_header_map(headers)
            .and_then(|status| status.get_details_retry_info()?.retry_delay);
        let mut breaker = self.breaker.lock().expect("no panic");
        match retry_delay {
            Some(delay) => *breaker = Breaker::TrippedUntil(Instant::now() + delay),
            None if matches!(*breaker, Breaker::Probing) => *breaker = Breaker::Passing,
            None => {}
        }
    }
}

/// The portals and the gateway, each with connections of its own.
pub struct Rush {
    portals: Vec<Portal>,
    gateway: Vec<Arc<Client>>,
}

impl Rush {
    pub async fn at_leader(cluster: &Cluster, policy: BackoffPolicy) -> Result<Self, BenchError> {
        let portals = Client::many(cluster, PORTALS, &Handle::current()).await?;
        Ok(Self {
            portals: portals.into_iter().map(|client| Portal::new(client, policy)).collect(),
            gateway: Client::many(cluster, GATEWAY_CONNECTIONS, GATEWAY.handle()).await?,
        })
    }

    /// Generates `per_second` buyers until `end`, whether or not earlier ones were served. A buyer
    /// whose order fails leaves. A payment is retried until it is accepted.
    pub async fn run(
        self,
        per_second: f64,
        end: impl Future<Output = ()>,
    ) -> Result<Outcome, BenchError> {
        let counts = Arc::new(Counts::default());
        let issued = || counts.issued.load(Ordering::Relaxed);
        let start = Instant::now();
        let mut end = std::pin::pin!(end);
        let mut ticks = tokio::time::interval(TICK);
        let mut buyers = JoinSet::new();
        let mut arrived = 0;
        let mut after_ramp_up = None;
        let mut payments = Vec::new();

        while end.as_mut().now_or_never().is_none() {
            ticks.tick().await;
            while arrived < (start.elapsed().as_secs_f64() * per_second) as usize {
                let portal = &self.portals[arrived % self.portals.len()];
                let gateway = &self.gateway[arrived % self.gateway.len()];
                arrived += 1;
                if portal.sends() {
                    buyers.spawn(buy_once(portal.clone(), gateway.clone(), counts.clone()));
                } else {
                    counts.held_back.fetch_add(1, Ordering::Relaxed);
                }
            }
            while let Some(bought) = buyers.try_join_next() {
                payments.extend(bought.expect("no panic")?);
            }
            if start.elapsed() >= RAMP_UP {
                after_ramp_up.get_or_insert((Instant::now(), issued()));
            }
        }

        let (since, before) = after_ramp_up.unwrap_or((start, 0));
        let goodput = (issued() - before) as f64 / since.elapsed().as_secs_f64();
        while let Some(bought) = buyers.join_next().await {
            payments.extend(bought.expect("no panic")?);
        }

        let passes: Vec<_> = payments.into_iter().map(|took| Duration::ZERO..took).collect();
        Ok(Outcome { goodput, payments: Window::from_passes(&passes, 1, Duration::ZERO), counts })
    }
}

fn code_in(headers: &HeaderMap) -> Option<Code> {
    headers.get(Status::GRPC_STATUS).map(|code| Code::from_bytes(code.as_bytes()))
}

/// Returns the latency of the payment, if the order was placed.
async fn buy_once(
    portal: Portal,
    gateway: Arc<Client>,
    counts: Arc<Counts>,
) -> Result<Option<Duration>, BenchError> {
    let (order, payment) = realistic::new_sale();
    let (_, headers) =
        portal.client.exchange(orders::PLACE_ORDER, &order).await.unwrap_or_default();
    portal.record_response(&headers);

    let code = code_in(&headers);
    if code != Some(Code::Ok) {
        let is_shed = code == Some(Code::ResourceExhausted);
        let counter = if is_shed { &counts.orders_shed } else { &counts.orders_failed };
        counter.fetch_add(1, Ordering::Relaxed);
        return Ok(None);
    }

    GATEWAY.spawn(pay(gateway, payment, counts)).await.expect("no panic").map(Some)
}

/// Returns the time until the payment was accepted.
async fn pay(
    gateway: Arc<Client>,
    payment: impl Message,
    counts: Arc<Counts>,
) -> Result<Duration, BenchError> {
    let begun = Instant::now();
    while begun.elapsed() < PAYMENT_TIME_MAX {
        let (response, headers) =
            gateway.exchange(orders::RECORD_PAYMENT, &payment).await.unwrap_or_default();
        if let (Some(response), Some(Code::Ok)) = (response, code_in(&headers)) {
            let paid = PaymentResponse::decode(response).expect("a valid response");
            paid.check().map_err(|status| BenchError::call("a payment", &status))?;
            counts.issued.fetch_add(1, Ordering::Relaxed);
            return Ok(begun.elapsed());
        }

        let is_shed = code_in(&headers) == Some(Code::ResourceExhausted);
        counts.payments_shed.fetch_add(is_shed.into(), Ordering::Relaxed);
        tokio::time::sleep(PAYMENT_RETRY_PAUSE).await;
    }
    Err(BenchError::failed("a payment", format!("not accepted within {PAYMENT_TIME_MAX:?}")))
}
