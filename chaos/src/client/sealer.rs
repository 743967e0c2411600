//! The client of one sealer, written from `docs/integrate/documents.md`.
//!
//! Each upload has its own connection, so a broken connection shows that the sealer was handling
//! that upload.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use hyper::StatusCode;
use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use hyper::http::response::Parts;
use hyper_util::client::legacy;
use hyper_util::rt::TokioExecutor;
use parking_lot::Mutex;
use serde_json::Value;
use stampede_chaos_history::wire::uploads::{CONNECTION_BROKEN, Response, Upload};
use stampede_chaos_network::{Connector, Dialer};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::CONNECTION_REFUSED;
use super::classify::was_never_sent;
use crate::limits;

pub struct SealerClient {
    address: String,
    http: legacy::Client<Connector, Full<Bytes>>,
    /// Has one receiver for each upload in flight, and signals each new one.
    uploads: watch::Sender<()>,
    /// The duration of the latest upload that was served.
    latency: Mutex<Duration>,
    broken: AtomicU64,
}

impl SealerClient {
    pub fn new(address: String) -> Self {
        let http = legacy::Client::builder(TokioExecutor::new())
            .pool_max_idle_per_host(0)
            .build(Connector(Dialer::default()));
        Self {
            address,
            http,
            uploads: watch::Sender::new(()),
            latency: Mutex::default(),
            broken: AtomicU64::new(0),
        }
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    /// Whether the readiness probe at the address `metrics` succeeds.
    pub async fn is_ready(&self, metrics: &str) -> bool {
        let uri = format!("http://{metrics}/readyz").parse().expect("the tool chose the address");
        matches!(timeout(limits::ADMIN_DEADLINE, self.http.get(uri)).await, Ok(Ok(response)) if response.status().is_success())
    }

    /// The number of uploads whose connection has broken.
    pub fn broken(&self) -> u64 {
        self.broken.load(Ordering::Relaxed)
    }

    /// Returns when an upload is in flight, about `percent` of the way to its response.
    pub async fn wait_mid_request(&self, percent: u32) {
        let mut started = self.uploads.subscribe();
        // This function holds one receiver itself, so only further receivers are uploads.
        let is_busy = || self.uploads.receiver_count() > 1;
        loop {
            started.mark_unchanged();
            if !is_busy() {
                started.changed().await.expect("this holds the sender");
            }
            let latency = *self.latency.lock();
            sleep(latency.min(limits::KILL_DELAY_MAX) * percent / 100).await;
            if is_busy() {
                return;
            }
        }
    }

    /// Sends the request once. `key` is the value of `Authorization`.
    pub fn send<'a>(
        &'a self,
        upload: &'a Upload,
        key: Option<&'a HeaderValue>,
    ) -> BoxFuture<'a, Response> {
        Box::pin(async move {
            let _in_flight = self.uploads.subscribe();
            let began = Instant::now();
            self.uploads.send_replace(());
            let late = || Response { reason: "NO_RESPONSE".to_owned(), ..Response::default() };
            let response = timeout(limits::UPLOAD_DEADLINE, self.exchange(upload, key))
                .await
                .unwrap_or_else(|_| late());
            if response.status == u32::from(StatusCode::OK.as_u16()) {
                *self.latency.lock() = began.elapsed();
            }
            response
        })
    }

    async fn exchange(&self, upload: &Upload, key: Option<&HeaderValue>) -> Response {
        let mut request =
            hyper::Request::post(format!("http://{}{}", self.address, target(upload)));
        if let Some(key) = key {
            request = request.header(AUTHORIZATION, key);
        }
        if !upload.idempotency_key.is_empty() {
            request = request.header("idempotency-key", upload.idempotency_key.as_str());
        }
        let request = request
            .header(CONTENT_TYPE, "application/pdf")
            .body(Full::new(upload.original.clone().into()));
        let (head, body) =
            match self.http.request(request.expect("the tool's ids need no escaping")).await {
                Ok(response) => response.into_parts(),
                Err(error) if error.is_connect() && was_never_sent(&error) => {
                    return Response {
                        reason: CONNECTION_REFUSED.to_owned(),
                        effect: "retry".to_owned(),
                        ..Response::default()
                    };
                }
                Err(_) => return self.note_broken(),
            };
        let body = Limited::new(body, limits::MESSAGE_BYTES_MAX).collect().await;
        body.map_or_else(|_| self.note_broken(), |body| response(&head, &body.to_bytes()))
    }

    fn note_broken(&self) -> Response {
        self.broken.fetch_add(1, Ordering::Relaxed);
        Response { reason: CONNECTION_BROKEN.to_owned(), ..Response::default() }
    }
}

/// The path and the query.
fn target(Upload { account, order_id, reference, is_preview, options, .. }: &Upload) -> String {
    let source = if order_id.is_empty() {
        format!("accounts/{account}")
    } else {
        format!("orders/{order_id}")
    };
    let reference = (!reference.is_empty()).then(|| format!("document_ref={reference}"));
    let options = (!options.is_empty()).then(|| options.clone());
    let query: Vec<String> = [reference, is_preview.then(|| "preview=true".to_owned()), options]
        .into_iter()
        .flatten()
        .collect();
    format!("/v1/{source}/documents{}{}", if query.is_empty() { "" } else { "?" }, query.join("&"))
}

fn response(head: &Parts, body: &[u8]) -> Response {
    let status = head.status.as_u16().into();
    if head.status != StatusCode::OK {
        let problem: Value = serde_json::from_slice(body).unwrap_or_default();
        let [reason, effect] =
            ["reason", "effect"].map(|key| problem[key].as_str().unwrap_or_default().to_owned());
        return Response { status, reason, effect, ..Response::default() };
    }
    let header = |name| {
        head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned()
    };
    let [code, order_id, sha256] =
        ["stampede-code", "stampede-order-id", "stampede-sha256"].map(header);
    let recovery_receipt = header("stampede-recovery-receipt");
    Response {
        status,
        code,
        order_id,
        sha256,
        recovery_receipt,
        file: body.to_vec(),
        ..Response::default()
    }
}
