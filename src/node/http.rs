//! HTTP server of the metrics port: `/metrics`, `/livez`, `/readyz` and `/startupz`.
//!
//! It is read-only. The metrics show the revenue, so a scrape may need a [`MetricsToken`]. The
//! probes never need one, and idle connections cannot delay them.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use stampede_base::descriptors::Share;
use stampede_config::metrics_token::MetricsToken;
use stampede_health::Check;
use stampede_net::{ConnectionLimits, HTTP1_LIMITS, Http1Server, Listener};
use tokio::sync::watch;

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

/// Serves until `stop` completes. Without a `token`, any client may read the metrics.
///
/// # Errors
/// None: a failed `accept` is retried.
pub async fn serve<M: Monitored>(
    listener: Listener,
    process: Arc<M>,
    token: Option<MetricsToken>,
    stop: impl Future<Output = ()> + Send + 'static,
) -> std::io::Result<()> {
    if let Some(problem) = token.as_ref().and_then(MetricsToken::problem) {
        tracing::warn!(event = "configuration", "{problem}");
    }

    let scrape = move |State(process): State<Arc<M>>, headers: HeaderMap| {
        metrics_page(process, token.clone(), headers)
    };
    let router = Router::new()
        .route("/metrics", get(scrape))
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(readyz::<M>))
        .route("/startupz", get(startupz::<M>))
        .with_state(process);

    let (stopping, stopped) = watch::channel(false);
    let signal = async {
        stop.await;
        stopping.send_replace(true);
    };
    let connections_max = HTTP1_LIMITS.connections_max.min(Share::METRICS_PORT.count());
    let limits = ConnectionLimits { connections_max, ..HTTP1_LIMITS };
    let server = Http1Server::new(limits, || (), stopped);
    tokio::join!(signal, server.run_evicting(listener, router));
    Ok(())
}

async fn metrics_page<M: Monitored>(
    process: Arc<M>,
    token: Option<MetricsToken>,
    headers: HeaderMap,
) -> Response {
    // Reading the token's file and the ledger must not block a worker thread.
    let responded = tokio::task::spawn_blocking(move || {
        let given = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        if let Some(token) = token
            && let Err(needs) = token.check(given.unwrap_or_default())
        {
            let challenge = [(header::WWW_AUTHENTICATE, "Bearer")];
            let text = format!("{needs}: see docs/operate/monitoring.md\n");
            return (StatusCode::UNAUTHORIZED, challenge, text).into_response();
        }

        let kind = [(header::CONTENT_TYPE, OPENMETRICS), (header::CACHE_CONTROL, "no-store")];
        process.page().map_or_else(server_error, |page| (kind, page).into_response())
    });
    responded.await.unwrap_or_else(server_error)
}

fn server_error(error: impl std::fmt::Display) -> Response {
    (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response()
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
