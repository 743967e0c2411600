//! Metrics page of a sealer. `cluster-config/monitoring/sealer-metrics.md` documents it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, text};
use prometheus_client::registry::Registry;
use stampede_base::counters::Latencies;
use stampede_operations::http::Monitored as _;
use stampede_operations::metrics::page::{Page, as_f64};
use stampede_operations::metrics::process;
use stampede_transport::errors::{Effect, Reason};
use stampede_transport::security::Validity;

use super::keys::Keys;
use super::problems;
use super::state::Sealer;

const OK: &str = "OK";
const STAMP: &str = "stamp";
const PREVIEW: &str = "preview";

/// Requests that have ended.
pub(super) struct Requests {
    /// By kind and reason.
    counts: Mutex<BTreeMap<(&'static str, &'static str), u64>>,
    durations: Latencies,
}

impl Requests {
    /// Every reason that an alert may watch starts at 0. A node's refusals appear when they occur.
    pub(super) fn new() -> Self {
        let faults = Reason::ALL.iter().filter(|reason| {
            reason.effect() == Effect::Retry || **reason == Reason::OutcomeUnknown
        });
        let reasons = faults.map(|reason| reason.name()).chain(problems::reasons()).chain([OK]);
        let counts =
            reasons.flat_map(|reason| [((STAMP, reason), 0), ((PREVIEW, reason), 0)]).collect();
        Self { counts: Mutex::new(counts), durations: Latencies::default() }
    }

    pub(super) fn record(&self, is_preview: bool, error: Option<&'static str>, duration: Duration) {
        *self
            .counts
            .lock()
            .entry((if is_preview { PREVIEW } else { STAMP }, error.unwrap_or(OK)))
            .or_default() += 1;
        self.durations.record(duration);
    }
}

pub(super) fn render(sealer: Arc<Sealer>) -> Result<String, String> {
    let mut registry = Registry::default();
    let mut page = String::new();
    registry.register_collector(Box::new(Scrape(sealer)));
    text::encode(&mut page, &registry).map_err(|error| error.to_string())?;
    Ok(page)
}

struct Scrape(Arc<Sealer>);

impl fmt::Debug for Scrape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scrape").finish_non_exhaustive()
    }
}

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder) -> fmt::Result {
        let Self(sealer) = self;
        let mut page = Page::new(encoder);
        let counts = sealer.requests.counts.lock().clone();
        page.counters(
            "stampede_sealer_requests",
            "Requests to stamp or preview a document, by the reason of their error, or OK",
            counts
                .into_iter()
                .map(|((kind, reason), count)| ([("kind", kind), ("reason", reason)], count)),
        )?;
        page.latencies(
            "stampede_sealer_request_duration_seconds",
            "Time from a request's headers to those of its response, including the upload",
            &sealer.requests.durations,
        )?;
        page.gauge(
            "stampede_sealer_in_flight",
            "Requests that are admitted and not yet sent",
            sealer.budget.in_flight() as u64,
        )?;
        let is_ready = sealer.checks().iter().all(|check| check.is_ok);
        page.gauge(
            "stampede_sealer_ready",
            "1 while every check of /readyz passes",
            u64::from(is_ready),
        )?;
        page.counter(
            "stampede_sealer_worker_restarts",
            "Worker processes that were lost",
            sealer.pool.restarts.get(),
        )?;
        encode_keys(&mut page, &sealer.keys)?;
        process::encode(&mut page, sealer.started_at_ms)
    }
}

fn encode_keys(page: &mut Page<'_>, keys: &Keys) -> fmt::Result {
    let signing = keys.signer.load().valid_ms();
    let periods = [
        (
            "signing",
            Some(Validity { not_before: signing.start / 1_000, not_after: signing.end / 1_000 }),
        ),
        ("https", keys.https.as_ref().map(|https| https.load().validity)),
        ("client", keys.connections.load().validity),
    ];
    let periods =
        periods.map(|(name, period)| ([("certificate", name)], period.unwrap_or_default()));
    page.gauges(
        "stampede_sealer_certificate_expiry_timestamp_seconds",
        "Unix time at which a certificate in use expires; 0 if there is none",
        periods.map(|(labels, period)| (labels, as_f64(period.not_after))),
    )?;
    page.gauges(
        "stampede_sealer_certificate_lifetime_seconds",
        "Time from the start to the end of that certificate's validity; 0 if there is none",
        periods.map(|(labels, period)| {
            (labels, as_f64(period.not_after.saturating_sub(period.not_before)))
        }),
    )?;
    page.counters(
        "stampede_sealer_reload_failures",
        "Changes of files that were refused",
        keys.reloads.iter().map(|reloads| ([("files", reloads.files)], reloads.failures.get())),
    )?;
    page.gauges(
        "stampede_sealer_reload_failing",
        "1 while changed files are refused, and their previous version stays in use",
        keys.reloads.iter().map(|reloads| {
            ([("files", reloads.files)], u64::from(reloads.is_failing.load(Ordering::Relaxed)))
        }),
    )
}
