//! HTTP server of the metrics port: `/metrics`, `/livez`, `/readyz` and `/startupz`.
//!
//! It is read-only and exposes no secrets.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use stampede_base::descriptors::Share;
use stampede_transport::Listener;
use stampede_transport::connection::protocols;
use tokio::sync::watch;

use super::health::Check;
use super::metrics::{Metrics, Observed};

const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// A process that has metrics and probes: a node or a sealer.
pub trait Monitored: Send + Sync + 'static {
    /// Returns the metrics page. It may block.
    fn page(self: Arc<Self>) -> Result<String, String>;
    /// Returns the checks of `/readyz`. `/startupz` has only the one named `started`.
    fn checks(&self) -> Vec<Check>;
}

impl<O: Observed> Monitored for Metrics<O> {
    fn page(self: Arc<Self>) -> Result<String, String> {
        self.render()
    }

    fn checks(&self) -> Vec<Check> {
        self.readiness()
    }
}

/// Serves until `stop` completes.
///
/// # Errors
/// None: a failed `accept` is retried.
pub async fn serve<M: Monitored>(
    listener: Listener,
    process: Arc<M>,
    stop: impl Future<Output = ()> + Send + 'static,
) -> std::io::Result<()> {
    let router = Router::new()
        .route("/metrics", get(metrics_page::<M>))
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(readyz::<M>))
        .route("/startupz", get(startupz::<M>))
        .with_state(process);

    let (stopping, stopped) = watch::channel(false);
    let signal = async {
        stop.await;
        stopping.send_replace(true);
    };
    tokio::join!(signal, protocols::serve(listener, Share::METRICS_PORT, router, stopped));
    Ok(())
}

async fn metrics_page<M: Monitored>(State(process): State<Arc<M>>) -> Response {
    // Rendering reads the ledger, so it must not block a worker thread.
    let rendered = tokio::task::spawn_blocking(move || process.page()).await;
    match rendered.map_err(|error| error.to_string()).and_then(|page| page) {
        Ok(page) => {
            ([(header::CONTENT_TYPE, OPENMETRICS), (header::CACHE_CONTROL, "no-store")], page)
                .into_response()
        }
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
    }
}

async fn readyz<M: Monitored>(
    State(process): State<Arc<M>>,
    Query(query): Query<HashMap<String, String>>,
) -> Response {
    let excluded: Vec<&str> =
        query.get("exclude").map(|names| names.split(',').collect()).unwrap_or_default();
    probe_response("readyz", process.checks(), &excluded, query.contains_key("verbose"))
}

/// Checks only that the process has started, so it keeps passing once it has passed.
async fn startupz<M: Monitored>(
    State(process): State<Arc<M>>,
    Query(query): Query<HashMap<String, String>>,
) -> Response {
    let checks = process.checks().into_iter().filter(|check| check.name == "started").collect();
    probe_response("startupz", checks, &[], query.contains_key("verbose"))
}

/// Always lists failing checks, and lists passing checks only if `is_verbose`.
fn probe_response(
    probe: &str,
    checks: Vec<Check>,
    excluded: &[&str],
    is_verbose: bool,
) -> Response {
    let mut text = String::new();
    let mut is_ok = true;
    for check in checks {
        let is_excluded = excluded.contains(&check.name);
        is_ok &= check.is_ok || is_excluded;
        match (is_excluded, check.is_ok) {
            (true, _) if is_verbose => text.push_str(&format!("[+]{} excluded: ok\n", check.name)),
            (false, true) if is_verbose => text.push_str(&format!("[+]{} ok\n", check.name)),
            (false, false) => {
                text.push_str(&format!("[-]{} failed: {}\n", check.name, check.detail))
            }
            _ => {}
        }
    }
    let (code, result) = if is_ok {
        (StatusCode::OK, "passed")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "failed")
    };
    if text.is_empty() {
        return (code, "ok\n").into_response();
    }
    (code, format!("{text}{probe} check {result}\n")).into_response()
}
