//! Closed-loop buyers: unary, batch and stream. Every order is placed, then paid, each
//! acknowledged.

use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use hyper_util::client::legacy::connect::HttpConnector;
use stampede::proto::v1;
use stampede::proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede::transport::security::{Connector, Dialer};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;
use tonic::transport::{Channel, Endpoint};
use uuid::Uuid;

use super::failed::BenchError;

/// HTTP/2 flow-control windows, bytes: a batch of a thousand answers fits.
const HTTP2_WINDOW_BYTES: u32 = 4 << 20;

pub fn lazy_channel(address: &str) -> Channel {
    endpoint(address).connect_lazy()
}

pub fn lazy_channel_with(address: &str, dialer: Dialer) -> Channel {
    let mut tcp = HttpConnector::new();
    tcp.set_nodelay(true);
    endpoint(address).connect_with_connector_lazy(Connector::Tcp(tcp, dialer))
}

fn endpoint(address: &str) -> Endpoint {
    Endpoint::from_shared(format!("http://{address}"))
        .expect("address")
        .tcp_nodelay(true)
        .initial_stream_window_size(HTTP2_WINDOW_BYTES)
        .initial_connection_window_size(HTTP2_WINDOW_BYTES)
}

pub async fn channels(address: &str, count: usize) -> Vec<Channel> {
    (0..count).map(|_| lazy_channel(address)).collect()
}

pub struct Buyer;

impl Buyer {
    pub fn order() -> v1::PlaceOrderRequest {
        v1::PlaceOrderRequest {
            order_id: Uuid::now_v7().to_string(),
            // With roles, the portal `bench` owns this account.
            account_id: "bench.a".into(),
            series_code: "BEN".into(),
            quantity: 2,
        }
    }

    pub fn payment(order_id: &str) -> v1::RecordPaymentRequest {
        v1::RecordPaymentRequest {
            gateway: "bench".into(),
            payment_id: order_id.into(),
            order_id: order_id.into(),
            amount_idr: 20_000,
            ..Default::default()
        }
    }
}

/// Results of one measurement window.
#[derive(Default)]
pub struct Window {
    orders: u64,
    length: Duration,
    latencies_us: Vec<u64>,
}

impl Window {
    pub fn orders_per_second(&self) -> f64 {
        self.orders as f64 / self.length.as_secs_f64()
    }

    pub fn latency_ms(&self, percentile: usize) -> f64 {
        self.latencies_us.get(self.latencies_us.len() * percentile / 100).map_or(0.0, |us| *us as f64 / 1e3)
    }

    pub fn extend(&mut self, other: Self) {
        (self.orders, self.length) = (self.orders + other.orders, self.length + other.length);
        self.latencies_us.extend(other.latencies_us);
        self.latencies_us.sort_unstable();
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>10.0} {:>9.2} {:>9.2}", self.orders_per_second(), self.latency_ms(50), self.latency_ms(99))
    }
}

/// Runs `callers` copies of `call` for `length`; a call returns how many orders it finished. The
/// first that fails ends all.
async fn window<F, Fut>(callers: usize, length: Duration, make: impl Fn(usize) -> F) -> Result<Window, BenchError>
where
    F: FnMut() -> Fut + Send + 'static,
    Fut: Future<Output = Result<u64, BenchError>> + Send + 'static,
{
    let start = Instant::now();
    let (orders, is_over) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
    let mut tasks = Vec::new();
    for caller in 0..callers {
        let (orders, is_over, mut call) = (orders.clone(), is_over.clone(), make(caller));
        tasks.push(tokio::spawn(async move {
            let mut latencies_us = Vec::new();
            while start.elapsed() < length && !is_over.load(Ordering::Relaxed) {
                let begun = Instant::now();
                let finished = call().await.inspect_err(|_| is_over.store(true, Ordering::Relaxed))?;
                orders.fetch_add(finished, Ordering::Relaxed);
                latencies_us.push(u64::try_from(begun.elapsed().as_micros()).expect("a window of seconds"));
            }
            Ok::<_, BenchError>(latencies_us)
        }));
    }
    let mut latencies_us = Vec::new();
    for task in tasks {
        latencies_us.extend(task.await.expect("caller ends")?);
    }
    latencies_us.sort_unstable();
    Ok(Window { orders: orders.load(Ordering::Relaxed), length: start.elapsed(), latencies_us })
}

/// One order a call; the latency is that of placing and paying together.
pub async fn unary(channels: &[Channel], in_flight: usize, length: Duration) -> Result<Window, BenchError> {
    unary_in_roles(channels, channels, in_flight, length).await
}

fn client_of(channels: &[Channel], caller: usize) -> IssuanceServiceClient<Channel> {
    IssuanceServiceClient::new(channels[caller % channels.len()].clone())
}

