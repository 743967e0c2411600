//! A portal's webhook endpoint on loopback, with HTTPS. It notes how late each `order.paid` is.

use std::collections::HashSet;
use std::error::Error;
use std::fs;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde::Deserialize;
use stampede_base::clock;
use stampede_net::security::{
    Acceptor, KeyPair, NodeCertificates, Port, Tls, TlsMode, read_certificates,
};
use tokio::sync::oneshot;
use uuid::Uuid;

use crate::compare::system::eventually;
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::process;

#[derive(Deserialize)]
struct Webhook<'a> {
    r#type: &'a str,
    #[serde(borrow)]
    data: Event<'a>,
}

#[derive(Deserialize)]
struct Event<'a> {
    time_ms: u64,
    #[serde(borrow)]
    order_id: Option<&'a str>,
}

#[derive(Default)]
struct Received {
    /// An event may arrive twice, and counts once.
    orders: HashSet<Uuid>,
    lags_ms: Vec<u64>,
}

pub struct Receiver {
    received: Arc<Mutex<Received>>,
    /// Dropping this ends the server.
    _stop: oneshot::Sender<()>,
}

impl Receiver {
    /// Starts a receiver, and makes it the endpoint of the portal `bench`.
    pub async fn register(cluster: &Cluster) -> Result<Self, BenchError> {
        let acceptor = acceptor(cluster).map_err(|why| BenchError::failed("serving HTTPS", why))?;
        let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
        listener.set_nonblocking(true)?;
        let url = format!("https://{}/events", listener.local_addr()?);

        let received = Arc::<Mutex<Received>>::default();
        let serving = serve(listener, acceptor, received.clone());
        let (stop, stopped) = oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        // On the thread of the load, a response would wait for the buyers.
        std::thread::spawn(move || {
            runtime.block_on(async {
                tokio::select! {
                    result = serving => result.expect("the receiver accepts connections"),
                    _ = stopped => {}
                }
            });
        });

        let mut set = cluster.command(&["portal", "webhook", "set", "bench", &url]).await;
        set.args(["--allow-network", "127.0.0.1/32", "--ca-file", &cluster.path("certs/ca.crt")]);
        process::run(set).await?;
        Ok(Self { received, _stop: stop })
    }

    /// Waits for the webhooks of this many further orders, and returns their sorted lags.
    pub async fn take_lags_ms(&self, orders: u64) -> Result<Vec<u64>, BenchError> {
        eventually(async || {
            let count = self.received.lock().lags_ms.len() as u64;
            if count == orders {
                return Ok(());
            }
            Err(BenchError::failed("sending webhooks", format!("{count} of {orders} arrived")))
        })
        .await?;

        let mut lags_ms = std::mem::take(&mut self.received.lock().lags_ms);
        lags_ms.sort_unstable();
        Ok(lags_ms)
    }
}

/// The receiver has the nodes' certificate, which is valid for loopback.
fn acceptor(cluster: &Cluster) -> Result<Acceptor, Box<dyn Error>> {
    let read = |name| fs::read_to_string(cluster.path(&format!("certs/localhost/{name}")));
    let pair = KeyPair::from_pem(&read("tls.crt")?, &read("tls.key")?)?;
    let certificates = NodeCertificates::new(&pair, &read_certificates(&read("ca.crt")?)?)?;
    Ok(Acceptor::Node(Tls::new(certificates, TlsMode::Require), Port::Http, Arc::default()))
}

async fn serve(
    listener: std::net::TcpListener,
    acceptor: Acceptor,
    received: Arc<Mutex<Received>>,
) -> std::io::Result<()> {
    let listener = tokio::net::TcpListener::from_std(listener)?;
    loop {
        let (tcp, _) = listener.accept().await?;
        tcp.set_nodelay(true)?;
        let (stream, _) = acceptor.accept(tcp);

        let received = received.clone();
        let service = service_fn(move |request| receive(request, received.clone()));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

async fn receive(
    request: Request<Incoming>,
    received: Arc<Mutex<Received>>,
) -> Result<Response<Empty<Bytes>>, hyper::Error> {
    let body = request.into_body().collect().await?.to_bytes();
    let Webhook { r#type, data } = serde_json::from_slice(&body).expect("a webhook has an event");

    if r#type == "order.paid" {
        let order = data.order_id.and_then(|id| id.parse().ok()).expect("a paid order has an id");
        let mut received = received.lock();
        if received.orders.insert(order) {
            received.lags_ms.push(clock::unix_ms().saturating_sub(data.time_ms));
        }
    }
    Ok(Response::default())
}
