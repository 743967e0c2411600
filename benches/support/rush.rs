//! Open-loop load: buyers arrive whether or not earlier ones were served.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use hyper::HeaderMap;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use crate::load::grpc::Connection;
use crate::load::orders;

/// Number of portals, each with one connection: enough that HTTP/2's stream limit alone does not
/// throttle them.
pub const PORTALS: usize = 32;

/// Outcomes of the buyers in one rush.
#[derive(Default)]
pub struct Rush {
    pub issued: AtomicU64,
    /// Buyers who left because their portal was backing off.
    pub held_back: AtomicU64,
    /// New orders, and payments, that were shed.
    pub orders_shed: AtomicU64,
    pub payments_shed: AtomicU64,
    /// Anything else, such as a deadline.
    pub failed: AtomicU64,
    /// Orders issued per second during the last three quarters of the arrivals. This excludes the
    /// filling and draining of the queue, when there is less to issue.
    pub goodput: Mutex<f64>,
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
    connection: Connection,
    breaker: Arc<Mutex<Breaker>>,
    policy: BackoffPolicy,
}

impl Portal {
    fn new(connection: Connection, policy: BackoffPolicy) -> Self {
        Self { connection, breaker: Arc::new(Mutex::new(Breaker::Passing)), policy }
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

/// Generates `per_second` buyers, whether or not earlier ones were served. A buyer whose order is
/// shed leaves. A buyer whose order is placed retries the payment until it is accepted, over the
/// gateway's connections and not the portals'. Returns when all have finished.
pub async fn rush(
    portals: Vec<Connection>,
    gateway: &[Connection],
    per_second: f64,
    length: Duration,
    manners: BackoffPolicy,
) -> Arc<Rush> {
    const TICK: Duration = Duration::from_millis(5);
    let portals: Vec<_> =
        portals.into_iter().map(|connection| Portal::new(connection, manners)).collect();
    let seen = Arc::new(Rush::default());
    let start = Instant::now();
    let mut buyers = tokio::task::JoinSet::new();
    let mut came = 0_u64;
    let mut at_quarter = None;
    let mut ticks = tokio::time::interval(TICK);
    while start.elapsed() < length {
        ticks.tick().await;
        while came < (start.elapsed().as_secs_f64() * per_second) as u64 {
            let portal = &portals[came as usize % portals.len()];
            let gateway = &gateway[came as usize % gateway.len()];
            came += 1;
            if !portal.sends() {
                seen.held_back.fetch_add(1, Ordering::Relaxed);
                continue;
            }
            buyers.spawn(buy_once(portal.clone(), gateway.clone(), seen.clone()));
        }
        while buyers.try_join_next().is_some() {}
        if start.elapsed() >= length / 4 {
            at_quarter.get_or_insert((start.elapsed(), seen.issued.load(Ordering::Relaxed)));
        }
    }
    if let Some((since, before)) = at_quarter {
        let issued = seen.issued.load(Ordering::Relaxed) - before;
        *seen.goodput.lock().expect("no panic") =
            issued as f64 / (start.elapsed() - since).as_secs_f64();
    }
    while buyers.join_next().await.is_some() {}
    seen
}

async fn buy_once(portal: Portal, gateway: Connection, seen: Arc<Rush>) {
    const PAYMENT_TRIES_MAX: usize = 20;
    let order = orders::new_order();
    let (_, headers) =
        portal.connection.exchange(orders::PLACE_ORDER, &order).await.unwrap_or_default();
    portal.record_response(&headers);
    match headers.get(Status::GRPC_STATUS).map(|code| Code::from_bytes(code.as_bytes())) {
        Some(Code::Ok) => {}
        Some(Code::ResourceExhausted) => {
            seen.orders_shed.fetch_add(1, Ordering::Relaxed);
            return;
        }
        _ => {
            seen.failed.fetch_add(1, Ordering::Relaxed);
            return;
        }
    }
    for _ in 0..PAYMENT_TRIES_MAX {
        match gateway.call(orders::RECORD_PAYMENT, &orders::payment(&order.order_id)).await {
            Ok(()) => {
                seen.issued.fetch_add(1, Ordering::Relaxed);
                return;
            }
            Err(status) if status.code() == Code::ResourceExhausted => {
                seen.payments_shed.fetch_add(1, Ordering::Relaxed);
                tokio::time::sleep(Duration::from_millis(250)).await;
            }
            Err(_) => {}
        }
    }
    seen.failed.fetch_add(1, Ordering::Relaxed);
}