/// Like [`unary`], with separate connections for orders and for payments.
pub async fn unary_in_roles(
    portal: &[Channel],
    clerk: &[Channel],
    in_flight: usize,
    length: Duration,
) -> Result<Window, BenchError> {
    window(in_flight, length, |caller| {
        let clients = (client_of(portal, caller), client_of(clerk, caller));
        move || {
            let (mut portal, mut clerk) = clients.clone();
            async move {
                let order = Buyer::order();
                let payment = Buyer::payment(&order.order_id);
                portal.place_order(order).await.map_err(|status| BenchError::call("an order", &status))?;
                let paid = clerk.record_payment(payment).await.map_err(|status| BenchError::call("a payment", &status))?;
                assert_eq!(paid.get_ref().outcome(), v1::PaymentOutcome::Applied);
                Ok(1)
            }
        }
    })
    .await
}

fn commands(count: usize) -> (Vec<v1::Command>, Vec<v1::Command>) {
    use v1::command::Command::{PlaceOrder, RecordPayment};
    let orders: Vec<_> = (0..count).map(|_| Buyer::order()).collect();
    let payments =
        orders.iter().map(|order| v1::Command { command: Some(RecordPayment(Buyer::payment(&order.order_id))) }).collect();
    (orders.into_iter().map(|order| v1::Command { command: Some(PlaceOrder(order)) }).collect(), payments)
}

fn all_done(answer: &v1::SubmitBatchResponse) -> Result<(), BenchError> {
    for result in &answer.results {
        if let Some(v1::command_result::Result::Error(error)) = &result.result {
            let code = Code::from_i32(error.code);
            return Err(BenchError::of("a command of a batch", code, format!("{code:?} {} {}", error.reason, error.message)));
        }
    }
    Ok(())
}

/// `size` orders are placed in one call, then paid in one call.
pub async fn batches(channels: &[Channel], callers: usize, size: usize, length: Duration) -> Result<Window, BenchError> {
    batches_in_roles(channels, channels, callers, size, length).await
}

/// Like [`batches`], with separate connections for orders and for payments.
pub async fn batches_in_roles(
    portal: &[Channel],
    clerk: &[Channel],
    callers: usize,
    size: usize,
    length: Duration,
) -> Result<Window, BenchError> {
    window(callers, length, |caller| {
        let clients = (client_of(portal, caller), client_of(clerk, caller));
        move || {
            let (portal, clerk) = clients.clone();
            async move {
                let (orders, payments) = commands(size);
                for (mut client, commands) in [(portal, orders), (clerk, payments)] {
                    let request = v1::SubmitBatchRequest { batch_id: 0, commands };
                    let answer = client.submit_batch(request).await.map_err(|status| BenchError::call("a batch", &status))?;
                    all_done(answer.get_ref())?;
                }
                Ok(size as u64)
            }
        }
    })
    .await
}

/// Like [`batches`], but over `streams` streams, each with `in_flight` concurrent requests of
/// `size` commands.
pub async fn streams(
    channels: &[Channel],
    streams: usize,
    in_flight: usize,
    size: usize,
    length: Duration,
) -> Result<Window, BenchError> {
    let mut lanes = Vec::new();
    for stream in 0..streams {
        lanes.push(BatchStream::open(client_of(channels, stream)).await?);
    }
    window(streams * in_flight, length, |caller| {
        let lane = lanes[caller % lanes.len()].clone();
        move || {
            let lane = lane.clone();
            async move {
                let (orders, payments) = commands(size);
                for commands in [orders, payments] {
                    all_done(&lane.submit(commands).await?)?;
                }
                Ok(size as u64)
            }
        }
    })
    .await
}

/// One stream, and the callers that are waiting for its responses.
#[derive(Clone)]
struct BatchStream {
    requests: mpsc::Sender<v1::SubmitBatchRequest>,
    waiting: Arc<Mutex<HashMap<u64, oneshot::Sender<v1::SubmitBatchResponse>>>>,
    next_id: Arc<AtomicU64>,
}

impl BatchStream {
    async fn open(mut client: IssuanceServiceClient<Channel>) -> Result<Self, BenchError> {
        let (requests, outgoing) = mpsc::channel(1);
        let opened = client.submit_stream(ReceiverStream::new(outgoing)).await;
        let mut answers = opened.map_err(|status| BenchError::call("a stream", &status))?.into_inner();
        let lane = Self { requests, waiting: Arc::default(), next_id: Arc::default() };
        let waiting = lane.waiting.clone();
        tokio::spawn(async move {
            while let Ok(Some(answer)) = answers.message().await {
                let asked = waiting.lock().expect("no panic").remove(&answer.batch_id).expect("a request of this id");
                // Nobody waits at the end of a window.
                let _ = asked.send(answer);
            }
            // Dropping the senders tells the remaining callers that the stream has ended.
            waiting.lock().expect("no panic").clear();
        });
        Ok(lane)
    }

    async fn submit(&self, commands: Vec<v1::Command>) -> Result<v1::SubmitBatchResponse, BenchError> {
        let ended = || BenchError::of("a stream", Code::Unavailable, "it has ended".into());
        let batch_id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let (asked, answer) = oneshot::channel();
        self.waiting.lock().expect("no panic").insert(batch_id, asked);
        self.requests.send(v1::SubmitBatchRequest { batch_id, commands }).await.map_err(|_| ended())?;
        answer.await.map_err(|_| ended())
    }
}
